package engine

import (
	"cmp"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"

	lua "github.com/yuin/gopher-lua"

	"github.com/lunemq/lunemq/broker/hook"
	"github.com/lunemq/lunemq/scripting/lua/sandbox"
)

// warnMistakes logs warnings about probable mistakes in a new version. v is the previous version, or nil.
func (e *core) warnMistakes(s *Script, v, next *version) {
	if lost := lostHooks(v, next); len(lost) > 0 {
		e.deps.Log.Warn("the new version of the script lacks hooks that the previous version had", "script", s.name, "lost", strings.Join(lost, " "))
	}
	for _, k := range next.oneVersionHooks() {
		e.deps.Log.Warn("the script applies only to clients of some versions of MQTT", "script", s.name,
			"has", k.name(), "lacks", (k ^ m5).name(), "remedy", "give "+(k^m5).name()+" a function too, unless another script has it")
	}
	in := next.pool.grab()
	if in == nil {
		return
	}
	defer next.pool.put(in)
	for _, name := range next.program.unknown(in.runner) {
		next.unregistered = len(hookNames(next)) == 0
		remedy := "fix the name; see lunemq-lua(7) and lunemq-wasm(7)"
		if !slices.Contains(pointNames[:], name) &&
			slices.ContainsFunc(hook.Points, func(p hook.Point) bool { return p.Name == name }) {
			remedy = "only webhooks support this hook; see lunemq-webhooks(7)"
		}
		e.deps.Log.Warn("the script has a function for a hook that does not exist", "script", s.name, "hook", name, "remedy", remedy)
	}
	next.program.warn(e, next, in.runner)
}

// warn implements program.
func (p *luaProgram) warn(e *core, v *version, r runner) {
	in := r.(*luaState)
	if (v.has[authOnRegister] || v.has[authOnRegister|m5]) && p.usesObfuscatedPassword(v.cfg.Load()) {
		e.deps.Log.Warn("the script uses passwords without decrypting them: they are obfuscated", "script", v.name,
			"remedy", "use obf.decrypt(m.password) instead of m.password; see lunemq-lua(7)")
	}
	for _, c := range p.calls(func(p *sandbox.Program) []sandbox.Call { return p.Missing }) {
		if in.state.Defines(c.Function) {
			continue
		}
		e.deps.Log.Warn("the script calls a Lua 5.1 function that is not available to scripts", "script", v.name,
			"at", fmt.Sprintf("%s:%d", c.File, c.Line), "function", c.Function, "remedy", c.Remedy+"; see lunemq-lua(7)")
	}
	for _, c := range p.calls(func(p *sandbox.Program) []sandbox.Call { return p.Differs }) {
		e.deps.Log.Info("the script relies on something that differs from Lua 5.1", "script", v.name,
			"at", fmt.Sprintf("%s:%d", c.File, c.Line), "name", c.Function, "here", c.Remedy+"; see lunemq-lua(7)")
	}
	if !v.pool.keep {
		p.warnDiscarded(e, v, in)
	}
	if unset := in.unsetHooks(p.main); len(unset) > 0 {
		v.unregistered = len(hookNames(v)) == 0
		e.deps.Log.Warn("the script mentions hooks without functions: they are never called", "script", v.name, "hooks", strings.Join(unset, " "),
			"remedy", "define the functions before the table hooks, and check the spelling of their names")
	}
	if name := in.misplacedHook(p.main); name != "" {
		v.unregistered = len(hookNames(v)) == 0
		e.deps.Log.Warn("the script has no hooks: it is never called", "script", v.name, "found", name,
			"remedy", "set the global table hooks, without local, such as hooks = { auth_on_publish = auth_on_publish }; see lunemq-lua(7)")
	}
}

// maxDiscarded is the maximum number of warnings of warnDiscarded for one script.
const maxDiscarded = 10

