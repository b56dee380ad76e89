package pebblestore

import (
	"fmt"
	"sync"
	"time"

	"github.com/cockroachdb/pebble/v2"

	"github.com/lunemq/lunemq/broker/store"
)

// batch is a store.Batch that waits for the committer.
type batch struct {
	from, to int // its changes in commitQueue.ops
	size     int // store.Batch.Size
	sync     bool
	done     func(error)
}

// commitQueue has the batches that wait for the committer, in the order of Commit. There are two of
// them: one is filled while the committer works on the other.
type commitQueue struct {
	ops     []store.Op
	batches []batch
	bytes   int
	due     bool // the committer must take the batches now
}

func (q *commitQueue) add(b *store.Batch, done func(error), size int) {
	from := len(q.ops)
	q.ops = append(q.ops, b.Ops...)
	q.batches = append(q.batches, batch{from, len(q.ops), size, b.Sync, done})
	q.bytes += size
}

// maxGroup is the size in bytes after which a group ends. Batches that wait may share a message, which each of them writes again. So a group
// could need far more memory than they do.
const maxGroup = 16 << 20

// limit moves the batches beyond maxGroup to an empty queue.
func (q *commitQueue) limit(rest *commitQueue) {
	if q.bytes <= maxGroup {
		return
	}
	n, bytes := 0, 0
	for ; bytes < maxGroup; n++ {
		bytes += q.batches[n].size
	}
	end := q.batches[n-1].to
	for _, b := range q.batches[n:] {
		b.from, b.to = b.from-end, b.to-end
		rest.batches = append(rest.batches, b)
	}
	rest.ops, rest.bytes, rest.due = append(rest.ops, q.ops[end:]...), q.bytes-bytes, len(rest.batches) > 0
	clear(q.ops[end:])
	clear(q.batches[n:])
	q.ops, q.batches, q.bytes = q.ops[:end], q.batches[:n], bytes
}

// maxSpareOps is the largest capacity of ops that an empty commitQueue keeps.
const maxSpareOps = 1 << 13

func (q *commitQueue) reset() {
	clear(q.ops)
	clear(q.batches)
	q.ops, q.batches, q.bytes, q.due = q.ops[:0], q.batches[:0], 0, false
	if cap(q.ops) > maxSpareOps {
		q.ops = nil
	}
}

// Commit implements store.Committer. It does not wait for the disk.
func (s *Store) Commit(b *store.Batch, done func(error)) {
	size := b.Size()
	s.mu.Lock()
	if err := s.err; err != nil {
		s.mu.Unlock()
		done(err)
		return
	}
	s.waiting.add(b, done, size)
	if s.waiting.bytes > s.options.MaxWaiting {
		s.busy.Store(true)
	}
	wakes := s.mustWakeLocked(b)
	s.mu.Unlock()
	if wakes {
		s.wake()
	}
}

func (s *Store) wake() {
	select {
	case s.work <- struct{}{}:
	default:
	}
}

// runCommitter is the committer goroutine.
func (s *Store) runCommitter() {
	defer close(s.committed)
	spare := &commitQueue{}
	for {
		s.mu.Lock()
		for !s.waiting.due && !s.closing && len(s.plan.deleted) == 0 && !s.due() && !s.syncDue.Load() &&
			s.failed() == nil {
			s.mu.Unlock()
			<-s.work
			s.mu.Lock()
		}
		if s.failed() != nil || s.closing && len(s.waiting.batches) == 0 {
			s.mu.Unlock()
			return
		}
		l, g := s.waiting, &group{sync: s.syncDue.Swap(false)}
		l.limit(spare)
		s.syncScheduled = s.syncScheduled && !g.sync
		for i := range l.batches {
			if l.batches[i].sync && s.options.Sync {
				g.sync = true
				s.pace.Note(l.ops[l.batches[i].from:l.batches[i].to])
			}
			g.done = append(g.done, l.batches[i].done)
		}
		s.waiting, s.current = spare, g
		s.busy.Store(spare.bytes > s.options.MaxWaiting)
		s.mu.Unlock()
		if err := s.apply(l, g); err != nil {
			s.fail(fmt.Errorf("pebblestore: %s: %w", s.dir, err))
		}
		s.finishGroup(g)
		l.reset()
		spare = l
		if g.sync {
			s.pause(s.pace.Next(time.Now()))
		}
	}
}

// pause makes the committer wait for d, or until the store closes or fails. The batches that arrive meanwhile wake
// no goroutine, and form one group.
func (s *Store) pause(d time.Duration) {
	if d == 0 {
		return
	}
	select {
	case <-time.After(d):
	case <-s.closed:
	case <-s.failing:
	}
}

// finishGroup passes a group to the finisher, unless fail has already done so.
func (s *Store) finishGroup(g *group) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.current == g {
		s.current = nil
		s.finish.add(g)
	}
}

