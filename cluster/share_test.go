package cluster_test

import (
	"flag"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lunemq/lunemq/broker/brokertest"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/broker/store"
	"github.com/lunemq/lunemq/cluster/clustertest"
	"github.com/lunemq/lunemq/cluster/clustertest/scenario"
)

// TestCluster_SharedTakeover: what is published to a share group while its only member
// moves from node to node reaches it. What one run rarely meets, many do:
//
//	go test ./cluster -run SharedTakeover -args -moves 80
func TestCluster_SharedTakeover(t *testing.T) {
	for i := range *moves {
		t.Run(fmt.Sprint(i), sharedTakeover)
	}
}

var moves = flag.Int("moves", 1, "runs of TestCluster_SharedTakeover")

func sharedTakeover(t *testing.T) {
	x := clustertest.Start(t, 3)
	const messages = 600
	first, _ := x.Node(1).Connect(scenario.Persistent("member"))
	first.Subscribe(1, "$share/g/a")
	c := &scenario.Receiver{Client: first, Held: map[uint16]bool{}}
	x.Together()
	pub, _ := x.Node(2).Connect(packet.Connect{ClientID: "pub", CleanStart: true})
	done := make(chan struct{})
	go func() {
		defer close(done)
		for i := range messages {
			pub.Publish(packet.Publish{Topic: "a", QoS: 1, Payload: fmt.Append(nil, i)})
		}
	}()
	got := map[string]bool{}
	for node := 2; len(got) < messages; node++ {
		for range min(20, messages-len(got)) {
			got[string(c.Take(t).Payload)] = true
		}
		if len(got) < messages {
			c.Client, _ = x.Node(1 + node%3).Connect(scenario.Persistent("member"))
		}
	}
	<-done
}

// TestShare_Policies: at which nodes members of a share group get what is published at the first, by
// policy, as those there and those at the two others are online or away. At random, a node gets as
// many as it has members.
func TestShare_Policies(t *testing.T) {
	const messages = 600
	for _, o := range []struct {
		policy      string
		here, there bool // members are online
		want        string
	}{
		{"prefer_local", true, true, "1"}, {"prefer_local", false, true, "23"}, {"prefer_local", false, false, "1"},
		{"local_only", true, true, "1"}, {"local_only", false, true, "1"},
		{"prefer_online_before_local", true, true, "1"}, {"prefer_online_before_local", false, true, "23"}, {"prefer_online_before_local", false, false, "23"},
		{"random", true, true, "123"}, {"random", false, true, "23"},
	} {
		synctest.Test(t, func(t *testing.T) {
			x := clustertest.Start(t, 3, "shared_subscription_policy="+o.policy)
			for i, n := range []int{1, 2, 3, 3, 3, 3} {
				c, _ := x.Node(n).Connect(scenario.Persistent(fmt.Sprint("member", i)))
				c.Subscribe(mqtt.AtLeastOnce, "$share/g/a")
				if n == 1 && !o.here || n > 1 && !o.there {
					c.Close()
					continue
				}
				go func() {
					for p, err := c.Receive(); err == nil; p, err = c.Receive() {
						c.Send(&packet.Puback{PacketID: p.(*packet.Publish).PacketID})
					}
				}()
			}
			scenario.Converge(x)
			pub, _ := x.Node(1).Connect(packet.Connect{ClientID: "pub", CleanStart: true})
			for range messages {
				scenario.Publish(t, pub, mqtt.AtLeastOnce)
			}
			synctest.Wait()
			second, third := x.Node(2).Metrics.DeliveriesMade.Count(), x.Node(3).Metrics.DeliveriesMade.Count()
			got := ""
			for i, n := range []int64{messages - second - third, second, third} {
				if n > 0 {
					got += fmt.Sprint(i + 1)
				}
			}
			if got != o.want {
				t.Errorf("%+v: nodes %s get messages", o, got)
			}
			if o.policy == "random" && (third < 2*second || third > 8*second) { // about six standard deviations
				t.Errorf("%+v: the node with one member gets %d, that with four %d", o, second, third)
			}
		})
	}
}

