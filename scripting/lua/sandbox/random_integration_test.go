//go:build integration

package sandbox

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
)

// sort is the type of values that a variable of a random program may have.
type sort int

const (
	num     sort = iota
	text         // a string
	logical      // true or false
	mixed        // nil or one of the above
	list         // of numbers, without holes
	record       // of numbers, by the names x, y and z
	fn           // takes two numbers and returns one
	sorts
)

// local is a local variable of a random program.
type local struct {
	name string
	sort sort
	of   *body
	pure bool // a function that never changes anything but what it has made
}

// body is a function of a random program. An impure one is only called where the manual defines the
// order of evaluation.
type body struct {
	outer  *body
	impure bool
	vararg bool
	thread bool // may yield
}

// random writes programs that end, and whose output the Lua manual defines.
type random struct {
	*rand.Rand
	out    strings.Builder
	vars   []local
	fn     *body
	left   int // statements
	serial int
	depth  int // of blocks
	loop   bool
}

// program returns the program for a seed.
func program(seed uint64) string {
	g := &random{Rand: rand.New(rand.NewPCG(seed, 5)), fn: &body{}}
	if g.IntN(40) == 0 { // more constants than an instruction can name
		var many []string
		for i := range 260 {
			many = append(many, fmt.Sprintf("%d.5", i+1000))
		}
		g.line("local a = #{%s}", strings.Join(many, ", "))
		g.declare("a", num)
	}
	for g.left = 8 + g.IntN(30); g.left > 0; {
		g.statement()
	}
	g.show()
	return g.out.String()
}

func (g *random) line(format string, args ...any) {
	fmt.Fprintf(&g.out, format+"\n", args...)
}

func (g *random) pick(options ...string) string { return options[g.IntN(len(options))] }

// name returns one of a few names, so that programs often reuse one.
func (g *random) name() string { return g.pick("a", "b", "c", "d", "e", "f", "g") }

func (g *random) declare(name string, s sort) {
	g.vars = append(g.vars, local{name: name, sort: s, of: g.fn})
}

// visible returns the variables of a sort that are not hidden by a later one.
func (g *random) visible(s sort) (found []local) {
	hidden := map[string]bool{}
	for _, v := range slices.Backward(g.vars) {
		if !hidden[v.name] {
			hidden[v.name] = true
			if v.sort == s || s == sorts {
				found = append(found, v)
			}
		}
	}
	return found
}

// variable returns a variable of a sort, "" if there is none.
func (g *random) variable(s sort) string {
	found := g.visible(s)
	if len(found) == 0 {
		return ""
	}
	return found[g.IntN(len(found))].name
}

// show prints all variables.
func (g *random) show() {
	var names []string
	for _, v := range g.visible(sorts) {
		if v.sort != fn {
			names = append(names, v.name)
		}
	}
	if len(names) > 0 {
		g.line("show(%s)", strings.Join(names, ", "))
	}
}

// value returns an expression of a sort.
func (g *random) value(s sort) string {
	switch s {
	case num:
		return g.number(2)
	case text:
		return g.text(2)
	case logical:
		return g.condition(2)
	case list:
		return g.list()
	case record:
		return g.record()
	}
	return g.mixed(2)
}

func (g *random) constant() string {
	switch g.IntN(8) {
	case 0:
		return g.pick("0.1", "0.25", "1.8", "20.3", "1e3", "3.", ".5", "0x1F", "1e-3")
	case 1:
		return fmt.Sprint(1 + g.IntN(100000))
	}
	return fmt.Sprint(1 + g.IntN(9)) // not 0: lua5.1 takes -0 for the same constant
}

