package cluster_test

import (
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lunemq/lunemq/broker/brokertest"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/cluster/clustertest"
	"github.com/lunemq/lunemq/cluster/clustertest/scenario"
)

// withSpare returns a cluster whose last node has left, and joins as a new member when it is started.
func withSpare(t *testing.T, size int, o clustertest.Options) *clustertest.Nodes {
	x := clustertest.Open(t, size, o)
	if err := x.Node(size).Leave(); err != nil {
		t.Fatal(err)
	}
	scenario.Converge(x)
	return x
}

// TestNewMember_WaitsForTheOthers: two members that are cut off from etcd could move a session without the new node.
func TestNewMember_WaitsForTheOthers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log brokertest.Output
		x := withSpare(t, 5, clustertest.Options{Log: slog.New(slog.NewTextHandler(&log, nil))})
		x.Node(3).Blind(true)
		x.Node(4).Blind(true)
		x.Node(5).Start()
		scenario.Sleep(30 * time.Second)
		if !strings.Contains(log.String(), "serves no clients until it has the records of all other members but one") {
			t.Error("the node does not log why it waits")
		}
		c := scenario.SendConnect(t, x.Node(5), scenario.CleanStart)
		c.Silent(time.Second)
		x.Node(3).Blind(false)
		scenario.Sleep(5 * time.Second)
		brokertest.Await[*packet.Connack](c)

		x.Node(3).Kill()
		x.Node(5).Kill()
		x.Node(5).Start()
		scenario.Sleep(5 * time.Second)
		x.Node(5).Connect(scenario.CleanStart) // it is no longer new
	})
}

// TestNewMember_IgnoresReplacedIncarnations: the successor of a member that cannot commit may be unaware of the new node.
func TestNewMember_IgnoresReplacedIncarnations(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := withSpare(t, 5, clustertest.Options{})
		x.Node(3).Blind(true)
		x.Node(4).Stall()
		x.Node(5).Start()
		c := scenario.SendConnect(t, x.Node(5), scenario.CleanStart)
		c.Silent(4 * time.Second)
		x.Node(4).Kill()
		x.Node(4).Start()
		scenario.Sleep(3 * time.Second)
		brokertest.Await[*packet.Connack](c)
	})
}

// TestNewMember_KnownAfterFailover: a node continues on a machine that has missed the join, and is still cut off from etcd.
func TestNewMember_KnownAfterFailover(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := withSpare(t, 4, clustertest.Options{})
		rewind := x.Node(1).RememberView()
		x.Node(4).Start()
		scenario.Sleep(5 * time.Second)
		sub, pub := scenario.ConnectPair(x, 4, 1)
		scenario.CutLink(x, 1, 4)
		scenario.PublishEach(t, pub, "in the handoff queue")
		x.Node(1).Kill()
		x.Heal()
		x.Node(1).Blind(true)
		rewind()
		x.Node(1).Start()
		scenario.Sleep(30 * time.Second)
		scenario.PublishEach(t, scenario.Publisher(x, 1), "after the failover")
		scenario.Expect(t, sub, "in the handoff queue", "after the failover")
	})
}

// TestNewMember_NoSecondSession: a node that has missed the join cannot read the ownership records of the new member.
func TestNewMember_NoSecondSession(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := withSpare(t, 4, clustertest.Options{})
		id := scenario.CoordinatedBy(x.Node(3), x.Node(1), x.Node(2))
		x.Node(3).Blind(true)
		x.Node(4).Start()
		scenario.Sleep(5 * time.Second)
		c, _ := x.Node(4).Connect(scenario.Persistent(id))
		c.Close()
		c = scenario.SendConnect(t, x.Node(3), scenario.Persistent(id))
		scenario.Sleep(10 * time.Second)
		if ack := brokertest.Await[*packet.Connack](c); ack.Code != mqtt.ServerUnavailable {
			t.Errorf("got %+v", ack)
		}
	})
}

