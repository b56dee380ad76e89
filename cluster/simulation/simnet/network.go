package simnet

import (
	"context"
	"math/rand/v2"
	"net"
	"net/netip"
	"slices"
	"sync"
	"syscall"
	"time"
)

// Network connects hosts. Safe for concurrent use; its lock guards all its hosts, listeners and connections.
type Network struct {
	// Window is the number of unread bytes at which a writer waits. It may be changed before the first connection.
	Window int

	latency time.Duration

	mu        sync.Mutex
	rand      *rand.Rand
	listeners map[netip.AddrPort]*listener
	conns     []*Conn // that are not closed
	cuts      map[Route]int
	delays    map[Route]time.Duration
	lastPort  uint16
}

// Route is one direction between two addresses. The zero address stands for all others.
type Route struct {
	From, To netip.Addr
	Class    Class // 0 = all connections; any other needs both addresses
}

// Class sets some connections apart from the others between the same addresses.
type Class int

// DefaultClass is that of a connection that was dialled without WithClass.
const DefaultClass Class = 1

type classKey struct{}

// WithClass returns a context with which Host.Dial opens connections of a class.
func WithClass(ctx context.Context, c Class) context.Context {
	return context.WithValue(ctx, classKey{}, c)
}

// patterns returns the routes that include r.
func (r Route) patterns() []Route {
	if r.From == r.To {
		return nil
	}
	return []Route{r, {From: r.From, To: r.To}, {From: r.From}, {To: r.To}}
}

// New returns a network in which each write takes up to latency.
func New(seed uint64, latency time.Duration) *Network {
	return &Network{Window: 64 << 10, latency: latency, rand: rand.New(rand.NewPCG(seed, 0)), listeners: map[netip.AddrPort]*listener{},
		cuts: map[Route]int{}, delays: map[Route]time.Duration{}}
}

func (n *Network) isCut(r Route) bool {
	return slices.ContainsFunc(r.patterns(), func(p Route) bool { return n.cuts[p] > 0 })
}

// Connected reports whether neither direction between two addresses is cut.
func (n *Network) Connected(a, b netip.Addr) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return !n.isCut(Route{a, b, 0}) && !n.isCut(Route{b, a, 0})
}

// arrival returns when data arrives that is sent now, or the zero time if the route is cut.
func (n *Network) arrival(r Route) time.Time {
	if n.isCut(r) {
		return time.Time{}
	}
	most := n.latency
	for _, p := range r.patterns() {
		most += n.delays[p]
	}
	return time.Now().Add(time.Duration(n.rand.Int64N(int64(most) + 1)))
}

// Cut holds back all data on some routes until heal is called. Cuts may overlap.
func (n *Network) Cut(routes ...Route) (heal func()) {
	n.count(routes, 1)
	return func() { n.count(routes, -1) }
}

func (n *Network) count(routes []Route, change int) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, r := range routes {
		n.cuts[r] += change
	}
	now := time.Now()
	for _, c := range n.conns {
		for i := range c.input {
			if s, r := &c.input[i], c.peer.route(); s.at.IsZero() || s.at.After(now) && n.isCut(r) {
				s.at = n.arrival(r)
				c.wake()
			}
		}
	}
}

// Slow adds up to d to the latency of a route until restore is called.
func (n *Network) Slow(r Route, d time.Duration) (restore func()) {
	add := func(d time.Duration) {
		n.mu.Lock()
		defer n.mu.Unlock()
		n.delays[r] += d
	}
	add(d)
	return func() { add(-d) }
}

// Reset resets the connections that use a route, and discards their unread data. The resets are sent like data.
func (n *Network) Reset(r Route) { n.reset(r, n.arrival) }

// Sever is Reset, but both ends notice it at once, also across a cut.
func (n *Network) Sever(r Route) { n.reset(r, func(Route) time.Time { return time.Now() }) }

