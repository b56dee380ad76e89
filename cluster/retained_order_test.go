package cluster_test

import (
	"fmt"
	"log/slog"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lunemq/lunemq/broker/brokertest"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/broker/routing/router"
	"github.com/lunemq/lunemq/broker/store"
	"github.com/lunemq/lunemq/cluster/clustertest"
	"github.com/lunemq/lunemq/cluster/clustertest/scenario"
)

// TestLater_Retained: a write wins against an earlier one that its node has not received, even if it changes nothing
// there, and if the node is killed right after the acknowledgement.
func TestLater_Retained(t *testing.T) {
	for _, killed := range []bool{false, true} {
		scenario.ThreeNodes(t, fmt.Sprint("killed=", killed), clustertest.Options{}, func(t *testing.T, x *clustertest.Nodes) {
			one, three := scenario.Publisher(x, 1), scenario.Publisher(x, 3)
			scenario.Retain(t, one, "same", "on")
			scenario.Retain(t, one, "deleted", "old")
			scenario.Retain(t, one, "deleted", "")
			scenario.Converge(x)
			scenario.Isolate(x, 1)
			for _, topic := range []string{"same", "absent", "deleted", "undone"} {
				scenario.Retain(t, three, topic, "earlier")
			}
			scenario.Retain(t, one, "same", "on")
			scenario.Retain(t, one, "absent", "")
			scenario.Retain(t, one, "deleted", "")
			scenario.Retain(t, one, "undone", "x")
			scenario.Retain(t, one, "undone", "")
			if killed {
				x.Node(1).Kill()
				x.Node(1).Start()
			}
			scenario.HealAndExpectRetained(t, x, "same=on")
		})
	}
}

// TestLater_Expiry: the expiry of a message does not delete a later one.
func TestLater_Expiry(t *testing.T) {
	scenario.ThreeNodes(t, "cut off", clustertest.Options{}, func(t *testing.T, x *clustertest.Nodes) {
		three := scenario.Publisher(x, 3)
		for _, topic := range []string{"replaced", "expires"} {
			x.Node(1).Inject(&mqtt.Message{Topic: topic, Payload: []byte("old"), Retain: true, Expires: time.Now().Add(time.Minute)})
		}
		scenario.Converge(x)
		scenario.Isolate(x, 1)
		scenario.Retain(t, three, "replaced", "new")
		scenario.Sleep(time.Minute)
		if n, err := x.Node(1).Router.PurgeExpired(t.Context(), time.Now(), "", x.Node(1).Store); n != 2 || err != nil {
			t.Errorf("%d purged, %v", n, err)
		}
		scenario.HealAndExpectRetained(t, x, "replaced=new")
	})
}

// TestLater_LostRecord: a write that a node recovers from its peers keeps its time.
func TestLater_LostRecord(t *testing.T) {
	var lost atomic.Bool
	o := clustertest.Options{Disk: func(b *store.Batch) {
		if lost.Load() {
			b.Ops = nil
		}
	}}
	scenario.ThreeNodes(t, "rolled back", o, func(t *testing.T, x *clustertest.Nodes) {
		one, three := scenario.Publisher(x, 1), scenario.Publisher(x, 3)
		scenario.Converge(x)
		lost.Store(true)
		scenario.Retain(t, one, "a", "earlier")
		scenario.Converge(x)
		x.Node(1).Kill()
		lost.Store(false)
		scenario.Isolate(x, 3)
		scenario.Retain(t, three, "a", "later")
		x.Node(1).Start()
		scenario.Sleep(5 * time.Second)
		scenario.HealAndExpectRetained(t, x, "a=later")
	})
}

