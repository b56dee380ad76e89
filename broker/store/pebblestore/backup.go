package pebblestore

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/cockroachdb/pebble/v2"

	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/store"
)

// Backup copies the store to dir, which must not exist. The copy has everything committed before
// the call, and perhaps more. Commits continue meanwhile. Files are hard-linked if possible, so
// that a backup on the same disk needs little space at first. Open opens the copy.
func (s *Store) Backup(dir string) error {
	if err := s.barrier(); err != nil {
		return err
	}
	return s.withDB(func() error {
		if at := clean(s.options.FS, dir); at == s.guard.dir || strings.HasPrefix(at, s.guard.dir+"/") {
			return fmt.Errorf("cannot write a backup into the store itself: %s", dir)
		}
		if _, err := s.options.FS.Stat(dir); err == nil {
			return fmt.Errorf("cannot write a backup to %s: it already exists", dir)
		}
		live := s.guard.synced.newestLog()
		err := s.checkpoint(dir)
		if err == nil {
			copied := files{dir: dir, options: s.options}
			if err = copied.writeSyncedFile(live); err == nil {
				err = copied.writeVersion()
			}
		}
		if err != nil {
			_ = s.options.FS.RemoveAll(dir) // the disk may refuse this too
			return fmt.Errorf("backup to %s: %w", dir, err)
		}
		return nil
	})
}

// checkpoint copies the database. If the other disk fails, the database panics; checkpoint returns
// that as an error.
func (s *files) checkpoint(dir string) (err error) {
	defer func() {
		if r := recover(); r != nil {
			err = fmt.Errorf("%v", r)
		}
	}()
	return s.db.Checkpoint(dir, pebble.WithFlushedWAL())
}

// barrier waits until all earlier batches are committed.
func (s *Store) barrier() error {
	done := make(chan error, 1)
	s.Commit(&store.Batch{Sync: true}, func(err error) { done <- err })
	return <-done
}

// Sync returns when everything committed before the call is in stable storage, also with Options.Sync off.
func (s *Store) Sync() error {
	s.syncDue.Store(true) // applies to the barrier's group or an earlier one
	return s.barrier()
}

// Compact compacts the whole store, which frees the space of deleted data. It may take minutes and slow down
// the disk. It stops early if ctx is canceled or the store is closed.
func (s *files) Compact(ctx context.Context) error {
	return s.CompactWhile(ctx, func() error { return nil })
}

// CompactionStep is about the bytes of tables that CompactWhile rewrites at a time, not counting those that overlap them. They are on
// the disk twice meanwhile.
const CompactionStep = 32 << 20

// CompactWhile is Compact in steps, before each of which it calls proceed. It returns the first error of that.
func (s *files) CompactWhile(ctx context.Context, proceed func() error) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	go func() {
		select {
		case <-s.closed:
			cancel()
		case <-ctx.Done():
		}
	}()
	return s.withDB(func() error {
		bounds, err := s.compactionBounds()
		for i := 1; err == nil && i < len(bounds); i++ {
			err = cmp.Or(ctx.Err(), proceed())
			if err == nil {
				err = s.db.Compact(ctx, bounds[i-1], bounds[i], false)
			}
		}
		return err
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

// Stats has statistics of a store.
type Stats struct {
	DiskBytes     int64 // all its files
	LogBytes      int64 // part of DiskBytes: the log of the latest commits
	Tables        int64 // sorted files
	CacheBytes    int64
	MemTableBytes int64 // not yet in sorted files
	Compactions   int64 // since the start
	UnsortedBytes int64 // estimate of the data that compactions still have to sort
}

// Stats returns the current statistics.
func (s *files) Stats() (x Stats, err error) {
	err = s.withDB(func() error {
		m := s.db.Metrics()
		x = Stats{DiskBytes: int64(m.DiskSpaceUsage()), LogBytes: int64(m.WAL.Size), CacheBytes: m.BlockCache.Size,
			MemTableBytes: int64(m.MemTable.Size), Compactions: m.Compact.Count,
			UnsortedBytes: int64(m.Compact.EstimatedDebt)}
		for i := range m.Levels {
			x.Tables += int64(m.Levels[i].TablesCount)
		}
		return nil
	})
	return x, err
}

// Content holds the number of stored records of each kind.
type Content struct{ Sessions, Subscriptions, Messages, Retained int }

// Verify reads all records and counts them. An error names the unreadable record, and makes an open
// store fail. So verify a backup, not the store of a running broker.
func (s *files) Verify(ctx context.Context) (x Content, err error) {
	var keys []mqtt.SessionKey
	err = s.Sessions(func(r *store.Session) bool {
		if r.Key.Mountpoint != store.InternalMountpoint {
			x.Sessions++
			x.Subscriptions += len(r.Subscriptions)
		}
		keys = append(keys, r.Key)
		return ctx.Err() == nil
	})
	for _, k := range keys {
		if err != nil || ctx.Err() != nil {
			break
		}
		_, err = s.Queue(k, 0, func(store.Entry) bool {
			x.Messages++
			return true
		})
	}
	if err == nil {
		err = s.Retained(func(m *mqtt.Message) bool {
			if m.Mountpoint != store.InternalMountpoint {
				x.Retained++
			}
			return ctx.Err() == nil
		})
	}
	return x, errors.Join(err, ctx.Err())
}
