// Package acl decides whether an ACL rule covers a topic name or a topic filter. ACL files and the
// auth_cache of scripts both use it, so a rule means the same in either place.
//
// A rule covers a filter if it matches every topic that the filter matches. The placeholders %c, %u
// and %m stand for exactly one level, and wildcards and placeholders never match a leading "$".
// docs/guides/authentication.md has the rules for operators. The package has no state and does not store rules.
//
// Spec: MQTT 5.0 §4.7 (topic filters), §4.8.2 (shared subscriptions).
// Read first: match.go. grants.go has the permissions that a client gets when it authenticates.
package acl
