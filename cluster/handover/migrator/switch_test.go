package migrator_test

import (
	"slices"
	"strconv"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lunemq/lunemq/broker/brokertest"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/cluster/clustertest"
	"github.com/lunemq/lunemq/cluster/clustertest/scenario"
	"github.com/lunemq/lunemq/cluster/transport/format"
)

// TestSwitch_MemberLeaves: the old owner still has messages of a node that has left the cluster.
func TestSwitch_MemberLeaves(t *testing.T) {
	scenario.FourNodes(t, func(t *testing.T, x *clustertest.Nodes, at *scenario.Trap) {
		_, pub := scenario.ConnectPair(x, 1, 3)
		at.OnClaim("c", func() { scenario.CutLink(x, 1, 2) })
		c := scenario.ExpectResumed(t, x.Node(2))
		scenario.Quiesce()
		scenario.PublishEach(t, pub, scenario.Numbers(5)...)
		if err := x.Node(3).Leave(); err != nil {
			t.Fatal(err)
		}
		scenario.Quiesce()
		x.Heal()
		scenario.Converge(x)
		scenario.Expect(t, c, scenario.Numbers(5)...)
	})
}

// TestSwitch_FirstPackets: a client that has just changed nodes is served like any other.
func TestSwitch_FirstPackets(t *testing.T) {
	for name, f := range map[string]func(*testing.T, *clustertest.Nodes, *brokertest.Client){
		"unsubscribe": func(t *testing.T, x *clustertest.Nodes, c *brokertest.Client) {
			c.Send(&packet.Unsubscribe{PacketID: 4, Filters: []string{"a"}})
			brokertest.Next[*packet.Unsuback](c)
			steadily(x.Node(3), scenario.Numbers(10), nil)
			scenario.Expect(t, c)
		},
		"nolocal": func(t *testing.T, x *clustertest.Nodes, c *brokertest.Client) {
			c.Send(&packet.Publish{Topic: "n", QoS: 1, PacketID: 3, Payload: []byte("x")})
			scenario.Expect(t, c)
		},
		"pipelined": func(t *testing.T, x *clustertest.Nodes, c *brokertest.Client) {
			c.Send(&packet.Subscribe{PacketID: 9, Topics: []packet.TopicFilter{{Filter: "b", QoS: 1}}},
				&packet.Publish{Topic: "b", QoS: 1, PacketID: 3, Payload: []byte("x")})
			scenario.Expect(t, c, "x")
		},
		"downgrade": func(t *testing.T, x *clustertest.Nodes, c *brokertest.Client) {
			c.Send(&packet.Subscribe{PacketID: 9, Topics: []packet.TopicFilter{{Filter: "a", QoS: 0}}})
			steadily(x.Node(3), scenario.Numbers(10), nil)
			scenario.Expect(t, c, scenario.Numbers(10)...)
		},
	} {
		t.Run(name, func(t *testing.T) {
			scenario.FourNodes(t, func(t *testing.T, x *clustertest.Nodes, at *scenario.Trap) {
				c, _ := scenario.ConnectPair(x, 1, 3)
				c.Send(&packet.Subscribe{PacketID: 9, Topics: []packet.TopicFilter{{Filter: "n", QoS: 1, NoLocal: true}}})
				scenario.Converge(x)
				f(t, x, scenario.ExpectResumed(t, x.Node(2)))
			})
		})
	}
}

// TestSwitch_RetainedUpdate: a subscription right after CONNACK gets a retained message that is written meanwhile.
func TestSwitch_RetainedUpdate(t *testing.T) {
	scenario.FourNodes(t, func(t *testing.T, x *clustertest.Nodes, at *scenario.Trap) {
		_, pub := scenario.ConnectPair(x, 1, 2)
		pub.Publish(packet.Publish{Topic: "r", QoS: 1, Retain: true, Payload: []byte("old")})
		scenario.Converge(x)
		x.Slow(10 * time.Millisecond)
		c := scenario.ExpectResumed(t, x.Node(2))
		c.Send(&packet.Subscribe{PacketID: 9, Topics: []packet.TopicFilter{{Filter: "r", QoS: 1}}})
		scenario.Sleep(5 * time.Millisecond)
		pub.Publish(packet.Publish{Topic: "r", QoS: 1, Retain: true, Payload: []byte("new")})
		if got := scenario.ReceiveAll(t, c); !slices.Contains(got, "new") {
			t.Errorf("got %q", got)
		}
	})
}

// TestSwitch_HigherQoS: replacing a subscription does not interrupt its messages (MQTT 5.0 §3.8.4).
func TestSwitch_HigherQoS(t *testing.T) {
	scenario.FourNodes(t, func(t *testing.T, x *clustertest.Nodes, at *scenario.Trap) {
		c, _ := scenario.ConnectPair(x, 1, 2)
		c.Subscribe(0, "a")
		scenario.Converge(x)
		x.Slow(10 * time.Millisecond)
		c = scenario.ExpectResumed(t, x.Node(2))
		c.Send(&packet.Subscribe{PacketID: 9, Topics: []packet.TopicFilter{{Filter: "a", QoS: 1}}})
		steadily(x.Node(2), scenario.Numbers(20), nil)
		scenario.Expect(t, c, scenario.Numbers(20)...)
	})
}

