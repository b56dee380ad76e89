package commands

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/lunemq/lunemq/broker/admin"
	"github.com/lunemq/lunemq/cluster/transport/format"
	"github.com/lunemq/lunemq/cluster/transport/wire"
)

// request is the request of call.Command and call.Follow.
type request struct {
	Words []string `cbor:"1,keyasint,omitempty"`
}

// result is the answer to call.Command: an admin.Result, whose type says which fields are set.
type result struct {
	Type  string   `cbor:"1,keyasint,omitempty"`
	Text  string   `cbor:"2,keyasint,omitempty"`
	Alert []string `cbor:"3,keyasint,omitempty"`

	// See admin.Table.
	Columns []string `cbor:"4,keyasint,omitempty"`
	Rows    [][]cell `cbor:"5,keyasint,omitempty"`
	Note    string   `cbor:"6,keyasint,omitempty"`
	Failed  bool     `cbor:"7,keyasint,omitempty"`
	Order   *order   `cbor:"8,keyasint,omitempty"`

	resultSize
}

// resultSize is the part of a result that can be decoded without memory.
type resultSize struct {
	Bytes int64 `cbor:"9,keyasint,omitempty"` // see admin.TransferBytes
}

// transferBytes returns resultSize.Bytes of an answer, or 0 if it is malformed.
func transferBytes(answer []byte) int64 {
	var size resultSize
	_ = wire.Unmarshal(answer, &size) // parseResult reports the error
	return size.Bytes
}

// order is an admin.Order.
type order struct {
	Keys   [][]cell `cbor:"1,keyasint,omitempty"`
	Down   []bool   `cbor:"2,keyasint,omitempty"`
	Offset int      `cbor:"3,keyasint,omitempty"`
	Limit  int      `cbor:"4,keyasint,omitempty"`
	Total  int      `cbor:"5,keyasint,omitempty"`
	Sums   []int    `cbor:"6,keyasint"` // nil and empty differ
	Same   bool     `cbor:"7,keyasint,omitempty"`
}

// cell is a cell of a table that keeps its Go type. At most one field is set; none means nil.
type cell struct {
	String   *string  `cbor:"1,keyasint,omitempty"`
	Bool     *bool    `cbor:"2,keyasint,omitempty"`
	Int      *int64   `cbor:"3,keyasint,omitempty"`
	Uint     *uint64  `cbor:"4,keyasint,omitempty"`
	Float    *float64 `cbor:"5,keyasint,omitempty"`
	UnixNano *int64   `cbor:"6,keyasint,omitempty"`
	// IsLines marks a String that is an admin.Lines.
	IsLines bool `cbor:"7,keyasint,omitempty"`
}

func newCell(value any) cell {
	switch v := value.(type) {
	case nil:
		return cell{}
	case bool:
		return cell{Bool: &v}
	case int:
		return cell{Int: new(int64(v))}
	case int64:
		return cell{Int: &v}
	case uint64:
		return cell{Uint: &v}
	case float64:
		return cell{Float: &v}
	case time.Time:
		if v.IsZero() { // it has no UnixNano
			return cell{}
		}
		return cell{UnixNano: new(v.UnixNano())}
	case admin.Lines:
		return cell{String: new(v.String()), IsLines: true}
	}
	return cell{String: new(fmt.Sprint(value))}
}

func (c cell) value() any {
	switch {
	case c.String != nil && c.IsLines:
		var lines admin.Lines
		for line := range strings.Lines(*c.String) {
			lines = append(lines, strings.TrimSuffix(line, "\n"))
		}
		return lines
	case c.String != nil:
		return *c.String
	case c.Bool != nil:
		return *c.Bool
	case c.Int != nil:
		return int(*c.Int)
	case c.Uint != nil:
		return *c.Uint
	case c.Float != nil:
		return *c.Float
	case c.UnixNano != nil:
		return time.Unix(0, *c.UnixNano).UTC()
	}
	return nil
}

// mapCells applies f to each cell.
func mapCells[From, To any](rows [][]From, f func(From) To) (out [][]To) {
	for _, row := range rows {
		cells := make([]To, len(row))
		for i, c := range row {
			cells[i] = f(c)
		}
		out = append(out, cells)
	}
	return out
}

// marshalResult encodes the result of a command.
func marshalResult(r admin.Result) []byte {
	x := result{Type: r.Type(), resultSize: resultSize{admin.TransferBytes(r)}}
	switch r := r.(type) {
	case admin.Text:
		x.Text = string(r)
	case admin.Alert:
		x.Alert = r
	case admin.Table:
		x.Columns, x.Rows, x.Note, x.Failed = r.Columns, mapCells(r.Rows, newCell), r.Note, r.Failed
		if o := r.Order; o != nil {
			x.Order = &order{mapCells(o.Keys, newCell), o.Down, o.Offset, o.Limit, o.Total, o.Sums, o.Same}
		}
	}
	return wire.Marshal(x)
}

var errStream = errors.New("the command streams its output: run it on that node")

// parseResult decodes the result of marshalResult.
func parseResult(answer []byte) (admin.Result, error) {
	var x result
	if err := wire.Unmarshal(answer, &x); err != nil {
		return nil, err
	}
	switch {
	case x.Type == "text":
		return admin.Text(x.Text), nil
	case x.Type == "alert":
		return admin.Alert(x.Alert), nil
	case x.Type == "table" && x.consistent():
		t := admin.Table{Columns: x.Columns, Rows: mapCells(x.Rows, cell.value), Note: x.Note, Failed: x.Failed}
		if o := x.Order; o != nil {
			t.Order = &admin.Order{Keys: mapCells(o.Keys, cell.value), Down: o.Down, Offset: o.Offset, Limit: o.Limit,
				Total: o.Total, Sums: o.Sums, Same: o.Same}
		}
		return t, nil
	case x.Type == "stream":
		return nil, errStream
	}
	return nil, format.ErrMalformed
}

// consistent reports whether the dimensions of a table agree, so that merging it cannot index out of range.
func (r *result) consistent() bool {
	o := r.Order
	if o == nil {
		return haveWidth(r.Rows, len(r.Columns))
	}
	for _, i := range o.Sums {
		if i < 0 || i >= len(r.Columns)+len(o.Down) {
			return false
		}
	}
	return haveWidth(r.Rows, len(r.Columns)) && len(o.Keys) == len(r.Rows) && haveWidth(o.Keys, len(o.Down))
}

func haveWidth(rows [][]cell, width int) bool {
	return !slices.ContainsFunc(rows, func(row []cell) bool { return len(row) != width })
}
