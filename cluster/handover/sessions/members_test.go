package sessions_test

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lunemq/lunemq/cluster/clustertest"
	"github.com/lunemq/lunemq/cluster/clustertest/scenario"
)

// withSpare returns a cluster whose last node has left, and joins as a new member when it is started.
func withSpare(t *testing.T, size int) *clustertest.Nodes {
	x := clustertest.Start(t, size)
	if err := x.Node(size).Leave(); err != nil {
		t.Fatal(err)
	}
	scenario.Converge(x)
	return x
}

// expectOneSession checks that some nodes refuse the client c, and find its session once the network has healed.
func expectOneSession(t *testing.T, x *clustertest.Nodes, nodes ...int) {
	t.Helper()
	scenario.Sleep(15 * time.Second)
	for _, n := range nodes {
		scenario.ExpectUnavailable(t, x.Node(n), scenario.Persistent("c"))
	}
	x.Heal()
	scenario.Sleep(15 * time.Second)
	scenario.ExpectResumed(t, x.Node(nodes[0]))
}

// removeWitness creates a session at node 1, and removes node 2, the only other one that knows of it.
func removeWitness(t *testing.T, x *clustertest.Nodes) {
	scenario.Converge(x)
	scenario.Isolate(x, 3)
	scenario.ExpectNewSession(t, x.Node(1))
	x.Node(2).Kill()
	if err := x.Node(3).TakeOut(x.Node(2), "--yes"); err != nil {
		t.Fatal(err)
	}
}

// TestCreate_MinorityBecomesHalf: a removal does not make a quorum of a node that has missed a session.
func TestCreate_MinorityBecomesHalf(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := clustertest.Start(t, 3)
		removeWitness(t, x)
		expectOneSession(t, x, 3)
		x.Node(1).Kill()
		scenario.Reconnect(t, x.Node(3), scenario.Persistent("other"))
	})
}

// TestCreate_NewMemberIsHalf: the second node of a cluster has never reached the first.
func TestCreate_NewMemberIsHalf(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := withSpare(t, 2)
		scenario.ExpectNewSession(t, x.Node(1))
		scenario.CutLink(x, 1, 2)
		x.Node(2).Start()
		expectOneSession(t, x, 2)
	})
}

// TestCreate_HalfBecomesMajority: a new member does not make a quorum of the half that has missed a session, also after a restart.
func TestCreate_HalfBecomesMajority(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := withSpare(t, 3)
		scenario.Isolate(x, 1)
		scenario.ExpectNewSession(t, x.Node(1))
		x.Node(3).Start()
		scenario.Sleep(5 * time.Second)
		x.Node(3).Kill()
		x.Node(3).Start()
		expectOneSession(t, x, 2, 3)
		x.Node(1).Kill()
		scenario.Reconnect(t, x.Node(3), scenario.Persistent("other"))
	})
}

// TestCreate_EtcdHasLostTheTiebreaker: a new member does not take its holder for a node that has never run.
func TestCreate_EtcdHasLostTheTiebreaker(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := withSpare(t, 3)
		scenario.Isolate(x, 1)
		scenario.ExpectNewSession(t, x.Node(1))
		x.EmptyEtcd()
		x.Node(3).Start()
		expectOneSession(t, x, 2, 3)
	})
}

// TestCreate_WitnessIsReplaced: a new member does not know what the one that it replaces knew.
func TestCreate_WitnessIsReplaced(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := withSpare(t, 4)
		removeWitness(t, x)
		scenario.CutLink(x, 1, 4)
		x.Node(4).Start()
		expectOneSession(t, x, 3, 4)
	})
}

// TestCreate_ThirdNodeJoinsSurvivor: the half that has missed nothing continues with a new member.
func TestCreate_ThirdNodeJoinsSurvivor(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := withSpare(t, 3)
		x.Node(2).Kill()
		scenario.ExpectNewSession(t, x.Node(1))
		x.Node(3).Start()
		scenario.Sleep(5 * time.Second)
		scenario.Reconnect(t, x.Node(3), scenario.Persistent("other"))
	})
}

// TestCreate_RemovalDuringPartition: a session has migrated within a minority. The majority knows only its former owner, so
// that is not removed before the partition ends.
func TestCreate_RemovalDuringPartition(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := clustertest.Start(t, 5)
		scenario.ExpectNewSession(t, x.Node(1))
		scenario.Converge(x)
		for n := 3; n <= 5; n++ {
			scenario.CutLink(x, 1, n)
			scenario.CutLink(x, 2, n)
		}
		scenario.Quiesce()
		scenario.ExpectResumed(t, x.Node(2))
		x.Node(1).Kill()
		if err := x.Node(5).TakeOut(x.Node(1)); err == nil || !strings.Contains(err.Error(), x.Node(2).Name+" does not answer") {
			t.Errorf("got %v", err)
		}
		scenario.Sleep(15 * time.Second)
		scenario.ExpectUnavailable(t, x.Node(5), scenario.Persistent("c"))
		x.Heal()
		scenario.Converge(x)
		if err := x.Node(5).TakeOut(x.Node(1)); err != nil {
			t.Fatal(err)
		}
		scenario.ExpectResumed(t, x.Node(5))
	})
}

// TestCreate_WitnessesLeave: orderly leaves, in turn or at once, do not make a majority of the nodes that have missed a session.
func TestCreate_WitnessesLeave(t *testing.T) {
	for _, pause := range []time.Duration{0, 10 * time.Second} {
		synctest.Test(t, func(t *testing.T) {
			x := clustertest.Open(t, 5, clustertest.Options{Latency: time.Millisecond})
			x.Node(4).Kill()
			x.Node(5).Kill()
			scenario.Sleep(15 * time.Second)
			scenario.ExpectNewSession(t, x.Node(1))
			results := make(chan error, 2)
			for _, n := range []*clustertest.Node{x.Node(2), x.Node(3)} {
				go func() { results <- n.Admin("cluster", "leave", "node="+n.Name, "--timeout=2") }()
				scenario.Sleep(pause)
			}
			if first, second := <-results, <-results; first == nil && second == nil {
				t.Error("both nodes have left")
			} else if pause > 0 && (first != nil || !strings.Contains(second.Error(), "would become a quorum")) {
				t.Errorf("got %v and %v", first, second)
			}
		})
	}
}
