package meter

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// Counter is the name of the exported counter. The other global variables that can be changed are
// exported, too, so that the host can restore them. Their names are Variable and a number from 0 on.
const (
	Counter  = "lunemq:instructions"
	Variable = "lunemq:variable:"
	Stack    = "lunemq:stack"
)

// MaxStack is the value of Stack between calls, in bytes. A call that has used more than shallowStack leaves one more.
const (
	MaxStack     = 4 << 20
	shallowStack = 32 << 10
)

// Pause is what a module subtracts from the counter before a pause.
const Pause = 1 << 62

// order has the numbers of all sections but custom ones, in the order that a module must have.
const order = "\x01\x02\x03\x04\x05\x06\x07\x08\x09\x0c\x0a\x0b"

// Sections of a module by their numbers.
const (
	sectionCustom   = 0
	sectionType     = 1
	sectionImport   = 2
	sectionFunction = 3
	sectionTable    = 4
	sectionMemory   = 5
	sectionGlobal   = 6
	sectionExport   = 7
	sectionStart    = 8
	sectionElement  = 9
	sectionCode     = 10
	sectionData     = 11
)

// header begins each module: a magic number and the version of the format.
const header = "\x00asm\x01\x00\x00\x00"

// component begins a component of the WebAssembly component model, which wasm32-wasip2 makes.
const component = "\x00asm\x0d\x00\x01\x00"

// maxTable is the maximum number of entries of all tables, which take eight bytes each.
const maxTable = 1 << 17

// module is what functions refer to. Owned by Add.
type module struct {
	params    []int // number of parameters of each type
	functions []int // type of each function, without imported ones
	imported  int   // number of imported functions
	counter   int   // index of the global variable
	variables []int // indexes of the global variables that can be changed
	hasMemory bool
}

// Add returns a copy of a module that counts its instructions.
func Add(binary []byte) (out []byte, err error) {
	defer func() {
		switch e := recover().(type) {
		case nil:
		case malformed:
			out, err = nil, errors.New(string(e))
		default:
			panic(e)
		}
	}()
	if len(binary) < len(header) || string(binary[:len(header)]) != header {
		if strings.HasPrefix(string(binary), component) {
			return nil, errors.New("it is a WebAssembly component; build a module, in Rust for wasm32-wasip1")
		}
		return nil, errors.New("it is not a version 1 WebAssembly module")
	}
	out = append(make([]byte, 0, 2*len(binary)), header...)
	m, done, later := &module{}, false, order
	in := reader{binary[len(header):]}
	for len(in.rest) > 0 {
		id := in.byte()
		content := in.bytes(in.number())
		if id != sectionCustom {
			i := strings.IndexByte(later, id)
			if i < 0 {
				return nil, fmt.Errorf("its section %d is unknown or out of order", id)
			}
			later = later[i+1:]
		}
		if !done && id >= sectionGlobal && id <= sectionCode {
			done = true
			if id != sectionGlobal { // the module has no global variables
				out = section(out, sectionGlobal, m.globals(reader{[]byte{0}}))
			}
		}
		out = section(out, id, m.rewrite(id, content))
	}
	return out, nil
}

// rewrite returns the new content of a section.
func (m *module) rewrite(id byte, content []byte) []byte {
	in := reader{content}
	switch id {
	case sectionType:
		return m.types(in)
	case sectionImport:
		m.imports(in)
	case sectionFunction:
		return m.functionTypes(in)
	case sectionMemory:
		return m.memory(in)
	case sectionTable:
		tables(in)
	case sectionGlobal:
		return m.globals(in)
	case sectionExport:
		return m.exports(in)
	case sectionStart:
		panic(malformed("it has a start function; export it as _initialize"))
	case sectionCode:
		return m.code(in)
	case sectionElement:
		m.checkElements(in)
	case sectionData:
		m.checkData(in)
	case sectionCustom:
		checkCustom(in)
	}
	return content
}

func section(out []byte, id byte, content []byte) []byte {
	return append(appendNumber(append(out, id), len(content)), content...)
}

// types appends the type of the functions ask and pause.
func (m *module) types(in reader) []byte {
	n := in.number()
	out := append(appendNumber(nil, n+1), in.rest...)
	for range n {
		if form := in.byte(); form != 0x60 {
			panic(malformed(fmt.Sprintf("it has a type of the form %#x, which is not supported", form)))
		}
		params := in.number()
		in.bytes(params)
		in.bytes(in.number())
		m.params = append(m.params, params)
	}
	return append(out, 0x60, 0, 0)
}

// functionTypes appends the functions ask and pause.
func (m *module) functionTypes(in reader) []byte {
	n := in.number()
	out := append(appendNumber(nil, n+2), in.rest...)
	for range n {
		m.functions = append(m.functions, in.number())
	}
	return appendNumber(appendNumber(out, len(m.params)), len(m.params))
}

// memory removes the maximum size, so that each request for more memory reaches the host.
func (m *module) memory(in reader) []byte {
	n, flags := in.number(), in.byte()
	m.hasMemory = true
	if n != 1 || flags > 1 {
		panic(malformed("it has a shared memory or several memories, which is not supported"))
	}
	return appendNumber([]byte{1, 0}, in.number())
}

