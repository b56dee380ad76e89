package engine

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"

	lua "github.com/yuin/gopher-lua"

	"github.com/lunemq/lunemq/broker/hook"
	"github.com/lunemq/lunemq/broker/hook/schema"
	"github.com/lunemq/lunemq/scripting/lua/luaconv"
	"github.com/lunemq/lunemq/scripting/lua/lualib"
	"github.com/lunemq/lunemq/scripting/lua/sandbox"
	"github.com/lunemq/lunemq/scripting/resources"
)

// luaProgram is a script in Lua with the modules that it requires. It implements program.
type luaProgram struct {
	main           *sandbox.Program
	lastInstanceID atomic.Int64 // number of states created so far

	mu      sync.Mutex // guards the fields below; no other lock is taken while it is held
	modules map[string]*module
	data    map[string]dataFile // by path below the folder
	library *lualib.Files
}

// module is a module that a script requires. Immutable.
type module struct {
	path    string
	sum     [32]byte
	program *sandbox.Program
}

func (e *core) compileLua(name, text string) (*sandbox.Program, error) {
	if e.deps.Line != nil {
		return sandbox.CompileForCoverage(name, text)
	}
	return sandbox.Compile(name, text)
}

// all returns the script and its modules.
func (p *luaProgram) all() []*sandbox.Program {
	p.mu.Lock()
	defer p.mu.Unlock()
	list := []*sandbox.Program{p.main}
	for _, m := range p.modules {
		list = append(list, m.program)
	}
	return list
}

// waits implements program.
func (p *luaProgram) waits() string {
	for _, x := range p.all() {
		if name := lualib.Waits(x); name != "" {
			return name
		}
	}
	return ""
}

// hasSideEffects implements program.
func (p *luaProgram) hasSideEffects() bool {
	return slices.ContainsFunc(p.all(), lualib.HasSideEffects)
}

// mentions implements program.
func (p *luaProgram) mentions(names []string) bool {
	return slices.ContainsFunc(p.all(), func(x *sandbox.Program) bool {
		return slices.ContainsFunc(names, x.Mentions) || x.Mentions("require") && slices.ContainsFunc(names, x.Names)
	})
}

// lines implements program.
func (p *luaProgram) lines() map[string][]int {
	lines := map[string][]int{}
	for _, x := range p.all() {
		lines[x.Name] = x.Lines
	}
	return lines
}

// files implements program.
func (p *luaProgram) files() map[string][32]byte {
	p.mu.Lock()
	defer p.mu.Unlock()
	all := map[string][32]byte{}
	for _, m := range p.modules {
		all[m.path] = m.sum
	}
	for _, f := range p.data {
		all[f.path] = f.sum
	}
	return all
}

// load implements program. It creates a state and runs the script in it.
func (p *luaProgram) load(v *version) (runner, properties, error) {
	port := v.callbacks.resources.NewPort()
	s := sandbox.New(sandbox.Options{Print: v.printer(port), Now: v.engine.deps.Now, Line: v.engine.deps.Line,
		Require: func(name string) (*sandbox.Program, error) { return p.require(v, name) }})
	in := &luaState{version: v, state: s, port: port, args: luaconv.NewArgs(s, v.engine.host.Secrets)}
	set, err := in.start(p)
	if err != nil {
		s.Close()
		return nil, set, err
	}
	set.heavy = s.Steps() > heavyLoad
	if set.keep {
		s.Keep(int64(v.cfg.Load().MaxMemory), in.fns[:]...)
	} else {
		s.Freeze()
	}
	set.bytes = s.Size()
	s.OnWait(v.onWait)
	return in, set, nil
}

