package sandbox

import (
	"slices"
	"strconv"

	lua "github.com/yuin/gopher-lua"
	"github.com/yuin/gopher-lua/ast"
)

// A numeric for loop that only assigns formulas to local variables has no other effects either, so it is one formula:
//
//	local ok, a, b = (formula)(index, variables..., start, limit, step)
//	if ok then variables = a, b else loop end
//
// The guard works on its copies of the variables. If it gives up, the interpreter runs the loop from the start.

// assignmentFormula is a statement in the body of such a loop.
type assignmentFormula struct {
	target int // argument of the guard
	value  *formula
}

// numericFor rewrites a numeric for loop.
func (r *rewriter) numericFor(x *ast.NumberForStmt) ast.Stmt {
	b := formulaBuilder{scopes: r.scopes}
	f, inside := b.loop(x)
	x.Init, x.Limit = r.bound(x.Init, "initial value"), r.bound(x.Limit, "limit")
	if x.Step == nil {
		x.Step = digits(1, x)
	}
	x.Step = r.bound(x.Step, "step")
	x.Stmts = append(r.box(x), r.block(x.Stmts)...)
	if f == nil || r.coverage {
		return x
	}
	bounds := at(&ast.LocalAssignStmt{Names: []string{"(start)", "(limit)", "(step)"}, Exprs: []ast.Expr{x.Init, x.Limit, x.Step}}, x)
	x.Init, x.Limit, x.Step = ident("(start)", x), ident("(limit)", x), ident("(step)", x)
	call := r.formulaCall(f, b.variables, inside, x)
	call.Args, call.AdjustRet = append(call.Args, x.Init, x.Limit, x.Step), false
	results := at(&ast.LocalAssignStmt{Names: []string{"(ok)"}, Exprs: []ast.Expr{call}}, x)
	choice := at(&ast.IfStmt{Condition: ident("(ok)", x), Else: []ast.Stmt{x}}, x)
	for i, a := range f.body {
		name := "(result" + strconv.Itoa(i) + ")"
		results.Names = append(results.Names, name)
		if v := b.variables[a.target-2]; !slices.Contains(inside, v) {
			choice.Then = append(choice.Then, v.set(ident(name, x), x))
		}
	}
	if len(choice.Then) == 0 { // see branch
		choice.Then = []ast.Stmt{at(&ast.LocalAssignStmt{Names: []string{nameAnswer}, Exprs: []ast.Expr{at(&ast.FalseExpr{}, x)}}, x)}
	}
	return at(&ast.DoBlockStmt{Stmts: []ast.Stmt{bounds, results, choice}}, x)
}

// loop returns the formula of a loop with the variables that are declared in it, or nil.
func (b *formulaBuilder) loop(x *ast.NumberForStmt) (f *formula, inside []*variable) {
	inside = slices.Clone(b.scopes.locals[x])
	f = &formula{op: opLoop, a: b.local(inside[0])}
	for _, stmt := range x.Stmts {
		var v *variable
		var values []ast.Expr
		switch s := stmt.(type) {
		case *ast.LocalAssignStmt:
			if len(s.Names) == 1 {
				v, values = b.scopes.locals[s][0], s.Exprs
				inside = append(inside, v)
			}
		case *ast.AssignStmt:
			if name, ok := s.Lhs[0].(*ast.IdentExpr); ok && len(s.Lhs) == 1 {
				v, values = b.scopes.uses[name].variable, s.Rhs
			}
		}
		if v == nil || len(values) != 1 || len(f.body) == maxVariables {
			return nil, nil
		}
		target, value := b.local(v), b.build(values[0])
		if target == nil || value == nil {
			return nil, nil
		}
		f.body = append(f.body, assignmentFormula{target.arg, value})
	}
	f.size = b.nodes
	if b.calls == 0 {
		return nil, nil
	}
	return f, inside
}

// loop runs the formula of a loop. It returns true and the target of each statement, or false.
//
// Source: Lua 5.1 §2.4.5.
func (lib guardLib) loop(L *lua.LState, f *formula) int {
	start, ok1 := L.Get(-3).(lua.LNumber)
	limit, ok2 := L.Get(-2).(lua.LNumber)
	step, ok3 := L.Get(-1).(lua.LNumber)
	if !ok1 || !ok2 || !ok3 {
		L.Push(lua.LFalse)
		return 1
	}
	for i := start - step + step; step > 0 && i <= limit || step <= 0 && i >= limit; i += step {
		lib.Spend(L, 1+f.size/2)
		L.Replace(f.a.arg, Number(float64(i)))
		for _, a := range f.body {
			n, ok := lib.number(L, a.value)
			if !ok {
				L.Push(lua.LFalse)
				return 1
			}
			L.Replace(a.target, Number(n))
		}
	}
	L.Push(lua.LTrue)
	for _, a := range f.body {
		L.Push(L.Get(a.target))
	}
	return 1 + len(f.body)
}
