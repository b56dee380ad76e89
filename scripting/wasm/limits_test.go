package wasm

import (
	"context"
	"fmt"
	"runtime"
	"slices"
	"strings"
	"testing"

	"github.com/lunemq/lunemq/broker/hook"
	"github.com/lunemq/lunemq/broker/hook/hooktest"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/scripting/lua/sandbox"
	"github.com/lunemq/lunemq/scripting/wasm/wasmtest"
)

// publish calls auth_on_publish of an instance.
func publish(in *Instance, l sandbox.Limits) error {
	in.Values().OnPublish(&hook.Publish{Client: hooktest.Client(mqtt.V311), Message: hooktest.Message()})
	in.Begin(context.Background(), l)
	_, _, err := in.Run(0)
	return err
}

// TestMemory_Pages: a memory that grows by a page at a time is not copied for each page.
func TestMemory_Pages(t *testing.T) {
	const most = 16 << 20
	body := slices.Concat([]byte{0x03, 0x40}, wasmtest.Const(1), []byte{0x40, 0}, wasmtest.Const(0),
		[]byte{0x4e, 0x0d, 0, 0x0b}, wasmtest.Answer(1, 0)) // until there is no more
	in := newInstance(t, wasmtest.Module{Functions: []wasmtest.Function{wasmtest.Hook("auth_on_publish", body...)}})
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	err := publish(in, sandbox.Limits{Instructions: 1e7, Memory: most})
	runtime.ReadMemStats(&after)
	if err == nil || !strings.Contains(err.Error(), "more than 16777216 bytes") {
		t.Errorf("got %v", err)
	}
	if n := after.TotalAlloc - before.TotalAlloc; n > 8*most {
		t.Errorf("%d bytes were allocated for a memory of %d", n, most)
	}
	if n := in.budget.steps(); n < most/byteCost {
		t.Errorf("the copies cost %d instructions", n)
	}
}

// TestCharging_Lists: a function of the host counts the entries of its list.
func TestCharging_Lists(t *testing.T) {
	const entries = 8000 // without a length
	read := wasmtest.Function{Name: "fd_read", Params: []byte{wasmtest.I32, wasmtest.I32, wasmtest.I32, wasmtest.I32}, Results: []byte{wasmtest.I32}}
	body := slices.Concat(wasmtest.Const(0), wasmtest.Const(0), wasmtest.Const(entries), wasmtest.Const(0), []byte{0x10, 0, 0x1a}, wasmtest.Answer(1, 0))
	in := newInstance(t, wasmtest.Module{Imports: []wasmtest.Function{read}, Functions: []wasmtest.Function{wasmtest.Hook("auth_on_publish", body...)}})
	if err := publish(in, sandbox.Limits{Instructions: 1e7, Memory: 16 << 20}); err != nil {
		t.Fatal(err)
	}
	if n := in.budget.steps(); n < entries*entryCost {
		t.Errorf("the call cost %d instructions", n)
	}
}

// TestAnswer_Repeated: an answer that refers to one text many times does not fill the memory of the broker.
func TestAnswer_Repeated(t *testing.T) {
	const entries, record = 1000, wasmtest.DataAt
	cells := slices.Concat([]uint32{record + 8, entries}, slices.Repeat([]uint32{4, 100_000}, entries))
	m := wasmtest.Module{Data: wasmtest.Cells(cells...), Functions: []wasmtest.Function{wasmtest.Hook("on_unsubscribe", wasmtest.Answer(1, record)...)}}
	c, err := Compile("a.wasm", m.Bytes(), Options{Hooks: []string{"on_unsubscribe"}})
	if err != nil {
		t.Fatal(err)
	}
	l := sandbox.Limits{Instructions: 1e6, Memory: 1 << 20}
	in, err := c.New(l, Host{})
	if err != nil {
		t.Fatal(err)
	}
	defer in.Close()
	in.Values().OnUnsubscribe(&hook.Unsubscribe{Client: hooktest.Client(mqtt.V5), Filters: []string{"a"}})
	in.Begin(context.Background(), l)
	if _, _, err := in.Run(0); err == nil || !strings.Contains(err.Error(), "the answer is larger than the memory") {
		t.Errorf("got %v", err)
	}
}

