package metric

import (
	"hash/fnv"
	"math"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"
)

// Table declares the labels of metrics, and their table in SNMP. Its columns are the labels that identify a row,
// facts, and the metrics that name the table in their Entry. Immutable.
type Table struct {
	// Name is what one row is about: "listener".
	Name string
	// OID is AREA.NUMBER below the enterprise's objects, NUMBER from 100 on. A
	// cell's is Table.OID + ".1." + column + "." + the row's index. Once
	// published it never changes its meaning, nor do the numbers of columns. It is "" for a
	// table of a plugin that is not in the MIB.
	OID string
	// Field is the instrument of Broker that returns the rows; "" = the rows are
	// those of the table's metrics. Plugins leave it empty.
	Field string
	// Index are the columns that identify a row, in order. Their names are the labels
	// of the table's metrics.
	Index []Column
	// Facts are the informational columns, which are not metrics.
	Facts []Column
	// FactsOnly: no metric has a column in the table.
	FactsOnly bool
	// ByMetric: each row belongs to one metric. The index begins with the metric's
	// number in its area, and Number is the column of the values.
	ByMetric bool
	Number   int
	Help     string
}

// Column declares a column of a table that is not a metric. Immutable.
type Column struct {
	Name   string // "state"
	Field  string // of the row: a string, an int64 or a time.Time
	Number int    // in the table
	// Words are the texts an enumeration may have, by number; nil = any text. The
	// numbers never change.
	Words   []string
	Time    bool // it is a time
	Integer bool // it is an int64
	Help    string
}

// Rows is the instrument of a table. The package that owns the rows sets a function
// that returns them. T is a structure with the fields that the catalogue names. Safe
// for concurrent use; the zero value has no rows.
type Rows[T any] struct{ from atomic.Pointer[func() []T] }

// Set sets the function that returns the rows; nil = there are none. It is called at
// most once a second, and may wait only for short locks.
func (r *Rows[T]) Set(f func() []T) {
	if f == nil {
		r.from.Store(nil)
		return
	}
	r.from.Store(&f)
}

// All returns the rows.
func (r *Rows[T]) All() []T {
	f := r.from.Load()
	if f == nil {
		return nil
	}
	return (*f)()
}

// rows returns the rows, each the structure's value.
func (r *Rows[T]) rows() (list []reflect.Value) {
	all := r.All()
	for i := range all {
		list = append(list, reflect.ValueOf(&all[i]).Elem())
	}
	return list
}

// row returns the type of a row.
func (r *Rows[T]) row() reflect.Type { return reflect.TypeFor[T]() }

// source is the part of Rows that the catalogue uses.
type source interface {
	rows() []reflect.Value
	row() reflect.Type
}

// None is the value of a metric that a row does not have: for example, the days until
// the certificate expires, for a listener without one.
const None = math.MinInt64

// TableRows are the rows of a table as of one snapshot. Immutable.
type TableRows struct {
	*Table
	Rows []TableRow
}

// TableRow is one row. Immutable.
type TableRow struct {
	OID    string // the row's index, which follows a column's number: "3.116.99.112"
	Labels []Label
	Facts  []any // in the order of Table.Facts, each a string, an int64 or a time.Time
}

// IndexLimit bounds a text within an OID, which has at most 128 numbers: two of
// them fit behind the number of a column.
const IndexLimit = 48

// TextIndex writes a text as a part of an index: its length, then its bytes. A
// long one is truncated and ends with a hash of the full text.
//
// Spec: RFC 2578 §7.7.
func TextIndex(text string) string {
	if len(text) > IndexLimit {
		h := fnv.New32a()
		_, _ = h.Write([]byte(text))
		text = text[:IndexLimit-9] + "~" + strconv.FormatUint(uint64(h.Sum32())|1<<32, 16)[1:]
	}
	var b strings.Builder
	b.WriteString(strconv.Itoa(len(text)))
	for i := range len(text) {
		b.WriteByte('.')
		b.WriteString(strconv.Itoa(int(text[i])))
	}
	return b.String()
}

// indexOf returns the index of a row with these labels.
func (t *Table) indexOf(labels []Label) string {
	parts := make([]string, len(t.Index))
	for i, c := range t.Index {
		value := ""
		for _, l := range labels {
			if l.Name == c.Name {
				value = l.Value
			}
		}
		if c.Words == nil {
			parts[i] = TextIndex(value)
			continue
		}
		parts[i] = strconv.Itoa(max(0, slices.Index(c.Words, value)))
	}
	return strings.Join(parts, ".")
}

// convertRows converts the structs from a Rows instrument to table rows.
func (t *Table) convertRows(from []reflect.Value) []TableRow {
	list := make([]TableRow, 0, len(from))
	for _, v := range from {
		r := TableRow{Labels: make([]Label, len(t.Index)), Facts: make([]any, len(t.Facts))}
		for i, c := range t.Index {
			r.Labels[i] = Label{c.Name, v.FieldByName(c.Field).String()}
		}
		for i, c := range t.Facts {
			switch f := v.FieldByName(c.Field); f.Kind() {
			case reflect.String:
				r.Facts[i] = f.String()
			case reflect.Int64:
				r.Facts[i] = f.Int()
			default:
				r.Facts[i] = f.Interface().(time.Time)
			}
		}
		r.OID = t.indexOf(r.Labels)
		list = append(list, r)
	}
	return list
}

// tableNamed returns the declaration of a table of the core, nil if there is none.
func tableNamed(name string) *Table {
	if i := slices.IndexFunc(tables, func(t Table) bool { return t.Name == name }); i >= 0 {
		return &tables[i]
	}
	return nil
}

// The table TenantTable has a row for each tenant, with its mountpoint as the label TenantLabel.
const (
	TenantTable = "tenant"
	TenantLabel = "mountpoint"
)

// Tenant returns the mountpoint of a row of TenantTable, otherwise "". An API key that is bound to a mountpoint may
// read only its rows.
func (r *Row) Tenant() string {
	if r.entry == nil || r.entry.Table != TenantTable {
		return ""
	}
	return r.Label(TenantLabel)
}
