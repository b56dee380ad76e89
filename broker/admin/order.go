package admin

import (
	"cmp"
	"fmt"
	"slices"
)

// Order describes how a Table is merged with those of other nodes. The command returns its first
// Offset+Limit rows, or all groups. Registry.Execute removes surplus rows.
type Order struct {
	Keys   [][]any // by row: the values by which it is sorted, each a string, int64, bool or nil
	Down   []bool  // by key: descending
	Offset int     // rows to skip
	Limit  int     // maximum number of rows after them, 0 = all
	Total  int     // number of all rows, including those that were not returned
	// Sums has the indexes of columns with counts. Higher indexes mean keys: len(Columns)+i is key
	// i. Rows that differ only there are combined, and their counts added. nil = rows are not
	// combined.
	Sums []int
	Same bool // all nodes have the same rows, so one answer is enough
}

// compare compares the keys of two rows.
func (o *Order) compare(a, b []any) int {
	for i, down := range o.Down {
		if c := compareCells(a[i], b[i]); c != 0 {
			if down {
				return -c
			}
			return c
		}
	}
	return 0
}

// compareCells orders missing values, text, numbers and booleans.
func compareCells(a, b any) int {
	x, k := rank(a)
	y, l := rank(b)
	if s, is := a.(string); is && k == l {
		return cmp.Compare(s, b.(string))
	}
	return cmp.Or(cmp.Compare(k, l), cmp.Compare(x, y))
}

// rank returns the type of a cell as a number for sorting, and the value of a number or bool.
func rank(cell any) (n int64, kind int) {
	switch x := cell.(type) {
	case string:
		return 0, 1
	case int64:
		return x, 2
	case int: // from another node
		return int64(x), 2
	case bool:
		if x {
			n = 1
		}
		return n, 3
	}
	return 0, 0
}

// join appends the keys of rows that were added from another node.
func (t *Table) join(o *Order) {
	if o == nil {
		return
	}
	if t.Order == nil {
		whole := *o
		whole.Keys, whole.Total = nil, 0
		t.Order = &whole
	}
	t.Order.Keys = append(t.Order.Keys, o.Keys...)
	t.Order.Total += o.Total
}

// arrange sorts the rows of several nodes.
func (t *Table) arrange() {
	o := t.Order
	if o == nil {
		return
	}
	if len(o.Keys) != len(t.Rows) { // a node has returned rows without an order
		t.Order = nil
		return
	}
	if o.Sums != nil {
		t.sum()
	}
	places := make([]int, len(t.Rows))
	for i := range places {
		places[i] = i
	}
	slices.SortStableFunc(places, func(a, b int) int { return o.compare(o.Keys[a], o.Keys[b]) })
	rows, keys := make([][]any, len(places)), make([][]any, len(places))
	for i, j := range places {
		rows[i], keys[i] = t.Rows[j], o.Keys[j]
	}
	t.Rows, o.Keys = rows, keys
}

// sum combines rows that differ only in Sums.
func (t *Table) sum() {
	o, n := t.Order, 0
	first := map[string]int{}
	for i, row := range t.Rows {
		same := ""
		for j, cell := range slices.Concat(row, o.Keys[i]) {
			if !slices.Contains(o.Sums, j) {
				same += fmt.Sprintf("%T %q ", cell, fmt.Sprint(cell))
			}
		}
		at, had := first[same]
		if !had {
			first[same] = n
			t.Rows[n], o.Keys[n] = row, o.Keys[i]
			n++
			continue
		}
		for _, j := range o.Sums {
			to, from := t.Rows[at], row
			if j >= len(t.Columns) {
				j, to, from = j-len(t.Columns), o.Keys[at], o.Keys[i]
			}
			a, _ := rank(to[j])
			b, _ := rank(from[j])
			to[j] = a + b
		}
	}
	t.Rows, o.Keys, o.Total = t.Rows[:n], o.Keys[:n], n
}

// cut removes the rows outside of Offset and Limit, and adds a note with the number of further
// rows.
func (t *Table) cut() {
	o := t.Order
	t.Order = nil
	if o == nil {
		return
	}
	t.Rows = t.Rows[min(o.Offset, len(t.Rows)):]
	if o.Limit == 0 {
		return
	}
	t.Rows = t.Rows[:min(o.Limit, len(t.Rows))]
	more := o.Total - o.Offset - len(t.Rows)
	if more <= 0 {
		return
	}
	if t.Note != "" {
		t.Note += "\n"
	}
	if more == 1 {
		t.Note += "1 more row; a limit of 0 shows all"
		return
	}
	t.Note += fmt.Sprintf("%d more rows; a limit of 0 shows all", more)
}
