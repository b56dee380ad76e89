package engine

import (
	"fmt"

	lua "github.com/yuin/gopher-lua"
)

// unify applies the global unified_hooks: each function then serves the clients of all MQTT versions, with the
// arguments and results of MQTT 5.0.
func (in *luaState) unify() error {
	switch v := in.state.Global("unified_hooks"); v {
	case lua.LNil, lua.LFalse:
		return nil
	case lua.LTrue:
		in.unified = true
	default:
		return fmt.Errorf("%s: unified_hooks is a %s, want true or false", in.version.name, v.Type())
	}
	for k := slot(0); int(k) < slots; k += 2 {
		switch {
		case luaHooks[k] == nil || luaHooks[k|m5] == nil: // the hook has one form only
		case in.fns[k|m5] != nil:
			return fmt.Errorf("%s: with unified_hooks the function %s serves all MQTT versions; rename or remove %s",
				in.version.name, k.name(), (k | m5).name())
		default:
			in.fns[k|m5] = in.fns[k]
		}
	}
	return nil
}

// form returns the slot whose arguments and results the function of a slot has.
func (in *luaState) form(k slot) slot {
	if in.unified && luaHooks[k|m5] != nil {
		return k | m5
	}
	return k
}
