package sandbox

import (
	"iter"
	"maps"
	"math/bits"
	"slices"
	"strings"

	lua "github.com/yuin/gopher-lua"
)

// gopher-lua stores each integer key from 1 in the array part of a table, and allocates all elements
// below it. Here a key far beyond the array goes into the hash part instead, and the table becomes
// sparse. The interpreter does not look for integer keys there, so a sparse table has a view as its
// metatable: a copy of the script's metatable whose __index finds them. Scripts never see a view.
//
// Invariants of a sparse table: its array is not nil, and its integer keys in the hash part are greater
// than len(array)+1. Then gopher-lua's Len, Next and ipairs are correct for it.

const (
	// maxGap is the distance from the end of the array up to which a new key extends it.
	maxGap = 32
	// density is the number of elements per value up to which an array needs less memory than a map.
	density = 8
	// minShrink is the length from which an array that is mostly holes is moved to the hash part.
	minShrink = 1024
)

// Metatables that scripts never see, and which all States therefore share. Immutable.
var (
	arrayMark = &lua.LTable{Metatable: lua.LNil} // of marked arrays
	viewMark  = &lua.LTable{Metatable: lua.LNil} // of views
	plainView = newView(lua.LNil)
	arrayView = newView(arrayMark)
)

// MarkArray marks a new table as an array, so that encoders write it as one even if it is empty.
// Scripts do not see the mark. setmetatable removes it.
func MarkArray(t *lua.LTable) {
	if isSparse(t) {
		t.Metatable = arrayView
	} else {
		t.Metatable = arrayMark
	}
}

// SetArray is MarkArray for a table of the script. It raises an error if the table has a metatable.
func (s *State) SetArray(L *lua.LState, t *lua.LTable) {
	if s.metatable(t) != lua.LNil {
		errorf(L, "a table with a metatable cannot be marked as an array")
	}
	s.replaceMetatable(t, arrayMark)
}

// IsArray reports whether a table has the mark of MarkArray.
func IsArray(t *lua.LTable) bool { return metatableOf(t) == lua.LValue(arrayMark) }

// Item returns t[i] without metamethods. Unlike RawGetInt it finds the keys of sparse tables.
func Item(t *lua.LTable, i int) lua.LValue {
	r := raw(t)
	if 0 < i && i <= len(r.array) {
		return r.array[i-1]
	}
	return t.RawGetH(lua.LNumber(i))
}

// get returns t[key] without metamethods.
func get(t *lua.LTable, key lua.LValue) lua.LValue {
	if i, ok := arrayIndex(key); ok && i <= len(raw(t).array) {
		return raw(t).array[i-1]
	}
	return t.RawGetH(key)
}

// Entries returns the keys and values of a table in the order of pairs. The table must not change.
func Entries(t *lua.LTable) iter.Seq2[lua.LValue, lua.LValue] {
	return func(yield func(k, v lua.LValue) bool) {
		for i, v := range raw(t).array {
			if v != lua.LNil && !yield(Number(float64(i+1)), v) {
				return
			}
		}
		for _, k := range raw(t).keys {
			if v := t.RawGetH(k); v != lua.LNil && !yield(k, v) {
				return
			}
		}
	}
}

// IsEmpty reports whether a table has no entries.
func IsEmpty(t *lua.LTable) bool {
	r := raw(t)
	return len(r.strdict)+len(r.dict) == 0 && !slices.ContainsFunc(r.array, func(v lua.LValue) bool { return v != lua.LNil })
}

// arrayIndex returns a key that gopher-lua looks for in the array part.
func arrayIndex(key lua.LValue) (int, bool) {
	n, ok := key.(lua.LNumber)
	if !ok || !(n >= 1 && n < lua.LNumber(lua.MaxArrayIndex)) {
		return 0, false
	}
	return int(n), n == lua.LNumber(int(n))
}

func isSparse(t *lua.LTable) bool {
	m, ok := t.Metatable.(*lua.LTable)
	return ok && m.Metatable == lua.LValue(viewMark)
}

// metatableOf returns the metatable of a table, or the one that its view stands for.
func metatableOf(t *lua.LTable) lua.LValue {
	if isSparse(t) {
		return raw(t.Metatable.(*lua.LTable)).array[0]
	}
	return t.Metatable
}

// newView returns the view of a metatable, which may be LNil.
func newView(meta lua.LValue) *lua.LTable {
	view := &lua.LTable{Metatable: viewMark}
	r := raw(view)
	r.array, r.strdict = []lua.LValue{meta}, map[string]lua.LValue{}
	if m, ok := meta.(*lua.LTable); ok {
		for _, event := range events {
			if v := m.RawGetString(event); v != lua.LNil {
				r.strdict[event] = v
			}
		}
	}
	r.strdict["__index"] = internal(sparseIndex)
	return view
}

