package sandbox

import (
	"context"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/lunemq/lunemq/broker/limits/timeslice"
)

// Limits has the limits of one call. Zero fields are unlimited.
type Limits struct {
	Time         time.Duration
	Instructions int64
	Memory       int64 // bytes of Lua values that the call has created and still holds
	// Shared limits the memory of all calls in progress that have the same value. nil = no limit.
	Shared *Memory
	// Slice is the time slice that a long call of Lua shares with others. nil = it runs like any goroutine.
	Slice *timeslice.Group
}

// Memory is the memory that several calls in progress may use together, beyond the first bytes of
// each. Safe for concurrent use.
type Memory struct {
	*total
	share Share // nil = none
}

type total struct{ left, size atomic.Int64 }

// Share is a further limit for some of the calls that use a Memory, in bytes.
type Share interface {
	Reserve(n int64) error
	Release(n int64)
}

// Within returns the same memory for calls that must also stay within a share.
func (m *Memory) Within(share Share) *Memory { return &Memory{m.total, share} }

// NewMemory returns a Memory with a size in bytes.
func NewMemory(bytes int64) *Memory {
	m := &Memory{total: new(total)}
	m.Resize(bytes)
	return m
}

// Resize changes the size.
func (m *Memory) Resize(bytes int64) { m.left.Add(bytes - m.size.Swap(bytes)) }

// Used returns the number of bytes in use.
func (m *Memory) Used() int64 { return m.size.Load() - m.left.Load() }

// Take reserves n bytes. It returns false if there are not so many left.
func (m *Memory) Take(n int64) bool {
	if m.left.Add(-n) >= 0 && (m.share == nil || m.share.Reserve(n) == nil) {
		return true
	}
	m.left.Add(n)
	return false
}

// Release returns n bytes of Take.
func (m *Memory) Release(n int64) {
	m.left.Add(n)
	if m.share != nil {
		m.share.Release(n)
	}
}

// Breach is the limit that a call has exceeded.
type Breach uint8

// Breaches.
const (
	NoBreach Breach = iota
	TimeBreach
	InstructionBreach
	MemoryBreach
	CancelBreach // the caller's context ended
	SharedBreach // all calls in progress together exceeded Limits.Shared
)

// String returns "time", "instructions", "memory", "cancelled", "shared memory"
// or "none".
func (b Breach) String() string {
	return [...]string{"none", "time", "instructions", "memory", "cancelled", "shared memory"}[b]
}

// LimitError is the error of a call that exceeded a limit. The State must be discarded, unless Recover is called.
type LimitError struct {
	Breach Breach
	Limits Limits
	Stack  string // Lua stack at that time
}

// Error returns the limit with its value and setting. The limits for loading a script are
// higher than those of calls.
func (e *LimitError) Error() string {
	switch e.Breach {
	case TimeBreach:
		return fmt.Sprintf("the call took longer than %s (script.timeout)", e.Limits.Time)
	case InstructionBreach:
		return fmt.Sprintf("the call executed more than %d instructions (script.max_instructions)", e.Limits.Instructions)
	case MemoryBreach:
		return fmt.Sprintf("the call used more than %d bytes (script.max_memory)", e.Limits.Memory)
	case SharedBreach:
		if e.Limits.Shared.share != nil {
			return "the tenant's calls in progress together used more than its share (script.max_total_memory; see ledger show pool=script_calls)"
		}
		return fmt.Sprintf("all calls in progress together used more than %d bytes (script.max_total_memory)", e.Limits.Shared.size.Load())
	}
	return "the call was cancelled"
}

// quantum is the number of instructions between two checks of the time.
const quantum = 64

// turn is the number of instructions between two waits for Limits.Slice. They take a fraction of a millisecond.
const turn = 256 * quantum

// longTurn ends a turn earlier if its instructions are slow, such as calls of libraries with unusual input.
const longTurn = time.Millisecond

// account is the budget of the current call. gopher-lua calls Done before each instruction, which
// counts it. After a breach Done returns a closed channel, so that this and every later instruction
// raises an error. A pcall therefore cannot continue the script. Owned by the caller of the State.
//
// Memory is charged when it is allocated. Only when the charges reach the limit does the account measure
// what the call still holds, and refund the rest.
type account struct {
	context.Context // of the caller; libraries that wait use it

	step      int64                       // remaining instructions of the quantum; negative after a breach
	left      int64                       // remaining instructions after the quantum
	memory    int64                       // remaining bytes
	mark      int64                       // value of memory below which more shared memory must be reserved
	granted   int64                       // reserved bytes of the shared memory
	fresh     int64                       // bytes charged since the last instruction: a library may hold them where held does not look
	pinned    int64                       // bytes that libraries hold beyond an instruction
	refunded  int64                       // bytes of all refunds
	held      func() (bytes, steps int64) // State.held
	deadline  time.Time                   // zero until the first check of the time: most calls end before it
	turnBegan time.Time                   // zero until the first check with a Limits.Slice
	breach    Breach
	limits    Limits
	closed    chan struct{} // always closed
}

func newAccount() *account {
	a := &account{Context: context.Background(), closed: make(chan struct{})}
	close(a.closed)
	return a
}