// TestLater_Will: the will of an old connection does not follow the messages of a new one at another node.
func TestLater_Will(t *testing.T) {
	for _, q := range []struct {
		name                                string
		isolated, persistent, closes, ended bool
	}{
		{name: "link cut"},
		{name: "link cut, old connection closes", closes: true},
		{name: "link cut, both connections close", closes: true, ended: true},
		{name: "isolated", isolated: true},
		{name: "isolated, persistent", isolated: true, persistent: true},
		{name: "isolated, old connection closes", isolated: true, closes: true},
		{name: "isolated, persistent, old connection closes", isolated: true, persistent: true, closes: true},
	} {
		scenario.ThreeNodes(t, q.name, clustertest.Options{}, func(t *testing.T, x *clustertest.Nodes) {
			watcher := scenario.WillSubscriber(x)
			old, _ := x.Node(3).Connect(scenario.WithRetainedWill(q.persistent))
			scenario.Retain(t, old, "will", "first")
			watcher.Take()
			scenario.Converge(x)
			if scenario.CutLink(x, 2, 3); q.isolated {
				scenario.Isolate(x, 3)
			}
			scenario.Sleep(time.Second)
			p := scenario.WithRetainedWill(q.persistent)
			p.CleanStart = true
			c := scenario.Reconnect(t, x.Node(2), p)
			scenario.Retain(t, c, "will", "online")
			if q.ended {
				c.Send(&packet.Disconnect{})
			}
			if q.closes {
				old.Close()
			}
			scenario.Sleep(5 * time.Second)
			scenario.HealAndExpectRetained(t, x, "will=online")
			want := []string{"offline", "online"}
			if q.isolated { // without replicas there is no failover to wait for
				want = want[1:]
			}
			if got := scenario.ReceiveAll(t, watcher); !slices.Equal(got, want) && !(q.isolated && q.closes) {
				t.Errorf("the subscriber got %q, want %q", got, want)
			}
		})
	}
}

// TestLater_WillOfLastConnection: a node that misses a member still publishes the will of a client that stays away or
// returns to it, also after a crash.
func TestLater_WillOfLastConnection(t *testing.T) {
	for _, then := range []string{"stays away", "returns", "returns elsewhere", "is taken over", "node crashes"} {
		scenario.ThreeNodes(t, then, clustertest.Options{}, func(t *testing.T, x *clustertest.Nodes) {
			watcher := scenario.WillSubscriber(x)
			old, _ := x.Node(3).Connect(scenario.WithRetainedWill(false))
			scenario.Converge(x)
			scenario.CutLink(x, 2, 3)
			scenario.Sleep(time.Second)
			scenario.Retain(t, old, "will", "first")
			watcher.Take()
			if then != "is taken over" {
				old.Close()
				scenario.Sleep(100 * time.Millisecond)
			}
			want := "will=offline"
			switch then {
			case "returns":
				scenario.Retain(t, scenario.Reconnect(t, x.Node(3), scenario.CleanStart), "will", "online")
				want = "will=online"
			case "returns elsewhere", "is taken over":
				scenario.Retain(t, scenario.Reconnect(t, x.Node(1), scenario.CleanStart), "will", "online")
				want = "will=online"
			case "node crashes":
				x.Node(3).Kill()
				x.Node(3).Start()
			}
			scenario.HealAndExpectRetained(t, x, want)
			if got := scenario.ReceiveAll(t, watcher); !slices.Contains(got, "offline") || got[0] != "offline" {
				t.Errorf("the subscriber got %q", got)
			}
		})
	}
}

// TestLater_WillOfDeadNode: a client is back at another node before its own node is.
func TestLater_WillOfDeadNode(t *testing.T) {
	scenario.ThreeNodes(t, "partition", clustertest.Options{}, func(t *testing.T, x *clustertest.Nodes) {
		p := scenario.WithRetainedWill(false)
		p.ClientID = scenario.CoordinatedBy(x.Node(3), x.Node(1))
		x.Node(3).Connect(p)
		scenario.Converge(x)
		x.Node(3).Kill()
		scenario.CutLink(x, 1, 2)
		scenario.Sleep(time.Second)
		scenario.Retain(t, scenario.Reconnect(t, x.Node(2), p), "will", "online")
		scenario.Sleep(20 * time.Second)
		x.Node(3).Start()
		scenario.HealAndExpectRetained(t, x, "will=online")
	})
}

// TestLater_PublishAfterHalt: a node that was halted finds messages of a connection that its client has replaced.
func TestLater_PublishAfterHalt(t *testing.T) {
	scenario.ThreeNodes(t, "halted", clustertest.Options{}, func(t *testing.T, x *clustertest.Nodes) {
		old, _ := x.Node(3).Connect(scenario.CleanStart)
		two, three := scenario.Publisher(x, 2), scenario.Publisher(x, 3)
		scenario.Converge(x)
		scenario.Isolate(x, 3)
		began := time.Now()
		scenario.Sleep(3 * time.Second)
		scenario.Retain(t, scenario.Reconnect(t, x.Node(2), scenario.CleanStart), "state", "new")
		scenario.Retain(t, two, "other", "earlier")
		x.Node(3).Cluster.Slept(time.Since(began))
		old.Send(&packet.Publish{Topic: "state", Retain: true, Payload: []byte("old")})
		three.Send(&packet.Publish{Topic: "other", Retain: true, Payload: []byte("later")})
		synctest.Wait()
		scenario.HealAndExpectRetained(t, x, "other=later state=new")
	})
}

