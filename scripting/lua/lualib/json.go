package lualib

import (
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	lua "github.com/yuin/gopher-lua"

	"github.com/lunemq/lunemq/broker/mqtt/jsonpath"
	"github.com/lunemq/lunemq/scripting/lua/sandbox"
)

var jsonModule = Module{
	Name: "json", Doc: "Reads and writes JSON (RFC 8259), nested at most 64 deep. The value json.null stands for null.",
	Functions: []Function{
		{Name: "encode", Params: []Param{{"value", "any", "a table; anything else gives nil"}}, Returns: "string?",
			Doc: "Returns the JSON text of a table, without spaces and with sorted keys. An empty table is {}, unless it was decoded " +
				"from an array or marked by json.array."},
		{Name: "decode", Params: []Param{{"text", "any", "a JSON text; any other type gives nil"}, exactParam}, Returns: "any",
			Doc: "Returns the decoded value, or nil and a message for invalid JSON. By default null becomes nil, and integers " +
				"beyond 2^53 are rounded."},
		{Name: "get", Params: []Param{{"text", "any", "a JSON text; any other type gives nil"},
			{"path", "string", `names separated by dots, and array indexes from 0, such as site.id or readings[0].value; \. is a dot in a name`}, exactParam},
			Returns: "any", Doc: "Returns one value of a JSON text without decoding the rest, nil if there is none at the path, " +
				"or nil and a message for invalid JSON."},
		{Name: "array", Params: []Param{{"table", "table?", "a table without a metatable; the default is a new one"}}, Returns: "table",
			Doc: "Marks a table as an array, so that it is encoded as [] when it is empty, and returns it."},
		{Name: "integer", Params: []Param{{"digits", "string", "a decimal integer from -2^63 to 2^64-1"}}, Returns: "any",
			Doc: "Returns an integer that is encoded without rounding: a number up to 2^53, and beyond that a value that supports " +
				"tostring, .., and comparison with others of its kind."},
	},
	Values: map[string]lua.LValue{"null": Null},
	open: func(b *binding) map[string]lua.LGFunction {
		j := &jsonLib{state: b.state}
		return map[string]lua.LGFunction{"encode": j.encode, "decode": j.decode, "get": j.get, "array": j.array, "integer": j.integer}
	},
}

var exactParam = Param{"options", "any", "with {exact = true}, null becomes json.null, and integers beyond 2^53 are those of json.integer"}

// jsonLib has the functions of the library json for one state, with what they reuse between calls. None of them
// runs Lua code, so one uses the buffers at a time.
type jsonLib struct {
	state *sandbox.State
	paths map[string]jsonpath.Path
	spare *jsonBuffers // nil until needed
}

// jsonBuffers saves the allocations for small documents.
type jsonBuffers struct {
	output  [512]byte
	members [32]sandbox.Member
	names   [128]lua.LValue // recent names of members, by hash
}

func (j *jsonLib) buffers() *jsonBuffers {
	if j.spare == nil {
		j.spare = new(jsonBuffers)
	}
	return j.spare
}

func (j *jsonLib) encode(L *lua.LState) int {
	t, ok := L.Get(1).(*lua.LTable)
	if !ok {
		L.Push(lua.LNil)
		return 1
	}
	w := jsonWriter{buffer{L: L, state: j.state, b: j.buffers().output[:0]}}
	w.table(t, 0)
	L.Push(w.buffer.value())
	return 1
}

func (j *jsonLib) decode(L *lua.LState) int {
	document, ok := L.Get(1).(lua.LString)
	if !ok {
		L.Push(lua.LNil)
		return 1
	}
	v, err := j.read(L, string(document), exactOption(L, 2))
	return pushJSON(L, v, err)
}

func (j *jsonLib) get(L *lua.LState) int {
	path := j.path(L, text(L, 2))
	document, ok := L.Get(1).(lua.LString)
	if !ok {
		L.Push(lua.LNil)
		return 1
	}
	j.state.Spend(L, len(document)/8)
	found, err := path.Get(string(document))
	if err != nil || found.Kind == jsonpath.Missing {
		return pushJSON(L, lua.LNil, err)
	}
	if found.Kind < jsonpath.Array {
		r := jsonReader{L: L, state: j.state, exact: exactOption(L, 3)}
		v, err := r.scalar(found)
		return pushJSON(L, v, err)
	}
	v, err := j.read(L, found.Raw, exactOption(L, 3))
	return pushJSON(L, v, err)
}

// pushJSON returns a value, or nil and a message.
func pushJSON(L *lua.LState, v lua.LValue, err error) int {
	if err != nil {
		L.Push(lua.LNil)
		L.Push(lua.LString(err.Error()))
		return 2
	}
	L.Push(v)
	return 1
}

// Limits of the cache of paths: their number, and their length in bytes.
const (
	maxPaths      = 64
	maxPathLength = 1024
)

