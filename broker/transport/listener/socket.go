package listener

import (
	"errors"
	"net"
	"net/netip"
	"os"
	"sync"
	"time"

	"github.com/lunemq/lunemq/broker/limits/portguard"
)

// Socket is an accepted plain socket that is not registered with a poller. An engine with its own
// poller calls Detach. Read, Write and the deadlines turn the socket into a connection of package
// net. Safe for concurrent use.
type Socket struct {
	listener *Listener
	ip       [16]byte // see countedIP

	mu    sync.Mutex // guards what follows; no other lock is taken under it
	conn  *net.Conn  // nil unless used as one
	fd    int32      // -1 once detached, closed or in conn
	ended bool

	lingers bool // does not count as open
}

// countedIP returns the address under which Limits counts the socket.
func (s *Socket) countedIP() netip.Addr {
	if s.ip == [16]byte{} {
		return netip.Addr{}
	}
	return netip.AddrFrom16(s.ip).Unmap()
}

var errDetached = errors.New("listener: the socket has been detached or closed")

// Detach returns the non-blocking descriptor and gives up its ownership. Afterwards only Linger and
// Close may be called, which report the end of the connection.
func (s *Socket) Detach() (fd int, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.fd < 0 {
		return -1, errDetached
	}
	fd, s.fd = int(s.fd), -1
	return fd, nil
}

// Close closes the socket unless it was detached. The first call releases the connection from the limits.
func (s *Socket) Close() error {
	s.mu.Lock()
	fd, conn, ended, lingers := s.fd, s.conn, s.ended, s.lingers
	s.fd, s.ended = -1, true
	s.mu.Unlock()
	if ended {
		return nil
	}
	var err error
	switch {
	case conn != nil:
		err = (*conn).Close()
	case fd >= 0:
		closeSocket(int(fd))
	}
	if lingers {
		s.listener.lingered()
	} else {
		s.listener.connectionEnded(s.countedIP())
	}
	return err
}

// open turns the socket into a connection of package net.
func (s *Socket) open() (net.Conn, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.conn == nil {
		if s.fd < 0 {
			return nil, errDetached
		}
		fd := int(s.fd)
		s.fd = -1
		c, err := netConn(fd)
		if err != nil {
			return nil, err
		}
		s.conn = &c
	}
	return *s.conn, nil
}

// netConn returns a connection of package net and takes ownership of fd.
func netConn(fd int) (net.Conn, error) {
	f := os.NewFile(uintptr(fd), "socket")
	defer func() { _ = f.Close() }()
	return net.FileConn(f)
}

// Read reads as a net.Conn does.
func (s *Socket) Read(p []byte) (int, error) {
	c, err := s.open()
	if err != nil {
		return 0, err
	}
	return c.Read(p)
}

// Write writes as a net.Conn does.
func (s *Socket) Write(p []byte) (int, error) {
	c, err := s.open()
	if err != nil {
		return 0, err
	}
	return c.Write(p)
}

// SetReadDeadline limits reads as that of net.Conn does.
func (s *Socket) SetReadDeadline(t time.Time) error {
	c, err := s.open()
	if err != nil {
		return err
	}
	return c.SetReadDeadline(t)
}

// SetWriteDeadline limits writes as that of net.Conn does.
func (s *Socket) SetWriteDeadline(t time.Time) error {
	c, err := s.open()
	if err != nil {
		return err
	}
	return c.SetWriteDeadline(t)
}

// acceptOne waits for one connection and admits it.
func (l *Listener) acceptOne(socket net.Listener) error {
	if b, ok := socket.(*rawListener); ok && l.plain(l.live.Load()) {
		fd, p, err := b.accept()
		switch {
		case err != nil:
			return err
		case l.beyondDescriptors(fd):
			closeSocket(fd)
			l.refuse(p.Remote, NoDescriptors)
			return NoDescriptors
		}
		l.admitRaw(fd, p)
		return nil
	}
	c, err := socket.Accept()
	switch {
	case err != nil:
		return err
	case l.spec.MaxDescriptor > 0 && l.beyondDescriptors(portguard.Descriptor(c)):
		_ = c.Close()
		l.refuse(addrPort(c.RemoteAddr()), NoDescriptors)
		return NoDescriptors
	}
	l.admit(c)
	return nil
}

// beyondDescriptors reports whether fd is in the range that is reserved for other uses than
// connections.
func (l *Listener) beyondDescriptors(fd int) bool {
	return l.spec.MaxDescriptor > 0 && fd >= l.spec.MaxDescriptor
}

// plain reports whether connections need no handshake, so that the client's bytes are those of the
// socket.
func (l *Listener) plain(now *settings) bool {
	return l.certs == nil && now.ws == nil && !now.proxy.Header
}

// admitRaw admits a socket of rawListener. If the settings have changed since it was accepted, it
// is admitted like others.
func (l *Listener) admitRaw(fd int, p Peer) {
	if !l.plain(l.live.Load()) {
		if c, err := netConn(fd); err == nil {
			l.admit(c)
		}
		return
	}
	ip := p.Remote.Addr().WithZone("") // the same on every interface
	if why := l.spec.Limits.add(l.spec.Mountpoint, ip); why != Admitted {
		closeSocket(fd)
		l.refuse(p.Remote, why)
		return
	}
	l.spec.Buffers.set(fd)
	l.mu.Lock()
	l.active++
	l.total++
	l.mu.Unlock()
	l.spec.AcceptRaw(&Socket{listener: l, ip: ip.As16(), fd: int32(fd)}, p)
}
