package sandbox

import (
	"slices"
	"strconv"
	"strings"

	lua "github.com/yuin/gopher-lua"
	"github.com/yuin/gopher-lua/ast"
)

// Difference is a program with another result than in Lua 5.1, on purpose. A program that begins
// with print prints Lua in Lua 5.1, and Here in a State.
type Difference struct{ Program, Lua, Here, Why string }

// Differences has the differences that the manual page shows.
var Differences = []Difference{
	{`print(1e15)`, "1e+15", "1000000000000000", "Whole numbers up to 2^53 are written with all digits, others with 14 as in Lua. json.encode writes all digits of any number."},
	{`print(0 * -1)`, "-0", "0", "There is no minus zero."},
	{`print("\x41\u{42}")`, "x41u{42}", "AB", `Strings have the escape sequences \x, \u and \z of later versions.`},
	{`print(#setmetatable({}, {__len = function() return 7 end}))`, "0", "7", "The metamethods __len and __pairs of later versions count."},
	{`print((pcall(load, "return 1")))`, "false", "true", "Library functions take what those of later versions take: load a string and an environment, xpcall arguments for the function, string.rep a separator."},
	{`print(collectgarbage("count") > 0)`, "true", "false", "Scripts neither see nor control how memory is freed."},
	{`setmetatable({}, {__mode = "k"})`, "a weak table", "a table", "Keys and values stay, and __gc is never called."},
	{`string.dump(f)`, "bytecode", "12 bytes", "There is no bytecode. The result is only its header, from which libraries read the size of a number; load refuses it."},
	{`debug.sethook(f, "l")`, "sets a hook", "an error", "There are no debug hooks: debug.gethook returns nil, and debug.sethook can only clear the hook. debug.getinfo has no names of functions."},
	{`setfenv(0, t)`, "sets the globals of the thread", "an error", "Only functions written in Lua have an environment of their own."},
	{`string.format("%d", 1e19)`, "a wrong number", "an error", "A number that does not fit into 64 bits is refused as an integer."},
	{`nil + 1`, "attempt to perform arithmetic on a nil value", "cannot perform add operation between nil and number", "Texts of errors that the engine raises differ, those of the script's own errors do not."},
	{`function f(n) return n == 0 and 0 or 1 + f(n - 1) end; f(3000)`, "3000", "an error", "Calls may be nested 2000 deep, coroutines 32. A tail call, as in return f(x), does not count."},
}

// Remedies for functions of Lua 5.1 that are missing.
const (
	noFiles    = "scripts have no access to files and processes"
	noDebugger = "remove the call"
	useRequire = "scripts have no access to files; put the code into a module and use require"
)

// Missing has the functions of Lua 5.1 that scripts cannot use, with the reason or a replacement.
var Missing = map[string]string{
	"dofile": useRequire, "loadfile": useRequire,
	"newproxy": "use a table", "gcinfo": noDebugger, "table.setn": noDebugger,
	"debug.debug": noDebugger, "debug.getlocal": noDebugger, "debug.getregistry": noDebugger,
	"debug.getupvalue": noDebugger, "debug.setlocal": noDebugger, "debug.setupvalue": noDebugger,
	"io.open": noFiles, "io.close": noFiles, "io.lines": noFiles, "io.popen": noFiles, "io.read": noFiles, "io.input": noFiles, "io.output": noFiles, "io.tmpfile": noFiles,
	"os.execute": noFiles, "os.exit": noFiles, "os.remove": noFiles, "os.rename": noFiles, "os.tmpname": noFiles, "os.setlocale": noFiles, "package.loadlib": noFiles,
}

// differing has constant strings that show that a source relies on one of the Differences.
var differing = map[string]string{
	"__mode":  "keys and values of weak tables stay here until they are removed",
	"__len":   "this metamethod of Lua 5.2 counts here",
	"__pairs": "this metamethod of Lua 5.2 counts here",
}

// differ records a place in the source that relies on one of the Differences.
func (r *rewriter) differ(at ast.PositionHolder, name, here string) {
	r.differs = append(r.differs, Call{Position{r.file, at.Line()}, name, here})
}