// apply writes the changes of a group to the database's memory and log buffer.
func (s *Store) apply(l *commitQueue, g *group) (err error) {
	defer func() {
		if r := recover(); r != nil { // pebble's way to report an error of the log
			err = fmt.Errorf("fatal database error: %v", r)
		}
	}()
	if err := s.flushTrimmed(); err != nil {
		return err
	}
	defer s.plan.release()
	if err := s.plan.begin(); err != nil {
		return err
	}
	for i := range l.batches {
		ops := l.ops[l.batches[i].from:l.batches[i].to]
		if err := s.plan.batch(ops); err != nil {
			return err
		}
	}
	if err := s.plan.end(); err != nil {
		return err
	}
	if s.options.MaxGrowth != nil {
		limit := s.options.MaxGrowth()
		s.keepUp(int64(l.bytes), limit)
		s.compactIfGrown(int64(s.plan.b.Len()), limit)
	}
	if err := s.stamp(); err != nil {
		return err
	}
	if s.plan.b.Empty() && g.sync && s.plan.unsynced {
		// The batch changes nothing, perhaps because an earlier batch without Sync made the same
		// change. That batch must be synced now.
		if err := s.plan.b.LogData([]byte{0}, nil); err != nil {
			return err
		}
	}
	if s.plan.b.Empty() {
		return s.plan.b.Close()
	}
	s.plan.unsynced = !g.sync
	if !g.sync {
		s.syncSoon()
		if err := s.db.Apply(s.plan.b, pebble.NoSync); err != nil {
			return err
		}
		s.sessionCache.visible(s.plan.entries)
		return s.plan.b.Close()
	}
	if err := s.db.ApplyNoSyncWait(s.plan.b, pebble.Sync); err != nil {
		return err
	}
	s.sessionCache.visible(s.plan.entries)
	g.batch = s.plan.b
	return nil
}

// syncAfter is the time after which changes without Sync are synced. The database would otherwise
// keep them in memory until the next sync, possibly for hours.
const syncAfter = time.Second

// syncSoon schedules a sync of the pending changes. Called by the committer.
func (s *Store) syncSoon() {
	if s.syncScheduled {
		return
	}
	s.syncScheduled = true
	time.AfterFunc(s.syncAfter, func() {
		s.syncDue.Store(true)
		s.wake()
	})
}

// group is a commit that is being written to disk.
type group struct {
	batch *pebble.Batch // nil if there is no sync to wait for
	sync  bool
	done  []func(error)
}

// finisher has the groups whose done functions must be called when their changes are on disk.
type finisher struct {
	mu     sync.Mutex
	more   sync.Cond
	groups []*group
	closed bool
}

func (f *finisher) add(g *group) {
	f.mu.Lock()
	f.groups = append(f.groups, g)
	f.mu.Unlock()
	f.more.Signal()
}

func (f *finisher) close() {
	f.mu.Lock()
	f.closed = true
	f.mu.Unlock()
	f.more.Signal()
}

// next waits for groups and returns them. It returns nil after close.
func (f *finisher) next() []*group {
	f.mu.Lock()
	defer f.mu.Unlock()
	for len(f.groups) == 0 && !f.closed {
		f.more.Wait()
	}
	g := f.groups
	f.groups = nil
	return g
}

// runFinisher calls the done functions of all groups, in order. After a failed group all later groups fail
// too.
func (s *Store) runFinisher() {
	defer close(s.finished)
	for {
		groups := s.finish.next()
		if groups == nil {
			return
		}
		for _, g := range groups {
			if g.batch != nil {
				if err := g.batch.SyncWait(); err != nil {
					s.fail(fmt.Errorf("pebblestore: %s: writing to the disk failed: %w", s.dir, err))
				} else if s.failed() == nil {
					g.batch.Close()
				}
			}
			err := s.failed()
			for _, done := range g.done {
				done(err)
			}
		}
	}
}

// clockEvery is the time between two time stamps of an idle store.
const clockEvery = time.Minute

// gatherFor is how long changes that no caller waits for are collected. A batch with a waiting caller ends
// the wait. Committing them together is much cheaper, and consecutive entries are deleted as one range. After
// a crash, messages that were acknowledged during this time are delivered again.
const gatherFor = 5 * time.Millisecond

// maxGathered is the number of changes that are committed without waiting for more.
const maxGathered = 1024

// mustWakeLocked reports whether the committer must be woken for b, which was just queued.
func (s *Store) mustWakeLocked(b *store.Batch) bool {
	l := s.waiting
	switch {
	case l.due:
		return false // the committer was woken already
	case !b.ProgressOnly() || len(l.ops) >= maxGathered || s.busy.Load():
		l.due = true
		return true
	case len(l.batches) > 1:
	case s.later == nil:
		s.later = time.AfterFunc(s.gatherFor, s.takeWaiting)
	default:
		s.later.Reset(s.gatherFor)
	}
	return false
}

// takeWaiting makes the committer take the queued batches.
func (s *Store) takeWaiting() {
	s.mu.Lock()
	s.waiting.due = len(s.waiting.batches) > 0
	s.mu.Unlock()
	s.wake()
}
