package sparkplug

import (
	"bytes"
	"encoding/base64"
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"strconv"
	"unicode/utf8"

	"google.golang.org/protobuf/encoding/protowire"
)

// ErrTooLarge is the error of JSON for a result above its limit.
var ErrTooLarge = errors.New("the decoded Sparkplug payload is too large")

// JSON converts a payload to a JSON object of about limit bytes at most. Metrics without a name or a data type get
// those of birth, which may be nil. undefined is the number of metrics that have no name afterwards. budget, which may be nil,
// is asked for the memory besides the text: up to four times limit.
//
// The object has the members timestamp, seq, uuid and body if the payload has them, the array metrics, and the object
// values with the last value of each name. docs/guides/sparkplug.md describes them.
func JSON(payload []byte, birth *Birth, limit int, budget Budget) (text []byte, undefined int, err error) {
	w := writer{limit: limit, index: map[string]int{}}
	left := 4 * int64(limit) // buffers double
	w.budget = func(bytes int64) error {
		left -= bytes
		if left < 0 {
			return ErrTooLarge
		}
		if budget != nil {
			return budget(bytes)
		}
		return nil
	}
	payload, _ = w.inflate(payload)
	p := w.record(payload)
	w.open('{')
	w.number("timestamp", &p[payloadTimestamp])
	w.number("seq", &p[payloadSeq])
	w.text("uuid", &p[payloadUUID])
	if p[payloadBody].present() {
		w.key("body")
		w.base64(p[payloadBody].data)
	}
	w.metrics(payload, birth, "", true, 0)
	w.key("values")
	w.open('{')
	for i := 0; i < len(w.values) && w.err == nil; i++ {
		v := w.values[i]
		w.key(v.name)
		w.b = append(w.b, w.b[v.from:v.to]...)
	}
	w.close('}')
	w.close('}')
	switch {
	case errors.Is(w.err, ErrTooLarge):
		return nil, 0, w.err
	case w.err != nil:
		return nil, 0, fmt.Errorf("the payload is not Sparkplug B: %w", w.err)
	}
	return w.b, w.undefined, nil
}

// writer converts one payload.
type writer struct {
	reader
	b         []byte
	limit     int // what is left for b
	undefined int
	values    []namedValue
	index     map[string]int // in values, by name
}

// namedValue is the value of a metric in writer.b.
type namedValue struct {
	name     string
	from, to int
}

// next begins a value or a member.
func (w *writer) next() {
	if len(w.b) > w.limit {
		w.fail(ErrTooLarge)
	}
	if n := len(w.b); n > 0 && w.b[n-1] != '{' && w.b[n-1] != '[' && w.b[n-1] != ':' {
		w.b = append(w.b, ',')
	}
}

func (w *writer) open(bracket byte) {
	w.next()
	w.b = append(w.b, bracket)
}

func (w *writer) close(bracket byte) { w.b = append(w.b, bracket) }

func (w *writer) literal(s string) {
	w.next()
	w.b = append(w.b, s...)
}

func (w *writer) key(name string) {
	w.string(name)
	w.b = append(w.b, ':')
}

// string writes a text. Bytes that are not UTF-8 become U+FFFD.
func (w *writer) string(s string) {
	w.open('"')
	for _, c := range s {
		switch {
		case len(w.b) > w.limit:
			w.fail(ErrTooLarge)
			return
		case c == '"' || c == '\\':
			w.b = append(w.b, '\\', byte(c))
		case c < ' ':
			w.b = fmt.Appendf(w.b, `\u%04x`, c)
		default:
			w.b = utf8.AppendRune(w.b, c)
		}
	}
	w.close('"')
}

func (w *writer) base64(data []byte) {
	w.open('"')
	w.b = append(base64.StdEncoding.AppendEncode(w.b, data), '"')
}

// number, text and flag write a member if the message has the field.
func (w *writer) number(name string, f *field) {
	if f.present() {
		w.key(name)
		w.b = strconv.AppendUint(w.b, f.n, 10)
	}
}

func (w *writer) text(name string, f *field) {
	if f.present() {
		w.key(name)
		w.string(string(f.data))
	}
}

func (w *writer) flag(name string, f *field) {
	if f.n != 0 {
		w.key(name)
		w.literal("true")
	}
}

// integer cuts a number to the width of its type, and extends the sign. Encoders disagree about the other bits: an Int8
// of -1 arrives as 255 or as 4294967295.
func (w *writer) integer(n uint64, kind dataType) {
	w.next()
	unused := 64 - 8*kind.size()
	if kind >= typeInt8 && kind <= typeInt64 {
		w.b = strconv.AppendInt(w.b, int64(n<<unused)>>unused, 10)
	} else {
		w.b = strconv.AppendUint(w.b, n<<unused>>unused, 10)
	}
}