// TestShare_KilledWhileHolding: a node is killed while it holds messages of a share group that it could not pass on, and
// after it has stored a later message. It receives them again.
func TestShare_KilledWhileHolding(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const n = 20
		x := clustertest.Start(t, 3)
		member, _ := x.Node(2).Connect(scenario.Persistent("member2"))
		member.Subscribe(mqtt.AtLeastOnce, "$share/g/s")
		stored, _ := x.Node(2).Connect(scenario.Persistent("stored"))
		stored.Subscribe(mqtt.AtLeastOnce, "d")
		other, _ := x.Node(3).Connect(scenario.Persistent("member3"))
		other.Subscribe(mqtt.AtLeastOnce, "$share/g/s")
		pub, _ := x.Node(1).Connect(packet.Connect{ClientID: "pub", CleanStart: true})
		scenario.Converge(x)
		x.Cut(2, 3)
		member.Close()
		synctest.Wait()
		for i, p := range scenario.Numbers(n) { // half of them go to node 2, which has no member online
			pub.Send(&packet.Publish{Topic: "s", QoS: mqtt.AtLeastOnce, PacketID: uint16(1 + i), Payload: []byte(p)})
		}
		pub.Send(&packet.Publish{Topic: "d", QoS: mqtt.AtLeastOnce, PacketID: n + 1})
		synctest.Wait()
		x.Node(2).Kill()
		x.Heal()
		x.Node(2).Start()
		x.Together()
		member, _ = x.Node(2).Connect(scenario.Persistent("member2"))
		got := append(scenario.ReceiveAll(t, member), scenario.ReceiveAll(t, other)...)
		if len(scenario.Distinct(got)) != n {
			t.Errorf("got %v", got)
		}
	})
}

// TestShare_NextMember: a message reaches a node just after the last member of its share group has left. The next member
// receives it.
func TestShare_NextMember(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := clustertest.Start(t, 2)
		c, _ := x.Node(1).Connect(scenario.Persistent("c"))
		c.Subscribe(mqtt.AtLeastOnce, "$share/g/a")
		pub, _ := x.Node(2).Connect(packet.Connect{ClientID: "pub", CleanStart: true})
		scenario.Converge(x)
		x.Cut(1, 2) // node 2 does not learn of the UNSUBSCRIBE
		c.Send(&packet.Unsubscribe{PacketID: 9, Filters: []string{"$share/g/a"}})
		brokertest.Next[*packet.Unsuback](c)
		scenario.Publish(t, pub, mqtt.AtLeastOnce)
		synctest.Wait()
		c.Subscribe(mqtt.AtLeastOnce, "$share/g/a")
		c.Take()
		x.Heal()
		scenario.Converge(x)
		c.Quiet()
	})
}

// TestShare_StalledMember: a member that has stopped acknowledging gets no messages while a member on another node takes
// them, wherever they are published. It gets them rather than an offline member.
func TestShare_StalledMember(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := clustertest.Start(t, 3)
		stalled, _ := x.Node(1).Connect(packet.Connect{ClientID: "stalled", CleanStart: true})
		stalled.Subscribe(mqtt.AtLeastOnce, "$share/g/a")
		near, _ := x.Node(1).Connect(packet.Connect{ClientID: "near", CleanStart: true})
		far, _ := x.Node(3).Connect(packet.Connect{ClientID: "far", CleanStart: true})
		scenario.Publish(t, near, mqtt.AtLeastOnce)
		brokertest.Next[*packet.Publish](stalled)
		worker, _ := x.Node(2).Connect(scenario.Persistent("worker"))
		worker.Subscribe(mqtt.AtLeastOnce, "$share/g/a")
		scenario.Sleep(5 * time.Second)
		for range 10 {
			for _, pub := range []*brokertest.Client{near, far} {
				scenario.Publish(t, pub, mqtt.AtLeastOnce)
				worker.Take()
			}
		}
		synctest.Wait()
		worker.Close()
		scenario.Sleep(5 * time.Second)
		for _, pub := range []*brokertest.Client{near, far} {
			scenario.Publish(t, pub, mqtt.AtLeastOnce)
			brokertest.Next[*packet.Publish](stalled)
		}
	})
}

