package clustertest

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/lunemq/lunemq/broker"
	"github.com/lunemq/lunemq/broker/admin"
	"github.com/lunemq/lunemq/broker/brokertest"
	"github.com/lunemq/lunemq/broker/core"
	"github.com/lunemq/lunemq/broker/limits/pressure"
	"github.com/lunemq/lunemq/broker/shared"
	"github.com/lunemq/lunemq/broker/store"
	"github.com/lunemq/lunemq/cluster"
	"github.com/lunemq/lunemq/cluster/membership"
	"github.com/lunemq/lunemq/cluster/membership/memory"
	"github.com/lunemq/lunemq/cluster/transport/link"
	"github.com/lunemq/lunemq/conf"
)

// Options of a cluster under test. The zero value of a field is the default.
type Options struct {
	// Pressure has the memory and disk limits of nodes, by their names. Others have none.
	Pressure map[string]*pressure.Watch
	Set      []string // KEY=VALUE, of the broker and of the cluster
	Log      *slog.Logger
	// Plugins, if set, returns the plugins of a node each time that it starts, see brokertest.Options.
	Plugins func() []broker.Plugin
	// Break is called with each broker once it is composed with its cluster, and
	// breaks it on purpose.
	Break func(*core.Broker)
	// Disk is called for each batch before it is stored, and may spoil it.
	Disk func(*store.Batch)
	// Latency is how long bytes are under way at most: each connection has its own,
	// chosen by Seed.
	Latency time.Duration
	Seed    uint64
	// DiskLatency is how long a commit takes at most. A kill loses the commits in progress. 0 = they take no time.
	DiskLatency time.Duration
	// ReplicaCount is the number of machines that have the store of a node. Kill then loses one with its disk, if the
	// others are current. 0 = the store is on one disk, which is never lost.
	ReplicaCount int
	// Failover is how long a node that dies is waited for, as if another machine took it. 0 = not at all.
	Failover time.Duration
	// FailoverAfter is cluster.failover_after. With it and Failover, nodes need a lease to acknowledge messages.
	FailoverAfter time.Duration
	// Replicas, if set, completes the description of a node's replicas.
	Replicas func(name string, c *cluster.Replication)
	// Machine is cluster.Parts.Machine of all nodes: they have failed over to it, which the directory does not know.
	Machine string
	// Records gives each node shared records, which survive its restarts.
	Records bool
	// QueuePage is cluster.Parts.QueuePage. Longer queues are transferred after CONNACK.
	QueuePage int
}

// Nodes is a cluster under test.
type Nodes struct {
	t    testing.TB
	o    Options
	book *memory.Book
	own  []string // settings of the cluster
	all  []*Node
	net  *network
	life sync.RWMutex // held for writing while a node starts or ends
}

// Node is one of them.
type Node struct {
	*brokertest.Broker
	Cluster *cluster.Cluster
	Name    string
	Shared  *shared.Replica // nil without Options.Records

	nodes *Nodes
	disk  disk
	power *power
	dir   *memory.Directory
	links *port
}

// Start starts n nodes with settings of the broker. They know each other when it
// returns.
func Start(t testing.TB, n int, set ...string) *Nodes {
	t.Helper()
	return Open(t, n, Options{Set: set})
}

// Open is Start with options.
func Open(t testing.TB, n int, o Options) *Nodes {
	t.Helper()
	x := &Nodes{t: t, book: memory.NewBook(10 * time.Second), net: newNetwork(o.Latency, o.Seed)}
	all := o.Set
	o.Set = nil
	for _, s := range all {
		if strings.HasPrefix(s, "cluster.") || strings.HasPrefix(s, "allow_") && strings.Contains(s, "_during_netsplit") {
			x.own = append(x.own, s)
		} else {
			o.Set = append(o.Set, s)
		}
	}
	x.o = o
	for i := range n {
		node := &Node{nodes: x, Name: fmt.Sprintf("node%d@127.0.0.1", i+1), disk: newDisk(t, o.ReplicaCount)}
		if o.Records {
			node.Shared = shared.New()
		}
		x.all = append(x.all, node)
		node.Start()
	}
	x.Together()
	return x
}

// Node returns the node with a number, from 1 on.
func (x *Nodes) Node(n int) *Node { return x.all[n-1] }

