package sandbox

import (
	lua "github.com/yuin/gopher-lua"
	"github.com/yuin/gopher-lua/ast"
)

// variable is a local variable of a source.
type variable struct {
	name     string
	in       *function
	captured bool // an inner function uses it
	assigned bool // it is assigned after its declaration
}

// boxed reports whether several functions share a variable that changes. The variable then holds a
// table, whose first element is the value.
func (v *variable) boxed() bool { return v.captured && v.assigned }

// function is the state of a function body in resolve.
type function struct {
	outer  *function
	blocks []map[string]*variable // local variables of each open block
}

// scopes maps names to local variables. A name that is missing in uses is a global.
type scopes struct {
	depth
	fn        *function           // the innermost function
	functions []*ast.FunctionExpr // in the order of the source
	uses      map[*ast.IdentExpr]use
	locals    map[ast.PositionHolder][]*variable // by the statement or function that declares them
}

// use is an occurrence of a local variable.
type use struct {
	*variable
	outer bool // the variable belongs to an enclosing function
}

// resolve finds the local variables of a chunk. It replaces the statements "function a.b:c() end"
// by assignments.
func resolve(chunk []ast.Stmt) *scopes {
	z := &scopes{uses: map[*ast.IdentExpr]use{}, locals: map[ast.PositionHolder][]*variable{}}
	z.fn = &function{}
	z.block(chunk)
	return z
}

func (ss *scopes) open()  { ss.fn.blocks = append(ss.fn.blocks, map[string]*variable{}) }
func (ss *scopes) close() { ss.fn.blocks = ss.fn.blocks[:len(ss.fn.blocks)-1] }

// declare adds variables to the innermost block.
func (ss *scopes) declare(by ast.PositionHolder, names ...string) {
	for _, n := range names {
		v := &variable{name: n, in: ss.fn}
		ss.fn.blocks[len(ss.fn.blocks)-1][n] = v
		ss.locals[by] = append(ss.locals[by], v)
	}
}

// name resolves an occurrence of a name.
func (ss *scopes) name(x *ast.IdentExpr) {
	for f := ss.fn; f != nil; f = f.outer {
		for i := len(f.blocks) - 1; i >= 0; i-- {
			if v := f.blocks[i][x.Value]; v != nil {
				v.captured = v.captured || f != ss.fn
				ss.uses[x] = use{v, f != ss.fn}
				return
			}
		}
	}
}

func (ss *scopes) block(stmts []ast.Stmt) {
	defer ss.deeper()()
	ss.open()
	ss.stmts(stmts)
	ss.close()
}

func (ss *scopes) stmts(stmts []ast.Stmt) {
	for i, s := range stmts {
		if x, ok := s.(*ast.FuncDefStmt); ok {
			stmts[i] = assignment(x)
		}
		ss.stmt(stmts[i])
	}
}

// assignment returns the assignment for function a.b:c() end.
func assignment(x *ast.FuncDefStmt) ast.Stmt {
	target := x.Name.Func
	if x.Name.Method != "" {
		target = at(&ast.AttrGetExpr{Object: x.Name.Receiver, Key: str(x.Name.Method, x)}, x)
		x.Func.ParList.Names = append([]string{"self"}, x.Func.ParList.Names...)
	}
	return at(&ast.AssignStmt{Lhs: []ast.Expr{target}, Rhs: []ast.Expr{x.Func}}, x)
}

