//go:build wasip1

package wasm

import "time"

//go:wasmimport lunemq timer_start
func timerStart(milliseconds int64, flags uint32, callback uint64) int64

//go:wasmimport lunemq timer_cancel
func timerCancel(id int64) bool

// Flags of timerStart.
const (
	repeat = 1 << iota
	singleton
)

// Timer is a timer that was started. The zero value is none: the module already had script.max_timers.
//
// A timer that is started while the module initializes exists once, however many instances there are. Any other timer is
// called in the instance that has started it.
type Timer struct {
	id       int64
	callback uint64
}

// callbacks has the functions of this instance's timers.
var (
	callbacks    map[uint64]func()
	lastCallback uint64
)

// After calls f once, after a delay.
func After(delay time.Duration, f func()) Timer {
	own := lastCallback + 1
	return start(delay, 0, func() {
		delete(callbacks, own)
		f()
	})
}

// Every calls f repeatedly. The interval must be at least 10 ms.
func Every(interval time.Duration, f func()) Timer { return start(interval, repeat, f) }

// EverySingleton is like Every, but in a cluster only one node calls f.
func EverySingleton(interval time.Duration, f func()) Timer {
	return start(interval, repeat|singleton, f)
}

func start(d time.Duration, flags uint32, f func()) Timer {
	lastCallback++
	id := timerStart(d.Milliseconds(), flags, lastCallback)
	if id == 0 {
		return Timer{}
	}
	if callbacks == nil {
		callbacks = map[uint64]func(){}
	}
	callbacks[lastCallback] = f
	return Timer{id, lastCallback}
}

// Cancel stops the timer. It returns false if the timer was not pending.
func (t Timer) Cancel() bool {
	delete(callbacks, t.callback)
	return timerCancel(t.id)
}

//go:wasmexport lunemq_timer
func fire(callback uint64) {
	if f := callbacks[callback]; f != nil {
		f()
	}
}
