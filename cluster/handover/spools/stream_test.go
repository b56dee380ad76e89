package spools_test

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lunemq/lunemq/broker"
	"github.com/lunemq/lunemq/broker/admin"
	"github.com/lunemq/lunemq/broker/brokertest"
	"github.com/lunemq/lunemq/broker/limits/ledger"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/broker/plugins/stream"
	"github.com/lunemq/lunemq/broker/store"
	"github.com/lunemq/lunemq/cluster/clustertest"
	"github.com/lunemq/lunemq/cluster/clustertest/scenario"
	"github.com/lunemq/lunemq/telemetry/alarm"
)

// history is the stream s of the topic a on all nodes.
type history struct {
	t *testing.T

	mu    sync.Mutex
	acked []string
}

func openWithStream(t *testing.T, nodes int, o clustertest.Options) (*clustertest.Nodes, *history) {
	rules := filepath.Join(t.TempDir(), "acl")
	if err := os.WriteFile(rules, []byte("topic #\ntopic read $stream/#\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	o.Set = append(o.Set, "stream.s.topic=a", "acl.acl_file="+rules)
	o.Plugins = func() []broker.Plugin { return []broker.Plugin{stream.Plugin()} }
	x := clustertest.Open(t, nodes, o)
	scenario.Converge(x)
	return x, &history{t: t}
}

// fill publishes count messages with padding at each node in turn, one per millisecond.
func (h *history) fill(name string, count, padding int, nodes ...*clustertest.Node) {
	for i := range count {
		text := fmt.Sprint(name, "-", i)
		m := &mqtt.Message{Topic: "a", QoS: mqtt.AtLeastOnce, Payload: []byte(text + strings.Repeat(" ", padding))}
		_ = nodes[i%len(nodes)].Node.Publish(context.Background(), m, func(err error) { // a refused message is not acknowledged
			h.mu.Lock()
			defer h.mu.Unlock()
			if err == nil {
				h.acked = append(h.acked, text)
			}
		})
		scenario.Sleep(time.Millisecond)
	}
}

// follow subscribes a new client to the stream.
func follow(n *clustertest.Node, id, start string) *brokertest.Client {
	c, _ := n.Connect(packet.Connect{ClientID: id, CleanStart: true})
	c.Subscribe(mqtt.AtLeastOnce, "$stream/s@"+start)
	return c
}

func takeTexts(c *brokertest.Client, count int) (texts []string) {
	for range count {
		texts = append(texts, strings.TrimSpace(string(c.Take().Payload)))
	}
	return texts
}

// check checks that a client, which has got some messages, gets each acknowledged one once. It returns them all.
func (h *history) check(c *brokertest.Client, got ...string) []string {
	h.t.Helper()
	h.mu.Lock()
	want := slices.Clone(h.acked)
	h.mu.Unlock()
	got = append(got, takeTexts(c, len(want)-len(got))...)
	if !slices.Equal(slices.Sorted(slices.Values(got)), slices.Sorted(slices.Values(want))) || len(want) == 0 {
		h.t.Fatalf("got %q\nwant %q", got, want)
	}
	c.Silent(3 * time.Second)
	return got
}

// checkOrder is check for the order of publication.
func (h *history) checkOrder(c *brokertest.Client, got ...string) {
	h.t.Helper()
	if got = h.check(c, got...); !slices.Equal(got, h.acked) {
		h.t.Errorf("out of order: %q", got)
	}
}

// export runs stream read on a node, and calls meanwhile after it has begun.
func export(t *testing.T, n *clustertest.Node, meanwhile func(), args ...string) (lines int, err error) {
	commands := admin.NewRegistry()
	if err := commands.Add(n.Broker.Commands()...); err != nil {
		t.Fatal(err)
	}
	call, err := commands.Parse(append([]string{"stream", "read", "name=s"}, args...))
	if err != nil {
		t.Fatal(err)
	}
	result, err := commands.Execute(t.Context(), call)
	if err != nil {
		return 0, err
	}
	meanwhile()
	var out strings.Builder
	err = result.(admin.Stream).Run(t.Context(), &out)
	return strings.Count(out.String(), `"topic":"a"`), err
}

func streamMetric(n *clustertest.Node, name string) int64 {
	return int64(n.Catalogue.Snapshot(time.Now()).Get("stream_" + name).Value)
}

func TestStream_MergesNodesByArrival(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x, h := openWithStream(t, 3, clustertest.Options{Latency: 5 * time.Millisecond})
		h.fill("alone", 100, 4<<10, x.Node(3))
		h.fill("all", 400, 4<<10, x.Node(1), x.Node(2), x.Node(2), x.Node(3))
		c := follow(x.Node(1), "c", "earliest")
		h.checkOrder(c)
		live := follow(x.Node(2), "live", "latest")
		h.acked = nil
		h.fill("live", 30, 0, x.Node(1), x.Node(2), x.Node(3))
		h.check(c)
		h.check(live)
		if n, err := export(t, x.Node(2), func() {}); n != 530 || err != nil {
			t.Errorf("%d lines, %v", n, err)
		}
	})
}

