package wills_test

import (
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lunemq/lunemq/broker/brokertest"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/cluster/clustertest"
	"github.com/lunemq/lunemq/cluster/clustertest/scenario"
)

// takeover is a cluster with replicas in which the client c is connected to node 3, with the retained will "offline". Nodes 1 and 2 each have
// a subscriber.
type takeover struct {
	*clustertest.Nodes
	t        *testing.T
	old      *brokertest.Client
	watchers []*brokertest.Client
}

func startTakeover(t *testing.T, p packet.Connect) takeover {
	x := takeover{Nodes: scenario.StartReplicated(t, 3, clustertest.Options{}), t: t}
	for i := 1; i <= 2; i++ {
		c := scenario.Reconnect(t, x.Node(i), scenario.Persistent(fmt.Sprint("watcher", i)))
		c.Subscribe(mqtt.AtLeastOnce, "will")
		x.watchers = append(x.watchers, c)
	}
	x.old = scenario.Reconnect(t, x.Node(3), p)
	scenario.Converge(x.Nodes)
	return x
}

// cleanStart connects the client to a node, which must not take long, and sends the retained message "online".
func (x takeover) cleanStart(node int, p packet.Connect) *brokertest.Client {
	x.t.Helper()
	began := time.Now()
	p.CleanStart = true
	c := scenario.Reconnect(x.t, x.Node(node), p)
	if d := time.Since(began); d > time.Second {
		x.t.Errorf("CONNACK took %v", d)
	}
	c.Send(&packet.Publish{Topic: "will", QoS: 1, PacketID: 1, Retain: true, Payload: []byte("online")})
	return c
}

// expect checks the messages of both subscribers, and that the last one is retained.
func (x takeover) expect(want ...string) {
	x.t.Helper()
	scenario.HealAndExpectRetained(x.t, x.Nodes, "will="+want[len(want)-1])
	for i, c := range x.watchers {
		if got := scenario.ReceiveAll(x.t, c); !slices.Equal(got, want) {
			x.t.Errorf("the subscriber at node %d got %q, want %q", i+1, got, want)
		}
	}
}

// TestTakeover_WillPrecedesCleanStart: a clean start does not wait for an unreachable node, but its messages follow the will at that node.
//
// Spec: MQTT 5.0 §3.1.2.5 [MQTT-3.1.2-8].
func TestTakeover_WillPrecedesCleanStart(t *testing.T) {
	delayed := scenario.WithRetainedWill(true)
	delayed.Will.Delay = 3600
	sessions := map[string]packet.Connect{"clean": scenario.WithRetainedWill(false), "persistent": scenario.WithRetainedWill(true), "delayed": delayed}
	faults := map[string]func(x takeover) (end func()){
		"crash": func(x takeover) func() {
			x.Node(3).Kill()
			return x.Node(3).Start
		},
		"restarted": func(x takeover) func() {
			scenario.Sleep(time.Minute) // the coordinator forgets the client
			x.Node(3).Kill()
			x.Node(3).Start()
			x.Together()
			return func() {}
		},
		"isolation": func(x takeover) func() {
			scenario.Isolate(x.Nodes, 3)
			return x.Heal
		},
		"link cut": func(x takeover) func() {
			scenario.CutLink(x.Nodes, 2, 3)
			return func() {}
		},
		"link cut, connection closed": func(x takeover) func() {
			scenario.CutLink(x.Nodes, 2, 3)
			synctest.Wait()
			x.old.Close()
			return func() {}
		},
	}
	for fault, inject := range faults {
		for session, p := range sessions {
			t.Run(fault+"/"+session, func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					x := startTakeover(t, p)
					end := inject(x)
					synctest.Wait()
					c := x.cleanStart(2, p)
					scenario.Sleep(3 * time.Second)
					end()
					began := time.Now()
					brokertest.Next[*packet.Puback](c)
					if d := time.Since(began); d > 2*time.Second {
						t.Errorf("PUBACK came %v after the fault had ended", d)
					}
					x.expect("offline", "online")
				})
			})
		}
	}
}

