package core

import (
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/lunemq/lunemq/broker/beat"
	"github.com/lunemq/lunemq/broker/limits/pressure"
	"github.com/lunemq/lunemq/broker/limits/tenancy"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/store"
	"github.com/lunemq/lunemq/telemetry/alarm"
	"github.com/lunemq/lunemq/telemetry/metric"
)

// storeTimer measures the operations of a store, and raises an alarm when they fail. Safe for
// concurrent use.
type storeTimer struct {
	store.Store
	metrics        *metric.Broker
	alarms         *alarm.List
	pendingCommits *pendingCommits
}

// pendingCommits are the commits that the store has not completed. Safe for concurrent use.
type pendingCommits struct {
	n     atomic.Int64
	since atomic.Int64 // last completion, or first commit after an idle time; a beat.Stamp
}

func (c *pendingCommits) begin(now time.Time) {
	if c.n.Add(1) == 1 {
		c.since.Store(beat.Stamp(now))
	}
}

func (c *pendingCommits) end() {
	c.since.Store(beat.Stamp(time.Now()))
	c.n.Add(-1)
}

// stalledFor returns the time since the store last completed a commit, 0 if none is pending.
func (c *pendingCommits) stalledFor(now time.Time) time.Duration {
	if c.n.Load() == 0 {
		return 0
	}
	return time.Duration(beat.Stamp(now) - c.since.Load())
}

// Commit implements store.Committer.
func (s storeTimer) Commit(b *store.Batch, done func(error)) {
	start, of, proof := time.Now(), &s.metrics.StorageDelete, false
	if puts(b) {
		of, proof = &s.metrics.StorageWrite, b.Sync
	}
	s.metrics.StoreCommits.Inc(1)
	s.pendingCommits.begin(start)
	s.Store.Commit(b, func(err error) {
		s.pendingCommits.end()
		took := time.Since(start)
		s.metrics.StoreCommit.Observe(took)
		of.Observe(took)
		switch {
		case errors.Is(err, store.ErrFenced):
		case err != nil:
			s.metrics.StoreErrors.Inc(1)
			s.alarms.Raise(alarm.StoreFailing, "", err.Error())
		case proof: // the data is on the disk
			s.alarms.Clear(alarm.StoreFailing, "")
		}
		done(err)
	})
}

// Refuses implements store.Committer. A refusal raises the same alarm as a failed commit.
func (s storeTimer) Refuses(grows bool) error {
	err := s.Store.Refuses(grows)
	if err != nil && !errors.Is(err, store.ErrFenced) && !errors.Is(err, store.ErrFull) {
		s.alarms.Raise(alarm.StoreFailing, "", err.Error())
	}
	return err
}

// puts reports whether a batch stores data, and does not only delete.
func puts(b *store.Batch) bool {
	for i := range b.Ops {
		switch b.Ops[i].Kind {
		case store.PutSession, store.Append, store.Assign, store.PutInbound, store.PutRetained:
			return true
		}
	}
	return false
}

// Queue implements store.Reader.
func (s storeTimer) Queue(key mqtt.SessionKey, after uint64, f func(store.Entry) bool) ([]uint16, error) {
	defer func(start time.Time) { s.metrics.StorageRead.Observe(time.Since(start)) }(time.Now())
	return s.Store.Queue(key, after, f)
}

// Sessions implements store.Reader.
func (s storeTimer) Sessions(f func(*store.Session) bool) error {
	defer func(start time.Time) { s.metrics.StorageScan.Observe(time.Since(start)) }(time.Now())
	return s.Store.Sessions(f)
}

// Retained implements store.Reader.
func (s storeTimer) Retained(f func(*mqtt.Message) bool) error {
	defer func(start time.Time) { s.metrics.StorageScan.Observe(time.Since(start)) }(time.Now())
	return s.Store.Retained(f)
}

// diskGuard refuses commits that need more space while the disk is nearly full, since a full disk
// could damage the store. Deletions and replacements are still accepted.
type diskGuard struct {
	store.Store
	watch   *pressure.Watch
	metrics *metric.Broker
}