// TestLater_DerivedAfterHalt: the same for a message that is not retained itself, such as a birth of Sparkplug.
func TestLater_DerivedAfterHalt(t *testing.T) {
	scenario.ThreeNodes(t, "halted", clustertest.Options{}, func(t *testing.T, x *clustertest.Nodes) {
		x.Node(3).Router.SetTaps(nil, router.Interceptor{Prefix: "birth", Derive: func(_ string, message func() *mqtt.Message) *mqtt.Message {
			m := *message()
			m.Topic, m.Retain = "state", true
			return &m
		}})
		old, _ := x.Node(3).Connect(scenario.CleanStart)
		scenario.Converge(x)
		scenario.Isolate(x, 3)
		began := time.Now()
		scenario.Sleep(3 * time.Second)
		scenario.Retain(t, scenario.Reconnect(t, x.Node(2), scenario.CleanStart), "state", "new")
		x.Node(3).Cluster.Slept(time.Since(began))
		old.Send(&packet.Publish{Topic: "birth", Payload: []byte("old")})
		synctest.Wait()
		scenario.HealAndExpectRetained(t, x, "state=new")
	})
}

// TestLater_RepeatAfterHalt: a node that was halted gets a retained QoS 2 message, and loses the connection before it
// acknowledges it. The client's repeat is acknowledged, so the message must be retained.
func TestLater_RepeatAfterHalt(t *testing.T) {
	for _, then := range []string{"migrates", "crash", "reconnects"} {
		scenario.ThreeNodes(t, then, clustertest.Options{}, func(t *testing.T, x *clustertest.Nodes) {
			c := scenario.Reconnect(t, x.Node(3), scenario.Persistent("c"))
			scenario.Retain(t, c, "state", "old")
			scenario.Converge(x)
			scenario.Sleep(3 * time.Second)
			x.Node(3).Cluster.Slept(3 * time.Second)
			p := packet.Publish{Topic: "state", QoS: mqtt.ExactlyOnce, PacketID: 7, Retain: true, Payload: []byte("new")}
			c.Send(&p)
			scenario.Sleep(10 * time.Millisecond)
			next := x.Node(3)
			switch then {
			case "migrates":
				next = x.Node(2)
			case "crash":
				next.Kill()
				next.Start()
			}
			p.Dup = true
			if code := scenario.Reconnect(t, next, scenario.Persistent("c")).Publish(p); code.IsError() {
				t.Fatal(code)
			}
			scenario.HealAndExpectRetained(t, x, "state=new")
		})
	}
}

// TestLater_OwnMessageAfterHalt: a message from no connection, such as a delayed one, is not out of date because its publisher
// has connected to another node.
func TestLater_OwnMessageAfterHalt(t *testing.T) {
	scenario.ThreeNodes(t, "halted", clustertest.Options{}, func(t *testing.T, x *clustertest.Nodes) {
		scenario.Converge(x)
		scenario.Sleep(3 * time.Second)
		scenario.Reconnect(t, x.Node(2), scenario.Persistent("c"))
		x.Node(3).Cluster.Slept(3 * time.Second)
		var b router.Batch
		n := x.Node(3)
		n.Router.Publish(time.Now(), &mqtt.Message{Topic: "state", Payload: []byte("due"), QoS: 1, Retain: true,
			Publisher: mqtt.SessionKey{ClientID: "c"}}, &b)
		b.Submit(n.Router, n.Broker.Store, func(error) {})
		scenario.HealAndExpectRetained(t, x, "state=due")
	})
}

// TestLater_LinkOpensAfterHalt: a link that waits for gossip does not spin while a write is held back. If it did,
// simulated time would stand still.
func TestLater_LinkOpensAfterHalt(t *testing.T) {
	scenario.ThreeNodes(t, "halted", clustertest.Options{Latency: 2 * time.Millisecond}, func(t *testing.T, x *clustertest.Nodes) {
		three := scenario.Publisher(x, 3)
		scenario.Converge(x)
		scenario.Isolate(x, 3)
		scenario.Sleep(3 * time.Second)
		x.Node(3).Cluster.Slept(3 * time.Second)
		three.Send(&packet.Publish{Topic: "state", Retain: true, Payload: []byte("held")})
		scenario.Sleep(10 * time.Millisecond)
		scenario.HealAndExpectRetained(t, x, "state=held")
	})
}

