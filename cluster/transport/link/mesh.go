package link

import (
	"cmp"
	"context"
	"errors"
	"io"
	"log/slog"
	"maps"
	"net"
	"slices"
	"sync"
	"syscall"
	"time"

	"github.com/lunemq/lunemq/broker/limits/portguard"
	"github.com/lunemq/lunemq/broker/tasks"
	"github.com/lunemq/lunemq/cluster/membership"
)

// Peer is a node to keep a link with.
type Peer struct {
	Node        membership.Node
	Name        string
	Address     string // HOST:PORT; empty = not known yet
	Incarnation uint32 // earlier incarnations are refused
}

// Handler is notified of links. Up and Down of a peer's links alternate.
type Handler interface {
	// Up returns the user of a link whose handshake is done.
	Up(l *Link) User
	// Down reports that a link has ended and its User will not be called again.
	Down(l *Link, err error)
}

// Config configures a Mesh.
type Config struct {
	Local   *Local // Judge is called after the checks of the Mesh
	Handler Handler
	Dial    func(ctx context.Context, address string) (net.Conn, error) // nil = TCP
	Log     *slog.Logger
	// LookUp returns the addresses of a host, which Dial then tries one by one; nil = Dial gets the name.
	LookUp func(ctx context.Context, host string) (addresses []string, err error)
	// Port has the other meshes of the process; nil = there are none.
	Port *Port
	// Machine is set for the links between machines.
	Machine bool
}

// State describes a peer's link.
type State struct {
	Peer
	Up      bool
	Since   time.Time // when it came up, or went down; zero = it was never up
	Version uint16
	Build   string
	Err     error // why there is no link
	Count   *Counters
}

// Mesh keeps a link with each peer. Safe for concurrent use.
type Mesh struct {
	config Config
	judge  func(*Hello) error
	ctx    context.Context
	cancel context.CancelFunc
	work   tasks.Group

	mu     sync.Mutex
	peers  map[membership.Node]*peer
	routed bool // the port has been told to route connections here
}

// peer is the state of one peer.
type peer struct {
	mesh   *Mesh
	count  Counters
	kick   chan struct{} // room for one: look whether to dial
	ctx    context.Context
	cancel context.CancelFunc

	install sync.Mutex // held while a link takes another's place
	mu      sync.Mutex // guards what follows
	at      Peer
	link    *Link
	gone    chan struct{} // closed when link has ended
	since   time.Time
	err     error
	failed  bool // a link was brief
}

// New makes a mesh without peers.
func New(c Config) (*Mesh, error) {
	if c.Dial == nil {
		d := &net.Dialer{}
		c.Dial = func(ctx context.Context, address string) (net.Conn, error) { return d.DialContext(ctx, "tcp", address) }
	}
	m := &Mesh{config: c, judge: c.Local.Judge, peers: map[membership.Node]*peer{}}
	local := *c.Local
	local.Judge = m.admit
	m.config.Local = &local
	if err := local.Prepare(); err != nil {
		return nil, err
	}
	m.ctx, m.cancel = context.WithCancel(context.Background())
	if c.Port != nil {
		local.mesh, local.route = m, m.route
	}
	return m, nil
}

// target returns the Target that reaches this mesh.
func (m *Mesh) target() Target { return Target{m.config.Local.Hello().Node, m.config.Machine} }

// route implements Local.route. A dialler without a Target reaches the node of this process.
func (m *Mesh) route(to Target) *Local {
	if to == (Target{}) {
		to.Node = m.config.Local.Hello().Node
	}
	if found := m.config.Port.find(to); found != nil {
		return found.config.Local
	}
	return nil
}

// admit checks that an authenticated node is a peer in its present incarnation.
func (m *Mesh) admit(h *Hello) error {
	p := m.peer(h.Node)
	switch {
	case p == nil:
		return UnknownNode
	case h.Incarnation < p.where().Incarnation:
		return OldIncarnation
	case m.ctx.Err() != nil:
		return Stopping
	case m.judge != nil:
		return m.judge(h)
	}
	return nil
}

func (m *Mesh) peer(n membership.Node) *peer {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.peers[n]
}

