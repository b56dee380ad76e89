package migrator_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/cluster/clustertest"
	"github.com/lunemq/lunemq/cluster/clustertest/scenario"
)

// TestStorm: the members switch after a storm, or when the client subscribes. Messages arrive meanwhile.
func TestStorm(t *testing.T) {
	for _, subscribes := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			x := scenario.StartReplicated(t, 3, clustertest.Options{StormSize: 1})
			_, pub := scenario.ConnectPair(x, 1, 3)
			c, _ := x.Node(2).Connect(scenario.Persistent("c"))
			began := time.Now()
			scenario.PublishEach(t, pub, "1")
			if got := c.Take(); string(got.Payload) != "1" {
				t.Errorf("got %+v", got)
			}
			if subscribes {
				c.Subscribe(mqtt.AtLeastOnce, "b")
			}
			scenario.Sleep(100 * time.Millisecond)
			if n := x.Node(1).Cluster.Migrating(); n == 0 != subscribes || time.Since(began) > 200*time.Millisecond {
				t.Errorf("subscribes %v: the old owner forwards for %d sessions after %v", subscribes, n, time.Since(began))
			}
			scenario.PublishEach(t, pub, "2")
			scenario.Expect(t, c, "2")
			scenario.ExpectAtRest(t, x, 3)
		})
	}
}
