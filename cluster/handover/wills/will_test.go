package wills_test

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lunemq/lunemq/broker"
	"github.com/lunemq/lunemq/broker/brokertest"
	"github.com/lunemq/lunemq/broker/hook"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/broker/store"
	"github.com/lunemq/lunemq/cluster"
	"github.com/lunemq/lunemq/cluster/clustertest"
	"github.com/lunemq/lunemq/cluster/clustertest/scenario"
	"github.com/lunemq/lunemq/cluster/membership"
)

// clients is how many crowd connects.
const clients = 20

// crowd connects clients to a node whose sessions end with their connections, and which leave a will each.
func crowd(n *clustertest.Node) {
	for i := range clients {
		n.Connect(packet.Connect{ClientID: fmt.Sprint("c", i), CleanStart: true, Will: &packet.Will{Topic: "will", Payload: fmt.Append(nil, i), QoS: 1}})
	}
}

// TestWill_SessionEnds: a delayed will is published when its client starts a new session, also at another node.
//
// Spec: MQTT 5.0 §3.1.2.5.
func TestWill_SessionEnds(t *testing.T) {
	for _, node := range []int{3, 2} {
		synctest.Test(t, func(t *testing.T) {
			x := clustertest.Open(t, 3, clustertest.Options{Log: slog.New(slog.DiscardHandler)})
			watcher := scenario.WillSubscriber(x)
			c := scenario.WithWill(60)
			old, _ := x.Node(3).Connect(c)
			old.Close()
			scenario.Converge(x)
			x.Node(node).Connect(packet.Connect{ClientID: "c", CleanStart: true})
			if m := watcher.Take(); string(m.Payload) != "gone" {
				t.Errorf("got %q", m.Payload)
			}
			scenario.Converge(x)
			watcher.Quiet()
		})
	}
}

// TestWill_Suppressed: suppress_lwt_on_session_takeover is for takeovers by other nodes, too.
func TestWill_Suppressed(t *testing.T) {
	for _, node := range []int{3, 2} {
		synctest.Test(t, func(t *testing.T) {
			x := clustertest.Open(t, 3, clustertest.Options{Set: []string{"suppress_lwt_on_session_takeover=on"}, Log: slog.New(slog.DiscardHandler)})
			watcher := scenario.WillSubscriber(x)
			c := scenario.WithWill(0)
			x.Node(3).Connect(c)
			scenario.Converge(x)
			x.Node(node).Connect(scenario.Persistent("c"))
			scenario.Converge(x)
			watcher.Quiet()
		})
	}
}

// TestWill_NodeStops: a node that stops publishes the wills of its clients, and the others do not do it
// again when it stays away.
func TestWill_NodeStops(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := clustertest.Open(t, 3, clustertest.Options{Log: slog.New(slog.DiscardHandler)})
		watcher := scenario.WillSubscriber(x)
		x.Node(3).Connect(packet.Connect{ClientID: "c", CleanStart: true, Will: &packet.Will{Topic: "will", Payload: []byte("gone"), QoS: 1}})
		scenario.Converge(x)
		x.Node(3).Shutdown()
		watcher.Take()
		scenario.Sleep(4 * time.Second)
		watcher.Quiet()
		x.Node(3).Start()
		scenario.Converge(x)
		watcher.Quiet()
	})
}

// TestWill_NodeRestarts: a node is killed and starts again. The wills of
// the clients that it had are published all the same, but for those that have come back in time.
func TestWill_NodeRestarts(t *testing.T) {
	for _, q := range []struct {
		name     string
		delay    uint32
		lasts    bool // the session does
		away     bool // the connection had ended before
		back, is bool
	}{
		{name: "clean", is: true},
		{name: "clean, delayed", delay: 60, is: true}, // it ends with its session
		{name: "durable", lasts: true, is: true},
		{name: "delayed", lasts: true, delay: 2, is: true},
		{name: "delayed, away", lasts: true, delay: 2, away: true, is: true},
		{name: "delayed, back", lasts: true, delay: 2, back: true},
	} {
		t.Run(q.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				x := clustertest.Open(t, 3, clustertest.Options{Log: slog.New(slog.DiscardHandler)})
				watcher := scenario.WillSubscriber(x)
				p := scenario.WithWill(q.delay)
				if !q.lasts {
					p = packet.Connect{ClientID: "c", CleanStart: true, Will: p.Will}
				}
				c, _ := x.Node(3).Connect(p)
				scenario.Converge(x)
				if q.away {
					c.Close()
					scenario.Sleep(time.Second)
				}
				x.Node(3).Kill()
				x.Node(3).Start()
				x.Together()
				if q.back {
					x.Node(3).Connect(scenario.Persistent("c"))
				}
				scenario.Sleep(4 * time.Second)
				if q.is {
					watcher.Take()
				}
				watcher.Quiet()
				scenario.Sleep(20 * time.Second)
				watcher.Quiet()
			})
		})
	}
}