// events has the fields of a metatable that a view repeats.
var events = strings.Fields("__newindex __call __add __sub __mul __div __mod __pow __unm __concat __len __eq __lt __le __tostring __metatable __pairs")

// sparseIndex implements __index of a view.
func sparseIndex(L *lua.LState) int {
	t, key := L.CheckTable(1), L.Get(2)
	v := t.RawGetH(key)
	if m, ok := metatableOf(t).(*lua.LTable); ok && v == lua.LNil {
		switch index := m.RawGetString("__index").(type) {
		case *lua.LNilType:
		case *lua.LFunction:
			L.Insert(index, 1)
			L.Call(2, 1)
			return 1
		default:
			v = L.GetTable(index, key)
		}
	}
	L.Push(v)
	return 1
}

// setMeta replaces the metatable of a table, by its view if the table is to be sparse.
func (s *State) setMeta(t *lua.LTable, meta lua.LValue, sparse bool) {
	s.journal.noteMeta(t)
	m, ok := meta.(*lua.LTable)
	switch {
	case !sparse:
		t.Metatable = meta
	case !ok:
		t.Metatable = plainView
	case m == arrayMark:
		t.Metatable = arrayView
	default:
		view := s.views[m]
		if view == nil {
			s.Take(TableCost(1, 2)) // may measure, and so remove views
			view = newView(m)
			s.views[m] = view
		}
		t.Metatable = view
	}
}

// storeCost returns the memory for a new key.
func storeCost(t *lua.LTable, key lua.LValue) int {
	r := raw(t)
	if i, ok := arrayIndex(key); ok && (i <= len(r.array)+1 || i <= len(r.array)+maxGap && !isSparse(t)) {
		return max(0, i-len(r.array)) * costItem
	}
	if len(r.keys) == 0 {
		return costHash + costEntry
	}
	return costEntry
}

// put stores an entry without metamethods. The caller charges it and records the old value.
func (s *State) put(t *lua.LTable, key, value lua.LValue) {
	r := raw(t)
	i, isIndex := arrayIndex(key)
	switch {
	case !isIndex:
		s.putHash(t, key, value)
	case i <= len(r.array):
		r.array[i-1] = value
	case r.dict != nil && r.dict[key] != nil:
		s.putHash(t, key, value)
	case value == lua.LNil:
	case i == len(r.array)+1 || i <= len(r.array)+maxGap && !isSparse(t):
		s.extend(t, i, value)
	default:
		s.makeSparse(t)
		s.putHash(t, key, value)
		if n := len(r.dict); n >= density && bits.OnesCount(uint(n)) == 1 {
			s.densify(t)
		}
	}
}

// putHash stores an entry in the hash part. Unlike gopher-lua it starts with small maps, and forgets
// removed keys. As in Lua, only a new key may disturb an iteration.
func (s *State) putHash(t *lua.LTable, key, value lua.LValue) {
	r := raw(t)
	name, isName := key.(lua.LString)
	if isName && len(s.views) > 0 && strings.HasPrefix(string(name), "__") {
		s.updateView(t, string(name), value)
	}
	if name == "byte" || name == "__index" {
		s.byteIsMethod = false
	}
	before := len(r.strdict) + len(r.dict)
	switch {
	case isName && value == lua.LNil:
		delete(r.strdict, string(name))
	case isName:
		if r.strdict == nil {
			r.strdict = map[string]lua.LValue{}
		}
		r.strdict[string(name)] = value
	case value == lua.LNil:
		delete(r.dict, key)
	default:
		if r.dict == nil {
			r.dict = map[lua.LValue]lua.LValue{}
		}
		r.dict[key] = value
	}
	if len(r.strdict)+len(r.dict) <= before {
		return
	}
	if len(r.keys) > before { // the key may be one of the removed
		if _, known := r.k2i[key]; known {
			return
		}
	}
	if r.k2i == nil {
		r.k2i = map[lua.LValue]int{}
	}
	r.k2i[key] = len(r.keys)
	r.keys = append(r.keys, key)
	if hasManyRemoved(t) {
		compact(t)
	}
}

// updateView repeats a change of a metatable in its view.
func (s *State) updateView(meta *lua.LTable, name string, value lua.LValue) {
	if view := s.views[meta]; view != nil && slices.Contains(events, name) {
		raw(view).strdict[name] = value
	}
}

func hasManyRemoved(t *lua.LTable) bool {
	r := raw(t)
	return len(r.keys) > 2*(len(r.strdict)+len(r.dict))+8
}

