package link

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"math/rand/v2"
	"net"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lunemq/lunemq/broker/brokertest/longtest"
	"github.com/lunemq/lunemq/cluster/membership"
)

// world is a network of nodes in memory.
type world struct {
	t     *testing.T
	mu    sync.Mutex
	nodes map[string]*member // by address
	cut   map[[2]string]bool
	lost  bool // packets are, all of them
	conns []net.Conn
}

// member is a node with its mesh.
type member struct {
	*world
	id      membership.Node
	run     uint32
	address string
	mesh    *Mesh

	ups   map[*Link]bool
	order []string
	ends  int // so many links are ended as soon as they are up
}

func newWorld(t *testing.T, n int) *world {
	w := &world{t: t, nodes: map[string]*member{}, cut: map[[2]string]bool{}}
	for i := range n {
		w.start(membership.Node(i+1), 1)
	}
	w.meet()
	return w
}

func address(n membership.Node) string { return fmt.Sprintf("node%d:1", n) }

func (w *world) start(n membership.Node, run uint32) *member {
	m := &member{world: w, id: n, run: run, address: address(n), ups: map[*Link]bool{}}
	var err error
	m.mesh, err = New(Config{
		Local: &Local{Trust: &Trust{Secret: "s", Plain: true}, Hello: func() Hello {
			return Hello{Cluster: "c", Node: n, Name: m.address, Incarnation: run, Clock: time.Now()}
		}},
		Handler: m, Dial: m.dial, Log: slog.New(slog.NewTextHandler(io.Discard, nil)),
	})
	if err != nil {
		w.t.Fatal(err)
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.nodes[m.address] = m
	return m
}

// meet tells all nodes of all others.
func (w *world) meet() {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, m := range w.nodes {
		var list []Peer
		for _, o := range w.nodes {
			if o != m {
				list = append(list, Peer{Node: o.id, Name: o.address, Address: o.address, Incarnation: o.run})
			}
		}
		m.mesh.Peers(list)
	}
}

func (m *member) dial(ctx context.Context, address string) (net.Conn, error) {
	m.world.mu.Lock()
	defer m.world.mu.Unlock()
	if m.lost || address == "nowhere:1" {
		m.world.mu.Unlock()
		<-ctx.Done()
		m.world.mu.Lock()
		return nil, ctx.Err()
	}
	to := m.nodes[address]
	if to == nil || m.cut[[2]string{m.address, address}] {
		return nil, errors.New("connection refused")
	}
	x, y := net.Pipe()
	m.conns = append(m.conns, x, y)
	to.mesh.Accept(y)
	return x, nil
}

// Up implements Handler.
func (m *member) Up(l *Link) User {
	m.world.mu.Lock()
	defer m.world.mu.Unlock()
	for other := range m.ups {
		if other.Peer.Node == l.Peer.Node {
			m.t.Errorf("%s has two links with %d", m.address, l.Peer.Node)
		}
	}
	m.ups[l] = true
	m.order = append(m.order, fmt.Sprintf("up %d.%d", l.Peer.Node, l.Peer.Incarnation))
	if m.ends > 0 {
		m.ends--
		l.End(errFrame)
	}
	return &talker{}
}

// Down implements Handler.
func (m *member) Down(l *Link, err error) {
	m.world.mu.Lock()
	defer m.world.mu.Unlock()
	if !m.ups[l] || err == nil {
		m.t.Errorf("%s: down without up, or without a reason (%v)", m.address, err)
	}
	delete(m.ups, l)
	m.order = append(m.order, fmt.Sprintf("down %d.%d", l.Peer.Node, l.Peer.Incarnation))
}

// whole fails unless each node has one link with each other one, and both ends are
// of the same connection.
func (w *world) whole(when string) {
	w.t.Helper()
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, m := range w.nodes {
		if len(m.ups) != len(w.nodes)-1 {
			w.t.Errorf("%s: %s has %d links: %v", when, m.address, len(m.ups), m.order)
		}
		for l := range m.ups {
			o := w.nodes[address(l.Peer.Node)]
			same := 0
			for k := range o.ups {
				if k.Peer.Node == m.id && k.Dialled != l.Dialled {
					same++
				}
			}
			if same != 1 {
				w.t.Errorf("%s: the ends of %s and %s are not of one link", when, m.address, o.address)
			}
		}
	}
}

func (w *world) close() {
	w.mu.Lock()
	nodes := make([]*member, 0, len(w.nodes))
	for _, m := range w.nodes {
		nodes = append(nodes, m)
	}
	w.mu.Unlock()
	for _, m := range nodes {
		m.mesh.Close()
	}
}

func TestMesh_Meets(t *testing.T) {
	for seed := range 20 {
		synctest.Test(t, func(t *testing.T) {
			w := newWorld(t, 2+seed%5)
			defer w.close()
			pass(20 * time.Second)
			w.whole(fmt.Sprint("seed ", seed))
		})
	}
}

// All that can happen to connections and nodes ends in one link per pair.
func TestMesh_Heals(t *testing.T) {
	for seed := range uint64(longtest.Pick(3, 30)) {
		synctest.Test(t, func(t *testing.T) {
			r := rand.New(rand.NewPCG(seed, 2))
			w := newWorld(t, 3+int(seed%3))
			defer w.close()
			for range 30 {
				pass(time.Duration(r.IntN(3000)) * time.Millisecond)
				w.disturb(r)
			}
			w.mu.Lock()
			clear(w.cut)
			w.mu.Unlock()
			pass(30 * time.Second)
			w.whole(fmt.Sprint("seed ", seed))
		})
	}
}

// However long packets were lost, there are links soon after that has ended.
func TestMesh_Partition(t *testing.T) {
	for seed := range 20 {
		synctest.Test(t, func(t *testing.T) {
			w := newWorld(t, 3)
			defer w.close()
			pass(10 * time.Second)
			lose := func(is bool) {
				w.mu.Lock()
				defer w.mu.Unlock()
				for _, c := range w.conns {
					_ = c.Close()
				}
				w.lost, w.conns = is, nil
			}
			lose(true)
			pass(time.Minute + time.Duration(seed)*100*time.Millisecond)
			lose(false)
			pass(1400 * time.Millisecond)
			w.whole(fmt.Sprint("seed ", seed))
		})
	}
}

// TestMesh_Names: there is a link though the name server is slow, and the first address of a node's
// host leads nowhere.
func TestMesh_Names(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := &world{t: t, nodes: map[string]*member{}, cut: map[[2]string]bool{}}
		defer w.close()
		for n := membership.Node(1); n <= 2; n++ {
			m := w.start(n, 1).mesh
			m.config.LookUp = func(_ context.Context, host string) ([]string, error) {
				<-time.After(2 * time.Second)
				return []string{"nowhere", host}, nil
			}
		}
		w.meet()
		pass(5 * time.Second)
		w.whole("in the end")
	})
}

