package core_test

import (
	"strconv"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lunemq/lunemq/broker/brokertest"
	"github.com/lunemq/lunemq/broker/brokertest/timetest"
	"github.com/lunemq/lunemq/broker/limits/tenancy"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/broker/store/memstore"
)

// TestRetain_Purge: expired retained messages leave memory and store.
func TestRetain_Purge(t *testing.T) {
	kept := memstore.New()
	b := brokertest.Start(t, brokertest.Options{Store: kept})
	pub, _ := b.Connect(packet.Connect{ClientID: "pub", CleanStart: true})
	pub.Publish(packet.Publish{QoS: 1, Topic: "short", Retain: true, Payload: []byte("x"), HasMessageExpiry: true, MessageExpiry: 10})
	pub.Publish(packet.Publish{QoS: 1, Topic: "long", Retain: true, Payload: []byte("x"), HasMessageExpiry: true, MessageExpiry: 1000})
	pub.Publish(packet.Publish{QoS: 1, Topic: "always", Retain: true, Payload: []byte("x")})
	if n, err := b.Router.PurgeExpired(t.Context(), time.Now().Add(11*time.Second), "", kept); n != 1 || err != nil {
		t.Errorf("%d purged, %v", n, err)
	}
	var left []string
	if err := ofClients(kept, func(m *mqtt.Message) { left = append(left, m.Topic) }); err != nil || len(left) != 2 || b.Router.Retained().Len() != 2 {
		t.Errorf("%v %v, %d in memory", left, err, b.Router.Retained().Len())
	}
}

// TestRetain_PurgeOfTenants: a tenant's expired messages pause for its commits, but not for good, and delay those of no other.
func TestRetain_PurgeOfTenants(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const pages = 10
		b := brokertest.Start(t, brokertest.Options{Network: brokertest.Pipes()})
		b.Tenants.Update(map[string]*tenancy.Limits{"acme": new(tenancy.NoLimits()), "beta": new(tenancy.NoLimits())})
		for _, mountpoint := range []string{"", "acme", "beta"} {
			for i := range pages * tenancy.BackgroundPage {
				b.Inject(&mqtt.Message{Mountpoint: mountpoint, Topic: strconv.Itoa(i), Payload: []byte("x"), Retain: true, Expires: time.Now().Add(time.Second)})
			}
		}
		b.Tenants.Of("acme").Surcharge.Add(tenancy.MaxCommitLoad)
		timetest.Sleep(5*time.Minute + 2500*time.Millisecond)
		if n, left := b.Router.Retained().Len(), b.Router.Retained().Expiring(); n != (pages-2)*tenancy.BackgroundPage || len(left) != 1 {
			t.Errorf("%d messages are left, in %q", n, left)
		}
		timetest.Sleep(pages * time.Second)
		if n := b.Router.Retained().Len(); n != 0 {
			t.Errorf("%d messages are left", n)
		}
	})
}
