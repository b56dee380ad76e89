package mib

import (
	"math"
	"slices"
	"sort"
	"strconv"
	"strings"

	"github.com/lunemq/lunemq/telemetry/metric"
	"github.com/lunemq/lunemq/telemetry/snmp/agent"
)

// The tables of custom metrics.
const (
	customOID       = "30.100"
	customBucketOID = "30.101"
)

// customRow is a row of one of these tables.
type customRow struct {
	index  agent.OID
	metric *metric.CustomMetric
	series *metric.Series
	bucket int
}

// value returns the value of the series; of a histogram, the mean.
func (r *customRow) value() float64 {
	if n := r.series.Count(); n > 0 {
		return r.series.Value / float64(n)
	}
	return r.series.Value
}

// scaled returns v with the decimal places of the metric as an integer, limited to a range.
func (r *customRow) scaled(v, lowest, highest float64) float64 {
	return min(max(math.Round(v*math.Pow10(r.metric.Decimals)), lowest), highest)
}

// customColumn declares a readable column, and computes its values.
type customColumn struct {
	number             uint32
	name, syntax, help string
	value              func(*customRow) agent.Value
}

var (
	customName = customColumn{nameColumns + 1, "name", "LmqText", "Name of the metric.",
		func(r *customRow) agent.Value { return text255(r.metric.Name) }}
	customLabels = customColumn{nameColumns + 2, "labels", "LmqText", "Labels of the series as NAME=VALUE, separated by commas.",
		func(r *customRow) agent.Value { return text255(strings.Join(r.metric.Pairs(r.series), ",")) }}
)

// customColumns and customBucketColumns are ordered by number.
var customColumns = []customColumn{
	{3, "kind", enumeration([]string{"", "counter", "gauge", "histogram"}), "Kind of the metric.",
		func(r *customRow) agent.Value { return agent.Integer(int32(r.metric.Kind) + 1) }},
	{4, "value", "Integer32", "The value, multiplied by ten to the power of lmqCustomDecimals and rounded: with 3 decimals, -21.5 is " +
		"-21500. Of a histogram, the mean. A value beyond the range of the type is shown as its lowest or highest number.",
		func(r *customRow) agent.Value {
			return agent.Integer(int32(r.scaled(r.value(), math.MinInt32, math.MaxInt32)))
		}},
	{5, "decimals", "Integer32 (0.." + strconv.Itoa(metric.MaxDecimals) + ")", "Number of decimal places in lmqCustomValue, " +
		"and in lmqCustomCount of a counter. It is a part of the metric's definition and does not depend on the value.",
		func(r *customRow) agent.Value { return agent.Integer(int32(r.metric.Decimals)) }},
	{6, "text", "LmqText", "The same value as a decimal number, neither scaled nor limited.",
		func(r *customRow) agent.Value { return text255(metric.FormatValue(r.value())) }},
	{7, "count", "Counter64", "Of a counter, its value, scaled like lmqCustomValue. Of a histogram, the number of observations. " +
		"Of a gauge, 0.",
		func(r *customRow) agent.Value {
			if r.metric.Kind != metric.KindCounter {
				return agent.Counter64(uint64(r.series.Count()))
			}
			return agent.Counter64(uint64(r.scaled(r.series.Value, 0, math.Nextafter(1<<64, 0))))
		}},
	{8, "sum", "LmqText", "Of a histogram, the sum of the observations as a decimal number. Empty for other kinds.",
		func(r *customRow) agent.Value {
			if r.metric.Kind != metric.KindHistogram {
				return text255("")
			}
			return text255(metric.FormatValue(r.series.Value))
		}},
	{9, "unit", "LmqText", "Unit of the metric.", func(r *customRow) agent.Value { return text255(r.metric.Unit) }},
	{10, "source", "LmqText", "The scripts or settings that define the metric.",
		func(r *customRow) agent.Value { return text255(r.metric.Source) }},
	{11, "help", "LmqText", "Description of the metric.", func(r *customRow) agent.Value { return text255(r.metric.Help) }},
	customName, customLabels,
}

var customBucketColumns = []customColumn{
	{4, "bound", "LmqText", "Largest value that counts in this bucket, or infinity.",
		func(r *customRow) agent.Value { return text255(r.metric.Bound(r.bucket)) }},
	{5, "count", "Counter64", "Observations up to the bound.",
		func(r *customRow) agent.Value { return agent.Counter64(uint64(r.series.Buckets[r.bucket])) }},
	customName, customLabels,
}

