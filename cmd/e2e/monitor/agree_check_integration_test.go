//go:build integration

package monitor

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/lunemq/lunemq/telemetry/metric"
	"github.com/lunemq/lunemq/telemetry/prometheus"
	"github.com/lunemq/lunemq/telemetry/telemetrytest"
)

// cell is one number that metrics have: a value, or a part of a histogram.
type cell struct {
	e      *metric.Entry
	labels string // "mqtt_version=5,reason_code=success", "" = none, or of a sum
	part   string // "", "count", "sum", "bucket_10"
}

func (c cell) String() string {
	s := c.e.Name
	if c.part != "" {
		s += "_" + c.part
	}
	if c.labels != "" {
		s += "{" + c.labels + "}"
	}
	return s
}

// partsOf are the parts of an entry's values.
func partsOf(e *metric.Entry) []string {
	if e.Kind != metric.KindHistogram {
		return []string{""}
	}
	return strings.Fields("count sum bucket_10 bucket_100 bucket_1000 bucket_10000 bucket_100000 bucket_1000000 bucket_infinity")
}

// values are those of labels, as "a=x" gives x.
func (c cell) values() (list []string) {
	if c.labels == "" {
		return nil
	}
	for l := range strings.SplitSeq(c.labels, ",") {
		_, v, _ := strings.Cut(l, "=")
		list = append(list, v)
	}
	return list
}

// prometheus, command, topic and path are the addresses of a cell. They follow
// from the documents of the exporters, not from their code.
func (c cell) prometheus() string {
	name, labels := "vernemq_"+prometheus.Name(c.e.Name, c.e.Kind), c.labels
	if bound, ok := strings.CutPrefix(c.part, "bucket_"); ok {
		if labels != "" {
			labels += ","
		}
		labels += "le=" + strings.Replace(bound, "infinity", "+Inf", 1)
		name += "_bucket"
	} else if c.part != "" {
		name += "_" + c.part
	}
	if labels == "" {
		return name
	}
	return name + "{" + labels + "}"
}

func (c cell) command() string { return c.e.Kind.String() + "." + c.String() }

func (c cell) topic() string {
	t := "$SYS/lunemq@127.0.0.1/" + strings.ReplaceAll(c.e.Name, "_", "/")
	if c.part != "" {
		t += "/" + strings.ReplaceAll(c.part, "_", "/")
	}
	return t
}

func (c cell) path() string {
	p := "agree." + strings.ReplaceAll(c.e.Name, "_", ".")
	for i, v := range c.values() {
		name, _, _ := strings.Cut(strings.Split(c.labels, ",")[i], "=")
		safe := strings.Map(func(r rune) rune {
			if strings.ContainsRune("abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-", r) {
				return r
			}
			return '_'
		}, v)
		if safe == "" {
			safe = "_"
		}
		p += "." + name + "_" + safe
	}
	if c.part != "" {
		p += "." + strings.ReplaceAll(c.part, "_", ".")
	}
	return p
}

// oid is the address of a row's cell in its table, of a sum that of the scalar;
// "" when LUNEMQ-MIB has none.
func (c cell) oid(codes map[string]string) string {
	if c.e.Kind == metric.KindHistogram && c.part != "count" {
		return c.histogramOID()
	}
	if c.labels == "" {
		return enterprise + c.e.OID + ".0"
	}
	tables := catalogue().Tables
	t := tables[slices.IndexFunc(tables, func(t metric.Table) bool { return t.Name == c.e.Table })]
	values := c.values()
	if t.ByMetric {
		_, number, _ := strings.Cut(c.e.OID, ".")
		row := number + "." + values[0]
		code := "0"
		if len(values) > 1 {
			code = codes[row+" "+values[1]]
		}
		return fmt.Sprintf("%s%s.1.%d.%s.%s", enterprise, t.OID, t.Number, row, code)
	}
	oid := fmt.Sprintf("%s%s.1.%d", enterprise, t.OID, c.e.Column)
	for i, v := range values {
		if words := t.Index[i].Words; words != nil {
			oid += "." + strconv.Itoa(slices.Index(words, v))
			continue
		}
		oid += "." + metric.TextIndex(v)
	}
	return oid
}

