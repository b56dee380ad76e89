package cluster_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lunemq/lunemq/broker/brokertest"
	"github.com/lunemq/lunemq/broker/conn"
	"github.com/lunemq/lunemq/broker/hook"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/cluster"
	"github.com/lunemq/lunemq/cluster/clustertest"
	"github.com/lunemq/lunemq/cluster/clustertest/scenario"
	"github.com/lunemq/lunemq/cluster/gossip/lease"
	"github.com/lunemq/lunemq/cluster/membership"
)

// silence silently drops everything between some nodes and the others.
func silence(x *clustertest.Nodes, size int, side ...int) {
	inside := map[int]bool{}
	for _, n := range side {
		inside[n] = true
	}
	for _, a := range side {
		for b := 1; b <= size; b++ {
			if !inside[b] {
				x.Cut(a, b)
				x.Cut(b, a)
			}
		}
	}
}

func publisherAt(n *clustertest.Node) *brokertest.Client {
	c, _ := n.Connect(packet.Connect{ClientID: "pub", CleanStart: true})
	return c
}

// subscribeWithin subscribes, and expects the SUBACK within a simulated time.
func subscribeWithin(t *testing.T, c *brokertest.Client, filter string, limit time.Duration) {
	t.Helper()
	began := time.Now()
	if codes := c.Subscribe(mqtt.ExactlyOnce, filter); codes[0].IsError() || time.Since(began) > limit {
		t.Fatalf("got %v after %v, want success within %v", codes, time.Since(began), limit)
	}
}

// TestLease_CutOff: nodes without a quorum acknowledge nothing once a subscription that they lack is acknowledged.
func TestLease_CutOff(t *testing.T) {
	for _, row := range []struct {
		size int
		side []int
	}{{3, []int{3}}, {4, []int{3}}, {5, []int{3, 4}}} {
		for _, qos := range []mqtt.QoS{mqtt.AtLeastOnce, mqtt.ExactlyOnce} {
			t.Run(fmt.Sprint(row.size, " nodes, QoS ", qos), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					x := scenario.StartReplicated(t, row.size, clustertest.Options{})
					pub := publisherAt(x.Node(3))
					c, _ := x.Node(1).Connect(scenario.Persistent("c"))
					silence(x, row.size, row.side...)
					subscribeWithin(t, c, "a", scenario.FailoverAfter)
					pub.Send(&packet.Publish{Topic: "a", QoS: qos, PacketID: 1})
					if d := brokertest.Await[*packet.Disconnect](pub); d.Code != mqtt.ServerBusy {
						t.Errorf("got %+v", d)
					}
					if why := strings.Join(x.Node(3).Ready(), "; "); !strings.Contains(why, lease.ErrNoQuorum.Error()) {
						t.Errorf("not ready because of %q", why)
					}
					subscribeWithin(t, c, "b", time.Second) // the leases have expired
					x.Heal()
					scenario.Sleep(scenario.FailoverAfter)
					scenario.Converge(x)
					scenario.Publish(t, publisherAt(x.Node(3)), qos)
					scenario.Expect(t, c, "x")
					scenario.ExpectAtRest(t, x, row.size)
				})
			})
		}
	}
}

// TestLease_Silent: whichever links are silent, a message that is published after the SUBACK reaches the session. Its
// publisher stays connected.
func TestLease_Silent(t *testing.T) {
	for name, row := range map[string]struct {
		cuts  [][2]int
		brief bool // the cuts end before the acknowledgement
	}{
		"frozen":          {[][2]int{{1, 3}, {3, 1}, {2, 3}, {3, 2}}, true},
		"receives none":   {[][2]int{{1, 3}, {2, 3}}, true},
		"sends none":      {[][2]int{{3, 1}, {3, 2}}, true},
		"one link":        {[][2]int{{1, 3}, {3, 1}}, false},
		"one way to it":   {[][2]int{{1, 3}}, false},
		"one way from it": {[][2]int{{3, 1}}, false},
	} {
		for _, filter := range []string{"a", "$share/g/a"} {
			t.Run(name+" "+filter, func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					x := scenario.StartReplicated(t, 3, clustertest.Options{})
					pub := publisherAt(x.Node(3))
					c, _ := x.Node(1).Connect(scenario.Persistent("c"))
					for _, cut := range row.cuts {
						x.Cut(cut[0], cut[1])
					}
					subscribeWithin(t, c, filter, scenario.FailoverAfter)
					if row.brief {
						time.AfterFunc(100*time.Millisecond, x.Heal)
					}
					scenario.Publish(t, pub, mqtt.AtLeastOnce)
					scenario.Sleep(3 * scenario.FailoverAfter)
					scenario.PublishEach(t, pub, "y")
					x.Heal()
					scenario.Sleep(scenario.FailoverAfter)
					scenario.Expect(t, c, "x", "y")
				})
			})
		}
	}
}

