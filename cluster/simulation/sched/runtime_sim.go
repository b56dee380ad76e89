//go:build simruntime

package sched

import _ "unsafe" // for go:linkname

// Deterministic reports whether the program has the runtime of package overlay.
const Deterministic = true

//go:linkname start runtime.simStart
func start(seed, yieldOdds, pauseOdds, maxPause uint64)

//go:linkname newProcess runtime.simNewProcess
func newProcess() uint32

//go:linkname enter runtime.simEnter
func enter(process uint32)

//go:linkname setOffset runtime.simSetOffset
func setOffset(process uint32, offset int64)

//go:linkname freeze runtime.simFreeze
func freeze(process uint32, frozen bool)
