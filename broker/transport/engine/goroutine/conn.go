package goroutine

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/lunemq/lunemq/broker/transport/engine"
)

// conn is one connection and implements engine.Conn. Its reader goroutine runs from start until the handler's
// Closed has returned, except while the connection is idle.
type conn struct {
	server  *server
	nc      engine.NetConn
	handler engine.Handler // set by start, constant afterwards
	grouped atomic.Bool    // the handler has a group, see engine.Grouped

	// Owned by the reader.
	in      inbuf
	readErr error // to be handled after the input before it

	mu       sync.Mutex // guards the fields below; only the watcher's lock is taken under it
	deadline time.Time  // of SetDeadline; zero = none
	applied  time.Time  // read deadline of nc; zero = none
	reading  bool       // a read is in progress or about to begin
	parked   bool       // no read until woken
	woken    bool       // Wake was called since the current Receive began
	sleeper  *sleeper   // nil unless the reader sleeps
	idle     idleState

	// The state of closing.
	closing     bool      // no more calls but Closed
	cause       error     // for Closed
	lingers     bool      // ended by Close: the peer is to receive all output
	writeFailed bool      // no more output is possible
	lingerUntil time.Time // zero before the end
	draining    bool      // lingerUntil is the deadline of nc

	// Output that the socket did not take.
	spool        []byte // not yet passed to nc; nil if empty
	sending      int    // bytes that the writer is passing to nc
	writer       bool   // the writer goroutine exists
	writeBlocked bool   // Write took less than it was given: Writable is due
}

// pastDeadline makes a read return at once.
var pastDeadline = time.Unix(1, 0)

// start begins to serve the connection, which the handler may have used before.
func (c *conn) start(h engine.Handler) {
	c.mu.Lock()
	c.handler = h
	if c.writer {
		go c.write()
	}
	c.idle.allowed = watchable(c.nc)
	c.mu.Unlock()
	go c.run()
}

// SetDeadline implements engine.Conn. It does not move the read deadline to a later time, because
// one early wake-up is cheaper.
func (c *conn) SetDeadline(t time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.deadline = t
	if c.idle.waiting {
		c.armIdleTimer()
		return
	}
	if t.IsZero() || c.closing {
		return
	}
	if c.reading && (c.applied.IsZero() || t.Before(c.applied)) {
		c.apply(t)
	}
	c.wakeReader()
}

// apply sets the read deadline. It ignores an error, which means that nc is closed and which the
// reader finds too. Called with mu held.
func (c *conn) apply(t time.Time) {
	c.applied = t
	_ = c.nc.SetReadDeadline(t)
}

// Wake implements engine.Conn.
func (c *conn) Wake() {
	c.mu.Lock()
	c.woken = true
	c.wakeSleeper()
	c.mu.Unlock()
}

// Close implements engine.Conn.
func (c *conn) Close(err error) {
	c.mu.Lock()
	c.lingers = c.lingers || !c.closing
	c.end(err)
	c.mu.Unlock()
}

// fail ends the connection without lingering. Called with mu held.
func (c *conn) fail(err error) {
	c.writeFailed = true
	c.end(err)
	c.wakeReader()
}

// end stops the reader. The first cause counts. Called with mu held.
func (c *conn) end(err error) {
	if c.closing {
		return
	}
	c.closing, c.cause = true, err
	if c.reading {
		c.apply(pastDeadline)
	}
	c.wakeReader()
}

// limitLinger shortens the time for which the connection may linger.
func (c *conn) limitLinger(until time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.lingerUntil.IsZero() || !until.Before(c.lingerUntil) {
		return
	}
	c.lingerUntil = until
	if c.draining {
		_ = c.nc.SetWriteDeadline(until)
		_ = c.nc.SetReadDeadline(until)
	}
	c.wakeReader()
}

// sleeper is what a reader waits on while it does not read.
type sleeper struct {
	wake  chan struct{} // capacity 1
	timer *time.Timer
}

func newSleeper() any {
	n := &sleeper{wake: make(chan struct{}, 1), timer: time.NewTimer(time.Hour)}
	n.timer.Stop()
	return n
}

// wakeReader wakes a sleeping reader, or starts one for an idle connection. Called with mu held.
func (c *conn) wakeReader() {
	c.resumeLocked()
	c.wakeSleeper()
}

// wakeSleeper wakes a sleeping reader. Called with mu held.
func (c *conn) wakeSleeper() {
	if c.sleeper == nil {
		return
	}
	select {
	case c.sleeper.wake <- struct{}{}:
	default:
	}
}

// sleep waits for wakeReader or until the given time. Zero has no limit. Called by the reader with
// mu held, which is released meanwhile.
func (c *conn) sleep(until time.Time) {
	n := c.server.sleepers.Get().(*sleeper)
	c.sleeper = n
	c.mu.Unlock()
	if until.IsZero() {
		<-n.wake
	} else {
		n.timer.Reset(time.Until(until))
		select {
		case <-n.wake:
		case <-n.timer.C:
		}
		n.timer.Stop()
	}
	c.mu.Lock()
	c.sleeper = nil
	select {
	case <-n.wake:
	default:
	}
	c.server.sleepers.Put(n)
}
