package query

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"

	"github.com/lunemq/lunemq/broker/admin"
)

// Query is a parsed query. Immutable.
type Query struct {
	source  *Source
	columns []column
	where   *condition
	groups  []int // fields; nil = no groups
	order   []term
	limit   int // rows, 0 = all
	offset  int
}

// column is a field, or COUNT(*).
type column struct {
	field int
	count bool
}

// term is an element of ORDER BY.
type term struct {
	field int
	count bool
	down  bool
}

// counts reports whether rows are counted instead of shown.
func (q *Query) counts() bool {
	return q.groups != nil || slices.ContainsFunc(q.columns, func(c column) bool { return c.count })
}

// Run executes the query on this node. The result has an admin.Order for merging it with those of
// other nodes. Errors are those of Scan and admin.Reserve.
func (q *Query) Run(ctx context.Context) (admin.Table, error) {
	t := admin.Table{}
	if err := q.checkRepeats(); err != nil {
		return t, err
	}
	for _, c := range q.columns {
		if c.count {
			t.Columns = append(t.Columns, "count")
		} else {
			t.Columns = append(t.Columns, q.source.Fields[c.field].Name)
		}
	}
	p := &Plan{needs: make([]bool, len(q.source.Fields)), where: q.where}
	q.where.needs(p.needs)
	var hits []hit
	var total int
	var err error
	if q.counts() {
		hits, err = q.count(ctx, p)
		total = len(hits)
	} else {
		hits, total, err = q.pick(ctx, p)
	}
	if err != nil {
		return t, err
	}
	t.Order = q.mergeOrder(p, total)
	for _, h := range hits {
		keys := make([]any, len(t.Order.Down))
		for i := range keys {
			keys[i] = h.keys[i].cell()
		}
		t.Order.Keys = append(t.Order.Keys, keys)
		cells := make([]any, len(q.columns))
		for i := range cells {
			cells[i] = h.cells[i].cell()
		}
		t.Rows = append(t.Rows, cells)
	}
	return t, nil
}

// checkRepeats bounds the size of one row, which is known only after it has been read.
func (q *Query) checkRepeats() error {
	const maxRepeats = 4
	uses := make([]int, len(q.source.Fields))
	for _, c := range q.columns {
		if !c.count {
			uses[c.field]++
		}
	}
	for _, o := range q.by() {
		if !o.count {
			uses[o.field]++
		}
	}
	if i := slices.IndexFunc(uses, func(n int) bool { return n > maxRepeats }); i >= 0 {
		return fmt.Errorf("%w: the field %s is repeated too often; name it once", admin.ErrUsage, q.source.Fields[i].Name)
	}
	return nil
}

// rowBytes returns the memory of a row with these sort keys, which include its cells.
func rowBytes(keys []Value) (n int64) {
	for _, v := range keys {
		n += 2 * (admin.CellBytes + int64(len(v.String())))
	}
	return n
}

// mergeOrder describes how the results of several nodes are merged.
func (q *Query) mergeOrder(p *Plan, total int) *admin.Order {
	o := &admin.Order{Offset: q.offset, Limit: q.limit, Total: total}
	if q.source.NodeField != "" {
		o.Same = !p.needs[q.source.index(q.source.NodeField)]
	}
	by := q.by()
	if q.counts() {
		o.Sums = []int{}
		for i, c := range q.columns {
			if c.count {
				o.Sums = append(o.Sums, i)
			}
		}
	}
	for i, x := range by {
		o.Down = append(o.Down, x.down)
		if x.count {
			o.Sums = append(o.Sums, len(q.columns)+i)
		}
	}
	return o
}

// by returns the complete sort order: ORDER BY, then the fields that identify a row or group.
func (q *Query) by() []term {
	by, rest := slices.Clone(q.order), q.groups
	if !q.counts() {
		rest = q.source.indexes(q.source.Key)
	}
	for _, i := range rest {
		by = append(by, term{field: i})
	}
	return by
}

// hit is a selected row with its sort keys.
type hit struct {
	keys  []Value
	cells []Value
}

// pick returns the sorted rows and their total number. With a limit it keeps no more than Offset+Limit
// rows in memory.
func (q *Query) pick(ctx context.Context, p *Plan) (hits []hit, total int, err error) {
	by := q.by()
	for _, c := range q.columns {
		by = append(by, term{field: c.field})
	}
	for _, o := range by {
		p.needs[o.field] = true
	}
	most := 0
	if q.limit > 0 {
		most = q.limit + q.offset
	}
	best := &heap{by: by}
	keys, limited := make([]Value, len(by)), admin.LimitsRows(ctx)
	var refused error
	err = q.source.Scan(ctx, p, func(r Row) bool {
		if !q.where.holds(ctx, r) || !r.Exists() {
			return ctx.Err() == nil
		}
		total++
		if !best.wants(r, keys, most) {
			return true
		}
		h := hit{keys: slices.Clone(keys), cells: make([]Value, len(q.columns))}
		for i, c := range q.columns {
			h.cells[i] = r.Value(c.field)
		}
		if !r.Exists() {
			total--
			return true
		}
		if limited {
			if most > 0 && len(best.list) == most {
				_ = admin.ReserveRows(ctx, -rowBytes(best.list[0].keys))
			}
			if refused = admin.ReserveRows(ctx, rowBytes(h.keys)); refused != nil {
				return false
			}
		}
		best.add(h, most)
		return true
	})
	slices.SortFunc(best.list, func(a, b hit) int { return best.order(a.keys, b.keys) })
	return best.list, total, cmp.Or(refused, err, ctx.Err())
}

