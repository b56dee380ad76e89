package engine

import (
	"fmt"
	"maps"
	"slices"

	lua "github.com/yuin/gopher-lua"

	"github.com/lunemq/lunemq/scripting/resources"
)

// readCallbacks reads on_start and on_stop from the global table hooks.
func (ls *luaState) readCallbacks() error {
	t, ok := ls.state.Global("hooks").(*lua.LTable)
	if !ok {
		return nil
	}
	for _, name := range []string{onStart, onStop} {
		switch f := t.RawGetString(name); {
		case f.Type() == lua.LTFunction:
			if ls.callbacks == nil {
				ls.callbacks = map[string]any{}
			}
			ls.callbacks[name] = f
			ls.state.Root(f)
		case lua.LVAsBool(f):
			return fmt.Errorf("%s: the hook %s is a %s, want a function", ls.version.name, name, f.Type())
		}
	}
	return nil
}

// entryPoints returns the hooks and the callbacks that the loaded script has. Some are nil.
func (ls *luaState) entryPoints() []*lua.LFunction {
	list := slices.Clone(ls.fns[:])
	for _, callback := range slices.AppendSeq(slices.Clone(ls.port.Initial()), maps.Values(ls.callbacks)) {
		list = append(list, callback.(*lua.LFunction))
	}
	return list
}

// Port implements runner.
func (ls *luaState) Port() *resources.Port { return ls.port }

// Callback implements runner.
func (ls *luaState) Callback(name string) any { return ls.callbacks[name] }

// Invoke implements runner.
func (ls *luaState) Invoke(callback any) error {
	_, err := ls.state.Run(callback.(*lua.LFunction))
	return err
}

// uses implements program.
func (p *luaProgram) uses() resources.Uses {
	return resources.Uses{Metrics: p.mentions([]string{"metrics"}), Alarms: p.mentions([]string{"alarm"})}
}