// TestSwitch_QueueLimit: messages for a reserved place count for the limits of the queue.
func TestSwitch_QueueLimit(t *testing.T) {
	scenario.FourNodes(t, func(t *testing.T, x *clustertest.Nodes, at *scenario.Trap) {
		scenario.ConnectPair(x, 1, 3)
		scenario.CutLink(x, 2, 4) // node 4 does not switch
		at.OnRecord(format.Segments, func() { scenario.CutLink(x, 3, 1) })
		var c *brokertest.Client
		steadily(x.Node(3), scenario.Numbers(200), map[int]func(){10: func() { c = scenario.SendConnect(t, x.Node(2), scenario.Persistent("c")) }})
		c.Close()
		scenario.Quiesce()
		steadily(x.Node(4), scenario.Numbers(500), nil)
		x.Heal()
		scenario.Converge(x)
		if got := scenario.ReceiveAll(t, scenario.ExpectResumed(t, x.Node(2))); len(got) > 300 {
			t.Errorf("%d messages in a queue for 100", len(got))
		}
		scenario.ExpectAtRest(t, x, 4)
	}, "max_offline_messages=100")
}

// TestSwitch_CleanStart: a clean start ends a session that is pinned.
func TestSwitch_CleanStart(t *testing.T) {
	for _, node := range []int{2, 4} {
		scenario.FourNodes(t, func(t *testing.T, x *clustertest.Nodes, at *scenario.Trap) {
			c, pub := scenario.ConnectPair(x, 1, 2)
			c.Close()
			at.OnRecord(format.Segments, func() { scenario.CutLink(x, 3, 1) })
			steadily(x.Node(3), scenario.Numbers(200), map[int]func(){10: func() { c = scenario.SendConnect(t, x.Node(2), scenario.Persistent("c")) }})
			p := scenario.Persistent("c")
			p.CleanStart = true
			c = scenario.Reconnect(t, x.Node(node), p)
			c.Subscribe(2, "a")
			scenario.PublishEach(t, pub, "x")
			x.Heal()
			scenario.Expect(t, c, "x")
			scenario.ExpectAtRest(t, x, 4)
		})
	}
}

// TestSwitch_OldOwnerCutOff: the client's own node has not switched. No Local holds, and a subscription that the old owner lacks
// is not acknowledged.
func TestSwitch_OldOwnerCutOff(t *testing.T) {
	scenario.FourNodes(t, func(t *testing.T, x *clustertest.Nodes, at *scenario.Trap) {
		c, _ := scenario.ConnectPair(x, 1, 3)
		c.Send(&packet.Subscribe{PacketID: 9, Topics: []packet.TopicFilter{{Filter: "a", QoS: 2, NoLocal: true}}})
		scenario.Converge(x)
		at.OnClaim("c", func() { scenario.CutLink(x, 1, 2) })
		c = scenario.ExpectResumed(t, x.Node(2))
		scenario.PublishEach(t, c, "own")
		c.Send(&packet.Subscribe{PacketID: 9, Topics: []packet.TopicFilter{{Filter: "b", QoS: 1}}})
		if p, _ := c.Receive(); p != nil && p.Type() == packet.TypeSuback {
			t.Errorf("got %+v", p)
		}
		x.Heal()
		scenario.Expect(t, scenario.ExpectResumed(t, x.Node(2)))
		scenario.ExpectAtRest(t, x, 4)
	})
}

