package subtrie

import (
	"strings"
	"unsafe"
)

// Lengths of labels, in bytes.
const (
	shortLen  = 15 // fits into a node
	inlineLen = 47 // fits into an extended one
)

// text is the label of a node. Short labels are stored in place, which saves a memory access.
type text struct {
	len   uint8 // above inlineLen = this is a longText
	short [shortLen]byte
}

// longText refers to a longer label. It has the same size as text.
type longText struct {
	len uint8 // inlineLen + 1
	_   [11 - unsafe.Sizeof(uintptr(0))]byte
	n   uint32 // length in bytes
	at  *byte  // first byte
}

// longNode is a node with a longText. It has its own type because Go's garbage collector must
// know which words are pointers. It is used as a node.
type longNode[S comparable] struct {
	content[S]
	text longText
}

// extendedNode is a node whose text continues in the array A, in one allocation.
type extendedNode[S comparable, A any] struct {
	node[S]
	_ A
}

// newNode returns a node without content. Unless copies is set, a label above shortLen refers to the memory of the string from
// which it was cut.
func newNode[S comparable](label string, copies bool) *node[S] {
	var n *node[S]
	switch {
	case len(label) <= shortLen:
		n = new(node[S])
	case copies && len(label) <= shortLen+16:
		n = &new(extendedNode[S, [16]byte]).node
	case copies && len(label) <= inlineLen:
		n = &new(extendedNode[S, [inlineLen - shortLen]byte]).node
	case copies:
		return newNode[S](strings.Clone(label), false)
	default:
		return (*node[S])(unsafe.Pointer(&longNode[S]{text: longText{len: inlineLen + 1, n: uint32(len(label)), at: unsafe.StringData(label)}}))
	}
	n.text.len = uint8(len(label))
	copy(unsafe.Slice(&n.text.short[0], len(label)), label)
	return n
}

// inline reports whether the label is stored in the node.
func (n *node[S]) inline() bool { return n.text.len <= inlineLen }

// label returns the levels of n. The string keeps the node in memory.
func (n *node[S]) label() string {
	if n.inline() {
		return unsafe.String(&n.text.short[0], int(n.text.len))
	}
	l := &(*longNode[S])(unsafe.Pointer(n)).text
	return unsafe.String(l.at, int(l.n))
}
