package shipped

import (
	"regexp"
	"slices"
	"strings"

	"github.com/lunemq/lunemq/telemetry/metric"
)

// storageSchemas fits graphite_interval = 20000, the default.
const storageSchemas = `# Put this at the top of carbon's storage-schemas.conf: the first match applies.
# It fits the defaults of graphite_interval and graphite_prefix. The first step
# must equal the interval, and each further one be a multiple of the one before.
# A series takes 383 kB.

[lunemq]
pattern = ^lunemq\.
retentions = 20s:1d,2m:14d,1h:2y
`

// storageAggregation returns how carbon aggregates points: counters by the last value, gauges
// by the mean, and metrics that are the least of their rows by the minimum.
func (c *catalogue) storageAggregation() string {
	var least, gauges, histograms []string
	for _, e := range c.entries {
		name := regexp.QuoteMeta(strings.ReplaceAll(e.Name, "_", "."))
		switch {
		case e.Kind == metric.KindHistogram:
			histograms = append(histograms, name)
		case e.Minimum:
			least = append(least, name)
		case e.Kind == metric.KindGauge:
			gauges = append(gauges, name)
		}
	}
	var longer []string // counters that the pattern of a gauge would take for its labels
	for _, e := range c.entries {
		name := regexp.QuoteMeta(strings.ReplaceAll(e.Name, "_", "."))
		if e.Kind != metric.KindGauge && slices.ContainsFunc(gauges, func(g string) bool { return strings.HasPrefix(name, g+`\.`) }) {
			longer = append(longer, name)
		}
	}
	slices.Sort(longer)
	slices.Sort(least)
	slices.Sort(gauges)
	var b strings.Builder
	b.WriteString(`# For carbon's storage-aggregation.conf, before the others: the first that
# matches counts. Written from the catalogue of metrics.
#
# Counters only rise, so of many points the last says it all; gauges are averaged.
# Of latencies, the peaks are kept.

`)
	section := func(name string, of []string, method string) {
		pattern := `^lunemq\.`
		if of != nil {
			pattern += `([^.]+\.)*(` + strings.Join(of, "|") + `)(\.[A-Za-z0-9_-]+){0,3}$`
		}
		b.WriteString("[" + name + "]\npattern = " + pattern + "\nxFilesFactor = 0\naggregationMethod = " + method + "\n\n")
	}
	b.WriteString("[lunemq_custom_gauges]\npattern = ^lunemq\\.([^.]+\\.)*custom\\.gauge\\.\nxFilesFactor = 0\naggregationMethod = average\n\n")
	latencies := `(` + strings.Join(histograms, "|") + `)(\.[^.]+){0,2}\.`
	section("lunemq_peaks", []string{latencies + "(p99|max)"}, "max")
	section("lunemq_medians", []string{latencies + "p50"}, "average")
	if longer != nil {
		section("lunemq_counters_below_gauges", longer, "last")
	}
	section("lunemq_least", least, "min")
	section("lunemq_gauges", gauges, "average")
	section("lunemq_counters", nil, "last")
	return strings.TrimSuffix(b.String(), "\n")
}
