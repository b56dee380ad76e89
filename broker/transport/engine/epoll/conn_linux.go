package epoll

import (
	"math"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/lunemq/lunemq/broker/transport/engine"
)

// never is the time of a timer that is not set.
const never = math.MaxInt64

// conn is one connection and implements engine.Conn. Its loop calls the handler until Closed has
// returned. Times are those of server.nanos.
//
// Locks are taken in the order out, mu, loop.mu.
type conn struct {
	loop    *loop
	nc      engine.NetConn // closed after the descriptor
	handler engine.Handler // constant once served
	turn    turnState
	worker  *worker // nil while the loop serves it; changed by its runner with loop.mu held

	out sync.Mutex // held while the descriptor is written to or closed
	fd  int32      // -1 once closed; changed by the loop with out held

	mu           sync.Mutex // guards the fields below
	served       bool       // registered with the loop
	queued       bool       // in the loop's queue
	parked       bool       // no read until woken
	woken        bool       // Wake was called since the current Receive began
	writeBlocked bool       // Write took less than it was given: Writable is due
	lingers      bool       // ended by Close: the peer is to receive all output
	writeFailed  bool       // no more output is possible
	closing      atomic.Bool
	hungUp       atomic.Bool // the peer has closed; set by the loop
	deadline     int64       // of SetDeadline
	writeLimit   *writeLimit // nil while the peer has nothing to accept

	pos loopPosition
}

// turnState is the state of a connection between two turns. Owned by its runner.
type turnState struct {
	leftover  *leftover // received and not consumed, or nil
	scheduled bool      // in the loop's work
	readable  bool      // the socket may have input or EOF
	writable  bool      // the socket takes more output
	expired   bool      // the timer has expired
	draining  bool      // output is shut down, input is discarded
	sawEnd    bool      // EOF was read
	drained   bool      // the last read took all input before EOF
	released  bool      // Closed was called
}

// loopPosition is a connection's slot and timer in its loop. Guarded by loop.mu.
type loopPosition struct {
	slot      int32  // in loop.conns
	heapIndex int32  // in loop.heap, from 1; 0 = not a member
	due       int64  // time at which the loop must serve the connection
	posted    uint32 // events that its worker has not collected
}

// runner returns what serves the connection. Called by that runner.
func (c *conn) runner() *runner {
	if c.worker != nil {
		return &c.worker.runner
	}
	return &c.loop.runner
}

// writeLimit is the state of a connection that is closing, or whose peer must accept output. Guarded by
// conn.mu.
type writeLimit struct {
	cause  error // for Closed, while closing
	until  int64 // time by which the peer must accept output, or close
	unsent int32 // unacknowledged bytes when until was set
}

// ensureWriteLimit returns the connection's writeLimit, and creates it if necessary. Called with mu
// held.
func (c *conn) ensureWriteLimit() *writeLimit {
	if c.writeLimit == nil {
		c.writeLimit = &writeLimit{until: never}
	}
	return c.writeLimit
}

// Write implements engine.Conn. It writes to the socket and buffers nothing.
func (c *conn) Write(p []byte) int {
	if len(p) == 0 || c.closing.Load() {
		return 0
	}
	c.out.Lock()
	defer c.out.Unlock()
	if c.fd < 0 {
		return 0
	}
	n, err := rawWrite(c.fd, p)
	c.afterWrite(n < len(p), err)
	return n
}

// Writev implements engine.Conn.
func (c *conn) Writev(list [][]byte) (taken int) {
	if c.closing.Load() {
		return 0
	}
	c.out.Lock()
	defer c.out.Unlock()
	for len(list) > 0 && c.fd >= 0 {
		some := list[:min(len(list), maxVectors)]
		want := 0
		for _, p := range some {
			want += len(p)
		}
		n, err := rawWritev(c.fd, some)
		taken += n
		c.afterWrite(n < want, err)
		if n < want {
			break
		}
		list = list[len(some):]
	}
	return taken
}

// afterWrite handles the result of a write. incomplete says that the socket took less than it was
// given. Called with out held.
func (c *conn) afterWrite(incomplete bool, err error) {
	switch {
	case !incomplete:
		return
	case err != nil && err != syscall.EAGAIN:
		c.mu.Lock()
		c.fail(failure("write", err))
		c.mu.Unlock()
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.writeBlocked = true
	if c.served {
		c.watchOutput()
	}
}

// watchOutput asks epoll for the moment when the socket takes more output, and starts the write
// timeout. Called with out and mu held.
func (c *conn) watchOutput() {
	if err := c.loop.watch(syscall.EPOLL_CTL_MOD, c, true); err != nil {
		c.fail(failure("epoll_ctl", err))
		return
	}
	x := c.ensureWriteLimit()
	x.unsent = unsent(c.fd)
	x.until = c.loop.server.nanos(time.Now().Add(c.loop.server.opts.WriteTimeout))
	c.loop.setTimer(c, x.until)
}

// SetDeadline implements engine.Conn. It does not move a timer to a later time, because one early
// wake-up is cheaper.
func (c *conn) SetDeadline(t time.Time) {
	at := int64(never)
	if !t.IsZero() {
		at = c.loop.server.nanos(t)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.closing.Load() {
		return
	}
	c.deadline = at
	if c.served && at != never {
		c.loop.setTimer(c, at)
	}
}

// Wake implements engine.Conn.
func (c *conn) Wake() {
	c.mu.Lock()
	c.woken = true
	if c.parked {
		c.enqueue()
	}
	c.mu.Unlock()
}

// HungUp implements engine.Conn.
func (c *conn) HungUp() bool { return c.hungUp.Load() }

// Control implements engine.Socket.
func (c *conn) Control(f func(fd int)) {
	c.out.Lock()
	defer c.out.Unlock()
	if c.fd >= 0 {
		f(int(c.fd))
	}
}

// Close implements engine.Conn.
func (c *conn) Close(err error) {
	c.mu.Lock()
	c.lingers = c.lingers || !c.closing.Load()
	c.end(err)
	c.mu.Unlock()
}

// fail ends the connection without lingering. Called with mu held.
func (c *conn) fail(err error) {
	c.writeFailed = true
	c.end(err)
	c.enqueue() // it may be lingering
}

// end makes the loop close the connection. The first cause counts. Called with mu held.
func (c *conn) end(err error) {
	if c.closing.Load() {
		return
	}
	c.ensureWriteLimit().cause, c.deadline = err, never
	c.closing.Store(true)
	c.enqueue()
}

// enqueue asks the loop to serve the connection. Called with mu held.
func (c *conn) enqueue() {
	if c.queued || !c.served {
		return
	}
	c.queued = true
	c.loop.enqueue(c)
}