// TestLease_Restart: a node that starts has no lease, and honours the grants of its previous incarnation.
func TestLease_Restart(t *testing.T) {
	for _, restarted := range [][]int{{3}, {1, 2}} {
		t.Run(fmt.Sprint(restarted), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				x := scenario.StartReplicated(t, 3, clustertest.Options{})
				silence(x, 3, 3)
				for _, n := range restarted {
					x.Node(n).Kill()
					x.Node(n).Start()
				}
				c, _ := x.Node(1).Connect(scenario.Persistent(scenario.CoordinatedBy(x.Node(1))))
				c.Subscribe(mqtt.AtLeastOnce, "a")
				if x.Node(3).Cluster.Lease().Held() {
					t.Error("node 3 holds a lease without the subscription")
				}
			})
		})
	}
}

// TestLease_SubscriberCutOff: without a quorum only sessions that end with their connection get a SUBACK.
func TestLease_SubscriberCutOff(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := scenario.StartReplicated(t, 3, clustertest.Options{})
		c, _ := x.Node(1).Connect(scenario.Persistent("c"))
		clean := publisherAt(x.Node(1))
		silence(x, 3, 1)
		subscribeWithin(t, clean, "a", time.Second)
		c.Send(&packet.Subscribe{PacketID: 1, Topics: []packet.TopicFilter{{Filter: "a", QoS: mqtt.AtLeastOnce}}})
		brokertest.Await[*packet.Disconnect](c)
		clean.Publish(packet.Publish{Topic: "a", Payload: []byte("QoS 0")})
		scenario.Expect(t, clean, "QoS 0")
	})
}

// TestLease_ReplacedIncarnation: a node that its replicas no longer follow does not count towards a quorum.
func TestLease_ReplacedIncarnation(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var deposed atomic.Bool
		x := scenario.StartReplicated(t, 5, clustertest.Options{Replicas: func(name string, c *cluster.Replication) {
			c.Tenure = func(membership.Node) time.Duration {
				if deposed.Load() && strings.HasPrefix(name, "node5") {
					return 0
				}
				return scenario.FailoverAfter
			}
		}})
		silence(x, 5, 3, 4, 5)
		deposed.Store(true)
		scenario.Sleep(scenario.FailoverAfter)
		for n := 3; n <= 5; n++ {
			if x.Node(n).Cluster.Lease().Held() {
				t.Errorf("node %d holds a lease", n)
			}
		}
	})
}

// TestLease_EndsBeforeFailover: a node has no lease once a successor may run, although its grants have time left.
func TestLease_EndsBeforeFailover(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		end := time.Now().Add(time.Minute)
		x := scenario.StartReplicated(t, 5, clustertest.Options{Replicas: func(name string, c *cluster.Replication) {
			if strings.HasPrefix(name, "node1") {
				c.Tenure = func(membership.Node) time.Duration { return time.Until(end) }
			}
		}})
		check := func(want bool) {
			t.Helper()
			if a, b := x.Node(1).Cluster.Lease().Held(), x.Node(2).Cluster.Lease().Held(); a != want || b != want {
				t.Errorf("node 1 holds a lease: %v, node 2: %v; want %v", a, b, want)
			}
		}
		scenario.Sleep(time.Until(end) - time.Millisecond)
		check(true)
		x.Node(2).LoseQuorum()
		scenario.Sleep(time.Millisecond)
		check(false)
	})
}

// TestLease_UnknownMember: a node that has not heard of a new member cannot know its subscriptions.
func TestLease_UnknownMember(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := scenario.StartReplicated(t, 4, clustertest.Options{})
		if err := x.Node(4).Leave(); err != nil {
			t.Fatal(err)
		}
		scenario.Converge(x)
		x.Node(3).Blind(true)
		x.Node(4).Start()
		scenario.Quiesce()
		c, _ := x.Node(4).Connect(scenario.Persistent(scenario.CoordinatedBy(x.Node(4))))
		subscribeWithin(t, c, "a", scenario.FailoverAfter)
		if x.Node(3).Cluster.Lease().Held() {
			t.Error("node 3 holds a lease without the subscription")
		}
	})
}

