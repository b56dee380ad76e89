package spool

import "github.com/lunemq/lunemq/broker/store"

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

// removeSettled commits b with the removal of entries, which are sorted by number, and with their dead letters. With inOrder it
// stops at the first entry of the spool that is not among them. It returns how many it has removed, and how many of those
// were rejected. Called with s.removing held.
func (s *Spool) removeSettled(rest []settlement, inOrder bool, b *store.Batch) (removed, rejected int, err error) {
	var letters []Entry
	marks := make([]mark, 0, len(rest))
	take := func(x settlement) {
		marks = append(marks, x.mark)
		if x.letter != nil {
			letters = append(letters, *x.letter)
		}
	}
	// trimmed advances to the first entry that stays, so that readers need not step over tombstones.
	_, through := s.bounds()
	if err := s.walk(func(m mark) bool {
		for len(rest) > 0 && rest[0].number < m.number { // purged or dropped
			rest = rest[1:]
		}
		if len(rest) == 0 || rest[0].number > m.number {
			through = min(through, m.number-1)
			return false
		}
		take(rest[0])
		rest = rest[1:]
		return true
	}); err != nil {
		return 0, 0, err
	}
	s.deleteFirst(through, marks, b)
	for _, x := range rest {
		if inOrder || x.number <= through {
			continue
		}
		if dropped, err := s.Dropped(x.number); err != nil {
			return 0, 0, err
		} else if !dropped {
			take(x)
			s.complete(x.number, b)
		}
	}
	if len(marks) == 0 {
		return 0, 0, s.set.store.Refuses(false)
	}
	if marks[len(marks)-1].number > through {
		s.mu.Lock()
		s.sparse, s.marks = true, nil
		s.mu.Unlock()
	}
	if len(letters) > 0 && s.dead != nil {
		s.dead.adopt(letters, b)
	}
	if err := s.commitRemoval(through, marks, b); err != nil {
		return 0, 0, err
	}
	_ = s.findOldest() // the entries are removed, and the caller must not repeat that; the next Read reports the error
	return len(marks), len(letters), nil
}
