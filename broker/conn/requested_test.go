package conn_test

import (
	"testing"

	"github.com/lunemq/lunemq/broker"
	"github.com/lunemq/lunemq/broker/brokertest"
	"github.com/lunemq/lunemq/broker/core"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/broker/session/registry"
)

// TestRewritten_OlderNodes: no request is kept while other nodes could not read it.
func TestRewritten_OlderNodes(t *testing.T) {
	for _, k := range []registry.Coordinator{alone{}, upgrading{}} {
		b := brokertest.Start(t, brokertest.Options{Set: []string{"plugins.prefix=on", "plugins.prefix.priority=1"},
			Plugins: []broker.Plugin{brokertest.Hooks("prefix", brokertest.Prefix{})}, Prepare: func(b *core.Broker) {
				b.Registry.Coordinator, b.Registry.Part = k, func() (int, int) { return 0, 1 }
			}})
		c, _ := b.Connect(packet.Connect{Version: mqtt.V311, ClientID: "c", Will: &packet.Will{Topic: "w"}})
		c.Subscribe(1, "a")
		b.Admin("session reauthorize username=ann client-id=c")
		rec, _ := b.Registry.Migrations().Record(mqtt.SessionKey{ClientID: "c"})
		for _, got := range []*mqtt.Request{rec.Subscriptions[0].Requested, rec.Will.Requested} {
			if (got != nil) != k.ReadsAuthorization() {
				t.Errorf("%T: the request is %v", k, got)
			}
		}
	}
}
