//go:build integration

package cluster

import (
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/lunemq/lunemq/broker/brokertest"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/cmd/e2e/e2etest"
)

// TestAcceptance_ClusterKill: the node of the subscribers is killed during a load with QoS 1. No
// acknowledged message is lost, and publishers can continue.
func TestAcceptance_ClusterKill(t *testing.T) {
	x := e2etest.StartCluster(t)
	subs := x.Subscribers(3, 3)
	x.AwaitConverged()
	l := x.Publish(mqtt.AtLeastOnce, 1, 1, 1, 1, 2, 2, 2, 2)
	l.More(3000)
	x.Kill(3)
	killed := time.Now()
	expectUnavailable(x, 2, subs[0])
	l.More(3000)
	x.Start(3)
	for i, s := range subs {
		if !s.Connect(1 + i) {
			t.Errorf("%s: its session is gone", s.ID)
		}
	}
	back := time.Since(killed)
	l.More(1000)
	longest := l.EndPromptly()
	took := x.CheckHistory()
	t.Logf("%d messages acknowledged, each for 3 subscribers whose node was killed; the longest wait of a publisher %v; subscribers were back after %v; all had arrived %v after the last message",
		x.Seen.Acked.Load(), longest, back, took)
	x.AwaitConverged()
	x.CheckOneSession(subs)
}

// TestIntegration_ClusterPowerCut: all nodes are killed at the same time during a load. After they
// start again on the same disks, every acknowledged message is delivered.
func TestIntegration_ClusterPowerCut(t *testing.T) {
	t.Parallel()
	x := e2etest.StartCluster(t)
	subs := x.Subscribers(3, 3)
	subs[0].Connect(1)
	x.AwaitConverged()
	for _, q := range []mqtt.QoS{mqtt.AtLeastOnce, mqtt.ExactlyOnce} {
		l := x.Publish(q, 1, 2, 3, 1, 2, 3)
		l.More(1000)
		l.Cut.Store(true)
		for i := 1; i <= 3; i++ {
			x.Kill(i)
		}
		l.End()
		began := time.Now()
		x.Start(1, 2, 3)
		t.Logf("three killed nodes were ready again after %v", time.Since(began))
		for i, s := range subs {
			if !s.Connect(1 + i) {
				t.Errorf("%s: its session is gone", s.ID)
			}
		}
		t.Logf("%d messages acknowledged; all had arrived after %v", x.Seen.Acked.Load(), x.CheckHistory())
	}
}

// TestAcceptance_ClusterMigration: sessions migrate between running nodes during a load with QoS 2.
// Messages arrive exactly once and in the order of each publisher.
func TestAcceptance_ClusterMigration(t *testing.T) {
	x := e2etest.StartCluster(t)
	subs := x.Subscribers(3, 1)
	x.AwaitConverged()
	l := x.Publish(mqtt.ExactlyOnce, 1, 2, 3, 1, 2, 3)
	const moves = 12
	var slowest time.Duration
	for i := range moves {
		l.More(150)
		for j, s := range subs {
			began := time.Now()
			if !s.Connect(1 + (i+j+1)%3) {
				t.Errorf("%s: its session was not found", s.ID)
			}
			slowest = max(slowest, time.Since(began))
		}
	}
	longest := l.End()
	took := x.CheckHistory()
	t.Logf("%d messages of QoS 2 acknowledged while 3 sessions moved %d times, the slowest within %v; the longest wait of a publisher %v; all had arrived %v after the last message",
		x.Seen.Acked.Load(), moves, slowest, longest, took)
	x.AwaitConverged()
	x.CheckOneSession(subs)
}

// TestAcceptance_ClusterFreeze: a node is paused and continues, once before the others consider it
// dead and once after that. Clients of other nodes are not delayed, no message is lost, and clients
// of the paused node find their sessions at other nodes afterwards.
func TestAcceptance_ClusterFreeze(t *testing.T) {
	t.Parallel() // it mostly waits
	x := e2etest.StartCluster(t)
	subs := x.Subscribers(4, 3)
	for _, s := range subs[:2] {
		s.Connect(1)
	}
	x.AwaitConverged()
	l := x.Publish(mqtt.AtLeastOnce, 1, 2, 1, 2)
	l.More(1000)
	x.Freeze(func() {
		expectUnavailable(x, 2, subs[3])
		l.More(200)
	})
	subs[3].Connect(2)
	l.More(500)
	x.AwaitConverged()
	x.Freeze(func() {
		x.Until("the node is missed", func() bool {
			out, _ := x.Admin(1, "cluster", "show")
			return strings.Contains(out, "false")
		})
		l.More(200)
	})
	x.AwaitConverged()
	subs[2].Connect(1)
	l.More(500)
	longest := l.EndPromptly()
	took := x.CheckHistory()
	t.Logf("%d messages acknowledged; the longest wait of a publisher %v; all had arrived %v after the last message", x.Seen.Acked.Load(), longest, took)
	x.AwaitConverged()
	x.CheckOneSession(subs)
}

