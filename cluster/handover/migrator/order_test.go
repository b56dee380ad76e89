package migrator_test

import (
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lunemq/lunemq/broker/brokertest"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/cluster/clustertest"
	"github.com/lunemq/lunemq/cluster/clustertest/scenario"
	"github.com/lunemq/lunemq/cluster/transport/format"
)

// TestOrder_PublisherChangesNodes: the subscriber's node is cut off while a publisher goes from one node to another
// and back. Every message arrives once, and those published at one node keep their order.
func TestOrder_PublisherChangesNodes(t *testing.T) {
	for _, q := range []mqtt.QoS{mqtt.AtLeastOnce, mqtt.ExactlyOnce} {
		synctest.Test(t, func(t *testing.T) {
			x := clustertest.Start(t, 3)
			c, _ := scenario.ConnectPair(x, 3, 1)
			scenario.CutLink(x, 1, 3)
			scenario.CutLink(x, 2, 3)
			sent := map[int][]string{} // by node
			for i, payloads := range slices.Collect(slices.Chunk(scenario.Numbers(15), 5)) {
				node := 1 + i%2
				pub, _ := x.Node(node).Connect(scenario.Persistent("mover"))
				for _, p := range payloads {
					if code := pub.Publish(packet.Publish{Topic: "a", QoS: q, Payload: []byte(p)}); code.IsError() {
						t.Fatal(code)
					}
				}
				sent[node] = append(sent[node], payloads...)
			}
			x.Heal()
			got := scenario.ReceiveAll(t, c)
			for node, want := range sent {
				others := func(p string) bool { return !slices.Contains(want, p) }
				if have := slices.DeleteFunc(slices.Clone(got), others); !slices.Equal(have, want) {
					t.Errorf("QoS %d, published at node %d: got %q, want %q", q, node, have, want)
				}
			}
		})
	}
}

// TestOrder_MemberJoins: a node joins just after a session has begun to migrate, and a client publishes there. The
// order is kept.
func TestOrder_MemberJoins(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var at scenario.Trap
		x := clustertest.Open(t, 4, clustertest.Options{Disk: at.Disk})
		if err := x.Node(4).Leave(); err != nil {
			t.Fatal(err)
		}
		scenario.ConnectPair(x, 1, 3)
		joined := make(chan struct{})
		at.OnCopy("c", func() {
			x.Node(4).Start()
			scenario.Sleep(100 * time.Millisecond)
			x.Slow(20 * time.Millisecond) // the way by the old owner takes longer than the direct one
			close(joined)
		})
		c := scenario.SendConnect(t, x.Node(2), scenario.Persistent("c"))
		<-joined
		pub, _ := x.Node(4).Connect(packet.Connect{ClientID: "newcomer", CleanStart: true})
		want := scenario.Numbers(800)
		for _, p := range want {
			scenario.PublishEach(t, pub, p)
			scenario.Sleep(2 * time.Millisecond)
		}
		x.Heal()
		brokertest.Next[*packet.Connack](c)
		got := scenario.ReceiveAll(t, c)
		for i := range want {
			if i >= len(got) || got[i] != want[i] {
				t.Fatalf("got %d messages; message %d is not followed by its successor: %.10q", len(got), i-1, got[i:min(i+5, len(got))])
			}
		}
	})
}

// steadily publishes the payloads to a with QoS 2, faster than links answer, and calls the actions before the payloads at their
// indexes.
func steadily(n *clustertest.Node, payloads []string, actions map[int]func()) {
	for i, p := range payloads {
		if act := actions[i]; act != nil {
			act()
		}
		n.Inject(&mqtt.Message{Topic: "a", QoS: mqtt.ExactlyOnce, Payload: []byte(p)})
		scenario.Sleep(5 * time.Millisecond)
	}
}

// expectOrdered checks that a client receives exactly these messages, in this order.
func expectOrdered(t *testing.T, c *brokertest.Client, want []string) {
	t.Helper()
	if got := scenario.ReceiveAll(t, c); !slices.Equal(got, want) {
		t.Errorf("got %d messages, want %d in order: %v", len(got), len(want), got)
	}
}

// TestOrder_SubscriberChangesNodes: the session leaves node 1 while the publisher's node 3 cannot reach that one, or the next
// owner. The link returns under steady traffic.
func TestOrder_SubscriberChangesNodes(t *testing.T) {
	for _, cut := range []int{1, 2} {
		for _, route := range [][]int{{2}, {2, 1}, {2, 4}, {2, 4, 1}, {2, 1, 2}, {4, 3}} {
			for _, expiry := range []uint32{0, 3600} {
				if expiry == 0 && len(route) > 1 {
					continue
				}
				t.Run(fmt.Sprint(cut, route, expiry), func(t *testing.T) {
					synctest.Test(t, func(t *testing.T) {
						x := clustertest.Open(t, 4, clustertest.Options{Latency: 20 * time.Millisecond})
						c, _ := scenario.ConnectPair(x, 1, 3)
						c.Close()
						scenario.CutLink(x, cut, 3)
						actions := map[int]func(){100 * len(route): x.Heal}
						for i, node := range route {
							p := scenario.Persistent("c")
							if i == len(route)-1 {
								p.SessionExpiry = expiry
							}
							actions[10+100*i] = func() { c = scenario.SendConnect(t, x.Node(node), p) }
						}
						want := scenario.Numbers(100*len(route) + 300)
						steadily(x.Node(3), want, actions)
						expectOrdered(t, c, want)
						scenario.ExpectAtRest(t, x, 4)
					})
				})
			}
		}
	}
}

