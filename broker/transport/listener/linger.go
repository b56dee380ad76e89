package listener

import (
	"net"
	"net/netip"
)

// A quarter of max_connections may linger at a time, within these bounds. Lingering connections still have a
// file descriptor, but count toward no limit.
const (
	minLingering = 8
	maxLingering = 1024
)

// linger is called once when a connection has ended but the peer has yet to read the rest and
// close. If it returns true, the connection no longer counts as open, and the caller must call
// lingered at its end. It returns false if too many connections linger.
func (l *Listener) linger(ip netip.Addr) bool {
	left := l.spec.Limits.descriptorsLeft(l.spec.MaxDescriptor)
	l.mu.Lock()
	most := maxLingering
	if l.max > 0 {
		most = min(max(l.max/4, minLingering), maxLingering)
	}
	if l.lingering >= min(most, left/8) { // evicted logins must free their descriptors
		l.mu.Unlock()
		return false
	}
	l.lingering++
	l.mu.Unlock()
	l.connectionEnded(ip)
	return true
}

func (l *Listener) lingered() {
	l.mu.Lock()
	l.lingering--
	l.mu.Unlock()
}

// Linger implements engine.Lingerer.
func (s *Socket) Linger() bool {
	ok := s.listener.linger(s.countedIP())
	s.mu.Lock()
	s.lingers = ok
	s.mu.Unlock()
	return ok
}

// Linger implements engine.Lingerer.
func (c *countedConn) Linger() bool {
	ok := c.listener.linger(c.ip)
	c.lingers.Store(ok)
	return ok
}

// NetConn returns the underlying connection.
func (c *countedConn) NetConn() net.Conn { return c.stream }

// NetConn returns the underlying connection.
func (c *handshakeConn) NetConn() net.Conn { return c.Conn }

// NetConn returns the underlying connection, which carries WebSocket frames.
func (w *wsConn) NetConn() net.Conn { return w.Conn }
