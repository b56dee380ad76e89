package cluster_test

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lunemq/lunemq/broker/brokertest"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/broker/session"
	"github.com/lunemq/lunemq/broker/store"
	"github.com/lunemq/lunemq/cluster/clustertest"
	"github.com/lunemq/lunemq/cluster/clustertest/scenario"
)

// slowMember connects a member without a persistent session that has one message in flight at a time.
func slowMember(x *clustertest.Nodes, node int, id string) *brokertest.Client {
	c, _ := x.Node(node).Connect(packet.Connect{ClientID: id, CleanStart: true, ReceiveMaximum: 1})
	c.Subscribe(mqtt.AtLeastOnce, "$share/g/a")
	return c
}

// fillQueue fills the queue of a slowMember, with max_online_messages = 5.
func fillQueue(x *clustertest.Nodes, node int, c *brokertest.Client) {
	c.Subscribe(mqtt.AtLeastOnce, "filler")
	pub := scenario.Publisher(x, node)
	for range 6 {
		pub.Publish(packet.Publish{Topic: "filler", QoS: mqtt.AtLeastOnce})
	}
}

func endSession(n *clustertest.Node, id string) {
	n.Registry.Disconnect(time.Now(), mqtt.SessionKey{ClientID: id}, mqtt.AdministrativeAction, true)
}

func expectInAnyOrder(t *testing.T, c *brokertest.Client, count int) {
	t.Helper()
	got := scenario.ReceiveAll(t, c)
	if slices.Sort(got); !slices.Equal(got, scenario.Distinct(scenario.Numbers(count))) {
		t.Errorf("got %d messages, %d different ones, want %d", len(got), len(scenario.Distinct(got)), count)
	}
}

// TestShare_FullMemberElsewhere: the messages of a member that goes away are not dropped for a full queue on another node while an offline
// member has room, whether or not the other nodes know of that queue already.
func TestShare_FullMemberElsewhere(t *testing.T) {
	o := clustertest.Options{Set: []string{"max_online_messages=5"}}
	for _, known := range []time.Duration{0, 3 * time.Second} {
		start := func(t *testing.T, x *clustertest.Nodes, p packet.Connect) *brokertest.Client {
			p.ReceiveMaximum = 1
			c, _ := x.Node(1).Connect(p)
			c.Subscribe(mqtt.AtLeastOnce, "$share/g/a")
			scenario.PublishEach(t, scenario.Publisher(x, 1), scenario.Numbers(5)...)
			other := slowMember(x, 2, "full")
			scenario.Sleep(1500 * time.Millisecond)
			fillQueue(x, 2, other)
			scenario.Sleep(known)
			return c
		}
		scenario.ThreeNodes(t, fmt.Sprint("disconnect after ", known), o, func(t *testing.T, x *clustertest.Nodes) {
			start(t, x, scenario.Persistent("c")).Close()
			scenario.Quiesce()
			expectInAnyOrder(t, scenario.Reconnect(t, x.Node(1), scenario.Persistent("c")), 5)
		})
		for heir := 1; heir <= 3; heir++ {
			scenario.ThreeNodes(t, fmt.Sprint("end after ", known, ", heir at node ", heir), o, func(t *testing.T, x *clustertest.Nodes) {
				offlineMember(x, heir, "heir")
				start(t, x, scenario.CleanStart).Close()
				scenario.Quiesce()
				expectInAnyOrder(t, scenario.Reconnect(t, x.Node(heir), scenario.Persistent("heir")), 5)
			})
		}
	}
}

// TestShare_MemberGetsRoom: the messages that have stayed with an offline member follow when a connected one has room again.
func TestShare_MemberGetsRoom(t *testing.T) {
	for node := 1; node <= 2; node++ {
		scenario.ThreeNodes(t, fmt.Sprint("node ", node), clustertest.Options{Set: []string{"max_online_messages=5"}}, func(t *testing.T, x *clustertest.Nodes) {
			p := scenario.Persistent("c")
			p.ReceiveMaximum = 1
			c, _ := x.Node(1).Connect(p)
			c.Subscribe(mqtt.AtLeastOnce, "$share/g/a")
			scenario.PublishEach(t, scenario.Publisher(x, 1), scenario.Numbers(5)...)
			other := slowMember(x, node, "full")
			scenario.Sleep(1500 * time.Millisecond)
			fillQueue(x, node, other)
			scenario.Sleep(3 * time.Second)
			c.Close()
			scenario.Sleep(time.Minute)
			for range 6 {
				other.Take()
			}
			scenario.Sleep(5 * time.Second)
			scenario.Expect(t, other, scenario.Numbers(5)[1:]...) // the first was sent
		})
	}
}

