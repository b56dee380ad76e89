package logs

import (
	"fmt"
	"log/slog"
	"slices"
	"strings"
)

// Limits of logged values, in bytes. Values from clients may have 64 kB and could fill the
// disk. Other values come from the broker and may be a stack trace.
const (
	maxClientValue = 500
	maxValue       = 8 << 10
)

// truncateRecord returns the event with its long values truncated.
func truncateRecord(r slog.Record) slog.Record {
	long := false
	r.Attrs(func(a slog.Attr) bool {
		_, long = truncateAttr(a)
		return !long
	})
	if !long {
		return r
	}
	s := slog.NewRecord(r.Time, r.Level, r.Message, r.PC)
	r.Attrs(func(a slog.Attr) bool {
		a, _ = truncateAttr(a)
		s.AddAttrs(a)
		return true
	})
	return s
}

// truncateAttr truncates an attribute's value, and reports whether it was too long.
func truncateAttr(a slog.Attr) (short slog.Attr, long bool) {
	text := ""
	switch a.Value.Kind() {
	case slog.KindString:
		text = a.Value.String()
	case slog.KindAny:
		if err, is := a.Value.Any().(error); is {
			text = err.Error()
		}
	}
	most := maxValue
	if len(text) > maxClientValue && slices.Contains(clientAttrs, a.Key) {
		most = maxClientValue
	}
	if len(text) <= most {
		return a, false
	}
	return slog.String(a.Key, fmt.Sprintf("%s... (%d bytes)", strings.ToValidUTF8(text[:most], ""), len(text))), true
}

// Shorten returns a text of up to limit bytes as it is, and otherwise a copy of its beginning followed by "...".
func Shorten(text string, limit int) string {
	if len(text) <= limit {
		return text
	}
	return strings.ToValidUTF8(text[:limit], "") + "..."
}
