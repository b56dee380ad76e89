package graphite

import (
	"strconv"
	"strings"

	"github.com/lunemq/lunemq/telemetry/metric"
)

// maxSegment limits the part of a name that comes from a label: whisper uses it as a
// file name.
const maxSegment = 200

// namer turns snapshots into rounds. Owned by one goroutine.
type namer struct {
	prefix string // API key and prefix, each with its dot
	labels bool
	tags   bool
	names  map[string]string // names of the previous round, which shares their memory
	index  map[string]int    // index of each name in the round under construction
	out    []point
	next   map[string]string
}

func newNamer(t *Target) *namer {
	n := &namer{labels: t.Labels, tags: t.Tags}
	for _, part := range []string{t.APIKey.Reveal(), t.Prefix} {
		if part != "" {
			n.prefix += part + "."
		}
	}
	return n
}

// points returns the values of a snapshot. It adds up values with equal names: labels may
// differ only in characters that names cannot have.
func (n *namer) points(s *metric.Snapshot) []point {
	n.out, n.next, n.index = make([]point, 0, len(n.names)+1), make(map[string]string, len(n.names)+1),
		make(map[string]int, len(n.names)+1)
	n.put("snapshot.number", int64(s.Number))
	sums := s.Sums()
	for i := range sums {
		n.row(&sums[i], nil)
	}
	for i := range s.Rows {
		if !n.labels {
			break
		}
		r := &s.Rows[i]
		for k := range r.Labels {
			n.row(r, r.Labels[k:k+1])
		}
		if len(r.Labels) > 1 {
			n.row(r, r.Labels)
		}
	}
	for i := range s.Custom {
		n.custom(&s.Custom[i])
	}
	n.names = n.next
	return n.out
}

var dots = strings.NewReplacer("_", ".")

// row adds a value with a name that includes the labels.
func (n *namer) row(r *metric.Row, labels []metric.Label) {
	var b strings.Builder
	_, _ = dots.WriteString(&b, r.Name)
	for _, l := range labels {
		b.WriteByte('.')
		b.WriteString(l.Name + "_" + segment(l.Value))
	}
	name := b.String()
	if r.Distribution == nil {
		n.put(name, r.Value)
		return
	}
	n.put(name+".count", r.Value)
	n.put(name+".sum", r.Distribution.Sum)
	bounds, seen := metric.Bounds(), int64(0)
	for i, k := range r.Distribution.Buckets {
		seen += k
		bound := "infinity"
		if i < len(bounds) {
			bound = strconv.FormatInt(bounds[i], 10)
		}
		n.put(name+".bucket."+bound, seen)
	}
}

func (n *namer) put(name string, v int64) {
	if i, again := n.index[name]; again {
		n.out[i].value.bits += uint64(v)
		return
	}
	n.index[name] = len(n.out)
	n.putValue(name, Int(v))
}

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