func (c cell) histogramOID() string {
	if c.labels == "" && c.e.Labels != nil {
		return "" // a sum has no distribution there
	}
	row := "." + c.e.OID + "." + metric.TextIndex(strings.Join(c.values(), "/"))
	switch c.part {
	case "count":
		return enterprise + "19.100.1.5" + row
	case "sum":
		return enterprise + "19.100.1.6" + row
	case "p50", "p95", "p99", "max":
		return enterprise + "19.100.1." + map[string]string{"p50": "7", "p95": "8", "p99": "9", "max": "10"}[c.part] + row
	}
	return enterprise + "19.101.1.6" + row + "." + strconv.Itoa(slices.Index(partsOf(c.e), c.part)-1)
}

// checker compares the exporters of one reading.
type checker struct {
	said       map[string]*said
	used       map[string]map[string]bool
	codes      map[string]string // "METRIC.VERSION NAME" -> code, from the table of packets
	bad        []string
	pluginsOff bool
	cells      map[string]int64 // by name: what all agree on
}

// agree returns the differences between the exporters of a reading, metrics that an exporter lacks, and
// the value of each row of a metric. With pluginsOff, Graphite may lack metrics of plugins that are 0.
func agree(lines map[string][]string, pluginsOff bool) (cells map[string]int64, bad []string) {
	x := &checker{pluginsOff: pluginsOff, said: map[string]*said{}, used: map[string]map[string]bool{}, codes: map[string]string{}, cells: map[string]int64{}}
	for _, o := range exporterNames {
		x.said[o], x.used[o] = parse(o, lines[o]), map[string]bool{}
	}
	for oid, name := range x.said[bySNMP].texts {
		if row, ok := strings.CutPrefix(oid, enterprise+"2.100.1.4."); ok {
			at := strings.LastIndexByte(row, '.')
			x.codes[row[:at]+" "+name] = row[at+1:]
		}
	}
	entries := catalogue().Entries
	for i := range entries {
		x.entry(&entries[i])
	}
	x.custom()
	x.rest()
	slices.Sort(x.bad)
	return x.cells, x.bad
}

// entry compares all that is shown of one metric.
func (x *checker) entry(e *metric.Entry) {
	labels := x.labelSets(e)
	if len(labels) == 0 {
		x.bad = append(x.bad, e.Name+": nobody shows it")
		return
	}
	if e.Kind == metric.KindHistogram {
		x.histogram(e, labels)
	}
	for _, part := range partsOf(e) {
		sum, first := int64(0), true
		byOne := map[string]int64{} // Graphite's names with one of several labels
		for _, l := range labels {
			c := cell{e, l, part}
			want := map[string]string{byPrometheus: c.prometheus(), byRows: c.command()}
			if l != "" {
				want[byGraphite], want[bySNMP], want[bySystree] = c.path(), c.oid(x.codes), c.rowTopic()
			} else if e.Kind == metric.KindHistogram && e.Labels == nil {
				want[bySNMP] = c.oid(nil)
			}
			v := x.equal(c, want)
			if several := strings.Split(l, ","); len(several) > 1 {
				for _, one := range several {
					byOne[cell{e, one, part}.path()] += v
				}
			}
			if part == "count" { // the table of histograms has it as well
				x.equal(c, map[string]string{byPrometheus: c.prometheus(), bySNMP: c.histogramOID()})
			}
			x.cells[c.String()] = v
			switch {
			case first || e.Minimum && v < sum || e.Maximum && v > sum:
				sum, first = v, false
			case !e.Minimum && !e.Maximum:
				sum += v
			}
		}
		for path, v := range byOne {
			x.used[byGraphite][path] = true
			if got, ok := x.said[byGraphite].values[path]; !ok || got != v {
				x.bad = append(x.bad, fmt.Sprintf("%s: %d by Graphite (%v), of the rows %d", path, got, ok, v))
			}
		}
		c := cell{e, "", part}
		want := map[string]string{bySums: c.command(), byGraphite: c.path(), bySystree: c.topic()}
		if e.Kind != metric.KindHistogram || part == "count" {
			want[bySNMP] = enterprise + e.OID + ".0"
		}
		if v := x.equal(c, want); v != sum {
			x.bad = append(x.bad, fmt.Sprintf("%s: the sum is %d, of the rows %d", c, v, sum))
		}
	}
}

