package sessions_test

import (
	"fmt"
	"log/slog"
	"math/rand/v2"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lunemq/lunemq/broker/brokertest"
	"github.com/lunemq/lunemq/broker/brokertest/longtest"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/cluster/clustertest"
	"github.com/lunemq/lunemq/cluster/clustertest/scenario"
)

// TestCluster_Takeover: a client finds its session, subscriptions and messages on
// whatever node it connects to, in order, and its old connection ends.
func TestCluster_Takeover(t *testing.T) {
	x := clustertest.Start(t, 3)
	first, ack := x.Node(1).Connect(scenario.Persistent("c"))
	if ack.SessionPresent {
		t.Fatal("session present before there was one")
	}
	first.Subscribe(mqtt.ExactlyOnce, "a/#")
	x.Together()
	pub, _ := x.Node(2).Connect(packet.Connect{ClientID: "pub", CleanStart: true})
	second, ack := x.Node(3).Connect(scenario.Persistent("c"))
	if !ack.SessionPresent {
		t.Error("the session was not found")
	}
	if d := first.Ended(); d == nil || d.Code != mqtt.SessionTakenOver {
		t.Errorf("the old connection ended with %+v", d)
	}
	for i := range 20 {
		pub.Publish(packet.Publish{Topic: "a/b", QoS: mqtt.QoS(1 + i%2), Payload: []byte(fmt.Sprint(i))})
	}
	c := &scenario.Receiver{Client: second, Held: map[uint16]bool{}}
	for i := range 5 {
		if m := c.Take(t); string(m.Payload) != fmt.Sprint(i) {
			t.Fatalf("got %s, want %d", m.Payload, i)
		}
	}
	second.Close()
	brokertest.Eventually(t, func() bool { return x.Node(3).Server.Connected.Load() == 0 })
	for i := 20; i < 200; i++ {
		pub.Publish(packet.Publish{Topic: "a/b", QoS: mqtt.QoS(1 + i%2), Payload: []byte(fmt.Sprint(i))})
	}
	third, ack := x.Node(2).Connect(scenario.Persistent("c"))
	if !ack.SessionPresent {
		t.Error("the session was not found again")
	}
	c.Client = third // its last answers may not have been read
	seen := map[mqtt.QoS]int{}
	for got := map[string]bool{}; len(got) < 195; {
		m := c.Take(t)
		n := 0
		_, _ = fmt.Sscan(string(m.Payload), &n)
		if n < seen[m.QoS] {
			t.Fatalf("%d after %d", n, seen[m.QoS])
		}
		if seen[m.QoS] = n; n >= 5 {
			got[string(m.Payload)] = true
		}
	}
	c.Quiet(t)
	for i := 1; i <= 3; i++ {
		x.Node(i).Balanced()
	}
}

// TestCluster_TakeoverUnderLoad: whatever is published while a session migrates from node to node reaches it once and
// in order.
func TestCluster_TakeoverUnderLoad(t *testing.T) {
	x := clustertest.Start(t, 3)
	const publishers, messages = 3, 300
	first, _ := x.Node(1).Connect(scenario.Persistent("c"))
	first.Subscribe(mqtt.ExactlyOnce, "p/+")
	c := &scenario.Receiver{Client: first, Held: map[uint16]bool{}}
	x.Together()
	var pubs sync.WaitGroup
	for p := range publishers {
		pub, _ := x.Node(p + 1).Connect(packet.Connect{ClientID: fmt.Sprint("pub", p), CleanStart: true})
		pubs.Go(func() {
			for i := range messages {
				pub.Publish(packet.Publish{Topic: fmt.Sprint("p/", p), QoS: mqtt.ExactlyOnce, Payload: []byte(fmt.Sprint(i))})
			}
		})
	}
	next := map[string]int{}
	total := 0
	take := func() {
		m := c.Take(t)
		if want := fmt.Sprint(next[m.Topic]); string(m.Payload) != want {
			t.Fatalf("%s: got %s, want %s", m.Topic, m.Payload, want)
		}
		next[m.Topic]++
		total++
	}
	for node := 2; total < publishers*messages; node++ {
		for range min(50, publishers*messages-total) {
			take()
		}
		if total == publishers*messages {
			break
		}
		next, ack := x.Node(1 + node%3).Connect(scenario.Persistent("c"))
		if !ack.SessionPresent {
			t.Fatal("the session was not found")
		}
		c.Client = next
	}
	pubs.Wait()
	for i := 1; i <= 3; i++ {
		x.Node(i).Balanced()
	}
}