// float writes a number from its 32 or 64 bits. JSON has no NaN and no infinity, so they become null.
func (w *writer) float(n uint64, bits int) {
	f := math.Float64frombits(n)
	if bits == 32 {
		f = float64(math.Float32frombits(uint32(n)))
	}
	if math.IsNaN(f) || math.IsInf(f, 0) {
		w.literal("null")
		return
	}
	format := byte('f')
	if abs := math.Abs(f); abs != 0 && (abs < 1e-6 || abs >= 1e15) {
		format = 'e'
	}
	w.next()
	w.b = strconv.AppendFloat(w.b, f, format, -1, bits)
}

// scalar writes the value that one of six consecutive fields has, or null. The field decides and not the type, because
// encoders put a UInt32 into either int_value or long_value.
func (w *writer) scalar(f []field, kind dataType) {
	switch {
	case f[0].present() && kind == typeInt64:
		w.integer(f[0].n, typeInt32)
	case f[0].present():
		w.integer(uint64(uint32(f[0].n)), kind)
	case f[1].present():
		w.integer(f[1].n, kind)
	case f[2].present():
		w.float(f[2].n, 32)
	case f[3].present():
		w.float(f[3].n, 64)
	case f[4].present():
		w.literal(strconv.FormatBool(f[4].n != 0))
	case f[5].present():
		w.string(string(f[5].data))
	default:
		w.literal("null")
	}
}

// metrics writes the metrics of a payload or a template. If listed is set, it notes their values under prefix and name.
func (w *writer) metrics(message []byte, birth *Birth, prefix string, listed bool, depth int) {
	if depth > maxDepth {
		w.fail(errDepth)
	}
	w.key("metrics")
	w.open('[')
	for data := range w.each(message, payloadMetric) {
		m := w.record(data)
		w.metric(&m, birth, prefix, listed, depth)
	}
	w.close(']')
}

func (w *writer) metric(m *record, birth *Birth, prefix string, listed bool, depth int) {
	name, kind := string(m[metricName].data), dataType(m[metricType].n)
	var members *Birth
	if d := birth.find(m); d != nil {
		name, members = d.name, d.members
		if kind == 0 {
			kind = d.kind
		}
	}
	w.open('{')
	if name == "" {
		w.undefined++
	} else {
		w.key("name")
		w.string(name)
	}
	w.number("alias", &m[metricAlias])
	w.number("timestamp", &m[metricTimestamp])
	if kind != 0 {
		w.key("type")
		w.string(kind.String())
	}
	w.flag("is_historical", &m[metricHistorical])
	w.flag("is_transient", &m[metricTransient])
	w.flag("is_null", &m[metricNull])
	w.key("value")
	from := len(w.b)
	listed = listed && name != ""
	if listed {
		name = prefix + name
		w.limit -= len(prefix) // a long prefix is in b only once, but in memory for each member
	}
	switch {
	case m[metricNull].n != 0:
		w.literal("null")
	case m[metricTemplate].present():
		w.template(m[metricTemplate].data, members, name+"/", listed, depth+1)
		listed = false
	case m[metricDataSet].present():
		w.dataSet(m[metricDataSet].data)
	case m[metricBytes].present():
		w.bytes(m[metricBytes].data, kind)
	default:
		w.scalar(m[metricValue:], kind)
	}
	if i, again := w.index[name]; listed && again {
		w.values[i] = namedValue{name, from, len(w.b)}
	} else if listed {
		w.index[name], w.values = len(w.values), append(w.values, namedValue{name, from, len(w.b)})
	}
	if m[metricProperties].present() {
		w.key("properties")
		w.properties(m[metricProperties].data, depth+1)
	}
	if m[metricMetadata].present() {
		w.key("metadata")
		w.metadata(m[metricMetadata].data)
	}
	w.close('}')
}

func (w *writer) metadata(message []byte) {
	m := w.record(message)
	w.open('{')
	w.flag("is_multi_part", &m[metadataMultiPart])
	w.text("content_type", &m[metadataContentType])
	w.number("size", &m[metadataSize])
	w.number("seq", &m[metadataSeq])
	w.text("file_name", &m[metadataFileName])
	w.text("file_type", &m[metadataFileType])
	w.text("md5", &m[metadataMD5])
	w.text("description", &m[metadataDescription])
	w.close('}')
}

