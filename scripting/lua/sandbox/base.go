package sandbox

import (
	"cmp"
	"maps"
	"strings"

	lua "github.com/yuin/gopher-lua"
)

// functions has the functions of a library by name.
type functions map[string]lua.LGFunction

// library returns a table of functions.
func (s *State) library(f functions) *lua.LTable {
	t := s.L.NewTable()
	for name, fn := range f {
		t.RawSetString(name, s.L.NewFunction(fn))
	}
	return t
}

// openLibraries adds the language's libraries to a new state.
func openLibraries(s *State) {
	L := s.L
	for _, open := range []lua.LGFunction{lua.OpenBase, lua.OpenMath, lua.OpenCoroutine} {
		L.Push(L.NewFunction(open))
		L.Call(0, 0)
	}
	g := L.G.Global
	for _, name := range []string{"_printregs", "_GOPHER_LUA_VERSION", "collectgarbage", "newproxy"} {
		g.RawSetString(name, lua.LNil)
	}
	g.RawSetString("pcall", L.NewFunction(baseLib{s}.protected(g.RawGetString("pcall").(*lua.LFunction).GFunction)))
	g.RawSetString("xpcall", L.NewFunction(baseLib{s}.protected(xpcall)))
	for name, fn := range (baseLib{s}).base() {
		g.RawSetString(name, L.NewFunction(fn))
	}
	math := g.RawGetString("math").(*lua.LTable)
	math.ForEach(func(_, v lua.LValue) {
		if f, ok := v.(*lua.LFunction); ok {
			f.GFunction = numeric(f.GFunction)
		}
	})
	for name, fn := range mathExtras {
		math.RawSetString(name, L.NewFunction(fn))
	}
	math.RawSetString("huge", lua.LNumber(inf))
	math.RawSetString("maxinteger", lua.LNumber(1<<53))
	math.RawSetString("mininteger", lua.LNumber(-1<<53))
	str := s.library(stringLib{s}.strings())
	str.RawSetString("gfind", str.RawGetString("gmatch")) // the old name of gmatch
	s.stringByte = str.RawGetString("byte")
	g.RawSetString("string", str)
	meta := L.NewTable()
	meta.RawSetString("__index", str)
	for name, f := range operations {
		meta.RawSetString("__"+name, L.NewFunction(arithmetic(name, f)))
	}
	s.setTypeMeta(lua.LString(""), meta)
	g.RawSetString("table", s.library(tableLib{s}.tables()))
	g.RawSetString("os", s.library(osLib{s}.os()))
	g.RawSetString("io", osLib{s}.io())
	g.RawSetString("package", packageLib{s}.packages())
	g.RawSetString("utf8", utf8Lib{s}.utf8())
	g.RawSetString("bit32", s.library(bit32))
	g.RawSetString("coroutine", s.library(coroutineLib{s}.coroutines(g.RawGetString("coroutine").(*lua.LTable))))
	g.RawSetString("debug", s.library(debugLib{s}.debug()))
	g.RawSetString("_VERSION", lua.LString("Lua 5.1"))
	for k, v := range Entries(g) {
		if v.Type() == lua.LTTable {
			s.loaded.RawSet(k, v)
		}
	}
}

// baseLib has the functions without a library.
type baseLib struct{ *State }

// base returns the functions of the base library that replace those of gopher-lua.
func (s baseLib) base() functions {
	f := functions{
		"assert": assert, "error": raise, "next": s.next, "pairs": s.pairs, "rawget": s.rawGet, "rawset": s.rawSetLib, "rawlen": rawLen,
		"getmetatable": s.getMetatable, "setmetatable": s.setMetatable, "print": s.print, "require": packageLib(s).require,
		"module": packageLib(s).module, "getfenv": debugLib(s).getfenv, "setfenv": debugLib(s).setfenv,
		"tostring": toString, "tonumber": toNumber, "load": s.load, "loadstring": s.load, "unpack": s.unpack, "collectgarbage": collectGarbage,
	}
	maps.Copy(f, refusals("dofile", "loadfile"))
	return f
}

// collectGarbage returns 0 for scripts that call it. The account limits the memory instead.
func collectGarbage(L *lua.LState) int {
	L.Push(lua.LNumber(0))
	return 1
}

func (s baseLib) next(L *lua.LState) int {
	t := L.CheckTable(1)
	s.Complete(L, t)
	k, v := t.Next(L.Get(2))
	if k == lua.LNil {
		L.Push(lua.LNil)
		return 1
	}
	L.Push(k)
	L.Push(v)
	return 2
}

// pairs returns an iterator. Like Lua 5.2 it calls __pairs.
func (s baseLib) pairs(L *lua.LState) int {
	if meta := L.GetMetaField(L.CheckAny(1), "__pairs"); meta != lua.LNil {
		L.Push(meta)
		L.Push(L.Get(1))
		L.Call(1, 3)
		return 3
	}
	t := L.CheckTable(1)
	s.Complete(L, t)
	if s.State.next == nil {
		s.State.next = L.NewFunction(s.next)
	}
	L.Push(s.State.next)
	L.Push(t)
	L.Push(lua.LNil)
	return 3
}

