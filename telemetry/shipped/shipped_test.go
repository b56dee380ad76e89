package shipped

import (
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
	fewer := newCatalogue(slices.DeleteFunc(telemetrytest.Metrics().Entries, func(e metric.Entry) bool { return e.Name == "store_errors" }))
	for _, l := range []line{{metric: "store_errors"}, {metric: "script_latency"}, {metric: "bytes_sent"}, {metric: "script_wait", by: "script"}} {
		if fewer.check(dashboard{graphs: []graph{{unit: seconds, lines: []line{l}}}}) == nil {
			t.Errorf("%+v: got no error", l)
		}
	}
	if _, err := fewer.rules(); err == nil || !strings.Contains(err.Error(), "store_errors") {
		t.Errorf("an alert without its metric: got %v", err)
	}
}

func TestDashboards_AreShort(t *testing.T) {
	for _, d := range dashboards {
		if len(d.graphs) > 12 {
			t.Errorf("%s has %d graphs", d.name, len(d.graphs))
		}
		for _, g := range d.graphs {
			if len(g.title) > 40 || g.help == "" || g.unit.label == "" || len(g.lines) > 4 && !g.sparse {
				t.Errorf("%q needs a short title, a description, a unit and few lines", g.title)
			}
			for _, l := range g.lines {
				if len(l.legend) > 20 || (l.legend == "") == (l.by == "") {
					t.Errorf("%q: %s needs either a short legend or a label", g.title, l.metric)
				}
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
	if len(sections) != 7 {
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
				f(name+".p50", "average")
				f(name+labels+".p99", "max")
				f(name+".max", "max")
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
