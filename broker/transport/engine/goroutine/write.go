package goroutine

import (
	"runtime"
	"time"
)

// maxSpool is how many bytes Write takes before the writer has sent them. They can take two buffers of that size, which the handler
// cannot measure, so a connection in a group has maxGroupSpool.
const (
	maxSpool      = 64 << 10
	maxGroupSpool = nextRead
)

// writePiece is how many bytes a peer must accept within WriteTimeout.
const writePiece = 16 << 10

// Write implements engine.Conn. It spools as much of p as there is room for.
func (c *conn) Write(p []byte) int {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.closing || len(p) == 0 {
		return 0
	}
	limit := maxSpool
	if c.grouped.Load() {
		limit = maxGroupSpool
	}
	n := min(len(p), max(0, limit-len(c.spool)-c.sending))
	if need := len(c.spool) + n; need > cap(c.spool) {
		larger := append(c.server.pools.get(need), c.spool...)
		c.server.pools.put(c.spool)
		c.spool = larger
	}
	c.spool = append(c.spool, p[:n]...)
	c.writeBlocked = c.writeBlocked || n < len(p)
	if !c.writer {
		c.writer = true
		if c.handler != nil {
			go c.write()
		}
	}
	return n
}

// Writev implements engine.Conn.
func (c *conn) Writev(list [][]byte) (taken int) {
	for _, p := range list {
		n := c.Write(p)
		taken += n
		if n < len(p) {
			break
		}
	}
	return taken
}

// write is the writer goroutine, which runs while there is output. It calls Writable when the spool
// is empty.
func (c *conn) write() {
	if err := c.server.guard(c.writeSpool); err != nil {
		c.mu.Lock()
		c.fail(err)
		c.stopWriter()
		c.mu.Unlock()
	}
}

// stopWriter ends the writer, which must not use the connection afterwards. Called with mu held.
func (c *conn) stopWriter() {
	c.server.pools.put(c.spool)
	c.spool, c.writer = nil, false
	c.wakeSleeper()
}

// writeSpool writes until the spool is empty and Writable adds nothing.
func (c *conn) writeSpool() {
	for {
		p, done := c.take()
		switch {
		case done:
			return
		case p == nil:
			if c.grouped.Load() { // a writer may block, so it cannot hold the group's lock
				runtime.Gosched()
			}
			c.handler.Writable(time.Now())
			continue
		}
		err := c.send(p)
		c.server.pools.put(p)
		c.mu.Lock()
		c.sending = 0
		if err != nil {
			c.fail(err)
		}
		c.mu.Unlock()
	}
}

// send writes p in pieces, each with the whole time limit.
func (c *conn) send(p []byte) (err error) {
	for len(p) > 0 && err == nil {
		piece := p[:min(len(p), writePiece)]
		p = p[len(piece):]
		_ = c.nc.SetWriteDeadline(time.Now().Add(c.server.opts.WriteTimeout))
		_, err = c.nc.Write(piece)
	}
	_ = c.nc.SetWriteDeadline(time.Time{})
	return err
}

// take returns the spooled bytes, or nil when Writable must be called. done means that the writer
// has stopped.
func (c *conn) take() (p []byte, done bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	switch {
	case !c.writeFailed && len(c.spool) > 0:
		p, c.spool = c.spool, nil
		c.sending = len(p)
		return p, false
	case !c.closing && c.writeBlocked:
		c.writeBlocked = false
		return nil, false
	}
	c.stopWriter()
	return nil, true
}
