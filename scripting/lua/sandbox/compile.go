package sandbox

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	lua "github.com/yuin/gopher-lua"
	"github.com/yuin/gopher-lua/ast"
	"github.com/yuin/gopher-lua/parse"
)

// maxSource is the maximum size of a source in bytes.
const maxSource = 1 << 20

// Program is a compiled chunk. Immutable. Any number of States may run it.
type Program struct {
	// Name is the file name in errors.
	Name string
	// Lines has the sorted numbers of the lines with a statement.
	Lines []int
	// Missing has the calls of functions that scripts cannot use.
	Missing []Call
	// Differs has the places that probably rely on a difference from Lua 5.1, see Differences.
	Differs []Call

	proto     *lua.FunctionProto
	functions []*lua.FunctionProto // of the chunk, in the order of the source
	formulas  []*formula
	mentions  map[string]bool // global names read, and names of fields
	names     map[string]bool // constant strings
	spaced    []string        // the constants that have a space, see provenance
	source    string
}

// Mentions reports whether the source reads the global name.
func (p *Program) Mentions(name string) bool { return p.mentions[name] }

// Uses reports whether a function reads a field of its arguments or local variables, except to
// compare it with nil.
func (p *Program) Uses(field string) bool { return p.mentions[fieldPrefix+field] }

// Names reports whether the source has the constant string text. Keys count too.
func (p *Program) Names(text string) bool { return p.names[text] }

// SyntaxError is the error of a source that cannot be compiled.
type SyntaxError struct {
	File    string
	Line    int
	Problem string
	Remedy  string // "" = none
}

// Error returns FILE:LINE: PROBLEM; REMEDY.
func (e *SyntaxError) Error() string {
	s := fmt.Sprintf("%s:%d: %s", e.File, e.Line, e.Problem)
	if e.Remedy != "" {
		s += "; " + e.Remedy
	}
	return s
}

// Compile compiles a chunk. The error is a *SyntaxError.
func Compile(name, source string) (*Program, error) { return compile(name, source, rewriter{}) }

// CompileForCoverage compiles a chunk whose States call Options.Line before each statement.
func CompileForCoverage(name, source string) (*Program, error) {
	return compile(name, source, rewriter{coverage: true})
}

func compile(name, source string, r rewriter) (*Program, error) {
	if errLayout != nil {
		return nil, &SyntaxError{File: name, Line: 1, Problem: "this program was built with a version of gopher-lua that the sandbox cannot confine: " + errLayout.Error(),
			Remedy: "build it with the version of github.com/yuin/gopher-lua that LuneMQ's go.mod names"}
	}
	if len(source) > maxSource {
		return nil, &SyntaxError{File: name, Line: 1, Problem: fmt.Sprintf("the source is longer than %d bytes", maxSource), Remedy: "split it into modules and load them with require"}
	}
	if strings.HasPrefix(source, "\x1b") {
		return nil, &SyntaxError{File: name, Line: 1, Problem: "this is bytecode", Remedy: "scripts are loaded as source only"}
	}
	source = strings.TrimPrefix(source, "\ufeff") // some editors write a byte order mark
	if strings.HasPrefix(source, "#") {           // skip a line for shells
		source = "--" + source
	}
	r.file, r.missing.read = name, map[string]bool{}
	r.mentions, r.names, r.lines = map[string]bool{}, map[string]bool{}, map[int]bool{}
	proto, err := protected(func() (*lua.FunctionProto, error) {
		chunk, escapes, err := parseChunk(name, source)
		if err != nil {
			return nil, err
		}
		for _, line := range escapes {
			r.differs = append(r.differs, Call{Position{name, line}, "string", `\x, \u and \z are escape sequences here; Lua 5.1 reads the letter`})
		}
		return lua.Compile(r.chunk(chunk), name)
	})
	if err != nil {
		return nil, explain(name, source, err)
	}
	chunkOf(proto).LineDefined = 0 // as in Lua
	p := &Program{Name: name, proto: proto, mentions: r.mentions, names: r.names, Missing: r.missing.list(),
		Differs: r.differs, source: source, formulas: r.formulas}
	p.addFunctions(chunkOf(proto))
	for l := range r.lines {
		p.Lines = append(p.Lines, l)
	}
	slices.Sort(p.Lines)
	return p, nil
}

// addFunctions adds a function and those inside of it. It frees the spare capacity that gopher-lua reserves for each.
func (p *Program) addFunctions(f *lua.FunctionProto) {
	f.Code, f.Constants, f.FunctionPrototypes = slices.Clone(f.Code), slices.Clone(f.Constants), slices.Clone(f.FunctionPrototypes)
	f.DbgSourcePositions, f.DbgCalls = slices.Clone(f.DbgSourcePositions), append([]lua.DbgCall(nil), f.DbgCalls...)
	p.functions = append(p.functions, f)
	p.noteSpaced(f.Constants)
	for _, inner := range f.FunctionPrototypes {
		p.addFunctions(inner)
	}
}

// parseChunk returns the syntax tree of a source, and the lines with escape sequences of later versions. It may
// panic with errDeep.
func parseChunk(name, source string) (chunk []ast.Stmt, escapes []int, err error) {
	old, escapes := unescape(source)
	old, marked := markOperators(old)
	if chunk, err = parse.Parse(strings.NewReader(old), name); err == nil && marked {
		(&replacer{each: combine, chain: func(list []ast.Expr) ast.Expr { return combineChain(list, 0) }}).stmts(chunk)
	}
	return chunk, escapes, err
}

