package cluster_test

import (
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/cluster/clustertest"
	"github.com/lunemq/lunemq/cluster/clustertest/scenario"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// orphan removes node 1 while node 3 has five messages for its session c.
func orphan(t *testing.T, x *clustertest.Nodes) {
	t.Helper()
	c, pub := scenario.ConnectPair(x, 1, 3)
	c.Close()
	scenario.Sleep(5 * time.Second)
	x.Node(1).Kill()
	scenario.PublishEach(t, pub, scenario.Numbers(5)...)
	must(t, x.Node(2).TakeOut(x.Node(1)))
}

// TestLeave_Orphans: the messages for a session of a removed node outlast the node that has kept them.
func TestLeave_Orphans(t *testing.T) {
	for _, how := range []string{"at once", "later", "together"} {
		t.Run(how, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				x := clustertest.Open(t, 4, clustertest.Options{Latency: 5 * time.Millisecond, QueuePage: 1})
				orphan(t, x)
				if how != "at once" {
					scenario.Sleep(2 * time.Minute)
				}
				var other sync.WaitGroup
				if how == "together" {
					other.Go(func() {
						if err := x.Node(2).Leave(); err != nil {
							t.Error(err)
						}
					})
				}
				must(t, x.Node(3).Leave())
				other.Wait()
				if how == "later" {
					x.Node(2).Kill()
					x.Node(2).Start()
				}
				scenario.Sleep(time.Minute)
				x.Node(1).Start()
				scenario.Converge(x)
				scenario.Expect(t, scenario.ExpectResumed(t, x.Node(4)), scenario.Numbers(5)...)
				scenario.ExpectAtRest(t, x, 4)
			})
		})
	}
}

// TestLeave_OrphansKeepTheirAge: cluster.forget_after does not restart on the next node, which counts the drops.
func TestLeave_OrphansKeepTheirAge(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := clustertest.Start(t, 3, "cluster.forget_after=10min")
		orphan(t, x)
		scenario.Sleep(7 * time.Minute)
		must(t, x.Node(3).Leave())
		for _, want := range []int{0, 5} {
			scenario.Sleep(150 * time.Second)
			if got := x.Node(2).Metrics.Dropped(int(mqtt.DropSessionEnded)).Count(); int(got) != want {
				t.Errorf("%d messages are dropped, want %d", got, want)
			}
		}
	})
}

// TestLeave_AfterRemoval: a node that leaves right after a removal first gives the share groups what it had queued for the
// removed node.
func TestLeave_AfterRemoval(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := clustertest.Start(t, 3)
		gone, _ := x.Node(1).Connect(scenario.Persistent("gone"))
		gone.Subscribe(mqtt.AtLeastOnce, "$share/g/a")
		pub, _ := x.Node(3).Connect(packet.Connect{ClientID: "pub", CleanStart: true})
		scenario.Converge(x)
		x.Node(1).Kill()
		synctest.Wait()
		scenario.Publish(t, pub, mqtt.AtLeastOnce)
		member, _ := x.Node(2).Connect(scenario.Persistent("member"))
		member.Subscribe(mqtt.AtLeastOnce, "$share/g/a")
		scenario.Converge(x)
		must(t, x.Node(3).TakeOut(x.Node(1)))
		must(t, x.Node(3).Leave())
		scenario.Expect(t, member, "x")
	})
}
