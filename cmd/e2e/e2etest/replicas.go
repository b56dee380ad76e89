//go:build integration

package e2etest

import (
	"fmt"
	"os"
	"strings"
	"syscall"
	"testing"

	"github.com/lunemq/lunemq/broker/brokertest/timetest"
	"github.com/lunemq/lunemq/broker/mqtt"
)

// StartReplicated starts three nodes with replicas of their stores on all machines.
func StartReplicated(t *testing.T) *Cluster {
	t.Helper()
	x := NewCluster(t)
	x.Replicas = 0
	x.Start(1, 2, 3)
	x.AwaitConverged()
	x.AwaitReplicated()
	return x
}

// AwaitReplicated waits until no node is failed over and all replicas are current.
func (x *Cluster) AwaitReplicated() {
	x.T.Helper()
	for i, d := range x.Nodes {
		if d != nil {
			if out, err := x.Admin(i, "cluster", "show", "--wait=60"); err != nil {
				for i, d := range x.Nodes {
					if d != nil {
						x.T.Logf("node %d:\n%s", i, d.Log)
					}
				}
				x.T.Fatalf("%v\n%s", err, out)
			}
		}
	}
}

// Fail ends the process of a machine. fault is "stopped", "killed" or "killed with its disk".
func (x *Cluster) Fail(n int, fault string) {
	x.T.Helper()
	d := x.Nodes[n]
	signal := func(s syscall.Signal) {
		if err := d.Cmd.Process.Signal(s); err != nil {
			x.T.Fatal(err)
		}
	}
	switch fault {
	case "stopped":
		signal(syscall.SIGTERM)
	default:
		x.Kill(n)
		if fault != "killed" {
			if err := os.RemoveAll(x.Data(n)); err != nil {
				x.T.Fatal(err)
			}
		}
		return
	}
	defer timetest.KillLater(d.Cmd.Process)()
	if err := d.Cmd.Wait(); err != nil {
		x.T.Errorf("%v\n%s", err, d.Log)
	}
	x.Nodes[n] = nil
}

// Queue disconnects clients, and publishes messages that wait for them.
func (x *Cluster) Queue(subs []*Subscriber) {
	x.T.Helper()
	for _, s := range subs {
		_ = s.Conn.Close()
		<-s.Ended
	}
	l := x.Publish(mqtt.AtLeastOnce, 1, 2)
	l.More(300)
	l.End()
}

// CheckIntact checks that all subscribers find their sessions at a node, and get each message that was acknowledged.
func (x *Cluster) CheckIntact(subs []*Subscriber, node int) {
	x.T.Helper()
	for _, s := range subs {
		if !s.Connect(node) {
			x.T.Errorf("the session of %s is gone", s.ID)
		}
	}
	x.CheckHistory()
}

// CheckReplicas checks that each of some nodes has the expected number of replicas.
func (x *Cluster) CheckReplicas(nodes int) {
	x.T.Helper()
	of, finding := 1, "replication needs three nodes"
	if nodes > 2 {
		of, finding = 3, "3 of 3 replicas are current: the cluster tolerates the loss of one machine" // the rest depends on etcd's reserve
	}
	x.Until("doctor says of each node: "+finding, func() bool {
		out, _ := x.Admin(1, "doctor") // other findings may fail it
		return strings.Count(out, finding) == nodes
	})
	if out, err := x.Admin(1, "cluster", "show"); err != nil || strings.Count(out, fmt.Sprintf("%d of %d", of, of)) != nodes {
		x.T.Errorf("%v, want %d of %d copies of %d nodes\n%s", err, of, of, nodes, out)
	}
}
