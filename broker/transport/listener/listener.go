package listener

import (
	"crypto/x509"
	"errors"
	"fmt"
	"maps"
	"net"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/lunemq/lunemq/broker/limits/portguard"
	"github.com/lunemq/lunemq/broker/limits/timeslice"
	"github.com/lunemq/lunemq/broker/retry"
	"github.com/lunemq/lunemq/conf/value"
)

// Spec has the options of a listener. Open keeps a copy.
type Spec struct {
	Name    string        // "tcp.default"
	Type    string        // "mqtt"
	Address value.Address // port 0 lets the system choose
	// MaxConnections limits open connections; 0 is unlimited. Further ones wait in
	// the system's queue. Connections that linger do not count.
	MaxConnections int
	// MaxRate limits new connections per second; 0 is unlimited. Further ones wait in the system's queue.
	MaxRate int
	// MaxDescriptor is the lowest file descriptor number that is refused; 0 is unlimited. The system assigns
	// the lowest free number, so all below are in use then. After a refusal the listener pauses briefly.
	MaxDescriptor int
	// Guard, if set, makes room for new connections by closing old ones that the server has not
	// protected, see portguard.Of. No connection waits for MaxConnections then. Not with AcceptRaw.
	Guard *portguard.Limits
	// OfTenant reports whether the listener belongs to a tenant. Its connections that are not logged in then get less of the limits that
	// all listeners share, because the tenant's own limit does not count them. It must not block, and may be nil.
	OfTenant  func() bool
	Buffers   Buffers
	TLS       *TLS       // nil = off
	Identity  bool       // the client's certificate sets Peer.Identity
	WebSocket *WebSocket // nil = off
	Proxy     Proxy
	// Timeout limits the PROXY header and the WebSocket handshake.
	Timeout time.Duration

	// Limits and Gate may be shared with other listeners; nil = off.
	Limits *Limits
	Gate   *Gate
	Memory Memory // nil = unlimited
	// Mountpoint selects the count of Limits for each address. Unless it is "", its listeners have one lane of Gate together.
	Mountpoint string
	// Refresh is the interval for checking the TLS files; 0 = never.
	Refresh time.Duration
	// Keeper holds the listening socket beyond this process; nil = off.
	Keeper Keeper

	// Hosts returns the names of this machine. Web pages from them may connect to
	// WebSocket. It may be nil.
	Hosts func() []string
	// AcceptRaw is called instead of accept for connections without handshakes, if
	// the system allows it (Linux). It may be nil.
	AcceptRaw func(s *Socket, p Peer)
	Events    Events
}

// Events are callbacks for a listener's errors and changes. Each may be nil, and may be called from
// several goroutines.
type Events struct {
	// Refused is called for each connection that a limit refused.
	Refused func(peer netip.AddrPort, why Refusal)
	// Dropped is called for each connection that ended during its handshakes. A
	// timeout is os.ErrDeadlineExceeded. See also ErrHealthCheck.
	Dropped func(peer netip.AddrPort, err error)
	// Throttled is called each time the listener pauses for MaxRate.
	Throttled func()
	// Failed is called when the system cannot accept connections, at most about
	// once a second.
	Failed func(err error)
	// Reloaded is called after the TLS files have changed. err is nil if the new files are active. Otherwise
	// the old ones stay active.
	Reloaded func(err error)
	// Revoked is called after a change of the TLS files, just before the connections
	// that they no longer accept are shut down.
	Revoked func([]Revocation)
}

// Keeper passes listening sockets from one process to the next. Safe for concurrent use. Its
// methods do not wait for clients.
type Keeper interface {
	// Take returns the socket that the previous process left for an address, or nil.
	Take(a value.Address) net.Listener
	// Keep stores the socket of a listener.
	Keep(name string, l net.Listener)
	// Forget is called before that socket is closed.
	Forget(name string)
}

// Peer is what is known about the other end of a connection. Immutable.
type Peer struct {
	Remote, Local netip.AddrPort // zero for Unix sockets
	// Since is the time from which the client could send: after accept, or after
	// its TLS handshake.
	Since time.Time
	// Cert is the client's verified certificate, or nil.
	Cert *x509.Certificate
	// Identity is the user name from the client's certificate or a trusted proxy,
	// or "".
	Identity string
	// ClientID is the client identifier from the certificate, or "".
	ClientID string
	// Unbound is the option that has given Identity, if the listener does not set it itself; otherwise "".
	Unbound string
	// HandshakeBytes is about the memory that the connection keeps of its TLS handshake, beyond that of an ordinary one without certificates.
	HandshakeBytes int
}

// State is the state of a listener.
type State uint8

// The states.
const (
	Running State = iota
	Paused        // not bound; its connections stay open
	Closed
)

// String returns the state in lower case.
func (s State) String() string { return [...]string{"running", "paused", "closed"}[s] }

