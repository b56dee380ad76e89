package sandbox

import (
	"cmp"
	"math"
	"sync"
)

// Input limits what a driver reads for a call before the library can convert and charge it, such as one reply of a server. That may be
// as much as the memory limit of the call, and counts in Limits.Shared. Safe for concurrent use.
type Input struct {
	limits Limits

	mu             sync.Mutex // before the locks of Limits.Shared
	used, reserved int64
	err            error
	closed         bool
}

// NewInput returns an empty Input of the current call. The caller must close it.
func (s *State) NewInput() *Input { return &Input{limits: s.account.limits} }

// Max returns the memory limit of the call in bytes.
func (in *Input) Max() int64 { return cmp.Or(in.limits.Memory, math.MaxInt32) }

// Grow adds n bytes. If there is no room, it returns a *LimitError, now and from then on. After Close it does nothing.
func (in *Input) Grow(n int64) error {
	in.mu.Lock()
	defer in.mu.Unlock()
	if in.closed {
		return nil
	}
	if in.err != nil {
		return in.err
	}
	if n > in.Max()-in.used {
		in.err = &LimitError{Breach: MemoryBreach, Limits: in.limits}
		return in.err
	}
	in.used += n
	if in.limits.Shared == nil {
		return nil
	}
	if more := in.used - in.limits.Shared.free() - in.reserved; more > 0 {
		if !in.limits.Shared.Take(more) {
			in.err = &LimitError{Breach: SharedBreach, Limits: in.limits}
			return in.err
		}
		in.reserved += more
	}
	return nil
}

// Cause returns the error of Grow if there was one, and otherwise err. Drivers do not always pass the former on.
func (in *Input) Cause(err error) error {
	in.mu.Lock()
	defer in.mu.Unlock()
	return cmp.Or(in.err, err)
}

// Reset says that the driver no longer holds what it has read, or that the library is about to charge it.
func (in *Input) Reset() {
	in.mu.Lock()
	defer in.mu.Unlock()
	in.resetLocked()
}

// Close is Reset for the end of the operation.
func (in *Input) Close() {
	in.mu.Lock()
	defer in.mu.Unlock()
	in.resetLocked()
	in.closed = true
}

func (in *Input) resetLocked() {
	if in.reserved > 0 {
		in.limits.Shared.Release(in.reserved)
	}
	in.used, in.reserved = 0, 0
}