// TestLater_Session: neither the end of an earlier session nor its connection ends the session of a later connection,
// however often the client had reconnected to the node that was cut off.
func TestLater_Session(t *testing.T) {
	for _, connections := range []int{1, 3} {
		for _, old := range []string{"ends", "stays", "persistent"} {
			scenario.ThreeNodes(t, fmt.Sprint(connections, " ", old), clustertest.Options{}, func(t *testing.T, x *clustertest.Nodes) {
				pub := scenario.Publisher(x, 1)
				scenario.Isolate(x, 3)
				scenario.Sleep(time.Second)
				var first *brokertest.Client
				scenario.AsSurvivor(x, 3, func() {
					for range connections {
						first = scenario.Reconnect(t, x.Node(3), scenario.WithRetainedWill(old == "persistent"))
					}
				})
				scenario.Sleep(time.Second)
				c := scenario.Reconnect(t, x.Node(2), scenario.Persistent("c"))
				c.Subscribe(mqtt.ExactlyOnce, "a")
				scenario.Retain(t, c, "will", "online")
				if old == "ends" {
					first.Close()
					scenario.Sleep(time.Second)
				}
				scenario.HealAndExpectRetained(t, x, "will=online")
				scenario.PublishEach(t, pub, "x")
				scenario.Expect(t, c, "x")
			})
		}
	}
}

// TestPartition_CleanSessionEndsNoPersistentOne: a node that is cut off has the greater ownership record and the later time,
// as with a clock that is ahead.
func TestPartition_CleanSessionEndsNoPersistentOne(t *testing.T) {
	for _, clean := range []string{"ends", "stays"} {
		for _, owner := range []string{"runs", "restarts", "is asked while down", "is fenced", "is fenced by a clean session"} {
			scenario.ThreeNodes(t, clean+", owner "+owner, clustertest.Options{}, func(t *testing.T, x *clustertest.Nodes) {
				pub := scenario.Publisher(x, 1)
				scenario.Isolate(x, 3)
				scenario.Sleep(time.Second)
				scenario.ExpectNewSession(t, x.Node(2), "a").Close()
				scenario.PublishEach(t, pub, "x")
				scenario.Sleep(time.Second)
				var c *brokertest.Client
				for range 3 {
					c = scenario.Reconnect(t, x.Node(3), scenario.CleanStart)
				}
				if clean == "ends" {
					c.Close()
				}
				if scenario.Sleep(time.Second); owner != "runs" {
					x.Node(2).Kill()
				}
				x.Heal()
				scenario.Sleep(10 * time.Second)
				want, p, expect := []string{"x"}, scenario.Persistent("c"), scenario.ExpectResumed
				switch owner {
				case "is asked while down":
					scenario.ExpectUnavailable(t, x.Node(1), p)
				case "is fenced":
					want, p.CleanStart = nil, true
					scenario.Reconnect(t, x.Node(1), p)
				case "is fenced by a clean session":
					want, expect = nil, func(t *testing.T, n *clustertest.Node) *brokertest.Client { return scenario.ExpectNewSession(t, n) }
					scenario.Reconnect(t, x.Node(1), scenario.CleanStart).Close()
				}
				if owner != "runs" {
					x.Node(2).Start()
				}
				scenario.Sleep(10 * time.Second)
				if clean == "stays" {
					c.Ended()
				}
				scenario.Expect(t, expect(t, x.Node(1)), want...)
				scenario.ExpectAtRest(t, x, 3)
			})
		}
	}
}

