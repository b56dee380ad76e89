package migrator_test

import (
	"errors"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/cluster/clustertest"
	"github.com/lunemq/lunemq/cluster/clustertest/scenario"
)

func withAndWithoutLeases(t *testing.T, f func(t *testing.T, x *clustertest.Nodes, at *scenario.Trap), set ...string) {
	for _, d := range []time.Duration{0, 5 * time.Second} {
		t.Run(fmt.Sprint("leases=", d > 0), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var at scenario.Trap
				x := clustertest.Open(t, 3, clustertest.Options{Disk: at.Disk, Latency: time.Millisecond, Failover: d, FailoverAfter: d, Set: set})
				scenario.Sleep(d)
				f(t, x, &at)
			})
		})
	}
}

func expectRefusal(t *testing.T, n *clustertest.Node, p packet.Connect) {
	t.Helper()
	if _, ack := n.TryConnect(p); ack != nil && !ack.Code.IsError() {
		t.Fatalf("got %+v", ack)
	}
}

// TestRefused_MigrationDoesNotRestart: a prepared migration whose client was refused does not close its next connection.
func TestRefused_MigrationDoesNotRestart(t *testing.T) {
	withAndWithoutLeases(t, func(t *testing.T, x *clustertest.Nodes, at *scenario.Trap) {
		_, pub := scenario.ConnectPair(x, 1, 3)
		at.OnPrepare("c", func() { scenario.CutLink(x, 1, 2) })
		expectRefusal(t, x.Node(2), scenario.Persistent("c"))
		c := scenario.ExpectResumed(t, x.Node(1))
		scenario.Sleep(time.Minute)
		x.Heal()
		scenario.Converge(x)
		scenario.PublishEach(t, pub, "x")
		scenario.Expect(t, c, "x")
		scenario.ExpectAtRest(t, x, 3)
	})
}

// noRoom refuses a client after the cluster has admitted it.
type noRoom struct{}

func (noRoom) MayAddRecord(string) error        { return nil }
func (noRoom) MayConnect(mqtt.SessionKey) error { return errors.New("no room") }

// TestRefused_CleanStartKeepsCopy: the copy of a session that its silent owner has released is the only one.
func TestRefused_CleanStartKeepsCopy(t *testing.T) {
	for _, clean := range []bool{false, true} {
		t.Run(fmt.Sprint("clean=", clean), func(t *testing.T) {
			withAndWithoutLeases(t, func(t *testing.T, x *clustertest.Nodes, at *scenario.Trap) {
				c, pub := scenario.ConnectPair(x, 1, 2)
				c.Close()
				scenario.Quiesce()
				scenario.PublishEach(t, pub, "x")
				scenario.Quiesce()
				at.OnRelease("c", func() { x.Cut(1, 2) })
				p := scenario.Persistent("c")
				p.CleanStart = clean
				x.Node(2).Registry.ClusterShares = noRoom{}
				expectRefusal(t, x.Node(2), p)
				x.Heal()
				scenario.Sleep(15 * time.Second)
				scenario.Converge(x)
				scenario.Expect(t, scenario.ExpectResumed(t, x.Node(3)), "x")
			})
		})
	}
}

// TestRefused_CleanStartKeepsForwarding: an earlier owner still forwards the messages of the session that has survived.
func TestRefused_CleanStartKeepsForwarding(t *testing.T) {
	for _, clean := range []bool{false, true} {
		t.Run(fmt.Sprint("clean=", clean), func(t *testing.T) {
			withAndWithoutLeases(t, func(t *testing.T, x *clustertest.Nodes, at *scenario.Trap) {
				_, pub := scenario.ConnectPair(x, 1, 3)
				scenario.CutLink(x, 2, 3) // node 3 cannot switch
				scenario.ExpectResumed(t, x.Node(2))
				scenario.Quiesce()
				x.Node(2).Kill()
				x.Heal()
				scenario.Publisher(x, 1) // node 1 is full
				scenario.Quiesce()
				if clean {
					expectRefusal(t, x.Node(1), scenario.CleanStart)
				}
				scenario.Sleep(10 * time.Second)
				scenario.PublishEach(t, pub, "down")
				scenario.CutLink(x, 2, 3)
				x.Node(2).Start()
				scenario.Sleep(15 * time.Second)
				scenario.PublishEach(t, pub, "cut")
				x.Heal()
				scenario.Converge(x)
				scenario.Sleep(time.Minute)
				c := scenario.ExpectResumed(t, x.Node(2))
				scenario.PublishEach(t, pub, "x")
				scenario.Expect(t, c, "down", "cut", "x")
				scenario.ExpectAtRest(t, x, 3)
			}, "global_max_clients=1")
		})
	}
}

// TestCleanStart_CrashWhileCopyIsDeleted: the node treats the client's next session as its own.
func TestCleanStart_CrashWhileCopyIsDeleted(t *testing.T) {
	withAndWithoutLeases(t, func(t *testing.T, x *clustertest.Nodes, at *scenario.Trap) {
		scenario.ConnectPair(x, 1, 3)
		off := make(chan struct{})
		at.OnRelease("c", func() {
			x.Cut(1, 2)
			at.OnPrepare("c", func() { x.Node(2).Unplug(); close(off) }) // the commit of cancelArrival is the last
		})
		scenario.SendConnect(t, x.Node(2), scenario.CleanStart)
		<-off
		x.Node(2).Kill()
		x.Heal()
		x.Node(2).Start()
		scenario.Sleep(15 * time.Second)
		scenario.Converge(x)
		c := scenario.Reconnect(t, x.Node(2), scenario.Persistent("c"))
		c.Subscribe(mqtt.ExactlyOnce, "a")
		scenario.Converge(x)
		scenario.ExpectResumed(t, x.Node(3))
		scenario.Sleep(time.Minute)
		if x.Node(2).Registry.Get(mqtt.SessionKey{ClientID: "c"}) != nil {
			t.Error("two sessions")
		}
		scenario.ExpectAtRest(t, x, 3)
	})
}

