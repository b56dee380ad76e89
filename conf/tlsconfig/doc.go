// Package tlsconfig builds the TLS configuration of outgoing connections from settings: trusted CAs,
// a client certificate whose key may be encrypted, a limit on the chain's depth, and revocation checks.
// Handshake connects with it to a server that is not trusted. Listeners use it to read their key pairs.
//
// Read first: client.go.
package tlsconfig
