package conn_test

import (
	"fmt"
	"log/slog"
	"testing"
	"time"

	"github.com/lunemq/lunemq/broker/brokertest"
	"github.com/lunemq/lunemq/broker/conn"
	"github.com/lunemq/lunemq/broker/hook"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
)

// BenchmarkPublish measures one read of a publisher, up to the write to a QoS 0 subscriber. It has no sockets and runs on one
// goroutine, so its instruction count is repeatable.
func BenchmarkPublish(b *testing.B) {
	for _, c := range []struct {
		name            string
		qos             mqtt.QoS
		packets, topics int
	}{
		{"single", mqtt.AtMostOnce, 1, 1},
		{"acknowledged", mqtt.AtLeastOnce, 1, 1},
		{"burst", mqtt.AtMostOnce, 32, 1},
		{"topics", mqtt.AtMostOnce, 32, 32},
	} {
		b.Run(c.name, func(b *testing.B) {
			broker := brokertest.Start(b, brokertest.Options{Log: slog.New(slog.DiscardHandler)})
			listener := &conn.Listener{Info: hook.ListenerInfo{Name: "tcp.default"}, Versions: []int{5}, Chain: broker.Server.Chain}
			now := time.Now()
			connect := func(id string) *conn.Conn {
				client := conn.New(broker.Server, listener, new(sink), &hook.Client{}, now)
				b.Cleanup(func() { client.Closed(now, nil) })
				client.Receive(now, (&packet.Connect{Version: mqtt.V5, ClientID: id, CleanStart: true}).Append(nil, mqtt.V5))
				return client
			}
			connect("subscriber").Receive(now, (&packet.Subscribe{PacketID: 1, Topics: []packet.TopicFilter{{Filter: "t/+"}}}).Append(nil, mqtt.V5))
			publisher := connect("publisher")
			var input []byte
			for i := range c.packets {
				p := packet.Publish{Topic: fmt.Sprint("t/", i%c.topics), QoS: c.qos, PacketID: uint16(1 + i), Payload: make([]byte, 64)}
				input = p.Append(input, mqtt.V5)
			}
			b.ReportAllocs()
			for b.Loop() {
				publisher.Receive(now, input)
			}
			if sent := broker.Metrics.BytesSent.Count(); sent < int64(b.N*len(input)) {
				b.Fatalf("only %d bytes were sent for %d reads", sent, b.N)
			}
		})
	}
}
