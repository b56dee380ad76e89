package sandbox

import (
	"slices"

	lua "github.com/yuin/gopher-lua"
)

// Shape has the possible fields of one type of lazy tables. Immutable. Compared by address.
type Shape struct {
	Keys []string // in the order of iteration
}

// Filler creates the fields of one lazy table. Immutable while the table is in use.
type Filler interface {
	Shape() *Shape
	// Field returns the field Keys[i], or LNil if it is absent. The caller charges its memory.
	Field(s *State, i int) lua.LValue
}

// lazy is a table whose fields are created when they are needed.
type lazy struct {
	table  *lua.LTable
	shape  *Shape
	filler Filler // nil once complete
	eager  []int  // see eagerFields; nil = not looked up yet
	listed uint64 // a bit for each field that an earlier call has added to the list of keys of t
	dirty  bool   // the script has stored something in the table
}

// lazyTables has the lazy tables of the State; those that the current call uses come first. For scripts
// they are like other tables, because all operations that enumerate or pass on a table complete it
// first. Fields whose names are constants in the source are created immediately, which is faster
// than __index.
type lazyTables struct {
	list      []*lazy
	used      int
	meta      *lua.LTable
	constants map[string]bool // constant strings of all loaded programs
}

// addConstants adds the constant strings of a program.
func (z *lazyTables) addConstants(names map[string]bool) {
	if z.constants == nil {
		z.constants = map[string]bool{}
	}
	for n := range names {
		z.constants[n] = true
	}
	for _, l := range z.list {
		l.eager = nil
	}
}

// Mentions reports whether a text is a constant in one of the loaded programs. It then comes from
// the author of the script, and not from a client.
func (s *State) Mentions(text string) bool { return s.lazyTables.constants[text] }

// eagerFields returns the fields of a table that are created immediately.
func (z *lazyTables) eagerFields(l *lazy) []int {
	if l.eager == nil {
		l.eager = []int{}
		for i, k := range l.shape.Keys {
			if z.constants[k] {
				l.eager = append(l.eager, i)
			}
		}
	}
	return l.eager
}

// Lazy returns a table with the fields of f. They are created when they are read, or immediately if
// the State keeps data between calls. The table is valid until Reset.
func (s *State) Lazy(f Filler) *lua.LTable {
	z := &s.lazyTables
	shape := f.Shape()
	if s.keeps { // the script may keep the table
		s.Take(TableCost(0, len(shape.Keys)))
		t := s.L.CreateTable(0, len(shape.Keys))
		for i, key := range shape.Keys {
			t.RawSetString(key, s.createField(f, i))
		}
		return t
	}
	if z.meta == nil {
		z.meta = s.L.NewTable()
		z.meta.RawSetString("__index", internal(s.lazyIndex))
	}
	l := z.take(shape)
	l.filler, l.table.Metatable = f, z.meta
	for _, i := range z.eagerFields(l) {
		s.fill(l, i)
	}
	return l.table
}

// take returns an unused table, if possible one with the same shape.
func (z *lazyTables) take(shape *Shape) *lazy {
	for i := z.used; i < len(z.list); i++ {
		if z.list[i].shape == shape {
			z.list[z.used], z.list[i] = z.list[i], z.list[z.used]
			z.used++
			return z.list[z.used-1]
		}
	}
	z.list = append(z.list, &lazy{table: &lua.LTable{}, shape: shape})
	last := len(z.list) - 1
	z.list[z.used], z.list[last] = z.list[last], z.list[z.used]
	z.used++
	return z.list[z.used-1]
}

// fill creates a field and stores it in the table.
func (s *State) fill(l *lazy, i int) lua.LValue {
	v := s.createField(l.filler, i)
	if v != lua.LNil {
		if bit := uint64(1) << i; l.listed&bit != 0 && !l.dirty {
			raw(l.table).strdict[l.shape.Keys[i]] = v
		} else {
			if r := raw(l.table); r.strdict == nil {
				r.strdict = map[string]lua.LValue{} // small maps need no hashing
			}
			l.table.RawSetString(l.shape.Keys[i], v)
			l.listed |= bit
		}
	}
	return v
}

// createField creates a field and charges its memory.
func (s *State) createField(f Filler, i int) lua.LValue {
	v := f.Field(s, i)
	if x, ok := v.(lua.LString); ok {
		s.account.charge(int64(len(x)) + costString) // a breach takes effect at the next instruction
	}
	return v
}

// find returns the lazy table for t, or nil if t is an ordinary table.
func (z *lazyTables) find(t *lua.LTable) *lazy {
	for _, l := range z.list[:z.used] {
		if l.table == t {
			return l
		}
	}
	return nil
}

// owns reports whether t is a lazy table that is not yet complete.
func (z *lazyTables) owns(t *lua.LTable) bool {
	return z.meta != nil && t.Metatable == lua.LValue(z.meta)
}

// lazyIndex implements __index. It creates one field.
func (s *State) lazyIndex(L *lua.LState) int {
	key, ok := L.Get(2).(lua.LString)
	l := s.lazyTables.find(L.Get(1).(*lua.LTable))
	v := lua.LValue(lua.LNil)
	if ok && l != nil && l.filler != nil {
		if i := slices.Index(l.shape.Keys, string(key)); i >= 0 {
			v = s.fill(l, i)
		}
	}
	L.Push(v)
	return 1
}

// Complete creates all missing fields if a table is lazy. Libraries call it before they enumerate a
// table or pass it on.
func (s *State) Complete(_ *lua.LState, t *lua.LTable) {
	l := s.lazyTables.find(t)
	if l == nil || l.filler == nil {
		return
	}
	for i, key := range l.shape.Keys {
		if t.RawGetString(key) == lua.LNil {
			s.fill(l, i)
		}
	}
	l.filler, t.Metatable = nil, lua.LNil
}

// changed must be called before the script or a library stores something in a lazy table. Otherwise
// a removed field would be created again.
func (s *State) changed(L *lua.LState, t *lua.LTable, value lua.LValue) {
	l := s.lazyTables.find(t)
	if l == nil {
		return
	}
	l.dirty = true
	if value == lua.LNil {
		s.Complete(L, t)
	}
}

// reset takes back the tables of a call. It reuses those that the script has not changed.
func (z *lazyTables) reset() {
	for i, l := range z.list[:z.used] {
		if l.dirty || l.filler == nil {
			z.list[i] = &lazy{table: &lua.LTable{}, shape: l.shape, eager: l.eager}
			continue
		}
		clear(raw(l.table).strdict)
		l.filler = nil
	}
	z.used = 0
}