// TestShare_CleanMemberIsCutOff: new messages, and those of a member that ends, wait for the link to the only other member.
func TestShare_CleanMemberIsCutOff(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := clustertest.Start(t, 3)
		pub, ending := scenario.Publisher(x, 1), slowMember(x, 1, "ending")
		scenario.PublishEach(t, pub, scenario.Numbers(6)[:3]...)
		c := slowMember(x, 2, "c")
		scenario.Sleep(2 * time.Second)
		scenario.CutLink(x, 1, 2)
		scenario.Sleep(2 * time.Second)
		ending.Close()
		scenario.Sleep(time.Second)
		scenario.PublishEach(t, pub, scenario.Numbers(6)[3:]...)
		scenario.Sleep(5 * time.Second)
		x.Heal()
		scenario.Converge(x)
		expectInAnyOrder(t, c, 6)
	})
}

// TestShare_FirstCleanMember: it gets the messages that are published right after its SUBACK.
func TestShare_FirstCleanMember(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := clustertest.Start(t, 2)
		pub, c := scenario.Publisher(x, 1), slowMember(x, 2, "c")
		scenario.PublishEach(t, pub, scenario.Numbers(3)...)
		expectInAnyOrder(t, c, 3)
	})
}

// TestShare_BacklogIsPaced: a member on another node gets a backlog that is longer than its queue may be, as fast as it takes it.
func TestShare_BacklogIsPaced(t *testing.T) {
	const count = 8 * session.LoadPage
	o := clustertest.Options{Set: []string{fmt.Sprint("max_online_messages=", 3*session.LoadPage)}}
	for name, ends := range map[string]bool{"offline": false, "ended": true} {
		scenario.ThreeNodes(t, name, o, func(t *testing.T, x *clustertest.Nodes) {
			offlineMember(x, 1, "c")
			scenario.PublishEach(t, scenario.Publisher(x, 1), scenario.Numbers(count)...)
			other := slowMember(x, 2, "other")
			if ends {
				endSession(x.Node(1), "c")
			}
			scenario.Sleep(10 * time.Second)
			expectInAnyOrder(t, other, count)
		})
	}
}

// TestShare_NextMemberCrashes: a message has waited for the next member of its group, and that node crashes before the sender has its
// acknowledgement.
func TestShare_NextMemberCrashes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := clustertest.Start(t, 2)
		c, _ := x.Node(1).Connect(scenario.Persistent("c"))
		c.Subscribe(mqtt.ExactlyOnce, "$share/g/a")
		pub := scenario.Publisher(x, 2)
		scenario.Converge(x)
		x.Cut(1, 2)
		c.Send(&packet.Unsubscribe{PacketID: 9, Filters: []string{"$share/g/a"}})
		brokertest.Next[*packet.Unsuback](c)
		scenario.PublishEach(t, pub, "once")
		synctest.Wait()
		c.Subscribe(mqtt.ExactlyOnce, "$share/g/a")
		c.Take()
		synctest.Wait()
		x.Node(1).Kill()
		x.Heal()
		x.Node(1).Start()
		scenario.Converge(x)
		scenario.Expect(t, scenario.ExpectResumed(t, x.Node(1)))
	})
}

// TestShare_MemberConnectsDuringPartition: a member gets the messages of an offline one once their nodes reach each other.
func TestShare_MemberConnectsDuringPartition(t *testing.T) {
	scenario.ThreeNodes(t, "healed", clustertest.Options{}, func(t *testing.T, x *clustertest.Nodes) {
		offlineMember(x, 1, "c")
		scenario.PublishEach(t, scenario.Publisher(x, 1), scenario.Numbers(5)...)
		scenario.CutLink(x, 1, 2)
		other := slowMember(x, 2, "other")
		scenario.Sleep(5 * time.Second)
		x.Heal()
		scenario.Sleep(10 * time.Second)
		expectInAnyOrder(t, other, 5)
	})
}

