// Package acltest has what differential tests of ACL formats share: random rules and requests, and the definition of
// matching for a single rule. It is simple and slow, and independent of package acl.
//
// Read first: reference.go.
package acltest
