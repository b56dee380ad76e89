package conn

import (
	"testing"

	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/telemetry/metric"
)

func counting() *reader {
	in := new(reader)
	in.conn = new(Conn)
	in.conn.srv, in.conn.level = &Server{Metrics: metric.NewBroker()}, mqtt.V5
	return in
}

// TestCountReceived: what a batch brings is in the metrics at its end, and what
// has a reason at once.
func TestCountReceived(t *testing.T) {
	in := counting()
	for range 3 {
		in.countPacket(packet.TypePublish, &packet.Publish{})
		in.countReceived(&packet.Puback{})
	}
	in.countReceived(&packet.Puback{Code: mqtt.QuotaExceeded})
	m := in.conn.srv.Metrics
	if n := m.MQTTPublishReceived.For(true).Count(); n != 0 {
		t.Errorf("%d PUBLISH packets before the end of the batch", n)
	}
	in.received.flush(m, true)
	in.received.flush(m, true)
	got, a, q := m.MQTTPublishReceived.For(true).Count(), m.MQTTPubackReceived.ForVersion(true, 0).Count(), m.MQTTPubackReceived.ForVersion(true, uint8(mqtt.QuotaExceeded)).Count()
	if got != 3 || a != 3 || q != 1 {
		t.Errorf("got %d PUBLISH, %d PUBACK, %d refusing, want 3, 3, 1", got, a, q)
	}
	var p packet.Publish
	if n := testing.AllocsPerRun(100, func() { in.countPacket(packet.TypePublish, &p); in.received.flush(m, true) }); n != 0 {
		t.Errorf("counting allocates %v times", n)
	}
}

// BenchmarkCountReceived is what counting costs for each PUBLISH in a batch of 64.
func BenchmarkCountReceived(b *testing.B) {
	in, p := counting(), &packet.Publish{}
	b.ReportAllocs()
	for i := range b.N {
		if in.countPacket(packet.TypePublish, p); i%64 == 63 {
			in.received.flush(in.conn.srv.Metrics, true)
		}
	}
}
