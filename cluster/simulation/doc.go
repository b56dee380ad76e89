// Package simulation runs the shipped cluster through faults, in one bubble of testing/synctest, and checks its
// guarantees. Each machine starts its broker as lunemq serve does, with package node, Raft and Pebble. Only the network,
// the disk, the clock and etcd are simulated. docs/concepts/simulation.md describes how to use it.
//
//	plan.go                 what a seed chooses
//	world.go                the rounds of a run
//	machine.go              machines and their processes
//	faults.go, resize.go    faults, joins and removals
//	workloads.go, client.go clients and features
//	health.go               recovery and the final state
//	history                 typed events and their checks
//	sched, simnet, simos    the deterministic scheduler, the network, and the disk with broker.System
//	simulate                the program behind make simulate
//
// Read first: world.go.
package simulation