// offlineMember leaves a persistent member of the share group g on a node.
func offlineMember(x *clustertest.Nodes, node int, id string) {
	c, _ := x.Node(node).Connect(scenario.Persistent(id))
	c.Subscribe(mqtt.ExactlyOnce, "$share/g/a")
	c.Close()
	scenario.Converge(x)
}

// TestShare_MemberEnds: the messages of a member whose session ends go to another member, also if its node crashes.
func TestShare_MemberEnds(t *testing.T) {
	for name, end := range map[string]func(x *clustertest.Nodes){
		"clean start while its node is down": func(x *clustertest.Nodes) {
			x.Node(3).Kill()
			x.Node(2).Connect(scenario.CleanStart)
		},
		"crash before the other node has them": func(x *clustertest.Nodes) {
			x.Cut(3, 1)
			x.Node(3).Registry.Disconnect(time.Now(), mqtt.SessionKey{ClientID: "c"}, mqtt.AdministrativeAction, true)
			synctest.Wait()
			x.Node(3).Kill()
			x.Heal()
		},
	} {
		scenario.ThreeNodes(t, name, clustertest.Options{Set: []string{"shared_subscription_policy=local_only"}}, func(t *testing.T, x *clustertest.Nodes) {
			offlineMember(x, 3, "c")
			offlineMember(x, 1, "other")
			pub := scenario.Publisher(x, 3)
			for _, p := range scenario.Numbers(30) {
				pub.Publish(packet.Publish{Topic: "a", QoS: mqtt.AtLeastOnce, Payload: []byte(p)})
			}
			end(x)
			x.Node(3).Start()
			scenario.ExpectAtRest(t, x, 3)
			scenario.Expect(t, scenario.Reconnect(t, x.Node(1), scenario.Persistent("other")), scenario.Numbers(30)...)
		})
	}
}

// TestShare_CrashBetweenPages: a node crashes while it passes on the backlog of a session that has ended, or the handoff queue
// of a node that was removed. Its next incarnation continues, and the other member gets each message once.
func TestShare_CrashBetweenPages(t *testing.T) {
	for name, owner := range map[string]int{"backlog": 1, "handoff queue": 3} {
		var node *clustertest.Node
		var pages atomic.Int32
		var armed atomic.Bool
		o := clustertest.Options{Disk: func(b *store.Batch) {
			if armed.Load() && hasOp(b, store.Append, "other") && pages.Add(1) == 2 {
				node.Stall()
			}
		}}
		scenario.ThreeNodes(t, name, o, func(t *testing.T, x *clustertest.Nodes) {
			node = x.Node(1)
			offlineMember(x, owner, "c")
			x.Node(3).Kill()
			scenario.PublishEach(t, scenario.Publisher(x, 1), scenario.Numbers(1000)...)
			slow := scenario.Persistent("other")
			slow.ReceiveMaximum = 1 // so that it takes at most one page while it is connected
			other, _ := node.Connect(slow)
			other.Subscribe(mqtt.ExactlyOnce, "$share/g/a")
			other.Close()
			scenario.Converge(x)
			armed.Store(true)
			if owner == 1 {
				node.Registry.Disconnect(time.Now(), mqtt.SessionKey{ClientID: "c"}, mqtt.AdministrativeAction, true)
			} else {
				x.Node(2).Connect(scenario.CleanStart)
				scenario.Quiesce() // or node 1 may take node 3 for the owner, and wait for it to rejoin
				if err := x.Node(2).TakeOut(x.Node(3)); err != nil {
					t.Fatal(err)
				}
			}
			if scenario.Quiesce(); pages.Load() < 2 {
				t.Fatal("the node has not stalled")
			}
			node.Kill()
			node.Start()
			got := scenario.ReceiveAll(t, scenario.Reconnect(t, node, scenario.Persistent("other")))
			if slices.Sort(got); !slices.Equal(got, scenario.Distinct(scenario.Numbers(1000))) || node.Registry.EndedBacklogs() > 0 {
				t.Errorf("got %d messages, %d different ones", len(got), len(scenario.Distinct(got)))
			}
			scenario.ExpectAtRest(t, x, 3)
		})
	}
}

