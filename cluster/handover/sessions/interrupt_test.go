package sessions_test

import (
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

// TestMigration_ClientGivesUp: the session does not follow a connection that was closed while it waited.
func TestMigration_ClientGivesUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := clustertest.Open(t, 3, clustertest.Options{Latency: time.Millisecond, Failover: 10 * time.Second, FailoverAfter: 5 * time.Second})
		scenario.ConnectPair(x, 1, 3)
		x.Node(1).Kill()
		c := scenario.SendConnect(t, x.Node(2), scenario.Persistent("c"))
		scenario.Sleep(2 * time.Second)
		c.Close()
		scenario.Sleep(2 * time.Second)
		x.Node(1).Start()
		scenario.Converge(x)
		scenario.Sleep(5 * time.Second)
		if x.Node(2).Registry.Get(mqtt.SessionKey{ClientID: "c"}) != nil {
			t.Error("the session has migrated")
		}
		scenario.ExpectResumed(t, x.Node(2))
	})
}

// TestMigration_SessionIsDeleted: a deletion that is reported as done leaves no session, at whichever moment of a migration it comes.
func TestMigration_SessionIsDeleted(t *testing.T) {
	for node := 1; node <= 2; node++ {
		for delay := 10 * time.Millisecond; delay < 300*time.Millisecond; delay += 20 * time.Millisecond {
			synctest.Test(t, func(t *testing.T) {
				x := clustertest.Open(t, 2, clustertest.Options{Latency: 20 * time.Millisecond, DiskLatency: 10 * time.Millisecond})
				c, pub := scenario.ConnectPair(x, 1, 1)
				c.Close()
				scenario.Quiesce()
				scenario.Publish(t, pub, mqtt.AtLeastOnce)
				scenario.SendConnect(t, x.Node(2), scenario.Persistent("c"))
				scenario.Sleep(delay)
				key := mqtt.SessionKey{ClientID: "c"}
				had := x.Node(node).Registry.Get(key) != nil
				answer := x.Node(node).Broker.Admin("session disconnect client-id=c --cleanup")
				scenario.Sleep(5 * time.Second)
				scenario.Converge(x)
				rec, _ := x.Node(2).Registry.Migrations().Record(key) // the client may have begun a new session
				if done := strings.Contains(answer, "Done"); done && had && rec != nil && len(rec.Subscriptions) > 0 {
					t.Errorf("node %d after %v: the session has survived", node, delay)
				} else if !done && !strings.Contains(answer, "try again") {
					t.Errorf("node %d after %v: %s", node, delay, answer)
				}
				scenario.ExpectAtRest(t, x, 2)
			})
		}
	}
}

// TestRefused_ChangesNothing: a client for which no CONNACK fits neither closes the connection on another node, nor fences its session.
func TestRefused_ChangesNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := clustertest.Start(t, 3)
		c, _ := scenario.ConnectPair(x, 1, 3)
		refused := scenario.Persistent("c")
		refused.CleanStart, refused.MaximumPacketSize = true, 4
		scenario.SendConnect(t, x.Node(2), refused)
		c.Silent(time.Second)
		x.Node(1).Kill()
		scenario.SendConnect(t, x.Node(2), refused)
		scenario.Sleep(time.Minute)
		x.Node(1).Start()
		scenario.Converge(x)
		scenario.ExpectResumed(t, x.Node(2))
	})
}

// TestResume_WithoutExpiry: such a session ends with its node, although it stays persistent until its automatic subscriptions are made.
func TestResume_WithoutExpiry(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := clustertest.Start(t, 3, "auto_subscribe.a=auto")
		scenario.ConnectPair(x, 1, 3)
		scenario.Reconnect(t, x.Node(1), packet.Connect{ClientID: "c"})
		scenario.Converge(x)
		x.Node(1).Kill()
		scenario.ExpectNewSession(t, x.Node(2))
	})
}

// TestFence_OutlivesItsNode: the old session stays deleted if the node of the clean start crashes, whichever session has replaced it.
func TestFence_OutlivesItsNode(t *testing.T) {
	for _, expiry := range []uint32{0, 100} {
		synctest.Test(t, func(t *testing.T) {
			x := clustertest.Open(t, 3, clustertest.Options{Latency: time.Millisecond})
			_, pub := scenario.ConnectPair(x, 1, 3)
			x.Node(1).Kill()
			scenario.Sleep(time.Second)
			scenario.Reconnect(t, x.Node(2), packet.Connect{ClientID: "c", CleanStart: true, HasSessionExpiry: true, SessionExpiry: expiry})
			x.Node(2).Kill()
			x.Node(2).Start()
			scenario.Sleep(5 * time.Second)
			x.Node(1).Start()
			scenario.Converge(x)
			c, ack := x.Node(3).Connect(scenario.Persistent("c"))
			if ack.SessionPresent != (expiry > 0) {
				t.Errorf("expiry %d: session present is %t", expiry, ack.SessionPresent)
			}
			pub.Publish(packet.Publish{Topic: "a", QoS: 1})
			c.Silent(time.Second)
		})
	}
}

