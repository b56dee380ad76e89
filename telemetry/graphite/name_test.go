package graphite

import (
	"bytes"
	"context"
	"encoding/binary"
	"flag"
	"fmt"
	"net"
	"os"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lunemq/lunemq/conf/value"
	"github.com/lunemq/lunemq/telemetry/metric"
)

var rewrite = flag.Bool("rewrite", false, "regenerate testdata")

func strconvUnix(t time.Time) string { return strconv.FormatInt(t.Unix(), 10) }

// sample has each shape of a metric once.
func sample() *metric.Snapshot {
	d := &metric.Distribution{Buckets: [20]int64{0: 1, 3: 2, 9: 3, 19: 4}, Sum: 4_000_123}
	row := func(name string, v int64, labels ...string) metric.Row {
		r := metric.Row{Name: name, Value: v}
		for i := 0; i < len(labels); i += 2 {
			r.Labels = append(r.Labels, metric.Label{Name: labels[i], Value: labels[i+1]})
		}
		return r
	}
	rows := []metric.Row{
		row("socket_open", 3), row("socket_close", 1<<53), row("router_memory", -5),
		row("mqtt_puback_received", 1, "mqtt_version", "4"), row("mqtt_puback_received", 2, "mqtt_version", "5", "reason_code", "success"),
		row("script_calls", 4, "script", "a b/c.lua", "hook", "on_publish"), row("script_calls", 5, "script", "a b.c.lua", "hook", "on_publish"),
		row("script_calls", 6, "script", "é\n"+strings.Repeat("x", 300), "hook", ""),
		row("script_latency", 10, "script", "a.lua", "hook", "on_publish"),
	}
	rows[len(rows)-1].Kind, rows[len(rows)-1].Distribution = metric.KindHistogram, d
	return &metric.Snapshot{Number: 4711, Rows: rows}
}

func text(points []point) string {
	var b []byte
	for _, p := range points {
		b = appendLine(b, &Metric{p.name, p.value, 1_700_000_000})
	}
	return string(b)
}

// TestNames_Lines holds the lines against golden files.
func TestNames_Lines(t *testing.T) {
	for golden, target := range map[string]Target{
		"testdata/plain.txt":  {},
		"testdata/prefix.txt": {Prefix: "lunemq.n1"},
		"testdata/labels.txt": {Prefix: "p", APIKey: value.NewSecret("key"), Labels: true},
	} {
		n := newNamer(&target, &Deps{})
		got := text(n.points(sample()))
		if *rewrite {
			if err := os.WriteFile(golden, []byte(got), 0o644); err != nil {
				t.Fatal(err)
			}
		}
		if want, err := os.ReadFile(golden); err != nil || got != string(want) {
			t.Errorf("%s (%v): -rewrite regenerates it; got\n%s", golden, err, got)
		}
		if again := text(n.points(sample())); again != got {
			t.Errorf("%s: the second round differs:\n%s", golden, again)
		}
		for line := range strings.Lines(got) {
			if len(strings.Fields(line)) != 3 || strings.Contains(line, "..") {
				t.Errorf("%q is not NAME VALUE TIME", line)
			}
		}
	}
}

// TestNames_Catalogue: no two values of the catalogue have the same name.
func TestNames_Catalogue(t *testing.T) {
	s := metric.NewCatalogue(metric.NewBroker(), &metric.Gauges{}).Snapshot(time.Now())
	points, seen := newNamer(&Target{Labels: true}, &Deps{}).points(s), map[string]bool{}
	for _, p := range points {
		if seen[p.name] {
			t.Errorf("%s stands for two values", p.name)
		}
		seen[p.name] = true
	}
	for _, r := range s.Rows {
		name := strings.ReplaceAll(r.Name, "_", ".")
		all := name
		for _, l := range r.Labels {
			one := "." + l.Name + "_" + segment(l.Value)
			all += one
			if r.Distribution == nil && !seen[name+one] {
				t.Errorf("there is no %s", name+one)
			}
		}
		if r.Distribution == nil && !seen[all] {
			t.Errorf("there is no %s", all)
		}
	}
}

// TestPickle reads a batch as Python's pickle machine does.
func TestPickle(t *testing.T) {
	batch := []Metric{{"a.b", Int(7), 1_700_000_000}, {"é", Int(-1), 1 << 33}, {"", Int(1 << 62), 0}, {"m", Int(-1 << 62), 1}}
	b := appendPickle([]byte("before"), batch)[6:]
	if int(binary.BigEndian.Uint32(b)) != len(b)-4 || !bytes.HasPrefix(b[4:], []byte("\x80\x02](")) || !bytes.HasSuffix(b, []byte("e.")) {
		t.Fatalf("got % x", b)
	}
	var stack []any
	for p := b[8 : len(b)-2]; len(p) > 0; {
		switch p[0] {
		case 'X':
			n := binary.LittleEndian.Uint32(p[1:])
			stack, p = append(stack, string(p[5:5+n])), p[5+n:]
		case 'J':
			stack, p = append(stack, int64(int32(binary.LittleEndian.Uint32(p[1:])))), p[5:]
		case 0x8a:
			if p[1] != 8 {
				t.Fatalf("an integer of %d bytes", p[1])
			}
			stack, p = append(stack, int64(binary.LittleEndian.Uint64(p[2:]))), p[10:]
		case 0x86:
			k := len(stack) - 2
			stack, p = append(stack[:k:k], [2]any{stack[k], stack[k+1]}), p[1:]
		default:
			t.Fatalf("opcode %x", p[0])
		}
	}
	for i, m := range batch {
		if got, want := stack[i], any([2]any{m.Name, [2]any{m.Time, int64(m.Value.bits)}}); got != want {
			t.Errorf("got %v, want %v", got, want)
		}
	}
	if len(stack) != len(batch) {
		t.Errorf("%d things on the stack", len(stack))
	}
}

