package sandbox

import (
	"cmp"
	"maps"
	"slices"

	lua "github.com/yuin/gopher-lua"
	"github.com/yuin/gopher-lua/ast"
)

// Write is a place that changes data which existed before the call.
type Write struct {
	Position
	Name string // of the variable or field, as in the source
}

// DiscardedWrites returns the places where functions, those of Root, and those that they call change data
// that Reset restores. They are sorted by file and line.
//
// It follows the syntax trees with the values that the State has after loading, and runs no code. Variables that
// each call assigns before it reads them are scratch space, and are not reported. Values that depend on the
// results of functions are not followed.
func (s *State) DiscardedWrites(functions []*lua.LFunction) []Write {
	t := tracer{bodies: map[*lua.FunctionProto]functionSource{}, unparsed: map[*lua.FunctionProto]*Program{},
		active: map[*lua.LFunction]bool{}, builtins: map[lua.LValue]string{},
		read: map[cell]bool{}, exposed: map[cell]bool{}}
	for p := range s.programs {
		for _, proto := range p.functions {
			t.unparsed[proto] = p
		}
	}
	for _, name := range []string{"rawset", "pairs", "ipairs", "pcall"} {
		t.builtins[s.Global(name)] = name
	}
	if lib, ok := s.Global("table").(*lua.LTable); ok {
		t.builtins[lib.RawGetString("insert")], t.builtins[lib.RawGetString("remove")] = "insert", "remove"
	}
	delete(t.builtins, lua.LNil)
	entries := slices.Clone(s.roots)
	for _, fn := range functions {
		entries = append(entries, fn)
	}
	for _, fn := range entries {
		t.assigned, t.steps = map[cell]bool{}, 0
		t.call(fn, nil)
	}
	var list []Write
	for _, w := range t.writes {
		if w.key == nil || t.exposed[w.cell] || !t.read[w.cell] {
			list = append(list, w.Write)
		}
	}
	slices.SortStableFunc(list, func(a, b Write) int { return cmp.Or(cmp.Compare(a.File, b.File), cmp.Compare(a.Line, b.Line)) })
	return slices.CompactFunc(list, func(a, b Write) bool { return a.Position == b.Position })
}

// tracer finds the writes of functions. Its values are those of the loaded State, or nil if they are not known.
// The key of a cell is nil if it is not known.
type tracer struct {
	bodies   map[*lua.FunctionProto]functionSource
	unparsed map[*lua.FunctionProto]*Program
	builtins map[lua.LValue]string
	active   map[*lua.LFunction]bool // functions that are being traced
	steps    int
	assigned map[cell]bool // on every way to the current statement
	read     map[cell]bool
	exposed  map[cell]bool // read without being assigned
	writes   []cellWrite
}

type cellWrite struct {
	Write
	cell
}

// functionSource is the syntax tree of a function.
type functionSource struct {
	file   string
	scopes *scopes
	expr   *ast.FunctionExpr
}

// Limits of the effort for one function: expressions in all, and nested calls.
const (
	maxTraceSteps = 200_000
	maxTraceDepth = 32
)

// addProgram finds the syntax tree of each compiled function, by its line and its order within that line.
func (t *tracer) addProgram(p *Program) {
	chunk, _, _ := parseChunk(p.Name, p.source) // it has been compiled
	z := resolve(chunk)
	byLine := map[int][]*ast.FunctionExpr{}
	for _, x := range z.functions {
		byLine[x.Line()] = append(byLine[x.Line()], x)
	}
	for _, proto := range p.functions {
		delete(t.unparsed, proto)
		if list := byLine[proto.LineDefined]; len(list) > 0 {
			t.bodies[proto], byLine[proto.LineDefined] = functionSource{p.Name, z, list[0]}, list[1:]
		}
	}
}

// call traces a value if it is a function in Lua.
func (t *tracer) call(v lua.LValue, args []lua.LValue) {
	fn, _ := v.(*lua.LFunction)
	if fn == nil || fn.IsG || t.active[fn] || len(t.active) > maxTraceDepth || t.steps > maxTraceSteps {
		return
	}
	if p := t.unparsed[fn.Proto]; p != nil {
		t.addProgram(p)
	}
	if source, ok := t.bodies[fn.Proto]; ok {
		t.active[fn] = true
		f := tracedCall{t, source, fn, map[*variable]lua.LValue{}}
		f.declare(source.expr, args)
		f.block(source.expr.Stmts)
		delete(t.active, fn)
	}
}