// number returns an expression whose value is a number other than -0, which is 0 in this engine.
func (g *random) number(depth int) string {
	v := g.variable(num)
	if depth == 0 || g.IntN(4) == 0 {
		if v != "" && g.IntN(4) > 0 {
			return v
		}
		return g.constant()
	}
	sub := func() string { return g.number(depth - 1) }
	switch g.IntN(22) {
	case 0, 1, 2, 3, 4:
		return fmt.Sprintf("%s %s %s", sub(), g.pick("+", "-"), sub())
	case 5:
		return fmt.Sprintf(g.pick("(%s) * (small(%s) + 1)", "(%s) / (small(%s) + 0.1)", "(%s) %% (small(%s) + 0.5)", "%s %% -(small(%s) + 3)"), sub(), sub())
	case 6:
		return fmt.Sprintf("(%s) %% %s", sub(), g.pick("2", "7", "-3", "0.1", "2.5"))
	case 7:
		return fmt.Sprintf("#%s", g.text(0))
	case 8:
		if l := g.variable(list); l != "" {
			return g.pick("#"+l, fmt.Sprintf("(%s[%d] or %s)", l, 1+g.IntN(4), sub()))
		}
	case 9:
		if r := g.variable(record); r != "" {
			return fmt.Sprintf("(%s.%s or %s)", r, g.pick("x", "y", "z"), sub())
		}
	case 10:
		return fmt.Sprintf("fit(tonumber(%s) or %s)", g.text(depth-1), sub())
	case 11:
		return fmt.Sprintf("(math.%s(%s) + 0)", g.pick("floor", "ceil", "abs"), sub())
	case 12:
		return fmt.Sprintf("math.%s(%s, %s)", g.pick("max", "min"), sub(), sub())
	case 13, 14:
		return fmt.Sprintf("(%s and %s or %s)", g.condition(depth-1), sub(), sub())
	case 15, 16:
		if found := g.visible(fn); len(found) > 0 {
			if f := found[g.IntN(len(found))]; f.pure {
				return fmt.Sprintf("%s(%s, %s)", f.name, sub(), sub())
			}
		}
	case 17:
		if g.fn.vararg {
			return g.pick(`select("#", ...)`, "((...) or 0)", "#{...}", fmt.Sprintf("(select(%d, ...) or 1)", 1+g.IntN(3)))
		}
	case 18:
		return fmt.Sprintf(`"%d" + %s`, g.IntN(20), sub())
	case 19:
		if v != "" {
			return fmt.Sprintf("(0 - -%s)", v)
		}
	case 20:
		return fmt.Sprintf("small(%s)^%s", sub(), g.pick("2", "0.5", "3"))
	}
	return g.constant()
}

// patterns are string patterns with at most one capture.
var patterns = []string{"%d+", "%a", "[a-c]", "[^b]*", "^a", "b$", ".-c", "(%d)", "(a)", "%s*(%S+)", "(.)%1", "%b12", "%f[%w]%w+", "a?b", "", "[%w_]+", "[]x]", "%.", "^(%-?%d+)", "()b"}

func (g *random) pattern() string { return `"` + patterns[g.IntN(len(patterns))] + `"` }

// text returns an expression that is a string.
func (g *random) text(depth int) string {
	if depth == 0 || g.IntN(4) == 0 {
		if v := g.variable(text); v != "" && g.IntN(3) > 0 {
			return v
		}
		return `"` + g.pick("", "a", "abc", "10", "1.5", "a1b22", "x y", "0x10", " 7 ", "-3", "abab", "b,c,,d", "a/b/#", "%", "1e2", "é") + `"`
	}
	sub := func() string { return g.text(depth - 1) }
	switch g.IntN(14) {
	case 0, 1, 2:
		return fmt.Sprintf("%s .. %s", sub(), g.pick(sub(), g.number(depth-1), "("+g.number(depth-1)+")"))
	case 3:
		return fmt.Sprintf("(%s .. %s)", g.number(0), sub())
	case 4:
		return fmt.Sprintf("string.sub(%s, %d, %d)", sub(), g.IntN(7)-3, g.IntN(7)-3)
	case 5:
		return fmt.Sprintf("(%s):%s()", sub(), g.pick("upper", "lower", "reverse"))
	case 6:
		return fmt.Sprintf("(%s):rep(small(%s))", g.text(0), g.number(1))
	case 7:
		return fmt.Sprintf("(string.match(%s, %s) or %s)", sub(), g.pattern(), sub())
	case 8:
		return fmt.Sprintf("(string.gsub(%s, %s, %s))", sub(), g.pattern(), g.pick(`"%%0-"`, `""`, `{a = 1, b = "y"}`, "string.upper", "function(m) return m .. m end"))
	case 9:
		return fmt.Sprintf(`string.format("%s", %s, %s, %s)`, g.pick("%%d|%%5.1f|%%s", "%%x %%g %%q", "%%03d %%.3f %%-4s|", "%%i %%e %%5.2s"), "small("+g.number(1)+")", g.number(0), sub())
	case 10:
		return fmt.Sprintf("tostring(%s)", g.mixed(depth-1))
	case 11:
		if l := g.variable(list); l != "" {
			return fmt.Sprintf(`table.concat(%s, "%s")`, l, g.pick("", ",", "; "))
		}
	case 12:
		return fmt.Sprintf("type(%s)", g.mixed(depth-1))
	}
	return fmt.Sprintf("(%s and %s or %s)", g.condition(depth-1), sub(), sub())
}