// start runs the script and reads its global variables.
func (ls *luaState) start(p *luaProgram) (set properties, err error) {
	v, s := ls.version, ls.state
	v.engine.host.OpenWith(s, v.name, ls.port, p.libraryFiles(v.cfg.Load()))
	s.SetGlobal("__SCRIPT_INSTANCE_ID__", lua.LNumber(p.lastInstanceID.Add(1)))
	cfg := v.cfg.Load()
	if err := s.Load(context.Background(), v.withSharedMemory(cfg.loadLimits()), p.main); err != nil {
		return set, fmt.Errorf("%s failed to initialize: %w", v.name, withPosition(err))
	}
	ls.port.Loaded()
	if err := cmp.Or(ls.hooks(v.name), ls.readCallbacks()); err != nil {
		return set, err
	}
	if err := cmp.Or(ls.readDialect(cfg), ls.shareFunctions()); err != nil {
		return set, err
	}
	set.dialect = ls.dialect
	if err := set.topics.read(s.Global("topic_filters")); err != nil {
		return set, fmt.Errorf("%s: topic_filters: %w", v.name, err)
	}
	for i, fn := range ls.fns {
		set.has[i] = fn != nil
	}
	set.keep, set.states = cfg.KeepState, cfg.States
	if keep, ok := s.Global("keep_state").(lua.LBool); ok {
		set.keep = bool(keep)
	}
	if n, ok := s.Global("num_states").(lua.LNumber); ok {
		if n < 1 || n > maxStates || n != lua.LNumber(int(n)) {
			return set, fmt.Errorf("%s: num_states is %v, want a whole number from 1 to %d", v.name, n, maxStates)
		}
		set.states = int(n)
	} else if set.keep {
		set.states = 1 // with one state a counter has the right value
	}
	return set, nil
}

// require loads a module from script_dir, or else from bundled_dir.
func (p *luaProgram) require(v *version, name string) (*sandbox.Program, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if m := p.modules[name]; m != nil {
		return m.program, nil
	}
	cfg := v.cfg.Load()
	path, f, err := findModule(cfg, v.name, name)
	if err != nil {
		return nil, err
	}
	x, err := v.engine.compileLua(shortName(cfg, path), f.text)
	if err != nil {
		return nil, err
	}
	p.modules[name] = &module{path, f.sum, x}
	return x, nil
}

// findModule reads the file of a module that a script requires.
func findModule(cfg *Config, script, name string) (path string, f source, err error) {
	literal := strings.TrimSuffix(name, ".lua")
	rel := filepath.FromSlash(strings.ReplaceAll(literal, ".", "/")) + ".lua"
	if !filepath.IsLocal(filepath.FromSlash(literal)) {
		return "", f, errors.New("want the path of a file below script.script_dir without .lua, such as auth/auth_commons")
	}
	for _, path := range modulePaths(cfg, rel, filepath.FromSlash(literal)+".lua", filepath.Join(strings.TrimSuffix(rel, ".lua"), "init.lua")) {
		f, err := readModule(path)
		// A script named timer.lua that requires "timer" means the library.
		if errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.ENOTDIR) || shortName(cfg, path) == script {
			continue
		}
		return path, f, err
	}
	return "", f, fmt.Errorf("%s %w in %s or %s", rel, sandbox.ErrNoModule, cfg.Dir, cfg.BundledDir)
}

// WithModules returns one of Programs, followed by the modules that it requires, directly or through others. It runs no
// code, and omits modules with errors or whose name is not known before run time.
func WithModules(cfg *Config, script *sandbox.Program) []*sandbox.Program {
	list, seen := []*sandbox.Program{script}, map[string]bool{}
	for i := 0; i < len(list); i++ {
		for _, name := range list[i].Arguments("require", 0) {
			path, f, err := findModule(cfg, shortName(cfg, script.Name), name.Text)
			if err != nil || seen[path] {
				continue
			}
			seen[path] = true
			if p, err := sandbox.Compile(path, f.text); err == nil {
				list = append(list, p)
			}
		}
	}
	return list
}

// modulePaths returns the possible paths of a module in the order of the search. In Lua a dot in the
// name stands for a slash, but files may also have dots in their names. A directory is a module if it has
// an init.lua.
func modulePaths(cfg *Config, names ...string) (paths []string) {
	for _, dir := range []string{cfg.Dir, cfg.BundledDir} {
		for _, name := range names {
			if filepath.IsLocal(name) {
				paths = append(paths, filepath.Join(dir, name))
			}
		}
	}
	return paths
}

// luaState is a Lua state with the hooks of a script. It implements runner.
type luaState struct {
	version *version
	state   *sandbox.State
	args    *luaconv.Args
	fns     [slots]*lua.LFunction
	forms   [slots]*luaconv.Hook // the arguments and results of fns
	dialect dialect

	port      *resources.Port
	callbacks map[string]any // on_start and on_stop, if it has them
}

