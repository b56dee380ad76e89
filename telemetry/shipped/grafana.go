package shipped

import (
	"fmt"

	"github.com/lunemq/lunemq/telemetry/metric"
	"github.com/lunemq/lunemq/telemetry/prometheus"
)

// namespace is the default of prometheus_namespace.
const namespace = "vernemq_"

// source is a kind of data source of Grafana.
type source struct {
	kind, name      string
	nodes, allNodes string   // the query of the variable node, and its value for all
	variables       []object // that the query depends on
	targets         func(*catalogue, *graph) []object
}

var sources = []source{
	{kind: "graphite", name: "Graphite", nodes: "$prefix.*", allNodes: "*",
		variables: []object{{"name": "prefix", "label": "Prefix", "type": "textbox", "query": "lunemq", "current": object{"text": "lunemq", "value": "lunemq"}}},
		targets: func(c *catalogue, g *graph) (list []object) {
			for _, target := range c.graphiteTargets(g, "$prefix.$node") {
				list = append(list, object{"target": target, "textEditor": true})
			}
			return list
		}},
	{kind: "prometheus", name: "Prometheus", nodes: "label_values(" + namespace + "health_ready, node)", allNodes: ".*",
		targets: func(c *catalogue, g *graph) (list []object) {
			for _, l := range g.lines {
				if l.by != "" {
					l.legend = "{{" + l.by + "}}"
				}
				list = append(list, object{"expr": c.prometheusQuery(g, l), "legendFormat": l.legend})
			}
			if g.sparse || g.optional { // "No data" is reserved for brokers that are not scraped
				list = append(list, object{"expr": `0 * sum(` + namespace + `health_ready{node=~"$node"})`, "legendFormat": "none"})
			}
			return list
		}},
}

// prometheusQuery returns the query of a line, for the selected nodes.
func (c *catalogue) prometheusQuery(g *graph, l line) string {
	e := c.byName[l.metric]
	name, selector, labels := namespace+prometheus.Name(e.Name, e.Kind), `node=~"$node"`, "node"
	if l.by != "" && l.by != byNode { // a metric without rows has a series without the label
		selector, labels = selector+", "+l.by+`!=""`, labels+", "+l.by
	}
	rate := func(suffix string) string {
		return fmt.Sprintf("rate(%s%s{%s}[$__rate_interval])", name, suffix, selector)
	}
	query := name + "{" + selector + "}"
	switch {
	case l.value >= p50:
		q := map[value]float64{p50: 0.5, p99: 0.99}[l.value]
		query = fmt.Sprintf("histogram_quantile(%g, sum by (%s, le) (%s))", q, labels, rate("_bucket"))
	case l.value == observations:
		query = rate("_count")
	case l.value == plain && e.Kind == metric.KindCounter:
		query = rate("")
	case l.combine != "" && e.Labels != nil && !e.Minimum && !e.Maximum: // as a node does for Graphite
		query = fmt.Sprintf("sum by (%s) (%s)", labels, query)
	}
	if l.by == "" {
		query = fmt.Sprintf("%s(%s)", l.combiner(), query)
	} else {
		query = fmt.Sprintf("%s by (%s) (%s)", l.combiner(), l.by, query)
	}
	if f := g.unit.factor(e); f != 1 {
		query += fmt.Sprintf(" * %g", f)
	}
	if g.sparse {
		query += " > 0"
	}
	return query
}

// Size of a panel on Grafana's grid of 24 columns.
const gridWidth, gridHeight = 8, 7

// grafanaDashboard returns a dashboard for import into Grafana.
func (c *catalogue) grafanaDashboard(d dashboard, s source) object {
	from, tag := object{"type": s.kind, "uid": "${datasource}"}, "lunemq-"+s.kind
	var panels []object
	for i, g := range d.graphs {
		targets := s.targets(c, &g)
		for k, t := range targets {
			t["refId"], t["datasource"] = string(rune('A'+k)), from
		}
		panels = append(panels, object{"id": i + 1, "type": "timeseries", "title": g.title, "description": g.help, "datasource": from,
			"targets": targets, "gridPos": object{"x": i % 3 * gridWidth, "y": i / 3 * gridHeight, "w": gridWidth, "h": gridHeight},
			"fieldConfig": g.grafanaFields(),
			"options":     object{"legend": object{"displayMode": "list", "placement": "bottom", "showLegend": true}, "tooltip": object{"mode": "multi"}}})
	}
	variables := append([]object{{"name": "datasource", "label": "Data source", "type": "datasource", "query": s.kind, "current": object{}}}, s.variables...)
	variables = append(variables, object{"name": "node", "label": "Node", "type": "query", "query": s.nodes, "refresh": 2, "datasource": from,
		"includeAll": true, "multi": true, "allValue": s.allNodes, "current": object{"text": "All", "value": "$__all"}})
	return object{
		"title": "LuneMQ " + d.title + " (" + s.name + ")", "uid": tag + "-" + d.name, "tags": []string{"lunemq", tag}, "schemaVersion": 36, "version": 1,
		"editable": true, "graphTooltip": 1, "refresh": "1m", "time": object{"from": "now-1h", "to": "now"}, "timezone": "", "timepicker": object{"nowDelay": "5s"}, "panels": panels,
		"links":      []object{{"type": "dashboards", "tags": []string{tag}, "includeVars": true, "keepTime": true}},
		"templating": object{"list": variables},
	}
}

// grafanaFields returns the fieldConfig of a panel.
func (g *graph) grafanaFields() object {
	custom := object{"lineWidth": 2, "fillOpacity": 0, "showPoints": "auto"}
	defaults := object{"unit": g.unit.grafana, "min": 0, "custom": custom}
	if g.unit.grafana == "short" {
		custom["axisLabel"] = g.unit.label
	}
	if g.unit == percent {
		defaults["max"] = 100
	}
	if g.stacked {
		custom["fillOpacity"], custom["lineInterpolation"], custom["stacking"] = 60, "stepAfter", object{"mode": "normal"}
	}
	if g.softMax > 0 {
		custom["axisSoftMax"] = g.softMax
	}
	overrides := []object{}
	for _, l := range append([]line{{legend: "none", color: grey}}, g.lines...) {
		if l.color != "" {
			overrides = append(overrides, object{"matcher": object{"id": "byName", "options": l.legend},
				"properties": []object{{"id": "color", "value": object{"mode": "fixed", "fixedColor": "#" + l.color}}}})
		}
	}
	return object{"defaults": defaults, "overrides": overrides}
}
