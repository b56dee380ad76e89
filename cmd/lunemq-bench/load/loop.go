package load

import (
	"errors"
	"fmt"
	"io"
	"runtime"
	"syscall"
	"time"

	"github.com/lunemq/lunemq/broker/mqtt/client"
)

// conn is one connection that a loop serves. Owned by its loop.
type conn struct {
	fd, slot int
	name     string // client identifier, for errors; empty in the relay, whose clients may disconnect at any time
	// receive handles the bytes that have arrived, which begin with those it has not used before,
	// and returns how many of them it has used. p is valid during the call. An error ends the loop.
	receive func(c *conn, p []byte) (int, error)
	accept  func() error // called instead of reading, on a listening socket
	rest    []byte       // the beginning of a packet that has not arrived in full
	out     []byte       // not yet written to the socket
	armed   bool         // epoll reports when the socket can be written
	closed  bool
}

// loop serves the connections that carry messages. Owned by the goroutine that calls run. Its clock
// counts nanoseconds since its start. After the first error, which is kept in the meter, run
// returns at once.
type loop struct {
	meter  meter
	poller *poller
	conns  []*conn // by slot
	buf    []byte
	start  time.Time
	now    int64 // time of the clock; read once per round and before messages are stamped
}

// readSize limits what one read returns.
const readSize = 256 << 10

func newLoop(pids []int) (*loop, error) {
	p, err := newPoller()
	return &loop{meter: meter{pids: pids}, poller: p, buf: make([]byte, 2*readSize), start: time.Now()}, err
}

// clock reads the clock and returns the time.
func (l *loop) clock() int64 {
	l.now = int64(time.Since(l.start))
	return l.now
}

// close closes all connections.
func (l *loop) close() {
	for _, c := range l.conns {
		l.drop(c)
	}
	l.poller.close()
}

// add makes the loop serve a socket.
func (l *loop) add(fd int, c *conn) {
	c.fd, c.slot = fd, len(l.conns)
	l.conns = append(l.conns, c)
	if err := l.poller.watch(fd, c.slot, false, false); err != nil {
		l.meter.fail(fmt.Errorf("bench: epoll_ctl: %w", err))
	}
}

// serve makes the loop serve a connection that a blocking client has made.
func (l *loop) serve(from *client.Conn, name string, receive func(c *conn, p []byte) (int, error)) *conn {
	c := &conn{name: name, receive: receive}
	fd, err := descriptor(from.Conn)
	l.meter.fail(err)
	if err == nil {
		l.add(fd, c)
	}
	if rest := from.Buffered(); len(rest) > 0 {
		l.take(c, rest)
	}
	return c
}

// drop closes a connection.
func (l *loop) drop(c *conn) {
	if !c.closed {
		c.closed = true
		_ = syscall.Close(c.fd)
	}
}

// run serves connections until done returns true or something fails. In each round it calls tick,
// which does what is due at now and returns the time of the next call.
func (l *loop) run(tick func(now int64) (next int64), done func() bool) {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	l.poller.exact()
	for l.meter.err == nil {
		next := tick(l.clock())
		if done() {
			return
		}
		// done may depend on the time, so it is called at least ten times a second.
		n, err := l.poller.wait(min(time.Duration(next-l.clock()), 100*time.Millisecond))
		l.meter.fail(err)
		l.clock()
		for i := range n {
			slot, read, write := l.poller.event(i)
			c := l.conns[slot]
			if write {
				l.flush(c)
			}
			if read && !c.closed {
				l.read(c)
			}
		}
	}
}

// runFor serves connections for a time.
func (l *loop) runFor(tick func(now int64) (next int64), d time.Duration) {
	end := l.clock() + int64(d)
	l.run(func(now int64) int64 { return min(tick(now), end) }, func() bool { return l.now >= end })
}

// read reads what has arrived and handles it.
func (l *loop) read(c *conn) {
	if c.accept != nil {
		l.meter.fail(c.accept())
		return
	}
	kept := copy(l.buf, c.rest)
	if kept == len(l.buf) {
		l.meter.fail(errors.New("bench: a packet larger than the read buffer"))
		return
	}
	n, err := syscall.Read(c.fd, l.buf[kept:min(kept+readSize, len(l.buf))])
	switch {
	case n > 0:
		l.take(c, l.buf[:kept+n])
	case err == nil:
		l.end(c, io.EOF)
	case ignoreTemporary(err) != nil:
		l.end(c, err)
	}
}

// take passes p to the connection's receive function and keeps what that does not use.
func (l *loop) take(c *conn, p []byte) {
	used, err := c.receive(c, p)
	l.meter.fail(err)
	c.rest = append(c.rest[:0], p[used:]...)
	if len(c.out) > 0 && !c.armed {
		l.flush(c)
	}
}

// end closes a connection that the other side has closed or that has failed.
func (l *loop) end(c *conn, err error) {
	l.drop(c)
	if c.name != "" {
		l.meter.fail(fmt.Errorf("bench: the broker closed the connection of %s: %w", c.name, err))
	}
}

// send writes p after the data that still waits. It does not keep p.
func (l *loop) send(c *conn, p []byte) {
	if len(c.out) == 0 && !c.closed {
		n, err := syscall.Write(c.fd, p)
		if n == len(p) {
			return
		}
		if err != nil && ignoreTemporary(err) != nil {
			l.end(c, err)
			return
		}
		p = p[max(n, 0):]
	}
	c.out = append(c.out, p...)
	l.flush(c)
}

// flush writes the data that waits. When the socket is full, the rest is written after epoll
// reports that it can be written again.
func (l *loop) flush(c *conn) {
	for len(c.out) > 0 && !c.closed {
		n, err := syscall.Write(c.fd, c.out)
		if n > 0 {
			c.out = c.out[:copy(c.out, c.out[n:])]
			continue
		}
		if err != nil && ignoreTemporary(err) != nil {
			l.end(c, err)
			return
		}
		break
	}
	if full := len(c.out) > 0; full != c.armed && !c.closed {
		c.armed = full
		l.meter.fail(l.poller.watch(c.fd, c.slot, full, true))
	}
}

// ignoreTemporary returns nil for errors after which the call is simply repeated, else err.
func ignoreTemporary(err error) error {
	if errors.Is(err, syscall.EAGAIN) || errors.Is(err, syscall.EINTR) {
		return nil
	}
	return err
}
