package migrator_test

import (
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lunemq/lunemq/broker/brokertest"
	"github.com/lunemq/lunemq/broker/brokertest/longtest"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/broker/store"
	"github.com/lunemq/lunemq/cluster/clustertest"
	"github.com/lunemq/lunemq/cluster/clustertest/scenario"
)

// backlogSize is the number of messages that wait for the client of a transit.
const backlogSize = 120

// transit is a cluster of four in which the client c has left a backlog on node 1. A page has one message, and takes
// some milliseconds. The publisher is on node 4.
type transit struct {
	*clustertest.Nodes
	t    *testing.T
	pub  *brokertest.Client
	c    scenario.Receiver
	sent []string
	got  []string
}

func newTransit(t *testing.T, o clustertest.Options) *transit {
	o.QueuePage, o.Set = 1, append(o.Set, "max_offline_messages=-1", "max_online_messages=-1")
	x := &transit{Nodes: clustertest.Open(t, 4, o), t: t, c: scenario.Receiver{Held: map[uint16]bool{}}}
	x.c.Client, x.pub = scenario.ConnectPair(x.Nodes, 1, 4)
	x.c.Close()
	synctest.Wait() // until the broker has noticed, it sends the messages instead of queuing them
	x.publish(backlogSize)
	scenario.Converge(x.Nodes)
	x.Slow(10 * time.Millisecond)
	return x
}

func (x *transit) publish(n int) {
	x.t.Helper()
	for range n {
		x.sent = append(x.sent, fmt.Sprint(len(x.sent)))
		scenario.PublishEach(x.t, x.pub, x.sent[len(x.sent)-1])
	}
}

// move connects the client to a node.
func (x *transit) move(n int) {
	x.t.Helper()
	x.c.Close()
	x.c.Client = scenario.ExpectResumed(x.t, x.Node(n))
}

func (x *transit) read(n int) {
	x.t.Helper()
	for range n {
		x.got = append(x.got, string(x.c.Take(x.t).Payload))
	}
}

// remainders returns the number of backlogs that a node stores for sessions that have left.
func (x *transit) remainders(n int) (count int) {
	x.t.Helper()
	if err := x.Node(n).Store.Sessions(func(s *store.Session) bool {
		if store.IsBacklog(s.Key) {
			count++
		}
		return true
	}); err != nil {
		x.t.Fatal(err)
	}
	return count
}

// begin moves the client to node 2, and reads a few messages.
func (x *transit) begin(read int) {
	x.t.Helper()
	x.move(2)
	x.publish(2)
	if x.read(read); x.remainders(1) != 1 {
		x.t.Fatal("the backlog is not in transit")
	}
}

// finish checks that the client gets nothing more, and that no node keeps anything.
func (x *transit) finish() {
	x.t.Helper()
	x.Heal()
	if rest := scenario.ReceiveAll(x.t, x.c.Client); len(rest) > 0 {
		x.t.Errorf("further messages: %q", rest)
	}
	scenario.ExpectAtRest(x.t, x.Nodes, 4)
	for n := 1; n <= 4; n++ {
		if x.Node(n).Broker != nil && x.remainders(n) > 0 {
			x.t.Errorf("node %d still stores a backlog", n)
		}
	}
}

// complete checks that the client gets the remaining messages in order, each once.
func (x *transit) complete() {
	x.t.Helper()
	if x.read(len(x.sent) - len(x.got)); !slices.Equal(x.got, x.sent) {
		x.t.Errorf("got %q", x.got)
	}
	x.finish()
}

// TestBacklog_AfterConnack: CONNACK and the first message do not wait for the backlog, at any of several nodes in a row.
func TestBacklog_AfterConnack(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var copied atomic.Int64
		x := newTransit(t, clustertest.Options{Disk: func(b *store.Batch) {
			for _, op := range b.Ops {
				if op.Kind == store.Append && op.Key.ClientID == "c" {
					copied.Add(1)
				}
			}
		}})
		for _, n := range []int{2, 3, 4, 2} {
			copied.Store(0)
			x.move(n)
			if x.read(1); copied.Load() > backlogSize/4 {
				t.Errorf("node %d: %d messages were copied before the first was delivered", n, copied.Load())
			}
		}
		x.complete()
	})
}