// chunkOf returns the chunk within the functions that rewriter.chunk puts around it.
func chunkOf(p *lua.FunctionProto) *lua.FunctionProto {
	return p.FunctionPrototypes[0].FunctionPrototypes[0]
}

// protected returns a panic of the compiler as an error.
func protected(f func() (*lua.FunctionProto, error)) (p *lua.FunctionProto, err error) {
	defer func() {
		if r := recover(); r != nil {
			err, _ = r.(error)
			if err == nil {
				err = fmt.Errorf("%v", r)
			}
		}
	}()
	return f()
}

// hints has remedies for the syntax of newer versions of Lua.
var hints = []struct {
	shape  *regexp.Regexp
	what   string
	remedy string
}{
	{regexp.MustCompile(`\blocal\s+\w+\s*<\s*(const|close)\s*>`), "the attribute <const> or <close>", "remove the attribute"},
	{regexp.MustCompile(`!=`), "the operator !=", "write ~="},
	{regexp.MustCompile(`\+=|-=|\+\+`), "the operator +=, -= or ++", "write a = a + b"},
}

var atLine = regexp.MustCompile(`line\(?:?(\d+)\)?`)

// isString reports whether the token of an error is the content of a string literal.
func isString(source string, p *parse.Error) bool {
	return strings.HasPrefix(p.Message, "unterminated") || len(p.Token) > 3 && // a shorter one may be an operator
		slices.ContainsFunc([]string{`"` + p.Token + `"`, "'" + p.Token + "'", "[[" + p.Token + "]]"},
			func(literal string) bool { return strings.Contains(source, literal) })
}

// explain returns the SyntaxError for an error of the parser or the compiler.
func explain(name, source string, err error) *SyntaxError {
	lines := strings.Split(source, "\n")
	e := &SyntaxError{File: name, Line: len(lines)}
	var p *parse.Error
	var c *lua.CompileError
	switch {
	case errors.As(err, &p):
		if p.Pos.Line > 0 {
			e.Line = p.Pos.Line
			e.Problem = fmt.Sprintf("%s near %q", p.Message, p.Token)
			if isString(source, p) { // it may be a password
				e.Problem = p.Message + " near a string"
			}
		} else {
			e.Problem = p.Message + " near the end of the file"
		}
	case errors.As(err, &c):
		e.Line, e.Problem = c.Line, c.Message
	default:
		if m := atLine.FindStringSubmatch(err.Error()); m != nil {
			e.Line, _ = strconv.Atoi(m[1])
		}
		e.Problem = err.Error()
	}
	e.Problem = unmark.Replace(e.Problem)
	if e.Line >= 1 && e.Line <= len(lines) && p != nil {
		for _, h := range hints {
			if h.shape.MatchString(lines[e.Line-1]) {
				e.Remedy = "if " + h.what + " is meant: this engine speaks Lua 5.1, " + h.remedy
				break
			}
		}
	}
	return e
}

// gopher-lua miscompiles a jump back to an instruction that is itself a jump: in a loop, `if false
// then a() else b() end` calls a. So statements that would begin with a jump, which are constant
// conditions and break, get another first instruction.

// branch returns a condition without constants that would begin with a jump. next tells whether the
// compiler continues with another condition if this one is false.
func branch(e ast.Expr, next bool) ast.Expr {
	switch x := e.(type) {
	case *ast.FalseExpr, *ast.NilExpr:
		if !next {
			return at(&ast.UnaryNotOpExpr{Expr: at(&ast.TrueExpr{}, e)}, e)
		}
	case *ast.TrueExpr, *ast.NumberExpr, *ast.StringExpr:
		if !next {
			return at(&ast.UnaryNotOpExpr{Expr: at(&ast.FalseExpr{}, e)}, e)
		}
	case *ast.UnaryNotOpExpr:
		x.Expr = branch(x.Expr, !next)
	case *ast.LogicalOpExpr:
		x.Lhs, x.Rhs = branch(x.Lhs, x.Operator == "or"), branch(x.Rhs, next)
	}
	return e
}

// foldLogical returns the result of an "and" or "or" that begins with a constant, because the compiler
// would begin it with a jump.
func foldLogical(x *ast.LogicalOpExpr) ast.Expr {
	holds, constant := truth(x.Lhs)
	switch {
	case !constant:
		return x
	case holds == (x.Operator == "and"):
		return single(x.Rhs)
	}
	return x.Lhs
}

// truth reports whether an expression is a constant, and whether that counts as true.
func truth(e ast.Expr) (holds, constant bool) {
	switch x := e.(type) {
	case *ast.FalseExpr, *ast.NilExpr:
		return false, true
	case *ast.TrueExpr, *ast.NumberExpr, *ast.StringExpr:
		return true, true
	case *ast.UnaryNotOpExpr:
		holds, constant = truth(x.Expr)
		return !holds, constant
	}
	return false, false
}

// rewriteBreak returns the statements for break.
func rewriteBreak(x *ast.BreakStmt) []ast.Stmt {
	return []ast.Stmt{at(&ast.LocalAssignStmt{Names: []string{nameAnswer},
		Exprs: []ast.Expr{at(&ast.FalseExpr{}, x)}}, x), x}
}
