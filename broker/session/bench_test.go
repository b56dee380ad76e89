package session

import (
	"testing"

	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/broker/store"
)

// BenchmarkDeliver_QoS1 is what a message costs its receiver's machine: it waits, is sent
// and acknowledged, 20 at a time.
func BenchmarkDeliver_QoS1(b *testing.B) {
	const window = 20
	m, _ := connected(b, mqtt.V311, func(p *Params) { p.MaxInflight = window })
	msg := &mqtt.Message{Topic: "bench/topic", Payload: make([]byte, 128), QoS: mqtt.AtLeastOnce}
	var batch store.Batch
	buf, acks, n := NewOutput(8192), make([]byte, 0, 4*window), uint64(1)
	deliver := func() {
		m.Deliver(t0, mqtt.Queued{Number: n, Message: msg, Delivery: mqtt.Delivery{QoS: mqtt.AtLeastOnce}}, &batch)
		n++
	}
	m.Lend(buf)
	for range window { // so that the others wait
		deliver()
	}
	b.ReportAllocs()
	for i := 0; i < b.N; i += window {
		for range window {
			deliver()
		}
		acks = acks[:0]
		m.st.window.each(func(f *inflight) { acks = (&packet.Puback{PacketID: f.id()}).Append(acks, mqtt.V311) })
		if m.Acknowledge(t0, packet.FindAcks(acks), &batch) != window {
			b.Fatal("not all were sent")
		}
		m.Taken(m.Pending())
		m.Lend(buf)
		m.Flow(t0, &batch)
		m.TakeTally().Free()
	}
}