// TestBacklog_Faults: a backlog arrives complete, in order and once, whatever happens while it is in transit.
func TestBacklog_Faults(t *testing.T) {
	restart := func(x *transit, n int, end func(*clustertest.Node)) {
		end(x.Node(n))
		scenario.Sleep(3 * time.Second)
		x.Node(n).Start()
	}
	leave := func(x *transit, n int) {
		if err := x.Node(n).Leave(); err != nil {
			x.t.Fatal(err)
		}
	}
	kill, stop := (*clustertest.Node).Kill, (*clustertest.Node).Shutdown
	for name, fault := range map[string]func(x *transit){
		"nothing":               func(*transit) {},
		"the old owner crashes": func(x *transit) { restart(x, 1, kill) },
		"the old owner stops":   func(x *transit) { restart(x, 1, stop) },
		"the old owner leaves":  func(x *transit) { leave(x, 1) },
		"the new owner crashes": func(x *transit) { restart(x, 2, kill); x.move(2) },
		"the new owner stops":   func(x *transit) { restart(x, 2, stop); x.move(3) },
		"the new owner leaves":  func(x *transit) { leave(x, 2); x.move(3) },
		"the link breaks":       func(x *transit) { x.Sever(1, 2) },
		"the client reconnects": func(x *transit) { x.move(2) },
		"the client goes on":    func(x *transit) { x.move(3) },
		"the client goes back":  func(x *transit) { x.move(1) },
		"on, while one is down": func(x *transit) { x.Node(1).Kill(); x.move(3); x.Node(1).Start() },
		"back, and it crashes":  func(x *transit) { x.move(1); restart(x, 1, kill); x.move(1) },
		"on, and both crash":    func(x *transit) { x.move(3); restart(x, 2, kill); restart(x, 1, kill) },
		"the new owner's disk is full": func(x *transit) {
			x.Node(2).LowDisk(true)
			scenario.Sleep(3 * time.Second)
			x.Node(2).LowDisk(false)
		},
		"the link is cut after the routes have switched": func(x *transit) {
			x.read(30)
			scenario.CutLink(x.Nodes, 1, 2)
			scenario.Sleep(5 * time.Second)
			x.move(3)
		},
		"the link is cut for a while": func(x *transit) { // messages by way of the old owner wait for the repair
			scenario.CutLink(x.Nodes, 1, 2)
			scenario.Sleep(5 * time.Second)
			x.publish(2)
			x.Heal()
			scenario.Converge(x.Nodes)
			x.move(3)
		},
		"the client roams": func(x *transit) {
			for _, n := range []int{3, 1, 2, 1, 3, 2} {
				x.move(n)
				x.publish(2)
				x.read(1)
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			for _, read := range longtest.Pick([]int{30}, []int{0, 30}) {
				synctest.Test(t, func(t *testing.T) {
					x := newTransit(t, clustertest.Options{Failover: 10 * time.Second})
					x.begin(read)
					fault(x)
					x.publish(2)
					x.complete()
				})
			}
		})
	}
}

// TestBacklog_OwnerLearnedLate: a client that waits for the failed old owner is served once its node knows the new one.
func TestBacklog_OwnerLearnedLate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := newTransit(t, clustertest.Options{Failover: time.Minute})
		for _, from := range []int{1, 2, 4} {
			x.Cut(from, 3)
		}
		x.move(2)
		x.Node(1).Kill()
		x.c.Close()
		x.c.Client = scenario.SendConnect(t, x.Node(3), scenario.Persistent("c"))
		scenario.Sleep(100 * time.Millisecond)
		x.Heal()
		if p, err := x.c.Receive(); err != nil || !p.(*packet.Connack).SessionPresent {
			t.Fatalf("got %v, %v", p, err)
		}
		x.Node(1).Start()
		x.complete()
	})
}