// TestCluster_CleanStart: a client that wants a new session loses the one it has on
// another node, with its messages.
func TestCluster_CleanStart(t *testing.T) {
	x := clustertest.Start(t, 2)
	c, _ := x.Node(1).Connect(scenario.Persistent("c"))
	c.Subscribe(mqtt.AtLeastOnce, "a")
	c.Close()
	brokertest.Eventually(t, func() bool { return x.Node(1).Server.Connected.Load() == 0 })
	pub, _ := x.Node(1).Connect(packet.Connect{ClientID: "pub", CleanStart: true})
	pub.Publish(packet.Publish{Topic: "a", QoS: 1, Payload: []byte("old")})
	clean := scenario.Persistent("c")
	clean.CleanStart = true
	c, ack := x.Node(2).Connect(clean)
	if ack.SessionPresent {
		t.Error("session present after a clean start")
	}
	brokertest.Eventually(t, func() bool { return x.Node(1).Registry.Get(mqtt.SessionKey{ClientID: "c"}) == nil })
	brokertest.Eventually(t, func() bool { // the old owner takes part in routing until the migration is complete
		return pub.Publish(packet.Publish{Topic: "a", QoS: 1, Payload: []byte("new")}) == mqtt.NoMatchingSubscribers
	})
	c.Quiet()
}

// TestCluster_Shared: each message goes to one member, wherever the members are,
// and to none that is offline while another one is online.
func TestCluster_Shared(t *testing.T) {
	x := clustertest.Start(t, 3)
	var mu sync.Mutex
	got := map[string]int{}
	for i := 2; i <= 3; i++ {
		c, _ := x.Node(i).Connect(packet.Connect{ClientID: fmt.Sprint("m", i), CleanStart: true})
		c.Subscribe(mqtt.AtLeastOnce, "$share/g/a/+")
		go func() {
			for {
				p, err := c.Receive()
				if err != nil {
					return
				}
				if m, ok := p.(*packet.Publish); ok {
					mu.Lock()
					got[string(m.Payload)]++
					mu.Unlock()
					c.Send(&packet.Puback{PacketID: m.PacketID})
				}
			}
		}()
	}
	x.Together()
	pub, _ := x.Node(1).Connect(packet.Connect{ClientID: "pub", CleanStart: true})
	// Who is online is known a second after the subscription at the latest.
	brokertest.Eventually(t, func() bool {
		return pub.Publish(packet.Publish{Topic: "a/x", QoS: 1, Payload: []byte("first")}) == mqtt.Success
	})
	for i := range 100 {
		if code := pub.Publish(packet.Publish{Topic: "a/x", QoS: 1, Payload: []byte(fmt.Sprint(i))}); code != mqtt.Success {
			t.Fatalf("%d: %v", i, code)
		}
	}
	brokertest.Eventually(t, func() bool {
		mu.Lock()
		defer mu.Unlock()
		return len(got) == 101
	})
	mu.Lock()
	defer mu.Unlock()
	for m, n := range got {
		if n != 1 && m != "first" {
			t.Errorf("%s came %d times", m, n)
		}
	}
}

// TestCluster_Retained: what is retained on one node is on all of them, as is its
// end, and a node that was away has both when it returns.
func TestCluster_Retained(t *testing.T) {
	x := clustertest.Start(t, 3)
	pub, _ := x.Node(1).Connect(packet.Connect{ClientID: "pub", CleanStart: true})
	publish := func(topic, payload string) {
		pub.Publish(packet.Publish{Topic: topic, QoS: 1, Retain: true, Payload: []byte(payload)})
	}
	publish("r/1", "one")
	publish("r/2", "two")
	x.Together()
	x.Node(3).Stop()
	publish("r/1", "")
	publish("r/3", "three")
	x.Node(3).Start()
	x.Together()
	for i := 1; i <= 3; i++ {
		brokertest.Eventually(t, func() bool { return x.Node(i).Router.Retained().Len() == 2 })
		c, _ := x.Node(i).Connect(packet.Connect{ClientID: fmt.Sprint("sub", i), CleanStart: true})
		c.Subscribe(mqtt.AtLeastOnce, "r/#")
		got := map[string]string{}
		for range 2 {
			m := c.Take()
			got[m.Topic] = string(m.Payload)
		}
		if got["r/2"] != "two" || got["r/3"] != "three" {
			t.Errorf("node %d: %v", i, got)
		}
		c.Quiet()
	}
}

