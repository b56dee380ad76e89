package scenario

import (
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lunemq/lunemq/broker/brokertest"
	"github.com/lunemq/lunemq/broker/brokertest/longtest"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/store"
	"github.com/lunemq/lunemq/cluster/clustertest"
	"github.com/lunemq/lunemq/cluster/transport/format"
)

// CutLink cuts the links between two nodes.
func CutLink(x *clustertest.Nodes, a, b int) {
	x.Cut(a, b)
	x.Cut(b, a)
	x.Sever(a, b)
}

// Trap runs a function once, before a chosen commit of a migration. That commit waits for it.
type Trap struct{ armed atomic.Pointer[trigger] }

type trigger struct {
	kind   store.OpKind
	record string // the beginning of its name
	act    func()
}

// OnRecord runs act when a node stores a record whose name begins with prefix.
func (p *Trap) OnRecord(prefix string, act func()) {
	p.armed.Store(&trigger{store.PutRetained, prefix, act})
}

// Armed reports whether the function has yet to run.
func (p *Trap) Armed() bool { return p.armed.Load() != nil }

// OnCopy runs act when the new owner begins to copy a client's session.
func (p *Trap) OnCopy(id string, act func()) {
	p.armed.Store(&trigger{store.PutRetained, format.Draft + format.SessionName(mqtt.SessionKey{ClientID: id}), act})
}

// OnPrepare runs act when the new owner has copied a client's queue, before it asks the old owner to decide.
func (p *Trap) OnPrepare(id string, act func()) {
	p.armed.Store(&trigger{store.DropRetained, format.Draft + format.SessionName(mqtt.SessionKey{ClientID: id}), act})
}

// OnRelease runs act when the old owner stores its decision to give a client's session away.
func (p *Trap) OnRelease(id string, act func()) {
	p.armed.Store(&trigger{store.PutRetained, format.Former + format.SessionName(mqtt.SessionKey{ClientID: id}), act})
}

// OnClaim runs act when the new owner has claimed a client's session, before it admits the client.
func (p *Trap) OnClaim(id string, act func()) {
	p.armed.Store(&trigger{store.DropRetained, format.NextOwnership + format.SessionName(mqtt.SessionKey{ClientID: id}), act})
}

// OnDrain runs act when an earlier owner has found a greater ownership record, before it passes messages on.
func (p *Trap) OnDrain(act func()) { p.armed.Store(&trigger{store.PutRetained, format.Drain, act}) }

// Disk is clustertest.Options.Disk.
func (p *Trap) Disk(b *store.Batch) {
	x := p.armed.Load()
	matches := func(op store.Op) bool { return op.Kind == x.kind && strings.HasPrefix(op.Message.Topic, x.record) }
	if x != nil && slices.ContainsFunc(b.Ops, matches) && p.armed.CompareAndSwap(x, nil) {
		x.act()
	}
}

// KilledMigration is a migration from node 1 to node 2 during which one of them was killed.
type KilledMigration struct {
	*clustertest.Nodes
	Client    *brokertest.Client // has sent CONNECT to node 2
	Publisher *brokertest.Client // at node 3
}

// KillAtEachCommit kills a node at the first commit of a migration, in a new cluster at the second, and so on. It calls
// then for each. The queue has the messages 0, 1 and 2.
func KillAtEachCommit(t *testing.T, victim int, then func(t *testing.T, m KilledMigration)) {
	for commit, done := int64(1), false; !done; commit += longtest.Pick[int64](4, 1) {
		done = true
		t.Run(fmt.Sprintf("node %d commit %d", victim, commit), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var m KilledMigration
				var left atomic.Int64
				unplugged := make(chan bool, 1)
				m.Nodes = clustertest.Open(t, 3, clustertest.Options{Disk: func(b *store.Batch) {
					if left.Add(-1) == 0 {
						m.Node(victim).Unplug()
						unplugged <- true
					}
				}})
				m.Client, m.Publisher = ConnectPair(m.Nodes, 1, 3)
				m.Client.Close()
				Converge(m.Nodes)
				PublishEach(t, m.Publisher, Numbers(3)...)
				Converge(m.Nodes)
				left.Store(commit)
				m.Client = SendConnect(t, m.Node(2), Persistent("c"))
				select {
				case <-unplugged:
					done = false
					m.Node(victim).Kill()
					then(t, m)
				case <-time.After(100 * time.Millisecond):
					left.Store(0)
					if commit < 5 {
						t.Errorf("the move has only %d commits", commit-1)
					}
				}
			})
		})
	}
}

// Isolate cuts the links of one of three nodes.
func Isolate(x *clustertest.Nodes, n int) {
	CutLink(x, n, 1+n%3)
	CutLink(x, n, 1+(n+1)%3)
	synctest.Wait()
}

// AsSurvivor runs f while etcd takes all other nodes for dead. The node creates sessions without a quorum meanwhile.
// Outside of tests, only a node that rejoins brings a second session.
func AsSurvivor(x *clustertest.Nodes, node int, f func()) {
	blind := func(is bool) {
		for i := range x.Node(node).Cluster.Members() {
			x.Node(i + 1).Blind(is && i+1 != node)
		}
		Sleep(12 * time.Second)
	}
	blind(true)
	x.Node(node).AssumesQuorum.Store(true)
	f()
	x.Node(node).AssumesQuorum.Store(false)
	blind(false)
}

// Fork is ExpectNewSession at a node without a quorum.
func Fork(t *testing.T, x *clustertest.Nodes, node int, filter string) (c *brokertest.Client) {
	t.Helper()
	AsSurvivor(x, node, func() { c = ExpectNewSession(t, x.Node(node), filter) })
	return c
}
