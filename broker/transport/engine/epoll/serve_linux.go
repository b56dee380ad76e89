package epoll

import (
	"io"
	"syscall"
	"time"

	"github.com/lunemq/lunemq/broker/transport/engine"
)

// readShare is how many bytes are read from one connection before others have their turn. A call of
// the handler without a read counts as resumeCost bytes.
const (
	readShare  = 64 << 10
	resumeCost = 4 << 10
)

// writePiece is how many bytes a peer must accept within the write timeout.
const writePiece = 16 << 10

// serve does the connection's pending work, up to its share of a turn. Called by the runner.
func (c *conn) serve(now time.Time) {
	if c.turn.released {
		return
	}
	if err := c.callHandler(now); err != nil {
		c.mu.Lock()
		c.fail(err)
		c.mu.Unlock()
	}
	if c.closing.Load() {
		c.finish(now)
	}
}

// callHandler does the work of serve until the connection ends.
func (c *conn) callHandler(now time.Time) (err error) {
	defer func() {
		if r := recover(); r != nil {
			err = c.loop.server.panicked(r)
		}
	}()
	if c.turn.expired {
		c.turn.expired = false
		c.timeout(now)
	}
	if c.turn.writable {
		c.turn.writable = false
		c.notifyWritable(now)
	}
	for left := readShare; ; {
		switch c.next() {
		case stop:
			return nil
		case resume:
			left -= resumeCost
			c.receive(now, c.turn.leftover.bytes())
		case read:
			if left <= 0 {
				c.runner().schedule(c)
				return nil
			}
			n, err := c.read(now)
			if err != nil {
				c.mu.Lock()
				c.end(err)
				c.mu.Unlock()
			}
			left -= n
		}
		if left <= 0 || c.yields() || c.turn.readable && c.worker == nil && engine.GroupOf(c.handler) != nil {
			c.runner().schedule(c)
			return nil
		}
	}
}

// yields reports whether the handler has parked and was woken at once. Then other connections have
// their turn.
func (c *conn) yields() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.parked && c.woken
}

// step is the next action for a connection.
type step uint8

const (
	stop step = iota
	resume
	read
)

// next returns the next action.
func (c *conn) next() step {
	c.mu.Lock()
	defer c.mu.Unlock()
	switch {
	case c.closing.Load():
		return stop
	case c.parked && c.woken:
		c.parked = false
		return resume
	case c.parked || !c.turn.readable:
		return stop
	}
	return read
}

// read reads once and passes the bytes to the handler, after those that it has not consumed. A
// short leftover is copied in front of the new bytes. To a long one the new bytes are appended. An
// error ends the connection.
func (c *conn) read(now time.Time) (int, error) {
	left := c.turn.leftover.bytes()
	own := len(left) > len(c.runner().buf)/2
	var room []byte
	if own {
		room = c.turn.leftover.room()
		room = room[:min(len(room), readShare)] // connections that are slowed down depend on short reads
	} else {
		room = c.runner().buf[copy(c.runner().buf, left):]
	}
	if h, limits := c.handler.(engine.ReadLimiter); limits {
		room = room[:min(len(room), h.ReadLimit())]
	}
	n, err := rawRead(c.fd, room)
	switch {
	case err == syscall.EAGAIN:
		c.turn.readable = false
		return 0, nil
	case err != nil:
		c.turn.sawEnd = true
		return 0, failure("read", err)
	case n == 0:
		c.turn.sawEnd = true
		return 0, io.EOF
	}
	c.runner().received += n
	// A read that does not fill the buffer took all input. If the peer has closed, EOF is still to be read.
	c.turn.drained = n < len(room) && c.hungUp.Load()
	c.turn.readable = n == len(room) || c.hungUp.Load()
	if own {
		c.receive(now, c.turn.leftover.added(n))
	} else {
		c.receive(now, c.runner().buf[:len(left)+n])
	}
	return n, nil
}

// receive passes p to the handler and keeps what it does not consume.
func (c *conn) receive(now time.Time, p []byte) {
	c.mu.Lock()
	c.woken = false
	c.mu.Unlock()
	n, park := c.handler.Receive(now, p)
	if n < 0 || n > len(p) {
		panic("engine: handler consumed more than it was given")
	}
	c.turn.leftover = c.turn.leftover.keep(p[n:])
	if park {
		c.mu.Lock()
		c.parked = true
		c.mu.Unlock()
	}
}

