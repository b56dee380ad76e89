package portguard

import (
	"errors"
	"net"
	"syscall"
	"time"
)

// Listener returns ln with its connections tracked by g. Use Of to get their entries.
//
// Accept retries while the process is out of descriptors or memory, because some servers stop permanently
// at the first error.
func (g *Guard) Listener(ln net.Listener) net.Listener { return &listener{ln, g} }

type listener struct {
	net.Listener
	guard *Guard
}

// retryInterval is the pause after an accept that failed for lack of resources.
const retryInterval = 50 * time.Millisecond

// Accept implements net.Listener.
func (l *listener) Accept() (net.Conn, error) {
	for {
		c, err := l.Listener.Accept()
		if err == nil {
			return &conn{c, l.guard.Add(c)}, nil
		}
		var errno syscall.Errno
		if !errors.As(err, &errno) ||
			errno != syscall.EMFILE && errno != syscall.ENFILE && errno != syscall.ENOBUFS && errno != syscall.ENOMEM {
			return nil, err
		}
		time.Sleep(retryInterval)
	}
}

// conn is a connection of a guarded listener.
type conn struct {
	net.Conn
	entry *Entry
}

// GuardEntry is for Of.
func (c *conn) GuardEntry() *Entry { return c.entry }

// Close implements net.Conn.
func (c *conn) Close() error {
	c.entry.Remove()
	return c.Conn.Close()
}

// SyscallConn implements syscall.Conn.
func (c *conn) SyscallConn() (syscall.RawConn, error) {
	if s, ok := c.Conn.(syscall.Conn); ok {
		return s.SyscallConn()
	}
	return nil, errors.ErrUnsupported
}

// CloseWrite closes the sending direction, if the connection can do that.
func (c *conn) CloseWrite() error {
	if half, ok := c.Conn.(interface{ CloseWrite() error }); ok {
		return half.CloseWrite()
	}
	return nil
}

// Of returns the entry of a connection, or nil if no guard tracks it. It looks for a method
// GuardEntry() *Entry, also below layers that have a method NetConn, such as tls.Conn.
func Of(c net.Conn) *Entry {
	for {
		switch x := c.(type) {
		case interface{ GuardEntry() *Entry }:
			return x.GuardEntry()
		case interface{ NetConn() net.Conn }:
			c = x.NetConn()
		default:
			return nil
		}
	}
}
