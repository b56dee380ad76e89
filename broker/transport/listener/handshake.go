package listener

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"sync"
	"time"

	"github.com/lunemq/lunemq/broker/limits/ledger"
	"github.com/lunemq/lunemq/broker/limits/quota"
	"github.com/lunemq/lunemq/broker/transport/socket"
)

// handshake is a connection whose TLS, WebSocket or PROXY header is not yet complete. Each has its
// own goroutine, so a slow client does not delay others.
type handshake struct {
	listener  *Listener
	base      *countedConn
	conn      net.Conn // the innermost layer so far
	peer      Peer
	since     time.Time // of peer, which the goroutine changes
	settings  *settings
	cancelled <-chan struct{} // closed by stop, and when the guard evicts the connection
	stop      context.CancelFunc

	limit    Refusal      // result of setRemote
	input    int          // bytes so far
	hasHello bool         // the ClientHello is parsed
	hold     *ledger.Hold // nil while they are few
	place    *ledger.Hold // of Memory.Admit; may be nil

	mu    sync.Mutex // guards ended, reason and the connection's deadlines; no other lock is taken under it
	ended bool
	why   Refusal // argument of cancel
}

// settings can be changed by Apply while the listener runs. Immutable.
type settings struct {
	timeout time.Duration // of a PROXY header and of a WebSocket's handshake
	maxRate int
	proxy   Proxy
	ws      *WebSocket
}

func newSettings(s Spec) *settings {
	return &settings{timeout: s.Timeout, maxRate: s.MaxRate, proxy: s.Proxy, ws: s.WebSocket}
}

// proxyNamesClient reports whether the client's address comes from a proxy, and so is not known
// when the connection is accepted.
func (s *settings) proxyNamesClient() bool { return s.proxy.Header || s.ws != nil && s.ws.On }

// admit passes c to accept if the limits allow it, after its handshakes if it needs any.
func (l *Listener) admit(c net.Conn) {
	p := Peer{Remote: addrPort(c.RemoteAddr()), Local: addrPort(c.LocalAddr()), Since: time.Now()}
	now := l.live.Load()
	ip := p.Remote.Addr()
	if now.proxyNamesClient() {
		ip = netip.Addr{}
	}
	if why := l.spec.Limits.add(l.spec.Mountpoint, ip); why != Admitted {
		_ = c.Close()
		l.refuse(p.Remote, why)
		return
	}
	base := l.count(c, ip)
	if l.guard != nil {
		socket.Control(base, socket.LimitTenant)
		add := l.guard.Add
		if now.proxy.Header {
			add = l.guard.AddProxied
		}
		base.entry.Store(add(base))
	}
	l.mu.Lock()
	l.active++
	l.total++
	if l.plain(now) {
		l.mu.Unlock()
		l.accept(base, p)
		return
	}
	ctx, stop := context.WithCancel(base.GuardEntry().Context(context.Background()))
	e := &handshake{listener: l, base: base, conn: base, peer: p, since: p.Since, settings: now, cancelled: ctx.Done(), stop: stop}
	fits := true
	if l.spec.Memory != nil {
		e.place, fits = l.spec.Memory.Admit()
	}
	excess := l.excessHandshakeLocked(e, fits)
	if excess != e {
		l.pending.add(e, p.Remote.Addr())
	}
	l.mu.Unlock()
	if excess != nil {
		excess.cancel(TooManyHandshakes)
	}
	l.handshakes.Add(1)
	go e.run()
}

// excessHandshakeLocked returns the handshake to cancel if the pending ones hold too many of the free connections, or next does not
// fit into memory. Otherwise, and if they are few, it returns nil. A client that completes its handshake is unlikely to be chosen.
func (l *Listener) excessHandshakeLocked(next *handshake, fits bool) *handshake {
	free, _ := l.freeLocked(true)
	n := int64(len(l.pending.network))
	hasConnection := quota.May(n, int64(free)+1)
	if l.guard != nil || hasConnection && (fits || quota.May(n, 1)) {
		return nil
	}
	worst := l.pending.worst()
	if hasConnection && !l.pending.yields(worst, next) {
		return next
	}
	l.pending.remove(worst)
	return worst
}

