package cluster_test

import (
	"bytes"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lunemq/lunemq/broker/admin"
	"github.com/lunemq/lunemq/broker/brokertest"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/broker/store"
	"github.com/lunemq/lunemq/cluster/clustertest"
	"github.com/lunemq/lunemq/cluster/clustertest/scenario"
)

// TestCluster_RetainedTraffic: a retained message crosses each link once as gossip, and once more if the other node
// has subscribers. It is the same everywhere.
func TestCluster_RetainedTraffic(t *testing.T) {
	x := clustertest.Start(t, 3)
	sub, _ := x.Node(2).Connect(packet.Connect{ClientID: "sub", CleanStart: true})
	sub.Subscribe(mqtt.ExactlyOnce, "a/#")
	x.Together()
	sent := func() (n [2]int64) {
		for i, r := range x.Node(1).Cluster.Rows() {
			n[i] = r.BytesSent
		}
		return n
	}
	before := sent()
	pub, _ := x.Node(1).Connect(packet.Connect{ClientID: "pub", CleanStart: true})
	const messages, size = 30, 50_000
	payload := func(i int) []byte { return bytes.Repeat([]byte{byte(i)}, size) }
	for i := range messages {
		pub.Publish(packet.Publish{Topic: fmt.Sprint("a/", i), QoS: mqtt.QoS(i % 3), Retain: true, Payload: payload(i)})
		if m := sub.Take(); !bytes.Equal(m.Payload, payload(i)) || m.Retain {
			t.Fatalf("message %d: got %d bytes, retain %v", i, len(m.Payload), m.Retain)
		}
	}
	x.Together()
	for i, n := range sent() {
		want := [...]int64{2, 1}[i] * messages * size
		if n -= before[i]; n < want || n > want*11/10 {
			t.Errorf("%d bytes went to node %d for %d messages of %d bytes", n, i+2, messages, size)
		}
	}
	for n := 1; n <= 3; n++ {
		c, _ := x.Node(n).Connect(packet.Connect{ClientID: fmt.Sprint("late", n), CleanStart: true})
		for i := range messages {
			c.Subscribe(mqtt.AtMostOnce, fmt.Sprint("a/", i))
			if m := c.Take(); !bytes.Equal(m.Payload, payload(i)) || !m.Retain {
				t.Fatalf("node %d, message %d: got %d bytes, retain %v", n, i, len(m.Payload), m.Retain)
			}
		}
	}
}

// TestCluster_RetainedJoin has a topic's retained message replaced at one node all the time, while
// clients subscribe at the other. None misses a message behind the first. Only the one that was
// between the nodes when the client subscribed may come twice, retained and live.
func TestCluster_RetainedJoin(t *testing.T) {
	x := clustertest.Start(t, 2)
	all, _ := x.Node(2).Connect(packet.Connect{ClientID: "all", CleanStart: true})
	all.Subscribe(mqtt.AtMostOnce, "t")
	x.Together()
	var done atomic.Bool
	var publisher sync.WaitGroup
	publisher.Go(func() {
		for i := 1; !done.Load(); i++ {
			x.Node(1).Inject(&mqtt.Message{Topic: "t", Payload: fmt.Append(nil, i), Retain: true})
			all.Take()
		}
	})
	defer publisher.Wait()
	defer done.Store(true)
	for i := range 100 {
		c, _ := x.Node(2).Connect(packet.Connect{ClientID: fmt.Sprint("c", i), CleanStart: true})
		c.Subscribe(mqtt.AtMostOnce, "t")
		last := 0
		for k := range 5 {
			m, n := c.Take(), 0
			if _, err := fmt.Sscan(string(m.Payload), &n); err != nil || k > 0 && n != last+1 && (k > 1 || n != last) {
				t.Fatalf("client %d: message %d follows %d, %v", i, n, last, err)
			}
			last = n
		}
		c.Close()
	}
}