// TestNew_AllMemory: a module that needs all memory that has addresses is refused.
func TestNew_AllMemory(t *testing.T) {
	c, err := Compile("a.wasm", wasmtest.Module{Pages: 1 << 16}.Bytes(), Options{})
	if err != nil {
		t.Fatal(err)
	}
	if _, err := c.New(sandbox.Limits{Memory: 4 << 30}, Host{}); err == nil || !strings.Contains(err.Error(), "more than script.max_memory") {
		t.Errorf("got %v", err)
	}
}

// TestRestore_Smaller: an instance with less memory than the saved state does not get a part of it.
func TestRestore_Smaller(t *testing.T) {
	in := newInstance(t, wasmtest.Module{Functions: []wasmtest.Function{wasmtest.Hook("auth_on_publish", 0x00)}})
	larger := *in.module.initial.Load()
	larger.memory = append(slices.Clone(larger.memory), make([]byte, pageSize)...)
	in.module.initial.Store(&larger)
	if err := publish(in, sandbox.Limits{Instructions: 1e6, Memory: 16 << 20}); err == nil {
		t.Fatal("the call did not fail")
	}
	if in.Reset() {
		t.Error("the instance is used again")
	}
}

// TestReset_Stack: an instance does not keep the stack of a deep call, whether that has overflowed it or not.
func TestReset_Stack(t *testing.T) {
	t.Run("overflow", func(t *testing.T) { recurse(t, nil, "stack overflow") })
	t.Run("deep", func(t *testing.T) {
		address := wasmtest.Const(wasmtest.DataAt)
		depth := slices.Concat(address, []byte{0x28, 2, 0})
		recurse(t, slices.Concat(address, depth, wasmtest.Const(1), []byte{0x6a, 0x36, 2, 0}, // depth++
			depth, wasmtest.Const(20_000), []byte{0x4a, 0x04, 0x40}, wasmtest.Answer(0, 0), []byte{0x0f, 0x0b}), "<nil>")
	})
}

// recurse calls a hook that begins with body, and then calls itself with operands that it needs afterwards.
func recurse(t *testing.T, body []byte, want string) {
	const operands = 100
	for i := range operands {
		body = slices.Concat(body, []byte{0x20, 0}, wasmtest.Const(4*i), []byte{0x6a, 0x28, 2, 0})
	}
	body = slices.Concat(body, []byte{0x20, 0, 0x10, 0, 0xa7}, slices.Repeat([]byte{0x6a}, operands), wasmtest.Const(1), []byte{0x71, 0xad})
	in := newInstance(t, wasmtest.Module{Functions: []wasmtest.Function{wasmtest.Hook("auth_on_publish", body...)}})
	heap := func() int64 {
		var m runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&m)
		return int64(m.HeapAlloc)
	}
	before := heap()
	if err := publish(in, sandbox.Limits{Memory: 16 << 20}); !strings.Contains(fmt.Sprint(err), want) || !in.Reset() {
		t.Fatalf("got %v", err)
	}
	if n := heap() - before; n > 1<<20 {
		t.Errorf("the instance keeps %d bytes more", n)
	}
}

// TestOutput_Lines: a module cannot fill the log with empty lines.
func TestOutput_Lines(t *testing.T) {
	const text, length = 3 * pageSize, pageSize
	write := wasmtest.Function{Name: "fd_write", Params: []byte{wasmtest.I32, wasmtest.I32, wasmtest.I32, wasmtest.I32}, Results: []byte{wasmtest.I32}}
	body := slices.Concat(wasmtest.Const(text), wasmtest.Const('\n'), wasmtest.Const(length), []byte{0xfc, 11, 0},
		wasmtest.Const(1), wasmtest.Const(wasmtest.DataAt), wasmtest.Const(1), wasmtest.Const(0), []byte{0x10, 0, 0x1a}, wasmtest.Answer(1, 0))
	in := newInstance(t, wasmtest.Module{Pages: 4, Data: wasmtest.Cells(text, length), Imports: []wasmtest.Function{write},
		Functions: []wasmtest.Function{wasmtest.Hook("auth_on_publish", body...)}})
	lines := 0
	in.output.print = func(string) { lines++ }
	err := publish(in, sandbox.Limits{Instructions: 1e6, Memory: 16 << 20})
	if err == nil || !strings.Contains(err.Error(), "more than 1000000 instructions") || lines > 1_000_000/lineCost {
		t.Errorf("%d lines, %v", lines, err)
	}
}
