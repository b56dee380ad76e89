package cluster_test

import (
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lunemq/lunemq/broker/brokertest"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/broker/store"
	"github.com/lunemq/lunemq/cluster/clustertest"
	"github.com/lunemq/lunemq/cluster/clustertest/scenario"
)

// TestStepAside: a node that cannot commit is not ready, and disconnects idle clients with persistent sessions. Other
// clients stay.
func TestStepAside(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := clustertest.Open(t, 3, clustertest.Options{Failover: scenario.ShortFailover})
		c, pub := scenario.ConnectPair(x, 1, 1)
		n := x.Node(1)
		if why := n.Ready(); why != nil {
			t.Fatal(why)
		}
		n.LoseQuorum()
		if n.Ready() == nil {
			t.Error("the node is ready")
		}
		if p := c.Ended(); p == nil || p.Code != mqtt.UseAnotherServer {
			t.Errorf("got %+v, want DISCONNECT", p)
		}
		scenario.Quiesce()
		if code := pub.Publish(packet.Publish{Topic: "b", QoS: mqtt.AtLeastOnce}); code.IsError() {
			t.Errorf("a client without a persistent session got %v", code)
		}
		n.Kill()
	})
}

// TestLowDisk_Forwarded: QoS 2 messages for a node that cannot store them wait at their sender, and arrive once and in
// order when it can. Meanwhile the link stays up.
func TestLowDisk_Forwarded(t *testing.T) {
	for _, filter := range []string{"a", "$share/g/a"} {
		t.Run(filter, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				x := clustertest.Open(t, 2, clustertest.Options{})
				c, _ := x.Node(1).Connect(scenario.Persistent("c"))
				c.Subscribe(mqtt.ExactlyOnce, filter)
				clean, _ := x.Node(1).Connect(packet.Connect{ClientID: "clean", CleanStart: true})
				clean.Subscribe(mqtt.ExactlyOnce, "a", "b")
				pub, _ := x.Node(2).Connect(packet.Connect{ClientID: "pub", CleanStart: true})
				scenario.Converge(x)
				splits := x.Node(2).Metrics.NetsplitDetected.Count()
				x.Node(1).LowDisk(true)
				want := []string{"1", "2", "3"}
				scenario.PublishEach(t, pub, want...)
				scenario.Quiesce()
				if n := x.Node(2).Metrics.NetsplitDetected.Count() - splits; n > 0 {
					t.Errorf("the link went down %d times", n)
				}
				early := scenario.ReceiveAll(t, clean)
				pub.Publish(packet.Publish{Topic: "b", Payload: []byte("QoS 0")})
				scenario.Expect(t, clean, "QoS 0")
				x.Node(1).LowDisk(false)
				scenario.Quiesce()
				for _, got := range [][]string{scenario.ReceiveAll(t, c), append(early, scenario.ReceiveAll(t, clean)...)} {
					if !slices.Equal(got, want) {
						t.Errorf("got %q, want %q", got, want)
					}
				}
			})
		})
	}
}

// TestLowDisk_WhileRouting: the disk runs low after a QoS 2 message was routed, and before its commit. The message is
// stored, whether it comes from a client or another node.
func TestLowDisk_WhileRouting(t *testing.T) {
	for from := 1; from <= 2; from++ {
		synctest.Test(t, func(t *testing.T) {
			var armed atomic.Bool
			x := clustertest.Open(t, 2, clustertest.Options{})
			c, pub := scenario.ConnectPair(x, 1, from)
			x.Node(1).Router.Subscribe("", mqtt.Subscription{Filter: "a"}, &tripwire{func() {
				x.Node(1).LowDisk(armed.Swap(false))
			}}, false)
			armed.Store(true)
			scenario.PublishEach(t, pub, "x")
			scenario.Quiesce()
			x.Node(1).LowDisk(false)
			scenario.Expect(t, c, "x")
		})
	}
}

// tripwire is a subscriber that calls a function for each message.
type tripwire struct{ f func() }

func (*tripwire) Key() mqtt.SessionKey      { return mqtt.SessionKey{ClientID: "tripwire"} }
func (*tripwire) Flush(time.Time)           {}
func (*tripwire) Persistent() bool          { return false }
func (*tripwire) Readiness() mqtt.Readiness { return mqtt.Idle }

func (w *tripwire) Deliver(_ time.Time, run *packet.Burst, _ mqtt.Delivery, _ mqtt.Readiness, _ *store.Batch) (int, bool) {
	w.f()
	return run.Count, false
}

// TestLowDisk_Sender: a QoS 2 message that its node cannot store for another node is refused before anybody has it.
func TestLowDisk_Sender(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := clustertest.Open(t, 2, clustertest.Options{})
		_, pub := scenario.ConnectPair(x, 1, 2)
		clean, _ := x.Node(2).Connect(packet.Connect{ClientID: "clean", CleanStart: true})
		clean.Subscribe(mqtt.ExactlyOnce, "a")
		x.Node(2).LowDisk(true)
		if code := pub.Publish(packet.Publish{Topic: "a", QoS: mqtt.ExactlyOnce}); !code.IsError() {
			t.Errorf("got %v", code)
		}
		scenario.Expect(t, clean)
	})
}

