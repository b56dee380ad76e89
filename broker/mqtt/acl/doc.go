// Package acl finds the ACL rule that decides about a topic name or a topic filter. ACL files, roles, Grants and the
// auth_cache of scripts all translate their rules to entries of a Trie, so a rule means the same everywhere.
//
// A rule covers a filter if it matches every topic that the filter matches. The placeholders %c, %u
// and %m stand for exactly one level, and wildcards and placeholders never match a leading "$".
// docs/guides/authentication.md has the rules for operators.
//
// Spec: MQTT 5.0 §4.7 (topic filters), §4.8.2 (shared subscriptions).
// Read first: compile.go, then trie.go. grants.go has the permissions that a client gets when it authenticates.
package acl
