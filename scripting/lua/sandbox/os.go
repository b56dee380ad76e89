package sandbox

import (
	"fmt"
	"maps"
	"math"
	"os"
	"strings"
	"time"

	lua "github.com/yuin/gopher-lua"
)

// osLib has the functions of the libraries os and io.
type osLib struct{ *State }

// os returns the functions of the library os that access neither files nor processes. The other
// functions raise an error with the reason.
func (s osLib) os() functions {
	f := refusals("os.execute", "os.exit", "os.remove", "os.rename", "os.tmpname", "os.setlocale")
	maps.Copy(f, functions{"clock": s.clock, "date": s.date, "difftime": numeric(difftime), "time": s.time, "getenv": s.getenv})
	return f
}

// io returns the library io. Its functions, and the files stdout and stderr, write lines to the log. Functions
// that access other files raise an error with the reason.
func (s osLib) io() *lua.LTable {
	meta := s.L.CreateTable(0, 1)
	succeed := func(L *lua.LState) int {
		L.Push(lua.LTrue)
		return 1
	}
	meta.RawSetString("__index", s.library(functions{"flush": succeed, "setvbuf": succeed, "write": func(L *lua.LState) int {
		s.write(L, 2)
		L.SetTop(1)
		return 1
	}}))
	f := refusals("io.open", "io.close", "io.lines", "io.popen", "io.read", "io.input", "io.output", "io.tmpfile")
	f["flush"] = succeed
	f["write"] = func(L *lua.LState) int {
		s.write(L, 1)
		return succeed(L)
	}
	f["type"] = func(L *lua.LState) int {
		if u, ok := L.CheckAny(1).(*lua.LUserData); ok && u.Metatable == lua.LValue(meta) {
			L.Push(lua.LString("file"))
		} else {
			L.Push(lua.LNil)
		}
		return 1
	}
	t := s.library(f)
	t.RawSetString("stdout", &lua.LUserData{Metatable: meta})
	t.RawSetString("stderr", &lua.LUserData{Metatable: meta})
	return t
}

// write logs the arguments from first on as one line.
func (s osLib) write(L *lua.LState, first int) {
	var text strings.Builder
	for i := first; i <= L.GetTop(); i++ {
		part := checkString(L, i)
		s.Hold(L, 2*len(part)+costString)
		text.WriteString(part)
	}
	if line := strings.TrimSuffix(text.String(), "\n"); line != "" && s.opts.Print != nil {
		s.opts.Print(line)
	}
}

// getenv returns a variable of the broker's environment. It returns nil for variables that hold settings,
// because some are secrets and API keys may deploy scripts.
func (s osLib) getenv(L *lua.LState) int {
	name := checkString(L, 1)
	v, ok := os.LookupEnv(name)
	upper := strings.ToUpper(name)
	if !ok || strings.HasPrefix(upper, "LUNEMQ_") || strings.HasPrefix(upper, "DOCKER_VERNEMQ_") {
		L.Push(lua.LNil)
		return 1
	}
	s.Charge(L, len(v)+costString)
	L.Push(lua.LString(v))
	return 1
}

func (s osLib) clock(L *lua.LState) int {
	L.Push(lua.LNumber(s.opts.Now().Sub(s.began).Seconds()))
	return 1
}

func difftime(L *lua.LState) int {
	L.Push(L.CheckNumber(1) - L.OptNumber(2, 0))
	return 1
}

func (s osLib) time(L *lua.LState) int {
	if L.GetTop() == 0 || L.Get(1) == lua.LNil {
		L.Push(lua.LNumber(s.opts.Now().Unix()))
		return 1
	}
	t := L.CheckTable(1)
	field := func(name string, def int) int {
		v := t.RawGetString(name)
		n, ok := number(v)
		switch {
		case v == lua.LNil && def < 0:
			errorf(L, "field '%s' missing in date table", name)
		case v == lua.LNil:
			return def
		case !ok:
			errorf(L, "field '%s' is not a number", name)
		}
		return int(n)
	}
	at := time.Date(field("year", -1), time.Month(field("month", -1)), field("day", -1), field("hour", 12), field("min", 0), field("sec", 0), 0,
		time.Local)
	L.Push(lua.LNumber(at.Unix()))
	return 1
}