// Commit implements store.Committer.
func (g diskGuard) Commit(b *store.Batch, done func(error)) {
	if g.watch.FullDisk() && !b.Indivisible {
		b = withoutLazyRetained(b)
	}
	if err := g.full(); err != nil && !b.Admitted && grows(b) {
		if rest := lazyOps(b); !rest.Empty() {
			g.pass(rest, func(error) {}) // storeTimer raises an alarm after an error
		}
		g.metrics.StoreErrors.Inc(1)
		done(err)
		return
	}
	g.pass(b, done)
}

// pass commits a batch. Its size counts against the free disk space immediately.
func (g diskGuard) pass(b *store.Batch, done func(error)) {
	if g.watch == nil {
		g.Store.Commit(b, done)
		return
	}
	n := b.Size()
	g.watch.Storing(n)
	g.Store.Commit(b, func(err error) {
		g.watch.Stored(n)
		done(err)
	})
}

// Refuses implements store.Committer.
func (g diskGuard) Refuses(grows bool) error {
	if grows && g.watch.LowDisk() {
		return store.ErrFull
	}
	return g.Store.Refuses(grows)
}

// full returns a store.ErrFull if the disk is nearly full, or those of other replicas of the store.
func (g diskGuard) full() error {
	if err := g.Refuses(true); errors.Is(err, store.ErrFull) {
		return err
	}
	return nil
}

// withoutLazyRetained returns b without retained messages that were not acknowledged. At half of
// min_free_disk they must not use the rest of the disk. After a restart the previously stored
// message is retained.
func withoutLazyRetained(b *store.Batch) *store.Batch {
	rest := &store.Batch{Sync: b.Sync, Admitted: b.Admitted}
	for i := range b.Ops {
		if op := &b.Ops[i]; !op.Lazy || op.Kind != store.PutRetained {
			rest.Add(*op)
		}
	}
	return rest
}

// lazyOps returns the operations of b on which no acknowledgement depends.
func lazyOps(b *store.Batch) *store.Batch {
	rest := &store.Batch{}
	for i := range b.Ops {
		if b.Ops[i].Lazy {
			rest.Add(b.Ops[i])
		}
	}
	return rest
}

// grows reports whether a synchronous batch needs additional space. A record that replaces another
// needs space only for a moment, as acknowledgements do. Both are accepted up to the last byte: to
// refuse them would save nothing and cost clients their connections.
func grows(b *store.Batch) bool {
	if !b.Sync {
		return false
	}
	for i := range b.Ops {
		switch op := &b.Ops[i]; op.Kind {
		case store.PutSession, store.PutSubscription, store.Append, store.PutInbound, store.PutRetained:
			if !op.Lazy && !op.Replaces && !(op.Kind == store.PutSession && deletes(b.Ops[:i], op.Key)) {
				return true
			}
		}
	}
	return false
}

// deletes reports whether the operations end a session.
func deletes(ops []store.Op, key mqtt.SessionKey) bool {
	return slices.ContainsFunc(ops, func(op store.Op) bool { return op.Kind == store.DeleteSession && op.Key == key })
}

// purgeInterval is the time between two searches for expired retained messages.
const purgeInterval = 5 * time.Minute

// purge removes expired retained messages until the broker stops. A tenant's can take long, so each has its own goroutine.
func (b *Broker) purge() {
	tick := time.NewTicker(purgeInterval)
	defer tick.Stop()
	ctx, cancel := context.WithCancel(context.Background())
	var purges sync.WaitGroup
	var running sync.Map // by mountpoint
	defer purges.Wait()
	defer cancel()
	others := make(tenancy.Semaphore, 1)
	for {
		select {
		case now := <-tick.C:
			b.Router.Retained().Sweep()
			for _, mountpoint := range b.Router.Retained().Expiring() {
				if _, begun := running.LoadOrStore(mountpoint, true); begun {
					continue
				}
				purges.Go(func() {
					defer running.Delete(mountpoint)
					if b.Tenants.Of(mountpoint) == nil {
						others.Lock()
						defer others.Unlock()
					}
					_, _ = b.Router.PurgeExpired(ctx, now, mountpoint, b.Store) // the store reports its failure, and the next round continues
				})
			}
		case <-b.stopping:
			return
		}
	}
}
