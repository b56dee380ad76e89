package sparkplug

import (
	"bytes"
	"compress/gzip"
	"compress/zlib"
	"errors"
	"fmt"
	"io"
	"iter"
	"strings"

	"google.golang.org/protobuf/encoding/protowire"
)

// The numbers of the fields, by message. A name that ends in Value is the first of six consecutive fields: int_value,
// long_value, float_value, double_value, boolean_value and string_value.
//
// Spec: Sparkplug 3.0 §6.4.1.
const (
	payloadTimestamp, payloadMetric, payloadSeq, payloadUUID, payloadBody = 1, 2, 3, 4, 5

	metricName, metricAlias, metricTimestamp, metricType    = 1, 2, 3, 4
	metricHistorical, metricTransient, metricNull           = 5, 6, 7
	metricMetadata, metricProperties                        = 8, 9
	metricValue, metricBytes, metricDataSet, metricTemplate = 10, 16, 17, 18

	metadataMultiPart, metadataContentType, metadataSize, metadataSeq    = 1, 2, 3, 4
	metadataFileName, metadataFileType, metadataMD5, metadataDescription = 5, 6, 7, 8

	templateVersion, templateMetric, templateParameter, templateRef, templateDefinition = 1, 2, 3, 4, 5
	parameterName, parameterType, parameterValue                                        = 1, 2, 3

	dataSetColumn, dataSetType, dataSetRow, rowCell, cellValue = 2, 3, 4, 1, 1

	setKey, setProperty, listSet                                         = 1, 2, 1
	propertyType, propertyNull, propertyValue, propertySet, propertyList = 1, 2, 3, 9, 10
)

// dataType is the type of a metric, a property, a parameter or a column. 0 is unknown.
//
// Spec: Sparkplug 3.0 §6.4.16.
type dataType uint64

// The data types that decide how a value is read.
const (
	typeInt8, typeInt16, typeInt32, typeInt64     dataType = 1, 2, 3, 4
	typeUInt8, typeUInt16, typeUInt32, typeUInt64 dataType = 5, 6, 7, 8
	typeFloat, typeDouble, typeDateTime           dataType = 9, 10, 13
	// The arrays from Int8 to Double are in the order of their elements' types.
	typeInt8Array, typeDoubleArray                       dataType = 22, 31
	typeBooleanArray, typeStringArray, typeDateTimeArray dataType = 32, 33, 34
)

var typeNames = strings.Fields(`Unknown Int8 Int16 Int32 Int64 UInt8 UInt16 UInt32 UInt64 Float Double Boolean String DateTime Text
	UUID DataSet Bytes File Template PropertySet PropertySetList Int8Array Int16Array Int32Array Int64Array UInt8Array UInt16Array
	UInt32Array UInt64Array FloatArray DoubleArray BooleanArray StringArray DateTimeArray`)

func (t dataType) String() string {
	if t >= dataType(len(typeNames)) {
		t = 0
	}
	return typeNames[t]
}

// size returns the bytes of a number of this type.
func (t dataType) size() int {
	switch t {
	case typeInt8, typeUInt8:
		return 1
	case typeInt16, typeUInt16:
		return 2
	case typeInt32, typeUInt32, typeFloat:
		return 4
	}
	return 8
}

// maxDepth limits the nesting of templates and property sets.
const maxDepth = 12

var (
	errMalformed = errors.New("it is not a valid Protocol Buffers message")
	errDepth     = fmt.Errorf("templates or property sets are nested more than %d deep", maxDepth)
)

// field is one field of a message.
type field struct {
	number protowire.Number // 0 = the message does not have it
	wire   protowire.Type
	n      uint64 // a varint, or the bits of a fixed-size number
	data   []byte // a length-delimited value
	raw    []byte // all of it, with the tag
}

func (f *field) present() bool { return f.number != 0 }

// reader reads messages, and keeps the first error. Owned by one goroutine.
type reader struct {
	budget Budget
	err    error
}

// Budget is asked before bytes of memory are allocated. Its error ends the work, and is wrapped by the result. nil permits all.
type Budget func(bytes int64) error

// reserve reports whether the work may continue with so many more bytes.
func (r *reader) reserve(bytes int) bool {
	if r.err == nil && r.budget != nil {
		r.err = r.budget(int64(bytes))
	}
	return r.err == nil
}

func (r *reader) fail(err error) {
	if r.err == nil {
		r.err = err
	}
}

