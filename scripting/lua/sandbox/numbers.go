package sandbox

import (
	"math"
	"unicode/utf8"

	lua "github.com/yuin/gopher-lua"
)

var inf = math.Inf(1)

// isInteger reports whether a number is whole and between math.mininteger and math.maxinteger.
func isInteger(n lua.LNumber) bool {
	return float64(n) == math.Trunc(float64(n)) && math.Abs(float64(n)) <= 1<<53
}

// mathExtras has functions of Lua 5.3.
var mathExtras = functions{
	"tointeger": func(L *lua.LState) int {
		n, ok := L.CheckAny(1).(lua.LNumber)
		if !ok || !isInteger(n) {
			L.Push(lua.LNil)
			return 1
		}
		L.Push(n)
		return 1
	},
	"type": func(L *lua.LState) int {
		n, ok := L.CheckAny(1).(lua.LNumber)
		switch {
		case !ok:
			L.Push(lua.LNil)
		case isInteger(n):
			L.Push(lua.LString("integer"))
		default:
			L.Push(lua.LString("float"))
		}
		return 1
	},
	"ult": func(L *lua.LState) int {
		for arg := 1; arg <= 2; arg++ {
			if !isInteger(L.CheckNumber(arg)) {
				L.ArgError(arg, "number has no integer representation")
			}
		}
		L.Push(lua.LBool(uint64(L.CheckInt64(1)) < uint64(L.CheckInt64(2))))
		return 1
	},
}

// toBits returns an argument as 32 bits, modulo 2^32.
func toBits(L *lua.LState, arg int) uint32 {
	return uint32(int64(modulo(math.Floor(checkNumber(L, arg)), 1<<32)))
}

func pushBits(L *lua.LState, v uint32) int {
	L.Push(Number(float64(v)))
	return 1
}

func fold(start uint32, f func(a, b uint32) uint32) lua.LGFunction {
	return func(L *lua.LState) int {
		v := start
		for i := 1; i <= L.GetTop(); i++ {
			v = f(v, toBits(L, i))
		}
		return pushBits(L, v)
	}
}

func and(a, b uint32) uint32 { return a & b }

func shift(v uint32, left int) uint32 {
	if left >= 0 {
		return v << min(left, 32)
	}
	return v >> min(-left, 32)
}

func rotate(v uint32, left int) uint32 {
	left &= 31
	return v<<left | v>>(32-left)
}

// field returns the arguments field and width, which begin at arg.
func field(L *lua.LState, arg int) (from int, mask uint32) {
	from = checkInt(L, arg)
	width := optInt(L, arg+1, 1)
	if from < 0 || width < 1 || from+width > 32 {
		L.ArgError(arg, "trying to access non-existent bits")
	}
	return from, uint32(1<<width - 1)
}

// bit32 has the functions of the library of Lua 5.2.
var bit32 = functions{
	"band": fold(^uint32(0), and),
	"bor":  fold(0, func(a, b uint32) uint32 { return a | b }),
	"bxor": fold(0, func(a, b uint32) uint32 { return a ^ b }),
	"bnot": func(L *lua.LState) int { return pushBits(L, ^toBits(L, 1)) },
	"btest": func(L *lua.LState) int {
		fold(^uint32(0), and)(L)
		v := L.Get(-1)
		L.Push(lua.LBool(v != lua.LNumber(0)))
		return 1
	},
	"lshift":  func(L *lua.LState) int { return pushBits(L, shift(toBits(L, 1), checkInt(L, 2))) },
	"rshift":  func(L *lua.LState) int { return pushBits(L, shift(toBits(L, 1), -checkInt(L, 2))) },
	"lrotate": func(L *lua.LState) int { return pushBits(L, rotate(toBits(L, 1), checkInt(L, 2))) },
	"rrotate": func(L *lua.LState) int { return pushBits(L, rotate(toBits(L, 1), -checkInt(L, 2))) },
	"arshift": func(L *lua.LState) int {
		v, n := int32(toBits(L, 1)), checkInt(L, 2)
		if n < 0 {
			return pushBits(L, shift(uint32(v), -n))
		}
		return pushBits(L, uint32(v>>min(n, 31)))
	},
	"extract": func(L *lua.LState) int {
		from, mask := field(L, 2)
		return pushBits(L, toBits(L, 1)>>from&mask)
	},
	"replace": func(L *lua.LState) int {
		from, mask := field(L, 3)
		return pushBits(L, toBits(L, 1)&^(mask<<from)|(toBits(L, 2)&mask)<<from)
	},
}