// TestCluster_Announced has clients publish at one node as soon as another client has its SUBACK
// at the other one. Each message comes, once, be it retained or not.
func TestCluster_Announced(t *testing.T) {
	x := clustertest.Start(t, 3)
	pub, _ := x.Node(1).Connect(packet.Connect{ClientID: "pub", CleanStart: true})
	for i := range 100 {
		c, _ := x.Node(2 + i%2).Connect(packet.Connect{ClientID: fmt.Sprint("c", i), CleanStart: true})
		topic, q := fmt.Sprint("t/", i), mqtt.QoS(i%3)
		c.Subscribe(q, topic)
		for k := range 3 {
			pub.Publish(packet.Publish{Topic: topic, QoS: q, Retain: i%4 > 0, Payload: fmt.Append(nil, k)})
		}
		for k := range 3 {
			if m := c.Take(); string(m.Payload) != fmt.Sprint(k) || m.Retain {
				t.Fatalf("client %d: got %q, retained %t, want %d", i, m.Payload, m.Retain, k)
			}
		}
		c.Quiet()
		c.Close()
	}
}

// TestCluster_RetainedMany has all retained messages replaced at another node while a client takes
// them one by one. It gets each new one once, and no older one behind that.
func TestCluster_RetainedMany(t *testing.T) {
	const topics = 200
	x := clustertest.Start(t, 2)
	publish := func(payload string) {
		for i := range topics {
			x.Node(1).Inject(&mqtt.Message{Topic: fmt.Sprint("t/", i), Payload: []byte(payload), Retain: true, QoS: mqtt.AtLeastOnce})
		}
	}
	publish("old")
	other, _ := x.Node(2).Connect(packet.Connect{ClientID: "other", CleanStart: true})
	other.Subscribe(mqtt.AtMostOnce, "t/#")
	x.Together()
	c, _ := x.Node(2).Connect(packet.Connect{Version: mqtt.V5, ClientID: "c", CleanStart: true, ReceiveMaximum: 1})
	c.Subscribe(mqtt.AtLeastOnce, "t/#")
	publish("new")
	for range topics {
		for other.Take().Retain { // what was there before
		}
	}
	got := map[string]string{}
	for fresh := 0; fresh < topics; {
		m := c.Take()
		if got[m.Topic] == "new" {
			t.Errorf("%s: %q follows the new message", m.Topic, m.Payload)
		}
		if got[m.Topic] = string(m.Payload); got[m.Topic] == "new" {
			fresh++
		}
	}
	c.Silent(50 * time.Millisecond)
}

// TestCluster_RetainedLater: a retained message that has waited for the link also crosses it twice, as gossip and for
// the subscriber.
func TestCluster_RetainedLater(t *testing.T) {
	synctest.Test(t, func(t *testing.T) { // where the two do not dial each other at once, and begin twice
		x := clustertest.Start(t, 2)
		sub, _ := x.Node(2).Connect(scenario.Persistent("sub"))
		sub.Subscribe(mqtt.ExactlyOnce, "a/#")
		x.Together()
		scenario.CutLink(x, 1, 2)
		brokertest.Eventually(t, func() bool { return x.Node(1).Cluster.Links() == 0 })
		before := x.Node(1).Cluster.Rows()[0].BytesSent
		pub, _ := x.Node(1).Connect(packet.Connect{ClientID: "pub", CleanStart: true})
		const messages, size = 15, 50_000
		payload := func(i int) []byte { return bytes.Repeat([]byte{byte(i)}, size) }
		for i := range messages {
			pub.Publish(packet.Publish{Topic: fmt.Sprint("a/", i), QoS: mqtt.QoS(1 + i%2), Retain: true, Payload: payload(i)})
		}
		x.Heal()
		for range messages {
			m := sub.Take()
			var i int
			if _, err := fmt.Sscanf(m.Topic, "a/%d", &i); err != nil || !bytes.Equal(m.Payload, payload(i)) {
				t.Fatalf("%s: got %d bytes, %v", m.Topic, len(m.Payload), err)
			}
		}
		x.Together()
		if n := x.Node(1).Cluster.Rows()[0].BytesSent - before; n < 2*messages*size || n > 2*messages*size*11/10 {
			t.Errorf("%d bytes were sent for %d messages of %d bytes", n, messages, size)
		}
	})
}