func TestStream_SessionResumesOnAnyNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x, h := openWithStream(t, 3, clustertest.Options{ReplicaCount: 3, Failover: 15 * time.Second})
		c, _ := x.Node(1).Connect(scenario.Persistent("c"))
		c.Subscribe(mqtt.AtLeastOnce, "$stream/s")
		c.Close()
		h.fill("m", 120, 0, x.Node(1), x.Node(2), x.Node(3))
		var got []string
		for _, at := range []int{2, 3, 1} {
			c = scenario.ExpectResumed(t, x.Node(at))
			got = append(got, takeTexts(c, 30)...)
			scenario.Sleep(time.Second)
		}
		x.Node(1).Kill() // with its disk
		x.Node(1).Start()
		scenario.Converge(x)
		h.checkOrder(scenario.ExpectResumed(t, x.Node(2)), got...)
	})
}

func TestStream_NodeIsAway(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x, h := openWithStream(t, 3, clustertest.Options{})
		h.fill("m", 30, 0, x.Node(1), x.Node(2), x.Node(3))
		if n, err := export(t, x.Node(1), x.Node(3).Kill); n != 20 || !errors.Is(err, admin.ErrIncomplete) {
			t.Errorf("%d lines, %v", n, err)
		}
		if _, err := export(t, x.Node(1), func() {}); !errors.Is(err, admin.ErrUnreachable) {
			t.Errorf("got %v", err)
		}
		if n, err := export(t, x.Node(1), func() {}, "--partial"); n != 20 || err == nil || errors.Is(err, admin.ErrIncomplete) {
			t.Errorf("%d lines, %v", n, err)
		}
		began := time.Now()
		c, live := follow(x.Node(1), "c", "earliest"), follow(x.Node(1), "live", "latest")
		got := takeTexts(c, 20)
		if took := time.Since(began); took > 5*time.Second {
			t.Errorf("the other nodes' messages took %v", took)
		}
		x.Node(3).Start()
		scenario.Converge(x)
		h.fill("later", 3, 0, x.Node(3))
		h.check(c, got...)
		h.acked = h.acked[30:]
		h.check(live)
	})
}

func TestStream_NodesLeave(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x, h := openWithStream(t, 4, clustertest.Options{Latency: 2 * time.Millisecond})
		h.fill("m", 400, 32<<10, x.Node(1), x.Node(2), x.Node(3), x.Node(4))
		done, slow := follow(x.Node(4), "done", "earliest"), follow(x.Node(4), "slow", "earliest")
		all, some := h.check(done), takeTexts(slow, 50)
		for _, n := range []*clustertest.Node{x.Node(2), x.Node(1)} { // the second has the partition of the first
			var load sync.WaitGroup
			load.Go(func() { h.fill(n.Name, 300, 0, n, x.Node(3)) })
			scenario.Sleep(50 * time.Millisecond)
			if err := n.Admin("cluster", "leave", "node="+n.Name); err != nil {
				t.Fatal(err)
			}
			load.Wait()
			n.Shutdown()
		}
		scenario.Sleep(2 * time.Second)
		h.check(done, all...)
		h.check(slow, some...)
		x.Node(3).Kill()
		x.Node(3).Start()
		scenario.Converge(x)
		h.checkOrder(follow(x.Node(4), "new", "earliest"))
		if gaps := streamMetric(x.Node(4), "gaps"); gaps != 0 {
			t.Errorf("%d gaps", gaps)
		}
	})
}

