package shipped

import (
	"fmt"

	"github.com/lunemq/lunemq/telemetry/graphite"
	"github.com/lunemq/lunemq/telemetry/metric"
)

// object is a JSON object.
type object = map[string]any

type dashboard struct {
	name, title string
	graphs      []graph
}

type graph struct {
	title, help string
	unit        unit
	lines       []line
	softMax     int // the axis reaches at least this far, so that noise does not look like an incident
	stacked     bool
	optional    bool // it says "none" if it has no series
	sparse      bool // likewise, and series that are 0 throughout are left out
}

// line is one series of a graph, or with by one for each value of a label.
type line struct {
	metric  string
	value   value
	legend  string // unless by is set
	by      string
	combine combiner // of the nodes
	color   string   // "" = the next of the palette
}

// byNode is the line.by for one series per node.
const byNode = "node"

// value selects what a line shows of its metric.
type value uint8

const (
	plain        value = iota // a gauge, or the rate of a counter
	total                     // a counter itself
	observations              // the rate of those of a histogram
	p50
	p99
)

// combiner is the name of an aggregation in both Graphite and Prometheus. The default is the sum, and for quantiles highest.
type combiner string

const highest, lowest combiner = "max", "min"

func (l *line) combiner() combiner {
	switch {
	case l.combine != "":
		return l.combine
	case l.value >= p50:
		return highest
	}
	return "sum"
}

// unit is that of the vertical axis.
type unit struct {
	label, grafana string
	suffix         string // of titles in graphite-web, whose axis labels collide with the numbers
}

var (
	milliseconds   = unit{"milliseconds", "ms", " (ms)"}
	seconds        = unit{"seconds", "s", " (s)"}
	percent        = unit{"percent", "percent", " (%)"}
	bytes          = unit{"bytes", "bytes", " (bytes)"}
	bytesPerSecond = unit{"bytes per second", "Bps", " (bytes per second)"}
)

func count(things string) unit { return unit{things, "short", " (" + things + ")"} }
func rate(things string) unit  { return unit{things + " per second", "short", " (per second)"} }

// factor converts the values of a metric to u.
func (u unit) factor(e *metric.Entry) float64 {
	microseconds := map[string]float64{"microseconds": 1, "milliseconds": 1e3, "seconds": 1e6}
	if to := microseconds[u.label]; to != 0 {
		return microseconds[e.Unit] / to
	}
	return 1
}

// Colors, as RRGGBB.
const (
	blue   = "1f6fc4"
	green  = "2e9e4f"
	orange = "ee8a1c"
	red    = "d6322e"
	grey   = "9a9a9a"
)

// check returns an error for the first line that would show nothing, or the wrong thing.
func (c *catalogue) check(d dashboard) error {
	for _, g := range d.graphs {
		for _, l := range g.lines {
			var problem string
			switch e := c.byName[l.metric]; {
			case e == nil:
				problem = "is not in the catalogue"
			case (e.Kind == metric.KindHistogram) != (l.value >= observations):
				problem = "is a " + e.Kind.String() + ", which does not have that value"
			case g.unit.factor(e) == 0:
				problem = "is not a duration"
			case l.by != "" && l.by != byNode && !graphite.SendsBy(l.metric, l.by):
				problem = "is not sent to Graphite by " + l.by + "; add it to breakdowns in telemetry/graphite"
			default:
				continue
			}
			return fmt.Errorf("shipped: graph %q: %s %s", g.title, l.metric, problem)
		}
	}
	return nil
}