// TestBacklog_CrashAtCommit: a node loses power instead of each commit of a transfer in turn.
func TestBacklog_CrashAtCommit(t *testing.T) {
	for _, c := range []struct {
		name string
		node int
		at   func(op store.Op) bool
	}{
		{"decision", 1, func(op store.Op) bool { return op.Kind == store.MoveQueue }},
		{"trim", 1, func(op store.Op) bool { return op.Kind == store.Trim && store.IsBacklog(op.Key) }},
		{"deletion", 1, func(op store.Op) bool { return op.Kind == store.DeleteSession && store.IsBacklog(op.Key) }},
		{"first page", 2, appends("1")},
		{"last page", 2, appends(fmt.Sprint(backlogSize - 1))},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				var x *transit
				var armed atomic.Bool
				crashed := make(chan struct{})
				x = newTransit(t, clustertest.Options{Failover: 10 * time.Second, Disk: func(b *store.Batch) {
					if slices.ContainsFunc(b.Ops, c.at) && armed.CompareAndSwap(true, false) {
						x.Node(c.node).Unplug()
						close(crashed)
					}
				}})
				armed.Store(true)
				x.c.Client = scenario.SendConnect(t, x.Node(2), scenario.Persistent("c"))
				<-crashed
				x.Node(c.node).Kill()
				x.Node(c.node).Start()
				scenario.Converge(x.Nodes)
				x.move(2)
				x.complete()
			})
		})
	}
}

func appends(payload string) func(store.Op) bool {
	return func(op store.Op) bool {
		return op.Kind == store.Append && op.Key.ClientID == "c" && string(op.Entry.Message.Payload) == payload
	}
}

// TestBacklog_Failover: the disks of the old and of the new owner are lost, and their replicas continue the transfer.
func TestBacklog_Failover(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := newTransit(t, clustertest.Options{Failover: 10 * time.Second, ReplicaCount: 3})
		x.begin(5)
		for n := 1; n <= 2; n++ {
			x.Node(n).Kill()
			x.Node(n).Start()
		}
		x.move(2)
		x.complete()
	})
}

// TestBacklog_SessionEnds: the backlog ends with its session, also if its holder is down at that time.
func TestBacklog_SessionEnds(t *testing.T) {
	clean := func(n int) func(*transit) {
		return func(x *transit) {
			p := scenario.Persistent("c")
			p.CleanStart = true
			x.c.Client, _ = x.Node(n).Connect(p)
		}
	}
	for name, end := range map[string]func(x *transit){
		"clean start":           clean(2),
		"clean start elsewhere": clean(3),
		"expiry": func(x *transit) {
			x.c.Send(&packet.Disconnect{HasSessionExpiry: true, SessionExpiry: 1})
			scenario.Sleep(3 * time.Second)
			var ack *packet.Connack
			if x.c.Client, ack = x.Node(2).Connect(scenario.Persistent("c")); ack.SessionPresent {
				x.t.Error("the session has not expired")
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				x := newTransit(t, clustertest.Options{Failover: 10 * time.Second})
				x.move(2) // no further messages: those that node 1 still passes on would reach a new subscription
				x.read(5)
				x.Node(1).Kill()
				end(x)
				x.c.Subscribe(mqtt.ExactlyOnce, "a")
				x.Node(1).Start()
				x.finish()
			})
		})
	}
}

// addOfflineMember has the session "other" at node 3 join the share group. A connected member would take the backlog at once.
func (x *transit) addOfflineMember(q mqtt.QoS) {
	other, _ := x.Node(3).Connect(scenario.Persistent("other"))
	other.Close()
	scenario.Converge(x.Nodes)
	if got := x.Node(3).Broker.Admin(fmt.Sprintf("session subscribe client-id=other topic=$share/g/a --qos=%d", q)); !strings.Contains(got, "Done") {
		x.t.Fatal(got)
	}
	scenario.Converge(x.Nodes)
}