// TestStream_LeaveIsInterrupted: the other node has committed the beginning of the partition, but its answer is lost.
func TestStream_LeaveIsInterrupted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var strike atomic.Pointer[func()]
		x, h := openWithStream(t, 2, clustertest.Options{Disk: func(b *store.Batch) {
			if slices.ContainsFunc(b.Ops, func(op store.Op) bool {
				return op.Kind == store.Append && strings.HasPrefix(op.Key.ClientID, store.SpoolPrefix+"stream.")
			}) {
				if f := strike.Swap(nil); f != nil {
					(*f)()
				}
			}
		}})
		n := x.Node(2)
		h.fill("m", 100, 64<<10, n)
		strike.Store(new(func() { scenario.CutLink(x, 1, 2) }))
		if err := n.Admin("cluster", "leave", "node="+n.Name, "--timeout=2"); err == nil {
			t.Fatal("the node has left")
		}
		x.Heal()
		scenario.Converge(x)
		h.fill("after", 5, 0, n)
		c := follow(x.Node(1), "c", "earliest")
		if h.checkOrder(c); streamMetric(x.Node(1), "messages") == 0 {
			t.Error("nothing was copied")
		}
		if err := n.Leave(); err != nil {
			t.Fatal(err)
		}
		n.Shutdown()
		c.Silent(3 * time.Second)
		h.checkOrder(follow(x.Node(1), "new", "earliest"))
	})
}

// TestStream_NodeIsRestored: a backup from before a node left brings back a part of what another node has.
func TestStream_NodeIsRestored(t *testing.T) {
	for _, restored := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			x, h := openWithStream(t, 3, clustertest.Options{})
			n := x.Node(3)
			h.fill("before", 5, 0, n)
			backup := n.Backup()
			h.fill("later", 5, 0, n)
			c := follow(x.Node(2), "c", "earliest")
			got := h.check(c)
			if err := n.Leave(); err != nil {
				t.Fatal(err)
			}
			if n.Shutdown(); restored {
				n.Restore(backup)
			}
			n.Start()
			scenario.Converge(x)
			h.fill("after", 5, 0, n)
			h.checkOrder(c, got...)
			h.checkOrder(follow(n, "new", "earliest"))
			if got := len(n.Node.Log("stream.s").Partitions()); (got == 2) != restored {
				t.Errorf("restored %t: %d partitions", restored, got)
			}
		})
	}
}

func TestStream_ExpiresOnAllNodes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x, h := openWithStream(t, 3, clustertest.Options{Set: []string{"stream.s.max_age=1min"}})
		c, _ := x.Node(1).Connect(scenario.Persistent("c"))
		c.Subscribe(mqtt.AtLeastOnce, "$stream/s")
		c.Close()
		h.fill("old", 200, 0, x.Node(2), x.Node(3))
		if err := x.Node(3).Leave(); err != nil {
			t.Fatal(err)
		}
		x.Node(3).Shutdown()
		scenario.Sleep(40 * time.Second)
		if n, err := export(t, x.Node(1), func() {}); n != 200 || err != nil {
			t.Errorf("%d lines, %v", n, err)
		}
		h.acked = nil
		scenario.Sleep(30 * time.Second)
		h.fill("new", 2, 0, x.Node(2))
		scenario.Sleep(45 * time.Second)
		h.checkOrder(scenario.ExpectResumed(t, x.Node(1)))
		expired := streamMetric(x.Node(1), "expired") + streamMetric(x.Node(2), "expired")
		if gaps := streamMetric(x.Node(1), "gaps"); gaps == 0 || expired != 200 || len(x.Node(1).Node.Log("stream.s").Partitions()) != 1 {
			t.Errorf("%d gaps, %d expired", gaps, expired)
		}
	})
}

// TestStream_ClocksDiffer: node 2 has a message from when its clock was ahead.
func TestStream_ClocksDiffer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x, h := openWithStream(t, 2, clustertest.Options{})
		x.Node(2).Server.Inject(time.Now().Add(time.Hour), nil, &mqtt.Message{Topic: "a", QoS: mqtt.AtLeastOnce}, nil)
		scenario.Converge(x)
		c := follow(x.Node(1), "c", "latest")
		x.Node(2).Kill()
		x.Node(2).Start()
		scenario.Converge(x)
		h.fill("m", 4, 0, x.Node(2), x.Node(1))
		h.check(c)
		if lines, err := export(t, x.Node(1), func() {}); lines != 5 || err != nil {
			t.Errorf("stream read has %d of 5 messages: %v", lines, err)
		}
	})
}