// condition returns an expression that is true or false.
func (g *random) condition(depth int) string {
	if depth == 0 || g.IntN(6) == 0 {
		if v := g.variable(logical); v != "" && g.IntN(3) > 0 {
			return v
		}
		return g.pick("true", "false", "1 == 1", "not nil")
	}
	switch g.IntN(8) {
	case 0, 1:
		return fmt.Sprintf("%s %s %s", g.number(depth-1), g.pick("<", ">", "<=", ">=", "==", "~="), g.number(depth-1))
	case 2:
		return fmt.Sprintf("%s %s %s", g.text(depth-1), g.pick("<", ">", "<=", ">=", "==", "~="), g.text(depth-1))
	case 3:
		return fmt.Sprintf("not (%s)", g.mixed(depth-1))
	case 4:
		return fmt.Sprintf("(%s) %s %s", g.mixed(depth-1), g.pick("==", "~="), g.pick("nil", g.number(0), g.text(0)))
	case 5:
		return fmt.Sprintf("(string.find(%s, %s)) ~= nil", g.text(depth-1), g.pattern())
	}
	return fmt.Sprintf("(%s %s %s)", g.condition(depth-1), g.pick("and", "or"), g.condition(depth-1))
}

// mixed returns an expression that is nil, a string, a number, true or false.
func (g *random) mixed(depth int) string {
	if depth == 0 {
		if v := g.variable(mixed); v != "" && g.IntN(3) > 0 {
			return v
		}
		return g.pick("nil", "false", "true", g.number(0), g.text(0))
	}
	switch g.IntN(8) {
	case 0:
		return g.value(sort(g.IntN(int(mixed))))
	case 1:
		if r := g.variable(record); r != "" {
			return r + g.pick(".x", ".y", ".w", `["z"]`)
		}
	case 2:
		if l := g.variable(list); l != "" {
			return fmt.Sprintf("%s[%s]", l, g.number(0))
		}
	case 3:
		return fmt.Sprintf("(string.match(%s, %s))", g.text(0), g.pattern())
	}
	return fmt.Sprintf("(%s) %s %s", g.mixed(depth-1), g.pick("and", "or"), g.pick("("+g.mixed(depth-1)+")", g.mixed(0)))
}

func (g *random) list() string {
	var items []string
	n := g.IntN(5)
	if g.IntN(30) == 0 {
		n = 48 + g.IntN(60)
	}
	for range n {
		items = append(items, g.number(1))
	}
	switch last := g.IntN(8); {
	case last == 0 && g.fn.vararg && !g.fn.thread:
		items = append(items, "numbers(...)")
	case last == 1:
		items = append(items, fmt.Sprintf("unpack({%s, %s})", g.number(1), g.number(1)))
	}
	return "{" + strings.Join(items, ", ") + "}"
}

func (g *random) record() string {
	r := fmt.Sprintf("{x = %s, %s = %s}", g.number(1), g.pick("y", "z", `["y"]`), g.number(1))
	switch g.IntN(6) {
	case 0:
		return fmt.Sprintf("setmetatable(%s, {__index = %s})", r, g.pick("function(_, k) return #k end", "{z = 5, w = 6}"))
	case 1:
		return fmt.Sprintf("setmetatable(%s, {__newindex = function(t, k, v) rawset(t, k, v + 1) end})", r)
	}
	return r
}