// TestTakeover_OnlyMessagesWait: other packets, and the messages of a client that had no will, do not wait for the failover.
func TestTakeover_OnlyMessagesWait(t *testing.T) {
	for _, p := range []packet.Connect{scenario.WithRetainedWill(false), scenario.CleanStart} {
		synctest.Test(t, func(t *testing.T) {
			x := startTakeover(t, p)
			x.Node(3).Kill()
			began := time.Now()
			c := scenario.Reconnect(t, x.Node(2), p)
			c.Subscribe(mqtt.AtLeastOnce, "commands")
			if p.Will == nil {
				scenario.Retain(t, c, "will", "online")
			}
			if d := time.Since(began); d > time.Second {
				t.Errorf("will %t: took %v", p.Will != nil, d)
			}
		})
	}
}

// TestTakeover_NoFailover: messages wait for a limited time. The will is then not published after them.
func TestTakeover_NoFailover(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := scenario.WithRetainedWill(false)
		x := startTakeover(t, p)
		x.Node(3).Kill()
		c := x.cleanStart(2, p)
		scenario.Sleep(3 * scenario.FailoverAfter)
		brokertest.Next[*packet.Puback](c)
		x.Node(3).Start()
		x.expect("online")
	})
}

// TestTakeover_NodeLongDown: no message waits for a node whose failover is overdue.
func TestTakeover_NodeLongDown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := scenario.WithRetainedWill(true)
		x := startTakeover(t, p)
		x.Node(3).Kill()
		scenario.Sleep(time.Minute)
		began := time.Now()
		brokertest.Next[*packet.Puback](x.cleanStart(2, p))
		if d := time.Since(began); d > time.Second {
			t.Errorf("PUBACK took %v", d)
		}
	})
}

// TestTakeover_ClientMovesOn: the client gives up on the node at which its messages wait. Both wills precede its third connection.
func TestTakeover_ClientMovesOn(t *testing.T) {
	for _, third := range []int{1, 2} {
		for _, secondWill := range []bool{false, true} {
			synctest.Test(t, func(t *testing.T) {
				x := startTakeover(t, scenario.WithRetainedWill(false))
				x.Node(3).Kill()
				p, want := scenario.CleanStart, []string{"offline", "online"}
				if secondWill {
					p.Will, want = &packet.Will{Topic: "will", QoS: 1, Payload: []byte("second")}, []string{"offline", "second", "online"}
				}
				scenario.Reconnect(t, x.Node(2), p).Close()
				scenario.Sleep(100 * time.Millisecond)
				c := scenario.SendConnect(t, x.Node(third), scenario.CleanStart)
				c.Send(&packet.Publish{Topic: "will", QoS: 1, PacketID: 1, Retain: true, Payload: []byte("online")})
				scenario.Sleep(5 * time.Second)
				x.Node(3).Start()
				x.expect(want...)
			})
		}
	}
}

// TestTakeover_NewNodeCrashes: the old node publishes nothing late for a node that has forgotten its request.
func TestTakeover_NewNodeCrashes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := scenario.WithRetainedWill(true)
		x := startTakeover(t, p)
		x.Node(3).Kill()
		x.cleanStart(2, scenario.Persistent("c"))
		scenario.Quiesce()
		x.Node(2).Kill()
		x.Node(2).Start()
		x.watchers = x.watchers[:1]
		scenario.Retain(t, scenario.ExpectResumed(t, x.Node(2)), "will", "online")
		x.Node(3).Start()
		x.expect("online")
	})
}

// TestTakeover_Stop: a node does not wait for the will when it stops.
func TestTakeover_Stop(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := scenario.WithRetainedWill(false)
		x := startTakeover(t, p)
		x.Node(3).Kill()
		x.cleanStart(2, p)
		began := time.Now()
		x.Node(2).Shutdown()
		if d := time.Since(began); d > 3*time.Second {
			t.Errorf("the node stopped after %v", d)
		}
	})
}

// TestTakeover_Crowd: more clients wait than fit in a request, and their wills do not fit in one answer.
func TestTakeover_Crowd(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const count = 1100
		x := startTakeover(t, scenario.CleanStart)
		x.watchers[0].Close()
		p := scenario.CleanStart
		for _, p.ClientID = range scenario.Numbers(count) {
			p.Will = &packet.Will{Topic: "will", Payload: fmt.Appendf(nil, "%2000s", p.ClientID)}
			scenario.SendConnect(t, x.Node(3), p)
		}
		scenario.Converge(x.Nodes)
		scenario.Isolate(x.Nodes, 3)
		p.Will = nil
		for _, p.ClientID = range scenario.Numbers(count) {
			scenario.SendConnect(t, x.Node(2), p)
		}
		scenario.Sleep(time.Second)
		x.Heal()
		scenario.CutLink(x.Nodes, 2, 3)
		if got := scenario.ReceiveAll(t, x.watchers[1]); len(got) != count || len(scenario.Distinct(got)) != count {
			t.Errorf("got %d wills, %d distinct", len(got), len(scenario.Distinct(got)))
		}
	})
}