// TestLease_Migrated: a new subscription also covers the messages that still come by way of the session's former owner.
func TestLease_Migrated(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := scenario.StartReplicated(t, 3, clustertest.Options{})
		id := scenario.CoordinatedBy(x.Node(1))
		c, _ := x.Node(1).Connect(scenario.Persistent(id))
		c.Subscribe(mqtt.ExactlyOnce, "before")
		pub := publisherAt(x.Node(3))
		scenario.CutLink(x, 2, 3)
		scenario.Sleep(scenario.FailoverAfter)
		c, _ = x.Node(2).Connect(scenario.Persistent(id))
		scenario.Quiesce()
		x.Slow(40 * time.Millisecond)
		for _, topic := range scenario.Numbers(20) {
			subscribeWithin(t, c, topic, scenario.FailoverAfter)
			pub.Publish(packet.Publish{Topic: topic, QoS: mqtt.ExactlyOnce, Payload: []byte(topic)})
			c.Take()
		}
		x.Heal()
		scenario.Expect(t, c)
	})
}

// TestLease_Will: a will waits until its node knows the subscriptions again.
func TestLease_Will(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := scenario.StartReplicated(t, 3, clustertest.Options{})
		mortal, _ := x.Node(3).Connect(packet.Connect{ClientID: "mortal", CleanStart: true,
			Will: &packet.Will{Topic: "a", Payload: []byte("gone"), QoS: mqtt.AtLeastOnce}})
		c, _ := x.Node(1).Connect(scenario.Persistent("c"))
		silence(x, 3, 3)
		c.Subscribe(mqtt.AtLeastOnce, "a")
		mortal.Close()
		scenario.Sleep(time.Minute)
		x.Heal()
		scenario.Expect(t, c, "gone")
	})
}

// TestLease_HTTP: a publisher without a connection is told to try again.
func TestLease_HTTP(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := scenario.StartReplicated(t, 3, clustertest.Options{})
		server, ctx := x.Node(3).Server, context.Background()
		c := conn.NewLocal(server, &conn.Listener{Versions: []int{4}, Chain: server.Chain}, &hook.Client{})
		defer c.Close()
		if err := c.Login(ctx, conn.Credentials{ClientID: "http"}); err != nil {
			t.Fatal(err)
		}
		silence(x, 3, 3)
		scenario.Sleep(scenario.FailoverAfter)
		_, err := c.Publish(ctx, &mqtt.Message{Topic: "a", QoS: mqtt.AtLeastOnce})
		if r, ok := errors.AsType[*conn.Refusal](err); !ok || r.Cause != conn.Unavailable {
			t.Errorf("got %v", err)
		}
	})
}

// TestLease_Unreplicated: a new node admits no client and holds no lease before its store is replicated.
func TestLease_Unreplicated(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var done atomic.Bool
		x := scenario.StartReplicated(t, 3, clustertest.Options{Replicas: func(_ string, c *cluster.Replication) {
			c.Unreplicated = func() error {
				if done.Load() {
					return nil
				}
				return errors.New("one replica")
			}
		}})
		c := scenario.SendConnect(t, x.Node(1), scenario.Persistent("c"))
		c.Silent(scenario.FailoverAfter)
		if err := x.Node(1).Cluster.Lease().Err(); !errors.Is(err, lease.ErrUnreplicated) {
			t.Errorf("got %v", err)
		}
		done.Store(true)
		brokertest.Await[*packet.Connack](c)
		scenario.Publish(t, c, mqtt.AtLeastOnce)
	})
}

// TestLease_TwoMembers: a cluster of two has no replicas, so each node continues without the other.
func TestLease_TwoMembers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := scenario.StartReplicated(t, 2, clustertest.Options{})
		x.Node(2).Kill()
		scenario.Sleep(3 * scenario.FailoverAfter)
		c, _ := x.Node(1).Connect(scenario.Persistent("c"))
		subscribeWithin(t, c, "a", time.Second)
		scenario.Publish(t, publisherAt(x.Node(1)), mqtt.AtLeastOnce)
		scenario.Expect(t, c, "x")
	})
}