// TestCluster_RetainedMeanwhile: what was retained again at another node while a node was down is there afterwards. It
// hears that the one node has it no longer before it hears that the other has.
func TestCluster_RetainedMeanwhile(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := clustertest.Start(t, 3)
		retain := func(n int, topic string, round int) {
			c, _ := x.Node(n).Connect(packet.Connect{ClientID: "pub", CleanStart: true})
			c.Publish(packet.Publish{Topic: topic, QoS: mqtt.AtLeastOnce, Retain: true, Payload: fmt.Append(nil, round)})
			c.Close()
		}
		for round := range 40 {
			x.Node(3).Stop()
			retain(1+round%2, "a", round)
			retain(2-round%2, "b", round)
			scenario.Converge(x)
			x.Node(3).Start()
			scenario.Converge(x)
			for n := 1; n <= 3; n++ {
				for _, topic := range []string{"a", "b"} {
					if m := x.Node(n).Router.Retained().Get("", topic); m == nil || string(m.Payload) != fmt.Sprint(round) {
						t.Fatalf("round %d, node %d: %s is %v", round, n, topic, m)
					}
				}
			}
		}
	})
}

// TestCluster_RetainedDeleted: a node that had deleted a retained message itself deletes the next one
// when others do. It hears that the one node has it no longer before it hears that the other has
// deleted it.
func TestCluster_RetainedDeleted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := clustertest.Open(t, 3, clustertest.Options{Latency: time.Millisecond, Log: slog.New(slog.DiscardHandler)})
		retain := func(n int, payload string) {
			c, _ := x.Node(n).Connect(packet.Connect{ClientID: fmt.Sprint("pub", n), CleanStart: true})
			c.Publish(packet.Publish{Topic: "a", QoS: mqtt.AtLeastOnce, Retain: true, Payload: []byte(payload)})
			c.Close()
			scenario.Sleep(10 * time.Millisecond)
		}
		retain(3, "first")
		retain(3, "")
		retain(1, "second")
		x.Cut(2, 3)
		retain(2, "")
		x.Heal()
		scenario.Converge(x)
		for n := 1; n <= 3; n++ {
			if m := x.Node(n).Router.Retained().Get("", "a"); m != nil {
				t.Errorf("node %d still has %q", n, m.Payload)
			}
		}
	})
}

// TestCluster_RetainedLost: a node's disk has lost what was retained there last, as one that is restored from a backup has.
// The others know better, and the node has it from them.
func TestCluster_RetainedLost(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var lost atomic.Bool
		x := clustertest.Open(t, 3, clustertest.Options{Disk: func(b *store.Batch) {
			if lost.Load() {
				b.Ops = nil
			}
		}})
		pub, _ := x.Node(2).Connect(packet.Connect{ClientID: "pub", CleanStart: true})
		retain := func(topic, payload string) {
			pub.Publish(packet.Publish{Topic: topic, QoS: mqtt.AtLeastOnce, Retain: true, Payload: []byte(payload)})
		}
		pub.Close()
		for range 2 { // a session that has ended leaves its epoch
			c, _ := x.Node(2).Connect(scenario.Persistent("pub"))
			c.Close()
			scenario.Converge(x)
		}
		pub, _ = x.Node(2).Connect(packet.Connect{ClientID: "pub", CleanStart: true})
		scenario.Sleep(5 * time.Second)
		retain("a/changed", "old")
		retain("a/deleted", "old")
		retain("a/same", "old")
		scenario.Converge(x)
		lost.Store(true)
		retain("a/changed", "new")
		retain("a/deleted", "")
		retain("a/new", "new")
		scenario.Converge(x)
		x.Node(2).Kill()
		lost.Store(false)
		x.Node(2).Refuse() // and it lacks no less when it is let in
		x.Node(2).Start()
		scenario.Converge(x)
		for i, got := range scenario.Retained(x.Node(1), x.Node(2), x.Node(3)) {
			if want := "a/changed=new a/new=new a/same=old"; got != want {
				t.Errorf("node %d has %s, want %s", i+1, got, want)
			}
		}
	})
}