// TestTakeover_DisconnectBehindAMessage: the next connection does not discard the packets that wait.
func TestTakeover_DisconnectBehindAMessage(t *testing.T) {
	for _, third := range []int{1, 2} {
		synctest.Test(t, func(t *testing.T) {
			p := scenario.WithRetainedWill(false)
			x := startTakeover(t, p)
			x.Node(3).Kill()
			scenario.Reconnect(t, x.Node(2), p).Send(&packet.Publish{Topic: "will", QoS: 1, PacketID: 1, Payload: []byte("second")}, &packet.Disconnect{})
			scenario.Sleep(100 * time.Millisecond)
			c := scenario.SendConnect(t, x.Node(third), scenario.CleanStart)
			scenario.Sleep(3 * time.Second)
			x.Node(3).Start()
			brokertest.Next[*packet.Connack](c)
			scenario.Retain(t, c, "will", "online")
			x.expect("offline", "second", "online")
		})
	}
}

// TestTakeover_AfterOtherSessionsHaveEnded: the record for a recovered will is below that of a later connection, although the epochs of
// unknown clients have grown meanwhile.
func TestTakeover_AfterOtherSessionsHaveEnded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := startTakeover(t, scenario.WithRetainedWill(false))
		var other *brokertest.Client
		for range 10 {
			other = scenario.Reconnect(t, x.Node(3), scenario.Persistent("other"))
		}
		other.Send(&packet.Disconnect{HasSessionExpiry: true})
		scenario.Sleep(10 * time.Second)
		scenario.Retain(t, scenario.Publisher(x.Nodes, 3), "will", "first")
		x.Node(3).Kill()
		scenario.Sleep(time.Minute)
		c := x.cleanStart(2, scenario.CleanStart)
		brokertest.Next[*packet.Puback](c)
		c.Close()
		scenario.Quiesce()
		x.Node(3).Start()
		x.expect("first", "online")
	})
}

// TestTakeover_BackAndForth: the client returns to its old node at once, across a cut link. The nodes do not wait for each other.
func TestTakeover_BackAndForth(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := scenario.WithRetainedWill(false)
		x := startTakeover(t, p)
		scenario.CutLink(x.Nodes, 2, 3)
		synctest.Wait()
		scenario.Reconnect(t, x.Node(2), p)
		brokertest.Next[*packet.Disconnect](x.old)
		began := time.Now()
		brokertest.Next[*packet.Puback](x.cleanStart(3, p))
		if d := time.Since(began); d > 2*time.Second {
			t.Errorf("PUBACK took %v", d)
		}
	})
}

// TestTakeover_OldNodeCannotCommit: a node that still answers, but whose store fails, does not let the client continue without its will.
func TestTakeover_OldNodeCannotCommit(t *testing.T) {
	for _, client := range []string{"connected", "disconnected", "reconnected"} {
		synctest.Test(t, func(t *testing.T) {
			p := scenario.WithRetainedWill(false)
			x := startTakeover(t, p)
			scenario.Sleep(time.Minute) // the coordinator forgets the client
			x.Node(3).LoseQuorum()
			if client != "connected" {
				brokertest.Next[*packet.Disconnect](x.old)
				scenario.Quiesce()
			}
			if client == "reconnected" {
				brokertest.Next[*packet.Connack](scenario.SendConnect(t, x.Node(3), packet.Connect{Version: p.Version, ClientID: p.ClientID, CleanStart: true}))
				scenario.Quiesce()
			}
			c := scenario.SendConnect(t, x.Node(2), p)
			c.Send(&packet.Publish{Topic: "will", QoS: 1, PacketID: 1, Retain: true, Payload: []byte("online")})
			scenario.Sleep(3 * time.Second)
			x.Node(3).Kill()
			x.Node(3).Start()
			x.expect("offline", "online")
		})
	}
}
