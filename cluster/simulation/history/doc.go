// Package history records what clients and nodes of a cluster do, as typed events, and checks them against
// docs/concepts/cluster-guarantees.md. The simulation and the tests with real processes share it.
//
// Read first: history.go.
package history
