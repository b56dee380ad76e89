// Package resources keeps the metrics, alarms and timers of scripts, for Lua and WebAssembly alike.
//
// A [Host] has those of all scripts. A [Set] has those of one version of a script, and a [Port] is the access of one
// Lua state or WebAssembly instance to its Set.
//
// The top level of a script runs once in each state, and also when a script is only checked. So it has no effect by
// itself: a Set collects its declarations, takes timers from the first state only, and applies both in [Set.Activate].
// Metrics and alarms belong to the name of the script and pass from one version to the next. Timers end with their version.
//
// The package has no goroutine and calls no script. Package scripting/engine asks it which timer is due.
//
// Locks: Host.mu, then Set.mu, then those of metrics and alarms.
//
// Read first: set.go, then timer.go. pending.go has what happens to timers when their state loses data.
package resources
