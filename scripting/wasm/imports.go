package wasm

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/tetratelabs/wazero"
	"github.com/tetratelabs/wazero/api"

	"github.com/lunemq/lunemq/scripting/resources"
	"github.com/lunemq/lunemq/scripting/wasm/layout"
	"github.com/lunemq/lunemq/telemetry/alarm"
	"github.com/lunemq/lunemq/telemetry/metric"
)

// importModule is the name under which modules import the functions for metrics, alarms and timers.
const importModule = "lunemq"

// Optional exports that are not hooks. Only exportTimer has a parameter, an i64.
const (
	exportInit  = "lunemq_init"
	exportTimer = "lunemq_timer"
	OnStart     = "on_start"
	OnStop      = "on_stop"
)

// Flags of timer_start.
const (
	timerRepeat = 1 << iota
	timerSingleton
)

// importCost is the number of instructions that a call of one of these functions counts.
const importCost = 256

// hostFunction is a function that modules may import. Each has one result.
type hostFunction struct {
	params []api.ValueType
	result api.ValueType
	call   func(c *hostCall, args []uint64) uint64
}

const i32, i64, f64 = api.ValueTypeI32, api.ValueTypeI64, api.ValueTypeF64

var hostFunctions = map[string]hostFunction{
	"metric_declare": {[]api.ValueType{i32}, i32, (*hostCall).declare},
	"metric_add":     updateFunction(resources.Add),
	"metric_set":     updateFunction(resources.Assign),
	"metric_observe": updateFunction(resources.Observe),
	"metric_remove": {[]api.ValueType{i32, i32, i32}, i32, func(c *hostCall, a []uint64) uint64 {
		return c.update(resources.Remove, a[0], 0, a[1], a[2])
	}},
	"alarm_raise": {[]api.ValueType{i32, i32, i32, i32, i32}, i32, func(c *hostCall, a []uint64) uint64 {
		severity := alarm.Warning
		if uint32(a[4]) != 0 {
			severity = alarm.Critical
		}
		return c.result(c.port.Raise(c.text(uint32(a[0]), uint32(a[1])), c.text(uint32(a[2]), uint32(a[3])), severity))
	}},
	"alarm_clear": {[]api.ValueType{i32, i32}, i32, func(c *hostCall, a []uint64) uint64 {
		return c.result(c.port.Clear(c.text(uint32(a[0]), uint32(a[1]))))
	}},
	"timer_start": {[]api.ValueType{i64, i32, i64}, i64, (*hostCall).startTimer},
	"timer_cancel": {[]api.ValueType{i64}, i32, func(c *hostCall, a []uint64) uint64 {
		return c.result(c.port.Cancel(int64(a[0])), nil)
	}},
}

func updateFunction(op resources.Operation) hostFunction {
	return hostFunction{[]api.ValueType{i32, f64, i32, i32}, i32, func(c *hostCall, a []uint64) uint64 {
		return c.update(op, a[0], math.Float64frombits(a[1]), a[2], a[3])
	}}
}

// hostKey is the key of the *host in the context of a call.
type hostKey struct{}

// provideImports adds hostFunctions to a runtime.
func provideImports(ctx context.Context, r wazero.Runtime) error {
	b := r.NewHostModuleBuilder(importModule)
	for name, f := range hostFunctions {
		b.NewFunctionBuilder().WithGoModuleFunction(api.GoModuleFunc(func(ctx context.Context, _ api.Module, stack []uint64) {
			c := hostCall{ctx.Value(hostKey{}).(*host), name}
			c.spend(importCost * byteCost)
			stack[0] = f.call(&c, stack)
		}), f.params, []api.ValueType{f.result}).Export(name)
	}
	_, err := b.Instantiate(ctx)
	return err
}

// checkResources checks the imports and exports for metrics, alarms and timers.
func (m *Module) checkResources(exports map[string]api.FunctionDefinition) error {
	for _, f := range m.compiled.ImportedFunctions() {
		from, name, _ := f.Import()
		if from != importModule {
			continue
		}
		want, ok := hostFunctions[name]
		if !ok {
			return fmt.Errorf("it imports the function %s.%s, which the broker does not provide", from, name)
		}
		m.imports = append(m.imports, name)
		if err := signature(map[string]api.FunctionDefinition{name: f}, name, true, want.params, want.result); err != nil {
			return err
		}
	}
	return errors.Join(signature(exports, exportInit, false, nil), signature(exports, OnStart, false, nil),
		signature(exports, OnStop, false, nil), signature(exports, exportTimer, m.imported("timer_start"), []api.ValueType{i64}))
}

func (m *Module) imported(name string) bool { return slices.Contains(m.imports, name) }

// Uses returns the resources that the module can declare or raise.
func (m *Module) Uses() resources.Uses {
	return resources.Uses{Metrics: m.imported("metric_declare"), Alarms: m.imported("alarm_raise") || m.imported("alarm_clear")}
}

// Port returns the instance's access to metrics, alarms and timers.
func (in *Instance) Port() *resources.Port { return in.port }

