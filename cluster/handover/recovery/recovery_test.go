package recovery_test

import (
	"fmt"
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

// takeoverTimeout is the default of cluster.takeover_timeout.
const takeoverTimeout = 2 * time.Second

// TestRecovery_Connect has the rows of the table in the document of package sessions. The session is at node 1, and its
// client connects to node 2. Each node is the client's coordinator in turn.
func TestRecovery_Connect(t *testing.T) {
	const failover, busy = 5 * time.Second, 5 * time.Second
	type nodes = *clustertest.Nodes
	kill := func(x nodes) { x.Node(1).Kill() }
	stall := func(others ...int) func(nodes) {
		return func(x nodes) {
			for _, n := range others {
				x.Cut(1, n)
				x.Cut(n, 1)
			}
		}
	}
	for _, row := range []struct {
		name        string
		clean       bool
		failover    time.Duration
		fault       func(nodes) // nil = a disk is busy
		want        string
		least, most time.Duration
	}{
		{name: "no expiry, owner dead", clean: true, fault: kill, want: "new"},
		{name: "no expiry, links stall", clean: true, fault: stall(2, 3), want: "new", most: takeoverTimeout},
		{name: "slow move", want: "present", least: busy, most: busy},
		{name: "copies", failover: failover, fault: kill, want: "closed", least: failover, most: failover + takeoverTimeout},
		{name: "one link down", fault: func(x nodes) { scenario.CutLink(x, 1, 2) }, want: "refused", most: takeoverTimeout},
		{name: "one link stalls", fault: stall(2), want: "refused", most: takeoverTimeout},
		{name: "owner dead", fault: kill, want: "refused", least: takeoverTimeout / 4, most: takeoverTimeout},
		{name: "owner long dead", fault: func(x nodes) { kill(x); scenario.Sleep(takeoverTimeout) }, want: "refused", most: takeoverTimeout},
		{name: "replicas, one link stalls", failover: time.Minute, fault: stall(2), want: "refused", most: 3 * takeoverTimeout},
		{name: "links stall", fault: stall(2, 3), want: "refused", least: takeoverTimeout / 2, most: takeoverTimeout},
	} {
		for home := 1; home <= 3; home++ {
			t.Run(fmt.Sprint(row.name, ", home ", home), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					var at scenario.Trap
					x := clustertest.Open(t, 3, clustertest.Options{Failover: row.failover, Disk: at.Disk})
					p := scenario.Persistent(scenario.CoordinatedBy(x.Node(home)))
					if row.clean {
						p = packet.Connect{ClientID: p.ClientID}
					}
					x.Node(1).Connect(p)
					if scenario.Converge(x); row.fault == nil {
						at.OnPrepare(p.ClientID, func() { scenario.Sleep(busy) })
					} else {
						row.fault(x)
					}
					synctest.Wait()
					began, got := time.Now(), "new"
					if _, ack := x.Node(2).TryConnect(p); ack == nil {
						got = "closed"
					} else if ack.Code == mqtt.ServerUnavailable {
						got = "refused"
					} else if ack.SessionPresent {
						got = "present"
					}
					if took := time.Since(began); got != row.want || took < row.least || took > row.most {
						t.Errorf("%s after %v, want %s after %v to %v", got, took, row.want, row.least, row.most)
					}
					if x.Node(1).Broker == nil {
						x.Node(1).Start()
					}
					if row.name == "links stall" {
						x.Heal()
					}
					if !row.clean {
						if _, ack := x.Node(3).Connect(p); !ack.SessionPresent {
							t.Error("node 3 has not found the session")
						}
					}
					x.Heal()
					scenario.ExpectAtRest(t, x, 3)
				})
			})
		}
	}
}

