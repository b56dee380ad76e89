package shipped

import (
	"encoding/json"
	"flag"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/lunemq/lunemq/telemetry/metric"
	"github.com/lunemq/lunemq/telemetry/telemetrytest"
)

var rewrite = flag.Bool("rewrite", false, "regenerate the shipped files")

const top = "../.."

func files(t testing.TB) []File {
	t.Helper()
	list, err := Files(telemetrytest.Metrics())
	if err != nil {
		t.Fatal(err)
	}
	return list
}

func text(t testing.TB, path string) string {
	t.Helper()
	list := files(t)
	i := slices.IndexFunc(list, func(f File) bool { return f.Path == path })
	if i < 0 {
		t.Fatalf("no file %s", path)
	}
	return list[i].Text
}

func TestFiles(t *testing.T) {
	list := files(t)
	if *rewrite {
		if err := Write(top, list); err != nil {
			t.Fatal(err)
		}
	}
	if stale := Stale(top, list); stale != nil {
		t.Errorf("stale: %v; run make generate and review the difference", stale)
	}
}

// TestFiles_Planted: a file that differs by a letter, and one that is missing,
// are found.
func TestFiles_Planted(t *testing.T) {
	dir, list := t.TempDir(), files(t)
	if err := Write(dir, list); err != nil {
		t.Fatal(err)
	}
	if stale := Stale(dir, list); stale != nil {
		t.Fatalf("fresh files are stale: %v", stale)
	}
	for i, f := range list {
		path := filepath.Join(dir, f.Path)
		if err := os.WriteFile(path, []byte(strings.Replace(f.Text, "e", "a", 1)), 0o600); err != nil {
			t.Fatal(err)
		}
		if i%2 == 0 {
			_ = os.Remove(path)
		}
		if stale := Stale(dir, list); len(stale) != i+1 || stale[i] != f.Path {
			t.Fatalf("after %s: got %v", f.Path, stale)
		}
	}
	// A metric that the catalogue gets makes the files in the tree stale.
	more := newCatalogue(append(telemetrytest.Metrics().Entries, metric.Entry{Name: "planted_things", OID: "3.99", Unit: "things", Help: "Planted."}))
	panels, err := more.panels()
	if err != nil || !slices.ContainsFunc(panels, func(p panel) bool { return slices.Contains(p.names, "planted_things") }) {
		t.Errorf("a new metric is on no panel: %v", err)
	}
	fewer := newCatalogue(slices.DeleteFunc(telemetrytest.Metrics().Entries, func(e metric.Entry) bool { return e.Name == "store_errors" }))
	if _, err := fewer.panels(); err == nil {
		t.Error("a panel without its metric: got no error")
	}
	if _, err := fewer.rules(); err == nil || !strings.Contains(err.Error(), "store_errors") {
		t.Errorf("an alert without its metric: got %v", err)
	}
}

// TestDashboards_Complete: each metric is on each dashboard.
func TestDashboards_Complete(t *testing.T) {
	for path, of := range map[string]func(e *metric.Entry) string{
		"packaging/graphite/dashboard.json":        func(e *metric.Entry) string { return graphiteTarget(anyNode, e) },
		"packaging/grafana/lunemq-graphite.json":   func(e *metric.Entry) string { return graphiteTarget("$prefix", e) },
		"packaging/grafana/lunemq-prometheus.json": func(e *metric.Entry) string { return namespace + e.Name },
	} {
		var board any
		if err := json.Unmarshal([]byte(text(t, path)), &board); err != nil {
			t.Fatal(path, err)
		}
		var all strings.Builder
		var walk func(v any)
		walk = func(v any) {
			switch v := v.(type) {
			case string:
				all.WriteString(v + "\n")
			case []any:
				for _, x := range v {
					walk(x)
				}
			case map[string]any:
				for _, x := range v {
					walk(x)
				}
			}
		}
		walk(board)
		for _, e := range telemetrytest.Metrics().Entries {
			if !strings.Contains(all.String(), of(&e)) {
				t.Errorf("%s: no %s", path, e.Name)
			}
		}
	}
}

// TestCarbon_Aggregation: each name that the sender makes finds the method that
// fits it, with and without labels.
func TestCarbon_Aggregation(t *testing.T) {
	type section struct {
		pattern *regexp.Regexp
		method  string
	}
	var sections []section
	for line := range strings.Lines(text(t, "packaging/graphite/storage-aggregation.conf")) {
		key, v, _ := strings.Cut(strings.TrimSpace(line), " = ")
		switch key {
		case "pattern":
			sections = append(sections, section{pattern: regexp.MustCompile(v)})
		case "aggregationMethod":
			sections[len(sections)-1].method = v
		}
	}
	if len(sections) != 5 {
		t.Fatalf("%d sections", len(sections))
	}
	f := func(name, want string) {
		t.Helper()
		for _, s := range sections {
			if s.pattern.MatchString(name) {
				if s.method != want {
					t.Errorf("%s: %s, want %s", name, s.method, want)
				}
				return
			}
		}
		t.Errorf("%s: no section", name)
	}
	f("lunemq.n1.custom.gauge.temp.device_b1", "average")
	f("lunemq.custom.gauge.temp;device=b1", "average")
	f("lunemq.n1.custom.counter.readings.device_b1", "last")
	for _, e := range telemetrytest.Metrics().Entries {
		dotted := strings.ReplaceAll(e.Name, "_", ".")
		labels := strings.Repeat(".a_b", len(e.Labels))
		for _, prefix := range []string{"lunemq.", "lunemq.n1.", "lunemq.eu.n1."} {
			switch name := prefix + dotted; {
			case e.Kind == metric.KindHistogram:
				for _, part := range []string{".count", ".sum", ".bucket.1000", ".bucket.infinity", labels + ".bucket.10"} {
					f(name+part, "last")
				}
			case e.Minimum:
				f(name, "min")
				f(name+labels, "min")
			case e.Kind == metric.KindGauge:
				f(name, "average")
				f(name+labels, "average")
			default:
				f(name, "last")
				f(name+labels, "last")
			}
		}
	}
}
