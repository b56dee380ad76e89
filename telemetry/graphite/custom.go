package graphite

import (
	"strings"

	"github.com/lunemq/lunemq/telemetry/metric"
)

// custom adds the series of a custom metric. Its kind is a part of the name, so that carbon's storage-aggregation.conf
// can tell gauges from counters.
func (n *namer) custom(m *metric.CustomMetric) {
	base := "custom." + m.Kind.String() + "." + m.Name
	for i := range m.Series {
		s := &m.Series[i]
		path, tags := base, ""
		for k, label := range m.Labels {
			switch v := escape(s.Labels[k], n.tags); {
			case !n.tags:
				path += "." + label + "_" + v
			case v == "": // carbon does not accept an empty tag
			case label == "name" || label == "le": // carbon overwrites name with the path
				tags += ";exported_" + label + "=" + v
			default:
				tags += ";" + label + "=" + v
			}
		}
		if m.Kind != metric.KindHistogram {
			n.putValue(path+tags, Float(s.Value))
			continue
		}
		n.put(path+".count"+tags, s.Count())
		n.putValue(path+".sum"+tags, Float(s.Value))
		for k, count := range s.Buckets {
			bound := strings.ReplaceAll(m.Bound(k), "+", "")
			if n.tags {
				n.put(path+".bucket"+tags+";le="+bound, count)
			} else {
				n.put(path+".bucket."+strings.ReplaceAll(bound, ".", "_"), count)
			}
		}
	}
}

// maxValue limits an escaped label value, so that it fits into a file name together with the name of the label.
const maxValue = 160

// escape returns a label value for a path or a tag. Unlike segment it never merges two values, since clients choose them.
func escape(v string, tag bool) string {
	return metric.Printable(metric.Escape(v, func(c byte) bool {
		return 'a' <= c && c <= 'z' || 'A' <= c && c <= 'Z' || '0' <= c && c <= '9' || c == '-' || c == '_' || c == ':' ||
			tag && (c == '.' || c == '/')
	}), maxValue)
}
