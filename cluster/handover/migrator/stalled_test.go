package migrator_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/lunemq/lunemq/cluster/clustertest"
	"github.com/lunemq/lunemq/cluster/clustertest/scenario"
)

func after(d time.Duration, f func()) {
	scenario.Sleep(d)
	f()
}

// stallAtCopy runs a test with the session "c" on node 1. When node 2 begins to copy it, its link to node 1 is cut, and its
// disk stalls until resume is called.
func stallAtCopy(t *testing.T, test func(t *testing.T, x *clustertest.Nodes, resume func())) {
	synctest.Test(t, func(t *testing.T) {
		var at scenario.Trap
		x := clustertest.Open(t, 3, clustertest.Options{Disk: at.Disk, Latency: time.Millisecond})
		scenario.ConnectPair(x, 1, 3)
		stalled := make(chan struct{})
		at.OnCopy("c", func() {
			scenario.CutLink(x, 1, 2)
			<-stalled
		})
		test(t, x, func() { close(stalled) })
	})
}

// TestStalled_ObsoleteAsk: a request for a connection that has given up does not close the client's next one.
func TestStalled_ObsoleteAsk(t *testing.T) {
	stallAtCopy(t, func(t *testing.T, x *clustertest.Nodes, resume func()) {
		scenario.ExpectUnavailable(t, x.Node(2), scenario.Persistent("c"))
		x.Heal()
		scenario.Quiesce()
		scenario.SendConnect(t, x.Node(2), scenario.Persistent("c")).Close()
		scenario.Quiesce()
		c := scenario.ExpectResumed(t, x.Node(1))
		resume()
		scenario.Quiesce()
		scenario.PublishEach(t, scenario.Publisher(x, 3), "x")
		scenario.Expect(t, c, "x")
		scenario.ExpectAtRest(t, x, 3)
	})
}

// TestStalled_ObsoleteCleanStart: a clean start that has given up does not cost the client's next connection its session.
func TestStalled_ObsoleteCleanStart(t *testing.T) {
	stallAtCopy(t, func(t *testing.T, x *clustertest.Nodes, resume func()) {
		first := scenario.SendConnect(t, x.Node(2), scenario.CleanStart)
		scenario.Sleep(4 * time.Second)
		first.Close()
		scenario.Quiesce()
		go after(time.Second, resume)
		scenario.ExpectUnavailable(t, x.Node(2), scenario.Persistent("c"))
		x.Heal()
		scenario.Converge(x)
		scenario.ExpectResumed(t, x.Node(2))
		scenario.ExpectAtRest(t, x, 3)
	})
}
