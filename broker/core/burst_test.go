package core_test

import (
	"fmt"
	"slices"
	"testing"

	"github.com/lunemq/lunemq/broker/brokertest"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
)

// TestRun: messages to one topic that arrive together may pass the broker together;
// each receiver gets what it would get of each alone, in order.
func TestRun(t *testing.T) {
	for _, v := range []mqtt.Version{mqtt.V311, mqtt.V5} {
		t.Run(v.String(), func(t *testing.T) { testRun(t, v) })
	}
}

func testRun(t *testing.T, v mqtt.Version) {
	b := brokertest.Start(t, brokertest.Options{Set: []string{"topic_alias_max_broker=5"}})
	connect := func(id string, c packet.Connect) *brokertest.Client {
		c.ClientID, c.CleanStart = id, true
		who, _ := b.Connect(c)
		return who
	}
	old, plain := connect("old", packet.Connect{Version: mqtt.V311}), connect("plain", packet.Connect{Version: mqtt.V5})
	small, alias := connect("small", packet.Connect{Version: mqtt.V5, MaximumPacketSize: 40}), connect("alias", packet.Connect{Version: mqtt.V5, TopicAliasMaximum: 5})
	twice, named := connect("twice", packet.Connect{Version: v}), connect("named", packet.Connect{Version: mqtt.V5})
	member, other := connect("member", packet.Connect{Version: v}), connect("other", packet.Connect{Version: mqtt.V5})
	for _, c := range []*brokertest.Client{old, plain, small, alias} {
		c.Subscribe(1, "run/a")
	}
	named.Send(&packet.Subscribe{PacketID: 1, SubscriptionID: 9, Topics: []packet.TopicFilter{{Filter: "run/a"}}})
	brokertest.Await[*packet.Suback](named)
	twice.Subscribe(0, "two/a", "two/+")
	member.Subscribe(0, "$share/g/shared/a")
	other.Subscribe(0, "+/a", "end")

	pub := connect("pub", packet.Connect{Version: v})
	const each = 30
	var all []byte
	for _, topic := range []string{"run/a", "two/a", "shared/a"} {
		for i := range each {
			p := packet.Publish{Topic: topic, Payload: fmt.Appendf(nil, "%02d", i)}
			if i%10 == 9 { // too much for one of them
				p.Payload = append(p.Payload, make([]byte, 100)...)
			}
			all = p.Append(all, v)
		}
	}
	pub.Raw((&packet.Publish{Topic: "end"}).Append(all, v))

	for name, c := range map[string]*brokertest.Client{"old": old, "plain": plain, "small": small, "alias": alias, "named": named, "twice": twice, "member": member} {
		for i := range each {
			if name == "small" && i%10 == 9 {
				continue
			}
			p := c.Take()
			if len(p.Payload) < 2 || string(p.Payload[:2]) != fmt.Sprintf("%02d", i) || p.QoS != 0 || p.Retain {
				t.Fatalf("%s: message %d is %+v", name, i, p)
			}
			if ok := len(p.SubscriptionIDs) == 1 && p.SubscriptionIDs[0] == 9; ok != (name == "named") {
				t.Errorf("%s: subscription identifiers %d", name, p.SubscriptionIDs)
			}
			if name == "alias" && (p.TopicAlias != 1 || (p.Topic == "") != (i > 0)) {
				t.Errorf("message %d has topic %q and alias %d", i, p.Topic, p.TopicAlias)
			}
		}
		c.Quiet()
	}
	for i := range 3 * each {
		if p := other.Take(); string(p.Payload[:2]) != fmt.Sprintf("%02d", i%each) {
			t.Fatalf("message %d is %+v", i, p)
		}
	}
	other.Take()
	b.Balanced()
	m := b.Metrics
	if got := m.MessagesReceived.Count(); got != 3*each+1 {
		t.Errorf("%d messages received", got)
	}
	if got := m.MQTTPublishReceived.For(v == mqtt.V5).Count(); got != 3*each+1 {
		t.Errorf("%d PUBLISH received", got)
	}
	if got := m.Hooks.Row("acl", "auth_on_publish").Accepted.Count(); got != 3*each+1 {
		t.Errorf("acl said yes %d times", got)
	}
	if got := m.DeliveriesMade.Count(); got != 5*each+each+each+3*each+1 {
		t.Errorf("%d copies", got)
	}
}

// took returns the payloads of all that waits for a client, each acknowledged.
func took(t *testing.T, c *brokertest.Client) (list []string) {
	t.Helper()
	for quiet := 0; quiet < 2; quiet++ { // what an acknowledgement lets go may come behind the PINGRESP
		c.Send(&packet.Pingreq{})
		for {
			p, err := c.Receive()
			if err != nil {
				t.Fatal(err)
			}
			pub, is := p.(*packet.Publish)
			if !is {
				break
			}
			list, quiet = append(list, string(pub.Payload)), -1
			if pub.QoS > 0 {
				c.Send(&packet.Puback{PacketID: pub.PacketID})
			}
		}
	}
	return list
}