// TestWill_BackElsewhere: a node that was away for long is back, and one of the others hears of its clients
// before it can reach it itself. It does not take them for dead.
func TestWill_BackElsewhere(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := clustertest.Open(t, 3, clustertest.Options{Log: slog.New(slog.DiscardHandler)})
		watcher := scenario.WillSubscriber(x)
		scenario.CutLink(x, 3, 1)
		scenario.CutLink(x, 3, 2)
		x.Node(3).Blind(true)
		scenario.Sleep(30 * time.Second)
		x.Heal()
		scenario.CutLink(x, 3, 2)
		scenario.Sleep(2 * time.Second)
		for i := range 20 {
			p := scenario.Persistent(fmt.Sprint("c", i))
			p.Will = scenario.WithWill(0).Will
			x.Node(3).Connect(p)
		}
		scenario.Sleep(3 * time.Second)
		x.Node(3).Blind(false)
		x.Heal()
		scenario.Converge(x)
		watcher.Quiet()
	})
}

// TestWill_OneCommit: a node stores the messages of a will in the commit that
// deletes it, also those for clients of other nodes. A crash between the two would lose them.
func TestWill_OneCommit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var commits atomic.Int64
		x := clustertest.Open(t, 3, clustertest.Options{Log: slog.New(slog.DiscardHandler), Disk: func(b *store.Batch) {
			here, elsewhere, spent := 0, 0, 0
			for _, op := range b.Ops {
				switch {
				case op.Kind == store.Append && op.Key.Mountpoint == store.InternalMountpoint:
					elsewhere++
				case op.Kind == store.Append:
					here++
				case op.Kind == store.DropRetained && strings.HasPrefix(op.Message.Topic, store.WillPrefix):
					spent++
				}
			}
			if here == 1 && elsewhere == 1 && spent == 1 {
				commits.Add(1)
			}
		}})
		for i := 2; i <= 3; i++ {
			c, _ := x.Node(i).Connect(scenario.Persistent(fmt.Sprint("watcher", i)))
			c.Subscribe(mqtt.AtLeastOnce, "will")
		}
		crowd(x.Node(3))
		scenario.Converge(x)
		x.Node(3).Kill()
		x.Node(3).Start()
		scenario.Sleep(4 * time.Second)
		if n := commits.Load(); n != clients {
			t.Errorf("%d commits have all of a will, want %d", n, clients)
		}
	})
}

// TestWill_Last: subscribers at another node get the will of a client behind its last messages of the same QoS, also when
// these have waited for the link.
func TestWill_Last(t *testing.T) {
	for q := mqtt.AtLeastOnce; q <= mqtt.ExactlyOnce; q++ {
		synctest.Test(t, func(t *testing.T) {
			x := clustertest.Open(t, 2, clustertest.Options{Log: slog.New(slog.DiscardHandler)})
			c, _ := x.Node(2).Connect(scenario.Persistent("c"))
			c.Subscribe(q, "a")
			pub, _ := x.Node(1).Connect(packet.Connect{ClientID: "pub", CleanStart: true, Will: &packet.Will{Topic: "a", QoS: q, Payload: []byte("will")}})
			scenario.Converge(x)
			scenario.CutLink(x, 1, 2)
			scenario.Sleep(time.Second)
			want := []string{"0", "1", "2", "3", "will"}
			for _, s := range want[:4] {
				pub.Publish(packet.Publish{Topic: "a", QoS: q, Payload: []byte(s)})
			}
			pub.Close()
			scenario.Sleep(time.Second)
			x.Heal()
			var got []string
			for range want {
				got = append(got, string(c.Take().Payload))
			}
			if !slices.Equal(got, want) {
				t.Errorf("QoS %d: got %q, want %q", q, got, want)
			}
		})
	}
}

