package metric

import (
	"reflect"
	"slices"
	"strconv"
	"strings"
	"time"
)

// Label is a name and value that identify a row of a metric.
type Label struct{ Name, Value string }

// Row is one value of a metric.
type Row struct {
	Name   string
	Labels []Label // not to be changed; nil for metrics without labels and for sums
	Kind   Kind
	Unit   string
	Help   string
	OID    string // below the enterprise's objects: the entry's scalar, or the cell of its table; "" = not in the MIB
	Value  int64  // for a histogram the number of observations
	// Distribution is set for histograms only.
	Distribution *Distribution
	// Unused is set for the metric of a plugin that is off, or whose table has no rows. Graphite, which keeps a file for
	// each name, does not get it.
	Unused bool

	entry *Entry
}

// row returns a row of the entry, without its value.
func (e *Entry) row(labels []Label, oid string) Row {
	return Row{Name: e.Name, Labels: labels, Kind: e.Kind, Unit: e.Unit, Help: e.Help, OID: oid, entry: e}
}

// scalar returns the OID of the sum over labels, or "" if the entry is not in the MIB.
func (e *Entry) scalar() string {
	if e.OID == "" {
		return ""
	}
	return e.OID + ".0"
}

// cell returns the OID of the entry's cell in its table, in the row with an
// index that begins with a dot; without a table the scalar's.
func (e *Entry) cell(index string) string {
	t := e.table
	if t == nil || e.OID == "" {
		return e.scalar()
	}
	if t.ByMetric {
		return t.OID + ".1." + strconv.Itoa(t.Number) + e.OID[strings.IndexByte(e.OID, '.'):] + index
	}
	return t.OID + ".1." + strconv.Itoa(e.Column) + index
}

// Label returns the value of a label, "" if the row does not have it.
func (r *Row) Label(name string) string {
	for _, l := range r.Labels {
		if l.Name == name {
			return l.Value
		}
	}
	return ""
}

// Number returns the metric's AREA.NUMBER.
func (r *Row) Number() string { return r.entry.OID }

// Snapshot is all metrics as of one moment. Immutable, shared by all readers.
type Snapshot struct {
	Number uint64 // rises by one with each snapshot of the process, from 1
	Time   time.Time
	Reset  time.Time // when Catalogue.Reset was called last; zero = never
	Rows   []Row     // in the order of the catalogue; rows of one metric follow each other
	// Tables are the tables with an instrument for their rows, in the order of the
	// catalogue.
	Tables []TableRows
	// Custom has the metrics that are defined at run time, ordered by name.
	Custom []CustomMetric

	sourceRows map[string][]reflect.Value // source rows of Tables by name; nil once the snapshot is complete
}

// Snapshot returns the last snapshot if it is younger than a second, else it
// makes one. It calls the functions of Gauges.
func (c *Catalogue) Snapshot(now time.Time) *Snapshot {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.last != nil {
		if age := now.Sub(c.last.Time); age >= 0 && age < interval {
			return c.last
		}
	}
	c.process.refresh(now)
	c.number++
	s := &Snapshot{Number: c.number, Time: now, Reset: c.reset, Rows: make([]Row, 0, len(c.series)),
		sourceRows: map[string][]reflect.Value{}}
	s.Custom = c.custom.Snapshot(now) // first, so that the rows count what expires
	for _, t := range c.tables {
		rows := t.rows()
		s.sourceRows[t.table.Name] = rows
		s.Tables = append(s.Tables, TableRows{t.table, t.table.convertRows(rows)})
	}
	instruments := make(map[string]any, len(c.series))
	c.registry.Each(func(name string, in any) { instruments[name] = in })
	for i := range c.series {
		from := &c.series[i]
		if from.table != nil {
			s.Rows = append(s.Rows, from.table(s)...)
			continue
		}
		row := from.row
		if from.read != nil {
			row.Value = from.read()
		} else {
			row.readFrom(instruments[from.key])
			delete(instruments, from.key)
		}
		s.Rows = append(s.Rows, row)
	}
	for i := range s.Rows {
		r := &s.Rows[i]
		e := r.entry
		r.Unused = e.instrument != nil && e.table != nil && r.Labels == nil || e.enabled != nil && !e.enabled()
	}
	s.Rows = append(s.Rows, c.undeclaredRows(instruments)...)
	s.sourceRows = nil
	c.last = s
	return s
}

// column returns the rows of an entry that is the named field of a table's rows.
// Without rows the sum is 0, and a minimum is omitted.
func (s *Snapshot) column(e *Entry, name string) (rows []Row) {
	for i := range s.Tables {
		t := &s.Tables[i]
		if t.Name != e.Table {
			continue
		}
		for k, v := range s.sourceRows[e.Table] {
			if n := v.FieldByName(name).Int(); n != None {
				row := e.row(t.Rows[k].Labels, e.cell("."+t.Rows[k].OID))
				row.Value = n
				rows = append(rows, row)
			}
		}
	}
	if rows == nil && !e.Minimum { // the sum over nothing
		rows = append(rows, e.row(nil, e.scalar()))
	}
	return rows
}

// Sums returns one row per metric, summed over labels, in the catalogue's
// order, with the OID of the entry's scalar.
func (s *Snapshot) Sums() []Row { return Sum(s.Rows) }

// Sum adds up neighbouring rows of the same name. Rows are copied.
func Sum(rows []Row) []Row {
	var out []Row
	for _, r := range rows {
		if n := len(out); n > 0 && out[n-1].Name == r.Name {
			out[n-1].add(&r)
			continue
		}
		if len(r.Labels) > 0 {
			r.Labels = nil
			if r.entry != nil {
				r.OID = r.entry.scalar()
			}
		}
		out = append(out, r)
	}
	return out
}

// add adds the value of o; r's distribution is replaced, not changed, since the
// snapshot shares it.
func (r *Row) add(o *Row) {
	if r.entry != nil && r.entry.Minimum {
		r.Value = min(r.Value, o.Value)
		return
	}
	if r.entry != nil && r.entry.Maximum {
		r.Value = max(r.Value, o.Value)
		return
	}
	r.Value += o.Value
	if r.Distribution == nil || o.Distribution == nil {
		return
	}
	d := *r.Distribution
	d.Sum, d.Recent = d.Sum+o.Distribution.Sum, d.Recent.merge(o.Distribution.Recent)
	for i, n := range o.Distribution.Buckets {
		d.Buckets[i] += n
	}
	r.Distribution = &d
}

// Get returns the sum over labels of the metric with the name, nil if there is
// none.
func (s *Snapshot) Get(name string) *Row {
	i := slices.IndexFunc(s.Rows, func(r Row) bool { return r.Name == name })
	if i < 0 {
		return nil
	}
	j := i
	for j < len(s.Rows) && s.Rows[j].Name == name {
		j++
	}
	return &Sum(s.Rows[i:j])[0]
}
