package history

import (
	"context"
	"fmt"
	"math"
	"slices"
	"sync"
	"time"

	"github.com/lunemq/lunemq/broker/admin"
	"github.com/lunemq/lunemq/telemetry/metric"
)

// Interval is the time between two samples.
const Interval = 10 * time.Second

// ages lists the spacing of samples by age. Samples older than the last entry are deleted.
var ages = []struct{ older, apart time.Duration }{{5 * time.Minute, 30 * time.Second},
	{time.Hour, 6 * time.Minute}, {12 * time.Hour, 1000 * time.Hour}}

// slack is the tolerance for samples that were taken too early.
const slack = Interval / 4

// Metrics in the history: the dashboard draws a value for those in plain, and a distribution for those in
// timed.
var (
	plain = []string{
		"active_mqtt_connections", "active_mqttws_connections", "sessions_offline", "mqtt_connect_received",
		"mqtt_publish_received", "mqtt_publish_sent", "messages_refused", "messages_dropped", "deliveries_queued", "deliveries_inflight",
		"queue_message_in", "queue_message_out", "queue_message_drop", // for the view /status
		"bytes_received", "bytes_sent", "system_utilization", "process_resident_memory_bytes",
		"system_wallclock", // rates are relative to it
	}
	timed = []string{"store_commit_microseconds", "hook_latency", "script_latency",
		"connect_latency_microseconds", "puback_latency_microseconds", "delivery_latency_microseconds"}
)

// columns returns the names of a sample's values.
func columns() []string {
	list := slices.Clone(plain)
	for _, name := range timed {
		list = append(list, name+"_count", name+"_sum", name+"_p99")
	}
	return list
}

// sample has the values of the metrics at one time, in the order of columns.
type sample struct {
	at     time.Time
	values []int64
	custom []customValue
}

// History keeps samples of the metrics of a catalogue. Safe for concurrent use.
type History struct {
	catalogue *metric.Catalogue
	names     []string

	mu      sync.Mutex
	samples []sample // oldest first
}

// New returns a History without samples.
func New(c *metric.Catalogue) *History { return &History{catalogue: c, names: columns()} }

// Run takes samples until stop is closed, the first after Interval.
func (h *History) Run(stop <-chan struct{}) {
	tick := time.NewTicker(Interval)
	defer tick.Stop()
	for {
		select {
		case now := <-tick.C:
			h.take(now)
		case <-stop:
			return
		}
	}
}

// take adds a sample and removes older ones that are too close to each other.
func (h *History) take(now time.Time) {
	snapshot := h.catalogue.Snapshot(now)
	x := sample{at: now, values: h.read(snapshot), custom: readCustom(snapshot)}
	h.mu.Lock()
	defer h.mu.Unlock()
	kept := h.samples[:0]
	for _, s := range h.samples {
		if due(now, s.at, kept) {
			kept = append(kept, s)
		}
	}
	clear(h.samples[len(kept):])
	h.samples = append(kept, x)
}

// due reports whether a sample must be kept. kept has the earlier samples that are kept.
func due(now, at time.Time, kept []sample) bool {
	for i, age := range slices.Backward(ages) {
		if now.Sub(at) <= age.older {
			continue
		}
		if i == len(ages)-1 {
			return false
		}
		return len(kept) == 0 || at.Sub(kept[len(kept)-1].at) >= age.apart-slack
	}
	return true
}

// read returns the values of a sample from a snapshot.
func (h *History) read(s *metric.Snapshot) []int64 {
	found := map[string]int64{}
	for _, r := range s.Sums() {
		for suffix, v := range r.Values("_") {
			found[r.Name+suffix] = v
		}
	}
	values := make([]int64, len(h.names))
	for i, name := range h.names {
		values[i] = found[name]
	}
	return values
}

// Command returns the command "metrics history".
func (h *History) Command(now func() time.Time) admin.Command {
	first := []string{"time", "seconds_ago"}
	return admin.Command{
		Path: "metrics history", Words: "NAME", Scope: admin.ScopeSelected, Columns: append(first, h.names...),
		Doc: "Show the last 12 hours of selected metrics\n\n" +
			"Shows all metrics that have a history, or those named. The dashboard charts start from this\n" +
			"data. Counters start at 0 when the broker starts; earlier values are not kept.",
		Run: func(_ context.Context, c *admin.Call) (admin.Result, error) {
			var indexes []int
			for _, name := range c.Words {
				i := slices.Index(h.names, name)
				if i < 0 {
					return nil, fmt.Errorf("%w: no history for %q%s", admin.ErrUsage, name, admin.Suggest(name, h.names))
				}
				indexes = append(indexes, i)
			}
			return h.table(now(), first, indexes), nil
		},
	}
}

// table returns the samples as a table. indexes selects the values, nil = all.
func (h *History) table(now time.Time, first []string, indexes []int) admin.Table {
	if indexes == nil {
		for i := range h.names {
			indexes = append(indexes, i)
		}
	}
	t := admin.Table{Columns: slices.Clone(first)}
	for _, i := range indexes {
		t.Columns = append(t.Columns, h.names[i])
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, s := range h.samples {
		row := []any{s.at.UTC(), math.Round(now.Sub(s.at).Seconds()*1000) / 1000}
		for _, i := range indexes {
			row = append(row, s.values[i])
		}
		t.Rows = append(t.Rows, row)
	}
	return t
}
