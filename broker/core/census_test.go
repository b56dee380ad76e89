package core_test

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lunemq/lunemq/broker/brokertest"
	"github.com/lunemq/lunemq/broker/limits/pressure"
	"github.com/lunemq/lunemq/broker/limits/tenancy"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
)

// TestCensus: ten subscribers of one user acknowledge nothing. Together they get half of memory_limit, and then two more messages each.
func TestCensus(t *testing.T) {
	const limit, size, subscribers = 8 << 20, 100 << 10, 10
	for _, x := range []struct {
		name                string
		topics              int // with one, the subscribers share the memory of the messages
		tenants, persistent bool
		drops, sheds        bool
	}{
		{name: "transient", topics: subscribers, tenants: true, drops: true, sheds: true},
		{name: "persistent", topics: subscribers, tenants: true, persistent: true, sheds: true},
		{name: "fan-out", topics: 1, tenants: true},
		{name: "without tenants", topics: subscribers},
	} {
		t.Run(x.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := pressure.NewFixed(0, limit)
				b := withUsers(t, brokertest.Options{Network: brokertest.Pipes(), Pressure: w}, "many", "few")
				if x.tenants {
					b.Tenants.Update(map[string]*tenancy.Limits{"acme": new(tenancy.NoLimits())})
				}
				connect := func(i int) *brokertest.Client {
					c := as("many", fmt.Sprint("many", i))
					c.Version, c.CleanStart = mqtt.V311, !x.persistent
					return inTime(t, b, c)
				}
				for i := range subscribers {
					connect(i).Subscribe(mqtt.AtLeastOnce, fmt.Sprint(i%x.topics))
				}
				few, publisher := inTime(t, b, as("few", "few")), inTime(t, b, as("few", "publisher"))
				few.Subscribe(mqtt.AtLeastOnce, "0")
				publish := func(each int, percentAfter int64) {
					for i := range each * x.topics {
						publisher.Publish(packet.Publish{QoS: mqtt.AtLeastOnce, Topic: fmt.Sprint(i % x.topics), Payload: make([]byte, size)})
						used, _ := w.Memory()
						w.SetUsed(used) // a new sample
					}
					w.SetUsed(limit / 100 * percentAfter)
					time.Sleep(11 * time.Second) // until the watchdog has counted
				}
				if publish(4, 60); b.Metrics.ConnectionsShed.Count() > 0 {
					t.Error("connections are closed before memory is short")
				}
				publish(2, 85)
				drops, shed := b.Metrics.Dropped(int(mqtt.DropUserFull)).Count(), b.Metrics.ConnectionsShed.Count()
				if drops > 0 != x.drops || shed > 0 != x.sheds || shed == subscribers {
					t.Errorf("%d messages are dropped, and %d connections closed", drops, shed)
				}
				receivers := []*brokertest.Client{few}
				for i := 0; i < subscribers && x.persistent; i++ {
					receivers = append(receivers, connect(i))
				}
				for _, c := range receivers {
					for range 6 {
						c.Take()
					}
				}
			})
		})
	}
}