// utf8Lib has the functions of the library utf8.
type utf8Lib struct{ *State }

// utf8 returns the library of Lua 5.3.
func (lib utf8Lib) utf8() *lua.LTable {
	t := lib.library(functions{
		"char": lib.utf8Char, "len": lib.utf8Len, "codepoint": lib.codepoint, "offset": lib.utf8Offset, "codes": lib.codes,
	})
	t.RawSetString("charpattern", lua.LString("[%z\x01-\x7F\xC2-\xF4][\x80-\xBF]*"))
	return t
}

func (lib utf8Lib) utf8Char(L *lua.LState) int {
	var b []byte
	for i := 1; i <= L.GetTop(); i++ {
		c := checkInt(L, i)
		if c < 0 || c > utf8.MaxRune {
			L.ArgError(i, "value out of range")
		}
		b = utf8.AppendRune(b, rune(c))
	}
	lib.pushString(L, string(b))
	return 1
}

func (lib utf8Lib) utf8Len(L *lua.LState) int {
	v := checkString(L, 1)
	from, to := span(v, optInt(L, 2, 1), optInt(L, 3, -1))
	lib.Spend(L, max(0, to-from)/8)
	n := 0
	for from < to {
		r, size := utf8.DecodeRuneInString(v[from:])
		if r == utf8.RuneError && size <= 1 {
			L.Push(lua.LNil)
			L.Push(lua.LNumber(from + 1))
			return 2
		}
		from += size
		n++
	}
	L.Push(lua.LNumber(n))
	return 1
}

func (lib utf8Lib) codepoint(L *lua.LState) int {
	v := checkString(L, 1)
	i := optInt(L, 2, 1)
	from, to := span(v, i, optInt(L, 3, i))
	n := 0
	for ; from < to; n++ {
		if n == maxResults {
			errorf(L, "utf8.codepoint: more than %d results", maxResults)
		}
		r, size := utf8.DecodeRuneInString(v[from:])
		if r == utf8.RuneError && size <= 1 {
			errorf(L, "invalid UTF-8 code")
		}
		L.Push(lua.LNumber(r))
		from += size
	}
	return n
}

func (lib utf8Lib) utf8Offset(L *lua.LState) int {
	v, n := checkString(L, 1), checkInt(L, 2)
	i := optInt(L, 3, 1)
	if L.GetTop() < 3 && n <= 0 {
		i = len(v) + 1
	}
	if i < 0 {
		i = len(v) + i + 1
	}
	i--
	if i < 0 || i > len(v) {
		L.ArgError(3, "position out of bounds")
	}
	lib.Spend(L, len(v)/8)
	cont := func(k int) bool { return k < len(v) && v[k]&0xC0 == 0x80 }
	if n == 0 {
		for i > 0 && cont(i) {
			i--
		}
		L.Push(lua.LNumber(i + 1))
		return 1
	}
	if cont(i) {
		errorf(L, "initial position is a continuation byte")
	}
	for ; n < 0 && i > 0; n++ {
		for i--; i > 0 && cont(i); i-- {
		}
	}
	for ; n > 1 && i < len(v); n-- {
		for i++; cont(i); i++ {
		}
	}
	if n != 0 && n != 1 {
		L.Push(lua.LNil)
		return 1
	}
	L.Push(lua.LNumber(i + 1))
	return 1
}

func (lib utf8Lib) codes(L *lua.LState) int {
	v := checkString(L, 1)
	lib.Charge(L, costClosure)
	L.Push(L.NewClosure(func(L *lua.LState) int {
		i := checkInt(L, 2)
		if i > 0 {
			_, size := utf8.DecodeRuneInString(v[min(i-1, len(v)):])
			i += size - 1
		}
		if i >= len(v) {
			return 0
		}
		r, size := utf8.DecodeRuneInString(v[i:])
		if r == utf8.RuneError && size <= 1 {
			errorf(L, "invalid UTF-8 code")
		}
		L.Push(lua.LNumber(i + 1))
		L.Push(lua.LNumber(r))
		return 2
	}, L.Get(1)))
	L.Push(lua.LString(v))
	L.Push(lua.LNumber(0))
	return 3
}