// deadOwner kills node 1 with the message "queued" in the queue of the client c. The message "logged" waits for it in
// the handoff queue of node 3, which has the publisher.
func deadOwner(t *testing.T, set ...string) (x *clustertest.Nodes, pub *brokertest.Client) {
	x = clustertest.Start(t, 3, set...)
	other, _ := x.Node(1).Connect(scenario.Persistent("other")) // so later messages go into the handoff queue, too
	other.Subscribe(mqtt.ExactlyOnce, "a")
	c, pub := scenario.ConnectPair(x, 1, 3)
	c.Close()
	scenario.Converge(x)
	scenario.PublishEach(t, pub, "queued")
	scenario.Converge(x)
	x.Node(1).Kill()
	scenario.PublishEach(t, pub, "logged")
	return x, pub
}

// TestRecovery_OwnerReturns: a client is refused while its owner is down, and then finds all its messages in order.
func TestRecovery_OwnerReturns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x, _ := deadOwner(t)
		scenario.ExpectUnavailable(t, x.Node(2), scenario.Persistent("c"))
		x.Node(1).Start()
		scenario.Converge(x)
		if got := scenario.ReceiveAll(t, scenario.ExpectResumed(t, x.Node(2))); !slices.Equal(got, []string{"queued", "logged"}) {
			t.Errorf("got %q", got)
		}
		scenario.ExpectAtRest(t, x, 3)
	})
}

// TestRecovery_OwnerTakenOut: the sessions of a removed node end. Their messages are dropped when the client begins a new
// session, or after cluster.forget_after.
func TestRecovery_OwnerTakenOut(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x, _ := deadOwner(t, "cluster.forget_after=2min")
		if err := x.Node(2).TakeOut(x.Node(1)); err != nil {
			t.Fatal(err)
		}
		scenario.Expect(t, scenario.ExpectNewSession(t, x.Node(3)))
		for want := int64(1); want <= 2; want++ {
			if got := x.Node(3).Metrics.Dropped(int(mqtt.DropSessionEnded)).Count(); got != want {
				t.Errorf("%d messages are dropped, want %d", got, want)
			}
			scenario.Sleep(4 * time.Minute)
		}
		scenario.ExpectAtRest(t, x, 3)
	})
}

// TestRecovery_RoutedDuringRemoval: a publisher has matched the route of a node just before its removal, and delivers afterwards.
// The publisher's own commit has the messages, so they survive a crash right after it.
func TestRecovery_RoutedDuringRemoval(t *testing.T) {
	for _, crash := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			x := clustertest.Open(t, 3, clustertest.Options{Latency: 5 * time.Millisecond})
			c, _ := scenario.ConnectPair(x, 1, 3)
			c.Send(&packet.Subscribe{PacketID: 9, Topics: []packet.TopicFilter{{Filter: "$share/g/b", QoS: 1}}})
			scenario.Sleep(5 * time.Second)
			n := x.Node(3)
			var b store.Batch
			n.Router.Routing("", func() {
				var route router.HandoffSubscriber
				n.Router.Members("", mqtt.Share{Name: "g", Filter: "b"}, func(s router.Subscriber) { route = s.(router.HandoffSubscriber) })
				x.Node(1).Kill()
				if err := n.TakeOut(x.Node(1)); err != nil {
					t.Fatal(err)
				}
				scenario.Sleep(5 * time.Second)
				d := mqtt.Delivery{QoS: 1, Persistent: true}
				route.DeliverAdmitted(time.Now(), &mqtt.Message{Topic: "a", QoS: 1, Payload: []byte("first")}, d, &b)
				route.DeliverViaHandoff(time.Now(), &mqtt.Message{Topic: "a", QoS: 1, Payload: []byte("second")}, d, false, &b)
				n.Metrics.DeliveriesMade.Inc(2)
			})
			scenario.Sleep(time.Second)
			if len(b.Ops) != 2 {
				t.Errorf("the publisher's commit has %d of 2 messages", len(b.Ops))
			}
			done := make(chan error, 1)
			b.Submit(n.Store, func(err error) { done <- err })
			if err := <-done; err != nil {
				t.Fatal(err)
			}
			if crash {
				n.Kill()
				n.Start()
			}
			scenario.Sleep(time.Minute)
			x.Node(1).Start()
			scenario.Converge(x)
			scenario.Expect(t, scenario.ExpectResumed(t, x.Node(2)), "first", "second")
			scenario.ExpectAtRest(t, x, 3)
		})
	}
}

