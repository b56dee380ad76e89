package sessions_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/lunemq/lunemq/broker/brokertest"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/cluster/clustertest"
	"github.com/lunemq/lunemq/cluster/clustertest/scenario"
)

// withAndWithoutReplicas runs a test on three nodes of each kind.
func withAndWithoutReplicas(t *testing.T, test func(*testing.T, *clustertest.Nodes)) {
	scenario.ThreeNodes(t, "replicas", clustertest.Options{Latency: time.Millisecond, Failover: 5 * time.Second, FailoverAfter: 5 * time.Second}, test)
	scenario.ThreeNodes(t, "no replicas", clustertest.Options{Latency: time.Millisecond}, test)
}

// TestCreate_Partition: the minority creates no persistent session, also while its lease lasts. It accepts other clients.
func TestCreate_Partition(t *testing.T) {
	withAndWithoutReplicas(t, func(t *testing.T, x *clustertest.Nodes) {
		scenario.Converge(x)
		scenario.Isolate(x, 3)
		scenario.ExpectNewSession(t, x.Node(1))
		if _, ack := x.Node(3).TryConnect(scenario.Persistent("c")); ack != nil && !ack.Code.IsError() {
			t.Errorf("got %+v", ack)
		}
		scenario.Reconnect(t, x.Node(3), packet.Connect{ClientID: "clean", CleanStart: true})
		x.Heal()
		scenario.Converge(x)
		scenario.ExpectResumed(t, x.Node(3))
	})
}

// TestCreate_OwnerCrashes: a node crashes with the CONNACK, before the others have its ownership record.
func TestCreate_OwnerCrashes(t *testing.T) {
	withAndWithoutReplicas(t, func(t *testing.T, x *clustertest.Nodes) {
		scenario.Converge(x)
		scenario.CutLink(x, 1, 3)
		x.Slow(50 * time.Millisecond)
		scenario.ExpectNewSession(t, x.Node(1))
		scenario.Isolate(x, 1)
		x.Node(1).Kill()
		if _, ack := x.Node(3).TryConnect(scenario.Persistent("c")); ack != nil && !ack.Code.IsError() {
			t.Errorf("got %+v", ack)
		}
		x.Heal()
		x.Node(1).Start()
		scenario.Converge(x)
		scenario.ExpectResumed(t, x.Node(3))
		scenario.Reconnect(t, x.Node(3), packet.Connect{ClientID: "c", CleanStart: true}).Close()
		scenario.Converge(x)
		scenario.ExpectNewSession(t, x.Node(2)) // no claim is left
	})
}

// TestCreate_AtOnce: two nodes with different coordinators claim a session at the same time. One of them gets it.
func TestCreate_AtOnce(t *testing.T) {
	withAndWithoutReplicas(t, func(t *testing.T, x *clustertest.Nodes) {
		scenario.Converge(x)
		p := scenario.Persistent(scenario.CoordinatedBy(x.Node(1), x.Node(2)))
		scenario.CutLink(x, 1, 2)
		scenario.Quiesce()
		accepted := 0
		for _, c := range []*brokertest.Client{scenario.SendConnect(t, x.Node(1), p), scenario.SendConnect(t, x.Node(2), p)} {
			if brokertest.Next[*packet.Connack](c).Code == mqtt.Success {
				accepted++
			}
		}
		if accepted != 1 {
			t.Errorf("%d connections have a new session", accepted)
		}
	})
}

// TestCreate_Halves: one half of a cluster without replicas creates sessions. The other does not until it has learned of them,
// even if etcd takes the first for dead.
func TestCreate_Halves(t *testing.T) {
	for _, size := range []int{2, 4} {
		synctest.Test(t, func(t *testing.T) {
			x := clustertest.Start(t, size)
			split := func() {
				for a := 1; a <= size/2; a++ {
					for b := size/2 + 1; b <= size; b++ {
						scenario.CutLink(x, a, b)
					}
				}
			}
			blindFirstHalf := func(is bool) {
				for n := 1; n <= size/2; n++ {
					x.Node(n).Blind(is)
				}
				scenario.Sleep(12 * time.Second)
			}
			first, last := x.Node(1), x.Node(size)
			split()
			scenario.ExpectNewSession(t, first)
			scenario.Reconnect(t, x.Node(size/2), scenario.Persistent("second"))
			scenario.ExpectUnavailable(t, last, scenario.Persistent("c"))

			blindFirstHalf(true)
			scenario.ExpectUnavailable(t, last, scenario.Persistent("c"))
			scenario.ExpectUnavailable(t, first, scenario.Persistent("third"))
			scenario.ExpectResumed(t, first)

			x.Heal()
			blindFirstHalf(false)
			split()
			scenario.Reconnect(t, last, scenario.Persistent("third"))
			scenario.ExpectUnavailable(t, last, scenario.Persistent("c"))
			scenario.ExpectUnavailable(t, first, scenario.Persistent("third"))
		})
	}
}

