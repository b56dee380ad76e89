package core_test

import (
	"fmt"
	"hash/fnv"
	"io"
	"log/slog"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/lunemq/lunemq/broker/brokertest"
	"github.com/lunemq/lunemq/broker/brokertest/longtest"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
)

// TestPublish_Together: random messages have the same effects in one write as in one write each, for each kind of
// subscriber: deliveries, their order, acknowledgements, retained messages and metrics.
func TestPublish_Together(t *testing.T) {
	for seed := range uint64(longtest.Pick(1, 4)) {
		for _, set := range []string{"overlapping_subscriptions=merge", "overlapping_subscriptions=each"} {
			list := randomMessages(rand.New(rand.NewPCG(seed, 1)), 150)
			alone, together := effects(t, list, 1, set), effects(t, list, len(list), set)
			for name, want := range alone {
				got := together[name]
				at := 0
				for at < min(len(got), len(want)) && got[at] == want[at] {
					at++
				}
				if at < max(len(got), len(want)) {
					t.Errorf("seed %d, %s, %s: %d and %d differ from entry %d on:\n%q\n%q", seed, set, name, len(got), len(want), at,
						got[at:min(len(got), at+3)], want[at:min(len(want), at+3)])
				}
			}
		}
	}
}

// randomMessages returns messages that mostly continue a run.
func randomMessages(r *rand.Rand, n int) (list []packet.Publish) {
	topics := []string{"a/1", "a/2", "b/1", "refused"}
	var p packet.Publish
	for i := range n {
		if i == 0 || r.IntN(6) == 0 {
			p = packet.Publish{Topic: topics[r.IntN(len(topics))], QoS: mqtt.QoS(r.IntN(3)), Retain: r.IntN(5) == 0}
			if r.IntN(6) == 0 {
				p.Properties = []byte{0x01, 1} // payload format
			}
			if r.IntN(6) == 0 {
				p.HasMessageExpiry, p.MessageExpiry = true, 10000
			}
		}
		if p.PacketID = 0; p.QoS > 0 {
			p.PacketID = uint16(i + 1)
		}
		p.Payload = fmt.Appendf(nil, "%04d", i)
		p.Payload = append(p.Payload, make([]byte, []int{0, 10, 20, 30, 150, 5000, 20000}[r.IntN(7)])...)
		list = append(list, p)
	}
	return list
}

// subscribers are clients by name: how they connect, and what they subscribe to.
var subscribers = map[string]struct {
	connect packet.Connect
	subs    []packet.Subscribe
}{
	"QoS 0":      {packet.Connect{Version: mqtt.V5}, []packet.Subscribe{{Topics: []packet.TopicFilter{{Filter: "#"}}}}},
	"3.1.1":      {packet.Connect{Version: mqtt.V311}, []packet.Subscribe{{Topics: []packet.TopicFilter{{Filter: "#"}}}}},
	"QoS 1":      {packet.Connect{Version: mqtt.V5}, []packet.Subscribe{{Topics: []packet.TopicFilter{{Filter: "#", QoS: 1}}}}},
	"QoS 2":      {packet.Connect{Version: mqtt.V311}, []packet.Subscribe{{Topics: []packet.TopicFilter{{Filter: "#", QoS: 2}}}}},
	"overlaps":   {packet.Connect{Version: mqtt.V5}, []packet.Subscribe{{SubscriptionID: 3, Topics: []packet.TopicFilter{{Filter: "a/#"}}}, {SubscriptionID: 4, Topics: []packet.TopicFilter{{Filter: "a/1", QoS: 1}}}}},
	"durable":    {packet.Connect{Version: mqtt.V5, HasSessionExpiry: true, SessionExpiry: 100}, []packet.Subscribe{{Topics: []packet.TopicFilter{{Filter: "#", QoS: 2}}}}},
	"as retain":  {packet.Connect{Version: mqtt.V5}, []packet.Subscribe{{Topics: []packet.TopicFilter{{Filter: "b/#", QoS: 2, RetainAsPublished: true}}}}},
	"small":      {packet.Connect{Version: mqtt.V5, MaximumPacketSize: 60}, []packet.Subscribe{{Topics: []packet.TopicFilter{{Filter: "#"}}}}},
	"shared":     {packet.Connect{Version: mqtt.V5}, []packet.Subscribe{{Topics: []packet.TopicFilter{{Filter: "$share/g/#", QoS: 1}}}}},
	"publishing": {packet.Connect{Version: mqtt.V5}, []packet.Subscribe{{Topics: []packet.TopicFilter{{Filter: "#", QoS: 1, NoLocal: true}}}}},
}

