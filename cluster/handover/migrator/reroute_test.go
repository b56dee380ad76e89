package migrator_test

import (
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/cluster/clustertest"
	"github.com/lunemq/lunemq/cluster/clustertest/scenario"
)

// TestReroute: a node that had neither a lease nor a link for a while gets at once what its clients want, however
// much that is.
func TestReroute(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := clustertest.Open(t, 2, clustertest.Options{Log: slog.New(slog.DiscardHandler)})
		list := scenario.Filters(5000)
		c, _ := x.Node(1).Connect(packet.Connect{ClientID: "c", CleanStart: true})
		scenario.Subscribe(c, list)
		scenario.Converge(x)
		routed := func() (n int) {
			for _, topic := range list {
				n += x.Node(2).Inject(&mqtt.Message{Topic: topic})
			}
			return n
		}
		scenario.CutLink(x, 1, 2)
		x.Node(1).Blind(true)
		scenario.Sleep(30 * time.Second)
		if n := routed(); n != 0 {
			t.Fatalf("%d messages are routed to a node that has gone", n)
		}
		x.Heal()
		for x.Node(2).Cluster.Links() == 0 {
			scenario.Sleep(time.Millisecond)
		}
		scenario.Sleep(50 * time.Millisecond)
		if n := routed(); n != len(list) {
			t.Errorf("%d of %d messages are routed to a node that is back", n, len(list))
		}
	})
}
