package migrator_test

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/broker/session/registry"
	"github.com/lunemq/lunemq/broker/store"
	"github.com/lunemq/lunemq/cluster/clustertest"
	"github.com/lunemq/lunemq/cluster/clustertest/scenario"
)

// TestMigration_EndedWhileMemberIsDown: a session ends before a member has confirmed its migration. The node no longer
// offers it.
func TestMigration_EndedWhileMemberIsDown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := clustertest.Open(t, 3, clustertest.Options{Failover: scenario.ShortFailover, Latency: 20 * time.Millisecond})
		scenario.ConnectPair(x, 1, 1)
		x.Node(3).Kill()
		scenario.Quiesce()
		x.Node(2).Connect(scenario.CleanStart)
		scenario.Quiesce()
		if _, ack := x.Node(1).Connect(scenario.CleanStart); ack.Code != mqtt.Success {
			t.Errorf("got %+v", ack)
		}
	})
}

// TestMigration_ToEarlierOwnerOfEndedSession: such a node asks for the client's next session.
func TestMigration_ToEarlierOwnerOfEndedSession(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := clustertest.Open(t, 4, clustertest.Options{Failover: scenario.ShortFailover})
		_, pub := scenario.ConnectPair(x, 1, 1)
		x.Node(4).Kill()
		scenario.Quiesce()
		c, _ := x.Node(2).Connect(scenario.CleanStart)
		c.Close()
		scenario.Quiesce()
		c, _ = x.Node(3).Connect(scenario.Persistent("c"))
		c.Subscribe(mqtt.ExactlyOnce, "a")
		c.Close()
		scenario.Quiesce()
		scenario.PublishEach(t, pub, "x")
		scenario.Quiesce()
		if got := scenario.ReceiveAll(t, scenario.ExpectResumed(t, x.Node(2))); len(got) != 1 {
			t.Errorf("got %q", got)
		}
	})
}

// TestMigration_LongerThanExpiry: a session does not expire while its client waits for it.
func TestMigration_LongerThanExpiry(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var at scenario.Trap
		x := clustertest.Open(t, 3, clustertest.Options{Failover: scenario.ShortFailover, Disk: at.Disk})
		p := scenario.Persistent(scenario.CoordinatedBy(x.Node(1)))
		p.SessionExpiry = 1
		c, _ := x.Node(1).Connect(p)
		c.Subscribe(mqtt.ExactlyOnce, "a")
		pub, _ := x.Node(1).Connect(packet.Connect{ClientID: "pub", CleanStart: true})
		scenario.Converge(x)
		scenario.PublishEach(t, pub, "x")
		at.OnClaim(p.ClientID, func() { scenario.Sleep(3 * time.Second) })
		c, ack := x.Node(2).Connect(p)
		if got := scenario.ReceiveAll(t, c); !ack.SessionPresent || len(got) != 1 {
			t.Errorf("got %+v and %q", ack, got)
		}
	})
}

// TestMigration_CleanStartGetsNoSharedMessage: a message for the old session's share group does not reach the new session.
func TestMigration_CleanStartGetsNoSharedMessage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := clustertest.Open(t, 3, clustertest.Options{Failover: scenario.ShortFailover})
		c, _ := x.Node(1).Connect(scenario.Persistent("c"))
		c.Subscribe(mqtt.ExactlyOnce, "$share/g/a")
		pub, _ := x.Node(3).Connect(packet.Connect{ClientID: "pub", CleanStart: true})
		scenario.Converge(x)
		x.Cut(3, 1)
		scenario.PublishEach(t, pub, "x")
		x.Node(3).Kill()
		x.Heal()
		scenario.Quiesce()
		c, _ = x.Node(2).Connect(scenario.CleanStart)
		scenario.Quiesce()
		x.Node(3).Start()
		scenario.Converge(x)
		if got := scenario.ReceiveAll(t, c); len(got) != 0 {
			t.Errorf("got %q", got)
		}
	})
}

