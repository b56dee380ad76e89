package sandbox

import (
	"cmp"
	"fmt"
	"strings"

	lua "github.com/yuin/gopher-lua"
)

// debugLib has the library debug and the functions for environments. None of them reaches a value of the
// host, and Reset reverts their changes.
//
// Source: Lua 5.1 §2.9, §5.9.
type debugLib struct{ *State }

func (lib debugLib) debug() functions {
	return functions{
		"getfenv": lib.getfenv, "setfenv": lib.setfenv, "getinfo": lib.getInfo, "traceback": lib.traceback, "setmetatable": lib.setMetatable,
		"getmetatable": func(L *lua.LState) int {
			L.Push(lib.metatable(L.CheckAny(1)))
			return 1
		},
		// Libraries suspend the debug hook while they run. There is never one.
		"gethook": func(L *lua.LState) int {
			L.Push(lua.LNil)
			return 1
		},
		"sethook": func(L *lua.LState) int {
			if L.Get(1) != lua.LNil {
				errorf(L, "debug.sethook: scripts cannot set a debug hook; script.max_instructions limits each call")
			}
			return 0
		},
	}
}

// frameAt returns the call at a level of the stack; level 0 is the running library function. It returns nil
// if the stack is not that deep, and with replaced if a tail call has replaced that call.
func frameAt(L *lua.LState, level int) (f *rawFrame, replaced bool) {
	for f = threadOf(L).currentFrame; f != nil && level >= 0; f = f.Parent {
		if f.Fn.Env == nil { // see internal
			continue
		}
		if level == 0 {
			return f, false
		}
		level--
		if !f.Fn.IsG {
			level -= f.TailCall
			if level < 0 {
				return nil, true
			}
		}
	}
	return nil, false
}

// line returns the line that a call executes, or -1 for a function in Go.
func (f *rawFrame) line() int {
	if f.Fn.IsG || f.Pc == 0 {
		return -1
	}
	return f.Fn.Proto.DbgSourcePositions[f.Pc-1]
}

// checkFunction returns the first argument, which is a function or a level of the stack.
func checkFunction(L *lua.LState) *lua.LFunction {
	if fn, ok := L.Get(1).(*lua.LFunction); ok {
		return fn
	}
	f, _ := frameAt(L, optInt(L, 1, 1))
	if f == nil {
		L.ArgError(1, "invalid level")
	}
	return f.Fn
}

func (lib debugLib) getfenv(L *lua.LState) int {
	if fn := checkFunction(L); fn.IsG {
		L.Push(L.G.Global)
	} else {
		L.Push(fn.Env)
	}
	return 1
}

func (lib debugLib) setfenv(L *lua.LState) int {
	env, fn := L.CheckTable(2), checkFunction(L)
	if fn.IsG {
		errorf(L, "'setfenv' cannot change the environment of a library function or of a thread")
	}
	lib.setEnv(fn, env)
	L.Push(fn)
	return 1
}

func (s *State) setEnv(fn *lua.LFunction, env *lua.LTable) {
	if s.journal.functions[fn] != nil {
		s.journal.envs = true
	}
	fn.Env = env
}

// typeMetas has the metatables that all values of a type share. nil or LNil = none.
type typeMetas [lua.LTChannel + 1]lua.LValue

// typeSamples has a value of each such type.
var typeSamples = []lua.LValue{lua.LNil, lua.LTrue, lua.LNumber(0), lua.LString(""), &lua.LFunction{}, &lua.LState{}}

// setTypeMeta sets the metatable of the type of v.
func (s *State) setTypeMeta(v, meta lua.LValue) {
	s.typeMetas[v.Type()], s.byteIsMethod = meta, false
	s.L.SetMetatable(v, cmp.Or(meta, lua.LNil))
}

func (lib debugLib) setMetatable(L *lua.LState) int {
	meta := checkMetatable(L)
	switch v := L.CheckAny(1).(type) {
	case *lua.LTable:
		lib.replaceMetatable(v, meta)
	case *lua.LUserData:
		errorf(L, "cannot change a protected metatable")
	default:
		lib.journal.envs = lib.journal.old != nil
		lib.setTypeMeta(v, meta)
	}
	L.SetTop(1)
	return 1
}

// getInfo describes a function or a level of the stack. It returns all fields, except name, nups and activelines.
func (lib debugLib) getInfo(L *lua.LState) int {
	fn, _ := L.Get(1).(*lua.LFunction)
	what, source, line, first, last := "C", "=[C]", -1, -1, -1
	if fn == nil {
		switch f, replaced := frameAt(L, checkInt(L, 1)); {
		case f != nil:
			fn, line = f.Fn, f.line()
		case replaced:
			what, source = "tail", "=(tail call)"
		default:
			L.Push(lua.LNil)
			return 1
		}
	}
	function := lua.LNil
	if fn != nil && !fn.IsG {
		what, source, first, last, function = "Lua", "@"+fn.Proto.SourceName, fn.Proto.LineDefined, fn.Proto.LastLineDefined, fn
		if first == 0 {
			what = "main"
		}
	}
	L.Push(lib.NewObject(L, []Member{
		{lua.LString("what"), lua.LString(what)}, {lua.LString("source"), lua.LString(source)}, {lua.LString("short_src"), lua.LString(source[1:])},
		{lua.LString("currentline"), lua.LNumber(line)}, {lua.LString("linedefined"), lua.LNumber(first)},
		{lua.LString("lastlinedefined"), lua.LNumber(last)}, {lua.LString("namewhat"), lua.LString("")}, {lua.LString("func"), function},
	}))
	return 1
}

func (lib debugLib) traceback(L *lua.LState) int {
	msg := ""
	switch v := L.Get(1).(type) {
	case lua.LString:
		msg = string(v) + "\n"
	case *lua.LTable: // an error value passes through a handler of xpcall
		L.SetTop(1)
		return 1
	}
	var out []string
	for i := 1; i < 20; i++ {
		if f, _ := frameAt(L, i); f != nil && f.line() > 0 {
			out = append(out, fmt.Sprintf("\t%s:%d", f.Fn.Proto.SourceName, f.line()))
		}
	}
	lib.pushString(L, msg+"stack traceback:\n"+strings.Join(out, "\n"))
	return 1
}