// TestAcceptance_ClusterLeave: a node that leaves migrates its sessions and their messages to other
// nodes, and joins again when it starts. A node that has lost its data joins again too.
func TestAcceptance_ClusterLeave(t *testing.T) {
	t.Parallel() // it mostly waits
	x := e2etest.StartCluster(t)
	subs := x.Subscribers(5, 3)
	x.AwaitConverged()
	l := x.Publish(mqtt.ExactlyOnce, 1, 2)
	l.More(100)
	for _, s := range subs[1:] { // their messages wait on the node; one is connected
		_ = s.Conn.Close()
		<-s.Ended
	}
	l.More(300)
	if out, err := x.Admin(3, "cluster", "leave", "node="+x.Name(3)); err == nil || !strings.Contains(out, "--kill_sessions") {
		t.Errorf("a node with clients left: %v %s", err, out)
	}
	if out, err := x.Admin(1, "cluster", "leave", "node="+x.Name(3), "--kill_sessions"); err == nil || !strings.Contains(out, "run cluster leave on that node") {
		t.Errorf("another node that runs was taken out: %v %s", err, out)
	}
	began := time.Now()
	out, err := x.Admin(3, "cluster", "leave", "node="+x.Name(3), "--kill_sessions")
	if err != nil || !strings.HasSuffix(out, "Done\n") {
		t.Fatalf("%v\n%s\n%s", err, out, x.Nodes[3].Log)
	}
	left := time.Since(began)
	if err := x.Nodes[3].Cmd.Wait(); err != nil {
		t.Errorf("the node that left: %v\n%s", err, x.Nodes[3].Log)
	}
	x.Nodes[3] = nil
	for i, s := range subs {
		if !s.Connect(1 + i%2) {
			t.Errorf("%s: its session was not handed over", s.ID)
		}
	}
	l.More(100)
	longest := l.End()
	took := x.CheckHistory()
	t.Logf("%d messages acknowledged; 5 sessions were handed over within %v; the longest wait of a publisher %v; all had arrived %v after the last message", x.Seen.Acked.Load(), left, longest, took)
	for i := 1; i <= 2; i++ {
		if out, err := x.Admin(i, "cluster", "show"); err != nil || strings.Contains(out, x.Name(3)) || strings.Count(out, "true") != 2 {
			t.Errorf("cluster show on node %d: %v\n%s", i, err, out)
		}
	}
	x.Start(3) // it rejoins with the disk it had
	x.AwaitConverged()
	x.Kill(3)
	if err := os.RemoveAll(x.Data(3)); err != nil {
		t.Fatal(err)
	}
	began = time.Now()
	x.Start(3)
	t.Logf("a node that was killed and lost its data was ready after %v", time.Since(began))
	x.AwaitConverged()
	c, _ := x.Connect(3, packet.Connect{ClientID: "new", CleanStart: true})
	c.Subscribe(mqtt.AtLeastOnce, "new")
	x.AwaitConverged()
	pub, _ := x.Connect(1, packet.Connect{ClientID: "pub", CleanStart: true})
	if code := pub.Publish(packet.Publish{Topic: "new", QoS: 1, Payload: []byte("hello")}); code != mqtt.Success {
		t.Error(code)
	}
	c.Take()
}

// TestAcceptance_ClusterStorm: a client connects a thousand times a second, to each node in turn.
// One session remains, and the client can resume it at once on any node.
func TestAcceptance_ClusterStorm(t *testing.T) {
	x := e2etest.StartCluster(t)
	id := packet.Connect{Version: mqtt.V5, ClientID: "storm", HasSessionExpiry: true, SessionExpiry: 3600}
	const connects = 3000
	began := time.Now()
	for i := range connects {
		c := brokertest.NewClient(t, x.Dial(1+i%3), mqtt.V5)
		c.Send(&id)
		<-time.After(time.Until(began.Add(time.Duration(i) * time.Millisecond)))
	}
	storm := time.Since(began)
	x.Until("the last connections of the storm to arrive", func() bool { // on a busy machine one may overtake the next
		_, ack := x.Connect(1, id)
		return ack != nil && !ack.Code.IsError()
	})
	var took []time.Duration
	for i := range 100 {
		began := time.Now()
		if _, ack := x.Connect(1+i%3, id); ack.Code.IsError() || !ack.SessionPresent {
			t.Fatalf("the client is told %v, session present: %v", ack.Code, ack.SessionPresent)
		}
		took = append(took, time.Since(began))
	}
	x.Until("one session", func() bool { return len(x.Sessions("storm")) == 1 })
	slices.Sort(took)
	t.Logf("%.0f connects a second; after that a session is at another node within %v at the median, %v at the 95th percentile", connects/storm.Seconds(), took[50], took[95])
}

// expectUnavailable checks that a node refuses a subscriber because it cannot reach its session.
func expectUnavailable(x *e2etest.Cluster, node int, s *e2etest.Subscriber) {
	x.T.Helper()
	_, ack := x.Connect(node, packet.Connect{ClientID: s.ID, HasSessionExpiry: true, SessionExpiry: 3600})
	if ack == nil || ack.Code != mqtt.ServerUnavailable {
		x.T.Errorf("%s gets %+v, want Server unavailable", s.ID, ack)
	}
}