// TestCluster_RetainedAtOnce: a node that starts answers clients once it has all retained messages,
// also if copying them takes longer than other nodes are waited for.
func TestCluster_RetainedAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := clustertest.Start(t, 2)
		x.Node(2).Stop()
		pub, _ := x.Node(1).Connect(packet.Connect{ClientID: "pub", CleanStart: true})
		const n = 3000
		payload := make([]byte, 2000)
		for i := range n {
			rand.NewChaCha8([32]byte{byte(i), byte(i >> 8)}).Read(payload) // links compress
			pub.Publish(packet.Publish{Topic: fmt.Sprint("r/", i), QoS: 1, Retain: true, Payload: payload})
		}
		x.Slow(100 * time.Millisecond)
		x.Node(2).Start()
		c, _ := x.Node(2).Connect(packet.Connect{ClientID: "sub", CleanStart: true})
		c.Subscribe(mqtt.AtMostOnce, "r/#")
		for i := range n {
			if m := c.Take(); m == nil {
				t.Fatalf("%d of %d retained messages", i, n)
			}
		}
		x.Heal()
		scenario.Converge(x)
	})
}

// TestCluster_Will: the will of a client whose node dies is published once, when the node
// runs again, and not if the client has connected elsewhere meanwhile.
func TestCluster_Will(t *testing.T) {
	scenario.ThreeNodes(t, "killed", clustertest.Options{}, willOfKilledNode)
}

func willOfKilledNode(t *testing.T, x *clustertest.Nodes) {
	watcher, _ := x.Node(1).Connect(packet.Connect{ClientID: "watcher", CleanStart: true})
	watcher.Subscribe(mqtt.AtLeastOnce, "will/#")
	for _, id := range []string{"dies", "moves", "leaves"} {
		c, _ := x.Node(3).Connect(packet.Connect{ClientID: id, CleanStart: true, Will: &packet.Will{Topic: "will/" + id, Payload: []byte("gone"), QoS: 1}})
		if id == "leaves" {
			c.Send(&packet.Disconnect{})
			c.Ended()
		}
	}
	scenario.Converge(x)
	x.Node(3).Kill()
	brokertest.Eventually(t, func() bool { return x.Node(2).Cluster.Links() == 1 })
	x.Node(2).Connect(packet.Connect{ClientID: "moves", CleanStart: true})
	scenario.Quiesce() // node 2 asks for the will once, and does not wait for a node without replicas
	x.Node(3).Start()
	if m := watcher.Take(); m.Topic != "will/dies" {
		t.Errorf("got %s", m.Topic)
	}
	watcher.Silent(1500 * time.Millisecond)
}

// TestCluster_Storm: a client that connects a thousand times a second, to each node in turn, ends up
// with one session and nobody waits for it.
func TestCluster_Storm(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := clustertest.Open(t, 3, clustertest.Options{Latency: time.Millisecond, Log: slog.New(slog.DiscardHandler)})
		first, _ := x.Node(1).Connect(scenario.Persistent("c"))
		first.Subscribe(mqtt.AtLeastOnce, "a")
		scenario.Converge(x)
		for i := range longtest.Pick(200, 2000) {
			scenario.SendConnect(t, x.Node(1+i%3), scenario.Persistent("c"))
			scenario.Sleep(time.Millisecond)
		}
		began := time.Now()
		_, ack := x.Node(1).Connect(scenario.Persistent("c"))
		if took := time.Since(began); took > time.Second || !ack.SessionPresent {
			t.Errorf("connected after %v, session present: %v", took, ack.SessionPresent)
		}
		scenario.Converge(x) // connections from before may still have come
		c, _ := x.Node(1).Connect(scenario.Persistent("c"))
		scenario.Converge(x)
		at := 0
		for n := 1; n <= 3; n++ {
			if x.Node(n).Registry.Get(mqtt.SessionKey{ClientID: "c"}) != nil {
				at++
			}
		}
		if at != 1 {
			t.Errorf("%d nodes have the session", at)
		}
		pub, _ := x.Node(3).Connect(packet.Connect{ClientID: "pub", CleanStart: true})
		scenario.Publish(t, pub, mqtt.AtLeastOnce)
		c.Take()
	})
}
