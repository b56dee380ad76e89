package shipped

import (
	"regexp"
	"slices"
	"strings"

	"github.com/lunemq/lunemq/telemetry/metric"
)

// storageSchemas fits graphite_interval = 20000, the default.
const storageSchemas = `# For carbon's storage-schemas.conf, before [default]: the first that matches
# counts. It fits graphite_interval = 20000 (the default) and a graphite_prefix
# that begins with "lunemq." With another interval write it in place of 20s: the
# first step must be the interval, and each further one a multiple of the one
# before.
#
# carbon creates 50 files a minute unless carbon.conf says otherwise, and drops
# points of those it has not created: MAX_CREATES_PER_MINUTE = 1000 or more lets
# the first points of a new node be kept.

[lunemq]
pattern = ^lunemq\.
retentions = 20s:1d,1m:14d,10m:2y
`

// storageAggregation returns how carbon aggregates points: counters by the last value, gauges
// by the mean, and metrics that are the least of their rows by the minimum.
func (c *catalogue) storageAggregation() string {
	var least, gauges []string
	for _, e := range c.entries {
		name := regexp.QuoteMeta(strings.ReplaceAll(e.Name, "_", "."))
		switch {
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
# The parts of histograms are counters.

`)
	section := func(name string, of []string, method string) {
		pattern := `^lunemq\.`
		if of != nil {
			pattern += `([^.]+\.)*(` + strings.Join(of, "|") + `)(\.[A-Za-z0-9_-]+){0,3}$`
		}
		b.WriteString("[" + name + "]\npattern = " + pattern + "\nxFilesFactor = 0\naggregationMethod = " + method + "\n\n")
	}
	b.WriteString("[lunemq_custom_gauges]\npattern = ^lunemq\\.([^.]+\\.)*custom\\.gauge\\.\nxFilesFactor = 0\naggregationMethod = average\n\n")
	if longer != nil {
		section("lunemq_counters_below_gauges", longer, "last")
	}
	section("lunemq_least", least, "min")
	section("lunemq_gauges", gauges, "average")
	section("lunemq_counters", nil, "last")
	return strings.TrimSuffix(b.String(), "\n")
}