// disturb lets something bad happen.
func (w *world) disturb(r *rand.Rand) {
	w.mu.Lock()
	addresses := make([]string, 0, len(w.nodes))
	for a := range w.nodes {
		addresses = append(addresses, a)
	}
	slices.Sort(addresses)
	a, b := addresses[r.IntN(len(addresses))], addresses[r.IntN(len(addresses))]
	m := w.nodes[a]
	switch r.IntN(4) {
	case 0: // a connection breaks
		if len(w.conns) > 0 {
			_ = w.conns[r.IntN(len(w.conns))].Close()
		}
	case 1: // nobody can be dialled
		w.cut[[2]string{a, b}] = !w.cut[[2]string{a, b}]
	case 2: // a node starts again
		w.mu.Unlock()
		m.mesh.Close()
		w.start(m.id, m.run+1)
		w.meet()
		return
	case 3: // both sides lose all
		for _, c := range w.conns {
			_ = c.Close()
		}
		w.conns = nil
	}
	w.mu.Unlock()
}

// Links that end as soon as they are up are opened less and less often.
func TestMesh_ShortLived(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const most = 1000
		w := newWorld(t, 2)
		defer w.close()
		pass(10 * time.Second)
		m := w.nodes[address(1)]
		w.mu.Lock()
		m.ends = most
		for _, c := range w.conns {
			_ = c.Close()
		}
		w.mu.Unlock()
		pass(20 * time.Second)
		w.mu.Lock()
		links := most - m.ends
		m.ends = 0
		w.mu.Unlock()
		if links < 5 || links > 25 {
			t.Errorf("%d links in 20 seconds", links)
		}
		pass(20 * time.Second)
		w.whole("once they are let be")
	})
}

