//go:build integration

package monitor

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"maps"
	"math"
	"net"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/lunemq/lunemq/cmd/e2e/e2etest"
	"github.com/lunemq/lunemq/telemetry/metric"
	"github.com/lunemq/lunemq/telemetry/prometheus"
)

// The exporters, by the names under which reading has what they said.
const (
	byPrometheus = "Prometheus"
	byRows       = "metrics show --aggregate=false"
	bySums       = "metrics show"
	byGraphite   = "Graphite"
	bySystree    = "$SYS"
	bySNMP       = "SNMP"
)

var exporterNames = []string{byPrometheus, byRows, bySums, byGraphite, bySystree, bySNMP}

// reading has the output of all exporters for one snapshot, each as lines.
type reading struct {
	number string
	lines  map[string][]string
}

// collector receives the metrics that the broker sends, and requests those that it serves.
type collector struct {
	d        *e2etest.Process
	n        *nms
	graphite net.Listener

	mu    sync.Mutex
	heard map[string]map[string][]string // by exporter and number; complete ones
	open  map[string][]string            // of the round that comes in, by exporter
	now   map[string]string              // its number
}

// listenGraphite takes lines as carbon would.
func listenGraphite(t *testing.T) *collector {
	t.Helper()
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { ln.Close() })
	c := &collector{graphite: ln, heard: map[string]map[string][]string{}, open: map[string][]string{}, now: map[string]string{}}
	go func() {
		for {
			conn, err := ln.Accept()
			if err != nil {
				return
			}
			go func() {
				defer conn.Close()
				for s := bufio.NewScanner(conn); s.Scan(); {
					words := strings.Fields(s.Text())
					number := ""
					if len(words) == 3 && words[0] == "agree.snapshot.number" {
						number = words[1]
					}
					c.take(byGraphite, number, s.Text())
				}
			}()
		}
	}()
	return c
}

// subscribe receives $SYS with mosquitto_sub.
func (c *collector) subscribe(t *testing.T, args ...string) {
	t.Helper()
	lines := e2etest.MosquittoSub(t, c.d.Port("tcp.default"), append(args, "-t", "$SYS/#", "-v")...)
	go func() {
		for line := range lines {
			topic, value, _ := strings.Cut(line, " ")
			number := ""
			if topic == "$SYS/lunemq@127.0.0.1/snapshot/number" {
				number = value
			}
			c.take(bySystree, number, line)
		}
	}()
}

// take takes one line; a number begins a round and ends the one before.
func (c *collector) take(exporter, number, line string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if number != "" {
		if c.heard[exporter] == nil {
			c.heard[exporter] = map[string][]string{}
		}
		if was := c.now[exporter]; was != "" {
			c.heard[exporter][was] = c.open[exporter]
		}
		c.now[exporter], c.open[exporter] = number, nil
	}
	c.open[exporter] = append(c.open[exporter], line)
}

// both returns the metrics sent to Graphite and to $SYS in the interval with this number.
func (c *collector) both(number string) (graphite, systree []string, ok bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	graphite, systree = c.heard[byGraphite][number], c.heard[bySystree][number]
	return graphite, systree, graphite != nil && systree != nil
}

// read repeats its requests until all exporters have shown the same snapshot. A new snapshot is made
// when an exporter needs one that is less than a second old. $SYS and Graphite need one each second,
// so most snapshots are used by both, and the other exporters are asked in between.
func (c *collector) read(t *testing.T) *reading {
	t.Helper()
	var asked []*reading
	old := c.number() // it may have been made before what is to be seen in it
	why := map[string]int{}
	for deadline := time.Now().Add(90 * time.Second); time.Now().Before(deadline); <-time.After(50 * time.Millisecond) {
		switch r := c.ask(t); {
		case r == nil:
			why["a second ended while the others were asked"]++
		case r.number != old:
			asked = append(asked, r)
		}
		for _, r := range asked {
			graphite, systree, ok := c.both(r.number)
			if ok {
				r.lines[byGraphite], r.lines[bySystree] = graphite, systree
				return r
			}
		}
	}
	t.Fatalf("no number was that of all exporters: %d asked for, %v", len(asked), why)
	return nil
}

// ask asks the exporters that do not send by themselves. nil = they have not all shown the same
// snapshot.
func (c *collector) ask(t *testing.T) *reading {
	t.Helper()
	r := &reading{lines: map[string][]string{}}
	before := c.number()
	r.lines[bySNMP] = strings.Split(c.n.run("snmpbulkwalk", "-v2c", "-c", "sesame", "-m", "", "-Cr50", "-On", "-OQ", "-Ot", "-Oe", c.n.at, strings.TrimSuffix(enterprise, ".1.")), "\n")
	header, page := c.get(t)
	rows, sums := c.admin(t, "metrics", "show", "--aggregate=false"), c.admin(t, "metrics", "show")
	r.lines[byPrometheus], r.lines[byRows], r.lines[bySums] = page, rows, sums
	said := "counter.snapshot_number = " + before
	if header != before || rows[0] != said || sums[0] != said || c.number() != before {
		return nil
	}
	r.number = before
	return r
}

