// Package delivery tests that sinks and bridges deliver every acknowledged message while their targets restart and
// machines are lost, and measures what a sink costs.
//
// Read first: faults_integration_test.go.
package delivery
