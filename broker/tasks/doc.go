// Package tasks waits for goroutines that any caller may start at any time.
//
// Read first: group.go.
package tasks
