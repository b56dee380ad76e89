package core_test

import (
	"fmt"
	"strconv"
	"testing"

	"github.com/lunemq/lunemq/broker/brokertest"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
)

// TestDropOldest_WhileLoading: the oldest messages leave a queue on disk while its client comes, reads and goes. The others
// keep their order, the newest all arrive, and nothing stays in the store or the ledger.
func TestDropOldest_WhileLoading(t *testing.T) {
	const rounds, burst, limit = 20, 500, 600
	dir := t.TempDir()
	b := startLimited(t, dir, 1<<30, "queue_when_full=drop_oldest", fmt.Sprint("max_queue_bytes=", limit*(128+1+5)))
	login := persistent("u", "s")
	login.ReceiveMaximum = 1
	s, _ := b.Connect(login)
	s.Subscribe(mqtt.AtLeastOnce, "a")
	pub, _ := b.Connect(transient("u", "pub"))
	last := -1
	take := func() {
		p := brokertest.Next[*packet.Publish](s)
		n, _ := strconv.Atoi(string(p.Payload))
		if n < last || n == last && !p.Dup || n > last+1 && n > rounds*burst-limit {
			t.Fatalf("message %d follows %d", n, last)
		}
		last = n
		s.Send(&packet.Puback{PacketID: p.PacketID})
	}
	for round := range rounds {
		hangUp(t, b, s, "s")
		var all []packet.Packet
		for i := range burst {
			all = append(all, &packet.Publish{Topic: "a", QoS: 1, PacketID: uint16(i + 1), Payload: fmt.Appendf(nil, "%05d", round*burst+i)})
		}
		pub.Send(all...)
		s, _ = b.Connect(login)
		for range 20 {
			take()
		}
		for range burst {
			brokertest.Next[*packet.Puback](pub)
		}
	}
	for last < rounds*burst-1 {
		take()
	}
	brokertest.Eventually(t, func() bool {
		for _, p := range b.Ledger.Pools() {
			if name := p.Budget().Name; (name == "queues" || name == "queues.overflow") && p.Used() != 0 {
				return false
			}
		}
		x := sessionOf(b, "s")
		return x.Queued+x.Inflight == 0
	})
	if b.Balanced(); b.Metrics.Dropped(int(mqtt.DropQueueFull)).Count() == 0 {
		t.Error("nothing was dropped")
	}
	b.Stop()
	if n := sessionOf(startLimited(t, dir, 1<<30), "s").Queued; n != 0 {
		t.Errorf("%d messages are back after a restart", n)
	}
}