// TestShare_LongQueueInPages: the many messages that a member has in memory are stored and passed on in small commits. The other member
// gets each once, also after a crash between two of these.
func TestShare_LongQueueInPages(t *testing.T) {
	const count, size = 120, 100_000
	for _, how := range []string{"close", "unsubscribe", "unsubscribe and close", "persistent", "lifo", "unsubscribe, lifo"} {
		for _, crash := range []bool{false, true} {
			var node *clustertest.Node
			var pages atomic.Int32
			o := clustertest.Options{Disk: func(b *store.Batch) {
				if b.Size() > count*size*2/3 {
					t.Errorf("%s: a commit has %d bytes", how, b.Size())
				}
				if hasOp(b, store.Append, "other") && pages.Add(1) == 2 && crash {
					node.Stall()
				}
			}}
			lifo := strings.HasSuffix(how, "lifo") // the queue of a persistent session stays in memory
			if lifo {
				o.Set = []string{"queue_type=lifo"}
			}
			scenario.ThreeNodes(t, fmt.Sprintf("%s, crash=%t", how, crash), o, func(t *testing.T, x *clustertest.Nodes) {
				node = x.Node(1)
				login := scenario.Persistent("c")
				if lifo {
					login.ReceiveMaximum = 1
				} else if how != "persistent" {
					login.SessionExpiry, login.ReceiveMaximum = 0, 1
				}
				c, _ := node.Connect(login)
				c.Subscribe(mqtt.AtLeastOnce, "$share/g/a")
				pub := scenario.Publisher(x, 1)
				for _, p := range scenario.Numbers(count) {
					scenario.PublishEach(t, pub, p+strings.Repeat(" ", size))
					if how == "persistent" {
						c.Receive()
					}
				}
				offlineMember(x, 1, "other") // the group becomes durable
				scenario.Quiesce()
				if strings.HasPrefix(how, "unsubscribe") {
					c.Send(&packet.Unsubscribe{PacketID: 7, Filters: []string{"$share/g/a"}})
				}
				if how != "unsubscribe and close" {
					scenario.Quiesce()
				}
				if login.SessionExpiry > 0 {
					node.Registry.Disconnect(time.Now(), mqtt.SessionKey{ClientID: "c"}, mqtt.AdministrativeAction, true)
				}
				c.Close()
				if scenario.Quiesce(); crash {
					node.Kill()
					node.Start()
					node.Connect(scenario.CleanStart) // the end of the session may not have been committed
				}
				got := strings.Fields(strings.Join(scenario.ReceiveAll(t, scenario.Reconnect(t, node, scenario.Persistent("other"))), ""))
				if slices.Sort(got); !slices.Equal(got, scenario.Distinct(scenario.Numbers(count))) || node.Registry.EndedBacklogs() > 0 {
					t.Errorf("got %q; %d backlogs are left", got, node.Registry.EndedBacklogs())
				}
				scenario.ExpectAtRest(t, x, 3)
			})
		}
	}
}

// TestShare_LongQueueOfOfflineMember: a connected member gets all unsent messages of one that disconnects, in small commits.
func TestShare_LongQueueOfOfflineMember(t *testing.T) {
	o := clustertest.Options{Set: []string{"queue_type=lifo"}, Disk: func(b *store.Batch) {
		if b.Size() > 8<<20 {
			t.Errorf("a commit has %d bytes", b.Size())
		}
	}}
	scenario.ThreeNodes(t, "lifo", o, func(t *testing.T, x *clustertest.Nodes) {
		slow := scenario.Persistent("c")
		slow.ReceiveMaximum = 1
		c, _ := x.Node(1).Connect(slow)
		c.Subscribe(mqtt.AtLeastOnce, "$share/g/a")
		scenario.PublishEach(t, scenario.Publisher(x, 1), slices.Repeat([]string{strings.Repeat("x", 100_000)}, 121)...)
		other, _ := x.Node(1).Connect(scenario.Persistent("other"))
		other.Subscribe(mqtt.AtLeastOnce, "$share/g/a")
		c.Close()
		if got := scenario.ReceiveAll(t, other); len(got) != 120 {
			t.Errorf("got %d messages", len(got))
		}
		scenario.ExpectAtRest(t, x, 3)
	})
}

