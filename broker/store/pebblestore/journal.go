package pebblestore

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"sync"

	"github.com/cockroachdb/pebble/v2"
)

// Journal is a database for replication logs. Each write is synced. Safe for concurrent use.
type Journal struct {
	dir        string
	files      files // only for checks: it has no database
	db         *pebble.DB
	lock       *pebble.Lock
	guard      *guard
	once       sync.Once
	err        error         // why it has failed; valid once failing is closed
	failing    chan struct{} // closed by fail
	closed     chan struct{} // Close was called
	failed     func(error)
	reclaiming chan struct{} // has an element while Reclaim compacts, and after Close
}

// Change sets Key to Value followed by Tail. If Below is set, it deletes the keys in [Key, Below) instead.
type Change struct {
	Key, Value, Tail, Below []byte
}

// The size of a journal's tables, and the number of tables that starts a compaction. Most entries are deleted
// before that number is reached, and so are never rewritten.
const (
	journalTable  = 8 << 20
	journalTables = 100
)

// journalRemedy is the advice for a damaged Journal.
const journalRemedy = "run `lunemq store repair`, which explains how to fetch it from other nodes"

// OpenJournal opens the database in dir, or creates one. It uses only the options Log, FS, CacheBytes, MemTables and SpaceTimeout.
// failed is called once if the disk fails; then no write succeeds until the journal is opened again. It must
// not block, and take no lock that is held during Read or Write: these may call it.
func OpenJournal(dir string, o Options, failed func(error)) (*Journal, error) {
	o.setDefaults()
	if err := o.FS.MkdirAll(dir, 0o700); err != nil {
		return nil, fmt.Errorf("pebblestore: %s: %w", dir, err)
	}
	lock, err := pebble.LockDirectory(dir, o.FS)
	if err != nil {
		return nil, fmt.Errorf("pebblestore: %s is %w: stop it, or set another data_dir for this broker (%v)", dir, ErrLocked, err)
	}
	j := &Journal{dir: dir, files: files{dir: dir, options: o}, lock: lock, failed: failed,
		failing: make(chan struct{}), closed: make(chan struct{}), reclaiming: make(chan struct{}, 1)}
	j.guard = newGuard(dir, o, j.closed, j.failing, j.fail, func(err error) {
		if err != nil {
			o.Log.Error("cannot write the replicated log; retrying", "err", err)
		}
	})
	if err = j.attempt(func() error { return j.open(o) }); err != nil {
		j.guard.synced.close()
		lock.Close()
		if environmental(err) {
			return nil, fmt.Errorf("pebblestore: the replicated log in %s cannot be opened: check disk space, file descriptors and permissions: %w", dir, err)
		}
		return nil, fmt.Errorf("pebblestore: the replicated log in %s is %w: %w; %s", dir, ErrDamaged, err, journalRemedy)
	}
	j.guard.arm()
	return j, nil
}

// open checks the directory and opens the database.
func (j *Journal) open(o Options) error {
	_, synced, err := j.files.inspectDB()
	if err == nil {
		err = j.guard.synced.open(o.FS, j.dir, synced)
	}
	if err != nil {
		return err
	}
	size, tables := journalTable, journalTables
	if o.CacheBytes < DefaultCache { // the machine has little memory
		size, tables = size/2, tables*2
	}
	config := &pebble.Options{
		FS: j.guard, Lock: j.lock, Logger: logger{o.Log}, EventListener: listener(j.fail),
		FormatMajorVersion: pebbleFormat,
		CacheSize:          2 * int64(size), MemTableSize: uint64(size), MemTableStopWritesThreshold: o.MemTables,
		L0CompactionThreshold: tables, L0CompactionFileThreshold: tables, L0StopWritesThreshold: 4 * tables,
	}
	j.db, err = openPebble(j.dir, config, j.failing)
	return err
}

func (j *Journal) fail(err error) {
	j.once.Do(func() {
		j.err = err
		close(j.failing)
		j.failed(err)
	})
}

// attempt runs f. After a failure of the database it does not wait for f, which may never end.
func (j *Journal) attempt(f func() error) error {
	done := make(chan error, 1)
	go func() {
		defer func() {
			if r := recover(); r != nil { // pebble's way to report an error of the log
				done <- fmt.Errorf("pebblestore: %s: fatal database error: %v", j.dir, r)
			}
		}()
		done <- f()
	}()
	select {
	case err := <-done:
		return err
	case <-j.failing:
		return j.err
	}
}

// Write makes changes in their order, all or none. When it returns nil, they are in stable storage.
func (j *Journal) Write(changes []Change) error {
	b := j.db.NewBatch()
	for _, c := range changes {
		var err error
		if c.Below != nil {
			err = b.DeleteRange(c.Key, c.Below, nil)
		} else {
			op := b.SetDeferred(len(c.Key), len(c.Value)+len(c.Tail))
			copy(op.Key, c.Key)
			copy(op.Value[copy(op.Value, c.Value):], c.Tail)
			err = op.Finish()
		}
		if err != nil {
			return err
		}
	}
	err := j.attempt(func() error { return errors.Join(b.Commit(pebble.Sync), b.Close()) })
	if err != nil {
		j.fail(err)
	}
	return err
}

// Reclaim frees the space of deleted entries in the background, if the tables have more than so many bytes. That rewrites all
// other entries, so these should be few. It does not block.
func (j *Journal) Reclaim(above int64) {
	select {
	case j.reclaiming <- struct{}{}:
	default:
		return
	}
	go func() {
		defer func() { <-j.reclaiming }()
		ctx, cancel := context.WithCancel(context.Background())
		defer cancel()               // after a failure, a flush never ends
		_ = j.attempt(func() error { // the event listener reports a failure
			if total := j.db.Metrics().Total(); total.TablesSize <= above {
				return nil
			}
			return j.db.Compact(ctx, []byte{0}, bytes.Repeat([]byte{0xff}, 32), false)
		})
	}()
}

// Read calls f for the keys in [from, below), in ascending order, until f returns false. Keys and values are
// valid only during the call.
func (j *Journal) Read(from, below []byte, f func(key, value []byte) bool) error {
	i, err := j.db.NewIter(&pebble.IterOptions{LowerBound: from, UpperBound: below})
	if err != nil {
		return err
	}
	for ok := i.First(); ok && f(i.Key(), i.Value()); ok = i.Next() {
	}
	return errors.Join(i.Error(), i.Close())
}

// Close closes the database. After a failure the directory may stay locked until the process ends.
func (j *Journal) Close() error {
	close(j.closed)
	j.reclaiming <- struct{}{}
	j.guard.disarm()
	err := j.attempt(j.db.Close)
	select {
	case <-j.failing:
		return j.err
	default:
		j.guard.synced.close()
		j.lock.Close()
		return err
	}
}