// Listener accepts connections at one address. Safe for concurrent use.
type Listener struct {
	spec   Spec
	accept func(c net.Conn, p Peer)
	listen func(a value.Address) (net.Listener, error)
	certs  *certLoader      // nil without TLS
	guard  *portguard.Guard // nil without Spec.Guard
	live   atomic.Pointer[settings]
	turns  timeslice.Group // of large handshakes, and see framing

	handshakes sync.WaitGroup // one per member of pending
	control    sync.Mutex     // held during Pause, Resume and Close; taken before mu

	mu        sync.Mutex // guards what follows
	changed   *sync.Cond // a connection ended, or max or state changed
	bound     value.Address
	addr      net.Addr
	socket    net.Listener // nil unless Running
	state     State
	max       int
	active    int // open connections, without lingering ones
	lingering int // lingering connections
	total     uint64
	pending   pendingHandshakes
	stop      chan struct{} // closed to end the acceptor
	done      chan struct{} // closed when the acceptor has ended
}

// Open listens and calls accept with each admitted connection after its handshakes, from any
// goroutine. accept must not block, nor call Pause, Resume or Close. The connection counts until
// Close or Linger.
//
// If the connection is a plain socket, it has the methods SyscallConn and CloseWrite. Otherwise it
// has no SyscallConn.
func Open(s Spec, accept func(c net.Conn, p Peer)) (*Listener, error) {
	return open(s, accept, s.listen)
}

func open(s Spec, accept func(net.Conn, Peer), listen func(value.Address) (net.Listener, error)) (*Listener, error) {
	if s.Mountpoint == "" {
		s.Gate = s.Gate.lane()
	} else {
		s.Gate = s.Gate.laneOf(s.Mountpoint)
	}
	l := &Listener{spec: s, accept: accept, listen: listen, bound: s.Address, max: s.MaxConnections, state: Paused}
	l.changed = sync.NewCond(&l.mu)
	l.live.Store(newSettings(s))
	if s.Guard != nil {
		l.guard = portguard.New(*s.Guard, func(peer net.Addr) { l.refuse(addrPort(peer), TooManyIdle) })
		l.guard.SetTotal(s.MaxConnections)
	}
	if s.TLS != nil {
		var err error
		if l.certs, err = newCertLoader(*s.TLS, s.Identity, s.Refresh, s.Events); err != nil {
			return nil, listenerError(s.Name, err)
		}
	}
	if err := l.Resume(); err != nil {
		return nil, err
	}
	s.Limits.addListeners(s.Mountpoint, 1)
	return l, nil
}

// Name returns the listener's name, such as "tcp.default".
func (l *Listener) Name() string { return l.spec.Name }

// Type returns the protocol, such as "mqtt".
func (l *Listener) Type() string { return l.spec.Type }

// Certificate returns the certificate in use, or nil without TLS.
func (l *Listener) Certificate() *x509.Certificate {
	if l.certs == nil {
		return nil
	}
	return l.certs.state.Load().leaf
}

// Addr returns the address in use, with the port that the system chose.
func (l *Listener) Addr() net.Addr {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.addr
}

// State returns the current state.
func (l *Listener) State() State {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.state
}

// Active returns the number of open connections. Those that have ended and wait for the peer to
// close do not count.
func (l *Listener) Active() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.active
}

// Total returns the number of connections admitted since Open.
func (l *Listener) Total() uint64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.total
}

// MaxConnections returns the current limit; 0 is unlimited.
func (l *Listener) MaxConnections() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.max
}