// TestBurst_Share: what arrives together for a share group is divided among its members,
// none of whom gets anything for which only others have room (MQTT 5.0 §4.8.2).
func TestBurst_Share(t *testing.T) {
	const each = 10 // as many as a member takes: 4 in flight, 6 in its queue
	for q := range mqtt.QoS(3) {
		t.Run(fmt.Sprint(q), func(t *testing.T) {
			t.Parallel()
			b := brokertest.Start(t, brokertest.Options{Set: []string{"max_inflight_messages=4", "max_online_messages=6"}})
			var members []*brokertest.Client
			for i, v := range []mqtt.Version{mqtt.V311, mqtt.V5, mqtt.V5} {
				c, _ := b.Connect(packet.Connect{Version: v, ClientID: fmt.Sprint("member", i), CleanStart: true, ReceiveMaximum: 4})
				c.Subscribe(min(q, 1), "$share/g/t")
				members = append(members, c)
			}
			pub, _ := b.Connect(packet.Connect{Version: mqtt.V5, ClientID: "pub", CleanStart: true})
			var all []byte
			for i := range len(members) * each {
				all = (&packet.Publish{QoS: q, PacketID: uint16(i + 1), Topic: "t", Payload: fmt.Appendf(nil, "%02d", i)}).Append(all, mqtt.V5)
			}
			pub.Raw((&packet.Pingreq{}).Append(all, mqtt.V5))
			brokertest.Await[*packet.Pingresp](pub)
			got := map[string]bool{}
			for i, c := range members {
				list := took(t, c)
				if !slices.IsSorted(list) || len(list) < each/2 || q > 0 && len(list) != each {
					t.Errorf("member %d got %q", i, list)
				}
				for _, p := range list {
					got[p] = true
				}
			}
			if len(got) != len(members)*each {
				t.Errorf("%d messages arrived", len(got))
			}
			b.Balanced()
		})
	}
}

// TestBurst_Upgraded: each of several messages gets the QoS of the subscription.
func TestBurst_Upgraded(t *testing.T) {
	b := brokertest.Start(t, brokertest.Options{Set: []string{"upgrade_outgoing_qos=on"}})
	sub, _ := b.Connect(packet.Connect{ClientID: "sub", CleanStart: true})
	sub.Subscribe(1, "t", "$share/g/t2")
	pub, _ := b.Connect(packet.Connect{ClientID: "pub", CleanStart: true})
	var all []byte
	for i := range 20 {
		all = (&packet.Publish{Topic: []string{"t", "t2"}[i/10], Payload: fmt.Append(nil, i)}).Append(all, mqtt.V5)
	}
	pub.Raw(all)
	for i := range 20 {
		if p := sub.Take(); p.QoS != 1 || string(p.Payload) != fmt.Sprint(i) {
			t.Errorf("message %d is %q with QoS %d", i, p.Payload, p.QoS)
		}
	}
}

// TestBurst_Each: with overlapping_subscriptions = each, all deliveries of a message come before the next message
// (MQTT 5.0 §4.6).
func TestBurst_Each(t *testing.T) {
	b := brokertest.Start(t, brokertest.Options{Set: []string{"overlapping_subscriptions=each"}})
	sub, _ := b.Connect(packet.Connect{ClientID: "sub", CleanStart: true})
	sub.Subscribe(0, "t", "+")
	pub, _ := b.Connect(packet.Connect{ClientID: "pub", CleanStart: true})
	var all []byte
	for i := range 10 {
		all = (&packet.Publish{Topic: "t", Payload: fmt.Append(nil, i)}).Append(all, mqtt.V5)
	}
	pub.Raw(all)
	for i := range 20 {
		if p := sub.Take(); string(p.Payload) != fmt.Sprint(i/2) {
			t.Errorf("message %d is %q", i, p.Payload)
		}
	}
	b.Balanced()
}

