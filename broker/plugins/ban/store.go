package ban

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"slices"
	"sync"
	"time"

	"github.com/lunemq/lunemq/broker/limits/ledger"
	"github.com/lunemq/lunemq/broker/retry"
	"github.com/lunemq/lunemq/broker/shared"
)

// recordCost implements broker.RecordCost. A ban is in its record and in the index.
func recordCost(key, value string) (mountpoint string, bytes int64) {
	if b := parseRecord(key, "{}"); b != nil {
		mountpoint = b.mountpoint
	}
	return mountpoint, int64(400 + len(key) + 2*len(value))
}

// put stores a ban in place of others for its target.
func put(tx *shared.Tx, b *ban) {
	key, value := b.record()
	for other := range tx.Scan(b.prefix()) {
		if other != key {
			tx.Delete(other)
		}
	}
	tx.Put(key, value)
}

// erase deletes the records for a target, and reports whether one of them was active.
func erase(tx *shared.Tx, t target, now time.Time) (had bool) {
	for key, value := range tx.Scan(t.prefix()) {
		if b := parseRecord(key, value); b != nil && b.active(now) {
			had = true
		}
		tx.Delete(key)
	}
	return had
}

// lift removes the automatic bans for a target from this node, and reports whether there were any.
func (r *running) lift(t target) bool {
	defer signal(r.changed)
	return r.bans.remove(t, func(b *ban) bool { return b.automatic() && (!t.scoped || b.target == t) }) > 0
}

// scriptQueue has the changes that scripts have made and that are not stored yet: a hook cannot wait for the cluster.
type scriptQueue struct {
	mu      sync.Mutex
	changes []scriptChange
	ready   chan struct{}
	// written has the states that commits of this queue may have given to targets that still have changes in it. The
	// goroutine of store owns it.
	written map[target][]state
}

// scriptChange adds a ban or, if that is nil, deletes those for a target.
type scriptChange struct {
	target target
	ban    *ban
	seen   state        // of the target on this node, when the change was queued
	place  *ledger.Hold // nil outside a tenant
}

// state is the stored bans of a target, in the order of their keys.
type state []ban

func stateOf(records iter.Seq2[string, string]) (s state) {
	for key, value := range records {
		if b := parseRecord(key, value); b != nil {
			s = append(s, *b)
		}
	}
	return s
}

// equal compares the active bans, so that the purge of an expired one is no change.
func (s state) equal(other state, now time.Time) bool {
	expired := func(b ban) bool { return !b.active(now) }
	return slices.Equal(slices.DeleteFunc(slices.Clone(s), expired), slices.DeleteFunc(slices.Clone(other), expired))
}

// extendedBy reports whether there are active bans, and b, which may be nil, outlasts them all.
func (s state) extendedBy(b *ban, now time.Time) bool {
	return b != nil && slices.ContainsFunc(s, func(x ban) bool { return x.active(now) }) &&
		!slices.ContainsFunc(s, func(x ban) bool { return x.until == 0 || b.until != 0 && b.until <= x.until })
}

// The queue has maxQueued places. The change of a tenant takes one more for each placeBytes.
const (
	maxQueued  = 10_000
	placeBytes = 1 << 10
)

// Ban adds a ban for a script. args are those of the command ban add. It does not block: the ban applies on this node at
// once, and on the others when it is stored.
func (p *plugin) Ban(args map[string]string) error {
	b, err := parseBan(time.Now(), args, fromScript)
	if err != nil {
		return err
	}
	return p.enqueue(scriptChange{target: b.target, ban: b})
}

// Unban deletes a ban for a script, as the command ban delete does. It does not wait for that.
func (p *plugin) Unban(args map[string]string) error {
	t, err := parseTarget(args)
	if err != nil {
		return err
	}
	return p.enqueue(scriptChange{target: t})
}

func (p *plugin) enqueue(c scriptChange) error {
	r := p.run.Load()
	if r == nil {
		return errOff
	}
	q := &r.scripted
	q.mu.Lock()
	defer q.mu.Unlock()
	if len(q.changes) >= maxQueued {
		return fmt.Errorf("%d earlier changes of bans are not stored yet", maxQueued)
	}
	if err := r.reserve(&c); err != nil {
		return err
	}
	c.seen = stateOf(r.records.Scan(c.target.prefix()))
	q.changes = append(q.changes, c)
	if c.ban != nil {
		r.enforce(c.ban)
		signal(r.added)
	} else {
		r.lift(c.target)
	}
	signal(q.ready)
	return nil
}

