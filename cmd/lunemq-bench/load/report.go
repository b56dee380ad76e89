package load

import (
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"strings"
)

// Report has the results of one run by name. It is what --json prints.
type Report map[string]float64

// resultUnits lists the names with their units, in the order in which they are printed. "each" means
// per message, connection or operation. Latency is the time from when a message should have been
// sent until it was received. The counts from sent to refused include the warm-up; all other
// results belong to the measured time only.
var resultUnits = [][2]string{
	{"rate", "per second"}, {"cpu", "µs of the broker each"}, {"rss", "MB resident at the end"},
	{"p50", "µs latency, median"}, {"p90", "µs latency"}, {"p99", "µs latency"}, {"p99.9", "µs latency"}, {"max", "µs latency"},
	{"sent", "messages"}, {"delivered", "messages"}, {"lost", "messages"}, {"duplicates", "messages"},
	{"reordered", "messages out of order"}, {"refused", "messages"},
	{"resident per connection", "kB"}, {"wake-ups", "per second"}, {"idle CPU", "ms per second"},
	{"resident per subscription", "bytes"}, {"CPU per entry", "µs"}, {"entries", "per second"},
	{"resident per message", "bytes"}, {"load", "acknowledged per second"}, {"load CPU", "µs per message"},
	{"resident for the queue", "MB"}, {"traffic alone", "µs per message"},
}

// newReport returns a report with the rate, the broker's CPU time and memory, and latencies.
func newReport(m *meter, p period, lat histogram) Report {
	r := Report{"rate": p.rate()}
	if len(m.pids) > 0 {
		r["cpu"], r["rss"] = p.perUnit(), m.memory("VmRSS:")/(1<<20)
	}
	if lat.TotalCount() > 0 {
		for name, q := range map[string]float64{"p50": 0.5, "p90": 0.9, "p99": 0.99, "p99.9": 0.999, "max": 1} {
			r[name] = float64(lat.quantile(q)) / 1e3
		}
	}
	return r
}

// omitUsage removes the results that need the broker's process.
func (r Report) omitUsage() {
	maps.DeleteFunc(r, func(name string, _ float64) bool {
		return strings.HasPrefix(name, "resident") || strings.Contains(name, "CPU") || name == "wake-ups" || name == "traffic alone"
	})
}

// messages adds the numbers of messages that were sent, delivered, lost, duplicated and reordered.
func (r Report) messages(t *traffic) {
	for _, p := range t.pubs {
		r["sent"] += float64(p.sent)
		r["lost"] += float64(p.sent*t.topology.fanout - p.arrived)
	}
	for i := range t.seen {
		r["duplicates"] += float64(t.seen[i].repeated)
		if !t.topology.shared { // several receivers of a shared subscription have no common order
			r["reordered"] += float64(t.seen[i].reordered)
		}
	}
	r["delivered"] += float64(t.arrived)
	r["refused"] += float64(t.refused)
}

// Faults returns how many messages were lost, duplicated, reordered or refused.
func (r Report) Faults() float64 {
	return r["lost"] + r["duplicates"] + r["reordered"] + r["refused"]
}

// print writes the report for people or for programs.
func (r Report) print(w io.Writer, asJSON bool) error {
	if asJSON {
		return json.NewEncoder(w).Encode(r)
	}
	for _, f := range resultUnits {
		if v, ok := r[f[0]]; ok {
			if _, err := fmt.Fprintf(w, "%-26s %12s %s\n", f[0], Digits(v), f[1]); err != nil {
				return err
			}
		}
	}
	return nil
}

// Digits formats v with about three digits.
func Digits(v float64) string {
	switch {
	case v >= 10_000:
		return fmt.Sprintf("%.0f k", v/1000)
	case v >= 100 || v == 0:
		return fmt.Sprintf("%.0f", v)
	case v >= 10:
		return fmt.Sprintf("%.1f", v)
	}
	return fmt.Sprintf("%.2f", v)
}
