package cluster_test

import (
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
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

// TestCluster_Publish: a message reaches the clients of every node, once, with the
// quality of service they asked for.
func TestCluster_Publish(t *testing.T) {
	x := clustertest.Start(t, 3)
	var subs []*brokertest.Client
	for i := 1; i <= 3; i++ {
		c, _ := x.Node(i).Connect(packet.Connect{ClientID: fmt.Sprint("sub", i), CleanStart: true})
		c.Subscribe(mqtt.ExactlyOnce, "a/#", "a/+")
		subs = append(subs, c)
	}
	x.Together()
	pub, _ := x.Node(1).Connect(packet.Connect{ClientID: "pub", CleanStart: true})
	for q := range mqtt.QoS(3) {
		for i := range 10 {
			if code := pub.Publish(packet.Publish{Topic: "a/b", QoS: q, Payload: []byte(fmt.Sprint(q, i))}); code.IsError() {
				t.Fatal(code)
			}
		}
	}
	for i, c := range subs {
		seen := map[mqtt.QoS]int{}
		for range 30 {
			m := c.Take()
			if want := fmt.Sprint(m.QoS, seen[m.QoS]); string(m.Payload) != want {
				t.Fatalf("node %d: got %s, want %s", i+1, m.Payload, want)
			}
			seen[m.QoS]++
		}
		c.Quiet()
	}
}

// TestCluster_OncePerNode: a message crosses a link once, however many clients there want it.
func TestCluster_OncePerNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := clustertest.Start(t, 2)
		const size = 10_000
		crosses := func(clients int, q mqtt.QoS) {
			t.Helper()
			scenario.Converge(x)
			before := x.Node(1).Cluster.Rows()[0].BytesSent
			x.Node(1).Inject(&mqtt.Message{Topic: "a/b", QoS: q, Payload: make([]byte, size)})
			synctest.Wait()
			if got := x.Node(1).Cluster.Rows()[0].BytesSent - before; got < size || got > size+size/10 {
				t.Errorf("%d bytes cross the link for a message of %d bytes with QoS %d and %d clients", got, size, q, clients)
			}
		}
		for i := range 20 {
			c, _ := x.Node(2).Connect(packet.Connect{ClientID: fmt.Sprint("sub", i), CleanStart: i%2 == 0, HasSessionExpiry: true, SessionExpiry: 60})
			c.Subscribe(mqtt.ExactlyOnce, "a/+", "a/b")
		}
		for q := range mqtt.QoS(3) {
			crosses(20, q)
		}
	})
}

// TestCluster_SYS: what nodes say of themselves below $SYS stays with their own clients.
func TestCluster_SYS(t *testing.T) {
	acl := filepath.Join(t.TempDir(), "acl")
	if err := os.WriteFile(acl, []byte("topic $SYS/#\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	synctest.Test(t, func(t *testing.T) {
		x := clustertest.Start(t, 2, "acl.acl_file="+acl)
		var subs []*brokertest.Client
		for i := 1; i <= 2; i++ {
			c, _ := x.Node(i).Connect(packet.Connect{ClientID: fmt.Sprint("sub", i), CleanStart: true})
			c.Subscribe(mqtt.AtLeastOnce, "$SYS/#")
			subs = append(subs, c)
		}
		scenario.Converge(x)
		x.Node(1).Inject(&mqtt.Message{Topic: "$SYS/node1/x", QoS: mqtt.AtLeastOnce, Retain: true, Payload: []byte("x")})
		scenario.Converge(x)
		subs[0].Take()
		subs[1].Quiet()
		late, _ := x.Node(2).Connect(packet.Connect{ClientID: "late", CleanStart: true})
		late.Subscribe(mqtt.AtLeastOnce, "$SYS/#")
		late.Quiet()
	})
}

// TestCluster_LostWrites: a node's disk has lost changes that the other nodes know. The tables are corrected when it returns.
func TestCluster_LostWrites(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var full atomic.Bool
		x := clustertest.Open(t, 2, clustertest.Options{Disk: func(b *store.Batch) {
			if full.Load() {
				b.Reset()
			}
		}})
		c, _ := x.Node(2).Connect(scenario.Persistent("c"))
		c.Subscribe(mqtt.AtLeastOnce, "kept")
		scenario.Converge(x)
		full.Store(true)
		c.Subscribe(mqtt.AtLeastOnce, "lost")
		c.Send(&packet.Unsubscribe{PacketID: 99, Filters: []string{"kept"}})
		brokertest.Await[*packet.Unsuback](c)
		c.Publish(packet.Publish{Topic: "r", QoS: mqtt.AtLeastOnce, Retain: true, Payload: []byte("retained")})
		scenario.Converge(x)
		x.Node(2).Kill()
		full.Store(false)
		x.Node(2).Start()
		began := time.Now()
		if x.Together(); time.Since(began) > time.Second {
			t.Errorf("it took %v", time.Since(began))
		}
		pub, _ := x.Node(1).Connect(packet.Connect{ClientID: "pub", CleanStart: true})
		for topic, want := range map[string]mqtt.ReasonCode{"kept": mqtt.Success, "lost": mqtt.NoMatchingSubscribers} {
			if code := pub.Publish(packet.Publish{Topic: topic, QoS: mqtt.AtLeastOnce, Payload: []byte("x")}); code != want {
				t.Errorf("%s: %v, want %v", topic, code, want)
			}
		}
		if n := x.Node(2).Router.Retained().Len(); n != 1 {
			t.Errorf("%d retained messages", n)
		}
	})
}

// TestCluster_SlowStop: a node stops although its periodic check runs meanwhile.
func TestCluster_SlowStop(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		began := time.Now()
		x := clustertest.Open(t, 2, clustertest.Options{Log: slog.New(slog.DiscardHandler)})
		x.Node(2).Connect(scenario.Persistent("c")) // it does not close its connection after DISCONNECT
		scenario.Sleep(9500*time.Millisecond - time.Since(began))
		x.Node(2).Shutdown()
	})
}
