package conn

import (
	"sync"
	"time"

	"github.com/lunemq/lunemq/broker/session/registry"
)

// ending is a connection that only has responses to send.
type ending struct {
	err error  // for the engine
	bye func() // ends the machine, which may send a last packet and then no more responses
}

// responseTimeout is how long a connection stays open for its last responses. Without them, the client
// would send messages again that subscribers have received.
const responseTimeout = time.Second

// endings counts the connections that stay open for their last responses. Safe for concurrent use;
// its lock is a leaf.
type endings struct {
	mu   sync.Mutex
	n    int
	none chan struct{} // closed when n falls to 0; nil = not waited for
}

func (e *endings) add(n int) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.n += n
	if e.n == 0 && e.none != nil {
		close(e.none)
		e.none = nil
	}
}

// WaitResponses waits until no connection is open only for its last responses, at most for limit. To
// be called once.
func (s *Server) WaitResponses(limit time.Duration) {
	e := &s.endings
	e.mu.Lock()
	if e.n == 0 {
		e.mu.Unlock()
		return
	}
	none := make(chan struct{})
	e.none = none
	e.mu.Unlock()
	select {
	case <-none:
	case <-time.After(limit):
	}
}

// finish ends input and deliveries, and closes the connection once the client has its responses.
// bye ends the machine. Called with the lock held.
func (c *Conn) finish(now time.Time, err error, withWill bool, bye func()) {
	c.end()
	after := c.closeAfterResponses(now, err, bye)
	c.spawn(func() {
		after()
		c.withProcessor(withWill, func() { c.detach(now, withWill) }) // a takeover during the wait publishes the will
	})
}

// end ends input and deliveries. Called with the lock held.
func (c *Conn) end() {
	c.chargeLingering()
	c.ended = true
	c.m.ForgetAliases() // the socket may linger for seconds, and nothing counts its memory then
	c.endFeeds()
	c.info.End()
}

// closeAfterResponses closes a connection that has ended once the client has its responses, after
// responseTimeout at the latest. Called with the lock held; the caller calls after without it.
func (c *Conn) closeAfterResponses(now time.Time, err error, bye func()) (after func()) {
	c.write(now)
	if !c.responsesPending() {
		return c.hangUp(now, err, bye)
	}
	c.ensurePending().ending = &ending{err, bye}
	c.srv.endings.add(1)
	c.ec.SetDeadline(now.Add(responseTimeout))
	return c.deferredWork(c.flushTally(now), false, false)
}

// tryClose writes responses of a connection that has ended, and closes it after the last one, or if
// late. Called with the lock held; the caller calls after without it.
func (c *Conn) tryClose(now time.Time, late bool) (after func()) {
	if c.pending != nil && c.pending.ending != nil {
		c.write(now)
		if late || !c.responsesPending() && c.m.Pending() == 0 {
			defer c.forgetEnding() // unblocks WaitResponses
			return c.hangUp(now, c.pending.ending.err, c.pending.ending.bye)
		}
	}
	return c.deferredWork(c.flushTally(now), false, false)
}

// hangUp closes the connection. Output that the socket does not take at once is lost. Called with
// the lock held; the caller calls after without it.
func (c *Conn) hangUp(now time.Time, err error, bye func()) (after func()) {
	bye()
	c.write(now)
	c.m.Taken(c.m.Pending())
	c.ec.Close(err)
	c.skipLinger()
	return c.deferredWork(c.flushTally(now), false, false)
}

// responsesPending reports whether responses are still to come. Called with the lock held.
func (c *Conn) responsesPending() bool {
	return c.m.HasResponses() && (c.running.has(receiving) || c.busy > 0 || c.uncommitted.answers > 0)
}

// forgetEnding notes that the connection is closed. Called with the lock held.
func (c *Conn) forgetEnding() {
	if c.pending != nil && c.pending.ending != nil {
		c.pending.ending = nil
		c.releasePending()
		c.srv.endings.add(-1)
	}
}

// Joined implements registry.Attachment. It waits for the holder of c.setupMu, under which the client's lock
// is never taken.
func (c *Conn) Joined(cl *registry.Client) {
	c.setupMu.Lock()
	defer c.setupMu.Unlock()
	c.client.Store(cl)
}

// resumeInput undoes one increment of busy and wakes the input, for example when the packets of the client's
// earlier connections have been routed.
func (c *Conn) resumeInput() {
	cl := c.lock()
	c.busy--
	idle := c.idleCallbacks()
	c.unlock(cl)
	idle()
	c.ec.Wake()
}

// Idle implements registry.Attachment.
func (c *Conn) Idle(f func()) bool {
	if !c.running.has(receiving) && c.busy == 0 {
		return true
	}
	w := c.ensurePending()
	w.idle = append(w.idle, f)
	return false
}

// idleCallbacks returns the functions that waited until the connection is idle. The caller calls the result
// without the lock. Called with the lock held.
func (c *Conn) idleCallbacks() func() {
	if c.pending == nil || c.running.has(receiving) || c.busy > 0 {
		return func() {}
	}
	after := func() {}
	if c.pending.ending != nil {
		after = c.tryClose(time.Now(), false)
	}
	if c.pending == nil || len(c.pending.idle) == 0 {
		return after
	}
	list := c.pending.idle
	c.pending.idle = nil
	return func() {
		after()
		for _, f := range list {
			f()
		}
	}
}