// TestShare_HandoffQueueIsShort: messages stay with offline members rather than exceed cluster.spill_limit on their way to a connected one.
func TestShare_HandoffQueueIsShort(t *testing.T) {
	const members, count = 8, 80
	scenario.ThreeNodes(t, "1MB", clustertest.Options{Set: []string{"cluster.spill_limit=1MB"}}, func(t *testing.T, x *clustertest.Nodes) {
		for i := range members {
			offlineMember(x, 1, fmt.Sprint("offline", i))
		}
		pub := scenario.Publisher(x, 1)
		for range count {
			pub.Publish(packet.Publish{Topic: "a", QoS: mqtt.AtLeastOnce, Payload: make([]byte, 20_000)})
		}
		x.Cut(1, 2) // no acknowledgement empties the queue
		other, _ := x.Node(2).Connect(packet.Connect{ClientID: scenario.CoordinatedBy(x.Node(2)), CleanStart: true})
		other.Subscribe(mqtt.AtLeastOnce, "$share/g/a")
		scenario.Quiesce()
		x.Heal()
		scenario.Sleep(10 * time.Second)
		got := scenario.ReceiveAll(t, other)
		for i := range members {
			endSession(x.Node(1), fmt.Sprint("offline", i))
			got = append(got, scenario.ReceiveAll(t, other)...)
		}
		if len(got) != count {
			t.Errorf("got %d of %d", len(got), count)
		}
	})
}

// TestShare_SkipsAFullHandoffQueue: an offline member with room comes before a node whose handoff queue is full.
func TestShare_SkipsAFullHandoffQueue(t *testing.T) {
	const count = 80
	for _, whenFull := range []string{"drop_new", "refuse"} {
		o := clustertest.Options{Set: []string{"cluster.spill_limit=1MB", "queue_when_full=" + whenFull}}
		scenario.ThreeNodes(t, whenFull, o, func(t *testing.T, x *clustertest.Nodes) {
			offlineMember(x, 2, "away")
			offlineMember(x, 3, "reachable")
			pub := scenario.Publisher(x, 1)
			x.Node(2).Kill()
			for range count {
				scenario.PublishEach(t, pub, string(make([]byte, 50_000)))
				scenario.Sleep(20 * time.Millisecond)
			}
			if n := x.Node(1).Metrics.Dropped(int(mqtt.DropLinkFull)).Count(); n > 0 {
				t.Errorf("%d of %d messages were dropped", n, count)
			}
		})
	}
}

// TestShare_OfflineQueueStaysForASlowMember: the queue of an offline member is not copied to the group's backlog while the connected
// member is half full.
func TestShare_OfflineQueueStaysForASlowMember(t *testing.T) {
	const count = 6 * session.LoadPage
	synctest.Test(t, func(t *testing.T) {
		x := clustertest.Start(t, 1, "max_online_messages=100")
		offlineMember(x, 1, "offline")
		scenario.PublishEach(t, scenario.Publisher(x, 1), scenario.Numbers(count)...)
		connect := scenario.Persistent("slow")
		connect.ReceiveMaximum = 10
		slow, _ := x.Node(1).Connect(connect)
		slow.Subscribe(mqtt.AtLeastOnce, "$share/g/a")
		for range 1000 {
			if n := x.Node(1).Registry.Postponed(); n > 2*session.LoadPage {
				t.Fatalf("the backlog has %d of %d messages", n, count)
			}
			scenario.Sleep(10 * time.Millisecond)
		}
		got := 0
		for i := 0; i < 100 && got < count; i++ {
			got += len(scenario.ReceiveAll(t, slow))
			scenario.Sleep(time.Second)
		}
		if got != count {
			t.Errorf("got %d of %d", got, count)
		}
	})
}

