package admin

import (
	"cmp"
	"context"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/lunemq/lunemq/telemetry/metric"
)

// metricLabels has the labels by which "metrics show" can filter.
var metricLabels = []string{"mqtt_version", "reason_code", "return_code", "reason"}

// MetricsCommands returns the commands "metrics show" and "metrics reset" for a catalogue. now is
// the clock for snapshots.
func MetricsCommands(catalogue *metric.Catalogue, now func() time.Time) []Command {
	flags := []Flag{
		{Name: "with-descriptions", Short: "d", Doc: "print the description of each metric above it"},
		{Name: "aggregate", Short: "a", Doc: "sum over labels (default true); false prints each label value"},
	}
	for _, l := range metricLabels {
		flags = append(flags, Flag{Name: l, Kind: FlagValue, Doc: "only rows with one of these values, separated by commas"})
	}
	return []Command{
		{
			Path:  "metrics show",
			Doc:   "Show the metrics of this node, all or those named\n\nAll values come from one snapshot. Without a filter, the first line is the snapshot number;\nall exporters show the same values for the same number. Metrics that scripts and topic_metric\ndefine have the prefix custom_, and are never summed over labels.",
			Words: "NAME",
			Flags: flags,
			Scope: ScopeSelected, TableForJSON: true,
			Run: func(_ context.Context, c *Call) (Result, error) {
				s := catalogue.Snapshot(now())
				if err := resolveMetricNames(c.Words, append(catalogue.Names(), customNames(s)...)); err != nil {
					return nil, err
				}
				if err := checkLabels(s, c); err != nil {
					return nil, err
				}
				return showMetrics(s, c), nil
			},
		},
		customCommand(catalogue, now),
		{
			Path:    "metrics reset",
			Doc:     "Set counters and histograms to 0\n\nThe message balance counters and the process metrics are not reset: they count\nfrom the start of the process.",
			Changes: true,
			Run: func(context.Context, *Call) (Result, error) {
				catalogue.Reset()
				return Done, nil
			},
		},
	}
}

// printed matches the suffixes under which the values of a histogram are printed.
var printed = regexp.MustCompile(`_(count|sum|bucket_[\w.+-]+)$`)

// resolveMetricNames replaces names in their printed form by those of the metrics. It returns an error for
// an unknown name, because a misspelt metric would look like one without values.
func resolveMetricNames(names, known []string) error {
	if len(names) == 0 {
		return nil
	}
	for i, name := range names {
		bare := printed.ReplaceAllString(name, "")
		forms := []string{name, bare, metric.CustomPrefix + name, metric.CustomPrefix + bare}
		k := slices.IndexFunc(forms, func(form string) bool { return slices.Contains(known, form) })
		if k < 0 {
			return fmt.Errorf("%w: unknown metric %q%s", ErrUsage, name, Suggest(name, known))
		}
		names[i] = forms[k]
	}
	return nil
}

// checkLabels returns an error for a label value that no metric has.
func checkLabels(s *metric.Snapshot, c *Call) error {
	for _, l := range metricLabels {
		wanted := c.List(l)
		if wanted == nil {
			continue
		}
		var known []string
		for i := range s.Rows {
			if v := s.Rows[i].Label(l); v != "" && !slices.Contains(known, v) {
				known = append(known, v)
			}
		}
		for _, v := range wanted {
			if !slices.Contains(known, v) && !hasCustomLabel(s, l, v) {
				return fmt.Errorf("%w: no metric has %s=%s%s", ErrUsage, l, v, Suggest(v, known))
			}
		}
	}
	return nil
}

func showMetrics(s *metric.Snapshot, c *Call) Result {
	filtered := len(c.Words) > 0
	for _, l := range metricLabels {
		filtered = filtered || c.List(l) != nil
	}
	rows := slices.DeleteFunc(slices.Clone(s.Rows), func(r metric.Row) bool {
		if len(c.Words) > 0 && !slices.Contains(c.Words, r.Name) {
			return true
		}
		for _, l := range metricLabels {
			if want := c.List(l); want != nil && !slices.Contains(want, r.Label(l)) {
				return true
			}
		}
		return false
	})
	if c.Bool("aggregate", true) {
		rows = metric.Sum(rows)
	}
	custom := selectCustom(s, c)
	if c.Format == FormatJSON {
		return metricsTable(rows, custom, c.Bool("with-descriptions", false))
	}
	var b strings.Builder
	if !filtered {
		fmt.Fprintf(&b, "counter.snapshot_number = %d\n", s.Number)
	}
	described := ""
	for i := range rows {
		if r := &rows[i]; c.Bool("with-descriptions", false) && r.Name != described {
			fmt.Fprintf(&b, "# %s\n", r.Help)
			described = r.Name
		}
		writeMetric(&b, &rows[i])
	}
	for i := range custom {
		if c.Bool("with-descriptions", false) {
			fmt.Fprintf(&b, "# %s\n", cmp.Or(custom[i].Help, "Defined by "+custom[i].Source+"."))
		}
		writeCustom(&b, &custom[i])
	}
	return Text(b.String())
}

// metricsTable returns a row for each line that writeMetric would write.
func metricsTable(rows []metric.Row, custom []metric.CustomMetric, descriptions bool) Table {
	t := Table{Columns: []string{"name", "kind", "labels", "value"}}
	if descriptions {
		t.Columns = append(t.Columns, "description")
	}
	for i := range rows {
		r := &rows[i]
		for suffix, value := range r.Values("_") {
			row := []any{r.Name + suffix, r.Kind.String(), labelPairs(r), value, r.Help}
			t.Rows = append(t.Rows, row[:len(t.Columns)])
		}
	}
	for i := range custom {
		m := &custom[i]
		for x := range customSamples(m) {
			t.Rows = append(t.Rows, []any{x.name, m.Kind.String(), x.labels, x.value, m.Help}[:len(t.Columns)])
		}
	}
	return t
}

// writeMetric writes KIND.NAME{LABELS} = VALUE for each sample of a row.
func writeMetric(b *strings.Builder, r *metric.Row) {
	labels := ""
	if len(r.Labels) > 0 {
		labels = "{" + strings.Join(labelPairs(r), ",") + "}"
	}
	for suffix, value := range r.Values("_") {
		fmt.Fprintf(b, "%s.%s%s = %d\n", r.Kind, r.Name+suffix, labels, value)
	}
}

// labelPairs returns NAME=VALUE for each label.
func labelPairs(r *metric.Row) Lines {
	pairs := make(Lines, len(r.Labels))
	for i, l := range r.Labels {
		pairs[i] = l.Name + "=" + l.Value
	}
	return pairs
}
