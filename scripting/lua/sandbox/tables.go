package sandbox

import (
	"slices"
	"strings"

	lua "github.com/yuin/gopher-lua"
)

// tableLib has the functions of the library table.
type tableLib struct{ *State }

// tables returns the functions of the library table.
func (lib tableLib) tables() functions {
	return functions{
		"concat": lib.tableConcat, "insert": lib.insert, "remove": lib.remove, "sort": lib.sort, "maxn": lib.maxn, "getn": getn,
		"pack": lib.tablePack, "unpack": lib.unpack, "move": lib.move, "foreach": lib.foreach, "foreachi": lib.foreachi,
	}
}

func (lib tableLib) maxn(L *lua.LState) int {
	t := L.CheckTable(1)
	lib.Complete(L, t)
	limit := lua.LNumber(t.MaxN())
	t.ForEach(func(k, _ lua.LValue) {
		if n, ok := k.(lua.LNumber); ok {
			limit = max(limit, n)
		}
	})
	L.Push(limit)
	return 1
}

// foreach calls a function with each key and value of a table until it returns something.
func (lib tableLib) foreach(L *lua.LState) int {
	t, f := L.CheckTable(1), L.CheckFunction(2)
	lib.Complete(L, t)
	for k, v := t.Next(lua.LNil); k != lua.LNil; k, v = t.Next(k) {
		if visit(L, f, k, v) {
			return 1
		}
	}
	return 0
}

// foreachi calls a function with each index and element of an array until it returns something.
func (lib tableLib) foreachi(L *lua.LState) int {
	t, f := L.CheckTable(1), L.CheckFunction(2)
	for i := 1; i <= t.Len(); i++ {
		if visit(L, f, lua.LNumber(i), t.RawGetInt(i)) {
			return 1
		}
	}
	return 0
}

// visit calls a function and reports whether it has returned something, which is then on the stack.
func visit(L *lua.LState, f *lua.LFunction, k, v lua.LValue) bool {
	L.Push(f)
	L.Push(k)
	L.Push(v)
	L.Call(2, 1)
	if L.Get(-1) != lua.LNil {
		return true
	}
	L.Pop(1)
	return false
}

func getn(L *lua.LState) int {
	L.Push(lua.LNumber(L.CheckTable(1).Len()))
	return 1
}

func (lib tableLib) tableConcat(L *lua.LState) int {
	t, sep := L.CheckTable(1), optString(L, 2)
	i, j := optInt(L, 3, 1), optInt(L, 4, t.Len())
	var b strings.Builder
	joined := joining{provenance: &lib.provenance}
	for k := i; k <= j; k++ {
		v := Item(t, k)
		if !lua.LVCanConvToString(v) {
			errorf(L, "invalid value (%s) at index %d in table for 'concat'", v.Type().String(), k)
		}
		text := Text(v)
		lib.Spend(L, 1)
		lib.Charge(L, 2*(len(sep)+len(text))) // for the growing builder
		if k > i {
			b.WriteString(sep)
			if sep != "" {
				joined.add(sep)
			}
		}
		b.WriteString(text)
		joined.add(text)
	}
	joined.end(b.String())
	lib.Charge(L, costString)
	L.Push(lua.LString(b.String()))
	return 1
}

// insert inserts an element and moves those after it.
func (lib tableLib) insert(L *lua.LState) int {
	t := L.CheckTable(1)
	n := t.Len()
	switch L.GetTop() {
	case 2:
		lib.rawSet(L, t, lua.LNumber(n+1), L.Get(2))
	case 3:
		pos := checkInt(L, 2)
		if pos < 1 {
			L.ArgError(2, "position out of bounds")
		}
		if pos > n {
			lib.rawSet(L, t, lua.LNumber(pos), L.Get(3))
			return 0
		}
		lib.Touch(L, t)
		lib.Spend(L, (n-pos)/16)
		lib.Charge(L, costItem)
		r := raw(t)
		if n == len(r.array) {
			r.array = append(r.array, lua.LNil)
			absorb(r)
		}
		copy(r.array[pos:n+1], r.array[pos-1:n])
		r.array[pos-1] = L.Get(3)
	default:
		errorf(L, "wrong number of arguments to 'insert'")
	}
	return 0
}

func (lib tableLib) remove(L *lua.LState) int {
	t := L.CheckTable(1)
	n := t.Len()
	pos := optInt(L, 2, n)
	if pos < 1 || pos > n {
		return 0
	}
	if pos == n {
		v := t.RawGetInt(pos)
		lib.rawSet(L, t, lua.LNumber(pos), lua.LNil)
		L.Push(v)
		return 1
	}
	lib.Touch(L, t)
	lib.Spend(L, (n-pos)/16)
	L.Push(t.Remove(pos))
	return 1
}

// sort sorts the array part. An inconsistent comparison function cannot damage the table.
func (lib tableLib) sort(L *lua.LState) int {
	t := L.CheckTable(1)
	less := L.OptFunction(2, nil)
	n := t.Len()
	lib.Touch(L, t)
	sorted := lib.NewTable(L, 0, 0)
	lib.Charge(L, n*costItem)
	list := slices.Clone(raw(t).array[:n])
	if i := slices.Index(list, lua.LNil); i >= 0 {
		errorf(L, "attempt to sort an array with holes (index %d is nil)", i+1)
	}
	raw(sorted).array = list
	L.Push(sorted) // where walk finds the elements, even if the comparison function removes them from t
	before := func(a, b lua.LValue) bool {
		lib.Spend(L, 4)
		if less == nil {
			return L.LessThan(a, b)
		}
		L.Push(less)
		L.Push(a)
		L.Push(b)
		L.Call(2, 1)
		v := lua.LVAsBool(L.Get(-1))
		L.Pop(1)
		return v
	}
	slices.SortFunc(list, func(a, b lua.LValue) int {
		switch {
		case before(a, b):
			return -1
		case before(b, a):
			return 1
		}
		return 0
	})
	for i, v := range list {
		lib.put(t, Number(float64(i+1)), v)
	}
	return 0
}

func (lib tableLib) tablePack(L *lua.LState) int {
	n := L.GetTop()
	t := lib.NewTable(L, n, 1)
	for i := 1; i <= n; i++ {
		t.RawSetInt(i, L.Get(i))
	}
	t.RawSetString("n", lua.LNumber(n))
	L.Push(t)
	return 1
}

func (s *State) unpack(L *lua.LState) int {
	t := L.CheckTable(1)
	i := optInt(L, 2, 1)
	j := optInt(L, 3, t.Len())
	if i > j {
		return 0
	}
	if j-i >= maxResults || j-i < 0 {
		errorf(L, "too many results to unpack")
	}
	for k := i; k <= j; k++ {
		L.Push(Item(t, k))
	}
	return j - i + 1
}

// move implements table.move of Lua 5.3.
func (lib tableLib) move(L *lua.LState) int {
	from, f, e, to := L.CheckTable(1), checkInt(L, 2), checkInt(L, 3), checkInt(L, 4)
	dst := L.OptTable(5, from)
	if e >= f {
		lib.Spend(L, max(e-f, 0))
		set := func(k int) { lib.rawSet(L, dst, lua.LNumber(to+k), Item(from, f+k)) }
		if to > e || to <= f || dst != from {
			for k := 0; k <= e-f; k++ {
				set(k)
			}
		} else {
			for k := e - f; k >= 0; k-- {
				set(k)
			}
		}
	}
	L.Push(dst)
	return 1
}
