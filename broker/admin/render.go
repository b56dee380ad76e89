package admin

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"
)

// Screen is where a result is shown.
type Screen struct {
	Bold  bool // prints headers in bold
	Width int  // in characters; 0 = unlimited
}

// WriteText writes a result for people: tables with borders, text and alerts as lines. Control
// characters are escaped, so that they cannot affect the terminal. It returns errors of w only.
func WriteText(w io.Writer, r Result, on Screen) error {
	var b bytes.Buffer
	switch r := r.(type) {
	case Table:
		r.writeShape(&b, on)
	case Text:
		writeLines(&b, string(r))
	case Alert:
		for _, line := range r {
			writeLines(&b, line)
		}
	}
	_, err := w.Write(b.Bytes())
	return err
}

func writeLines(b *bytes.Buffer, s string) {
	s = strings.TrimSuffix(s, "\n")
	if s == "" {
		return
	}
	for line := range strings.SplitSeq(s, "\n") {
		b.WriteString(printable(line))
		b.WriteByte('\n')
	}
}

// cell returns the text of a cell's value. nil is empty.
func cell(v any) string {
	switch v := v.(type) {
	case nil:
		return ""
	case string:
		return v
	case time.Time:
		if v.IsZero() {
			return ""
		}
		return v.UTC().Format(timeLayout)
	}
	return fmt.Sprint(v)
}

// timeLayout is the format of times in tables and of expires=, in UTC.
const timeLayout = "2006-01-02T15:04:05"

// printable replaces unprintable characters by Go escapes.
func printable(s string) string {
	if strings.IndexFunc(s, func(r rune) bool { return !unicode.IsPrint(r) || r == utf8.RuneError }) < 0 {
		return s
	}
	var b strings.Builder
	for i, r := range s {
		switch {
		case r == utf8.RuneError && !strings.HasPrefix(s[i:], "\uFFFD"):
			fmt.Fprintf(&b, `\x%02x`, s[i])
		case r == '\t' || unicode.IsPrint(r):
			b.WriteRune(r)
		case r < 0x80:
			fmt.Fprintf(&b, `\x%02x`, r)
		default:
			fmt.Fprintf(&b, `\u%04x`, r)
		}
	}
	return b.String()
}

// WriteJSON prints a result in VerneMQ's format, which the HTTP API has, followed by a newline:
//
//	{"type":"table","table":[{"column":value,...},...]}   and "note" if there is one
//	{"type":"text","text":"..."}
//	{"type":"alert","alert":["...",...]}
//
// Columns keep their order; a missing value is null. The only errors are those
// of w.
func WriteJSON(w io.Writer, r Result) error {
	var b bytes.Buffer
	fmt.Fprintf(&b, `{"type":%q,`, r.Type())
	switch r := r.(type) {
	case Table:
		b.WriteString(`"table":[`)
		for i, row := range r.Rows {
			if i > 0 {
				b.WriteByte(',')
			}
			writeObject(&b, r.Columns, row, vernemqValue)
		}
		b.WriteByte(']')
		if r.Note != "" {
			b.WriteString(`,"note":`)
			encode(&b, r.Note)
		}
	case Text:
		b.WriteString(`"text":`)
		encode(&b, strings.TrimSuffix(string(r), "\n"))
	case Alert:
		b.WriteString(`"alert":`)
		encode(&b, append([]string{}, r...))
	}
	b.WriteString("}\n")
	_, err := w.Write(b.Bytes())
	return err
}

// vernemqValue returns a cell as VerneMQ's format has it.
func vernemqValue(v any) any {
	switch v.(type) {
	case time.Time, Lines:
		return cell(v)
	}
	return v
}

// writeObject appends a row as a JSON object, with its cells converted by value.
func writeObject(b *bytes.Buffer, keys []string, row []any, value func(any) any) {
	b.WriteByte('{')
	for i, key := range keys {
		if i > 0 {
			b.WriteByte(',')
		}
		encode(b, key)
		b.WriteByte(':')
		var v any
		if i < len(row) {
			v = row[i]
		}
		encode(b, value(v))
	}
	b.WriteByte('}')
}

// encode appends v as JSON. A value that JSON cannot represent, such as NaN, becomes a string.
func encode(b *bytes.Buffer, v any) {
	at := b.Len()
	e := json.NewEncoder(b)
	e.SetEscapeHTML(false)
	if err := e.Encode(v); err != nil {
		b.Truncate(at)
		_ = e.Encode(fmt.Sprint(v)) // a string always encodes
	}
	b.Truncate(b.Len() - 1) // the encoder's newline
}
