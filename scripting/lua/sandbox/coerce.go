package sandbox

import (
	"math"
	"strconv"
	"strings"

	lua "github.com/yuin/gopher-lua"
	"github.com/yuin/gopher-lua/ast"
)

// ParseNumber parses a string that is used as a number: decimal with leading zeros and an exponent,
// or hexadecimal after 0x. gopher-lua would read "010" as octal.
//
// Source: Lua 5.1 §2.2.1; Lua 5.3 §3.1 for hexadecimal fractions.
func ParseNumber(text string) (n lua.LNumber, ok bool) {
	text = strings.Trim(text, blanks)
	digits := strings.TrimLeft(text, "+-")
	if len(text)-len(digits) > 1 || digits == "" {
		return 0, false
	}
	allowed := "0123456789.eE+-"
	if len(digits) > 2 && (digits[:2] == "0x" || digits[:2] == "0X") {
		allowed = "0123456789abcdefABCDEFxX.pP+-"
		if !strings.ContainsAny(digits, "pP") {
			text += "p0"
		}
	}
	if strings.Trim(digits, allowed) != "" { // such as "inf", "1_000"
		return 0, false
	}
	f, err := strconv.ParseFloat(text, 64)
	if err != nil && !math.IsInf(f, 0) {
		return 0, false
	}
	return lua.LNumber(f), true
}

// blanks has the characters that may surround a number.
const blanks = " \t\n\v\f\r"

// toNumber implements tonumber.
func toNumber(L *lua.LState) int {
	v := L.CheckAny(1)
	text, isText := v.(lua.LString)
	base := optInt(L, 2, 10)
	switch {
	case base < 2 || base > 36:
		L.ArgError(2, "base out of range")
	case isText && base == 10:
		if n, ok := ParseNumber(string(text)); ok {
			L.Push(n)
			return 1
		}
	case isText:
		if n, ok := parseInteger(string(text), base); ok {
			L.Push(n)
			return 1
		}
	case v.Type() == lua.LTNumber:
		L.Push(v)
		return 1
	}
	L.Push(lua.LNil)
	return 1
}

func parseInteger(text string, base int) (lua.LNumber, bool) {
	text = strings.Trim(text, blanks)
	digits, negative := strings.CutPrefix(text, "-")
	if !negative {
		digits = strings.TrimPrefix(text, "+")
	}
	if base == 16 && len(digits) > 2 && (digits[:2] == "0x" || digits[:2] == "0X") {
		digits = digits[2:]
	}
	n, err := strconv.ParseUint(digits, base, 64)
	if negative {
		return -lua.LNumber(n), err == nil
	}
	return lua.LNumber(n), err == nil
}

// AppendNumber appends a number in the format of tostring: 14 digits, or all digits for whole
// numbers up to 2^53, which are exact.
//
// Source: Lua 5.1 luaconf.h, LUA_NUMBER_FMT.
func AppendNumber(b []byte, n float64) []byte {
	switch {
	case math.IsNaN(n):
		return append(b, "nan"...)
	case math.IsInf(n, 1):
		return append(b, "inf"...)
	case math.IsInf(n, -1):
		return append(b, "-inf"...)
	case n == math.Trunc(n) && math.Abs(n) <= 1<<53:
		return strconv.AppendInt(b, int64(n), 10)
	}
	return strconv.AppendFloat(b, n, 'g', 14, 64)
}

// Values that are boxed once: converting a number or a string to an LValue allocates.
var smallNumbers, characters = func() (numbers, characters [256]lua.LValue) {
	for i := range numbers {
		numbers[i], characters[i] = lua.LNumber(i), lua.LString([]byte{byte(i)})
	}
	return numbers, characters
}()

// Number returns a number as a Lua value. Small integers need no allocation.
func Number(n float64) lua.LValue {
	if i := uint8(n); float64(i) == n && i != 0 { // 0 needs none anyway, and may be -0
		return smallNumbers[i]
	}
	return lua.LNumber(n)
}

// Character returns the string of one byte without an allocation.
func Character(c byte) lua.LValue { return characters[c] }

// Text returns a value as a string. Numbers have the format of AppendNumber.
func Text(v lua.LValue) string {
	if n, ok := v.(lua.LNumber); ok {
		return string(AppendNumber(nil, float64(n)))
	}
	return v.String()
}

// checkString returns an argument that must be a string or a number.
func checkString(L *lua.LState, arg int) string {
	switch v := L.Get(arg).(type) {
	case lua.LString:
		return string(v)
	case lua.LNumber:
		return Text(v)
	}
	return L.CheckString(arg)
}

// optString returns an optional string argument, or "".
func optString(L *lua.LState, arg int) string {
	if L.Get(arg) == lua.LNil {
		return ""
	}
	return checkString(L, arg)
}