// sharedFrom is the memory that a call uses without reserving shared memory. sharedBlock is the
// size of a reservation.
const (
	sharedFrom       = 1 << 20
	tenantSharedFrom = 128 << 10 // replaces sharedFrom for calls with a Share, of which hundreds may wait for a server
	sharedBlock      = 256 << 10
)

// free returns the bytes that a call may use without reserving them.
func (m *Memory) free() int64 {
	if m.share != nil {
		return tenantSharedFrom
	}
	return sharedFrom
}

// start begins a call.
func (a *account) start(ctx context.Context, l Limits) {
	a.release()
	a.Context, a.limits, a.breach = ctx, l, NoBreach
	a.step, a.left, a.deadline, a.turnBegan = quantum, l.Instructions, time.Time{}, time.Time{}
	a.fresh, a.pinned, a.refunded = 0, 0, 0
	if l.Instructions == 0 {
		a.left = 1 << 62
	}
	a.setUsed(0)
}

// maxMemory returns the memory limit.
func (a *account) maxMemory() int64 {
	if a.limits.Memory == 0 {
		return 1 << 62
	}
	return a.limits.Memory
}

// setUsed sets the memory that the call uses. No shared memory is reserved.
func (a *account) setUsed(n int64) {
	a.memory, a.mark = a.maxMemory()-n, 0
	if a.limits.Shared != nil {
		a.mark = max(0, a.maxMemory()-a.limits.Shared.free())
	}
}

// expired reports whether the time of the call is over. The first check starts the clock.
func (a *account) expired() bool {
	if a.limits.Time == 0 {
		return false
	}
	if a.deadline.IsZero() {
		a.deadline = time.Now().Add(a.limits.Time)
		return false
	}
	return time.Until(a.deadline) <= 0
}

// Done implements context.Context for the interpreter.
func (a *account) Done() <-chan struct{} {
	a.fresh = 0
	a.step--
	if a.step >= 0 {
		return nil
	}
	return a.checkLimits()
}

// takeTurn waits for Limits.Slice if the turn of the call has ended.
func (a *account) takeTurn() {
	if a.turnBegan.IsZero() {
		a.turnBegan = time.Now()
	} else if (a.limits.Instructions-a.left)&(turn-1) == 0 || time.Since(a.turnBegan) >= longTurn {
		a.limits.Slice.Wait(nil)
		a.turnBegan = time.Now()
	}
}

// checkLimits checks all limits. It is called once for each quantum.
func (a *account) checkLimits() <-chan struct{} {
	if a.breach == NoBreach {
		a.left -= quantum
		if a.limits.Slice != nil {
			a.takeTurn()
		}
		switch {
		case a.left < 0:
			a.breach = InstructionBreach
		case a.expired():
			a.breach = TimeBreach
		case a.Context.Err() != nil:
			a.breach = CancelBreach
		}
	}
	if a.breach != NoBreach {
		a.step = 0
		return a.closed
	}
	a.step = quantum
	return nil
}

// Err implements context.Context: the text of the error that the interpreter
// raises.
func (a *account) Err() error { return &LimitError{Breach: a.breach, Limits: a.limits} }

// charge subtracts n bytes. It returns false if a limit is exceeded.
func (a *account) charge(n int64) bool {
	a.fresh += n
	a.memory -= n
	return a.memory >= a.mark || a.overdrawn()
}

const (
	// reserve is the fraction of the limit that must be free after a refund, so that a call at the limit
	// does not measure again and again.
	reserve = 16
	// bytesPerStep is the number of refunded bytes that count as one instruction.
	bytesPerStep = 256
)

// overdrawn handles charges beyond the mark. It returns false if a limit is exceeded.
func (a *account) overdrawn() bool {
	if a.breach != NoBreach {
		return false
	}
	if a.memory >= 0 && a.reserveShared() {
		return true
	}
	used, steps := a.held()
	used += a.fresh + a.pinned
	limit := a.maxMemory()
	if used > limit-limit/reserve {
		a.setBreach(MemoryBreach)
		return false
	}
	refund := max(0, limit-a.memory-used)
	a.refunded += refund
	a.release()
	a.setUsed(used)
	if a.memory < a.mark && !a.reserveShared() {
		a.setBreach(SharedBreach)
		return false
	}
	return a.spend(steps + refund/bytesPerStep)
}

// reserveShared reserves shared memory for what the call has used since the last reservation.
func (a *account) reserveShared() bool {
	n := (a.mark-a.memory)/sharedBlock*sharedBlock + sharedBlock
	if !a.limits.Shared.Take(n) {
		return false
	}
	a.granted += n
	a.mark = max(0, a.mark-n)
	return true
}

// release returns the reserved shared memory.
func (a *account) release() {
	if a.granted > 0 {
		a.limits.Shared.Release(a.granted)
		a.granted = 0
	}
}

// spend subtracts n instructions. It returns false if a limit is exceeded.
func (a *account) spend(n int64) bool {
	for ; n > a.step; n -= quantum {
		a.step = -1
		if a.checkLimits() != nil {
			return false
		}
	}
	a.step -= n
	return true
}

func (a *account) setBreach(b Breach) {
	if a.breach == NoBreach {
		a.breach = b
	}
	a.step = 0
}