// TestShare_LongQueueAtStop: a node that stops first passes on what its clean member holds.
func TestShare_LongQueueAtStop(t *testing.T) {
	scenario.ThreeNodes(t, "stop", clustertest.Options{DiskLatency: time.Millisecond}, func(t *testing.T, x *clustertest.Nodes) {
		c, _ := x.Node(1).Connect(packet.Connect{Version: mqtt.V5, ClientID: "c", CleanStart: true, ReceiveMaximum: 1})
		c.Subscribe(mqtt.AtLeastOnce, "$share/g/a")
		scenario.PublishEach(t, scenario.Publisher(x, 1), slices.Repeat([]string{strings.Repeat("x", 100_000)}, 100)...)
		other, _ := x.Node(2).Connect(packet.Connect{Version: mqtt.V5, ClientID: "other", CleanStart: true, ReceiveMaximum: 1})
		other.Subscribe(mqtt.AtLeastOnce, "$share/g/a")
		scenario.Quiesce()
		x.Node(1).LimitDisk(4 << 20)
		stopped := x.Node(1).Registry
		x.Node(1).Stop()
		if n := stopped.EndedBacklogs(); n > 0 {
			t.Errorf("%d queues are left", n)
		}
		x.Node(1).Start() // for its handoff queue
		if got := scenario.ReceiveAll(t, other); len(got) != 100 {
			t.Errorf("got %d messages", len(got))
		}
	})
}

// TestShare_LastMemberRejoins: messages that wait for a removed node stay for the only member of their group.
func TestShare_LastMemberRejoins(t *testing.T) {
	scenario.ThreeNodes(t, "removed", clustertest.Options{}, func(t *testing.T, x *clustertest.Nodes) {
		offlineMember(x, 3, "c")
		x.Node(3).Kill()
		scenario.PublishEach(t, scenario.Publisher(x, 1), scenario.Numbers(5)...)
		if err := x.Node(1).TakeOut(x.Node(3)); err != nil {
			t.Fatal(err)
		}
		scenario.Sleep(time.Minute)
		x.Node(1).Kill()
		x.Node(1).Start()
		x.Node(3).Start()
		scenario.Converge(x)
		scenario.Expect(t, scenario.Reconnect(t, x.Node(2), scenario.Persistent("c")), scenario.Numbers(5)...)
		scenario.ExpectAtRest(t, x, 3)
	})
}

// TestShare_StalledMemberUnsubscribes: the other member also gets what the connection reads from the backlog after its UNSUBSCRIBE.
func TestShare_StalledMemberUnsubscribes(t *testing.T) {
	scenario.ThreeNodes(t, "connected", clustertest.Options{}, func(t *testing.T, x *clustertest.Nodes) {
		offlineMember(x, 1, "c")
		scenario.PublishEach(t, scenario.Publisher(x, 1), scenario.Numbers(1000)...)
		p := scenario.Persistent("c")
		p.ReceiveMaximum = 1
		c := scenario.Reconnect(t, x.Node(1), p)
		brokertest.Next[*packet.Publish](c)
		offlineMember(x, 1, "other")
		scenario.Quiesce()
		c.Send(&packet.Unsubscribe{PacketID: 9, Filters: []string{"$share/g/a"}})
		scenario.Quiesce()
		if got := scenario.ReceiveAll(t, scenario.Reconnect(t, x.Node(1), scenario.Persistent("other"))); len(got) != 999 {
			t.Errorf("got %d messages", len(got))
		}
	})
}

