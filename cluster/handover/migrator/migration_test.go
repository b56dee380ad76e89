package migrator_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lunemq/lunemq/broker/brokertest"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/cluster/clustertest"
	"github.com/lunemq/lunemq/cluster/clustertest/scenario"
)

// TestMigration_LargeQueue: a queue of many pages migrates whole and in order.
func TestMigration_LargeQueue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := clustertest.Start(t, 3)
		c, pub := scenario.ConnectPair(x, 1, 3)
		c.Close()
		var want []string
		for i := range 300 {
			want = append(want, fmt.Sprintf("%-20000d", i))
		}
		scenario.PublishEach(t, pub, want...)
		if got := scenario.ReceiveAll(t, scenario.ExpectResumed(t, x.Node(2))); !slices.Equal(got, want) {
			t.Errorf("got %d messages, want %d in order", len(got), len(want))
		}
		scenario.ExpectAtRest(t, x, 3)
	})
}

// TestMigration_Killed: either node is killed at any commit of a migration, and restarts. The client finds its session at
// any node, and receives each message once.
func TestMigration_Killed(t *testing.T) {
	for victim := 1; victim <= 2; victim++ {
		scenario.KillAtEachCommit(t, victim, func(t *testing.T, m scenario.KilledMigration) {
			m.Client.Close()
			scenario.PublishEach(t, m.Publisher, "3")
			m.Node(victim).Start()
			m.Together()
			c := scenario.ExpectResumed(t, m.Node(1+rand.IntN(3)))
			scenario.PublishEach(t, m.Publisher, "4")
			scenario.Expect(t, c, scenario.Numbers(5)...)
			scenario.ExpectAtRest(t, m.Nodes, 3)
		})
	}
}

// TestMigration_NewOwnerStops: the new owner stops before it has copied the queue. The session stays with the old owner.
func TestMigration_NewOwnerStops(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var at scenario.Trap
		x := clustertest.Open(t, 3, clustertest.Options{Disk: at.Disk})
		id := scenario.CoordinatedBy(x.Node(1))
		c, _ := x.Node(1).Connect(scenario.Persistent(id))
		c.Subscribe(mqtt.ExactlyOnce, "a")
		pub, _ := x.Node(1).Connect(packet.Connect{ClientID: "pub", CleanStart: true})
		scenario.PublishEach(t, pub, "queued") // an empty queue needs no copy
		other, _ := x.Node(2).Connect(scenario.Persistent("other"))
		other.Subscribe(mqtt.ExactlyOnce, "a")
		scenario.Converge(x)
		at.OnCopy(id, func() { x.Cut(2, 1) })
		scenario.SendConnect(t, x.Node(2), scenario.Persistent(id))
		synctest.Wait()
		scenario.PublishEach(t, pub, "x")
		other.Take()
		synctest.Wait()
		x.Sever(1, 2)
		x.Node(2).Stop()
		x.Heal()
		x.Node(2).Start()
		scenario.ExpectAtRest(t, x, 3)
		if key := (mqtt.SessionKey{ClientID: id}); x.Node(1).Registry.Get(key) == nil || x.Node(2).Registry.Get(key) != nil {
			t.Error("the session has left its node")
		}
		c, _ = x.Node(1).Connect(scenario.Persistent(id))
		scenario.Expect(t, c, "queued", "x")
		other, _ = x.Node(2).Connect(scenario.Persistent("other"))
		scenario.Expect(t, other)
	})
}

// TestMigration_ClientReturns: the link ends during a migration, and the client connects to the old owner again. Its earlier
// CONNECT does not take the session when the link is back.
func TestMigration_ClientReturns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var at scenario.Trap
		x := clustertest.Open(t, 3, clustertest.Options{Disk: at.Disk, Failover: 5 * time.Second})
		id := scenario.CoordinatedBy(x.Node(1))
		c, _ := x.Node(1).Connect(scenario.Persistent(id))
		c.Subscribe(mqtt.ExactlyOnce, "a")
		pub, _ := x.Node(3).Connect(packet.Connect{ClientID: "pub", CleanStart: true})
		scenario.Converge(x)
		at.OnCopy(id, func() { x.Cut(2, 1) })
		earlier := scenario.SendConnect(t, x.Node(2), scenario.Persistent(id))
		scenario.Sleep(100 * time.Millisecond)
		scenario.CutLink(x, 1, 2)
		scenario.Sleep(2 * time.Second)
		c, _ = x.Node(1).Connect(scenario.Persistent(id))
		x.Heal()
		if p, _ := earlier.Receive(); p != nil && !p.(*packet.Connack).Code.IsError() {
			t.Fatal("the earlier connection has got the session")
		}
		scenario.PublishEach(t, pub, "x")
		scenario.Expect(t, c, "x")
		scenario.ExpectAtRest(t, x, 3)
	})
}

