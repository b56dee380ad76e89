package engine

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"sync/atomic"

	"github.com/lunemq/lunemq/broker/hook"
	"github.com/lunemq/lunemq/broker/hook/schema"
	"github.com/lunemq/lunemq/scripting/lua/sandbox"
	"github.com/lunemq/lunemq/scripting/resources"
	"github.com/lunemq/lunemq/telemetry/logs"
)

// program is the compiled content of a script's file, in Lua or WebAssembly. Safe for concurrent
// use.
type program interface {
	// load creates a runner that is ready for calls.
	load(v *version) (runner, properties, error)
	// waits returns the name of a library that may wait for external services, "" = none.
	// hasSideEffects reports whether the script may publish or disconnect clients. Both are known after the first load.
	waits() string
	hasSideEffects() bool
	// mentions reports whether the script uses one of the libraries.
	mentions(names []string) bool
	// uses reports whether the script may declare metrics, and raise or clear alarms.
	uses() resources.Uses
	// files returns the files of its modules with the hashes of their contents.
	files() map[string][32]byte
	// lines returns the line numbers of statements in each of its files.
	lines() map[string][]int
	// warn logs probable mistakes. unknown returns the names of functions for hooks that do not exist.
	// r is one of its runners.
	warn(e *core, v *version, r runner)
	unknown(r runner) []string
}

// runner executes the calls of a script, one at a time: a Lua state, or an instance of a module in
// WebAssembly. The methods are called in the order Begin, Run, Position, Steps, Reset.
type runner interface {
	// Values has the arguments of the call and the answer.
	Values() *schema.Values
	// Begin starts a call with its limits. Values may be filled afterwards.
	Begin(ctx context.Context, l sandbox.Limits)
	// Run calls the hook of a slot. changed means that Values().Answer has the modifiers, or the
	// verdict of a refusal with a reason code. Errors are a *sandbox.LimitError or a
	// *sandbox.ScriptError.
	Run(slot int) (d hook.Decision, changed bool, err error)
	// Port is its access to metrics, alarms and timers.
	Port() *resources.Port
	// Callback returns the callback on_start or on_stop, or nil. Invoke calls such a callback, or that of a timer, in
	// place of Run.
	Callback(name string) any
	Invoke(callback any) error
	// Position returns the line that has decided, or Line 0 if only the file is known.
	Position(slot int, err error) sandbox.Position
	// Steps returns the duration of the call in instructions of Lua.
	Steps() int64
	// Reset ends the call. It returns false if the instance must be closed.
	Reset() bool
	Close()
}

// version is one revision of a script's file, compiled and initialised. Safe for concurrent use.
type version struct {
	engine     *Engine
	name       string                 // name of the file in errors
	cfg        atomic.Pointer[Config] // the current configuration, if it does not require loading the script again
	sum        [32]byte
	program    program
	has        [slots]bool
	topics     hookTopics
	dialect    dialect
	usesCache  bool         // it mentions auth_cache
	stateBytes int64        // memory of a new state
	aside      atomic.Int64 // see setAside
	resident   int64        // memory of the program and its uncharged states
	pool       *pool
	// registerPool has the instances for auth_on_register and on_auth, so that slow registrations do
	// not use the instances of other calls. It equals pool if the script keeps its state or never
	// waits.
	registerPool *pool
	callbacks    *callbacks

	// onWorkers is set if the hooks are called on workers instead of loops. workerReason says why.
	onWorkers    atomic.Bool
	workerReason string // guarded by Engine.mu
	// hasSideEffects is set if the script may publish or disconnect clients, which can call its own hooks.
	hasSideEffects bool

	// unregistered is set if it has functions that were meant as hooks, but no hook. Guarded by Engine.mu.
	unregistered bool

	usage         [slots / 2]usage
	health        health
	warnedInvalid [slots]atomic.Bool // an invalid result of the hook was logged
}

// heavyLoad is the number of instructions above which instances for all loops are created in
// advance. They take about a tenth of a millisecond.
const heavyLoad = slowCall / 10

// maxStates is the maximum number of instances that a script may ask for.
const maxStates = 10_000

// properties describes the hooks and instances that a loaded script declares.
type properties struct {
	has     [slots]bool
	topics  hookTopics
	dialect dialect
	keep    bool  // a fixed number of instances keep their state
	states  int   // that number
	heavy   bool  // creating an instance is expensive
	single  bool  // one pool serves all hooks
	bytes   int64 // memory of the instance after loading
}

// newVersion compiles and initialises a script. Errors contain the line.
func (e *Engine) newVersion(cfg *Config, name string, f source) (*version, error) {
	v := &version{engine: e, name: name, sum: f.sum}
	v.cfg.Store(cfg)
	v.callbacks = newCallbacks(v)
	var err error
	if v.program, err = e.compile(name, f.text); err != nil {
		return nil, err
	}
	first, set, err := v.program.load(v)
	v.hasSideEffects = v.program.hasSideEffects()
	if library := v.program.waits(); library != "" {
		v.workerReason = "it mentions " + library
		v.onWorkers.Store(true)
	}
	if err != nil {
		if v.onWorkers.Load() {
			err = retryableError{err}
		}
		return nil, err
	}
	v.has, v.topics, v.dialect, v.stateBytes = set.has, set.topics, set.dialect, set.bytes
	v.usesCache = v.program.mentions([]string{"auth_cache"})
	if set.keep && v.hasSideEffects && (v.has[onDeliver] || v.has[onDeliver|m5]) && v.onWorkers.CompareAndSwap(false, true) {
		// Called directly, on_deliver would wait for the state of the call that has published the message.
		v.workerReason = "it keeps its state, may publish, and has on_deliver"
	}
	v.pool = v.newPool()
	v.pool.keep = set.keep
	v.registerPool = v.pool
	if !set.keep && !set.single {
		v.registerPool = v.newPool()
	}
	advance, forRegister := 1, 0
	if set.keep {
		advance = set.states
		v.pool.free = make([]cell, advance)
	} else if set.heavy {
		advance = min(runtime.GOMAXPROCS(0), cfg.MaxStates)
		if v.registerPool != v.pool {
			forRegister = advance
		}
	}
	v.pool.created.Store(1)
	v.pool.put(&instance{runner: first})
	if err := cmp.Or(v.callbacks.prepare(first), v.pool.prefill(advance-1), v.registerPool.prefill(forRegister)); err != nil {
		v.retire()
		return nil, err
	}
	v.resident = v.stateBytes * min(int64(len(v.pool.free)), max(int64(advance), v.pool.uncharged))
	if v.registerPool != v.pool {
		v.resident *= 2
	}
	if isWasm(name) {
		v.resident += compiledPerByte * int64(len(f.text))
	}
	return v, nil
}

