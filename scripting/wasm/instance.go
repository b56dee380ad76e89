package wasm

import (
	"context"
	"errors"
	"fmt"
	"runtime"
	"strings"
	"time"

	"github.com/tetratelabs/wazero/api"
	"github.com/tetratelabs/wazero/sys"

	"github.com/lunemq/lunemq/broker/hook"
	"github.com/lunemq/lunemq/broker/hook/schema"
	"github.com/lunemq/lunemq/scripting/lua/sandbox"
	"github.com/lunemq/lunemq/scripting/resources"
	"github.com/lunemq/lunemq/scripting/wasm/layout"
	"github.com/lunemq/lunemq/scripting/wasm/meter"
)

// Instance is an instance of a module with its memory. It executes one call at a time. Owned by the
// caller.
type Instance struct {
	abi       int // the version of package layout that the module was built for
	module    *Module
	raw       api.Module
	cleanup   runtime.Cleanup // closes raw
	functions []api.Function  // by the index of the hook
	reserve   api.Function
	variables []api.MutableGlobal
	stackLeft api.MutableGlobal // meter.Stack
	*host
	callContext context.Context // has the host, for hostFunctions

	args    arguments
	values  schema.Values
	broken  bool // a call has failed: the memory may be inconsistent
	keeps   bool // the module keeps its state, see Instances
	stack   [1]uint64
	tenants tenants
}

// host is what the functions of the host use. It does not refer to the Instance, so that the garbage
// collector finds an Instance that was not closed, as after a dry run.
type host struct {
	budget budget
	memory memory
	output output
	port   *resources.Port
	now    func() time.Time
	misuse error // why one of hostFunctions has failed the call in progress

	startSize int   // of the memory after the start, in bytes
	unclaimed int64 // bytes of the call's arguments that none of its timers is charged with, see retained
}

// start initialises the module.
func (in *Instance) start(l sandbox.Limits) error {
	in.Begin(context.Background(), l)
	defer in.memory.end()
	if f := in.raw.ExportedFunction(exportStart); f != nil {
		if err := in.call(f, exportStart); err != nil {
			return err
		}
	}
	in.stack[0] = 0
	if err := in.call(in.raw.ExportedFunction(exportVersion), exportVersion); err != nil {
		return err
	}
	in.abi = int(uint32(in.stack[0]))
	if v := in.abi; v < 1 || v > layout.Version {
		return fmt.Errorf("it was built for version %d of the interface, this broker supports versions up to %d",
			v, layout.Version)
	}
	if f := in.raw.ExportedFunction(exportInit); f != nil {
		if err := in.call(f, exportInit); err != nil {
			return err
		}
	}
	in.port.Loaded()
	if err := in.allocate(minBuffer); err != nil {
		return err
	}
	in.startSize = len(in.memory.bytes)
	if in.module.initial.Load() == nil {
		in.module.initial.Store(in.save(new(snapshot)))
	}
	return nil
}

// bind looks up the functions that calls need. Each has a stack of its own, which never shrinks.
func (in *Instance) bind() {
	in.reserve = in.raw.ExportedFunction(exportBuffer)
	in.functions = make([]api.Function, len(in.module.hooks))
	for i, h := range in.module.hooks {
		if h != nil {
			in.functions[i] = in.raw.ExportedFunction(in.module.exports[i])
		}
	}
}

// Instances returns the number of instances that the module wants, each with its own memory. 0 means
// as many as there are calls at a time.
func (in *Instance) Instances() (int, error) {
	f := in.raw.ExportedFunction(exportInstances)
	if f == nil {
		return 0, nil
	}
	err := in.call(f, exportInstances)
	in.keeps = int32(in.stack[0]) != 0
	return int(int32(in.stack[0])), err
}

// Size returns the memory of the instance in bytes.
func (in *Instance) Size() int64 { return int64(cap(in.memory.bytes)) }

// Values returns the arguments of the next call, and the answer to the last one.
func (in *Instance) Values() *schema.Values { return &in.values }

// Begin sets the limits of a call.
func (in *Instance) Begin(ctx context.Context, l sandbox.Limits) {
	if len(in.tenants.growths) > 0 || in.port.Caller.Tenant {
		in.allowForCollection(&l)
	}
	in.budget.begin(ctx, &l)
	in.memory.begin(&l)
	if len(in.tenants.growths) > 0 {
		in.allowForOthers()
	}
	if in.keeps {
		in.tenants.noteCaller(in.port.Caller.Mountpoint)
	}
	if in.port.Caller.Tenant {
		in.beginForTenant()
	}
}

