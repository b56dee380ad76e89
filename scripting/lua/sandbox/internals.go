package sandbox

import (
	"cmp"
	"fmt"
	"reflect"
	"unsafe"

	lua "github.com/yuin/gopher-lua"
)

// gopher-lua has no API for the memory that a table or a stack holds, for the capacity of a table, or for
// the environment of a caller. The types of this file repeat the leading fields of its structures, and
// are the only access to them. A program that embeds the broker can select another version, so nothing is
// compiled unless the layout is the same.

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

// errLayout is not nil if the linked gopher-lua does not have the layout of this file.
var errLayout = checkLayout(reflect.TypeFor[lua.LTable](), reflect.TypeFor[lua.LState]())

func checkLayout(table, thread reflect.Type) error {
	if reflect.TypeFor[rawTable]().Size() != table.Size() {
		return fmt.Errorf("%v has another size", table)
	}
	return cmp.Or(compareFields(reflect.TypeFor[rawTable](), table), compareFields(reflect.TypeFor[rawThread](), thread))
}

// compareFields returns an error unless each named field of ours has the same offset and type in theirs.
func compareFields(ours, theirs reflect.Type) error {
	isStructPointer := func(t reflect.Type) bool { return t.Kind() == reflect.Pointer && t.Elem().Kind() == reflect.Struct }
	for f := range ours.Fields() {
		g, found := theirs.FieldByName(f.Name)
		switch {
		case f.Name == "_":
		case !found || len(g.Index) > 1 || f.Offset != g.Offset:
			return fmt.Errorf("%v.%s is not at offset %d", theirs, f.Name, f.Offset)
		case f.Type == g.Type, f.Type == reflect.PointerTo(ours) && g.Type == reflect.PointerTo(theirs):
		case !isStructPointer(f.Type) || !isStructPointer(g.Type) || f.Type.Elem() == ours:
			return fmt.Errorf("%v.%s has the type %v", theirs, f.Name, g.Type)
		default:
			if err := compareFields(f.Type.Elem(), g.Type.Elem()); err != nil {
				return err
			}
		}
	}
	return nil
}
