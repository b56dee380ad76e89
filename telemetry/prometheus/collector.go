package prometheus

import (
	"strings"

	prom "github.com/prometheus/client_golang/prometheus"

	"github.com/lunemq/lunemq/telemetry/metric"
)

// collector presents one snapshot as a prom.Collector. Immutable.
type collector struct {
	snapshot        *metric.Snapshot
	namespace, node string
}

// Describe implements prom.Collector. It sends nothing, which makes the collector unchecked: the rows
// of one metric may have different label names.
func (collector) Describe(chan<- *prom.Desc) {}

// Collect implements prom.Collector.
func (c collector) Collect(out chan<- prom.Metric) {
	for i := range c.snapshot.Rows {
		out <- c.convert(&c.snapshot.Rows[i])
	}
	for i := range c.snapshot.Custom {
		c.collectCustom(&c.snapshot.Custom[i], out)
	}
}

// labelName returns the name under which a label is exported: node and le are reserved.
func labelName(name string) string {
	if name == "node" || name == "le" {
		return "exported_" + name
	}
	return name
}

func (c collector) convert(r *metric.Row) prom.Metric {
	labels := prom.Labels{"node": c.node}
	for _, l := range r.Labels {
		labels[labelName(l.Name)] = strings.ToValidUTF8(l.Value, "\ufffd")
	}
	desc := prom.NewDesc(c.namespace+Name(r.Name, r.Kind), r.Help, nil, labels)
	var m prom.Metric
	var err error
	switch {
	case r.Distribution != nil:
		cumulative, count := map[float64]uint64{}, uint64(0)
		for i, bound := range metric.Bounds() {
			count += uint64(r.Distribution.Buckets[i])
			cumulative[float64(bound)] = count
		}
		m, err = prom.NewConstHistogram(desc, uint64(r.Distribution.Count()), float64(r.Distribution.Sum), cumulative)
	case r.Kind == metric.KindHistogram: // the sum over no rows
		m, err = prom.NewConstHistogram(desc, 0, 0, nil)
	case r.Kind == metric.KindCounter:
		m, err = prom.NewConstMetric(desc, prom.CounterValue, float64(r.Value))
	default:
		m, err = prom.NewConstMetric(desc, prom.GaugeValue, float64(r.Value))
	}
	if err != nil {
		return prom.NewInvalidMetric(desc, err)
	}
	return m
}
