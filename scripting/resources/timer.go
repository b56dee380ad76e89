package resources

import (
	"container/heap"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/lunemq/lunemq/broker/limits/ledger"
	"github.com/lunemq/lunemq/broker/limits/quota"
)

// Limits of timers.
const (
	// MinDelay is the shortest interval of a repeating timer. Shorter delays of other timers are rounded up to it.
	MinDelay = 10 * time.Millisecond
	MaxDelay = 366 * 24 * time.Hour
	// maxInitial is the maximum number of timers that the top level of a script starts.
	maxInitial = 1000
	// restartDelay is the time after the loss of its state at which on_start is called again.
	restartDelay = time.Second
)

// lastID numbers the timers of the process, so that an identifier that has outlived its version cancels nothing.
var lastID atomic.Int64

// Schedule says when a timer fires.
type Schedule struct {
	Delay  time.Duration
	Repeat bool
	// Singleton timers fire only on the leader of a cluster. Repeating ones fire at multiples of Delay since 1970, so that
	// a change of the leader does not repeat a call.
	Singleton bool
}

// Caller says on whose behalf a call runs.
type Caller struct {
	Mountpoint string // of the client, or of the call that has started the timer
	Tenant     bool   // Mountpoint is a tenant
	Retained   int64  // bytes that the timer's callback keeps alive
}

// TenantName returns the mountpoint if it is a tenant, otherwise "".
func (c *Caller) TenantName() string {
	if c.Tenant {
		return c.Mountpoint
	}
	return ""
}

// Timer is a timer of a script. Its exported fields are immutable.
type Timer struct {
	Schedule
	ID     int64
	Caller // of its calls
	// Port is the state in which a call has started the timer. It is nil for a timer of the top level, which all states have.
	Port *Port
	// Restart is set if it is not a timer of the script, but the time to call on_start again.
	Restart bool

	callback any          // if Port is set
	memory   *ledger.Hold // nil outside a tenant
	ordinal  int          // otherwise: the index in Port.callbacks
	revision int64        // of Port after its start

	// Guarded by Set.mu.
	due      time.Time
	index    int // in its lane, -1 = not queued
	failures int // consecutive ones
}

// Start starts a timer and returns its identifier, or 0 if the script or the tenant has too many. The engine gives callback back to the
// state when the timer fires. While the state loads, Start only records the callback, and the timer starts with Set.Begin.
// retained is the memory that the callback keeps alive, in bytes.
func (p *Port) Start(when Schedule, callback any, retained int64) (id int64, err error) {
	switch {
	case when.Delay < 0 || when.Delay > MaxDelay:
		return 0, errors.New("the time must be from 0 to 366 days")
	case when.Repeat && when.Delay < MinDelay:
		return 0, fmt.Errorf("the interval must be at least %v", MinDelay)
	case p.loading && len(p.callbacks) >= maxInitial:
		return 0, fmt.Errorf("a script may start at most %d timers while it loads", maxInitial)
	}
	when.Delay = max(when.Delay, MinDelay)
	s := p.set
	t := &Timer{Schedule: when, ID: lastID.Add(1), Caller: p.Caller, memory: s.host.Timers.Hold(p.Caller.Mountpoint), index: -1}
	t.Retained = retained
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case p.loading:
		t.ordinal, p.callbacks = len(p.callbacks), append(p.callbacks, callback)
		if p.first {
			s.initial, s.pending[t.ID] = append(s.initial, t), t
		} else if t.ordinal < len(s.initial) {
			return s.initial[t.ordinal].ID, nil
		}
	case s.halted:
	case !s.hasRoomLocked(t), t.memory != nil && t.memory.Reserve(max(retained, s.host.TimerBytes())) != nil:
		s.host.Stats.TimersRefused.Inc(1)
		return 0, nil
	default:
		t.Port, t.callback = p, callback
		p.addLocked(t)
		s.scheduleLocked(t)
	}
	return t.ID, nil
}

// hasRoomLocked reports whether the script may have another timer. A tenant gets a share of what all others leave.
func (s *Set) hasRoomLocked(t *Timer) bool {
	free := int64(s.maxTimers() - len(s.pending))
	if own := s.lanes[t.Mountpoint]; own != nil && t.memory != nil {
		return quota.May(int64(len(own.queue)), free)
	}
	return free > 0
}

// Cancel stops a timer of the version, whichever state has started it. It reports whether the timer was pending.
func (p *Port) Cancel(id int64) bool {
	s := p.set
	s.mu.Lock()
	defer s.mu.Unlock()
	t := s.pending[id]
	if t == nil || t.Restart {
		return false
	}
	if !p.loading || p.first {
		s.removeLocked(t)
	}
	return true
}

// Callback returns what this state has passed to Start for a timer.
func (p *Port) Callback(t *Timer) (any, error) {
	switch {
	case t.Port != nil:
		return t.callback, nil
	case t.ordinal < len(p.callbacks):
		return p.callbacks[t.ordinal], nil
	}
	return nil, errors.New("the script did not start this timer when it was loaded again; it must start the same timers each time")
}

// Initial returns the callbacks of the timers that the top level has started in this state.
func (p *Port) Initial() []any { return p.callbacks }

// HasInitial reports whether the top level has started timers.
func (s *Set) HasInitial() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.initial) > 0
}

// Begin starts the timers of the top level. It is called once.
func (s *Set) Begin() {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, t := range s.initial {
		if s.pending[t.ID] != nil {
			s.scheduleLocked(t)
		}
	}
}

