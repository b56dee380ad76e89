package clustertest

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"sync"
	"syscall"
	"time"

	"github.com/lunemq/lunemq/broker"
	"github.com/lunemq/lunemq/broker/brokertest"
	"github.com/lunemq/lunemq/broker/core"
	"github.com/lunemq/lunemq/broker/store"
	"github.com/lunemq/lunemq/broker/store/pebblestore"
	"github.com/lunemq/lunemq/broker/transport/engine"
	"github.com/lunemq/lunemq/broker/transport/engine/goroutine"
	"github.com/lunemq/lunemq/cluster"
	"github.com/lunemq/lunemq/cluster/membership"
	"github.com/lunemq/lunemq/cluster/membership/memory"
	"github.com/lunemq/lunemq/cluster/node"
	"github.com/lunemq/lunemq/cluster/simulation/simos"
)

const mqttPort, linkPort = 1883, 44053

// clients is the address of all clients.
var clients = netip.MustParseAddr("127.0.0.1")

// Start starts a node that does not run, with the store it had. It returns when the node accepts links; its clients
// wait until it has caught up.
func (n *Node) Start() {
	n.nodes.t.Helper()
	if err := n.start(nil); err != nil {
		n.nodes.t.Fatal(err)
	}
	n.nodes.t.Cleanup(n.Stop)
}

// Refuse starts a node that does not run, and is refused by the others: its data is older than its last incarnation.
func (n *Node) Refuse() {
	n.nodes.t.Helper()
	if err := n.start(membership.ErrFenced); !errors.Is(err, membership.ErrFenced) {
		n.nodes.t.Fatalf("a refused start returns %v", err)
	}
}

// start runs the start of lunemq serve. refusal, if not nil, is the answer of the directory.
func (n *Node) start(refusal error) error {
	x := n.nodes
	x.life.Lock()
	defer x.life.Unlock()
	n.sockets, n.dir = x.net.Host(n.address), x.book.Open(n.Name)
	n.powerOn()

	var plugins []broker.Plugin
	if x.o.Plugins != nil {
		plugins = x.o.Plugins()
	}
	started := make(chan error, 2) // first nil, when the node accepts links
	n.started = started
	machine := system{simos.New(n.sockets, &n.Files, 8<<30), n, sync.OnceFunc(func() { started <- nil })}
	if x.o.Standalone {
		machine.accepting = func() {}
	}
	shipped := node.New(node.Options{Adjust: n.adjust, Attached: n.attached,
		OpenDirectory: func() membership.MachineDirectory { return directory{n.dir, n, x.o.Failover > 0, refusal} }})
	b := brokertest.NewNode(x.t, brokertest.Options{Plugins: plugins, Set: n.settings()}, brokertest.Node{
		System: machine, Sockets: machine, Cluster: withStore{shipped, n}, Dial: n.TryDial})
	go func() { started <- b.Host.Start(context.Background()) }()
	if err := <-started; err != nil {
		return err
	}
	b.Broker, n.Broker = b.Host.Core(), b
	return nil
}

func (n *Node) settings() []string {
	log := "log.console.level=debug"
	if n.nodes.o.Log != nil {
		log = "log.console=off"
	}
	set := []string{"nodename=" + n.Name, "data_dir=" + simos.DataDir, log, fmt.Sprintf("listener.tcp.default=%s:%d", n.address, mqttPort)}
	if !n.nodes.o.Standalone {
		set = append(set, "cluster.secret=the secret of a test", fmt.Sprintf("listener.link.default=%s:%d", n.address, linkPort),
			"cluster.etcd.mode=external", "cluster.etcd.endpoints=http://127.0.0.1:2379") // the directory in memory stands for it
	}
	return append(set, n.nodes.o.Set...)
}

// TryDial opens a connection to the MQTT listener. It may be called while the node starts or ends.
func (n *Node) TryDial() (net.Conn, error) {
	return n.nodes.net.Host(clients).Dial(context.Background(), netip.AddrPortFrom(n.address, mqttPort))
}

// adjust implements node.Options.Adjust. It describes the store of the test.
func (n *Node) adjust(p *cluster.Parts) {
	p.AssumesQuorum = n.AssumesQuorum.Load
	o := &n.nodes.o
	p.StormSize = o.StormSize
	p.QueuePage, p.Machine, p.StoreFailing = o.QueuePage, cmp.Or(n.Machine, o.Machine), n.power.ended
	p.Replication.Failover, p.Replication.FailoverAfter = o.Failover, o.FailoverAfter
	if o.Replicas != nil {
		o.Replicas(n.Name, &p.Replication)
	}
	n.unreplicated = p.Replication.Unreplicated != nil
	if o.Log != nil {
		p.Log = o.Log
	}
	p.Log = p.Log.With("self", n.Name)
	p.Trust.Plain = true // the handshakes of TLS would take most of the time of a test
}

// attached implements node.Options.Attached.
func (n *Node) attached(b *core.Broker, c *cluster.Cluster) {
	n.Cluster = c
	if n.nodes.o.Break != nil {
		n.nodes.o.Break(b)
	}
}

// withStore is the shipped node with a store whose commits the test controls.
type withStore struct {
	broker.Cluster
	node *Node
}

// Open implements broker.Cluster.
func (c withStore) Open(p *broker.Parent) error {
	c.node.Shared = p.Shared
	return c.Cluster.Open(p)
}

// OpenStore implements broker.Cluster.
func (c withStore) OpenStore(context.Context, pebblestore.Options) (store.Store, store.Store, error) {
	return c.node.power, nil, nil
}

// directory registers the store of the test as replicated, or refuses its node.
type directory struct {
	*memory.Directory
	node       *Node
	replicated bool
	refusal    error
}

// Announce implements membership.Directory.
func (d directory) Announce(ctx context.Context, m membership.Member) error {
	err := d.refusal
	if err == nil && d.replicated {
		err = d.SetMachine(ctx, m.Address)
	}
	if err != nil {
		return err
	}
	return d.Directory.Announce(ctx, m)
}

// Leave implements membership.Directory.
func (d directory) Leave(ctx context.Context, id membership.Node) error {
	if d.node.LeaveUnanswered.Load() {
		return membership.ErrUnreachable
	}
	return d.Directory.Leave(ctx, id)
}

// system is the machine of a node.
type system struct {
	*simos.System
	node      *Node
	accepting func() // called when the node accepts links
}

// Listen implements broker.System.
func (s system) Listen(network, address string) (net.Listener, error) {
	l, err := s.System.Listen(network, address)
	return watchedListener{l, s.accepting}, err
}

// Dial implements broker.System. It fails at once across a cut.
func (s system) Dial(ctx context.Context, network, address string) (net.Conn, error) {
	if to, err := netip.ParseAddrPort(address); err == nil && !s.node.nodes.net.Connected(s.node.address, to.Addr()) {
		return nil, syscall.EHOSTUNREACH
	}
	return s.System.Dial(ctx, network, address)
}

// NewEngine implements broker.System. A panic in a connection fails the test.
func (s system) NewEngine(func(error, []byte)) engine.Engine {
	return goroutine.New(goroutine.Options{Linger: time.Second,
		Panicked: func(err error, stack []byte) { s.node.nodes.t.Errorf("%v\n%s", err, stack) }})
}

type watchedListener struct {
	net.Listener
	accepting func()
}

// Accept implements net.Listener.
func (l watchedListener) Accept() (net.Conn, error) {
	l.accepting()
	return l.Listener.Accept()
}
