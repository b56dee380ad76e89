// Package conn connects the engine's sockets with the protocol: it decodes what a client sends, asks
// the plugins, routes messages, and writes what the session's machine has encoded.
//
// The packets of one read are one batch, with one commit in the store and one flush for each receiver.
// The only lock is that of the client (registry.Client), or the connection's own while there is no
// client yet. No plugin, store or routing is waited for under it.
//
// Every PUBLISH takes the same steps, see reader.decide. Its message points into the input until something has to keep
// it or to see more than its topic name (publication.detach). While it does, the packets behind it that differ only in their
// payloads are routed with it, as one packet.Burst.
//
// What a client may do is decided in authorize.go, so that the command explain gives the same answers.
// Publishers without a connection, such as HTTP requests, scripts and $SYS, enter through local.go.
//
// Spec: MQTT 5.0 §3, §4.
// Read first: conn.go and state.go, then reader.go and publish.go.
package conn