// TestBacklog_ShareGroup: if a member's session ends while its backlog is in transit, another member gets the messages.
func TestBacklog_ShareGroup(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := &transit{t: t, Nodes: clustertest.Open(t, 4, clustertest.Options{QueuePage: 1, Failover: 10 * time.Second})}
		member, _ := x.Node(1).Connect(scenario.Persistent("c"))
		member.Subscribe(mqtt.ExactlyOnce, "$share/g/a")
		member.Close()
		x.pub, _ = x.Node(4).Connect(packet.Connect{ClientID: "pub", CleanStart: true})
		scenario.Converge(x.Nodes)
		x.publish(backlogSize)
		x.addOfflineMember(mqtt.ExactlyOnce)
		x.Slow(10 * time.Millisecond)
		x.Node(2).Connect(packet.Connect{ClientID: "c", CleanStart: true})
		x.c.Client, _ = x.Node(3).Connect(scenario.Persistent("other"))
		scenario.Expect(t, x.c.Client, x.sent...)
		x.finish()
	})
}

// TestBacklog_ShareGroupPageInCommit: that includes the page that is being committed when the session ends.
func TestBacklog_ShareGroupPageInCommit(t *testing.T) {
	for _, page := range []int{backlogSize / 2, backlogSize - 1} {
		synctest.Test(t, func(t *testing.T) {
			var armed atomic.Bool
			x := &transit{t: t}
			x.Nodes = clustertest.Open(t, 4, clustertest.Options{QueuePage: 1, DiskLatency: 5 * time.Millisecond, Disk: func(b *store.Batch) {
				if slices.ContainsFunc(b.Ops, appends(fmt.Sprint(page))) && armed.CompareAndSwap(true, false) {
					go x.Node(2).Registry.Disconnect(time.Now(), mqtt.SessionKey{ClientID: "c"}, mqtt.UseAnotherServer, true)
				}
			}})
			x.c.Client, _ = x.Node(1).Connect(scenario.Persistent("c"))
			x.c.Subscribe(mqtt.AtLeastOnce, "$share/g/a")
			x.c.Close()
			x.pub, _ = x.Node(4).Connect(packet.Connect{ClientID: "pub", CleanStart: true})
			scenario.Converge(x.Nodes)
			x.publish(backlogSize)
			x.addOfflineMember(mqtt.AtLeastOnce)
			armed.Store(true)
			x.move(2)
			x.c.Close()
			if scenario.Sleep(10 * time.Second); armed.Load() {
				t.Fatal("the page was not transferred")
			}
			x.c.Client, _ = x.Node(3).Connect(scenario.Persistent("other"))
			got := scenario.ReceiveAll(t, x.c.Client)
			if slices.Sort(got); !slices.Equal(got, slices.Sorted(slices.Values(x.sent))) {
				t.Errorf("page %d: got %d messages: %q", page, len(got), got)
			}
			x.finish()
		})
	}
}

// TestBacklog_ShareGroupBehindGap: that includes the messages that the new owner has queued behind the backlog.
func TestBacklog_ShareGroupBehindGap(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := &transit{t: t, Nodes: clustertest.Open(t, 4, clustertest.Options{QueuePage: 1, Failover: 10 * time.Second})}
		x.c.Client, _ = x.Node(1).Connect(scenario.Persistent("c"))
		x.c.Subscribe(mqtt.ExactlyOnce, "$share/g/a")
		x.c.Close()
		x.pub, _ = x.Node(4).Connect(packet.Connect{ClientID: "pub", CleanStart: true})
		scenario.Converge(x.Nodes)
		x.publish(backlogSize)
		scenario.Converge(x.Nodes) // messages that arrive during a migration are copied with it
		x.Slow(100 * time.Millisecond)
		x.move(2)
		scenario.Sleep(2 * time.Second)
		x.publish(2)
		other, _ := x.Node(3).Connect(scenario.Persistent("other"))
		other.Subscribe(mqtt.ExactlyOnce, "$share/g/a")
		if x.remainders(1) != 1 {
			t.Fatal("the backlog is not in transit")
		}
		x.Node(2).Connect(packet.Connect{ClientID: "c", CleanStart: true})
		x.Heal()
		x.c.Client = other
		got := scenario.ReceiveAll(t, other)
		// The messages that were in flight have QoS 2, and end with the session.
		for _, want := range x.sent[backlogSize/2:] {
			if !slices.Contains(got, want) {
				t.Errorf("message %s is missing", want)
			}
		}
		if len(scenario.Distinct(got)) != len(got) {
			t.Errorf("duplicates in %q", got)
		}
		x.finish()
	})
}

