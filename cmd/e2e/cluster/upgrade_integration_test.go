//go:build integration

package cluster

import (
	"bytes"
	"fmt"
	"os/exec"
	"testing"
	"time"

	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/cluster/transport/link"
	"github.com/lunemq/lunemq/cmd/e2e/e2etest"
)

// TestAcceptance_ClusterUpgrade: the nodes of a cluster run the earlier version that
// "packaging/previous cluster" prints, and are replaced one by one while clients publish. Both versions work
// together: no message is lost, and those of QoS 2 arrive once.
func TestAcceptance_ClusterUpgrade(t *testing.T) {
	t.Parallel() // it mostly waits
	x := e2etest.NewCluster(t)
	x.Replicas = 0
	older := [4]bool{1: true, 2: true, 3: true}
	x.Prepare = func(i int, cmd *exec.Cmd) {
		if older[i] {
			cmd.Path = e2etest.Binary(t, "previous/lunemq")
		}
	}
	x.Start(1, 2, 3)
	x.AwaitConverged()
	subs := x.Subscribers(3, 3)
	x.AwaitConverged()
	var down time.Duration
	for i := 3; i > 0; i-- {
		x.AwaitReplicated() // else no other machine could run the node
		next, last := 1+i%3, 1+(i+1)%3
		l := x.Publish(mqtt.ExactlyOnce, next, last)
		l.More(200)
		subs[0].Connect(next) // the others are there until the node stops
		l.More(100)
		began := time.Now()
		x.Seen.Broken(i, 0)
		x.Nodes[i].Stop()
		x.Nodes[i] = nil
		for _, s := range subs[1:] {
			s.Connect(last)
		}
		l.More(200)
		older[i] = false
		x.Start(i)
		down = max(down, time.Since(began))
		x.AwaitConverged()
		for _, s := range subs {
			s.Connect(i)
		}
		l.More(200)
		l.EndPromptly()
		checkRetained(x, i)
	}
	took := x.CheckHistory()
	t.Logf("%d messages of QoS 2 acknowledged while three nodes were replaced by a later version, each within %v; all had arrived %v after the last message",
		x.Seen.Acked.Load(), down, took)
	x.CheckOneSession(subs)
	for i := 1; i <= 3; i++ {
		if !x.Nodes[i].Logs(fmt.Sprint("version=", link.Newest)) {
			t.Errorf("node %d speaks no new version with anybody:\n%s", i, x.Nodes[i].Log)
		}
	}
}

// checkRetained checks that what is retained at each node is known at the others, whether they had
// subscribers for it or not. n makes the topics new.
func checkRetained(x *e2etest.Cluster, n int) {
	x.T.Helper()
	sub, _ := x.Connect(1, packet.Connect{ClientID: "sub", CleanStart: true})
	sub.Subscribe(mqtt.AtLeastOnce, fmt.Sprintf("kept/%d/+", n))
	x.AwaitConverged()
	payload := func(from int) []byte { return bytes.Repeat([]byte{byte(from)}, 1000) }
	for from := 1; from <= 3; from++ {
		c, _ := x.Connect(from, packet.Connect{ClientID: "pub", CleanStart: true})
		c.Publish(packet.Publish{Topic: fmt.Sprintf("kept/%d/%d", n, from), QoS: mqtt.AtLeastOnce, Retain: true, Payload: payload(from)})
		if m := sub.Take(); !bytes.Equal(m.Payload, payload(from)) {
			x.T.Errorf("node 1 got %d bytes from node %d", len(m.Payload), from)
		}
	}
	x.AwaitConverged()
	for at := 1; at <= 3; at++ {
		c, _ := x.Connect(at, packet.Connect{ClientID: "late", CleanStart: true})
		for from := 1; from <= 3; from++ {
			c.Subscribe(mqtt.AtLeastOnce, fmt.Sprintf("kept/%d/%d", n, from))
			if m := c.Take(); !bytes.Equal(m.Payload, payload(from)) {
				x.T.Errorf("node %d keeps %d bytes from node %d", at, len(m.Payload), from)
			}
		}
	}
}
