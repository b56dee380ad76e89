package sandbox

import (
	"strconv"
	"strings"

	lua "github.com/yuin/gopher-lua"
)

// raise implements the function error. Unlike gopher-lua's it accepts a missing message, and adds
// no position if the function at the given level belongs to a library.
//
// Source: Lua 5.1 §5.1.
func raise(L *lua.LState) int {
	L.Error(withPosition(L, L.Get(1), optInt(L, 2, 1)), 0)
	return 0
}

// withPosition adds the position of the function at a stack level to an error message.
func withPosition(L *lua.LState, message lua.LValue, level int) lua.LValue {
	if !lua.LVCanConvToString(message) || level < 1 {
		return message
	}
	where := ""
	if f, _ := frameAt(L, level); f != nil && f.line() > 0 {
		where = f.Fn.Proto.SourceName + ":" + strconv.Itoa(f.line()) + ": "
	}
	return lua.LString(where + Text(message))
}

// assert implements the function assert. Unlike gopher-lua's it raises its message unchanged, of
// any type. The stack trace has the position.
//
// Source: Lua 5.1 §5.1.
func assert(L *lua.LState) int {
	L.CheckAny(1)
	if L.ToBool(1) {
		return L.GetTop()
	}
	if L.GetTop() < 2 {
		L.Push(lua.LString("assertion failed!"))
	}
	L.Error(L.Get(2), 0)
	return 0
}

// located adds the position from the stack trace to the text of an uncaught error that has none,
// such as those of assert.
func located(text, stack string) string {
	innermost, _, _ := strings.Cut(stack, "\n")
	where, _, _ := strings.Cut(innermost, ": ")
	if before, _, found := strings.Cut(text, ": "); parsePosition(where).Line == 0 || found && parsePosition(before).Line > 0 {
		return text
	}
	return where + ": " + text
}

// nameless is the text of gopher-lua for a library function that was not called by Lua code.
const nameless = " to (anonymous) ("

// protected wraps pcall or xpcall. If a library function that it calls directly refuses an
// argument, the error gets the function's name.
func (s baseLib) protected(call lua.LGFunction) lua.LGFunction {
	return func(L *lua.LState) int {
		fn, _ := L.Get(1).(*lua.LFunction)
		n := s.chargeError(L, call(L))
		if n != 2 || fn == nil || !fn.IsG || L.Get(-2) != lua.LFalse {
			return n
		}
		text, ok := L.Get(-1).(lua.LString)
		if !ok || !strings.Contains(string(text), nameless) {
			return n
		}
		if name := s.nameOf(L, fn); name != "" {
			L.Pop(1)
			s.Charge(L, len(text)+len(name)+costString)
			L.Push(lua.LString(strings.Replace(string(text), nameless, " to "+name+" (", 1)))
		}
		return n
	}
}

// chargeError charges the message if the n results of a protected call are false and a string. It returns n.
func (s *State) chargeError(L *lua.LState, n int) int {
	if text, ok := L.Get(-1).(lua.LString); ok && n == 2 && L.Get(-2) == lua.LFalse {
		s.Charge(L, len(text)+costString)
	}
	return n
}

// xpcall implements the function xpcall. Unlike gopher-lua's it passes the arguments after the
// handler to the function.
//
// Source: Lua 5.2 §6.1.
func xpcall(L *lua.LState) int {
	L.CheckAny(1)
	handler, top := L.CheckFunction(2), L.GetTop()
	L.Push(L.Get(1))
	for i := 3; i <= top; i++ {
		L.Push(L.Get(i))
	}
	charged := internal(func(L *lua.LState) int {
		if text, ok := L.Get(1).(lua.LString); ok { // the handler may keep it
			From(L).Take(len(text) + costString)
		}
		L.Insert(handler, 1)
		L.Call(1, 1)
		return 1
	})
	if err := L.PCall(top-2, lua.MultRet, charged); err != nil {
		L.Push(lua.LFalse)
		if raised, ok := err.(*lua.ApiError); ok {
			L.Push(raised.Object)
		} else {
			L.Push(lua.LString(err.Error()))
		}
		return 2
	}
	L.Insert(lua.LTrue, top+1)
	return L.GetTop() - top
}

// nameOf returns the name of a library function, or "".
func (s baseLib) nameOf(L *lua.LState, fn *lua.LFunction) (name string) {
	for _, lib := range []string{"_G", "string", "table", "math", "os", "utf8", "bit32", "coroutine", "debug"} {
		t, ok := s.Global(lib).(*lua.LTable)
		if !ok {
			continue
		}
		n := 0
		t.ForEach(func(k, v lua.LValue) {
			n++
			if v == lua.LValue(fn) && name == "" {
				name = strings.TrimPrefix(lib+"."+k.String(), "_G.")
			}
		})
		s.Spend(L, n)
		if name != "" {
			return name
		}
	}
	return ""
}
