package metric

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"reflect"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"
)

// Definition declares a metric of a plugin. Graphite, Prometheus and $SYS show it under its name. Only the first four
// fields are required.
type Definition struct {
	// Name consists of lower-case words, separated by underscores. It should begin with the name of the plugin.
	Name string
	Help string // one sentence
	Unit string // what one unit is: "messages", "bytes"; "microseconds" for a histogram
	// Instrument is a *Counter, a *Gauge or a *Histogram. For a metric with labels it is a *Vector, in whose rows
	// the plugin counts, or a *Rows, which reads them from the plugin on request.
	Instrument any

	// Enabled, if set, reports whether the feature is turned on, see Row.Unused. It must not block. For a plugin with
	// hooks the broker sets it.
	Enabled func() bool

	// Table has the labels of a metric with a *Vector or *Rows. All metrics of one instrument have the same Table.
	Table *Table
	// Field is the name of the metric's field in a row: a Counter or Histogram in a Vector, an int64 in Rows.
	Field string
	// Kind says whether a field of Rows is a counter or a gauge. Other instruments imply their kind.
	Kind Kind
	// Maximum says that the metric without labels is the maximum of its rows, not their sum.
	Maximum bool

	// OID is the metric's place in LUNEMQ-MIB, see Entry.OID, and Column its column in Table. Plugins outside of this
	// repository leave both empty: SNMP then shows the sum over labels as a row of lmqPluginMetricTable.
	OID    string
	Column int
}

// PluginMetricRow is one metric of a plugin without an OID, for SNMP.
type PluginMetricRow struct {
	Name, Kind, Unit string
	Value            int64 // of a histogram, the number of observations; never below 0
}

// Schema has the declarations of the metrics of a program. The MIB, dashboards, alert rules and the reference are
// generated from it. Immutable.
type Schema struct {
	Entries []Entry // ordered by OID; those without one come last
	Tables  []Table // likewise
}

// NewSchema returns the declarations of the metrics of the core and the cluster, together with those of plugins. It
// fails if a name or OID is invalid or taken, or if an instrument does not match its definition.
func NewSchema(plugins ...Definition) (*Schema, error) {
	s := &Schema{coreEntries(), slices.Clone(tables)}
	for _, d := range plugins {
		if err := s.add(d); err != nil {
			return nil, fmt.Errorf("metric %q: %w", d.Name, err)
		}
	}
	slices.SortStableFunc(s.Entries, func(a, b Entry) int { return compareOIDs(a.OID, b.OID) })
	slices.SortStableFunc(s.Tables, func(a, b Table) int { return compareOIDs(a.OID, b.OID) })
	return s, nil
}

// compareOIDs compares two OIDs of the form AREA.NUMBER. An empty one comes last.
func compareOIDs(a, b string) int {
	rank := func(oid string) int {
		if oid == "" {
			return math.MaxInt
		}
		before, after, _ := strings.Cut(oid, ".")
		area, _ := strconv.Atoi(before)
		number, _ := strconv.Atoi(after)
		return area<<16 | number
	}
	return cmp.Compare(rank(a), rank(b))
}

var (
	validName = regexp.MustCompile(`^[a-z][a-z0-9]*(_[a-z0-9]+)*$`)
	validOID  = regexp.MustCompile(`^([1-9]|1[0-7]|2[1-9]|3[1-5])\.[1-9][0-9]{0,3}$`)
)

func (s *Schema) add(d Definition) (err error) {
	e := Entry{Name: d.Name, Field: d.Field, Help: d.Help, Unit: d.Unit, OID: d.OID, Column: d.Column,
		table: d.Table, instrument: d.Instrument, enabled: d.Enabled, Maximum: d.Maximum}
	if e.Kind, err = d.kind(); err != nil {
		return err
	}
	switch {
	case !validName.MatchString(d.Name):
		return errors.New("use lower-case words, separated by underscores")
	case strings.HasPrefix(d.Name, CustomPrefix):
		return errors.New("the prefix " + CustomPrefix + " is reserved for metrics that are defined at run time")
	case slices.ContainsFunc(s.Entries, func(o Entry) bool { return o.Name == d.Name }):
		return errors.New("it already exists; prefix it with the plugin's name")
	case !s.isFree(d.OID):
		return fmt.Errorf("the OID %s is invalid or taken; leave it empty", d.OID)
	}
	if d.Table != nil {
		if err := s.addTable(d); err != nil {
			return fmt.Errorf("table %q: %w", d.Table.Name, err)
		}
		e.Table = d.Table.Name
		for _, c := range d.Table.Index {
			e.Labels = append(e.Labels, c.Name)
		}
	}
	s.Entries = append(s.Entries, e)
	return nil
}

// isFree reports whether a new metric or table may have an OID.
func (s *Schema) isFree(oid string) bool {
	return oid == "" || validOID.MatchString(oid) && !slices.ContainsFunc(s.Entries, func(e Entry) bool { return e.OID == oid }) &&
		!slices.ContainsFunc(s.Tables, func(t Table) bool { return t.OID == oid })
}