// Callback returns the callback for OnStart or OnStop, or nil if the module lacks it.
func (in *Instance) Callback(name string) any {
	if in.raw.ExportedFunction(name) == nil {
		return nil
	}
	return name
}

// Invoke calls a result of Callback, or the callback of a timer. Errors are as for Run.
func (in *Instance) Invoke(callback any) error {
	in.beginCallback()
	in.unclaimed = in.port.Caller.Retained
	name, exported := callback.(string)
	if !exported {
		name, in.stack[0] = exportTimer, callback.(uint64)
	}
	return in.call(in.raw.ExportedFunction(name), name)
}

// hostCall is a call of one of hostFunctions. Its methods fail the module's call by a panic, which wazero recovers.
type hostCall struct {
	*host
	name string
}

func (c *hostCall) fail(err error) {
	c.misuse = fmt.Errorf("%s: %w", c.name, err)
	panic(c.misuse)
}

func (c *hostCall) spend(bytes int) {
	if !c.budget.spend(bytes) {
		c.fail(errBudgetExhausted)
	}
}

func (c *hostCall) result(ok bool, err error) uint64 {
	if err != nil {
		c.fail(err)
	}
	if ok {
		return 1
	}
	return 0
}

// bytes returns a part of the module's memory.
func (c *hostCall) bytes(address uint32, length uint64) []byte {
	if uint64(address)+length > uint64(len(c.memory.bytes)) {
		c.fail(fmt.Errorf("%d bytes at the address %d are outside of the memory", length, address))
	}
	c.spend(int(length))
	return c.memory.bytes[address:][:length]
}

func (c *hostCall) text(address, length uint32) string {
	return string(c.bytes(address, uint64(length)))
}

// cell returns the two numbers of cell i.
func cell(cells []byte, i int) (first, second uint32) {
	return binary.LittleEndian.Uint32(cells[i*layout.CellSize:]), binary.LittleEndian.Uint32(cells[i*layout.CellSize+4:])
}

// list returns the entries of a list, each as large as a cell.
func (c *hostCall) list(address, count, limit uint32) []byte {
	if count > limit {
		c.fail(fmt.Errorf("a list has %d entries, the limit is %d", count, limit))
	}
	return c.bytes(address, uint64(count)*layout.CellSize)
}

func (c *hostCall) labels(address, count uint32) []string {
	cells := c.list(address, count, metric.MaxLabels)
	list := make([]string, count)
	for i := range list {
		list[i] = c.text(cell(cells, i))
	}
	return list
}

// The cells of the record that describes a metric.
const (
	specKind = iota
	specName
	specHelp
	specUnit
	specLabels
	specBuckets
	specExpire
	specMaxSeries
	specDecimals
	specCells
)

func (c *hostCall) declare(args []uint64) uint64 {
	r := c.bytes(uint32(args[0]), specCells*layout.CellSize)
	number := func(i int) int {
		n, _ := cell(r, i)
		return int(min(n, math.MaxInt32))
	}
	spec := metric.Spec{Kind: metric.Kind(min(number(specKind), math.MaxUint8)), Name: c.text(cell(r, specName)),
		Help: c.text(cell(r, specHelp)), Unit: c.text(cell(r, specUnit)), Labels: c.labels(cell(r, specLabels)),
		Expire: time.Duration(number(specExpire)) * time.Second, MaxSeries: number(specMaxSeries), Decimals: number(specDecimals)}
	if _, given := cell(r, specDecimals); given == 0 {
		spec.Decimals = metric.DefaultDecimals(spec.Kind)
	}
	address, count := cell(r, specBuckets)
	for bound := range slices.Chunk(c.list(address, count, metric.MaxBuckets), layout.CellSize) {
		spec.Buckets = append(spec.Buckets, math.Float64frombits(binary.LittleEndian.Uint64(bound)))
	}
	c.spend(hostCost * byteCost)
	m, err := c.port.Declare(spec)
	if err != nil {
		c.fail(err)
	}
	return uint64(m.Handle)
}

func (c *hostCall) update(op resources.Operation, handle uint64, v float64, labels, count uint64) uint64 {
	m, err := c.port.Metric(int(int32(handle)))
	if err != nil {
		c.fail(err)
	}
	return c.result(c.port.Update(m, op, v, c.labels(uint32(labels), uint32(count))...))
}

func (c *hostCall) startTimer(args []uint64) uint64 {
	flags := uint32(args[1])
	if flags&^(timerRepeat|timerSingleton) != 0 {
		c.fail(fmt.Errorf("unknown flags %#x", flags))
	}
	delay := time.Duration(min(args[0], uint64(resources.MaxDelay.Milliseconds())+1)) * time.Millisecond
	when, retained := resources.Schedule{Delay: delay, Repeat: flags&timerRepeat != 0, Singleton: flags&timerSingleton != 0}, c.retained()
	id, err := c.port.Start(when, args[2], retained)
	if err != nil {
		c.fail(err)
	}
	if id != 0 {
		c.unclaimed -= retained
	}
	return uint64(id)
}
