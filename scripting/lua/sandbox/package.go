package sandbox

import (
	"errors"
	"slices"
	"strings"

	lua "github.com/yuin/gopher-lua"
)

// ErrNoModule is the error of Options.Require for a module that does not exist.
var ErrNoModule = errors.New("not found")

// packageLib has the library package with the functions require and module.
//
// Source: Lua 5.1 §5.3.
type packageLib struct{ *State }

// packages returns the table package. require ignores its paths.
func (lib packageLib) packages() *lua.LTable {
	t := lib.library(functions{"seeall": lib.seeAll})
	t.RawSetString("config", lua.LString("/\n;\n?\n!\n-"))
	t.RawSetString("path", lua.LString("./?.lua"))
	t.RawSetString("cpath", lua.LString(""))
	t.RawSetString("loaded", lib.loaded)
	t.RawSetString("preload", lib.preload)
	return t
}

func (lib packageLib) require(L *lua.LState) int {
	name := L.CheckString(1)
	if v := lib.loaded.RawGetString(name); lua.LVAsBool(v) {
		L.Push(v)
		return 1
	}
	if slices.Contains(lib.loading, name) {
		L.RaiseError("require %q: the module requires itself (%s)", name, strings.Join(append(lib.loading, name), " -> "))
	}
	loader := lib.loader(L, name)
	lib.loading = append(lib.loading, name)
	depth := len(lib.loading)
	defer func() { lib.loading = lib.loading[:min(depth-1, len(lib.loading))] }()
	L.Push(loader)
	L.Push(lua.LString(name))
	L.Call(1, 1)
	if L.Get(-1) == lua.LNil {
		L.Push(lib.loaded.RawGetString(name)) // the module may have stored itself
	}
	if L.Get(-1) == lua.LNil {
		L.Push(lua.LTrue)
	}
	lib.rawSet(L, lib.loaded, lua.LString(name), L.Get(-1))
	return 1
}

// loader returns the function that loads a module.
func (lib packageLib) loader(L *lua.LState, name string) lua.LValue {
	if f := lib.preload.RawGetString(name); f != lua.LNil {
		return f
	}
	p, err := (*Program)(nil), ErrNoModule
	if lib.opts.Require != nil {
		p, err = lib.opts.Require(name)
	}
	if library := lib.libraries.RawGetString(name); library != lua.LNil && errors.Is(err, ErrNoModule) {
		return internal(func(L *lua.LState) int {
			L.Push(library)
			return 1
		})
	}
	if err != nil {
		L.RaiseError("require %q: %s", name, err.Error())
	}
	lib.addProgram(p)
	return lib.instantiate(L, p)
}

// module creates a module and makes it the environment of the caller.
func (lib packageLib) module(L *lua.LState) int {
	name, options := L.CheckString(1), L.GetTop()
	t, ok := lib.loaded.RawGetString(name).(*lua.LTable)
	if !ok {
		t = L.G.Global
		for part := range strings.SplitSeq(name, ".") {
			key := lib.substring(L, name, part)
			if get(t, key) == lua.LNil {
				lib.rawSet(L, t, key, lib.NewTable(L, 0, 0))
			}
			if t, ok = get(t, key).(*lua.LTable); !ok {
				errorf(L, "name conflict for module '%s'", clip(name))
			}
		}
		lib.rawSet(L, lib.loaded, lua.LString(name), t)
	}
	if t.RawGetString("_NAME") == lua.LNil {
		lib.rawSet(L, t, lua.LString("_M"), t)
		lib.rawSet(L, t, lua.LString("_NAME"), lua.LString(name))
		lib.rawSet(L, t, lua.LString("_PACKAGE"), lib.substring(L, name, name[:strings.LastIndexByte(name, '.')+1]))
	}
	caller, _ := frameAt(L, 1)
	if caller == nil || caller.Fn.IsG {
		errorf(L, "'module' not called from a Lua function")
	}
	lib.setEnv(caller.Fn, t)
	for i := 2; i <= options; i++ {
		L.Push(L.Get(i))
		L.Push(t)
		L.Call(1, 0)
	}
	return 0
}

// seeAll lets a module read the globals.
func (lib packageLib) seeAll(L *lua.LState) int {
	t := L.CheckTable(1)
	meta, ok := lib.metatable(t).(*lua.LTable)
	if !ok {
		meta = lib.NewTable(L, 0, 0)
		lib.replaceMetatable(t, meta)
	}
	lib.rawSet(L, meta, lua.LString("__index"), L.G.Global)
	return 0
}
