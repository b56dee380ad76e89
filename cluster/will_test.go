package cluster_test

import (
	"bytes"
	"fmt"
	"log/slog"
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
	"github.com/lunemq/lunemq/cluster/gossip"
)

// mourner is a client of the first node that gets wills.
func mourner(x *clustertest.Nodes) *brokertest.Client {
	c, _ := x.Node(1).Connect(durable("watcher"))
	c.Subscribe(mqtt.ExactlyOnce, "will")
	return c
}

// clients is how many crowd connects.
const clients = 20

// crowd connects clients to a node whose sessions end with their connections, and which leave a will each.
func crowd(n *clustertest.Node) {
	for i := range clients {
		n.Connect(packet.Connect{ClientID: fmt.Sprint("c", i), CleanStart: true, Will: &packet.Will{Topic: "will", Payload: fmt.Append(nil, i), QoS: 1}})
	}
}

// willed is the CONNECT of the client c, whose will is delayed for so many seconds.
func willed(delay uint32) packet.Connect {
	p := durable("c")
	p.Will = &packet.Will{Topic: "will", Payload: []byte("gone"), QoS: 1, Delay: delay}
	return p
}

// TestWill_NodeReturns: a delayed will that waited on the disk of a node when that died is not published
// when the node is back: others have done it, or the client has come back to one of them.
func TestWill_NodeReturns(t *testing.T) {
	for _, back := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			x := clustertest.Open(t, 3, clustertest.Options{Set: []string{"cluster.node_down_after=1s"}, Log: slog.New(slog.DiscardHandler)})
			watcher := mourner(x)
			c := willed(2)
			dies, _ := x.Node(3).Connect(c)
			dies.Close()
			converge(x)
			x.Node(3).Kill()
			if back {
				x.Node(2).Connect(durable("c"))
			}
			pass(4 * time.Second)
			if !back {
				watcher.Take()
			}
			x.Node(3).Start()
			converge(x)
			watcher.Quiet()
		})
	}
}

// TestWill_SessionEnds: a delayed will is published when its client starts a new session, also at another node.
//
// Spec: MQTT 5.0 §3.1.2.5.
func TestWill_SessionEnds(t *testing.T) {
	for _, node := range []int{3, 2} {
		synctest.Test(t, func(t *testing.T) {
			x := clustertest.Open(t, 3, clustertest.Options{Log: slog.New(slog.DiscardHandler)})
			watcher := mourner(x)
			c := willed(60)
			old, _ := x.Node(3).Connect(c)
			old.Close()
			converge(x)
			x.Node(node).Connect(packet.Connect{ClientID: "c", CleanStart: true})
			if m := watcher.Take(); string(m.Payload) != "gone" {
				t.Errorf("got %q", m.Payload)
			}
			converge(x)
			watcher.Quiet()
		})
	}
}

// TestWill_Suppressed: suppress_lwt_on_session_takeover is for takeovers by other nodes, too.
func TestWill_Suppressed(t *testing.T) {
	for _, node := range []int{3, 2} {
		synctest.Test(t, func(t *testing.T) {
			x := clustertest.Open(t, 3, clustertest.Options{Set: []string{"suppress_lwt_on_session_takeover=on"}, Log: slog.New(slog.DiscardHandler)})
			watcher := mourner(x)
			c := willed(0)
			x.Node(3).Connect(c)
			converge(x)
			x.Node(node).Connect(durable("c"))
			converge(x)
			watcher.Quiet()
		})
	}
}

// TestWill_LinkCut: of the nodes that are left one publishes a will, also when two of them cannot reach each
// other.
func TestWill_LinkCut(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := clustertest.Open(t, 4, clustertest.Options{Set: []string{"cluster.node_down_after=1s"}, Log: slog.New(slog.DiscardHandler)})
		watcher, _ := x.Node(3).Connect(durable("watcher"))
		watcher.Subscribe(mqtt.AtLeastOnce, "will")
		crowd(x.Node(4))
		converge(x)
		part(x, 1, 2)
		x.Node(4).Kill()
		pass(4 * time.Second)
		x.Heal()
		for range clients {
			watcher.Take()
		}
		watcher.Quiet()
	})
}

// TestWill_Silent: for the wills of a dead node's clients it counts since when the node is silent, not since when its
// lease in etcd has run out, which is ten seconds later. A node that was started meanwhile does its part as soon.
func TestWill_Silent(t *testing.T) {
	for _, restarts := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			x := clustertest.Open(t, 3, clustertest.Options{Log: slog.New(slog.DiscardHandler)}) // cluster.node_down_after is 15 s
			watcher := mourner(x)
			crowd(x.Node(3))
			converge(x)
			silent := time.Now()
			part(x, 1, 3)
			part(x, 2, 3)
			pass(9 * time.Second)
			if restarts {
				x.Node(2).Shutdown()
				x.Node(2).Start()
			}
			pass(time.Second)
			x.Node(3).Kill() // its lease ends with that
			pass(3 * time.Second)
			watcher.Quiet()
			for range clients {
				watcher.Take()
			}
			if took := time.Since(silent); took > 17*time.Second {
				t.Errorf("after %v", took)
			}
			pass(20 * time.Second)
			watcher.Quiet()
		})
	}
}