// layouts maps directives of strftime to Go layouts.
var layouts = map[byte]string{
	'a': "Mon", 'A': "Monday", 'b': "Jan", 'B': "January", 'c': "Mon Jan _2 15:04:05 2006", 'd': "02", 'D': "01/02/06", 'e': "_2",
	'F': "2006-01-02", 'h': "Jan", 'H': "15", 'I': "03", 'm': "01", 'M': "04", 'p': "PM", 'r': "03:04:05 PM", 'R': "15:04",
	'S': "05", 'T': "15:04:05", 'x': "01/02/06", 'X': "15:04:05", 'y': "06", 'Y': "2006", 'z': "-0700", 'Z': "MST",
}

// computedDirectives has the directives without a Go layout.
var computedDirectives = map[byte]func(time.Time) string{
	'%': func(time.Time) string { return "%" },
	'n': func(time.Time) string { return "\n" },
	't': func(time.Time) string { return "\t" },
	'C': func(t time.Time) string { return fmt.Sprintf("%02d", t.Year()/100) },
	'j': func(t time.Time) string { return fmt.Sprintf("%03d", t.YearDay()) },
	's': func(t time.Time) string { return fmt.Sprint(t.Unix()) },
	'w': func(t time.Time) string { return fmt.Sprint(int(t.Weekday())) },
	'u': func(t time.Time) string { return fmt.Sprint((int(t.Weekday())+6)%7 + 1) },
	'U': func(t time.Time) string { return fmt.Sprintf("%02d", (t.YearDay()+6-int(t.Weekday()))/7) },
	'W': func(t time.Time) string { return fmt.Sprintf("%02d", (t.YearDay()+6-(int(t.Weekday())+6)%7)/7) },
	'V': func(t time.Time) string { _, week := t.ISOWeek(); return fmt.Sprintf("%02d", week) },
	'G': func(t time.Time) string { year, _ := t.ISOWeek(); return fmt.Sprint(year) },
	'g': func(t time.Time) string { year, _ := t.ISOWeek(); return fmt.Sprintf("%02d", year%100) },
}

func (s osLib) date(L *lua.LState) int {
	text := L.OptString(1, "%c")
	at := s.opts.Now()
	if L.GetTop() >= 2 {
		checkNumeric(L, 2)
		n := float64(L.CheckNumber(2))
		if math.Abs(n) > 1e11 || math.IsNaN(n) {
			L.ArgError(2, "time out of range")
		}
		at = time.Unix(int64(n), 0)
	}
	if strings.HasPrefix(text, "!") {
		text, at = text[1:], at.UTC()
	}
	if strings.HasPrefix(text, "*t") {
		t := s.NewTable(L, 0, 9)
		for name, v := range map[string]int{"year": at.Year(), "month": int(at.Month()), "day": at.Day(), "hour": at.Hour(),
			"min": at.Minute(), "sec": at.Second(), "wday": int(at.Weekday()) + 1, "yday": at.YearDay()} {
			t.RawSetString(name, lua.LNumber(v))
		}
		t.RawSetString("isdst", lua.LBool(at.IsDST()))
		L.Push(t)
		return 1
	}
	var b strings.Builder
	for i := 0; i < len(text); i++ {
		s.Charge(L, 32)
		if text[i] != '%' || i+1 == len(text) {
			b.WriteByte(text[i])
			continue
		}
		i++
		switch c := text[i]; {
		case layouts[c] != "":
			b.WriteString(at.Format(layouts[c]))
		case computedDirectives[c] != nil:
			b.WriteString(computedDirectives[c](at))
		default:
			L.ArgError(1, fmt.Sprintf("invalid conversion specifier '%%%c'", c))
		}
	}
	L.Push(lua.LString(b.String()))
	return 1
}
