package conn

import (
	"time"
	"weak"

	"github.com/lunemq/lunemq/broker/beat"
)

// A client chooses how many messages it has queued, and how costly it is to authorize each. A flush holds the client's lock, and
// runs on any goroutine, for thousands of clients at a time. So it only checks for a moment. The rest follows in longer slices, on one
// goroutine for each tenant and one for all other clients.
const (
	checksAnywhere = 200 * time.Microsecond
	checksInTurn   = 5 * time.Millisecond
)

// tenantWrites is the number of writes after which a flush for a tenant's client continues in turns too. The client may read as
// fast as they are written.
const tenantWrites = 16

// checkSlice is the time for which a flush authorizes messages. The zero value is for checks outside a flush, and never ends.
type checkSlice struct {
	length, spent time.Duration
	last          int64 // beat.Stamp of the previous check; 0 = the socket was written since, which does not count
}

// over is called before each check, and reports whether the slice is used up.
func (s *checkSlice) over() bool {
	if s.length == 0 {
		return false
	}
	now := beat.Stamp(time.Now())
	if s.last != 0 {
		s.spent += min(time.Duration(now-s.last), s.length/4) // one slow check may have been preempted
	}
	s.last = now
	return s.spent > s.length
}

// yield pauses delivery until the connection's next turn. Called with the lock held.
func (c *Conn) yield() {
	c.m.SetYielded(true)
	turns, tasks := &c.srv.checks, &c.srv.tasks
	if a := c.account(); a != nil {
		turns = &a.Checks
	}
	ref := weak.Make(c) // the ledger does not count a connection that has ended
	tasks.Add()
	turns.Go(func() {
		defer tasks.Done()
		if c := ref.Value(); c != nil {
			c.flushInTurn()
		}
	})
}

// flushInTurn continues after yield.
func (c *Conn) flushInTurn() {
	defer func() {
		if r := recover(); r != nil {
			c.panicked(r)
		}
	}()
	after := func() func() {
		defer c.unlock(c.lock())
		c.m.SetYielded(false)
		return c.thenOnDeliver(c.flushWithin(time.Now(), checksInTurn), true)
	}()
	if after != nil {
		after()
	}
}
