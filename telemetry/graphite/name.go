package graphite

import (
	"slices"
	"strings"

	"github.com/lunemq/lunemq/telemetry/metric"
)

// maxSegment limits the part of a name that comes from a label: whisper uses it as a
// file name.
const maxSegment = 200

// namer turns snapshots into rounds. Owned by one goroutine.
type namer struct {
	prefix  string // API key and prefix, each with its dot
	labels  bool
	tags    bool
	buckets bool
	names   map[string]string // names of the previous round, which shares their memory
	out     []point
	next    map[string]string
}

// nodePlaceholder stands for Deps.Node in a prefix.
const nodePlaceholder = "{node}"

// breakdowns has the metrics that are also sent by one label without include_labels, because the shipped dashboards show them
// so. The operator or the broker chooses the values of these labels, so there are few.
var breakdowns = map[string][]string{
	"alarm":    {"alarm_active"},
	"bridge":   {"bridge_up"},
	"listener": {"listener_connections"},
	"member":   {"replicas_in_sync"},
	"peer":     {"cluster_waiting"},
	"queue":    {"workqueue_completed"},
	"reason":   {"messages_dropped"},
	"resource": {"limit_used_percent"},
	"script":   {"script_calls", "script_errors", "script_refused", "script_latency"},
	"sink":     {"sink_sent", "sink_up"},
	"spool":    {"spool_entries", "spool_oldest_seconds"},
	"stream":   {"stream_bytes", "stream_stored"},
	"target":   {"probe_rtt_microseconds"},
}

// SendsBy reports whether every target gets a metric by the values of a label.
func SendsBy(metric, label string) bool { return slices.Contains(breakdowns[label], metric) }

func newNamer(t *Target, d *Deps) *namer {
	n := &namer{labels: t.Labels, tags: t.Tags, buckets: t.Labels || d.Buckets}
	for _, part := range []string{t.APIKey.Reveal(), strings.ReplaceAll(t.Prefix, nodePlaceholder, segment(d.Node))} {
		if part != "" {
			n.prefix += part + "."
		}
	}
	return n
}

// points returns the values of a snapshot.
func (n *namer) points(s *metric.Snapshot) []point {
	n.out, n.next = make([]point, 0, len(n.names)+1), make(map[string]string, len(n.names)+1)
	n.put("snapshot.number", int64(s.Number))
	// Rows with one name are added up: those that differ in other labels, or only in characters that names cannot have.
	var names []string
	groups := map[string][]metric.Row{}
	add := func(r metric.Row, labels []metric.Label) {
		if r.Unused {
			return
		}
		name := strings.ReplaceAll(r.Name, "_", ".")
		for _, l := range labels {
			name += "." + l.Name + "_" + segment(l.Value)
		}
		if groups[name] == nil {
			names = append(names, name)
		}
		groups[name] = append(groups[name], r)
	}
	for _, r := range s.Sums() {
		add(r, nil)
	}
	for _, r := range s.Rows {
		for k, l := range r.Labels {
			if n.labels || SendsBy(r.Name, l.Name) {
				add(r, r.Labels[k:k+1])
			}
		}
		if n.labels && len(r.Labels) > 1 {
			add(r, r.Labels)
		}
	}
	for _, name := range names {
		for suffix, v := range metric.Sum(groups[name])[0].Values(".") {
			if n.buckets || !strings.HasPrefix(suffix, ".bucket.") {
				n.put(name+suffix, v)
			}
		}
	}
	for i := range s.Custom {
		n.custom(&s.Custom[i])
	}
	n.names = n.next
	return n.out
}

func (n *namer) put(name string, v int64) { n.putValue(name, Int(v)) }

// putValue adds a value whose name is unique.
func (n *namer) putValue(name string, v Value) {
	full, known := n.names[name]
	if !known {
		full = n.prefix + name
	}
	n.next[name] = full
	n.out = append(n.out, point{full, v})
}

// segment returns a text as one part of a name: each byte that is not a letter, a digit or
// a hyphen becomes an underscore.
func segment(v string) string {
	if v == "" {
		return "_"
	}
	b := []byte(v[:min(len(v), maxSegment)])
	for i, c := range b {
		switch {
		case 'a' <= c && c <= 'z', 'A' <= c && c <= 'Z', '0' <= c && c <= '9', c == '-':
		default:
			b[i] = '_'
		}
	}
	return string(b)
}
