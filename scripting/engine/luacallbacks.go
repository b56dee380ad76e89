package engine

import (
	"fmt"
	"maps"
	"slices"

	lua "github.com/yuin/gopher-lua"

	"github.com/lunemq/lunemq/scripting/resources"
)

// readCallbacks reads on_start and on_stop from the global table hooks.
func (in *luaState) readCallbacks() error {
	t, ok := in.state.Global("hooks").(*lua.LTable)
	if !ok {
		return nil
	}
	for _, name := range []string{onStart, onStop} {
		switch f := t.RawGetString(name); {
		case f.Type() == lua.LTFunction:
			if in.callbacks == nil {
				in.callbacks = map[string]any{}
			}
			in.callbacks[name] = f
			in.state.Root(f)
		case lua.LVAsBool(f):
			return fmt.Errorf("%s: the hook %s is a %s, want a function", in.version.name, name, f.Type())
		}
	}
	return nil
}

// entryPoints returns the hooks and the callbacks that the loaded script has. Some are nil.
func (in *luaState) entryPoints() []*lua.LFunction {
	list := slices.Clone(in.fns[:])
	for _, callback := range slices.AppendSeq(slices.Clone(in.port.Initial()), maps.Values(in.callbacks)) {
		list = append(list, callback.(*lua.LFunction))
	}
	return list
}

// Port implements runner.
func (in *luaState) Port() *resources.Port { return in.port }

// Callback implements runner.
func (in *luaState) Callback(name string) any { return in.callbacks[name] }

// Invoke implements runner.
func (in *luaState) Invoke(callback any) error {
	_, err := in.state.Run(callback.(*lua.LFunction))
	return err
}

// uses implements program.
func (p *luaProgram) uses() resources.Uses {
	return resources.Uses{Metrics: p.mentions([]string{"metrics"}), Alarms: p.mentions([]string{"alarm"})}
}
