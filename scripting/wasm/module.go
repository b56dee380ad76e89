package wasm

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/tetratelabs/wazero"
	"github.com/tetratelabs/wazero/api"
	"github.com/tetratelabs/wazero/experimental"
	"github.com/tetratelabs/wazero/imports/wasi_snapshot_preview1"

	"github.com/lunemq/lunemq/broker/limits/fair"
	"github.com/lunemq/lunemq/scripting/lua/sandbox"
	"github.com/lunemq/lunemq/scripting/resources"
	"github.com/lunemq/lunemq/scripting/wasm/layout"
	"github.com/lunemq/lunemq/scripting/wasm/meter"
)

// Functions that a module exports beside its hooks.
const (
	exportVersion   = "lunemq_abi"    // () -> i32: the version of package layout
	exportBuffer    = "lunemq_buffer" // (i32) -> i32: the address of a buffer with at least that many bytes
	exportInstances = "lunemq_instances"
	exportStart     = "_initialize" // of WASI; optional
)

// Options configures a module.
type Options struct {
	// Hooks are the names of hooks, by the index that Instance.Run takes. An empty name has no hook.
	Hooks []string
	// Cache is the directory that caches compiled modules across restarts, "" = none.
	Cache string
}

// Host is the environment of an instance. Its functions must not refer to the Instance: it
// could not be freed without Close.
type Host struct {
	// Print gets the lines that the module writes to its standard output and standard error.
	Print func(line string)
	// Now is the clock of the module, nil = the system's.
	Now func() time.Time
	// Port is the instance's access to metrics, alarms and timers, nil = they have no effect.
	Port *resources.Port
	// Tenants, if set, is charged with the memory that calls for tenants leave in the instance. Close must then be called.
	Tenants fair.Pool
	// Checkpoints, if set, is charged with the copies of that memory.
	Checkpoints fair.Pool
}

// Module is a compiled module. Safe for concurrent use. The garbage collector frees it after its
// instances are closed.
type Module struct {
	options   Options
	name      string
	runtime   wazero.Runtime
	compiled  wazero.CompiledModule
	minMemory int64                    // memory of a new instance in bytes
	hooks     []*layout.Hook           // nil = the module does not have the hook
	exports   []string                 // names of their functions
	imports   []string                 // functions that it imports from importModule
	initial   atomic.Pointer[snapshot] // of the first instance after its start
}

// Compile compiles a module. name is the name of its file for errors.
func Compile(name string, binary []byte, o Options) (*Module, error) {
	cfg := wazero.NewRuntimeConfig()
	if o.Cache != "" {
		if cache, err := openCache(o.Cache, binary); err == nil {
			if m, err := compile(name, binary, o, cfg.WithCompilationCache(cache)); err == nil {
				return m, nil
			}
		}
		// The module has an error, or the disk is full or cannot be written to, which must not matter.
	}
	return compile(name, binary, o, cfg)
}

// Check returns the error of a module that Compile refuses. It takes less time than Compile.
func Check(name string, binary []byte, hooks []string) error {
	m, err := compile(name, binary, Options{Hooks: hooks}, wazero.NewRuntimeConfigInterpreter())
	if err != nil {
		return err
	}
	return m.runtime.Close(context.Background())
}

func compile(name string, binary []byte, o Options, cfg wazero.RuntimeConfig) (*Module, error) {
	metered, err := meter.Add(binary)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", name, err)
	}
	// The offsets in DWARF are those of the code without the counter, and would name wrong lines.
	cfg = cfg.WithDebugInfoEnabled(false)
	ctx := context.Background()
	m := &Module{options: o, name: name, runtime: wazero.NewRuntimeWithConfig(ctx, cfg)}
	_, err = wasi_snapshot_preview1.Instantiate(charging(ctx), m.runtime)
	err = errors.Join(err, provideImports(ctx, m.runtime))
	if err == nil {
		if m.compiled, err = m.runtime.CompileModule(ctx, metered); err == nil {
			err = m.check()
		}
	}
	if err != nil {
		return nil, errors.Join(fmt.Errorf("%s: %w", name, err), m.runtime.Close(ctx))
	}
	return m, nil
}

// Has reports whether the module has the hook with that index in Options.Hooks.
func (m *Module) Has(i int) bool { return m.hooks[i] != nil }

