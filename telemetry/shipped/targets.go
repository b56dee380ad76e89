package shipped

import (
	"fmt"
	"strings"

	"github.com/lunemq/lunemq/telemetry/metric"
	"github.com/lunemq/lunemq/telemetry/prometheus"
)

// namespace is the default of prometheus_namespace.
const namespace = "vernemq_"

// graphiteTarget returns the target of Graphite for a metric of all nodes with a matching
// prefix. The legend is the last part of the prefix and the name.
func graphiteTarget(prefix string, e *metric.Entry) string {
	name := strings.ReplaceAll(e.Name, "_", ".")
	path := prefix + "." + name
	last, parts := 1, strings.Count(name, ".")+1
	switch e.Kind {
	case metric.KindCounter:
		path = "perSecond(" + path + ")"
	case metric.KindHistogram:
		path, last = fmt.Sprintf("divideSeriesLists(perSecond(%s.sum),perSecond(%s.count))", path, path), 2
	}
	var nodes strings.Builder
	for n := parts + last; n >= last; n-- {
		fmt.Fprintf(&nodes, ",-%d", n)
	}
	return "aliasByNode(" + path + nodes.String() + ")"
}

// prometheusExpr returns the query of Prometheus for a metric of the selected nodes, grouped by
// a label unless by is empty.
func prometheusExpr(e *metric.Entry, by string) string {
	name := namespace + prometheus.Name(e.Name, e.Kind)
	group, choice := "node", `{node=~"$node"}`
	if by != "" {
		group += ", " + by
	}
	rate := func(name string) string {
		return fmt.Sprintf("sum by (%s) (rate(%s%s[$__rate_interval]))", group, name, choice)
	}
	switch {
	case e.Kind == metric.KindCounter:
		return rate(name)
	case e.Kind == metric.KindHistogram:
		return rate(name+"_sum") + " / " + rate(name+"_count")
	case e.Minimum:
		return fmt.Sprintf("min by (%s) (%s%s)", group, name, choice)
	}
	return fmt.Sprintf("sum by (%s) (%s%s)", group, name, choice)
}
