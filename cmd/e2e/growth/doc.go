// Package growth measures how the cost of a node grows with the members of its cluster, and with its sessions,
// subscriptions and retained messages. make bench-growth runs it; docs/concepts/performance.md has the results.
//
// It prints CPU time and bytes, which depend little on other load on the machine. It needs Linux.
//
// Read first: cluster_integration_test.go, then store_integration_test.go.
package growth
