package sched

import (
	"runtime"
	"testing/synctest"
	"time"
)

// Options say how often a goroutine of a Process lets others overtake it before it takes a lock.
type Options struct {
	YieldOdds uint64        // it yields one time in so many; 0 = it neither yields nor pauses
	PauseOdds uint64        // it pauses one time in so many; 0 = never
	MaxPause  time.Duration // must be positive if it pauses
}

// Start seeds the scheduler, math/rand and the order of maps. It is called once in a program, as the first thing in
// the bubble. The environment must have GOMAXPROCS=1 and GOGC=off.
func Start(seed uint64, o Options) { start(seed, o.YieldOdds, o.PauseOdds, uint64(o.MaxPause)) }

// Collect collects garbage while no other goroutine can run, so that the schedule does not depend on it. Like
// synctest.Wait, it must not be called concurrently with itself or with Freeze.
func Collect() {
	if Deterministic {
		synctest.Wait()
		runtime.GC()
	}
}

// Process is a group of goroutines. The goroutines and timers that they start belong to it too. The zero Process is
// the simulation itself.
type Process struct{ id uint32 }

// NewProcess returns a process without goroutines.
func NewProcess() Process { return Process{newProcess()} }

// Go runs f in a new goroutine of the process.
func (p Process) Go(f func()) {
	go func() {
		enter(p.id)
		f()
	}()
}

// SetClock sets the wall clock of the process ahead of the bubble's by offset. The monotonic clock is not affected.
func (p Process) SetClock(offset time.Duration) { setOffset(p.id, int64(offset)) }

// Freeze stops the process as SIGSTOP does. It first waits until all goroutines are blocked, so that none of them
// holds a lock that other processes need; see synctest.Wait.
func (p Process) Freeze() {
	if Deterministic {
		synctest.Wait()
		freeze(p.id, true)
	}
}

// Thaw continues a frozen process.
func (p Process) Thaw() { freeze(p.id, false) }
