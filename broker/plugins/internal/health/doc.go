// Package health keeps the state and the counters of a sink or source for each node, logs changes, and raises its alarm.
//
// Read first: status.go.
package health
