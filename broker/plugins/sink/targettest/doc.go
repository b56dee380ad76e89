// Package targettest has the test suite that every driver of a sink passes, and helpers for their own tests.
//
// Read first: suite.go.
package targettest