// TestUDP: datagrams hold whole lines and fit into a frame.
func TestUDP(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := base()
		c.Protocol, c.Labels, c.Prefix = "udp", true, strings.Repeat("long", 30)
		x := start(t, targets(c))
		defer x.Close()
		wait(10 * time.Second)
		x.carbon.mu.Lock()
		defer x.carbon.mu.Unlock()
		if len(x.carbon.writes) < 20 || x.carbon.networks[0] != "udp" {
			t.Fatalf("%d datagrams over %s", len(x.carbon.writes), x.carbon.networks)
		}
		for _, w := range x.carbon.writes {
			if len(w) > maxDatagram || w[len(w)-1] != '\n' {
				t.Errorf("a datagram of %d bytes that ends in %q", len(w), w[len(w)-1:])
			}
		}
	})
}

// TestUDP_Closed: datagrams to a closed port are sent again.
func TestUDP_Closed(t *testing.T) {
	received := map[int64]bool{}
	server, err := net.ListenPacket("udp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	addr := server.LocalAddr().(*net.UDPAddr)
	server.Close()
	c := base()
	c.Protocol, c.Host, c.Port = "udp", "127.0.0.1", addr.Port
	sink := newCarbon(&c, new(net.Dialer).DialContext)
	defer func() { _ = sink.Disconnect() }()
	if err := sink.Connect(); err != nil {
		t.Fatal(err)
	}
	if err := sink.SendMetrics([]Metric{{"a", Int(1), 2}}); err != nil {
		t.Fatal(err)
	}
	if err := <-sink.lost; err == nil || !strings.Contains(err.Error(), "refused") || received[0] {
		t.Errorf("got %v", err)
	}
}

// TestSink_Pickles: rounds are cut into batches.
func TestSink_Pickles(t *testing.T) {
	client, server := net.Pipe()
	c := base()
	c.Protocol = "pickle"
	sink := newCarbon(&c, func(context.Context, string, string) (net.Conn, error) { return client, nil })
	defer func() { _ = sink.Disconnect() }()
	if err := sink.Connect(); err != nil {
		t.Fatal(err)
	}
	list := make([]Metric, 1200)
	for i := range list {
		list[i] = Metric{fmt.Sprint("name", i), Int(int64(i)), 1}
	}
	go func() { _ = sink.SendMetrics(list) }()
	for _, want := range []int{500, 500, 200} {
		head := make([]byte, 4)
		if _, err := server.Read(head); err != nil {
			t.Fatal(err)
		}
		body := make([]byte, binary.BigEndian.Uint32(head))
		for n := 0; n < len(body); {
			k, err := server.Read(body[n:])
			if err != nil {
				t.Fatal(err)
			}
			n += k
		}
		if got := bytes.Count(body, []byte("name")); got != want || len(body) > 99_999 {
			t.Errorf("%d metrics in %d bytes, want %d", got, len(body), want)
		}
	}
	_ = sink.Disconnect()
	if err := (&carbon{}).SendMetrics(nil); err == nil {
		t.Error("a sink that was never connected took metrics")
	}
}

func TestConfig(t *testing.T) {
	good := base()
	f := func(want string, change func(c *Config)) {
		t.Helper()
		c := &Config{Default: Default(good), Targets: map[string]Target{}}
		change(c)
		var got []string
		c.CheckConfig(func(key, text, remedy string) {
			if text == "" || remedy == "" || strings.Contains(text, "hunter2") {
				t.Errorf("%s: %q, %q", key, text, remedy)
			}
			got = append(got, key)
		})
		if g := strings.Join(got, " "); g != want {
			t.Errorf("got %q, want %q", g, want)
		}
	}
	f("", func(*Config) {})
	f("graphite_host", func(c *Config) { c.Default.Host = "" })
	f("graphite_prefix", func(c *Config) { c.Default.Prefix = "a b" })
	f("graphite_prefix", func(c *Config) { c.Default.Prefix = "a." })
	f("graphite_prefix", func(c *Config) { c.Default.Prefix = "a..b" })
	f("graphite_api_key", func(c *Config) { c.Default.APIKey = value.NewSecret("hunter2\n") })
	f("graphite.default", func(c *Config) { c.Targets["default"] = good })
	f("graphite.y.prefix", func(c *Config) { x := good; x.Prefix = ".a"; c.Targets["y"] = x })
	c := &Config{Default: Default(good), Targets: map[string]Target{"y": good, "z": {}}}
	if got := c.targets(); len(got) != 2 || got["default"].Host != "h" || got["y"].Port != 2003 {
		t.Errorf("got %+v", got)
	}
	for ms, want := range map[int]int64{1: 1, 1000: 1, 1001: 2, 20000: 20, 15500: 16} {
		if got := (&Target{Interval: time.Duration(ms) * time.Millisecond}).seconds(); got != want {
			t.Errorf("%d ms: %d s, want %d", ms, got, want)
		}
	}
}

func TestShortName(t *testing.T) {
	host, _ := os.Hostname()
	for nodename, want := range map[string]string{"lunemq@mq1.example.org": "mq1_example_org", "b@mq1": "b_mq1", "lunemq@127.0.0.1": segment(host)} {
		if got := newNamer(&Target{Prefix: "lunemq.{node}"}, &Deps{Node: shortName(nodename)}).prefix; got != "lunemq."+want+"." {
			t.Errorf("%s has the prefix %s", nodename, got)
		}
	}
}