// effects starts a broker, publishes the messages, so many in one write, and returns what follows from them by name.
func effects(t *testing.T, list []packet.Publish, together int, set string) map[string][]string {
	t.Helper()
	b := brokertest.Start(t, brokertest.Options{Set: []string{set, "max_inflight_messages=1000", "max_online_messages=100000"},
		ACL: "topic a/#\ntopic b/#\ntopic read #\n", Log: slog.New(slog.NewTextHandler(io.Discard, nil))})
	clients, got := map[string]*brokertest.Client{}, map[string][]string{}
	for name, x := range subscribers {
		x.connect.ClientID, x.connect.CleanStart = name, true
		clients[name], _ = b.Connect(x.connect)
		for i, s := range x.subs {
			s.PacketID = uint16(i + 1)
			clients[name].Send(&s)
			brokertest.Await[*packet.Suback](clients[name])
		}
	}
	pub := clients["publishing"]
	for part := range slices.Chunk(list, together) {
		var all []byte
		for i := range part {
			all = part[i].Append(all, mqtt.V5)
		}
		pub.Raw(all)
		got["answers"] = append(got["answers"], received(t, pub)...)
	}
	for name, c := range clients {
		got[name] = received(t, c)
	}
	late, _ := b.Connect(packet.Connect{ClientID: "late", CleanStart: true})
	late.Subscribe(2, "#")
	got["retained"] = received(t, late)
	slices.Sort(got["retained"])
	b.Balanced()
	m := b.Metrics
	got["metrics"] = []string{fmt.Sprint(m.MessagesReceived.Count(), m.MessagesRouted.Count(), m.MessagesUnrouted.Count(), m.MessagesRefused.Count(),
		m.DeliveriesMade.Count(), m.MQTTPublishReceived.For(true).Count(), m.MQTTPublishSent.For(true).Count(), m.MQTTPublishSent.For(false).Count(),
		m.Hooks.Row("acl", "auth_on_publish").Accepted.Count(), m.Hooks.Row("acl", "auth_on_publish").Calls.Count())}
	return got
}

// received acknowledges and returns what a client is sent, until nothing more comes. PUBCOMP is left out, as it
// depends on when the client has sent PUBREL.
func received(t *testing.T, c *brokertest.Client) (list []string) {
	t.Helper()
	for quiet := 0; quiet < 2; quiet++ {
		c.Send(&packet.Pingreq{})
		for pong := false; !pong; {
			p, err := c.Receive()
			if err != nil {
				t.Fatal(err)
			}
			switch p := p.(type) {
			case *packet.Pingresp:
				pong = true
				continue
			case *packet.Pubcomp:
				continue
			case *packet.Publish:
				sum := fnv.New32()
				_, _ = sum.Write(p.Payload)
				list = append(list, fmt.Sprintf("%s QoS %d retain %v ids %d properties %x expires %v %.4s %x", p.Topic, p.QoS, p.Retain,
					p.SubscriptionIDs, p.Properties, p.HasMessageExpiry, p.Payload, sum.Sum(nil)))
				switch p.QoS {
				case mqtt.AtLeastOnce:
					c.Send(&packet.Puback{PacketID: p.PacketID})
				case mqtt.ExactlyOnce:
					c.Send(&packet.Pubrec{PacketID: p.PacketID})
				}
			case *packet.Pubrel:
				c.Send(&packet.Pubcomp{PacketID: p.PacketID})
			case *packet.Pubrec:
				list = append(list, fmt.Sprintf("%T %+v", p, p))
				if !p.Code.IsError() {
					c.Send(&packet.Pubrel{PacketID: p.PacketID})
				}
			default:
				list = append(list, fmt.Sprintf("%T %+v", p, p))
			}
			quiet = -1
		}
	}
	return list
}
