package mib

import (
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"
	"unicode/utf8"

	"github.com/lunemq/lunemq/telemetry/metric"
	"github.com/lunemq/lunemq/telemetry/snmp/agent"
)

// Node has the values of the scalars of the node. Immutable.
type Node struct {
	Name, Version string
	Started       time.Time
	Ready         func() bool
}

// View turns snapshots into trees. Safe for concurrent use.
type View struct {
	objects    agent.OID // the enterprise's .1
	tables     []metric.Table
	accessible func() map[string]bool
	node       Node
	source     func(time.Time) *metric.Snapshot

	mu   sync.Mutex
	from *metric.Snapshot // source of tree
	tree agent.Tree
}

// NewView returns a View of the snapshots of source, below the enterprise's OID.
func (m *Module) NewView(enterprise agent.OID, node Node, source func(time.Time) *metric.Snapshot) *View {
	return &View{tables: m.tables, accessible: sync.OnceValue(m.accessible), objects: enterprise.Append(1), node: node, source: source}
}

// Tree returns the instances of the present snapshot.
func (v *View) Tree(now time.Time) agent.Tree {
	s := v.source(now)
	v.mu.Lock()
	defer v.mu.Unlock()
	if v.from != s {
		v.from, v.tree = s, v.build(s)
	}
	return v.tree
}

// tree has the instances and knows the objects, so that it can distinguish a missing instance from a
// missing object.
type tree struct {
	agent.Sorted
	root    agent.OID
	columns map[string]bool // objects with instances, below root, dotted
}

// Defines implements agent.Definer.
func (t tree) Defines(oid agent.OID) bool {
	if !oid.HasPrefix(t.root) {
		return false
	}
	rest := oid[len(t.root):]
	for _, n := range []int{2, 4} { // AREA.N of a scalar, AREA.N.1.C of a column
		if len(rest) >= n && t.columns[rest[:n].String()] {
			return true
		}
	}
	return false
}

// accessible returns the OIDs of the objects that have instances.
func (m *Module) accessible() map[string]bool {
	set := map[string]bool{}
	for _, o := range m.objects() {
		if o.access == readOnly {
			set[o.oid] = true
		}
	}
	return set
}

// builder collects instances.
type builder struct {
	root   agent.OID
	tables []metric.Table
	rows   []agent.VarBind
	named  map[string]string // by table, the metric with which the names of rows were added
}

func (b *builder) add(oid string, v agent.Value) {
	full := make(agent.OID, 0, len(b.root)+strings.Count(oid, ".")+1)
	b.rows = append(b.rows, agent.VarBind{OID: append(append(full, b.root...), numbers(oid)...), Value: v})
}

// build makes the tree of a snapshot.
func (v *View) build(s *metric.Snapshot) agent.Tree {
	b := &builder{root: v.objects, tables: v.tables, rows: make([]agent.VarBind, 0, 2*len(s.Rows)), named: map[string]string{}}
	v.addNode(b, s)
	rows := slices.DeleteFunc(slices.Clone(s.Rows), func(r metric.Row) bool { return r.OID == "" }) // not in the MIB
	for _, r := range metric.Sum(rows) {
		b.add(r.OID, valueOf(&r))
		if syntaxOf(&metric.Entry{Kind: r.Kind, Unit: r.Unit}) == gauge64 {
			b.add(megabytesOID(r.Number())+".0", gauge32(float64(r.Value>>20)))
		}
	}
	types := newTypeCounts()
	for i := range rows {
		r := &rows[i]
		types.count(r)
		if r.Labels != nil {
			b.add(r.OID, valueOf(r))
			b.addNames(r)
		}
		if code := codeName(r); code != "" {
			b.add(sibling(r.OID, 4), text255(code))
		}
		if r.Distribution != nil {
			b.addHistogram(r)
		}
	}
	types.add(b)
	for i := range s.Tables {
		if s.Tables[i].OID != "" {
			b.addFacts(&s.Tables[i])
		}
	}
	series, buckets := customTrees(v.objects, s.Custom)
	return agent.Join(tree{agent.NewSorted(b.rows), v.objects, v.accessible()}, series, buckets)
}

func (v *View) addNode(b *builder, s *metric.Snapshot) {
	ready := int32(2) // TruthValue: true(1), false(2)
	if v.node.Ready() {
		ready = 1
	}
	for i, value := range []agent.Value{
		text255(v.node.Version), text255(v.node.Name), agent.Integer(ready), dateAndTime(v.node.Started),
		agent.Counter64(s.Number), dateAndTime(s.Time), v.discontinuity(s), worst(s),
	} {
		b.add("18."+strconv.Itoa(i+1)+".0", value)
	}
}

// worst returns the severity of the most urgent alarm.
func worst(s *metric.Snapshot) agent.Value {
	number := slices.Index(severities, cleared)
	for i := range s.Tables {
		for _, r := range s.Tables[i].Rows {
			if s.Tables[i].Name == "alarm" {
				number = max(number, slices.Index(severities, r.Facts[0].(string)))
			}
		}
	}
	return agent.Integer(int32(number))
}

// codeName returns the name of the reason code of a row in the table of packets, "" for rows of other
// tables.
func codeName(r *metric.Row) string {
	if len(r.Labels) == 0 || r.Labels[0].Name != "mqtt_version" {
		return ""
	}
	if len(r.Labels) > 1 {
		return r.Labels[1].Value
	}
	return "none"
}

// sibling returns the OID of another column in the row of the cell AREA.N.1.C.
func sibling(cell string, column int) string {
	parts := strings.SplitN(cell, ".", 5)
	parts[3] = strconv.Itoa(column)
	return strings.Join(parts, ".")
}

