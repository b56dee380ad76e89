package target

import (
	"encoding/base64"
	"errors"
	"fmt"
	"math"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/lunemq/lunemq/broker/mqtt/jsonpath"
)

// Kind is the type of a Value.
type Kind uint8

// Kinds. All but Missing and Time use Value.Text.
const (
	Missing Kind = iota // also JSON's null
	Text                // any bytes, mostly UTF-8
	Number              // as JSON writes it, with all its digits
	Bool                // true or false
	JSON                // a valid array or object
	Payload             // any bytes, whose meaning depends on the target, see Value.Decoded
	Time
)

// Value is the value of a field. Its text may share the memory of the message.
type Value struct {
	Kind Kind
	Text string
	Time time.Time
}

// timeLayout is RFC 3339 with microseconds.
const timeLayout = "2006-01-02T15:04:05.000000Z07:00"

// String returns the value as a text. A time is in RFC 3339, in UTC.
func (v Value) String() string {
	if v.Kind == Time {
		return v.Time.UTC().Format(timeLayout)
	}
	return v.Text
}

// Quoted returns the beginning of the value, for an error.
func (v Value) Quoted() string { return fmt.Sprintf("%.40q", v.String()) }

// IsJSON reports whether a text is a JSON document in UTF-8.
func IsJSON(text string) bool {
	_, err := jsonpath.Path{}.Get(text)
	return err == nil && utf8.ValidString(text)
}

// Decoded returns a payload as the JSON value that it is, or else as Text. Other values are unchanged.
func (v Value) Decoded() Value {
	if v.Kind != Payload {
		return v
	}
	if x, err := (jsonpath.Path{}).Get(v.Text); err == nil && utf8.ValidString(v.Text) {
		return fromJSON(x)
	}
	return Value{Kind: Text, Text: v.Text}
}

// AsFloat returns a finite number. It converts texts, booleans (1 or 0) and times (Unix microseconds).
func (v Value) AsFloat() (float64, error) {
	switch v = v.Decoded(); {
	case v.Kind == Time:
		return float64(v.Time.UnixMicro()), nil
	case v.Kind == Bool && v.Text == "true":
		return 1, nil
	case v.Kind == Bool:
		return 0, nil
	}
	f, err := strconv.ParseFloat(strings.TrimSpace(v.Text), 64)
	if err != nil || math.IsNaN(f) || math.IsInf(f, 0) || strings.ContainsAny(v.Text, "xX_") {
		return 0, fmt.Errorf("%s is not a finite number", v.Quoted())
	}
	return f, nil
}

// AsInt is like AsFloat for whole numbers. It keeps all 64 bits.
func (v Value) AsInt() (int64, error) {
	v = v.Decoded()
	if n, err := strconv.ParseInt(strings.TrimSpace(v.Text), 10, 64); err == nil {
		return n, nil
	}
	f, err := v.AsFloat()
	if err != nil || f != math.Trunc(f) || math.Abs(f) > 1<<53 {
		return 0, fmt.Errorf("%s is not a whole number of 64 bits", v.Quoted())
	}
	return int64(f), nil
}

// AsTime converts an RFC 3339 time, or a Unix time. The size of that number tells its unit: seconds, milliseconds,
// microseconds or nanoseconds. This is unambiguous from 1974 to 5138.
func (v Value) AsTime() (time.Time, error) {
	switch v = v.Decoded(); v.Kind {
	case Time:
		return v.Time, nil
	case Missing:
		return time.Time{}, errors.New("the message has no such value")
	}
	if t, err := time.Parse(time.RFC3339, strings.Replace(v.Text, " ", "T", 1)); err == nil {
		return t, nil
	}
	f, err := v.AsFloat()
	if err != nil || v.Kind == Bool || f < 0 || f >= math.MaxInt64 {
		return time.Time{}, fmt.Errorf("%s is neither an RFC 3339 time nor a Unix time", v.Quoted())
	}
	perSecond := int64(1)
	for limit := 1e11; f >= limit && perSecond < 1e9; limit *= 1000 {
		perSecond *= 1000
	}
	if n, err := v.AsInt(); err == nil {
		return time.Unix(n/perSecond, n%perSecond*(1e9/perSecond)), nil
	}
	return time.UnixMicro(int64(math.Round(f * 1e6 / float64(perSecond)))), nil // a float has no more digits
}

// FormatFloat formats a finite number as JSON does.
func FormatFloat(f float64) string {
	if abs := math.Abs(f); abs != 0 && (abs < 1e-6 || abs >= 1e21) {
		return strconv.FormatFloat(f, 'e', -1, 64)
	}
	return strconv.FormatFloat(f, 'f', -1, 64)
}

// AppendString appends a text in UTF-8 as a JSON string.
func AppendString(b []byte, s string) []byte {
	const hex = "0123456789abcdef"
	b = append(b, '"')
	start := 0
	for i := range len(s) {
		switch c := s[i]; {
		case c == '"' || c == '\\':
			b, start = append(append(b, s[start:i]...), '\\', c), i+1
		case c < ' ':
			b, start = append(append(b, s[start:i]...), '\\', 'u', '0', '0', hex[c>>4], hex[c&15]), i+1
		}
	}
	return append(append(b, s[start:]...), '"')
}

// AppendJSON appends the value as JSON in one line. The text of the value must be UTF-8.
func (v Value) AppendJSON(b []byte) []byte {
	switch v = v.Decoded(); v.Kind {
	case Missing:
		return append(b, "null"...)
	case Text:
		return AppendString(b, v.Text)
	case Time:
		return append(v.Time.UTC().AppendFormat(append(b, '"'), timeLayout), '"')
	}
	start := len(b)
	b = append(b, v.Text...)
	for i, c := range b[start:] {
		if c == '\n' || c == '\r' { // in valid JSON these are white space
			b[start+i] = ' '
		}
	}
	return b
}

// AppendObject appends the fields of a record as a JSON object in one line. A value that is not UTF-8 is written in
// base64, with _base64 appended to its name.
func AppendObject(b []byte, r *Record, fields []Field) ([]byte, error) {
	b = append(b, '{')
	for i := range fields {
		v, err := r.Value(&fields[i])
		if err != nil {
			return nil, err
		}
		name := fields[i].Name
		if !utf8.ValidString(v.Text) {
			name, v = name+"_base64", Value{Kind: Text, Text: base64.StdEncoding.EncodeToString([]byte(v.Text))}
		}
		if i > 0 {
			b = append(b, ',')
		}
		b = v.AppendJSON(append(AppendString(b, name), ':'))
	}
	return append(b, '}'), nil
}