// addTable adds the table of a definition, unless an earlier metric of the same instrument has added it.
func (s *Schema) addTable(d Definition) error {
	t := d.Table
	switch {
	case (t.OID == "") != (d.OID == ""):
		return errors.New("either the table and its metrics have OIDs, or none of them")
	case slices.ContainsFunc(s.Entries, func(e Entry) bool { return e.table == t && e.instrument == d.Instrument }):
		return nil
	case slices.ContainsFunc(s.Tables, func(o Table) bool { return o.Name == t.Name }):
		return errors.New("it already exists; prefix it with the plugin's name")
	case !s.isFree(t.OID):
		return fmt.Errorf("the OID %s is invalid or taken; leave it empty", t.OID)
	case len(t.Index) == 0:
		return errors.New("it needs at least one label in Index")
	}
	if in, ok := d.Instrument.(source); ok {
		for i, c := range slices.Concat(t.Index, t.Facts) {
			want := reflect.TypeFor[string]()
			if fact := i >= len(t.Index); fact && c.Time {
				want = reflect.TypeFor[time.Time]()
			} else if fact && c.Integer {
				want = reflect.TypeFor[int64]()
			}
			if fieldType(in.row(), c.Field) != want {
				return fmt.Errorf("column %q: the rows have no exported field %q of type %s", c.Name, c.Field, want)
			}
		}
	}
	s.Tables = append(s.Tables, *t)
	return nil
}

// fieldType returns the type of an exported field of a struct, or nil.
func fieldType(row reflect.Type, name string) reflect.Type {
	if row.Kind() == reflect.Struct {
		if f, ok := row.FieldByName(name); ok && f.IsExported() {
			return f.Type
		}
	}
	return nil
}

// kind checks the instrument of a definition and returns the kind of the metric.
func (d *Definition) kind() (Kind, error) {
	if _, labelled := d.Instrument.(interface{ row() reflect.Type }); labelled != (d.Table != nil) {
		return 0, errors.New("a Table is required with a *metric.Vector or *metric.Rows, and only with these")
	}
	switch in := d.Instrument.(type) {
	case *Counter:
		return KindCounter, nil
	case *Gauge:
		return KindGauge, nil
	case *Histogram:
		return KindHistogram, nil
	case source:
		if fieldType(in.row(), d.Field) != reflect.TypeFor[int64]() || d.Kind > KindGauge {
			return 0, fmt.Errorf("the rows need an exported field %q of type int64, which is a counter or a gauge", d.Field)
		}
		return d.Kind, nil
	case vector:
		switch fieldType(in.row(), d.Field) {
		case reflect.TypeFor[Counter]():
			return KindCounter, nil
		case reflect.TypeFor[Histogram]():
			return KindHistogram, nil
		}
		return 0, fmt.Errorf("the rows need an exported field %q of type metric.Counter or metric.Histogram", d.Field)
	}
	return 0, fmt.Errorf("its instrument is %T; use a *metric.Counter, Gauge, Histogram, Vector or Rows", d.Instrument)
}

// Define adds the metrics of plugins. It must be called at most once, before the catalogue is used. It fails like
// NewSchema.
func (c *Catalogue) Define(list []Definition) error {
	schema, err := NewSchema(list...)
	if err != nil {
		return err
	}
	c.schema = schema
	for i := range schema.Entries {
		e := &schema.Entries[i]
		if e.instrument == nil {
			continue
		}
		c.bind(e, e.instrument, e.Field)
		if in, ok := e.instrument.(source); ok && !slices.ContainsFunc(c.tables, func(t tableSource) bool { return t.table == e.table }) {
			c.tables = append(c.tables, tableSource{e.table, in})
		}
	}
	slices.SortStableFunc(c.series, func(a, b series) int { return compareOIDs(a.entry.OID, b.entry.OID) })
	slices.SortStableFunc(c.tables, func(a, b tableSource) int { return compareOIDs(a.table.OID, b.table.OID) })
	return nil
}

// unnumberedRows returns the rows of lmqPluginMetricTable: the sums of the metrics that have no OID.
func (c *Catalogue) unnumberedRows() (rows []PluginMetricRow) {
	for _, s := range c.series {
		if s.entry.OID != "" {
			continue
		}
		r := s.row
		switch in := s.entry.instrument.(type) {
		case source:
			for _, v := range in.rows() {
				if n := v.FieldByName(s.entry.Field).Int(); n != None {
					r.Value += n
				}
			}
		case vector:
			r = Sum(s.table(nil))[0]
		default:
			r.readFrom(in)
		}
		rows = append(rows, PluginMetricRow{r.Name, r.Kind.String(), r.Unit, max(0, r.Value)})
	}
	return rows
}

// Names returns the names of all metrics, including those of plugins.
func (c *Catalogue) Names() []string {
	names := make([]string, len(c.series))
	for i, s := range c.series {
		names[i] = s.entry.Name
	}
	return slices.Compact(names)
}
