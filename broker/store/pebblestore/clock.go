package pebblestore

import (
	"encoding/binary"
	"errors"
	"time"

	"github.com/cockroachdb/pebble/v2"
)

// minStampGap is the minimum time between two time stamps of a busy store.
const minStampGap = time.Second

// Newest returns the newest wall-clock time that the store has seen, also before it was opened. It
// is zero for a new store and never decreases.
func (s *Store) Newest() time.Time {
	if n := s.newest.Load(); n != 0 {
		return time.Unix(0, n)
	}
	return time.Time{}
}

// runClock requests a time stamp every clockEvery, so that an idle store has them too.
func (s *Store) runClock() {
	defer close(s.ticked)
	t := time.NewTicker(clockEvery)
	defer t.Stop()
	for {
		select {
		case <-t.C:
			s.tick.Store(true)
			s.wake()
		case <-s.closed:
			return
		}
	}
}

// due reports whether a time stamp must be written even without other changes.
func (s *Store) due() bool { return s.tick.Load() }

// stamp adds the newest wall-clock time to the group, unless the last time stamp is recent enough.
// Called by the committer.
func (s *Store) stamp() error {
	now := max(s.options.Now().UnixNano(), s.plan.newest)
	if !s.tick.Swap(false) && now-s.newest.Load() < int64(minStampGap) && s.plan.newest <= s.newest.Load() {
		return nil
	}
	if now <= s.newest.Load() {
		return nil
	}
	s.newest.Store(now)
	return s.plan.b.Set(keyClock, binary.BigEndian.AppendUint64([]byte{codecVersion}, uint64(now)), nil)
}

// readCounter reads the number that is stored under key. It returns 0 if the key is missing.
func readCounter(db *pebble.DB, key []byte) (uint64, error) {
	v, c, err := db.Get(key)
	if errors.Is(err, pebble.ErrNotFound) {
		return 0, nil
	}
	if err != nil {
		return 0, err
	}
	defer c.Close()
	d := view(v)
	n := d.sessionNumber()
	if err := d.end(); err != nil {
		return 0, damaged(key, err)
	}
	return n, nil
}
