package core_test

import (
	"os"
	"path/filepath"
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

// TestMessageAfterUnsubscribeNeedsPermission: a message that enters the session just after its subscription has ended is resent only as long as
// that is permitted.
func TestMessageAfterUnsubscribeNeedsPermission(t *testing.T) {
	for name, late := range map[string]func(*brokertest.Broker, *brokertest.Client){
		"retained": func(b *brokertest.Broker, c *brokertest.Client) {
			c.Publish(packet.Publish{Topic: "secret/1", QoS: 1, Retain: true, Payload: []byte("x")})
			c.Send(&packet.Subscribe{PacketID: 1, Topics: []packet.TopicFilter{{Filter: "secret/+", QoS: 1}}},
				&packet.Unsubscribe{PacketID: 2, Filters: []string{"secret/+"}})
		},
		"being routed": func(b *brokertest.Broker, c *brokertest.Client) {
			c.Subscribe(1, "secret/+")
			c.Send(&packet.Unsubscribe{PacketID: 2, Filters: []string{"secret/+"}})
			brokertest.Await[*packet.Unsuback](c)
			var batch store.Batch
			cl := b.Registry.Get(mqtt.SessionKey{ClientID: "c"})
			cl.Deliver(time.Now(), packet.Single(&mqtt.Message{Topic: "secret/1", QoS: 1}), mqtt.Delivery{QoS: 1}, mqtt.Offline, &batch)
			batch.Submit(b.Store, func(error) {})
			cl.Flush(time.Now())
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				b := brokertest.Start(t, brokertest.Options{Network: brokertest.Pipes(), ACL: "topic secret/#\n"})
				login := packet.Connect{Version: mqtt.V311, ClientID: "c"}
				c, _ := b.Connect(login)
				late(b, c)
				for p, err := c.Receive(); err == nil; p, err = c.Receive() {
					t.Log("not acknowledged:", p.Type())
				}
				c.Close()
				c, _ = b.Connect(login)
				brokertest.Await[*packet.Publish](c)
				c.Close()

				narrow := filepath.Join(t.TempDir(), "acl")
				if err := os.WriteFile(narrow, []byte("topic open/#\n"), 0o600); err != nil {
					t.Fatal(err)
				}
				b.Set("acl.acl_file=" + narrow)
				c, _ = b.Connect(login)
				c.Silent(time.Second)
			})
		})
	}
}