// TestShare_CrashAfterUnsubscribe: a node crashes while it passes on the backlog of a member that has left its group. The other
// member gets the rest, whatever becomes of the session.
func TestShare_CrashAfterUnsubscribe(t *testing.T) {
	for _, then := range []string{"stays away", "clean start", "node leaves"} {
		var node *clustertest.Node
		var pages atomic.Int32
		o := clustertest.Options{Disk: func(b *store.Batch) {
			if hasOp(b, store.Append, "other") && pages.Add(1) == 2 {
				node.Stall()
			}
		}}
		scenario.ThreeNodes(t, then, o, func(t *testing.T, x *clustertest.Nodes) {
			node = x.Node(1)
			offlineMember(x, 1, "c")
			scenario.PublishEach(t, scenario.Publisher(x, 1), scenario.Numbers(1000)...)
			p := scenario.Persistent("c")
			p.ReceiveMaximum = 1
			c := scenario.Reconnect(t, node, p)
			brokertest.Next[*packet.Publish](c)
			offlineMember(x, 1, "other")
			c.Send(&packet.Unsubscribe{PacketID: 9, Filters: []string{"$share/g/a"}})
			if scenario.Quiesce(); pages.Load() < 2 {
				t.Fatal("the node has not stalled")
			}
			node.Kill()
			node.Start()
			switch then {
			case "clean start":
				scenario.Reconnect(t, node, scenario.CleanStart)
			case "node leaves":
				x.Together()
				if err := node.Leave(); err != nil {
					t.Fatal(err)
				}
			}
			scenario.Sleep(5 * time.Second)
			got := scenario.ReceiveAll(t, scenario.Reconnect(t, x.Node(2), scenario.Persistent("other")))
			if slices.Sort(got); !slices.Equal(got, scenario.Distinct(scenario.Numbers(1000)[1:])) {
				t.Errorf("got %d messages, %d different ones", len(got), len(scenario.Distinct(got)))
			}
		})
	}
}

// TestShare_CleanMemberCrashes: the node of a member without a persistent session crashes. A member that has joined later gets
// what was not acknowledged, except what was sent with QoS 2.
func TestShare_CleanMemberCrashes(t *testing.T) {
	for qos, first := range map[mqtt.QoS]int{mqtt.AtLeastOnce: 0, mqtt.ExactlyOnce: 5} {
		for _, from := range []int{2, 3} {
			scenario.ThreeNodes(t, fmt.Sprint("QoS ", qos, " from node ", from), clustertest.Options{}, func(t *testing.T, x *clustertest.Nodes) {
				c, _ := x.Node(3).Connect(packet.Connect{Version: mqtt.V5, ClientID: "c", CleanStart: true, ReceiveMaximum: 5})
				c.Subscribe(qos, "$share/g/a")
				scenario.Converge(x)
				pub := scenario.Publisher(x, from)
				scenario.PublishEach(t, pub, "acknowledged")
				scenario.Expect(t, c, "acknowledged")
				scenario.PublishEach(t, pub, scenario.Numbers(30)...)
				other, _ := x.Node(1).Connect(packet.Connect{ClientID: "other", CleanStart: true})
				other.Subscribe(qos, "$share/g/a")
				scenario.Quiesce()
				x.Node(3).Kill()
				x.Node(3).Start()
				scenario.Quiesce()
				scenario.Expect(t, other, scenario.Numbers(30)[first:]...)
				other.Close()
				scenario.ExpectAtRest(t, x, 3)
				if n := x.Node(1).Registry.EndedBacklogs() + x.Node(3).Registry.EndedBacklogs(); n > 0 {
					t.Errorf("%d queues remain", n)
				}
			})
		}
	}
}

// TestShare_CleanMembersEndTogether: a node with two full members stops or leaves. A member on another node gets all their messages.
func TestShare_CleanMembersEndTogether(t *testing.T) {
	for _, how := range []string{"stop", "leave"} {
		scenario.ThreeNodes(t, how, clustertest.Options{Set: []string{"max_online_messages=5"}}, func(t *testing.T, x *clustertest.Nodes) {
			keeper := packet.Connect{Version: mqtt.V311, ClientID: "keeper"}
			c, _ := x.Node(1).Connect(keeper)
			c.Subscribe(mqtt.AtLeastOnce, "$share/g/a")
			c.Close()
			for _, id := range []string{"a", "b"} {
				member, _ := x.Node(3).Connect(packet.Connect{Version: mqtt.V5, ClientID: id, CleanStart: true, ReceiveMaximum: 1})
				member.Subscribe(mqtt.AtLeastOnce, "$share/g/a")
			}
			scenario.Converge(x)
			jobs := slices.Repeat([]string{"job"}, 12)
			scenario.PublishEach(t, scenario.Publisher(x, 3), jobs...)
			if how == "stop" {
				x.Node(3).Shutdown()
				x.Node(3).Start()
			} else if err := x.Node(3).Leave(); err != nil {
				t.Fatal(err)
			}
			scenario.Quiesce()
			member := x.Node(1).Registry.Get(mqtt.SessionKey{ClientID: keeper.ClientID})
			member.Lock()
			defer member.Unlock()
			if n, _ := member.Session().Queued(); n != len(jobs) {
				t.Errorf("the persistent member has %d of %d messages", n, len(jobs))
			}
		})
	}
}

