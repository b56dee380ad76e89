package spool

import (
	"context"
	"errors"

	"github.com/lunemq/lunemq/broker/store"
)

// Each calls f for the entries that the spool has at the time of the call, in order, until f returns false or ctx
// ends. It may block for the disk.
func (s *Spool) Each(ctx context.Context, f func(Entry) bool) error {
	from, to := s.bounds()
	err := s.scan(from, func(e Entry) bool { return e.Number <= to && ctx.Err() == nil && f(e) })
	return errors.Join(err, ctx.Err())
}

// Retries returns the number of calls of Retry and RetryOne. A consumer that remembers what its target refuses forgets it when this changes.
func (s *Spool) Retries() int64 { return s.retries.Load() }

// RetryOne is Retry for the dead letter with an ID. It returns 0 if there is none.
func (s *Spool) RetryOne(ctx context.Context, id ID) (int, error) {
	s.retries.Add(1)
	e, err := s.findDeadLetter(ctx, id)
	if e == nil {
		return 0, err
	}
	if err := s.Refuses(nil); err != nil {
		return 0, err
	}
	s.set.moving.Lock() // see retryPage
	defer s.set.moving.Unlock()
	return s.dead.takeOne(*e, func(b *store.Batch) {
		e.Reason = ""
		s.adopt([]Entry{*e}, b)
	})
}

// DeleteDeadLetter deletes the dead letter with an ID. It returns 1, or 0 if there is none.
func (s *Spool) DeleteDeadLetter(ctx context.Context, id ID) (int, error) {
	e, err := s.findDeadLetter(ctx, id)
	if e == nil {
		return 0, err
	}
	return s.dead.takeOne(*e, func(*store.Batch) {})
}

// findDeadLetter returns the dead letter with an ID, or nil. It holds no lock while it reads.
func (s *Spool) findDeadLetter(ctx context.Context, id ID) (found *Entry, err error) {
	if s.dead == nil {
		return nil, errNoDeadLetters
	}
	err = s.dead.Each(ctx, func(e Entry) bool {
		if e.ID == id {
			found = &e
		}
		return found == nil
	})
	return found, err
}

var errNoDeadLetters = errors.New("a dead-letter spool has no dead letters of its own")

// takeOne removes an entry unless that has happened since it was read, and returns 1 if it did. f may add changes to
// the same commit.
func (s *Spool) takeOne(e Entry, f func(*store.Batch)) (int, error) {
	s.removing.Lock()
	defer s.removing.Unlock()
	if trimmed, _ := s.bounds(); e.Number <= trimmed {
		return 0, nil
	}
	if still, err := s.page(e.Number-1, e.Number, 1, 1); len(still) == 0 {
		return 0, err
	}
	var b store.Batch
	f(&b)
	n, _, err := s.removeSettled([]settlement{{mark: e.mark()}}, false, &b)
	return n, err
}