// TestShare_BacklogOfAnAbsentNodeIsPaced: the messages wait for room in the same way for a member whose node is down.
func TestShare_BacklogOfAnAbsentNodeIsPaced(t *testing.T) {
	const count = 8 * session.LoadPage
	o := clustertest.Options{Set: []string{fmt.Sprint("max_online_messages=", 3*session.LoadPage)}}
	publish := func(t *testing.T, x *clustertest.Nodes) {
		scenario.PublishEach(t, scenario.Publisher(x, 1), scenario.Numbers(count)...)
	}
	for _, restart := range []bool{false, true} {
		expect := func(t *testing.T, holder *clustertest.Node, other *brokertest.Client) {
			scenario.Sleep(30 * time.Second)
			if restart {
				holder.Kill()
				holder.Start()
				scenario.Sleep(30 * time.Second)
			}
			expectInAnyOrder(t, other, count)
		}
		scenario.ThreeNodes(t, fmt.Sprint("fenced, restart=", restart), o, func(t *testing.T, x *clustertest.Nodes) {
			offlineMember(x, 3, "c")
			publish(t, x)
			scenario.Converge(x)
			x.Node(3).Kill()
			scenario.Sleep(15 * time.Second)
			other := slowMember(x, 2, "other")
			again := scenario.Persistent("c")
			again.CleanStart = true
			x.Node(1).Connect(again)
			x.Node(3).Start()
			expect(t, x.Node(3), other)
		})
		scenario.ThreeNodes(t, fmt.Sprint("removed, restart=", restart), o, func(t *testing.T, x *clustertest.Nodes) {
			offlineMember(x, 3, "c")
			x.Node(3).Kill()
			scenario.Sleep(15 * time.Second)
			publish(t, x)
			other := slowMember(x, 2, "other")
			must(t, x.Node(1).TakeOut(x.Node(3)))
			expect(t, x.Node(1), other)
		})
	}
}

// TestShare_BacklogWaitsForAWholePage: the limit of the next member's queue is no multiple of a page.
func TestShare_BacklogWaitsForAWholePage(t *testing.T) {
	const count = 8 * session.LoadPage
	o := clustertest.Options{Set: []string{"max_online_messages=1000"}}
	scenario.ThreeNodes(t, "removed", o, func(t *testing.T, x *clustertest.Nodes) {
		offlineMember(x, 3, "c")
		x.Node(3).Kill()
		scenario.Sleep(15 * time.Second)
		scenario.PublishEach(t, scenario.Publisher(x, 1), scenario.Numbers(count)...)
		slow := scenario.Persistent("other")
		slow.ReceiveMaximum = 1
		other, _ := x.Node(2).Connect(slow)
		other.Subscribe(mqtt.AtLeastOnce, "$share/g/a")
		must(t, x.Node(1).TakeOut(x.Node(3)))
		scenario.Sleep(30 * time.Second)
		expectInAnyOrder(t, other, count)
	})
}

// TestShare_FencedBeforeTheMembersAreKnown: a node returns, and learns of the clean start before any node can tell it of the other member.
func TestShare_FencedBeforeTheMembersAreKnown(t *testing.T) {
	scenario.ThreeNodes(t, "restart", clustertest.Options{}, func(t *testing.T, x *clustertest.Nodes) {
		offlineMember(x, 3, "c")
		scenario.PublishEach(t, scenario.Publisher(x, 1), scenario.Numbers(3)...)
		scenario.Converge(x)
		x.Node(3).Kill()
		scenario.Sleep(15 * time.Second)
		again := scenario.Persistent("c")
		again.CleanStart = true
		x.Node(1).Connect(again)
		other, _ := x.Node(2).Connect(packet.Connect{ClientID: "other", CleanStart: true})
		scenario.CutLink(x, 1, 2)
		scenario.CutLink(x, 2, 3)
		other.Subscribe(mqtt.AtLeastOnce, "$share/g/a")
		x.Node(3).Start()
		scenario.Sleep(10 * time.Second)
		x.Heal()
		scenario.Sleep(10 * time.Second)
		expectInAnyOrder(t, other, 3)
	})
}

