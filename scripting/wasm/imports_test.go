package wasm

import (
	"slices"
	"strings"
	"testing"

	"github.com/lunemq/lunemq/scripting/lua/sandbox"
	"github.com/lunemq/lunemq/scripting/wasm/wasmtest"
)

// TestImports_Misuse: a module cannot make the broker read outside of its memory, or call the host without limit.
func TestImports_Misuse(t *testing.T) {
	const i32, call, drop, loop, branch, end = wasmtest.I32, 0x10, 0x1a, 0x03, 0x0c, 0x0b
	declare := wasmtest.Function{Name: "lunemq.metric_declare", Params: []byte{i32}, Results: []byte{i32}}
	remove := wasmtest.Function{Name: "lunemq.metric_remove", Params: []byte{i32, i32, i32}, Results: []byte{i32}}
	calls := func(args ...int) (body []byte) {
		for _, n := range args {
			body = append(body, wasmtest.Const(n)...)
		}
		return append(body, call, 0, drop)
	}
	spec := func(name, length, labels uint32) string {
		return wasmtest.Cells(0, 1, name, length, 0, 0, 0, 0, 0, labels, 0, 0, 0, 0, 0, 0, 0, 0) + "name"
	}
	const name = wasmtest.DataAt + 72
	for _, c := range []struct {
		imported wasmtest.Function
		data     string
		body     []byte
		want     string
	}{
		{declare, "", calls(-8), "outside of the memory"},
		{declare, spec(name, 1<<32-1, 0), calls(wasmtest.DataAt), "outside of the memory"},
		{declare, spec(name, 4, 1<<29), calls(wasmtest.DataAt), "the limit is 8"},
		{declare, spec(name, 5, 0), calls(wasmtest.DataAt), "invalid metric name"},
		{declare, spec(name, 4, 0), slices.Concat([]byte{loop, 0x40}, calls(wasmtest.DataAt), []byte{branch, 0, end}), "script.max_instructions"},
		{remove, "", calls(7, 0, 0), "no metric with the handle 7"},
		{wasmtest.Function{Name: "lunemq.metric_declare"}, "", nil, "want (i32) -> (i32)"},
		{wasmtest.Function{Name: "lunemq.other"}, "", nil, "which the broker does not provide"},
	} {
		binary := wasmtest.Module{Data: c.data, Imports: []wasmtest.Function{c.imported},
			Functions: []wasmtest.Function{{Name: exportInit, Body: c.body}}}.Bytes()
		m, err := Compile("a.wasm", binary, Options{})
		if err == nil {
			_, err = m.New(sandbox.Limits{Instructions: 1e6}, Host{})
		}
		if err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("got %v, want %q", err, c.want)
		}
	}
}
