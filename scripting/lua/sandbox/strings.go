package sandbox

import (
	"fmt"
	"math"
	"math/bits"
	"strconv"
	"strings"

	lua "github.com/yuin/gopher-lua"
)

// stringLib has the functions of the library string.
type stringLib struct{ *State }

// strings returns the functions of the library string.
func (s stringLib) strings() functions {
	return functions{
		"dump": dump, "byte": s.strByte, "char": s.strChar, "find": s.find, "match": s.match, "gmatch": s.gmatch, "gsub": s.gsub,
		"format": s.format, "len": strLen, "lower": s.mapped(lower), "upper": s.mapped(upper),
		"rep": s.rep, "reverse": s.reverse, "sub": s.sub, "pack": s.pack, "unpack": s.unpackBytes, "packsize": packSize,
	}
}

// dump returns only the header of Lua 5.1's bytecode for a little-endian 64-bit machine. Libraries read the
// size of a number from it.
func dump(L *lua.LState) int {
	L.CheckFunction(1)
	L.Push(lua.LString("\x1bLua\x51\x00\x01\x04\x08\x04\x08\x00"))
	return 1
}

// pushString pushes a string and charges its memory.
func (s *State) pushString(L *lua.LState, v string) {
	s.Charge(L, len(v)+costString)
	L.Push(lua.LString(v))
}

// lower and upper convert ASCII letters only, as in the C locale.
func lower(v string) string { return asciiMap(v, 'A', 'Z', 'a'-'A') }
func upper(v string) string { return asciiMap(v, 'a', 'z', -('a' - 'A')) }

func asciiMap(v string, from, to byte, by int) string {
	b := []byte(v)
	for i, c := range b {
		if c >= from && c <= to {
			b[i] = byte(int(c) + by)
		}
	}
	return string(b)
}

func (s stringLib) mapped(f func(string) string) lua.LGFunction {
	return func(L *lua.LState) int {
		v := checkString(L, 1)
		s.Charge(L, 2*len(v)+costString)
		s.Spend(L, len(v)/16)
		L.Push(lua.LString(f(v)))
		return 1
	}
}

func strLen(L *lua.LState) int {
	L.Push(lua.LNumber(len(checkString(L, 1))))
	return 1
}

// span converts the inclusive positions i and j, which begin with 1 and may be negative, to
// offsets: v[from:to]. The range is empty if from >= to.
func span(v string, i, j int) (from, to int) {
	if i < 0 {
		i = max(len(v)+i+1, 1)
	} else if i == 0 {
		i = 1
	}
	if j < 0 {
		j = len(v) + j + 1
	}
	return i - 1, min(j, len(v))
}

func (s stringLib) sub(L *lua.LState) int {
	v := checkString(L, 1)
	from, to := span(v, checkInt(L, 2), optInt(L, 3, -1))
	if from >= to {
		L.Push(lua.LString(""))
		return 1
	}
	L.Push(s.substring(L, v, v[from:to]))
	return 1
}

// substring returns a part of a string as a Lua value and charges its memory. A short part must not keep
// a long string in memory, and a loop that cuts pieces off the front must not take quadratic time. So the
// part shares the bytes of the whole only if the three highest bits of their lengths are the same. After
// any number of cuts it then has at least four fifths of the bytes that it keeps in memory.
func (s *State) substring(L *lua.LState, whole, part string) lua.LValue {
	if len(part) == 1 {
		return characters[part[0]]
	}
	if low := max(0, bits.Len(uint(len(whole)))-3); len(part)>>low == len(whole)>>low {
		s.Charge(L, costString)
		return lua.LString(part)
	}
	s.Charge(L, len(part)+costString)
	return lua.LString(strings.Clone(part))
}

// maxResults is the maximum number of values that a function may return.
const maxResults = 8000

func (s stringLib) strByte(L *lua.LState) int {
	v := checkString(L, 1)
	i := optInt(L, 2, 1)
	from, to := span(v, i, optInt(L, 3, i))
	if from >= to {
		return 0
	}
	if to-from > maxResults {
		errorf(L, "string.byte: more than %d results", maxResults)
	}
	for i := from; i < to; i++ {
		L.Push(smallNumbers[v[i]])
	}
	return to - from
}

func (s stringLib) strChar(L *lua.LState) int {
	b := make([]byte, L.GetTop())
	for i := range b {
		c := checkInt(L, i+1)
		if c < 0 || c > 255 {
			L.ArgError(i+1, "value out of range")
		}
		b[i] = byte(c)
	}
	s.pushString(L, string(b))
	return 1
}

func (s stringLib) reverse(L *lua.LState) int {
	v := checkString(L, 1)
	s.Charge(L, len(v)+costString)
	s.Spend(L, len(v)/16)
	b := make([]byte, len(v))
	for i := range b {
		b[i] = v[len(v)-1-i]
	}
	L.Push(lua.LString(b))
	return 1
}

// rep repeats a string. Like Lua 5.2 it accepts a separator.
func (s stringLib) rep(L *lua.LState) int {
	v, n, sep := checkString(L, 1), checkInt(L, 2), optString(L, 3)
	if n <= 0 {
		L.Push(lua.LString(""))
		return 1
	}
	unit := len(v) + len(sep)
	const limit = min(1<<40, math.MaxInt/2) // exceeds every limit, without overflow
	if unit > 0 && n > limit/unit {
		n = limit / unit
	}
	s.Charge(L, unit*n+costString)
	if unit*n > maxString {
		errorf(L, "string.rep: the result is longer than %d bytes", maxString)
	}
	s.Spend(L, unit*n/64)
	if sep == "" {
		L.Push(lua.LString(strings.Repeat(v, n)))
	} else {
		L.Push(lua.LString(strings.Repeat(v+sep, n-1) + v))
	}
	return 1
}

