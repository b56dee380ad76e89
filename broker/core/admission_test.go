package core_test

import (
	"testing"
	"time"

	"github.com/lunemq/lunemq/broker/brokertest"
	"github.com/lunemq/lunemq/broker/conn"
	"github.com/lunemq/lunemq/broker/core"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
)

// TestAdmission: a client that connects while the node catches up waits, and is checked against what the node has learnt.
// One that still waits does not delay the stop.
func TestAdmission(t *testing.T) {
	start := func() (*brokertest.Broker, *brokertest.Client) {
		b := brokertest.Start(t, brokertest.Options{Prepare: func(b *core.Broker) { b.Server.Admission = conn.NewAdmission(func() bool { return false }) }})
		c := brokertest.NewClient(t, b.Dial(), mqtt.V5)
		c.Send(&packet.Connect{Version: mqtt.V5, ClientID: "early", CleanStart: true})
		c.Silent(50 * time.Millisecond)
		return b, c
	}
	b, c := start()
	b.Set(append(brokertest.Passwords(t, "ann:secret"), "allow_anonymous=off")...)
	b.Server.Admission.Open()
	if ack := brokertest.Await[*packet.Connack](c); !ack.Code.IsError() {
		t.Errorf("an anonymous client got %v", ack.Code)
	}
	b, _ = start()
	b.Stop()
}