// TestWill_HeldAndRefused: a held will is published if its client is refused by a node that has no link with the holder.
func TestWill_HeldAndRefused(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := clustertest.Open(t, 3, clustertest.Options{Set: []string{"cluster.takeover_timeout=200"}})
		watcher := scenario.WillSubscriber(x)
		old, _ := x.Node(3).Connect(scenario.WithWill(0))
		scenario.Converge(x)
		scenario.CutLink(x, 2, 3)
		scenario.Sleep(time.Second)
		old.Close()
		scenario.Sleep(100 * time.Millisecond)
		if p, err := scenario.SendConnect(t, x.Node(2), scenario.Persistent("c")).Receive(); err == nil && !p.(*packet.Connack).Code.IsError() {
			t.Fatal("the client was accepted")
		}
		x.Heal()
		scenario.Sleep(20 * time.Second)
		watcher.Take()
		watcher.Quiet()
	})
}

// TestWill_HeldAndMigrated: a held will is published if its session migrates without the client.
func TestWill_HeldAndMigrated(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := clustertest.Open(t, 3, clustertest.Options{})
		watcher := scenario.WillSubscriber(x)
		x.Node(3).Connect(scenario.WithWill(0))
		scenario.Converge(x)
		scenario.CutLink(x, 2, 3)
		scenario.Sleep(100 * time.Millisecond)
		time.AfterFunc(time.Second, x.Heal)
		if err := x.Node(3).Leave(); err != nil {
			t.Fatal(err)
		}
		scenario.Sleep(20 * time.Second)
		watcher.Take()
		watcher.Quiet()
	})
}

// TestWill_Refused: a connection that is refused does not cancel the will of one that is still open.
func TestWill_Refused(t *testing.T) {
	scenario.ThreeNodes(t, "link cut", clustertest.Options{Set: []string{"cluster.takeover_timeout=200"}}, func(t *testing.T, x *clustertest.Nodes) {
		watcher := scenario.WillSubscriber(x)
		old, _ := x.Node(3).Connect(scenario.WithWill(0))
		scenario.Converge(x)
		scenario.CutLink(x, 2, 3)
		scenario.Sleep(time.Second)
		if p, err := scenario.SendConnect(t, x.Node(2), scenario.Persistent("c")).Receive(); err == nil && !p.(*packet.Connack).Code.IsError() {
			t.Fatal("the client was accepted")
		}
		scenario.Sleep(4 * time.Second)
		old.Close()
		scenario.Expect(t, watcher, "gone")
	})
}

// TestWill_Blackout: wills survive the crash of all nodes, also of one that is about to publish them.
func TestWill_Blackout(t *testing.T) {
	scenario.ThreeNodes(t, "three times", clustertest.Options{}, func(t *testing.T, x *clustertest.Nodes) {
		scenario.WillSubscriber(x)
		crowd(x.Node(3))
		for _, runs := range []time.Duration{time.Second, 5 * time.Second, 5 * time.Second} {
			for n := 1; n <= 3; n++ {
				x.Node(n).Kill()
			}
			for n := 1; n <= 3; n++ {
				x.Node(n).Start()
			}
			scenario.Sleep(runs)
		}
		scenario.Expect(t, scenario.Reconnect(t, x.Node(1), scenario.Persistent("watcher")), scenario.Numbers(clients)...)
	})
}

// TestWill_NodeReturns: a delayed will that became due while its node was down is published when that is back, unless the
// client has a new session.
func TestWill_NodeReturns(t *testing.T) {
	for _, back := range []bool{false, true} {
		scenario.ThreeNodes(t, fmt.Sprint("back=", back), clustertest.Options{}, func(t *testing.T, x *clustertest.Nodes) {
			watcher := scenario.WillSubscriber(x)
			c, _ := x.Node(3).Connect(scenario.WithWill(2))
			c.Close()
			scenario.Converge(x)
			if x.Node(3).Kill(); back {
				x.Node(2).Connect(scenario.CleanStart)
			}
			scenario.Sleep(time.Minute)
			if x.Node(3).Start(); !back {
				watcher.Take()
			}
			scenario.Expect(t, watcher)
		})
	}
}

