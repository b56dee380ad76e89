package logs

import (
	"context"
	"io"
	"log/slog"
	"strconv"
	"sync"
	"time"
)

// logfmt writes the same lines as slog.TextHandler, to which it leaves all but the simplest events. Each connection
// logs two of those, and TextHandler would take a fifth of the time that it spends outside the kernel.
type logfmt struct {
	slog.Handler // writes to w; WithAttrs and WithGroup return handlers of its type
	out          *lineWriter
}

// lineWriter serializes the writes of a logfmt and of the handlers derived from it.
type lineWriter struct {
	mu     sync.Mutex
	to     io.Writer
	line   []byte
	minute time.Time // of the last event
	prefix []byte    // "time=", and that minute up to the seconds
	zone   []byte    // its offset from UTC
}

func newLogfmt(to io.Writer) logfmt {
	w := &lineWriter{to: to}
	return logfmt{slog.NewTextHandler(w, all), w}
}

// Write implements io.Writer.
func (w *lineWriter) Write(p []byte) (int, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.to.Write(p)
}

// Handle implements slog.Handler.
func (l logfmt) Handle(ctx context.Context, r slog.Record) error {
	if done, err := l.out.writeSimple(&r); done {
		return err
	}
	return l.Handler.Handle(ctx, r)
}

// writeSimple writes an event if all its values are booleans, or text that needs no escapes.
func (w *lineWriter) writeSimple(r *slog.Record) (done bool, err error) {
	if r.Time.IsZero() {
		return false, nil
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	b := append(append(w.appendTime(w.line[:0], r.Time), " level="...), r.Level.String()...)
	b, ok := appendText(append(b, " msg="...), r.Message)
	if ok {
		b, ok = appendSimpleAttrs(b, r)
	}
	w.line = append(b, '\n')
	if ok {
		_, err = w.to.Write(w.line)
	}
	return ok, err
}

// appendSimpleAttrs appends " key=value" for each attribute of an event. ok is false unless all values are booleans, or
// text that needs no escapes.
func appendSimpleAttrs(b []byte, r *slog.Record) (_ []byte, ok bool) {
	ok = true
	r.Attrs(func(a slog.Attr) bool {
		b, ok = appendText(append(b, ' '), a.Key)
		b = append(b, '=')
		switch {
		case ok && a.Value.Kind() == slog.KindString:
			b, ok = appendText(b, a.Value.String())
		case ok && a.Value.Kind() == slog.KindBool:
			b = strconv.AppendBool(b, a.Value.Bool())
		default:
			ok = false
		}
		return ok
	})
	return b, ok
}

// appendTime appends the time in the form of RFC 3339, with milliseconds.
func (w *lineWriter) appendTime(b []byte, t time.Time) []byte {
	d := t.Round(0).Sub(w.minute)
	if d < 0 || d >= time.Minute || t.Location() != w.minute.Location() {
		d = time.Duration(t.Second())*time.Second + time.Duration(t.Nanosecond())
		w.minute = t.Round(0).Add(-d)
		w.prefix, w.zone = t.AppendFormat(w.prefix[:0], "time=2006-01-02T15:04:"), t.AppendFormat(w.zone[:0], "Z07:00")
	}
	ms := d.Milliseconds()
	digit := func(unit int64) byte { return '0' + byte(ms/unit%10) }
	b = append(append(b, w.prefix...), digit(10_000), digit(1000), '.', digit(100), digit(10), digit(1))
	return append(b, w.zone...)
}

// What a byte requires of a value.
const (
	needsQuotes = 1 << iota
	needsEscape
)

var byteNeeds = func() (needs [256]uint8) {
	for c := range needs {
		switch {
		case c < ' ' || c > '~' || c == '"' || c == '\\':
			needs[c] = needsEscape
		case c == ' ' || c == '=':
			needs[c] = needsQuotes
		}
	}
	return needs
}()

// appendText appends s, in quotes if necessary. It returns false if s may need escapes.
func appendText(b []byte, s string) ([]byte, bool) {
	var needs uint8
	for i := range len(s) {
		needs |= byteNeeds[s[i]]
	}
	if needs&needsEscape != 0 {
		return b, false
	}
	if needs != 0 || s == "" {
		return append(append(append(b, '"'), s...), '"'), true
	}
	return append(b, s...), true
}
