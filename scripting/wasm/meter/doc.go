// Package meter adds an instruction counter to a WebAssembly module. The module then pauses by
// itself when it has used up what the counter holds. The Go runtime cannot interrupt compiled
// modules, and would wait for them with all goroutines when it collects garbage.
//
// The counter is a global variable of 64 bits, which the module exports as Counter. Each straight
// run of instructions subtracts its length. Instructions on ranges of memory subtract more, by the
// length of the range. Functions and loops also check for a negative value, and then pause: they
// subtract Pause from the counter and ask for one more page of memory, which calls the host's
// allocator. The host refuses the page. If it has not refilled the counter, the module traps.
//
// A second global variable, Stack, has the memory that is left for nested calls. Each call subtracts the
// estimated frame of its function while it lasts. Functions check for a negative value and trap. They also mark a deep
// call, so that the host can free its stack afterwards.
//
// Source: WebAssembly Core Specification 2.0, chapter 5 (binary format).
//
// Read first: meter.go, then body.go.
package meter
