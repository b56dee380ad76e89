package goroutine

import (
	"errors"
	"os"
	"time"

	"github.com/lunemq/lunemq/broker/transport/engine"
)

// run is the reader goroutine.
func (c *conn) run() {
	idle := false
	if err := c.server.guard(func() { idle = c.loop() }); err != nil {
		c.mu.Lock()
		c.fail(err)
		c.mu.Unlock()
	}
	if idle { // another reader may be running already
		return
	}
	c.finish()
	c.server.remove(c)
}

// step is the next action of the reader.
type step uint8

const (
	again step = iota
	stop
	pause
	receive
	deadline
)

// loop calls the handler until the connection closes or becomes idle.
func (c *conn) loop() (idle bool) {
	now := time.Now()
	c.mu.Lock()
	c.idle.lastInput = now
	c.mu.Unlock()
	var next step
	for {
		next, now = c.step(now)
		switch next {
		case stop, pause:
			return next == pause
		case deadline:
			c.handler.Deadline(now)
		case receive:
			n, park := c.receiveInGroup(now)
			c.in.consume(&c.server.pools, n)
			if park {
				c.mu.Lock()
				c.parked = true
				c.mu.Unlock()
			}
		}
	}
}

// receiveInGroup passes the input to the handler, see engine.Grouped.
func (c *conn) receiveInGroup(now time.Time) (n int, park bool) {
	group := engine.GroupOf(c.handler)
	c.grouped.Store(group != nil)
	if group != nil {
		group.Lock()
		defer group.Unlock()
		now = time.Now()
	}
	return c.handler.Receive(now, c.in.bytes())
}

// step returns the next action at now. If there is none, it waits for input or another event and
// returns the time of that.
func (c *conn) step(now time.Time) (step, time.Time) {
	c.mu.Lock()
	switch {
	case c.closing:
		c.mu.Unlock()
		return stop, now
	case !c.deadline.IsZero() && !now.Before(c.deadline):
		c.deadline = time.Time{}
		c.mu.Unlock()
		return deadline, now
	case c.parked && c.woken:
		c.parked, c.woken = false, false
		c.idle.lastInput = now // layers above the socket may have buffered input: read it before going idle
		c.mu.Unlock()
		return receive, now
	case c.parked:
		c.sleep(c.deadline)
		c.mu.Unlock()
		return again, time.Now()
	case c.enterIdle(now):
		c.mu.Unlock()
		return pause, now
	}
	if until := c.readUntil(); c.deadlineStale(until, now) {
		c.apply(until)
	}
	c.reading = true
	c.mu.Unlock()
	return c.read()
}

// deadlineStale reports whether the read deadline of nc is later than until or has passed. Called
// with mu held.
func (c *conn) deadlineStale(until, now time.Time) bool {
	switch {
	case c.applied.IsZero():
		return !until.IsZero()
	case !c.applied.After(now):
		return true
	}
	return !until.IsZero() && until.Before(c.applied)
}

// read waits for input.
func (c *conn) read() (step, time.Time) {
	n, full, err := 0, false, c.readErr
	if err == nil {
		n, full, err = c.fill()
		if errors.Is(err, os.ErrDeadlineExceeded) {
			err = nil // step handles the deadline
		}
	}
	now := time.Now()
	if !full {
		most := nextRead
		if c.grouped.Load() { // as with maxGroupSpool, its handler cannot measure that
			most = firstRead
		}
		c.in.shrink(&c.server.pools, now, most)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.reading = false
	switch {
	case c.closing:
		return stop, now
	case n > 0:
		c.readErr = err
		c.woken = false
		c.idle.lastInput = now
		return receive, now
	case err != nil:
		c.end(err)
		return stop, now
	}
	return again, now
}

// fill reads once. If the read was full, more input may be waiting.
func (c *conn) fill() (n int, full bool, err error) {
	room := c.in.room(&c.server.pools)
	if h, limits := c.handler.(engine.ReadLimiter); limits && engine.GroupOf(c.handler) == nil {
		room = room[:min(len(room), h.ReadLimit())]
	}
	n, err = c.nc.Read(room)
	c.in.added(n)
	return n, n == len(room), err
}

// finish waits until the output is sent, closes the connection and calls Closed.
func (c *conn) finish() {
	c.in.release(&c.server.pools) // it may be large
	c.mu.Lock()
	for c.lingerUntil = c.server.lingerUntil(); c.writer && !c.writeFailed && time.Now().Before(c.lingerUntil); {
		c.sleep(c.lingerUntil)
	}
	linger := !c.writer && !c.writeFailed && c.lingers
	c.mu.Unlock()
	if linger {
		c.drain()
	}
	h, decides := c.handler.(engine.SocketCloser)
	if s, is := any(c).(engine.Socket); is && decides {
		_ = c.server.guard(func() { s.Control(h.ClosingSocket) })
	}
	_ = c.nc.Close()
	c.mu.Lock()
	c.writeFailed = true
	for c.writer {
		c.sleep(time.Time{})
	}
	cause := c.cause
	c.mu.Unlock()
	_ = c.server.guard(func() { c.handler.Closed(time.Now(), cause) })
}

// drain shuts down output and discards input until the peer closes. If a socket is closed with
// unread input, or receives input afterwards, the system discards output that the peer has not
// received.
func (c *conn) drain() {
	half, ok := c.nc.(interface{ CloseWrite() error })
	if !ok {
		return
	}
	c.mu.Lock()
	c.draining = true
	_ = c.nc.SetWriteDeadline(c.lingerUntil)
	_ = c.nc.SetReadDeadline(c.lingerUntil)
	c.mu.Unlock()
	if half.CloseWrite() != nil || !engine.Lingers(c.nc) {
		return
	}
	p := c.server.pools.get(firstRead)
	defer c.server.pools.put(p)
	engine.Discard(c.nc, p[:cap(p)])
}
