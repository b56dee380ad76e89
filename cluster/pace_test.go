package cluster_test

import (
	"fmt"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lunemq/lunemq/broker/brokertest"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/cluster/clustertest"
	"github.com/lunemq/lunemq/cluster/clustertest/scenario"
)

// TestPace: three times as many messages as a client's queue holds have waited for its node, and come at once.
// The client gets all of them, as long as it takes what it is sent. One that does not holds up nobody for long.
func TestPace(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := clustertest.Open(t, 2, clustertest.Options{Log: slog.New(slog.DiscardHandler)})
		const messages = 3000
		connect := func(node int, id string) *brokertest.Client {
			c, _ := x.Node(node).Connect(packet.Connect{ClientID: id, Version: mqtt.V311})
			return c
		}
		c, stuck, pub := connect(2, "c"), connect(2, "stuck"), connect(1, "pub")
		c.Subscribe(mqtt.AtLeastOnce, "a")
		stuck.Subscribe(mqtt.AtLeastOnce, "a")
		scenario.Converge(x)
		scenario.CutLink(x, 1, 2)
		scenario.Sleep(10 * time.Second)
		for i := range messages {
			pub.Publish(packet.Publish{Topic: "a", QoS: mqtt.AtLeastOnce, Payload: fmt.Append(nil, i)})
		}
		healed := time.Now()
		x.Heal()
		for i := range messages {
			p := brokertest.Next[*packet.Publish](c)
			if string(p.Payload) != fmt.Sprint(i) {
				t.Fatalf("got %s, want %d: the others did not fit into the queue", p.Payload, i)
			}
			c.Send(&packet.Puback{PacketID: p.PacketID})
			if i%20 == 0 {
				<-time.After(time.Millisecond)
			}
		}
		if took := time.Since(healed); took > 5*time.Second {
			t.Errorf("it took %v", took)
		}
	})
}