// TestLease_EarlyFailover: a node that seems to have crashed may only be cut off. A SUBACK waits for its lease although its
// successor answers, unless it is known to have ended.
func TestLease_EarlyFailover(t *testing.T) {
	const leastLease = scenario.FailoverAfter * 3 / 5 // just before a renewal
	for name, row := range map[string]struct {
		machines     []string // of the successors
		stops, waits bool
		setting      time.Duration // their cluster.failover_after
	}{
		"failover":              {[]string{"other"}, false, true, scenario.FailoverAfter},
		"failover, and restart": {[]string{"other", "other"}, false, true, scenario.FailoverAfter},
		"shorter setting":       {[]string{"other"}, false, true, time.Second},
		"restart":               {[]string{""}, false, false, scenario.FailoverAfter},
		"handover":              {[]string{"other"}, true, false, scenario.FailoverAfter},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				setting := scenario.FailoverAfter
				x := scenario.StartReplicated(t, 3, clustertest.Options{Replicas: func(_ string, c *cluster.Replication) { c.FailoverAfter = setting }})
				c, _ := x.Node(1).Connect(scenario.Persistent("c"))
				n, began := x.Node(3), time.Now()
				if setting = row.setting; row.stops {
					n.Shutdown()
				}
				for _, n.Machine = range row.machines {
					n.Kill()
					n.Start()
					x.Together()
				}
				subscribeWithin(t, c, "a", scenario.FailoverAfter)
				if took := time.Since(began); took >= leastLease != row.waits {
					t.Errorf("SUBACK after %v", took)
				}
				subscribeWithin(t, c, "b", 100*time.Millisecond)
			})
		})
	}
}

// TestLease_SubscribeDuringRound: a SUBSCRIBE does not wait for an earlier one to time out.
func TestLease_SubscribeDuringRound(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := scenario.StartReplicated(t, 3, clustertest.Options{})
		first, _ := x.Node(1).Connect(scenario.Persistent("first"))
		c, _ := x.Node(1).Connect(scenario.Persistent("c"))
		silence(x, 3, 1)
		p := &packet.Subscribe{PacketID: 1, Topics: []packet.TopicFilter{{Filter: "a", QoS: mqtt.AtLeastOnce}}}
		first.Send(p)
		scenario.Sleep(100 * time.Millisecond)
		began := time.Now()
		c.Send(p)
		if brokertest.Await[*packet.Disconnect](c); time.Since(began) > scenario.FailoverAfter+10*time.Millisecond {
			t.Errorf("closed after %v", time.Since(began))
		}
	})
}

// TestLease_SubscribeAgain: a SUBSCRIBE times out after the client has repeated it on its next connection.
func TestLease_SubscribeAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := scenario.StartReplicated(t, 3, clustertest.Options{})
		c, _ := x.Node(1).Connect(scenario.Persistent("c"))
		silence(x, 3, 1)
		p := &packet.Subscribe{PacketID: 1, Topics: []packet.TopicFilter{{Filter: "a", QoS: mqtt.AtLeastOnce}}}
		c.Send(p)
		timeout := time.Now().Add(scenario.FailoverAfter)
		scenario.Sleep(time.Second)
		c.Close()
		c, _ = x.Node(1).Connect(scenario.Persistent("c"))
		scenario.Sleep(time.Until(timeout) - 100*time.Millisecond)
		c.Send(p)
		scenario.Sleep(200 * time.Millisecond)
		x.Heal()
		brokertest.Await[*packet.Suback](c)
		scenario.Publish(t, publisherAt(x.Node(2)), mqtt.AtLeastOnce)
		scenario.Expect(t, c, "x")
	})
}

// TestLease_PublishWithSubscribe: a QoS 2 message is delivered once, although a SUBSCRIBE in its commit times out.
func TestLease_PublishWithSubscribe(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := scenario.StartReplicated(t, 3, clustertest.Options{})
		receiver, _ := x.Node(1).Connect(scenario.Persistent("receiver"))
		receiver.Subscribe(mqtt.ExactlyOnce, "a")
		c, _ := x.Node(1).Connect(scenario.Persistent("c"))
		silence(x, 3, 1)
		p := &packet.Publish{Topic: "a", QoS: mqtt.ExactlyOnce, PacketID: 2, Payload: []byte("x")}
		c.Send(&packet.Subscribe{PacketID: 1, Topics: []packet.TopicFilter{{Filter: "b", QoS: mqtt.AtLeastOnce}}}, p)
		brokertest.Await[*packet.Disconnect](c)
		x.Heal()
		scenario.Sleep(scenario.FailoverAfter)
		c, _ = x.Node(1).Connect(scenario.Persistent("c"))
		p.Dup = true
		c.Send(p)
		brokertest.Await[*packet.Pubrec](c)
		scenario.Expect(t, receiver, "x")
		receiver.Quiet()
	})
}

