package scenario

import (
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lunemq/lunemq/broker/brokertest/timetest"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/cluster/clustertest"
	"github.com/lunemq/lunemq/cluster/handover/ownership"
	"github.com/lunemq/lunemq/cluster/membership"
)

// Sleep lets time of the bubble pass.
func Sleep(d time.Duration) { timetest.Sleep(d) }

// CoordinatedBy returns a client identifier that has these nodes as its first coordinators, in this order.
func CoordinatedBy(nodes ...*clustertest.Node) string {
	ids := map[string]membership.Node{}
	for _, m := range nodes[0].Cluster.Members() {
		ids[m.Name] = m.ID
	}
	all, want := slices.Collect(maps.Values(ids)), make([]membership.Node, len(nodes))
	for i, n := range nodes {
		want[i] = ids[n.Name]
	}
	for i := 0; ; i++ {
		if id := fmt.Sprint("c", i); slices.Equal(ownership.Order("\x00"+id, all)[:len(want)], want) {
			return id
		}
	}
}

// Converge waits until all running nodes have links and equal tables.
func Converge(x *clustertest.Nodes) {
	synctest.Wait()
	x.Together()
	Quiesce()
}

// Quiesce waits until half a second after the nodes' periodic work, so that none is due for a while.
func Quiesce() {
	synctest.Wait()
	Sleep(1500 * time.Millisecond)
	synctest.Wait()
}

// ExpectAtRest checks that the running nodes complete all migrations, and account for every message.
func ExpectAtRest(t *testing.T, x *clustertest.Nodes, size int) {
	t.Helper()
	Converge(x)
	for i := 1; i <= size; i++ {
		if n := x.Node(i); n.Broker != nil {
			if n.Cluster != nil && n.Cluster.Migrating() != 0 {
				t.Errorf("node %d: %d sessions are still moving", i, n.Cluster.Migrating())
			}
			n.Balanced()
		}
	}
}

// FailoverAfter is cluster.failover_after of StartReplicated.
const FailoverAfter = 5 * time.Second

// StartReplicated starts nodes that behave as with replicas, and waits until the grants assumed at a start have expired.
func StartReplicated(t *testing.T, size int, o clustertest.Options) *clustertest.Nodes {
	t.Helper()
	o.Failover, o.FailoverAfter, o.Latency = 3*FailoverAfter, FailoverAfter, 2*time.Millisecond
	x := clustertest.Open(t, size, o)
	t.Cleanup(x.Heal)
	Sleep(FailoverAfter)
	return x
}

// Retained returns what is retained at each of some nodes.
func Retained(nodes ...*clustertest.Node) (all []string) {
	for _, n := range nodes {
		var list []string
		n.Router.Retained().Each(func(m *mqtt.Message) bool {
			list = append(list, m.Topic+"="+string(m.Payload))
			return true
		})
		slices.Sort(list)
		all = append(all, strings.Join(list, " "))
	}
	return all
}

// ShortFailover is a value for clustertest.Options.Failover.
const ShortFailover = 5 * time.Second

// ThreeNodes runs a subtest with three nodes in simulated time.
func ThreeNodes(t *testing.T, name string, o clustertest.Options, f func(*testing.T, *clustertest.Nodes)) {
	t.Run(name, func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			o.Log = slog.New(slog.DiscardHandler)
			f(t, clustertest.Open(t, 3, o))
		})
	})
}

// HealAndExpectRetained heals the network, and checks the retained messages of all nodes.
func HealAndExpectRetained(t *testing.T, x *clustertest.Nodes, want string) {
	t.Helper()
	x.Heal()
	Converge(x)
	Sleep(15 * time.Second)
	for i, got := range Retained(x.Node(1), x.Node(2), x.Node(3)) {
		if got != want {
			t.Errorf("node %d has %q, want %q", i+1, got, want)
		}
	}
}

// FourNodes runs a test on four nodes with latency, without and with replicas.
func FourNodes(t *testing.T, test func(*testing.T, *clustertest.Nodes, *Trap), set ...string) {
	for _, d := range []time.Duration{0, 5 * time.Second} {
		t.Run(fmt.Sprint("replicas=", d > 0), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var at Trap
				o := clustertest.Options{Disk: at.Disk, Latency: 20 * time.Millisecond, Failover: d, FailoverAfter: d, Set: set}
				test(t, clustertest.Open(t, 4, o), &at)
			})
		})
	}
}