// TestRecovery_OwnerRejoins: a removed node that comes back with its sessions gets the messages that waited for it.
func TestRecovery_OwnerRejoins(t *testing.T) {
	for _, how := range []string{"at once", "later", "restored"} {
		t.Run(how, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				x := clustertest.Open(t, 3, clustertest.Options{Latency: 5 * time.Millisecond})
				c, pub := scenario.ConnectPair(x, 1, 3)
				c.Close()
				scenario.PublishEach(t, pub, "queued")
				scenario.Sleep(5 * time.Second)
				backup := x.Node(1).Backup()
				x.Node(1).Kill()
				scenario.PublishEach(t, pub, scenario.Numbers(5)...)
				if err := x.Node(2).TakeOut(x.Node(1)); err != nil {
					t.Fatal(err)
				}
				want := append(scenario.Numbers(5), "queued")
				if how == "later" {
					scenario.Sleep(2 * time.Minute)
					x.Node(3).Kill()
					x.Node(3).Start()
				} else {
					scenario.PublishEach(t, pub, "between")
					want = append(want, "between")
				}
				if how == "restored" {
					x.Node(1).Restore(backup)
				}
				x.Node(1).Start()
				if how == "later" {
					scenario.Converge(x)
				}
				scenario.Expect(t, scenario.ExpectResumed(t, x.Node(2)), want...)
				scenario.ExpectAtRest(t, x, 3)
			})
		})
	}
}

// TestRecovery_RejoinsWithALongQueue: the queue of a session that has been replaced meanwhile is larger than cluster.spill_limit, and the
// link is slower than the disk.
func TestRecovery_RejoinsWithALongQueue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const count = 150
		x := clustertest.Open(t, 3, clustertest.Options{Latency: 5 * time.Millisecond, Set: []string{"cluster.spill_limit=1MB"}})
		c, pub := scenario.ConnectPair(x, 1, 1)
		c.Close()
		for range count {
			pub.Publish(packet.Publish{Topic: "a", QoS: mqtt.AtLeastOnce, Payload: make([]byte, 20_000)})
		}
		scenario.Sleep(5 * time.Second)
		x.Node(1).Kill()
		if err := x.Node(2).TakeOut(x.Node(1)); err != nil {
			t.Fatal(err)
		}
		scenario.Sleep(time.Minute)
		c, _ = scenario.ConnectPair(x, 2, 2)
		c.Close()
		x.Node(1).Start()
		scenario.Sleep(time.Minute)
		c, _ = x.Node(2).Connect(scenario.Persistent("c"))
		if got := scenario.ReceiveAll(t, c); len(got) != count {
			t.Errorf("got %d of %d", len(got), count)
		}
	})
}

// TestRecovery_CrashDuringRemoval: the records of a removed node are deleted before its handoff queue is divided among its sessions.
func TestRecovery_CrashDuringRemoval(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var victim atomic.Pointer[clustertest.Node]
		x := clustertest.Open(t, 3, clustertest.Options{Disk: func(b *store.Batch) {
			if slices.ContainsFunc(b.Ops, func(op store.Op) bool { return op.Kind == store.Complete && store.IsHandoffQueue(op.Key) }) {
				if n := victim.Swap(nil); n != nil {
					n.Stall()
				}
			}
		}})
		c, pub := scenario.ConnectPair(x, 1, 3)
		c.Close()
		scenario.Sleep(5 * time.Second)
		x.Node(1).Kill()
		scenario.PublishEach(t, pub, scenario.Numbers(5)...)
		victim.Store(x.Node(3))
		if err := x.Node(2).TakeOut(x.Node(1)); err != nil {
			t.Fatal(err)
		}
		scenario.Sleep(10 * time.Second)
		if victim.Load() != nil {
			t.Fatal("the handoff queue is not being emptied")
		}
		x.Node(3).Kill()
		x.Node(3).Start()
		scenario.Sleep(10 * time.Second)
		x.Node(1).Start()
		scenario.Converge(x)
		scenario.Expect(t, scenario.ExpectResumed(t, x.Node(2)), scenario.Numbers(5)...)
		scenario.ExpectAtRest(t, x, 3)
	})
}

