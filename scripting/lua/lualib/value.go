package lualib

import (
	"cmp"
	"slices"
	"strings"

	lua "github.com/yuin/gopher-lua"

	"github.com/lunemq/lunemq/scripting/lua/sandbox"
)

// Memory for values that are copied out of a state, in bytes.
const (
	costString = 32 // in addition to its bytes
	costTable  = 128
	costEntry  = 112
	costItem   = 24
)

// maxDepth is the maximum nesting depth of tables.
const maxDepth = 64

// Table is a copy of a Lua table outside of its state. Immutable.
type Table struct {
	Items []any   // values of the keys 1, 2, ...; nil if one is missing
	Keys  []Entry // all other keys, sorted
}

// Entry is a key of a Table with its value.
type Entry struct{ Key, Value any }

// Field returns the value of a string key, or nil.
func (t *Table) Field(name string) any {
	for _, e := range t.Keys {
		if e.Key == name {
			return e.Value
		}
	}
	return nil
}

// Copy copies a value out of its state, as nil, bool, float64, string or *Table. It raises an error
// for other types and for tables that are nested too deeply. what names the argument in the error.
func Copy(L *lua.LState, s *sandbox.State, what string, v lua.LValue) any {
	return copyValue(L, s, what, v, 0)
}

func copyValue(L *lua.LState, s *sandbox.State, what string, v lua.LValue, depth int) any {
	switch x := v.(type) {
	case *lua.LNilType:
		return nil
	case lua.LBool:
		return bool(x)
	case lua.LNumber:
		return float64(x)
	case lua.LString:
		s.Charge(L, len(x)+costString)
		return strings.Clone(string(x))
	case *lua.LTable:
		return copyTable(L, s, what, x, depth)
	}
	L.RaiseError("%s: a %s cannot be passed on; want strings, numbers, booleans and tables of them", what, v.Type().String())
	return nil
}

func copyTable(L *lua.LState, s *sandbox.State, what string, t *lua.LTable, depth int) *Table {
	if depth >= maxDepth {
		L.RaiseError("%s: tables are nested more than %d deep, or contain themselves", what, maxDepth)
	}
	s.Complete(L, t)
	n := t.Len()
	s.Spend(L, n)
	s.Charge(L, costTable+n*costItem)
	out := &Table{Items: make([]any, 0, n)}
	for i := 1; i <= n; i++ {
		out.Items = append(out.Items, copyValue(L, s, what, t.RawGetInt(i), depth+1))
	}
	t.ForEach(func(k, v lua.LValue) {
		if i, ok := k.(lua.LNumber); ok && i >= 1 && i <= lua.LNumber(n) && i == lua.LNumber(int(i)) {
			return
		}
		s.Spend(L, 1)
		s.Charge(L, costEntry)
		out.Keys = append(out.Keys, Entry{copyValue(L, s, what, k, maxDepth), copyValue(L, s, what, v, depth+1)})
	})
	slices.SortFunc(out.Keys, func(a, b Entry) int { return compareKeys(a.Key, b.Key) })
	return out
}

// compareKeys sorts numbers before strings before booleans.
func compareKeys(a, b any) int {
	rank := func(v any) int {
		switch v.(type) {
		case float64:
			return 0
		case string:
			return 1
		}
		return 2
	}
	if c := cmp.Compare(rank(a), rank(b)); c != 0 {
		return c
	}
	switch x := a.(type) {
	case float64:
		return cmp.Compare(x, b.(float64))
	case string:
		return cmp.Compare(x, b.(string))
	}
	return 0
}

// NewTable returns a table and charges the memory for its entries.
func NewTable(L *lua.LState, s *sandbox.State, items, keys int) *lua.LTable {
	return s.NewTable(L, items, keys)
}

// Text returns a Lua string and charges its memory.
func Text[T string | []byte](L *lua.LState, s *sandbox.State, v T) lua.LValue {
	s.Charge(L, len(v)+costString)
	return lua.LString(v)
}

// ToLua converts a result of Copy, or an int, int64, []byte, []any or map[string]any, to a Lua
// value. Other types become nil.
func ToLua(L *lua.LState, s *sandbox.State, v any) lua.LValue {
	switch x := v.(type) {
	case bool:
		return lua.LBool(x)
	case float64:
		return lua.LNumber(x)
	case int:
		return lua.LNumber(x)
	case int64:
		return lua.LNumber(x)
	case string:
		return Text(L, s, x)
	case []byte:
		return Text(L, s, x)
	case []any:
		return itemsToLua(L, s, x, 0)
	case map[string]any:
		t := NewTable(L, s, 0, len(x))
		for k, v := range x {
			s.Charge(L, len(k))
			t.RawSetString(k, ToLua(L, s, v))
		}
		return t
	case *Table:
		t := itemsToLua(L, s, x.Items, len(x.Keys))
		for _, e := range x.Keys {
			s.Put(L, t, ToLua(L, s, e.Key), ToLua(L, s, e.Value))
		}
		return t
	}
	return lua.LNil
}

func itemsToLua(L *lua.LState, s *sandbox.State, items []any, keys int) *lua.LTable {
	t := NewTable(L, s, len(items), keys)
	for i, v := range items {
		if v != nil {
			t.RawSetInt(i+1, ToLua(L, s, v))
		}
	}
	return t
}