// TestMigration_MemberDown: a member is down during two migrations, with messages for the first owner in its handoff queue.
// It has delivered one of them. The others follow the session when the member is back.
func TestMigration_MemberDown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := clustertest.Start(t, 4)
		c, pub := scenario.ConnectPair(x, 1, 4)
		x.Cut(1, 4) // the acknowledgement is lost
		scenario.PublishEach(t, pub, "delivered")
		c.Take()
		x.Cut(4, 1)
		scenario.PublishEach(t, pub, "0", "1")
		pub.Publish(packet.Publish{Topic: "a", QoS: mqtt.AtLeastOnce, Payload: []byte("2")})
		x.Node(4).Kill()
		x.Heal()
		scenario.ExpectResumed(t, x.Node(2))
		c = scenario.ExpectResumed(t, x.Node(3))
		scenario.Quiesce()
		x.Node(4).Start()
		scenario.Expect(t, c, scenario.Numbers(3)...)
		scenario.ExpectAtRest(t, x, 4)
	})
}

// TestMigration_MemberReturns: a member restarts after the queue was copied, and sends its handoff queue to the old owner.
// The messages follow the session.
func TestMigration_MemberReturns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var at scenario.Trap
		x := clustertest.Open(t, 3, clustertest.Options{Disk: at.Disk})
		_, pub := scenario.ConnectPair(x, 1, 3)
		x.Cut(3, 1)
		scenario.PublishEach(t, pub, "0", "1")
		x.Node(3).Stop()
		x.Heal()
		scenario.Quiesce()
		at.OnPrepare("c", func() {
			x.Node(3).Start()
			scenario.Sleep(time.Second)
		})
		scenario.Expect(t, scenario.ExpectResumed(t, x.Node(2)), "0", "1")
		scenario.ExpectAtRest(t, x, 3)
	})
}

// TestMigration_MemberCutOff: a member has no link to the new owner, from before the migration or from its middle. The
// member's messages come by way of the old owner, also for a share group.
func TestMigration_MemberCutOff(t *testing.T) {
	for _, filter := range []string{"a", "$share/g/a"} {
		for _, early := range []bool{true, false} {
			synctest.Test(t, func(t *testing.T) {
				var at scenario.Trap
				x := clustertest.Open(t, 3, clustertest.Options{Disk: at.Disk})
				c, _ := x.Node(1).Connect(scenario.Persistent("c"))
				c.Subscribe(mqtt.ExactlyOnce, filter)
				pub, _ := x.Node(3).Connect(packet.Connect{ClientID: "pub", CleanStart: true})
				scenario.Converge(x)
				if at.OnPrepare("c", func() { scenario.CutLink(x, 2, 3) }); early {
					scenario.CutLink(x, 2, 3)
					scenario.Quiesce()
				}
				c = scenario.ExpectResumed(t, x.Node(2))
				scenario.PublishEach(t, pub, "0", "1")
				if early {
					scenario.Expect(t, c, "0", "1")
				}
				if x.Heal(); early {
					scenario.Expect(t, c)
				} else {
					scenario.Expect(t, c, "0", "1")
				}
				scenario.ExpectAtRest(t, x, 3)
			})
		}
	}
}

// TestMigration_SubscriptionIdentifiers: a message that comes by way of the old owner is delivered once per subscription
// identifier, with the QoS of that subscription.
func TestMigration_SubscriptionIdentifiers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := clustertest.Start(t, 3)
		c, pub := scenario.ConnectPair(x, 1, 3)
		for i, filter := range []string{"+", "#"} {
			c.Send(&packet.Subscribe{PacketID: 9, SubscriptionID: uint32(i + 1), Topics: []packet.TopicFilter{{Filter: filter, QoS: mqtt.AtLeastOnce}}})
			brokertest.Next[*packet.Suback](c)
		}
		scenario.Converge(x)
		scenario.CutLink(x, 2, 3)
		scenario.Quiesce()
		c = scenario.ExpectResumed(t, x.Node(2))
		scenario.PublishEach(t, pub, "x")
		var got []string
		for range 3 {
			p := brokertest.Next[*packet.Publish](c)
			got = append(got, fmt.Sprint(p.SubscriptionIDs, int(p.QoS)))
		}
		if slices.Sort(got); !slices.Equal(got, []string{"[1] 1", "[2] 1", "[] 2"}) {
			t.Errorf("identifiers and QoS: %q", got)
		}
		x.Heal()
		scenario.Expect(t, c)
	})
}

