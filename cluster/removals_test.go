package cluster_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/lunemq/lunemq/broker/mqtt"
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
