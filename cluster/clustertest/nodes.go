package clustertest

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/lunemq/lunemq/broker"
	"github.com/lunemq/lunemq/broker/admin"
	"github.com/lunemq/lunemq/broker/brokertest"
	"github.com/lunemq/lunemq/broker/core"
	"github.com/lunemq/lunemq/broker/shared"
	"github.com/lunemq/lunemq/broker/store"
	"github.com/lunemq/lunemq/cluster"
	"github.com/lunemq/lunemq/cluster/membership/memory"
	"github.com/lunemq/lunemq/cluster/simulation/simnet"
	"github.com/lunemq/lunemq/cluster/simulation/simos"
)

// Options of a cluster under test. The zero value of a field is the default.
type Options struct {
	Set []string // KEY=VALUE, of the broker and of the cluster
	// Log, if set, gets the log of package cluster, and the other logs are off.
	Log *slog.Logger
	// Plugins, if set, returns the plugins of a node each time that it starts, see brokertest.Options.
	Plugins func() []broker.Plugin
	// Break is called with each broker once it is composed with its cluster, and
	// breaks it on purpose.
	Break func(*core.Broker)
	// Disk is called for each batch before it is stored, and may spoil it.
	Disk func(*store.Batch)
	// Latency is how long a write is under way at most; Seed chooses each time.
	Latency time.Duration
	Seed    uint64
	// SocketBuffer is the number of bytes that a connection between nodes holds unread. 0 = 64 kB.
	SocketBuffer int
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
	// QueuePage is cluster.Parts.QueuePage. Longer queues are transferred after CONNACK.
	QueuePage int
	// StormSize is cluster.Parts.StormSize.
	StormSize int
	// Standalone is for one node without a cluster. Its Cluster is nil.
	Standalone bool
}

// Nodes is a cluster under test.
type Nodes struct {
	t    testing.TB
	o    Options
	book *memory.Book
	all  []*Node
	net  *simnet.Network
	life sync.Mutex // held while a node starts or ends

	mu   sync.Mutex
	undo []func() // ends the faults of the network
}

// Node is one of them.
type Node struct {
	// AssumesQuorum is the result of cluster.Parts.AssumesQuorum.
	AssumesQuorum atomic.Bool
	// LeaveUnanswered makes membership.Directory.Leave fail as if its answer was lost.
	LeaveUnanswered atomic.Bool

	*brokertest.Broker
	Cluster *cluster.Cluster
	Name    string
	Shared  *shared.Replica
	// Machine, if set, replaces Options.Machine from the next start on.
	Machine string
	// Files is the disk without the store: it has the shared records, and reports the free space.
	Files simos.Disk

	nodes   *Nodes
	disk    disk
	power   *power
	dir     *memory.Directory
	address netip.Addr
	sockets *simnet.Host

	started      <-chan error // gets the result of broker.Broker.Start
	unreplicated bool         // that waits for the test, see Options.Replicas
}

// Start starts n nodes with settings of the broker. They know each other and are ready when it returns.
func Start(t testing.TB, n int, set ...string) *Nodes {
	t.Helper()
	return Open(t, n, Options{Set: set})
}

// Open is Start with options.
func Open(t testing.TB, n int, o Options) *Nodes {
	t.Helper()
	x := &Nodes{t: t, o: o, book: memory.NewBook(10 * time.Second), net: simnet.New(o.Seed, o.Latency)}
	x.net.Window = cmp.Or(o.SocketBuffer, x.net.Window)
	for i := range n {
		node := &Node{nodes: x, Name: fmt.Sprintf("node%d@127.0.0.1", i+1), disk: newDisk(t, o.ReplicaCount),
			address: netip.AddrFrom4([4]byte{127, 0, 1, byte(i + 1)})}
		node.Files.Format()
		x.all = append(x.all, node)
		node.Start()
	}
	x.Together()
	for _, node := range x.all {
		if !node.unreplicated && !o.Standalone {
			if err := <-node.started; err != nil {
				t.Fatal(err)
			}
			brokertest.Eventually(t, node.Cluster.Settled)
		}
	}
	return x
}

