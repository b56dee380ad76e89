package goroutine

import "time"

// idleState is what a connection needs to wait for input without its reader goroutine.
// Guarded by conn.mu.
//
// An idle reader costs 8 kB for its stack, more than everything else that a TLS connection keeps.
type idleState struct {
	allowed   bool // nc is a socket that the watcher can wait for
	waiting   bool // the reader has exited, and wakeReader starts another one
	fd        int32
	lastInput time.Time   // of the last input, or of the reader's start
	timer     *time.Timer // resumes an idle connection at the deadline; nil = none
}

// readUntil returns the time at which a read ends without input: at the deadline, or when the connection may
// become idle. Zero has no limit. Called with mu held.
func (c *conn) readUntil() time.Time {
	if !c.idle.allowed {
		return c.deadline
	}
	at := c.idle.lastInput.Add(c.server.opts.IdleAfter)
	if !c.deadline.IsZero() && c.deadline.Before(at) {
		return c.deadline
	}
	return at
}

// enterIdle makes the connection idle if there was no input for long enough, and reports whether it did. The
// reader must then exit. A read that has timed out leaves no complete record in the layers above the socket,
// so the next input is seen on the socket. Called with mu held.
func (c *conn) enterIdle(now time.Time) bool {
	if !c.idle.allowed || c.readErr != nil || now.Sub(c.idle.lastInput) < c.server.opts.IdleAfter {
		return false
	}
	c.idle.allowed = c.server.watcher.watch(c)
	c.idle.waiting = c.idle.allowed
	if c.idle.waiting {
		c.armIdleTimer()
	}
	return c.idle.waiting
}

// armIdleTimer resumes the idle connection at its deadline. Called with mu held.
func (c *conn) armIdleTimer() {
	switch {
	case c.idle.timer != nil && c.deadline.IsZero():
		c.idle.timer.Stop()
	case c.idle.timer != nil:
		c.idle.timer.Reset(time.Until(c.deadline))
	case !c.deadline.IsZero():
		c.idle.timer = time.AfterFunc(time.Until(c.deadline), c.resume)
	}
}

// resume starts a reader if the connection is idle.
func (c *conn) resume() {
	c.mu.Lock()
	c.resumeLocked()
	c.mu.Unlock()
}

// resumeLocked is resume with mu held.
func (c *conn) resumeLocked() {
	if !c.idle.waiting {
		return
	}
	c.idle.waiting = false
	if c.idle.timer != nil {
		c.idle.timer.Stop()
		c.idle.timer = nil
	}
	c.server.watcher.forget(c)
	go c.run()
}
