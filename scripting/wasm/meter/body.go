package meter

import "fmt"

// Instructions that the package writes or that divide functions into runs.
const (
	opUnreachable  = 0x00
	opBlock        = 0x02
	opLoop         = 0x03
	opIf           = 0x04
	opElse         = 0x05
	opEnd          = 0x0b
	opCall         = 0x10
	opCallIndirect = 0x11
	opDrop         = 0x1a
	opLocalGet     = 0x20
	opLocalTee     = 0x22
	opGlobalGet    = 0x23
	opGlobalSet    = 0x24
	opMemoryGrow   = 0x40
	opI32Const     = 0x41
	opI64Const     = 0x42
	opI64Less      = 0x53
	opI64Add       = 0x7c
	opI64Sub       = 0x7d
	opI64Or        = 0x84
	opI64Shift     = 0x88
	opI64OfI32     = 0xad
	typeI32        = 0x7f
	typeI64        = 0x7e
	typeF64        = 0x7c
	noResult       = 0x40
)

// body is a function being rewritten. A run is a sequence of instructions that are executed
// together, or in part if a branch leaves it.
type body struct {
	module *module
	in     reader
	out    []byte // finished runs
	run    []byte // instructions of the current run
	count  int    // number of instructions of the run
	check  bool   // the run begins a function or a loop
	locals int    // number of parameters and local variables
	ranged bool   // a further local variable has the length of a range
}

// maxLocals is the maximum number of parameters and local variables of a function, as in browsers. A few
// bytes can declare billions of them, for which the compiler takes memory.
const maxLocals = 50_000

// rewrite returns the function with its local variables.
func (b *body) rewrite(params int) []byte {
	groups := b.in.number()
	before := b.in.rest
	b.locals = params
	for range groups {
		b.locals += b.in.number()
		b.in.byte()
	}
	if b.locals > maxLocals {
		panic(malformed(fmt.Sprintf("a function has %d local variables, more than %d", b.locals, maxLocals)))
	}
	variables := before[:len(before)-len(b.in.rest)]
	b.check = true
	for len(b.in.rest) > 0 {
		b.instruction()
	}
	b.flush(false)
	if b.ranged {
		groups++
		variables = append(variables[:len(variables):len(variables)], 1, typeI32)
	}
	out := append(appendNumber(nil, groups), variables...)
	return append(b.module.checkStack(out), b.out...)
}

// checkStack appends the code that sets the lowest bit of Stack beyond shallowStack, and traps beyond MaxStack.
func (m *module) checkStack(out []byte) []byte {
	get := appendNumber([]byte{opGlobalGet}, m.stack())
	out = appendSigned(append(append(out, get...), opI64Const), MaxStack-shallowStack)
	out = append(append(out, opI64Less, opIf, noResult), get...)
	out = appendNumber(append(out, opI64Const, 1, opI64Or, opGlobalSet), m.stack())
	return append(append(out, get...), opI64Const, 0, opI64Less, opIf, noResult, opUnreachable, opEnd, opEnd)
}

// instruction copies an instruction to the run.
func (b *body) instruction() {
	before := b.in.rest
	op := b.in.byte()
	ranged := b.operands(op)
	text := before[:len(before)-len(b.in.rest)]
	switch {
	case op == opCall || op == opCallIndirect:
		b.frame(opI64Sub)
		b.run = append(b.run, text...)
		b.frame(opI64Add)
	case ranged:
		b.charge()
		fallthrough
	default:
		b.run = append(b.run, text...)
	}
	switch op {
	case opLoop:
		b.flush(true)
	case opIf, opElse, opEnd:
		b.flush(false)
	case opBlock:
	default:
		b.count++
	}
}

// flush ends the run. check says whether the next one begins a loop.
func (b *body) flush(check bool) {
	if b.count > 0 || b.check {
		b.out = append(appendNumber(append(b.out, opGlobalGet), b.module.counter), opI64Const)
		b.out = append(appendSigned(b.out, int64(b.count+1)), opI64Sub, opGlobalSet)
		b.out = appendNumber(b.out, b.module.counter)
	}
	if b.check {
		b.out = b.stop(b.out)
	}
	b.out = append(b.out, b.run...)
	b.run, b.count, b.check = b.run[:0], 0, check
}

// stop appends a call of pause for a negative counter.
func (b *body) stop(out []byte) []byte {
	out = append(b.module.spent(out), opIf, noResult, opCall)
	return append(appendNumber(out, b.module.added()+1), opEnd)
}