// TestCluster_RetainedCrash: a node has acknowledged that retained messages are deleted or replaced, and crashes
// before its log says so. The others hear of it when the node is back.
func TestCluster_RetainedCrash(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var crashes atomic.Bool
		x := clustertest.Open(t, 2, clustertest.Options{Log: slog.New(slog.DiscardHandler), Disk: func(b *store.Batch) {
			if crashes.Load() {
				b.Ops = slices.DeleteFunc(b.Ops, isRecord)
			}
		}})
		pub, _ := x.Node(1).Connect(packet.Connect{ClientID: "pub", CleanStart: true})
		retain := func(topic, payload string) {
			pub.Publish(packet.Publish{Topic: topic, QoS: mqtt.AtLeastOnce, Retain: true, Payload: []byte(payload)})
		}
		retain("deleted", "old")
		retain("replaced", "old")
		retain("kept", "old")
		scenario.Converge(x)
		scenario.CutLink(x, 1, 2)
		crashes.Store(true)
		retain("deleted", "")
		retain("replaced", "new")
		x.Node(1).Kill()
		crashes.Store(false)
		x.Heal()
		x.Node(1).Start()
		scenario.Converge(x)
		for i, got := range scenario.Retained(x.Node(1), x.Node(2)) {
			if want := "kept=old replaced=new"; got != want {
				t.Errorf("node %d has %s, want %s", i+1, got, want)
			}
		}
	})
}

// TestCluster_RetainedSince: a node has crashed before its log had that retained messages were deleted or replaced there.
// What others have retained while it was down is newer, and stays.
func TestCluster_RetainedSince(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var crashes atomic.Bool
		x := clustertest.Open(t, 2, clustertest.Options{Log: slog.New(slog.DiscardHandler), Disk: func(b *store.Batch) {
			if crashes.Load() {
				b.Ops = slices.DeleteFunc(b.Ops, isRecord)
			}
		}})
		retain := func(n int, deleted, replaced string) {
			pub, _ := x.Node(n).Connect(packet.Connect{ClientID: fmt.Sprint("pub", n), CleanStart: true})
			pub.Publish(packet.Publish{Topic: "deleted", QoS: mqtt.AtLeastOnce, Retain: true, Payload: []byte(deleted)})
			pub.Publish(packet.Publish{Topic: "replaced", QoS: mqtt.AtLeastOnce, Retain: true, Payload: []byte(replaced)})
			pub.Close()
		}
		retain(1, "old", "old")
		scenario.Converge(x)
		scenario.CutLink(x, 1, 2)
		crashes.Store(true)
		retain(1, "", "new")
		x.Node(1).Kill()
		crashes.Store(false)
		x.Heal()
		scenario.Sleep(time.Second)
		retain(2, "newest", "newest")
		x.Node(1).Start()
		scenario.Converge(x)
		for i, got := range scenario.Retained(x.Node(1), x.Node(2)) {
			if want := "deleted=newest replaced=newest"; got != want {
				t.Errorf("node %d has %s, want %s", i+1, got, want)
			}
		}
	})
}

// isRecord reports whether a change is one of the broker's own records.
func isRecord(op store.Op) bool {
	return op.Kind == store.PutRetained && op.Message.Mountpoint == store.InternalMountpoint
}

// TestCluster_RetainDeleteAcrossACutLink: a deletion by filter does not report success while a node may have further messages.
func TestCluster_RetainDeleteAcrossACutLink(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := clustertest.Open(t, 3, clustertest.Options{})
		scenario.Converge(x)
		n, commands := x.Node(1), admin.NewRegistry()
		if err := commands.Add(n.Broker.Commands()...); err != nil {
			t.Fatal(err)
		}
		commands.Join(n.Name, n.Cluster.Nodes())
		deleteAll := func() error {
			call, _ := commands.Parse([]string{"retain", "delete", "topic=#", "--yes"})
			_, err := commands.Execute(t.Context(), call)
			return err
		}
		scenario.CutLink(x, 1, 2)
		x.Node(2).Inject(&mqtt.Message{Topic: "a", Payload: []byte("x"), Retain: true})
		if err := deleteAll(); err == nil || !strings.Contains(err.Error(), x.Node(2).Name+" did not answer") {
			t.Errorf("got %v", err)
		}
		x.Heal()
		scenario.Converge(x)
		err := deleteAll()
		if scenario.Sleep(time.Second); err != nil || x.Node(2).Router.Retained().Get("", "a") != nil {
			t.Errorf("the message stays: %v", err)
		}
	})
}
