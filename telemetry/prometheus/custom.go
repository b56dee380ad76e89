package prometheus

import (
	"cmp"
	"slices"

	prom "github.com/prometheus/client_golang/prometheus"

	"github.com/lunemq/lunemq/telemetry/metric"
)

// collectCustom sends the series of a custom metric.
func (c collector) collectCustom(m *metric.CustomMetric, out chan<- prom.Metric) {
	labels := slices.Clone(m.Labels)
	for i := range labels {
		labels[i] = labelName(labels[i])
	}
	desc := prom.NewDesc(c.namespace+Name(metric.CustomPrefix+m.Name, m.Kind), cmp.Or(m.Help, "Defined by "+m.Source+"."), labels,
		prom.Labels{"node": c.node})
	for i := range m.Series {
		x, err := customSeries(desc, m, &m.Series[i])
		if err != nil {
			x = prom.NewInvalidMetric(desc, err)
		}
		out <- x
	}
}

func customSeries(desc *prom.Desc, m *metric.CustomMetric, s *metric.Series) (prom.Metric, error) {
	switch m.Kind {
	case metric.KindCounter:
		return prom.NewConstMetric(desc, prom.CounterValue, s.Value, s.Labels...)
	case metric.KindGauge:
		return prom.NewConstMetric(desc, prom.GaugeValue, s.Value, s.Labels...)
	}
	cumulative := make(map[float64]uint64, len(m.Buckets))
	for i, bound := range m.Buckets {
		cumulative[bound] = uint64(s.Buckets[i])
	}
	return prom.NewConstHistogram(desc, uint64(s.Count()), s.Value, cumulative, s.Labels...)
}
