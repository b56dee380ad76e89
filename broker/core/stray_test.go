package core_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/lunemq/lunemq/broker/brokertest"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/broker/store"
)

// TestLateForwardedMessageNeedsPermission: a message can follow a migrated session long after its subscription has ended or was revoked.
func TestLateForwardedMessageNeedsPermission(t *testing.T) {
	for _, online := range []bool{true, false} {
		synctest.Test(t, func(t *testing.T) {
			b := brokertest.Start(t, brokertest.Options{Network: brokertest.Pipes(), ACL: "topic open/#\n"})
			login := packet.Connect{Version: mqtt.V311, ClientID: "c"}
			c, _ := b.Connect(login)
			if !online {
				c.Close()
			}
			synctest.Wait()
			for _, topic := range []string{"secret/1", "secret/shared", "open/1"} {
				var batch store.Batch
				d := mqtt.Delivery{QoS: 1}
				if topic == "secret/shared" {
					d.Share = &mqtt.Share{Name: "g", Filter: "secret/+"}
				}
				flush, _ := b.Registry.Migrations().DeliverForwarded(time.Now(), mqtt.SessionKey{ClientID: "c"}, &mqtt.Message{Topic: topic, QoS: 1},
					d, &batch, func(bool) (bool, func()) { return true, nil })
				batch.Submit(b.Store, func(error) {})
				if flush != nil {
					flush.Flush(time.Now())
				}
			}
			if !online {
				c, _ = b.Connect(login)
			}
			if m := c.Take(); m.Topic != "open/1" {
				t.Errorf("online %t: got %s", online, m.Topic)
			}
		})
	}
}
