package engine

import (
	"encoding/base64"
	"fmt"
	"strings"

	"github.com/lunemq/lunemq/scripting/lua/sandbox"
	"github.com/lunemq/lunemq/scripting/resources"
	"github.com/lunemq/lunemq/scripting/wasm"
)

// isWasm reports whether a file is a module in WebAssembly.
func isWasm(name string) bool { return strings.HasSuffix(name, ".wasm") }

// wasmProgram is a module in WebAssembly. It implements program. It uses no libraries and no further
// files, and never waits.
type wasmProgram struct{ *wasm.Module }

// wasmHooks holds the hook names by slot.
var wasmHooks = func() []string {
	names := make([]string, slots)
	for name, k := range slotsByName {
		names[k] = name
	}
	return names
}()

// encodedMagic is the base64 prefix of a WebAssembly module of version 1.
const encodedMagic = "AGFzbQEAAA"

// DecodeSource returns the content of a script's file from a command's argument. Modules in WebAssembly are
// encoded as base64, because arguments are text.
func DecodeSource(name, argument string) (string, error) {
	if !isWasm(name) {
		if strings.HasPrefix(argument, encodedMagic) {
			return "", fmt.Errorf("scripting: the source of %s is a WebAssembly module: its path must end with .wasm", name)
		}
		return argument, nil
	}
	binary, err := base64.StdEncoding.DecodeString(strings.TrimSpace(argument))
	if err != nil {
		return "", fmt.Errorf("scripting: the source of %s is not a WebAssembly module: compile it first, see lunemq-wasm(7)", name)
	}
	return string(binary), nil
}

// checkSyntax returns the error of a file that is not well formed.
func checkSyntax(name, text string) error {
	if isData(name) {
		return checkData(name, text)
	}
	if isWasm(name) {
		return wasm.Check(name, []byte(text), wasmHooks)
	}
	_, err := sandbox.Compile(name, text)
	return err
}

func (e *core) compileWasm(name, binary string) (program, error) {
	m, err := wasm.Compile(name, []byte(binary), wasm.Options{Hooks: wasmHooks, Cache: e.deps.CacheDir})
	if err != nil {
		return nil, err
	}
	return wasmProgram{m}, nil
}

// load implements program.
func (p wasmProgram) load(v *version) (runner, properties, error) {
	set := properties{single: true, dialect: dialect{vernemq: v.cfg.Load().VerneMQ}}
	for i := range set.has {
		set.has[i] = p.Has(i)
	}
	l := v.withSharedMemory(v.cfg.Load().loadLimits())
	l.Memory = int64(v.cfg.Load().MaxMemory) // an instance keeps its memory
	port := v.callbacks.resources.NewPort()
	in, err := p.New(l, wasm.Host{Print: v.printer(port), Now: v.engine.deps.Now, Port: port, Tenants: v.engine.deps.Instances,
		Checkpoints: v.engine.deps.Checkpoints})
	if err != nil {
		return nil, set, err
	}
	set.heavy, set.bytes = in.Steps() > heavyLoad, in.Size()
	set.states, err = in.Instances()
	set.keep = set.states != 0
	if err == nil && (set.states < 0 || set.states > maxStates) {
		err = fmt.Errorf("%s: lunemq_instances returned %d, want a number from 0 to %d", v.name, set.states, maxStates)
	}
	if err == nil {
		err = set.topics.ask(v.name, in)
	}
	in.Reset()
	if err != nil {
		in.Close()
		return nil, set, err
	}
	return in, set, nil
}

func (p wasmProgram) uses() resources.Uses     { return p.Uses() }
func (wasmProgram) waits() string              { return "" }
func (wasmProgram) hasSideEffects() bool       { return false }
func (wasmProgram) mentions([]string) bool     { return false }
func (wasmProgram) files() map[string][32]byte { return nil }
func (wasmProgram) lines() map[string][]int    { return nil }

// warn implements program.
func (p wasmProgram) warn(e *core, v *version, _ runner) {
	if len(hookNames(v)) == 0 {
		v.unregistered = true
		e.deps.Log.Warn("the module has no hooks: it is never called", "script", v.name,
			"remedy", "export functions with the names of hooks, such as auth_on_publish; see lunemq-wasm(7)")
	}
}

// unknown implements program.
func (p wasmProgram) unknown(runner) []string { return p.Unknown() }
