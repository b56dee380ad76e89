// Package records connects the shared records (package shared) with one broker. Mirrors apply them to files and settings, meters
// charge them to the ledger, and commands show and import them.
//
// Read first: mirror.go.
package records