// labelSets are the labels under which Prometheus or the command has a metric.
func (x *checker) labelSets(e *metric.Entry) []string {
	set := map[string]bool{}
	part := partsOf(e)[0]
	for exporter, name := range map[string]string{byPrometheus: (cell{e, "", part}).prometheus(), byRows: (cell{e, "", part}).command()} {
		prefix := name + "{"
		for address := range x.said[exporter].values {
			if address == name {
				set[""] = true
			} else if labels, ok := strings.CutPrefix(address, prefix); ok {
				set[strings.TrimSuffix(labels, "}")] = true
			}
		}
	}
	return slices.Sorted(maps.Keys(set))
}

// equal demands one value at all addresses, and returns it.
func (x *checker) equal(c cell, at map[string]string) (v int64) {
	first := ""
	for _, o := range exporterNames {
		address, asked := at[o]
		if !asked || address == "" {
			continue
		}
		got, ok := x.said[o].values[address]
		x.used[o][address] = true
		switch {
		case !ok && o == byGraphite && x.pluginsOff && v == 0 && !isCore(c.e.Name):
		case !ok:
			x.bad = append(x.bad, fmt.Sprintf("%s: %s lacks %s", c, o, address))
		case first == "":
			first, v = o, got
		case got != v:
			x.bad = append(x.bad, fmt.Sprintf("%s: %d by %s, %d by %s", c, v, first, got, o))
		}
	}
	return v
}

func isCore(name string) bool {
	core, _ := metric.NewSchema()
	return slices.ContainsFunc(core.Entries, func(e metric.Entry) bool { return e.Name == name })
}

// rest finds output that belongs to no metric.
func (x *checker) rest() {
	x.snmpOnly()
	number := x.said[bySums].values["counter.snapshot_number"]
	for o, address := range map[string]string{byRows: "counter.snapshot_number", bySums: "counter.snapshot_number", byGraphite: "agree.snapshot.number",
		bySystree: "$SYS/lunemq@127.0.0.1/snapshot/number", bySNMP: enterprise + "18.5.0"} {
		if x.used[o][address] = true; x.said[o].values[address] != number {
			x.bad = append(x.bad, fmt.Sprintf("%s: the number is %d, not %d", o, x.said[o].values[address], number))
		}
	}
	x.used[bySystree]["$SYS/lunemq@127.0.0.1/snapshot/time"] = true
	for _, o := range exporterNames {
		for address := range x.said[o].values {
			if !x.used[o][address] {
				x.bad = append(x.bad, fmt.Sprintf("%s: %s belongs to no metric", o, address))
			}
		}
	}
}

