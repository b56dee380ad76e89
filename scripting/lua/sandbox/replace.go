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

func (w *replacer) stmts(list []ast.Stmt) {
	defer w.deeper()()
	for _, s := range list {
		switch x := s.(type) {
		case *ast.AssignStmt:
			w.exprs(x.Lhs)
			w.exprs(x.Rhs)
		case *ast.LocalAssignStmt:
			w.exprs(x.Exprs)
		case *ast.FuncCallStmt:
			x.Expr = w.expr(x.Expr)
		case *ast.DoBlockStmt:
			w.stmts(x.Stmts)
		case *ast.WhileStmt:
			x.Condition = w.expr(x.Condition)
			w.stmts(x.Stmts)
		case *ast.RepeatStmt:
			x.Condition = w.expr(x.Condition)
			w.stmts(x.Stmts)
		case *ast.IfStmt:
			x.Condition = w.expr(x.Condition)
			w.stmts(x.Then)
			w.stmts(x.Else)
		case *ast.NumberForStmt:
			x.Init, x.Limit, x.Step = w.expr(x.Init), w.expr(x.Limit), w.expr(x.Step)
			w.stmts(x.Stmts)
		case *ast.GenericForStmt:
			w.exprs(x.Exprs)
			w.stmts(x.Stmts)
		case *ast.FuncDefStmt:
			w.stmts(x.Func.Stmts)
		case *ast.ReturnStmt:
			w.exprs(x.Exprs)
		}
		if w.after != nil {
			w.after(s)
		}
	}
}

func (w *replacer) exprs(list []ast.Expr) {
	for i := range list {
		list[i] = w.expr(list[i])
	}
}

// expr returns the replacement of an expression, or nil for nil.
func (w *replacer) expr(e ast.Expr) ast.Expr {
	defer w.deeper()()
	switch x := e.(type) {
	case nil:
		return nil
	case *ast.AttrGetExpr:
		x.Object, x.Key = w.expr(x.Object), w.expr(x.Key)
	case *ast.TableExpr:
		for _, f := range x.Fields {
			f.Key, f.Value = w.expr(f.Key), w.expr(f.Value)
		}
	case *ast.FuncCallExpr:
		x.Func, x.Receiver = w.expr(x.Func), w.expr(x.Receiver)
		w.exprs(x.Args)
	case *ast.LogicalOpExpr:
		x.Lhs, x.Rhs = w.expr(x.Lhs), w.expr(x.Rhs)
	case *ast.RelationalOpExpr:
		x.Lhs, x.Rhs = w.expr(x.Lhs), w.expr(x.Rhs)
	case *ast.ArithmeticOpExpr:
		x.Lhs, x.Rhs = w.expr(x.Lhs), w.expr(x.Rhs)
	case *ast.StringConcatOpExpr:
		list := []ast.Expr{w.expr(x.Lhs)}
		next, more := x.Rhs.(*ast.StringConcatOpExpr)
		for ; more; next, more = next.Rhs.(*ast.StringConcatOpExpr) {
			list, x = append(list, w.expr(next.Lhs)), next
		}
		return w.chain(append(list, w.expr(x.Rhs)))
	case *ast.UnaryMinusOpExpr:
		x.Expr = w.expr(x.Expr)
	case *ast.UnaryNotOpExpr:
		x.Expr = w.expr(x.Expr)
	case *ast.UnaryLenOpExpr:
		x.Expr = w.expr(x.Expr)
	case *ast.FunctionExpr:
		w.stmts(x.Stmts)
	}
	return w.each(e)
}
