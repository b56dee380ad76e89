package sandbox

import (
	"math"
	"slices"
	"unsafe"

	lua "github.com/yuin/gopher-lua"
)

// Memory that is charged for values, in bytes. It is at least what Go allocates, see TestTableCost.
// Libraries use TableCost.
const (
	costString      = 32  // in addition to its bytes
	costTable       = 128 // without entries
	costSlot        = 16  // a place in an array or on a stack
	costItem        = 24  // another element at the end of an array
	costHash        = 640 // first entry of the hash part
	costEntry       = 152 // another key: map entry, key list and index
	costRecord      = 96  // an entry of the journal, whose list grows
	costClosure     = 160
	costShared      = 64 // a local variable of an enclosing function
	costThread      = 48 << 10
	costProgram     = 16 << 10
	costProto       = 2 << 10 // a compiled function, without its instructions
	costInstruction = 32      // with its line and other debug information
)

// TableCost returns the memory of a table with room for array elements and other entries, in bytes.
// It does not include the values.
func TableCost(items, keys int) int {
	c := costTable + items*costItem
	if keys > 0 {
		c += costHash + keys*costEntry
	}
	return c
}

// NewTable returns a table with room for array elements and other entries, and charges its memory.
// Libraries that do not know the size use Put.
func (s *State) NewTable(L *lua.LState, items, keys int) *lua.LTable {
	s.Charge(L, TableCost(items, keys))
	return L.CreateTable(items, keys)
}

// Put stores an entry in a table that a library creates, without metamethods. It charges the same
// memory as an assignment in a script.
func (s *State) Put(L *lua.LState, t *lua.LTable, key, value lua.LValue) {
	s.Charge(L, storeCost(t, key))
	s.put(t, key, value)
}

// guardLib has the functions that rewritten code calls for operations that need memory.
type guardLib struct{ *State }

// internal returns a function that stands for a part of the interpreter. It has no environment, and does
// not count as a level of the stack.
func internal(f lua.LGFunction) *lua.LFunction { return &lua.LFunction{IsG: true, GFunction: f} }

// functions returns these functions in the order of guardNames.
func (lib guardLib) functions(p *Program) []lua.LValue {
	if lib.guards == nil {
		lib.guards = []lua.LValue{
			internal(lib.concat), internal(lib.store), internal(lib.global), internal(lib.table), internal(lib.object), internal(constructorKey), internal(lib.closure),
			internal(lib.mod), internal(bound), internal(operateNumbers), lib.L.G.Global,
		}
	}
	file := p.Name
	line := internal(func(L *lua.LState) int {
		if lib.opts.Line != nil {
			lib.opts.Line(file, int(L.Get(1).(lua.LNumber)))
		}
		return 0
	})
	return append(slices.Clip(lib.guards), internal(lib.formulas(p.formulas)), line, lua.LNil)
}

// concat implements a .. b .. c.
func (lib guardLib) concat(L *lua.LState) int {
	n := L.GetTop()
	size := 0
	for i := 1; i <= n; i++ {
		switch v := L.Get(i).(type) {
		case lua.LString:
			size += len(v)
		case lua.LNumber:
			size += 24
		default:
			return lib.concatMeta(L, n)
		}
	}
	buf := lib.concatBuffer(L, size)
	for i := 1 + min(len(buf), 1); i <= n; i++ {
		switch v := L.Get(i).(type) {
		case lua.LString:
			buf = append(buf, v...)
		case lua.LNumber:
			buf = AppendNumber(buf, float64(v))
		}
	}
	if len(buf) >= minAppend {
		lib.lastConcat = buf
	}
	result := unsafe.String(unsafe.SliceData(buf), len(buf))
	if lib.provenance.active() {
		joined := joining{provenance: &lib.provenance}
		for i := 1; i <= n; i++ {
			joined.add(Text(L.Get(i)))
		}
		joined.end(result)
	}
	L.Push(lua.LString(result))
	return 1
}

// minAppend is the length from which a result of concat may be extended in place.
const minAppend = 256

// concatBuffer returns a buffer for a result of size bytes. If the first operand is the previous result, as in
// s = s .. x, the buffer already contains it and has spare capacity, so that such a loop takes linear time.
// The bytes of existing strings never change.
func (lib guardLib) concatBuffer(L *lua.LState, size int) []byte {
	first, _ := L.Get(1).(lua.LString)
	last := lib.lastConcat
	switch {
	case len(first) < minAppend || len(first) != len(last) || unsafe.StringData(string(first)) != &last[0]:
		lib.Charge(L, size+costString)
		return make([]byte, 0, size)
	case size <= cap(last):
		lib.Charge(L, costString)
		return last
	}
	lib.Charge(L, size+size/8+costString)
	return append(make([]byte, 0, size+size/8), last...)
}