// TestFence_ClientIsRefused: a clean start that exceeds a limit of its node deletes nothing.
func TestFence_ClientIsRefused(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := clustertest.Start(t, 3, "global_max_clients=1")
		scenario.ConnectPair(x, 1, 2)
		x.Node(1).Kill()
		scenario.Sleep(time.Second)
		if _, ack := x.Node(2).TryConnect(packet.Connect{ClientID: "c", CleanStart: true}); ack != nil && !ack.Code.IsError() {
			t.Fatalf("got %+v", ack)
		}
		x.Node(1).Start()
		scenario.Converge(x)
		scenario.ExpectResumed(t, x.Node(1))
	})
}

// TestFence_OldOwnerCrashes: it has only begun to give up its session, and the one of the clean start has ended.
func TestFence_OldOwnerCrashes(t *testing.T) {
	for _, after := range []time.Duration{time.Millisecond, 6 * time.Millisecond, 11 * time.Millisecond} {
		synctest.Test(t, func(t *testing.T) {
			var at scenario.Trap
			x := clustertest.Open(t, 3, clustertest.Options{Disk: at.Disk, Latency: time.Millisecond, DiskLatency: 5 * time.Millisecond})
			scenario.ConnectPair(x, 1, 3)
			x.Node(1).Kill()
			scenario.Sleep(time.Second)
			scenario.Reconnect(t, x.Node(2), packet.Connect{ClientID: "c", CleanStart: true}).Close()
			at.OnDrain(func() { time.AfterFunc(after, x.Node(1).Unplug) })
			x.Node(1).Start()
			scenario.Sleep(5 * time.Second)
			x.Node(1).Kill()
			x.Node(1).Start()
			scenario.Converge(x)
			scenario.ExpectNewSession(t, x.Node(1))
			scenario.Converge(x)
		})
	}
}

// TestFence_CopyHasSharedMessages: the old owner falls silent as it deletes its queue. A clean start must not delete the other
// copy, whose messages belong to a share group.
func TestFence_CopyHasSharedMessages(t *testing.T) {
	for _, restarts := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			var at scenario.Trap
			x := clustertest.Open(t, 3, clustertest.Options{Disk: at.Disk, Latency: time.Millisecond})
			c := scenario.ExpectNewSession(t, x.Node(1), "$share/g/a")
			scenario.Publish(t, scenario.Publisher(x, 3), mqtt.AtLeastOnce)
			brokertest.Next[*packet.Publish](c) // and does not acknowledge it
			other := scenario.Reconnect(t, x.Node(3), scenario.Persistent("other"))
			other.Subscribe(mqtt.AtLeastOnce, "$share/g/a")

			at.OnRelease("c", func() { x.Cut(1, 2) })
			x.Node(2).TryConnect(scenario.CleanStart)
			if restarts {
				x.Node(2).Kill()
				x.Node(2).Start()
				x.Node(2).TryConnect(scenario.CleanStart)
			}
			x.Heal()
			scenario.Sleep(15 * time.Second)
			scenario.Reconnect(t, x.Node(2), scenario.CleanStart)
			scenario.Expect(t, other, "x")
		})
	}
}

// TestAsk_HeldUpInLink: the request for a connection that was refused long ago does not close the client's next one.
func TestAsk_HeldUpInLink(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := clustertest.Start(t, 3)
		connect := scenario.Persistent(scenario.CoordinatedBy(x.Node(3), x.Node(1), x.Node(2)))
		scenario.Reconnect(t, x.Node(1), connect).Subscribe(mqtt.ExactlyOnce, "a")
		x.Cut(2, 1)
		scenario.ExpectUnavailable(t, x.Node(2), connect)
		c := scenario.Reconnect(t, x.Node(1), connect)
		x.Heal()
		scenario.Sleep(5 * time.Second)
		scenario.PublishEach(t, scenario.Publisher(x, 3), "x")
		scenario.Expect(t, c, "x")
	})
}

// TestArrival_ReadFails: the new owner cannot read the session just after the old one has deleted it.
func TestArrival_ReadFails(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var at scenario.Trap
		x := clustertest.Open(t, 3, clustertest.Options{Disk: at.Disk})
		c, pub := scenario.ConnectPair(x, 1, 3)
		c.Close()
		scenario.PublishEach(t, pub, "before")
		at.OnRelease("c", func() { x.Node(2).FailReads(true) })
		x.Node(2).TryConnect(scenario.Persistent("c"))
		scenario.PublishEach(t, pub, "meanwhile")
		x.Node(2).FailReads(false)
		scenario.Sleep(5 * time.Second)
		scenario.Expect(t, scenario.ExpectResumed(t, x.Node(2)), "before", "meanwhile")
		scenario.ExpectAtRest(t, x, 3)
	})
}

// TestMigration_Undecided: a link fails before the next owner learns that it has the session. A third node refuses the client with a reason.
func TestMigration_Undecided(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var at scenario.Trap
		x := clustertest.Open(t, 3, clustertest.Options{Disk: at.Disk, Latency: time.Millisecond})
		_, pub := scenario.ConnectPair(x, 1, 3)
		at.OnRelease("c", func() { x.Cut(1, 2) })
		x.Node(2).TryConnect(scenario.Persistent("c"))
		scenario.ExpectUnavailable(t, x.Node(3), scenario.Persistent("c"))
		scenario.PublishEach(t, pub, "meanwhile")
		x.Heal()
		scenario.Converge(x)
		scenario.Expect(t, scenario.ExpectResumed(t, x.Node(3)), "meanwhile")
	})
}
