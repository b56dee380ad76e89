package pebblestore

import (
	"crypto/rand"
	"errors"
	"fmt"
	"runtime"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/lunemq/lunemq/broker/store"
)

// TestCompactWhile: a large store is rewritten in steps, which the caller can stop.
func TestCompactWhile(t *testing.T) {
	s := open(t, "store", Options{FS: vfs.NewMem()})
	do(t, s, put(key(0)))
	for n := range uint64(3 * CompactionStep >> 20) {
		m := message(1 << 20)
		_, _ = rand.Read(m.Payload)
		do(t, s, add(key(0), n+1, m))
	}
	if err := s.db.Flush(); err != nil {
		t.Fatal(err)
	}
	steps, full := 0, errors.New("full")
	err := s.CompactWhile(t.Context(), func() error {
		steps++
		if steps == 2 {
			return full
		}
		return nil
	})
	if !errors.Is(err, full) {
		t.Errorf("got %v after %d steps", err, steps)
	}
}

// TestMaxGrowth: retained messages that were replaced by small ones leave the disk when the store has grown enough, and not before.
func TestMaxGrowth(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var limit, steps atomic.Int64
		s := open(t, "store", Options{FS: vfs.NewMem(), MaxGrowth: limit.Load, MayCompact: func() error {
			steps.Add(1)
			return nil
		}})
		retain := func(prefix string, n, size int) {
			for i := range n {
				m := message(size)
				m.Topic = fmt.Sprint(prefix, i)
				_, _ = rand.Read(m.Payload)
				do(t, s, store.Op{Kind: store.PutRetained, Message: m})
			}
		}
		waste := func(prefix string, megabytes int) {
			retain(prefix, 4*megabytes, 1<<18)
			if err := s.Compact(t.Context()); err != nil {
				t.Fatal(err)
			}
			retain(prefix, 4*megabytes, 1)
		}
		expect := func(when string, megabytes int64, compacts bool) {
			t.Helper()
			time.Sleep(clockEvery + time.Second)
			if got, compacted := s.tableBytes()>>20, steps.Swap(0) > 0; got != megabytes || compacted != compacts {
				t.Errorf("%s: %d MB, compacted %t", when, got, compacted)
			}
		}
		limit.Store(9 << 20)
		retain("kept/", 16, 1<<18)
		waste("a/", 4)
		expect("plenty of space", 8, false)
		limit.Store(2 << 20)
		expect("short of space", 4, true)
		expect("no growth", 4, false)

		limit.Store(9 << 20)
		waste("kept/", 4)
		if err := s.Compact(t.Context()); err != nil {
			t.Fatal(err)
		}
		expect("shrunk", 0, false)
		waste("b/", 3)
		limit.Store(2 << 20)
		expect("growth below the earlier size", 0, true)
	})
}

// TestMaxGrowth_Failure: a database that has lost its manifest keeps a lock for ever. Close must not wait for those that need it.
func TestMaxGrowth_Failure(t *testing.T) {
	var broken atomic.Bool
	var limit atomic.Int64
	writing, fail := make(chan struct{}), make(chan struct{})
	fs := injected(vfs.NewMem(), errorfs.InjectorFunc(func(op errorfs.Op) error {
		if op.Kind != errorfs.OpFileWrite || !strings.Contains(op.Path, "MANIFEST") || !broken.Swap(false) {
			return nil
		}
		close(writing)
		<-fail
		return errorfs.ErrInjected
	}))
	s := open(t, "store", Options{FS: fs, MaxGrowth: limit.Load, MayCompact: func() error { return nil }})
	do(t, s, put(key(0)))
	broken.Store(true)
	if _, err := s.db.AsyncFlush(); err != nil {
		t.Fatal(err)
	}
	<-writing
	limit.Store(1)
	do(t, s, add(key(0), 1, message(1)))
	for reading := false; !reading; runtime.Gosched() {
		s.mu.Lock()
		reading = s.readers > 0
		s.mu.Unlock()
	}
	close(fail)
	<-s.Failing()
	if _, err := s.Stats(); err == nil || s.Close() == nil {
		t.Error("the failure is not reported")
	}
}

