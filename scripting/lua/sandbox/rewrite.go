package sandbox

import (
	"errors"
	"strconv"

	"github.com/yuin/gopher-lua/ast"
)

// Names of the functions that rewritten code calls. They are local variables of a function around
// the chunk. No source can contain these names.
const (
	nameConcat = "(concat)"
	nameStore  = "(store)"
	nameGlobal = "(global)"
	nameTable  = "(table)"
	nameObject = "(object)"
	nameKey    = "(key)"
	nameFunc   = "(function)"
	nameLine   = "(line)"
	nameMod    = "(mod)"
	nameNumber = "(number)"
	// nameOperate computes an operator of newer versions.
	nameOperate = "(operate)"
	// nameFormula computes an arithmetic expression, see formula.go.
	nameFormula = "(formula)"
	// nameGlobals is the table of globals.
	nameGlobals = "(globals)"
	// nameReturn is a variable with the position of the last return.
	nameReturn = "(return)"
	nameAnswer = "(answer)" // local variable with the returned value
)

// guardNames has the parameters of the function around the chunk.
var guardNames = []string{nameConcat, nameStore, nameGlobal, nameTable, nameObject, nameKey, nameFunc, nameMod, nameNumber, nameOperate,
	nameGlobals, nameFormula, nameLine, nameReturn}

// fieldPrefix is the prefix of field names in mentions.
const fieldPrefix = "."

// maxDepth is the maximum nesting of expressions and blocks.
const maxDepth = 1000

var errDeep = errors.New("expressions or blocks are nested too deeply")

// depth is the number of open expressions and blocks.
type depth int

// deeper increases the depth and panics with errDeep above maxDepth. The returned function
// decreases it.
func (d *depth) deeper() func() {
	*d++
	if *d > maxDepth {
		panic(errDeep)
	}
	return func() { *d-- }
}

// rewriter rewrites one chunk. Owned by compile.
type rewriter struct {
	depth
	scopes    *scopes
	mentions  map[string]bool
	names     map[string]bool
	lines     map[int]bool
	coverage  bool
	file      string
	tested    ast.Expr // the expression that is being compared with nil
	missing   missing
	formulas  []*formula
	inFormula bool // the current expression is part of a formula
	differs   []Call
}

// chunk returns a function with the guards as parameters. It returns the chunk as a function.
func (r *rewriter) chunk(stmts []ast.Stmt) []ast.Stmt {
	r.scopes = resolve(stmts)
	line := 1
	if len(stmts) > 0 {
		line = stmts[0].Line()
	}
	last := line
	if n := len(stmts); n > 0 {
		last = max(stmts[n-1].LastLine(), stmts[n-1].Line())
	}
	body := &ast.FunctionExpr{ParList: &ast.ParList{HasVargs: true}, Stmts: r.block(stmts)}
	body.SetLine(line)
	body.SetLastLine(last)
	inner := &ast.ReturnStmt{Exprs: []ast.Expr{body}}
	outer := &ast.FunctionExpr{ParList: &ast.ParList{Names: guardNames}, Stmts: []ast.Stmt{inner}}
	ret := &ast.ReturnStmt{Exprs: []ast.Expr{outer}}
	for _, n := range []ast.PositionHolder{inner, outer, ret} {
		n.SetLine(line)
		n.SetLastLine(last)
	}
	return []ast.Stmt{ret}
}

// at gives a new node the line numbers of the node that it replaces.
func at[T ast.PositionHolder](n T, origin ast.PositionHolder) T {
	n.SetLine(origin.Line())
	n.SetLastLine(max(origin.LastLine(), origin.Line()))
	return n
}

func ident(name string, origin ast.PositionHolder) ast.Expr {
	return at(&ast.IdentExpr{Value: name}, origin)
}

func digits(n int, origin ast.PositionHolder) ast.Expr {
	return at(&ast.NumberExpr{Value: strconv.Itoa(n)}, origin)
}

func str(s string, origin ast.PositionHolder) ast.Expr { return at(&ast.StringExpr{Value: s}, origin) }

// guard returns a call of a guard.
func guard(name string, origin ast.PositionHolder, args ...ast.Expr) *ast.FuncCallExpr {
	// The call returns one value. A tail call would lose the line.
	return at(&ast.FuncCallExpr{Func: ident(name, origin), Args: args, AdjustRet: true}, origin)
}

func (r *rewriter) exprs(list []ast.Expr) {
	for i := range list {
		list[i] = r.expr(list[i])
	}
}