// TestShare_NextMemberIsFull: the messages of a member that leaves wait until the only other member has room, whichever limit it has reached.
func TestShare_NextMemberIsFull(t *testing.T) {
	const count = 40
	limits := map[string][]string{"messages": {"max_online_messages=50", "max_offline_messages=50"}, "bytes": {"max_queue_bytes=50KB"}}
	for limit, set := range limits {
		for _, event := range []string{"end", "unsubscribe", "disconnect", "end, other offline", "end, other offline, restart", "end, other migrates"} {
			for node := 1; node <= 2; node++ {
				scenario.ThreeNodes(t, fmt.Sprint(limit, ", ", event, ", node ", node), clustertest.Options{Set: set}, func(t *testing.T, x *clustertest.Nodes) {
					member := func(node int, id, topic string) *brokertest.Client {
						p := scenario.Persistent(id)
						p.ReceiveMaximum = 1
						c, _ := x.Node(node).Connect(p)
						c.Subscribe(mqtt.AtLeastOnce, "$share/g/a", "filler/"+id)
						pub := scenario.Publisher(x, node)
						for i := range count {
							pub.Publish(packet.Publish{Topic: topic, QoS: mqtt.AtLeastOnce, Payload: fmt.Appendf(nil, "%s %900d", id, i)})
						}
						return c
					}
					leaving, other := member(1, "c", "a"), member(node, "other", "filler/other")
					offline := strings.Contains(event, "offline")
					if offline {
						other.Close()
					}
					scenario.Sleep(3 * time.Second)
					want := 2*count - 1 // one is in flight
					switch event {
					case "unsubscribe":
						leaving.Send(&packet.Unsubscribe{PacketID: 9, Filters: []string{"$share/g/a"}})
					case "disconnect":
						leaving.Close()
					default:
						endSession(x.Node(1), "c")
						want++
					}
					scenario.Sleep(10 * time.Second)
					if strings.Contains(event, "restart") {
						x.Node(node).Kill()
						x.Node(node).Start()
						scenario.Sleep(30 * time.Second)
					}
					if offline {
						other = scenario.Reconnect(t, x.Node(node), scenario.Persistent("other"))
					}
					if strings.Contains(event, "migrates") {
						scenario.CutLink(x, node, 3-node) // so the previous node keeps forwarding
						slow := scenario.Persistent("other")
						slow.ReceiveMaximum = 1
						other = scenario.Reconnect(t, x.Node(3), slow)
						scenario.Sleep(3 * time.Second)
						x.Heal()
						scenario.Sleep(10 * time.Second)
					}
					got := scenario.ReceiveAll(t, other)
					scenario.Sleep(5 * time.Second)
					got = append(got, scenario.ReceiveAll(t, other)...)
					if distinct := len(scenario.Distinct(got)); len(got) != want || distinct != want {
						t.Errorf("got %d messages, %d different ones, want %d", len(got), distinct, want)
					}
				})
			}
		}
	}
}

// TestShare_MemberEndsWithMoreThanTheHandoffQueueTakes: its messages in memory exceed cluster.spill_limit.
func TestShare_MemberEndsWithMoreThanTheHandoffQueueTakes(t *testing.T) {
	const count = 100
	scenario.ThreeNodes(t, "1MB", clustertest.Options{Set: []string{"cluster.spill_limit=1MB"}}, func(t *testing.T, x *clustertest.Nodes) {
		ending, pub := slowMember(x, 1, "ending"), scenario.Publisher(x, 1)
		for range count {
			pub.Publish(packet.Publish{Topic: "a", QoS: mqtt.AtLeastOnce, Payload: make([]byte, 20_000)})
		}
		other := slowMember(x, 2, "other")
		scenario.Sleep(2 * time.Second)
		ending.Close()
		scenario.Sleep(5 * time.Second)
		if got := scenario.ReceiveAll(t, other); len(got) != count {
			t.Errorf("got %d of %d", len(got), count)
		}
	})
}

