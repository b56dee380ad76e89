package pebblestore

import (
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cockroachdb/pebble/v2"

	"github.com/lunemq/lunemq/broker/store"
)

// ErrClosed is the error of commits and readers after Close.
var ErrClosed = errors.New("pebblestore: closed")

// Store is a store.Store on disk. Safe for concurrent use. It calls done functions and the
// functions of readers without holding a lock.
type Store struct {
	files
	lock  *pebble.Lock
	guard *guard

	crashed bool // constant: the store was not closed before this Open

	// How long the committer waits for more changes. Constant after Open.
	gatherFor time.Duration // before changes without a waiting caller are committed
	syncAfter time.Duration // before changes without Sync are synced

	busy atomic.Bool // more than MaxWaiting bytes are queued

	trimEnds trimEnds // for tableEnd
	growth   growth

	// Batches that are not committed yet. Guarded by files.mu.
	waiting *commitQueue
	later   *time.Timer // calls takeWaiting
	closing bool
	err     error  // error for further commits: closed or failed
	current *group // the group on which the committer works, nil = none

	failure atomic.Pointer[error]
	damage  atomic.Pointer[string] // see Damage
	newest  atomic.Int64           // Unix nanoseconds
	tick    atomic.Bool
	work    chan struct{} // wakes the committer
	syncDue atomic.Bool   // earlier changes without Sync must reach the disk now

	// Owned by the committer.
	plan          *plan
	syncScheduled bool // syncSoon has started a timer that sets syncDue

	pace      Pacer
	finish    finisher
	failing   chan struct{} // closed when the store fails
	committed chan struct{} // closed when the committer has ended
	finished  chan struct{}
	ticked    chan struct{}
}

// files gives read access to a store's directory and to the Pebble database in it. Checks and repairs use it
// without a Store. Safe for concurrent use.
type files struct {
	dir          string
	options      Options
	log          *slog.Logger
	db           *pebble.DB
	sessionCache *sessionCache
	bodies       bodyCache
	closed       chan struct{} // Close was called

	snapshots atomic.Uint64 // number of Snapshot calls
	received  byteCounter   // by Replace

	mu            sync.Mutex // guards the fields below
	readers       int
	readersClosed bool      // Close refuses new readers
	idle          sync.Cond // signals that readers is 0
}

// failed returns the error that has made the store fail, nil if none.
func (s *Store) failed() error {
	if e := s.failure.Load(); e != nil {
		return *e
	}
	return nil
}

// Failed returns the error that has made the store fail, nil while it works.
func (s *Store) Failed() error { return s.failed() }

// Crashed reports whether the store was not closed properly before it was opened. This includes a
// backup of a running store.
func (s *Store) Crashed() bool { return s.crashed }

// Busy implements store.Committer.
func (s *Store) Busy() bool { return s.busy.Load() }

// Failing returns a channel that is closed when the store fails. Failed then returns the reason.
func (s *Store) Failing() <-chan struct{} { return s.failing }

// errNoSpace is the refusal of a store that waits for disk space.
var errNoSpace = fmt.Errorf("%w: the disk is full", store.ErrFull)

// Refuses implements store.Committer. It returns the error of a failed store. While the store waits
// for disk space, it returns a store.ErrFull for batches that grow.
func (s *Store) Refuses(grows bool) error {
	err := s.failed()
	if err == nil && grows && s.guard.full.Load() {
		return errNoSpace
	}
	return err
}

// stalled reports to the operator that the store waits for disk space or file descriptors. A nil
// error means that it continues.
func (s *Store) stalled(err error) {
	if s.failed() != nil {
		return
	}
	if err != nil {
		s.log.Error("cannot write to the store; retrying. QoS 1 and 2 messages are not acknowledged in the meantime", "err", err)
	} else {
		s.log.Info("the store is writable again")
	}
	if s.options.Stalled != nil {
		s.options.Stalled(err)
	}
}

// fail makes the store refuse all further commits. Queued batches and the current group get the error too.
// The finisher reports it to them after the groups that are being written.
func (s *Store) fail(err error) {
	if !s.failure.CompareAndSwap(nil, &err) {
		return
	}
	_ = s.noteDamage(err)
	close(s.failing)
	s.log.Error("the store has failed; restart the broker. QoS 1 and 2 messages are not acknowledged until then", "err", err)
	s.mu.Lock()
	if s.err == nil {
		s.err = err
	}
	if s.current != nil { // the committer may never return from its call of the database
		s.finish.add(&group{done: s.current.done})
		s.current = nil
	}
	g := &group{}
	for i := range s.waiting.batches {
		g.done = append(g.done, s.waiting.batches[i].done)
	}
	s.waiting.reset()
	s.mu.Unlock()
	s.finish.add(g)
	s.wake()
}

// Close implements store.Store. It commits queued batches and waits for readers, so a reader's
// function must not call it. It returns the error of a failed store. Further calls do nothing.
func (s *Store) Close() error {
	s.mu.Lock()
	if s.closing {
		s.mu.Unlock()
		return s.failed()
	}
	s.closing = true
	if s.err == nil {
		s.err = ErrClosed
	}
	s.mu.Unlock()
	close(s.closed)
	s.wake()
	ended := s.await(s.committed)
	s.finish.close()
	<-s.finished
	<-s.ticked
	s.mu.Lock()
	for s.readersClosed = true; s.readers > 0; {
		s.idle.Wait()
	}
	s.mu.Unlock()
	s.guard.failWaiting()
	var err error
	if ended && s.failed() == nil {
		err, ended = s.attempt(s.closeCleanly)
	}
	if ended {
		var cerr error
		if cerr, ended = s.closeDB(); ended {
			s.guard.synced.close()
			s.lock.Close()
		}
		err = errors.Join(err, cerr)
	}
	if failure := s.failed(); failure != nil {
		return failure
	}
	return err
}

// closeDB closes the database. ended is false if Close can never return.
func (s *Store) closeDB() (err error, ended bool) {
	s.guard.disarm()
	return s.attempt(s.db.Close)
}

// failureWait limits the wait for operations of a failed database.
const failureWait = 2 * time.Second

// await waits for an operation that writes to the database. It returns false if the operation can never
// finish: a failed database makes writers wait for a flush forever, with its locks held. The directory then
// stays locked until the process exits.
func (s *Store) await(done <-chan struct{}) bool {
	select {
	case <-done:
		return true
	case <-s.guard.parked:
		return false
	case <-s.failing:
	}
	select {
	case <-done:
		return true
	case <-s.guard.parked:
	case <-time.After(failureWait):
	}
	return false
}

// attempt runs f and waits for it as await does. It returns a panic as an error.
func (s *Store) attempt(f func() error) (err error, ended bool) {
	done := make(chan struct{})
	var result error
	go func() {
		defer close(done)
		defer func() {
			if r := recover(); r != nil {
				result = fmt.Errorf("pebblestore: %s: fatal database error: %v", s.dir, r)
			}
		}()
		result = f()
	}()
	if !s.await(done) {
		return nil, false
	}
	return result, true
}
