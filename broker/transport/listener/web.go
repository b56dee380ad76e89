package listener

import (
	"fmt"
	"net"
	"sync"
)

// Web is a listener for HTTP that implements net.Listener. Handshakes are complete when Accept
// returns a connection. Safe for concurrent use.
type Web struct {
	*Listener
	accepted chan net.Conn
	closed   chan struct{}
	once     sync.Once
}

// webBacklog is how many connections wait for Accept. During a flood they should wait here, where those of the busiest address are
// evicted unread, and not in the kernel's queue, which serves them in order.
const webBacklog = 4096

// OpenWeb opens a listener whose connections Accept returns.
func OpenWeb(s Spec) (*Web, error) {
	w := &Web{accepted: make(chan net.Conn, webBacklog), closed: make(chan struct{})}
	var err error
	if w.Listener, err = Open(s, w.enqueue); err != nil {
		return nil, err
	}
	return w, nil
}

func (w *Web) enqueue(c net.Conn, p Peer) {
	drop := func(why error) {
		if dropped := w.spec.Events.Dropped; dropped != nil {
			dropped(p.Remote, fmt.Errorf("listener: %s: %w", w.spec.Name, why))
		}
	}
	select {
	case w.accepted <- &webConn{Conn: c, drop: drop}:
	case <-w.closed:
		_ = c.Close()
	}
	select {
	case <-w.closed:
		w.closeWaiting()
	default:
	}
}

// closeWaiting closes the connections that Accept has not returned.
func (w *Web) closeWaiting() {
	for {
		select {
		case c := <-w.accepted:
			_ = c.Close()
		default:
			return
		}
	}
}

// Accept returns the next connection, or net.ErrClosed after Close. It waits while the listener is
// paused.
func (w *Web) Accept() (net.Conn, error) {
	select {
	case c := <-w.accepted:
		return c, nil
	case <-w.closed:
		return nil, net.ErrClosed
	}
}

// Close stops listening permanently. It always returns nil.
func (w *Web) Close() error {
	w.once.Do(func() { close(w.closed) })
	w.closeWaiting()
	w.Listener.Close()
	return nil
}
