package prometheus

import (
	"compress/gzip"
	"flag"
	"io"
	"net/http/httptest"
	"os"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	prom "github.com/prometheus/client_golang/prometheus"
	dto "github.com/prometheus/client_model/go"

	"github.com/lunemq/lunemq/telemetry/metric"
	"github.com/lunemq/lunemq/telemetry/telemetrytest"
)

var rewrite = flag.Bool("rewrite", false, "regenerate testdata")

// fixed is one snapshot for ever.
type fixed metric.Snapshot

func (f *fixed) Snapshot(time.Time) *metric.Snapshot { return (*metric.Snapshot)(f) }

// sample has each shape of a metric once.
func sample() *fixed {
	d := &metric.Distribution{Buckets: [20]int64{0: 1, 3: 2, 9: 3, 19: 4}, Sum: 4_000_123}
	version := func(v string) []metric.Label { return []metric.Label{{Name: "mqtt_version", Value: v}} }
	return &fixed{Number: 17, Rows: []metric.Row{
		{Name: "bytes_received", Unit: "bytes", Help: "Bytes received.", Value: 1 << 53},
		{Name: "mqtt_publish_received", Unit: "packets", Help: "PUBLISH packets.", Labels: version("4"), Value: 1},
		{Name: "mqtt_publish_received", Unit: "packets", Help: "PUBLISH packets.", Labels: version("5"), Value: 2},
		{Name: "config_reloads", Unit: "reloads", Help: `A "\" and` + "\na second line.", Value: 3},
		{Name: "go_memory_freed_bytes", Unit: "bytes", Help: "Freed.", Value: 4},
		{Name: "router_memory", Kind: metric.KindGauge, Unit: "bytes", Help: "Memory.", Value: -5},
		{Name: "peer_up", Kind: metric.KindGauge, Unit: "peers", Help: "Peers.", Value: 1, Labels: []metric.Label{{Name: "node", Value: "c@d"}}},
		{Name: "vm_memory_total", Kind: metric.KindGauge, Unit: "bytes", Help: "All.", Value: 6},
		{Name: "storage_read_microseconds", Kind: metric.KindHistogram, Unit: "microseconds", Help: "Reads.", Value: 10, Distribution: d},
		{Name: "script_latency", Kind: metric.KindHistogram, Unit: "microseconds", Help: "Calls.", Value: 10, Distribution: d,
			Labels: []metric.Label{{Name: "script", Value: "a\"b\\c\nd\xffe.lua"}, {Name: "hook", Value: "on_publish"}}},
	}}
}

func get(t *testing.T, h *Handler, method string, header ...string) *httptest.ResponseRecorder {
	t.Helper()
	r := httptest.NewRequest(method, "/metrics", nil)
	for i := 0; i < len(header); i += 2 {
		r.Header.Set(header[i], header[i+1])
	}
	w := httptest.NewRecorder()
	h.ServeHTTP(w, r)
	return w
}

// TestHandler_Formats: names are the same whatever format is asked for.
func TestHandler_Formats(t *testing.T) {
	h := New("a@b", sample(), time.Now, &Config{Namespace: "vernemq_"})
	h.process = prom.NewRegistry()
	const golden = "testdata/text.txt"
	for _, accept := range []string{"", "application/openmetrics-text;version=1.0.0,text/plain;version=0.0.4;q=0.5,*/*;q=0.1", "application/openmetrics-text"} {
		w := get(t, h, "GET", "Accept", accept)
		got := w.Body.String()
		if *rewrite {
			if err := os.WriteFile(golden, []byte(got), 0o644); err != nil {
				t.Fatal(err)
			}
		}
		if want, err := os.ReadFile(golden); err != nil || got != string(want) {
			t.Errorf("%s (%v): -rewrite regenerates it; got\n%s", golden, err, got)
		}
		if !strings.HasPrefix(w.Header().Get("Content-Type"), "text/plain; version=0.0.4; charset=utf-8") || w.Header().Get("X-LuneMQ-Snapshot") != "17" {
			t.Errorf("%s: got %v", accept, w.Header())
		}
	}
}

func TestHandler_Gzip(t *testing.T) {
	h := New("a@b", sample(), time.Now, &Config{})
	for accept, want := range map[string]bool{
		"": false, "*": false, "gzip": true, "GZIP": true, "deflate, gzip;q=0.5": true, "gzip; q=1.0": true, "gzip;q=0": false, "gzip;q=x": false, "x-gzip": false,
	} {
		if got := get(t, h, "GET", "Accept-Encoding", accept).Header().Get("Content-Encoding") == "gzip"; got != want {
			t.Errorf("%q: got %t", accept, got)
		}
	}
}

