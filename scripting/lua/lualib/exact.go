package lualib

import (
	"cmp"
	"fmt"
	"math"
	"strconv"

	lua "github.com/yuin/gopher-lua"

	"github.com/lunemq/lunemq/scripting/lua/sandbox"
)

// This file has the values of data formats that Lua 5.1 lacks: null, and integers of 64 bits. They are
// userdata, which scripts cannot change, so all states share their metatable.

// Null is the value json.null.
var Null lua.LValue = &lua.LUserData{Value: null{}, Metatable: exactMeta}

type null struct{}

func (null) String() string { return "null" }

// maxExact is the limit up to which a Lua number holds every integer.
const maxExact = 1 << 53

// Int returns an integer without rounding: as a number if possible, or else as an exact integer.
func Int(L *lua.LState, s *sandbox.State, n int64) lua.LValue {
	if -maxExact <= n && n <= maxExact {
		return lua.LNumber(n)
	}
	s.Charge(L, costTable)
	return &lua.LUserData{Value: n, Metatable: exactMeta}
}

// Uint is Int for unsigned integers.
func Uint(L *lua.LState, s *sandbox.State, n uint64) lua.LValue {
	if n <= math.MaxInt64 {
		return Int(L, s, int64(n))
	}
	s.Charge(L, costTable)
	return &lua.LUserData{Value: n, Metatable: exactMeta}
}

// ExactInteger returns the value of an exact integer: an int64, or a uint64 above math.MaxInt64.
func ExactInteger(v lua.LValue) (n any, ok bool) {
	if u, is := v.(*lua.LUserData); is && v != Null && u.Metatable == lua.LValue(exactMeta) {
		return u.Value, true
	}
	return nil, false
}

// parseInteger returns a decimal integer like Int and Uint. ok is false if text is not one of 64 bits.
func parseInteger(L *lua.LState, s *sandbox.State, text string) (v lua.LValue, ok bool) {
	if n, err := strconv.ParseInt(text, 10, 64); err == nil {
		return Int(L, s, n), true
	}
	if n, err := strconv.ParseUint(text, 10, 64); err == nil {
		return Uint(L, s, n), true
	}
	return lua.LNil, false
}

// exactOption reports whether argument i of a decoder is {exact = true}. Other types are ignored, as in
// json.decode(text:gsub(a, b)).
func exactOption(L *lua.LState, i int) bool {
	t, ok := L.Get(i).(*lua.LTable)
	return ok && lua.LVAsBool(t.RawGetString("exact"))
}

// ArrayLen reports whether encoders write a table as an array, and returns its length. All keys of an
// array are numbers from 1, without large gaps. An empty table is an array only if it is marked as one.
func ArrayLen(L *lua.LState, s *sandbox.State, t *lua.LTable) (n int, isArray bool) {
	s.Complete(L, t)
	count := 0
	s.Spend(L, t.Len()/16) // for holes
	for k := range sandbox.Entries(t) {
		i, ok := k.(lua.LNumber)
		if !ok || i < 1 || i > math.MaxInt32 || i != lua.LNumber(int(i)) {
			return 0, false
		}
		s.Spend(L, 1)
		n, count = max(n, int(i)), count+1
	}
	return n, sandbox.IsArray(t) && n == t.Len() || count > 0 && n <= 4*count+16
}

// exactMeta is the metatable of Null and of exact integers. Immutable.
var exactMeta = func() *lua.LTable {
	t := &lua.LTable{Metatable: lua.LNil}
	t.RawSetString("__metatable", lua.LFalse)
	for name, f := range map[string]func(L *lua.LState) lua.LValue{
		"__tostring": func(L *lua.LState) lua.LValue { return lua.LString(exactText(L, 1)) },
		"__concat":   func(L *lua.LState) lua.LValue { return Text(L, sandbox.From(L), exactText(L, 1)+exactText(L, 2)) },
		"__eq":       func(L *lua.LState) lua.LValue { return lua.LBool(L.CheckUserData(1).Value == L.CheckUserData(2).Value) },
		"__lt":       func(L *lua.LState) lua.LValue { return lua.LBool(compareExact(L) < 0) },
		"__le":       func(L *lua.LState) lua.LValue { return lua.LBool(compareExact(L) <= 0) },
	} {
		t.RawSetString(name, &lua.LFunction{IsG: true, GFunction: func(L *lua.LState) int {
			L.Push(f(L))
			return 1
		}})
	}
	return t
}()

// exactText returns an operand of a concatenation.
func exactText(L *lua.LState, i int) string {
	v := L.Get(i)
	if u, ok := v.(*lua.LUserData); ok {
		switch u.Value.(type) {
		case null, int64, uint64:
			return fmt.Sprint(u.Value)
		}
	}
	if !lua.LVCanConvToString(v) {
		L.RaiseError("attempt to concatenate a %s value", v.Type().String())
	}
	return sandbox.Text(v)
}

// compareExact compares the exact integers in the first two arguments.
func compareExact(L *lua.LState) int {
	split := func(i int) (high int, low uint64) {
		switch n := L.CheckUserData(i).Value.(type) {
		case int64:
			return int(n >> 63), uint64(n)
		case uint64:
			return 0, n
		}
		L.RaiseError("attempt to compare json.null")
		return 0, 0
	}
	highA, lowA := split(1)
	highB, lowB := split(2)
	return cmp.Or(cmp.Compare(highA, highB), cmp.Compare(lowA, lowB))
}
