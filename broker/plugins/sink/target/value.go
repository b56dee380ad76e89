package target

import (
	"encoding/base64"
	"fmt"
	"slices"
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
	JSON                // a valid array or object, or any document if the type is declared
	Payload             // any bytes, whose meaning depends on the target, see Value.Decoded
	Time
)

// Value is the value of a field. Its text may share the memory of the message.
type Value struct {
	Kind Kind
	Text string
	Time time.Time
}

// timeLayout returns RFC 3339 with microseconds, or with nanoseconds if the time has them.
func (v Value) timeLayout() string {
	if v.Time.Nanosecond()%1000 != 0 {
		return "2006-01-02T15:04:05.000000000Z07:00"
	}
	return "2006-01-02T15:04:05.000000Z07:00"
}

// String returns the value as a text. A time is in RFC 3339, in UTC.
func (v Value) String() string {
	if v.Kind == Time {
		return v.Time.UTC().Format(v.timeLayout())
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

// EscapedSize returns the bytes that AppendString needs for a text, without the quotes.
func EscapedSize[T ~string | ~[]byte](text T) int {
	n := len(text)
	for i := range len(text) {
		if c := text[i]; c < ' ' {
			n += 5
		} else if c == '"' || c == '\\' {
			n++
		}
	}
	return n
}

// size returns about the bytes of AppendJSON.
func (v Value) size() int {
	if v.Kind == JSON || !utf8.ValidString(v.Text) {
		return len(v.Text)
	}
	return EscapedSize(v.Text)
}

// longText is the length from which AppendString allocates only once, with as much to spare for the rest of the record.
const longText = 16 << 10

// AppendString appends a text in UTF-8 as a JSON string.
func AppendString(b []byte, s string) []byte {
	const hex = "0123456789abcdef"
	if len(s) >= longText {
		b = slices.Grow(b, EscapedSize(s)+longText)
	}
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
	v = v.Decoded()
	switch v.Kind {
	case Missing:
		return append(b, "null"...)
	case Text:
		return AppendString(b, v.Text)
	case Time:
		return append(v.Time.UTC().AppendFormat(append(b, '"'), v.timeLayout()), '"')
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