func (s baseLib) rawGet(L *lua.LState) int {
	t := L.CheckTable(1)
	s.Complete(L, t)
	L.Push(get(t, L.CheckAny(2)))
	return 1
}

func (s baseLib) rawSetLib(L *lua.LState) int {
	s.rawSet(L, L.CheckTable(1), L.CheckAny(2), L.Get(3))
	L.SetTop(1)
	return 1
}

func rawLen(L *lua.LState) int {
	switch v := L.CheckAny(1).(type) {
	case *lua.LTable:
		L.Push(lua.LNumber(v.Len()))
	case lua.LString:
		L.Push(lua.LNumber(len(v)))
	default:
		L.ArgError(1, "table or string expected")
	}
	return 1
}

// metatable returns the metatable of a value, except those of the host. It ignores __metatable for all types
// but userdata, whose metatables the States may share.
func (s *State) metatable(v lua.LValue) lua.LValue {
	switch x := v.(type) {
	case *lua.LTable:
		if IsArray(x) || s.lazyTables.owns(x) {
			return lua.LNil
		}
		return metatableOf(x)
	case *lua.LUserData:
		return s.L.GetMetatable(x)
	}
	return cmp.Or(s.typeMetas[v.Type()], lua.LNil)
}

func (s baseLib) getMetatable(L *lua.LState) int {
	v := L.GetMetaField(L.CheckAny(1), "__metatable")
	if v == lua.LNil {
		v = s.metatable(L.Get(1))
	}
	L.Push(v)
	return 1
}

func (s baseLib) setMetatable(L *lua.LState) int {
	t, m := L.CheckTable(1), checkMetatable(L)
	if L.GetMetaField(t, "__metatable") != lua.LNil {
		errorf(L, "cannot change a protected metatable")
	}
	s.replaceMetatable(t, m)
	L.SetTop(1)
	return 1
}

// checkMetatable returns the second argument, which must be a table or nil.
func checkMetatable(L *lua.LState) lua.LValue {
	m := L.Get(2)
	if m != lua.LNil && m.Type() != lua.LTTable {
		L.ArgError(2, "nil or table expected")
	}
	return m
}

// replaceMetatable sets the metatable of a table for the script.
func (s *State) replaceMetatable(t *lua.LTable, m lua.LValue) {
	s.Complete(s.L, t)
	if l := s.lazyTables.find(t); l != nil {
		l.dirty = true
	}
	s.setMeta(t, m, isSparse(t))
}

// print writes its arguments, separated by tabs, as one line.
func (s baseLib) print(L *lua.LState) int {
	var parts []string
	for i := 1; i <= L.GetTop(); i++ {
		v := stringOf(L, L.Get(i))
		s.Hold(L, 2*len(v)+costString) // for the joined text
		parts = append(parts, v)
	}
	if s.opts.Print != nil {
		s.opts.Print(strings.Join(parts, "\t"))
	}
	return 0
}

// stringOf returns the result of tostring(v).
func stringOf(L *lua.LState, v lua.LValue) string {
	if meta := L.GetMetaField(v, "__tostring"); meta != lua.LNil {
		L.Push(meta)
		L.Push(v)
		L.Call(1, 1)
		r := L.Get(-1)
		L.Pop(1)
		if r.Type() != lua.LTString {
			L.RaiseError("'__tostring' must return a string")
		}
		return r.String()
	}
	return Text(v)
}

func toString(L *lua.LState) int {
	L.Push(lua.LString(stringOf(L, L.CheckAny(1))))
	return 1
}

// load compiles source: a string, or a function that returns its parts. Like Lua 5.2 it takes a mode and
// an environment.
func (s baseLib) load(L *lua.LState) int {
	var source string
	switch v := L.CheckAny(1).(type) {
	case lua.LString:
		source = string(v)
	case *lua.LFunction:
		var b strings.Builder
		for {
			L.Push(v)
			s.holding(b.Cap(), func() { L.Call(0, 1) })
			part, ok := L.Get(-1).(lua.LString)
			L.Pop(1)
			if !ok || part == "" {
				break
			}
			s.Charge(L, len(part))
			b.WriteString(string(part))
		}
		source = b.String()
	default:
		L.ArgError(1, "string or function expected")
	}
	name := strings.Clone(clip(strings.TrimLeft(L.OptString(2, "=(load)"), "=@")))
	env := L.OptTable(4, L.G.Global)
	if mode := L.OptString(3, "t"); !strings.Contains(mode, "t") {
		L.Push(lua.LNil)
		L.Push(lua.LString("attempt to load a text chunk (mode is '" + clip(mode) + "')"))
		return 2
	}
	s.Charge(L, costProgram+200*len(source)) // parser, syntax tree and code
	s.Spend(L, 10*len(source))
	p, err := Compile(name, source)
	if err != nil {
		L.Push(lua.LNil)
		L.Push(lua.LString(err.Error()))
		return 2
	}
	fn := s.instantiate(L, p)
	fn.Env = env
	L.Push(fn)
	return 1
}
