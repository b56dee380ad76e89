//go:build integration

package cluster

import (
	"fmt"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/cmd/e2e/e2etest"
)

// TestAcceptance_ReplicasLater: a cluster without replicas gets them by a restart of one node after the other. What waited
// for clients before then survives the loss of a disk.
func TestAcceptance_ReplicasLater(t *testing.T) {
	x := e2etest.StartCluster(t)
	subs := x.Subscribers(3, 3)
	x.AwaitConverged()
	x.Queue(subs)
	x.Replicas = 0
	for n := 1; n <= 3; n++ {
		x.Fail(n, "stopped")
		if x.Start(n); n < 3 {
			x.AwaitConverged()
			x.AwaitReplicated()
		}
	}
	if out, err := x.Admin(1, "cluster", "show", "--wait=60"); err != nil || strings.Count(out, "3 of 3") != 3 {
		t.Errorf("%v\n%s", err, out)
	}
	x.Fail(3, "killed with its disk")
	x.CheckIntact(subs, 1)
	x.Start(3)
	x.AwaitReplicated()
}

// TestAcceptance_ReplicasOffAndOn: a cluster goes from three replicas to one and back, by restarts of one node after the
// other. cluster show --wait returns after each restart, and no waiting message is lost.
func TestAcceptance_ReplicasOffAndOn(t *testing.T) {
	x := e2etest.StartReplicated(t)
	subs := x.Subscribers(3, 3)
	x.AwaitConverged()
	x.Queue(subs)
	for _, x.Replicas = range []int{1, 3} {
		for n := 1; n <= 3; n++ {
			x.Fail(n, "stopped")
			x.Start(n)
			x.AwaitConverged()
			x.AwaitReplicated()
		}
		want := fmt.Sprint(x.Replicas, " of ", x.Replicas)
		if out, err := x.Admin(1, "cluster", "show", "--wait=60"); err != nil || strings.Count(out, want) != 3 {
			t.Errorf("%v, want %s\n%s", err, want, out)
		}
	}
	x.Fail(3, "killed with its disk")
	x.CheckIntact(subs, 1)
}

// TestAcceptance_QuorumLost: two of three machines are killed at once. The third serves clients without
// persistent sessions, with QoS 0. When another one is back, all is there again.
func TestAcceptance_QuorumLost(t *testing.T) {
	x := e2etest.StartReplicated(t)
	subs := x.Subscribers(2, 3)
	x.AwaitConverged()
	l := x.Publish(mqtt.AtLeastOnce, 3, 3)
	l.More(300)
	l.End()
	x.Connect(1, packet.Connect{ClientID: "clean", CleanStart: true})
	x.AwaitConverged()
	x.Kill(1)
	x.Kill(2)
	x.Until("durable clients are refused", func() bool {
		_, ack := x.Connect(3, packet.Connect{ClientID: "new", HasSessionExpiry: true, SessionExpiry: 60})
		return ack == nil || ack.Code.IsError()
	})
	began := time.Now()
	c, ack := x.Connect(3, packet.Connect{ClientID: "clean", CleanStart: true})
	if took := time.Since(began); took > 5*time.Second {
		t.Errorf("it waited %v, though a session without expiry does not come back", took)
	}
	if ack == nil || ack.Code.IsError() {
		t.Fatalf("a client without a durable session got %+v\n%s", ack, x.Nodes[3].Log)
	}
	c.Subscribe(mqtt.AtMostOnce, "a")
	c.Publish(packet.Publish{Topic: "a", Payload: []byte("alone")})
	c.Take()
	x.Until("there is an alarm", func() bool {
		out, _ := x.Admin(3, "alarm", "show") // fails, since the others do not answer
		return strings.Contains(out, "no_quorum")
	})
	x.Start(1, 2)
	x.Nodes[3].AwaitReady() // it restarts, since its store has advanced without it
	x.AwaitConverged()
	x.AwaitReplicated()
	x.CheckIntact(subs, 3)
}

// TestAcceptance_LowDiskHandover: a machine that is short of disk space hands its node over while QoS 2 messages flow,
// and gets it back. The setting lasts until the restart that the handover causes.
func TestAcceptance_LowDiskHandover(t *testing.T) {
	t.Parallel() // it mostly waits
	x := e2etest.StartReplicated(t)
	subs := x.Subscribers(2, 3)
	x.AwaitConverged()
	l := x.Publish(mqtt.ExactlyOnce, 1, 2)
	l.More(100)
	if out, err := x.Admin(3, "set", "min_free_disk=1000000GB"); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	x.Nodes[3].AwaitReady()
	x.AwaitConverged()
	x.AwaitReplicated()
	l.End()
	x.CheckIntact(subs, 3)
}