// TestCreate_TwoNodesRunInTurn: a node that has missed new sessions creates none, until it has met their node or that is removed.
func TestCreate_TwoNodesRunInTurn(t *testing.T) {
	for name, remedy := range map[string]func(*testing.T, *clustertest.Nodes){
		"returns": func(_ *testing.T, x *clustertest.Nodes) {
			x.Node(2).Start()
			scenario.Converge(x)
			x.Node(2).Kill()
		},
		"is removed": func(t *testing.T, x *clustertest.Nodes) {
			if err := x.Node(1).TakeOut(x.Node(2)); err != nil {
				t.Fatal(err)
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				x := clustertest.Start(t, 2)
				x.Node(1).Stop()
				scenario.ExpectNewSession(t, x.Node(2))
				x.Node(2).Kill()
				x.Node(1).Start()
				scenario.Sleep(time.Minute)
				scenario.ExpectUnavailable(t, x.Node(1), scenario.Persistent("c"))
				remedy(t, x)
				scenario.Reconnect(t, x.Node(1), scenario.Persistent("other"))
			})
		})
	}
}

// TestCreate_CleanStartFencesClaim: the claim of a dead node does not refuse a clean start.
func TestCreate_CleanStartFencesClaim(t *testing.T) {
	scenario.FourNodes(t, func(t *testing.T, x *clustertest.Nodes, at *scenario.Trap) {
		scenario.Converge(x)
		x.Slow(50 * time.Millisecond)
		scenario.ExpectNewSession(t, x.Node(1))
		scenario.CutLink(x, 1, 2)
		scenario.CutLink(x, 1, 3)
		scenario.CutLink(x, 1, 4)
		x.Node(1).Kill()
		scenario.Sleep(time.Minute)
		p := scenario.Persistent("c")
		p.CleanStart = true
		if _, ack := x.Node(3).TryConnect(p); ack == nil || ack.Code.IsError() {
			t.Errorf("clean start with a quorum: %+v", ack)
		}
	})
}

// TestCreate_CleanStartInMinority: etcd is no quorum for a node that is cut off from a running majority.
func TestCreate_CleanStartInMinority(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := clustertest.Start(t, 3)
		scenario.ConnectPair(x, 1, 2)
		scenario.Isolate(x, 3)
		p := scenario.Persistent("c")
		p.CleanStart = true
		scenario.ExpectUnavailable(t, x.Node(3), p)
		scenario.ExpectResumed(t, x.Node(2))
	})
}

// TestCreate_MinorityHasEtcd: etcd takes the others for dead, but they are a quorum that has only lost etcd.
func TestCreate_MinorityHasEtcd(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := clustertest.Start(t, 3)
		scenario.Converge(x)
		scenario.Isolate(x, 3)
		x.Node(1).Blind(true)
		x.Node(2).Blind(true)
		scenario.Sleep(12 * time.Second)
		scenario.ExpectUnavailable(t, x.Node(3), scenario.Persistent("c"))
		scenario.ExpectNewSession(t, x.Node(1))
	})
}

// TestCreate_FenceLosesTie: both halves begin a session at once, one of them by a clean start. Only one gets the tiebreaker.
func TestCreate_FenceLosesTie(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := clustertest.Open(t, 4, clustertest.Options{Latency: 5 * time.Millisecond, DiskLatency: 50 * time.Millisecond})
		scenario.ExpectNewSession(t, x.Node(1)).Close()
		scenario.Converge(x)
		for _, link := range [][2]int{{1, 3}, {1, 4}, {2, 3}, {2, 4}} {
			scenario.CutLink(x, link[0], link[1])
		}
		scenario.Quiesce()
		p := scenario.Persistent("c")
		p.CleanStart = true
		other := scenario.SendConnect(t, x.Node(1), scenario.Persistent("other"))
		_, ack := x.Node(3).TryConnect(p)
		if brokertest.Next[*packet.Connack](other).Code == mqtt.Success && ack != nil && ack.Code == mqtt.Success {
			t.Error("both halves have created a session")
		}
	})
}

// TestCreate_AfterFence: a fenced session passes nothing on, also if the session of the clean start has ended since.
func TestCreate_AfterFence(t *testing.T) {
	for _, end := range []string{"disconnect", "takeover", "crash"} {
		t.Run(end, func(t *testing.T) {
			withAndWithoutReplicas(t, func(t *testing.T, x *clustertest.Nodes) {
				_, pub := scenario.ConnectPair(x, 1, 3)
				x.Node(1).Kill()
				scenario.Sleep(10 * time.Second)
				scenario.PublishEach(t, pub, "old")
				c := scenario.Reconnect(t, x.Node(2), scenario.CleanStart)
				switch end {
				case "disconnect":
					c.Close()
				case "crash":
					x.Node(2).Kill()
					x.Node(2).Start()
				}
				scenario.Sleep(10 * time.Second)
				c = scenario.ExpectNewSession(t, x.Node(3), "a")
				scenario.PublishEach(t, pub, "x")
				x.Node(1).Start()
				scenario.Sleep(15 * time.Second)
				scenario.Expect(t, c, "x")
			})
		})
	}
}