// TestBacklog_RestartWhilePrepared: a new owner that restarts before it learns the decision does not give new messages
// the numbers of the backlog. These can be ahead of its clock: each migration adds some seconds.
func TestBacklog_RestartWhilePrepared(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var x *transit
		var armed atomic.Bool
		decided := make(chan struct{})
		x = newTransit(t, clustertest.Options{Failover: 30 * time.Second, Disk: func(b *store.Batch) {
			if slices.ContainsFunc(b.Ops, func(op store.Op) bool { return op.Kind == store.MoveQueue }) && armed.CompareAndSwap(true, false) {
				x.Node(2).Unplug()
				close(decided)
			}
		}})
		x.move(1)
		x.read(backlogSize)
		for range 50 {
			x.move(3)
			x.move(1)
		}
		x.c.Close()
		synctest.Wait()
		x.publish(backlogSize)
		scenario.Converge(x.Nodes) // messages that arrive during a migration are copied with it
		armed.Store(true)
		x.c.Client = scenario.SendConnect(t, x.Node(2), scenario.Persistent("c"))
		select {
		case <-decided:
		case <-time.After(time.Second):
			t.Fatal("node 1 has kept no backlog")
		}
		x.Node(2).Kill()
		scenario.CutLink(x.Nodes, 1, 2)
		x.Node(2).Start()
		scenario.Sleep(2 * time.Second)
		x.publish(5)
		x.Heal()
		scenario.Converge(x.Nodes)
		x.move(2)
		x.complete()
	})
}

// TestBacklog_WithoutReplicas: newer messages wait for a holder that is down, also if the client has moved on.
func TestBacklog_WithoutReplicas(t *testing.T) {
	for _, at := range []int{2, 3} {
		synctest.Test(t, func(t *testing.T) {
			x := newTransit(t, clustertest.Options{})
			x.begin(5)
			x.Node(1).Kill()
			x.publish(1)
			scenario.Sleep(time.Minute)
			x.move(at)
			x.Node(1).Start()
			x.complete()
		})
	}
}

// TestBacklog_Forwarded: a holder forwards a backlog that no node will fetch.
func TestBacklog_Forwarded(t *testing.T) {
	takeOut := func(x *transit, n int) {
		x.Node(n).Kill()
		if err := x.Node(4).TakeOut(x.Node(n)); err != nil {
			x.t.Fatal(err)
		}
	}
	for name, fault := range map[string]func(x *transit){
		"the holder rejoins": func(x *transit) { takeOut(x, 1); scenario.Sleep(time.Minute); x.Node(1).Start() },
		"the holder is restored": func(x *transit) {
			backup := x.Node(1).Backup()
			takeOut(x, 1)
			x.Node(1).Restore(backup)
			x.Node(1).Start()
		},
		"the owner rejoins": func(x *transit) { takeOut(x, 2); scenario.Sleep(time.Minute); x.Node(2).Start() },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				x := newTransit(t, clustertest.Options{})
				x.begin(5)
				scenario.Sleep(50 * time.Millisecond) // a session is lost with an owner that no other node knows of yet
				x.Node(2).Registry.Disconnect(time.Now(), mqtt.SessionKey{ClientID: "c"}, mqtt.UseAnotherServer, false)
				fault(x)
				scenario.Sleep(time.Minute)
				x.c.Client, _ = x.Node(3).Connect(scenario.Persistent("c"))
				x.got = append(x.got, scenario.ReceiveAll(t, x.c.Client)...)
				for _, want := range x.sent[backlogSize/2 : backlogSize] { // an owner that is lost takes the others along
					if !slices.Contains(x.got, want) {
						t.Fatalf("message %s is missing in %q", want, x.got)
					}
				}
				x.finish()
			})
		})
	}
}