func (j *jsonLib) path(L *lua.LState, text string) jsonpath.Path {
	if p, ok := j.paths[text]; ok {
		return p
	}
	if len(text) > maxPathLength {
		L.RaiseError("json.get: the path is longer than %d bytes", maxPathLength)
	}
	j.state.Spend(L, len(text))
	text = strings.Clone(text)
	p, err := jsonpath.Parse(text)
	if err != nil {
		L.RaiseError("json.get: %s", err.Error())
	}
	if j.paths == nil || len(j.paths) == maxPaths {
		j.paths = map[string]jsonpath.Path{}
	}
	j.paths[text] = p
	return p
}

func (j *jsonLib) array(L *lua.LState) int {
	t, ok := L.Get(1).(*lua.LTable)
	if !ok {
		t = j.state.NewTable(L, 0, 0)
	}
	j.state.SetArray(L, t)
	L.Push(t)
	return 1
}

func (j *jsonLib) integer(L *lua.LState) int {
	v, ok := parseInteger(L, j.state, text(L, 1))
	if !ok {
		L.RaiseError("json.integer: want a string with a decimal integer from -2^63 to 2^64-1")
	}
	L.Push(v)
	return 1
}

// jsonWriter encodes a Lua value. It raises errors.
type jsonWriter struct{ buffer }

func (w *jsonWriter) value(v lua.LValue, depth int) {
	w.state.Spend(w.L, 1)
	switch x := v.(type) {
	case *lua.LNilType:
		w.text("null")
	case lua.LBool:
		w.text(strconv.FormatBool(bool(x)))
	case lua.LNumber:
		w.number(float64(x))
	case lua.LString:
		w.string(string(x))
	case *lua.LTable:
		w.table(x, depth)
	default:
		if n, ok := ExactInteger(v); ok {
			w.text(fmt.Sprint(n))
		} else if v == Null {
			w.text("null")
		} else {
			w.L.RaiseError("json.encode: a %s cannot be encoded as JSON", v.Type().String())
		}
	}
}

// number writes the shortest form from which the same number can be read, so that data pass through
// a script unchanged.
func (w *jsonWriter) number(f float64) {
	w.grow(32) // the longest has 24
	switch {
	case math.IsNaN(f) || math.IsInf(f, 0):
		w.L.RaiseError("json.encode: the number %v cannot be encoded as JSON", f)
	case f != 0 && math.Abs(f) <= maxExact && f == math.Trunc(f):
		w.b = strconv.AppendInt(w.b, int64(f), 10)
	case math.Abs(f) >= 1e-4 && math.Abs(f) < 1e21:
		w.b = strconv.AppendFloat(w.b, f, 'f', -1, 64)
	default:
		w.b = strconv.AppendFloat(w.b, f, 'g', -1, 64)
	}
}

const hexDigits = "0123456789abcdef"

// string writes a quoted string. Bytes that are not UTF-8 become U+FFFD.
func (w *jsonWriter) string(v string) {
	w.state.Spend(w.L, len(v)/16)
	w.byte('"')
	for v != "" {
		n := jsonpath.SkipPlain(v, 0)
		w.text(v[:n])
		v = v[n:]
		if v != "" {
			r, size := utf8.DecodeRuneInString(v)
			w.escape(r)
			v = v[size:]
		}
	}
	w.byte('"')
}

func (w *jsonWriter) escape(r rune) {
	w.grow(6)
	switch {
	case r == '"' || r == '\\':
		w.b = append(w.b, '\\', byte(r))
	case r == '\n':
		w.b = append(w.b, `\n`...)
	case r == '\r':
		w.b = append(w.b, `\r`...)
	case r == '\t':
		w.b = append(w.b, `\t`...)
	case r < 0x20:
		w.b = append(w.b, '\\', 'u', '0', '0', hexDigits[r>>4], hexDigits[r&15])
	default:
		w.b = utf8.AppendRune(w.b, r)
	}
}

// table writes a table as an array or an object, see ArrayLen.
func (w *jsonWriter) table(t *lua.LTable, depth int) {
	if depth >= maxDepth {
		w.L.RaiseError("json.encode: tables are nested more than %d deep, or contain themselves", maxDepth)
	}
	n, isArray := ArrayLen(w.L, w.state, t)
	if !isArray {
		w.object(t, depth)
		return
	}
	w.byte('[')
	for i := 1; i <= n; i++ {
		if i > 1 {
			w.byte(',')
		}
		w.value(sandbox.Item(t, i), depth+1)
	}
	w.byte(']')
}

func (w *jsonWriter) object(t *lua.LTable, depth int) {
	type member struct {
		name string
		v    lua.LValue
	}
	members := make([]member, 0, 8)
	for k, v := range sandbox.Entries(t) {
		if !lua.LVCanConvToString(k) {
			w.L.RaiseError("json.encode: a %s as key cannot be encoded as JSON", k.Type().String())
		}
		w.state.Charge(w.L, 4*costItem) // for the growing list, and names that are made from numbers
		members = append(members, member{sandbox.Text(k), v})
	}
	w.state.Spend(w.L, len(members))
	slices.SortFunc(members, func(a, b member) int { return strings.Compare(a.name, b.name) })
	w.byte('{')
	for i, m := range members {
		if i > 0 {
			w.byte(',')
		}
		w.string(m.name)
		w.byte(':')
		w.value(m.v, depth+1)
	}
	w.byte('}')
}
