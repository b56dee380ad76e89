package cluster_test

import (
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lunemq/lunemq/broker/brokertest"
	"github.com/lunemq/lunemq/broker/brokertest/longtest"
	"github.com/lunemq/lunemq/broker/brokertest/timetest"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/cluster/clustertest"
	"github.com/lunemq/lunemq/cluster/clustertest/scenario"
)

// TestGossip_Cost: how many bytes cross a link for what clients want, and for nothing.
func TestGossip_Cost(t *testing.T) {
	longtest.Only(t)
	synctest.Test(t, func(t *testing.T) {
		x := clustertest.Open(t, 2, clustertest.Options{Log: slog.New(slog.DiscardHandler)})
		crossed := func() int64 {
			other := x.Node(1).Cluster.Rows()[0]
			return other.BytesSent + other.BytesReceived
		}
		f := func(what string, limit float64, n int, do func()) {
			t.Helper()
			scenario.Converge(x)
			before := crossed()
			do()
			synctest.Wait()
			x.Together()
			got := float64(crossed()-before) / float64(n)
			if t.Logf("%.2f bytes per %s", got, what); got > limit {
				t.Errorf("%.2f bytes per %s, more than %.2f", got, what, limit)
			}
		}
		idle := func(what string) {
			t.Helper()
			f("second of two idle nodes, "+what, 300, 60, func() { scenario.Sleep(time.Minute) })
		}
		idle("which know nothing")
		const n = 10_000
		list := scenario.Filters(n)
		connect := func(id string, expiry uint32) *brokertest.Client {
			c, _ := x.Node(1).Connect(packet.Connect{ClientID: id, CleanStart: true, HasSessionExpiry: expiry > 0, SessionExpiry: expiry})
			return c
		}
		first, second := connect("first", 0), connect("second", 0)
		f("new filter", 48, n, func() { scenario.Subscribe(first, list) })
		f("further subscription to it", 0.1, n, func() { scenario.Subscribe(second, list) })
		for _, which := range []string{"first", "further"} {
			lasting := connect(which+" durable", 3600)
			f(which+" durable subscription to it", 24+float64(len(strings.Join(list, "")))/n, n, func() { scenario.Subscribe(lasting, list) })
		}
		idle("which know much")
	})
}

// TestGossip_Restart: a node that was away, stopped or killed, is told what has changed of persistent subscriptions and
// retained messages meanwhile, and not all that there is.
func TestGossip_Restart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := clustertest.Open(t, 2, clustertest.Options{Log: slog.New(slog.DiscardHandler)})
		const n = 5000
		list := scenario.Filters(n + 200)
		c, _ := x.Node(1).Connect(scenario.Persistent("c"))
		scenario.Subscribe(c, list[:n])
		retain(x.Node(1), [2]string{"large", strings.Repeat("x", 100_000)})
		for i, end := range []func(){x.Node(2).Stop, x.Node(2).Kill} {
			scenario.Converge(x)
			before := x.Node(1).Cluster.Rows()[0].BytesSent
			end()
			scenario.Subscribe(c, list[n+100*i:][:100])
			x.Node(2).Start()
			scenario.Converge(x)
			if got := x.Node(1).Cluster.Rows()[0].BytesSent - before; got > 30_000 {
				t.Errorf("a node that has missed 100 of %d subscriptions is sent %d bytes", n, got)
			}
		}
	})
}

// TestGossip_RestartAmidClients: a node that was stopped is told what has changed meanwhile of the subscriptions
// that end with their connections, too, and routes to the others.
func TestGossip_RestartAmidClients(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := clustertest.Open(t, 2, clustertest.Options{Log: slog.New(slog.DiscardHandler)})
		const n = 5000
		list := scenario.Filters(n + 100)
		c, _ := x.Node(1).Connect(packet.Connect{ClientID: "c", CleanStart: true})
		scenario.Subscribe(c, list[:n])
		scenario.Converge(x)
		before := x.Node(1).Cluster.Rows()[0].BytesSent
		x.Node(2).Shutdown()
		scenario.Sleep(time.Second) // else some of it is sent to a link that has ended
		scenario.Subscribe(c, list[n:])
		c.Send(&packet.Unsubscribe{PacketID: 60_000, Filters: list[:10]})
		brokertest.Next[*packet.Unsuback](c)
		x.Node(2).Start()
		scenario.Converge(x)
		if got := x.Node(1).Cluster.Rows()[0].BytesSent - before; got > 15_000 { // all would be 110 thousand; connections that others replace take some, too
			t.Errorf("a node that has missed 110 changes is sent %d bytes", got)
		}
		for i, topic := range list {
			if got, want := x.Node(2).Inject(&mqtt.Message{Topic: topic}), min(1, i/10); got != want {
				t.Fatalf("%s is routed to %d receivers, want %d", topic, got, want)
			}
		}
	})
}