// TestMigration_DiscardedAfterRelease: the old owner is killed at its decision, and the session ends without it. The old owner
// forgets the session.
func TestMigration_DiscardedAfterRelease(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var at scenario.Trap
		x := clustertest.Open(t, 3, clustertest.Options{Failover: scenario.ShortFailover, Disk: at.Disk})
		scenario.ConnectPair(x, 1, 3)
		released := make(chan struct{})
		at.OnRelease("c", func() {
			x.Node(1).Unplug()
			close(released)
		})
		c := scenario.SendConnect(t, x.Node(2), scenario.CleanStart)
		<-released
		synctest.Wait()
		x.Node(1).Kill()
		if _, err := c.Receive(); err != nil {
			t.Fatal(err)
		}
		c.Close()
		scenario.Quiesce()
		x.Node(1).Start()
		scenario.Converge(x)
		scenario.ExpectAtRest(t, x, 3)
	})
}

// TestMigration_PassesOnOnlyWhatCounts: while a member is down, the old owner does not pass on the messages of the others.
func TestMigration_PassesOnOnlyWhatCounts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var logged atomic.Int64
		x := clustertest.Open(t, 3, clustertest.Options{Failover: scenario.ShortFailover, Disk: func(b *store.Batch) {
			for _, op := range b.Ops {
				if op.Kind == store.Append && op.Key.Mountpoint == store.InternalMountpoint {
					logged.Add(1)
				}
			}
		}})
		for _, id := range scenario.Numbers(20) {
			c, _ := x.Node(1).Connect(scenario.Persistent(id))
			c.Subscribe(mqtt.AtLeastOnce, "a")
		}
		pub, _ := x.Node(2).Connect(packet.Connect{ClientID: "pub", CleanStart: true})
		scenario.Converge(x)
		x.Node(3).Kill()
		scenario.Quiesce()
		for _, id := range scenario.Numbers(20) {
			x.Node(2).Connect(scenario.Persistent(id))
		}
		scenario.Quiesce()
		logged.Store(0)
		scenario.Publish(t, pub, mqtt.AtLeastOnce)
		scenario.Quiesce()
		if n := logged.Load(); n > 1 {
			t.Errorf("link logs have taken %d entries for one message", n)
		}
	})
}

// TestMigration_ExpiresOnArrival: the client has given up, and its session is overdue when it arrives. All nodes forget it.
func TestMigration_ExpiresOnArrival(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var at scenario.Trap
		x := clustertest.Open(t, 3, clustertest.Options{Disk: at.Disk, Latency: time.Millisecond})
		p := scenario.Persistent("c")
		p.SessionExpiry = 1
		c, _ := x.Node(1).Connect(p)
		c.Subscribe(mqtt.AtLeastOnce, "a")
		scenario.Converge(x)
		// The expiry timer must not act while the new owner publishes the subscriptions.
		r := x.Node(2).Broker.Registry
		subscribe, busy := r.Subscribe, make(chan bool, 1)
		r.Subscribe = func(c *registry.Client, sub mqtt.Subscription) {
			busy <- c.Migrating()
			subscribe(c, sub)
		}
		at.OnRelease("c", func() { x.Cut(1, 2) })
		if _, ack := x.Node(2).Connect(p); ack.Code != mqtt.ServerUnavailable {
			t.Fatalf("got %+v", ack)
		}
		x.Heal()
		if !<-busy {
			t.Error("the session can end before its new owner has claimed it")
		}
		scenario.ExpectAtRest(t, x, 3)
		if r.Get(mqtt.SessionKey{ClientID: "c"}) != nil {
			t.Error("the session has not expired")
		}
	})
}

// TestMigration_PluginDeletesSession: a deletion that the other node's copy could survive is not reported as done.
func TestMigration_PluginDeletesSession(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var at scenario.Trap
		x := clustertest.Open(t, 3, clustertest.Options{Failover: scenario.ShortFailover, Disk: at.Disk})
		scenario.ConnectPair(x, 1, 3)
		at.OnPrepare("c", func() {
			if x.Node(1).Broker.Registry.Disconnect(time.Now(), mqtt.SessionKey{ClientID: "c"}, mqtt.AdministrativeAction, true) {
				t.Error("the session was deleted")
			}
		})
		scenario.ExpectResumed(t, x.Node(2))
		scenario.ExpectAtRest(t, x, 3)
	})
}