// timeout handles the expired deadline of the handler or of the peer.
func (c *conn) timeout(now time.Time) {
	at := c.loop.server.nanos(now)
	c.mu.Lock()
	due := c.deadline <= at && !c.closing.Load()
	if due {
		c.deadline = never
	}
	next := c.deadline
	if x := c.writeLimit; x != nil {
		if x.until <= at {
			x.until = never
			c.checkPeer(at)
		}
		next = min(c.deadline, x.until)
	}
	if next != never {
		c.loop.setTimer(c, next)
	}
	c.mu.Unlock()
	if due {
		c.handler.Deadline(now)
	}
}

// checkPeer ends the connection if the peer accepts no output, or has not closed in time. Called
// with mu held.
func (c *conn) checkPeer(at int64) {
	switch left := unsent(c.fd); {
	case c.closing.Load():
		c.writeFailed = true
	case !c.writeBlocked:
	case left > 0 && left > c.writeLimit.unsent-writePiece:
		c.fail(failure("write", syscall.ETIMEDOUT))
	default:
		c.writeLimit.unsent, c.writeLimit.until = left, at+int64(c.loop.server.opts.WriteTimeout)
	}
}

// notifyWritable calls Writable if a write was incomplete.
func (c *conn) notifyWritable(now time.Time) {
	c.out.Lock()
	c.mu.Lock()
	due := c.writeBlocked && !c.closing.Load()
	if c.writeBlocked {
		c.writeBlocked = false
		if !c.closing.Load() {
			c.writeLimit = nil
		}
		if err := c.loop.watch(syscall.EPOLL_CTL_MOD, c, false); err != nil {
			c.fail(failure("epoll_ctl", err))
		}
	}
	c.mu.Unlock()
	c.out.Unlock()
	if due {
		c.handler.Writable(now)
	}
}

// finish closes the connection when the peer has received everything or the linger time is over. It
// shuts down output and discards input until the peer closes. If a socket is closed with unread
// input, or receives input afterwards, the system discards output that the peer has not received.
func (c *conn) finish(now time.Time) {
	c.mu.Lock()
	lingers := c.lingers && !c.writeFailed && !c.turn.sawEnd
	c.mu.Unlock()
	if lingers && !c.turn.draining && c.hungUp.Load() {
		// After EOF no input can arrive that makes the system discard output, so the connection need not
		// linger.
		if !c.turn.drained && c.discard() {
			return
		}
		lingers = !c.turn.drained && !c.turn.sawEnd
	}
	if lingers && (c.turn.draining || c.drain(now)) && (c.discard() || !c.turn.sawEnd) {
		return
	}
	c.release(now)
}

// drain shuts down output and starts the linger time. It returns false if the connection must not
// linger.
func (c *conn) drain(now time.Time) bool {
	c.turn.draining = true
	if rawShutdown(c.fd) != nil {
		return false
	}
	if !engine.Lingers(c.nc) {
		c.discard() // with unread input the system discards output
		return false
	}
	c.mu.Lock()
	c.writeLimit.until = c.loop.server.nanos(now) + c.loop.server.linger.Load()
	c.loop.setTimer(c, c.writeLimit.until)
	c.mu.Unlock()
	return true
}

// discard reads and discards up to one buffer of input. It returns false if there is no more.
func (c *conn) discard() (more bool) {
	c.turn.leftover = c.turn.leftover.keep(nil)
	n, err := rawRead(c.fd, c.runner().buf)
	switch {
	case err == syscall.EAGAIN:
		return false
	case err != nil || n == 0:
		c.turn.sawEnd = true
		return false
	}
	c.runner().schedule(c)
	return true
}

// release closes the descriptor and calls Closed.
func (c *conn) release(now time.Time) {
	c.turn.released = true
	c.loop.remove(c)
	if h, is := c.handler.(engine.SocketCloser); is {
		_ = c.loop.server.guard(func() { h.ClosingSocket(int(c.fd)) })
	}
	c.out.Lock()
	rawClose(c.fd)
	c.fd = -1
	c.out.Unlock()
	_ = c.nc.Close()
	c.turn.leftover = c.turn.leftover.keep(nil)
	_ = c.loop.server.guard(func() { c.handler.Closed(now, c.writeLimit.cause) })
	c.loop.connectionEnded()
}
