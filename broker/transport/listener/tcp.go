package listener

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/lunemq/lunemq/broker/limits/portguard"
	"github.com/lunemq/lunemq/broker/limits/timeslice"
	"github.com/lunemq/lunemq/broker/retry"
	"github.com/lunemq/lunemq/broker/transport/socket"
	"github.com/lunemq/lunemq/conf/value"
)

// Spec returns the options for Open. The caller adds limits and callbacks.
func (t TCP) Spec(name string) Spec {
	spec := t.Client.spec("tcp."+name, "mqtt", t.Address)
	spec.Proxy = t.Proxy
	return spec
}

// listen takes the socket that Keeper has for the address, or opens one.
func (s Spec) listen(a value.Address) (l net.Listener, err error) {
	if s.Keeper == nil {
		return listen(a)
	}
	if l = s.Keeper.Take(a); l == nil {
		if l, err = listen(a); err != nil {
			return nil, err
		}
	}
	s.Keeper.Keep(s.Name, l)
	return l, nil
}

// listen opens a TCP or Unix socket. It removes a stale socket file.
func listen(a value.Address) (net.Listener, error) {
	l, err := net.Listen(a.ListenNetwork("tcp"), a.HostPort())
	if err == nil || a.Path == "" || !errors.Is(err, syscall.EADDRINUSE) {
		return l, err
	}
	if stale := removeStale(a.Path); stale != nil {
		return nil, fmt.Errorf("%w: %w", err, stale)
	}
	return net.Listen(a.ListenNetwork("tcp"), a.HostPort())
}

// removeStale removes the socket file of a process that has ended. It fails if the file is not a socket or a
// process still listens.
func removeStale(path string) error {
	info, err := os.Lstat(path)
	if err != nil {
		return err
	}
	if info.Mode().Type() != os.ModeSocket {
		return fmt.Errorf("%s is not a socket", path)
	}
	c, err := net.Dial("unix", path)
	if err == nil {
		_ = c.Close()
		return fmt.Errorf("another process listens on %s", path)
	}
	if !errors.Is(err, syscall.ECONNREFUSED) {
		return err
	}
	return os.Remove(path)
}

// stream has the common methods of TCP and Unix connections.
type stream interface {
	net.Conn
	syscall.Conn
	CloseRead() error
	CloseWrite() error
	SetReadBuffer(bytes int) error
	SetWriteBuffer(bytes int) error
}

// countedConn is a connection that reports its end to the listener. It passes on the socket's methods,
// so that an engine can use the descriptor.
type countedConn struct {
	stream
	listener *Listener
	ip       netip.Addr // under which the limits count it
	ended    atomic.Bool
	entry    atomic.Pointer[portguard.Entry] // nil without a guard

	lingers  atomic.Bool // does not count as open
	flushing atomic.Bool // see Close
}

// flushTime is how long the peer of a guarded port can read after Close.
const flushTime = 10 * time.Second

// Close closes the socket, and releases the connection from the limits. On a guarded port, a socket with much output stays open and
// evictable until the peer has that. Otherwise the kernel would keep the output of any number of closed ones.
func (c *countedConn) Close() error {
	switch entry := c.entry.Load(); {
	case entry == nil || entry.Evicted() || !socket.HasMuchOutput(c):
		return c.closeNow()
	case !c.flushing.Swap(true):
		entry.Release()
		_ = c.CloseWrite()            // the peer may have reset it
		_ = c.SetDeadline(time.Now()) // ends calls in progress
		go func() {
			var polls retry.Backoff
			for end := time.Now().Add(flushTime); socket.HasMuchOutput(c) && time.Now().Before(end); {
				retry.SleepUnless(nil, polls.Next(10*time.Millisecond, time.Second))
			}
			_ = c.closeNow()
		}()
	}
	return nil
}

func (c *countedConn) closeNow() error {
	if entry := c.entry.Load(); entry != nil {
		entry.Remove()
		socket.Control(c, socket.DiscardOutput)
	}
	if c.listener.certs != nil {
		c.listener.certs.tracker.remove(c)
	}
	err := c.stream.Close()
	switch {
	case c.ended.Swap(true):
	case c.lingers.Load():
		c.listener.lingered()
	default:
		c.listener.connectionEnded(c.ip)
	}
	return err
}

// smallRead is the input, in bytes, that an ordinary request to a guarded port stays below.
const smallRead = 1 << 10

// Read implements net.Conn. On a guarded port, much input waits for its turn.
func (c *countedConn) Read(p []byte) (int, error) {
	entry := c.entry.Load()
	if entry == nil {
		return c.stream.Read(p)
	}
	n, err := c.stream.Read(p[:min(len(p), timeslice.MaxRead)])
	if n >= min(len(p), smallRead) && !entry.AwaitTurn() {
		return 0, net.ErrClosed
	}
	return n, err
}

// GuardEntry is for portguard.Of.
func (c *countedConn) GuardEntry() *portguard.Entry { return c.entry.Load() }

// Detach returns the descriptor and gives up its ownership, for an engine with its own poller.
// Afterwards only Linger and Close may be called.
func (c *countedConn) Detach() (fd int, err error) {
	raw, err := c.SyscallConn()
	if err != nil {
		return -1, err
	}
	if outer := raw.Control(func(old uintptr) { fd, err = duplicate(old) }); outer != nil {
		return -1, outer
	}
	if err != nil {
		return -1, err
	}
	_ = c.stream.Close()
	return fd, nil
}

// count wraps an accepted connection and sets its buffer sizes. The system reduces sizes that it
// does not allow.
func (l *Listener) count(c net.Conn, ip netip.Addr) *countedConn {
	s := c.(stream)
	if n := l.spec.Buffers.Send; n > 0 {
		_ = s.SetWriteBuffer(n)
	}
	if n := l.spec.Buffers.Receive; n > 0 {
		_ = s.SetReadBuffer(n)
	}
	return &countedConn{stream: s, listener: l, ip: ip}
}
