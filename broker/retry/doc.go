// Package retry has the pauses between attempts that may fail: exponential backoff with jitter, so that the clients of a server
// that has failed do not return all at once.
//
// Read first: retry.go.
package retry
