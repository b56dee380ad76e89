package packet

import (
	"encoding/binary"
	"math"
	"slices"
	"strings"
	"unicode/utf8"
	"unsafe"

	"github.com/lunemq/lunemq/broker/mqtt"
)

// reader walks over the variable header and payload of one packet. The first
// failure sticks: after it every read returns a zero value and p is empty, so
// that loops end. What it returns points into the packet; owners copy it.
type reader struct {
	p     []byte // not yet read; within properties only their section
	after []byte // what follows the properties
	err   *mqtt.Error
	seen  uint64 // identifiers met in the current properties, one bit each
	where place  // whose properties are being read
	t     Type
}

func (r *reader) fail(code mqtt.ReasonCode, format string, args ...any) {
	if r.err == nil {
		r.err = mqtt.Errorf(op(r.t), code, format, args...)
	}
	r.p, r.after = nil, nil
}

func op(t Type) string { return "packet: " + strings.ToLower(t.String()) }

// take returns the next n bytes.
func (r *reader) take(n int) []byte {
	if n > len(r.p) {
		r.tooShort(n)
		return nil
	}
	b := r.p[:n:n]
	r.p = r.p[n:]
	return b
}

// tooShort fails because fewer than n bytes are left.
func (r *reader) tooShort(n int) {
	if r.err == nil {
		r.fail(mqtt.MalformedPacket, "%d bytes are left where %d are needed", len(r.p), n)
	}
}

func (r *reader) u8() byte {
	if b := r.take(1); b != nil {
		return b[0]
	}
	return 0
}

func (r *reader) u16() uint16 {
	if len(r.p) < 2 {
		r.tooShort(2)
		return 0
	}
	v := binary.BigEndian.Uint16(r.p)
	r.p = r.p[2:]
	return v
}

func (r *reader) u32() uint32 {
	if len(r.p) < 4 {
		r.tooShort(4)
		return 0
	}
	v := binary.BigEndian.Uint32(r.p)
	r.p = r.p[4:]
	return v
}

// varint reads a variable byte integer of the body; the bytes are all there.
//
// Spec: MQTT 5.0 §1.5.5.
func (r *reader) varint() uint32 {
	v, n, ok := varint(r.p)
	if !ok || n == 0 {
		if r.err == nil {
			r.fail(mqtt.MalformedPacket, "variable byte integer % x", r.p[:min(4, len(r.p))])
		}
		return 0
	}
	r.p = r.p[n:]
	return v
}

// varint decodes the variable byte integer that p begins with. n = 0: p ends
// before it does. ok is false for more than four bytes and for more bytes than
// necessary. [MQTT-1.5.5-1]
func varint(p []byte) (v uint32, n int, ok bool) {
	for n < len(p) && n < 4 {
		b := p[n]
		v |= uint32(b&0x7F) << (7 * n)
		n++
		if b < 0x80 {
			return v, n, b != 0 || n == 1
		}
	}
	return 0, 0, n < 4
}

// binary returns a view of the next binary data field.
//
// Spec: MQTT 5.0 §1.5.6.
func (r *reader) binary() []byte {
	if p := r.p; len(p) >= 2 {
		if end := 2 + int(binary.BigEndian.Uint16(p)); end <= len(p) {
			r.p = p[end:]
			return p[2:end:end]
		}
	}
	return r.take(int(r.u16())) // fails
}

// text returns a view of the next UTF-8 encoded string. Overlong forms,
// surrogates [MQTT-1.5.4-1] and U+0000 [MQTT-1.5.4-2] make it malformed.
//
// Spec: MQTT 5.0 §1.5.4; MQTT 3.1.1 §1.5.3.
func (r *reader) text() string {
	b := r.binary()
	switch {
	case isASCII(b):
	case slices.Contains(b, 0):
		r.fail(mqtt.MalformedPacket, "string %.64q contains U+0000", b)
		return ""
	case !utf8.Valid(b):
		r.fail(mqtt.MalformedPacket, "string %.64q is not UTF-8", b)
		return ""
	}
	return view(b)
}

