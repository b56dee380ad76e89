//go:build integration

package cluster

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/lunemq/lunemq/broker/brokertest"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/cluster/simulation/history"
	"github.com/lunemq/lunemq/cmd/e2e/e2etest"
)

// awaitMissing waits until a node has lost its links to the given number of nodes.
func awaitMissing(x *e2etest.Cluster, node, others int) {
	x.T.Helper()
	x.Until(fmt.Sprintf("node %d misses %d others", node, others), func() bool {
		out, _ := x.Admin(node, "cluster", "show")
		return strings.Count(out, "false") == others
	})
}

// TestAcceptance_ClusterPartition: one node is separated from the others. Both sides continue, but only
// the greater one begins persistent sessions. A client connects to both. When the cluster is complete again,
// all nodes have the same data, and the client has one session.
func TestAcceptance_ClusterPartition(t *testing.T) {
	t.Parallel() // it mostly waits
	x := e2etest.NewCluster(t)
	w, ok := isolate(t, x)
	if !ok {
		t.SkipNow()
	}
	x.Start(1, 2, 3)
	x.AwaitConverged()
	subs := x.Subscribers(3, 3)
	subs[0].Connect(1)
	x.AwaitConverged()
	l := x.Publish(mqtt.AtLeastOnce, 1, 2, 3)
	l.More(500)
	w.all(3, linkState{cut: true}, linkState{cut: true})
	began := time.Now()
	l.More(500)
	awaitMissing(x, 1, 1)
	awaitMissing(x, 3, 2)
	missed := time.Since(began)
	expectUnavailable(x, 2, subs[1])
	expectUnavailable(x, 3, &e2etest.Subscriber{ID: "new"})
	for i := 1; i <= 3; i++ { // both sides take new clients, subscriptions and retained messages
		expiry := uint32(3600)
		if i == 3 {
			expiry = 0
		}
		c, ack := x.Connect(i, packet.Connect{ClientID: "both", HasSessionExpiry: true, SessionExpiry: expiry})
		if ack.Code.IsError() {
			t.Errorf("node %d refuses a client: %v", i, ack.Code)
		}
		c.Subscribe(mqtt.AtLeastOnce, fmt.Sprint("side/", i))
		c.Publish(packet.Publish{Topic: fmt.Sprint("kept/", i), QoS: 1, Retain: true, Payload: []byte("x")})
	}
	l.More(500)
	w.all(3, linkState{}, linkState{})
	cut := time.Since(began)
	healed := x.AwaitConverged()
	l.More(200)
	longest := l.EndPromptly()
	took := x.CheckHistory()
	t.Logf("%d messages acknowledged; a node cut off for %v and missed after %v; links and equal tables %v after the wire was whole; the longest wait of a publisher %v; all had arrived %v after the last message",
		x.Seen.Acked.Load(), cut, missed, healed, longest, took)
	x.AwaitConverged()
	x.CheckOneSession(subs)
	x.Until("the client of both sides has one session", func() bool { return len(x.Sessions("both")) == 1 })
	for i := 1; i <= 3; i++ {
		c, _ := x.Connect(i, packet.Connect{ClientID: fmt.Sprint("reader", i), CleanStart: true})
		c.Subscribe(mqtt.AtLeastOnce, "kept/+")
		for range 3 {
			c.Take()
		}
	}
}