// TestRecovery_Quorum: without a quorum, a node serves its own sessions but fences no other. Of two nodes, the one that
// reaches etcd has the quorum.
func TestRecovery_Quorum(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := clustertest.Start(t, 2)
		_, pub := scenario.ConnectPair(x, 2, 2)
		p := scenario.Persistent("other")
		old, _ := x.Node(1).Connect(p)
		scenario.Converge(x)
		scenario.CutLink(x, 1, 2)
		x.Node(2).Blind(true)
		p.CleanStart = true
		scenario.ExpectUnavailable(t, x.Node(2), p)
		scenario.PublishEach(t, pub, "x")
		scenario.Expect(t, scenario.ExpectResumed(t, x.Node(2)), "x")
		x.Node(2).Blind(false)
		x.Node(1).Blind(true)
		scenario.Sleep(12 * time.Second)
		began := time.Now()
		c, ack := x.Node(2).Connect(p)
		if ack.Code != mqtt.Success || time.Since(began) > 0 {
			t.Errorf("a clean start gets %v after %v", ack.Code, time.Since(began))
		}
		x.Node(1).Blind(false)
		x.Heal()
		old.Ended()
		c.Quiet()
		scenario.ExpectAtRest(t, x, 2)
	})
}

// TestRecovery_CleanStart: after a clean start, the messages of the earlier generation do not arrive. The clean start
// may follow a refusal.
func TestRecovery_CleanStart(t *testing.T) {
	for _, first := range []bool{true, false} {
		for _, returns := range []bool{true, false} {
			synctest.Test(t, func(t *testing.T) {
				x, pub := deadOwner(t)
				if !first {
					scenario.ExpectUnavailable(t, x.Node(3), scenario.Persistent("c"))
				}
				p := scenario.Persistent("c")
				p.CleanStart = true
				c, _ := x.Node(2).Connect(p)
				c.Subscribe(mqtt.ExactlyOnce, "a")
				if scenario.PublishEach(t, pub, "since"); returns {
					x.Node(1).Start()
				} else if err := x.Node(2).TakeOut(x.Node(1)); err != nil {
					t.Fatal(err)
				}
				scenario.Expect(t, c, "since")
				scenario.ExpectAtRest(t, x, 3)
			})
		}
	}
}

// TestRecovery_OwnerDiesInMigration: the old owner is killed at any commit of a migration. The client gets its session or
// is refused, and has each message once when the old owner is back.
func TestRecovery_OwnerDiesInMigration(t *testing.T) {
	scenario.KillAtEachCommit(t, 1, func(t *testing.T, m scenario.KilledMigration) {
		ack := brokertest.Next[*packet.Connack](m.Client)
		if !ack.SessionPresent && ack.Code != mqtt.ServerUnavailable {
			t.Fatal(ack.Code)
		}
		scenario.PublishEach(t, m.Publisher, "3")
		m.Node(1).Start()
		if scenario.Converge(m.Nodes); !ack.SessionPresent {
			m.Client = scenario.ExpectResumed(t, m.Node(2))
		}
		scenario.Expect(t, m.Client, scenario.Numbers(4)...)
		scenario.ExpectAtRest(t, m.Nodes, 3)
	})
}

// TestRecovery_PacketIdentifierRanges: two generations of a session send messages with different packet identifiers.
func TestRecovery_PacketIdentifierRanges(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const clients = 8
		x := clustertest.Start(t, 2)
		half := func(node, i int) int {
			c, _ := x.Node(node).Connect(scenario.Persistent(fmt.Sprint("c", i)))
			c.Subscribe(mqtt.AtLeastOnce, fmt.Sprint("a/", i))
			x.Node(node).Inject(&mqtt.Message{Topic: fmt.Sprint("a/", i), QoS: mqtt.AtLeastOnce, Payload: []byte("x")})
			return int(c.Take().PacketID) / 0x8000
		}
		scenario.CutLink(x, 1, 2)
		var at [clients]int
		for i := range at {
			at[i] = half(1, i)
		}
		scenario.AsSurvivor(x, 2, func() {
			for i := range at {
				if half(2, i) == at[i] {
					t.Errorf("both nodes begin in half %d of the packet identifiers", at[i])
				}
			}
		})
	})
}