// Free returns how many more connections can be opened, and the limit that applies. A nil Listener
// has no limit.
func (l *Listener) Free() (n int, limit string) {
	if l == nil {
		return unlimited, ""
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.freeLocked(false)
}

// FreeForLogins is Free for connections that are not logged in. See Spec.OfTenant.
func (l *Listener) FreeForLogins() (n int, limit string) {
	if l == nil {
		return unlimited, ""
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.freeLocked(true)
}

// tenantLoginDivisor turns the nine tenths of package quota into a third, which the listeners of a tenant divide.
const tenantLoginDivisor = 18

// freeLocked is Free or FreeForLogins for callers that hold mu.
func (l *Listener) freeLocked(forLogins bool) (n int, limit string) {
	n, limit = l.spec.Limits.free(l.spec.MaxDescriptor)
	if forLogins && l.spec.OfTenant != nil && l.spec.OfTenant() {
		n /= tenantLoginDivisor * l.spec.Limits.listenersOf(l.spec.Mountpoint)
	}
	if l.max > 0 && l.max-l.active < n {
		n, limit = l.max-l.active, "listener."+l.spec.Name+".max_connections"
	}
	return max(0, n), limit
}

// SetMaxConnections changes the limit. 0 is unlimited. Open connections stay. If the old limit was
// not reached, the next connection may still be accepted beyond the new one.
func (l *Listener) SetMaxConnections(n int) {
	if l.guard != nil {
		l.guard.SetTotal(n)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.max = n
	l.changed.Broadcast()
}

// Pause stops listening, so that the system refuses new connections. Open connections and pending handshakes
// continue. A paused or closed listener stays as it is.
func (l *Listener) Pause() {
	l.control.Lock()
	defer l.control.Unlock()
	l.stopListening(Paused)
}

// Close stops listening permanently and closes connections with pending handshakes. Open connections stay. No
// call of accept is running when it returns.
func (l *Listener) Close() {
	l.control.Lock()
	defer l.control.Unlock()
	if l.State() != Closed {
		l.spec.Limits.addListeners(l.spec.Mountpoint, -1)
	}
	l.stopListening(Closed)
	l.mu.Lock()
	entries := slices.Collect(maps.Keys(l.pending.network))
	l.mu.Unlock()
	for _, e := range entries {
		e.cancel(Admitted)
	}
	l.handshakes.Wait()
}

func (l *Listener) stopListening(to State) {
	l.mu.Lock()
	from := l.state
	if from == Closed || from == to {
		l.mu.Unlock()
		return
	}
	l.state = to
	socket, stop, done := l.socket, l.stop, l.done
	l.socket = nil
	l.changed.Broadcast()
	l.mu.Unlock()
	if from == Running {
		if l.spec.Keeper != nil {
			l.spec.Keeper.Forget(l.spec.Name)
		}
		close(stop)
		_ = socket.Close()
		<-done
	}
}

// notOpened describes why a listener cannot open its address, and what to do if another program has it.
func (l *Listener) notOpened(err error) error {
	if errors.Is(err, syscall.EADDRINUSE) {
		return fmt.Errorf("listener: %s: %w; stop the program that listens there, or set listener.%s to another address",
			l.spec.Name, err, l.spec.Name)
	}
	return fmt.Errorf("listener: %s: %w", l.spec.Name, err)
}

// Resume listens again at the same port. A running listener stays as it is. It fails if the
// listener is closed or the address is not available.
func (l *Listener) Resume() error {
	l.control.Lock()
	defer l.control.Unlock()
	l.mu.Lock()
	defer l.mu.Unlock()
	switch l.state {
	case Running:
		return nil
	case Closed:
		return fmt.Errorf("listener: %s is closed", l.spec.Name)
	}
	socket, err := l.listen(l.bound)
	if err != nil {
		return l.notOpened(err)
	}
	if l.spec.AcceptRaw != nil {
		socket = listenRaw(socket)
	}
	l.addr = socket.Addr()
	if a, ok := l.addr.(*net.TCPAddr); ok {
		l.bound.Port = a.Port
	}
	l.socket, l.state = socket, Running
	l.stop, l.done = make(chan struct{}), make(chan struct{})
	go l.acceptAll(socket, l.stop, l.done)
	return nil
}

// acceptAll is the acceptor goroutine.
func (l *Listener) acceptAll(socket net.Listener, stop <-chan struct{}, done chan<- struct{}) {
	defer close(done)
	var backoff retry.Backoff
	var pace pacer
	for l.waitForRate(&pace, stop) && l.waitForRoom(socket) {
		err := l.acceptOne(socket)
		if err == nil {
			backoff.Reset()
			pace.accepted(l.live.Load().maxRate)
			continue
		}
		select {
		case <-stop: // the error is that the socket was closed
			return
		default:
		}
		if l.spec.Events.Failed != nil && err != error(NoDescriptors) {
			l.spec.Events.Failed(fmt.Errorf("listener: %s: %w", l.spec.Name, err))
		}
		timer := time.NewTimer(backoff.Next(minPause, maxPause))
		select {
		case <-timer.C:
		case <-stop:
			timer.Stop()
			return
		}
	}
}

// The acceptor pauses after an error, which usually means that file descriptors or memory are
// short. The pause doubles from minPause to maxPause.
const (
	minPause = 5 * time.Millisecond
	maxPause = time.Second
)

// waitForRoom waits until one more connection is allowed. It returns false if socket is no longer
// in use.
func (l *Listener) waitForRoom(socket net.Listener) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	for l.socket == socket && l.guard == nil && l.max > 0 && l.active >= l.max {
		l.changed.Wait()
	}
	return l.socket == socket
}

// connectionEnded is called once for each admitted connection.
func (l *Listener) connectionEnded(ip netip.Addr) {
	l.spec.Limits.remove(l.spec.Mountpoint, ip)
	l.mu.Lock()
	l.active--
	l.changed.Broadcast()
	l.mu.Unlock()
}

// addrPort returns the address and port of a, with IPv4 in its short form. It returns zero for
// other kinds of addresses.
func addrPort(a net.Addr) netip.AddrPort {
	t, ok := a.(*net.TCPAddr)
	if !ok {
		return netip.AddrPort{}
	}
	ap := t.AddrPort()
	return netip.AddrPortFrom(ap.Addr().Unmap(), ap.Port())
}