// TestNewMember_UnknownToNextOwner: a session does not migrate to a node that would not wait for the messages of a new member.
func TestNewMember_UnknownToNextOwner(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := withSpare(t, 4, clustertest.Options{})
		id := scenario.CoordinatedBy(x.Node(3), x.Node(1), x.Node(2))
		c, _ := x.Node(1).Connect(scenario.Persistent(id))
		c.Subscribe(mqtt.ExactlyOnce, "a")
		c.Close()
		scenario.Converge(x)
		x.Node(3).Blind(true)
		x.Node(4).Start()
		scenario.Sleep(5 * time.Second)
		pub := scenario.Publisher(x, 4)
		scenario.CutLink(x, 4, 1)
		scenario.PublishEach(t, pub, "queued for the old owner")
		early := scenario.SendConnect(t, x.Node(3), scenario.Persistent(id))
		scenario.Sleep(20 * time.Second)
		if ack := brokertest.Await[*packet.Connack](early); ack.Code != mqtt.ServerUnavailable {
			t.Errorf("got %+v", ack)
		}
		x.Node(3).Blind(false)
		x.Heal()
		scenario.Sleep(10 * time.Second)
		c, _ = x.Node(3).Connect(scenario.Persistent(id))
		scenario.Expect(t, c, "queued for the old owner")
	})
}

// TestMigration_KeepsOwnershipRecord: the old owner publishes a will, and looks whether the session has ended only after it has left.
func TestMigration_KeepsOwnershipRecord(t *testing.T) {
	scenario.FourNodes(t, func(t *testing.T, x *clustertest.Nodes, at *scenario.Trap) {
		_, pub := scenario.ConnectPair(x, 1, 4)
		at.OnRelease("c", func() { x.Cut(1, 2) })
		scenario.SendConnect(t, x.Node(2), scenario.Persistent("c"))
		scenario.Sleep(time.Second)
		if at.Armed() {
			t.Fatal("the session was not released")
		}
		x.Node(1).Registry.Coordinator.Ended(mqtt.SessionKey{ClientID: "c"})
		scenario.Sleep(time.Second)
		if x.Node(3).Registry.Coordinator.Owner(mqtt.SessionKey{ClientID: "c"}) == "" {
			t.Error("the other nodes take the session for ended")
		}
		scenario.PublishEach(t, pub, "meanwhile")
		x.Heal()
		scenario.Sleep(20 * time.Second)
		scenario.Expect(t, scenario.ExpectResumed(t, x.Node(3)), "meanwhile")
		scenario.ExpectAtRest(t, x, 4)
	})
}

// TestNewMember_UnknownToPresentOwner: a node is cut off just after it has taken a session, and the old owner fails over. A member
// that joins then must still learn the session's new routes, because the owner accepts no message of it by way of the old one.
func TestNewMember_UnknownToPresentOwner(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var at scenario.Trap
		x := withSpare(t, 5, clustertest.Options{Failover: 15 * time.Second, FailoverAfter: 5 * time.Second, Disk: at.Disk})
		scenario.Sleep(5 * time.Second)
		id := scenario.CoordinatedBy(x.Node(3), x.Node(1))
		c, _ := x.Node(1).Connect(scenario.Persistent(id))
		c.Subscribe(mqtt.ExactlyOnce, "a")
		c.Close()
		scenario.Converge(x)
		scenario.CutLink(x, 3, 2)
		scenario.CutLink(x, 3, 4)
		x.Node(3).Blind(true)
		scenario.Sleep(2300 * time.Millisecond) // between two of the saves that follow each second
		released := make(chan struct{})
		at.OnRelease(id, func() { scenario.CutLink(x, 3, 1); close(released) })
		early := scenario.SendConnect(t, x.Node(3), scenario.Persistent(id))
		<-released
		synctest.Wait()
		x.Node(1).Kill()
		early.Close()
		x.Node(1).Start()
		x.Node(5).Start()
		scenario.Sleep(10 * time.Second)
		scenario.PublishEach(t, scenario.Publisher(x, 5), "from the new member")
		x.Heal()
		scenario.Sleep(20 * time.Second)
		x.Node(3).Blind(false)
		scenario.Sleep(20 * time.Second)
		c, _ = x.Node(3).Connect(scenario.Persistent(id))
		scenario.Expect(t, c, "from the new member")
	})
}

// TestNewMember_GivesNoLeaseToAMinority: two nodes join on the side of a partition that misses subscriptions.
func TestNewMember_GivesNoLeaseToAMinority(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := scenario.StartReplicated(t, 5, clustertest.Options{})
		must(t, x.Node(4).Leave())
		must(t, x.Node(5).Leave())
		scenario.Converge(x)
		for n := 3; n <= 5; n++ {
			scenario.CutLink(x, 1, n)
			scenario.CutLink(x, 2, n)
		}
		scenario.Sleep(2 * scenario.FailoverAfter)
		x.Node(4).Start()
		x.Node(5).Start()
		scenario.Sleep(2 * scenario.FailoverAfter)
		if x.Node(3).Cluster.Lease().Held() {
			t.Error("the minority has a lease")
		}
	})
}