// fields returns the fields of a message in order. It stops after an error.
func (r *reader) fields(message []byte) iter.Seq[field] {
	return func(yield func(field) bool) {
		for b := message; len(b) > 0 && r.err == nil; {
			var f field
			tag, size := 0, -1
			if f.number, f.wire, tag = protowire.ConsumeTag(b); tag > 0 {
				switch f.wire {
				case protowire.VarintType:
					f.n, size = protowire.ConsumeVarint(b[tag:])
				case protowire.Fixed32Type:
					var n uint32
					n, size = protowire.ConsumeFixed32(b[tag:])
					f.n = uint64(n)
				case protowire.Fixed64Type:
					f.n, size = protowire.ConsumeFixed64(b[tag:])
				case protowire.BytesType:
					f.data, size = protowire.ConsumeBytes(b[tag:])
				}
			}
			if size < 0 {
				r.fail(errMalformed)
				return
			}
			f.raw, b = b[:tag+size], b[tag+size:]
			if !yield(f) {
				return
			}
		}
	}
}

// each returns the values of a repeated field of strings or messages.
func (r *reader) each(message []byte, number protowire.Number) iter.Seq[[]byte] {
	return func(yield func([]byte) bool) {
		for f := range r.fields(message) {
			if f.number == number && f.wire == protowire.BytesType && !yield(f.data) {
				return
			}
		}
	}
}

// record has the last occurrence of each field of a message, by number.
type record [metricTemplate + 1]field

func (r *reader) record(message []byte) (x record) {
	for f := range r.fields(message) {
		if int(f.number) < len(x) {
			x[f.number] = f
		}
	}
	return x
}

// replace returns a copy of a message with another value for a field. raw has its tag.
func (r *reader) replace(message []byte, number protowire.Number, raw []byte) []byte {
	b := make([]byte, 0, len(message)+len(raw))
	for f := range r.fields(message) {
		if f.number == number {
			b, raw = append(b, raw...), nil
		} else {
			b = append(b, f.raw...)
		}
	}
	return append(b, raw...)
}

func appendVarint(b []byte, number protowire.Number, n uint64) []byte {
	return protowire.AppendVarint(protowire.AppendTag(b, number, protowire.VarintType), n)
}

func appendBytes(b []byte, number protowire.Number, data []byte) []byte {
	return protowire.AppendBytes(protowire.AppendTag(b, number, protowire.BytesType), data)
}

// compressedUUID marks a payload whose body is another payload, compressed. This is a convention of Eclipse Tahu, and not
// in the specification.
const compressedUUID = "SPBV1.0_COMPRESSED"

// inflate returns the payload that a compressed one contains, and its algorithm: DEFLATE or GZIP. It returns any other
// payload unchanged, with "".
func (r *reader) inflate(payload []byte) (inner []byte, algorithm string) {
	outer := r.record(payload)
	if string(outer[payloadUUID].data) != compressedUUID {
		return payload, ""
	}
	algorithm = "DEFLATE"
	for b := range r.each(payload, payloadMetric) {
		if m := r.record(b); string(m[metricName].data) == "algorithm" {
			algorithm = strings.ToUpper(string(m[metricValue+5].data))
		}
	}
	var in io.Reader
	var err error
	body := outer[payloadBody].data
	switch algorithm {
	case "DEFLATE": // with the header of zlib
		in, err = zlib.NewReader(bytes.NewReader(body))
	case "GZIP":
		in, err = gzip.NewReader(bytes.NewReader(body))
	default:
		err = fmt.Errorf("the algorithm %.20q is neither DEFLATE nor GZIP", algorithm)
	}
	limit := min(64<<10+100*len(body), 16<<20) // publishers choose the body, and this may run while it is routed
	for err == nil && len(inner) <= limit {
		if len(inner) == cap(inner) {
			size := min(max(2*len(inner), 4*len(body)), limit+1)
			if !r.reserve(size) {
				return nil, algorithm
			}
			inner = append(make([]byte, 0, size), inner...)
		}
		var n int
		n, err = in.Read(inner[len(inner):cap(inner)])
		inner = inner[:len(inner)+n]
		if err == io.EOF {
			err = nil
			break
		}
	}
	if err == nil && len(inner) > limit {
		err = fmt.Errorf("it has more than %d bytes", limit)
	}
	if err != nil {
		r.fail(fmt.Errorf("its body cannot be decompressed: %w", err))
	}
	return inner, algorithm
}

// SetTimestamp returns a copy of a payload with a timestamp in Unix milliseconds. All other fields keep their bytes. A
// compressed payload gets the timestamp in its body.
func SetTimestamp(payload []byte, milliseconds uint64, budget Budget) ([]byte, error) {
	r := reader{budget: budget}
	inner, algorithm := r.inflate(payload)
	if !r.reserve(len(inner)) {
		return nil, r.err
	}
	inner = r.replace(inner, payloadTimestamp, appendVarint(nil, payloadTimestamp, milliseconds))
	if algorithm == "" || r.err != nil {
		return inner, r.err
	}
	var body bytes.Buffer
	var w io.WriteCloser = zlib.NewWriter(&body)
	if algorithm == "GZIP" {
		w = gzip.NewWriter(&body)
	}
	_, err := w.Write(inner)
	err = errors.Join(err, w.Close())
	return r.replace(payload, payloadBody, appendBytes(nil, payloadBody, body.Bytes())), err
}
