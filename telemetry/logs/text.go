package logs

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"log/slog"
	"sync"
	"time"
)

// all accepts each event: the log has checked the level already.
var all = &slog.HandlerOptions{Level: slog.Level(-1000)}

// Form returns the handler that writes lines to w: text (for people), logfmt or json.
func Form(name string, w io.Writer) slog.Handler {
	switch name {
	case "json":
		return slog.NewJSONHandler(w, all)
	case "text":
		return newLines(func(r *slog.Record, rest []byte) {
			line := fmt.Appendf(nil, "%s %-5s %s", r.Time.Format("15:04:05.000"), r.Level, r.Message)
			if len(rest) > 0 {
				line = append(append(line, "  "...), rest...)
			}
			_, _ = w.Write(append(line, '\n')) // there is no other place to report it
		})
	}
	return newLogfmt(w)
}

// lines passes each event on with its attributes written as key=value.
type lines struct {
	slog.Handler // writes the attributes to buf
	mu           *sync.Mutex
	buf          *bytes.Buffer
	record       *slog.Record // the argument of write, which would otherwise be allocated for each line
	write        func(r *slog.Record, rest []byte)
	derived      bool // Handler has attributes or groups of its own
}

// newLines returns a handler that calls write, one at a time; rest is valid during the
// call.
func newLines(write func(r *slog.Record, rest []byte)) lines {
	l := lines{mu: new(sync.Mutex), buf: new(bytes.Buffer), record: new(slog.Record), write: write}
	l.Handler = slog.NewTextHandler(l.buf,
		&slog.HandlerOptions{Level: all.Level, ReplaceAttr: func(groups []string, a slog.Attr) slog.Attr {
			if len(groups) == 0 && (a.Key == slog.LevelKey || a.Key == slog.MessageKey) {
				return slog.Attr{}
			}
			return a
		}})
	return l
}

// Handle implements slog.Handler.
func (l lines) Handle(ctx context.Context, r slog.Record) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.buf.Reset()
	*l.record = r
	defer func() { *l.record = slog.Record{} }()
	if !l.derived {
		if rest, ok := appendSimpleAttrs(l.buf.AvailableBuffer(), l.record); ok {
			l.buf.Write(rest) // keeps the memory if it has grown
			l.write(l.record, bytes.TrimSpace(rest))
			return nil
		}
	}
	bare := r
	bare.Time = time.Time{} // which is then left out
	err := l.Handler.Handle(ctx, bare)
	l.write(l.record, bytes.TrimSpace(l.buf.Bytes()))
	return err
}

// WithAttrs implements slog.Handler.
func (l lines) WithAttrs(a []slog.Attr) slog.Handler {
	l.Handler, l.derived = l.Handler.WithAttrs(a), true
	return l
}

// WithGroup implements slog.Handler.
func (l lines) WithGroup(name string) slog.Handler {
	l.Handler, l.derived = l.Handler.WithGroup(name), true
	return l
}