func customObjects() (all []object) {
	text := "LmqText (SIZE (0.." + strconv.Itoa(metric.IndexLimit) + "))"
	const shortened = " A text of more than 48 octets is truncated and ends with a hash."
	for _, t := range []struct {
		name, oid, help string
		columns         []customColumn
	}{
		{"custom", customOID, "Series of the metrics that scripts and topic_metric define. The index of a row depends only on the " +
			"name and the label values, so it is the same after a restart and on every node.", customColumns},
		{"custom bucket", customBucketOID, "Buckets of the histograms in lmqCustomTable.", customBucketColumns},
	} {
		index := []object{
			column(t.name, "metric", t.oid, 1, text, noAccess, "", "Name of the metric."+shortened),
			column(t.name, "series", t.oid, 2, text, noAccess, "", "Values of the labels, separated by commas; empty without labels. "+
				"The characters , % / + and # in a value are percent-encoded."+shortened),
		}
		if t.oid == customBucketOID {
			index = append(index, column(t.name, "index", t.oid, 3, "Unsigned32 (1..99)", noAccess, "",
				"Index of the bucket, the one with the lowest bound first."))
		}
		all = append(all, table(t.name, t.oid, t.help, index)...)
		for _, c := range t.columns {
			all = append(all, column(t.name, c.name, t.oid, int(c.number), c.syntax, readOnly, "", c.help))
		}
	}
	return all
}

// customTrees returns the two tables of a snapshot. root is the enterprise's objects.
func customTrees(root agent.OID, metrics []metric.CustomMetric) (series, buckets *customTree) {
	series = &customTree{entry: root.Append(numbers(customOID + ".1")...), columns: customColumns}
	buckets = &customTree{entry: root.Append(numbers(customBucketOID + ".1")...), columns: customBucketColumns}
	for i := range metrics {
		m := &metrics[i]
		name := appendText(nil, m.Name)
		for k := range m.Series {
			s := &m.Series[k]
			series.rows = append(series.rows, customRow{index: appendText(slices.Clip(name), s.Key()), metric: m, series: s})
		}
	}
	slices.SortFunc(series.rows, func(a, b customRow) int { return a.index.Compare(b.index) })
	series.rows = slices.CompactFunc(series.rows, func(a, b customRow) bool { return a.index.Compare(b.index) == 0 })
	for _, r := range series.rows {
		for i := range r.series.Buckets {
			buckets.rows = append(buckets.rows, customRow{r.index.Append(uint32(i + 1)), r.metric, r.series, i})
		}
	}
	return series, buckets
}

// appendText appends a text to an index: its length, then its octets.
//
// Spec: RFC 2578 §7.7.
func appendText(index agent.OID, text string) agent.OID {
	text = metric.Printable(text, metric.IndexLimit)
	index = append(slices.Grow(index, 1+len(text)), uint32(len(text)))
	for i := range len(text) {
		index = append(index, uint32(text[i]))
	}
	return index
}

// customTree is a table whose cells are computed on request: it may have a hundred thousand, and is replaced every second
// during a walk. It implements agent.Tree and agent.Definer. Immutable.
type customTree struct {
	entry   agent.OID
	columns []customColumn
	rows    []customRow // ordered by index
}

// column returns the column that oid is in, or nil.
func (t *customTree) column(oid agent.OID) *customColumn {
	if len(oid) > len(t.entry) && oid.HasPrefix(t.entry) {
		if i := slices.IndexFunc(t.columns, func(c customColumn) bool { return c.number == oid[len(t.entry)] }); i >= 0 {
			return &t.columns[i]
		}
	}
	return nil
}

// Defines implements agent.Definer.
func (t *customTree) Defines(oid agent.OID) bool { return t.column(oid) != nil }

// Get implements agent.Tree.
func (t *customTree) Get(oid agent.OID) (agent.Value, bool) {
	if c := t.column(oid); c != nil {
		compare := func(r customRow, index agent.OID) int { return r.index.Compare(index) }
		if i, found := slices.BinarySearchFunc(t.rows, oid[len(t.entry)+1:], compare); found {
			return c.value(&t.rows[i]), true
		}
	}
	return agent.Value{}, false
}

// Next implements agent.Tree.
func (t *customTree) Next(oid agent.OID) (agent.OID, agent.Value, bool) {
	var rest agent.OID // column and index; empty before the table
	if oid.HasPrefix(t.entry) {
		rest = oid[len(t.entry):]
	} else if oid.Compare(t.entry) > 0 {
		return nil, agent.Value{}, false
	}
	for _, c := range t.columns {
		i := 0
		switch {
		case len(rest) == 0 || rest[0] < c.number:
		case rest[0] > c.number:
			continue
		default:
			i = sort.Search(len(t.rows), func(i int) bool { return t.rows[i].index.Compare(rest[1:]) > 0 })
		}
		if i < len(t.rows) {
			return slices.Concat(t.entry, agent.OID{c.number}, t.rows[i].index), c.value(&t.rows[i]), true
		}
	}
	return nil, agent.Value{}, false
}