// TestOrder_FaultBetweenMarks: a node crashes while the queue has a place reserved for late messages.
func TestOrder_FaultBetweenMarks(t *testing.T) {
	for _, killed := range []int{1, 2, 3} {
		synctest.Test(t, func(t *testing.T) {
			var at scenario.Trap
			x := clustertest.Open(t, 4, clustertest.Options{Disk: at.Disk, Latency: 20 * time.Millisecond})
			c, _ := scenario.ConnectPair(x, 1, 3)
			c.Close()
			at.OnRecord(format.Segments, func() { x.Cut(3, 1) })
			want := scenario.Numbers(200)
			steadily(x.Node(3), want, map[int]func(){10: func() { scenario.SendConnect(t, x.Node(2), scenario.Persistent("c")) }})
			if at.Armed() {
				t.Fatal("no place was reserved")
			}
			scenario.ExpectUnavailable(t, x.Node(4), scenario.Persistent("c")) // the session is pinned
			x.Node(killed).Kill()
			x.Heal()
			x.Node(killed).Start()
			scenario.Converge(x)
			expectOrdered(t, scenario.ExpectResumed(t, x.Node(4)), want)
			scenario.ExpectAtRest(t, x, 4)
		})
	}
}

// TestOrder_Lifo: a queue without order loses nothing when a place is reserved in it.
func TestOrder_Lifo(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := clustertest.Open(t, 3, clustertest.Options{Latency: 20 * time.Millisecond, Set: []string{"queue_type=lifo"}})
		c, _ := scenario.ConnectPair(x, 1, 3)
		steadily(x.Node(3), scenario.Numbers(200), map[int]func(){10: func() { c = scenario.SendConnect(t, x.Node(2), scenario.Persistent("c")) }})
		scenario.Expect(t, c, scenario.Numbers(200)...)
		scenario.ExpectAtRest(t, x, 3)
	})
}

// TestOrder_SubscriptionIdentifier: messages keep it on every way to a session that migrates.
func TestOrder_SubscriptionIdentifier(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := clustertest.Open(t, 3, clustertest.Options{Latency: 20 * time.Millisecond})
		c, _ := scenario.ConnectPair(x, 1, 3)
		c.Send(&packet.Subscribe{PacketID: 9, SubscriptionID: 7, Topics: []packet.TopicFilter{{Filter: "a", QoS: mqtt.AtLeastOnce}}})
		brokertest.Next[*packet.Suback](c)
		steadily(x.Node(3), scenario.Numbers(200), map[int]func(){10: func() { c = scenario.SendConnect(t, x.Node(2), scenario.Persistent("c")) }})
		brokertest.Next[*packet.Connack](c)
		for range 200 {
			if m := c.Take(); !slices.Equal(m.SubscriptionIDs, []uint32{7}) {
				t.Fatalf("message %s has the identifiers %v", m.Payload, m.SubscriptionIDs)
			}
		}
	})
}

// TestOrder_SilentMember: CONNACK does not wait for a third node.
func TestOrder_SilentMember(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := clustertest.Open(t, 3, clustertest.Options{Failover: 5 * time.Second})
		p := scenario.Persistent(scenario.CoordinatedBy(x.Node(1)))
		x.Node(1).Connect(p)
		scenario.Converge(x)
		x.Cut(3, 1)
		x.Cut(3, 2)
		began := time.Now()
		if _, ack := x.Node(2).Connect(p); !ack.SessionPresent || time.Since(began) > 50*time.Millisecond {
			t.Errorf("got %+v after %v", ack, time.Since(began))
		}
		x.Heal()
		scenario.ExpectAtRest(t, x, 3)
	})
}

// TestOrder_LiveRouteIsLate: a session is resumed without expiry beyond a cut link, so its route becomes a live one. After the
// repair, the publisher's node must not switch to the new owner before it uses that route.
func TestOrder_LiveRouteIsLate(t *testing.T) {
	for _, absent := range []bool{false, true} { // from etcd
		t.Run(fmt.Sprint("absent=", absent), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				x := clustertest.Open(t, 4, clustertest.Options{Latency: 20 * time.Millisecond})
				c, _ := scenario.ConnectPair(x, 1, 3)
				c.Close()
				x.Node(2).Blind(absent)
				scenario.Sleep(12 * time.Second)
				scenario.CutLink(x, 2, 3)
				scenario.Subscribe(scenario.Publisher(x, 2), scenario.Filters(10000)) // these routes come first
				c = scenario.Reconnect(t, x.Node(2), packet.Connect{ClientID: "c"})
				want := scenario.Numbers(400)
				steadily(x.Node(3), want, map[int]func(){0: x.Heal})
				expectOrdered(t, c, want)
			})
		})
	}
}

// TestOrder_EarlierOwnerIsUnknown: a member that is cut off from etcd switches once it has learned of the node that the session has left.
func TestOrder_EarlierOwnerIsUnknown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := clustertest.Start(t, 4)
		if err := x.Node(4).Leave(); err != nil {
			t.Fatal(err)
		}
		scenario.Sleep(time.Second)
		x.Node(3).Blind(true)
		x.Node(4).Start()
		scenario.ExpectNewSession(t, x.Node(4))
		scenario.ExpectResumed(t, x.Node(1))
		scenario.Sleep(2 * time.Minute)
		x.Node(3).Blind(false)
		scenario.Converge(x)
		scenario.ExpectAtRest(t, x, 4)
	})
}
