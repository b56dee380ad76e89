// Package timetest has the two ways in which a test may wait: for simulated time, and for a condition.
// architecture_test.go rejects others.
//
// Read first: wait.go.
package timetest
