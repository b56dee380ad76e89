package wasm

import (
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/lunemq/lunemq/broker/hook"
	"github.com/lunemq/lunemq/broker/hook/schema"
	"github.com/lunemq/lunemq/scripting/wasm/layout"
)

// read reads the record of an answer into Values.Answer.
func (in *Instance) read(h *layout.Hook, d hook.Decision, at uint32) error {
	x, from := value{first: at, cells: h.Modifiers}, &format{in.memory.bytes, len(in.memory.bytes) + maxRepeated, in.abi}
	switch {
	case d != hook.Deny:
		in.values.Pass = d == hook.Next
		return schema.Read(&in.values, from, cmp.Or(h.AnyVersion, h.Hook).Modifiers, x)
	case h.Refusal != nil:
		x.cells = h.Refusal
		return schema.Read(&in.values, from, h.Hook.Refusal, x)
	}
	return errors.New("this hook cannot refuse with a reason code")
}

// format implements schema.Format for the memory of an instance.
type format struct {
	memory []byte
	left   int // number of bytes that the answer may still have
	abi    int // the version of package layout that the module was built for
}

// maxRepeated is the size by which an answer may exceed the memory. Its parts can overlap: without a limit
// a small module could fill the memory of the broker.
const maxRepeated = 1 << 20

// value is a cell of an answer.
type value struct {
	first, second uint32
	cells         []layout.Cell // members of an object, or of the entries of a list
}

var (
	errOutOfBounds = errors.New("want an address inside the memory")
	errRepeated    = errors.New("the answer is larger than the memory")
)

// part returns a part of the memory.
func part(memory []byte, at, n uint32) ([]byte, error) {
	if uint64(at)+uint64(n) > uint64(len(memory)) {
		return nil, errOutOfBounds
	}
	return memory[at : at+n], nil
}

// read returns a part of the answer.
func (m *format) read(at, n uint32) ([]byte, error) {
	b, err := part(m.memory, at, n)
	m.left -= len(b)
	if m.left < 0 {
		return nil, errRepeated
	}
	return b, err
}

func (m *format) cell(at uint32, members []layout.Cell) (value, error) {
	b, err := m.read(at, layout.CellSize)
	if err != nil {
		return value{}, err
	}
	return value{binary.LittleEndian.Uint32(b), binary.LittleEndian.Uint32(b[4:]), members}, nil
}

// given reports whether a cell has a value.
func (v *value) given(k schema.Kind) bool {
	if k == schema.Integer || k == schema.Boolean {
		return v.second != 0
	}
	return v.first != 0
}

// Members implements schema.Format.
func (m *format) Members(f *schema.Field, x value, member func(string, value) error) error {
	n := 0
	for i := range x.cells {
		c := &x.cells[i]
		if c.Since > m.abi {
			break
		}
		v, err := m.cell(x.first+uint32(i)*layout.CellSize, c.Members)
		if err != nil {
			return err
		}
		if !v.given(c.Kind) {
			continue
		}
		n++
		if err := member(c.Name, v); err != nil {
			return err
		}
	}
	switch {
	case f.Kind == schema.Topics && n < 2:
		return errors.New("want a topic and a qos")
	case f.Kind == schema.UserProperties && n < 2:
		return errors.New("want a name and a value")
	}
	return nil
}

// Items implements schema.Format.
func (m *format) Items(f *schema.Field, x value, item func(value) error) error {
	size := uint32(len(x.cells)) * layout.CellSize
	if uint64(x.second)*uint64(size) > uint64(len(m.memory)) {
		return fmt.Errorf("want entries inside the memory, got %d", x.second)
	}
	for i := range x.second {
		entry := value{first: x.first + i*size, cells: x.cells}
		if f.Kind == schema.List {
			var err error
			if entry, err = m.cell(entry.first, x.cells[0].Members); err != nil {
				return err
			}
		}
		if err := item(entry); err != nil {
			return err
		}
	}
	return nil
}

// Value implements schema.Format.
func (m *format) Value(f *schema.Field, x value) (schema.Value, error) {
	switch f.Kind {
	case schema.Boolean:
		return schema.Value{Kind: schema.Boolean, Number: float64(min(x.first, 1))}, nil
	case schema.Integer:
		if f.Signed() {
			return schema.Value{Kind: schema.Integer, Number: float64(int32(x.first))}, nil
		}
		return schema.Value{Kind: schema.Integer, Number: float64(x.first)}, nil
	}
	text, err := m.read(x.first, x.second)
	return schema.Value{Kind: schema.Text, Text: string(text)}, err
}
