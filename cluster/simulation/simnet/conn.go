package simnet

import (
	"errors"
	"io"
	"net"
	"net/netip"
	"os"
	"slices"
	"syscall"
	"time"
)

// segment is the data of one write, or the end of the input.
type segment struct {
	at   time.Time // of its arrival; zero while its route is cut
	data []byte
	end  error
}

func (s *segment) arrived() bool { return !s.at.IsZero() && !s.at.After(time.Now()) }

// Conn is one end of a connection, with the methods of net.TCPConn that the broker uses. Safe for concurrent use.
type Conn struct {
	host    *Host
	address netip.AddrPort
	peer    *Conn
	class   Class

	input    []segment // nothing follows an end
	buffered int       // bytes in input
	changed  chan struct{}

	readDeadline, writeDeadline     time.Time
	closed, readClosed, writeClosed bool
}

func newConn(h *Host, address netip.AddrPort) *Conn { return &Conn{host: h, address: address} }

// route returns the direction in which c sends.
func (c *Conn) route() Route { return Route{c.address.Addr(), c.peer.address.Addr(), c.class} }

// wake ends all calls of wait.
func (c *Conn) wake() {
	if c.changed != nil {
		close(c.changed)
		c.changed = nil
	}
}

// wait releases the network's lock until c changes, or the earlier of two times. The zero time never comes.
func (c *Conn) wait(a, b time.Time) {
	if c.changed == nil {
		c.changed = make(chan struct{})
	}
	changed, mu := c.changed, &c.host.net.mu
	mu.Unlock()
	defer mu.Lock()
	if a.IsZero() || !b.IsZero() && b.Before(a) {
		a = b
	}
	if a.IsZero() {
		<-changed
		return
	}
	select {
	case <-changed:
	case <-time.After(time.Until(a)):
	}
}

// usable returns the error of an operation with a deadline, if it must fail now.
func (c *Conn) usable(deadline time.Time) error {
	if c.closed {
		return net.ErrClosed
	} else if !deadline.IsZero() && !deadline.After(time.Now()) {
		return os.ErrDeadlineExceeded
	}
	return nil
}

// last returns the end of the input, which may not have arrived yet. It is zero if there is none.
func (c *Conn) last() segment {
	if n := len(c.input); n > 0 && c.input[n-1].end != nil {
		return c.input[n-1]
	}
	return segment{}
}

// Read implements net.Conn.
func (c *Conn) Read(p []byte) (n int, err error) {
	c.host.net.mu.Lock()
	defer c.host.net.mu.Unlock()
	for {
		if err := c.usable(c.readDeadline); err != nil {
			return 0, err
		}
		var next segment
		if len(c.input) > 0 {
			next = c.input[0]
		}
		switch arrived := next.arrived(); {
		case arrived && next.end != nil:
			return 0, next.end
		case arrived:
			return c.take(p), nil
		case c.readClosed:
			return 0, io.EOF
		}
		c.wait(c.readDeadline, next.at)
	}
}

// HungUp reports whether the end of the input has arrived, also behind unread data.
func (c *Conn) HungUp() bool {
	c.host.net.mu.Lock()
	defer c.host.net.mu.Unlock()
	n := len(c.input)
	return n > 0 && c.input[n-1].end != nil && c.input[n-1].arrived()
}

// take moves data that has arrived to p.
func (c *Conn) take(p []byte) (n int) {
	for len(c.input) > 0 && n < len(p) && c.input[0].end == nil && c.input[0].arrived() {
		s := &c.input[0]
		k := copy(p[n:], s.data)
		n, s.data = n+k, s.data[k:]
		if len(s.data) == 0 {
			c.input = c.input[1:]
		}
	}
	if c.buffered >= c.host.net.Window {
		c.peer.wake()
	}
	c.buffered -= n
	return n
}

// Write implements net.Conn.
func (c *Conn) Write(p []byte) (n int, err error) {
	c.host.net.mu.Lock()
	defer c.host.net.mu.Unlock()
	for n < len(p) {
		if err := c.usable(c.writeDeadline); err != nil {
			return n, err
		}
		end := c.last()
		if end.end == io.EOF && !c.peer.closed { // half-closed
			end = segment{}
		}
		switch room := c.host.net.Window - c.peer.buffered; {
		case c.writeClosed || end.arrived():
			return n, syscall.EPIPE
		case room > 0:
			k := min(room, len(p)-n)
			c.send(segment{data: slices.Clone(p[n : n+k])})
			n += k
		default:
			c.wait(c.writeDeadline, end.at)
		}
	}
	return n, nil
}

func (c *Conn) send(s segment) {
	if to := c.peer; to.last().end == nil {
		s.at = c.host.net.arrival(c.route())
		to.input, to.buffered = append(to.input, s), to.buffered+len(s.data)
		if len(to.input) == 1 {
			to.wake()
		}
	}
}

// change calls f with the network's lock held, unless c is closed.
func (c *Conn) change(f func()) error {
	c.host.net.mu.Lock()
	defer c.host.net.mu.Unlock()
	if c.closed {
		return net.ErrClosed
	}
	f()
	c.wake()
	return nil
}

// Close implements net.Conn. Data that was written still arrives.
func (c *Conn) Close() error { return c.change(c.closeLocked) }

func (c *Conn) closeLocked() {
	n := c.host.net
	n.conns = slices.DeleteFunc(n.conns, func(other *Conn) bool { return other == c })
	c.closed = true
	c.send(segment{end: io.EOF})
	c.wake()
	c.peer.wake()
}

// CloseWrite ends the output.
func (c *Conn) CloseWrite() error {
	return c.change(func() {
		c.writeClosed = true
		c.send(segment{end: io.EOF})
	})
}

// CloseRead ends the input.
func (c *Conn) CloseRead() error { return c.change(func() { c.readClosed = true }) }

// SetDeadline implements net.Conn.
func (c *Conn) SetDeadline(t time.Time) error {
	return c.change(func() { c.readDeadline, c.writeDeadline = t, t })
}

// SetReadDeadline implements net.Conn.
func (c *Conn) SetReadDeadline(t time.Time) error { return c.change(func() { c.readDeadline = t }) }

// SetWriteDeadline implements net.Conn.
func (c *Conn) SetWriteDeadline(t time.Time) error { return c.change(func() { c.writeDeadline = t }) }

// LocalAddr implements net.Conn.
func (c *Conn) LocalAddr() net.Addr { return net.TCPAddrFromAddrPort(c.address) }

// RemoteAddr implements net.Conn.
func (c *Conn) RemoteAddr() net.Addr { return c.peer.LocalAddr() }

// SetReadBuffer does nothing.
func (*Conn) SetReadBuffer(int) error { return nil }

// SetWriteBuffer does nothing.
func (*Conn) SetWriteBuffer(int) error { return nil }

// SyscallConn fails, because there is no descriptor.
func (*Conn) SyscallConn() (syscall.RawConn, error) { return nil, errors.ErrUnsupported }