// numeric returns a library function that converts strings in its arguments to numbers if possible.
func numeric(f lua.LGFunction) lua.LGFunction {
	return func(L *lua.LState) int {
		for i := 1; i <= L.GetTop(); i++ {
			checkNumeric(L, i)
		}
		return f(L)
	}
}

// checkNumeric converts an argument from a string to a number if possible.
func checkNumeric(L *lua.LState, arg int) {
	if text, ok := L.Get(arg).(lua.LString); ok {
		if n, ok := ParseNumber(string(text)); ok {
			L.Replace(arg, n)
		}
	}
}

// checkNumber returns an argument that must be a number or a string with a number.
func checkNumber(L *lua.LState, arg int) float64 {
	checkNumeric(L, arg)
	return float64(L.CheckNumber(arg))
}

// checkInt returns an integer argument, which may be a string with a number.
func checkInt(L *lua.LState, arg int) int {
	if n, ok := L.Get(arg).(lua.LNumber); ok {
		return int(n)
	}
	checkNumeric(L, arg)
	return L.CheckInt(arg)
}

// optInt returns an optional integer argument, or otherwise.
func optInt(L *lua.LState, arg, otherwise int) int {
	if L.Get(arg) == lua.LNil {
		return otherwise
	}
	return checkInt(L, arg)
}

// arithmetic returns the arithmetic metamethod of strings. It calls the metamethod of the other
// operand if there is one.
func arithmetic(name string, f func(a, b float64) float64) lua.LGFunction {
	return func(L *lua.LState) int {
		a, b := L.Get(1), L.Get(2)
		if name == "unm" {
			b = a
		}
		if b.Type() != lua.LTString {
			if meta := L.GetMetaField(b, "__"+name); meta != lua.LNil {
				L.Push(meta)
				L.Push(a)
				L.Push(b)
				L.Call(2, 1)
				return 1
			}
		}
		x, okX := number(a)
		y, okY := number(b)
		if !okX || !okY {
			L.RaiseError("cannot perform %s operation between %s and %s", name, a.Type().String(), b.Type().String()) // the text of gopher-lua
		}
		L.Push(lua.LNumber(f(x, y)))
		return 1
	}
}

func number(v lua.LValue) (float64, bool) {
	switch x := v.(type) {
	case lua.LNumber:
		return float64(x), true
	case lua.LString:
		n, ok := ParseNumber(string(x))
		return float64(n), ok
	}
	return 0, false
}

// operations has the arithmetic operations by the names of their metamethods.
var operations = map[string]func(a, b float64) float64{
	"add": func(a, b float64) float64 { return a + b },
	"sub": func(a, b float64) float64 { return a - b },
	"mul": func(a, b float64) float64 { return a * b },
	"div": func(a, b float64) float64 { return a / b },
	"pow": math.Pow,
	"mod": modulo,
	"unm": func(a, _ float64) float64 { return -a },
}

// operators maps arithmetic operators to the names of their metamethods.
var operators = map[string]string{"+": "add", "-": "sub", "*": "mul", "/": "div", "^": "pow", "%": "mod"}

// modulo returns a % b. Beyond 2^53 it has the rounding errors of Lua 5.1, unless b is a power of two.
//
// Source: Lua 5.1 §2.5.1.
func modulo(a, b float64) float64 {
	if x, y := uint32(a), uint32(b); float64(x) == a && float64(y) == b && y != 0 {
		return float64(x % y)
	}
	return a - float64(math.Floor(a/b)*b) // the conversion prevents a fused multiply-add
}

// rewriteArithmetic returns the replacement of an arithmetic expression whose operands were rewritten.
// gopher-lua's % is slow, and correct for whole numbers only.
func rewriteArithmetic(x *ast.ArithmeticOpExpr) ast.Expr {
	a, constantA := constant(x.Lhs)
	b, constantB := constant(x.Rhs)
	switch {
	case constantA && constantB:
		return constantOf(operations[operators[x.Operator]](a, b), x)
	case x.Operator != "%":
		return x
	}
	return guard(nameMod, x, single(x.Lhs), single(x.Rhs))
}

// constant returns the value of an expression that is a number.
func constant(e ast.Expr) (n float64, ok bool) {
	x, ok := e.(*ast.NumberExpr)
	if !ok {
		return 0, false
	}
	v, ok := ParseNumber(x.Value)
	return float64(v), ok
}

// constantOf returns the expression for a number. gopher-lua has the same constant for 0 and -0.
func constantOf(n float64, origin ast.PositionHolder) ast.Expr {
	if n == 0 {
		n = 0
	}
	return at(&ast.NumberExpr{Value: strconv.FormatFloat(n, 'g', -1, 64)}, origin)
}