// TestBacklog_ReplacedForLong: a session that was replaced gets no new messages while its node forwards its queue, even
// if that takes longer than the drain.
func TestBacklog_ReplacedForLong(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := newTransit(t, clustertest.Options{DiskLatency: 20 * time.Millisecond})
		x.Heal()
		x.Node(1).Kill()
		if err := x.Node(2).TakeOut(x.Node(1)); err != nil {
			t.Fatal(err)
		}
		x.c.Client = scenario.ExpectNewSession(t, x.Node(2), "a")
		x.Node(1).Start()
		x.Together()
		for scenario.Sleep(300 * time.Millisecond); x.Node(1).Registry.Get(mqtt.SessionKey{ClientID: "c"}) != nil && len(x.sent) < 2*backlogSize; {
			x.publish(1)
		}
		if len(x.sent) == backlogSize {
			t.Fatal("the queue was forwarded before the first new message")
		}
		got := scenario.ReceiveAll(t, x.c.Client)
		if slices.Sort(got); !slices.Equal(got, slices.Sorted(slices.Values(x.sent))) {
			t.Errorf("got %q", got)
		}
		x.finish()
	})
}

// TestBacklog_ShareGroupMemberStays: if the session continues, the group gets each message of its backlog once.
func TestBacklog_ShareGroupMemberStays(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := &transit{t: t, Nodes: clustertest.Open(t, 4, clustertest.Options{QueuePage: 1})}
		x.c.Client, _ = x.Node(1).Connect(scenario.Persistent("c"))
		x.c.Subscribe(mqtt.ExactlyOnce, "$share/g/a")
		x.c.Close()
		x.pub, _ = x.Node(4).Connect(packet.Connect{ClientID: "pub", CleanStart: true})
		scenario.Converge(x.Nodes)
		x.publish(backlogSize)
		x.addOfflineMember(mqtt.ExactlyOnce)
		x.move(2)
		got := scenario.ReceiveAll(t, x.c.Client)
		other, _ := x.Node(3).Connect(scenario.Persistent("other"))
		got = append(got, scenario.ReceiveAll(t, other)...)
		if slices.Sort(got); !slices.Equal(got, slices.Sorted(slices.Values(x.sent))) {
			t.Errorf("got %d messages: %q", len(got), got)
		}
		x.finish()
	})
}

// TestBacklog_LastPageRefused: the holder keeps a last page that the new owner has had no space for, also if that restarts.
func TestBacklog_LastPageRefused(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var x *transit
		var armed atomic.Bool
		x = newTransit(t, clustertest.Options{Failover: 10 * time.Second, Disk: func(b *store.Batch) {
			if slices.ContainsFunc(b.Ops, appends(fmt.Sprint(backlogSize-2))) && armed.CompareAndSwap(true, false) {
				x.Node(2).LowDisk(true)
			}
		}})
		armed.Store(true)
		x.move(2)
		x.c.Close()
		if scenario.Sleep(10 * time.Second); armed.Load() {
			t.Fatal("the backlog was not transferred")
		}
		x.Node(2).Kill()
		x.Node(2).Start()
		scenario.Converge(x.Nodes)
		x.move(2)
		x.complete()
	})
}