// TestAcceptance_StartAlone: one of three machines starts while the other two are lost. It serves clients without persistent
// sessions, and refuses messages that persistent clients of other nodes wait for. It restarts with its store when
// another machine is back.
func TestAcceptance_StartAlone(t *testing.T) {
	x := e2etest.StartReplicated(t)
	retainer, _ := x.Connect(1, packet.Connect{ClientID: "retainer", CleanStart: true})
	retainer.Publish(packet.Publish{Topic: "a", QoS: mqtt.AtLeastOnce, Retain: true, Payload: []byte("retained")})
	x.Until("the third machine has the retained message", func() bool {
		out, _ := x.Admin(3, "retain", "show")
		return strings.Contains(out, "retained")
	})
	subs := x.Subscribers(2, 1)
	x.AwaitConverged()
	for n := 1; n <= 3; n++ {
		x.Kill(n)
	}
	x.Start(3)
	if _, ack := x.Connect(3, packet.Connect{ClientID: "new", HasSessionExpiry: true, SessionExpiry: 60}); ack != nil {
		t.Errorf("a client with a durable session got %+v", ack)
	}
	c, ack := x.Connect(3, packet.Connect{ClientID: "retainer", CleanStart: true})
	if ack == nil || ack.Code.IsError() {
		t.Fatalf("a client without a durable session got %+v\n%s", ack, x.Nodes[3].Log)
	}
	c.Subscribe(mqtt.AtMostOnce, "a")
	if m := c.Take(); string(m.Payload) != "retained" {
		t.Errorf("got %s", m.Payload)
	}
	c.Publish(packet.Publish{Topic: "a", QoS: mqtt.AtLeastOnce, Payload: []byte("alone")})
	if m := c.Take(); string(m.Payload) != "alone" {
		t.Errorf("got %s", m.Payload)
	}
	if code := c.Publish(packet.Publish{Topic: "load/1", QoS: mqtt.AtLeastOnce, Payload: []byte("lost")}); !code.IsError() {
		t.Error("a message was acknowledged that a durable client of another node waits for")
	}
	x.Start(1)
	x.Nodes[3].AwaitReady()
	x.Start(2)
	x.AwaitConverged()
	x.AwaitReplicated()
	x.CheckIntact(subs, 3)
}

// TestAcceptance_FirstNode: a broker with sessions becomes the first node of a cluster. It serves its clients until the
// other nodes run, then they have replicas.
func TestAcceptance_FirstNode(t *testing.T) {
	t.Parallel() // it mostly waits
	x := e2etest.NewCluster(t)
	x.Replicas, x.Set = 0, []string{"cluster.etcd.mode=off"}
	x.Start(1)
	subs := x.Subscribers(1, 1)
	x.Fail(1, "stopped")
	x.Set = nil
	x.Start(1)
	if !subs[0].Connect(1) {
		t.Error("the session is gone before there is a cluster")
	}
	x.Start(2, 3)
	x.Nodes[1].AwaitReady()
	x.AwaitConverged()
	x.AwaitReplicated()
	if !subs[0].Connect(2) {
		t.Error("the session is gone")
	}
}

// TestAcceptance_TwoNodes: of two nodes each has the only replica of its store. One that has lost its disk joins as a new
// node.
func TestAcceptance_TwoNodes(t *testing.T) {
	t.Parallel() // it mostly waits
	x := e2etest.NewCluster(t)
	x.Replicas, x.Peers = 0, 1
	x.Start(1, 2)
	x.AwaitConverged()
	x.AwaitReplicated()
	says(x, 2, "ok", "api-key", "add", "key=kept")
	x.Fail(2, "killed with its disk")
	says(x, 1, "nothing was changed", "api-key", "delete", "key=kept")
	x.Start(2)
	x.AwaitConverged()
	x.AwaitReplicated()
	keepsRecords(x, 2)
}

