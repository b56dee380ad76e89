package sandbox

import (
	"math"
	"slices"

	lua "github.com/yuin/gopher-lua"
	"github.com/yuin/gopher-lua/ast"
)

// The interpreter allocates every intermediate number, and %, the bitwise operators and string.byte are calls of
// functions. So the rewriter turns an expression with several of them, as in checksums and decoders of binary payloads, into
//
//	(formula)(index, variables...) or expression
//
// The guard computes the expression in one step if that needs no metamethod, conversion or error. Otherwise it returns
// false, and the interpreter evaluates the expression. A formula has no side effects, so the result is the same.

// formula is a node of such an expression. Immutable.
type formula struct {
	op   formulaOp
	size int        // of the root: the number of nodes
	arg  int        // of opVariable: the argument of the guard
	n    float64    // of opNumber
	text lua.LValue // of opString and opGlobal
	name string     // of opOperator
	a, b *formula
	body []assignmentFormula // of opLoop, whose variable is a
	f    *formula            // of opByte: the function, or nil for a method call
}

type formulaOp uint8

const (
	opNumber formulaOp = iota
	opString
	opVariable
	opGlobal
	opIndex // a[b]
	opLength
	opByte     // a:byte(b)
	opOperator // see operateNumbers; b is nil for ~a
	opAdd
	opSub
	opMul
	opDiv
	opMod
	opPow
	opLoop // see loop.go
)

var formulaOps = map[string]formulaOp{"+": opAdd, "-": opSub, "*": opMul, "/": opDiv, "%": opMod, "^": opPow}

// Limits of a formula: its nodes and its variables.
const (
	maxFormula   = 64
	maxVariables = 8
)

// formulaBuilder converts one expression that has not been rewritten.
type formulaBuilder struct {
	scopes    *scopes
	variables []*variable
	nodes     int
	calls     int // that the interpreter would make; the lookup of a method counts as one
}

// formula returns the call of the guard for an expression, or nil if that is impossible or not faster.
func (r *rewriter) formula(e ast.Expr) ast.Expr {
	call, isCall := e.(*ast.FuncCallExpr)
	if _, isArithmetic := e.(*ast.ArithmeticOpExpr); r.inFormula || !isArithmetic && !(isCall && isMark(call.Func, nameOperate)) {
		return nil
	}
	b := formulaBuilder{scopes: r.scopes}
	f := b.build(e)
	if f == nil || b.calls == 0 || b.calls == 1 && b.nodes < 7 {
		return nil
	}
	f.size = b.nodes
	return r.formulaCall(f, b.variables, nil, e)
}

// formulaCall returns the call of the guard. It passes nil for the variables that are declared inside the formula.
func (r *rewriter) formulaCall(f *formula, variables, inside []*variable, origin ast.PositionHolder) *ast.FuncCallExpr {
	args := []ast.Expr{digits(len(r.formulas), origin)}
	for _, v := range variables {
		switch {
		case slices.Contains(inside, v):
			args = append(args, at(&ast.NilExpr{}, origin))
		case v.boxed():
			args = append(args, content(v, origin))
		default:
			args = append(args, ident(v.name, origin))
		}
	}
	r.formulas = append(r.formulas, f)
	return guard(nameFormula, origin, args...)
}

// build returns the formula of an expression, or nil.
func (b *formulaBuilder) build(e ast.Expr) *formula {
	b.nodes++
	if b.nodes > maxFormula {
		return nil
	}
	switch x := e.(type) {
	case *ast.NumberExpr:
		if n, ok := constant(x); ok {
			return &formula{op: opNumber, n: n}
		}
	case *ast.StringExpr:
		return &formula{op: opString, text: lua.LString(x.Value)}
	case *ast.IdentExpr:
		return b.variable(x)
	case *ast.AttrGetExpr:
		return b.with(&formula{op: opIndex}, x.Object, x.Key)
	case *ast.UnaryLenOpExpr:
		return b.with(&formula{op: opLength}, x.Expr)
	case *ast.UnaryMinusOpExpr:
		return b.with(&formula{op: opSub}, digits(0, x), x.Expr)
	case *ast.ArithmeticOpExpr:
		if x.Operator == "%" {
			b.calls++
		}
		return b.with(&formula{op: formulaOps[x.Operator]}, x.Lhs, x.Rhs)
	case *ast.FuncCallExpr:
		return b.call(x)
	}
	return nil
}

// with gives a formula its one or two operands.
func (b *formulaBuilder) with(f *formula, operands ...ast.Expr) *formula {
	f.a = b.build(operands[0])
	if f.a == nil {
		return nil
	}
	if len(operands) > 1 {
		f.b = b.build(operands[1])
		if f.b == nil {
			return nil
		}
	}
	return f
}

