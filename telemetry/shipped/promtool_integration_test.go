//go:build integration

package shipped

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/lunemq/lunemq/broker/plugins/bridge"
	"github.com/lunemq/lunemq/telemetry/metric"
	"github.com/lunemq/lunemq/telemetry/prometheus"
	"github.com/lunemq/lunemq/telemetry/telemetrytest"
)

// run runs a program with an input and returns its output; a missing one fails
// the test.
func run(t *testing.T, input string, name string, args ...string) (string, error) {
	t.Helper()
	path, err := exec.LookPath(name)
	if err != nil {
		t.Fatalf("%v: .ci/packages names the package that has it", err)
	}
	cmd := exec.Command(path, args...)
	cmd.Stdin = strings.NewReader(input)
	out, err := cmd.CombinedOutput()
	return string(out), err
}

// figures answers /metrics with a catalogue whose tables have rows.
func figures() http.Handler {
	b := metric.NewBroker()
	c, plugins := telemetrytest.Catalogue(b, &metric.Gauges{})
	for _, script := range []string{"a.lua", `quo"ted\` + "\n.lua"} {
		row := plugins.Scripts.Row(script, "on_publish")
		row.Calls.Inc(1)
		row.Latency.Update(50)
	}
	plugins.FillRows()
	b.Members.Set(func() []metric.MemberRow { return []metric.MemberRow{metric.NewMemberRow("a@b", "a@b", 3, 3)} })
	b.Resources.Set(func() []metric.ResourceRow { return []metric.ResourceRow{{Name: "disk"}} })
	b.Spools.Set(func() []metric.SpoolRow { return []metric.SpoolRow{{Name: "sink.db"}} })
	b.Listeners.Set(func() []metric.ListenerRow { return []metric.ListenerRow{{Name: "tcp.default"}, {Name: "ssl.default"}} })
	b.Peers.Set(func() []metric.PeerRow { return []metric.PeerRow{{Name: "lunemq@10.0.0.2", State: "up", Up: 1}} })
	plugins.Bridges.Set(func() []bridge.Row { return []bridge.Row{{Name: "br0", State: "up", Up: 1}} })
	b.AlarmRows.Set(func() []metric.AlarmRow { return []metric.AlarmRow{{Name: "disk_low", Subject: "/var", Active: 1}} })
	return prometheus.New("a@b", c, time.Now, &prometheus.Config{Namespace: namespace})
}

// TestIntegration_PromtoolMetrics: promtool reads the text and remarks what the
// shipped list says, nothing more and nothing less.
func TestIntegration_PromtoolMetrics(t *testing.T) {
	w := httptest.NewRecorder()
	figures().ServeHTTP(w, httptest.NewRequest("GET", "/metrics", nil))
	got, _ := run(t, w.Body.String(), "promtool", "check", "metrics") // 3: there are remarks
	if want := text(t, "packaging/prometheus/promtool-remarks.txt"); got != want {
		t.Errorf("promtool remarks\n%s\nthe list has\n%s", got, want)
	}
}

// TestIntegration_PromtoolRules: the rules are well formed, each fires when it
// should and stays quiet when it should, and so are the dashboard's queries.
func TestIntegration_PromtoolRules(t *testing.T) {
	dir := t.TempDir()
	write := func(name, text string) string {
		path := filepath.Join(dir, name)
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		return path
	}
	rules := write("lunemq.rules.yml", text(t, "packaging/prometheus/lunemq.rules.yml"))
	list, err := newCatalogue(telemetrytest.Metrics().Entries).availableAlerts()
	if err != nil {
		t.Fatal(err)
	}
	if got, err := run(t, "", "promtool", "check", "rules", rules); err != nil || !strings.Contains(got, fmt.Sprintf("SUCCESS: %d rules found", len(list))) {
		t.Errorf("%v: %s", err, got)
	}
	var tests strings.Builder
	tests.WriteString("rule_files: [lunemq.rules.yml]\nevaluation_interval: 1m\ntests:\n")
	for _, a := range list {
		for series, want := range map[*[][2]string]string{&a.fires: "[{labels: '{}', value: 1}]", &a.quiet: "[]"} {
			tests.WriteString("  - interval: 1m\n    input_series:\n")
			for _, s := range *series {
				fmt.Fprintf(&tests, "      - {series: '%s', values: '%s'}\n", s[0], s[1])
			}
			fmt.Fprintf(&tests, "    promql_expr_test:\n      - expr: 'count(ALERTS{alertname=\"%s\",alertstate=\"firing\"})'\n        eval_time: %s\n        exp_samples: %s\n",
				a.name, map[bool]string{true: "90m", false: "40m"}[a.wait == "1h"], want)
		}
	}
	if got, err := run(t, "", "promtool", "test", "rules", write("test.yml", tests.String())); err != nil {
		t.Errorf("%v: %s", err, got)
	}
	c := newCatalogue(telemetrytest.Metrics().Entries)
	queries := "groups:\n  - name: dashboard\n    rules:\n"
	n := 0
	for _, d := range dashboards {
		for _, g := range d.graphs {
			for _, l := range g.lines {
				n++
				queries += fmt.Sprintf("      - record: q%d\n        expr: %q\n", n, strings.ReplaceAll(c.prometheusQuery(&g, l), "$__rate_interval", "5m"))
			}
		}
	}
	if got, err := run(t, "", "promtool", "check", "rules", write("dashboard.yml", queries)); err != nil || !strings.Contains(got, fmt.Sprintf("SUCCESS: %d rules found", n)) {
		t.Errorf("the dashboard's queries: %v: %s", err, got)
	}
}