func (l *Listener) refuse(peer netip.AddrPort, why Refusal) {
	if l.spec.Events.Refused != nil {
		l.spec.Events.Refused(peer, why)
	}
}

// run is the handshake's goroutine.
func (e *handshake) run() {
	defer e.listener.handshakes.Done()
	err := e.unwrap()
	e.hold.Close()
	e.place.Close()
	e.listener.mu.Lock()
	e.listener.pending.remove(e)
	e.listener.mu.Unlock()
	if err == nil && e.deadline(time.Time{}) {
		e.listener.accept(e.conn, e.peer)
		return
	}
	_ = e.base.Close()
	var limit Refusal
	switch why := e.cancelReason(); {
	case why != Admitted:
		e.listener.refuse(e.peer.Remote, why)
	case err == nil: // the listener was closed
	case e.base.GuardEntry().Evicted(): // the guard has reported it
	case errors.As(err, &limit):
		e.listener.refuse(e.peer.Remote, limit)
	case e.listener.spec.Events.Dropped != nil:
		e.listener.spec.Events.Dropped(e.peer.Remote, fmt.Errorf("listener: %s: %w", e.listener.spec.Name, err))
	}
}

// unwrap completes PROXY header, TLS and WebSocket in this order. It turns a panic into an error,
// which ends only this connection.
func (e *handshake) unwrap() (err error) {
	defer func() {
		if r := recover(); r != nil {
			err = fmt.Errorf("panic in handshake: %v", r)
		}
	}()
	var s *tlsState
	timeout := e.settings.timeout
	if e.listener.certs != nil {
		s = e.listener.certs.current(e.peer.Since)
		timeout = s.timeout
	}
	if e.settings.proxy.Header {
		e.deadline(e.peer.Since.Add(timeout))
		if err := e.readProxyHeader(e.settings.proxy); errors.Is(err, os.ErrDeadlineExceeded) {
			return fmt.Errorf("%w; proxy_protocol = on requires a PROXY header within %s", err, timeout)
		} else if err != nil {
			return err
		}
	}
	if s != nil {
		if err := e.handshakeTLS(s); err != nil {
			return err
		}
	}
	if e.settings.ws != nil {
		return e.upgrade(e.settings.ws, e.settings.timeout)
	}
	return nil
}

// cancel ends the handshake. Admitted as the reason means that the listener closes. Called once.
func (e *handshake) cancel(why Refusal) {
	e.stop()
	e.mu.Lock()
	defer e.mu.Unlock()
	e.ended, e.why = true, why
	_ = e.base.SetDeadline(time.Unix(1, 0))
}

// cancelReason returns the argument of cancel, or Admitted if it was not called.
func (e *handshake) cancelReason() Refusal {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.why
}

// deadline sets the time limit of the next step. It returns false if the handshake was cancelled.
func (e *handshake) deadline(t time.Time) bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	if !e.ended {
		_ = e.base.SetDeadline(t)
	}
	return !e.ended
}

// setRemote replaces the connection's address by the one that a proxy names, and counts it there.
func (e *handshake) setRemote(to netip.AddrPort) Refusal {
	e.limit = e.listener.spec.Limits.move(e.listener.spec.Mountpoint, e.base.ip, to.Addr())
	if e.limit == Admitted {
		e.base.ip = to.Addr()
	}
	e.peer.Remote = to
	e.base.GuardEntry().SetSource(net.TCPAddrFromAddrPort(to))
	e.listener.mu.Lock()
	defer e.listener.mu.Unlock()
	if e.listener.pending.remove(e) {
		e.listener.pending.add(e, to.Addr())
	}
	return e.limit
}

// Apply changes MaxConnections, MaxRate, TLS, WebSocket, Proxy and Timeout of a running listener. The new values apply
// to new connections. If TLS files are invalid, Apply returns an error and the old ones stay active, while
// all other changes take effect.
func (l *Listener) Apply(s Spec) error {
	l.SetMaxConnections(s.MaxConnections)
	l.live.Store(newSettings(s))
	if l.certs == nil || s.TLS == nil {
		return nil
	}
	if err := l.certs.configure(*s.TLS, s.Identity, s.Refresh); err != nil {
		return listenerError(l.spec.Name, err)
	}
	return nil
}