// TestLowDisk_WhilePublisherWaits: a QoS 2 message is committed, and the disk runs low while a QoS 1 message of the same batch waits for
// another node. The QoS 2 message will be delivered, so it must not be refused.
func TestLowDisk_WhilePublisherWaits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := clustertest.Open(t, 2, clustertest.Options{})
		c, pub := scenario.ConnectPair(x, 1, 2)
		x.Cut(2, 1)
		pub.Send(&packet.Publish{Topic: "a", QoS: mqtt.AtLeastOnce, PacketID: 1, Payload: []byte("x")},
			&packet.Publish{Topic: "a", QoS: mqtt.ExactlyOnce, PacketID: 2, Payload: []byte("x")})
		synctest.Wait()
		x.Node(2).LowDisk(true)
		if first, second := brokertest.Await[*packet.Puback](pub), brokertest.Await[*packet.Pubrec](pub); first.Code.IsError() || second.Code.IsError() {
			t.Errorf("got %+v and %+v", first, second)
		}
		x.Heal()
		scenario.Converge(x)
		scenario.Expect(t, c, "x", "x")
	})
}

// TestHandoff_CountsFailedCommit: a delivery that cannot be added to the handoff queue is counted as dropped.
func TestHandoff_CountsFailedCommit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := clustertest.Open(t, 2, clustertest.Options{})
		c, _ := x.Node(1).Connect(scenario.Persistent("c"))
		c.Subscribe(mqtt.AtLeastOnce, "a")
		n := x.Node(2)
		pub, _ := n.Connect(packet.Connect{ClientID: "pub", CleanStart: true})
		scenario.Converge(x)
		x.Cut(2, 1)
		n.LowDisk(true)
		pub.Send(&packet.Publish{Topic: "a", QoS: mqtt.AtLeastOnce, PacketID: 1})
		scenario.Quiesce()
		if got, bad := n.Metrics.Dropped(int(mqtt.DropStoreFailed)).Count(), n.Imbalance(); got != 1 || bad != "" {
			t.Errorf("%d drops; %s", got, bad)
		}
		x.Sever(1, 2)
	})
}

// TestLowDisk_QueueMove: the messages that the store cannot move stay in their session.
func TestLowDisk_QueueMove(t *testing.T) {
	for node := 1; node <= 2; node++ {
		scenario.ThreeNodes(t, fmt.Sprint("to node ", node), clustertest.Options{}, func(t *testing.T, x *clustertest.Nodes) {
			offlineMember(x, 1, "c")
			scenario.PublishEach(t, scenario.Publisher(x, 1), scenario.Numbers(3)...)
			target, _ := x.Node(node).Connect(scenario.Persistent("target"))
			target.Close()
			scenario.Converge(x)
			x.Node(1).LowDisk(true)
			if got := x.Node(1).Broker.Admin("queue move client-id=c to=target --yes"); !strings.Contains(got, "min_free_disk") {
				t.Error(got)
			}
			x.Node(1).LowDisk(false)
			expectInAnyOrder(t, scenario.Reconnect(t, x.Node(1), scenario.Persistent("c")), 3)
		})
	}
}

// TestLowDisk_AcknowledgementBesideRefusal: a PUBACK counts although the SUBSCRIBE in the same read is refused.
func TestLowDisk_AcknowledgementBesideRefusal(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := clustertest.Start(t, 1)
		c, _ := x.Node(1).Connect(scenario.Persistent("c"))
		c.Subscribe(mqtt.AtLeastOnce, "a")
		scenario.PublishEach(t, scenario.Publisher(x, 1), "once")
		m := brokertest.Next[*packet.Publish](c)
		x.Node(1).LowDisk(true)
		c.Send(&packet.Puback{PacketID: m.PacketID}, &packet.Subscribe{PacketID: 9, Topics: []packet.TopicFilter{{Filter: "b"}}})
		if ack := brokertest.Next[*packet.Suback](c); !ack.Codes[0].IsError() {
			t.Fatal("the subscription is not refused")
		}
		x.Node(1).Shutdown()
		x.Node(1).Start()
		scenario.Expect(t, scenario.ExpectResumed(t, x.Node(1)))
	})
}

// TestLowDisk_StandaloneWill: a will has no publisher that could repeat it.
func TestLowDisk_StandaloneWill(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := clustertest.Open(t, 1, clustertest.Options{Standalone: true})
		offlineMember(x, 1, "c")
		device, _ := x.Node(1).Connect(packet.Connect{ClientID: "device", Will: &packet.Will{Topic: "a", QoS: 1, Payload: []byte("gone")}})
		x.Node(1).LowDisk(true)
		device.Close()
		scenario.Quiesce()
		x.Node(1).Kill()
		x.Node(1).Start()
		scenario.Expect(t, scenario.ExpectResumed(t, x.Node(1)), "gone")
	})
}