// TestMaxGrowth_DeletedSessions: a writer cannot delete sessions faster than their messages are freed, even if it has a batch in each group.
func TestMaxGrowth_DeletedSessions(t *testing.T) {
	for name, x := range map[string]struct{ sessions, messages, size int }{
		"long queues":    {2, 3 * reclaimLimit, 1},
		"many sessions":  {200, 1, 1},
		"large messages": {2, 3, maxTailBytes / 2},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := open(t, "store", Options{FS: vfs.NewMem(), MaxGrowth: func() int64 { return 2 }, MayCompact: func() error { return ErrClosed }})
				s.syncAfter = time.Hour // the committer stays idle
				synctest.Wait()
				for round := range 6 {
					var b store.Batch
					for i := range x.sessions {
						b.Add(drop(key(i)))
						b.Add(put(key(i)))
					}
					for n := range uint64(x.messages) {
						m := message(x.size)
						for i := range x.sessions {
							b.Add(add(key(i), n+1, m))
						}
					}
					var q commitQueue
					q.add(&b, nil, b.Size())
					if err := s.apply(&q, &group{}); err != nil || len(s.plan.deleted) > x.sessions {
						t.Fatalf("round %d: %d deleted sessions are left, %v", round, len(s.plan.deleted), err)
					}
				}
			})
		})
	}
}

// TestMaxGrowth_SmallCommitsAfterDeletion: neither the writes of reclaim nor an earlier burst make a small commit wait for more than one step.
func TestMaxGrowth_SmallCommitsAfterDeletion(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := open(t, "store", Options{FS: vfs.NewMem(), MaxGrowth: func() int64 { return 2 }, MayCompact: func() error { return ErrClosed }})
		s.syncAfter = time.Hour // the committer stays idle
		synctest.Wait()
		apply := func(ops ...store.Op) {
			var q commitQueue
			q.add(&store.Batch{Ops: ops}, nil, (&store.Batch{Ops: ops}).Size())
			if err := s.apply(&q, &group{}); err != nil {
				t.Fatal(err)
			}
		}
		const sessions = overdueLimit/reclaimLimit + 10
		var puts, adds, drops []store.Op
		for i := range sessions {
			puts, drops = append(puts, put(key(i))), append(drops, drop(key(i)))
		}
		for n := range uint64(reclaimLimit) {
			m := message(1)
			for i := range sessions {
				adds = append(adds, add(key(i), n+1, m))
			}
		}
		apply(append(puts, adds...)...)
		apply(append(drops, put(key(-1)), add(key(-1), 1, message(4<<20)))...)
		apply() // pays for the large message
		for round := range 5 {
			before := len(s.plan.deleted)
			apply(put(key(-2 - round)))
			if freed := before - len(s.plan.deleted); freed != 1 {
				t.Fatalf("round %d: a small commit has waited for %d of %d deleted sessions, want 1", round, freed, before)
			}
		}
	})
}

// TestMaxGrowth_Lagging: writers are told to slow down before commits wait for reclaim, and no longer once it has caught up.
func TestMaxGrowth_Lagging(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lagging := false
		s := open(t, "store", Options{FS: vfs.NewMem(), MaxGrowth: func() int64 { return 1 << 20 }, MayCompact: func() error { return ErrClosed },
			Lagging: func() { lagging = true }})
		s.syncAfter = time.Hour // the committer stays idle
		synctest.Wait()
		apply := func(ops ...store.Op) (lags bool, freed int) {
			var q commitQueue
			q.add(&store.Batch{Ops: ops}, nil, (&store.Batch{Ops: ops}).Size())
			before := len(s.plan.deleted)
			lagging = false
			if err := s.apply(&q, &group{}); err != nil {
				t.Fatal(err)
			}
			return lagging, before - len(s.plan.deleted)
		}
		const sessions = 20
		var puts, adds, drops []store.Op
		for i := range sessions {
			puts, drops = append(puts, put(key(i))), append(drops, drop(key(i)))
		}
		for n := range uint64(reclaimLimit) {
			m := message(1)
			for i := range sessions {
				adds = append(adds, add(key(i), n+1, m))
			}
		}
		if lags, _ := apply(append(puts, adds...)...); lags {
			t.Error("it lags without a deleted session")
		}
		apply(append(drops, put(key(-1)))...)
		if lags, _ := apply(add(key(-1), 1, message(400<<10))); !lags {
			t.Error("a large write is not reported")
		}
		for lags := true; lags; {
			var freed int
			if lags, freed = apply(); freed != 1 {
				t.Fatalf("a commit has waited for %d deleted sessions, want 1", freed)
			}
		}
		if len(s.plan.deleted) == 0 {
			t.Error("it lags until all is freed")
		}
	})
}
