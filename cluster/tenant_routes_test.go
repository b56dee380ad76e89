package cluster_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/lunemq/lunemq/broker/brokertest"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/cluster/clustertest/scenario"
)

// TestTenants_RemovalsTakeTurns: the records of a large session that has ended are deleted gradually, also across a crash.
// Those of a subscription that is made again meanwhile stay.
func TestTenants_RemovalsTakeTurns(t *testing.T) {
	for _, crash := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			x, _, _ := twoTenants(t)
			records, filters := poolOf(x.Node(1), "cluster_records"), scenario.Numbers(6000)
			subscribe := func(filters ...string) {
				hello := scenario.Persistent("acme-large")
				hello.CleanStart = true
				c, _ := x.Node(2).Connect(hello)
				c.Subscribe(mqtt.AtLeastOnce, filters...)
			}
			settled := func() int64 {
				scenario.Sleep(10 * time.Second)
				return records.UsedIn("acme")
			}
			subscribe(filters[3000:3010]...)
			few := settled()
			subscribe(filters...)
			all := settled()
			subscribe(filters[3000:3010]...)
			if scenario.Sleep(50 * time.Millisecond); records.UsedIn("acme") < all/2 {
				t.Errorf("%d of %d bytes are left at once", records.UsedIn("acme"), all)
			}
			if crash {
				x.Node(2).Kill()
				x.Node(2).Start()
			}
			if left := settled(); max(left-few, few-left) > 100 { // less than a record
				t.Errorf("crash %v: %d bytes are left, want %d", crash, left, few)
			}
			if n := poolOf(x.Node(2), "cluster_tombstones").Used(); n != 0 {
				t.Errorf("%d bytes stay charged", n)
			}
		})
	}
}

// TestTenants_MigrationTakesTurns: the subscriptions of a large session that migrates wait while its tenant's earlier changes do.
func TestTenants_MigrationTakesTurns(t *testing.T) {
	for _, prefix := range []string{"", "$share/g/"} {
		synctest.Test(t, func(t *testing.T) {
			x, acme, _ := twoTenants(t)
			filters, want := scenario.Numbers(200), scenario.Numbers(200)
			for i := range filters {
				filters[i] = prefix + filters[i]
			}
			acme.sub.Subscribe(mqtt.AtLeastOnce, filters...)
			records, account := poolOf(x.Node(2), "cluster_records"), x.Node(1).Tenants.Of("acme")
			before := records.UsedIn("acme")
			account.Uncommitted.Add(8 << 20)
			c := scenario.SendConnect(t, x.Node(1), scenario.Persistent("acme-c"))
			if scenario.Sleep(time.Second); x.Node(2).Cluster.Migrating() == 0 {
				t.Errorf("%q: the migration has not waited", prefix)
			}
			if now := records.UsedIn("acme"); now > before*5/4 {
				t.Errorf("%q: the records have grown from %d to %d bytes", prefix, before, now)
			}
			account.Uncommitted.Add(-8 << 20)
			if !brokertest.Next[*packet.Connack](c).SessionPresent {
				t.Fatal("the session was not found")
			}
			scenario.Converge(x)
			for _, topic := range want {
				acme.pub.Publish(packet.Publish{Topic: topic, QoS: mqtt.AtLeastOnce, Payload: []byte(topic)})
			}
			scenario.Expect(t, c, want...)
		})
	}
}
