package pebblestore

import (
	"bytes"
	"maps"
	"sync"

	"github.com/cockroachdb/pebble/v2"
)

// deleteRange adds a range deletion to the group.
func (p *plan) deleteRange(from, to []byte) error {
	p.trimmed = true
	return p.b.DeleteRange(from, to, nil)
}

// flushTrimmed flushes the memtable at the first time stamp after a range deletion or reclaim. An idle store would otherwise keep the
// deleted entries on the disk. Called by the committer.
//
// The database has an option for this. But its timer may fire during Close, where an error of the log would end the process.
func (s *Store) flushTrimmed() error {
	if !s.plan.trimmed || !s.due() {
		return nil
	}
	s.plan.trimmed = false
	_, err := s.db.AsyncFlush()
	return err
}

// trimEnds has the end of the last range deletion of each session that was trimmed. Only spools and backlogs in transit
// are, so they are few. Safe for concurrent use. The zero value is ready.
type trimEnds struct {
	mu    sync.Mutex // no other lock is taken with it
	bySID map[uint64][]byte
}

func (t *trimEnds) set(sid uint64, end []byte) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.bySID == nil {
		t.bySID = map[uint64][]byte{}
	}
	t.bySID[sid] = end
}

func (t *trimEnds) forget(sid uint64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	delete(t.bySID, sid)
}

// after returns the first end above the key of an entry. It returns nil if there is none, and for other keys.
func (t *trimEnds) after(key []byte) (first []byte) {
	if len(key) == 0 || key[0] != tagEntry {
		return nil
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, end := range t.bySID {
		if bytes.Compare(key, end) < 0 && (first == nil || bytes.Compare(end, first) < 0) {
			first = end
		}
	}
	return first
}

// trim removes the entries of a session up to a number. Those that contain their messages and are not in flight are
// deleted as one range, without being read.
func (p *plan) trim(s *session, through uint64) error {
	through = min(through, s.last)
	for i := range p.entries {
		if x := &p.entries[i]; x.at.sid == s.sid && x.at.number <= through && !x.gone {
			if err := p.remove(x); err != nil {
				return err
			}
		}
	}
	if through <= s.trimmed {
		return nil
	}
	// The range begins where the last one has ended: for readers, n overlapping tombstones split into n² fragments.
	bounds := func(k kind) (from, to []byte) {
		return recordKey{s.sid, k, s.trimmed + 1}.append(nil), append(recordKey{s.sid, k, through}.append(nil), 0)
	}
	for _, k := range [...]kind{kindState, kindShared} {
		from, to := bounds(k)
		if err := p.completeRange(s, from, to); err != nil {
			return err
		}
	}
	if s.cached {
		s.cached = false
		maps.DeleteFunc(p.recent, func(at entryID, _ stored) bool {
			s.cached = s.cached || at.sid == s.sid && at.number > through
			return at.sid == s.sid && at.number <= through
		})
	}
	from, to := bounds(kindInline)
	s.trimmed, p.changes(s).trimmed = through, true
	p.trimEnds.set(s.sid, to)
	return p.deleteRange(from, to)
}

// completeRange completes each entry of a session that has a record between two keys.
func (p *plan) completeRange(s *session, from, to []byte) error {
	it, err := p.db.NewIter(&pebble.IterOptions{LowerBound: from, UpperBound: to})
	if err != nil {
		return err
	}
	defer it.Close()
	for ok := it.First(); ok; ok = it.Next() {
		at, err := parseRecordKey(it.Key())
		if err == nil {
			err = p.complete(s, at.number)
		}
		if err != nil {
			return err
		}
	}
	return it.Error()
}
