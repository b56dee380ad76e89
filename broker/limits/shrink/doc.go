// Package shrink frees the memory of maps and lists that were once large. Go keeps it, while the ledger counts only the entries.
//
// Read first: shrink.go.
package shrink
