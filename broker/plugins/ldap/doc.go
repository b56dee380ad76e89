// Package ldap is the plugin that authenticates clients against an LDAP directory, and gives them the roles that their
// groups stand for.
//
// A login searches for the user's entry, binds as that entry with the client's password, and searches for its groups.
// The plugin users enforces the roles.
//
// Spec: RFC 4511 (protocol), RFC 4513 §5.1 (simple bind), RFC 4515 (filters), draft-behera-ldap-password-policy.
// Read first: auth.go, then directory.go and pool.go.
package ldap