// concatMeta implements concat if an operand has a metamethod. It concatenates from the right.
func (lib guardLib) concatMeta(L *lua.LState, n int) int {
	right := L.Get(n)
	for i := n - 1; i >= 1; i-- {
		left := L.Get(i)
		if lua.LVCanConvToString(left) && lua.LVCanConvToString(right) {
			l, r := Text(left), Text(right)
			lib.Charge(L, len(l)+len(r)+costString)
			right = lua.LString(l + r)
			continue
		}
		meta := L.GetMetaField(left, "__concat")
		if meta == lua.LNil {
			meta = L.GetMetaField(right, "__concat")
		}
		if meta == lua.LNil {
			bad := right
			if !lua.LVCanConvToString(left) {
				bad = left
			}
			L.RaiseError("attempt to concatenate a %s value", bad.Type().String())
		}
		L.Push(meta)
		L.Push(left)
		L.Push(right)
		L.Call(2, 1)
		right = L.Get(-1)
		L.Pop(1)
	}
	L.Push(right)
	return 1
}

// maxIndexLoop is the maximum length of a chain of __newindex.
const maxIndexLoop = 100

// store implements object[key] = value.
func (lib guardLib) store(L *lua.LState) int {
	lib.setIndex(L, L.Get(1), L.Get(2), L.Get(3))
	return 0
}

func (lib guardLib) setIndex(L *lua.LState, object, key, value lua.LValue) {
	for range maxIndexLoop {
		t, ok := object.(*lua.LTable)
		if ok && (t.Metatable == lua.LNil || get(t, key) != lua.LNil) {
			lib.rawSet(L, t, key, value)
			return
		}
		meta := L.GetMetaField(object, "__newindex")
		switch {
		case meta == lua.LNil && ok:
			lib.rawSet(L, t, key, value)
			return
		case meta == lua.LNil:
			L.RaiseError("attempt to index a %s value with key %q", object.Type().String(), clip(key.String()))
		}
		if f, isFunc := meta.(*lua.LFunction); isFunc {
			L.Push(f)
			L.Push(object)
			L.Push(key)
			L.Push(value)
			L.Call(3, 0)
			return
		}
		object = meta
	}
	L.RaiseError("__newindex: the chain is longer than %d", maxIndexLoop)
}

func clip(s string) string {
	if len(s) > 60 {
		return s[:60] + "..."
	}
	return s
}

// rawSet stores an entry in a table and charges its memory. It records the old value if the table
// existed before the call.
func (s *State) rawSet(L *lua.LState, t *lua.LTable, key, value lua.LValue) {
	switch k := key.(type) {
	case *lua.LNilType:
		L.RaiseError("table index is nil")
	case lua.LNumber:
		if math.IsNaN(float64(k)) {
			L.RaiseError("table index is NaN")
		}
	}
	if t.Metatable != lua.LNil && s.lazyTables.owns(t) {
		s.changed(L, t, value)
	}
	old := get(t, key)
	cost := s.journal.note(t, key, old)
	if old == lua.LNil && value != lua.LNil {
		cost += storeCost(t, key)
	}
	s.Charge(L, cost)
	s.put(t, key, value)
}

// global implements name = value for a global variable.
func (lib guardLib) global(L *lua.LState) int {
	lib.setIndex(L, threadOf(L).currentFrame.Parent.Fn.Env, L.Get(1), L.Get(2))
	return 0
}

// table charges the memory of a table constructor. It may get a position and the elements from
// there on, which it stores.
func (lib guardLib) table(L *lua.LState) int {
	t := L.Get(1).(*lua.LTable)
	for i := 3; i <= L.GetTop(); i++ {
		t.RawSetInt(int(L.Get(2).(lua.LNumber))+i-3, L.Get(i))
	}
	if raw(t).dict != nil {
		lib.storePending(t)
	}
	lib.Charge(L, tableSize(t))
	L.SetTop(1)
	return 1
}

// maxTailCalls is the number of consecutive tail calls that a frame remembers. The interpreter's stack trace has a
// line for each.
const maxTailCalls = 100

// closure charges a new function and gives it the values of the local variables around it. Without
// an argument it announces a tail call.
func (lib guardLib) closure(L *lua.LState) int {
	if L.GetTop() == 0 {
		caller := threadOf(L).currentFrame.Parent
		caller.TailCall = min(caller.TailCall, maxTailCalls)
		return 0
	}
	lib.captureLocals(L, L.Get(1).(*lua.LFunction))
	L.SetTop(1)
	return 1
}

// mod implements a % b.
func (lib guardLib) mod(L *lua.LState) int {
	a, isNumber := L.Get(1).(lua.LNumber)
	b, too := L.Get(2).(lua.LNumber)
	if isNumber && too {
		L.Push(Number(modulo(float64(a), float64(b))))
		return 1
	}
	if meta := L.GetMetaField(L.Get(1), "__mod"); meta != lua.LNil {
		L.Push(meta)
		L.Push(L.Get(1))
		L.Push(L.Get(2))
		L.Call(2, 1)
		return 1
	}
	return arithmetic("mod", modulo)(L)
}

// bound checks a bound of a numeric for loop. The second argument is its name.
func bound(L *lua.LState) int {
	checkNumeric(L, 1)
	if L.Get(1).Type() != lua.LTNumber {
		L.RaiseError("'for' %s must be a number", L.Get(2).String())
	}
	L.SetTop(1)
	return 1
}