// TestAcceptance_ReplicasRebuild: two of three machines are gone for good, and the third was restarted. All nodes go on there,
// with what waited for their clients. The others join with empty disks.
func TestAcceptance_ReplicasRebuild(t *testing.T) {
	x := e2etest.StartReplicated(t)
	subs := x.Subscribers(3, 3)
	x.AwaitConverged()
	x.Queue(subs)
	says(x, 2, "ok", "api-key", "add", "key=kept")
	x.Fail(3, "killed with its disk")
	x.Fail(2, "killed with its disk")
	x.Fail(1, "killed")
	started := make(chan struct{})
	go func() {
		defer close(started)
		x.Start(1)
	}()
	x.Until("the node says for which machines it waits", func() bool {
		out, _ := x.Admin(1, "cluster", "show")
		return strings.Count(out, "start it") == 2
	})
	out, err := x.Admin(1, "cluster", "rebuild", "--yes")
	<-started
	if err != nil {
		t.Fatalf("%v\n%s\n%s", err, out, x.Nodes[1].Log)
	}
	x.Until("all nodes run on the first machine", func() bool {
		out, _ := x.Admin(1, "cluster", "show")
		if strings.Contains(out, "cluster rebuild") {
			t.Fatalf("a rebuild is advised after the rebuild:\n%s", out)
		}
		return strings.Count(out, "1 of 3") == 3
	})
	listening := regexp.MustCompile(`listener=tcp.default address=(\S+)`).FindAllStringSubmatch(x.Nodes[1].Log.String(), -1)
	for x.Nodes[1].Ready["tcp.default"] != listening[len(listening)-1][1] { // it had started alone, and has restarted
		x.Nodes[1].AwaitReady()
	}
	x.CheckIntact(subs, 1)
	x.Start(2, 3)
	x.AwaitConverged()
	x.AwaitReplicated()
	keepsRecords(x, 3)
}

// TestAcceptance_ReplicasAllLost: three of four machines are lost with their disks, and with all replicas of one store. The
// machine of that node starts with an empty disk. An operator follows its advice until it is a member again.
func TestAcceptance_ReplicasAllLost(t *testing.T) {
	t.Parallel() // it mostly waits
	x := e2etest.NewCluster(t)
	x.Replicas, x.Peers = 0, 1
	var lines [5][]string
	x.Prepare = func(i int, cmd *exec.Cmd) { lines[i] = slices.Clone(cmd.Args) }
	x.Start(1)
	x.Start(2, 3, 4)
	x.AwaitConverged()
	x.AwaitReplicated()
	for n := 2; n <= 4; n++ {
		x.Fail(n, "killed with its disk")
	}
	var shown string
	x.Until("the first machine goes on alone", func() bool {
		_, _ = x.Admin(1, "cluster", "rebuild", "--yes") // fails if it is too early, or done
		shown, _ = x.Admin(1, "cluster", "show")
		return strings.Count(shown, "1 of 3") == 3
	})
	lost := 0 // depends on the order of the members, which is random
	for n := 2; n <= 4; n++ {
		if regexp.MustCompile(`(?m)^\| ` + x.Name(n) + ` .*\? of 3`).MatchString(shown) {
			lost = n
		}
	}
	x.Start(slices.DeleteFunc([]int{2, 3, 4}, func(n int) bool { return n == lost })...)
	line := lines[lost]
	if err := e2etest.Mkdir(x.Data(lost)); err != nil {
		t.Fatal(err)
	}
	exited := make(chan string, 1)
	go func() {
		out, _ := exec.CommandContext(t.Context(), line[0], line[1:]...).CombinedOutput()
		exited <- string(out)
	}()
	advice := "run cluster leave node=" + x.Name(lost) + " --yes, then lunemq rejoin"
	x.Until("cluster show advises cluster leave", func() bool {
		out, _ := x.Admin(1, "cluster", "show")
		return strings.Contains(out, advice)
	})
	x.Until("doctor advises the same", func() bool {
		out, _ := x.Admin(1, "doctor")
		return strings.Contains(out, advice)
	})
	x.Until("the node is taken out", func() bool {
		_, err := x.Admin(1, "cluster", "leave", "node="+x.Name(lost), "--yes")
		return err == nil
	})
	x.Until("the node exits", func() bool { return len(exited) > 0 })
	if out := <-exited; !strings.Contains(out, "run lunemq rejoin to make it a new member") {
		t.Fatalf("the node exits without advice:\n%s", out)
	}
	line[slices.Index(line, "serve")] = "rejoin"
	if out, err := exec.Command(line[0], line[1:]...).CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	waited := make(chan error, 1)
	go func() { // begins before the node has its admin socket
		_, err := x.Admin(lost, "cluster", "show", "--wait=85")
		waited <- err
	}()
	x.Start(lost)
	if err := <-waited; err != nil {
		t.Errorf("cluster show --wait does not outlast the start: %v", err)
	}
	x.AwaitConverged()
	x.AwaitReplicated()
	x.CheckReplicas(4)
}

