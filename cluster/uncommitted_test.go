package cluster_test

import (
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lunemq/lunemq/broker/brokertest"
	"github.com/lunemq/lunemq/broker/brokertest/timetest"
	"github.com/lunemq/lunemq/broker/core"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/broker/store"
	"github.com/lunemq/lunemq/cluster/clustertest"
	"github.com/lunemq/lunemq/cluster/clustertest/scenario"
)

// hasOp reports whether a batch has a change of a kind for a client.
func hasOp(b *store.Batch, kind store.OpKind, client string) bool {
	return slices.ContainsFunc(b.Ops, func(op store.Op) bool { return op.Kind == kind && op.Key.ClientID == client })
}

// TestQoS2_DowngradedNotForwarded: a node crashes after it has stored the packet identifier of a QoS 2 message, and before
// the node of a QoS 1 subscriber has the message. The publisher's retransmission is not routed again.
func TestQoS2_DowngradedNotForwarded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := clustertest.Open(t, 3, clustertest.Options{Failover: 10 * time.Second})
		c, _ := x.Node(1).Connect(scenario.Persistent("c"))
		c.Subscribe(mqtt.AtLeastOnce, "a")
		pub, _ := x.Node(2).Connect(scenario.Persistent("pub"))
		scenario.Converge(x)
		x.Cut(2, 1)
		m := packet.Publish{Topic: "a", QoS: mqtt.ExactlyOnce, PacketID: 7, Payload: []byte("x")}
		pub.Send(&m)
		scenario.Sleep(10 * time.Millisecond)
		x.Node(2).Kill()
		x.Heal()
		x.Node(2).Start()
		scenario.Converge(x)
		pub, _ = x.Node(2).Connect(scenario.Persistent("pub"))
		m.Dup = true
		pub.Send(&m)
		brokertest.Next[*packet.Pubrec](pub)
		scenario.Expect(t, c, "x")
	})
}

// slowRecord is a store that reports the next commit of the session record of pub late, once it is armed.
type slowRecord struct {
	store.Store
	armed *atomic.Bool
}

func (s slowRecord) Commit(b *store.Batch, done func(error)) {
	if hasOp(b, store.PutSession, "pub") && s.armed.Swap(false) {
		s.Store.Commit(b, func(err error) { timetest.AfterFunc(100*time.Millisecond, func() { done(err) }) })
		return
	}
	s.Store.Commit(b, done)
}

// TestQoS2_RepeatedBeforeCommit: a client repeats a PUBLISH or PUBREL on a new connection while the commit for the old
// connection's packet is pending. It gets no acknowledgement, since a restart would undo what that confirms.
func TestQoS2_RepeatedBeforeCommit(t *testing.T) {
	m := &packet.Publish{Topic: "a", QoS: mqtt.ExactlyOnce, PacketID: 7, Payload: []byte("x")}
	for name, p := range map[string]packet.Packet{"PUBLISH": m, "PUBREL": &packet.Pubrel{PacketID: 7}} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var armed atomic.Bool
				x := clustertest.Open(t, 3, clustertest.Options{Failover: 10 * time.Second, Break: func(b *core.Broker) {
					b.Server.Store = slowRecord{b.Store, &armed}
				}})
				n := x.Node(1)
				c, _ := n.Connect(scenario.Persistent("c"))
				c.Subscribe(mqtt.ExactlyOnce, "a")
				old, _ := n.Connect(scenario.Persistent("pub"))
				if name == "PUBREL" {
					old.Send(m)
					brokertest.Next[*packet.Pubrec](old)
				}
				scenario.Converge(x)
				armed.Store(true)
				pub := scenario.SendConnect(t, n, scenario.Persistent("pub"))
				scenario.Sleep(10 * time.Millisecond)
				n.Stall()
				old.Send(p)
				brokertest.Next[*packet.Connack](pub)
				pub.Send(p)
				pub.Silent(time.Second)
				n.Kill()
			})
		})
	}
}

// TestOwnership_RenewedDuringMigration: a node has lost its latest ownership record in a crash, and gets it back from its
// peers while one of them asks for the session. The session has an owner at all times: otherwise a third node would give
// its client a new one.
func TestOwnership_RenewedDuringMigration(t *testing.T) {
	for seed := range uint64(4) {
		synctest.Test(t, func(t *testing.T) {
			var x *clustertest.Nodes
			var armed atomic.Bool
			x = clustertest.Open(t, 3, clustertest.Options{Failover: 10 * time.Second, Latency: 5 * time.Millisecond, Seed: seed,
				Disk: func(b *store.Batch) {
					if armed.Load() && !hasOp(b, store.PutSession, "c") {
						x.Node(1).Stall()
					}
				}})
			c, _ := x.Node(1).Connect(scenario.Persistent("c"))
			c.Close()
			scenario.Converge(x)
			armed.Store(true)
			scenario.SendConnect(t, x.Node(1), scenario.Persistent("c"))
			scenario.Sleep(100 * time.Millisecond)
			armed.Store(false)
			x.Node(1).Kill()
			scenario.SendConnect(t, x.Node(2), scenario.Persistent("c"))
			scenario.Sleep(100 * time.Millisecond)
			x.Node(1).Start()
			for range 2000 {
				if scenario.Sleep(time.Millisecond); x.Node(3).Registry.Coordinator.Owner(mqtt.SessionKey{ClientID: "c"}) == "" {
					t.Fatalf("seed %d: the session has no owner", seed)
				}
			}
		})
	}
}

