//go:build wasip1

package wasm

import "unsafe"

// Answer is the answer of a deciding hook.
type Answer uint64

// Answers without changes.
const (
	Next   Answer = iota // the next plugin decides
	Accept               // granted: later plugins, such as the password check or the ACL, are skipped
	Refuse               // refused
)

// Record is the payload of an answer: the modifiers or the refusal of a hook. Nil fields change
// nothing.
type Record interface{ encode(*cells) }

// NextWith changes the request and passes it on, with modifiers such as &AuthOnPublishModifiers{Retain: new(false)}.
// The password check and the ACL still decide, on the request as the client sent it.
func NextWith(modifiers Record) Answer { return Next | answer(modifiers) }

// AcceptWith grants the request like Accept, with modifiers. Only a grant can change the user name, client identifier,
// mountpoint or roles.
func AcceptWith(modifiers Record) Answer { return Accept | answer(modifiers) }

// RefuseWith refuses with a reason code, such as &AuthOnPublishRefusal{ReasonCode: new(0x97)}.
func RefuseWith(refusal Record) Answer { return Refuse | answer(refusal) }

// pinned keeps alive what the last answer refers to: the broker reads it after the hook has returned.
var pinned []unsafe.Pointer

func answer(r Record) Answer {
	clear(pinned)
	pinned = pinned[:0]
	return Answer(record(r)) << 32
}

// address returns the address of what p points to, and pins it.
func address(p unsafe.Pointer) uint64 {
	pinned = append(pinned, p)
	return uint64(uintptr(p))
}

// cells is an encoded record: an address or a value in the lower half of each cell, and a length or
// 1 in the upper half.
type cells []uint64

func record(r Record) uint64 {
	var c cells
	r.encode(&c)
	return address(unsafe.Pointer(unsafe.SliceData(c)))
}

func (c *cells) add(first uint64, second int) { *c = append(*c, first|uint64(second)<<32) }

func (c *cells) text(s *string) {
	switch {
	case s == nil:
		c.add(0, 0)
	case *s == "":
		c.add(address(unsafe.Pointer(s)), 0)
	default:
		c.add(address(unsafe.Pointer(unsafe.StringData(*s))), len(*s))
	}
}

func (c *cells) integer(n *int) {
	if n == nil {
		c.add(0, 0)
		return
	}
	c.add(uint64(uint32(*n)), 1)
}

func (c *cells) boolean(b *bool) {
	switch {
	case b == nil:
		c.add(0, 0)
	case *b:
		c.add(1, 1)
	default:
		c.add(0, 1)
	}
}

func (c *cells) texts(list []string) {
	if list == nil {
		c.add(0, 0)
		return
	}
	entries := make(cells, 0, len(list)+1)
	for i := range list {
		entries.text(&list[i])
	}
	c.add(address(unsafe.Pointer(unsafe.SliceData(entries))), len(list))
}

// object adds a record that another one refers to.
func object[T any, P interface {
	*T
	Record
}](c *cells, r P) {
	if r == nil {
		c.add(0, 0)
		return
	}
	c.add(record(r), 1)
}

// list adds the entries of a list.
func list[T any, P interface {
	*T
	Record
}](c *cells, all []T) {
	if all == nil {
		c.add(0, 0)
		return
	}
	entries := make(cells, 0, 1)
	for i := range all {
		P(&all[i]).encode(&entries)
	}
	c.add(address(unsafe.Pointer(unsafe.SliceData(entries))), len(all))
}

// buffer holds the arguments of the current call.
var buffer []uint64

//go:wasmexport lunemq_buffer
func reserve(size uint32) unsafe.Pointer {
	buffer = make([]uint64, (size+7)/8)
	return unsafe.Pointer(unsafe.SliceData(buffer))
}

//go:wasmexport lunemq_abi
func abi() uint32 { return version }