// Peers sets the nodes to keep a link with, and ends the links to other nodes.
func (m *Mesh) Peers(list []Peer) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.ctx.Err() != nil {
		return
	}
	if m.config.Port != nil && !m.routed { // only once, or an incarnation that is slow to stop would displace the next one
		m.routed = true
		m.config.Port.add(m)
	}
	keep := map[membership.Node]bool{}
	for _, x := range list {
		keep[x.Node] = true
		p := m.peers[x.Node]
		if p == nil {
			p = &peer{mesh: m, kick: make(chan struct{}, 1)}
			p.ctx, p.cancel = context.WithCancel(m.ctx)
			m.peers[x.Node] = p
			p.update(x)
			m.work.Go(p.keep)
			continue
		}
		p.update(x)
	}
	for n, p := range m.peers {
		if !keep[n] {
			delete(m.peers, n)
			p.cancel()
			p.end(UnknownNode)
		}
	}
}

// Guard returns ln with a limit on the connections whose handshake is not complete. Nodes need only
// milliseconds for theirs, and silent connections must not lock them out.
func Guard(ln net.Listener, log *slog.Logger) net.Listener {
	limits := portguard.DefaultLimits()
	limits.Evictable = min(limits.Evictable, maxShakes)
	limits.Protected = max(limits.Protected, minLinks)
	return portguard.New(limits, func(peer net.Addr) {
		log.Warn("cluster: too many concurrent link handshakes; closing the oldest", "peer", peer.String())
	}).Listener(ln)
}

const (
	maxShakes = 64  // handshakes of accepted connections at a time
	minLinks  = 256 // accepted links that even a low limit of open files allows
)

// Accept serves a connection that was accepted, normally from a listener of Guard. It returns at once.
func (m *Mesh) Accept(nc net.Conn) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.ctx.Err() != nil {
		_ = nc.Close()
		return
	}
	from := nc.RemoteAddr().String()
	m.work.Go(func() {
		s, err := m.config.Local.accepted(m.ctx, nc)
		entry := portguard.Of(nc)
		switch {
		case err == nil && entry.Protect():
			err = s.reached(m).enter(s, false)
			s.leave()
		case err == nil:
			_ = s.Close()
			s.leave()
			err = errors.New("link: too many links for the open file limit; raise LimitNOFILE")
		}
		if entry.Evicted() {
			return // the guard has reported it
		}
		if err != nil && m.ctx.Err() == nil && !harmless(err) {
			m.config.Log.Warn("cluster: a link was not accepted", "peer", from, "err", err)
		}
	})
}

// harmless reports whether a failed handshake needs no warning: both nodes have dialled at once, or
// the dialler has hung up. Such a dialler is a port check, or a node that has timed out and logs that
// itself.
func harmless(err error) bool {
	for _, x := range []error{Replaced, io.EOF, syscall.ECONNRESET, syscall.EPIPE} {
		if errors.Is(err, x) {
			return true
		}
	}
	return false
}

// enter passes a connection to its peer after the handshake.
func (m *Mesh) enter(s *established, dialled bool) error {
	p := m.peer(s.peer.Node)
	if p == nil {
		_ = s.Close()
		return UnknownNode
	}
	return p.take(s, dialled)
}

// State returns the state of one peer, the zero value if there is no such peer.
func (m *Mesh) State(n membership.Node) State {
	m.mu.Lock()
	p := m.peers[n]
	m.mu.Unlock()
	if p == nil {
		return State{}
	}
	return p.state()
}

// States returns the states of all peers, sorted by name.
func (m *Mesh) States() []State {
	m.mu.Lock()
	peers := slices.Collect(maps.Values(m.peers))
	m.mu.Unlock()
	out := make([]State, len(peers))
	for i, p := range peers {
		out[i] = p.state()
	}
	slices.SortFunc(out, func(a, b State) int {
		return cmp.Or(cmp.Compare(a.Name, b.Name), cmp.Compare(a.Node, b.Node))
	})
	return out
}

// reached returns the mesh that the dialler has reached through m.
func (s *established) reached(m *Mesh) *Mesh {
	if s.local.mesh != nil {
		return s.local.mesh
	}
	return m
}

// leave ends the work that Port.find has counted for an accepted connection.
func (s *established) leave() {
	if s.local.mesh != nil {
		s.local.mesh.work.Done()
	}
}

// Close ends all links with the reason Stopping, and waits for the mesh's goroutines.
func (m *Mesh) Close() {
	if m.config.Port != nil {
		m.config.Port.remove(m)
	}
	m.mu.Lock()
	peers := slices.Collect(maps.Values(m.peers))
	m.cancel()
	m.mu.Unlock()
	for _, p := range peers {
		p.end(Stopping)
	}
	m.work.Wait()
}
