package wasm

import (
	"encoding/binary"

	"github.com/lunemq/lunemq/broker/hook/schema"
	"github.com/lunemq/lunemq/scripting/lua/sandbox"
	"github.com/lunemq/lunemq/scripting/wasm/layout"
)

// minBuffer is the size of the first buffer in bytes.
const minBuffer = 4 << 10

// arguments writes the arguments of a call into a buffer in the memory of an instance. Owned by the
// caller of the instance.
type arguments struct {
	address uint32 // of the buffer
	size    int
	buffer  []byte // valid until the memory grows
	used    int    // may exceed the size: then nothing more is written
	values  *schema.Values
}

// write writes the arguments of a hook and returns their address.
func (in *Instance) write(h *layout.Hook) (uint32, error) {
	a := &in.args
	a.values = &in.values
	for {
		var err error
		if a.buffer, err = part(in.memory.bytes, a.address, uint32(a.size)); err != nil {
			return 0, &sandbox.ScriptError{Message: exportBuffer + " returned an invalid address: " + err.Error()}
		}
		a.used = 0
		a.object(h.Arguments)
		if a.used <= a.size {
			return a.address, nil
		}
		if err := in.allocate(a.used); err != nil {
			return 0, err
		}
	}
}

// allocate asks the module for a larger buffer.
func (in *Instance) allocate(least int) error {
	size := minBuffer
	for size < least {
		size *= 2
	}
	if most := in.budget.limits.Memory; most > 0 && int64(size) > most {
		return &sandbox.LimitError{Breach: sandbox.MemoryBreach, Limits: in.budget.limits}
	}
	in.stack[0] = uint64(size)
	if err := in.call(in.reserve, exportBuffer); err != nil {
		return err
	}
	in.args.address, in.args.size = uint32(in.stack[0]), size
	return nil
}

// take reserves n bytes, aligned for cells, and returns their offset.
func (a *arguments) take(n int) (at int) {
	at = (a.used + layout.CellSize - 1) &^ (layout.CellSize - 1)
	a.used = at + n
	return at
}

// cell writes a cell. An offset in the buffer becomes an address.
func (a *arguments) cell(at int, first uint32, second int) {
	if at+layout.CellSize <= len(a.buffer) {
		binary.LittleEndian.PutUint64(a.buffer[at:], uint64(first)|uint64(second)<<32)
	}
}

// object writes a record and returns its offset.
func (a *arguments) object(cells []layout.Cell) int {
	at := a.take(len(cells) * layout.CellSize)
	a.record(at, cells)
	return at
}

func (a *arguments) record(at int, cells []layout.Cell) {
	for i := range cells {
		a.field(at+i*layout.CellSize, &cells[i])
	}
}

func (a *arguments) field(at int, c *layout.Cell) {
	if c.Field == nil {
		a.cell(at, 0, 0)
		return
	}
	switch x := c.Field.Get(a.values); x.Kind {
	case schema.Absent:
		a.cell(at, 0, 0)
	case schema.Integer, schema.Boolean:
		a.cell(at, uint32(int64(x.Number)), 1)
	case schema.Object:
		a.cell(at, a.address+uint32(a.object(c.Members)), 1)
	case schema.List, schema.Topics, schema.UserProperties:
		from, n := a.entries(c)
		a.cell(at, a.address+uint32(from), n)
	default:
		a.cell(at, a.address+uint32(a.text(x.Text)), len(x.Text))
	}
}

// text writes a text and a zero byte.
func (a *arguments) text(s string) (at int) {
	at = a.used
	a.used += len(s) + 1
	if a.used <= len(a.buffer) {
		copy(a.buffer[at:], s)
		a.buffer[a.used-1] = 0
	}
	return at
}

// entries writes the entries of a list.
func (a *arguments) entries(c *layout.Cell) (at, n int) {
	for c.Field.Item(a.values, n) {
		n++
	}
	size := len(c.Members) * layout.CellSize
	at = a.take(n * size)
	for i := range n {
		c.Field.Item(a.values, i)
		a.record(at+i*size, c.Members)
	}
	return at, n
}
