package migrator_test

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lunemq/lunemq/broker/brokertest"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/broker/store"
	"github.com/lunemq/lunemq/cluster/clustertest"
	"github.com/lunemq/lunemq/cluster/clustertest/scenario"
)

// TestMigration_Interrupted: the link between two nodes breaks for a moment while a session is copied from one to the other,
// and the owner comes back soon in any case. The session migrates again, whole, and gets what is published anywhere
// meanwhile.
func TestMigration_Interrupted(t *testing.T) {
	for breaks := range int64(4) {
		synctest.Test(t, func(t *testing.T) {
			var x *clustertest.Nodes
			var left atomic.Int64
			x = clustertest.Open(t, 3, clustertest.Options{Failover: 10 * time.Second, Latency: 2 * time.Millisecond, Disk: func(b *store.Batch) {
				copies := slices.ContainsFunc(b.Ops, func(op store.Op) bool { return op.Kind == store.Append && op.Key.ClientID == "c" })
				if copies && left.Load() > 0 && left.Add(-1) >= 0 {
					x.Sever(1, 2)
				}
			}})
			c, _ := x.Node(1).Connect(scenario.Persistent("c"))
			c.Subscribe(mqtt.ExactlyOnce, "a/+")
			scenario.Converge(x)
			c.Close()
			var sent atomic.Int64
			var ended atomic.Bool
			var all sync.WaitGroup
			for n := 1; n <= 3; n++ {
				pub, _ := x.Node(n).Connect(packet.Connect{ClientID: fmt.Sprint("pub", n), CleanStart: true})
				all.Go(func() {
					for !ended.Load() {
						if code := pub.Publish(packet.Publish{Topic: fmt.Sprint("a/", n), QoS: mqtt.ExactlyOnce, Payload: fmt.Appendf(nil, "%5000d", sent.Add(1))}); code.IsError() {
							t.Error(code)
						}
						<-time.After(time.Millisecond)
					}
				})
			}
			scenario.Sleep(500 * time.Millisecond)
			left.Store(breaks)
			c, ack := x.Node(2).Connect(scenario.Persistent("c"))
			if !ack.SessionPresent {
				t.Error("the session was not found")
			}
			scenario.Sleep(500 * time.Millisecond)
			ended.Store(true)
			all.Wait()
			if got := scenario.ReceiveAll(t, c); len(got) != int(sent.Load()) {
				t.Errorf("%d breaks: got %d messages of %d", breaks, len(got), sent.Load())
			}
		})
	}
}

// TestMigration_DecisionNotStored: the old owner releases a session, but its commit never completes, and after its
// restart the migration begins again. What it has received in between must not be lost with the new owner's first copy.
func TestMigration_DecisionNotStored(t *testing.T) {
	for _, qos := range []mqtt.QoS{mqtt.AtLeastOnce, mqtt.ExactlyOnce} {
		synctest.Test(t, func(t *testing.T) {
			var x *clustertest.Nodes
			var stalled atomic.Bool
			x = clustertest.Open(t, 3, clustertest.Options{Failover: 10 * time.Second, Disk: func(b *store.Batch) {
				leaves := slices.ContainsFunc(b.Ops, func(op store.Op) bool { return op.Kind == store.DeleteSession && op.Key.ClientID == "c" })
				if leaves && !stalled.Swap(true) {
					x.Node(1).Stall()
				}
			}})
			c, pub := scenario.ConnectPair(x, 1, 3)
			c.Close()
			var all sync.WaitGroup
			all.Go(func() { c, _ = x.Node(2).Connect(scenario.Persistent("c")) })
			scenario.Sleep(100 * time.Millisecond)
			if !stalled.Load() {
				t.Fatal("the session was not released")
			}
			all.Go(func() { scenario.Publish(t, pub, qos) })
			scenario.Sleep(500 * time.Millisecond)
			x.Node(1).Kill()
			x.Node(1).Start()
			all.Wait()
			scenario.Converge(x)
			if got := scenario.ReceiveAll(t, c); len(got) != 1 {
				t.Errorf("QoS %d: got %d messages, want 1", qos, len(got))
			}
		})
	}
}

// TestStopping: a node that stops gives no session with replicas away. A client that connects elsewhere waits until the
// node runs again, and finds its session there.
func TestStopping(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := clustertest.Open(t, 3, clustertest.Options{Failover: 10 * time.Second})
		c, _ := scenario.ConnectPair(x, 1, 3)
		x.Node(1).Cluster.Stopping()
		c.Close()
		c = scenario.SendConnect(t, x.Node(2), scenario.Persistent("c"))
		scenario.Sleep(time.Second)
		if n := x.Node(2).Registry.Len(); n != 0 {
			t.Errorf("node 2 has %d sessions while node 1 stops", n)
		}
		x.Node(1).Shutdown()
		x.Node(1).Start()
		if ack := brokertest.Next[*packet.Connack](c); !ack.SessionPresent {
			t.Error("the session was not found")
		}
	})
}

// TestLeave_Replicas: a dead node with replicas on other machines is not taken out by mistake: its messages would go with
// it.
func TestLeave_Replicas(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := clustertest.Open(t, 3, clustertest.Options{Failover: 10 * time.Second})
		x.Node(3).Kill()
		scenario.Sleep(time.Minute)
		leave := []string{"cluster", "leave", "node=" + x.Node(3).Name}
		if err := x.Node(1).Admin(leave...); err == nil || !strings.Contains(err.Error(), "is not running anywhere") {
			t.Errorf("got %v, want an error that says that it runs nowhere", err)
		}
		if err := x.Node(1).Admin(append(leave, "--yes")...); err != nil {
			t.Error(err)
		}
	})
}