// maybe traces code that does not always run.
func (t *tracer) maybe(f func()) {
	before := maps.Clone(t.assigned)
	t.steps += len(before)
	f()
	t.assigned = before
}

// load returns the value of a cell. If its key is not known, it traces the functions of the table, and returns
// one of its tables.
func (t *tracer) load(c cell) (v lua.LValue) {
	if c.table != nil && c.key == nil {
		for _, item := range Entries(c.table) {
			t.steps++
			if t.steps > maxTraceSteps {
				break
			}
			switch item.(type) {
			case *lua.LFunction:
				t.maybe(func() { t.call(item, nil) })
			case *lua.LTable:
				v = item
			}
		}
		return v
	}
	for i := 0; c.table != nil && i < maxIndexLoop; i++ {
		t.read[c] = true
		if t.assigned[c] {
			return nil
		}
		t.exposed[c] = true
		if v = get(c.table, c.key); v != lua.LNil {
			return v
		}
		meta, _ := metatableOf(c.table).(*lua.LTable)
		c.table = nil
		if meta != nil {
			c.table, _ = meta.RawGetString("__index").(*lua.LTable)
		}
	}
	return nil
}

// tracedCall is a call that a tracer follows.
type tracedCall struct {
	*tracer
	functionSource
	fn     *lua.LFunction
	locals map[*variable]lua.LValue // variables that the call has declared
}

func (tc tracedCall) declare(by ast.PositionHolder, values []lua.LValue) {
	for i, v := range tc.scopes.locals[by] {
		tc.locals[v] = nil
		if i < len(values) {
			tc.locals[v] = values[i]
		}
	}
}

// block traces statements, and reports whether they end with a return or break.
func (tc tracedCall) block(stmts []ast.Stmt) (leaves bool) {
	for _, s := range stmts {
		switch x := s.(type) {
		case *ast.AssignStmt:
			values := append(tc.exprs(x.Rhs...), make([]lua.LValue, len(x.Lhs))...)
			for i, target := range x.Lhs {
				tc.assign(target, values[i])
			}
		case *ast.LocalAssignStmt:
			tc.declare(x, nil) // a local function can use its own name
			tc.declare(x, tc.exprs(x.Exprs...))
		case *ast.FuncCallStmt:
			tc.value(x.Expr)
		case *ast.DoBlockStmt:
			leaves = tc.block(x.Stmts)
		case *ast.IfStmt:
			tc.branches(x)
		case *ast.WhileStmt:
			tc.value(x.Condition)
			tc.maybe(func() { tc.block(x.Stmts) })
		case *ast.RepeatStmt:
			tc.block(x.Stmts)
			tc.value(x.Condition)
		case *ast.NumberForStmt:
			tc.exprs(x.Init, x.Limit, x.Step)
			tc.declare(x, nil)
			tc.maybe(func() { tc.block(x.Stmts) })
		case *ast.GenericForStmt:
			element := tc.exprs(x.Exprs...)[0] // see invoke
			tc.declare(x, []lua.LValue{nil, element})
			tc.maybe(func() { tc.block(x.Stmts) })
		case *ast.ReturnStmt:
			tc.exprs(x.Exprs...)
			return true
		case *ast.BreakStmt:
			return true
		}
	}
	return leaves
}

func (tc tracedCall) branches(x *ast.IfStmt) {
	tc.value(x.Condition)
	var then map[cell]bool
	tc.maybe(func() {
		if !tc.block(x.Then) {
			then = tc.assigned
		}
	})
	switch leaves := tc.block(x.Else); {
	case then == nil:
	case leaves:
		tc.tracer.assigned = then
	default:
		maps.DeleteFunc(tc.assigned, func(c cell, _ bool) bool { return !then[c] })
	}
}

func (tc tracedCall) assign(target ast.Expr, value lua.LValue) {
	if x, ok := target.(*ast.IdentExpr); ok {
		v := tc.scopes.uses[x].variable
		if _, local := tc.locals[v]; local {
			tc.locals[v] = value
			return
		}
	}
	c, _ := tc.place(target)
	tc.write(c, target)
}

func (tc tracedCall) write(c cell, target ast.Expr) {
	if c.table == nil {
		return
	}
	tc.tracer.writes = append(tc.writes, cellWrite{Write{Position{tc.file, target.Line()}, sourceName(target)}, c})
	if c.key != nil {
		tc.assigned[c] = true
	}
}

