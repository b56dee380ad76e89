package sandbox

import (
	"slices"

	lua "github.com/yuin/gopher-lua"
	"github.com/yuin/gopher-lua/ast"
)

// Member is an entry of a table with a string as its key.
type Member struct{ Name, Value lua.LValue }

// objectPool has the first small tables that NewObject has returned in a call. Reset makes them unreachable, and the
// next call usually has the same names, so it reuses them with their maps and their list of keys.
type objectPool struct {
	list [16]*lua.LTable
	used int // by the current call
}

// Limits of a pooled table: its keys, and the length of each in bytes.
const (
	maxPooledKeys = 32
	maxPooledName = 64
)

// NewObject returns a table with the members, and charges its memory. A later member replaces an earlier
// one of the same name. The table is valid until Reset, unless the State keeps it.
func (s *State) NewObject(L *lua.LState, members []Member) *lua.LTable {
	s.Charge(L, TableCost(0, len(members)))
	p := &s.objects
	if s.journal.old == nil || s.keeps || s.outliving != nil || p.used == len(p.list) {
		return s.newObject(members)
	}
	t := p.list[p.used]
	if t != nil && reuseKeys(raw(t), members) {
		for _, m := range members {
			if m.Value != lua.LNil {
				raw(t).strdict[string(m.Name.(lua.LString))] = m.Value
			}
		}
	} else {
		t = s.newObject(members)
	}
	p.list[p.used] = t
	p.used++
	return t
}

// reuseKeys reports whether the keys of a pooled table begin with the names of the members. If so, it removes the others,
// which the script has usually added.
func reuseKeys(r *rawTable, members []Member) bool {
	if len(r.keys) < len(members) {
		return false
	}
	for i, m := range members {
		if r.keys[i].(lua.LString) != m.Name.(lua.LString) {
			return false
		}
	}
	for _, k := range r.keys[len(members):] {
		delete(r.k2i, k)
	}
	r.keys = r.keys[:len(members)]
	return true
}

func (s *State) newObject(members []Member) *lua.LTable {
	t := s.L.CreateTable(0, len(members))
	if len(members) > 0 {
		raw(t).keys, raw(t).k2i = make([]lua.LValue, 0, len(members)), make(map[lua.LValue]int, len(members))
	}
	for _, m := range members {
		s.putHash(t, m.Name, m.Value)
	}
	return t
}

// maxObjectFields is the number of fields up to which a table constructor becomes a call of guardLib.object. Each
// field needs two registers.
const maxObjectFields = 4

// isObject reports whether a table constructor has a few names with plain values, like the modifiers that a hook
// returns. Nested constructors would run out of registers.
func isObject(x *ast.TableExpr) bool {
	return len(x.Fields) > 0 && len(x.Fields) <= maxObjectFields && !slices.ContainsFunc(x.Fields, func(f *ast.Field) bool {
		_, named := f.Key.(*ast.StringExpr)
		_, nested := f.Value.(*ast.TableExpr)
		return !named || nested
	})
}

// object implements such a constructor. It gets names and values in turn.
func (lib guardLib) object(L *lua.LState) int {
	members := make([]Member, 0, maxObjectFields)
	for i := 1; i < L.GetTop(); i += 2 {
		members = append(members, Member{L.Get(i), L.Get(i + 1)})
	}
	L.Push(lib.NewObject(L, members))
	return 1
}

// reset empties the tables of a call, and drops those that are no longer small objects.
func (p *objectPool) reset() {
	unsuitable := func(k lua.LValue) bool {
		name, ok := k.(lua.LString)
		return !ok || len(name) > maxPooledName
	}
	for i, t := range p.list[:p.used] {
		r := raw(t)
		if r.array != nil || r.strdict == nil || cap(r.keys) > maxPooledKeys || slices.ContainsFunc(r.keys, unsuitable) {
			p.list[i] = nil
			continue
		}
		r.Metatable = lua.LNil
		clear(r.strdict)
	}
	p.used = 0
}
