package lualib

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"

	lua "github.com/yuin/gopher-lua"

	"github.com/lunemq/lunemq/scripting/lua/sandbox"
)

// This file has what the binary codecs share. CBOR and MessagePack are read straight into Lua values, so that
// memory is charged before it is allocated, and lengths in the input are never trusted.

// Parameters of decoders.
var (
	codecData    = Param{"data", "string", "encoded bytes, such as a payload"}
	codecOptions = Param{"options", "table?", "exact = true keeps null as json.null, and does not round integers beyond 2^53"}
)

// malformed is the panic with which a decoder gives up on its input. decoded turns it into a result.
type malformed string

func reject(format string, args ...any) { panic(malformed(fmt.Sprintf(format, args...))) }

// decoded pushes the result of decode, or failure and a message if it rejects its input.
func decoded(L *lua.LState, failure lua.LValue, what string, decode func() lua.LValue) (results int) {
	defer func() {
		switch problem := recover().(type) {
		case nil:
		case malformed:
			L.Push(failure)
			L.Push(Text(L, sandbox.From(L), what+": "+string(problem))) // it may quote the input
			results = 2
		default: // an error in Lua, such as an exceeded limit
			panic(problem)
		}
	}()
	L.Push(decode())
	return 1
}

// values creates the Lua values of a decoder. Owned by the call.
type values struct {
	L     *lua.LState
	state *sandbox.State
	exact bool
}

func (v *values) null() lua.LValue {
	if v.exact {
		return Null
	}
	return lua.LNil
}

func (v *values) int(n int64) lua.LValue {
	if v.exact {
		return Int(v.L, v.state, n)
	}
	return lua.LNumber(n)
}

func (v *values) uint(n uint64) lua.LValue {
	if v.exact {
		return Uint(v.L, v.state, n)
	}
	return lua.LNumber(n)
}

// text returns a copy of a part of the input, so that a short string does not keep a large payload in memory.
func (v *values) text(s string) lua.LValue {
	v.state.Spend(v.L, len(s)/bytesPerStep)
	v.state.Charge(v.L, len(s)+costString)
	return lua.LString(strings.Clone(s))
}

// bytesPerStep is the number of bytes that are copied or hashed for one instruction of the budget.
const bytesPerStep = 16

// maxReserved is the number of entries for which a table gets room before they have been read.
const maxReserved = 32

func (v *values) array(n int) *lua.LTable {
	t := v.state.NewTable(v.L, min(n, maxReserved), 0)
	sandbox.MarkArray(t)
	return t
}

func (v *values) object(n int) *lua.LTable { return v.state.NewTable(v.L, 0, min(n, maxReserved)) }

// put stores an entry. An integer key beyond 2^53 becomes a decimal string, because rounding would merge keys.
func (v *values) put(t *lua.LTable, key, value lua.LValue) {
	switch k := key.(type) {
	case lua.LString, lua.LBool:
	case lua.LNumber:
		if math.IsNaN(float64(k)) {
			reject("a map has the key NaN")
		}
	default:
		n, ok := ExactInteger(key)
		if !ok {
			reject("a map has a key that is not a string, a number or a boolean")
		}
		key = v.text(fmt.Sprint(n))
	}
	if value != lua.LNil || key.Type() == lua.LTString && t.RawGetString(string(key.(lua.LString))) != lua.LNil {
		v.state.Put(v.L, t, key, value)
	}
}

// pair returns a table with two fields.
func (v *values) pair(name string, value lua.LValue, other string, second lua.LValue) *lua.LTable {
	t := v.object(2)
	v.put(t, lua.LString(name), value)
	v.put(t, lua.LString(other), second)
	return t
}

// reader reads CBOR or MessagePack. Its methods panic with malformed.
type reader struct {
	values
	in string
	at int
	// records has the field names of the records that the npm packages cbor-x and msgpackr define, by number.
	records map[uint64][]lua.LValue
}

func (b *binding) newReader(L *lua.LState) reader {
	return reader{values: values{L, b.state, exactOption(L, 2)}, in: text(L, 1)}
}

// enter begins a value.
func (r *reader) enter(depth int) {
	r.state.Spend(r.L, 4)
	if depth > maxDepth {
		reject("values are nested more than %d deep at byte %d", maxDepth, r.at)
	}
}

// count checks a number of bytes or entries, each of which needs a byte at least.
func (r *reader) count(n uint64) int {
	if left := len(r.in) - r.at; n > uint64(left) {
		reject("the data is truncated: at byte %d, %d more are needed and %d are left", r.at, n, left)
	}
	return int(n)
}

func (r *reader) take(n uint64) string {
	from := r.at
	r.at += r.count(n)
	return r.in[from:r.at]
}

// number reads a big-endian number of n bytes.
func (r *reader) number(n uint64) uint64 { return bigEndian(r.take(n)) }

func bigEndian(s string) (v uint64) {
	for i := range len(s) {
		v = v<<8 | uint64(s[i])
	}
	return v
}

// whole returns the top-level value, after which nothing may follow.
func (r *reader) whole(v lua.LValue) lua.LValue {
	if r.at < len(r.in) {
		reject("%d bytes follow the value", len(r.in)-r.at)
	}
	return v
}

// key reads the key of a map without rounding it.
func (r *reader) key(value func(depth int) lua.LValue, depth int) lua.LValue {
	exact := r.exact
	r.exact = true
	k := value(depth)
	r.exact = exact
	return k
}

// define notes the field names of a record.
func (r *reader) define(id uint64, names lua.LValue) []lua.LValue {
	t, ok := names.(*lua.LTable)
	if !ok || !sandbox.IsArray(t) {
		reject("a record lacks the array of its field names at byte %d", r.at)
	}
	r.state.Charge(r.L, costEntry+t.Len()*costItem)
	list := make([]lua.LValue, t.Len())
	for i := range list {
		list[i] = sandbox.Item(t, i+1)
	}
	if r.records == nil {
		r.records = map[uint64][]lua.LValue{}
	}
	r.records[id] = list
	return list
}

