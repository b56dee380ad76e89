package lualib

import (
	"math"
	"math/bits"
	"unicode/utf8"

	lua "github.com/yuin/gopher-lua"
)

var msgpackModule = Module{
	Name: "msgpack", Doc: "Reads and writes MessagePack.",
	Functions: []Function{
		{Name: "decode", Params: []Param{codecData, codecOptions}, Returns: "any, string?",
			Doc: "Returns the decoded value, or nil and a message if the data is malformed. A timestamp becomes seconds since 1970, and an unknown extension {msgpack_ext = type, data = bytes}."},
		{Name: "encode", Params: []Param{{"value", "any", "nil, a boolean, a number, a string, or a table of them"}}, Returns: "string",
			Doc: "Returns the encoding of a value, with sorted keys. A string is text if it is UTF-8, and bytes otherwise."},
		{Name: "bytes", Params: []Param{cryptoData}, Returns: "table", Doc: "Returns a value that encode writes as bytes."},
		{Name: "ext", Params: []Param{{"type", "integer", "type of the extension, -128 to 127"}, cryptoData}, Returns: "table",
			Doc: "Returns a value that encode writes as an extension."},
	},
	open: func(b *binding) map[string]lua.LGFunction {
		return map[string]lua.LGFunction{
			"decode": func(L *lua.LState) int {
				r := msgpackReader{b.newReader(L)}
				return decoded(L, lua.LNil, "msgpack", func() lua.LValue { return r.whole(r.value(0)) })
			},
			"encode": func(L *lua.LState) int {
				w := &writer{L: L, state: b.state, name: "msgpack.encode"}
				w.format = msgpackFormat{w}
				w.encode(L.Get(1), 0)
				L.Push(w.value())
				return 1
			},
			"bytes": b.wrapper("msgpack_bytes"), "ext": b.wrapper("msgpack_ext", "data"),
		}
	},
}

// First bytes of the formats. A family with several sizes of its length or value follows its smallest one.
//
// Spec: MessagePack specification, "Formats".
const (
	packFixMap   = 0x80
	packFixArray = 0x90
	packFixStr   = 0xa0
	packNil      = 0xc0
	packFalse    = 0xc2
	packTrue     = 0xc3
	packBin8     = 0xc4
	packExt8     = 0xc7
	packFloat32  = 0xca
	packFloat64  = 0xcb
	packUint8    = 0xcc
	packInt8     = 0xd0
	packFixExt1  = 0xd4
	packStr8     = 0xd9
	packArray16  = 0xdc
	packMap16    = 0xde
	packNegative = 0xe0
)

// Types of extensions. The npm package msgpackr writes the last two.
const (
	extTimestamp = -1
	extUndefined = 0
	extRecord    = 114
)

type msgpackReader struct{ reader }

func (r *msgpackReader) value(depth int) lua.LValue {
	r.enter(depth)
	switch b := r.take(1)[0]; {
	case b < packFixMap:
		if names, ok := r.records[uint64(b)]; ok {
			return r.record(names, r.value, depth)
		}
		return lua.LNumber(b)
	case b < packFixArray:
		return r.entries(uint64(b-packFixMap), depth)
	case b < packFixStr:
		return r.items(uint64(b-packFixArray), depth)
	case b < packNil:
		return r.text(r.take(uint64(b - packFixStr)))
	case b == packNil:
		return r.null()
	case b < packFalse:
		reject("unexpected byte %#02x at %d", b, r.at-1)
		return nil
	case b <= packTrue:
		return lua.LBool(b == packTrue)
	case b < packExt8:
		return r.text(r.take(r.number(1 << (b - packBin8))))
	case b < packFloat32:
		return r.extension(r.number(1<<(b-packExt8)), depth)
	case b == packFloat32:
		return lua.LNumber(math.Float32frombits(uint32(r.number(4))))
	case b == packFloat64:
		return lua.LNumber(math.Float64frombits(r.number(8)))
	case b < packInt8:
		return r.uint(r.number(1 << (b - packUint8)))
	case b < packFixExt1:
		size := uint64(1) << (b - packInt8)
		unused := 64 - 8*size
		return r.int(int64(r.number(size)<<unused) >> unused)
	case b < packStr8:
		return r.extension(1<<(b-packFixExt1), depth)
	case b < packArray16:
		return r.text(r.take(r.number(1 << (b - packStr8))))
	case b < packMap16:
		return r.items(r.number(2<<(b-packArray16)), depth)
	case b < packNegative:
		return r.entries(r.number(2<<(b-packMap16)), depth)
	default:
		return lua.LNumber(int8(b))
	}
}

func (r *msgpackReader) items(n uint64, depth int) lua.LValue {
	t := r.array(r.count(n))
	for i := range n {
		r.put(t, lua.LNumber(i+1), r.value(depth+1))
	}
	return t
}