// sourceName returns a variable or field as it is written, without computed keys.
func sourceName(e ast.Expr) string {
	switch x := e.(type) {
	case *ast.IdentExpr:
		return x.Value
	case *ast.AttrGetExpr:
		if key, ok := x.Key.(*ast.StringExpr); ok {
			return sourceName(x.Object) + "." + clip(key.Value)
		}
		return sourceName(x.Object) + "[...]"
	}
	return "(...)"
}

// place returns the cell of a variable or field, or the value of a variable that is not in a cell.
func (tc tracedCall) place(e ast.Expr) (cell, lua.LValue) {
	if x, ok := e.(*ast.AttrGetExpr); ok {
		t, _ := tc.value(x.Object).(*lua.LTable)
		return cell{t, tc.value(x.Key)}, nil
	}
	x := e.(*ast.IdentExpr)
	v := tc.scopes.uses[x].variable
	if v == nil {
		return cell{tc.fn.Env, lua.LString(x.Value)}, nil
	}
	if value, local := tc.locals[v]; local {
		return cell{}, value
	}
	if i := slices.Index(tc.fn.Proto.DbgUpvalues, boxPrefix+v.name); i >= 0 {
		return cell{tc.fn.Upvalues[i].Value().(*lua.LTable), lua.LNumber(1)}, nil
	}
	if i := slices.Index(tc.fn.Proto.DbgUpvalues, v.name); i >= 0 {
		return cell{}, tc.fn.Upvalues[i].Value()
	}
	return cell{}, nil
}

func (tc tracedCall) exprs(list ...ast.Expr) (values []lua.LValue) {
	for _, e := range list {
		values = append(values, tc.value(e))
	}
	return values
}

// value traces an expression and returns its value.
func (tc tracedCall) value(e ast.Expr) (v lua.LValue) {
	tc.tracer.steps++
	switch x := e.(type) {
	case *ast.StringExpr:
		return lua.LString(x.Value)
	case *ast.IdentExpr, *ast.AttrGetExpr:
		c, v := tc.place(e)
		return cmp.Or(v, tc.load(c))
	case *ast.FuncCallExpr:
		return tc.invoke(x)
	case *ast.FunctionExpr:
		tc.declare(x, nil)
		tc.maybe(func() { tc.block(x.Stmts) })
	case *ast.TableExpr:
		for _, field := range x.Fields {
			tc.exprs(field.Key, field.Value)
		}
	case *ast.LogicalOpExpr:
		left := tc.value(x.Lhs)
		tc.maybe(func() { v = tc.value(x.Rhs) })
		if _, ok := left.(*lua.LTable); ok && x.Operator == "or" {
			return left
		}
		if _, ok := v.(*lua.LTable); !ok {
			return nil
		}
	case *ast.RelationalOpExpr:
		tc.exprs(x.Lhs, x.Rhs)
	case *ast.ArithmeticOpExpr:
		tc.exprs(x.Lhs, x.Rhs)
	case *ast.StringConcatOpExpr:
		tc.exprs(x.Lhs, x.Rhs)
	case *ast.UnaryMinusOpExpr:
		tc.value(x.Expr)
	case *ast.UnaryNotOpExpr:
		tc.value(x.Expr)
	case *ast.UnaryLenOpExpr:
		tc.value(x.Expr)
	}
	return v
}

// invoke traces a call. For pairs and ipairs it returns an element of the table.
func (tc tracedCall) invoke(x *ast.FuncCallExpr) lua.LValue {
	callee, args := tc.value(x.Func), []lua.LValue(nil)
	if x.Receiver != nil {
		self, _ := tc.value(x.Receiver).(*lua.LTable)
		callee = tc.load(cell{self, lua.LString(x.Method)})
		if self != nil {
			args = append(args, self)
		}
	}
	args = append(args, tc.exprs(x.Args...)...)
	if len(x.Args) == 0 {
		tc.call(callee, args)
		return nil
	}
	first, _ := args[0].(*lua.LTable)
	switch tc.builtins[callee] {
	case "rawset", "insert", "remove":
		tc.write(cell{table: first}, x.Args[0])
	case "pairs", "ipairs":
		return tc.load(cell{table: first})
	case "pcall":
		tc.call(args[0], args[1:])
	default:
		tc.call(callee, args)
		if fn, _ := callee.(*lua.LFunction); fn == nil || fn.IsG {
			for _, callback := range args {
				tc.maybe(func() { tc.call(callback, nil) })
			}
		}
	}
	return nil
}
