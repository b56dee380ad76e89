package cluster_test

import (
	"fmt"
	"testing"

	"github.com/lunemq/lunemq/broker/brokertest"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/cluster/clustertest"
	"github.com/lunemq/lunemq/cluster/clustertest/scenario"
)

// burst is n messages to a topic that arrive together, numbered; some are large.
func burst(v mqtt.Version, topic string, q mqtt.QoS, n int) (all []byte) {
	for i := range n {
		p := packet.Publish{Topic: topic, QoS: q, PacketID: uint16(i + 1), Payload: fmt.Appendf(nil, "%03d", i)}
		if i%20 == 19 {
			p.Payload = append(p.Payload, make([]byte, 100*i)...)
		}
		all = p.Append(all, v)
	}
	return all
}

// TestCluster_Burst: messages to one topic that arrive together may go to another node and
// pass it together; each receiver gets what it would get of each alone, in order.
func TestCluster_Burst(t *testing.T) {
	x := clustertest.Start(t, 2)
	connect := func(node int, id string, c packet.Connect) *brokertest.Client {
		c.ClientID, c.CleanStart = id, true
		who, _ := x.Node(node).Connect(c)
		return who
	}
	const each = 200
	for _, v := range []mqtt.Version{mqtt.V311, mqtt.V5} {
		for q := range mqtt.QoS(3) {
			name := fmt.Sprintf("%d-%d", v, q)
			to := map[string]*brokertest.Client{
				"here": connect(1, name+"here", packet.Connect{Version: v}), "old": connect(2, name+"old", packet.Connect{Version: mqtt.V311}),
				"new": connect(2, name+"new", packet.Connect{Version: mqtt.V5}), "small": connect(2, name+"small", packet.Connect{Version: mqtt.V5, MaximumPacketSize: 1000}),
				"alias": connect(2, name+"alias", packet.Connect{Version: mqtt.V5, TopicAliasMaximum: 5}),
			}
			for _, c := range to {
				c.Subscribe(q, name)
			}
			twice, member := connect(2, name+"twice", packet.Connect{Version: v}), connect(2, name+"member", packet.Connect{Version: v})
			twice.Subscribe(q, name+"/two", "+/two")
			member.Subscribe(q, "$share/g/"+name+"/shared")
			x.Together()
			pub := connect(1, name+"pub", packet.Connect{Version: v})
			for _, topic := range []string{name, name + "/two", name + "/shared"} {
				pub.Raw(burst(v, topic, q, each))
				if q == mqtt.AtMostOnce {
					continue
				}
				for range each {
					if _, err := pub.Receive(); err != nil {
						t.Fatal(err)
					}
				}
				if q == mqtt.ExactlyOnce {
					for i := range each {
						pub.Send(&packet.Pubrel{PacketID: uint16(i + 1)})
						brokertest.Await[*packet.Pubcomp](pub)
					}
				}
			}
			to["twice"], to["member"] = twice, member
			for who, c := range to {
				for i := range each {
					if who == "small" && i%20 == 19 && i > 9 {
						continue
					}
					if p := c.Take(); len(p.Payload) < 3 || string(p.Payload[:3]) != fmt.Sprintf("%03d", i) || p.QoS != q || p.Retain {
						t.Fatalf("%s, %s: message %d is %v of %d bytes, QoS %d", name, who, i, p.Payload[:min(3, len(p.Payload))], len(p.Payload), p.QoS)
					}
				}
				c.Quiet()
			}
		}
	}
	for n := 1; n <= 2; n++ {
		x.Node(n).Balanced()
	}
}

// TestCluster_BurstDropped: without a link each message of QoS 0 counts as dropped.
func TestCluster_BurstDropped(t *testing.T) {
	x := clustertest.Start(t, 2)
	sub, _ := x.Node(2).Connect(packet.Connect{ClientID: "sub", CleanStart: true})
	sub.Subscribe(mqtt.AtMostOnce, "a")
	x.Together()
	scenario.CutLink(x, 1, 2)
	brokertest.Eventually(t, func() bool { return x.Node(1).Cluster.Links() == 0 })
	pub, _ := x.Node(1).Connect(packet.Connect{ClientID: "pub", CleanStart: true})
	const each = 50
	pub.Raw(burst(pub.Version(), "a", mqtt.AtMostOnce, each))
	brokertest.Eventually(t, func() bool { return x.Node(1).Metrics.Dropped(int(mqtt.DropLinkDown)).Count() == each })
	x.Node(1).Balanced()
}