// TestWill_NodeStops: a node that stops publishes the wills of its clients, and the others do not do it
// again when it stays away.
func TestWill_NodeStops(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := clustertest.Open(t, 3, clustertest.Options{Set: []string{"cluster.node_down_after=1s"}, Log: slog.New(slog.DiscardHandler)})
		watcher := mourner(x)
		x.Node(3).Connect(packet.Connect{ClientID: "c", CleanStart: true, Will: &packet.Will{Topic: "will", Payload: []byte("gone"), QoS: 1}})
		converge(x)
		x.Node(3).Shutdown()
		watcher.Take()
		pass(4 * time.Second)
		watcher.Quiet()
		x.Node(3).Start()
		converge(x)
		watcher.Quiet()
	})
}

// TestWill_NodeRestarts: a node is killed and back before the others take it for dead. The wills of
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
				watcher := mourner(x)
				p := willed(q.delay)
				if !q.lasts {
					p = packet.Connect{ClientID: "c", CleanStart: true, Will: p.Will}
				}
				c, _ := x.Node(3).Connect(p)
				converge(x)
				if q.away {
					c.Close()
					pass(time.Second)
				}
				x.Node(3).Kill()
				x.Node(3).Start()
				x.Together()
				if q.back {
					x.Node(3).Connect(durable("c"))
				}
				pass(4 * time.Second)
				if q.is {
					watcher.Take()
				}
				watcher.Quiet()
				pass(20 * time.Second)
				watcher.Quiet()
			})
		})
	}
}

// TestWill_Meanwhile: a node is killed and started again while another one is stopped. That one knows the clients which
// the killed one had, and leaves their wills to those who were there.
func TestWill_Meanwhile(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := clustertest.Open(t, 3, clustertest.Options{Log: slog.New(slog.DiscardHandler)})
		watcher := mourner(x)
		crowd(x.Node(3))
		converge(x)
		x.Node(2).Shutdown()
		x.Node(3).Kill()
		x.Node(3).Start()
		converge(x)
		for range clients {
			watcher.Take()
		}
		x.Cut(1, 2) // that the wills are published is heard late
		x.Cut(2, 1)
		x.Node(2).Start()
		pass(4 * time.Second)
		x.Heal()
		converge(x)
		watcher.Quiet()
	})
}

// TestWill_BackTogether: a node that was killed is back together with one that was stopped. Whoever was there
// publishes the wills of its clients, also those that would be the other one's to publish.
func TestWill_BackTogether(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := clustertest.Open(t, 3, clustertest.Options{Log: slog.New(slog.DiscardHandler)})
		watcher := mourner(x)
		crowd(x.Node(3))
		converge(x)
		x.Node(2).Shutdown()
		x.Node(3).Kill()
		x.Node(2).Start()
		x.Node(3).Start()
		for range clients {
			watcher.Take()
		}
		pass(20 * time.Second)
		watcher.Quiet()
	})
}

// TestWill_Frozen: a node that was halted finds the connections of its clients ended. The others have published
// their wills, unless it was back too soon for that, or the client has come to one of them.
func TestWill_Frozen(t *testing.T) {
	for _, q := range []struct{ soon, back, is bool }{{}, {back: true}, {soon: true, is: true}, {soon: true, back: true}} {
		synctest.Test(t, func(t *testing.T) {
			x := clustertest.Open(t, 3, clustertest.Options{Set: []string{"cluster.node_down_after=1s"}, Log: slog.New(slog.DiscardHandler)})
			watcher := mourner(x)
			c, _ := x.Node(3).Connect(willed(0))
			converge(x)
			asleep := 5 * time.Second
			part(x, 3, 1)
			part(x, 3, 2)
			if !q.soon {
				x.Node(3).Blind(true)
				asleep = 20 * time.Second
			}
			pass(asleep)
			if !q.soon {
				watcher.Take()
			}
			if q.back {
				x.Node(2).Connect(durable("c"))
			}
			x.Node(3).Cluster.Slept(asleep)
			c.Close()
			synctest.Wait()
			x.Node(3).Blind(false)
			x.Heal()
			converge(x)
			pass(10 * time.Second)
			if q.is {
				watcher.Take()
			}
			watcher.Quiet()
		})
	}
}