// TestGossip_Partition: two sides of a cluster are apart for a minute, in which clients of each subscribe
// to 5 thousand filters, and no longer to as many others. A second and a half after the end all know the
// same, and nothing is routed for subscriptions that are gone.
func TestGossip_Partition(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := clustertest.Open(t, 3, clustertest.Options{Log: slog.New(slog.DiscardHandler)})
		n := longtest.Pick(1000, 5000)
		list := scenario.Filters(4 * n)
		sides := map[int][]string{1: list[:2*n], 3: list[2*n:]}
		clients := map[int]*brokertest.Client{}
		for node, list := range sides {
			clients[node], _ = x.Node(node).Connect(packet.Connect{ClientID: fmt.Sprint("c", node), CleanStart: true})
			scenario.Subscribe(clients[node], list[:n])
		}
		scenario.Converge(x)
		scenario.CutLink(x, 1, 3)
		scenario.CutLink(x, 2, 3)
		scenario.Sleep(time.Minute)
		for node, list := range sides {
			scenario.Subscribe(clients[node], list[n:])
			clients[node].Send(&packet.Unsubscribe{PacketID: 60_000, Filters: list[:n]})
			brokertest.Next[*packet.Unsuback](clients[node])
		}
		x.Heal()
		scenario.Sleep(1500 * time.Millisecond)
		for node := 2; node <= 3; node++ {
			if x.Node(node).Cluster.Links() != 2 || x.Node(node).Cluster.Hash() != x.Node(1).Cluster.Hash() {
				t.Errorf("nodes 1 and %d do not know the same", node)
			}
		}
		for node, list := range sides {
			for i, topic := range list {
				if got, want := x.Node(4-node).Inject(&mqtt.Message{Topic: topic}), i/n; got != want {
					t.Fatalf("%s is routed to %d receivers, want %d", topic, got, want)
				}
			}
		}
	})
}

// gossips opens a cluster for benchmarks, which say how long it takes until all know.
func gossips(b *testing.B, n int) *clustertest.Nodes {
	return clustertest.Open(b, n, clustertest.Options{Log: slog.New(slog.DiscardHandler)})
}

// equal waits until all nodes know the same.
func equal(b *testing.B, x *clustertest.Nodes, n int) {
	b.Helper()
	for i := 2; i <= n; i++ {
		c := x.Node(i).Cluster
		if !timetest.Until(10*time.Minute, func() bool { return c.Links() == n-1 && c.Hash() == x.Node(1).Cluster.Hash() }) {
			b.Fatalf("node %d differs from node 1", i)
		}
	}
}

// report tells the median and the 99th percentile.
func report(b *testing.B, took []time.Duration) {
	slices.Sort(took)
	b.ReportMetric(took[len(took)/2].Seconds()*1000, "p50-ms")
	b.ReportMetric(took[len(took)*99/100].Seconds()*1000, "p99-ms")
	b.ReportMetric(0, "ns/op")
}

// BenchmarkGossip_Subscribe is from a SUBSCRIBE until two other nodes know it, while they do
// nothing and beside messages.
func BenchmarkGossip_Subscribe(b *testing.B) {
	for _, rate := range []int{0, 20_000} {
		b.Run(fmt.Sprint(rate, " messages a second"), func(b *testing.B) {
			x := gossips(b, 3)
			reader, _ := x.Node(2).Connect(packet.Connect{ClientID: "reader", CleanStart: true})
			reader.Subscribe(mqtt.AtMostOnce, "traffic")
			x.Together()
			go func() {
				for {
					if _, err := reader.Receive(); err != nil && b.Context().Err() != nil {
						return
					}
				}
			}()
			if rate > 0 {
				go func() {
					for tick := time.NewTicker(time.Millisecond); b.Context().Err() == nil; <-tick.C {
						for range rate / 1000 {
							x.Node(1).Inject(&mqtt.Message{Topic: "traffic", Payload: []byte("x")})
						}
					}
				}()
			}
			c, _ := x.Node(1).Connect(packet.Connect{ClientID: "c", CleanStart: true})
			var took []time.Duration
			for i := 0; b.Loop(); i++ {
				topic, began := fmt.Sprint("new/", i), time.Now()
				c.Subscribe(mqtt.AtMostOnce, topic)
				for n := 2; n <= 3; n++ {
					for x.Node(n).Inject(&mqtt.Message{Topic: topic}) == 0 {
						<-time.After(50 * time.Microsecond)
					}
				}
				took = append(took, time.Since(began))
				c.Take()
				c.Take()
			}
			report(b, took)
		})
	}
}

