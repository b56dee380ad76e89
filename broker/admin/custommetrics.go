package admin

import (
	"context"
	"fmt"
	"iter"
	"slices"
	"strings"
	"time"

	"github.com/lunemq/lunemq/telemetry/metric"
)

// customCommand returns the command "metrics custom".
func customCommand(catalogue *metric.Catalogue, now func() time.Time) Command {
	columns := []string{"name", "kind", "labels", "value", "count", "unit", "source", "updated"}
	return Command{
		Path: "metrics custom",
		Doc: "Show the series of the metrics that scripts and topic_metric define, all or those named\n\n" +
			"The value of a histogram is the mean, and count its number of observations. A metric\nwithout series has a row without a value.",
		Words: "NAME", Columns: columns, Scope: ScopeAllByDefault,
		Run: func(_ context.Context, c *Call) (Result, error) {
			t := Table{Columns: columns}
			for _, m := range catalogue.Snapshot(now()).Custom {
				if len(c.Words) > 0 && !slices.Contains(c.Words, m.Name) && !slices.Contains(c.Words, metric.CustomPrefix+m.Name) {
					continue
				}
				if len(m.Series) == 0 {
					t.Rows = append(t.Rows, []any{m.Name, m.Kind.String(), "", nil, nil, m.Unit, m.Source, nil})
				}
				for i := range m.Series {
					s := &m.Series[i]
					var value, count, updated any = s.Value, nil, nil
					if m.Kind == metric.KindHistogram {
						value, count = s.Value/float64(max(1, s.Count())), s.Count()
					}
					if !s.Updated.IsZero() {
						updated = s.Updated.UTC()
					}
					t.Rows = append(t.Rows, []any{m.Name, m.Kind.String(), strings.Join(m.Pairs(s), ","), value, count, m.Unit, m.Source, updated})
				}
			}
			return t, nil
		},
	}
}

// customNames returns the names under which "metrics show" prints the custom metrics of a snapshot.
func customNames(s *metric.Snapshot) (names []string) {
	for _, m := range s.Custom {
		names = append(names, metric.CustomPrefix+m.Name)
	}
	return names
}

// selectCustom returns the custom metrics for a call of "metrics show", each with the series that match its flags. They
// are never summed: the sum of two temperatures means nothing.
func selectCustom(s *metric.Snapshot, c *Call) (list []metric.CustomMetric) {
	for _, m := range s.Custom {
		if len(c.Words) > 0 && !slices.Contains(c.Words, metric.CustomPrefix+m.Name) {
			continue
		}
		for _, label := range metricLabels {
			if want, i := c.List(label), slices.Index(m.Labels, label); want != nil {
				m.Series = slices.DeleteFunc(slices.Clone(m.Series), func(x metric.Series) bool {
					return i < 0 || !slices.Contains(want, x.Labels[i])
				})
			}
		}
		if len(m.Series) > 0 {
			list = append(list, m)
		}
	}
	return list
}

// customSample is one line of "metrics show".
type customSample struct {
	name   string
	labels Lines
	value  float64
}

// customSamples is like samples for all series of a custom metric.
func customSamples(m *metric.CustomMetric) iter.Seq[customSample] {
	return func(yield func(customSample) bool) {
		name := metric.CustomPrefix + m.Name
		for i := range m.Series {
			s := &m.Series[i]
			labels := m.Pairs(s)
			list := []customSample{{name, labels, s.Value}}
			if m.Kind == metric.KindHistogram {
				list = []customSample{{name + "_count", labels, float64(s.Count())}, {name + "_sum", labels, s.Value}}
			}
			for k, n := range s.Buckets {
				list = append(list, customSample{name + "_bucket_" + m.Bound(k), labels, float64(n)})
			}
			for _, x := range list {
				if !yield(x) {
					return
				}
			}
		}
	}
}

// writeCustom is like writeMetric for all series of a custom metric.
func writeCustom(b *strings.Builder, m *metric.CustomMetric) {
	for x := range customSamples(m) {
		labels := ""
		if len(x.labels) > 0 {
			labels = "{" + strings.Join(x.labels, ",") + "}"
		}
		fmt.Fprintf(b, "%s.%s%s = %s\n", m.Kind, x.name, labels, metric.FormatValue(x.value))
	}
}

// hasCustomLabel reports whether a series of a custom metric has a label with this value.
func hasCustomLabel(s *metric.Snapshot, label, value string) bool {
	return slices.ContainsFunc(s.Custom, func(m metric.CustomMetric) bool {
		i := slices.Index(m.Labels, label)
		return i >= 0 && slices.ContainsFunc(m.Series, func(x metric.Series) bool { return x.Labels[i] == value })
	})
}
