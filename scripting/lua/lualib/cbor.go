package lualib

import (
	"math"
	"math/big"
	"strings"
	"unicode/utf8"

	lua "github.com/yuin/gopher-lua"
)

var cborModule = Module{
	Name: "cbor", Doc: "Reads and writes CBOR (RFC 8949).",
	Functions: []Function{
		{Name: "decode", Params: []Param{codecData, codecOptions}, Returns: "any, string?",
			Doc: "Returns the decoded value, or nil and a message if the data is malformed. A value with an unknown tag becomes {cbor_tag = number, value = value}."},
		{Name: "encode", Params: []Param{{"value", "any", "nil, a boolean, a number, a string, or a table of them"}}, Returns: "string",
			Doc: "Returns the encoding of a value, with sorted keys. A string is text if it is UTF-8, and bytes otherwise."},
		{Name: "bytes", Params: []Param{cryptoData}, Returns: "table", Doc: "Returns a value that encode writes as a byte string."},
		{Name: "tag", Params: []Param{{"number", "integer", "number of the tag"}, {"value", "any", "its content"}}, Returns: "table",
			Doc: "Returns a value that encode writes with a tag."},
	},
	open: func(b *binding) map[string]lua.LGFunction {
		return map[string]lua.LGFunction{
			"decode": func(L *lua.LState) int {
				r := cborReader{b.newReader(L)}
				return decoded(L, lua.LNil, "cbor", func() lua.LValue { return r.whole(r.value(0)) })
			},
			"encode": func(L *lua.LState) int {
				w := &writer{L: L, state: b.state, name: "cbor.encode"}
				w.format = cborFormat{w}
				w.encode(L.Get(1), 0)
				L.Push(w.value())
				return 1
			},
			"bytes": b.wrapper("cbor_bytes"), "tag": b.wrapper("cbor_tag", "value"),
		}
	},
}

// Major types.
//
// Spec: RFC 8949 §3.1.
const (
	cborUint byte = iota << 5
	cborNegative
	cborBytes
	cborText
	cborArray
	cborMap
	cborTag
	cborSimple

	cborIndefinite = 31 // in place of a length
	cborBreak      = cborSimple | cborIndefinite
)

// Tags for records, from the IANA registry of CBOR tags. The npm package cbor-x writes them.
const (
	tagRecordList  = 57342
	tagRecord      = 57343
	tagFirstRecord = 57344
	tagLastRecord  = 57599
)

type cborReader struct{ reader }

// head reads the major type, the additional information and the argument of an item.
//
// Spec: RFC 8949 §3.
func (r *cborReader) head() (major, info byte, n uint64) {
	first := r.take(1)[0]
	major, info = first&^31, first&31
	switch {
	case info < 24:
		n = uint64(info)
	case info < 28:
		n = r.number(1 << (info - 24))
	case info != cborIndefinite || major < cborBytes || major > cborMap:
		reject("unexpected byte %#02x at %d", first, r.at-1)
	}
	return major, info, n
}

// more reports whether an array or a map has an entry with the index i.
func (r *cborReader) more(i int, info byte, n uint64) bool {
	if info != cborIndefinite {
		return uint64(i) < n
	}
	if r.take(1)[0] == cborBreak {
		return false
	}
	r.at--
	return true
}

func (r *cborReader) value(depth int) lua.LValue {
	r.enter(depth)
	major, info, n := r.head()
	switch major {
	case cborUint:
		return r.uint(n)
	case cborNegative:
		if n > math.MaxInt64 {
			return lua.LNumber(-1 - float64(n))
		}
		return r.int(-1 - int64(n))
	case cborBytes, cborText:
		return r.text(r.string(major, info, n))
	case cborArray:
		t := r.array(r.count(n))
		for i := 0; r.more(i, info, n); i++ {
			r.put(t, lua.LNumber(i+1), r.value(depth+1))
		}
		return t
	case cborMap:
		t := r.object(r.count(n))
		for i := 0; r.more(i, info, n); i++ {
			r.put(t, r.key(r.value, depth+1), r.value(depth+1))
		}
		return t
	case cborTag:
		return r.tagged(n, depth)
	}
	return r.simple(info, n)
}

// string reads the content of a byte string or a text.
//
// Spec: RFC 8949 §3.2.3.
func (r *cborReader) string(major, info byte, n uint64) string {
	if info != cborIndefinite {
		s := r.take(n)
		if major == cborText && !utf8.ValidString(s) {
			reject("the text before byte %d is not UTF-8", r.at)
		}
		return s
	}
	var all strings.Builder
	for r.more(0, info, 0) {
		chunk, info, n := r.head()
		if chunk != major || info == cborIndefinite {
			reject("an invalid chunk of a string ends at byte %d", r.at)
		}
		r.state.Spend(r.L, 4)
		r.state.Charge(r.L, 2*r.count(n))
		all.WriteString(r.string(major, info, n))
	}
	return all.String()
}

// simple returns a value of major type 7.
//
// Spec: RFC 8949 §3.3.
func (r *cborReader) simple(info byte, n uint64) lua.LValue {
	switch info {
	case 20, 21:
		return lua.LBool(info == 21)
	case 22, 23: // null, undefined
		return r.null()
	case 25:
		return lua.LNumber(halfFloat(n))
	case 26:
		return lua.LNumber(math.Float32frombits(uint32(n)))
	case 27:
		return lua.LNumber(math.Float64frombits(n))
	}
	reject("unassigned simple value %d before byte %d", n, r.at)
	return nil
}

