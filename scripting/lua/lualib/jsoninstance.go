package lualib

import (
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"strconv"
	"strings"

	"github.com/santhosh-tekuri/jsonschema/v6"
	lua "github.com/yuin/gopher-lua"

	"github.com/lunemq/lunemq/scripting/lua/sandbox"
)

// This file makes the Go values that JSON Schema validates.

// instanceOf returns the value of a JSON text, or a copy of any other Lua value.
func instanceOf(L *lua.LState, s *sandbox.State, v lua.LValue) any {
	source, ok := v.(lua.LString)
	if !ok {
		return copyInstance(L, s, v, 0)
	}
	instance, err := parseInstance(L, s, string(source))
	if err != nil {
		reject("%s", err)
	}
	return instance
}

// Limits of a number in JSON. The library computes with exact fractions, for which 1e999999 takes a megabit.
const (
	maxNumberLength   = 400
	maxNumberExponent = 400
)

// parseInstance parses a JSON text, after it has charged the memory and checked the depth and the numbers.
func parseInstance(L *lua.LState, s *sandbox.State, source string) (any, error) {
	s.Spend(L, len(source))
	size, depth := 3*len(source), 0
	for i := 0; i < len(source); i++ {
		switch c := source[i]; {
		case c == '"':
			for i++; i < len(source) && source[i] != '"'; i++ {
				if source[i] == '\\' {
					i++
				}
			}
		case c == '[', c == '{':
			size, depth = size+costTable, depth+1
			if depth > maxDepth {
				return nil, fmt.Errorf("the JSON is nested more than %d deep", maxDepth)
			}
		case c == ']', c == '}':
			depth--
		case c == ',':
			size += 2 * costItem
		case c == ':':
			size += costEntry
		case c >= '0' && c <= '9':
			n := len(source[i:]) - len(strings.TrimLeft(source[i:], "0123456789.eE+-"))
			if !isModest(source[i : i+n]) {
				return nil, fmt.Errorf("the number at byte %d of the JSON is too long or out of range", i)
			}
			i += n - 1
		}
	}
	s.Charge(L, size)
	v, err := jsonschema.UnmarshalJSON(strings.NewReader(source))
	if err != nil {
		return nil, errors.New("invalid JSON: " + err.Error())
	}
	return v, nil
}

// isModest reports whether a number is within the limits.
func isModest(number string) bool {
	at := strings.IndexAny(number, "eE")
	if at < 0 || len(number) > maxNumberLength {
		return len(number) <= maxNumberLength
	}
	exponent, err := strconv.Atoi(number[at+1:])
	return err == nil && -maxNumberExponent <= exponent && exponent <= maxNumberExponent
}

// copyInstance copies a value as json.encode would write it.
func copyInstance(L *lua.LState, s *sandbox.State, v lua.LValue, depth int) any {
	s.Spend(L, 4)
	s.Charge(L, 2*costItem)
	switch x := v.(type) {
	case lua.LBool:
		return bool(x)
	case lua.LString:
		return string(x)
	case lua.LNumber:
		if math.IsNaN(float64(x)) || math.IsInf(float64(x), 0) {
			reject("JSON has no number %v", float64(x))
		}
		return float64(x)
	case *lua.LTable:
		return copyInstanceTable(L, s, x, depth)
	}
	if n, ok := ExactInteger(v); ok {
		return json.Number(fmt.Sprint(n))
	}
	if v != lua.LNil && v != Null {
		reject("JSON has no %s", v.Type())
	}
	return nil
}

func copyInstanceTable(L *lua.LState, s *sandbox.State, t *lua.LTable, depth int) any {
	if depth >= maxDepth {
		reject("tables are nested more than %d deep, or contain themselves", maxDepth)
	}
	s.Charge(L, costTable)
	if n, ok := ArrayLen(L, s, t); ok {
		list := []any{}
		for i := range n {
			list = append(list, copyInstance(L, s, sandbox.Item(t, i+1), depth+1))
		}
		return list
	}
	members := map[string]any{}
	t.ForEach(func(k, v lua.LValue) {
		if !lua.LVCanConvToString(k) {
			reject("JSON has no keys of the type %s", k.Type())
		}
		name := sandbox.Text(k)
		s.Spend(L, len(name)/bytesPerStep)
		s.Charge(L, costEntry)
		members[name] = copyInstance(L, s, v, depth+1)
	})
	return members
}
