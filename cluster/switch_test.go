package cluster_test

import (
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lunemq/lunemq/broker/brokertest"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/broker/store"
	"github.com/lunemq/lunemq/cluster/clustertest"
	"github.com/lunemq/lunemq/cluster/transport/format"
)

// fourNodes runs a test on four nodes with latency, without and with replicas.
func fourNodes(t *testing.T, test func(*testing.T, *clustertest.Nodes, *trap), set ...string) {
	for _, d := range []time.Duration{0, 5 * time.Second} {
		t.Run(fmt.Sprint("replicas=", d > 0), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var at trap
				o := clustertest.Options{Disk: at.disk, Latency: 20 * time.Millisecond, Failover: d, FailoverAfter: d, Set: set}
				test(t, clustertest.Open(t, 4, o), &at)
			})
		})
	}
}

// TestSwitch_MemberLeaves: the old owner still has messages of a node that has left the cluster.
func TestSwitch_MemberLeaves(t *testing.T) {
	fourNodes(t, func(t *testing.T, x *clustertest.Nodes, at *trap) {
		_, pub := couple(x, 1, 3)
		at.onClaim("c", func() { part(x, 1, 2) })
		c := found(t, x.Node(2))
		quiesce()
		publishEach(t, pub, numbers(5)...)
		if err := x.Node(3).Leave(); err != nil {
			t.Fatal(err)
		}
		quiesce()
		x.Heal()
		converge(x)
		expect(t, c, numbers(5)...)
	})
}

// TestSwitch_FirstPackets: a client that has just changed nodes is served like any other.
func TestSwitch_FirstPackets(t *testing.T) {
	for name, f := range map[string]func(*testing.T, *clustertest.Nodes, *brokertest.Client){
		"unsubscribe": func(t *testing.T, x *clustertest.Nodes, c *brokertest.Client) {
			c.Send(&packet.Unsubscribe{PacketID: 4, Filters: []string{"a"}})
			brokertest.Next[*packet.Unsuback](c)
			steadily(x.Node(3), numbers(10), nil)
			expect(t, c)
		},
		"nolocal": func(t *testing.T, x *clustertest.Nodes, c *brokertest.Client) {
			c.Send(&packet.Publish{Topic: "n", QoS: 1, PacketID: 3, Payload: []byte("x")})
			expect(t, c)
		},
		"pipelined": func(t *testing.T, x *clustertest.Nodes, c *brokertest.Client) {
			c.Send(&packet.Subscribe{PacketID: 9, Topics: []packet.TopicFilter{{Filter: "b", QoS: 1}}},
				&packet.Publish{Topic: "b", QoS: 1, PacketID: 3, Payload: []byte("x")})
			expect(t, c, "x")
		},
		"downgrade": func(t *testing.T, x *clustertest.Nodes, c *brokertest.Client) {
			c.Send(&packet.Subscribe{PacketID: 9, Topics: []packet.TopicFilter{{Filter: "a", QoS: 0}}})
			steadily(x.Node(3), numbers(10), nil)
			expect(t, c, numbers(10)...)
		},
	} {
		t.Run(name, func(t *testing.T) {
			fourNodes(t, func(t *testing.T, x *clustertest.Nodes, at *trap) {
				c, _ := couple(x, 1, 3)
				c.Send(&packet.Subscribe{PacketID: 9, Topics: []packet.TopicFilter{{Filter: "n", QoS: 1, NoLocal: true}}})
				converge(x)
				f(t, x, found(t, x.Node(2)))
			})
		})
	}
}

// TestSwitch_RetainedUpdate: a subscription right after CONNACK gets a retained message that is written meanwhile.
func TestSwitch_RetainedUpdate(t *testing.T) {
	fourNodes(t, func(t *testing.T, x *clustertest.Nodes, at *trap) {
		_, pub := couple(x, 1, 2)
		pub.Publish(packet.Publish{Topic: "r", QoS: 1, Retain: true, Payload: []byte("old")})
		converge(x)
		x.Slow(10 * time.Millisecond)
		c := found(t, x.Node(2))
		c.Send(&packet.Subscribe{PacketID: 9, Topics: []packet.TopicFilter{{Filter: "r", QoS: 1}}})
		pass(5 * time.Millisecond)
		pub.Publish(packet.Publish{Topic: "r", QoS: 1, Retain: true, Payload: []byte("new")})
		if got := receiveAll(t, c); !slices.Contains(got, "new") {
			t.Errorf("got %q", got)
		}
	})
}

