package sandbox

import "github.com/yuin/gopher-lua/ast"

// replacer replaces expressions of a source by the results of each, beginning with the inner ones.
// chain gets all operands of a .. b .. c together.
type replacer struct {
	depth
	each  func(ast.Expr) ast.Expr
	chain func(operands []ast.Expr) ast.Expr
	after func(ast.Stmt) // gets each statement after its parts; may be nil
}

func (r *replacer) stmts(list []ast.Stmt) {
	defer r.deeper()()
	for _, s := range list {
		switch x := s.(type) {
		case *ast.AssignStmt:
			r.exprs(x.Lhs)
			r.exprs(x.Rhs)
		case *ast.LocalAssignStmt:
			r.exprs(x.Exprs)
		case *ast.FuncCallStmt:
			x.Expr = r.expr(x.Expr)
		case *ast.DoBlockStmt:
			r.stmts(x.Stmts)
		case *ast.WhileStmt:
			x.Condition = r.expr(x.Condition)
			r.stmts(x.Stmts)
		case *ast.RepeatStmt:
			x.Condition = r.expr(x.Condition)
			r.stmts(x.Stmts)
		case *ast.IfStmt:
			x.Condition = r.expr(x.Condition)
			r.stmts(x.Then)
			r.stmts(x.Else)
		case *ast.NumberForStmt:
			x.Init, x.Limit, x.Step = r.expr(x.Init), r.expr(x.Limit), r.expr(x.Step)
			r.stmts(x.Stmts)
		case *ast.GenericForStmt:
			r.exprs(x.Exprs)
			r.stmts(x.Stmts)
		case *ast.FuncDefStmt:
			r.stmts(x.Func.Stmts)
		case *ast.ReturnStmt:
			r.exprs(x.Exprs)
		}
		if r.after != nil {
			r.after(s)
		}
	}
}

func (r *replacer) exprs(list []ast.Expr) {
	for i := range list {
		list[i] = r.expr(list[i])
	}
}

// expr returns the replacement of an expression, or nil for nil.
func (r *replacer) expr(e ast.Expr) ast.Expr {
	defer r.deeper()()
	switch x := e.(type) {
	case nil:
		return nil
	case *ast.AttrGetExpr:
		x.Object, x.Key = r.expr(x.Object), r.expr(x.Key)
	case *ast.TableExpr:
		for _, f := range x.Fields {
			f.Key, f.Value = r.expr(f.Key), r.expr(f.Value)
		}
	case *ast.FuncCallExpr:
		x.Func, x.Receiver = r.expr(x.Func), r.expr(x.Receiver)
		r.exprs(x.Args)
	case *ast.LogicalOpExpr:
		x.Lhs, x.Rhs = r.expr(x.Lhs), r.expr(x.Rhs)
	case *ast.RelationalOpExpr:
		x.Lhs, x.Rhs = r.expr(x.Lhs), r.expr(x.Rhs)
	case *ast.ArithmeticOpExpr:
		x.Lhs, x.Rhs = r.expr(x.Lhs), r.expr(x.Rhs)
	case *ast.StringConcatOpExpr:
		list := []ast.Expr{r.expr(x.Lhs)}
		next, more := x.Rhs.(*ast.StringConcatOpExpr)
		for ; more; next, more = next.Rhs.(*ast.StringConcatOpExpr) {
			list, x = append(list, r.expr(next.Lhs)), next
		}
		return r.chain(append(list, r.expr(x.Rhs)))
	case *ast.UnaryMinusOpExpr:
		x.Expr = r.expr(x.Expr)
	case *ast.UnaryNotOpExpr:
		x.Expr = r.expr(x.Expr)
	case *ast.UnaryLenOpExpr:
		x.Expr = r.expr(x.Expr)
	case *ast.FunctionExpr:
		r.stmts(x.Stmts)
	}
	return r.each(e)
}