// TestWill_BeforeNextConnection: a client waits for its session while its node fails over. Its will precedes its next
// message, although the link to the subscriber's node is slow.
func TestWill_BeforeNextConnection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := scenario.StartReplicated(t, 3, clustertest.Options{})
		watcher := scenario.WillSubscriber(x)
		x.Node(3).Connect(scenario.WithRetainedWill(true))
		scenario.Converge(x)
		x.Node(3).Kill()
		x.Node(3).Start()
		x.Together()
		x.Cut(3, 1)
		time.AfterFunc(500*time.Millisecond, x.Heal)
		scenario.Retain(t, scenario.Reconnect(t, x.Node(2), scenario.Persistent("c")), "will", "online")
		if got := scenario.ReceiveAll(t, watcher); !slices.Equal(got, []string{"offline", "online"}) {
			t.Errorf("got %q", got)
		}
		scenario.HealAndExpectRetained(t, x, "will=online")
	})
}

// TestWill_Fenced: a node that cannot commit closes the connections whose wills are stored, and leaves these to its next
// incarnation. It still accepts clean sessions, and publishes their wills itself.
func TestWill_Fenced(t *testing.T) {
	scenario.ThreeNodes(t, "no quorum", clustertest.Options{}, func(t *testing.T, x *clustertest.Nodes) {
		watcher, near, n := scenario.WillSubscriber(x), scenario.Publisher(x, 3), x.Node(3)
		near.Subscribe(mqtt.AtMostOnce, "#")
		old, _ := n.Connect(scenario.WithRetainedWill(false))
		scenario.Converge(x)
		n.LoseQuorum()
		brokertest.Next[*packet.Disconnect](old)
		c := scenario.Reconnect(t, n, packet.Connect{ClientID: "late", CleanStart: true, Will: &packet.Will{Topic: "other", Payload: []byte("late")}})
		scenario.Expect(t, c)
		c.Close()
		scenario.Expect(t, near, "late")
		n.Kill()
		n.Start()
		scenario.Expect(t, watcher, "offline")
	})
}

// TestWill_LowDisk: persistent sessions get the wills that are due while the disk is short of space. Those that exceed
// the reserve wait for space.
func TestWill_LowDisk(t *testing.T) {
	scenario.ThreeNodes(t, "12 MB", clustertest.Options{}, func(t *testing.T, x *clustertest.Nodes) {
		const count = 200
		scenario.WillSubscriber(x).Close()
		n := x.Node(1)
		n.LowDisk(true)
		for _, id := range scenario.Numbers(count) {
			scenario.Reconnect(t, n, packet.Connect{ClientID: id, CleanStart: true, Will: &packet.Will{Topic: "will", QoS: 1, Payload: make([]byte, 60_000)}}).Close()
		}
		scenario.Sleep(time.Minute)
		if i, _ := n.Registry.Get(mqtt.SessionKey{ClientID: "watcher"}).Info(false); i.Queued == 0 || i.Queued == count {
			t.Errorf("%d wills are queued", i.Queued)
		}
		n.LowDisk(false)
		scenario.Quiesce()
		n.Kill()
		n.Start()
		if got := len(scenario.ReceiveAll(t, scenario.Reconnect(t, n, scenario.Persistent("watcher")))); got != count {
			t.Errorf("got %d wills", got)
		}
	})
}

// TestWill_Rejoin: a node that was removed does not publish its old wills when it rejoins.
func TestWill_Rejoin(t *testing.T) {
	scenario.ThreeNodes(t, "removed", clustertest.Options{}, func(t *testing.T, x *clustertest.Nodes) {
		watcher := scenario.WillSubscriber(x)
		crowd(x.Node(3))
		scenario.Reconnect(t, x.Node(3), scenario.WithWill(30)).Close()
		scenario.Converge(x)
		x.Node(3).Kill()
		scenario.Sleep(time.Minute)
		if err := x.Node(1).TakeOut(x.Node(3)); err != nil {
			t.Fatal(err)
		}
		x.Node(3).Start()
		scenario.Expect(t, watcher)
	})
}