// TestWill_FrozenStops: a node that was halted is stopped before it has heard whether the others have published
// the wills of its clients.
func TestWill_FrozenStops(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := clustertest.Open(t, 3, clustertest.Options{Log: slog.New(slog.DiscardHandler)})
		watcher := mourner(x)
		c, _ := x.Node(3).Connect(willed(0))
		converge(x)
		x.Node(3).Cluster.Slept(5 * time.Second)
		c.Close()
		synctest.Wait()
		x.Node(3).Shutdown()
		x.Node(3).Start()
		watcher.Take()
		pass(20 * time.Second)
		watcher.Quiet()
	})
}

// TestWill_BackElsewhere: a node that was away for long is back, and one of the others hears of its clients
// before it can reach it itself. It does not take them for dead.
func TestWill_BackElsewhere(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := clustertest.Open(t, 3, clustertest.Options{Set: []string{"cluster.node_down_after=5s"}, Log: slog.New(slog.DiscardHandler)})
		watcher := mourner(x)
		part(x, 3, 1)
		part(x, 3, 2)
		x.Node(3).Blind(true)
		pass(30 * time.Second)
		x.Heal()
		part(x, 3, 2)
		pass(2 * time.Second)
		for i := range 20 {
			p := durable(fmt.Sprint("c", i))
			p.Will = willed(0).Will
			x.Node(3).Connect(p)
		}
		pass(3 * time.Second)
		x.Node(3).Blind(false)
		x.Heal()
		converge(x)
		watcher.Quiet()
	})
}

// TestWill_NoQuorum: who cannot reach etcd's quorum does not take the clients of other nodes for dead, unless
// cluster.wills_without_quorum is on.
func TestWill_NoQuorum(t *testing.T) {
	for _, on := range []string{"off", "on"} {
		synctest.Test(t, func(t *testing.T) {
			x := clustertest.Open(t, 3, clustertest.Options{Set: []string{"cluster.node_down_after=1s", "cluster.wills_without_quorum=" + on}, Log: slog.New(slog.DiscardHandler)})
			watcher := mourner(x)
			x.Node(3).Connect(willed(0))
			converge(x)
			x.Node(1).Blind(true)
			part(x, 1, 2)
			part(x, 1, 3)
			pass(time.Minute)
			if on == "on" {
				watcher.Take()
			}
			watcher.Quiet()
		})
	}
}

// TestWill_Once: the wills of a dead node's clients, once published, are not published again when the nodes that did it
// are restarted or leave the cluster, and the dead one is back after that. What is said of them is forgotten once the
// clients are back.
func TestWill_Once(t *testing.T) {
	for _, nodes := range longtest.Pick([]int{4}, []int{2, 4}) {
		for _, leaves := range []bool{false, true} {
			synctest.Test(t, func(t *testing.T) {
				x := clustertest.Open(t, nodes, clustertest.Options{Set: []string{"cluster.node_down_after=1s"}, Log: slog.New(slog.DiscardHandler)})
				watcher, dies := mourner(x), x.Node(nodes)
				const clients = 20
				for i := range clients {
					p := durable(fmt.Sprint("c", i))
					p.Will = &packet.Will{Topic: "will", Payload: fmt.Append(nil, i), QoS: 1, Delay: 2}
					c, _ := dies.Connect(p)
					c.Close()
				}
				converge(x)
				dies.Kill()
				pass(4 * time.Second)
				for range clients {
					watcher.Take()
				}
				for n := 2; n < nodes; n++ {
					if leaves && n == 2 {
						if err := x.Node(n).Leave(); err != nil {
							t.Fatal(err)
						}
						pass(4 * time.Second)
						continue
					}
					x.Node(n).Shutdown()
					pass(4 * time.Second)
					x.Node(n).Start()
					pass(4 * time.Second)
				}
				watcher.Quiet()
				x.Node(1).Shutdown()
				x.Node(1).Start()
				watcher, _ = x.Node(1).Connect(durable("watcher"))
				dies.Start()
				converge(x)
				pass(time.Minute)
				watcher.Quiet()
				for i := range clients {
					x.Node(1).Connect(durable(fmt.Sprint("c", i)))
				}
				pass(2 * time.Minute)
				if n := x.Node(1).Cluster.PublishedWills(); n > 0 {
					t.Errorf("%d wills are remembered", n)
				}
			})
		}
	}
}

// TestCluster_Halted: the log of a node that was halted says so once: its other lines are about links and clients
// that have ended.
func TestCluster_Halted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log bytes.Buffer
		x := clustertest.Open(t, 2, clustertest.Options{Log: slog.New(slog.NewTextHandler(&log, nil))})
		converge(x)
		x.Node(2).Cluster.Slept(20 * time.Second)
		pass(5 * time.Second)
		synctest.Wait()
		if n := strings.Count(log.String(), "was stalled"); n != 1 {
			t.Errorf("%d lines", n)
		}
	})
}