// TestCleanStart_QuorumIsLost: whenever the link is cut, no old session returns after a clean start was accepted.
func TestCleanStart_QuorumIsLost(t *testing.T) {
	for d := 2500 * time.Microsecond; d < 7000*time.Microsecond; d += 300 * time.Microsecond {
		t.Run(d.String(), func(t *testing.T) {
			withAndWithoutLeases(t, func(t *testing.T, x *clustertest.Nodes, at *scenario.Trap) {
				_, pub := scenario.ConnectPair(x, 1, 3)
				x.Node(1).Kill()
				scenario.Sleep(time.Second)
				go after(d, func() { scenario.CutLink(x, 2, 3) })
				p := scenario.Persistent("c")
				p.CleanStart = true
				c, ack := x.Node(2).TryConnect(p)
				accepted := ack != nil && !ack.Code.IsError()
				if accepted {
					c.Close()
				}
				scenario.Sleep(10 * time.Millisecond)
				scenario.CutLink(x, 1, 2)
				x.Node(1).Start()
				scenario.Sleep(15 * time.Second)
				c, ack = x.Node(3).TryConnect(scenario.Persistent("c"))
				if ack == nil || !ack.SessionPresent {
					return
				}
				if accepted {
					t.Error("the old session is back")
				}
				c.Subscribe(mqtt.ExactlyOnce, "a")
				c.Close()
				scenario.Quiesce()
				scenario.PublishEach(t, pub, "x")
				x.Heal()
				scenario.Sleep(15 * time.Second)
				scenario.Expect(t, scenario.Reconnect(t, x.Node(3), scenario.Persistent("c")), "x")
			})
		})
	}
}

// TestCleanStart_QuorumIsLostAtFormerOwner: whenever the link is cut, a session that is resumed or begun afterwards gets its messages.
func TestCleanStart_QuorumIsLostAtFormerOwner(t *testing.T) {
	for d := 2800 * time.Microsecond; d < 7000*time.Microsecond; d += 300 * time.Microsecond {
		t.Run(d.String(), func(t *testing.T) {
			withAndWithoutLeases(t, func(t *testing.T, x *clustertest.Nodes, _ *scenario.Trap) {
				_, pub := scenario.ConnectPair(x, 1, 3)
				scenario.CutLink(x, 2, 3) // node 3 cannot switch
				scenario.ExpectResumed(t, x.Node(2))
				scenario.Quiesce()
				x.Node(2).Kill()
				x.Heal()
				scenario.Quiesce()
				go after(d, func() { scenario.CutLink(x, 1, 3) })
				x.Node(1).TryConnect(scenario.CleanStart)
				scenario.Sleep(10 * time.Millisecond)
				scenario.CutLink(x, 1, 2)
				x.Node(2).Start()
				scenario.Sleep(15 * time.Second)
				p := scenario.Persistent("c")
				c, ack := x.Node(2).TryConnect(p)
				if ack == nil || !ack.SessionPresent {
					p.CleanStart = true
					c = scenario.Reconnect(t, x.Node(2), p)
					c.Send(&packet.Subscribe{PacketID: 1, Topics: []packet.TopicFilter{{Filter: "a", QoS: mqtt.ExactlyOnce}}})
					_, _ = c.Receive() // there is no SUBACK while a former owner is unreachable, but the subscription stays
				}
				c.Close()
				scenario.Quiesce()
				scenario.PublishEach(t, pub, "x")
				x.Heal()
				scenario.CutLink(x, 1, 2)
				scenario.Sleep(15 * time.Second)
				scenario.PublishEach(t, pub, "y")
				x.Heal()
				scenario.Sleep(15 * time.Second)
				scenario.Expect(t, scenario.ExpectResumed(t, x.Node(2)), "x", "y")
				scenario.ExpectAtRest(t, x, 3)
			})
		})
	}
}

// TestCleanStart_AtBothEndsOfCutLink: of a fence and a clean start at the owner, one session remains.
func TestCleanStart_AtBothEndsOfCutLink(t *testing.T) {
	for d := time.Duration(0); d < 6*time.Millisecond; d += 700 * time.Microsecond {
		t.Run(d.String(), func(t *testing.T) {
			withAndWithoutLeases(t, func(t *testing.T, x *clustertest.Nodes, _ *scenario.Trap) {
				p := scenario.Persistent(scenario.CoordinatedBy(x.Node(1), x.Node(2)))
				p.CleanStart = true
				scenario.Reconnect(t, x.Node(1), p).Close()
				scenario.Converge(x)
				scenario.CutLink(x, 1, 2)
				scenario.Sleep(15 * time.Second)
				go x.Node(2).TryConnect(p)
				scenario.Sleep(d)
				for range 2 {
					x.Node(1).TryConnect(p)
				}
				scenario.Quiesce()
				x.Heal()
				scenario.Sleep(15 * time.Second)
				scenario.ExpectAtRest(t, x, 3)
				has := func(n int) bool { return x.Node(n).Registry.Get(mqtt.SessionKey{ClientID: p.ClientID}) != nil }
				if has(1) == has(2) {
					t.Errorf("a session on node 1: %v; on node 2: %v", has(1), has(2))
				}
			})
		})
	}
}
