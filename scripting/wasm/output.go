package wasm

import (
	"errors"
	"io"
	"slices"
	"strings"
)

// maxLine is the maximum length of a line that a module writes. Longer ones are split.
const maxLine = 8 << 10

var errBudgetExhausted = errors.New("wasm: the call has no instructions left")

// maxOutput is the size in bytes of the lines that wait for the end of a call.
const maxOutput = 64 << 10

// lineSize is the memory in bytes for a line beside its text.
const lineSize = 16

// lineCost is the number of instructions that a line counts, however short it is: the log takes a
// microsecond or more for it.
const lineCost = 1 << 11

// output has the lines that a module writes during a call. They are printed at its end, unless it fails.
// Then they often say why, and become a part of the error: a client that causes errors must not fill the
// log. Owned by the caller of the instance.
type output struct {
	budget *budget
	print  func(line string)
	lines  []string
	size   int    // bytes that the lines take
	line   []byte // the unfinished line
}

// Write implements io.Writer.
func (o *output) Write(p []byte) (int, error) {
	if !o.budget.spend(len(p)) {
		return 0, errBudgetExhausted
	}
	for _, c := range p {
		if c != '\n' {
			o.line = append(o.line, c)
		}
		if c == '\n' || len(o.line) >= maxLine {
			if !o.budget.spend(lineCost * byteCost) {
				return 0, errBudgetExhausted
			}
			o.finishLine()
		}
	}
	return len(p), nil
}

func (o *output) finishLine() {
	o.lines = append(o.lines, strings.ToValidUTF8(string(o.line), "\uFFFD"))
	o.size += len(o.line) + lineSize
	o.line = o.line[:0]
	if o.size > maxOutput {
		o.flush()
	}
}

// flush prints the finished lines.
func (o *output) flush() {
	for _, l := range o.lines {
		o.print(l)
	}
	o.lines, o.size = nil, 0
}

// end prints all lines at the end of a call.
func (o *output) end() {
	if len(o.line) > 0 {
		o.finishLine()
	}
	if o.lines != nil {
		o.flush()
	}
}

// take removes and returns the lines of a call that has failed.
func (o *output) take() []string {
	if len(o.line) > 0 {
		o.finishLine()
	}
	lines := slices.DeleteFunc(o.lines, func(l string) bool { return strings.TrimSpace(l) == "" })
	o.lines, o.size = nil, 0
	return lines
}

// cause returns the line that says why a call has failed: the first one about a panic in Go or Rust,
// or the last one.
func cause(written []string) string {
	for _, l := range written {
		if strings.HasPrefix(l, "panic: ") || strings.HasPrefix(l, "fatal error: ") ||
			strings.HasPrefix(l, "thread ") && strings.Contains(l, " panicked at ") {
			return l
		}
	}
	return written[len(written)-1]
}

// random charges for random bytes.
type random struct {
	budget *budget
	from   io.Reader
}

// Read implements io.Reader.
func (r *random) Read(p []byte) (int, error) {
	if !r.budget.spend(len(p)) {
		return 0, errBudgetExhausted
	}
	return r.from.Read(p)
}
