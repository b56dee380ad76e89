package clustertest

import (
	"errors"
	"math/rand/v2"
	"net"
	"slices"
	"sync"
	"time"
)

// network is what lies between the nodes and their clients, in memory: each link goes
// through two relays, one for each direction, that can stall it, delay it or end it.
// Safe for concurrent use.
type network struct {
	latency func() time.Duration // of the next connection

	mu      sync.Mutex
	ports   int                // that were opened
	links   map[string]*port   // of nodes, by address
	names   map[string]string  // of nodes, by the address of their links
	stalled map[[2]string]bool // from, to
	delay   time.Duration      // at most
	wires   []*wire            // that are open
	changed chan struct{}      // closed when stalled or a wire has changed
}

// wire is a link from one node to another.
type wire struct {
	ends [2]string // who dialled, who accepted
	near *end      // to who dialled
	far  *end
	over bool // guarded by the network's lock
}

// errCut is what a dialling node gets.
var errCut = errors.New("clustertest: the link is cut")

// newNetwork returns a network in which everything takes up to latency.
func newNetwork(latency time.Duration, seed uint64) *network {
	var mu sync.Mutex
	chance := rand.New(rand.NewPCG(seed, 1))
	return &network{latency: func() time.Duration {
		mu.Lock()
		defer mu.Unlock()
		return time.Duration(chance.Int64N(int64(latency) + 1))
	}, links: map[string]*port{}, names: map[string]string{}, stalled: map[[2]string]bool{}, changed: make(chan struct{})}
}

// open gives a node a port for links and one for clients, who may come at once.
func (n *network) open(node string) (links, clients *port) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.ports += 2
	links, clients = newPort(n.ports, n.latency), newPort(n.ports+1, n.latency)
	n.links[links.address.String()], n.names[links.address.String()] = links, node
	return links, clients
}

// client is where all clients and links come from.
var client = &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1), Port: 40000}

// change does f and has all relays look again.
func (n *network) change(f func()) {
	n.mu.Lock()
	defer n.mu.Unlock()
	f()
	close(n.changed)
	n.changed = make(chan struct{})
}

func (n *network) cut(from, to string) {
	n.change(func() { n.stalled[[2]string{from, to}] = true })
}

func (n *network) slow(d time.Duration) { n.change(func() { n.delay = d }) }

func (n *network) heal() {
	n.change(func() {
		clear(n.stalled)
		n.delay = 0
	})
}

// sever ends the wires between two nodes; b = "" stands for all others.
func (n *network) sever(a, b string) {
	n.change(func() {
		for _, w := range slices.Clone(n.wires) {
			if w.ends == [2]string{a, b} || w.ends == [2]string{b, a} || b == "" && (w.ends[0] == a || w.ends[1] == a) {
				n.end(w)
			}
		}
	})
}

// end closes a wire. What it was carrying is lost. Called with the lock held.
func (n *network) end(w *wire) {
	w.over = true
	n.forget(w)
	w.near.cut()
	w.far.cut()
}

func (n *network) forget(w *wire) {
	n.wires = slices.DeleteFunc(n.wires, func(o *wire) bool { return o == w })
}

func (n *network) dial(from, address string) (net.Conn, error) {
	n.mu.Lock()
	to, p := n.names[address], n.links[address]
	cut := n.stalled[[2]string{from, to}] || n.stalled[[2]string{to, from}] // the handshake needs both
	n.mu.Unlock()
	if cut || p == nil {
		return nil, errCut
	}
	far, err := p.call(client)
	if err != nil {
		return nil, err
	}
	mine, near := pipe(client, p.address, 0)
	w := &wire{ends: [2]string{from, to}, near: near, far: far}
	n.mu.Lock()
	n.wires = append(n.wires, w)
	n.mu.Unlock()
	go n.relay(w, from, to, near, far)
	go n.relay(w, to, from, far, near)
	return mine, nil
}

// relay carries one direction of a wire.
func (n *network) relay(w *wire, from, to string, in, out *end) {
	buf := make([]byte, 64<<10)
	for {
		k, err := in.Read(buf)
		if k > 0 && n.pass(w, from, to) {
			_, err2 := out.Write(buf[:k])
			err = errors.Join(err, err2)
		}
		if err != nil {
			n.change(func() {
				if !w.over {
					w.over = true
					n.forget(w)
					_, _ = in.Close(), out.Close()
				}
			})
			return
		}
	}
}

// pass waits as long as the direction is stalled, and for its delay. It reports whether the wire is still open.
func (n *network) pass(w *wire, from, to string) bool {
	for {
		n.mu.Lock()
		stalled, delay, over, changed := n.stalled[[2]string{from, to}], n.delay, w.over, n.changed
		n.mu.Unlock()
		switch {
		case over:
			return false
		case !stalled:
			if delay > 0 {
				<-time.After(rand.N(delay))
			}
			return true
		}
		<-changed
	}
}
