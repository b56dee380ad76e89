package cluster_test

import (
	"bytes"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lunemq/lunemq/cluster/clustertest"
	"github.com/lunemq/lunemq/cluster/clustertest/scenario"
)

// TestWill_Frozen: a node that was halted finds the connections of its clients ended. It publishes
// their wills, unless the client has connected to another node.
func TestWill_Frozen(t *testing.T) {
	for _, q := range []struct{ soon, back, is bool }{{is: true}, {back: true}, {soon: true, is: true}, {soon: true, back: true}} {
		synctest.Test(t, func(t *testing.T) {
			x := clustertest.Open(t, 3, clustertest.Options{Log: slog.New(slog.DiscardHandler)})
			watcher := scenario.WillSubscriber(x)
			c, _ := x.Node(3).Connect(scenario.WithWill(0))
			scenario.Converge(x)
			asleep := 5 * time.Second
			scenario.CutLink(x, 3, 1)
			scenario.CutLink(x, 3, 2)
			if !q.soon {
				x.Node(3).Blind(true)
				asleep = 20 * time.Second
			}
			scenario.Sleep(asleep)
			if q.back {
				x.Node(2).Connect(scenario.CleanStart)
			}
			x.Node(3).Cluster.Slept(asleep)
			c.Close()
			synctest.Wait()
			x.Node(3).Blind(false)
			x.Heal()
			scenario.Converge(x)
			scenario.Sleep(10 * time.Second)
			if q.is {
				watcher.Take()
			}
			watcher.Quiet()
		})
	}
}

// TestWill_FrozenStops: a node that was halted is stopped before it has heard whether its clients have connected
// to other nodes.
func TestWill_FrozenStops(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := clustertest.Open(t, 3, clustertest.Options{Log: slog.New(slog.DiscardHandler)})
		watcher := scenario.WillSubscriber(x)
		c, _ := x.Node(3).Connect(scenario.WithWill(0))
		scenario.Converge(x)
		x.Node(3).Cluster.Slept(5 * time.Second)
		c.Close()
		synctest.Wait()
		x.Node(3).Shutdown()
		x.Node(3).Start()
		watcher.Take()
		scenario.Sleep(20 * time.Second)
		watcher.Quiet()
	})
}

// TestCluster_Halted: the log of a node that was halted says so once: its other lines are about links and clients
// that have ended.
func TestCluster_Halted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log bytes.Buffer
		x := clustertest.Open(t, 2, clustertest.Options{Log: slog.New(slog.NewTextHandler(&log, nil))})
		scenario.Converge(x)
		x.Node(2).Cluster.Slept(20 * time.Second)
		scenario.Sleep(5 * time.Second)
		synctest.Wait()
		if n := strings.Count(log.String(), "was stalled"); n != 1 {
			t.Errorf("%d lines", n)
		}
	})
}
