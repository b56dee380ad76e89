package shipped

import (
	"fmt"
	"net/url"
	"strings"

	"github.com/lunemq/lunemq/telemetry/metric"
)

// graphiteTargets returns the targets of a graph. nodes is a pattern whose last level matches the nodes.
func (c *catalogue) graphiteTargets(g *graph, nodes string) (targets []string) {
	for _, l := range g.lines {
		targets = append(targets, c.graphiteTarget(g, l, nodes))
	}
	if g.sparse || g.optional { // "No Data" is reserved for brokers that send nothing
		none := fmt.Sprintf(`color(alias(scale(sumSeries(%s.health.ready),0),"none"),"%s")`, nodes, grey)
		return []string{fmt.Sprintf("fallbackSeries(group(%s),%s)", strings.Join(targets, ","), none)}
	}
	return targets
}

func (c *catalogue) graphiteTarget(g *graph, l line, nodes string) string {
	e := c.byName[l.metric]
	path := "." + strings.ReplaceAll(e.Name, "_", ".")
	if l.by != "" && l.by != byNode {
		path += "." + l.by + "_*"
	}
	suffix := [...]string{observations: ".count", p50: ".p50", p99: ".p99"}[l.value]
	target := nodes + path + suffix
	wrap := func(format string, args ...any) { target = fmt.Sprintf(format, append([]any{target}, args...)...) }
	if l.value == observations || l.value == plain && e.Kind == metric.KindCounter {
		wrap("perSecond(%s)")
	}
	if f := g.unit.factor(e); f != 1 {
		wrap("scale(%s,%g)", f)
	}
	switch l.by {
	case "":
		wrap(`alias(%[2]sSeries(%[1]s),"%[3]s")`, l.combiner(), l.legend)
	case byNode:
		wrap("aliasByNode(%s,-%d)", 1+strings.Count(path+suffix, "."))
	default:
		wrap(`groupByNode(%s,-%d,"%s")`, 1+strings.Count(suffix, "."), l.combiner())
		wrap(`aliasSub(%s,"^%s_(lunemq_)?","")`, l.by)
	}
	if g.sparse {
		wrap(`filterSeries(%s,"max",">",0)`)
	} else { // nodes, sinks and so on that no longer exist
		wrap("removeEmptySeries(%s)")
	}
	if l.by != "" {
		wrap("sortByName(%s)")
	}
	if l.color != "" {
		wrap(`color(%s,"%s")`, l.color)
	}
	return target
}

// Size of a graph in pixels; three fit into a window of 1440.
const graphWidth, graphHeight = 460, 230

// graphiteDashboard returns a dashboard as graphite-web stores it. It ends five seconds ago, since sums dip while only some
// nodes have sent their newest point.
func (c *catalogue) graphiteDashboard(d dashboard) object {
	var graphs []any
	for _, g := range d.graphs {
		targets := c.graphiteTargets(&g, "lunemq.*")
		if g.softMax > 0 { // an invisible line without a legend
			targets = append(targets, fmt.Sprintf(`color(alias(offset(scale(sumSeries(lunemq.*.health.ready),0),%d),""),"ffffff00")`, g.softMax))
		}
		params := object{"target": targets, "title": g.title}
		if !strings.Contains(strings.ToLower(g.title), g.unit.label) {
			params["title"] = g.title + g.unit.suffix
		}
		if g.stacked {
			params["areaMode"], params["areaAlpha"], params["lineMode"] = "stacked", "0.6", "staircase"
		}
		if g.unit == percent {
			params["yMax"] = "100"
		}
		query := url.Values{"target": targets}.Encode()
		graphs = append(graphs, []any{query, params, "/render?" + query})
	}
	return object{
		"name":      "lunemq-" + d.name,
		"graphs":    graphs,
		"graphSize": object{"width": graphWidth, "height": graphHeight},
		"timeConfig": object{"type": "relative", "relativeStartQuantity": "1", "relativeStartUnits": "hours", "relativeUntilQuantity": "5",
			"relativeUntilUnits": "seconds", "startDate": "2026-01-01T00:00:00", "startTime": "00:00", "endDate": "2026-01-01T00:00:00", "endTime": "23:59"},
		"refreshConfig": object{"enabled": true, "interval": 60000},
		"defaultGraphParams": object{"from": "-1hours", "until": "-5seconds", "width": graphWidth, "height": graphHeight,
			"yMin": "0", "lineWidth": "2", "hideLegend": "false", "fontSize": "11", "bgcolor": "ffffff", "fgcolor": "333333",
			"majorGridLineColor": "bbbbbb", "minorGridLineColor": "ffffff",
			"colorList": strings.Join([]string{blue, orange, green, "8e5bc2", "19aebd", "8c564b", "de6fb8", "b0b020"}, ",")},
	}
}