func (m *module) imports(in reader) {
	for range in.number() {
		in.bytes(in.number())
		in.bytes(in.number())
		switch kind := in.byte(); kind {
		case 0:
			in.number()
			m.imported++
		case 1:
			panic(malformed("it imports a table, which the broker does not provide"))
		case 2:
			panic(malformed("it imports its memory; let it define and export one (wasm-ld: without --import-memory)"))
		case 3:
			panic(malformed("it imports a global variable, which the broker does not provide"))
		default:
			panic(malformed(fmt.Sprintf("it has an import of the kind %d, which is not supported", kind)))
		}
	}
}

// tables refuses large tables, which would need memory beyond the limit.
func tables(in reader) {
	all := 0
	for range in.number() {
		in.byte()
		bounded := in.byte()&1 != 0
		all += in.number()
		if bounded {
			in.number()
		}
	}
	if all > maxTable {
		panic(malformed(fmt.Sprintf("its tables have %d entries, more than %d", all, maxTable)))
	}
}

// stack returns the index of the global variable Stack.
func (m *module) stack() int { return m.counter + 1 }

// globals appends the counter and the size of the stack to the global variables.
func (m *module) globals(in reader) []byte {
	m.counter = in.number()
	out := append(appendNumber(nil, m.counter+2), in.rest...)
	for i := range m.counter {
		kind := in.byte()
		if in.byte() == 1 {
			m.variables = append(m.variables, i)
			if kind < typeF64 { // vectors and references
				panic(malformed("it has a global variable that is not a number, which is not supported"))
			}
		}
		m.skipExpression(&in) // the initial value
	}
	out = append(out, typeI64, 1, opI64Const, 0, opEnd) // an i64 that can be changed, at first 0
	return append(appendSigned(append(out, typeI64, 1, opI64Const), MaxStack), opEnd)
}

func (m *module) exports(in reader) []byte {
	n := in.number()
	out := append(appendNumber(nil, n+2+len(m.variables)), in.rest...)
	for range n {
		in.bytes(in.number())
		in.byte()
		in.skip()
	}
	in.end()
	for i, index := range m.variables {
		out = exportGlobal(out, Variable+strconv.Itoa(i), index)
	}
	return exportGlobal(exportGlobal(out, Counter, m.counter), Stack, m.stack())
}

func exportGlobal(out []byte, name string, index int) []byte {
	out = append(appendNumber(out, len(name)), name...)
	return appendNumber(append(out, 3), index)
}

func (m *module) code(in reader) []byte {
	n := in.number()
	if !m.hasMemory {
		panic(malformed(`it lacks the export "memory"`))
	}
	out := appendNumber(make([]byte, 0, 2*len(in.rest)), n+2)
	var b body // its buffers serve all functions
	for i := range n {
		if i >= len(m.functions) || m.functions[i] >= len(m.params) {
			panic(errCut)
		}
		b = body{module: m, in: reader{in.bytes(in.number())}, out: b.out[:0], run: b.run[:0]}
		text := b.rewrite(m.params[m.functions[i]])
		out = append(appendNumber(out, len(text)), text...)
	}
	for _, text := range [][]byte{m.ask(), m.pause()} {
		out = append(appendNumber(out, len(text)), text...)
	}
	return out
}

// malformed is the panic of a reader, which Add returns as an error.
type malformed string

// The host restores neither tables nor segments of data after a failed call.
const (
	errCut   = malformed("it is truncated")
	errData  = malformed("it drops data while it runs, which is not supported")
	errTable = malformed("it changes a table while it runs, which is not supported")
)

// reader reads the binary format. Its methods panic with malformed.
type reader struct{ rest []byte }

func (r *reader) byte() byte { return r.bytes(1)[0] }

func (r *reader) bytes(n int) []byte {
	if n < 0 || n > len(r.rest) {
		panic(errCut)
	}
	b := r.rest[:n]
	r.rest = r.rest[n:]
	return b
}

// number reads an unsigned number of up to 32 bits.
func (r *reader) number() (n int) {
	for shift := 0; shift < 35; shift += 7 {
		b := r.byte()
		n |= int(b&0x7f) << shift
		if b < 0x80 && n >= 0 { // an int may have 32 bits
			return n
		}
	}
	panic(malformed("it has a number that is too long"))
}

// end checks that all input is read.
func (r *reader) end() {
	if len(r.rest) > 0 {
		panic(malformed("it has a section that is longer than its content"))
	}
}

// skip reads a number of any size.
func (r *reader) skip() {
	end := slices.IndexFunc(r.rest, func(b byte) bool { return b < 0x80 })
	if end < 0 {
		panic(errCut)
	}
	r.bytes(end + 1)
}

func appendNumber(out []byte, n int) []byte {
	for ; n >= 0x80; n >>= 7 {
		out = append(out, byte(n)|0x80)
	}
	return append(out, byte(n))
}

// appendSigned appends a number from 0 on in the format of constants.
func appendSigned(out []byte, n int64) []byte {
	for ; n >= 0x40; n >>= 7 {
		out = append(out, byte(n)|0x80)
	}
	return append(out, byte(n))
}
