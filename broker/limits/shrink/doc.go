// Package shrink frees the memory of maps that were once large. A Go map keeps it, while the ledger counts only the entries.
//
// Read first: shrink.go.
package shrink
