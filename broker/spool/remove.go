package spool

import (
	"slices"

	"github.com/lunemq/lunemq/broker/store"
)

// Span returns two numbers: no entry is at or below removed, and no committed one is above newest. It does not block.
func (s *Spool) Span() (removed, newest uint64) { return s.bounds() }

// Remove is Trim for a consumer that finishes entries in any order. It removes those of finished and rejected, which
// must be results of Read that no earlier call has removed, and appends the latter to the dead-letter spool. Entries that
// were purged, dropped or moved meanwhile are ignored. It returns the number of new dead letters.
func (s *Spool) Remove(finished []Entry, rejected []Rejected) (deadLetters int, err error) {
	s.removing.Lock()
	defer s.removing.Unlock()
	return s.removeEach(finished, rejected, &store.Batch{})
}

// removeEach implements Remove, and commits b with the removal. Called with s.removing held.
func (s *Spool) removeEach(finished []Entry, rejected []Rejected, b *store.Batch) (deadLetters int, err error) {
	s.mu.Lock()
	s.sparse, s.marks = true, nil
	from, through := s.trimmed, s.newest
	s.mu.Unlock()

	var letters []Entry
	for _, r := range rejected {
		if e := r.Entry; e.Number > from {
			e.Reason = r.Reason[:min(len(r.Reason), maxReason)]
			letters = append(letters, e)
		}
	}
	var list []mark
	gone := map[uint64]bool{}
	for _, e := range slices.Concat(finished, letters) {
		if e.Number > from {
			list, gone[e.Number] = append(list, e.mark()), true
			s.complete(e.Number, b)
		}
	}
	if len(list) == 0 {
		return 0, s.set.store.Refuses(false)
	}
	// trimmed advances to the first entry that stays, so that readers need not step over tombstones.
	if err := s.scan(from, func(e Entry) bool {
		if !gone[e.Number] {
			through = min(through, e.Number-1)
		}
		return gone[e.Number]
	}); err != nil {
		return 0, err
	}
	if len(letters) > 0 && s.dead != nil {
		s.dead.adopt(letters, b)
	}
	if err := s.commitRemoval(through, list, b); err != nil {
		return 0, err
	}
	_ = s.findOldest() // the entries are removed, and the caller must not repeat that; the next Read reports the error
	return len(letters), nil
}