// Together waits until all nodes that run have links and equal tables.
func (x *Nodes) Together() {
	x.t.Helper()
	brokertest.Eventually(x.t, func() bool { return x.apart() == "" })
}

// apart says what two nodes that run do not agree about, "" = nothing.
func (x *Nodes) apart() string {
	var running []*Node
	for _, n := range x.all {
		if n.Broker != nil {
			running = append(running, n)
		}
	}
	hash := running[0].Cluster.Hash()
	for _, n := range running {
		if have := n.Cluster.Links(); have != len(running)-1 {
			return fmt.Sprintf("%s has %d links, %d nodes run", n.Name, have, len(running))
		}
		if n.Cluster.Hash() != hash {
			return fmt.Sprintf("%s and %s know different things", running[0].Name, n.Name)
		}
	}
	return ""
}

// Refuse starts a node that does not run, and is refused by the others: its data is older than its last incarnation.
func (n *Node) Refuse() {
	n.nodes.life.Lock()
	n.begin()
	n.nodes.life.Unlock()
	n.Kill()
}

// Start starts a node that does not run, with the store it had.
func (n *Node) Start() {
	t := n.nodes.t
	t.Helper()
	n.nodes.life.Lock()
	defer n.nodes.life.Unlock()
	links := n.begin()
	id, run := n.dir.Self()
	m := membership.Member{ID: id, Incarnation: run, Name: n.Name, Address: links.address.String()}
	var err error
	if _, ok := n.dir.View().Member(id); !ok {
		err = n.dir.Join(context.Background(), m)
	}
	if n.nodes.o.Failover > 0 {
		err = errors.Join(err, n.dir.SetMachine(context.Background(), m.Address))
	}
	if err = errors.Join(err, n.dir.Announce(context.Background(), m)); err != nil {
		t.Fatal(err)
	}
	n.Cluster.Run()
	t.Cleanup(n.Stop)
	c := n.Cluster
	go func() {
		for {
			nc, err := links.Accept()
			if err != nil {
				return
			}
			c.Accept(nc)
		}
	}()
}

// begin starts a node up to where it asks the others. Called with life held.
func (n *Node) begin() (links *port) {
	links, clients := n.nodes.net.open(n.Name)
	n.links = links
	n.dir = n.nodes.book.Open(n.Name)
	n.power = &power{Store: n.disk.open(), node: n, ended: make(chan struct{})}
	if d := n.nodes.o.DiskLatency; d > 0 {
		n.power.slow = &slowStore{Store: n.power.Store, latency: d}
		n.power.Store = n.power.slow
		n.nodes.t.Cleanup(n.power.slow.flush)
	}
	var plugins []broker.Plugin
	if n.nodes.o.Plugins != nil {
		plugins = n.nodes.o.Plugins()
	}
	n.Broker = brokertest.Start(n.nodes.t, brokertest.Options{Plugins: plugins, Store: n.power, Set: n.nodes.o.Set, Log: n.nodes.o.Log, Pressure: n.nodes.o.Pressure[n.Name], Prepare: n.prepare, Network: clients})
	return links
}

func (n *Node) prepare(b *core.Broker) {
	replicas := cluster.Replication{Failover: n.nodes.o.Failover, FailoverAfter: n.nodes.o.FailoverAfter}
	if n.nodes.o.Replicas != nil {
		n.nodes.o.Replicas(n.Name, &replicas)
	}
	power := n.power
	dial := func(_ context.Context, address string) (net.Conn, error) {
		if power.off.Load() { // the goroutines of a killed node take a while to end
			return nil, errOff
		}
		return n.nodes.net.dial(n.Name, address)
	}
	c, err := cluster.New(b, cluster.Parts{Config: Config(n.nodes.t, n.nodes.own...), Directory: n.dir, Name: n.Name, Address: n.links.address.String(), Trust: &link.Trust{Plain: true, Secret: "secret"},
		Dial: dial, Log: b.Log.With("self", n.Name),
		QueuePage: n.nodes.o.QueuePage, Shared: n.Shared, StoreFailing: n.power.ended, Machine: n.nodes.o.Machine, Replication: replicas})
	if err != nil {
		n.nodes.t.Fatal(err)
	}
	n.Cluster, b.Cluster = c, others{c}
	if n.nodes.o.Break != nil {
		n.nodes.o.Break(b)
	}
}

