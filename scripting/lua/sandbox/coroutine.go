package sandbox

import (
	"runtime"

	lua "github.com/yuin/gopher-lua"
)

// maxNested is the maximum nesting of resumed coroutines.
const maxNested = 32

// coroutineLib has the functions of the library coroutine.
type coroutineLib struct{ *State }

// coroutines wraps the functions of gopher-lua's library, so that a coroutine uses the account of
// its creator.
func (cl coroutineLib) coroutines(lib *lua.LTable) functions {
	create, resume := lib.RawGetString("create").(*lua.LFunction).GFunction, lib.RawGetString("resume").(*lua.LFunction).GFunction
	f := functions{"isyieldable": func(L *lua.LState) int {
		L.Push(lua.LBool(L != L.G.MainThread))
		return 1
	}}
	f["running"] = lib.RawGetString("running").(*lua.LFunction).GFunction
	f["status"] = func(L *lua.LState) int {
		L.Push(lua.LString(status(L, L.CheckThread(1))))
		return 1
	}
	resume = suspended(resume)
	yield := lib.RawGetString("yield").(*lua.LFunction).GFunction
	f["yield"] = func(L *lua.LState) int {
		if cannotYield() {
			errorf(L, "attempt to yield across metamethod/C-call boundary")
		}
		return yield(L)
	}
	f["create"] = func(L *lua.LState) int {
		cl.create(L, create)
		return 1
	}
	f["resume"] = func(L *lua.LState) int {
		cl.enter(L, L.CheckThread(1))
		defer cl.leave()
		return cl.chargeError(L, resume(L))
	}
	f["wrap"] = func(L *lua.LState) int {
		cl.create(L, create)
		th := L.Get(-1).(*lua.LState)
		L.Push(L.NewClosure(func(L *lua.LState) int {
			cl.enter(L, th)
			defer cl.leave()
			L.Insert(th, 1)
			n := resume(L)
			if L.Get(-n) != lua.LTrue {
				L.Error(withPosition(L, L.Get(-1), 1), 0)
			}
			return n - 1
		}, th))
		return 1
	}
	return f
}

// status returns the status of a coroutine.
func status(L, th *lua.LState) string {
	if th.Dead {
		return "dead"
	}
	for inner := L; inner != nil; inner = inner.Parent {
		switch {
		case inner != th:
		case inner == L:
			return "running"
		default:
			return "normal"
		}
	}
	return "suspended"
}

// suspended returns a resume that refuses coroutines which are not suspended.
func suspended(resume lua.LGFunction) lua.LGFunction {
	return func(L *lua.LState) int {
		if is := status(L, L.CheckThread(1)); is != "suspended" {
			L.Push(lua.LFalse)
			L.Push(lua.LString("cannot resume " + is + " coroutine"))
			return 2
		}
		return resume(L)
	}
}

// create creates a coroutine from the function in argument 1.
func (cl coroutineLib) create(L *lua.LState, create lua.LGFunction) {
	if L.CheckFunction(1).IsG { // a function in Go cannot yield
		L.ArgError(1, "Lua function expected")
	}
	cl.Charge(L, costThread)
	ctx := L.RemoveContext() // otherwise each thread gets a context of its own
	create(L)
	L.SetContext(ctx)
	th := L.Get(-1).(*lua.LState)
	th.SetContext(ctx)
	th.Push(L.Get(1)) // into the unused place of the function, where walk finds it
	if j := &cl.journal; j.old == nil && !cl.keeps {
		if j.threads == nil {
			j.threads = map[*lua.LState]struct{}{}
		}
		j.threads[th] = struct{}{}
	}
}

// cannotYield reports whether a running coroutine cannot yield now. That is the case inside of
// pcall and other library functions, metamethods and iterators. Each of them runs in its own loop
// of the interpreter, and gopher-lua would leave only the innermost one.
func cannotYield() bool {
	var stack [32]uintptr
	frames := runtime.CallersFrames(stack[:runtime.Callers(2, stack[:])])
	for loops := 0; ; {
		f, more := frames.Next()
		switch f.Function {
		case interpreter + "threadRun":
			return loops > 1
		case interpreter + "mainLoopWithContext":
			loops++
		}
		if !more {
			return loops > 1
		}
	}
}

// interpreter is the prefix of gopher-lua's functions in Go's stack traces.
const interpreter = "github.com/yuin/gopher-lua."

func (cl coroutineLib) enter(L *lua.LState, th *lua.LState) {
	if !cl.keeps && cl.journal.resumed(th) {
		cl.tainted = true
	}
	cl.nested++
	if cl.nested > maxNested {
		cl.nested--
		errorf(L, "more than %d coroutines are resumed inside each other", maxNested)
	}
}

func (cl coroutineLib) leave() { cl.nested-- }