func TestHandler_Requests(t *testing.T) {
	h := New("a@b", sample(), time.Now, &Config{Namespace: "vernemq_"})
	w := get(t, h, "GET", "Accept-Encoding", "deflate, gzip;q=0.5")
	z, err := gzip.NewReader(w.Body)
	if err != nil || w.Header().Get("Content-Encoding") != "gzip" {
		t.Fatal(err, w.Header())
	}
	if text, err := io.ReadAll(z); err != nil || string(text) != get(t, h, "GET", "Accept-Encoding", "gzip;q=0").Body.String() {
		t.Errorf("compressed: %v %s", err, text)
	}
	if w := get(t, h, "POST"); w.Code != 405 || w.Header().Get("Allow") == "" {
		t.Errorf("POST: %d %v", w.Code, w.Header())
	}
	h.Configure(&Config{})
	if got := get(t, h, "GET").Body.String(); !strings.Contains(got, "\nbytes_received{") || strings.Contains(got, "vernemq_") {
		t.Errorf("without a namespace: got\n%s", got)
	}
}

// TestHandler_Catalogue: what the whole catalogue gives is well formed: each
// metric is described once, before its samples, and no sample comes twice.
func TestHandler_Catalogue(t *testing.T) {
	b := metric.NewBroker()
	c, plugins := telemetrytest.Catalogue(b, &metric.Gauges{})
	plugins.Scripts.Row("a.lua", "on_publish").Calls.Inc(1)
	plugins.Scripts.Row("b.lua", "on_publish").Calls.Inc(1)
	b.Members.Set(func() []metric.MemberRow { return []metric.MemberRow{metric.NewMemberRow("a@b", "a@b", 3, 3)} })
	b.Listeners.Set(func() []metric.ListenerRow { return []metric.ListenerRow{{Name: "ssl.default", CertificateDays: 9}} })
	h := New("a@b", c, time.Now, &Config{Namespace: "vernemq_"})
	h.process = prom.NewRegistry()
	described, samples, family := map[string]int{}, map[string]bool{}, ""
	for line := range strings.Lines(get(t, h, "GET").Body.String()) {
		if strings.HasPrefix(line, "# ") {
			if parts := strings.Fields(line); parts[1] == "TYPE" {
				family = parts[2]
				described[family]++
			}
			continue
		}
		series, _, _ := strings.Cut(line, "} ")
		name, _, _ := strings.Cut(series, "{")
		if samples[series] || !strings.HasPrefix(name, family) {
			t.Errorf("%q comes twice, or behind the description of %s", series, family)
		}
		samples[series] = true
	}
	for family, n := range described {
		if n != 1 {
			t.Errorf("%s is described %d times", family, n)
		}
	}
	if want := len(telemetrytest.Metrics().Entries); len(described) != want {
		t.Errorf("%d metrics, want %d", len(described), want)
	}
	registry := prom.NewRegistry() // the handler would drop an invalid series silently
	registry.MustRegister(h.gathered)
	if _, err := registry.Gather(); err != nil {
		t.Error(err)
	}
}

// TestHandler_ProcessMetrics: the metrics of Go are served too, and the catalogue wins if a name is in both.
func TestHandler_ProcessMetrics(t *testing.T) {
	h := New("a@b", metric.NewCatalogue(metric.NewBroker(), &metric.Gauges{}), time.Now, &Config{})
	got := get(t, h, "GET").Body.String()
	for _, want := range []string{"\ngo_goroutines ", "# TYPE process_resident_memory_bytes ", `process_resident_memory_bytes{node="a@b"}`} {
		if n := strings.Count(got, want); n != 1 {
			t.Errorf("%q is there %d times", want, n)
		}
	}
}

func TestHandler_RegisteredInstrument(t *testing.T) {
	c, rows := metric.NewCatalogue(metric.NewBroker(), &metric.Gauges{}), new(metric.Counter)
	if err := c.Registry().Register("sink.rows", rows); err != nil {
		t.Fatal(err)
	}
	rows.Inc(3)
	h := New("a@b", c, time.Now, &Config{Namespace: "mq_"})
	if got := get(t, h, "GET").Body.String(); !strings.Contains(got, "\nmq_sink_rows_total{node=\"a@b\"} 3\n") {
		t.Errorf("got\n%s", got)
	}
}

func TestHandler_StalledLibrary(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := New("a@b", sample(), time.Now, &Config{})
		stalled := make(chan struct{})
		defer close(stalled)
		h.process = prom.GathererFunc(func() ([]*dto.MetricFamily, error) { <-stalled; return nil, nil })
		if got := get(t, h, "GET").Body.String(); !strings.Contains(got, "\nbytes_received{") {
			t.Errorf("got\n%s", got)
		}
	})
}

func TestConfig_Namespace(t *testing.T) {
	for text, want := range map[string]int{"vernemq_": 0, "": 0, "a:b9": 0, "9a": 1, "a-b": 1, "ä": 1, "a b": 1} {
		n := 0
		(&Config{Namespace: text}).CheckConfig(func(key, text, remedy string) { n++ })
		if n != want {
			t.Errorf("%q: %d problems", text, n)
		}
	}
}

// TestName: VerneMQ's names stay as they are, ours follow Prometheus' habits.
func TestName(t *testing.T) {
	for name, want := range map[string]string{
		"mqtt_publish_received": "mqtt_publish_received", "webhooks_auth_on_register_requests": "webhooks_auth_on_register_requests",
		"webhook_requests": "webhook_requests_total", "webhook_elapsed": "webhook_elapsed_microseconds_total",
	} {
		if got := Name(name, metric.KindCounter); got != want {
			t.Errorf("%s: got %s, want %s", name, got, want)
		}
	}
}