// isASCII reports whether all bytes are in the range 1 to 127. For any other byte c, the high bit of c or of c-1 is set.
func isASCII(b []byte) bool {
	const ones = 0x0101010101010101
	var all uint64
	switch n := len(b); { // the last word may overlap the one before
	case n >= 8:
		w := binary.LittleEndian.Uint64(b[n-8:])
		for all = w | (w - ones); len(b) > 8; b = b[8:] {
			w = binary.LittleEndian.Uint64(b)
			all |= w | (w - ones)
		}
	case n >= 4:
		w := uint64(binary.LittleEndian.Uint32(b))<<32 | uint64(binary.LittleEndian.Uint32(b[n-4:]))
		all = w | (w - ones)
	default:
		for _, c := range b {
			all |= uint64(c | (c - 1))
		}
	}
	return all&(ones<<7) == 0
}

// view returns b as a string without a copy. It is valid as long as b does not change.
func view(b []byte) string { return unsafe.String(unsafe.SliceData(b), len(b)) }

// owned returns the next UTF-8 encoded string with memory of its own.
func (r *reader) owned() string { return strings.Clone(r.text()) }

// packetID reads a packet identifier. [MQTT-2.2.1-3]
func (r *reader) packetID() uint16 {
	id := r.u16()
	if id == 0 {
		r.fail(mqtt.ProtocolError, "packet identifier 0")
	}
	return id
}

// rest returns all that is left.
func (r *reader) rest() []byte { return r.take(len(r.p)) }

// writer appends fields to dst. Lengths are inserted once what they count is written.
type writer struct {
	dst   []byte
	start int // of the packet in dst
}

// begin returns a writer that has appended the first byte of a packet.
func begin(dst []byte, t Type, flags byte) writer {
	return writer{dst: append(dst, byte(t)<<4|flags), start: len(dst)}
}

// end inserts the remaining length, and returns the longer slice. It removes a packet above
// MaxRemaining.
func (w *writer) end() []byte {
	if len(w.dst)-w.start-1 > MaxRemaining {
		return w.dst[:w.start]
	}
	w.length(w.start + 1)
	return w.dst
}

// length inserts at a position how many bytes follow.
func (w *writer) length(at int) {
	var n [5]byte // properties may be larger than a packet, which end removes
	w.dst = slices.Insert(w.dst, at, appendVarint(n[:0], uint32(len(w.dst)-at))...)
}

func (w *writer) u8(b byte) { w.dst = append(w.dst, b) }

func (w *writer) u16(v uint16) { w.dst = binary.BigEndian.AppendUint16(w.dst, v) }

func (w *writer) u32(v uint32) { w.dst = binary.BigEndian.AppendUint32(w.dst, v) }

// varint writes a variable byte integer; values above MaxRemaining are clamped.
func (w *writer) varint(v uint32) { w.dst = appendVarint(w.dst, min(v, MaxRemaining)) }

// text writes a UTF-8 encoded string. The length field has 16 bits: a longer string is truncated at a
// character boundary, so that the framing stays intact.
func (w *writer) text(s string) {
	s = cut(s)
	w.u16(uint16(len(s)))
	w.dst = append(w.dst, s...)
}

func cut(s string) string {
	if len(s) <= math.MaxUint16 {
		return s
	}
	n := math.MaxUint16
	for n > math.MaxUint16-utf8.UTFMax && !utf8.RuneStart(s[n]) {
		n--
	}
	return s[:n]
}

// binary writes a binary data field of at most 65535 bytes.
func (w *writer) binary(b []byte) {
	b = b[:min(len(b), math.MaxUint16)]
	w.u16(uint16(len(b)))
	w.dst = append(w.dst, b...)
}

func varintSize(v int) int {
	switch {
	case v < 1<<7:
		return 1
	case v < 1<<14:
		return 2
	case v < 1<<21:
		return 3
	}
	return 4
}

func appendVarint(dst []byte, v uint32) []byte {
	for v >= 0x80 {
		dst = append(dst, byte(v)|0x80)
		v >>= 7
	}
	return append(dst, byte(v))
}