// TestAcceptance_ReplicasLeave: the machine of a node is gone for good. The node leaves the cluster while it is failed over.
// Its sessions migrate to the others with what waits for their clients. Its machine joins again as a new member.
func TestAcceptance_ReplicasLeave(t *testing.T) {
	x := e2etest.StartReplicated(t)
	subs := x.Subscribers(2, 3)
	x.AwaitConverged()
	x.Queue(subs[:1])
	x.Fail(3, "killed with its disk")
	x.Until("the node runs as a guest", func() bool {
		out, err := x.Admin(1, "cluster", "show")
		return err == nil && strings.Contains(out, "failed over to") && strings.Count(out, "true") == 3
	})
	x.Until("doctor names the missing copies", func() bool {
		out, _ := x.Admin(1, "doctor")
		return strings.Count(out, "2 of 3 replicas are current") == 3
	})
	if out, err := x.Admin(1, "cluster", "leave", "node="+x.Name(3), "--kill_sessions"); err != nil {
		t.Fatalf("%v\n%s\n%s\n%s", err, out, x.Nodes[1].Log, x.Nodes[2].Log)
	}
	for i, s := range subs {
		if !s.Connect(1 + i) {
			t.Errorf("the session of %s is gone", s.ID)
		}
	}
	x.CheckHistory()
	x.Start(3)
	x.AwaitConverged()
	x.AwaitReplicated()
}

// TestAcceptance_ReplicasLeaveWhileFrozen: a machine returns after its node has left and its replicas were replaced. It disconnects its
// clients and stops.
func TestAcceptance_ReplicasLeaveWhileFrozen(t *testing.T) {
	x := e2etest.StartReplicated(t)
	subs := x.Subscribers(2, 3)
	x.AwaitConverged()
	x.Queue(subs)
	d := x.Nodes[3]
	_ = d.Cmd.Process.Signal(syscall.SIGSTOP)
	x.Until("the node has left", func() bool {
		_, err := x.Admin(1, "cluster", "leave", "node="+x.Name(3), "--kill_sessions")
		return err == nil
	})
	x.Nodes[3] = nil
	x.AwaitReplicated()
	_ = d.Cmd.Process.Signal(syscall.SIGCONT)
	late := time.AfterFunc(time.Minute, func() { _ = d.Cmd.Process.Kill() })
	_ = d.Cmd.Wait()
	if !late.Stop() || !strings.Contains(d.Log.String(), "run lunemq rejoin") {
		t.Errorf("the machine has not stopped with a remedy:\n%s", d.Log)
	}
	x.CheckIntact(subs, 1)
}

// TestAcceptance_ReplicasGrow: a cluster grows from one node to five, and shrinks to one again, while messages wait for
// clients. Each store has three replicas while there are three machines.
func TestAcceptance_ReplicasGrow(t *testing.T) {
	x := e2etest.NewCluster(t)
	x.Replicas, x.Peers = 0, 1
	for n := 1; n <= 5; n++ {
		x.Start(n)
		x.AwaitConverged()
		x.AwaitReplicated()
		x.CheckReplicas(n)
	}
	subs := x.Subscribers(5, 1)
	x.AwaitConverged()
	for i, s := range subs {
		s.Connect(1 + i) // so that each node has a session
	}
	x.Queue(subs)
	for n := 5; n > 1; n-- {
		d := x.Nodes[n]
		out, err := x.Admin(n, "cluster", "leave", "node="+x.Name(n))
		if err != nil {
			t.Fatalf("%v\n%s\n%s", err, out, d.Log)
		}
		if n == 5 && !strings.Contains(out, "with their messages: 1.") || strings.Contains(out, "stores are not replicated") != (n == 3) {
			t.Errorf("one of %d nodes leaves, and answers %s", n, out)
		}
		if err := d.Cmd.Wait(); err != nil {
			t.Errorf("%v\n%s", err, d.Log)
		}
		x.Nodes[n] = nil
		x.AwaitReplicated()
		x.CheckReplicas(n - 1)
	}
	x.CheckIntact(subs, 1)
}

// TestAcceptance_ReplicasLeaveTogether: three of five machines are stopped as soon as their cluster leave returns, as by Kubernetes.
// In any order of the ring, they have the quorum of a store that stays.
func TestAcceptance_ReplicasLeaveTogether(t *testing.T) {
	x := e2etest.NewCluster(t)
	x.Replicas, x.Peers = 0, 1
	for n := 1; n <= 5; n++ {
		x.Start(n)
		x.AwaitConverged()
	}
	x.AwaitReplicated()
	subs := x.Subscribers(5, 1)
	x.AwaitConverged()
	for i, s := range subs {
		s.Connect(1 + i)
	}
	x.Queue(subs)
	var leaving sync.WaitGroup
	for n := 3; n <= 5; n++ {
		leaving.Go(func() {
			if out, err := x.Admin(n, "cluster", "leave", "node="+x.Name(n)); err != nil {
				t.Errorf("%v\n%s\n%s", err, out, x.Nodes[n].Log)
			}
			_ = x.Nodes[n].Cmd.Process.Kill()
			_ = x.Nodes[n].Cmd.Wait()
		})
	}
	leaving.Wait()
	x.Nodes[3], x.Nodes[4], x.Nodes[5] = nil, nil, nil
	x.AwaitReplicated()
	x.CheckIntact(subs, 1)
}
