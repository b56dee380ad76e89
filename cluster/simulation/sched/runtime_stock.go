//go:build !simruntime

package sched

// Deterministic reports whether the program has the runtime of package overlay.
const Deterministic = false

func start(_, _, _, _ uint64) {}
func newProcess() uint32      { return 0 }
func enter(uint32)            {}
func setOffset(uint32, int64) {}
func freeze(uint32, bool)     {}