func (ss *scopes) stmt(s ast.Stmt) {
	switch x := s.(type) {
	case *ast.AssignStmt:
		ss.exprs(x.Rhs...)
		ss.exprs(x.Lhs...)
		for _, l := range x.Lhs {
			if id, ok := l.(*ast.IdentExpr); ok && ss.uses[id].variable != nil {
				ss.uses[id].assigned = true
			}
		}
	case *ast.LocalAssignStmt:
		if isLocalFunction(x) {
			ss.declare(x, x.Names...)
			ss.exprs(x.Exprs...)
			return
		}
		ss.exprs(x.Exprs...)
		ss.declare(x, x.Names...)
	case *ast.FuncCallStmt:
		ss.expr(x.Expr)
	case *ast.DoBlockStmt:
		ss.block(x.Stmts)
	case *ast.WhileStmt:
		ss.expr(x.Condition)
		ss.block(x.Stmts)
	case *ast.RepeatStmt:
		ss.open()
		ss.stmts(x.Stmts)
		ss.expr(x.Condition) // the condition can use the local variables of the body
		ss.close()
	case *ast.IfStmt:
		ss.expr(x.Condition)
		ss.block(x.Then)
		ss.block(x.Else)
	case *ast.NumberForStmt:
		ss.exprs(x.Init, x.Limit, x.Step)
		ss.loop(x, x.Stmts, x.Name)
	case *ast.GenericForStmt:
		ss.exprs(x.Exprs...)
		ss.loop(x, x.Stmts, x.Names...)
	case *ast.ReturnStmt:
		ss.exprs(x.Exprs...)
	}
}

func (ss *scopes) loop(by ast.Stmt, body []ast.Stmt, names ...string) {
	ss.open()
	ss.declare(by, names...)
	ss.block(body)
	ss.close()
}

func (ss *scopes) exprs(list ...ast.Expr) {
	for _, e := range list {
		ss.expr(e)
	}
}

func (ss *scopes) expr(e ast.Expr) {
	defer ss.deeper()()
	switch x := e.(type) {
	case *ast.IdentExpr:
		ss.name(x)
	case *ast.AttrGetExpr:
		ss.exprs(x.Object, x.Key)
	case *ast.TableExpr:
		for _, f := range x.Fields {
			ss.exprs(f.Key, f.Value)
		}
	case *ast.FuncCallExpr:
		ss.exprs(x.Func, x.Receiver)
		ss.exprs(x.Args...)
	case *ast.LogicalOpExpr:
		ss.exprs(x.Lhs, x.Rhs)
	case *ast.RelationalOpExpr:
		ss.exprs(x.Lhs, x.Rhs)
	case *ast.ArithmeticOpExpr:
		ss.exprs(x.Lhs, x.Rhs)
	case *ast.StringConcatOpExpr:
		ss.exprs(x.Lhs, x.Rhs)
	case *ast.UnaryMinusOpExpr:
		ss.expr(x.Expr)
	case *ast.UnaryNotOpExpr:
		ss.expr(x.Expr)
	case *ast.UnaryLenOpExpr:
		ss.expr(x.Expr)
	case *ast.FunctionExpr:
		ss.function(x)
	}
}

func (ss *scopes) function(x *ast.FunctionExpr) {
	ss.functions = append(ss.functions, x)
	ss.fn = &function{outer: ss.fn}
	ss.open()
	ss.declare(x, x.ParList.Names...)
	if x.ParList.HasVargs {
		ss.declare(x, "arg") // in Lua 5.1 such functions have this local variable
	}
	ss.block(x.Stmts)
	ss.fn = ss.fn.outer
}

// In gopher-lua a function accesses the local variables around it in the registers of their
// function until that returns. It loses them if an error, a break or a goto leaves their block. So
// here a function gets the values when it is created, see State.captureLocals. A variable that is
// assigned later and used by an inner function becomes a table with one element, which all
// functions share.

// boxPrefix is the prefix of local variables with such a table.
const boxPrefix = "(box) "

// content returns the expression for the value of a boxed variable.
func content(v *variable, origin ast.PositionHolder) *ast.AttrGetExpr {
	return at(&ast.AttrGetExpr{Object: ident(boxPrefix+v.name, origin), Key: digits(1, origin)}, origin)
}