// TestSwitch_HigherQoS: replacing a subscription does not interrupt its messages (MQTT 5.0 §3.8.4).
func TestSwitch_HigherQoS(t *testing.T) {
	fourNodes(t, func(t *testing.T, x *clustertest.Nodes, at *trap) {
		c, _ := couple(x, 1, 2)
		c.Subscribe(0, "a")
		converge(x)
		x.Slow(10 * time.Millisecond)
		c = found(t, x.Node(2))
		c.Send(&packet.Subscribe{PacketID: 9, Topics: []packet.TopicFilter{{Filter: "a", QoS: 1}}})
		steadily(x.Node(2), numbers(20), nil)
		expect(t, c, numbers(20)...)
	})
}

// TestSwitch_QueueLimit: messages for a reserved place count for the limits of the queue.
func TestSwitch_QueueLimit(t *testing.T) {
	fourNodes(t, func(t *testing.T, x *clustertest.Nodes, at *trap) {
		couple(x, 1, 3)
		part(x, 2, 4) // node 4 does not switch
		at.armed.Store(&trigger{store.PutRetained, format.Segments, func() { part(x, 3, 1) }})
		var c *brokertest.Client
		steadily(x.Node(3), numbers(200), map[int]func(){10: func() { c = begin(t, x.Node(2), durable("c")) }})
		c.Close()
		quiesce()
		steadily(x.Node(4), numbers(500), nil)
		x.Heal()
		converge(x)
		if got := receiveAll(t, found(t, x.Node(2))); len(got) > 300 {
			t.Errorf("%d messages in a queue for 100", len(got))
		}
		atRest(t, x, 4)
	}, "max_offline_messages=100")
}

// TestSwitch_CleanStart: a clean start ends a session that is pinned.
func TestSwitch_CleanStart(t *testing.T) {
	for _, node := range []int{2, 4} {
		fourNodes(t, func(t *testing.T, x *clustertest.Nodes, at *trap) {
			c, pub := couple(x, 1, 2)
			c.Close()
			at.armed.Store(&trigger{store.PutRetained, format.Segments, func() { part(x, 3, 1) }})
			steadily(x.Node(3), numbers(200), map[int]func(){10: func() { c = begin(t, x.Node(2), durable("c")) }})
			p := durable("c")
			p.CleanStart = true
			c = reconnect(t, x.Node(node), p)
			c.Subscribe(2, "a")
			publishEach(t, pub, "x")
			x.Heal()
			expect(t, c, "x")
			atRest(t, x, 4)
		})
	}
}

// TestSwitch_OldOwnerCutOff: the client's own node has not switched. No Local holds, and a subscription that the old owner lacks
// is not acknowledged.
func TestSwitch_OldOwnerCutOff(t *testing.T) {
	fourNodes(t, func(t *testing.T, x *clustertest.Nodes, at *trap) {
		c, _ := couple(x, 1, 3)
		c.Send(&packet.Subscribe{PacketID: 9, Topics: []packet.TopicFilter{{Filter: "a", QoS: 2, NoLocal: true}}})
		converge(x)
		at.onClaim("c", func() { part(x, 1, 2) })
		c = found(t, x.Node(2))
		publishEach(t, c, "own")
		c.Send(&packet.Subscribe{PacketID: 9, Topics: []packet.TopicFilter{{Filter: "b", QoS: 1}}})
		if p, _ := c.Receive(); p != nil && p.Type() == packet.TypeSuback {
			t.Errorf("got %+v", p)
		}
		x.Heal()
		expect(t, found(t, x.Node(2)))
		atRest(t, x, 4)
	})
}