// others has a broker close its cluster once its clients have gone.
type others struct{ *cluster.Cluster }

// Members implements core.Cluster.
func (others) Members() int64 { return 0 }

// Hash implements core.Cluster.
func (others) Hash() int64 { return 0 }

// Config is that of a node under test: the defaults.
func Config(t testing.TB, set ...string) *cluster.Config {
	t.Helper()
	schema, err := conf.New(&cluster.Config{})
	if err != nil {
		t.Fatal(err)
	}
	res, err := schema.Load(conf.Sources{Set: set})
	if err == nil {
		err = res.Err()
	}
	if err != nil {
		t.Fatal(err)
	}
	return conf.Section[cluster.Config](res)
}

// Cut blocks the traffic from one node to another: links that are open stall, none can be opened. Sever closes those
// that are open.
func (x *Nodes) Cut(from, to int) { x.net.cut(x.Node(from).Name, x.Node(to).Name) }

// Sever ends the links between two nodes, and discards the data in transit.
func (x *Nodes) Sever(a, b int) { x.net.sever(x.Node(a).Name, x.Node(b).Name) }

// Slow has everything between nodes take longer, by d at most.
func (x *Nodes) Slow(d time.Duration) { x.net.slow(d) }

// Blind makes the directory of members unreachable for a node, or reachable again: its lease
// lasts 10 s longer.
func (n *Node) Blind(is bool) { n.nodes.book.Cut(n.Name, is) }

// Heal undoes Cut and Slow.
func (x *Nodes) Heal() { x.net.heal() }

// Stop stops a node in order. Its links end first, so that nothing changes any more that
// others might hear of. Further calls do nothing.
func (n *Node) Stop() { n.stop(n.Cluster.Close) }

// Shutdown stops a node as lunemq does: its links end when its clients have gone.
func (n *Node) Shutdown() { n.stop(func() {}) }

func (n *Node) stop(before func()) {
	n.nodes.life.Lock()
	defer n.nodes.life.Unlock()
	if n.Broker == nil {
		return
	}
	before()
	_ = n.links.Close()
	n.Broker.Stop()
	n.Broker = nil
	_ = n.dir.Close()
}

// Leave has a node hand its sessions to the others, leave the cluster and stop, as an
// operator would. When it starts again, it is a new member with an old disk.
func (n *Node) Leave() error {
	err := n.Admin("cluster", "leave", "node="+n.Name, "--kill_sessions", "--timeout=10")
	if err == nil {
		n.Shutdown()
	}
	return err
}

// TakeOut takes a node that does not run out of the cluster. It rejoins when it starts again, as after lunemq rejoin.
func (n *Node) TakeOut(other *Node) error {
	err := errors.New("not tried")
	for range 100 {
		if err = n.Admin("cluster", "leave", "node="+other.Name); err == nil {
			break
		}
		<-time.After(10 * time.Millisecond) // its link may be about to end
	}
	if err == nil {
		n.nodes.book.Renew(other.Name)
	}
	return err
}

// Admin executes a command of the cluster's at a node.
func (n *Node) Admin(words ...string) error {
	reg := admin.NewRegistry()
	if err := reg.Add(n.Cluster.Commands(func() {})...); err != nil {
		return err
	}
	call, err := reg.Parse(words)
	if err == nil {
		_, err = reg.Execute(context.Background(), call)
	}
	return err
}

// Unplug cuts a running node off its disk and ends its links. It does not block, so Options.Disk may call it. Kill must
// follow.
func (n *Node) Unplug() {
	n.power.off.Store(true)
	n.power.slow.crash()
	n.nodes.net.sever(n.Name, "")
	n.power.cut()
	_ = n.links.Close()
}

// Kill ends a node as SIGKILL would: what its store has at that moment is what the next incarnation finds, it sends
// nothing more, and its lease has ended.
func (n *Node) Kill() {
	n.nodes.life.Lock()
	defer n.nodes.life.Unlock()
	if n.Broker == nil {
		return
	}
	n.Unplug()
	n.nodes.book.Kill(n.dir)
	n.nodes.book.Expire()
	n.Cluster.Close()
	n.disk.lose()
	_ = n.Broker.Abandon(time.Second) // its goroutines end; what it says of its store is right
	n.Broker.Broker = nil
	n.Broker = nil
}
