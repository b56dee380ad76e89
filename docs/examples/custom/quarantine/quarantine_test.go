package quarantine_test

import (
	"strings"
	"testing"

	"github.com/lunemq/lunemq/broker"
	"github.com/lunemq/lunemq/broker/brokertest"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/docs/examples/custom/quarantine"
)

func TestQuarantine(t *testing.T) {
	b := brokertest.Start(t, brokertest.Options{Plugins: []broker.Plugin{quarantine.Plugin()}, ACL: "topic read #\ntopic write suspect/a\n",
		Set: []string{"plugins.quarantine=on", "plugins.quarantine.priority=1"}})
	c, _ := b.Connect(packet.Connect{ClientID: "c", CleanStart: true})
	c.Subscribe(0, "#")
	if code := c.Publish(packet.Publish{Topic: "suspect/forbidden", QoS: 1}); code != mqtt.NotAuthorized {
		t.Errorf("forbidden by the ACL: %v", code)
	}
	c.Publish(packet.Publish{Topic: "suspect/a", QoS: 1})
	if got := c.Take().Topic; got != "quarantine/suspect/a" {
		t.Errorf("in quarantine: %s", got)
	}
	b.Set("quarantine.prefix=lab/")
	c.Publish(packet.Publish{Topic: "suspect/a", QoS: 1})
	if got := c.Take().Topic; got != "suspect/a" {
		t.Errorf("after the change: %s", got)
	}
	if got := b.Admin("metrics show quarantine_moved"); !strings.Contains(got, "quarantine_moved = 1") {
		t.Error(got)
	}
}