// TestAcceptance_ClusterQuorum: with cluster.partition = quorum, a separated node disconnects its
// clients and refuses new ones with a reason, and its sessions wait for it. No client is
// connected to both sides. When the node is back, it serves clients again.
func TestAcceptance_ClusterQuorum(t *testing.T) {
	t.Parallel() // it mostly waits
	x := e2etest.NewCluster(t)
	w, ok := isolate(t, x)
	if !ok {
		t.SkipNow()
	}
	x.Set = []string{"cluster.partition=quorum"}
	x.Start(1, 2, 3)
	x.AwaitConverged()
	subs := x.Subscribers(3, 3)
	x.AwaitConverged()
	l := x.Publish(mqtt.ExactlyOnce, 1, 2)
	l.More(200)
	idle, _ := x.Connect(3, packet.Connect{ClientID: "idle", CleanStart: true})
	old, _ := x.Connect(3, packet.Connect{ClientID: "old", CleanStart: true})

	w.all(3, linkState{cut: true}, linkState{cut: true})
	began := time.Now()
	if p := awaited[*packet.Disconnect](x, idle); p.Code != mqtt.UseAnotherServer {
		t.Errorf("a client of the side without a majority: DISCONNECT %v", p.Code)
	}
	closed := time.Since(began)
	awaited[*packet.Disconnect](x, old)
	if _, ack := x.Connect(3, packet.Connect{ClientID: "new", CleanStart: true}); ack != nil {
		t.Errorf("a new client of the side without a majority: CONNACK %v", ack.Code)
	}
	if out, _ := x.Admin(3, "session", "show"); !strings.Contains(out, "taker1") || strings.Contains(out, "true") {
		t.Errorf("who is online on the side without a majority:\n%s", out)
	}
	x.Until("etcd is missed", func() bool {
		out, _ := x.Admin(3, "alarm", "show")
		return strings.Contains(out, "etcd_unreachable")
	})
	expectUnavailable(x, 1, subs[0])
	l.More(500)
	w.all(3, linkState{}, linkState{})
	healed := time.Now()
	x.Until("the node serves again", func() bool {
		_, ack := x.Connect(3, packet.Connect{ClientID: "new", CleanStart: true})
		return ack != nil && ack.Code == mqtt.Success
	})
	back := time.Since(healed)
	x.AwaitConverged()
	for i, s := range subs {
		s.Connect(1 + i)
	}
	l.More(200)
	longest := l.End()
	took := x.CheckHistory()
	t.Logf("%d messages of QoS 2 acknowledged; the node that was cut off closed its connections after %v and served %v after the wire was whole; the longest wait of a publisher %v; all had arrived %v after the last message",
		x.Seen.Acked.Load(), closed, back, longest, took)
	x.AwaitConverged()
	x.CheckOneSession(subs)
}

// awaited returns the next packet of a client, for which it waits long.
func awaited[P packet.Packet](x *e2etest.Cluster, c *brokertest.Client) P {
	x.T.Helper()
	var got P
	x.Until(fmt.Sprintf("%T", got), func() bool {
		p, err := c.Receive()
		if err == nil {
			var ok bool
			if got, ok = p.(P); !ok {
				x.T.Fatalf("got %s", p.Type())
			}
		}
		return err == nil
	})
	return got
}

// TestAcceptance_ClusterOneWay: packets from one node to another are lost, but not those in the
// other direction. Both nodes notice it, no client is delayed, and no message is lost.
func TestAcceptance_ClusterOneWay(t *testing.T) {
	t.Parallel() // it mostly waits
	x := e2etest.NewCluster(t)
	w, ok := isolate(t, x)
	if !ok {
		t.SkipNow()
	}
	x.Start(1, 2, 3)
	x.AwaitConverged()
	subs := x.Subscribers(3, 3)
	subs[0].Connect(1)
	subs[1].Connect(2)
	x.AwaitConverged()
	l := x.Publish(mqtt.ExactlyOnce, 1, 2, 3)
	l.More(300)
	w.set(1, 3, linkState{cut: true})
	began := time.Now()
	awaitMissing(x, 1, 1)
	awaitMissing(x, 3, 1)
	missed := time.Since(began)
	awaitMissing(x, 2, 0)
	for _, node := range []int{1, 3} {
		if out, _ := x.Admin(node, "cluster", "rebuild"); !strings.Contains(out, "have a quorum") {
			t.Errorf("cluster rebuild on node %d: %s", node, out)
		}
	}
	l.More(300)
	subs[0].Connect(2) // from one side of the broken link to the node between
	l.More(300)
	w.set(1, 3, linkState{})
	healed := x.AwaitConverged()
	l.More(100)
	longest := l.EndPromptly()
	took := x.CheckHistory()
	t.Logf("%d messages of QoS 2 acknowledged; both ends missed each other %v after one direction was cut, and had a link %v after it was whole; the longest wait of a publisher %v; all had arrived %v after the last message",
		x.Seen.Acked.Load(), missed, healed, longest, took)
	x.CheckOneSession(subs)
}