// TestMigration_HandoffQueueOfOthers: a handoff queue has a message for another client of the new owner. The session has received
// it at the old owner, and does not receive it again, even if the sender restarts or the session migrates back.
func TestMigration_HandoffQueueOfOthers(t *testing.T) {
	for _, way := range [][]int{{2}, {2, 1}} {
		synctest.Test(t, func(t *testing.T) {
			x := clustertest.Start(t, 3)
			other, _ := x.Node(2).Connect(scenario.Persistent("other"))
			other.Subscribe(mqtt.ExactlyOnce, "a")
			c, pub := scenario.ConnectPair(x, 1, 3)
			x.Cut(3, 2)
			scenario.PublishEach(t, pub, "x")
			c.Take()
			synctest.Wait()
			for _, n := range way {
				c = scenario.ExpectResumed(t, x.Node(n))
				scenario.Quiesce()
			}
			x.Node(3).Kill()
			x.Heal()
			x.Node(3).Start()
			scenario.Expect(t, other, "x")
			scenario.Expect(t, c)
			scenario.ExpectAtRest(t, x, 3)
		})
	}
}

// TestMigration_SameOwnerTwice: a session leaves a node twice while a member cannot reach that node. The member is killed,
// and its messages from before each migration still arrive.
func TestMigration_SameOwnerTwice(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := clustertest.Start(t, 3)
		_, pub := scenario.ConnectPair(x, 1, 3)
		scenario.CutLink(x, 1, 3)
		scenario.Publish(t, pub, mqtt.AtLeastOnce)
		x.Node(2).Connect(scenario.Persistent("c"))
		x.Node(1).Connect(scenario.Persistent("c"))
		synctest.Wait()
		scenario.Publish(t, pub, mqtt.AtLeastOnce)
		c, _ := x.Node(2).Connect(scenario.Persistent("c"))
		scenario.Sleep(10 * time.Millisecond)
		x.Node(3).Kill()
		x.Heal()
		x.Node(3).Start()
		c.Take()
		c.Take()
		scenario.Sleep(5 * time.Second)
		c.Quiet()
		scenario.ExpectAtRest(t, x, 3)
	})
}

// TestMigration_MemberOutOfDate: a member restarts during a migration, without the latest ownership records. Its messages go
// to both owners, and arrive once.
func TestMigration_MemberOutOfDate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := clustertest.Start(t, 4)
		id := scenario.CoordinatedBy(x.Node(2), x.Node(3))
		c, _ := x.Node(3).Connect(scenario.Persistent(id))
		c.Subscribe(mqtt.ExactlyOnce, "a")
		scenario.Converge(x)
		x.Node(1).Stop()
		for range 2 {
			c.Close()
			c, _ = x.Node(3).Connect(scenario.Persistent(id))
		}
		for _, n := range []int{3, 4} {
			x.Cut(1, n)
			x.Cut(n, 1)
		}
		x.Cut(4, 2) // node 4 does not switch
		c = scenario.SendConnect(t, x.Node(2), scenario.Persistent(id))
		synctest.Wait()
		x.Slow(50 * time.Millisecond) // node 2's own records arrive before those of other nodes
		x.Node(1).Start()
		const n = 100
		for i := range n {
			x.Node(1).Inject(&mqtt.Message{Topic: "a", QoS: mqtt.ExactlyOnce, Payload: fmt.Append(nil, i)})
			scenario.Sleep(5 * time.Millisecond)
		}
		x.Heal()
		brokertest.Next[*packet.Connack](c)
		scenario.Expect(t, c, scenario.Numbers(n)...)
		scenario.ExpectAtRest(t, x, 4)
	})
}