// record reads the values of a record.
func (r *reader) record(names []lua.LValue, value func(depth int) lua.LValue, depth int) lua.LValue {
	t := r.object(len(names))
	for _, name := range names {
		r.put(t, name, value(depth+1))
	}
	return t
}

// binaryFormat writes the parts of CBOR or MessagePack.
type binaryFormat interface {
	null()
	boolean(bool)
	uint(uint64)
	negative(int64)
	float(float64)
	string(string)
	array(n int)
	object(n int)
	// special writes a table that stands for a value which Lua lacks. It returns false for any other table.
	special(t *lua.LTable, depth int) bool
}

// writer encodes a Lua value in a binary format. It raises errors.
type writer struct {
	buffer
	format binaryFormat
	name   string // of the function
}

// put appends a byte, and the last size bytes of n in big-endian order.
func (w *writer) put(first byte, n uint64, size int) {
	w.grow(1 + size)
	var all [8]byte
	binary.BigEndian.PutUint64(all[:], n)
	w.b = append(append(w.b, first), all[8-size:]...)
}

// putFloat appends a number with 32 bits if that loses nothing, and else with 64.
func (w *writer) putFloat(f float64, single, double byte) {
	if float64(float32(f)) == f || math.IsNaN(f) {
		w.put(single, uint64(math.Float32bits(float32(f))), 4)
		return
	}
	w.put(double, math.Float64bits(f), 8)
}

func (w *writer) bytes(s string) {
	w.state.Spend(w.L, len(s)/bytesPerStep)
	w.text(s)
}

func (w *writer) encode(v lua.LValue, depth int) {
	w.state.Spend(w.L, 4)
	switch n := integerOf(v).(type) {
	case int64:
		w.format.negative(n)
		return
	case uint64:
		w.format.uint(n)
		return
	}
	switch x := v.(type) {
	case lua.LBool:
		w.format.boolean(bool(x))
	case lua.LNumber:
		w.format.float(float64(x))
	case lua.LString:
		w.format.string(string(x))
	case *lua.LTable:
		w.table(x, depth)
	default:
		if v != lua.LNil && v != Null {
			w.L.RaiseError("%s: a %s cannot be encoded", w.name, v.Type().String())
		}
		w.format.null()
	}
}

// integerOf returns a whole number of 64 bits as a uint64, or as an int64 if it is negative. It returns nil for
// other values, and for -0.
func integerOf(v lua.LValue) any {
	if x, ok := v.(lua.LNumber); ok {
		switch f := float64(x); {
		case f != math.Trunc(f):
		case !math.Signbit(f) && f < 1<<64:
			return uint64(f)
		case f < 0 && f >= -1<<63:
			return int64(f)
		}
		return nil
	}
	n, _ := ExactInteger(v)
	if i, ok := n.(int64); ok && i >= 0 {
		return uint64(i)
	}
	return n
}

func (w *writer) table(t *lua.LTable, depth int) {
	if depth >= maxDepth {
		w.L.RaiseError("%s: tables are nested more than %d deep, or contain themselves", w.name, maxDepth)
	}
	if n, ok := ArrayLen(w.L, w.state, t); ok {
		w.format.array(n)
		for i := range n {
			w.encode(sandbox.Item(t, i+1), depth+1)
		}
		return
	}
	if w.format.special(t, depth) {
		return
	}
	entries := sortedEntries(w.L, w.state, w.name, t)
	w.format.object(len(entries))
	for _, e := range entries {
		w.encode(e[0], depth+1)
		w.encode(e[1], depth+1)
	}
}

// sortedEntries returns the keys and values of a table in an order that depends only on the keys: numbers,
// strings with the shorter ones first, booleans.
func sortedEntries(L *lua.LState, s *sandbox.State, what string, t *lua.LTable) (list [][2]lua.LValue) {
	s.Complete(L, t)
	t.ForEach(func(k, v lua.LValue) {
		if k.Type() != lua.LTBool && !lua.LVCanConvToString(k) {
			L.RaiseError("%s: a key is a %s, want a string, a number or a boolean", what, k.Type().String())
		}
		s.Spend(L, 8)
		s.Charge(L, 4*costItem)
		list = append(list, [2]lua.LValue{k, v})
	})
	rank := func(k lua.LValue) (kind int, n float64, text string) {
		switch x := k.(type) {
		case lua.LNumber:
			return 0, float64(x), ""
		case lua.LString:
			return 1, float64(len(x)), string(x)
		}
		return 2, 0, strconv.FormatBool(k == lua.LTrue)
	}
	slices.SortFunc(list, func(a, b [2]lua.LValue) int {
		kindA, nA, textA := rank(a[0])
		kindB, nB, textB := rank(b[0])
		return cmp.Or(cmp.Compare(kindA, kindB), cmp.Compare(nA, nB), cmp.Compare(textA, textB))
	})
	return list
}

// wrapper returns a function that puts its arguments into a table with these field names.
func (b *binding) wrapper(names ...string) lua.LGFunction {
	return func(L *lua.LState) int {
		t := b.state.NewTable(L, 0, len(names))
		for i, name := range names {
			t.RawSetString(name, L.Get(i+1))
		}
		L.Push(t)
		return 1
	}
}

// field returns a string in a table that stands for a special value.
func (w *writer) field(t *lua.LTable, name string) string {
	s, ok := t.RawGetString(name).(lua.LString)
	if !ok {
		w.L.RaiseError("%s: %s is not a string", w.name, name)
	}
	return string(s)
}
