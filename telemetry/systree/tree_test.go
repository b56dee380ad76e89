package systree

import (
	"flag"
	"fmt"
	"math"
	"os"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/telemetry/metric"
	"github.com/lunemq/lunemq/telemetry/telemetrytest"
)

var rewrite = flag.Bool("rewrite", false, "regenerate testdata")

// recorder keeps what is published. Read it between synctest.Wait and the next
// advance of time.
type recorder struct {
	mu       sync.Mutex
	messages []*mqtt.Message
	times    []time.Time
}

func (r *recorder) publish(now time.Time, m *mqtt.Message) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.messages, r.times = append(r.messages, m), append(r.times, now)
}

// take returns the messages as lines and forgets them.
func (r *recorder) take() (lines []string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, m := range r.messages {
		lines = append(lines, m.Topic+" "+string(m.Payload))
	}
	r.messages, r.times = nil, nil
	return lines
}

// fixture is a tree over a catalogue, in the bubble's time.
func fixture(c *Config) (*Tree, *metric.Broker, *recorder, *metric.Catalogue) {
	b, r := metric.NewBroker(), &recorder{}
	cat := metric.NewCatalogue(b, &metric.Gauges{
		TotalActiveConnections: func() int64 { return b.SocketOpen.Count() - b.SocketClose.Count() },
		QueueProcesses:         func() int64 { return 5 },
		RetainMessages:         func() int64 { return 7 },
	})
	return Start(c, Deps{Node: "a@b", Version: "1.2", Started: time.Now(), Snapshots: cat, Publish: r.publish}), b, r, cat
}

func wait(d time.Duration) {
	<-time.After(d)
	synctest.Wait()
}

func base() *Config { return &Config{Enabled: true, Interval: 20 * time.Second} }

// TestTree_Names: every metric of the catalogue, under its name, with the value
// of the snapshot whose number comes first.
func TestTree_Names(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tree, b, r, cat := fixture(base())
		defer tree.Close()
		b.MQTTPublishReceived.V4.Inc(1)
		b.MQTTPublishReceived.V5.Inc(2)
		for _, us := range []int64{5, 50, 50, 2_000_000} {
			b.StoreCommit.Update(us)
		}
		wait(20 * time.Second)
		s := cat.Snapshot(time.Now())
		got := r.take()
		want := []string{fmt.Sprint("$SYS/a@b/snapshot/number ", s.Number), fmt.Sprint("$SYS/a@b/snapshot/time ", s.Time.UnixMilli())}
		for _, row := range s.Sums() {
			topic := "$SYS/a@b/" + strings.ReplaceAll(row.Name, "_", "/")
			if row.Distribution == nil {
				want = append(want, fmt.Sprint(topic, " ", row.Value))
				continue
			}
			want = append(want, fmt.Sprint(topic, "/count ", row.Value), fmt.Sprint(topic, "/sum ", row.Distribution.Sum))
			q := row.Distribution.Recent.Quantile
			want = append(want, fmt.Sprint(topic, "/p50 ", q(0.5)), fmt.Sprint(topic, "/p99 ", q(0.99)), fmt.Sprint(topic, "/max ", q(1)))
			for bound, n := range row.Distribution.Decades() {
				want = append(want, fmt.Sprint(topic, "/bucket/", bound, " ", n))
			}
		}
		if g, w := strings.Join(got, "\n"), strings.Join(want, "\n"); g != w {
			t.Errorf("got\n%s\nwant\n%s", g, w)
		}
		all := "\n" + strings.Join(got, "\n") + "\n"
		for _, line := range []string{"mqtt/publish/received 3", "store/commit/microseconds/count 4", "store/commit/microseconds/sum 2000105",
			"store/commit/microseconds/bucket/10 1", "store/commit/microseconds/bucket/100 3", "store/commit/microseconds/bucket/1000000 3",
			"store/commit/microseconds/bucket/infinity 4", "retain/messages 7"} {
			if !strings.Contains(all, "\n$SYS/a@b/"+line+"\n") {
				t.Errorf("no %q", line)
			}
		}
	})
}

// TestTree_Sleeps: one wake-up per interval and no other; none while off. What
// is configured takes effect at once.
func TestTree_Sleeps(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tree, _, r, cat := fixture(base())
		number := func() uint64 { return cat.Snapshot(time.Now()).Number }
		rounds := func(d time.Duration, want int) {
			t.Helper()
			r.take()
			before := number()
			wait(d)
			n := 0
			for _, line := range r.take() {
				if strings.Contains(line, "/snapshot/number ") {
					n++
				}
			}
			if n != want {
				t.Errorf("%d rounds in %s, want %d", n, d, want)
			}
			if made := int(number() - before); made > want+1 {
				t.Errorf("%d snapshots for %d rounds", made, want)
			}
		}
		wait(10 * time.Second)
		rounds(time.Hour, 180)
		tree.Configure(base()) // as it is: the rhythm stays
		rounds(10*time.Second, 1)
		off := base()
		off.Interval = 0
		tree.Configure(off)
		rounds(time.Hour, 0)
		tree.Configure(&Config{Interval: time.Second})
		rounds(time.Hour, 0)
		tree.Configure(&Config{Enabled: true, Interval: time.Millisecond})
		rounds(10*time.Second, 10)
		kept := base()
		kept.Retain = true
		tree.Configure(kept)
		rounds(time.Second, 1) // retained messages are published immediately
		tree.Close()
		rounds(time.Hour, 0)
		tree.Close()
		tree.Configure(base())
	})
}

