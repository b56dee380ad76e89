// Package rewrite changes the topics that clients publish and subscribe to, by rules in the configuration.
//
// It grants nothing: ACLs decide on a topic as the client has sent it.
//
// Read first: rule.go.
package rewrite
