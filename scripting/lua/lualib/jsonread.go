package lualib

import (
	"errors"
	"math"
	"strconv"
	"strings"

	lua "github.com/yuin/gopher-lua"

	"github.com/lunemq/lunemq/broker/mqtt/jsonpath"
	"github.com/lunemq/lunemq/scripting/lua/sandbox"
)

// costMember is the memory for doubling jsonReader.open, for each of its members.
const costMember = 64

var errJSONRange = errors.New("a number in the JSON is too large")

// jsonReader parses one text. Its methods return an error for invalid JSON. They raise one if the
// call exceeds its memory or instructions.
type jsonReader struct {
	L     *lua.LState
	state *sandbox.State
	exact bool
	text  string
	at    int
	names *[128]lua.LValue
	open  []sandbox.Member // of the objects that have not ended, so that each table gets its size at once
}

// read returns the value of a JSON text.
func (j *jsonLib) read(L *lua.LState, text string, exact bool) (lua.LValue, error) {
	j.state.Spend(L, len(text)/32)
	spare := j.buffers()
	defer clear(spare.members[:])
	r := jsonReader{L: L, state: j.state, exact: exact, text: text, names: &spare.names, open: spare.members[:0]}
	v, err := r.value(0)
	if err == nil && jsonpath.SkipSpace(text, r.at) != len(text) {
		err = jsonpath.ErrSyntax
	}
	return v, err
}

// peek skips white space and returns the next byte, or 0.
func (r *jsonReader) peek() byte {
	r.at = jsonpath.SkipSpace(r.text, r.at)
	if r.at < len(r.text) {
		return r.text[r.at]
	}
	return 0
}

// token scans a scalar. Its kind is Missing if there is none.
func (r *jsonReader) token() jsonpath.Value {
	from := r.at
	kind, end := jsonpath.Scalar(r.text, from)
	if end < 0 {
		return jsonpath.Value{}
	}
	r.at = end
	return jsonpath.Value{Kind: kind, Raw: r.text[from:end]}
}

func (r *jsonReader) value(depth int) (lua.LValue, error) {
	r.state.Spend(r.L, 2)
	switch c := r.peek(); {
	case c == '"':
		text, err := r.quoted()
		return r.string(text), err
	case c != '{' && c != '[':
		return r.scalar(r.token())
	case depth >= jsonpath.MaxDepth:
		return nil, jsonpath.ErrDepth
	case c == '{':
		return r.object(depth)
	}
	return r.array(depth)
}

// quoted scans a string, and returns its content.
func (r *jsonReader) quoted() (string, error) {
	text, end := jsonpath.Quoted(r.text, r.at)
	if end < 0 {
		return "", jsonpath.ErrSyntax
	}
	r.at = end
	return text, nil
}

// skip skips white space and then c. It returns false if another byte follows.
func (r *jsonReader) skip(c byte) bool {
	if r.peek() != c {
		return false
	}
	r.at++
	return true
}

func (r *jsonReader) object(depth int) (lua.LValue, error) {
	first := len(r.open)
	r.at++
	for more := r.peek() != '}'; more; more = r.skip(',') {
		r.peek()
		name, err := r.quoted()
		if err != nil || !r.skip(':') {
			return nil, jsonpath.ErrSyntax
		}
		v, err := r.value(depth + 1)
		if err != nil {
			return nil, err
		}
		if len(r.open) == cap(r.open) {
			r.state.Charge(r.L, len(r.open)*costMember)
			r.open = append(make([]sandbox.Member, 0, 2*len(r.open)), r.open...)
		}
		r.open = append(r.open, sandbox.Member{Name: r.name(name), Value: v})
	}
	if !r.skip('}') {
		return nil, jsonpath.ErrSyntax
	}
	t := r.state.NewObject(r.L, r.open[first:])
	r.open = r.open[:first]
	return t, nil
}

func (r *jsonReader) array(depth int) (lua.LValue, error) {
	t := r.state.NewTable(r.L, 4, 0)
	sandbox.MarkArray(t)
	r.at++
	for n, more := 1, r.peek() != ']'; more; n, more = n+1, r.skip(',') {
		v, err := r.value(depth + 1)
		if err != nil {
			return nil, err
		}
		r.state.Charge(r.L, costItem)
		t.RawSetInt(n, v) // also nil, so that the table does not become sparse
	}
	if !r.skip(']') {
		return nil, jsonpath.ErrSyntax
	}
	return t, nil
}

// maxCachedName is the maximum length of a cached name in bytes.
const maxCachedName = 32

// name returns the name of a member. Most payloads have the names of the previous ones.
func (r *jsonReader) name(text string) lua.LValue {
	if len(text) > maxCachedName {
		return r.string(text)
	}
	hash := uint(0)
	for i := range len(text) {
		hash = hash*31 + uint(text[i])
	}
	slot := &r.names[hash%uint(len(r.names))]
	if cached, ok := (*slot).(lua.LString); !ok || string(cached) != text {
		*slot = r.string(text)
	}
	return *slot
}

// string returns a copy, which does not keep the payload in memory.
func (r *jsonReader) string(text string) lua.LValue {
	if len(text) == 1 {
		return sandbox.Character(text[0])
	}
	r.state.Charge(r.L, len(text)+costString)
	return lua.LString(strings.Clone(text))
}

// numberSteps returns the further instructions that the conversion of a JSON number may cost. One with a large exponent or many
// digits can take a thousand times as long as others.
func numberSteps(text string) int {
	const usualLength, mostDigits = 24, 1200
	digits := max(0, len(text)-usualLength)
	for i := len(text) - 1; i > 0 && text[i] != '.'; i-- {
		if text[i] == 'e' || text[i] == 'E' {
			exponent, _ := strconv.ParseInt(text[i+1:], 10, 16) // the nearest if it is out of range
			digits += int(max(exponent, -exponent))
			break
		}
	}
	return 4 * min(digits, mostDigits)
}

func (r *jsonReader) scalar(token jsonpath.Value) (lua.LValue, error) {
	switch token.Kind {
	case jsonpath.String:
		return r.string(token.Text()), nil
	case jsonpath.Bool:
		return lua.LBool(token.Raw == "true"), nil
	case jsonpath.Null:
		if r.exact {
			return Null, nil
		}
		return lua.LNil, nil
	case jsonpath.Number:
		if steps := numberSteps(token.Raw); steps > 0 {
			r.state.Spend(r.L, steps)
		}
		f, ok := token.Float()
		if !ok {
			return nil, errJSONRange
		}
		if r.exact && math.Abs(f) >= maxExact {
			if v, ok := parseInteger(r.L, r.state, token.Raw); ok {
				return v, nil
			}
		}
		return sandbox.Number(f), nil
	}
	return nil, jsonpath.ErrSyntax
}