// halfFloat returns a number in the format binary16 of IEEE 754.
func halfFloat(bits uint64) (f float64) {
	switch exponent, fraction := int(bits>>10&31), float64(bits&1023); {
	case exponent == 0:
		f = math.Ldexp(fraction, -24)
	case exponent < 31:
		f = math.Ldexp(1024+fraction, exponent-25)
	case fraction == 0:
		f = math.Inf(1)
	default:
		f = math.NaN()
	}
	if bits>>15 != 0 {
		return -f
	}
	return f
}

// tagged reads the content of a tag.
//
// Spec: RFC 8949 §3.4.
func (r *cborReader) tagged(tag uint64, depth int) lua.LValue {
	switch {
	case tag == 0, tag == 1, tag == 64, tag == 258, tag == 259, tag == 55799:
		return r.value(depth + 1) // times, arrays of bytes, sets, maps, and the mark of CBOR itself
	case tag == 2, tag == 3:
		return r.bignum(tag == 3)
	case tag == tagRecordList, tag == tagRecord, r.records[tag] != nil:
		return r.taggedRecord(tag, depth)
	}
	return r.pair("cbor_tag", Uint(r.L, r.state, tag), "value", r.value(depth+1))
}

// maxBignum is the size in bytes above which an integer exceeds the range of a Lua number.
const maxBignum = 128

// bignum reads the content of the tags 2 and 3.
//
// Spec: RFC 8949 §3.4.3.
func (r *cborReader) bignum(negative bool) lua.LValue {
	major, info, n := r.head()
	if major != cborBytes {
		reject("a bignum is not a byte string at byte %d", r.at)
	}
	digits := r.string(major, info, n)
	r.state.Spend(r.L, 20)
	if len(digits) > maxBignum {
		reject("a bignum has %d bytes, more than %d", len(digits), maxBignum)
	}
	x := new(big.Int).SetBytes([]byte(digits))
	if negative {
		x.Not(x)
	}
	switch {
	case x.IsInt64():
		return r.int(x.Int64())
	case x.IsUint64():
		return r.uint(x.Uint64())
	}
	f, _ := x.Float64()
	return lua.LNumber(f)
}

// taggedRecord reads an array that defines records or has the values of one. A definition begins with the tag by
// which later records refer to it, and the array of the field names.
func (r *cborReader) taggedRecord(tag uint64, depth int) lua.LValue {
	major, info, n := r.head()
	if major != cborArray || info == cborIndefinite || r.count(n) < 2 && tag < tagFirstRecord {
		reject("a record is not an array of the right length at byte %d", r.at)
	}
	names := r.records[tag]
	if tag < tagFirstRecord {
		major, _, id := r.head()
		definitions := uint64(1)
		n -= 2
		if tag == tagRecordList { // a value follows them
			definitions = n
		}
		if major != cborUint || id < tagFirstRecord || id > tagLastRecord || id+definitions > tagLastRecord+1 {
			reject("a record has an invalid number at byte %d", r.at)
		}
		for i := range definitions {
			names = r.define(id+i, r.value(depth+1))
		}
		if tag == tagRecordList {
			return r.value(depth + 1)
		}
	}
	if n > uint64(len(names)) {
		reject("a record has %d values for %d fields at byte %d", n, len(names), r.at)
	}
	return r.record(names[:n], r.value, depth)
}

// cborFormat implements binaryFormat with the shortest heads.
//
// Spec: RFC 8949 §4.1.
type cborFormat struct{ writer *writer }

func (f cborFormat) head(major byte, n uint64) {
	switch {
	case n < 24:
		f.writer.put(major|byte(n), 0, 0)
	case n <= math.MaxUint8:
		f.writer.put(major|24, n, 1)
	case n <= math.MaxUint16:
		f.writer.put(major|25, n, 2)
	case n <= math.MaxUint32:
		f.writer.put(major|26, n, 4)
	default:
		f.writer.put(major|27, n, 8)
	}
}

func (f cborFormat) null()            { f.head(cborSimple, 22) }
func (f cborFormat) uint(n uint64)    { f.head(cborUint, n) }
func (f cborFormat) negative(n int64) { f.head(cborNegative, uint64(^n)) }
func (f cborFormat) float(x float64)  { f.writer.putFloat(x, cborSimple|26, cborSimple|27) }
func (f cborFormat) array(n int)      { f.head(cborArray, uint64(n)) }
func (f cborFormat) object(n int)     { f.head(cborMap, uint64(n)) }

func (f cborFormat) boolean(b bool) {
	if b {
		f.head(cborSimple, 21)
	} else {
		f.head(cborSimple, 20)
	}
}

func (f cborFormat) string(s string) {
	major := cborBytes
	if utf8.ValidString(s) {
		major = cborText
	}
	f.head(major, uint64(len(s)))
	f.writer.bytes(s)
}

func (f cborFormat) special(t *lua.LTable, depth int) bool {
	switch tag := t.RawGetString("cbor_tag"); {
	case tag != lua.LNil:
		n, ok := integerOf(tag).(uint64)
		if !ok {
			f.writer.L.RaiseError("cbor.encode: cbor_tag is not a whole number from 0")
		}
		f.head(cborTag, n)
		f.writer.encode(t.RawGetString("value"), depth+1)
	case t.RawGetString("cbor_bytes") != lua.LNil:
		s := f.writer.field(t, "cbor_bytes")
		f.head(cborBytes, uint64(len(s)))
		f.writer.bytes(s)
	default:
		return false
	}
	return true
}
