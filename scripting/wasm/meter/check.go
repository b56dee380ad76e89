package meter

// Sections that are copied unchanged are read too, so that the compiler never gets a truncated one.

// skipExpression reads a constant expression.
func (m *module) skipExpression(in *reader) {
	b := body{module: m, in: *in}
	for op := b.in.byte(); op != opEnd; op = b.in.byte() {
		b.operands(op)
	}
	*in = b.in
}

// Flags of element and data segments.
const (
	segmentPassive     = 1 << iota // it has no offset
	segmentIndexed                 // unless it is passive, it names its table or memory
	segmentExpressions             // its elements are expressions instead of function indexes
)

// segmentHeader reads the flags and the position of a segment.
func (m *module) segmentHeader(in *reader) (flags int) {
	flags = in.number()
	if flags&segmentPassive == 0 {
		if flags&segmentIndexed != 0 {
			in.skip()
		}
		m.skipExpression(in)
	}
	return flags
}

// checkElements reads the element section (WebAssembly 2.0 §5.5.12).
func (m *module) checkElements(in reader) {
	for range in.number() {
		flags := m.segmentHeader(&in)
		if flags&(segmentPassive|segmentIndexed) != 0 {
			in.byte() // the type of the elements
		}
		for range in.number() {
			if flags&segmentExpressions != 0 {
				m.skipExpression(&in)
			} else {
				in.skip()
			}
		}
	}
	in.end()
}

// checkData reads the data section (WebAssembly 2.0 §5.5.14).
func (m *module) checkData(in reader) {
	for range in.number() {
		m.segmentHeader(&in)
		in.bytes(in.number())
	}
	in.end()
}

// checkCustom reads the name of a custom section, and the content of the name section (WebAssembly 2.0, appendix "Custom Sections").
func checkCustom(in reader) {
	if string(in.bytes(in.number())) != "name" {
		return
	}
	for len(in.rest) > 0 {
		id := in.byte()
		names := reader{in.bytes(in.number())}
		switch id {
		case 0: // of the module
			names.bytes(names.number())
		case 1: // of functions
			skipNames(&names)
		case 2: // of local variables, by function
			for range names.number() {
				names.skip()
				skipNames(&names)
			}
		default:
			continue
		}
		names.end()
	}
}

// skipNames reads a list of indexes with their names.
func skipNames(in *reader) {
	for range in.number() {
		in.skip()
		in.bytes(in.number())
	}
}