// hooks reads the functions from the global table hooks.
func (ls *luaState) hooks(name string) error {
	t, ok := ls.state.Global("hooks").(*lua.LTable)
	if !ok {
		if g := ls.state.Global("hooks"); g != lua.LNil {
			return fmt.Errorf("%s: the global hooks is a %s, want a table of functions by hook name", name, g.Type())
		}
		return nil // a module of other scripts
	}
	var err error
	t.ForEach(func(k, f lua.LValue) {
		s, known := slotsByName[k.String()]
		if !known || f == lua.LFalse { // allows for: auth_on_publish = enabled and check
			return
		}
		if fn, ok := f.(*lua.LFunction); ok {
			ls.fns[s] = fn
		} else {
			err = fmt.Errorf("%s: the hook %s is a %s, want a function", name, s.name(), f.Type())
		}
	})
	return err
}

// Values implements runner.
func (ls *luaState) Values() *schema.Values { return &ls.args.Values }

// Begin implements runner.
func (ls *luaState) Begin(ctx context.Context, l sandbox.Limits) { ls.state.Begin(ctx, l) }

// Run implements runner.
func (ls *luaState) Run(i int) (d hook.Decision, changed bool, err error) {
	k, form := slot(i), ls.forms[i]
	first, second, err := ls.state.Run2(ls.fns[k], ls.args.Table(form))
	if err != nil || !k.answers() {
		return hook.Next, false, err
	}
	switch first.(type) {
	case lua.LString, lua.LNumber, *lua.LFunction:
		ls.version.warnInvalidResult(k, first.Type().String(), ls.state.Returned())
	}
	if ls.dialect.vernemq {
		second = lua.LNil
	} else if first == lua.LNil && second.Type() == lua.LTTable { // by analogy with true, {...}
		first = second
	}
	d, t := luaconv.Split(first, second)
	if t == nil {
		return d, false, nil
	}
	ls.state.Complete(ls.state.L, t) // the script may have returned its argument
	point, hasCode := k&^m5, k.authorizes() && t.RawGetString("reason_code") != lua.LNil
	// In on_auth_m5 the reason code is the decision.
	ls.args.Pass = d == hook.Next && !ls.dialect.vernemq && !hasCode
	switch {
	case hasCode && point != onAuth:
		err = luaconv.ReadRefusal(&ls.args.Values, form.Hook, t)
	case (point == authOnRegister || point == authOnPublish || point == onDeliver) && (ls.args.Pass || d == hook.OK) && sandbox.IsEmpty(t):
		return d, false, nil
	default:
		err = luaconv.ReadModifiers(&ls.args.Values, form.Hook, t)
	}
	if err != nil {
		text := err.Error()
		if at := ls.state.Returned(); at.Line > 0 {
			text = fmt.Sprintf("%s:%d: %s", at.File, at.Line, text)
		}
		err = &sandbox.ScriptError{Message: text}
	}
	return d, err == nil, err
}

// Position implements runner. It returns the last return statement, the line of an error, or the
// first line of the function.
func (ls *luaState) Position(i int, err error) sandbox.Position {
	at := sandbox.ErrorPosition(err)
	if at.Line == 0 { // no error in Lua, so the returned value has decided
		at = ls.state.Returned()
	}
	if at.Line == 0 {
		at = sandbox.Position{File: ls.version.name, Line: ls.fns[i].Proto.LineDefined}
	}
	return at
}

// Steps implements runner.
func (ls *luaState) Steps() int64 { return ls.state.Steps() }

// Reset implements runner. The state has the timers and variables of all mountpoints, so a tenant must not get it discarded,
// neither by exceeding a limit nor by the data of its timers.
func (ls *luaState) Reset() bool {
	if ls.port.Caller.Tenant {
		ls.state.Recover()
	}
	return ls.state.Reset() || ls.state.Shed(ls.port.PendingOfTenants(), ls.port.DropTenant)
}

// Close implements runner.
func (ls *luaState) Close() {
	ls.port.Close()
	ls.state.Close()
}