// TestShare_BacklogDoesNotCirculate: while the members on all nodes are full, the messages of their group stay on one node.
func TestShare_BacklogDoesNotCirculate(t *testing.T) {
	scenario.ThreeNodes(t, "offline", clustertest.Options{Set: []string{"max_offline_messages=5"}}, func(t *testing.T, x *clustertest.Nodes) {
		ending := slowMember(x, 1, "ending")
		scenario.PublishEach(t, scenario.Publisher(x, 1), scenario.Numbers(30)...)
		offlineMember(x, 2, "b")
		offlineMember(x, 3, "c")
		ending.Close()
		totals := func() (forwarded, postponed int64) {
			scenario.Sleep(10 * time.Second)
			for n := 1; n <= 3; n++ {
				forwarded += x.Node(n).Registry.Metrics.RouterMatchesRemote.Count()
				postponed += x.Node(n).Registry.Postponed()
			}
			return forwarded, postponed
		}
		before, _ := totals()
		if after, postponed := totals(); after != before || postponed != 20 {
			t.Errorf("%d more were forwarded, and %d wait; want 0 and 20", after-before, postponed)
		}
		if got := scenario.ReceiveAll(t, slowMember(x, 1, "new")); len(got) != 30 {
			t.Errorf("got %d of 30", len(got))
		}
	})
}

// TestShare_BacklogLeavesRoomForPublishers: it does not fill the queue of the next member, nor go to an offline member with QoS 0.
func TestShare_BacklogLeavesRoomForPublishers(t *testing.T) {
	scenario.ThreeNodes(t, "one node", clustertest.Options{Set: []string{"max_online_messages=50"}}, func(t *testing.T, x *clustertest.Nodes) {
		ending, pub := slowMember(x, 1, "ending"), scenario.Publisher(x, 1)
		scenario.PublishEach(t, pub, scenario.Numbers(70)[:50]...)
		c, _ := x.Node(1).Connect(scenario.Persistent("qos0"))
		c.Subscribe(mqtt.AtMostOnce, "$share/g/a")
		c.Close()
		other := slowMember(x, 1, "other")
		scenario.Sleep(time.Second)
		ending.Close()
		scenario.Sleep(5 * time.Second)
		scenario.PublishEach(t, pub, scenario.Numbers(70)[50:]...)
		expectInAnyOrder(t, other, 70)
	})
}

// TestShare_ForbiddenMemberMigrates: its previous node still forwards messages to it, and no longer knows its permissions.
func TestShare_ForbiddenMemberMigrates(t *testing.T) {
	acl := filepath.Join(t.TempDir(), "acl")
	must(t, os.WriteFile(acl, []byte("topic write a\npattern read %c\n"), 0o600))
	o := clustertest.Options{Set: []string{"acl.format=mosquitto", "acl.acl_file=" + acl}}
	scenario.ThreeNodes(t, "cut", o, func(t *testing.T, x *clustertest.Nodes) {
		offlineMember(x, 1, "a")
		pub, narrow := scenario.Publisher(x, 1), scenario.Persistent(scenario.CoordinatedBy(x.Node(1)))
		c, _ := x.Node(1).Connect(narrow)
		c.Subscribe(mqtt.AtLeastOnce, "$share/g/a")
		scenario.Converge(x)
		scenario.CutLink(x, 1, 3)
		c = scenario.Reconnect(t, x.Node(2), narrow)
		for i, text := range scenario.Numbers(20) { // together, so that they do not all meet the same turn of the round robin
			pub.Send(&packet.Publish{Topic: "a", QoS: mqtt.AtLeastOnce, PacketID: uint16(i + 1), Payload: []byte(text)})
		}
		scenario.Sleep(3 * time.Second)
		x.Heal()
		scenario.Sleep(10 * time.Second)
		scenario.Expect(t, c)
		expectInAnyOrder(t, scenario.Reconnect(t, x.Node(1), scenario.Persistent("a")), 20)
	})
}

// TestShare_MemberConnectsDuringTheCommit: it was offline when it was chosen, and cannot be sent the message before that is submitted.
func TestShare_MemberConnectsDuringTheCommit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		connected := make(chan struct{})
		x := clustertest.Open(t, 1, clustertest.Options{Disk: func(b *store.Batch) {
			if hasOp(b, store.Append, "other") {
				<-connected
			}
		}})
		offlineMember(x, 1, "other")
		slowMember(x, 1, "ending")
		scenario.PublishEach(t, scenario.Publisher(x, 1), scenario.Numbers(3)...)
		go endSession(x.Node(1), "ending")
		synctest.Wait()
		other := scenario.Reconnect(t, x.Node(1), scenario.Persistent("other"))
		synctest.Wait()
		close(connected)
		expectInAnyOrder(t, other, 3)
	})
}
