package core_test

import (
	"testing"

	"github.com/lunemq/lunemq/broker/brokertest"
	"github.com/lunemq/lunemq/broker/limits/tenancy"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/broker/store"
	"github.com/lunemq/lunemq/broker/store/memstore"
)

// TestUnsubscribeCommand_KeepsLaterSubscription: the store keeps a subscription that the client repeats while the command still
// passes on its messages.
func TestUnsubscribeCommand_KeepsLaterSubscription(t *testing.T) {
	st := memstore.New()
	b := brokertest.Start(t, brokertest.Options{Store: st, Set: []string{"listener.tcp.default.mountpoint=acme"}})
	b.Tenants.Update(map[string]*tenancy.Limits{"acme": new(tenancy.NoLimits())})
	c, _ := b.Connect(packet.Connect{ClientID: "c", HasSessionExpiry: true, SessionExpiry: 60, ReceiveMaximum: 1})
	c.Subscribe(mqtt.AtLeastOnce, "$share/g/t")
	pub, _ := b.Connect(packet.Connect{ClientID: "pub", CleanStart: true})
	for range 4 {
		pub.Publish(packet.Publish{Topic: "t", QoS: mqtt.AtLeastOnce})
	}
	brokertest.Next[*packet.Publish](c)

	stall, done := &b.Tenants.Of("acme").Redistributing, make(chan struct{})
	stall.Lock()
	go func() {
		defer close(done)
		b.Admin("session unsubscribe client-id=c mountpoint=acme topic=$share/g/t")
	}()
	brokertest.Eventually(t, func() bool { return len(b.Registry.Members("acme", mqtt.Share{Name: "g", Filter: "t"})) == 0 })
	c.Subscribe(mqtt.AtLeastOnce, "$share/g/t")
	stall.Unlock()
	<-done
	if err := st.Sessions(func(s *store.Session) bool {
		if s.Key.ClientID == "c" && len(s.Subscriptions) != 1 {
			t.Errorf("the store has the subscriptions %v", s.Subscriptions)
		}
		return true
	}); err != nil {
		t.Fatal(err)
	}
}