// reserve charges a change to its tenant until it is stored. A tenant's scripted bans may fill the whole pool, which its API key cannot,
// so that it cannot prevent one with bans of its own.
func (r *running) reserve(c *scriptChange) error {
	mountpoint, bytes := c.target.mountpoint, int64(len(c.target.value))
	c.place = r.queued.Hold(mountpoint)
	if c.place == nil {
		return nil
	}
	if c.ban != nil {
		if r.meter.Full(mountpoint) {
			return fmt.Errorf("the bans of the tenant %q fill their memory: delete some, or raise memory_limit", mountpoint)
		}
		_, bytes = recordCost(c.ban.record())
	}
	if err := c.place.Reserve(1 + bytes/placeBytes); err != nil {
		return fmt.Errorf("earlier changes of bans for the tenant %q are not stored yet: %w", mountpoint, err)
	}
	return nil
}

// write applies changes, and returns the new state of each target that it has written. It leaves out expired bans, and
// the changes whose target another writer has changed since they were queued, unless they extend its ban. superseded counts the latter.
func (q *scriptQueue) write(tx *shared.Tx, batch []scriptChange, now time.Time) (written map[target]state, superseded int) {
	stored, written := map[target]state{}, map[target]state{}
	for _, c := range batch {
		if _, known := stored[c.target]; !known {
			stored[c.target] = stateOf(tx.Scan(c.target.prefix()))
		}
		isStored := func(s state) bool { return s.equal(stored[c.target], now) }
		switch {
		case !isStored(c.seen) && !slices.ContainsFunc(q.written[c.target], isStored) && !stored[c.target].extendedBy(c.ban, now):
			superseded++
		case c.ban == nil:
			erase(tx, c.target, now)
			written[c.target] = nil
		case c.ban.active(now):
			put(tx, c.ban)
			written[c.target] = state{*c.ban}
		}
	}
	return written, superseded
}

// remember adds the result of write to q.written.
func (q *scriptQueue) remember(written map[target]state) {
	for t, s := range written {
		if !slices.ContainsFunc(q.written[t], func(known state) bool { return slices.Equal(known, s) }) {
			q.written[t] = append(q.written[t], s)
		}
	}
}

// storeScripted stores the queued changes in one commit. After an error they stay queued.
func (r *running) storeScripted(ctx context.Context) error {
	q := &r.scripted
	q.mu.Lock()
	batch := slices.Clone(q.changes)
	q.mu.Unlock()
	if len(batch) == 0 {
		return nil
	}
	var written map[target]state
	var superseded int
	_, err := r.records.Update(ctx, func(tx *shared.Tx) error {
		written, superseded = q.write(tx, batch, time.Now())
		return nil
	})
	if errors.Is(err, shared.ErrUnknownOutcome) {
		q.remember(written)
	}
	if err != nil {
		return err
	}
	if superseded > 0 {
		r.host.Log.Info("bans or unbans of scripts were discarded, because their targets were changed before they could be stored", "count", superseded)
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	q.changes = slices.Clone(q.changes[len(batch):])
	clear(q.written)
	for _, c := range q.changes { // it may have been queued before the commit
		if s, ok := written[c.target]; ok {
			q.written[c.target] = []state{s}
		}
	}
	for _, c := range batch { // a ban that was left out, or replaced within the batch, never became a record
		c.place.Close()
		if c.ban != nil {
			r.bans.remove(c.target, func(b *ban) bool {
				key, _ := b.record()
				_, stored := r.records.Get(key)
				return b == c.ban && !stored
			})
		}
	}
	for _, c := range q.changes { // the batch may have deleted a record that equals a queued ban
		if c.ban != nil {
			r.bans.add(c.ban)
		}
	}
	signal(r.changed)
	return nil
}

const (
	retryInterval = time.Second
	purgeInterval = time.Minute
)

// store writes the changes of scripts and deletes expired records, until ctx ends.
func (r *running) store(ctx context.Context) {
	defer r.host.Alarms.Clear(AlarmNotStored, "")
	purge := time.NewTicker(purgeInterval)
	defer purge.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-purge.C:
			r.purge(ctx, time.Now().Add(-shared.KeepExpired))
		case <-r.scripted.ready:
			err := r.storeScripted(ctx)
			if err == nil {
				r.host.Alarms.Clear(AlarmNotStored, "")
			} else if ctx.Err() == nil {
				r.host.Alarms.Raise(AlarmNotStored, "", "bans of scripts apply only on this node for now: "+err.Error())
				signal(r.scripted.ready)
				retry.Sleep(ctx, retryInterval)
			}
		}
	}
}

// purge deletes the records of bans that had expired at a time.
func (r *running) purge(ctx context.Context, at time.Time) {
	expired := slices.DeleteFunc(r.bans.all(), func(b *ban) bool { return b.automatic() || b.active(at) })
	if len(expired) == 0 {
		return
	}
	_, _ = r.records.Update(ctx, func(tx *shared.Tx) error { // after an error the next purge finds them again
		for _, b := range expired {
			key, _ := b.record()
			tx.Delete(key)
		}
		return nil
	})
}
