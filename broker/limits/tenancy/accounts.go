package tenancy

import (
	"maps"
	"sync"
	"sync/atomic"
	"time"

	"github.com/lunemq/lunemq/broker/beat"
)

// Unlimited is the value of a limit that is not set.
const Unlimited = -1

// Limits are the limits of one mountpoint on one node. Each may be Unlimited.
type Limits struct {
	Connections   int64
	MessageRate   int64 // PUBLISH packets per second, at least 1
	QueuedBytes   int64 // in the queues of all sessions
	RetainedBytes int64
	SessionExpiry time.Duration
}

// NoLimits returns limits that are all Unlimited.
func NoLimits() Limits { return Limits{Unlimited, Unlimited, Unlimited, Unlimited, Unlimited} }

// Accounts has the accounts of all tenants. Safe for concurrent use; its locks are leaves. The zero value has none, and
// so has nil.
type Accounts struct {
	all atomic.Pointer[map[string]*Account] // immutable

	mu sync.Mutex
	// connections counts for all mountpoints but the default one, so that it is right when one becomes a tenant.
	connections map[string]int64
}

// Of returns the account of a mountpoint, or nil.
func (s *Accounts) Of(mountpoint string) *Account {
	if mountpoint == "" {
		return nil
	}
	return s.All()[mountpoint]
}

// All returns the accounts by mountpoint. The caller must not change the map.
func (s *Accounts) All() map[string]*Account {
	if s == nil {
		return nil
	}
	if all := s.all.Load(); all != nil {
		return *all
	}
	return nil
}

// Update sets the limits of mountpoints. nil removes an account. Existing accounts keep their counters.
func (s *Accounts) Update(limits map[string]*Limits) {
	s.mu.Lock()
	defer s.mu.Unlock()
	all := map[string]*Account{}
	maps.Copy(all, s.All())
	for mountpoint, l := range limits {
		if l == nil {
			delete(all, mountpoint)
			continue
		}
		if all[mountpoint] == nil {
			all[mountpoint] = &Account{queues: map[any]queue{}}
		}
		if old := all[mountpoint].limits.Swap(l); old != nil && old.MessageRate != l.MessageRate {
			all[mountpoint].paidUntil.Store(0)
		}
	}
	s.all.Store(&all)
}

// Connect counts a connection, unless the mountpoint has reached its limit and force is not set.
func (s *Accounts) Connect(mountpoint string, force bool) (counted bool) {
	if mountpoint == "" || s == nil {
		return true
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if !force && s.fullLocked(mountpoint) {
		return false
	}
	if s.connections == nil {
		s.connections = map[string]int64{}
	}
	s.connections[mountpoint]++
	return true
}

// Disconnect reverses Connect.
func (s *Accounts) Disconnect(mountpoint string) {
	if mountpoint == "" || s == nil {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.connections[mountpoint]--; s.connections[mountpoint] == 0 {
		delete(s.connections, mountpoint)
	}
}

// Full reports whether a mountpoint has as many connections as it may have.
func (s *Accounts) Full(mountpoint string) bool {
	if s.Of(mountpoint) == nil {
		return false
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.fullLocked(mountpoint)
}

func (s *Accounts) fullLocked(mountpoint string) bool {
	limit := s.Of(mountpoint).Limits().Connections
	return limit != Unlimited && s.connections[mountpoint] >= limit
}

// Connections returns the number of connections of a mountpoint other than the default one.
func (s *Accounts) Connections(mountpoint string) int64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.connections[mountpoint]
}

// Account has the limits and the usage of one mountpoint on this node. Safe for concurrent use.
type Account struct {
	// Counters since the account was created.
	Received, Deliveries, Dropped, Throttled, ConnectionsRefused, RetainRefused atomic.Int64
	// Sessions is the result of the last count.
	Sessions atomic.Int64

	limits atomic.Pointer[Limits]
	// paidUntil is the beat.Stamp at which the messages so far would have been within the rate.
	paidUntil atomic.Int64

	mu     sync.Mutex
	queues map[any]queue // the sessions that have queued messages
	queued int64         // sum of their bytes
}

type queue struct {
	bytes   int64
	charged bool // since the last Sweep
}

var noLimits = NoLimits()

// Limits returns the limits, which the caller must not change. Those of nil are all Unlimited.
func (a *Account) Limits() *Limits {
	if a == nil {
		return &noLimits
	}
	return a.limits.Load()
}

// Expiry returns the session expiry interval that a client gets if it asks for one.
func (a *Account) Expiry(asked time.Duration) time.Duration {
	if limit := a.Limits().SessionExpiry; limit != Unlimited {
		return min(asked, limit)
	}
	return asked
}

const (
	// burst is the time for which a tenant that was idle may publish without waiting.
	burst = time.Second
	// maxDebt bounds a wait.
	maxDebt = 10 * time.Minute
)

// Pace counts a message against the rate, and returns how long its publisher must wait before the next one. Waits add up
// over all publishers (the generic cell rate algorithm), so that the rate holds however many there are.
func (a *Account) Pace(now time.Time) (wait time.Duration) {
	rate := a.Limits().MessageRate
	for rate != Unlimited {
		old := a.paidUntil.Load()
		debt := min(max(0, time.Duration(old-beat.Stamp(now)))+time.Second/time.Duration(rate), maxDebt)
		if a.paidUntil.CompareAndSwap(old, beat.Stamp(now)+int64(debt)) {
			return max(0, debt-burst)
		}
	}
	return 0
}

// Wait returns how long the tenant is above its rate.
func (a *Account) Wait(now time.Time) time.Duration {
	if a.Limits().MessageRate == Unlimited {
		return 0
	}
	return max(0, min(time.Duration(a.paidUntil.Load()-beat.Stamp(now)), maxDebt)-burst)
}

// Charge sets the queued bytes of a session.
func (a *Account) Charge(session any, bytes int) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.queued += int64(bytes) - a.queues[session].bytes
	if bytes == 0 {
		delete(a.queues, session)
	} else {
		a.queues[session] = queue{int64(bytes), true}
	}
}

// Fits reports whether a session may have so many queued bytes.
func (a *Account) Fits(session any, bytes int) bool {
	limit := a.Limits().QueuedBytes
	if limit == Unlimited {
		return true
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.queued-a.queues[session].bytes+int64(bytes) <= limit
}

// Sweep forgets the sessions that were not charged since the last call: they no longer exist.
func (a *Account) Sweep() {
	a.mu.Lock()
	defer a.mu.Unlock()
	for session, q := range a.queues {
		if a.queues[session] = (queue{bytes: q.bytes}); !q.charged {
			a.queued -= q.bytes
			delete(a.queues, session)
		}
	}
}

// Queued returns the queued bytes of all sessions.
func (a *Account) Queued() int64 {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.queued
}