// spent appends a check for a negative counter.
func (m *module) spent(out []byte) []byte {
	return append(appendNumber(append(out, opGlobalGet), m.counter), opI64Const, 0, opI64Less)
}

// added returns the index of ask. The next one is that of pause.
func (m *module) added() int { return m.imported + len(m.functions) }

// ask returns the function that calls the host.
func (m *module) ask() []byte {
	out := appendNumber([]byte{0, opGlobalGet}, m.counter)
	out = append(appendSigned(append(out, opI64Const), Pause), opI64Sub, opGlobalSet)
	return append(appendNumber(out, m.counter), opI32Const, 1, opMemoryGrow, 0, opDrop, opEnd)
}

// pause returns the function that calls ask and traps if the counter is still negative. Compilers read
// global variables again only after a call, so that one function cannot do both.
func (m *module) pause() []byte {
	out := appendNumber([]byte{0, opCall}, m.added())
	return append(m.spent(out), opIf, noResult, opUnreachable, opEnd, opEnd)
}

// frame subtracts or adds the estimated size of the function's frame on the stack.
func (b *body) frame(op byte) {
	b.run = append(appendNumber(append(b.run, opGlobalGet), b.module.stack()), opI64Const)
	b.run = append(appendSigned(b.run, int64(frameSize+8*b.locals)), op, opGlobalSet)
	b.run = appendNumber(b.run, b.module.stack())
}

// frameSize is the estimated size of a frame without local variables in bytes.
const frameSize = 128

// charge subtracts a sixteenth of the length of a range, which is the last operand.
func (b *body) charge() {
	b.ranged = true
	b.run = appendNumber(append(b.run, opLocalTee), b.locals)
	b.run = appendNumber(append(b.run, opGlobalGet), b.module.counter)
	b.run = appendNumber(append(b.run, opLocalGet), b.locals)
	b.run = append(b.run, opI64OfI32, opI64Const, 4, opI64Shift, opI64Sub, opGlobalSet)
	b.run = b.stop(appendNumber(b.run, b.module.counter))
}

// operands skips what follows an instruction. ranged reports whether the instruction works on a
// range of memory.
func (b *body) operands(op byte) (ranged bool) {
	in := &b.in
	switch {
	case op == 0x0e: // br_table
		for range in.number() {
			in.skip()
		}
		in.skip()
	case op == opCallIndirect:
		in.skip()
		in.skip()
	case op == 0x1c: // select with types
		in.bytes(in.number())
	case op >= 0x28 && op <= 0x3e: // loads and stores
		in.skip()
		in.skip()
	case op == 0x43:
		in.bytes(4)
	case op == 0x44:
		in.bytes(8)
	case op == opGlobalSet:
		if in.number() >= b.module.counter {
			panic(malformed("it sets a global variable that it does not have"))
		}
	case op == 0x26: // table.set
		panic(errTable)
	case op >= opBlock && op <= opIf, op == 0x0c, op == 0x0d, op == 0x10, op >= opLocalGet && op <= 0x26,
		op >= 0x3f && op <= opI64Const, op == 0xd0, op == 0xd2:
		in.skip()
	case op <= 0x01, op == opElse, op == opEnd, op == 0x0f, op == opDrop, op == 0x1b, op >= 0x45 && op <= 0xc4,
		op == 0xd1: // without operands
	case op == 0xfc:
		return b.prefixed(in.number())
	case op == 0xfd:
		b.vector(in.number())
	default:
		panic(malformed(fmt.Sprintf("it has the instruction %#x, which WebAssembly 2.0 does not have", op)))
	}
	return false
}

// prefixed skips the operands of an instruction with the prefix 0xfc.
func (b *body) prefixed(op int) (ranged bool) {
	switch op {
	case 8, 10: // memory.init, memory.copy
		b.in.skip()
		b.in.skip()
		return true
	case 11: // memory.fill
		b.in.skip()
		return true
	case 9: // data.drop
		panic(errData)
	case 16: // table.size
		b.in.skip()
	case 12, 13, 14, 15, 17: // table.init, elem.drop, table.copy, table.grow, table.fill
		panic(errTable)
	}
	return false
}

// vector skips the operands of an instruction with the prefix 0xfd.
func (b *body) vector(op int) {
	switch {
	case op <= 11, op == 92, op == 93: // loads and stores
		b.in.skip()
		b.in.skip()
	case op >= 84 && op <= 91: // of one lane
		b.in.skip()
		b.in.skip()
		b.in.byte()
	case op == 12, op == 13: // v128.const, i8x16.shuffle
		b.in.bytes(16)
	case op >= 21 && op <= 34: // extract and replace lanes
		b.in.byte()
	}
}