// boxed returns the expression for a new box with a value.
func boxed(value ast.Expr, origin ast.PositionHolder) ast.Expr {
	return guard(nameTable, origin, at(&ast.TableExpr{Fields: []*ast.Field{{Value: single(value)}}}, origin))
}

// box returns the statements that create the boxes of parameters and loop variables.
func (r *rewriter) box(by ast.PositionHolder) (out []ast.Stmt) {
	for _, v := range r.scopes.locals[by] {
		if v.boxed() {
			out = append(out, at(&ast.LocalAssignStmt{Names: []string{boxPrefix + v.name},
				Exprs: []ast.Expr{boxed(ident(v.name, by), by)}}, by))
		}
	}
	return out
}

// localAssign rewrites local a, b = x, y.
func (r *rewriter) localAssign(x *ast.LocalAssignStmt) []ast.Stmt {
	vars := r.scopes.locals[x]
	if isLocalFunction(x) {
		return r.localFunction(x, vars[0])
	}
	r.exprs(x.Exprs)
	out := []ast.Stmt{x}
	known := len(x.Exprs) // further variables are nil, or get values from the last expression
	if n := len(x.Exprs); 0 < n && n < len(vars) && isMultiValue(x.Exprs[n-1]) {
		known--
	}
	for i, v := range vars {
		switch {
		case !v.boxed():
			continue
		case i < known:
			x.Names[i], x.Exprs[i] = boxPrefix+v.name, boxed(x.Exprs[i], x)
		default:
			out = append(out, at(&ast.LocalAssignStmt{Names: []string{boxPrefix + v.name},
				Exprs: []ast.Expr{boxed(ident(v.name, x), x)}}, x))
		}
	}
	return out
}

// localFunction rewrites local function f() end. The function can use its own name.
func (r *rewriter) localFunction(x *ast.LocalAssignStmt, v *variable) []ast.Stmt {
	fn := x.Exprs[0].(*ast.FunctionExpr)
	r.function(fn)
	if !v.boxed() {
		return []ast.Stmt{x, at(&ast.FuncCallStmt{Expr: guard(nameFunc, x, ident(v.name, x))}, x)}
	}
	empty := boxed(at(&ast.NilExpr{}, x), x)
	return []ast.Stmt{
		at(&ast.LocalAssignStmt{Names: []string{boxPrefix + v.name}, Exprs: []ast.Expr{empty}}, x),
		v.set(guard(nameFunc, fn, fn), x),
	}
}

// set returns the assignment variable = value. If gopher-lua computes a value in several steps,
// only the last one may write to the variable.
func (v *variable) set(value ast.Expr, origin ast.PositionHolder) ast.Stmt {
	if v.boxed() {
		return at(&ast.AssignStmt{Lhs: []ast.Expr{content(v, origin)}, Rhs: []ast.Expr{value}}, origin)
	}
	set := at(&ast.AssignStmt{Lhs: []ast.Expr{ident(v.name, origin)}, Rhs: []ast.Expr{value}}, origin)
	switch value.(type) {
	case *ast.FuncCallExpr, *ast.LogicalOpExpr:
		made := at(&ast.LocalAssignStmt{Names: []string{"(value)"}, Exprs: []ast.Expr{value}}, origin)
		set.Rhs[0] = ident("(value)", origin)
		return at(&ast.DoBlockStmt{Stmts: []ast.Stmt{made, set}}, origin)
	}
	return set
}

// captureLocals gives a new function the values of the local variables around it.
func (s *State) captureLocals(L *lua.LState, fn *lua.LFunction) {
	open := 0
	for _, u := range fn.Upvalues {
		if !u.IsClosed() {
			open++
		}
	}
	s.Charge(L, costClosure+open*costShared)
	if open == 0 {
		return
	}
	cells := make([]lua.Upvalue, open)
	for i, u := range fn.Upvalues {
		if !u.IsClosed() {
			open--
			cells[open].SetValue(u.Value())
			fn.Upvalues[i] = &cells[open]
		}
	}
}