// TestAcceptance_ClusterSlowLink: the network of one node is slow and loses packets. Then its
// connections to another node hang without an error. Clients of other nodes are not delayed, and no
// message is lost.
func TestAcceptance_ClusterSlowLink(t *testing.T) {
	t.Parallel() // it mostly waits
	x := e2etest.NewCluster(t)
	w, ok := isolate(t, x)
	if !ok {
		t.SkipNow()
	}
	x.Start(1, 2, 3)
	x.AwaitConverged()
	subs := x.Subscribers(3, 3)
	subs[0].Connect(1)
	x.AwaitConverged()
	l := x.Publish(mqtt.ExactlyOnce, 1, 2, 1, 2)
	l.More(300)
	w.all(3, linkState{delay: 50 * time.Millisecond, loss: 0.01}, linkState{delay: 50 * time.Millisecond, loss: 0.01})
	l.More(1000)
	subs[1].Connect(2)
	l.More(500)
	w.all(3, linkState{}, linkState{})
	x.AwaitConverged()
	w.hang(1, 3)
	began := time.Now()
	x.Until("the connection is missed", func() bool {
		return x.Nodes[1].HasLogged("nothing received") || x.Nodes[3].HasLogged("nothing received")
	})
	missed := time.Since(began)
	healed := x.AwaitConverged()
	l.More(100)
	longest := l.EndPromptly()
	took := x.CheckHistory()
	t.Logf("%d messages of QoS 2 acknowledged; a connection that stood still was missed after %v and replaced after %v more; the longest wait of a publisher %v; all had arrived %v after the last message",
		x.Seen.Acked.Load(), missed, healed, longest, took)
	x.CheckOneSession(subs)
}

// TestAcceptance_ClusterJudge: the checks detect errors of real nodes. Here nodes may keep only
// ten messages for an offline client, and a correct history is damaged.
func TestAcceptance_ClusterJudge(t *testing.T) {
	t.Parallel() // it mostly waits
	x := e2etest.NewCluster(t)
	x.Set = []string{"max_offline_messages=10"}
	x.Start(1, 2, 3)
	x.AwaitConverged()
	subs := x.Subscribers(1, 3)
	x.AwaitConverged()
	publish := func() {
		l := x.Publish(mqtt.ExactlyOnce, 1, 2)
		l.More(100)
		l.End()
	}
	publish()
	x.Until("all have arrived", func() bool { return len(e2etest.Violations(x.Seen.Events())) == 0 })
	good := len(x.Seen.Events())
	_ = subs[0].Conn.Close()
	<-subs[0].Ended
	publish()
	subs[0].Connect(2)
	if bad := strings.Join(e2etest.Violations(x.Seen.Events()), "\n"); !strings.Contains(bad, "lacks message") {
		t.Errorf("messages that were dropped are not missed: %q", bad)
	}
	var got []int // places in the history
	events := slices.Clone(x.Seen.Events()[:good])
	for i, e := range events {
		if e.Kind == history.Got {
			got = append(got, i)
		}
	}
	f := func(want string, events []history.Event) {
		t.Helper()
		if bad := strings.Join(e2etest.Violations(events), "\n"); !strings.Contains(bad, want) {
			t.Errorf("got %q, want %q", bad, want)
		}
	}
	f("and again", append(events[:good:good], events[got[0]]))
	spoilt := slices.Clone(events)
	for _, i := range got { // all in the reverse order
		spoilt[i] = events[got[len(got)-1-slices.Index(got, i)]]
	}
	f("behind message", spoilt)
}