// group is a group of rows.
type group struct {
	of []Value // the common values, in the order of Query.groups
	n  int
}

// count returns one row for each group.
func (q *Query) count(ctx context.Context, p *Plan) ([]hit, error) {
	for _, g := range q.groups {
		p.needs[g] = true
	}
	groups := map[string]*group{}
	var key bytes.Buffer
	var refused error
	err := q.source.Scan(ctx, p, func(r Row) bool {
		if !q.where.holds(ctx, r) || !r.Exists() {
			return ctx.Err() == nil
		}
		key.Reset()
		for _, g := range q.groups {
			v := r.Value(g)
			text := v.String()
			key.WriteByte(byte(v.kind))
			key.WriteString(strconv.Itoa(len(text)))
			key.WriteByte(' ')
			key.WriteString(text)
		}
		x := groups[string(key.Bytes())] // does not allocate a string
		if x == nil {
			if refused = admin.ReserveRows(ctx, 2*int64(key.Len()+admin.CellBytes*(len(q.groups)+len(q.columns)+len(q.order)))); refused != nil {
				return false
			}
			x = &group{}
			for _, g := range q.groups {
				x.of = append(x.of, r.Value(g))
			}
			groups[key.String()] = x
		}
		x.n++
		return true
	})
	if len(q.groups) == 0 && len(groups) == 0 {
		groups[""] = &group{}
	}
	return q.counted(groups), cmp.Or(refused, err, ctx.Err())
}

// counted returns the sorted rows for the groups.
func (q *Query) counted(groups map[string]*group) []hit {
	by := q.by()
	best := &heap{by: by}
	for _, x := range groups {
		of := func(field int, count bool) Value {
			if count {
				return Int(x.n)
			}
			return x.of[slices.Index(q.groups, field)]
		}
		h := hit{}
		for _, o := range by {
			h.keys = append(h.keys, of(o.field, o.count))
		}
		for _, c := range q.columns {
			h.cells = append(h.cells, of(c.field, c.count))
		}
		best.list = append(best.list, h)
	}
	slices.SortFunc(best.list, func(a, b hit) int { return best.order(a.keys, b.keys) })
	return best.list
}

// heap has the first rows of an order. The last of them is at index 0.
type heap struct {
	by   []term
	list []hit
}

// order compares two rows by their keys.
func (h *heap) order(a, b []Value) int {
	for i, o := range h.by {
		if c := compare(a[i], b[i]); c != 0 {
			if o.down {
				return -c
			}
			return c
		}
	}
	return 0
}

// wants fills the sort keys of a row and reports whether it belongs to the first most rows, 0 =
// all. It stops reading values as soon as the row is excluded.
func (h *heap) wants(r Row, keys []Value, most int) bool {
	full, before := most > 0 && len(h.list) == most, false
	for i, o := range h.by {
		keys[i] = r.Value(o.field)
		if !full || before {
			continue
		}
		c := compare(keys[i], h.list[0].keys[i])
		if o.down {
			c = -c
		}
		if c > 0 {
			return false
		}
		before = c < 0
	}
	return !full || before
}

// add adds a row. If there are most rows already, it replaces the last one.
func (h *heap) add(x hit, most int) {
	if most > 0 && len(h.list) == most {
		h.list[0] = x
		h.sink(0)
		return
	}
	h.list = append(h.list, x)
	if most == 0 {
		return // pick sorts all rows at the end
	}
	for i := len(h.list) - 1; i > 0; {
		up := (i - 1) / 2
		if h.order(h.list[i].keys, h.list[up].keys) <= 0 {
			return
		}
		h.list[i], h.list[up] = h.list[up], h.list[i]
		i = up
	}
}

func (h *heap) sink(i int) {
	for {
		last := i
		for _, c := range []int{2*i + 1, 2*i + 2} {
			if c < len(h.list) && h.order(h.list[c].keys, h.list[last].keys) > 0 {
				last = c
			}
		}
		if last == i {
			return
		}
		h.list[i], h.list[last] = h.list[last], h.list[i]
		i = last
	}
}