// TestWill_Restore: a cluster that has survived does not get the wills of a backup again.
func TestWill_Restore(t *testing.T) {
	for _, delay := range []uint32{0, 30} {
		scenario.ThreeNodes(t, fmt.Sprint("delay=", delay), clustertest.Options{}, func(t *testing.T, x *clustertest.Nodes) {
			watcher, p := scenario.WillSubscriber(x), scenario.WithRetainedWill(true)
			p.Will.Delay = delay
			c := scenario.Reconnect(t, x.Node(3), p)
			if delay > 0 {
				c.Close()
			}
			scenario.Converge(x)
			backup := x.Node(3).Backup()
			c.Close()
			scenario.Sleep(time.Minute)
			scenario.Expect(t, watcher, "offline")
			scenario.Retain(t, scenario.Publisher(x, 1), "will", "new")
			scenario.Expect(t, watcher, "new")
			x.Node(3).Kill()
			if err := x.Node(1).TakeOut(x.Node(3)); err != nil {
				t.Fatal(err)
			}
			x.Node(3).Restore(backup)
			x.Node(3).Start()
			scenario.Expect(t, watcher)
			scenario.HealAndExpectRetained(t, x, "will=new")
		})
	}
}

// TestWill_Repair: the wills of a salvaged store are published, but undo no later write of their topics.
func TestWill_Repair(t *testing.T) {
	scenario.ThreeNodes(t, "salvaged", clustertest.Options{}, func(t *testing.T, x *clustertest.Nodes) {
		n, one := x.Node(3), scenario.Publisher(x, 1)
		for _, topic := range []string{"changed", "deleted", "same"} {
			will := &packet.Will{Topic: topic, Payload: []byte("gone"), QoS: 1, Retain: true}
			scenario.Retain(t, scenario.Reconnect(t, n, packet.Connect{ClientID: topic, CleanStart: true, Will: will}), topic, "old")
		}
		scenario.Converge(x)
		n.Kill()
		if err := x.Node(1).TakeOut(n); err != nil {
			t.Fatal(err)
		}
		scenario.Retain(t, one, "changed", "new")
		scenario.Retain(t, one, "deleted", "")
		scenario.Sleep(time.Minute)
		one.Subscribe(mqtt.AtLeastOnce, "#")
		scenario.Expect(t, one, "new", "old")
		n.Repair()
		n.Start()
		scenario.HealAndExpectRetained(t, x, "changed=new same=gone")
		scenario.Expect(t, one, "gone", "gone", "gone")
	})
}

// TestWill_ManyHeld: wills wait for the lease however many they are. Further clients with a will are refused meanwhile.
func TestWill_ManyHeld(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := scenario.StartReplicated(t, 3, clustertest.Options{Log: slog.New(slog.DiscardHandler)})
		n, p := x.Node(3), scenario.CleanStart
		p.Will = &packet.Will{Topic: "other", Payload: make([]byte, 65_000)}
		var all []*brokertest.Client
		for _, p.ClientID = range scenario.Numbers(1050) {
			all = append(all, scenario.Reconnect(t, n, p))
		}
		p.ClientID, p.Will = "last", &packet.Will{Topic: "will", QoS: 1, Payload: p.Will.Payload}
		last := scenario.Reconnect(t, n, p)
		scenario.Isolate(x, 3)
		watcher := scenario.WillSubscriber(x)
		for _, c := range all {
			c.Close()
		}
		scenario.Quiesce()
		last.Close()
		if _, ack := n.TryConnect(scenario.WithRetainedWill(false)); ack != nil && ack.Code == mqtt.Success {
			t.Error("a client with a will was accepted")
		}
		scenario.Quiesce()
		x.Heal()
		if got := len(scenario.ReceiveAll(t, watcher)); got != 1 {
			t.Errorf("got %d wills", got)
		}
		scenario.Reconnect(t, n, scenario.WithRetainedWill(false))
	})
}