// TestWill_OneCommit: the node that publishes the will of a dead node's client stores the messages in the commit that
// says so, also those for clients of other nodes. A crash between the two would lose them.
func TestWill_OneCommit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var commits atomic.Int64
		x := clustertest.Open(t, 3, clustertest.Options{Set: []string{"cluster.node_down_after=1s"}, Log: slog.New(slog.DiscardHandler), Disk: func(b *store.Batch) {
			here, elsewhere, spent := 0, 0, 0
			for _, op := range b.Ops {
				switch {
				case op.Kind == store.Append && op.Key.Mountpoint == store.InternalMountpoint:
					elsewhere++
				case op.Kind == store.Append:
					here++
				case op.Kind == store.PutRetained && op.Message.Mountpoint == store.InternalMountpoint && op.Message.Topic[0] == 'g' && gossip.Kind(op.Message.Topic[9]) == gossip.Shared|3:
					spent++
				}
			}
			if here == 1 && elsewhere == 1 && spent == 1 {
				commits.Add(1)
			}
		}})
		for i := 1; i <= 2; i++ {
			c, _ := x.Node(i).Connect(durable(fmt.Sprint("watcher", i)))
			c.Subscribe(mqtt.AtLeastOnce, "will")
		}
		crowd(x.Node(3))
		converge(x)
		x.Node(3).Kill()
		pass(4 * time.Second)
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
			c, _ := x.Node(2).Connect(durable("c"))
			c.Subscribe(q, "a")
			pub, _ := x.Node(1).Connect(packet.Connect{ClientID: "pub", CleanStart: true, Will: &packet.Will{Topic: "a", QoS: q, Payload: []byte("will")}})
			converge(x)
			part(x, 1, 2)
			pass(time.Second)
			want := []string{"0", "1", "2", "3", "will"}
			for _, s := range want[:4] {
				pub.Publish(packet.Publish{Topic: "a", QoS: q, Payload: []byte(s)})
			}
			pub.Close()
			pass(time.Second)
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

// TestWill_HeldAndPublished: a node that was cut off holds a will that the others have published. It does not publish
// it again when the client connects to one of them.
func TestWill_HeldAndPublished(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := replicated(t, 3, clustertest.Options{Set: []string{"cluster.node_down_after=1s"}, Log: slog.New(slog.DiscardHandler)})
		watcher := mourner(x)
		old, _ := x.Node(3).Connect(device(false))
		converge(x)
		isolate(x, 3)
		x.Node(3).Blind(true)
		pass(30 * time.Second)
		watcher.Take()
		old.Close()
		pass(100 * time.Millisecond)
		x.Heal()
		x.Node(3).Blind(false)
		x.Together()
		pass(200 * time.Millisecond)
		reconnect(t, x.Node(2), cleanStart)
		pass(20 * time.Second)
		watcher.Quiet()
	})
}

// TestWill_HeldAndCancelled: a held will is still published if its client then connects to a node that has no link
// with the holder.
func TestWill_HeldAndCancelled(t *testing.T) {
	threeNodes(t, "link cut", clustertest.Options{}, func(t *testing.T, x *clustertest.Nodes) {
		watcher := mourner(x)
		old, _ := x.Node(3).Connect(device(true))
		converge(x)
		part(x, 2, 3)
		pass(time.Second)
		old.Close()
		pass(100 * time.Millisecond)
		reconnect(t, x.Node(2), cleanStart)
		x.Heal()
		pass(20 * time.Second)
		watcher.Take()
		watcher.Quiet()
	})
}

// TestWill_HeldAndRefused: that also holds if the client is refused there, because its session is with the holder.
func TestWill_HeldAndRefused(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := clustertest.Open(t, 3, clustertest.Options{Set: []string{"cluster.takeover_timeout=200"}})
		watcher := mourner(x)
		old, _ := x.Node(3).Connect(willed(0))
		converge(x)
		part(x, 2, 3)
		pass(time.Second)
		old.Close()
		pass(100 * time.Millisecond)
		if p, err := begin(t, x.Node(2), durable("c")).Receive(); err == nil && !p.(*packet.Connack).Code.IsError() {
			t.Fatal("the client was accepted")
		}
		x.Heal()
		pass(20 * time.Second)
		watcher.Take()
		watcher.Quiet()
	})
}

// TestWill_HeldAndMigrated: a held will is published if its session migrates without the client.
func TestWill_HeldAndMigrated(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := clustertest.Open(t, 3, clustertest.Options{})
		watcher := mourner(x)
		x.Node(3).Connect(willed(0))
		converge(x)
		part(x, 2, 3)
		pass(100 * time.Millisecond)
		time.AfterFunc(time.Second, x.Heal)
		if err := x.Node(3).Leave(); err != nil {
			t.Fatal(err)
		}
		pass(20 * time.Second)
		watcher.Take()
		watcher.Quiet()
	})
}
