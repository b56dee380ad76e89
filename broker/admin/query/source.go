package query

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/lunemq/lunemq/broker/admin"
)

// Field is a column of a source.
type Field struct {
	Name string
	Kind Kind
}

// Source provides rows of one type. Immutable.
type Source struct {
	Name   string // name after FROM
	Doc    string
	Fields []Field
	// All has the fields for *. The fields of Key identify a row; rows are sorted by them after
	// ORDER BY.
	All, Key []string
	// NodeField is set if all nodes of a cluster have the same rows, as for retained messages. It names the
	// only field that differs between nodes. Queries that do not use this field show each row once. "" =
	// nodes have different rows.
	NodeField string
	// Scan calls f with each row until f returns false or ctx ends; it then returns the error of
	// ctx. It may omit rows and values that the plan does not need. A row is valid until f returns.
	// Scan is called concurrently.
	Scan func(ctx context.Context, p *Plan, f func(Row) bool) error
}

// Row is one row.
type Row interface {
	// Value returns the value of a field by its index in Source.Fields.
	Value(field int) Value
	// Exists reports whether the row still existed when its values were read. It is called after
	// Value.
	Exists() bool
}

// Plan tells a source which rows and fields a query needs.
type Plan struct {
	needs []bool // by field
	where *condition
}

// Needs reports whether the query uses one of the fields.
func (p *Plan) Needs(fields ...int) bool {
	return slices.ContainsFunc(fields, func(f int) bool { return p.needs[f] })
}

// Exactly returns the text that a field must have in every matching row. The source may omit all
// other rows.
func (p *Plan) Exactly(field int) (text string, ok bool) {
	return p.where.exactly(field)
}

func (s *Source) index(name string) int {
	return slices.IndexFunc(s.Fields, func(f Field) bool { return f.Name == name })
}

// field returns the index of a field.
func (s *Source) field(name string) (int, error) {
	if i := s.index(strings.ToLower(name)); i >= 0 {
		return i, nil
	}
	names := make([]string, len(s.Fields))
	for i, f := range s.Fields {
		names[i] = f.Name
	}
	return 0, fmt.Errorf("%w: %s has no field %q%s", admin.ErrUsage, s.Name, name, admin.Suggest(name, names))
}

func (s *Source) indexes(names []string) []int {
	list := make([]int, len(names))
	for i, name := range names {
		list[i] = s.index(name)
		if list[i] < 0 {
			panic("query: source " + s.Name + " names the field " + name + ", which it does not have")
		}
	}
	return list
}
