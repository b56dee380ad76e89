package core_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/lunemq/lunemq/broker/brokertest"
	"github.com/lunemq/lunemq/broker/limits/pressure"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/broker/session/registry"
)

// publishMany publishes n numbered messages of QoS 1, padded to a size, and waits for their acknowledgements.
func publishMany(pub *brokertest.Client, topic string, n, size int) {
	for from := 0; from < n; from += 100 {
		var batch []packet.Packet
		for i := from; i < min(n, from+100); i++ {
			payload := fmt.Sprint(i)
			payload += strings.Repeat(" ", max(0, size-len(payload)))
			batch = append(batch, &packet.Publish{Topic: topic, QoS: 1, PacketID: uint16(1 + i - from), Payload: []byte(payload)})
		}
		pub.Send(batch...)
		for range batch {
			brokertest.Await[*packet.Puback](pub)
		}
	}
}

func sessionOf(b *brokertest.Broker, id string) registry.Info {
	info, _ := b.Registry.Get(mqtt.SessionKey{ClientID: id}).Info(false)
	return info
}

// TestQueue_SlowConsumer: with the default settings a consumer that acknowledges in batches of 1000, as Telegraf does, gets
// all of a burst in order, also if it reconnects in between.
func TestQueue_SlowConsumer(t *testing.T) {
	const burst, later, batch = 3900, 100, 1000
	b := brokertest.Start(t, brokertest.Options{})
	connect := packet.Connect{Version: mqtt.V311, ClientID: "slow"}
	c, _ := b.Connect(connect)
	c.Subscribe(1, "t")
	pub, _ := b.Connect(packet.Connect{ClientID: "pub", CleanStart: true})
	publishMany(pub, "t", burst, 0)
	c.Close()
	brokertest.Eventually(t, func() bool { return !sessionOf(b, "slow").Online })
	publishMany(pub, "t", later, 0)
	if n := b.Metrics.QueueMessageDrop.Count(); n != 0 {
		t.Fatalf("%d messages were dropped", n)
	}
	c, _ = b.Connect(connect)
	var acks []packet.Packet
	for i := range burst + later {
		p := brokertest.Next[*packet.Publish](c)
		if want := fmt.Sprint(i % burst); string(p.Payload) != want {
			t.Fatalf("got message %s, want %s", p.Payload, want)
		}
		if acks = append(acks, &packet.Puback{PacketID: p.PacketID}); len(acks) == batch {
			c.Send(acks...)
			acks = nil
		}
	}
}

// TestQueue_FairShares: the long queues of clients that have stopped take a quarter of memory_limit at most, and leave
// room for another user. Their share is free again when they are gone.
func TestQueue_FairShares(t *testing.T) {
	const limit, size = 64 << 20, 1000
	b := brokertest.Start(t, brokertest.Options{Pressure: pressure.NewFixed(0, limit), Plugins: brokertest.AnyUser(), Set: []string{"plugins.any_user=on"}})
	subscriber := func(id, user, filter string) *brokertest.Client {
		c, _ := b.Connect(packet.Connect{Version: mqtt.V5, ClientID: id, CleanStart: true, ReceiveMaximum: 1, HasUsername: true, Username: user})
		c.Subscribe(1, filter)
		return c
	}
	var stopped []*brokertest.Client
	for i := range 3 {
		stopped = append(stopped, subscriber(fmt.Sprint("stopped", i), "many", "flood"))
	}
	subscriber("other", "few", "burst")
	pub, _ := b.Connect(packet.Connect{ClientID: "pub", CleanStart: true})
	publishMany(pub, "flood", 5000, size)
	for i := range stopped { // each has a quarter of the 16 MB, with the overhead of its messages
		if n := sessionOf(b, fmt.Sprint("stopped", i)).Queued; n < 3000 || n*size > limit/16 {
			t.Errorf("client %d has %d queued messages", i, n)
		}
	}
	full := b.Registry.Get(mqtt.SessionKey{ClientID: "stopped0"})
	if r := full.DropReason(&mqtt.Message{}, mqtt.Delivery{QoS: 1}); r != mqtt.DropUserFull {
		t.Errorf("further messages would be dropped for the reason %s", r)
	}
	publishMany(pub, "burst", 1500, size)
	if n := sessionOf(b, "other").Queued; n != 1499 {
		t.Errorf("the other user has %d queued messages, want 1499", n)
	}
	for _, c := range stopped {
		c.Close()
	}
	brokertest.Eventually(t, func() bool { return b.Server.Connected.Load() == 2 })
	publishMany(pub, "burst", 3500, size)
	if n := sessionOf(b, "other").Queued; n != 4999 {
		t.Errorf("after the others have gone it has %d queued messages, want 4999", n)
	}
}

// TestInflight_Bytes: max_queue_bytes also limits the size of the messages in flight.
func TestInflight_Bytes(t *testing.T) {
	b := brokertest.Start(t, brokertest.Options{Set: []string{"max_queue_bytes=200kB", "max_output_bytes=10MB"}})
	c, _ := b.Connect(packet.Connect{ClientID: "c", CleanStart: true})
	c.Subscribe(1, "t")
	pub, _ := b.Connect(packet.Connect{ClientID: "pub", CleanStart: true})
	publishMany(pub, "t", 300, 895) // 1 kB each, with topic and overhead
	for range 200 {
		brokertest.Next[*packet.Publish](c)
	}
	if s := sessionOf(b, "c"); s.Inflight != 200 || s.Queued != 100 {
		t.Errorf("%d messages are in flight and %d queued, want 200 and 100", s.Inflight, s.Queued)
	}
}

// TestShare_MemberFallsBehind: a member that acknowledges nothing gets only a few messages while another one keeps up, even
// before it counts as stalled.
func TestShare_MemberFallsBehind(t *testing.T) {
	b := brokertest.Start(t, brokertest.Options{})
	member := func(id string) *brokertest.Client {
		c, _ := b.Connect(packet.Connect{Version: mqtt.V5, ClientID: id, CleanStart: true})
		c.Subscribe(1, "$share/g/t")
		return c
	}
	member("stopped")
	worker := member("worker")
	pub, _ := b.Connect(packet.Connect{ClientID: "pub", CleanStart: true})
	held := 0
	for range 200 {
		pub.Publish(packet.Publish{Topic: "t", QoS: 1})
		if s := sessionOf(b, "stopped"); s.Inflight+s.Queued > held {
			held++
			continue
		}
		worker.Take()
		worker.Quiet()
	}
	if held > 32 {
		t.Errorf("the member that has stopped got %d of 200 messages", held)
	}
}
