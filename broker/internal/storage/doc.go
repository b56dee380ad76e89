// Package storage sizes a broker's store for its machine, watches it for a full disk, and has the commands that back it up, verify
// and compact it.
//
// Read first: storage.go.
package storage
