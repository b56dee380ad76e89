package cluster_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/lunemq/lunemq/broker/brokertest"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/cluster/clustertest"
)

// withAndWithoutReplicas runs a test on three nodes of each kind.
func withAndWithoutReplicas(t *testing.T, test func(*testing.T, *clustertest.Nodes)) {
	threeNodes(t, "replicas", clustertest.Options{Latency: time.Millisecond, Failover: 5 * time.Second, FailoverAfter: 5 * time.Second}, test)
	threeNodes(t, "no replicas", clustertest.Options{Latency: time.Millisecond}, test)
}

// TestCreate_Partition: the minority creates no persistent session, also while its lease lasts. It accepts other clients.
func TestCreate_Partition(t *testing.T) {
	withAndWithoutReplicas(t, func(t *testing.T, x *clustertest.Nodes) {
		converge(x)
		isolate(x, 3)
		created(t, x.Node(1))
		if _, ack := x.Node(3).TryConnect(durable("c")); ack != nil && !ack.Code.IsError() {
			t.Errorf("got %+v", ack)
		}
		reconnect(t, x.Node(3), packet.Connect{ClientID: "clean", CleanStart: true})
		x.Heal()
		converge(x)
		found(t, x.Node(3))
	})
}

// TestCreate_OwnerCrashes: a node crashes with the CONNACK, before the others have its ownership record.
func TestCreate_OwnerCrashes(t *testing.T) {
	withAndWithoutReplicas(t, func(t *testing.T, x *clustertest.Nodes) {
		converge(x)
		part(x, 1, 3)
		x.Slow(50 * time.Millisecond)
		created(t, x.Node(1))
		isolate(x, 1)
		x.Node(1).Kill()
		if _, ack := x.Node(3).TryConnect(durable("c")); ack != nil && !ack.Code.IsError() {
			t.Errorf("got %+v", ack)
		}
		x.Heal()
		x.Node(1).Start()
		converge(x)
		found(t, x.Node(3))
		reconnect(t, x.Node(3), packet.Connect{ClientID: "c", CleanStart: true}).Close()
		converge(x)
		created(t, x.Node(2)) // no claim is left
	})
}

// TestCreate_AtOnce: two nodes with different coordinators claim a session at the same time. One of them gets it.
func TestCreate_AtOnce(t *testing.T) {
	withAndWithoutReplicas(t, func(t *testing.T, x *clustertest.Nodes) {
		converge(x)
		p := durable(homed(x.Node(1), x.Node(2)))
		part(x, 1, 2)
		quiesce()
		accepted := 0
		for _, c := range []*brokertest.Client{begin(t, x.Node(1), p), begin(t, x.Node(2), p)} {
			if brokertest.Next[*packet.Connack](c).Code == mqtt.Success {
				accepted++
			}
		}
		if accepted != 1 {
			t.Errorf("%d connections have a new session", accepted)
		}
	})
}

// TestCreate_TwoNodes: etcd and the names break the tie.
func TestCreate_TwoNodes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := clustertest.Start(t, 2)
		part(x, 1, 2)
		unavailable(t, x.Node(2), durable("c"))
		created(t, x.Node(1))
		x.Node(1).Blind(true)
		pass(12 * time.Second)
		unavailable(t, x.Node(1), durable("other"))
		found(t, x.Node(1))
		reconnect(t, x.Node(2), durable("other"))
	})
}

// TestCreate_CleanStartFencesClaim: the claim of a dead node does not refuse a clean start.
func TestCreate_CleanStartFencesClaim(t *testing.T) {
	fourNodes(t, func(t *testing.T, x *clustertest.Nodes, at *trap) {
		converge(x)
		x.Slow(50 * time.Millisecond)
		created(t, x.Node(1))
		part(x, 1, 2)
		part(x, 1, 3)
		part(x, 1, 4)
		x.Node(1).Kill()
		pass(time.Minute)
		p := durable("c")
		p.CleanStart = true
		if _, ack := x.Node(3).TryConnect(p); ack == nil || ack.Code.IsError() {
			t.Errorf("clean start with a quorum: %+v", ack)
		}
	})
}

// TestCreate_CleanStartInMinority: etcd is no quorum for a node that is cut off from a running majority.
func TestCreate_CleanStartInMinority(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := clustertest.Start(t, 3)
		couple(x, 1, 2)
		isolate(x, 3)
		p := durable("c")
		p.CleanStart = true
		unavailable(t, x.Node(3), p)
		found(t, x.Node(2))
	})
}