// maxString is the maximum length of a string from a library in bytes, even without a memory limit.
const maxString = 256 << 20

// format implements string.format. Widths and precisions have at most two digits.
func (s stringLib) format(L *lua.LState) int {
	text := checkString(L, 1)
	var b strings.Builder
	write := func(v string) {
		s.Charge(L, 2*len(v)) // for the growing builder
		b.WriteString(v)
	}
	arg, joined := 1, joining{provenance: &s.provenance}
	for i := 0; i < len(text); i++ {
		if text[i] != '%' {
			j := strings.IndexByte(text[i:], '%')
			if j < 0 {
				j = len(text) - i
			}
			write(text[i : i+j])
			joined.addFormat(text, text[i:i+j])
			i += j - 1
			continue
		}
		if i+1 < len(text) && text[i+1] == '%' {
			write("%")
			joined.add("%")
			i++
			continue
		}
		spec, verb, end := directive(L, text, i)
		arg++
		var part string
		s.holding(b.Cap(), func() { part = formatOne(L, spec, verb, arg) })
		write(part)
		joined.add(part)
		i = end
	}
	joined.end(b.String())
	s.Charge(L, costString)
	L.Push(lua.LString(b.String()))
	return 1
}

// directive parses %[flags][width][.precision]verb at i. end is the position of the verb.
func directive(L *lua.LState, text string, i int) (spec string, verb byte, end int) {
	k := i + 1
	for k < len(text) && strings.IndexByte("-+ #0", text[k]) >= 0 {
		k++
	}
	if k-i > 6 {
		errorf(L, "invalid format (repeated flags)")
	}
	digits := func() {
		from := k
		for k < len(text) && digit(text[k]) {
			k++
		}
		if k-from > 2 {
			errorf(L, "invalid format (width or precision longer than two digits)")
		}
	}
	digits()
	if k < len(text) && text[k] == '.' {
		k++
		digits()
	}
	if k >= len(text) {
		errorf(L, "invalid format (ends with %q)", text[i:])
	}
	return text[i:k], text[k], k
}

// formatOne formats argument arg.
func formatOne(L *lua.LState, spec string, verb byte, arg int) string {
	if arg > L.GetTop() {
		L.ArgError(arg, "no value")
	}
	if verb != 's' && verb != 'q' {
		checkNumeric(L, arg)
	}
	switch verb {
	case 'd', 'i', 'x', 'X', 'o', 'u', 'c':
		n := float64(L.CheckNumber(arg))
		if verb == 'c' {
			return fmt.Sprintf(strings.ReplaceAll(spec, "0", "")+"s", string([]byte{byte(int64(n))}))
		}
		signed := verb == 'd' || verb == 'i'
		if !(n >= -1<<63 && n < 1<<64) || signed && n >= 1<<63 { // fractions are truncated, as in Lua 5.1
			L.ArgError(arg, "number has no integer representation")
		}
		if verb == 'i' || verb == 'u' {
			verb = 'd'
		}
		if n >= 1<<63 {
			return fmt.Sprintf(spec+string(verb), uint64(n))
		}
		if n < 0 && verb != 'd' {
			return fmt.Sprintf(spec+string(verb), uint64(int64(n)))
		}
		return fmt.Sprintf(spec+string(verb), int64(n))
	case 'e', 'E', 'f', 'F', 'g', 'G':
		n := float64(L.CheckNumber(arg))
		if math.IsInf(n, 0) || math.IsNaN(n) {
			return fmt.Sprintf(strings.SplitN(strings.ReplaceAll(spec, "0", ""), ".", 2)[0]+"s", Text(lua.LNumber(n)))
		}
		if (verb == 'g' || verb == 'G') && !strings.Contains(spec, ".") {
			spec += ".6"
		}
		return fmt.Sprintf(spec+string(verb), n)
	case 'a', 'A':
		return strconv.FormatFloat(float64(L.CheckNumber(arg)), 'x', -1, 64)
	case 's':
		v := stringOf(L, L.Get(arg))
		if spec == "%" {
			return v
		}
		return pad(spec, v)
	case 'q':
		v := checkString(L, arg)
		From(L).Charge(L, 3*len(v)) // includes escapes
		return quote(v)
	}
	errorf(L, "invalid conversion '%s%c' to 'format'", spec, verb)
	return ""
}

// pad applies the width and precision of %s. They count bytes, not characters.
func pad(spec, v string) string {
	left := strings.Contains(spec, "-")
	width, precision, _ := strings.Cut(strings.TrimLeft(spec, "%-+ #0"), ".")
	if strings.Contains(spec, ".") {
		p, _ := strconv.Atoi(precision)
		v = v[:min(p, len(v))]
	}
	w, _ := strconv.Atoi(width)
	fill := strings.Repeat(" ", max(0, w-len(v)))
	if left {
		return v + fill
	}
	return fill + v
}

// quote implements %q. It returns a literal that Lua can read.
func quote(v string) string {
	var b strings.Builder
	b.WriteByte('"')
	for i := 0; i < len(v); i++ {
		switch c := v[i]; {
		case c == '"' || c == '\\':
			b.WriteByte('\\')
			b.WriteByte(c)
		case c == '\n':
			b.WriteString("\\\n")
		case c == '\r':
			b.WriteString(`\r`)
		case c == 0:
			if i+1 < len(v) && digit(v[i+1]) {
				b.WriteString(`\000`)
			} else {
				b.WriteString(`\0`)
			}
		default:
			b.WriteByte(c)
		}
	}
	b.WriteByte('"')
	return b.String()
}