// warnDiscarded warns about each line where a hook changes data that is restored after the call.
func (p *luaProgram) warnDiscarded(e *core, v *version, in *luaState) {
	writes := in.state.DiscardedWrites(in.entryPoints())
	inModule := func(w sandbox.Write) bool { return w.File != p.main.Name }
	own := slices.DeleteFunc(slices.Clone(writes), inModule)
	writes = append(own, slices.DeleteFunc(writes, func(w sandbox.Write) bool { return !inModule(w) })...)
	for _, w := range writes[:min(len(writes), maxDiscarded)] {
		e.deps.Log.Warn("a hook changes state that is discarded after each call", "script", v.name,
			"at", fmt.Sprintf("%s:%d", w.File, w.Line), "name", w.Name,
			"remedy", "set keep_state = true in the script, or use the kv library; if the value is not needed later, make it a local variable of the function; see lunemq-lua(7)")
	}
}

// calls returns the calls that of selects from the script and its modules, sorted by file and line.
func (p *luaProgram) calls(of func(*sandbox.Program) []sandbox.Call) (list []sandbox.Call) {
	for _, x := range p.all() {
		list = append(list, of(x)...)
	}
	slices.SortFunc(list, func(a, b sandbox.Call) int {
		return cmp.Or(cmp.Compare(a.File, b.File), cmp.Compare(a.Line, b.Line))
	})
	return list
}

// unsetHooks returns hooks that the source mentions but that are not in the table hooks.
func (ls *luaState) unsetHooks(p *sandbox.Program) (names []string) {
	t, ok := ls.state.Global("hooks").(*lua.LTable)
	for name := range slotsByName {
		if ok && p.Names(name) && t.RawGetString(name) == lua.LNil {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names
}

// unknown implements program.
func (*luaProgram) unknown(r runner) (names []string) {
	if t, ok := r.(*luaState).state.Global("hooks").(*lua.LTable); ok {
		t.ForEach(func(k, f lua.LValue) {
			if _, known := slotsByName[k.String()]; !known && f.Type() == lua.LTFunction && r.Callback(k.String()) == nil {
				names = append(names, k.String())
			}
		})
	}
	return names
}

// oneVersionHooks returns the deciding hooks that the version has for MQTT 5.0 or for older versions, but
// not for both.
func (v *version) oneVersionHooks() (list []slot) {
	for i, has := range v.has {
		if k := slot(i); has && k.decides() && k&^m5 != onAuth && !v.has[k^m5] {
			list = append(list, k)
		}
	}
	return list
}

// usesObfuscatedPassword reports whether the script uses passwords but never decrypts them. Scripts for
// early versions of VerneMQ do that. Calls in bundled modules do not count.
func (p *luaProgram) usesObfuscatedPassword(cfg *Config) bool {
	if !p.main.Uses("password") || p.main.Mentions("obf") {
		return false
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, m := range p.modules {
		rel, err := filepath.Rel(cfg.BundledDir, m.path)
		if bundled := err == nil && filepath.IsLocal(rel); !bundled && m.program.Mentions("obf") {
			return false
		}
	}
	return true
}

// misplacedHook returns a global or a key that should probably be in the global table hooks, if that table is missing. It
// returns "" otherwise: modules of other scripts need no hooks.
func (ls *luaState) misplacedHook(p *sandbox.Program) string {
	if ls.state.Global("hooks") != lua.LNil {
		return ""
	}
	for _, name := range append(slices.Sorted(maps.Keys(slotsByName)), onStart, onStop, "hook", "Hooks") {
		if ls.state.Global(name) != lua.LNil {
			return name
		}
	}
	for _, name := range slices.Sorted(maps.Keys(slotsByName)) {
		if p.Names(name) { // in a table that is local or returned
			return name
		}
	}
	return ""
}

// lostHooks returns the hooks that v has and next lacks. v may be nil.
func lostHooks(v, next *version) (names []string) {
	for i := range next.has {
		if v != nil && v.has[i] && !next.has[i] {
			names = append(names, slot(i).name())
		}
	}
	return names
}

// unknownHooks returns the names of functions for hooks that do not exist.
func (v *version) unknownHooks() []string {
	in := v.pool.grab()
	if in == nil {
		return nil
	}
	defer v.pool.put(in)
	return v.program.unknown(in.runner)
}