// TestBacklog_ForwardedWithLowDisk: a holder that is short of space loses nothing that it passes to a session of its own.
func TestBacklog_ForwardedWithLowDisk(t *testing.T) {
	t.Run("another member of the share group", func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			x := &transit{t: t, Nodes: clustertest.Open(t, 4, clustertest.Options{QueuePage: 1, Failover: 10 * time.Second})}
			member, _ := x.Node(1).Connect(scenario.Persistent("c"))
			member.Subscribe(mqtt.AtLeastOnce, "$share/g/a")
			member.Close()
			x.pub, _ = x.Node(4).Connect(packet.Connect{ClientID: "pub", CleanStart: true})
			scenario.Converge(x.Nodes)
			x.publish(backlogSize)
			scenario.Converge(x.Nodes) // messages that arrive during a migration are copied with it
			other, _ := x.Node(1).Connect(scenario.Persistent("other"))
			x.Slow(100 * time.Millisecond)
			x.Node(2).Connect(scenario.Persistent("c"))
			other.Subscribe(mqtt.AtLeastOnce, "$share/g/a")
			other.Close()
			if scenario.Sleep(time.Second); x.remainders(1) != 1 {
				t.Fatal("the backlog is not in transit")
			}
			x.Node(1).LowDisk(true)
			x.Node(2).Connect(packet.Connect{ClientID: "c", CleanStart: true})
			scenario.Sleep(time.Minute)
			x.Node(1).Kill() // the member has its first messages in memory, too
			x.Node(1).Start()
			scenario.Converge(x.Nodes)
			x.c.Client, _ = x.Node(1).Connect(scenario.Persistent("other"))
			got := scenario.ReceiveAll(t, x.c.Client)
			if slices.Sort(got); !slices.Equal(got, slices.Sorted(slices.Values(x.sent))) {
				t.Errorf("got %d messages: %q", len(got), got)
			}
			x.finish()
		})
	})
	t.Run("the client's new session", func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			x := newTransit(t, clustertest.Options{})
			x.begin(5)
			scenario.Sleep(50 * time.Millisecond)
			x.Node(2).Kill()
			if err := x.Node(4).TakeOut(x.Node(2)); err != nil {
				t.Fatal(err)
			}
			scenario.ExpectNewSession(t, x.Node(1), "a").Close()
			x.Node(1).LowDisk(true)
			scenario.Sleep(2 * time.Minute)
			x.Node(1).LowDisk(false)
			x.c.Client, _ = x.Node(1).Connect(scenario.Persistent("c"))
			got := scenario.ReceiveAll(t, x.c.Client)
			for _, want := range x.sent[backlogSize/2 : backlogSize] { // an owner that is lost takes the others along
				if !slices.Contains(got, want) {
					t.Fatalf("message %s is missing in %q", want, got)
				}
			}
			x.finish()
		})
	})
}

// TestBacklog_ReleasedTwice: a session that ends during the commit of its last page releases the holder twice. The holder
// does not pass that page on again after a crash.
func TestBacklog_ReleasedTwice(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var ends, crashes atomic.Bool
		crashed := make(chan struct{})
		x := &transit{t: t}
		deletion := func(op store.Op) bool { return op.Kind == store.DeleteSession && store.IsBacklog(op.Key) }
		x.Nodes = clustertest.Open(t, 4, clustertest.Options{QueuePage: 1, DiskLatency: 5 * time.Millisecond, Disk: func(b *store.Batch) {
			switch {
			case slices.ContainsFunc(b.Ops, appends(fmt.Sprint(backlogSize-1))) && ends.CompareAndSwap(true, false):
				x.Cut(2, 1) // so that both messages arrive together
				time.AfterFunc(100*time.Millisecond, x.Heal)
				go x.Node(2).Registry.Disconnect(time.Now(), mqtt.SessionKey{ClientID: "c"}, mqtt.UseAnotherServer, true)
			case slices.ContainsFunc(b.Ops, deletion) && crashes.CompareAndSwap(true, false):
				x.Node(1).Unplug()
				close(crashed)
			}
		}})
		x.c.Client, _ = x.Node(1).Connect(scenario.Persistent("c"))
		x.c.Subscribe(mqtt.AtLeastOnce, "$share/g/a")
		x.c.Close()
		x.pub, _ = x.Node(4).Connect(packet.Connect{ClientID: "pub", CleanStart: true})
		scenario.Converge(x.Nodes)
		x.publish(backlogSize)
		x.addOfflineMember(mqtt.AtLeastOnce)
		ends.Store(true)
		crashes.Store(true)
		x.move(2)
		x.c.Close()
		<-crashed
		x.Node(1).Kill()
		x.Node(1).Start()
		scenario.Sleep(10 * time.Second)
		x.c.Client, _ = x.Node(3).Connect(scenario.Persistent("other"))
		got := scenario.ReceiveAll(t, x.c.Client)
		if slices.Sort(got); !slices.Equal(got, slices.Sorted(slices.Values(x.sent))) {
			t.Errorf("got %d messages: %q", len(got), got)
		}
		x.finish()
	})
}

