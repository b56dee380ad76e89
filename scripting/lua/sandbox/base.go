package sandbox

import (
	"fmt"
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
	for _, name := range []string{"_printregs", "_GOPHER_LUA_VERSION", "collectgarbage", "module", "newproxy", "setfenv", "getfenv", "package"} {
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
	g.RawSetString("string", str)
	meta := L.NewTable()
	meta.RawSetString("__index", str)
	meta.RawSetString("__metatable", lua.LFalse) // hides the metatable from scripts
	for name, f := range operations {
		meta.RawSetString("__"+name, L.NewFunction(arithmetic(name, f)))
	}
	L.SetMetatable(lua.LString(""), meta)
	g.RawSetString("table", s.library(tableLib{s}.tables()))
	g.RawSetString("os", s.library(osLib{s}.os()))
	g.RawSetString("io", s.library(osLib{s}.io()))
	g.RawSetString("package", packages(L))
	g.RawSetString("utf8", utf8Lib{s}.utf8())
	g.RawSetString("bit32", s.library(bit32))
	g.RawSetString("coroutine", s.library(coroutineLib{s}.coroutines(g.RawGetString("coroutine").(*lua.LTable))))
	g.RawSetString("debug", s.library(functions{"getmetatable": getMetatable, "setmetatable": baseLib{s}.setMetatable, "traceback": traceback}))
	g.RawSetString("_VERSION", lua.LString("Lua 5.1"))
}

// packages returns the table package, for scripts that change its paths. require ignores it.
func packages(L *lua.LState) *lua.LTable {
	t := L.NewTable()
	t.RawSetString("path", lua.LString("./?.lua"))
	t.RawSetString("cpath", lua.LString(""))
	t.RawSetString("loaded", L.NewTable())
	t.RawSetString("preload", L.NewTable())
	return t
}

// baseLib has the functions without a library.
type baseLib struct{ *State }

// base returns the functions of the base library that replace those of gopher-lua.
func (s baseLib) base() functions {
	f := functions{
		"assert": assert, "error": raise, "next": s.next, "pairs": s.pairs, "rawget": s.rawGet, "rawset": s.rawSetLib, "rawlen": rawLen,
		"getmetatable": getMetatable, "setmetatable": s.setMetatable, "print": s.print, "require": s.require,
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
	if s.journal.next == nil {
		s.journal.next = L.NewFunction(s.next)
	}
	L.Push(s.journal.next)
	L.Push(t)
	L.Push(lua.LNil)
	return 3
}

func (s baseLib) rawGet(L *lua.LState) int {
	t := L.CheckTable(1)
	s.Complete(L, t)
	L.Push(t.RawGet(L.CheckAny(2)))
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

// getMetatable returns a metatable, except those of the host.
func getMetatable(L *lua.LState) int {
	v := L.CheckAny(1)
	if t, ok := v.(*lua.LTable); ok && (IsArray(t) || From(L).lazyTables.owns(t)) {
		L.Push(lua.LNil)
		return 1
	}
	if hidden := L.GetMetaField(v, "__metatable"); hidden != lua.LNil {
		L.Push(hidden)
		return 1
	}
	L.Push(L.GetMetatable(v))
	return 1
}

func (s baseLib) setMetatable(L *lua.LState) int {
	t := L.CheckTable(1)
	m := L.Get(2)
	if m != lua.LNil && m.Type() != lua.LTTable {
		L.ArgError(2, "nil or table expected")
	}
	s.Complete(L, t)
	if L.GetMetaField(t, "__metatable") != lua.LNil {
		errorf(L, "cannot change a protected metatable")
	}
	s.journal.noteMeta(t)
	if l := s.lazyTables.find(t); l != nil {
		l.dirty = true
	}
	t.Metatable = m
	L.SetTop(1)
	return 1
}

func traceback(L *lua.LState) int {
	msg := ""
	if v, ok := L.Get(1).(lua.LString); ok {
		msg = string(v) + "\n"
	}
	var out []string
	for i := 1; i < 20; i++ {
		d, ok := L.GetStack(i)
		if !ok {
			break
		}
		if _, err := L.GetInfo("Sl", d, lua.LNil); err == nil && d.CurrentLine > 0 {
			out = append(out, fmt.Sprintf("\t%s:%d", d.Source, d.CurrentLine))
		}
	}
	L.Push(lua.LString(msg + "stack traceback:\n" + strings.Join(out, "\n")))
	return 1
}

// print writes its arguments, separated by tabs, as one line.
func (s baseLib) print(L *lua.LState) int {
	var parts []string
	for i := 1; i <= L.GetTop(); i++ {
		v := stringOf(L, L.Get(i))
		s.Charge(L, 2*len(v)+costString) // for the joined text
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

// load compiles source: a string, or a function that returns its parts.
func (s baseLib) load(L *lua.LState) int {
	var source string
	switch v := L.CheckAny(1).(type) {
	case lua.LString:
		source = string(v)
	case *lua.LFunction:
		var b strings.Builder
		for {
			L.Push(v)
			L.Call(0, 1)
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
	name := strings.TrimPrefix(L.OptString(2, "=(load)"), "=")
	if L.GetTop() >= 4 && L.Get(4) != lua.LNil {
		errorf(L, "load: an environment is not supported")
	}
	s.Charge(L, costProgram+200*len(source)) // parser, syntax tree and code
	s.Spend(L, 10*len(source))
	p, err := Compile(name, source)
	if err != nil {
		L.Push(lua.LNil)
		L.Push(lua.LString(err.Error()))
		return 2
	}
	L.Push(s.instantiate(L, p))
	return 1
}
