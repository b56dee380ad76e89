package metric

import (
	"reflect"
	"slices"
	"strings"
	"sync"
)

// Vector is the instrument of metrics with labels. It has one R for each combination of label values. R is a struct
// whose exported fields are of type Counter or Histogram.
//
// Rows are never removed, so that counters never fall. A row is not exported until it has counted something. The zero
// value is ready. Safe for concurrent use.
type Vector[R any] struct {
	mu   sync.Mutex
	rows []vectorRow
	at   map[string]*R // by the joined label values
}

type vectorRow struct {
	values []string      // of the labels
	fields reflect.Value // the R
}

// Row returns the row with these label values, which are in the order of Table.Index. The first call creates it. It
// takes a lock, so callers on a hot path keep the result.
func (v *Vector[R]) Row(values ...string) *R {
	key := strings.Join(values, "\x00")
	v.mu.Lock()
	defer v.mu.Unlock()
	r := v.at[key]
	if r == nil {
		if v.at == nil {
			v.at = map[string]*R{}
		}
		r = new(R)
		v.at[key] = r
		v.rows = append(v.rows, vectorRow{slices.Clone(values), reflect.ValueOf(r).Elem()})
	}
	return r
}

func (v *Vector[R]) all() []vectorRow {
	v.mu.Lock()
	defer v.mu.Unlock()
	return slices.Clip(v.rows)
}

func (v *Vector[R]) row() reflect.Type { return reflect.TypeFor[R]() }

// vector is the part of Vector that the catalogue uses.
type vector interface {
	all() []vectorRow
	row() reflect.Type
}

// used reports whether an instrument of the row has counted anything.
func (r vectorRow) used() bool {
	for i := range r.fields.NumField() {
		if f := r.fields.Field(i); f.CanInterface() {
			if in, ok := f.Addr().Interface().(interface{ Count() int64 }); ok && in.Count() != 0 {
				return true
			}
		}
	}
	return false
}

// vectorSeries returns the series of an entry that is a field of the rows of v.
func vectorSeries(e *Entry, v vector, field string) series {
	f, _ := v.row().FieldByName(field)
	instrument := func(r vectorRow) any { return r.fields.FieldByIndex(f.Index).Addr().Interface() }
	return series{
		table: func(*Snapshot) (rows []Row) {
			for _, r := range v.all() {
				if !r.used() {
					continue
				}
				labels := make([]Label, min(len(e.Labels), len(r.values)))
				for i := range labels {
					labels[i] = Label{e.Labels[i], r.values[i]}
				}
				row := e.row(labels, e.cell("."+e.table.indexOf(labels)))
				row.readFrom(instrument(r))
				rows = append(rows, row)
			}
			if rows == nil { // the sum over nothing
				row := e.row(nil, e.scalar())
				if e.Kind == KindHistogram {
					row.Distribution = &Distribution{}
				}
				rows = append(rows, row)
			}
			return rows
		},
		clear: func() {
			for _, r := range v.all() {
				instrument(r).(interface{ Clear() }).Clear()
			}
		},
	}
}
