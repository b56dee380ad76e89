package sandbox

import (
	"slices"
	"strconv"

	"github.com/yuin/gopher-lua/ast"
)

// block rewrites the statements of a block.
func (r *rewriter) block(stmts []ast.Stmt) (out []ast.Stmt) {
	defer r.deeper()()
	for _, s := range stmts {
		if _, label := s.(*ast.LabelStmt); !label {
			r.lines[s.Line()] = true
			if r.coverage {
				out = append(out, at(&ast.FuncCallStmt{Expr: guard(nameLine, s, digits(s.Line(), s))}, s))
			}
		}
		tail := isTailCall(s)
		if tail { // the interpreter's stack trace has a line for each tail call
			out = append(out, at(&ast.FuncCallStmt{Expr: guard(nameFunc, s)}, s))
		}
		switch x := r.stmt(s).(type) {
		case *ast.ReturnStmt:
			out = append(out, r.recordReturn(x, tail)...)
		case *ast.BreakStmt:
			out = append(out, rewriteBreak(x)...)
		case *ast.LocalAssignStmt:
			out = append(out, r.localAssign(x)...)
		default:
			out = append(out, x)
		}
	}
	return out
}

// recordReturn adds the position of a return statement to the program's state, so that operators learn
// which line has decided. The position is stored after the value was computed, because functions
// that compute it also return. A tail call stores nothing: the called function returns instead.
func (r *rewriter) recordReturn(x *ast.ReturnStmt, tail bool) []ast.Stmt {
	note := at(&ast.AssignStmt{Lhs: []ast.Expr{ident(nameReturn, x)},
		Rhs: []ast.Expr{str(r.file+":"+strconv.Itoa(x.Line()), x)}}, x)
	last := len(x.Exprs) - 1
	if last != 0 && !isGrant(x) || tail || !calls(x.Exprs[last]) {
		return []ast.Stmt{note, x}
	}
	answer := at(&ast.LocalAssignStmt{Names: []string{nameAnswer}, Exprs: []ast.Expr{x.Exprs[last]}}, x)
	x.Exprs[last] = ident(nameAnswer, x)
	return []ast.Stmt{at(&ast.DoBlockStmt{Stmts: []ast.Stmt{answer, note, x}}, x)}
}

// isGrant reports whether x is "return true, {...}".
func isGrant(x *ast.ReturnStmt) bool {
	if len(x.Exprs) != 2 {
		return false
	}
	_, grants := x.Exprs[0].(*ast.TrueExpr)
	_, table := x.Exprs[1].(*ast.TableExpr)
	return grants && table
}

// calls reports whether the evaluation of an expression may call a function.
func calls(e ast.Expr) bool {
	switch e.(type) {
	case *ast.TrueExpr, *ast.FalseExpr, *ast.NilExpr, *ast.NumberExpr, *ast.StringExpr, *ast.IdentExpr,
		*ast.FunctionExpr, *ast.Comma3Expr:
		return false
	}
	return true
}

func isTailCall(s ast.Stmt) bool {
	x, ok := s.(*ast.ReturnStmt)
	if !ok || len(x.Exprs) != 1 {
		return false
	}
	call, ok := x.Exprs[0].(*ast.FuncCallExpr)
	return ok && !call.AdjustRet
}

// isLocalFunction reports whether s is "local function f() end". The parser returns the same node
// for "local f = function() end", but without a last line.
func isLocalFunction(s ast.Stmt) bool {
	x, ok := s.(*ast.LocalAssignStmt)
	return ok && x.LastLine() > 0
}