// TestPartition_CleanStartWithStaleRecord: the session has become persistent at a node that then fails, and the node of the clean start
// has missed that. The session must not return with its owner.
func TestPartition_CleanStartWithStaleRecord(t *testing.T) {
	for _, severed := range []bool{false, true} {
		scenario.ThreeNodes(t, fmt.Sprint("severed=", severed), clustertest.Options{}, func(t *testing.T, x *clustertest.Nodes) {
			id := scenario.CoordinatedBy(x.Node(1))
			clean := packet.Connect{ClientID: id, CleanStart: true}
			scenario.Reconnect(t, x.Node(2), clean)
			scenario.Converge(x)
			scenario.Quiesce()
			x.Cut(2, 3)
			scenario.Reconnect(t, x.Node(2), scenario.Persistent(id))
			scenario.Sleep(20 * time.Millisecond)
			x.Cut(2, 1)
			if severed {
				x.Node(2).Kill()
			}
			scenario.Reconnect(t, x.Node(3), clean).Close()
			x.Node(2).Kill()
			x.Heal()
			x.Node(2).Start()
			scenario.Sleep(20 * time.Second)
			if _, ack := x.Node(1).Connect(scenario.Persistent(id)); ack.Code != mqtt.Success || ack.SessionPresent {
				t.Errorf("after a clean start: %v, session present %t", ack.Code, ack.SessionPresent)
			}
		})
	}
}

// TestPartition_StaleRecordOfCleanSession: a node has missed the last connection of a client whose session ends with it, and accepts the
// client all the same.
func TestPartition_StaleRecordOfCleanSession(t *testing.T) {
	scenario.ThreeNodes(t, "killed", clustertest.Options{}, func(t *testing.T, x *clustertest.Nodes) {
		p := packet.Connect{ClientID: scenario.CoordinatedBy(x.Node(1))}
		scenario.Reconnect(t, x.Node(2), p)
		scenario.Converge(x)
		scenario.Quiesce()
		x.Cut(2, 3)
		scenario.Reconnect(t, x.Node(2), p)
		scenario.Sleep(20 * time.Millisecond)
		x.Cut(2, 1)
		scenario.Reconnect(t, x.Node(3), p)
	})
}

// TestPartition_EndedSessionIsNotShadowed: the earlier owner of a session fails before it has withdrawn its record. A clean start has
// ended the session with its consent, so the next one does not wait for that node.
func TestPartition_EndedSessionIsNotShadowed(t *testing.T) {
	for _, takenOver := range []bool{false, true} {
		for delay := time.Duration(0); delay < 100*time.Millisecond; delay += 10 * time.Millisecond {
			scenario.ThreeNodes(t, fmt.Sprint(takenOver, delay), clustertest.Options{Latency: 10 * time.Millisecond}, func(t *testing.T, x *clustertest.Nodes) {
				scenario.ExpectNewSession(t, x.Node(1)).Close()
				scenario.Sleep(time.Second)
				c := scenario.SendConnect(t, x.Node(2), scenario.CleanStart)
				scenario.Sleep(delay + 5*time.Millisecond)
				x.Node(1).Kill()
				scenario.Sleep(5 * time.Second)
				if takenOver {
					c = scenario.Reconnect(t, x.Node(3), scenario.CleanStart)
				}
				c.Close()
				scenario.Sleep(time.Second)
				scenario.ExpectNewSession(t, x.Node(3))
			})
		}
	}
}

// TestLater_Restore: an old backup of one node neither resets nor revives retained messages, and does not take a
// connected client's session.
func TestLater_Restore(t *testing.T) {
	for _, cutOff := range []bool{false, true} {
		scenario.ThreeNodes(t, fmt.Sprint("cutOff=", cutOff), clustertest.Options{}, func(t *testing.T, x *clustertest.Nodes) {
			one := scenario.Publisher(x, 1)
			scenario.Retain(t, one, "changed", "old")
			scenario.Retain(t, one, "deleted", "old")
			scenario.Retain(t, scenario.Publisher(x, 3), "own", "old")
			x.Node(3).Connect(scenario.Persistent("c"))
			scenario.Converge(x)
			backup := x.Node(3).Backup()
			scenario.Sleep(2 * time.Second)
			scenario.Retain(t, one, "changed", "new")
			scenario.Retain(t, one, "deleted", "")
			scenario.Retain(t, one, "own", "")
			c := scenario.Reconnect(t, x.Node(1), scenario.CleanStart)
			scenario.Sleep(time.Minute) // the deletions are forgotten
			x.Node(3).Kill()
			if err := x.Node(1).TakeOut(x.Node(3)); err != nil {
				t.Fatal(err)
			}
			x.Node(3).Restore(backup)
			if cutOff {
				scenario.Isolate(x, 3)
				x.Node(3).Start()
				scenario.Sleep(time.Minute)
				x.Node(3).Kill()
			}
			x.Node(3).Start()
			scenario.HealAndExpectRetained(t, x, "changed=new")
			scenario.Retain(t, c, "still", "connected")
			x.Node(3).Shutdown()
			x.Node(3).Start()
			scenario.HealAndExpectRetained(t, x, "changed=new still=connected")
		})
	}
}

