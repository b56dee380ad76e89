package engine

import (
	"fmt"

	lua "github.com/yuin/gopher-lua"
)

// dialect says how the answers of a script are read, and which clients its functions serve.
type dialect struct {
	// vernemq is set if a table of modifiers grants the request, and a function serves either MQTT 5.0 or the older
	// versions.
	vernemq bool
	// declared is set if the script has chosen, rather than the configuration.
	declared bool
}

// readDialect reads the global compatibility.
func (ls *luaState) readDialect(cfg *Config) error {
	switch v := ls.state.Global("compatibility"); v {
	case lua.LNil:
		ls.dialect = dialect{vernemq: cfg.VerneMQ}
	case lua.LString("vernemq"), lua.LString("lunemq"):
		ls.dialect = dialect{vernemq: v == lua.LString("vernemq"), declared: true}
	default:
		return fmt.Errorf(`%s: the global compatibility is %.40q, want "lunemq" or "vernemq"`, ls.version.name, v.String())
	}
	return nil
}

// shareFunctions lets each function without a variant for MQTT 5.0 serve all versions, and sets ls.forms. With the global
// unified_hooks it does so in any dialect, and the functions have the arguments and results of MQTT 5.0.
func (ls *luaState) shareFunctions() error {
	unified := ls.state.Global("unified_hooks")
	if unified != lua.LNil && unified.Type() != lua.LTBool {
		return fmt.Errorf("%s: unified_hooks is a %s, want true or false", ls.version.name, unified.Type())
	}
	ls.forms = luaHooks
	for k := slot(0); int(k) < slots; k += 2 {
		switch {
		case anyVersionHooks[k] == nil: // the hook has one variant only
		case unified == lua.LTrue && ls.fns[k|m5] != nil:
			return fmt.Errorf("%s: with unified_hooks the function %s serves all MQTT versions; rename or remove %s",
				ls.version.name, k.name(), (k | m5).name())
		case unified == lua.LTrue:
			ls.fns[k|m5], ls.forms[k] = ls.fns[k], luaHooks[k|m5]
		case ls.fns[k|m5] == nil && !ls.dialect.vernemq:
			ls.fns[k|m5], ls.forms[k], ls.forms[k|m5] = ls.fns[k], anyVersionHooks[k], anyVersionHooks[k]
		}
	}
	return nil
}

// late reports whether the script authenticates and authorizes after the plugins that precede it in VerneMQ, although the
// other scripts run first.
func (v *version) late() bool { return v.dialect.vernemq && v.cfg.Load().FirstByDefault }

// grantRemedy tells the author of a script for VerneMQ what to change.
const grantRemedy = `if the script is meant to grant such requests, write "return true, {...}"; ` +
	`if it was written for VerneMQ, add the line: compatibility = "vernemq"`

// warnChangeRefused implements hook.Plugin.ChangeRefused. It warns once for each version and hook of the scripts that have
// returned modifiers without a grant, and may have been written for VerneMQ.
func (e *core) warnChangeRefused(point string) {
	k := slotsByName[point]
	for _, s := range *e.scripts.Load() {
		v := s.current.Load()
		if v == nil || v.dialect.declared || isWasm(v.name) {
			continue
		}
		if u := v.usageOf(k); u.changed.Load() && !u.warned.Swap(true) {
			e.deps.Log.Warn("a changed request was refused: a table of modifiers changes a request, but does not grant it",
				"script", s.name, "hook", point, "remedy", grantRemedy+`; if the refusal is intended, silence this with: compatibility = "lunemq"`)
		}
	}
}