// TestSwitch_OldOwnerRemoved: the members still have what they had queued for an old owner that has failed. The client gets each
// message once, whether or not its member had switched.
func TestSwitch_OldOwnerRemoved(t *testing.T) {
	f := func(name string, before, after func(*testing.T, *clustertest.Nodes)) {
		t.Run(name, func(t *testing.T) {
			scenario.FourNodes(t, func(t *testing.T, x *clustertest.Nodes, _ *scenario.Trap) {
				scenario.ConnectPair(x, 1, 3)
				scenario.CutLink(x, 1, 3) // node 3 does not switch, and node 4 does
				scenario.ExpectResumed(t, x.Node(2)).Close()
				scenario.Sleep(5 * time.Second)
				x.Node(1).Kill()
				var want []string
				publish := func() {
					for _, n := range []int{3, 4} {
						want = append(want, strconv.Itoa(len(want)))
						scenario.PublishEach(t, scenario.Publisher(x, n), want[len(want)-1])
					}
				}
				publish()
				publish()
				before(t, x)
				if err := x.Node(4).TakeOut(x.Node(1), "--yes"); err != nil {
					t.Fatal(err)
				}
				for range 3 {
					publish()
					scenario.Sleep(2 * time.Second)
				}
				after(t, x)
				scenario.Sleep(time.Minute)
				publish()
				scenario.Expect(t, scenario.ExpectResumed(t, x.Node(2)), want...)
				scenario.ExpectAtRest(t, x, 4)
			})
		})
	}
	nothing := func(*testing.T, *clustertest.Nodes) {}
	restart := func(n int) func(*testing.T, *clustertest.Nodes) {
		return func(_ *testing.T, x *clustertest.Nodes) {
			x.Node(n).Kill()
			x.Node(n).Start()
			scenario.Sleep(15 * time.Second)
		}
	}
	moveTo := func(n int) func(*testing.T, *clustertest.Nodes) {
		return func(t *testing.T, x *clustertest.Nodes) {
			scenario.ExpectResumed(t, x.Node(n)).Close()
		}
	}
	f("plain", nothing, nothing)
	f("the owner restarts", restart(2), nothing)
	f("the member restarts", restart(3), nothing)
	f("the session moves on", moveTo(4), nothing)
	f("the session moves to the member", moveTo(3), nothing)
	f("the owner is down", func(_ *testing.T, x *clustertest.Nodes) { x.Node(2).Kill() },
		func(_ *testing.T, x *clustertest.Nodes) { x.Node(2).Start() })
	f("the owner is cut off", func(_ *testing.T, x *clustertest.Nodes) {
		x.Node(2).Blind(true)
		scenario.CutLink(x, 2, 3)
		scenario.Sleep(10 * time.Second)
	}, func(_ *testing.T, x *clustertest.Nodes) {
		x.Heal()
		scenario.Sleep(10 * time.Second)
		x.Node(2).Blind(false)
	})
	f("the owner learns late", func(_ *testing.T, x *clustertest.Nodes) { x.Node(2).Blind(true) },
		func(_ *testing.T, x *clustertest.Nodes) { x.Node(2).Blind(false) })
}

// TestSwitch_ChangesShareAMessage: an unreachable old owner is not sent all subscriptions for each change, but learns the last ones,
// also after a restart of the owner.
func TestSwitch_ChangesShareAMessage(t *testing.T) {
	scenario.FourNodes(t, func(t *testing.T, x *clustertest.Nodes, _ *scenario.Trap) {
		c, pub := scenario.ConnectPair(x, 1, 3)
		c.Subscribe(1, scenario.Numbers(30)...)
		scenario.CutLink(x, 2, 3) // node 3 does not switch
		c = scenario.ExpectResumed(t, x.Node(2))
		scenario.Sleep(10 * time.Second)
		x.Node(1).Kill()
		for _, filter := range scenario.Numbers(30) {
			c.Send(&packet.Unsubscribe{PacketID: 4, Filters: []string{filter}})
			brokertest.Next[*packet.Unsuback](c)
			scenario.Sleep(10 * time.Millisecond)
		}
		c.Send(&packet.Subscribe{PacketID: 9, Topics: []packet.TopicFilter{{Filter: "b", QoS: 1}}})
		scenario.Sleep(time.Second)
		if n := x.Node(2).Cluster.Waiting(); n != 1 {
			t.Errorf("%d messages wait", n)
		}
		x.Node(2).Kill()
		x.Node(2).Start()
		x.Node(1).Start()
		scenario.Sleep(20 * time.Second)
		c = scenario.ExpectResumed(t, x.Node(2))
		pub.Publish(packet.Publish{Topic: "b", QoS: 1, Payload: []byte("x")})
		scenario.Expect(t, c, "x")
	})
}

// TestSwitch_StaleNotice: the first owner keeps the subscriptions of the third, although those of the second reach it later.
func TestSwitch_StaleNotice(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := clustertest.Start(t, 4)
		c, pub := scenario.ConnectPair(x, 1, 4)
		c.Subscribe(1, "old")
		keepDetour := func() { // node 4 does not switch
			scenario.CutLink(x, 2, 4)
			scenario.CutLink(x, 3, 4)
		}
		keepDetour()
		c = scenario.ExpectResumed(t, x.Node(2))
		scenario.Sleep(5 * time.Second)
		scenario.CutLink(x, 1, 2)
		c.Send(&packet.Unsubscribe{PacketID: 4, Filters: []string{"old"}})
		brokertest.Next[*packet.Unsuback](c)
		scenario.Quiesce()
		c = scenario.ExpectResumed(t, x.Node(3))
		c.Subscribe(1, "b")
		scenario.Quiesce()
		x.Heal()
		keepDetour()
		scenario.Sleep(10 * time.Second)
		pub.Publish(packet.Publish{Topic: "b", QoS: 1, Payload: []byte("x")})
		scenario.Expect(t, c, "x")
		x.Heal()
		scenario.ExpectAtRest(t, x, 4)
	})
}
