package tenancy

import (
	"context"
	"time"
)

// The bytes of a commit tell little about its cost, which depends on the disk, on replicas and on other nodes. So a tenant that has
// heavyCommits bytes in progress while the store is slow rests for restFactor times the time beyond slowCommit. Others get the store meanwhile.
const (
	heavyCommits = 2 << 20
	slowCommit   = 100 * time.Millisecond
	restFactor   = 4
	maxRest      = 5 * time.Second
)

// CommitLoad returns the bytes by which the tenant's publishers are paused.
func (a *Account) CommitLoad() int64 { return a.Uncommitted.Load() + a.Surcharge.Load() }

// MaxCommitLoad is the CommitLoad from which a tenant's writers pause, because all clients wait for the same store.
const MaxCommitLoad = 4 << 20

// Overcommitted reports whether the tenant reaches MaxCommitLoad with so many more bytes. A Pause counts as that load. It is false for nil.
func (a *Account) Overcommitted(more int) bool {
	if a == nil {
		return false
	}
	load := a.CommitLoad()
	if a.work.pausedUntil.Load() != 0 {
		load = max(load, MaxCommitLoad)
	}
	return load+int64(more) >= MaxCommitLoad
}

// Backlogged reports whether work that follows from the tenant's traffic, and stores more, should wait. Its publishers have paused before,
// so they cannot starve that work. It is false for nil.
func (a *Account) Backlogged() bool { return a != nil && a.CommitLoad() >= 3*MaxCommitLoad/2 }

// commitPoll is the time between two checks of CommitLoad.
const commitPoll = 2 * time.Millisecond

// AwaitCommits waits while the tenant is Overcommitted, or returns the error of ctx. It returns at once for nil.
func (a *Account) AwaitCommits(ctx context.Context) error {
	for a.Overcommitted(0) {
		select {
		case <-time.After(commitPoll):
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return nil
}

// BackgroundPage is the least number of units of background work that a tenant does in a second, unless it is Backlogged.
const BackgroundPage = 256

// backgroundLoad is the CommitLoad from which background work waits. Deletions cost the stores of all nodes much more than their size.
const backgroundLoad = 1 << 20

// BackgroundWaits reports whether AwaitBackground may wait. It is false for nil.
func (a *Account) BackgroundWaits() bool { return a.Overcommitted(MaxCommitLoad - backgroundLoad) }

// AwaitBackground is called before work that no client pauses for, such as expiry. A unit is about the deletion of one record. It waits
// sooner than AwaitCommits, but for a second at most, so that the tenant's publishers cannot stop that work. It returns at once for nil.
func (a *Account) AwaitBackground(ctx context.Context, units int) {
	if !a.BackgroundWaits() || !a.Backlogged() && a.backgroundCredit.Add(-int64(units)) >= 0 {
		return
	}
	for end := time.Now().Add(time.Second); a.BackgroundWaits() && ctx.Err() == nil; time.Sleep(commitPoll) {
		if !time.Now().Before(end) {
			a.backgroundCredit.Store(int64(BackgroundPage - units))
			return
		}
	}
}

// BackgroundRest returns how long background work should rest after a commit that has just ended: three times its duration, and at
// most a second. Compactions, replicas and other nodes do most of the work later.
func BackgroundRest(began time.Time) time.Duration { return min(3*time.Since(began), time.Second) }

// InBackground calls commit, which stores up to BackgroundPage units and waits for the result. The tenant has one such call at a time.
// It follows AwaitBackground, and the BackgroundRest of the previous one. The error is that of commit or of ctx. For nil it only calls commit.
func (a *Account) InBackground(ctx context.Context, units int, commit func() error) error {
	if a == nil {
		return commit()
	}
	if !a.background.LockUnless(ctx.Done()) {
		return ctx.Err()
	}
	a.AwaitBackground(ctx, units)
	began := time.Now()
	defer func() { time.AfterFunc(BackgroundRest(began), a.background.Unlock) }()
	return commit()
}

// BeginTurn takes Publishing and calls AwaitCommits. Unless it returns the error of ctx, the caller calls EndTurn as soon as it has
// submitted its messages. It returns at once for nil.
func (a *Account) BeginTurn(ctx context.Context) error {
	if a == nil {
		return nil
	}
	select {
	case a.Publishing <- struct{}{}:
	case <-ctx.Done():
		return ctx.Err()
	}
	err := a.AwaitCommits(ctx)
	if err != nil {
		a.EndTurn()
	}
	return err
}

// EndTurn ends the turn of BeginTurn. It does nothing for nil.
func (a *Account) EndTurn() {
	if a != nil {
		a.Publishing.Unlock()
	}
}

// MaxKey is the length in bytes of a tenant's topic filters and retained topics. They are keys in the
// stores of all nodes, whose indexes and manifests repeat them.
const MaxKey = 2 << 10

// MaxClientID is the length in bytes of a tenant's client identifiers. One commit of a replicated store has those of all receivers of a message.
const MaxClientID = 256

// Rest is called at the end of a commit, while its bytes still count. It keeps them in Surcharge for some time, which is at least Accounts.DiskRest.
func (a *Account) Rest(bytes int64, began time.Time) { a.rest(bytes, began, 0) }

func (a *Account) rest(bytes int64, began time.Time, least time.Duration) {
	rest := least
	if a.diskRest != nil {
		rest = max(rest, a.diskRest())
	}
	if a.CommitLoad() >= heavyCommits {
		rest = max(rest, min(restFactor*(time.Since(began)-slowCommit), maxRest))
	}
	if rest > 0 {
		a.Surcharge.Add(bytes)
		time.AfterFunc(rest, func() { a.Surcharge.Add(-bytes) })
	}
}

// UntilCommitted returns the callback for a commit that begins now. It releases bytes that the caller has added to Surcharge.
func (a *Account) UntilCommitted(bytes int64) (done func(error)) { return a.untilCommitted(bytes, 0) }

// ChargeCommit adds bytes to Surcharge, and returns the callback for a commit that begins now. It releases them after a Rest of at least
// the given time.
func (a *Account) ChargeCommit(bytes int64, least time.Duration) (done func(error)) {
	a.Surcharge.Add(bytes)
	return a.untilCommitted(bytes, least)
}

func (a *Account) untilCommitted(bytes int64, least time.Duration) (done func(error)) {
	began := time.Now()
	return func(error) {
		a.rest(bytes, began, least)
		a.Surcharge.Add(-bytes)
	}
}

// RecordCost returns what a gossiped record of some bytes adds to Surcharge until it is stored. Each node commits it, and so do
// their replicas.
func RecordCost(bytes int) int64 { return 1<<10 + 4*int64(bytes) }

// BatchLimit returns how many stored messages a session may drop, or prepare for sending, in one commit. It is 1 while the tenant is
// FarBehind, and 0, which means no limit, for nil.
func (a *Account) BatchLimit() uint16 {
	switch {
	case a == nil:
		return 0
	case a.FarBehind():
		return 1
	}
	return 2000
}
