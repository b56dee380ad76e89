package bridge_test

import (
	"sync/atomic"
	"testing"

	"github.com/lunemq/lunemq/broker/brokertest"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
)

// The fallback broker has an old session of the bridge, in which the packet identifier of the next message is in use.
func TestFallback_StaleIdentifierLosesNothing(t *testing.T) {
	var failed atomic.Bool
	first := startFussy(t, mqtt.V5, func(_ *fussy, p packet.Packet) reaction {
		if p.Type() == packet.TypePublish || failed.Load() {
			failed.Store(true)
			return hangUp
		}
		return accept
	})
	second := brokertest.Start(t, brokertest.Options{})
	old, _ := second.Connect(packet.Connect{Version: mqtt.V311, ClientID: "site"})
	old.Send(&packet.Publish{Topic: "old", QoS: 2, PacketID: 1})
	brokertest.Next[*packet.Pubrec](old)
	old.Close()
	there, _ := second.Connect(packet.Connect{ClientID: "there"})
	there.Subscribe(0, "a", "state")
	b, p := start(t, brokertest.Options{}, first.addr, "fallback_addresses="+second.Dial().RemoteAddr().String(), "round_robin=on", "mqtt_version=5",
		"client_id=site", "topic.1=* out 2", "notifications=on", "notification_topic=state", "notifications_local_only=on")
	p.wait("up", isUp)
	b.Inject(&mqtt.Message{Topic: "a", QoS: 2})
	if got := there.Take(); got.Topic != "a" {
		t.Error(got.Topic)
	}
}
