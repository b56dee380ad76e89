package conn_test

import (
	"fmt"
	"runtime"
	"testing"

	"github.com/lunemq/lunemq/broker/brokertest"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
)

// TestDisconnect_VeryManySubscriptions: who says goodbye leaves no will, even if he is back before his many
// subscriptions are removed. [MQTT-3.14.4-3]
func TestDisconnect_VeryManySubscriptions(t *testing.T) {
	b := brokertest.Start(t, brokertest.Options{})
	w, _ := b.Connect(packet.Connect{ClientID: "w", CleanStart: true})
	w.Subscribe(mqtt.AtMostOnce, "will", "end")
	s := dial(t, b, "s", mqtt.V5)
	s.feed((&packet.Disconnect{}).Append(nil, mqtt.V5))
	sub := &packet.Subscribe{PacketID: 1}
	for i := range 3000 {
		sub.Topics = append(sub.Topics, packet.TopicFilter{Filter: fmt.Sprint("a/", i)})
	}
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1)) // what is left to others comes later
	for range 3 {
		s := open(t, b, packet.Connect{Version: mqtt.V5, ClientID: "s", CleanStart: true, Will: &packet.Will{Topic: "will"}})
		s.feed(sub.Append(nil, mqtt.V5))
		brokertest.Eventually(t, func() bool { return !s.stuck() })
		s.feed((&packet.Disconnect{}).Append(nil, mqtt.V5))
	}
	b.Inject(&mqtt.Message{Topic: "end"})
	if p := brokertest.Next[*packet.Publish](w); p.Topic != "end" {
		t.Errorf("got %q", p.Topic)
	}
}