// number is that of the snapshot that SNMP shows.
func (c *collector) number() string {
	return strings.TrimSpace(c.n.run("snmpget", "-v2c", "-c", "sesame", "-m", "", "-Oqv", c.n.at, enterprise+"18.5.0"))
}

// enterprise is the default root of all objects.
const enterprise = ".1.3.6.1.4.1.8072.9999.9999.1883.1."

func (c *collector) get(t *testing.T) (number string, lines []string) {
	t.Helper()
	// Over the admin socket, because labels lose their directories in answers without an API key.
	dial := func(ctx context.Context, _, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, "unix", c.d.Dir+"/admin.sock")
	}
	client := http.Client{Transport: &http.Transport{DialContext: dial, DisableKeepAlives: true}}
	resp, err := client.Get("http://localhost/metrics")
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	if err != nil {
		t.Fatal(err)
	}
	return resp.Header.Get("X-LuneMQ-Snapshot"), strings.Split(string(text), "\n")
}

func (c *collector) admin(t *testing.T, words ...string) []string { return c.d.Admin(t, words...) }

// said has the metrics of one exporter: values by the names that the exporter uses, and the position of
// each name in the text.
type said struct {
	values map[string]int64
	texts  map[string]string // SNMP: texts, by address
	line   map[string]int
}

// parse reads the lines of an exporter. Lines that are no values are passed over.
func parse(exporter string, lines []string) *said {
	s := &said{values: map[string]int64{}, texts: map[string]string{}, line: map[string]int{}}
	for i, line := range lines {
		address, text := "", ""
		switch exporter {
		case byPrometheus:
			if !strings.HasPrefix(line, "vernemq_") { // comments, and metrics of Go and of libraries
				continue
			}
			at := strings.LastIndexByte(line, ' ')
			address, text = unquoted(line[:at]), withoutExponent(line[at+1:])
		case byGraphite:
			words := strings.Fields(line)
			address, text = words[0], words[1]
		case bySystree:
			address, text, _ = strings.Cut(line, " ")
		default:
			address, text, _ = strings.Cut(line, " = ")
		}
		text = strings.TrimSpace(text)
		n, err := strconv.ParseInt(text, 10, 64)
		if err != nil {
			s.texts[address] = strings.Trim(text, `"`)
			continue
		}
		if _, twice := s.values[address]; twice {
			s.values[address+" again"] = n
		}
		s.values[address], s.line[address] = n, i
	}
	return s
}

// unquoted makes name{a="x",le="10"} of a sample's name, without the node:
// name{a=x,le=10}. No label in this test has a comma or a quote.
func unquoted(sample string) string {
	name, labels, _ := strings.Cut(strings.TrimSuffix(sample, "}"), "{")
	values := map[string]string{}
	for l := range strings.SplitSeq(strings.ReplaceAll(labels, `"`, ""), ",") {
		key, value, _ := strings.Cut(l, "=")
		values[key] = value
	}
	if values["node"] != "lunemq@127.0.0.1" {
		return "other node: " + sample
	}
	delete(values, "node")
	if le, ok := values["le"]; ok {
		values["le"] = withoutExponent(le)
	}
	var list []string
	for _, key := range slices.Concat(labelOrder()[name], []string{"le"}, slices.Sorted(maps.Keys(values))) {
		if value, ok := values[key]; ok {
			list = append(list, key+"="+value)
			delete(values, key)
		}
	}
	labels = strings.Join(list, ",")
	if labels == "" {
		return name
	}
	return fmt.Sprintf("%s{%s}", name, labels)
}

// withoutExponent turns 1e+06 into 1000000. The result fits an int64, also for a planted fault.
func withoutExponent(number string) string {
	f, err := strconv.ParseFloat(number, 64)
	if err != nil || math.IsInf(f, 0) {
		return number
	}
	return strconv.FormatFloat(min(f, 1<<62), 'f', -1, 64)
}

// labelOrder maps Prometheus' names to their labels in the catalogue's order, which the other outlets
// keep. Prometheus sorts them.
var labelOrder = sync.OnceValue(func() map[string][]string {
	order := map[string][]string{}
	for _, e := range catalogue().Entries {
		name := "vernemq_" + prometheus.Name(e.Name, e.Kind)
		order[name] = e.Labels
		if e.Kind == metric.KindHistogram {
			order[name+"_bucket"], order[name+"_sum"], order[name+"_count"] = e.Labels, e.Labels, e.Labels
		}
	}
	return order
})