// TestWill_BeforeFirstLease: a client continues elsewhere just after its node has started. Its will waits for that node's lease.
func TestWill_BeforeFirstLease(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var leased time.Time
		x := scenario.StartReplicated(t, 3, clustertest.Options{Replicas: func(_ string, c *cluster.Replication) {
			from := leased
			c.Tenure = func(membership.Node) time.Duration {
				if time.Now().Before(from) {
					return 0
				}
				return scenario.FailoverAfter
			}
		}})
		watcher, n := scenario.WillSubscriber(x), x.Node(3)
		n.Connect(scenario.WithWill(0))
		scenario.Converge(x)
		n.Kill()
		leased = time.Now().Add(800 * time.Millisecond)
		n.Start()
		scenario.SendConnect(t, x.Node(2), scenario.Persistent("c"))
		if watcher.Take(); !n.Cluster.Lease().Held() {
			t.Error("the will was published without a lease")
		}
		scenario.Quiesce()
	})
}

// TestWill_DueWhileItsNodeIsDown: a connection that comes after the delay does not cancel the will, although no timer has published it yet.
func TestWill_DueWhileItsNodeIsDown(t *testing.T) {
	for _, node := range []int{2, 3} {
		synctest.Test(t, func(t *testing.T) {
			x := scenario.StartReplicated(t, 3, clustertest.Options{})
			watcher, n := scenario.WillSubscriber(x), x.Node(3)
			c, _ := n.Connect(scenario.WithWill(8))
			c.Close()
			scenario.Converge(x)
			n.Kill()
			scenario.Sleep(10 * time.Second)
			n.Start()
			n.Registry.Suspend(time.Now().Add(time.Minute))
			scenario.SendConnect(t, x.Node(node), scenario.Persistent("c"))
			scenario.Expect(t, watcher, "gone")
		})
	}
}

// failingSubscription gives each client an automatic subscription that cannot be authorized, while it is set.
type failingSubscription struct{ atomic.Bool }

func (f *failingSubscription) AuthOnRegister(context.Context, *hook.Register) (hook.Verdict, *hook.RegisterResult) {
	if f.Load() {
		return hook.Accept, &hook.RegisterResult{Subscriptions: []hook.Topic{{Filter: "auto"}}}
	}
	return hook.Accept, nil
}

func (f *failingSubscription) AuthOnSubscribe(context.Context, *hook.Subscribe) (hook.Verdict, *hook.SubscribeResult) {
	if f.Load() {
		return hook.Verdict{Decision: hook.Deny, Outage: hook.PluginOutage}, nil
	}
	return hook.Accept, nil
}

// TestWill_RefusedWithItsSession: a connection that is refused after it has got its session cancels no delayed will, and does not postpone it.
func TestWill_RefusedWithItsSession(t *testing.T) {
	for _, node := range []int{2, 3} {
		for _, connected := range []bool{false, true} {
			synctest.Test(t, func(t *testing.T) {
				failing := new(failingSubscription)
				x := clustertest.Open(t, 3, clustertest.Options{Set: []string{"plugins.h=on", "plugins.h.priority=1", "allow_anonymous=off"},
					Plugins: func() []broker.Plugin { return []broker.Plugin{brokertest.Hooks("h", failing)} }})
				watcher := scenario.WillSubscriber(x)
				c, _ := x.Node(3).Connect(scenario.WithWill(60))
				if !connected {
					c.Close()
				}
				refused := scenario.WithWill(0)
				refused.Will.Payload = []byte("never")
				failing.Store(true)
				for range 2 {
					scenario.SendConnect(t, x.Node(node), refused)
					watcher.Silent(25 * time.Second)
				}
				scenario.Sleep(10 * time.Second)
				scenario.Expect(t, watcher, "gone")
			})
		}
	}
}

// TestWill_CommittedBeforeNextConnection: after that connection's CONNACK, a restart would discard the will.
func TestWill_CommittedBeforeNextConnection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := clustertest.Open(t, 3, clustertest.Options{Log: slog.New(slog.DiscardHandler)})
		scenario.WillSubscriber(x).Close()
		p := scenario.CleanStart
		p.Will = scenario.WithWill(0).Will
		c := scenario.Reconnect(t, x.Node(1), p)
		scenario.Converge(x)
		x.Node(1).Stall()
		defer x.Node(1).Kill()
		c.Close()
		synctest.Wait()
		began := time.Now()
		scenario.Reconnect(t, x.Node(2), scenario.CleanStart)
		if d := time.Since(began); d < time.Second {
			t.Errorf("accepted after %v, before the will was committed or its node had timed out", d)
		}
	})
}