// addNames adds the index of a row as texts. It does so for one metric of each table.
func (b *builder) addNames(r *metric.Row) {
	parts := strings.SplitN(r.OID, ".", 5)
	oid := parts[0] + "." + parts[1]
	i := slices.IndexFunc(b.tables, func(t metric.Table) bool { return t.OID == oid })
	if i < 0 || b.tables[i].ByMetric {
		return
	}
	t := &b.tables[i]
	if b.named[t.Name] == "" {
		b.named[t.Name] = r.Name
	}
	if b.named[t.Name] != r.Name {
		return
	}
	for _, c := range t.Index {
		b.add(sibling(r.OID, nameColumns+c.Number), text255(r.Label(c.Name)))
	}
}

// addFacts adds the columns of a table that are no metrics. A time that a row does not have has no instance.
func (b *builder) addFacts(t *metric.TableRows) {
	for _, r := range t.Rows {
		for i, c := range t.Index {
			if t.FactsOnly { // otherwise addNames does it
				b.add(t.OID+".1."+strconv.Itoa(nameColumns+c.Number)+"."+r.OID, text255(r.Labels[i].Value))
			}
		}
		for i, c := range t.Facts {
			value := agent.Value{}
			switch f := r.Facts[i].(type) {
			case time.Time:
				if f.IsZero() {
					continue
				}
				value = dateAndTime(f)
			case int64:
				value = agent.Counter64(uint64(f))
			case string:
				value = text255(f)
				if c.Words != nil {
					value = agent.Integer(int32(max(0, slices.Index(c.Words, f))))
				}
			}
			b.add(t.OID+".1."+strconv.Itoa(c.Number)+"."+r.OID, value)
		}
	}
}

// addHistogram adds the rows of one distribution.
func (b *builder) addHistogram(r *metric.Row) {
	labels := make([]string, len(r.Labels))
	for i, l := range r.Labels {
		labels[i] = l.Value
	}
	index := "." + r.Number() + "." + metric.TextIndex(strings.Join(labels, "/"))
	d := r.Distribution
	quantile := func(q float64) agent.Value { return gauge32(float64(d.Recent.Quantile(q))) }
	for i, v := range []agent.Value{text255(r.Name), agent.Counter64(uint64(r.Value)), agent.Counter64(uint64(d.Sum)),
		quantile(0.5), quantile(0.95), quantile(0.99), quantile(1)} {
		b.add(histogramOID+".1."+strconv.Itoa(i+4)+index, v)
	}
	number := 0
	for bound, seen := range d.Decades() {
		number++
		row := index + "." + strconv.Itoa(number)
		b.add(bucketOID+".1.5"+row, text255(bound))
		b.add(bucketOID+".1.6"+row, agent.Counter64(uint64(seen)))
	}
}

// typeCounts are packets by type, version and direction.
type typeCounts map[[3]int]int64

func newTypeCounts() typeCounts {
	c := typeCounts{}
	for t := 1; t < len(packetTypes); t++ {
		for version := 4; version <= 5; version++ {
			c[[3]int{3, t, version}], c[[3]int{4, t, version}] = 0, 0
		}
	}
	return c
}

// count adds a row if it counts packets.
func (c typeCounts) count(r *metric.Row) {
	words := strings.Split(r.Name, "_")
	if len(words) != 3 || words[0] != "mqtt" {
		return
	}
	t, direction := slices.Index(packetTypes, words[1]), slices.Index([]string{"received", "sent"}, words[2])
	version, err := strconv.Atoi(r.Label("mqtt_version"))
	if t > 0 && direction >= 0 && err == nil {
		c[[3]int{3 + direction, t, version}] += r.Value
	}
}

func (c typeCounts) add(b *builder) {
	for k, n := range c {
		b.add(packetTypeOID+".1."+strconv.Itoa(k[0])+"."+strconv.Itoa(k[1])+"."+strconv.Itoa(k[2]), agent.Counter64(uint64(n)))
	}
}

// valueOf returns the value of a metric's row, with the type of syntaxOf.
func valueOf(r *metric.Row) agent.Value {
	switch syntaxOf(&metric.Entry{Kind: r.Kind, Unit: r.Unit}) {
	case "Integer32":
		return agent.Integer(int32(min(max(r.Value, -1<<31), 1<<31-1)))
	case "Gauge32":
		return gauge32(float64(r.Value))
	}
	return agent.Counter64(uint64(max(0, r.Value)))
}

// gauge32 returns a gauge, limited to its range.
//
// Spec: RFC 2578 §7.1.7.
func gauge32(v float64) agent.Value { return agent.Gauge32(uint32(min(max(v, 0), 1<<32-1))) }

// text255 returns a text of at most 255 octets. A longer one is cut between two characters, and ends in "...".
func text255(s string) agent.Value {
	s = strings.ToValidUTF8(s, "?")
	if end := 252; len(s) > 255 {
		for !utf8.RuneStart(s[end]) {
			end--
		}
		s = s[:end] + "..."
	}
	return agent.OctetString(s)
}

// dateAndTime returns a time in UTC.
//
// Spec: RFC 2579 §2 (DateAndTime).
func dateAndTime(t time.Time) agent.Value {
	t = t.UTC()
	y := t.Year()
	return agent.OctetString(string([]byte{byte(y >> 8), byte(y), byte(t.Month()), byte(t.Day()), byte(t.Hour()),
		byte(t.Minute()), byte(t.Second()),
		byte(t.Nanosecond() / 1e8), '+', 0, 0}))
}

// discontinuity is sysUpTime at the last reset of the counters.
func (v *View) discontinuity(s *metric.Snapshot) agent.Value {
	if s.Reset.IsZero() {
		return agent.TimeTicks(0)
	}
	return agent.TimeTicks(uint32(s.Reset.Sub(v.node.Started) / (10 * time.Millisecond)))
}
