package history

import (
	"context"
	"math"
	"strings"
	"time"
	"unique"

	"github.com/lunemq/lunemq/broker/admin"
	"github.com/lunemq/lunemq/telemetry/metric"
)

// maxCustomSeries is the number of series of custom metrics in a sample.
const maxCustomSeries = 256

// customSeries identifies a series of a custom metric, as the command metrics custom prints it.
type customSeries struct {
	name, labels string
	histogram    bool
}

// customValue is a series at one time.
type customValue struct {
	series unique.Handle[customSeries]
	value  float64 // of a histogram, the mean
	count  int64   // observations of a histogram
}

// readCustom returns up to maxCustomSeries values of a snapshot. The metrics take turns, so that one with many series
// does not displace the others.
func readCustom(s *metric.Snapshot) (values []customValue) {
	for i, more := 0, true; more; i++ {
		more = false
		for k := range s.Custom {
			m := &s.Custom[k]
			if i >= len(m.Series) || len(values) == maxCustomSeries {
				continue
			}
			x := &m.Series[i]
			series := customSeries{m.Name, strings.Join(m.Pairs(x), ","), m.Kind == metric.KindHistogram}
			values, more = append(values, customValue{unique.Make(series), x.Value / float64(max(1, x.Count())), x.Count()}), true
		}
	}
	return values
}

// SeriesCommand returns the command "metrics series".
func (h *History) SeriesCommand(now func() time.Time) admin.Command {
	columns := []string{"time", "seconds_ago", "labels", "value", "count"}
	return admin.Command{
		Path: "metrics series", Columns: columns, Scope: admin.ScopeAllByDefault, Timeline: "time",
		Doc: "Show the last 12 hours of a metric that a script or topic_metric defines\n\n" +
			"Values are as in metrics custom. Each node keeps the history of 256 series, shared equally\n" +
			"between the metrics, until it restarts.",
		Args: []admin.Arg{{Name: "name", Required: true, Doc: "name of the metric, as metrics custom shows it"},
			{Name: "labels", Doc: "only the series with these labels, as metrics custom shows them"}},
		Run: func(_ context.Context, c *admin.Call) (admin.Result, error) {
			t, at, name := admin.Table{Columns: columns}, now(), c.Arg("name")
			labels, one := c.Args["labels"]
			h.mu.Lock()
			defer h.mu.Unlock()
			for _, s := range h.samples {
				for _, v := range s.custom {
					series := v.series.Value()
					if series.name != name || one && series.labels != labels {
						continue
					}
					var count any
					if series.histogram {
						count = v.count
					}
					t.Rows = append(t.Rows, []any{s.at.UTC(), math.Round(at.Sub(s.at).Seconds()*1000) / 1000, series.labels, v.value, count})
				}
			}
			return t, nil
		},
	}
}