// TestLater_RestoreIntoNewCluster: a backup provides the retained messages and wills of a cluster that was lost, except for those
// that were written again.
func TestLater_RestoreIntoNewCluster(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := clustertest.Options{Log: slog.New(slog.DiscardHandler)}
		x := clustertest.Open(t, 4, o)
		retain(x.Node(1), [2]string{"kept", "old"}, [2]string{"changed", "old"})
		for _, topic := range []string{"changed", "lamp"} {
			x.Node(1).Connect(packet.Connect{ClientID: topic, CleanStart: true, Will: &packet.Will{Topic: topic, Payload: []byte("gone"), Retain: true}})
		}
		scenario.Retain(t, scenario.Publisher(x, 1), "lamp", "on")
		scenario.Converge(x)
		backup := x.Node(1).Backup()
		scenario.Sleep(time.Minute)
		for n := 1; n <= 3; n++ {
			x.Node(n).Kill()
			if err := x.Node(4).TakeOut(x.Node(n)); err != nil {
				t.Fatal(err)
			}
		}
		for n := 1; n <= 2; n++ { // a cluster that has nothing in common with the lost one
			x.Node(n).Restore(&clustertest.Backup{})
		}
		x.Node(4).Kill()
		x.Node(1).Start()
		if err := x.Node(1).TakeOut(x.Node(4)); err != nil {
			t.Fatal(err)
		}
		x.Node(2).Start()
		scenario.Retain(t, scenario.Publisher(x, 1), "changed", "new")
		x.Node(3).Restore(backup)
		x.Node(3).Start()
		scenario.Sleep(time.Minute)
		scenario.HealAndExpectRetained(t, x, "changed=new kept=old lamp=gone")
	})
}

// TestLater_FullDisk: a node whose disk was full when a later write arrived does not bring its own back at a restart.
func TestLater_FullDisk(t *testing.T) {
	scenario.ThreeNodes(t, "restart", clustertest.Options{}, func(t *testing.T, x *clustertest.Nodes) {
		scenario.Retain(t, scenario.Publisher(x, 2), "a", "earlier")
		scenario.Converge(x)
		setLow := func(n int32) {
			x.Node(2).Files.Low.Store(n)
			scenario.Sleep(15 * time.Second) // until the node has measured it
			if low := x.Node(2).Pressure.LowDisk(); low != (n == 1) {
				t.Fatalf("short of disk space: %v", low)
			}
		}
		setLow(1)
		scenario.Retain(t, scenario.Publisher(x, 1), "a", "later")
		scenario.Converge(x)
		setLow(0)
		scenario.Retain(t, scenario.Publisher(x, 3), "b", "after") // node 2 stores how far it has come
		scenario.Retain(t, scenario.Publisher(x, 1), "b", "after")
		scenario.Converge(x)
		scenario.Retain(t, scenario.Publisher(x, 2), "b", "after")
		x.Node(2).Kill()
		x.Node(2).Start()
		scenario.HealAndExpectRetained(t, x, "a=later b=after")
	})
}

// TestLater_LongAbsence: a node that returns after cluster.forget_after keeps the writes that only it has, and revives no message
// that the others have deleted.
func TestLater_LongAbsence(t *testing.T) {
	scenario.ThreeNodes(t, "cut off", clustertest.Options{Set: []string{"cluster.forget_after=1min"}}, func(t *testing.T, x *clustertest.Nodes) {
		one, three := scenario.Publisher(x, 1), scenario.Publisher(x, 3)
		scenario.Retain(t, three, "deleted", "old")
		scenario.Converge(x)
		scenario.Isolate(x, 3)
		scenario.Retain(t, three, "unseen", "kept")
		scenario.Retain(t, three, "replaced", "old")
		scenario.Sleep(time.Second)
		scenario.Retain(t, one, "replaced", "new")
		scenario.Retain(t, one, "deleted", "")
		scenario.Sleep(2 * time.Minute)
		scenario.HealAndExpectRetained(t, x, "replaced=new unseen=kept")
	})
}