// Halt stops all timers, including those that are started later.
func (s *Set) Halt() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.halted = true
	for _, t := range s.pending {
		s.removeLocked(t)
	}
}

// Changed returns a channel that receives a value when First may return an earlier timer than before, or a failing
// timer has been removed.
func (s *Set) Changed() <-chan struct{} { return s.wake }

// First returns the timer that is due first with its time, or nil. Mountpoints whose timers are overdue take turns.
func (s *Set) First() (*Timer, time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	var first *lane
	now := s.host.Now()
	for _, l := range s.lanes {
		if !s.suspended[l.queue[0].TenantName()] && (first == nil || l.precedes(first, now)) {
			first = l
		}
	}
	if first == nil {
		return nil, time.Time{}
	}
	return first.queue[0], first.queue[0].due
}

// lane has the scheduled timers of a mountpoint, at least one.
type lane struct {
	queue timerQueue
	turn  uint64 // Set.turns when it began, or when its last timer fired
}

func (l *lane) precedes(other *lane, now time.Time) bool {
	heads := timerQueue{l.queue[0], other.queue[0]}
	if heads[0].due.Before(now) && heads[1].due.Before(now) && l.turn != other.turn {
		return l.turn < other.turn
	}
	return heads.Less(0, 1)
}

// Suspend makes First ignore the timers of a tenant, or with "" all others, until resume is called.
func (s *Set) Suspend(tenant string) (resume func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.suspended == nil {
		s.suspended = map[string]bool{}
	}
	s.suspended[tenant] = true
	return func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		delete(s.suspended, tenant)
		s.signal()
	}
}

// Fire ends a timer that is due, or schedules its next call. It reports whether the callback must be called: not if the
// timer has been cancelled meanwhile, or is for another node.
func (s *Set) Fire(t *Timer) bool {
	here := !t.Singleton || s.host.Leader()
	s.mu.Lock()
	defer s.mu.Unlock()
	if t.index < 0 {
		return false
	}
	if t.Port != nil {
		t.Port.revision++
	}
	s.turns++
	s.lanes[t.Mountpoint].turn = s.turns
	if !t.Repeat {
		s.removeLocked(t)
		return here
	}
	missed := max(0, s.host.Now().Sub(t.due)/t.Delay)
	s.host.Stats.TicksSkipped.Inc(int64(missed))
	t.due = t.due.Add((missed + 1) * t.Delay)
	if t.Singleton {
		t.due = t.due.Add(t.Delay/2 - t.phase(t.due.Add(t.Delay/2))) // to the nearest multiple: the wall clock may have been adjusted
	}
	heap.Fix(&s.lanes[t.Mountpoint].queue, t.index)
	if !here {
		t.failures = 0
	}
	return here
}

// phase returns the time since the last multiple of the interval.
func (t *Timer) phase(at time.Time) time.Duration { return time.Duration(at.UnixNano()) % t.Delay }

// failureThreshold is the number of consecutive failures after which a repeating timer is failing.
const failureThreshold = 3

// Record records the result of a timer's call. It reports whether the timer has just begun to be failing.
func (s *Set) Record(t *Timer, ok bool) (began bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	t.failures++
	if ok {
		t.failures = 0
	}
	return t.failures == failureThreshold
}

// Failing reports whether a timer is pending, and its last calls have failed.
func (s *Set) Failing(t *Timer) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return t.index >= 0 && t.failures >= failureThreshold
}

func (s *Set) scheduleLocked(t *Timer) {
	now := s.host.Now()
	t.due = now.Add(t.Delay)
	if t.Repeat && t.Singleton {
		t.due = t.due.Add(-t.phase(now))
	}
	s.pending[t.ID] = t
	s.host.Stats.Timers.Add(1)
	if s.lanes[t.Mountpoint] == nil {
		s.lanes[t.Mountpoint] = &lane{turn: s.turns}
	}
	heap.Push(&s.lanes[t.Mountpoint].queue, t)
	if t.index == 0 {
		s.signal()
	}
}

func (s *Set) signal() {
	select {
	case s.wake <- struct{}{}:
	default:
	}
}

func (s *Set) removeLocked(t *Timer) {
	delete(s.pending, t.ID)
	t.memory.Close()
	if t.failures >= failureThreshold {
		s.signal()
	}
	if t.Port != nil {
		t.Port.deleteLocked(t)
	}
	if t.index >= 0 {
		heap.Remove(&s.lanes[t.Mountpoint].queue, t.index)
		s.host.Stats.Timers.Add(-1)
		if len(s.lanes[t.Mountpoint].queue) == 0 {
			delete(s.lanes, t.Mountpoint)
		}
	}
}

// timerQueue implements heap.Interface. Timers with the same time fire in the order in which they were started.
type timerQueue []*Timer

func (q timerQueue) Len() int { return len(q) }

func (q timerQueue) Less(i, j int) bool {
	return q[i].due.Before(q[j].due) || q[i].due.Equal(q[j].due) && q[i].ID < q[j].ID
}

func (q timerQueue) Swap(i, j int) {
	q[i], q[j] = q[j], q[i]
	q[i].index, q[j].index = i, j
}

func (q *timerQueue) Push(x any) {
	t := x.(*Timer)
	t.index, *q = len(*q), append(*q, t)
}

func (q *timerQueue) Pop() any {
	last := len(*q) - 1
	t := (*q)[last]
	(*q)[last], *q, t.index = nil, (*q)[:last], -1
	return t
}
