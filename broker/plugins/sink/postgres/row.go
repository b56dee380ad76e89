package postgres

import (
	"encoding/binary"
	"encoding/hex"
	"fmt"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/lunemq/lunemq/broker/plugins/sink/target"
)

// Categories of types. Source: PostgreSQL, "typcategory Codes".
const (
	array     = 'A'
	bitString = 'V'
	boolean   = 'B'
	composite = 'C'
	dateTime  = 'D'
	numeric   = 'N'
	text      = 'S'
)

func (x *column) isInteger() bool { return x.base == "int2" || x.base == "int4" || x.base == "int8" }
func (x *column) isJSON() bool    { return x.base == "json" || x.base == "jsonb" }
func (x *column) isTime() bool {
	return x.base == "timestamptz" || x.base == "timestamp" || x.base == "date"
}

// accepts reports whether values of a source may fit the column.
func (x *column) accepts(s target.Source) bool {
	switch {
	case x.generated:
		return false
	case x.category == text || x.isJSON() || x.base == "bytea":
		return true
	}
	switch s.String() {
	case "id":
		return x.base == "uuid"
	case "ts":
		return x.isTime() || x.base == "int8" || x.base == "numeric" || x.base == "float8"
	case "qos":
		return x.category == numeric
	case "retain":
		return x.category == numeric || x.category == boolean
	case "user_properties":
		return false
	}
	return true
}

// rows is a batch as one array of texts for each column, in the binary format of PostgreSQL's array_recv.
type rows struct {
	arrays [][]byte
	count  int
	marks  []int // lengths of the arrays before the current row
}

// An array begins with five 32-bit integers: its dimensions, whether it may have NULLs, the type of its elements, their
// number, and the first index.
const (
	textOID     = 25
	countOffset = 12
	null        = 1<<32 - 1 // in place of the length of an element
)

// encode replaces the rows by the valid records, and sets Invalid in the others.
func (b *rows) encode(t *table, records []*target.Record) {
	b.arrays, b.marks, b.count = append(b.arrays, make([][]byte, len(t.columns))...)[:len(t.columns)], make([]int, len(t.columns)), 0
	for i, a := range b.arrays {
		if a = a[:0]; cap(a) > maxBuffer {
			a = nil
		}
		for _, n := range []uint32{1, 1, textOID, 0, 1} {
			a = binary.BigEndian.AppendUint32(a, n)
		}
		b.arrays[i] = a
	}
	for _, r := range records {
		for i, a := range b.arrays {
			b.marks[i] = len(a)
		}
		if r.Invalid = b.add(t, r); r.Invalid == nil {
			b.count++
			continue
		}
		for i, a := range b.arrays {
			b.arrays[i] = a[:b.marks[i]]
		}
	}
	for _, a := range b.arrays {
		binary.BigEndian.PutUint32(a[countOffset:], uint32(b.count))
	}
}

func (b *rows) add(t *table, r *target.Record) error {
	for i := range t.columns {
		x := &t.columns[i]
		v, err := r.Value(&x.field)
		if err != nil {
			return err
		}
		if x.category == numeric || x.category == boolean || x.category == dateTime || x.category == array || x.category == composite {
			v = v.Decoded()
		}
		a := binary.BigEndian.AppendUint32(b.arrays[i], null)
		switch start := len(a); {
		case v.Kind != target.Missing:
			if a, err = x.appendText(a, v); err != nil {
				return x.field.Errorf("%w (column of type %s)", err, x.sqlType)
			}
			binary.BigEndian.PutUint32(a[start-4:], uint32(len(a)-start))
		case x.required:
			return x.field.Errorf("the message has no such value, and the column is NOT NULL")
		}
		b.arrays[i] = a
	}
	return nil
}

// viaJSON reports whether the column's values are sent as JSON, which the server converts to arrays and records. For
// these types a cast from text would also cut values that are too long.
func (x *column) viaJSON() bool {
	return x.category == array || x.category == composite || x.category == bitString
}

// expression returns the SQL that converts the column's text in the row r to its type.
func (x *column) expression() string {
	sql := "r." + x.key
	switch {
	case x.viaJSON():
		sql = fmt.Sprintf(`(SELECT v FROM json_to_record(('{"v":' || %s || '}')::json) AS j(v %s))`, sql, x.sqlType)
	case x.category != text: // INSERT checks the length of a text, which a cast would cut
		sql += "::" + x.sqlType
	}
	if x.fallback != "" {
		return "coalesce(" + sql + ", " + x.fallback + ")"
	}
	return sql
}

// appendText converts a value for the column. What it passes on unchanged, the server checks.
func (x *column) appendText(b []byte, v target.Value) ([]byte, error) {
	switch {
	case x.base == "bytea":
		return hex.AppendEncode(append(b, `\x`...), []byte(v.String())), nil
	case !utf8.ValidString(v.Text) || strings.IndexByte(v.Text, 0) >= 0:
		return nil, fmt.Errorf("%s is not UTF-8 without NUL, which only a bytea column can hold", v.Quoted())
	case x.isJSON() && v.Kind == target.Payload:
		if !target.IsJSON(v.Text) {
			return nil, fmt.Errorf("%s is not JSON", v.Quoted())
		}
	case x.isJSON(), x.viaJSON() && v.Kind == target.JSON:
		return v.AppendJSON(b), nil
	case x.viaJSON():
		return target.AppendString(b, v.String()), nil
	case x.isInteger():
		n, err := v.AsInt()
		return strconv.AppendInt(b, n, 10), err
	case x.category == numeric && v.Kind != target.Number:
		if f, err := v.AsFloat(); err != nil || v.Kind != target.Text { // a text keeps all its digits
			return append(b, target.FormatFloat(f)...), err
		}
	case x.isTime():
		t, err := v.AsTime()
		if err == nil {
			return t.UTC().Truncate(time.Microsecond).AppendFormat(b, time.RFC3339Nano), nil
		}
		if v.Kind != target.Text {
			return nil, err
		}
	}
	return append(b, v.String()...), nil
}
