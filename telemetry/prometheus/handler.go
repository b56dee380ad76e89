package prometheus

import (
	"net/http"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	prom "github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"
	dto "github.com/prometheus/client_model/go"

	"github.com/lunemq/lunemq/broker/admin/web"
	"github.com/lunemq/lunemq/telemetry/metric"
)

// Snapshots returns the current metrics, as *metric.Catalogue does. It is called once
// per request, by several goroutines at a time.
type Snapshots interface {
	Snapshot(now time.Time) *metric.Snapshot
}

// Handler serves /metrics. Safe for concurrent use.
type Handler struct {
	node      string
	from      Snapshots
	now       func() time.Time
	namespace atomic.Pointer[string]
	process   prom.Gatherer // metrics of Go, the process and libraries

	mu        sync.Mutex // held while gathering
	gathered  collector  // source of families
	anonymous bool       // families has no paths
	families  []*dto.MetricFamily
	pending   chan []*dto.MetricFamily // result of a call of process that is in progress; nil = none
}

// New returns a handler for the metrics of a node.
func New(node string, from Snapshots, now func() time.Time, c *Config) *Handler {
	h := &Handler{node: node, from: from, now: now, process: prom.DefaultGatherer}
	h.Configure(c)
	return h
}

// Configure sets the configuration for later requests.
func (h *Handler) Configure(c *Config) { h.namespace.Store(&c.Namespace) }

// ServeHTTP implements http.Handler.
func (h *Handler) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if r.Method != http.MethodGet && r.Method != http.MethodHead {
		w.Header().Set("Allow", "GET, HEAD, OPTIONS")
		http.Error(w, "method "+r.Method+" is not allowed", http.StatusMethodNotAllowed)
		return
	}
	s := h.from.Snapshot(h.now())
	head := w.Header()
	head.Set("Cache-Control", "no-store")
	head.Set("X-LuneMQ-Snapshot", strconv.FormatUint(s.Number, 10))
	if mountpoint := web.Mountpoint(r); mountpoint != "" { // a compressor would need far more memory than these few series
		promhttp.HandlerFor(h.tenant(s, mountpoint), promhttp.HandlerOpts{DisableCompression: true}).ServeHTTP(w, r)
		return
	}
	r = r.Clone(r.Context()) // codings are case-insensitive (RFC 9110 §8.4.1), but not for promhttp
	r.Header.Set("Accept-Encoding", strings.ToLower(strings.Join(r.Header.Values("Accept-Encoding"), ",")))
	gather := prom.GathererFunc(func() ([]*dto.MetricFamily, error) { return h.gather(s, web.Anonymous(r)), nil })
	promhttp.HandlerFor(gather, promhttp.HandlerOpts{}).ServeHTTP(w, r)
}

// tenant returns the metrics of one tenant.
func (h *Handler) tenant(s *metric.Snapshot, mountpoint string) prom.Gatherer {
	own := &metric.Snapshot{}
	for _, row := range s.Rows {
		if row.Tenant() == mountpoint {
			own.Rows = append(own.Rows, row)
		}
	}
	registry := prom.NewRegistry()
	registry.MustRegister(collector{own, *h.namespace.Load(), h.node})
	return registry
}

// gather returns the families of a snapshot, followed by those of the process. They are gathered
// once per snapshot, so that frequent requests do not stop the world or list descriptors each time.
func (h *Handler) gather(s *metric.Snapshot, anonymous bool) []*dto.MetricFamily {
	h.mu.Lock()
	defer h.mu.Unlock()
	c := collector{s, *h.namespace.Load(), h.node}
	if c == h.gathered && anonymous == h.anonymous {
		return h.families
	}
	h.gathered, h.anonymous = c, anonymous
	if anonymous {
		c.snapshot = withoutDirectories(s)
	}
	// Gather returns all valid series along with its error. One invalid series must not fail a scrape.
	registry := prom.NewRegistry()
	registry.MustRegister(c)
	families, _ := registry.Gather()
	taken := make(map[string]bool, len(families))
	for _, f := range families {
		taken[f.GetName()] = true
	}
	for _, f := range h.gatherProcess() {
		if !taken[f.GetName()] { // without a namespace, both have process_resident_memory_bytes
			families = append(families, f)
		}
	}
	h.families = families
	return families
}

// processTimeout is how long a scrape waits for the metrics of the process.
const processTimeout = time.Second

// gatherProcess returns the families of the process, or none after processTimeout. Some gauges of etcd
// take locks that are held during disk writes, and a stalled disk must not hide the broker's metrics.
// h.mu must be held.
func (h *Handler) gatherProcess() []*dto.MetricFamily {
	if h.pending == nil {
		result := make(chan []*dto.MetricFamily, 1)
		h.pending = result
		go func() {
			families, _ := h.process.Gather()
			result <- families
		}()
	}
	select {
	case families := <-h.pending:
		h.pending = nil
		return families
	case <-time.After(processTimeout):
		return nil
	}
}
