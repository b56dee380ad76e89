package query

import (
	"fmt"
	"slices"
	"strings"

	"github.com/lunemq/lunemq/broker/admin"
)

// DefaultLimit is the default number of rows that a command shows.
const DefaultLimit = 100

// Flags returns the flags for queries of the source: one for each field, and those for order and
// limit.
func (s *Source) Flags() []admin.Flag {
	list := []admin.Flag{
		{Name: "limit", Kind: admin.FlagValue, Doc: fmt.Sprintf("maximum number of rows (default %d, 0 = all)", DefaultLimit)},
		{Name: "order_by", Kind: admin.FlagValue, Doc: "fields separated by commas; FIELD:desc for descending order"},
		{Name: "rowtimeout", Kind: admin.FlagValue, Doc: "accepted for compatibility, without effect"},
	}
	for _, f := range s.Fields {
		list = append(list, admin.Flag{Name: f.Name, Kind: admin.FlagOptional, Doc: "column, or filter"})
	}
	return list
}

// FromFlags builds a query from the flags of a call. --FIELD shows a column, --FIELD=VALUE and
// --FIELD=~REGEX filter. shown has the default columns. Errors wrap admin.ErrUsage.
func (s *Source) FromFlags(c *admin.Call, shown []string) (*Query, error) {
	q := &Query{source: s}
	var err error
	if q.limit, err = c.Int("limit", DefaultLimit, 0); err != nil {
		return nil, err
	}
	var filters []*condition
	for _, o := range c.Options {
		i := s.index(o.Name)
		if i < 0 {
			continue
		}
		if !o.Set {
			q.columns = append(q.columns, column{field: i})
			continue
		}
		x, err := s.filter(i, o.Value)
		if err != nil {
			return nil, err
		}
		at := len(filters)
		if o.Name == "mountpoint" && x.op == opIn { // or the duration of a tenant's filters would depend on the rows of others
			at = 0
		}
		filters = slices.Insert(filters, at, x)
	}
	q.where = and(filters)
	for _, text := range c.List("order_by") {
		name, way, _ := strings.Cut(text, ":")
		i, err := s.field(name)
		if err != nil {
			return nil, err
		}
		if way != "" && way != "asc" && way != "desc" {
			return nil, fmt.Errorf("%w: --order_by=%s: the order after the colon must be asc or desc", admin.ErrUsage, text)
		}
		q.order = append(q.order, term{field: i, down: way == "desc"})
	}
	if len(q.columns) == 0 {
		for _, i := range s.indexes(shown) {
			q.columns = append(q.columns, column{field: i})
		}
	}
	return q, nil
}

// filter parses the value of --FIELD=.
func (s *Source) filter(field int, text string) (*condition, error) {
	if expr, is := strings.CutPrefix(text, "~"); is {
		return s.matches(field, expr)
	}
	v, err := s.Fields[field].value(text)
	if err != nil {
		return nil, err
	}
	return &condition{op: opIn, field: field, values: []Value{v}}, nil
}