func (r *rewriter) stmt(s ast.Stmt) ast.Stmt {
	switch x := s.(type) {
	case *ast.AssignStmt:
		r.exprs(x.Rhs)
		return r.assign(x)
	case *ast.FuncCallStmt:
		r.call(x.Expr.(*ast.FuncCallExpr))
	case *ast.DoBlockStmt:
		x.Stmts = r.block(x.Stmts)
	case *ast.WhileStmt:
		x.Condition = branch(r.expr(x.Condition), false)
		x.Stmts = r.block(x.Stmts)
	case *ast.RepeatStmt:
		x.Stmts = r.block(x.Stmts)
		x.Condition = branch(r.expr(x.Condition), false)
	case *ast.IfStmt:
		x.Condition = branch(r.expr(x.Condition), false)
		x.Then, x.Else = r.block(x.Then), r.block(x.Else)
	case *ast.NumberForStmt:
		return r.numericFor(x)
	case *ast.GenericForStmt:
		r.exprs(x.Exprs)
		x.Stmts = append(r.box(x), r.block(x.Stmts)...)
		return rewriteGenericFor(x)
	case *ast.ReturnStmt:
		r.exprs(x.Exprs)
	}
	return s
}

// bound rewrites a bound of a numeric for loop, which may be a string with a number.
func (r *rewriter) bound(e ast.Expr, what string) ast.Expr {
	switch e = r.expr(e); e.(type) {
	case *ast.NumberExpr, *ast.ArithmeticOpExpr, *ast.UnaryLenOpExpr, *ast.UnaryMinusOpExpr:
		return e
	}
	return guard(nameNumber, e, single(e), str(what, e))
}

// rewriteGenericFor stores the values of a generic for loop in three local variables. gopher-lua handles
// missing values and calls in that place incorrectly.
func rewriteGenericFor(x *ast.GenericForStmt) ast.Stmt {
	names := []string{"(next)", "(state)", "(control)"}
	values := at(&ast.LocalAssignStmt{Names: names, Exprs: x.Exprs}, x)
	x.Exprs = []ast.Expr{ident(names[0], x), ident(names[1], x), ident(names[2], x)}
	return at(&ast.DoBlockStmt{Stmts: []ast.Stmt{values, x}}, x)
}

// assign rewrites an assignment whose right side was already rewritten. Assignments to tables and
// globals become calls of guards. All objects, keys and values are evaluated before the first
// assignment.
func (r *rewriter) assign(x *ast.AssignStmt) ast.Stmt {
	if len(x.Lhs) == 1 && len(x.Rhs) == 1 {
		return r.store(r.target(x.Lhs[0]), x.Rhs[0], x)
	}
	var out []ast.Stmt
	places := make([]place, len(x.Lhs))
	for i, l := range x.Lhs {
		p := r.target(l)
		if p.object != nil {
			object, key := "(object"+strconv.Itoa(i)+")", "(key"+strconv.Itoa(i)+")"
			out = append(out, at(&ast.LocalAssignStmt{Names: []string{object, key},
				Exprs: []ast.Expr{p.object, p.key}}, x))
			p.object, p.key = ident(object, x), ident(key, x)
		}
		places[i] = p
	}
	values := make([]string, len(x.Lhs))
	for i := range values {
		values[i] = "(value" + strconv.Itoa(i) + ")"
	}
	out = append(out, at(&ast.LocalAssignStmt{Names: values, Exprs: x.Rhs}, x))
	for i, place := range slices.Backward(places) { // in the order of Lua, from the right
		out = append(out, r.store(place, ident(values[i], x), x))
	}
	return at(&ast.DoBlockStmt{Stmts: out}, x)
}

// place is the target of an assignment: a table and a key, a global, or a local variable.
type place struct {
	object, key ast.Expr
	global      string
	local       *variable
}

func (r *rewriter) target(l ast.Expr) place {
	r.noteUse(l)
	switch x := l.(type) {
	case *ast.AttrGetExpr:
		return place{object: single(r.expr(x.Object)), key: single(r.expr(x.Key))}
	case *ast.IdentExpr:
		return place{local: r.scopes.uses[x].variable, global: x.Value}
	}
	panic("sandbox: an assignment to neither a name nor a field")
}

func (r *rewriter) store(p place, value ast.Expr, origin ast.PositionHolder) ast.Stmt {
	switch {
	case p.local != nil:
		return p.local.set(value, origin)
	case p.object == nil:
		return at(&ast.FuncCallStmt{Expr: guard(nameGlobal, origin, str(p.global, origin), single(value))}, origin)
	}
	return at(&ast.FuncCallStmt{Expr: guard(nameStore, origin, p.object, p.key, single(value))}, origin)
}