// TestBacklog_SharedMessageFollows: a message that follows a member to its new node still belongs to the share group, and
// goes to another member if the session ends.
func TestBacklog_SharedMessageFollows(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := &transit{t: t, Nodes: clustertest.Open(t, 4, clustertest.Options{Set: []string{"shared_subscription_policy=local_only"}})}
		x.c.Client, _ = x.Node(1).Connect(scenario.Persistent("c"))
		x.c.Subscribe(mqtt.AtLeastOnce, "$share/g/a")
		x.pub, _ = x.Node(1).Connect(packet.Connect{ClientID: "pub", CleanStart: true})
		scenario.Converge(x.Nodes)
		x.Slow(100 * time.Millisecond)
		x.move(2)
		x.c.Close()
		x.publish(5) // node 1 has not forgotten the session yet
		x.Heal()
		scenario.Converge(x.Nodes)
		other, _ := x.Node(2).Connect(scenario.Persistent("other"))
		other.Subscribe(mqtt.AtLeastOnce, "$share/g/a")
		x.Node(2).Connect(packet.Connect{ClientID: "c", CleanStart: true})
		got := scenario.ReceiveAll(t, other)
		if slices.Sort(got); !slices.Equal(got, x.sent) {
			t.Errorf("got %q", got)
		}
		x.Heal()
	})
}

// TestBacklog_ShareGroupWaitsForRoom: the backlog of an ended session exceeds the handoff queue for the other member's node, which is
// cut off. The client's next session is on that node, or on another.
func TestBacklog_ShareGroupWaitsForRoom(t *testing.T) {
	for _, next := range []int{3, 2} {
		t.Run(fmt.Sprint("node ", next), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				x := &transit{t: t, Nodes: clustertest.Open(t, 4, clustertest.Options{QueuePage: 1, Set: []string{"cluster.spill_limit=1MB"}})}
				member, _ := x.Node(1).Connect(scenario.Persistent("c"))
				member.Subscribe(mqtt.ExactlyOnce, "$share/g/a")
				member.Close()
				scenario.Converge(x.Nodes)
				want := padded(backlogSize, 20_000)
				scenario.PublishEach(t, scenario.Publisher(x.Nodes, 1), want...)
				x.addOfflineMember(mqtt.ExactlyOnce)
				x.Slow(10 * time.Millisecond)
				x.Node(next).Connect(persistentCleanStart("c"))
				scenario.Sleep(500 * time.Millisecond)
				scenario.CutLink(x.Nodes, 1, 3)
				if scenario.Sleep(10 * time.Second); x.remainders(1) != 1 {
					t.Error("the backlog has not waited")
				}
				x.Heal()
				scenario.Converge(x.Nodes)
				x.c.Client, _ = x.Node(3).Connect(scenario.Persistent("other"))
				if got := scenario.ReceiveAll(t, x.c.Client); len(got) != len(want) || len(scenario.Distinct(got)) != len(want) {
					t.Errorf("got %d of %d messages", len(got), len(want))
				}
				x.finish()
			})
		})
	}
}
