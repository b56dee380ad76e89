//go:build integration

package cluster

import (
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/lunemq/lunemq/broker/admin/progress/progresstest"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/cmd/e2e/e2etest"
)

// TestAcceptance_ClusterTakenOut: a dead node is removed from the cluster, which keeps the
// retained messages. The node does not start before the command rejoin. Then it delivers the
// messages that waited for its sessions.
func TestAcceptance_ClusterTakenOut(t *testing.T) {
	t.Parallel() // it mostly waits
	x := e2etest.NewCluster(t)
	var line []string
	x.Prepare = func(i int, cmd *exec.Cmd) {
		if i == 3 {
			line = slices.Clone(cmd.Args)
		}
	}
	x.Start(1, 2, 3)
	x.AwaitConverged()
	away := packet.Connect{ClientID: "away", HasSessionExpiry: true, SessionExpiry: 3600}
	c, _ := x.Connect(3, away)
	c.Subscribe(mqtt.AtLeastOnce, "a")
	c.Close()
	x.AwaitConverged()
	pub, _ := x.Connect(3, packet.Connect{ClientID: "pub", CleanStart: true})
	for _, p := range []packet.Publish{{Topic: "a", QoS: 1, Payload: []byte("waits")}, {Topic: "kept", QoS: 1, Retain: true, Payload: []byte("1")}} {
		if code := pub.Publish(p); code.IsError() {
			t.Fatal(code)
		}
	}
	x.AwaitConverged()
	x.Kill(3)
	x.Until("node 3 is dead", func() bool {
		out, err := x.Admin(1, "cluster", "leave", "node="+x.Name(3))
		if err == nil && !strings.Contains(out, "have ended with "+x.Name(3)+": 1.") {
			t.Errorf("the answer lacks the number of sessions: %s", out)
		}
		return err == nil
	})
	x.AwaitConverged()
	kept := func(i int) {
		t.Helper()
		if out, err := x.Admin(i, "retain", "show"); err != nil || !strings.Contains(out, "kept") {
			t.Errorf("node %d retains: %v\n%s", i, err, out)
		}
	}
	kept(1)
	kept(2)
	if out, err := exec.Command(line[0], line[1:]...).CombinedOutput(); err == nil || !strings.Contains(string(out), "run lunemq rejoin to make it a new member") {
		t.Fatalf("a node that was taken out starts: %v\n%s", err, out)
	}
	line[slices.Index(line, "serve")] = "rejoin"
	if out, err := exec.Command(line[0], line[1:]...).CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	x.Start(3)
	x.AwaitConverged()
	kept(3)
	c, ack := x.Connect(1, away)
	if m := c.Take(); !ack.SessionPresent || string(m.Payload) != "waits" {
		t.Errorf("session present %v, got %q", ack.SessionPresent, m.Payload)
	}
}

// TestAcceptance_ClusterLeaveBroken: a node that cannot leave yet reports that in the answer of
// the command. If the command is interrupted, the node stays and serves clients. Later it can
// leave.
func TestAcceptance_ClusterLeaveBroken(t *testing.T) {
	t.Parallel() // it mostly waits
	x := e2etest.StartCluster(t)
	c, _ := x.Connect(2, packet.Connect{ClientID: "away", HasSessionExpiry: true, SessionExpiry: 3600})
	c.Subscribe(mqtt.AtLeastOnce, "a")
	c.Close()
	x.AwaitConverged()
	x.Kill(2)
	pub, _ := x.Connect(1, packet.Connect{ClientID: "pub", CleanStart: true})
	if code := pub.Publish(packet.Publish{Topic: "a", QoS: 1, Payload: []byte("waits")}); code.IsError() {
		t.Fatal(code)
	}
	cmd := exec.Command(e2etest.Binary(t, "lunemq-admin"), "--socket", filepath.Join(x.Data(1), "admin.sock"), "cluster", "leave", "node="+x.Name(1), "--kill_sessions", "--yes", "--summary-interval=1")
	terminal := progresstest.Open(t)
	cmd.Stderr = terminal.TTY
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	for range 2 {
		terminal.Await("messages are queued here for " + x.Name(2))
	}
	if err := cmd.Process.Signal(os.Interrupt); err != nil {
		t.Fatal(err)
	}
	_ = cmd.Wait()
	x.Until("clients are served again", func() bool {
		_, ack := x.Connect(1, packet.Connect{ClientID: "pub", CleanStart: true})
		return ack != nil && !ack.Code.IsError()
	})
	x.Start(2)
	x.AwaitConverged()
	if out, err := x.Admin(1, "cluster", "leave", "node="+x.Name(1), "--kill_sessions"); err != nil {
		t.Errorf("%v\n%s", err, out)
	}
	if err := x.Nodes[1].Cmd.Wait(); err != nil {
		t.Errorf("the node that left: %v\n%s", err, x.Nodes[1].Log)
	}
	x.Nodes[1] = nil
	c, _ = x.Connect(3, packet.Connect{ClientID: "away", HasSessionExpiry: true, SessionExpiry: 3600})
	c.Take()
}
