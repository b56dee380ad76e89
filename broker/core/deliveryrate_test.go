package core_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/lunemq/lunemq/broker/brokertest"
	"github.com/lunemq/lunemq/broker/brokertest/timetest"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
)

func TestDeliveryRate(t *testing.T) {
	for _, x := range []struct {
		qos     mqtt.QoS
		backlog bool
	}{{0, false}, {1, false}, {2, false}, {1, true}} {
		synctest.Test(t, func(t *testing.T) {
			b := brokertest.Start(t, brokertest.Options{Network: brokertest.Pipes(), Set: []string{"max_delivery_rate=10"}})
			login := packet.Connect{Version: mqtt.V311, ClientID: "d"}
			c, _ := b.Connect(login)
			c.Subscribe(x.qos, "a")
			if x.backlog {
				c.Close()
			}
			timetest.Sleep(time.Minute)
			for i := range 50 {
				b.Inject(&mqtt.Message{Topic: "a", QoS: x.qos, Payload: []byte{byte(i)}})
			}
			if x.backlog {
				c, _ = b.Connect(login)
			}
			began := time.Now()
			for i := range 50 {
				if p := c.Take(); p.Payload[0] != byte(i) {
					t.Fatalf("%+v: got %v, want %d", x, p.Payload, i)
				}
			}
			if took := time.Since(began); took < 4700*time.Millisecond || took > 5*time.Second {
				t.Errorf("%+v: took %s", x, took)
			}
		})
	}
}
