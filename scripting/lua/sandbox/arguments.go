package sandbox

import (
	"cmp"
	"regexp"
	"strings"

	lua "github.com/yuin/gopher-lua"
	"github.com/yuin/gopher-lua/ast"
)

// Unknown stands for text that is only known at run time.
const Unknown = "\x00"

// maxEstimate is the length in bytes at which Argument.Text is cut.
const maxEstimate = 256

// Argument is what the source tells about a string that is passed to a function.
type Argument struct {
	Position
	Text    string // its beginning, which may contain Unknown
	Literal bool   // it is one constant
	More    bool   // further arguments follow
}

// Arguments returns the argument n, from 0, of each call of a function such as "redis.cmd". It runs no code. It follows
// the operator .., string.format and table.concat, and assumes that a variable has the value of the last assignment to its
// name above the call. So the result is an estimate, for warnings.
func (p *Program) Arguments(function string, n int) (list []Argument) {
	chunk, _, _ := parseChunk(p.Name, p.source) // it has been compiled
	x := estimator{exprs: map[ast.Expr]estimate{}, variables: map[string]estimate{}}
	w := replacer{after: x.assign}
	w.chain = func(operands []ast.Expr) ast.Expr {
		e := new(ast.StringConcatOpExpr)
		x.exprs[e] = x.join(operands, "")
		return e
	}
	w.each = func(e ast.Expr) ast.Expr {
		x.exprs[e] = x.evaluate(e)
		if call, ok := e.(*ast.FuncCallExpr); ok {
			if name, args := x.callee(call); name == function && n < len(args) {
				list = append(list, Argument{Position{p.Name, call.Line()}, x.text(args[n]), x.exprs[args[n]].literal, n+1 < len(args)})
			}
		}
		return e
	}
	_, _ = protected(func() (*lua.FunctionProto, error) { // errDeep only ends the list
		w.stmts(chunk)
		return nil, nil
	})
	return list
}

// estimate is what is known of a value. The zero value is nothing.
type estimate struct {
	global  string // such as "redis.cmd"
	text    string
	literal bool
}

type estimator struct {
	exprs     map[ast.Expr]estimate
	variables map[string]estimate
}

func cutEstimate(text string) string { return strings.Clone(text[:min(len(text), maxEstimate)]) }

func (est estimator) text(e ast.Expr) string {
	if v := est.exprs[e]; v.literal || v.text != "" {
		return v.text
	}
	return Unknown
}

func (est estimator) assign(s ast.Stmt) {
	set := func(name string, values []ast.Expr, i int) {
		delete(est.variables, name)
		if i < len(values) {
			est.variables[name] = est.exprs[values[i]]
		}
	}
	switch s := s.(type) {
	case *ast.LocalAssignStmt:
		for i, name := range s.Names {
			set(name, s.Exprs, i)
		}
	case *ast.AssignStmt:
		for i, target := range s.Lhs {
			if name, ok := target.(*ast.IdentExpr); ok {
				set(name.Value, s.Rhs, i)
			}
		}
	}
}

// evaluate returns the estimate of an expression whose parts have theirs.
func (est estimator) evaluate(e ast.Expr) estimate {
	switch e := e.(type) {
	case *ast.StringExpr:
		return estimate{text: cutEstimate(e.Value), literal: true}
	case *ast.IdentExpr:
		return cmp.Or(est.variables[e.Value], estimate{global: e.Value})
	case *ast.AttrGetExpr:
		return estimate{global: cutEstimate(est.exprs[e.Object].global + "." + est.text(e.Key))}
	case *ast.FuncCallExpr:
		switch name, args := est.callee(e); {
		case name == "string.format" && len(args) > 0:
			return est.format(est.text(args[0]), args[1:])
		case name == "table.concat" && len(args) == 1:
			return est.join(itemsOf(args[0]), "")
		case name == "table.concat" && len(args) == 2:
			return est.join(itemsOf(args[0]), est.text(args[1]))
		}
	}
	return estimate{}
}

func (est estimator) callee(call *ast.FuncCallExpr) (name string, args []ast.Expr) {
	switch name = est.exprs[call.Func].global; {
	case call.Receiver != nil:
		return "string." + call.Method, append([]ast.Expr{call.Receiver}, call.Args...)
	case name == "pcall" && len(call.Args) > 0:
		return est.exprs[call.Args[0]].global, call.Args[1:]
	}
	return name, call.Args
}

// itemsOf returns the items of a table constructor, or else several unknown ones.
func itemsOf(e ast.Expr) (items []ast.Expr) {
	t, ok := e.(*ast.TableExpr)
	if !ok {
		return make([]ast.Expr, 3)
	}
	for _, f := range t.Fields {
		items = append(items, f.Value)
	}
	return items
}

func (est estimator) join(list []ast.Expr, separator string) estimate {
	texts := make([]string, min(len(list), maxEstimate))
	for i := range texts {
		texts[i] = est.text(list[i])
	}
	return estimate{text: cutEstimate(strings.Join(texts, separator))}
}

var formatDirective = regexp.MustCompile(`%[-+ #\d.]*.`)

func (est estimator) format(format string, args []ast.Expr) estimate {
	return estimate{text: cutEstimate(formatDirective.ReplaceAllStringFunc(format, func(d string) (text string) {
		if d == "%%" || len(args) == 0 {
			return "%"
		}
		text, args = est.text(args[0]), args[1:]
		return text
	}))}
}
