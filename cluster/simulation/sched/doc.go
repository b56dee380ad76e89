// Package sched schedules the goroutines of a testing/synctest bubble by a seed, and groups them into processes that
// can be frozen and have their own clocks. That needs the runtime of package overlay. With an unchanged runtime,
// Deterministic is false, and processes are ordinary goroutines.
//
// Read first: sched.go.
package sched