// TestOwnership_RenewedAfterUncommittedEnd: the other nodes learn that a session has ended, but a crash revives it. Its client
// must not get a second one, even if they have forgotten the deletion by then.
func TestOwnership_RenewedAfterUncommittedEnd(t *testing.T) {
	for _, stalled := range []time.Duration{50 * time.Millisecond, 20 * time.Second, 30 * time.Second, 40 * time.Second} {
		synctest.Test(t, func(t *testing.T) {
			x := clustertest.Open(t, 3, clustertest.Options{Failover: 10 * time.Second})
			n := x.Node(1)
			c, _ := n.Connect(scenario.Persistent("c"))
			c.Subscribe(mqtt.AtLeastOnce, "a")
			scenario.Converge(x)
			n.LoseQuorum()
			n.Registry.Disconnect(time.Now(), mqtt.SessionKey{ClientID: "c"}, mqtt.AdministrativeAction, true)
			scenario.Sleep(stalled)
			n.Kill()
			n.Start()
			scenario.Converge(x)
			x.Node(2).Connect(scenario.Persistent("c"))
			if scenario.Sleep(3 * time.Second); n.Registry.Len() != 0 {
				t.Errorf("after a stall of %v the client has two sessions", stalled)
			}
		})
	}
}

// TestRemoval_NotCommitted: a crash revives a subscription whose removal was not committed. It gets all messages that were
// acknowledged meanwhile.
func TestRemoval_NotCommitted(t *testing.T) {
	for name, remove := range map[string]func(*testing.T, *clustertest.Node, *brokertest.Client){
		"UNSUBSCRIBE": func(_ *testing.T, _ *clustertest.Node, c *brokertest.Client) {
			c.Send(&packet.Unsubscribe{PacketID: 9, Filters: []string{"a"}})
		},
		"deleted": func(_ *testing.T, n *clustertest.Node, _ *brokertest.Client) {
			n.Registry.Disconnect(time.Now(), mqtt.SessionKey{ClientID: "c"}, mqtt.AdministrativeAction, true)
		},
		"clean start": func(t *testing.T, n *clustertest.Node, c *brokertest.Client) {
			c.Close()
			synctest.Wait()
			scenario.SendConnect(t, n, scenario.CleanStart)
		},
	} {
		scenario.ThreeNodes(t, name, clustertest.Options{Failover: 10 * time.Second}, func(t *testing.T, x *clustertest.Nodes) {
			n, near := x.Node(1), scenario.Publisher(x, 1)
			c, far := scenario.ConnectPair(x, 1, 2)
			n.Stall()
			remove(t, n, c)
			scenario.Quiesce()
			scenario.Publish(t, far, mqtt.AtLeastOnce)
			scenario.Publish(t, far, mqtt.ExactlyOnce)
			near.Send(&packet.Publish{Topic: "a", QoS: mqtt.AtLeastOnce, PacketID: 1})
			near.Silent(time.Second)
			n.Kill()
			n.Start()
			scenario.Expect(t, scenario.ExpectResumed(t, n), "x", "x")
		})
	}
}

// lateRemoval is a store at which the batch that removes or narrows the subscription of c never arrives, once it is armed.
type lateRemoval struct {
	store.Store
	armed *atomic.Bool
}

func (s lateRemoval) Commit(b *store.Batch, done func(error)) {
	if b.Sync && (hasOp(b, store.DeleteSubscription, "c") || hasOp(b, store.PutSubscription, "c") || hasOp(b, store.DeleteSession, "c")) &&
		s.armed.Swap(false) {
		timetest.AfterFunc(time.Second, func() { done(store.ErrFenced) })
		return
	}
	s.Store.Commit(b, done)
}

// TestRemoval_Overtaken: a message that has missed a subscription is committed before the batch that removes it, and the node
// crashes in between. The subscription does not return without the message.
func TestRemoval_Overtaken(t *testing.T) {
	for _, how := range []string{"UNSUBSCRIBE", "QoS 0", "clean start", "expiry 0"} {
		var armed atomic.Bool
		o := clustertest.Options{Failover: 10 * time.Second, Break: func(b *core.Broker) { b.Server.Store = lateRemoval{b.Store, &armed} }}
		scenario.ThreeNodes(t, how, o, func(t *testing.T, x *clustertest.Nodes) {
			n := x.Node(1)
			other := scenario.Reconnect(t, n, scenario.Persistent("other"))
			other.Subscribe(mqtt.ExactlyOnce, "a")
			c, far := scenario.ConnectPair(x, 1, 2)
			armed.Store(true)
			switch how {
			case "UNSUBSCRIBE":
				c.Send(&packet.Unsubscribe{PacketID: 9, Filters: []string{"a"}})
			case "QoS 0":
				c.Send(&packet.Subscribe{PacketID: 9, Topics: []packet.TopicFilter{{Filter: "a"}}})
			default:
				scenario.SendConnect(t, n, packet.Connect{ClientID: "c", CleanStart: how == "clean start"})
			}
			scenario.Sleep(10 * time.Millisecond)
			if scenario.PublishEach(t, far, "missed"); armed.Load() {
				t.Fatal("no batch was held back")
			}
			n.Kill()
			n.Start()
			scenario.Converge(x)
			scenario.PublishEach(t, far, "later")
			scenario.Quiesce()
			scenario.Expect(t, scenario.Reconnect(t, x.Node(2), scenario.Persistent("c")))
		})
	}
}