// TestRecovery_BothSides: a new client connects to both sides of a partition, and back. After the partition it is
// disconnected, and gets session present 0. No completed QoS 2 message comes again, and none is lost.
func TestRecovery_BothSides(t *testing.T) {
	for _, killed := range []int{0, 2, 3} { // after the partition; 0 = none
		synctest.Test(t, func(t *testing.T) {
			x := clustertest.Start(t, 3)
			majority, _ := x.Node(1).Connect(packet.Connect{ClientID: "majority", CleanStart: true})
			minority, _ := x.Node(3).Connect(packet.Connect{ClientID: "minority", CleanStart: true})
			scenario.Isolate(x, 3)
			scenario.ExpectNewSession(t, x.Node(2), "a").Close()
			scenario.Sleep(8 * time.Second)
			c := scenario.Fork(t, x, 3, "a")
			for range 2 { // so this record has the greater epoch
				c = scenario.ExpectResumed(t, x.Node(3))
			}
			scenario.PublishEach(t, minority, "a0", "a1")
			scenario.Expect(t, c, "a0", "a1")
			c.Close()
			c = scenario.ExpectResumed(t, x.Node(2))
			scenario.PublishEach(t, minority, "b0", "b1")
			scenario.PublishEach(t, majority, "c0", "c1")
			scenario.Expect(t, c, "c0", "c1")
			x.Heal()
			c.Ended()
			if scenario.Converge(x); killed != 0 {
				x.Node(killed).Kill()
				x.Node(killed).Start()
				scenario.Converge(x)
			}
			scenario.Expect(t, scenario.ExpectNewSession(t, x.Node(2)), "b0", "b1")
			scenario.Expect(t, scenario.ExpectResumed(t, x.Node(1)))
			scenario.ExpectAtRest(t, x, 3)
		})
	}
}

// TestRecovery_RefusedAfterFork: a session for which CONNACK would say Session Present 0 survives a connection that is refused.
func TestRecovery_RefusedAfterFork(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := clustertest.Start(t, 3)
		scenario.Isolate(x, 3)
		scenario.ExpectNewSession(t, x.Node(2), "a").Close()
		scenario.Sleep(8 * time.Second)
		scenario.Fork(t, x, 3, "a")
		for range 2 { // so this record has the greater epoch
			scenario.ExpectResumed(t, x.Node(3))
		}
		c := scenario.ExpectResumed(t, x.Node(2))
		x.Heal()
		c.Ended()
		scenario.Converge(x)
		scenario.PublishEach(t, scenario.Publisher(x, 1), "kept")
		refused := scenario.Persistent("c")
		refused.MaximumPacketSize = 4 // no CONNACK fits
		scenario.SendConnect(t, x.Node(2), refused)
		scenario.Quiesce()
		scenario.Expect(t, scenario.Reconnect(t, x.Node(2), scenario.Persistent("c")), "kept")
	})
}