// TestShare_MigratedMembers: a QoS 0 message does not circulate between the subscribers that stand in for members which have migrated.
func TestShare_MigratedMembers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := clustertest.Open(t, 3, clustertest.Options{Latency: 20 * time.Millisecond})
		for _, id := range []string{"a", "b"} {
			c, _ := x.Node(1).Connect(scenario.Persistent(id))
			c.Subscribe(0, "$share/g/t")
		}
		pub, _ := x.Node(1).Connect(packet.Connect{ClientID: "pub", CleanStart: true})
		scenario.Converge(x)
		scenario.CutLink(x, 1, 3) // node 3 cannot switch, so node 1 keeps these subscribers
		for _, id := range []string{"a", "b"} {
			c, _ := x.Node(2).Connect(scenario.Persistent(id))
			c.Close()
		}
		for range 200 {
			pub.Publish(packet.Publish{Topic: "t"})
			scenario.Sleep(10 * time.Millisecond)
		}
		x.Heal()
		scenario.ExpectAtRest(t, x, 3)
	})
}

// TestShare_MatchedBeforeUnsubscribe: a message that reaches a session just after it has left the group still belongs to the group after a restart.
func TestShare_MatchedBeforeUnsubscribe(t *testing.T) {
	scenario.ThreeNodes(t, "", clustertest.Options{}, func(t *testing.T, x *clustertest.Nodes) {
		node := x.Node(1)
		offlineMember(x, 2, "other")
		c, _ := node.Connect(scenario.Persistent("c"))
		c.Subscribe(1, "$share/g/a")
		c.Send(&packet.Unsubscribe{PacketID: 9, Filters: []string{"$share/g/a"}})
		brokertest.Await[*packet.Unsuback](c)
		c.Close()
		synctest.Wait()
		var b store.Batch
		m := &mqtt.Message{Topic: "a", QoS: 1, Payload: []byte("late")}
		node.Registry.Get(mqtt.SessionKey{ClientID: "c"}).Deliver(time.Now(), packet.Single(m),
			mqtt.Delivery{QoS: 1, Share: &mqtt.Share{Name: "g", Filter: "a"}}, mqtt.Offline, &b)
		b.Submit(node.Store, func(error) {})
		scenario.Quiesce()
		node.Kill()
		node.Start()
		scenario.Converge(x)
		scenario.Reconnect(t, node, scenario.CleanStart)
		scenario.Expect(t, scenario.Reconnect(t, x.Node(2), scenario.Persistent("other")), "late")
	})
}

// TestShare_LocalOnlyWithoutLocalMember: a will was accepted earlier, so it goes to another node. An ordinary message does not.
func TestShare_LocalOnlyWithoutLocalMember(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := clustertest.Start(t, 2, "shared_subscription_policy=local_only")
		member, _ := x.Node(2).Connect(scenario.Persistent("member"))
		member.Subscribe(mqtt.AtLeastOnce, "$share/g/#")
		scenario.Converge(x)
		pub, _ := x.Node(1).Connect(packet.Connect{ClientID: "pub", CleanStart: true, Will: &packet.Will{Topic: "will", QoS: 1}})
		pub.Publish(packet.Publish{Topic: "ordinary", QoS: 1})
		pub.Close()
		if got := member.Take().Topic; got != "will" {
			t.Errorf("got %s", got)
		}
	})
}
