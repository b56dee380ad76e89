package pebblestore

import (
	"sync"
	"time"

	"github.com/cockroachdb/pebble/v2"
)

// scheduler decides when the database may compact. It allows as many compactions as the database's
// own limit.
//
// Pebble's scheduler checks for waiting compactions ten times a second, forever. This one checks only after
// it has refused one, so that an idle broker sleeps. After a failure of the store it allows none, because
// pebble would retry them without a pause.
//
// Safe for concurrent use. Lock order: pebble's locks, then mu. So no method of pebble that takes a
// lock is called with mu held.
type scheduler struct {
	db      pebble.DBForCompaction // set by Register, before any other call
	failing <-chan struct{}        // closed when the store has failed

	mu       sync.Mutex
	turn     sync.Cond // signals the end of granting
	running  int       // compactions
	refused  bool      // a compaction was refused and waits
	granting bool      // grant is running
	held     bool      // no compaction starts until release
	closed   bool
	again    *time.Timer
}

// recheckInterval is the time after which a refused compaction is considered again.
const recheckInterval = 100 * time.Millisecond

func newScheduler(failing <-chan struct{}) *scheduler {
	s := &scheduler{failing: failing}
	s.turn.L = &s.mu
	return s
}

// Register implements pebble.CompactionScheduler.
func (s *scheduler) Register(_ int, db pebble.DBForCompaction) { s.db = db }

// Unregister implements pebble.CompactionScheduler.
func (s *scheduler) Unregister() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.closed = true
	if s.again != nil {
		s.again.Stop()
	}
	for s.granting {
		s.turn.Wait()
	}
}

// TrySchedule implements pebble.CompactionScheduler.
func (s *scheduler) TrySchedule() (bool, pebble.CompactionGrantHandle) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.stoppedLocked() {
		return false, nil
	}
	if !s.held && s.running < s.db.GetAllowedWithoutPermission() {
		s.running++
		return true, s
	}
	s.refused = true
	s.scheduleGrantLocked(recheckInterval)
	return false, nil
}

// UpdateGetAllowedWithoutPermission implements pebble.CompactionScheduler. The database calls it
// when its limit may have changed.
func (s *scheduler) UpdateGetAllowedWithoutPermission() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.refused {
		s.scheduleGrantLocked(0)
	}
}

// release starts the compactions that were refused while the scheduler was held.
func (s *scheduler) release() {
	s.mu.Lock()
	s.held = false
	s.mu.Unlock()
	s.grant()
}

// stoppedLocked reports whether no further compaction may start.
func (s *scheduler) stoppedLocked() bool {
	select {
	case <-s.failing:
		return true
	default:
		return s.closed
	}
}

// scheduleGrantLocked calls grant after d.
func (s *scheduler) scheduleGrantLocked(d time.Duration) {
	switch {
	case s.stoppedLocked() || s.held:
	case s.again == nil:
		s.again = time.AfterFunc(d, s.grant)
	default:
		s.again.Reset(d)
	}
}

// grant starts waiting compactions up to the limit.
func (s *scheduler) grant() {
	s.mu.Lock()
	defer s.mu.Unlock()
	for s.granting && !s.closed {
		s.turn.Wait()
	}
	if s.stoppedLocked() || !s.refused {
		return
	}
	s.granting = true
	for !s.stoppedLocked() && s.running < s.db.GetAllowedWithoutPermission() {
		s.running++       // reserved; released if none starts
		s.refused = false // TrySchedule may set it again before the lock is back, and pebble then does not ask again
		s.mu.Unlock()
		waiting, _ := s.db.GetWaitingCompaction()
		accepted := waiting && s.db.Schedule(s)
		s.mu.Lock()
		s.refused = s.refused || waiting
		if !accepted {
			s.running--
			break
		}
	}
	if s.refused {
		s.scheduleGrantLocked(recheckInterval)
	}
	s.granting = false
	s.turn.Broadcast()
}

// Started implements pebble.CompactionGrantHandle.
func (*scheduler) Started() {}

// MeasureCPU implements pebble.CompactionGrantHandle.
func (*scheduler) MeasureCPU(pebble.CompactionGoroutineKind) {}

// CumulativeStats implements pebble.CompactionGrantHandle.
func (*scheduler) CumulativeStats(pebble.CompactionGrantHandleStats) {}

// Done implements pebble.CompactionGrantHandle: one compaction has ended.
func (s *scheduler) Done() {
	s.mu.Lock()
	s.running--
	s.mu.Unlock()
	s.grant()
}
