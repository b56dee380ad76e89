// Package identity tests tokens, LDAP and bans with real providers, directories and clients, and measures logins
// during a storm of wrong passwords.
//
// Read first: jwt_integration_test.go.
package identity
