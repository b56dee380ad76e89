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
	if c.t != nil && c.key == nil {
		for _, item := range Entries(c.t) {
			if t.steps++; t.steps > maxTraceSteps {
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
	for i := 0; c.t != nil && i < maxIndexLoop; i++ {
		if t.read[c] = true; t.assigned[c] {
			return nil
		}
		t.exposed[c] = true
		if v = get(c.t, c.key); v != lua.LNil {
			return v
		}
		meta, _ := metatableOf(c.t).(*lua.LTable)
		if c.t = nil; meta != nil {
			c.t, _ = meta.RawGetString("__index").(*lua.LTable)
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

func (f tracedCall) declare(by ast.PositionHolder, values []lua.LValue) {
	for i, v := range f.scopes.locals[by] {
		if f.locals[v] = nil; i < len(values) {
			f.locals[v] = values[i]
		}
	}
}

// block traces statements, and reports whether they end with a return or break.
func (f tracedCall) block(stmts []ast.Stmt) (leaves bool) {
	for _, s := range stmts {
		switch x := s.(type) {
		case *ast.AssignStmt:
			values := append(f.exprs(x.Rhs...), make([]lua.LValue, len(x.Lhs))...)
			for i, target := range x.Lhs {
				f.assign(target, values[i])
			}
		case *ast.LocalAssignStmt:
			f.declare(x, nil) // a local function can use its own name
			f.declare(x, f.exprs(x.Exprs...))
		case *ast.FuncCallStmt:
			f.value(x.Expr)
		case *ast.DoBlockStmt:
			leaves = f.block(x.Stmts)
		case *ast.IfStmt:
			f.branches(x)
		case *ast.WhileStmt:
			f.value(x.Condition)
			f.maybe(func() { f.block(x.Stmts) })
		case *ast.RepeatStmt:
			f.block(x.Stmts)
			f.value(x.Condition)
		case *ast.NumberForStmt:
			f.exprs(x.Init, x.Limit, x.Step)
			f.declare(x, nil)
			f.maybe(func() { f.block(x.Stmts) })
		case *ast.GenericForStmt:
			element := f.exprs(x.Exprs...)[0] // see invoke
			f.declare(x, []lua.LValue{nil, element})
			f.maybe(func() { f.block(x.Stmts) })
		case *ast.ReturnStmt:
			f.exprs(x.Exprs...)
			return true
		case *ast.BreakStmt:
			return true
		}
	}
	return leaves
}

func (f tracedCall) branches(x *ast.IfStmt) {
	f.value(x.Condition)
	var then map[cell]bool
	f.maybe(func() {
		if !f.block(x.Then) {
			then = f.assigned
		}
	})
	switch leaves := f.block(x.Else); {
	case then == nil:
	case leaves:
		f.tracer.assigned = then
	default:
		maps.DeleteFunc(f.assigned, func(c cell, _ bool) bool { return !then[c] })
	}
}

func (f tracedCall) assign(target ast.Expr, value lua.LValue) {
	if x, ok := target.(*ast.IdentExpr); ok {
		v := f.scopes.uses[x].variable
		if _, local := f.locals[v]; local {
			f.locals[v] = value
			return
		}
	}
	c, _ := f.place(target)
	f.write(c, target)
}

func (f tracedCall) write(c cell, target ast.Expr) {
	if c.t == nil {
		return
	}
	f.tracer.writes = append(f.writes, cellWrite{Write{Position{f.file, target.Line()}, sourceName(target)}, c})
	if c.key != nil {
		f.assigned[c] = true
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
func (f tracedCall) place(e ast.Expr) (cell, lua.LValue) {
	if x, ok := e.(*ast.AttrGetExpr); ok {
		t, _ := f.value(x.Object).(*lua.LTable)
		return cell{t, f.value(x.Key)}, nil
	}
	x := e.(*ast.IdentExpr)
	v := f.scopes.uses[x].variable
	if v == nil {
		return cell{f.fn.Env, lua.LString(x.Value)}, nil
	}
	if value, local := f.locals[v]; local {
		return cell{}, value
	}
	if i := slices.Index(f.fn.Proto.DbgUpvalues, boxPrefix+v.name); i >= 0 {
		return cell{f.fn.Upvalues[i].Value().(*lua.LTable), lua.LNumber(1)}, nil
	}
	if i := slices.Index(f.fn.Proto.DbgUpvalues, v.name); i >= 0 {
		return cell{}, f.fn.Upvalues[i].Value()
	}
	return cell{}, nil
}

func (f tracedCall) exprs(list ...ast.Expr) (values []lua.LValue) {
	for _, e := range list {
		values = append(values, f.value(e))
	}
	return values
}

// value traces an expression and returns its value.
func (f tracedCall) value(e ast.Expr) (v lua.LValue) {
	f.tracer.steps++
	switch x := e.(type) {
	case *ast.StringExpr:
		return lua.LString(x.Value)
	case *ast.IdentExpr, *ast.AttrGetExpr:
		c, v := f.place(e)
		return cmp.Or(v, f.load(c))
	case *ast.FuncCallExpr:
		return f.invoke(x)
	case *ast.FunctionExpr:
		f.declare(x, nil)
		f.maybe(func() { f.block(x.Stmts) })
	case *ast.TableExpr:
		for _, field := range x.Fields {
			f.exprs(field.Key, field.Value)
		}
	case *ast.LogicalOpExpr:
		left := f.value(x.Lhs)
		f.maybe(func() { v = f.value(x.Rhs) })
		if _, ok := left.(*lua.LTable); ok && x.Operator == "or" {
			return left
		}
		if _, ok := v.(*lua.LTable); !ok {
			return nil
		}
	case *ast.RelationalOpExpr:
		f.exprs(x.Lhs, x.Rhs)
	case *ast.ArithmeticOpExpr:
		f.exprs(x.Lhs, x.Rhs)
	case *ast.StringConcatOpExpr:
		f.exprs(x.Lhs, x.Rhs)
	case *ast.UnaryMinusOpExpr:
		f.value(x.Expr)
	case *ast.UnaryNotOpExpr:
		f.value(x.Expr)
	case *ast.UnaryLenOpExpr:
		f.value(x.Expr)
	}
	return v
}

// invoke traces a call. For pairs and ipairs it returns an element of the table.
func (f tracedCall) invoke(x *ast.FuncCallExpr) lua.LValue {
	callee, args := f.value(x.Func), []lua.LValue(nil)
	if x.Receiver != nil {
		self, _ := f.value(x.Receiver).(*lua.LTable)
		if callee = f.load(cell{self, lua.LString(x.Method)}); self != nil {
			args = append(args, self)
		}
	}
	if args = append(args, f.exprs(x.Args...)...); len(x.Args) == 0 {
		f.call(callee, args)
		return nil
	}
	first, _ := args[0].(*lua.LTable)
	switch f.builtins[callee] {
	case "rawset", "insert", "remove":
		f.write(cell{t: first}, x.Args[0])
	case "pairs", "ipairs":
		return f.load(cell{t: first})
	case "pcall":
		f.call(args[0], args[1:])
	default:
		f.call(callee, args)
		if fn, _ := callee.(*lua.LFunction); fn == nil || fn.IsG {
			for _, callback := range args {
				f.maybe(func() { f.call(callback, nil) })
			}
		}
	}
	return nil
}
