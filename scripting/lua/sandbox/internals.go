package sandbox

import (
	"unsafe"

	lua "github.com/yuin/gopher-lua"
)

// gopher-lua has no API for the memory that a table or a stack holds, for the capacity of a table, or for
// the environment of a caller. The types of this file repeat the leading fields of its structures, and
// are the only access to them. TestInternals fails if a new version has another layout.

// rawTable has the fields of lua.LTable.
type rawTable struct {
	Metatable lua.LValue
	array     []lua.LValue              // values of the keys from 1; LNil for holes
	dict      map[lua.LValue]lua.LValue // keys that are not strings
	strdict   map[string]lua.LValue
	keys      []lua.LValue // keys of both maps in the order of iteration, including removed ones
	k2i       map[lua.LValue]int
}

// rawThread has the leading fields of lua.LState.
type rawThread struct {
	G            *lua.Global
	Parent       *lua.LState
	Env          *lua.LTable
	Panic        func(*lua.LState)
	Dead         bool
	Options      lua.Options
	_            int32
	reg          *rawRegistry
	_            any
	_            *byte
	currentFrame *rawFrame
}

// rawRegistry is the value stack of a thread.
type rawRegistry struct {
	array []lua.LValue
	top   int
}

// rawFrame is a function call in progress.
type rawFrame struct {
	_        int
	Fn       *lua.LFunction
	Parent   *rawFrame
	Pc       int
	_        [5]int
	TailCall int // number of calls that this one has replaced
}

func raw(t *lua.LTable) *rawTable       { return (*rawTable)(unsafe.Pointer(t)) }
func threadOf(L *lua.LState) *rawThread { return (*rawThread)(unsafe.Pointer(L)) }
