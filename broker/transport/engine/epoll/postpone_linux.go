package epoll

import "time"

// flusher has output that was gathered in Receive.
type flusher = interface{ Flush(now time.Time) }

// Postpone implements engine.Postponer. Called by the runner.
func (c *conn) Postpone(f flusher, divided bool) bool {
	if n := len(c.runner().work); n < 2 || !divided && n < refreshEvery {
		return false
	}
	if !divided {
		c.runner().flushAt = readShare
	}
	c.runner().postponed = append(c.runner().postponed, f)
	return true
}

// flush calls the postponed flushers.
func (r *runner) flush(now time.Time) {
	r.received, r.flushAt = 0, 4*readShare
	for i := 0; i < len(r.postponed); i++ { // a flush may add others
		f := r.postponed[i]
		r.postponed[i] = nil
		r.flushOne(now, f)
	}
	r.postponed = r.postponed[:0]
	if cap(r.postponed) > keepPostponed {
		r.postponed = nil
	}
}

// keepPostponed is the capacity up to which the list is reused.
const keepPostponed = 4096

// flushOne calls f and reports its panic.
func (r *runner) flushOne(now time.Time, f flusher) {
	defer func() {
		if p := recover(); p != nil {
			_ = r.server.panicked(p)
		}
	}()
	f.Flush(now)
}
