package postgres

import (
	"encoding/hex"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/lunemq/lunemq/broker/plugins/sink/target"
)

// Categories of types. Source: PostgreSQL, "typcategory Codes".
const (
	array     = 'A'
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

// appendRow appends a record as a JSON object, followed by a comma.
func (t *table) appendRow(b []byte, r *target.Record) ([]byte, error) {
	b = append(b, '{')
	for i := range t.columns {
		x := &t.columns[i]
		v, err := r.Value(&x.field)
		if err != nil {
			return nil, err
		}
		if b, err = x.appendValue(append(append(b, x.key...), ':'), v); err != nil {
			return nil, x.field.Errorf("%w (column of type %s)", err, x.sqlType)
		}
		b = append(b, ',')
	}
	b[len(b)-1] = '}'
	return append(b, ','), nil
}

// appendValue converts a value for the column. What it passes on as a string, the server parses.
func (x *column) appendValue(b []byte, v target.Value) ([]byte, error) {
	if x.category == numeric || x.category == boolean || x.category == dateTime || x.category == array || x.category == composite {
		v = v.Decoded()
	}
	switch {
	case v.Kind == target.Missing && x.required:
		return nil, errors.New("the message has no such value, and the column is NOT NULL")
	case v.Kind == target.Missing:
		return append(b, "null"...), nil
	case x.base == "bytea":
		return append(hex.AppendEncode(append(b, `"\\x`...), []byte(v.String())), '"'), nil
	case !utf8.ValidString(v.Text) || strings.IndexByte(v.Text, 0) >= 0:
		return nil, fmt.Errorf("%s is not UTF-8 without NUL, which only a bytea column can hold", v.Quoted())
	case x.isJSON() && v.Kind == target.Payload:
		if !target.IsJSON(v.Text) {
			return nil, fmt.Errorf("%s is not JSON", v.Quoted())
		}
		return append(b, v.Text...), nil
	case x.isJSON(), v.Kind == target.JSON && (x.category == array || x.category == composite):
		return v.AppendJSON(b), nil
	case x.isInteger():
		n, err := v.AsInt()
		return strconv.AppendInt(b, n, 10), err
	case x.category == numeric && v.Kind != target.Number:
		f, err := v.AsFloat()
		if err == nil && v.Kind == target.Text {
			return target.AppendString(b, v.Text), nil // with all its digits
		}
		return append(b, target.FormatFloat(f)...), err
	case x.isTime():
		t, err := v.AsTime()
		if err == nil {
			return target.Value{Kind: target.Time, Time: t}.AppendJSON(b), nil
		}
		if v.Kind != target.Text {
			return nil, err
		}
	}
	return target.AppendString(b, v.String()), nil
}