// TestMigration_Swap: sessions that swap nodes under load do not wait for each other.
func TestMigration_Swap(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := clustertest.Open(t, 3, clustertest.Options{Latency: time.Millisecond, Set: []string{"max_offline_messages=-1"}})
		x.Together()
		var clients [4]*brokertest.Client
		for i := range clients {
			clients[i], _ = x.Node(1 + i%2).Connect(scenario.Persistent(fmt.Sprint("c", i)))
			clients[i].Subscribe(mqtt.ExactlyOnce, "a")
			clients[i].Close()
		}
		scenario.Converge(x)
		var over atomic.Bool
		for n := 1; n <= 3; n++ {
			pub, _ := x.Node(n).Connect(packet.Connect{ClientID: fmt.Sprint("pub", n), CleanStart: true})
			go func() {
				for i := uint16(1); !over.Load(); i++ {
					pub.Send(&packet.Publish{Topic: "a", QoS: mqtt.AtLeastOnce, PacketID: i, Payload: []byte("x")})
					scenario.Sleep(100 * time.Microsecond)
				}
			}()
		}
		scenario.Sleep(50 * time.Millisecond)
		began, acks := time.Now(), make(chan time.Duration, len(clients))
		for i := range clients {
			go func() {
				c := scenario.SendConnect(t, x.Node(2-i%2), scenario.Persistent(fmt.Sprint("c", i)))
				if ack := brokertest.Next[*packet.Connack](c); !ack.SessionPresent {
					t.Errorf("client %d: the session was not found", i)
				}
				acks <- time.Since(began)
			}()
		}
		for range clients {
			if d := <-acks; d > 500*time.Millisecond {
				t.Errorf("a session came after %v", d)
			}
		}
		over.Store(true)
		scenario.Sleep(time.Second)
	})
}

// TestMigration_AfterRestart: a killed node has forgotten the last messages of its clean sessions. A migration to it does
// not wait for them.
func TestMigration_AfterRestart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := clustertest.Start(t, 3)
		c, pub := scenario.ConnectPair(x, 2, 1)
		c.Close()
		lives, _ := x.Node(3).Connect(packet.Connect{ClientID: "lives", CleanStart: true})
		lives.Subscribe(mqtt.AtLeastOnce, "b")
		scenario.Converge(x)
		pub.Publish(packet.Publish{Topic: "b", QoS: mqtt.AtLeastOnce, Payload: []byte("x")})
		lives.Take()
		scenario.Converge(x)
		x.Node(3).Kill()
		x.Node(3).Start()
		scenario.Converge(x)
		began := time.Now()
		scenario.ExpectResumed(t, x.Node(3))
		if took := time.Since(began); took > 500*time.Millisecond {
			t.Errorf("the client had to wait for %v", took)
		}
	})
}

// TestMigration_SharedKilled: the new owner is killed during a migration of a share group's only member. The member receives
// each message of the group once.
func TestMigration_SharedKilled(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := clustertest.Start(t, 4)
		id := scenario.CoordinatedBy(x.Node(1))
		c, _ := x.Node(1).Connect(scenario.Persistent(id))
		c.Subscribe(mqtt.ExactlyOnce, "$share/g/a")
		c.Close()
		near, _ := x.Node(2).Connect(scenario.Persistent("near"))
		far, _ := x.Node(3).Connect(scenario.Persistent("far"))
		scenario.Converge(x)
		x.Cut(4, 2) // node 4 does not switch
		scenario.SendConnect(t, x.Node(2), scenario.Persistent(id))
		synctest.Wait()
		scenario.PublishEach(t, near, "0", "1")
		scenario.PublishEach(t, far, "2", "3")
		x.Node(2).Kill()
		x.Heal()
		x.Node(2).Start()
		x.Together()
		c, _ = x.Node(1).Connect(scenario.Persistent(id))
		scenario.Expect(t, c, scenario.Numbers(4)...)
		scenario.ExpectAtRest(t, x, 4)
	})
}

// TestMigration_RetainedPosition: a session that migrates before it has all its retained messages gets the others at the
// new node, each once.
func TestMigration_RetainedPosition(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := clustertest.Start(t, 3, "receive_max_client=10")
		pub, _ := x.Node(3).Connect(packet.Connect{ClientID: "pub", CleanStart: true})
		want := scenario.Numbers(300)
		for _, p := range want {
			pub.Publish(packet.Publish{Topic: "r/" + p, QoS: mqtt.AtLeastOnce, Retain: true, Payload: []byte(p)})
		}
		scenario.Converge(x)
		c, _ := x.Node(1).Connect(scenario.Persistent("c"))
		c.Subscribe(mqtt.AtLeastOnce, "r/#")
		synctest.Wait()
		scenario.Expect(t, scenario.ExpectResumed(t, x.Node(2)), want...)
		scenario.Expect(t, scenario.ExpectResumed(t, x.Node(3)))
	})
}
