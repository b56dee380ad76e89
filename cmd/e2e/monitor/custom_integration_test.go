//go:build integration

package monitor

import (
	"fmt"
	"io"
	"maps"
	"net/http"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/lunemq/lunemq/broker/brokertest"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/broker/transport/listener/certtest"
	"github.com/lunemq/lunemq/cmd/e2e/e2etest"
)

const customScript = `
local level = metrics.gauge("level", {labels = {"name"}, unit = "m", help = "Water level."})
local size = metrics.histogram("size", {buckets = {0.5, 2}, help = "Sizes."})
local calls = metrics.counter("calls", {help = "Calls."})
hooks = {on_publish_m5 = function(m)
  local value, name = m.payload:match("^(%S+) (.*)$")
  level:set(tonumber(value), name)
  size:observe(1)
  calls:inc()
end}`

// hostileLabels would merge series or break lines in some format if they were exported as they are.
var hostileLabels = []string{"a.b", "a_b", "a b", "a%20b", "", "~x;y=z", "../..", "*{}[]()", "+/#,", "line\nbreak 1 1", "\xff", "\xfe", `"\`,
	strings.Repeat("é", 300) + "1", strings.Repeat("é", 300) + "2"}

// TestIntegration_CustomMetrics: the series of a script reach carbon in all formats, net-snmp, Prometheus and $SYS, each with
// its own value.
func TestIntegration_CustomMetrics(t *testing.T) {
	t.Parallel()
	g, dir := startGraphite(t), t.TempDir()
	if err := e2etest.Mkdir(filepath.Join(dir, "lua")); err != nil {
		t.Fatal(err)
	}
	certtest.Write(t, dir, "lua/custom.lua", []byte(customScript))
	certtest.Write(t, dir, "rules", []byte("topic #\ntopic read $SYS/#\n"))
	set := []string{"acl.acl_file=" + dir + "/rules", "systree_interval=1000", "snmp.listen=127.0.0.1:0",
		"snmp.user.noc.auth=sha256:correct horse", "snmp.user.noc.priv=aes:battery staple"}
	for name, more := range map[string][]string{"line": {"port=" + g.line}, "pickle": {"port=" + g.pickle, "protocol=pickle"}, "tagged": {"port=" + g.line, "tags=on"}} {
		for _, option := range append(more, "host=127.0.0.1", "interval=1000", "prefix=lunemq."+name) {
			set = append(set, "graphite."+name+"."+option)
		}
	}
	d := e2etest.StartProcess(t, dir, set...)
	c, _ := brokertest.Connect(t, d.Ready["tcp.default"], packet.Connect{Version: mqtt.V5, CleanStart: true, ClientID: "c"})
	var want []string
	for i, label := range hostileLabels {
		want = append(want, fmt.Sprint(float64(i)-2.25))
		c.Publish(packet.Publish{Topic: "t", QoS: 1, Payload: []byte(want[i] + " " + label)})
	}
	slices.Sort(want)
	// agrees waits until a tool shows exactly these values.
	agrees := func(tool string, values func() []string) {
		t.Helper()
		for deadline := time.Now().Add(time.Minute); ; <-time.After(500 * time.Millisecond) {
			got := slices.Sorted(slices.Values(values()))
			if slices.Equal(got, want) {
				return
			}
			if time.Now().After(deadline) {
				t.Fatalf("%s has %q, want %q\n%s", tool, got, want, g.log)
			}
		}
	}

	n := newNMS(t, d.Ready["snmp.1"])
	agrees("snmpwalk", func() []string { return strings.Fields(n.v3("snmpwalk", "-Oqv", "lmqCustomText.\"level\"")) })
	for table, rows := range map[string][]string{
		"lmqCustomTable": {"gauge|-2250|3|-2.25|0||m|script custom.lua|Water level.|level|name=a.b", "counter|15|0|15|15|||",
			"histogram|1000|3|1|15|15||"},
		"lmqCustomBucketTable": {"0.5|0|size|", "2|15|size|", "infinity|15|size|"},
	} {
		out := n.v3("snmptable", "-Cf", "|", table)
		for _, row := range rows {
			if !strings.Contains(out, row) {
				t.Errorf("%s lacks %q:\n%s", table, row, out)
			}
		}
	}

	resp, err := http.Get("http://" + d.Ready["http.default"] + "/metrics")
	if err != nil {
		t.Fatal(err)
	}
	page, _ := io.ReadAll(resp.Body)
	resp.Body.Close()
	var custom, levels []string
	for line := range strings.Lines(string(page)) {
		if strings.Contains(line, "vernemq_custom_") {
			custom = append(custom, line)
		}
		if strings.HasPrefix(line, "vernemq_custom_level{") {
			levels = append(levels, strings.TrimSpace(line[strings.LastIndexByte(line, ' '):]))
		}
	}
	agrees("Prometheus", func() []string { return levels })
	check := exec.Command(e2etest.Tool(t, "promtool"), "check", "metrics")
	check.Stdin = strings.NewReader(strings.Join(custom, ""))
	if out, err := check.CombinedOutput(); err != nil || !slices.Contains(custom, `vernemq_custom_size_bucket{node="lunemq@127.0.0.1",le="2"} 15`+"\n") {
		t.Errorf("%v: %s\n%s", err, out, custom)
	}

	c.Subscribe(0, "$SYS/+/custom/level/+")
	byTopic := map[string]string{}
	for len(byTopic) < len(want) {
		p := c.Take()
		byTopic[p.Topic] = string(p.Payload)
	}
	agrees("$SYS", func() []string { return slices.Collect(maps.Values(byTopic)) })
	c.Close()

	for _, name := range []string{"line", "pickle"} {
		agrees("Graphite over "+name, func() (values []string) {
			for _, s := range g.render("keepLastValue(lunemq."+name+".custom.gauge.level.*)", time.Now().Unix()-60, time.Now().Unix()) {
				if last := s.Datapoints[len(s.Datapoints)-1][0]; last != nil {
					values = append(values, fmt.Sprint(*last))
				}
			}
			return values
		})
	}
	// Carbon stores series with tags under a hash.
	brokertest.Eventually(t, func() bool {
		files, _ := filepath.Glob(filepath.Join(g.dir, "whisper", "_tagged", "*", "*", "*.wsp"))
		return len(files) == len(want)-1+3 // an empty value has no tag; the buckets have one
	})
	if log := g.log.String(); strings.Contains(log, "invalid line") || strings.Contains(log, "Error parsing") {
		t.Error(log)
	}
}