// check checks the imports and exports.
func (m *Module) check() error {
	for _, f := range m.compiled.ImportedFunctions() {
		from, name, _ := f.Import()
		if from != wasi_snapshot_preview1.ModuleName && from != importModule {
			return fmt.Errorf("it imports the function %s.%s, which the broker does not provide", from, name)
		}
	}
	exports := m.compiled.ExportedFunctions()
	if exports["_start"] != nil {
		return errors.New("it is a program with a main function; build it as a library, see lunemq-wasm(7)")
	}
	memory := m.compiled.ExportedMemories()["memory"]
	if memory == nil {
		return errors.New(`it lacks the export "memory"`)
	}
	m.minMemory = int64(memory.Min()) * pageSize
	if err := m.checkResources(exports); err != nil {
		return err
	}
	if err := signature(exports, exportVersion, true, nil, i32); err != nil {
		return err
	}
	if err := signature(exports, exportBuffer, true, []api.ValueType{i32}, i32); err != nil {
		return err
	}
	if err := signature(exports, exportInstances, false, nil, i32); err != nil {
		return err
	}
	if err := signature(exports, exportFilters, false, nil, i32); err != nil {
		return err
	}
	m.hooks, m.exports = make([]*layout.Hook, len(m.options.Hooks)), make([]string, len(m.options.Hooks))
	for i, hook := range m.options.Hooks {
		name := hook
		if exports[name] == nil { // one function may serve all versions of MQTT
			name = strings.TrimSuffix(name, "_m5")
		}
		if exports[name] == nil {
			continue
		}
		m.hooks[i], m.exports[i] = layout.Of(hook), name
		results := []api.ValueType{i64}
		if m.hooks[i].Modifiers == nil {
			results = nil
		}
		if err := signature(exports, name, true, []api.ValueType{i32}, results...); err != nil {
			return err
		}
	}
	return nil
}

// signature checks the parameters and results of an exported function.
func signature(exports map[string]api.FunctionDefinition, name string, needed bool, params []api.ValueType,
	results ...api.ValueType) error {
	f := exports[name]
	switch {
	case f == nil && needed:
		return fmt.Errorf("it lacks the export %q, see lunemq-wasm(7)", name)
	case f == nil || slices.Equal(f.ParamTypes(), params) && slices.Equal(f.ResultTypes(), results):
		return nil
	}
	return fmt.Errorf("the function %s has the type %s, want %s", name, types(f.ParamTypes(), f.ResultTypes()),
		types(params, results))
}

func types(params, results []api.ValueType) string {
	list := func(types []api.ValueType) string {
		var names []string
		for _, t := range types {
			names = append(names, api.ValueTypeName(t))
		}
		return "(" + strings.Join(names, ", ") + ")"
	}
	return list(params) + " -> " + list(results)
}

// Unknown returns the sorted names of exported functions that begin like hooks and are none.
func (m *Module) Unknown() (names []string) {
	for name := range m.compiled.ExportedFunctions() {
		if (strings.HasPrefix(name, "on_") || strings.HasPrefix(name, "auth_on_")) && !slices.Contains(m.exports, name) &&
			name != OnStart && name != OnStop {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names
}

// New creates an instance and initialises it within the limits.
func (m *Module) New(l sandbox.Limits, h Host) (*Instance, error) {
	if h.Now == nil {
		h.Now = time.Now
	}
	if h.Port == nil {
		h.Port = resources.Detached(m.name).NewPort()
	}
	in := &Instance{module: m, host: &host{port: h.Port, now: h.Now}, tenants: tenants{pool: h.Tenants, copies: h.Checkpoints, added: map[string]int{}, resting: map[string]time.Time{}}}
	in.callContext = context.WithValue(context.Background(), hostKey{}, in.host)
	in.memory.budget = &in.budget
	in.memory.begin(&l)
	if m.minMemory > in.memory.limit {
		return nil, fmt.Errorf("%s needs %d bytes of memory to start, more than script.max_memory", m.name, m.minMemory)
	}
	in.output.budget, in.output.print = &in.budget, h.Print
	if err := in.instantiate(); err != nil {
		return nil, fmt.Errorf("%s failed to start: %w", m.name, err)
	}
	if err := in.start(l); err != nil {
		in.Close()
		return nil, fmt.Errorf("%s failed to initialize: %w", m.name, err)
	}
	return in, nil
}

// instantiate creates the memory and the variables of the instance. It runs no code of the module.
func (in *Instance) instantiate() error {
	ctx, now := experimental.WithMemoryAllocator(context.Background(), &in.memory), in.now
	// The clock has a resolution of a millisecond, so that no module measures the work of others.
	wall := func() (int64, int32) {
		t := now().UnixMilli()
		return t / 1000, int32(t%1000) * 1e6
	}
	cfg := wazero.NewModuleConfig().WithName("").WithStartFunctions().WithRandSource(&random{&in.budget, rand.Reader}).
		WithStdout(&in.output).WithStderr(&in.output).WithWalltime(wall, resolution).
		WithNanotime(func() int64 { return now().UnixMilli() * 1e6 }, resolution).
		// Otherwise a module in Go lets the garbage of earlier calls, perhaps of another tenant, grow until a call finds no memory.
		WithEnv("GOMEMLIMIT", strconv.FormatInt((in.memory.limit-in.module.minMemory)*2/3, 10))
	raw, err := in.module.runtime.InstantiateModule(ctx, in.module.compiled, cfg)
	if err != nil {
		return err
	}
	in.raw, in.cleanup = raw, runtime.AddCleanup(in, func(raw api.Module) { _ = raw.Close(context.Background()) }, raw)
	in.budget.counter = raw.ExportedGlobal(meter.Counter).(api.MutableGlobal)
	in.stackLeft = raw.ExportedGlobal(meter.Stack).(api.MutableGlobal)
	in.variables = variablesOf(raw)
	in.bind()
	return nil
}

// resolution is the resolution of the clocks in nanoseconds.
const resolution = 1e6