// compact frees the memory of keys that were removed from the hash part.
func compact(t *lua.LTable) {
	r := raw(t)
	n := len(r.strdict) + len(r.dict)
	keys, k2i := make([]lua.LValue, 0, n), make(map[lua.LValue]int, n)
	for _, k := range r.keys {
		if t.RawGetH(k) != lua.LNil {
			k2i[k], keys = len(keys), append(keys, k)
		}
	}
	r.keys, r.k2i, r.strdict, r.dict = keys, k2i, shrunk(r.strdict), shrunk(r.dict)
}

// shrunk returns a copy of a map without its spare capacity.
func shrunk[K comparable](m map[K]lua.LValue) map[K]lua.LValue {
	if len(m) == 0 {
		return nil
	}
	c := make(map[K]lua.LValue, len(m))
	maps.Copy(c, m)
	return c
}

func (s *State) makeSparse(t *lua.LTable) {
	if isSparse(t) {
		return
	}
	s.Complete(s.L, t)
	if r := raw(t); r.array == nil {
		r.array = []lua.LValue{}
	}
	s.setMeta(t, t.Metatable, true)
}

// extend stores an element beyond the end of the array.
func (s *State) extend(t *lua.LTable, i int, value lua.LValue) {
	r := raw(t)
	if cap(r.array) == 0 {
		r.array = make([]lua.LValue, 0, max(i, 4))
	}
	full := i > cap(r.array)
	for len(r.array) < i-1 {
		r.array = append(r.array, lua.LNil)
	}
	r.array = append(r.array, value)
	if len(r.dict) > 0 && r.dict[lua.LNumber(i+1)] != nil {
		s.snapshot(t)
		absorb(r)
	}
	if full && i > minShrink {
		s.shrink(t)
	}
}

// absorb moves the keys that follow the array from the hash part to its end.
func absorb(r *rawTable) {
	for {
		key := lua.LNumber(len(r.array) + 1)
		v := r.dict[key]
		if v == nil || int(key) >= lua.MaxArrayIndex {
			return
		}
		r.array = append(r.array, v)
		delete(r.dict, key)
	}
}

// densify moves the integer keys of a sparse table to its array if that needs less memory, as when a
// script fills an array from the end.
func (s *State) densify(t *lua.LTable) {
	r := raw(t)
	count, last := 0, 0
	for k := range r.dict {
		if i, ok := arrayIndex(k); ok {
			count, last = count+1, max(last, i)
		}
	}
	if last-len(r.array) > density*count {
		return
	}
	s.snapshot(t)
	r.array = append(r.array, slices.Repeat([]lua.LValue{lua.LNil}, last-len(r.array))...)
	for k, v := range r.dict {
		if i, ok := arrayIndex(k); ok {
			r.array[i-1] = v
			delete(r.dict, k)
		}
	}
	compact(t)
	s.setMeta(t, metatableOf(t), false)
}

// shrink moves the elements after the first hole to the hash part if nearly all are holes, as in a queue
// whose indexes only grow.
func (s *State) shrink(t *lua.LTable) {
	r := raw(t)
	count := 0
	for _, v := range r.array {
		if v != lua.LNil {
			count++
		}
	}
	if count*4*density > len(r.array) {
		return
	}
	s.snapshot(t)
	s.makeSparse(t)
	all := r.array
	hole := slices.Index(all, lua.LNil)
	r.array = append([]lua.LValue{}, all[:hole]...)
	for i := hole; i < len(all); i++ {
		if all[i] != lua.LNil {
			s.putHash(t, lua.LNumber(i+1), all[i])
		}
	}
}

// pendingKey stands for a large integer key while the interpreter executes a table constructor.
type pendingKey lua.LNumber

func (k pendingKey) String() string     { return Text(lua.LNumber(k)) }
func (pendingKey) Type() lua.LValueType { return lua.LTUserData }

// constructorKey returns a key of a table constructor, or its pendingKey.
func constructorKey(L *lua.LState) int {
	if i, ok := arrayIndex(L.Get(1)); ok && i > maxGap {
		L.Push(pendingKey(i))
	}
	return 1
}

// storePending replaces the pending keys of a new table. Positional elements take precedence.
func (s *State) storePending(t *lua.LTable) {
	r := raw(t)
	var pending []Member
	for _, k := range r.keys {
		if i, ok := k.(pendingKey); ok {
			pending = append(pending, Member{lua.LNumber(i), t.RawGetH(k)})
			delete(r.dict, k)
		}
	}
	if pending == nil {
		return
	}
	compact(t)
	for _, p := range pending {
		if get(t, p.Name) == lua.LNil {
			s.put(t, p.Name, p.Value)
		}
	}
}
