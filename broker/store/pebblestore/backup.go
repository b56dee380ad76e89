package pebblestore

import (
	"context"
	"errors"
	"fmt"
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
func (s *Store) Stats() (Stats, error) {
	var x Stats
	err := s.untilFailure(func() error {
		m := s.db.Metrics()
		x = Stats{DiskBytes: int64(m.DiskSpaceUsage()), LogBytes: int64(m.WAL.Size), CacheBytes: m.BlockCache.Size,
			MemTableBytes: int64(m.MemTable.Size), Compactions: m.Compact.Count,
			UnsortedBytes: int64(m.Compact.EstimatedDebt)}
		for i := range m.Levels {
			x.Tables += int64(m.Levels[i].TablesCount)
		}
		return nil
	})
	if err != nil {
		return Stats{}, err
	}
	return x, nil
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
		err = s.Retained(func(*mqtt.Message) bool {
			x.Retained++
			return ctx.Err() == nil
		})
	}
	if err == nil {
		err = s.Records("", func(string, []byte) bool { return ctx.Err() == nil })
	}
	return x, errors.Join(err, ctx.Err())
}