// noteString records a constant string with another meaning than in Lua 5.1.
func (r *rewriter) noteString(x *ast.StringExpr) {
	if why := differing[x.Value]; why != "" {
		r.differ(x, x.Value, why)
	}
	if strings.Contains(x.Value, "attempt to ") {
		r.differ(x, x.Value, "errors that the engine raises have other texts")
	}
}

// noteNumber records a constant number whose text differs from Lua 5.1.
func (r *rewriter) noteNumber(x *ast.NumberExpr) {
	if n, err := strconv.ParseFloat(x.Value, 64); err == nil && n >= 1e15 && n <= 1<<53 {
		r.differ(x, x.Value, "as text, the number has all its digits")
	}
}

// noteArguments records a call with arguments that Lua 5.1 refuses or ignores.
func (r *rewriter) noteArguments(name string, x *ast.FuncCallExpr) {
	const later = "the function has an argument that Lua 5.1 ignores"
	n := len(x.Args)
	switch {
	case name == "collectgarbage" && n > 0 && isText(x.Args[0], "count"):
		r.differ(x.Func, name, "the answer is always 0: scripts neither see nor control how memory is freed")
	case name == "load" && n > 0:
		switch x.Args[0].(type) {
		case *ast.StringExpr, *ast.StringConcatOpExpr:
			r.differ(x.Func, name, "the function takes a text; Lua 5.1 takes only a function")
		}
	case name == "xpcall" && n > 2, name == "string.rep" && n > 2:
		r.differ(x.Func, name, later)
	case x.Method == "rep" && n > 1:
		r.differ(x, x.Method, later)
	}
}

// refusals returns functions that raise an error with the reason why they are missing. Functions
// whose existence scripts often check are not among them.
func refusals(names ...string) functions {
	f := functions{}
	for _, name := range names {
		f[name[strings.IndexByte(name, '.')+1:]] = func(L *lua.LState) int {
			errorf(L, "%s is not available: %s", name, Missing[name])
			return 0
		}
	}
	return f
}

// Call is a place that uses a function or name of Lua 5.1 that is missing or different.
type Call struct {
	Position
	Function string
	Remedy   string
}

// Defines reports whether a script has defined a function that is otherwise missing.
func (s *State) Defines(function string) bool {
	library, field, found := strings.Cut(function, ".")
	if !found {
		f, ok := s.Global(function).(*lua.LFunction)
		return ok && !f.IsG
	}
	t, ok := s.Global(library).(*lua.LTable)
	if !ok {
		return true
	}
	f, ok := t.RawGetString(field).(*lua.LFunction)
	return ok && !f.IsG
}

// missing collects the calls of missing functions. If the source also reads the function without
// calling it, it probably checks whether the function exists.
type missing struct {
	calls  []Call
	callee ast.Expr // the function that is being called
	read   map[string]bool
}

// list returns the calls that will fail.
func (m *missing) list() []Call {
	return slices.DeleteFunc(m.calls, func(c Call) bool { return m.read[c.Function] })
}

// noteCall records a call before its function is rewritten.
func (r *rewriter) noteCall(x *ast.FuncCallExpr) {
	name := r.global(x.Func)
	r.noteArguments(name, x)
	if Missing[name] != "" {
		r.missing.callee = x.Func
		r.missing.calls = append(r.missing.calls, Call{Position{r.file, x.Func.Line()}, name, Missing[name]})
	}
}

func isText(e ast.Expr, text string) bool {
	s, ok := e.(*ast.StringExpr)
	return ok && s.Value == text
}

// noteUse records an expression that is read or assigned to.
func (r *rewriter) noteUse(e ast.Expr) {
	if name := r.global(e); Missing[name] != "" && e != r.missing.callee {
		r.missing.read[name] = true
	}
}

// global returns the name of a global variable or of its field, or "" for another expression.
func (r *rewriter) global(e ast.Expr) string {
	switch x := e.(type) {
	case *ast.IdentExpr:
		if r.scopes.uses[x].variable == nil {
			return x.Value
		}
	case *ast.AttrGetExpr:
		library, isName := x.Object.(*ast.IdentExpr)
		key, constant := x.Key.(*ast.StringExpr)
		if isName && constant && r.scopes.uses[library].variable == nil {
			return library.Value + "." + key.Value
		}
	}
	return ""
}
