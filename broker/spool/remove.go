package spool

import (
	"slices"

	"github.com/lunemq/lunemq/broker/store"
)

// Span returns two numbers: no entry is at or below removed, and no committed one is above newest. It does not block.
func (s *Spool) Span() (removed, newest uint64) { return s.bounds() }

// Dropped reports whether an entry that Read has returned, and that the consumer has not removed, was purged, dropped or moved
// since. It may block for the disk, and returns false with an error of the store.
func (s *Spool) Dropped(number uint64) (bool, error) {
	s.mu.Lock()
	trimmed, thinned := s.trimmed, s.shares.thinned
	s.mu.Unlock()
	if number <= trimmed || number > thinned {
		return number <= trimmed, nil
	}
	still, err := s.page(number-1, number, 1, 1)
	return err == nil && len(still) == 0, err
}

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

	entries := slices.Clip(finished)
	for _, r := range rejected {
		r.Entry.Reason = r.Reason[:min(len(r.Reason), maxReason)]
		entries = append(entries, r.Entry)
	}
	var letters []Entry
	var list []mark
	gone := map[uint64]bool{}
	for i, e := range entries {
		if dropped, err := s.Dropped(e.Number); err != nil {
			return 0, err
		} else if dropped {
			continue
		}
		list, gone[e.Number] = append(list, e.mark()), true
		if s.complete(e.Number, b); i >= len(finished) {
			letters = append(letters, e)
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