// expr rewrites an expression.
func (r *rewriter) expr(e ast.Expr) ast.Expr {
	defer r.deeper()()
	if call := r.formula(e); call != nil {
		r.inFormula = true
		defer func() { r.inFormula = false }()
		return at(&ast.LogicalOpExpr{Operator: "or", Lhs: call, Rhs: r.expr(e)}, e)
	}
	r.noteUse(e)
	switch x := e.(type) {
	case *ast.StringExpr:
		r.names[x.Value] = true
		r.noteString(x)
	case *ast.NumberExpr:
		r.noteNumber(x)
	case *ast.IdentExpr:
		return r.name(x)
	case *ast.AttrGetExpr:
		r.field(x)
		x.Object, x.Key = r.expr(x.Object), r.expr(x.Key)
	case *ast.TableExpr:
		return r.table(x)
	case *ast.FuncCallExpr:
		r.call(x)
	case *ast.LogicalOpExpr:
		x.Lhs, x.Rhs = r.expr(x.Lhs), r.expr(x.Rhs)
		return foldLogical(x)
	case *ast.RelationalOpExpr:
		if _, ok := x.Rhs.(*ast.NilExpr); ok {
			r.tested = x.Lhs
		}
		x.Lhs, x.Rhs = r.expr(x.Lhs), r.expr(x.Rhs)
	case *ast.ArithmeticOpExpr:
		x.Lhs, x.Rhs = r.expr(x.Lhs), r.expr(x.Rhs)
		return rewriteArithmetic(x)
	case *ast.StringConcatOpExpr:
		return guard(nameConcat, x, r.operands(x)...)
	case *ast.UnaryMinusOpExpr:
		x.Expr = r.expr(x.Expr)
		if n, ok := constant(x.Expr); ok {
			return constantOf(-n, x)
		}
	case *ast.UnaryNotOpExpr:
		x.Expr = r.expr(x.Expr)
	case *ast.UnaryLenOpExpr:
		x.Expr = r.expr(x.Expr)
	case *ast.FunctionExpr:
		r.function(x)
		return guard(nameFunc, x, x)
	}
	return e
}

// name rewrites a variable that is read.
func (r *rewriter) name(x *ast.IdentExpr) ast.Expr {
	switch v := r.scopes.uses[x]; {
	case v.variable == nil && x.Value == "arg": // gopher-lua has a local of this name in each chunk
		return at(&ast.AttrGetExpr{Object: ident(nameGlobals, x), Key: str(x.Value, x)}, x)
	case v.variable == nil:
		r.mentions[x.Value] = true
	case v.boxed():
		return content(v.variable, x)
	}
	return x
}

// field records a field that a function reads from one of its local variables.
func (r *rewriter) field(x *ast.AttrGetExpr) {
	object, ok := x.Object.(*ast.IdentExpr)
	key, constant := x.Key.(*ast.StringExpr)
	if !ok || !constant || r.tested == x {
		return
	}
	if v := r.scopes.uses[object]; v.variable != nil && !v.outer && v.in.outer != nil {
		r.mentions[fieldPrefix+key.Value] = true
	}
}

// operands returns the operands of a .. b .. c, which associates to the right. Each operand yields
// one value.
func (r *rewriter) operands(x *ast.StringConcatOpExpr) (list []ast.Expr) {
	for {
		list = append(list, single(r.expr(x.Lhs)))
		next, ok := x.Rhs.(*ast.StringConcatOpExpr)
		if !ok || len(list) == 60 { // the rest becomes a concatenation of its own
			return append(list, single(r.expr(x.Rhs)))
		}
		x = next
	}
}

// single makes an expression yield exactly one value.
func single(e ast.Expr) ast.Expr {
	switch x := e.(type) {
	case *ast.FuncCallExpr:
		x.AdjustRet = true
	case *ast.Comma3Expr:
		x.AdjustRet = true
	}
	return e
}

// maxItems is the number of elements of a table constructor that gopher-lua stores correctly. It
// stores later ones over the first.
const maxItems = 49

func (r *rewriter) table(x *ast.TableExpr) ast.Expr {
	if isObject(x) {
		var args []ast.Expr
		for _, f := range x.Fields {
			args = append(args, r.expr(f.Key), single(r.expr(f.Value)))
		}
		return guard(nameObject, x, args...)
	}
	items := 0
	for i, f := range x.Fields {
		if f.Key != nil {
			f.Key, f.Value = r.key(f.Key), single(r.expr(f.Value)) // otherwise further values become elements
			continue
		}
		f.Value = r.expr(f.Value)
		items++
		if items <= maxItems {
			continue
		}
		place := digits(items, f.Value)
		if i == len(x.Fields)-1 && isMultiValue(f.Value) {
			x.Fields = x.Fields[:i]
			return guard(nameTable, x, x, place, f.Value)
		}
		f.Key, f.Value = place, single(f.Value)
	}
	return guard(nameTable, x, x)
}

// key rewrites a key of a table constructor. The interpreter must not store a large integer key itself.
func (r *rewriter) key(e ast.Expr) ast.Expr {
	e = r.expr(e)
	_, isString := e.(*ast.StringExpr)
	if n, isNumber := constant(e); isString || isNumber && n <= maxGap {
		return e
	}
	return guard(nameKey, e, single(e))
}

// isMultiValue reports whether an expression may yield more than one value.
func isMultiValue(e ast.Expr) bool {
	switch x := e.(type) {
	case *ast.FuncCallExpr:
		return !x.AdjustRet
	case *ast.Comma3Expr:
		return !x.AdjustRet
	}
	return false
}

func (r *rewriter) call(x *ast.FuncCallExpr) {
	r.noteCall(x)
	if x.Func != nil {
		x.Func = r.expr(x.Func)
	}
	if x.Receiver != nil {
		x.Receiver = r.expr(x.Receiver)
	}
	r.exprs(x.Args)
}

// function rewrites the body of a function.
func (r *rewriter) function(x *ast.FunctionExpr) {
	x.Stmts = append(r.box(x), r.block(x.Stmts)...)
}
