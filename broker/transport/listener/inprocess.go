package listener

import (
	"errors"
	"net"
	"sync"
)

// Connect returns a connection from within the process, which the listener passes to accept without
// handshakes. It counts toward all limits like a connection from the address in p, and fails where one would
// be refused or have to wait.
func (l *Listener) Connect(p Peer) (net.Conn, error) {
	ip := p.Remote.Addr()
	if why := l.spec.Limits.add(l.spec.Mountpoint, ip); why != Admitted {
		l.refuse(p.Remote, why)
		return nil, listenerError(l.spec.Name, why)
	}
	l.mu.Lock()
	full := l.max > 0 && l.active >= l.max
	if l.state != Running || full {
		l.mu.Unlock()
		l.spec.Limits.remove(l.spec.Mountpoint, ip)
		if full {
			return nil, listenerError(l.spec.Name, errors.New("limit reached: max_connections of the listener"))
		}
		return nil, listenerError(l.spec.Name, errors.New("is not running"))
	}
	l.active++
	l.total++
	l.mu.Unlock()
	ours, theirs := net.Pipe()
	l.accept(&pipeConn{Conn: theirs, end: sync.OnceFunc(func() { l.connectionEnded(ip) })}, p)
	return ours, nil
}

// pipeConn is the listener's end of an in-process connection.
type pipeConn struct {
	net.Conn
	end func()
}

// Close implements net.Conn.
func (c *pipeConn) Close() error {
	defer c.end()
	return c.Conn.Close()
}
