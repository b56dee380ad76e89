package sandbox

import (
	"math"
	"regexp"
	"slices"
	"strings"

	lua "github.com/yuin/gopher-lua"
	"github.com/yuin/gopher-lua/ast"
)

// mark is the prefix of names that replace the operators // & | ~ << >> of Lua 5.3. VerneMQ's
// engine has these operators, but gopher-lua's parser does not. markOperators replaces each by a
// mark and an operator of the same precedence, so that the parser builds the right tree. combine
// then replaces the marks by calls.
//
//	a // b     a / mark / b
//	a & b      a .. mark .. b    binds less than .. but more than anything below it
//	~a         -mark ^ a
//	(a)        mark(a)           the parser drops parentheses, and a .. (b & c) is not a .. b & c
//
// Source: Lua 5.3 §3.4.8.
const mark = "__operator_"

// marks maps operators to their marks. ( is for grouping parentheses.
var marks = map[string]string{
	"//": mark + "idiv", "&": mark + "band", "|": mark + "bor", "~": mark + "bxor", "<<": mark + "shl", ">>": mark + "shr", "(": mark + "group",
}

// markNot is the mark of ~ with one operand.
const markNot = mark + "bnot"

// unmark replaces marks by their operators in error messages.
var unmark = strings.NewReplacer(marks["//"], "//", marks["&"], "&", marks["|"], "|", marks["~"], "~", marks["<<"], "<<", marks[">>"], ">>", marks["("], "(", markNot, "~")

// laterOperators matches the operators, also inside of strings and comments.
var laterOperators = regexp.MustCompile(`//|[&|]|<<|>>|~($|[^=])`)

// token matches the next token of a source without strings and comments. Details that do not matter
// here are ignored.
var token = regexp.MustCompile(`\.\.\.|[\w.]+|~=|//|<<|>>|\S`)

// openers has the keywords before an expression.
var openers = strings.Fields("and break do else elseif for function goto if in local not or repeat return then until while")

// markOperators replaces the operators of a source by marks. marked reports whether there are any.
func markOperators(source string) (text string, marked bool) {
	if !laterOperators.MatchString(source) || strings.Contains(source, mark) {
		return source, false
	}
	var out strings.Builder
	last := "" // token
	for rest := source; rest != ""; {
		from, to := nextLiteral(rest)
		for code := rest[:from]; code != ""; {
			at := token.FindStringIndex(code)
			if at == nil {
				out.WriteString(code)
				break
			}
			t := code[at[0]:at[1]]
			out.WriteString(code[:at[0]])
			out.WriteString(markToken(t, last))
			marked = marked || t != "(" && marks[t] != ""
			last, code = t, code[at[1]:]
		}
		out.WriteString(rest[from:to])
		if from < to && !strings.HasPrefix(rest[from:], "--") {
			last = "string"
		}
		rest = rest[to:]
	}
	if !marked {
		return source, false
	}
	return out.String(), true
}

// markToken returns the replacement of a token that follows last.
func markToken(t, last string) string {
	operand := endsOperand.MatchString(last) && !slices.Contains(openers, last)
	switch {
	case marks[t] == "", t == "(" && (operand || last == "function"):
		return t
	case t == "(":
		return marks[t] + t
	case t == "//":
		return "/" + marks[t] + "/"
	case t == "~" && !operand:
		return "-" + markNot + "^"
	}
	return " .. " + marks[t] + " .. "
}

// endsOperand matches tokens that end an operand: names, numbers, closing brackets and strings. An
// operator after them has two operands, and a parenthesis after them is a call.
var endsOperand = regexp.MustCompile(`[\w)\]}]$|^\.\.\.$`)

// combine replaces the marks in an expression. Those in its operands were already replaced.
func combine(e ast.Expr) ast.Expr {
	switch x := e.(type) {
	case *ast.FuncCallExpr:
		if isMark(x.Func, marks["("]) && len(x.Args) == 1 {
			return single(x.Args[0])
		}
	case *ast.UnaryMinusOpExpr:
		if p, ok := x.Expr.(*ast.ArithmeticOpExpr); ok && p.Operator == "^" && isMark(p.Lhs, markNot) {
			return operate("~", x, p.Rhs)
		}
	case *ast.ArithmeticOpExpr:
		if l, ok := x.Lhs.(*ast.ArithmeticOpExpr); ok && isMark(l.Rhs, marks["//"]) {
			return operate("//", x, l.Lhs, x.Rhs)
		}
	}
	return e
}

func isMark(e ast.Expr, name string) bool {
	x, ok := e.(*ast.IdentExpr)
	return ok && x.Value == name
}

// operate returns the call that computes an operator.
func operate(operator string, origin ast.PositionHolder, operands ...ast.Expr) ast.Expr {
	for i := range operands {
		operands[i] = single(operands[i])
	}
	return guard(nameOperate, origin, append([]ast.Expr{str(operator, origin)}, operands...)...)
}

// belowConcat has the operators that bind less than .., in ascending order.
var belowConcat = [][]string{{"|"}, {"~"}, {"&"}, {"<<", ">>"}}

// combineChain replaces the marks in a chain a .. b .. c. These operators associate to the left,
// but .. to the right.
func combineChain(list []ast.Expr, level int) ast.Expr {
	if level < len(belowConcat) {
		for i := len(list) - 2; i > 0; i-- {
			for _, operator := range belowConcat[level] {
				if isMark(list[i], marks[operator]) {
					return operate(operator, list[i], combineChain(list[:i], level), combineChain(list[i+1:], level+1))
				}
			}
		}
		return combineChain(list, level+1)
	}
	e := list[len(list)-1]
	for _, lhs := range slices.Backward(list[:len(list)-1]) {
		e = at(&ast.StringConcatOpExpr{Lhs: lhs, Rhs: e}, lhs)
	}
	return e
}

// operateNumbers computes an operator of Lua 5.3. Numbers are exact up to 2^53. As in VerneMQ's
// engine, >> keeps the sign.
func operateNumbers(L *lua.LState) int {
	operator := L.CheckString(1)
	a, okA := number(L.Get(2))
	b, okB := number(L.Get(3))
	if L.GetTop() == 2 {
		b, okB = 0, true
	}
	if !okA || !okB {
		errorf(L, "cannot perform %s operation between %s and %s", operator, L.Get(2).Type(), L.Get(3).Type())
	}
	n, ok := compute(operator, a, b, L.GetTop() == 2)
	if !ok {
		errorf(L, "the operator %s takes whole numbers up to 2^53", operator)
	}
	L.Push(Number(n))
	return 1
}

// compute applies an operator of operateNumbers. ok is false if it needs integers and does not get them.
func compute(operator string, a, b float64, unary bool) (n float64, ok bool) {
	if operator == "//" {
		return math.Floor(a / b), true
	}
	if !isInteger(lua.LNumber(a)) || !isInteger(lua.LNumber(b)) {
		return 0, false
	}
	x, y := int64(a), int64(b)
	switch {
	case unary:
		x = ^x
	case operator == "&":
		x &= y
	case operator == "|":
		x |= y
	case operator == "~":
		x ^= y
	case operator == "<<":
		return math.Floor(math.Ldexp(a, int(y))), true
	default:
		return math.Floor(math.Ldexp(a, -int(y))), true
	}
	return float64(x), true
}