// Node returns the node with a number, from 1 on.
func (x *Nodes) Node(n int) *Node { return x.all[n-1] }

// Together waits until all nodes that run have links and equal tables.
func (x *Nodes) Together() {
	x.t.Helper()
	brokertest.Eventually(x.t, func() bool { return x.o.Standalone || x.apart() == "" })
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

// Cut blocks the traffic from one node to another: links that are open stall, none can be opened. Sever closes those
// that are open.
func (x *Nodes) Cut(from, to int) { x.untilHealed(x.net.Cut(route(x.Node(from), x.Node(to)))) }

// Sever ends the links between two nodes, and discards the data in transit.
func (x *Nodes) Sever(a, b int) { x.net.Sever(route(x.Node(a), x.Node(b))) }

// Slow has everything between nodes take longer, by d at most.
func (x *Nodes) Slow(d time.Duration) {
	for _, from := range x.all {
		for _, to := range x.all {
			x.untilHealed(x.net.Slow(route(from, to), d))
		}
	}
}

func route(from, to *Node) simnet.Route { return simnet.Route{From: from.address, To: to.address} }

func (x *Nodes) untilHealed(undo func()) {
	x.mu.Lock()
	defer x.mu.Unlock()
	x.undo = append(x.undo, undo)
}

// RememberView returns a function after which the stopped node starts on a machine that knows only the present members.
func (n *Node) RememberView() (rewind func()) {
	v := n.dir.View()
	return func() { n.nodes.book.Rewind(n.Name, v) }
}

// Blind makes the directory of members unreachable for a node, or reachable again: its lease
// lasts 10 s longer.
func (n *Node) Blind(is bool) { n.nodes.book.Cut(n.Name, is) }

// EmptyEtcd is memory.Book.LoseRegisters.
func (x *Nodes) EmptyEtcd() { x.book.LoseRegisters() }

// LoseEtcd is memory.Book.Clear: the nodes form a new cluster when they start again.
func (x *Nodes) LoseEtcd() { x.book.Clear() }

// Heal undoes Cut and Slow.
func (x *Nodes) Heal() {
	x.mu.Lock()
	defer x.mu.Unlock()
	for _, undo := range x.undo {
		undo()
	}
	x.undo = nil
}

// Stop stops a node in order. Its links end first, so that nothing changes any more that
// others might hear of. Further calls do nothing.
func (n *Node) Stop() { n.stop(n.closeCluster) }

func (n *Node) closeCluster() {
	if n.Cluster != nil {
		n.Cluster.Close()
	}
}

// Shutdown stops a node as lunemq does: its links end when its clients have gone.
func (n *Node) Shutdown() { n.stop(func() {}) }

func (n *Node) stop(before func()) {
	n.nodes.life.Lock()
	defer n.nodes.life.Unlock()
	if n.Broker == nil {
		return
	}
	before()
	n.Broker.Stop()
	n.Broker = nil
	n.sockets.Close()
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

// TakeOut takes a node that does not run out of the cluster, with flags of cluster leave. It rejoins when it starts again, as after lunemq rejoin.
func (n *Node) TakeOut(other *Node, flags ...string) error {
	err := errors.New("not tried")
	for range 100 {
		if err = n.Admin(append([]string{"cluster", "leave", "node=" + other.Name}, flags...)...); err == nil {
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

// Unplug cuts a running node off its disk and the network. It does not block, so Options.Disk may call it. Kill must
// follow.
func (n *Node) Unplug() {
	n.power.off.Store(true)
	n.power.slow.crash()
	for _, other := range n.nodes.all {
		n.nodes.net.Sever(route(n, other))
	}
	n.sockets.Close()
	n.power.cut()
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
	n.closeCluster()
	n.disk.lose()
	_ = n.Host.Close() // its goroutines end; without its store that is not clean
	n.Broker.Broker = nil
	n.Broker = nil
}