// TestBurst_Topics: each of several messages that arrive together has another topic, and some topics are refused.
// The other messages arrive with their topics, also if they wait until the bytes that they were read from are used again.
func TestBurst_Topics(t *testing.T) {
	for q := range mqtt.QoS(3) {
		b := brokertest.Start(t, brokertest.Options{ACL: "topic read #\ntopic write t/#\n", Set: []string{"max_inflight_messages=1"}})
		sub, _ := b.Connect(packet.Connect{Version: mqtt.V311, ClientID: "sub", CleanStart: true})
		sub.Subscribe(q, "#")
		pub, _ := b.Connect(packet.Connect{Version: mqtt.V5, ClientID: "pub", CleanStart: true})
		const most = 40
		topic := func(i int) string { return fmt.Sprint("t/", max(i&^1, i/20*i)) } // of the first 20, two are the same
		var all, again []byte
		for i := range most {
			p := packet.Publish{QoS: q, PacketID: uint16(i + 1), Topic: topic(i), Payload: fmt.Append(nil, i)}
			if i%10 == 9 {
				p.Topic = fmt.Sprint("refused/", i)
			}
			all = p.Append(all, mqtt.V5)
			again = (&packet.Publish{Topic: "refused", Payload: make([]byte, 50)}).Append(again, mqtt.V5)
		}
		pub.Raw((&packet.Pingreq{}).Append(all, mqtt.V5))
		brokertest.Await[*packet.Pingresp](pub)
		pub.Raw((&packet.Pingreq{}).Append(again, mqtt.V5))
		brokertest.Await[*packet.Pingresp](pub)
		for i := range most {
			if i%10 == 9 {
				continue
			}
			if p := sub.Take(); p.Topic != topic(i) || string(p.Payload) != fmt.Sprint(i) || p.QoS != q {
				t.Fatalf("QoS %d: message %d is %+v", q, i, p)
			}
		}
		sub.Quiet()
		b.Balanced()
		m, refused := b.Metrics, int64(most/10+most)
		if got := m.MessagesReceived.Count(); got != 2*most || m.MessagesRefused.Count() != refused {
			t.Errorf("QoS %d: %d messages received, %d refused", q, got, m.MessagesRefused.Count())
		}
		if row := m.Hooks.Row("acl", "auth_on_publish"); row.Accepted.Count() != most-most/10 || row.Next.Count() != refused {
			t.Errorf("QoS %d: acl permitted %d times and passed %d on", q, row.Accepted.Count(), row.Next.Count())
		}
	}
}

// TestBurst_Properties: messages that arrive together reach each kind of receiver with their own properties, also if they
// use a topic alias, and wait in a queue until the read buffer has been reused. Expired ones are dropped.
func TestBurst_Properties(t *testing.T) {
	for q := range mqtt.QoS(3) {
		b := brokertest.Start(t, brokertest.Options{Set: []string{"topic_alias_max_broker=5", "topic_alias_max_client=5"}})
		connect := func(id string, c packet.Connect) *brokertest.Client {
			c.ClientID, c.CleanStart = id, true
			who, _ := b.Connect(c)
			return who
		}
		subs := map[string]*brokertest.Client{"old": connect("old", packet.Connect{Version: mqtt.V311}),
			"plain": connect("plain", packet.Connect{Version: mqtt.V5}),
			"slow":  connect("slow", packet.Connect{Version: mqtt.V5, ReceiveMaximum: 1}),
			"alias": connect("alias", packet.Connect{Version: mqtt.V5, TopicAliasMaximum: 5})}
		for _, c := range subs {
			c.Subscribe(min(q, 1), "t")
		}
		properties := func(i int) []byte {
			return (&packet.MessageProperties{UserProperties: []mqtt.UserProperty{{Key: "k", Value: fmt.Sprint(i / 3)}}}).Append(nil)
		}
		const count = 18
		var all []byte
		for i := range count + 2 {
			p := packet.Publish{QoS: q, PacketID: uint16(i + 1), Topic: "t", Payload: fmt.Append(nil, i), Properties: properties(i),
				HasMessageExpiry: true, MessageExpiry: 1000, HasTopicAlias: i >= 6 && i < 12, TopicAlias: 2}
			if i > 6 && i < 12 {
				p.Topic = ""
			}
			if i >= count {
				p.MessageExpiry = 0
			}
			all = p.Append(all, mqtt.V5)
		}
		pub := connect("pub", packet.Connect{Version: mqtt.V5})
		for _, raw := range [][]byte{all, (&packet.Publish{Topic: "other", Payload: make([]byte, len(all))}).Append(nil, mqtt.V5)} {
			pub.Raw((&packet.Pingreq{}).Append(raw, mqtt.V5))
			brokertest.Await[*packet.Pingresp](pub)
		}
		for name, c := range subs {
			for i := range count {
				p := c.Take()
				ok := string(p.Payload) == fmt.Sprint(i) && p.HasTopicAlias == (name == "alias") && (p.Topic == "t" || name == "alias" && i > 0)
				if name != "old" {
					ok = ok && slices.Equal(p.Properties, properties(i)) && p.MessageExpiry > 900 && p.MessageExpiry <= 1000
				}
				if !ok {
					t.Fatalf("QoS %d, %s: message %d is %+v", q, name, i, p)
				}
			}
			c.Quiet()
		}
		b.Balanced()
	}
}
