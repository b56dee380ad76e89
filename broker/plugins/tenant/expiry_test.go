package tenant_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/lunemq/lunemq/broker"
	"github.com/lunemq/lunemq/broker/brokertest"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
)

// TestExpiredCredentialBeforeItsTimer: a process that was frozen may route a message before it ends the connection.
func TestExpiredCredentialBeforeItsTimer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := brokertest.Start(t, brokertest.Options{Network: brokertest.Pipes(), Plugins: []broker.Plugin{brokertest.Hooks("short", brokertest.ShortLogins{})},
			Set: []string{"plugins.short=on", "plugins.short.priority=1", "allow_anonymous=off"}})
		c, _ := b.Connect(clean("c"))
		c.Subscribe(mqtt.AtLeastOnce, "t")
		for _, qos := range []mqtt.QoS{mqtt.AtMostOnce, mqtt.AtLeastOnce} {
			b.Server.Inject(time.Now().Add(2*time.Second), nil, &mqtt.Message{Topic: "t", QoS: qos}, nil)
		}
		if p := brokertest.Next[*packet.Disconnect](c); p.Code != mqtt.MaximumConnectTime {
			t.Errorf("got %+v", p)
		}
	})
}