// snmpOnly checks what only SNMP has: gauges in megabytes, packets by type, and
// columns that are no metrics.
func (x *checker) snmpOnly() {
	s, used := x.said[bySNMP], x.used[bySNMP]
	for _, e := range catalogue().Entries {
		if e.Kind != metric.KindGauge || e.Unit != "bytes" {
			continue
		}
		area, number, _ := strings.Cut(e.OID, ".")
		n, _ := strconv.Atoi(number)
		oid := fmt.Sprintf("%s%s.%d.0", enterprise, area, 200+n)
		if got, ok := s.values[oid]; !ok || got != s.values[enterprise+e.OID+".0"]>>20 {
			x.bad = append(x.bad, fmt.Sprintf("SNMP: %s is %d in megabytes, %d in bytes", e.Name, got, s.values[enterprise+e.OID+".0"]))
		}
		used[oid] = true
	}
	words := []string{"", "connect", "connack", "publish", "puback", "pubrec", "pubrel", "pubcomp", "subscribe", "suback", "unsubscribe", "unsuback", "pingreq", "pingresp", "disconnect", "auth"}
	for t := 1; t < len(words); t++ {
		for i, direction := range []string{"received", "sent"} {
			for version := 4; version <= 5; version++ {
				sum, prefix := int64(0), fmt.Sprintf("mqtt_%s_%s{mqtt_version=%d", words[t], direction, version)
				for name, v := range x.cells {
					if rest, ok := strings.CutPrefix(name, prefix); ok && (rest[0] == '}' || rest[0] == ',') {
						sum += v
					}
				}
				oid := fmt.Sprintf("%s2.101.1.%d.%d.%d", enterprise, 3+i, t, version)
				if got, ok := s.values[oid]; !ok || got != sum {
					x.bad = append(x.bad, fmt.Sprintf("SNMP: %d packets %s %s by version %d, %d in the other table", got, words[t], direction, version, sum))
				}
				used[oid] = true
			}
		}
	}
	for oid := range s.values {
		rest, _ := strings.CutPrefix(oid, enterprise)
		if strings.HasPrefix(rest, "18.") || strings.HasPrefix(rest, "19.101.1.5.") || isFact(rest) {
			used[oid] = true
		}
	}
}

// histogram checks the quantiles, which Prometheus lacks, and the buckets that only it has.
func (x *checker) histogram(e *metric.Entry, labels []string) {
	for _, part := range []string{"p50", "p99", "max"} {
		c := cell{e, "", part}
		x.equal(c, map[string]string{bySums: c.command(), byGraphite: c.path(), bySystree: c.topic()})
		for _, c.labels = range labels {
			x.equal(c, map[string]string{byRows: c.command(), byGraphite: c.path(), bySNMP: c.histogramOID()})
			for one := range strings.SplitSeq(c.labels, ",") {
				x.equal(c, map[string]string{byGraphite: cell{e, one, part}.path()})
			}
		}
	}
	for _, l := range labels {
		var quantiles, buckets []int64
		for _, part := range []string{"p50", "p95", "p99", "max"} {
			c := cell{e, l, part}
			quantiles = append(quantiles, x.equal(c, map[string]string{bySNMP: c.histogramOID()}))
		}
		for _, bound := range metric.Bounds() {
			c := cell{e, l, fmt.Sprint("bucket_", bound)}
			buckets = append(buckets, x.equal(c, map[string]string{byPrometheus: c.prometheus()}))
		}
		c := cell{e, l, "count"}
		if buckets = append(buckets, x.said[byPrometheus].values[c.prometheus()]); !slices.IsSorted(quantiles) || !slices.IsSorted(buckets) {
			x.bad = append(x.bad, fmt.Sprintf("%s: the quantiles %v or the buckets %v do not ascend", c, quantiles, buckets))
		}
	}
}

// isFact reports whether a cell is in a column that is no metric.
func isFact(oid string) bool {
	return slices.ContainsFunc(factColumns(), func(prefix string) bool { return strings.HasPrefix(oid, prefix) })
}

var factColumns = sync.OnceValue(func() (prefixes []string) {
	for _, t := range catalogue().Tables {
		for _, f := range t.Facts {
			prefixes = append(prefixes, fmt.Sprintf("%s.1.%d.", t.OID, f.Number))
		}
	}
	return prefixes
})

// catalogue returns the metrics of the shipped plugins and the core. It is needed for each number that is compared.
var catalogue = sync.OnceValue(telemetrytest.Metrics)