// Run calls a hook with the arguments in Values. changed means that Values.Answer has modifiers, or a
// refusal with a reason code. An error is or wraps a *sandbox.LimitError or a *sandbox.ScriptError.
func (in *Instance) Run(i int) (d hook.Decision, changed bool, err error) {
	h := in.module.hooks[i]
	address, err := in.write(h)
	if err != nil {
		return hook.Next, false, err
	}
	in.stack[0], in.unclaimed = uint64(address), int64(in.args.used)
	if err := in.call(in.functions[i], in.module.exports[i]); err != nil || h.Modifiers == nil {
		return hook.Next, false, err
	}
	d, at := hook.Decision(in.stack[0]), uint32(in.stack[0]>>32)
	switch {
	case uint32(in.stack[0]) > uint32(hook.Deny):
		err = fmt.Errorf("unknown decision %d", uint32(in.stack[0]))
	case at == 0:
		return d, false, nil
	default:
		err = in.read(h, d, at)
	}
	if err != nil {
		return hook.Next, false, &sandbox.ScriptError{Message: h.Name + " returned an invalid answer: " + err.Error()}
	}
	return d, true, nil
}

// call calls a function with the operands in stack. name is its name for errors.
func (in *Instance) call(f api.Function, name string) error {
	err := f.CallWithStack(in.callContext, in.stack[:])
	if err == nil && in.budget.breach == sandbox.NoBreach {
		in.output.end()
		return nil
	}
	in.broken = true
	return in.failed(err, name)
}

// failed returns the error of a call with its cause.
func (in *Instance) failed(err error, name string) error {
	text := ""
	if err != nil {
		text = err.Error()
	}
	if int64(in.stackLeft.Get()) < 0 {
		text = strings.Replace(text, "unreachable", "stack overflow", 1)
	}
	text, stack, _ := strings.Cut(text, "\nwasm stack trace:\n")
	stack = strings.ReplaceAll(strings.TrimSpace(stack), "\n\t", "\n")
	if in.misuse != nil {
		text, in.misuse = in.misuse.Error(), nil
	}
	written := in.output.take()
	stack = strings.Join(append(written, stack), "\n")
	if in.budget.breach != sandbox.NoBreach {
		breach := &sandbox.LimitError{Breach: in.budget.breach, Limits: in.budget.limits, Stack: stack}
		if breach.Breach == sandbox.MemoryBreach && in.port.Caller.Tenant {
			breach.Limits.Memory = in.memory.limit
			return fmt.Errorf("the tenant has reached its share of the instance: %w", breach)
		}
		return breach
	}
	if exit := (*sys.ExitError)(nil); errors.As(err, &exit) {
		text = fmt.Sprintf("the module exited with status %d", exit.ExitCode())
	}
	if len(written) > 0 {
		text += ": " + cause(written)
	}
	return &sandbox.ScriptError{Message: name + " failed: " + strings.TrimPrefix(text, "wasm error: "), Stack: stack}
}

// Position returns the file of the module: its lines are not known.
func (in *Instance) Position(int, error) sandbox.Position {
	return sandbox.Position{File: in.module.name}
}

// speedOverLua is the ratio between the speeds of a module and of a script in Lua.
const speedOverLua = 16

// Steps returns the duration of the call as the number of instructions that Lua executes meanwhile.
func (in *Instance) Steps() int64 { return in.budget.steps() / speedOverLua }

// Reset ends a call. It returns false if the instance must be closed.
func (in *Instance) Reset() bool {
	in.memory.end()
	in.noteSteps()
	in.budget.ctx = nil // it may refer to the Instance
	if left := in.stackLeft.Get(); left != meter.MaxStack {
		if left%2 == 1 && !in.raw.IsClosed() {
			in.bind() // frees the large stack
		}
		in.stackLeft.Set(meter.MaxStack)
	}
	if in.port.Caller.Tenant {
		in.broken = !in.endForTenant()
	} else if in.broken {
		in.broken = !in.restart()
	}
	return !in.broken
}

// restart returns the instance to the state after its start, and drops its timers. It returns false if that is impossible.
func (in *Instance) restart() bool {
	in.tenants.dropCheckpoint()
	in.tenants.caller, in.tenants.mixed = nil, false
	in.port.Reset()
	return in.restore(in.module.initial.Load())
}

// Close frees the instance.
func (in *Instance) Close() {
	in.port.Close()
	in.tenants.dropCheckpoint()
	in.tenants.releaseAbove(0)
	in.cleanup.Stop() // it would keep the memory for one more collection
	_ = in.raw.Close(context.Background())
}