// TestTree_Messages: QoS, RETAIN with its expiry, mountpoint.
func TestTree_Messages(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tree, _, r, _ := fixture(base())
		defer tree.Close()
		wait(20 * time.Second)
		for _, m := range r.messages {
			if m.QoS != 0 || m.Retain || !m.Expires.IsZero() || m.Mountpoint != "" || m.Publisher != (mqtt.SessionKey{}) {
				t.Fatalf("by default: %+v", m)
			}
		}
		r.take()
		tree.Configure(&Config{Enabled: true, Interval: 10 * time.Second, QoS: 2, Retain: true, Mountpoint: "x"})
		wait(time.Second)
		if len(r.messages) < 100 {
			t.Fatalf("%d messages", len(r.messages))
		}
		for i, m := range r.messages {
			if m.QoS != 2 || !m.Retain || m.Expires.Sub(r.times[i]) != 30*time.Second || m.Mountpoint != "x" {
				t.Fatalf("got %+v at %s", m, r.times[i])
			}
		}
	})
}

// TestTree_Mosquitto: Mosquitto's names, of the same snapshot, against a golden
// file; loads and maxima after that.
func TestTree_Mosquitto(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tree, b, r, _ := fixture(&Config{Mosquitto: true, Interval: 20 * time.Second})
		defer tree.Close()
		synctest.Wait()
		if got := strings.Join(r.take(), "\n"); !strings.Contains(got, "$SYS/broker/load/sockets/15min 0.00") || strings.Contains(got, "a@b") {
			t.Errorf("at the start: got\n%s", got)
		}
		b.SocketOpen.Inc(4)
		b.SocketClose.Inc(1)
		b.MQTTConnectReceived.V4.Inc(4)
		b.MQTTPublishReceived.V5.Inc(60)
		b.MQTTPubackSent.ForVersion(true, 0).Inc(9)
		b.QueueMessageDrop.Inc(6)
		wait(20 * time.Second)
		for _, m := range r.messages {
			if !m.Retain || m.Expires.IsZero() {
				t.Errorf("%s is not retained for a time", m.Topic)
			}
		}
		var got strings.Builder
		for _, line := range r.take() {
			if strings.HasPrefix(line, "$SYS/broker/heap/") {
				line, _, _ = strings.Cut(line, " ")
			}
			got.WriteString(line + "\n")
		}
		const golden = "testdata/mosquitto.txt"
		if *rewrite {
			if err := os.WriteFile(golden, []byte(got.String()), 0o644); err != nil {
				t.Fatal(err)
			}
		}
		if want, err := os.ReadFile(golden); err != nil || got.String() != string(want) {
			t.Errorf("%s (%v): -rewrite regenerates it; got\n%s", golden, err, got.String())
		}
		b.SocketClose.Inc(2)
		wait(20 * time.Second)
		now := "\n" + strings.Join(r.take(), "\n") + "\n"
		for _, want := range []string{"clients/connected 1", "clients/maximum 3", "clients/disconnected 4", "uptime 40 seconds"} {
			if !strings.Contains(now, "\n$SYS/broker/"+want+"\n") {
				t.Errorf("no %q", want)
			}
		}
	})
}

// TestLoads holds the averages against Mosquitto's arithmetic, written as its
// sources have it: new = interval + exponent * (current - interval).
func TestLoads(t *testing.T) {
	var l loads
	at, counts, want := time.Unix(1000, 0), int64(0), 0.0
	l.update(at, map[string]int64{"x": 0})
	for i, step := range []struct {
		seconds int
		more    int64
	}{{10, 100}, {10, 0}, {20, 7}, {60, 600}, {10, -counts}, {300, 1}} {
		at, counts = at.Add(time.Duration(step.seconds)*time.Second), counts+step.more
		interval := float64(step.more) * 60 / float64(step.seconds)
		want = interval + math.Exp(-float64(step.seconds)/60)*(want-interval)
		got := l.update(at, map[string]int64{"x": counts})["x"][0]
		if math.Abs(got-want) > 1e-9 {
			t.Errorf("step %d: got %f, want %f", i, got, want)
		}
	}
	before := *l.averages["x"]
	if got := *l.update(at, map[string]int64{"x": 1 << 40})["x"]; got != before {
		t.Errorf("no time passed: got %v, was %v", got, before)
	}
	if got := *l.update(at.Add(time.Second), map[string]int64{"x": 0})["x"]; got[0] >= before[0] || got[0] < 0 {
		t.Errorf("after a reset: got %v, was %v", got, before)
	}
}

// TestMosquitto_Metrics: the metrics for Mosquitto's names exist.
func TestMosquitto_Metrics(t *testing.T) {
	if got := packetsSent(metricSums{"mqtt_connack_sent": 2, "mqtt_connack_accepted_sent": 1, "mqtt_publish_sent": 3, "bytes_sent": 9}); got != 5 {
		t.Errorf("packets sent: got %d, want 5", got)
	}
	asked := metricSums{}
	for _, e := range telemetrytest.Metrics().Entries {
		asked[e.Name] = 1
	}
	for _, n := range mosquittoNames {
		if n.value(asked) == 0 && n.topic != "clients/disconnected" && n.topic != "clients/inactive" {
			t.Errorf("%s is of a metric that is not in the catalogue", n.topic)
		}
	}
	for _, n := range mosquittoMaxima {
		if asked[n.of] == 0 {
			t.Errorf("%s: no metric %s", n.topic, n.of)
		}
	}
	for name, of := range mosquittoLoads {
		if of(asked) == 0 {
			t.Errorf("load/%s is of a metric that is not in the catalogue", name)
		}
	}
	if in, out := packetsReceived(asked), packetsSent(asked); in != 11 || out != 11 {
		t.Errorf("%d and %d kinds of packets, want 11 each way", in, out)
	}
}