func (w *writer) template(message []byte, birth *Birth, prefix string, listed bool, depth int) {
	t := w.record(message)
	w.open('{')
	w.text("version", &t[templateVersion])
	w.text("template_ref", &t[templateRef])
	w.flag("is_definition", &t[templateDefinition])
	w.key("parameters")
	w.open('{')
	for data := range w.each(message, templateParameter) {
		p := w.record(data)
		w.key(string(p[parameterName].data))
		w.scalar(p[parameterValue:], dataType(p[parameterType].n))
	}
	w.close('}')
	w.metrics(message, birth, prefix, listed && t[templateDefinition].n == 0, depth)
	w.close('}')
}

func (w *writer) dataSet(message []byte) {
	w.open('{')
	w.key("columns")
	w.open('[')
	for name := range w.each(message, dataSetColumn) {
		w.string(string(name))
	}
	w.close(']')
	var kinds []dataType
	add := func(n uint64) {
		kinds = append(kinds, dataType(n))
		w.string(dataType(n).String())
	}
	w.key("types")
	w.open('[')
	for f := range w.fields(message) {
		if f.number == dataSetType && f.wire == protowire.VarintType {
			add(f.n)
		}
		for packed := f.data; f.number == dataSetType && len(packed) > 0 && w.err == nil; {
			if n, size := protowire.ConsumeVarint(packed); size < 0 {
				w.fail(errMalformed)
			} else {
				add(n)
				packed = packed[size:]
			}
		}
	}
	w.close(']')
	w.key("rows")
	w.open('[')
	for row := range w.each(message, dataSetRow) {
		w.open('[')
		rest := kinds
		for data := range w.each(row, rowCell) {
			cell, kind := w.record(data), dataType(0)
			if len(rest) > 0 {
				kind, rest = rest[0], rest[1:]
			}
			w.scalar(cell[cellValue:], kind)
		}
		w.close(']')
	}
	w.close(']')
	w.close('}')
}

func (w *writer) properties(set []byte, depth int) {
	if depth > maxDepth {
		w.fail(errDepth)
	}
	var keys [][]byte
	for key := range w.each(set, setKey) {
		if w.reserve(5 * 24) { // with the arrays that append leaves behind
			keys = append(keys, key)
		}
	}
	w.open('{')
	for data := range w.each(set, setProperty) {
		if len(keys) == 0 {
			break
		}
		w.key(string(keys[0]))
		keys = keys[1:]
		switch p := w.record(data); {
		case p[propertyNull].n != 0:
			w.literal("null")
		case p[propertySet].present():
			w.properties(p[propertySet].data, depth+1)
		case p[propertyList].present():
			w.open('[')
			for member := range w.each(p[propertyList].data, listSet) {
				w.properties(member, depth+1)
			}
			w.close(']')
		default:
			w.scalar(p[propertyValue:], dataType(p[propertyType].n))
		}
	}
	w.close('}')
}

// bytes writes bytes_value: an array, or else base64. Arrays are little-endian, as the text of the specification says.
// Its examples of Int8, Float, Double and DateTime contradict that text, and are not followed.
//
// Spec: Sparkplug 3.0 §6.4.17.
func (w *writer) bytes(data []byte, kind dataType) {
	if kind < typeInt8Array || kind > typeDateTimeArray {
		w.base64(data)
		return
	}
	element, whole := typeDateTime, true
	if kind <= typeDoubleArray {
		element = kind - typeInt8Array + typeInt8
	}
	w.open('[')
	switch size := element.size(); kind {
	case typeBooleanArray: // a count, then the bits from the highest one of each byte
		whole = len(data) >= 4 && uint64(binary.LittleEndian.Uint32(data)) <= 8*uint64(len(data)-4)
		for i := uint32(0); whole && i < binary.LittleEndian.Uint32(data) && w.err == nil; i++ {
			w.literal(strconv.FormatBool(data[4+i/8]<<(i%8)&0x80 != 0))
		}
	case typeStringArray:
		for len(data) > 0 && w.err == nil {
			var s []byte
			s, data, _ = bytes.Cut(data, []byte{0})
			w.string(string(s))
		}
	default:
		for whole = len(data)%size == 0; whole && len(data) > 0 && w.err == nil; data = data[size:] {
			var padded [8]byte
			copy(padded[:], data[:size])
			if n := binary.LittleEndian.Uint64(padded[:]); element == typeFloat || element == typeDouble {
				w.float(n, 8*size)
			} else {
				w.integer(n, element)
			}
		}
	}
	w.close(']')
	if !whole {
		w.fail(fmt.Errorf("a value of the type %s cannot have %d bytes", kind, len(data)))
	}
}
