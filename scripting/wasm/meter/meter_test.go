package meter_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/lunemq/lunemq/scripting/wasm/meter"
	"github.com/lunemq/lunemq/scripting/wasm/wasmtest"
)

// with returns a module with a function that has these instructions.
func with(body ...byte) []byte {
	return wasmtest.Module{Functions: []wasmtest.Function{{Name: "f", Body: body}}}.Bytes()
}

// TestAdd_Instructions: an instruction is copied with its operands, whatever bytes they have. Each
// example has a loop in its last operand or behind it, which must be found only behind it.
func TestAdd_Instructions(t *testing.T) {
	const loop = 0x03
	checks := func(module []byte) int {
		t.Helper()
		out, err := meter.Add(module)
		if err != nil {
			t.Fatalf("%x: %v", module, err)
		}
		return strings.Count(string(out), "\x42\x00\x53\x04\x40\x10") // a negative counter calls pause
	}
	one := checks(with(0x01))
	for _, op := range [][]byte{
		{0x0c, loop}, {0x0d, loop}, {0x0e, 1, loop, loop}, {0x10, loop}, {0x11, loop, loop}, {0x1c, 1, loop}, {0x20, loop}, {0x25, loop},
		{0x28, loop, loop}, {0x3f, loop}, {0x41, loop}, {0x42, 0x83, loop}, {0x43, loop, loop, loop, loop}, {0x44, loop, loop, loop, loop, loop, loop, loop, loop},
		{0x45}, {0xc4}, {0xd0, loop}, {0xd1}, {0xd2, loop}, {0xfc, 1}, {0xfc, 16, loop},
		{0xfd, 0, loop, loop}, slices.Concat([]byte{0xfd, 12}, slices.Repeat([]byte{loop}, 16)), {0xfd, 21, loop}, {0xfd, 84, loop, loop, loop}, {0xfd, 92, loop, loop}, {0xfd, 0xae, 1},
	} {
		if got := checks(with(op...)); got != one {
			t.Errorf("%x: %d checks, want %d", op, got, one)
		}
		if got := checks(with(append(op, loop, 0x40, 0x0b)...)); got != one+1 {
			t.Errorf("%x and a loop: %d checks, want %d", op, got, one+1)
		}
	}
	for _, op := range []byte{8, 10, 11} { // ranges of memory have a check of their own
		operands := []byte{0xfc, op, loop, loop}[:4-op/11]
		if got := checks(with(operands...)); got != one+1 {
			t.Errorf("%x: %d checks, want %d", operands, got, one+1)
		}
	}
}

// TestAdd_Refused: the error names what a module must not have.
func TestAdd_Refused(t *testing.T) {
	const header = "\x00asm\x01\x00\x00\x00"
	for module, want := range map[string]string{
		"":                        "not a version 1 WebAssembly module",
		"\x00asm\x0d\x00\x01\x00": "build a module",
		"\x00asm\x02\x00\x00\x00": "not a version 1 WebAssembly module",
		header + "\x01":           "truncated",
		header + "\x02\x07\x01\x01e\x01m\x02\x00":   "imports its memory",
		header + "\x04\x06\x01\x70\x00\xff\xff\x7f": "its tables have 2097151 entries",
		header + "\x05\x04\x01\x03\x01\x01":         "a shared memory",
		string(with(0x06)):                          "the instruction 0x6, which WebAssembly 2.0 does not have",
		string(with(0x41, 0, 0x24, 0)):              "sets a global variable that it does not have",
		header + "\x03\x01\x00\x01\x01\x00":         "section 1 is unknown or out of order",
		header + "\x08\x01\x00":                     "has a start function",
		string(with(0x0e, 100)):                     "truncated", // br_table without its labels
		header + "\x07\x01\x01":                     "truncated",
		header + "\x09\x01\x01":                     "truncated",
		header + "\x0b\x01\x01":                     "truncated",
		header + "\x00\x08\x04name\x01\x01\x01":     "truncated",
		header + "\x0b\x02\x00\x00":                 "longer than its content",
		string(with(0x26, 0)):                       "changes a table",
		string(with(0xfc, 15, 0)):                   "changes a table",
		string(with(0xfc, 9, 0)):                    "drops data",
		header + "\x01\x04\x01\x60\x00\x00\x03\x02\x01\x00\x05\x03\x01\x00\x01\x0a\x08\x01\x06\x01\xd1\x86\x03\x7f\x0b": "50001 local variables",
	} {
		if _, err := meter.Add([]byte(module)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: got %v, want %s", module, err, want)
		}
	}
}

// FuzzAdd: no input causes a panic.
func FuzzAdd(f *testing.F) {
	f.Add(with(0x01))
	f.Add(with(0xfc, 10, 0, 0))
	f.Fuzz(func(_ *testing.T, module []byte) { _, _ = meter.Add(module) })
}