// TestLease_AutoSubscribeAgain: a client gets no CONNACK for an automatic subscription that its last connection has left unconfirmed.
func TestLease_AutoSubscribeAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := scenario.StartReplicated(t, 3, clustertest.Options{Set: []string{"auto_subscribe.a=a", "auto_subscribe.a.qos=1"}})
		connect := scenario.Persistent("c")
		connect.Version = mqtt.V5
		c, _ := x.Node(1).Connect(connect)
		c.Send(&packet.Unsubscribe{PacketID: 1, Filters: []string{"a"}})
		brokertest.Next[*packet.Unsuback](c)
		scenario.Converge(x)
		silence(x, 3, 3)
		began := time.Now()
		for range 2 {
			c = brokertest.NewClient(t, x.Node(1).Broker.Dial(), mqtt.V5)
			c.Send(&connect)
			scenario.Sleep(100 * time.Millisecond)
		}
		brokertest.Await[*packet.Connack](c)
		if time.Since(began) < scenario.FailoverAfter/2 {
			t.Errorf("CONNACK after %v, while a node without the subscription has a lease", time.Since(began))
		}
	})
}

// TestLease_AutoSubscribeAcrossACutLink: a client is told why it is refused if the previous owner cannot learn its automatic subscription.
func TestLease_AutoSubscribeAcrossACutLink(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := scenario.StartReplicated(t, 3, clustertest.Options{Set: []string{"auto_subscribe.a=a", "auto_subscribe.a.qos=1"}})
		x.Node(1).Connect(scenario.Persistent("c"))
		scenario.Converge(x)
		scenario.CutLink(x, 1, 3)
		c := scenario.ExpectResumed(t, x.Node(2))
		c.Send(&packet.Unsubscribe{PacketID: 1, Filters: []string{"a"}})
		brokertest.Next[*packet.Unsuback](c)
		scenario.CutLink(x, 1, 2)
		scenario.ExpectUnavailable(t, x.Node(2), scenario.Persistent("c"))
	})
}

// TestLease_BlackoutAtSuback: any quorum knows a subscription from its disks, also without the subscriber's node.
func TestLease_BlackoutAtSuback(t *testing.T) {
	for _, back := range [][]int{{2, 3}, {2, 3, 4}, {2, 3, 5}, {2, 4, 5}, {3, 4, 5}} {
		t.Run(fmt.Sprint(back), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				size := 2*len(back) - 1
				x := scenario.StartReplicated(t, size, clustertest.Options{})
				c, _ := x.Node(1).Connect(scenario.Persistent("c"))
				scenario.Sleep(2*scenario.FailoverAfter + 300*time.Millisecond)
				c.Subscribe(mqtt.AtLeastOnce, "a")
				for n := 1; n <= size; n++ {
					x.Node(n).Stall()
				}
				for n := 1; n <= size; n++ {
					x.Node(n).Kill()
				}
				for _, n := range back {
					x.Node(n).Start()
				}
				scenario.Sleep(scenario.FailoverAfter)
				scenario.Publish(t, publisherAt(x.Node(back[0])), mqtt.AtLeastOnce)
				x.Node(1).Start()
				scenario.Converge(x)
				scenario.Expect(t, scenario.ExpectResumed(t, x.Node(1)), "x")
			})
		})
	}
}

// TestLease_AllMembersCommit: a SUBACK waits for the disk of each member, which may start alone after a power failure.
func TestLease_AllMembersCommit(t *testing.T) {
	for stalled := 2; stalled <= 3; stalled++ {
		synctest.Test(t, func(t *testing.T) {
			x := scenario.StartReplicated(t, 3, clustertest.Options{})
			c, _ := x.Node(1).Connect(scenario.Persistent("c"))
			scenario.Sleep(2 * scenario.FailoverAfter)
			x.Node(stalled).Stall()
			began := time.Now()
			subscribeWithin(t, c, "a", scenario.FailoverAfter)
			if took := time.Since(began); took < time.Second {
				t.Errorf("node %d is stalled: SUBACK after %v", stalled, took)
			}
			x.Node(stalled).Kill()
		})
	}
}
