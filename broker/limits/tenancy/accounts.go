package tenancy

import (
	"context"
	"maps"
	"math"
	"runtime"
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
	QueuedBytes   int64 // queued or in flight, in all sessions
	RetainedBytes int64
	SessionExpiry time.Duration
	WhenFull      WhenFull // Unlimited = that of the broker
	Memory        int64    // in ledger.Ledger.TenantMemory
	Receivers     int64    // of one QoS 1 or 2 message; Unlimited = Accounts.DefaultReceivers
}

// NoLimits returns limits that are all Unlimited.
func NoLimits() Limits {
	return Limits{Unlimited, Unlimited, Unlimited, Unlimited, Unlimited, Unlimited, Unlimited, Unlimited}
}

// Accounts has the accounts of all tenants. Safe for concurrent use; its locks are leaves. The zero value has none, and
// so has nil.
type Accounts struct {
	// AbsentNodes is ledger.Ledger.AbsentNodes. A tenant gets its MessageRate once more for each. Set it before the first Update; it may be nil.
	AbsentNodes func() int64
	// DiskRest returns the least time for which a commit counts after its end, see Account.Rest. The same rules apply.
	DiskRest func() time.Duration
	// ProcessorTime returns the CPU time of the process so far, or 0. The same rules apply.
	ProcessorTime func() time.Duration
	// DefaultReceivers returns Limits.Receivers for tenants that have none, at least 1. The same rules apply.
	DefaultReceivers func() int

	all       atomic.Pointer[map[string]*Account] // immutable
	mu        sync.Mutex                          // serializes Update
	maxMemory atomic.Int64                        // see TotalMaxMemory
	whenFull  atomic.Int64                        // of the broker
	outside   Pacer                               // of all mountpoints that are not tenants

	congestion congestion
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
			all[mountpoint] = &Account{Processors: make(Semaphore, runtime.GOMAXPROCS(0)), Publishing: make(Semaphore, 1), Loading: make(Semaphore, 2),
				Redistributing: make(Semaphore, 1), HandingOver: make(Semaphore, 1), Ending: make(Semaphore, 1),
				Reviewing: make(Semaphore, 1), Reauthorizing: make(Semaphore, 8), Forwarding: make(Semaphore, 1),
				Registering: make(Semaphore, 64), background: make(Semaphore, 1),
				absentNodes: s.AbsentNodes, diskRest: s.DiskRest, work: workMeter{accounts: s}}
		}
		if old := all[mountpoint].limits.Swap(l); old != nil && old.MessageRate != l.MessageRate {
			all[mountpoint].paidUntil.Store(0)
		}
	}
	var total int64
	for _, a := range all {
		total += min(max(0, a.Limits().Memory), math.MaxInt64-total)
	}
	s.maxMemory.Store(total)
	s.all.Store(&all)
}

// MaxReceivers returns how many subscriptions on one node a QoS 1 or 2 message of a mountpoint may match, at least 1.
func (s *Accounts) MaxReceivers(mountpoint string) int {
	a := s.Of(mountpoint)
	if n := a.Limits().Receivers; n != Unlimited {
		return int(max(1, n))
	}
	if a == nil || s.DefaultReceivers == nil {
		return math.MaxInt
	}
	return s.DefaultReceivers()
}

// TotalMaxMemory returns the sum of Limits.Memory for the tenants that have that limit.
func (s *Accounts) TotalMaxMemory() int64 { return s.maxMemory.Load() }