func (r *msgpackReader) entries(n uint64, depth int) lua.LValue {
	t := r.object(r.count(n))
	for range n {
		r.put(t, r.key(r.value, depth+1), r.value(depth+1))
	}
	return t
}

// extension reads the type and the n bytes of an extension.
func (r *msgpackReader) extension(n uint64, depth int) lua.LValue {
	kind := int8(r.number(1))
	data := r.take(n)
	switch {
	case kind == extTimestamp:
		return timestamp(data)
	case kind == extUndefined && data == "\x00":
		return r.null()
	case kind == extRecord && n == 1 && data[0] >= 0x40 && data[0] < packFixMap:
		// The names and the values follow. From here on this small integer stands for a record with these names.
		return r.record(r.define(uint64(data[0]), r.value(depth+1)), r.value, depth)
	}
	return r.pair("msgpack_ext", lua.LNumber(kind), "data", r.text(data))
}

// timestamp returns the seconds since 1970.
//
// Spec: MessagePack specification, "Timestamp extension type".
func timestamp(data string) lua.LValue {
	var seconds int64
	var nanoseconds uint64
	switch len(data) {
	case 4:
		seconds = int64(bigEndian(data))
	case 8:
		seconds, nanoseconds = int64(bigEndian(data)&(1<<34-1)), bigEndian(data)>>34
	case 12:
		seconds, nanoseconds = int64(bigEndian(data[4:])), bigEndian(data[:4])
	default:
		reject("a timestamp has %d bytes, want 4, 8 or 12", len(data))
	}
	if nanoseconds >= 1e9 {
		reject("a timestamp has %d nanoseconds", nanoseconds)
	}
	return lua.LNumber(float64(seconds) + float64(nanoseconds)/1e9)
}

// msgpackFormat implements binaryFormat with the shortest formats.
type msgpackFormat struct{ writer *writer }

// sized writes n in the smallest format of a family that holds its bits. The format first has least bytes.
func (f msgpackFormat) sized(first byte, least int, n uint64, bits int) {
	for ; 8*least < bits; least *= 2 {
		first++
	}
	f.writer.put(first, n, least)
}

// length writes a length or a number: within the byte fix if it is below limit, or else in the family first.
func (f msgpackFormat) length(n uint64, fix byte, limit uint64, first byte, least int) {
	if n < limit {
		f.writer.put(fix|byte(n), 0, 0)
		return
	}
	f.sized(first, least, n, bits.Len64(n))
}

func (f msgpackFormat) null()           { f.writer.put(packNil, 0, 0) }
func (f msgpackFormat) uint(n uint64)   { f.length(n, 0, 128, packUint8, 1) }
func (f msgpackFormat) float(x float64) { f.writer.putFloat(x, packFloat32, packFloat64) }
func (f msgpackFormat) array(n int)     { f.length(uint64(n), packFixArray, 16, packArray16, 2) }
func (f msgpackFormat) object(n int)    { f.length(uint64(n), packFixMap, 16, packMap16, 2) }

func (f msgpackFormat) boolean(b bool) {
	if b {
		f.writer.put(packTrue, 0, 0)
	} else {
		f.writer.put(packFalse, 0, 0)
	}
}

func (f msgpackFormat) negative(n int64) {
	if n >= -32 {
		f.writer.put(byte(n), 0, 0)
		return
	}
	f.sized(packInt8, 1, uint64(n), 1+bits.Len64(uint64(^n)))
}

func (f msgpackFormat) string(s string) {
	if !utf8.ValidString(s) {
		f.binary(s)
		return
	}
	f.length(uint64(len(s)), packFixStr, 32, packStr8, 1)
	f.writer.bytes(s)
}

func (f msgpackFormat) binary(s string) {
	f.length(uint64(len(s)), 0, 0, packBin8, 1)
	f.writer.bytes(s)
}

func (f msgpackFormat) special(t *lua.LTable, _ int) bool {
	switch kind := t.RawGetString("msgpack_ext"); {
	case kind != lua.LNil:
		n, ok := kind.(lua.LNumber)
		if !ok || n != lua.LNumber(int8(n)) {
			f.writer.L.RaiseError("msgpack.encode: msgpack_ext is not a whole number from -128 to 127")
		}
		data := f.writer.field(t, "data")
		if size := uint64(len(data)); size <= 16 && bits.OnesCount64(size) == 1 {
			f.writer.put(packFixExt1+byte(bits.TrailingZeros64(size)), 0, 0)
		} else {
			f.length(size, 0, 0, packExt8, 1)
		}
		f.writer.put(byte(int8(n)), 0, 0)
		f.writer.bytes(data)
	case t.RawGetString("msgpack_bytes") != lua.LNil:
		f.binary(f.writer.field(t, "msgpack_bytes"))
	default:
		return false
	}
	return true
}