// TestRecovery_MemberCutOff: a member learns of a new generation only from the earlier owner. None of its messages is
// lost, also for a share group. Those that it sends while its line is drawn may come twice.
func TestRecovery_MemberCutOff(t *testing.T) {
	for _, filter := range []string{"a", "$share/g/a"} {
		synctest.Test(t, func(t *testing.T) {
			x := clustertest.Start(t, 3)
			scenario.Isolate(x, 2)
			scenario.ExpectNewSession(t, x.Node(1), filter).Close()
			pub, _ := x.Node(3).Connect(packet.Connect{ClientID: "pub", CleanStart: true})
			scenario.Quiesce()
			scenario.Isolate(x, 3)
			c := scenario.Fork(t, x, 2, filter)
			x.Heal()
			scenario.Isolate(x, 3)
			scenario.Sleep(2 * time.Second) // node 1 abandons the session
			x.Heal()
			scenario.CutLink(x, 2, 3)
			x.Slow(40 * time.Millisecond)
			for _, p := range scenario.Numbers(200) {
				scenario.PublishEach(t, pub, p)
				scenario.Sleep(10 * time.Millisecond)
			}
			x.Heal()
			if got := scenario.ReceiveAll(t, c); len(scenario.Distinct(got)) != 200 || len(got) > 250 {
				t.Errorf("got %d messages, %d distinct; want 200", len(got), len(scenario.Distinct(got)))
			}
			scenario.ExpectAtRest(t, x, 3)
		})
	}
}

// TestRecovery_NewGenerationHasMigrated: the earlier owner learns of a new generation that has moved since. A member's
// messages have to go by way of a node of which both lack the records. None of them is lost.
func TestRecovery_NewGenerationHasMigrated(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var at scenario.Trap
		x := clustertest.Open(t, 4, clustertest.Options{Disk: at.Disk, Latency: 20 * time.Millisecond})
		pub, _ := x.Node(4).Connect(packet.Connect{ClientID: "pub", CleanStart: true})
		partition := func() {
			scenario.CutLink(x, 1, 4)
			scenario.CutLink(x, 2, 3)
			scenario.CutLink(x, 2, 4)
		}
		partition()
		scenario.CutLink(x, 1, 3)
		scenario.Fork(t, x, 3, "a").Close()
		scenario.ExpectNewSession(t, x.Node(2), "a")
		c := scenario.ExpectResumed(t, x.Node(1))
		drained := make(chan struct{})
		at.OnDrain(func() {
			x.Cut(1, 3) // before it sends the records of node 2
			close(drained)
		})
		x.Heal()
		partition()
		<-drained
		scenario.Quiesce()
		scenario.PublishEach(t, pub, "x")
		x.Heal()
		scenario.Converge(x)
		if got := scenario.ReceiveAll(t, c); len(scenario.Distinct(got)) != 1 {
			t.Errorf("got %q", got)
		}
		scenario.ExpectAtRest(t, x, 4)
	})
}

// TestRecovery_SuccessorRemovedToo: a node that has rejoined passes a long queue to the session's new owner, which fails and is removed.
// The rest of the queue waits for the session like the part in the handoff queue.
func TestRecovery_SuccessorRemovedToo(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const count = 150
		var victim atomic.Pointer[clustertest.Node]
		x := clustertest.Open(t, 4, clustertest.Options{Set: []string{"cluster.spill_limit=1MB"}, Disk: func(b *store.Batch) {
			if slices.ContainsFunc(b.Ops, func(op store.Op) bool { return op.Kind == store.Complete && op.Key.ClientID == "c" }) {
				if n := victim.Swap(nil); n != nil {
					n.Stall()
				}
			}
		}})
		remove := func(n int) {
			if err := x.Node(3).TakeOut(x.Node(n)); err != nil {
				t.Fatal(err)
			}
			scenario.Sleep(time.Minute)
		}
		c, pub := scenario.ConnectPair(x, 1, 1)
		c.Close()
		for range count {
			pub.Publish(packet.Publish{Topic: "a", QoS: mqtt.AtLeastOnce, Payload: make([]byte, 20_000)})
		}
		scenario.Sleep(5 * time.Second)
		x.Node(1).Kill()
		remove(1)
		c, _ = scenario.ConnectPair(x, 2, 2)
		c.Close()
		scenario.Sleep(5 * time.Second)
		victim.Store(x.Node(2))
		x.Node(1).Start()
		if scenario.Sleep(time.Minute); victim.Load() != nil {
			t.Fatal("the queue is not passed on")
		}
		x.Node(2).Kill()
		remove(2)
		x.Node(2).Start()
		scenario.Sleep(time.Minute)
		c = scenario.ExpectResumed(t, x.Node(3))
		for range count {
			c.Take()
		}
	})
}