// Account has the limits and the counters of one mountpoint on this machine. Safe for concurrent use.
type Account struct {
	// Counters since the account was created.
	Received, Deliveries, Dropped, Throttled, ConnectionsRefused, RetainRefused atomic.Int64
	// Processors is held by each goroutine that does costly work for the tenant's clients. It is taken before all other locks but Publishing.
	Processors Semaphore
	// Uncommitted is the memory of their batches that wait for the store, and of their records that wait for a link, in bytes.
	Uncommitted atomic.Int64
	// Surcharge is the cost of commits beyond their memory, in bytes. It pauses publishers too, but causes no refusal.
	Surcharge atomic.Int64
	// ParkedInput is the number of bytes that paused connections have read, but not processed.
	ParkedInput atomic.Int64
	// Lingering is the number of its connections that have ended, but are not closed yet.
	Lingering atomic.Int64
	// Working is the memory of the workers that handle packets of its clients, in bytes.
	Working atomic.Int64
	// Publishing is held while a publisher that cannot be paused, or has a heavy message, waits for room in Uncommitted,
	// and routes its message or takes a processor for that.
	Publishing Semaphore
	// WaitingWills is the memory of the wills that wait for Publishing, in bytes.
	WaitingWills atomic.Int64
	// Wills publishes those.
	Wills Queue
	// Registering is held while an authenticated client gets its session.
	Registering Semaphore
	// Loading is held while a page of a queue is read from the store, which permits few such reads at a time.
	Loading Semaphore
	// Forwarding is held while many messages of a spool move to another node.
	Forwarding Semaphore
	// Redistributing is held while many messages of share groups are given to other members.
	Redistributing Semaphore
	// HandingOver is held while such messages wait while the tenant is FarBehind. Stalled is set if that has lasted too long.
	HandingOver Semaphore
	Stalled     atomic.Bool
	// Ending is held while a page of the backlog of an ended session is in memory. It is taken before the two above.
	Ending Semaphore
	// Reviewing is held while the tenant's sessions are compared with a change of its users or roles.
	Reviewing Semaphore
	// Reauthorizing is held while the plugins are asked about the subscriptions of one session again.
	Reauthorizing Semaphore
	// Results takes the place of the store's goroutine for the results of its clients' commits, and Timers that of the goroutine
	// which ends expired sessions and publishes delayed wills.
	Results, Timers Queue
	// Checks continues long deliveries, and those whose authorization takes long.
	Checks Queue

	limits      atomic.Pointer[Limits]
	absentNodes func() int64         // may be nil
	diskRest    func() time.Duration // likewise
	// paidUntil is the beat.Stamp at which the messages so far would have been within the rate.
	paidUntil atomic.Int64
	// busyUntil is paidUntil for the time of IfTimeLeft.
	busyUntil atomic.Int64
	timed     atomic.Int64 // running calls of IfTimeLeft
	later     Queue
	pacer     Pacer
	work      workMeter
	// backgroundCredit is the number of units that pass AwaitBackground without a wait.
	backgroundCredit atomic.Int64
	background       Semaphore // see InBackground
}

// farBehind is twice the bytes of Uncommitted at which publishers pause.
const farBehind = 2 * MaxCommitLoad

// FarBehind reports whether so much is Uncommitted that also work which only moves messages must wait. It is false for nil.
func (a *Account) FarBehind() bool { return a != nil && a.Uncommitted.Load() >= farBehind }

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
//
// A rate.Limiter does not fit. All event loops would share its lock (BenchmarkPace). And each passes the time of its own read:
// when times are out of order, a rate.Limiter grants the tokens of the same interval again.
func (a *Account) Pace(now time.Time) (wait time.Duration) {
	rate := a.Limits().MessageRate
	if rate == Unlimited {
		return 0
	}
	interval := time.Second / time.Duration(rate)
	if a.absentNodes != nil {
		interval /= time.Duration(1 + a.absentNodes())
	}
	return max(0, addDebt(&a.paidUntil, now, interval)-burst)
}

// addDebt moves a beat.Stamp, which counts as no earlier than now, by cost. It returns the time until then.
func addDebt(until *atomic.Int64, now time.Time, cost time.Duration) time.Duration {
	for {
		old := until.Load()
		debt := min(max(0, time.Duration(old-beat.Stamp(now)))+cost, maxDebt)
		if until.CompareAndSwap(old, beat.Stamp(now)+int64(debt)) {
			return debt
		}
	}
}

// Wait returns how long the tenant is above its rate.
func (a *Account) Wait(now time.Time) time.Duration {
	if a.Limits().MessageRate == Unlimited {
		return 0
	}
	return max(0, min(time.Duration(a.paidUntil.Load()-beat.Stamp(now)), maxDebt)-burst)
}

// timeShare is the divisor of the time that IfTimeLeft gives a tenant.
const timeShare = 10

// IfTimeLeft calls work unless the tenant's earlier calls have taken more than a tenth of the time. It is for work on a
// goroutine that other clients need, which the caller can also do later on another one. A nil account always has time.
// A call is charged when it ends, so only two for each processor run at once.
func (a *Account) IfTimeLeft(work func()) {
	if a == nil {
		work()
		return
	}
	began := time.Now()
	now, until := beat.Stamp(began), a.busyUntil.Load()
	defer a.timed.Add(-1)
	if a.timed.Add(1) > int64(2*cap(a.Processors)) || until-now > int64(burst) {
		return
	}
	a.busyUntil.CompareAndSwap(until, max(until, now))
	work()
	a.busyUntil.Add(int64(timeShare * time.Since(began)))
}

// Semaphore is a sync.Locker with as many holders as its capacity.
type Semaphore chan struct{}

// Lock implements sync.Locker.
func (s Semaphore) Lock() { s <- struct{}{} }

// LockUnless is Lock, but returns false if done is closed first.
func (s Semaphore) LockUnless(done <-chan struct{}) (locked bool) {
	select {
	case s <- struct{}{}:
		return true
	case <-done:
		return false
	}
}

// Unlock implements sync.Locker.
func (s Semaphore) Unlock() { <-s }

// AwaitReauthorization takes a slot of Reauthorizing. The caller calls end afterwards, unless it gets the error of ctx. a may be nil.
func (a *Account) AwaitReauthorization(ctx context.Context) (end func(), err error) {
	if a == nil {
		return func() {}, nil
	}
	select {
	case a.Reauthorizing <- struct{}{}:
		return a.Reauthorizing.Unlock, nil
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}