// BenchmarkGossip_Filters is from the last SUBACK of 100 thousand new filters until all nodes
// know them.
func BenchmarkGossip_Filters(b *testing.B) {
	var took []time.Duration
	for b.Loop() {
		x := gossips(b, 3)
		c, _ := x.Node(1).Connect(packet.Connect{ClientID: "c", CleanStart: true})
		scenario.Subscribe(c, scenario.Filters(100_000))
		began := time.Now()
		equal(b, x, 3)
		took = append(took, time.Since(began))
	}
	report(b, took)
}

// BenchmarkGossip_Join is from the start of a node until it knows a million filters, none of
// which it knew.
func BenchmarkGossip_Join(b *testing.B) { benchmarkStart(b, 2) }

// BenchmarkGossip_Restart is the same for a node that knew them when it stopped.
func BenchmarkGossip_Restart(b *testing.B) { benchmarkStart(b, 3) }

// benchmarkStart has so many nodes run while a client subscribes to a million filters, and then starts the third, or
// restarts it if it was among them.
func benchmarkStart(b *testing.B, before int) {
	var took []time.Duration
	for b.Loop() {
		x := gossips(b, 3)
		if before < 3 {
			x.Node(3).Shutdown()
		}
		c, _ := x.Node(1).Connect(packet.Connect{ClientID: "c", CleanStart: true})
		scenario.Subscribe(c, scenario.Filters(1_000_000))
		if equal(b, x, before); before == 3 {
			x.Node(3).Shutdown()
		}
		began := time.Now()
		x.Node(3).Start()
		equal(b, x, 3)
		took = append(took, time.Since(began))
	}
	report(b, took)
}

// BenchmarkGossip_Partition is from the end of a partition of a minute, on each side of which clients
// have subscribed to 10 thousand filters, until all nodes know the same.
func BenchmarkGossip_Partition(b *testing.B) {
	var took []time.Duration
	for b.Loop() {
		x := gossips(b, 3)
		scenario.CutLink(x, 1, 3)
		scenario.CutLink(x, 2, 3)
		brokertest.Eventually(b, func() bool { return x.Node(3).Cluster.Links() == 0 })
		list := scenario.Filters(20_000)
		for i, n := range []int{1, 3} {
			c, _ := x.Node(n).Connect(packet.Connect{ClientID: fmt.Sprint("c", n), CleanStart: true})
			scenario.Subscribe(c, list[i*10_000:][:10_000])
		}
		scenario.Sleep(time.Minute)
		began := time.Now()
		x.Heal()
		equal(b, x, 3)
		took = append(took, time.Since(began))
	}
	report(b, took)
}

// BenchmarkMove is from CONNECT to CONNACK of a client whose session is at another node, one of so
// many there.
func BenchmarkMove(b *testing.B) {
	for _, n := range []int{100, 30_000} {
		b.Run(fmt.Sprint(n), func(b *testing.B) {
			x := gossips(b, 3)
			for i := range n {
				c, _ := x.Node(1).Connect(scenario.Persistent(fmt.Sprint("c", i)))
				c.Subscribe(mqtt.AtLeastOnce, fmt.Sprint("to/", i))
				c.Send(&packet.Disconnect{})
				c.Close()
			}
			equal(b, x, 3)
			var took []time.Duration
			for i := 0; b.Loop(); i++ {
				began := time.Now()
				c, _ := x.Node(2 + i/n%2).Connect(scenario.Persistent(fmt.Sprint("c", i%n)))
				took = append(took, time.Since(began))
				c.Send(&packet.Disconnect{})
				c.Close()
			}
			report(b, took)
		})
	}
}

// BenchmarkMove_Death is the longest that clients wait for a CONNACK while another node, whose clients have 300
// thousand subscriptions, dies, and while it comes back.
func BenchmarkMove_Death(b *testing.B) {
	for b.Loop() {
		x := gossips(b, 3)
		c, _ := x.Node(1).Connect(packet.Connect{ClientID: "many", CleanStart: true})
		scenario.Subscribe(c, scenario.Filters(300_000))
		equal(b, x, 3)
		for _, step := range []struct {
			what string
			f    func()
		}{{"death-ms", x.Node(1).Kill}, {"return-ms", x.Node(1).Start}} {
			var worst time.Duration
			var done atomic.Bool
			time.AfterFunc(15*time.Second, func() { done.Store(true) })
			go step.f()
			for !done.Load() {
				began := time.Now()
				c, _ := x.Node(2).Connect(packet.Connect{ClientID: "c", CleanStart: true})
				worst = max(worst, time.Since(began))
				c.Close()
				<-time.After(time.Millisecond)
			}
			b.ReportMetric(worst.Seconds()*1000, step.what)
		}
	}
	b.ReportMetric(0, "ns/op")
}