func TestStream_DefinitionsDiffer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x, _ := openWithStream(t, 2, clustertest.Options{})
		for i, setting := range []string{"topic=b", "topic=a", "max_age=1h", "max_age=7d"} {
			x.Node(2).Set("stream.s." + setting)
			scenario.Sleep(65 * time.Second)
			if slices.ContainsFunc(x.Node(1).Alarms.Active(), func(a alarm.Alarm) bool { return a.Name == stream.AlarmDiffers }) != (i%2 == 0) {
				t.Errorf("%s: %v", setting, x.Node(1).Alarms.Active())
			}
		}
	})
}

// Each reader needs a page of each node, and there is memory for only a few pages.
func TestStream_ReadersShareScarceMemory(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x, h := openWithStream(t, 3, clustertest.Options{Latency: 5 * time.Millisecond})
		for i := range 12 {
			h.fill(fmt.Sprint(i), 7, i%4*20_000, x.Node(1), x.Node(2), x.Node(3))
		}
		var readers []*brokertest.Client
		for i := range 6 {
			readers = append(readers, follow(x.Node(1), fmt.Sprint(i), "earliest"))
		}
		pool := x.Node(1).Ledger.Pool(ledger.Budget{Name: "feed_messages", Limit: func() int64 { return 500_000 }})
		var reading sync.WaitGroup
		for _, c := range readers {
			reading.Go(func() { h.checkOrder(c) })
		}
		if reading.Wait(); pool.Used() != 0 {
			t.Errorf("still charged: %v", pool.Charges())
		}
	})
}

// publishTo stores a message at a node for each topic, with the topic as its payload.
func publishTo(t *testing.T, n *clustertest.Node, topics ...string) {
	t.Helper()
	pub, _ := n.Connect(packet.Connect{ClientID: "pub", CleanStart: true})
	defer pub.Close()
	for _, name := range topics {
		if code := pub.Publish(packet.Publish{Topic: name, Payload: []byte(name), QoS: mqtt.AtLeastOnce}); code.IsError() {
			t.Fatalf("%s: %v", name, code)
		}
	}
}

func expectTexts(t *testing.T, c *brokertest.Client, want ...string) {
	t.Helper()
	for _, text := range want {
		if got := takeTexts(c, 1)[0]; got != text {
			t.Fatalf("got %s, want %s of %q", got, text, want)
		}
	}
}

// reloadTopics sets the topics of the stream on each node in turn.
func reloadTopics(topics string, nodes ...*clustertest.Node) {
	for _, n := range nodes {
		scenario.Sleep(time.Second)
		n.Set("stream.s.topic=" + topics)
		scenario.Sleep(time.Second)
	}
}

func TestStream_RollingReloadAddsTopic(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x, _ := openWithStream(t, 2, clustertest.Options{})
		c, filtered := follow(x.Node(1), "c", "earliest"), follow(x.Node(1), "filtered", "earliest/a")
		for range 2 { // the second time, node 1 has removed the topic before
			reloadTopics("a,b", x.Node(2))
			publishTo(t, x.Node(2), "a", "b", "a")
			expectTexts(t, filtered, "a", "a")
			publishTo(t, x.Node(1), "a")
			expectTexts(t, filtered, "a")
			expectTexts(t, c, "a", "a")
			scenario.Sleep(40 * time.Second)
			reloadTopics("a,b", x.Node(1))
			expectTexts(t, c, "b", "a")
			reloadTopics("a", x.Node(1), x.Node(2))
		}
		c.Silent(3 * time.Second)
	})
}

func TestStream_RollingReloadRemovesTopic(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x, _ := openWithStream(t, 3, clustertest.Options{})
		reloadTopics("a,b", x.Node(1), x.Node(2))
		reloadTopics("a", x.Node(1))
		c, unaware := follow(x.Node(1), "c", "earliest"), follow(x.Node(3), "unaware", "earliest")
		publishTo(t, x.Node(2), "b", "a")
		expectTexts(t, c, "a")
		reloadTopics("a", x.Node(2))
		expectTexts(t, unaware, "a")
		expectTexts(t, follow(x.Node(2), "late", "earliest"), "a")
	})
}

func TestStream_NodeRestartsBeforeItAddsTopic(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x, _ := openWithStream(t, 2, clustertest.Options{})
		reloadTopics("a,b", x.Node(2))
		publishTo(t, x.Node(2), "b", "a")
		x.Node(1).Stop()
		x.Node(1).Start()
		scenario.Converge(x)
		c := follow(x.Node(1), "c", "earliest")
		reloadTopics("a,b", x.Node(1))
		expectTexts(t, c, "b", "a")
	})
}