func (n *Network) reset(r Route, arrival func(Route) time.Time) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, c := range n.conns {
		if slices.Contains(c.route().patterns(), r) || slices.Contains(c.peer.route().patterns(), r) {
			c.input, c.buffered = []segment{{at: arrival(c.peer.route()), end: syscall.ECONNRESET}}, 0
			c.wake()
		}
	}
}

// Host has the sockets of one process.
type Host struct {
	net     *Network
	address netip.Addr
	closed  bool
}

// Host returns a new process on the machine with an address.
func (n *Network) Host(address netip.Addr) *Host { return &Host{net: n, address: address} }

// Close closes all sockets, as the end of a process does. Later ones are closed from the start.
func (h *Host) Close() {
	n := h.net
	n.mu.Lock()
	defer n.mu.Unlock()
	h.closed = true
	for _, l := range n.listeners {
		if l.host == h {
			l.closeLocked()
		}
	}
	for _, c := range slices.Clone(n.conns) {
		if c.host == h {
			c.closeLocked()
		}
	}
}

// Listen opens a port.
func (h *Host) Listen(port uint16) (net.Listener, error) {
	n := h.net
	n.mu.Lock()
	defer n.mu.Unlock()
	l := &listener{host: h, address: netip.AddrPortFrom(h.address, port), backlog: make(chan *Conn, 1024)}
	switch {
	case h.closed:
		close(l.backlog)
	case n.listeners[l.address] != nil:
		return nil, syscall.EADDRINUSE
	default:
		n.listeners[l.address] = l
	}
	return l, nil
}

// synInterval is the time between two attempts to reach an address.
const synInterval = time.Second

// Dial opens a connection. It waits while either direction is cut, and fails with ECONNREFUSED if the port is closed.
func (h *Host) Dial(ctx context.Context, to netip.AddrPort) (net.Conn, error) {
	class, _ := ctx.Value(classKey{}).(Class)
	for wait := h.net.latency; ; wait = synInterval {
		select {
		case <-time.After(wait):
		case <-ctx.Done():
			return nil, ctx.Err()
		}
		if c, err := h.connect(to, max(class, DefaultClass)); c != nil || err != nil {
			return c, err
		}
	}
}

// connect returns neither a connection nor an error if there is no answer.
func (h *Host) connect(to netip.AddrPort, class Class) (net.Conn, error) {
	n := h.net
	n.mu.Lock()
	defer n.mu.Unlock()
	l := n.listeners[to]
	switch {
	case h.closed:
		return nil, net.ErrClosed
	case n.isCut(Route{h.address, to.Addr(), class}), n.isCut(Route{to.Addr(), h.address, class}), l != nil && len(l.backlog) == cap(l.backlog):
		return nil, nil
	case l == nil:
		return nil, syscall.ECONNREFUSED
	}
	n.lastPort++
	near, far := newConn(h, netip.AddrPortFrom(h.address, n.lastPort|1<<15)), newConn(l.host, to)
	near.peer, far.peer, near.class, far.class = far, near, class, class
	n.conns = append(n.conns, near, far)
	l.backlog <- far
	return near, nil
}

type listener struct {
	host    *Host
	address netip.AddrPort
	backlog chan *Conn // closed with the listener
}

// Accept implements net.Listener.
func (l *listener) Accept() (net.Conn, error) {
	if c, open := <-l.backlog; open {
		return c, nil
	}
	return nil, net.ErrClosed
}

// Close implements net.Listener.
func (l *listener) Close() error {
	l.host.net.mu.Lock()
	defer l.host.net.mu.Unlock()
	l.closeLocked()
	return nil
}

func (l *listener) closeLocked() {
	if n := l.host.net; n.listeners[l.address] == l {
		delete(n.listeners, l.address)
		close(l.backlog)
		for c := range l.backlog {
			c.closeLocked()
		}
	}
}

// Addr implements net.Listener.
func (l *listener) Addr() net.Addr { return net.TCPAddrFromAddrPort(l.address) }
