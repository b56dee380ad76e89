package pebblestore

import (
	"bytes"
	"cmp"
	"context"
	"slices"
	"sync/atomic"
	"time"

	"github.com/cockroachdb/pebble/v2"
)

// Compact compacts the whole store, which frees the space of deleted and replaced data. It may take minutes and slow down
// the disk. It stops early if ctx is canceled or the store is closed.
func (s *Store) Compact(ctx context.Context) error {
	return s.CompactWhile(ctx, func() error { return nil })
}

// CompactionStep is about the bytes of tables that CompactWhile rewrites at a time, not counting those that overlap them. They are on
// the disk twice meanwhile.
const CompactionStep = 32 << 20

// CompactWhile is Compact in steps, before each of which it calls proceed. It returns the first error of that.
func (s *Store) CompactWhile(ctx context.Context, proceed func() error) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	go func() {
		select {
		case <-s.closed:
		case <-s.failing:
		case <-ctx.Done():
		}
		cancel()
	}()
	return s.untilFailure(func() error {
		bounds, err := s.compactionBounds()
		for i := len(bounds) - 1; err == nil && i > 0; i-- { // sessions and retained messages first: queues may be far larger
			err = cmp.Or(ctx.Err(), proceed())
			if err == nil {
				err = s.db.Compact(ctx, bounds[i-1], bounds[i], false)
			}
		}
		return err
	})
}

// untilFailure is withDB for calls that a failed database may block for ever. f may still be running after an error.
func (s *Store) untilFailure(f func() error) error {
	return s.withDB(func() error {
		err, _ := s.attempt(f)
		return cmp.Or(s.failed(), err)
	})
}

// compactionBounds returns ascending keys that divide all tables into parts of about CompactionStep.
func (s *files) compactionBounds() ([][]byte, error) {
	levels, err := s.db.SSTables()
	if err != nil {
		return nil, err
	}
	tables := slices.Concat(levels...)
	slices.SortFunc(tables, func(a, b pebble.SSTableInfo) int { return bytes.Compare(a.Largest.UserKey, b.Largest.UserKey) })
	bounds, last, size := [][]byte{{0}}, []byte{0xff}, uint64(0)
	for _, t := range tables {
		size += t.Size
		if key := t.Largest.UserKey; size >= CompactionStep && bytes.Compare(key, bounds[len(bounds)-1]) > 0 && bytes.Compare(key, last) < 0 {
			bounds, size = append(bounds, bytes.Clone(key)), 0
		}
	}
	return append(bounds, last), nil
}

// growth has the state of compactIfGrown.
type growth struct {
	written int64        // bytes since the last check; owned by the committer
	busy    atomic.Bool  // a check or its compaction is running, and owns base
	size    atomic.Int64 // the last result of tableBytes
	base    int64        // least size of the tables since Open, or since the last such compaction
}

// growthChecks is how often the size is checked while Options.MaxGrowth bytes are written. It is also checked for each time stamp
// of the clock.
const growthChecks = 8

// compactIfGrown starts a compaction in the background if the store has grown by limit, see Options.MaxGrowth. Called by the committer for each group.
//
// Pebble decides by the sizes of its levels, and by an estimate of what deletions free. So a large value that was replaced by a small
// one, or deleted among many small ones, can stay for ever.
func (s *Store) compactIfGrown(written, limit int64) {
	g := &s.growth
	g.written += written
	if limit == 0 || g.written < limit/growthChecks && !s.due() || !g.busy.CompareAndSwap(false, true) {
		return
	}
	g.written = 0
	go func() {
		_ = s.untilFailure(func() error { // the store reports its own failure
			defer g.busy.Store(false)
			return s.compactAfter(limit)
		})
	}()
}

// compactAfter compacts the store if it has grown by limit bytes.
func (s *Store) compactAfter(limit int64) error {
	g, before, began := &s.growth, s.tableBytes(), time.Now()
	g.base = min(g.base, before)
	if before-g.base < limit {
		return nil
	}
	proceed := func() error {
		s.tableBytes() // there are no other checks meanwhile
		return s.options.MayCompact()
	}
	if err := s.CompactWhile(context.Background(), proceed); err != nil {
		return err
	}
	after := s.tableBytes()
	g.base = min(before, after) // what was written meanwhile may be waste already
	s.log.Info("compacted the store, because it has used up much of the free disk space", "mb_before", before>>20, "mb_after", after>>20,
		"took", time.Since(began).Round(time.Millisecond))
	return nil
}

// tableBytes measures the size of the tables.
func (s *Store) tableBytes() int64 {
	n := s.db.Metrics().Total().TablesSize
	s.growth.size.Store(n)
	return n
}

// SnapshotSize returns about the bytes of a Snapshot, as of the last check of Options.MaxGrowth, and those that a running Replace has
// received. It does not block.
func (s *Store) SnapshotSize() (size, received int64) { return s.growth.size.Load(), s.received.Load() }