// A run that is over gets no link any more; a node that has left neither.
func TestMesh_Refuses(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 2)
		pass(10 * time.Second)
		w.whole("before")
		first := w.nodes[address(2)]
		second := w.start(2, 2)
		w.meet() // the node with the number 1 hears of the second run
		first.mesh.Peers([]Peer{{Node: 1, Name: address(1), Address: address(1), Incarnation: 1}})
		pass(30 * time.Second)
		w.whole("with the second run")
		w.mu.Lock()
		if len(first.ups) > 0 {
			t.Errorf("the first run has a link: %v", first.order)
		}
		w.mu.Unlock()
		if s := first.mesh.States(); len(s) != 1 || s[0].Up || !errors.Is(s[0].Err, OldIncarnation) {
			t.Errorf("the first run is told %+v", s)
		}
		one := w.nodes[address(1)]
		one.mesh.Peers(nil)
		pass(time.Second)
		w.mu.Lock()
		if len(one.ups)+len(second.ups) > 0 {
			t.Errorf("links with who has left: %v, %v", one.order, second.order)
		}
		w.mu.Unlock()
		pass(10 * time.Second)
		if s := second.mesh.States(); !errors.Is(s[0].Err, UnknownNode) {
			t.Errorf("who has left is told %v", s[0].Err)
		}
		first.mesh.Close()
		w.close()
	})
}

// Who hangs up before there is a link is not worth a line in the log; who is no node is.
func TestMesh_HungUp(t *testing.T) {
	for _, q := range []struct {
		says string
		line bool
	}{{"", false}, {"GET / HTTP/1.1\r\nHost: a\r\n\r\n", true}} {
		synctest.Test(t, func(t *testing.T) {
			w := newWorld(t, 1)
			m := w.nodes[address(1)].mesh
			var log strings.Builder
			m.config.Log = slog.New(slog.NewTextHandler(&log, nil))
			x, y := net.Pipe()
			m.Accept(y)
			_, _ = io.WriteString(x, q.says)
			_ = x.Close()
			synctest.Wait()
			if got := log.String(); (got != "") != q.line {
				t.Errorf("after %q: %q", q.says, got)
			}
			w.close()
		})
	}
}

// pipes is a listener whose connections come from a channel.
type pipes struct {
	net.Listener
	next chan net.Conn
}

func (p pipes) Accept() (net.Conn, error) { return <-p.next, nil }

// Silent connections are limited in number, are closed after Patience, and keep no node out.
func TestMesh_Silent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 1)
		m := w.nodes[address(1)].mesh
		port := pipes{next: make(chan net.Conn, 1)}
		ln := Guard(port, slog.New(slog.DiscardHandler))
		var ends []net.Conn
		for range maxShakes + 10 {
			x, y := net.Pipe()
			ends = append(ends, x)
			port.next <- y
			nc, _ := ln.Accept()
			m.Accept(nc)
		}
		open := func() (n int) {
			synctest.Wait()
			for _, x := range ends {
				if x.SetDeadline(time.Time{}) == nil { // fails once the other end is closed
					n++
				}
			}
			return n
		}
		if n := open(); n == 0 || n > maxShakes {
			t.Errorf("%d handshakes", n)
		}
		w.start(2, 1)
		w.cut[[2]string{address(1), address(2)}] = true // the link must be accepted there
		w.meet()
		pass(Patience / 2)
		w.whole("among silent ones")
		pass(Patience)
		if n := open(); n != 0 {
			t.Errorf("%d handshakes are still there", n)
		}
		w.close()
	})
}

// TestMesh_Yield: when a link has ended, one of the two nodes opens the next. A second one would take its place, and
// interrupt what has just begun.
func TestMesh_Yield(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 2)
		const times = 20
		for range times {
			<-time.After(5 * time.Second)
			w.mu.Lock()
			links := slices.Collect(maps.Keys(w.nodes[address(1)].ups))
			w.mu.Unlock()
			for _, l := range links {
				l.End(errFrame)
			}
		}
		<-time.After(5 * time.Second)
		w.mu.Lock()
		order := slices.Clone(w.nodes[address(1)].order)
		w.mu.Unlock()
		ups := 0
		for _, what := range order {
			if strings.HasPrefix(what, "up") {
				ups++
			}
		}
		if ups != times+1 {
			t.Errorf("%d links were opened for %d that ended", ups, times)
		}
		w.close()
	})
}

// TestMesh_FailoverDoesNotYield: neither the detection of a crash nor a node that has failed over waits for the peer to dial.
func TestMesh_FailoverDoesNotYield(t *testing.T) {
	for _, row := range []struct {
		replication bool
		machine     string
		want        time.Duration
	}{{false, "", yield}, {true, "", firstPause}, {false, "other", 0}} {
		self := &Local{Hello: func() Hello { return Hello{Node: 2, Machine: row.machine} }}
		p := &peer{mesh: &Mesh{config: Config{Local: self, Machine: row.replication}}, at: Peer{Node: 1}}
		if got := p.yields(); got != row.want {
			t.Errorf("%+v: got %v", row, got)
		}
	}
}
