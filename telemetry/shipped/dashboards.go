package shipped

import (
	"fmt"
	"net/url"

	"github.com/lunemq/lunemq/telemetry/metric"
)

// object is a JSON object; its members are written by name.
type object = map[string]any

// anyNode matches the prefixes "lunemq.NODE" of all nodes.
const anyNode = "lunemq.*"

// graphiteDashboard returns a dashboard as Graphite's web application stores it.
func graphiteDashboard(panels []panel) object {
	var graphs []any
	for _, p := range panels {
		var targets []string
		query := url.Values{}
		for _, e := range p.entries {
			targets = append(targets, graphiteTarget(anyNode, e))
		}
		query["target"] = targets
		params := object{"target": targets, "title": p.title, "hideLegend": "false"}
		if p.kind() != metric.KindGauge || p.entries[0].Unit != "bytes" {
			params["yMin"] = "0"
		}
		graphs = append(graphs, []any{query.Encode(), params, "/render?" + query.Encode(), "png"})
	}
	return object{
		"name":               "LuneMQ",
		"graphs":             graphs,
		"graphSize":          object{"width": 500, "height": 280},
		"timeConfig":         object{"type": "relative", "relativeStartQuantity": "3", "relativeStartUnits": "hours", "relativeUntilQuantity": "", "relativeUntilUnits": "now", "startDate": "2026-01-01T00:00:00", "startTime": "00:00", "endDate": "2026-01-01T00:00:00", "endTime": "23:59"},
		"refreshConfig":      object{"enabled": true, "interval": 60000},
		"defaultGraphParams": object{"from": "-3hours", "until": "now", "width": 500, "height": 280},
	}
}

// source is a kind of data source of Grafana.
type source struct {
	kind, name string
	variable   object // by which the user selects nodes
	target     func(e *metric.Entry, by string) object
}

var graphiteSource = source{
	kind: "graphite", name: "Graphite",
	variable: object{"name": "prefix", "label": "Prefix", "type": "textbox", "query": anyNode, "current": object{"text": anyNode, "value": anyNode}},
	target: func(e *metric.Entry, _ string) object {
		return object{"target": graphiteTarget("$prefix", e), "textEditor": true}
	},
}

var prometheusSource = source{
	kind: "prometheus", name: "Prometheus",
	variable: object{"name": "node", "label": "Node", "type": "query", "query": "label_values(" + namespace + "system_wallclock, node)", "refresh": 2,
		"datasource": object{"type": "prometheus", "uid": "${datasource}"}, "includeAll": true, "multi": true, "allValue": ".*", "current": object{"text": "All", "value": "$__all"}},
	target: func(e *metric.Entry, by string) object {
		legend := "{{node}} " + e.Name
		if by != "" {
			legend = "{{node}} {{" + by + "}}"
		}
		return object{"expr": prometheusExpr(e, by), "legendFormat": legend}
	},
}

// Sizes of a panel on Grafana's grid of 24 columns.
const gridWidth, gridHeight = 8, 7

// grafanaDashboard returns a dashboard for import into Grafana.
func grafanaDashboard(panels []panel, s source) object {
	from := object{"type": s.kind, "uid": "${datasource}"}
	var list []any
	row, x, y := "", 0, 0
	for _, p := range panels {
		if p.row != row {
			if x > 0 {
				y += gridHeight
			}
			list = append(list, object{"id": len(list) + 1, "type": "row", "title": p.row, "collapsed": false, "panels": []any{}, "gridPos": object{"x": 0, "y": y, "w": 24, "h": 1}})
			row, x, y = p.row, 0, y+1
		}
		var targets []any
		for i, e := range p.entries {
			t := s.target(e, p.by)
			t["refId"], t["datasource"] = refID(i), from
			targets = append(targets, t)
		}
		list = append(list, object{"id": len(list) + 1, "type": "timeseries", "title": p.title, "description": p.help(), "datasource": from,
			"targets": targets, "gridPos": object{"x": x, "y": y, "w": gridWidth, "h": gridHeight},
			"fieldConfig": object{"defaults": object{"unit": p.grafanaUnit(), "custom": object{"fillOpacity": 5, "showPoints": "never"}}, "overrides": []any{}},
			"options":     object{"legend": object{"displayMode": "list", "placement": "bottom"}, "tooltip": object{"mode": "multi"}}})
		if x += gridWidth; x == 24 {
			x, y = 0, y+gridHeight
		}
	}
	return object{
		"title": "LuneMQ (" + s.name + ")", "uid": "lunemq-" + s.kind, "tags": []string{"lunemq", "mqtt"}, "schemaVersion": 36, "version": 1,
		"editable": true, "refresh": "1m", "time": object{"from": "now-3h", "to": "now"}, "timezone": "", "panels": list,
		"templating": object{"list": []any{
			object{"name": "datasource", "label": "Data source", "type": "datasource", "query": s.kind, "current": object{}},
			s.variable,
		}},
	}
}

// refID names the i-th query of a panel: A to Z, then A1 and so on.
func refID(i int) string {
	id := string(rune('A' + i%26))
	if i >= 26 {
		id += fmt.Sprint(i / 26)
	}
	return id
}

// help is the metrics' help texts, a line each.
func (p *panel) help() (text string) {
	for _, e := range p.entries {
		text += e.Name + ": " + e.Help + "\n"
	}
	return text
}

func (p *panel) grafanaUnit() string {
	unit, rate := p.entries[0].Unit, p.kind() == metric.KindCounter
	switch {
	case unit == "bytes" && rate:
		return "Bps"
	case unit == "bytes":
		return "bytes"
	case unit == "microseconds" && !rate:
		return "µs"
	case unit == "percent":
		return "percent"
	case unit == "days":
		return "d"
	case rate:
		return "cps"
	}
	return "short"
}