func (b *formulaBuilder) variable(x *ast.IdentExpr) *formula {
	v := b.scopes.uses[x].variable
	if v == nil {
		if x.Value == "arg" { // see rewriter.name
			return nil
		}
		return &formula{op: opGlobal, text: lua.LString(x.Value)}
	}
	return b.local(v)
}

func (b *formulaBuilder) local(v *variable) *formula {
	i := slices.Index(b.variables, v)
	if i < 0 {
		if i = len(b.variables); i == maxVariables {
			return nil
		}
		b.variables = append(b.variables, v)
	}
	return &formula{op: opVariable, arg: i + 2}
}

func (b *formulaBuilder) call(x *ast.FuncCallExpr) *formula {
	b.calls++
	field, isField := x.Func.(*ast.AttrGetExpr)
	switch {
	case isMark(x.Func, nameOperate):
		return b.with(&formula{op: opOperator, name: x.Args[0].(*ast.StringExpr).Value}, x.Args[1:]...)
	case x.Method == "byte" && len(x.Args) == 1:
		b.calls++
		return b.with(&formula{op: opByte}, x.Receiver, x.Args[0])
	case len(x.Args) == 2 && (isMark(x.Func, "byte") || isField && isText(field.Key, "byte")):
		if f := b.build(x.Func); f != nil {
			return b.with(&formula{op: opByte, f: f}, x.Args...)
		}
	}
	return nil
}

// formulas returns the guard for the formulas of a program.
func (lib guardLib) formulas(list []*formula) lua.LGFunction {
	return func(L *lua.LState) int {
		f := list[int(L.Get(1).(lua.LNumber))]
		if f.op == opLoop {
			return lib.loop(L, f)
		}
		lib.Spend(L, f.size/2)
		if n, ok := lib.number(L, f); ok {
			L.Push(Number(n))
		} else {
			L.Push(lua.LFalse)
		}
		return 1
	}
}

// value returns the value of a formula, or nil if the interpreter must evaluate it.
func (lib guardLib) value(L *lua.LState, f *formula) lua.LValue {
	v := lua.LNil
	switch f.op {
	case opVariable:
		return L.Get(f.arg)
	case opString:
		return f.text
	case opGlobal:
		v = get(threadOf(L).currentFrame.Parent.Fn.Env, f.text)
	case opIndex:
		if t, ok := lib.value(L, f.a).(*lua.LTable); ok {
			if key := lib.value(L, f.b); key != nil {
				v = get(t, key)
			}
		}
	default:
		if n, ok := lib.number(L, f); ok {
			return Number(n)
		}
	}
	if v == lua.LNil {
		return nil
	}
	return v
}

// number returns the value of a formula. ok is false if it is not a number, or if the interpreter must evaluate it.
func (lib guardLib) number(L *lua.LState, f *formula) (n float64, ok bool) {
	switch f.op {
	case opNumber:
		return f.n, true
	case opString, opVariable, opGlobal, opIndex:
		v, ok := lib.value(L, f).(lua.LNumber)
		return float64(v), ok
	case opLength:
		text, ok := lib.value(L, f.a).(lua.LString)
		return float64(len(text)), ok
	case opByte:
		text, ok := lib.value(L, f.a).(lua.LString)
		i, isNumber := lib.number(L, f.b)
		if !ok || !isNumber || !(i >= 1 && i <= float64(len(text))) || !lib.callsByte(L, f) {
			return 0, false
		}
		return float64(text[int(i)-1]), true
	}
	a, ok := lib.number(L, f.a)
	b := 0.0
	if ok && f.b != nil {
		b, ok = lib.number(L, f.b)
	}
	switch {
	case !ok:
	case f.op == opAdd:
		n = a + b
	case f.op == opSub:
		n = a - b
	case f.op == opMul:
		n = a * b
	case f.op == opMod:
		n = modulo(a, b)
	case f.op == opDiv:
		n = a / b
	case f.op == opPow:
		n = math.Pow(a, b)
	default:
		return compute(f.name, a, b, f.b == nil)
	}
	if n == 0 {
		n = 0 // like the interpreter, which has no -0
	}
	return n, ok
}

// callsByte reports whether the function of opByte is the library's string.byte.
func (lib guardLib) callsByte(L *lua.LState, f *formula) bool {
	if f.f != nil {
		return lib.value(L, f.f) == lib.stringByte
	}
	if !lib.byteIsMethod {
		if meta, ok := lib.typeMetas[lua.LTString].(*lua.LTable); ok {
			methods, ok := meta.RawGetString("__index").(*lua.LTable)
			lib.byteIsMethod = ok && methods.RawGetString("byte") == lib.stringByte
		}
	}
	return lib.byteIsMethod
}
