package gossip

import (
	"encoding/binary"
	"unsafe"
)

// chunk has consecutive records of a log in Memory. Only the flags of a record ever change, so keys and values can be returned
// without a copy:
//
//	flags 1 | kind 1 | number - first | length of the key | length of the value, or its index in large |
//	key | [value] | [epoch, clock 8, [node 8]]
type chunk struct {
	log    *memoryLog
	start  place // of data[0]
	first  Seq
	data   []byte
	kinds  kinds    // that it has or had
	erased int      // bytes of the holes in data
	large  [][]byte // values of more than MaxCopied bytes
	// stops has the offset of a record in each part of data, or 0, so that a search need not begin with the first.
	stops [chunkSize / stopEvery]uint16
}

// kinds is a set of kinds, which may also contain others.
type kinds uint32

const allKinds = ^kinds(0)

func kindsOf(k Kind) kinds { return 1 << (k&15 | k&Shared>>3) }

// MaxCopied is the length in bytes up to which Memory copies a value. It keeps a reference to a longer one.
const MaxCopied = 96

// chunkSize is the capacity of a chunk in bytes, unless it has one longer record.
const chunkSize = 4096

const stopEvery = 256

// Flags of a record, above its Op.
const (
	opMask      = 3
	flagErased  = 4
	flagLarge   = 8
	flagStamp   = 16
	flagForeign = 32 // the node of the stamp is not that of the log
)

// encode appends the form that a record has as the next one of this chunk.
func (c *chunk) encode(b []byte, r *Record) []byte {
	at, value, length := len(b), r.Value, len(r.Value)
	b = binary.AppendVarint(append(b, byte(r.Op), byte(r.Kind)), int64(r.Seq-c.first))
	if length > MaxCopied {
		b[at] |= flagLarge
		value, length = nil, len(c.large)
	}
	b = binary.AppendUvarint(binary.AppendUvarint(b, uint64(len(r.Key))), uint64(length))
	b = append(append(b, r.Key...), value...)
	if r.Stamp == (Stamp{}) {
		return b
	}
	b[at] |= flagStamp
	b = binary.LittleEndian.AppendUint64(binary.AppendUvarint(b, r.Stamp.Epoch), uint64(r.Stamp.Clock))
	if r.Stamp.Node != c.log.name.Node {
		b[at] |= flagForeign
		b = binary.LittleEndian.AppendUint64(b, uint64(r.Stamp.Node))
	}
	return b
}

func (c *chunk) uvarint(at int) (value uint64, next int) {
	for shift := 0; ; shift += 7 {
		b := c.data[at]
		value, at = value|uint64(b&0x7f)<<shift, at+1
		if b < 0x80 {
			return value, at
		}
	}
}

// header returns the numbers at the beginning of a record, and the offset of its key.
func (c *chunk) header(at int) (seq Seq, keyLength, value, key int) {
	zigzag, at := c.uvarint(at + 2)
	k, at := c.uvarint(at)
	v, at := c.uvarint(at)
	return c.first + Seq(zigzag>>1^-(zigzag&1)), int(k), int(v), at
}

// decode reads the record at an offset, and returns the offset of the next one.
func (c *chunk) decode(at int, r *Record) (next int) {
	flags, kind := c.data[at], Kind(c.data[at+1])
	seq, keyLength, value, at := c.header(at)
	r.Seq, r.Kind, r.Op, r.Stamp, r.Value = seq, kind, Op(flags&opMask), Stamp{}, nil
	r.Key = unsafe.String(unsafe.SliceData(c.data[at:]), keyLength)
	at += keyLength
	if flags&flagLarge != 0 {
		r.Value = c.large[value]
	} else if value > 0 {
		r.Value, at = c.data[at:at+value:at+value], at+value
	}
	if flags&flagStamp != 0 {
		r.Stamp.Epoch, at = c.uvarint(at)
		r.Stamp.Clock, r.Stamp.Node, at = Clock(binary.LittleEndian.Uint64(c.data[at:])), c.log.name.Node, at+8
	}
	if flags&flagForeign != 0 {
		r.Stamp.Node, at = Node(binary.LittleEndian.Uint64(c.data[at:])), at+8
	}
	return at
}

// skip returns the offset of the record after the one at an offset.
func (c *chunk) skip(at int) (next int) {
	flags := c.data[at]
	_, keyLength, value, at := c.header(at)
	at += keyLength
	if flags&flagLarge == 0 {
		at += value
	}
	if flags&flagStamp != 0 {
		_, at = c.uvarint(at)
		at += 8
	}
	if flags&flagForeign != 0 {
		at += 8
	}
	return at
}

// live returns the bytes of the records that are not erased.
func (c *chunk) live() int { return len(c.data) - c.erased }

// erase marks the record at an offset as removed.
func (c *chunk) erase(at int) {
	c.data[at] |= flagErased
	c.erased += c.skip(at) - at
	if c.data[at]&flagLarge != 0 {
		_, _, i, _ := c.header(at)
		c.large[i] = nil
	}
}

// each calls f with the records of some kinds after a number, which must be 0 unless the log is sorted. It returns false as soon as f does.
func (c *chunk) each(of kinds, after Seq, f func(place, Record) bool) bool {
	if c.kinds&of == 0 {
		return true
	}
	var r Record
	at := 0
	for _, stop := range c.stops {
		if seq, _, _, _ := c.header(int(stop)); seq > after {
			break
		}
		at = max(at, int(stop))
	}
	for next := 0; at < len(c.data); at = next {
		if c.data[at]&flagErased != 0 || kindsOf(Kind(c.data[at+1]))&of == 0 {
			next = c.skip(at)
			continue
		}
		next = c.decode(at, &r)
		if r.Seq > after && !f(c.start+place(at), r) {
			return false
		}
	}
	return true
}
