package cluster_test

import (
	"fmt"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lunemq/lunemq/broker/brokertest/longtest"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/cluster/clustertest"
	"github.com/lunemq/lunemq/cluster/clustertest/scenario"
)

// TestGrowth_Leases: the bytes on a link for leases and for confirming subscriptions do not depend on the number of members.
func TestGrowth_Leases(t *testing.T) {
	longtest.Only(t)
	measure := func(size int) (idle, subscribing int64) {
		synctest.Test(t, func(t *testing.T) {
			x := scenario.StartReplicated(t, size, clustertest.Options{Log: slog.New(slog.DiscardHandler)})
			perLink := func(f func()) (bytes int64) {
				scenario.Converge(x)
				before := x.Node(1).Cluster.Rows()
				f()
				for i, row := range x.Node(1).Cluster.Rows() {
					bytes += row.BytesReceived - before[i].BytesReceived
				}
				return bytes / int64(size-1)
			}
			idle = perLink(func() { scenario.Sleep(time.Minute) })
			c, _ := x.Node(1).Connect(scenario.Persistent("c"))
			subscribing = perLink(func() {
				for i := range 100 {
					c.Subscribe(mqtt.AtLeastOnce, fmt.Sprint("to/", i))
				}
			})
		})
		return idle, subscribing
	}
	idle3, subscribing3 := measure(3)
	idle9, subscribing9 := measure(9)
	if idle9 > idle3*5/4 {
		t.Errorf("an idle link carries %d bytes a minute with 3 members, and %d with 9", idle3, idle9)
	}
	if subscribing9 > subscribing3*5/4 {
		t.Errorf("the answers of a node to 100 subscriptions have %d bytes with 3 members, and %d with 9", subscribing3, subscribing9)
	}
}
