package conn_test

import (
	"bytes"
	"fmt"
	"testing"
	"time"

	"github.com/lunemq/lunemq/broker/brokertest"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
)

// TestSubscribe_VeryMany: the others of a loop do not wait for a packet with very many topic
// filters, whatever becomes of them.
func TestSubscribe_VeryMany(t *testing.T) {
	b := brokertest.Start(t, brokertest.Options{ACL: "topic a/#"})
	s := dial(t, b, "s", mqtt.V5)
	f := func(what, filter string, n int, aside bool, code mqtt.ReasonCode) {
		t.Helper()
		sub, unsub := &packet.Subscribe{PacketID: 1}, &packet.Unsubscribe{PacketID: 2}
		ack, unack := &packet.Suback{PacketID: 1}, &packet.Unsuback{PacketID: 2}
		for i := range n {
			name := fmt.Sprintf(filter, i)
			sub.Topics, unsub.Filters = append(sub.Topics, packet.TopicFilter{Filter: name}), append(unsub.Filters, name)
			ack.Codes, unack.Codes = append(ack.Codes, code), append(unack.Codes, 0)
			if code.IsError() {
				unack.Codes[i] = mqtt.NoSubscriptionExisted
			}
		}
		for _, x := range []struct{ p, answer packet.Packet }{{sub, ack}, {unsub, unack}} {
			s.out.Reset()
			s.feed(x.p.Append(nil, mqtt.V5))
			if s.parked != aside {
				t.Errorf("%s: %s on the loop: %t", what, x.p.Type(), !s.parked)
			}
			brokertest.Eventually(t, func() bool { return !s.stuck() })
			s.feed(nil)
			if want := x.answer.Append(nil, mqtt.V5); !bytes.Equal(s.out.Bytes(), want) {
				t.Errorf("%s: got % .20x, want % .20x", what, s.out.Bytes(), want)
			}
		}
	}
	f("few", "a/%d", 10, false, mqtt.Success)
	f("many", "a/%d", 3000, true, mqtt.Success)
	f("refused", "b/%d", 3000, true, mqtt.NotAuthorized)

	all := &packet.Subscribe{PacketID: 1}
	for i := range 3000 {
		all.Topics = append(all.Topics, packet.TopicFilter{Filter: fmt.Sprint("a/", i)})
	}
	s.feed(all.Append(nil, mqtt.V5))
	brokertest.Eventually(t, func() bool { return !s.stuck() })
	s.h.Closed(time.Now(), nil) // the session ends with it
	brokertest.Eventually(t, func() bool {
		return b.Registry.Get(mqtt.SessionKey{ClientID: "s"}) == nil && b.Inject(&mqtt.Message{Topic: "a/1"}) == 0
	})
}

// TestPublish_VeryManyDeliveries: who sends to very many share groups lets others have their turn
// between his messages, also where these could be routed together.
func TestPublish_VeryManyDeliveries(t *testing.T) {
	b := brokertest.Start(t, brokertest.Options{})
	sub, _ := b.Connect(packet.Connect{ClientID: "sub", CleanStart: true})
	var filters []string
	for i := range 1000 {
		filters = append(filters, fmt.Sprintf("$share/g%d/t", i))
	}
	sub.Subscribe(mqtt.AtMostOnce, filters...)
	s := dial(t, b, "pub", mqtt.V5)
	p := bytes.Repeat((&packet.Publish{Topic: "t", Payload: []byte("x")}).Append(nil, mqtt.V5), 1000)
	before := b.Metrics.DeliveriesMade.Count()
	turns := 0
	for consumed := s.feed(p); ; consumed = s.feed(nil) {
		turns++
		if len(s.in) == 0 || consumed == 0 {
			break
		}
	}
	if n := b.Metrics.DeliveriesMade.Count() - before; n != 1000*1000 || turns < 4 {
		t.Errorf("%d copies in %d turns", n, turns)
	}
}
