package conn_test

import (
	"fmt"
	"testing"

	"github.com/lunemq/lunemq/broker/brokertest"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
)

func TestMaxPayloadSize_KeepsConnection(t *testing.T) {
	b := brokertest.Start(t, brokertest.Options{Set: []string{"max_payload_size=50"}})
	sized := func(n int, q mqtt.QoS) *packet.Publish {
		return &packet.Publish{Topic: "t", QoS: q, Payload: make([]byte, n)}
	}
	sub, _ := b.Connect(packet.Connect{ClientID: "sub", CleanStart: true})
	sub.Subscribe(0, "t")
	for v, want := range map[mqtt.Version]mqtt.ReasonCode{mqtt.V311: mqtt.Success, mqtt.V5: mqtt.ImplementationSpecificError} {
		pub, _ := b.Connect(packet.Connect{Version: v, CleanStart: true})
		if got := pub.Publish(*sized(51, 1)); got != want {
			t.Errorf("%v: got %v", v, got)
		}
		pub.Send(sized(1, 0), sized(51, 0), sized(50, 0)) // a burst
		if first, second := len(sub.Take().Payload), len(sub.Take().Payload); first != 1 || second != 50 {
			t.Errorf("%v: got %d and %d bytes", v, first, second)
		}
	}
	if _, ack := b.Connect(packet.Connect{Will: &packet.Will{Topic: "t", Payload: make([]byte, 51)}}); ack.Code != mqtt.PacketTooLarge {
		t.Errorf("a large will: got %v", ack.Code)
	}
}

func TestGlobalMaxClients_CountsOfflineSessions(t *testing.T) {
	b := brokertest.Start(t, brokertest.Options{Set: []string{"global_max_clients=2"}})
	away, _ := b.Connect(packet.Connect{Version: mqtt.V311, ClientID: "away"})
	away.Send(&packet.Disconnect{})
	away.Ended()
	for _, id := range []string{"second", "third", "second", "away"} {
		if _, ack := b.Connect(packet.Connect{ClientID: id}); (ack.Code == mqtt.ServerBusy) != (id == "third") {
			t.Errorf("%s: got %v", id, ack.Code)
		}
	}
	if _, ack := b.TryConnect(packet.Connect{Version: mqtt.V311, ClientID: "old"}); ack != nil {
		t.Errorf("got %v", ack.Code)
	}
}

func TestOutputWhenFull_QueuesQoS0(t *testing.T) {
	b := brokertest.Start(t, brokertest.Options{Set: []string{"compatibility=mosquitto"}})
	sub, _ := b.Connect(packet.Connect{ClientID: "sub"})
	pub, _ := b.Connect(packet.Connect{ClientID: "pub"})
	sub.Subscribe(0, "#")
	for i := range 900 {
		pub.Send(&packet.Publish{Topic: fmt.Sprint(i), Payload: make([]byte, 15000)})
	}
	pub.Quiet()
	for i := range 900 {
		if got := sub.Take().Topic; got != fmt.Sprint(i) {
			t.Fatalf("got %s, want %d", got, i)
		}
	}
}