// compiledPerByte is about the memory that a WebAssembly module needs for each byte of its file, measured with modules in Go.
const compiledPerByte = 12

// setAside reports the memory that the version keeps for no tenant, in bytes.
func (v *version) setAside(bytes int64) {
	if report := v.engine.deps.SetAside; report != nil {
		report(bytes - v.aside.Swap(bytes))
	}
}

// compile compiles a file as Lua or WebAssembly, depending on its extension.
func (e *core) compile(name, text string) (program, error) {
	if isWasm(name) {
		return e.compileWasm(name, text)
	}
	p, err := e.compileLua(name, text)
	if err != nil {
		return nil, err
	}
	return &luaProgram{main: p, modules: map[string]*module{}}, nil
}

func (v *version) newPool() *pool {
	grow := func() (*instance, error) {
		r, _, err := v.program.load(v)
		if err != nil {
			return nil, err
		}
		return &instance{runner: r}, nil
	}
	p := newPool(v.cfg.Load().MaxStates, maxWaitingCalls, grow)
	// One for each processor, and one for a hook that a script's own message calls.
	p.memory, p.stateBytes, p.uncharged = v.engine.deps.States, v.stateBytes, int64(runtime.GOMAXPROCS(0))+1
	_, p.neverBlocks = v.program.(wasmProgram)
	p.hasTimers = func() bool { return v.callbacks.resources.HasTimersOfCalls() }
	p.replace = v.engine.observers.inBackground
	p.failed = func(err error) { v.engine.deps.Log.Error("script error", "script", v.name, "err", err) }
	return p
}

// poolFor returns the pool for the calls of a hook.
func (v *version) poolFor(k slot) *pool {
	if point := k &^ m5; point == authOnRegister || point == onAuth {
		return v.registerPool
	}
	return v.pool
}

// instanceCount returns the number of instances.
func (v *version) instanceCount() int64 {
	n := v.pool.created.Load()
	if v.registerPool != v.pool {
		n += v.registerPool.created.Load()
	}
	if own := v.callbacks.pool; own != v.pool {
		n += own.created.Load()
	}
	return n
}

// retire takes the version out of service. Calls in progress complete.
func (v *version) retire() {
	v.setAside(0)
	v.clearAlarms()
	v.callbacks.retire()
}

// usesDatabase reports whether the version may have connections to one of the databases.
func (v *version) usesDatabase(databases []string) bool {
	if v.program.mentions(databases) {
		return true
	}
	// It has waited, but the module is not known.
	return len(databases) > 0 && v.program.waits() == "" && v.onWorkers.Load()
}

// withSharedMemory adds the memory limit that all calls share.
func (v *version) withSharedMemory(l sandbox.Limits) sandbox.Limits {
	l.Shared = v.engine.sharedMemory
	return l
}

// onWait is called when a call of the script waits. The script's hooks are then moved to workers,
// even if it mentions no module that may wait.
func (v *version) onWait() {
	if !v.onWorkers.Load() {
		v.engine.moveToWorkers(v, "a call of it waited")
	}
}

// printer returns the function that logs the output of the state with a port. It does not refer to v, see wasm.Host.
func (v *version) printer(port *resources.Port) func(line string) {
	log, name := v.engine.deps.Log, v.name
	return func(line string) { log.Info(line, "script", name, logs.Mountpoint(port.Caller.Mountpoint)) }
}

// shortName returns the name of a file for errors: its path relative to the folders of scripts, or
// else the whole path.
func shortName(cfg *Config, path string) string {
	for _, dir := range []string{cfg.Dir, cfg.BundledDir} {
		if rel, err := filepath.Rel(dir, path); err == nil && filepath.IsLocal(rel) {
			return filepath.ToSlash(rel)
		}
	}
	return path
}

// source is the content of a file with its hash.
type source struct {
	text string
	sum  [32]byte
}

// maxFile is the maximum size of a script in bytes. Modules in WebAssembly are larger.
const (
	maxFile = 1 << 20
	maxWasm = 32 << 20
)

func maxFileSize(name string) int {
	if isWasm(name) {
		return maxWasm
	}
	return maxFile
}

func readSource(path string) (source, error) {
	info, err := os.Stat(path)
	switch {
	case err != nil:
		return source{}, err
	case !info.Mode().IsRegular():
		return source{}, fmt.Errorf("%s is not a regular file", path)
	case info.Size() > int64(maxFileSize(path)):
		return source{}, fmt.Errorf("%s is larger than %d bytes", path, maxFileSize(path))
	}
	text, err := os.ReadFile(path)
	if err != nil {
		return source{}, err
	}
	return source{string(text), sum(text)}, nil
}
