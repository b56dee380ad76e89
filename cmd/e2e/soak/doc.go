// Package soak looks for leaks in a running broker. TestSoak, which make soak runs, sends mixed
// traffic to a lunemq process with every plugin on, and fails if its heap, goroutines or descriptors
// keep growing.
//
// It uses only the broker's external interfaces and /proc, so it can also test another build.
//
// Read first: growth.go, then soak_integration_test.go.
package soak
