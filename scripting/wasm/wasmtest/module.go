package wasmtest

import (
	"encoding/binary"
	"slices"
	"strings"
)

// Types of values.
const (
	I32 = 0x7f
	I64 = 0x7e
)

// DataAt is the address of Module.Data.
const DataAt = 1024

// Function is an exported function.
type Function struct {
	Name            string
	Params, Results []byte
	Body            []byte // instructions without the last end
}

// Module is a module with one memory.
type Module struct {
	Pages     int        // initial size of the memory, at least 2
	Data      string     // content of the memory at DataAt
	Imports   []Function // functions of WASI, or named MODULE.NAME; their indexes are before those of Functions
	Functions []Function
	Without   []string // exports that it lacks
}

// Hook returns the function of a deciding hook. The body leaves its answer as an i64.
func Hook(name string, body ...byte) Function {
	return Function{name, []byte{I32}, []byte{I64}, body}
}

// Answer returns the instructions for an answer: a decision, and the address of a record or 0.
func Answer(decision, record int) []byte {
	return append([]byte{0x42}, signed(int64(record)<<32|int64(decision))...)
}

// Load returns the instructions for a number at an offset in the arguments.
func Load(offset int) []byte { return append([]byte{0x20, 0, 0x28, 2}, unsigned(offset)...) }

// Const returns the instruction for a constant.
func Const(n int) []byte { return append([]byte{0x41}, signed(int64(n))...) }

// Cells returns numbers of 32 bits for Module.Data.
func Cells(numbers ...uint32) string {
	var b []byte
	for _, n := range numbers {
		b = binary.LittleEndian.AppendUint32(b, n)
	}
	return string(b)
}

// Bytes returns the module in the binary format. It has the functions that the broker needs, unless
// Functions or Without name them. The buffer for arguments is the second page of the memory.
func (m Module) Bytes() []byte {
	all := slices.Clone(m.Functions)
	for _, f := range []Function{
		{"lunemq_abi", nil, []byte{I32}, Const(1)},
		{"lunemq_buffer", []byte{I32}, []byte{I32}, Const(64 << 10)},
	} {
		if !slices.Contains(m.Without, f.Name) && !slices.ContainsFunc(all, func(g Function) bool { return g.Name == f.Name }) {
			all = append(all, f)
		}
	}
	var types, imports, functions, exports, code [][]byte
	for i, f := range m.Imports {
		types = append(types, f.signature())
		from, name, other := strings.Cut(f.Name, ".")
		if !other {
			from, name = "wasi_snapshot_preview1", f.Name
		}
		imports = append(imports, slices.Concat(text(from), text(name), []byte{0}, unsigned(i)))
	}
	if !slices.Contains(m.Without, "memory") {
		exports = append(exports, append(text("memory"), 2, 0))
	}
	for i, f := range all {
		i += len(imports)
		types = append(types, f.signature())
		functions = append(functions, unsigned(i))
		exports = append(exports, slices.Concat(text(f.Name), []byte{0}, unsigned(i)))
		body := slices.Concat([]byte{0}, f.Body, []byte{0x0b})
		code = append(code, text(string(body)))
	}
	data := slices.Concat([]byte{0}, Const(DataAt), []byte{0x0b}, text(m.Data))
	pages := max(m.Pages, 2)
	return slices.Concat([]byte("\x00asm\x01\x00\x00\x00"), section(1, types), section(2, imports), section(3, functions),
		section(5, [][]byte{append([]byte{0}, unsigned(pages)...)}), section(7, exports), section(10, code),
		section(11, [][]byte{data}))
}

func (f *Function) signature() []byte {
	return slices.Concat([]byte{0x60}, text(string(f.Params)), text(string(f.Results)))
}

func section(id byte, entries [][]byte) []byte {
	content := append(unsigned(len(entries)), slices.Concat(entries...)...)
	return append([]byte{id}, text(string(content))...)
}

func text(s string) []byte { return append(unsigned(len(s)), s...) }

func unsigned(n int) []byte { return binary.AppendUvarint(nil, uint64(n)) }

func signed(n int64) (b []byte) {
	for {
		c := byte(n & 0x7f)
		n >>= 7
		if n == 0 && c < 0x40 || n == -1 && c >= 0x40 {
			return append(b, c)
		}
		b = append(b, c|0x80)
	}
}
