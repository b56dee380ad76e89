package logs

import (
	"context"
	"io"
	"log/slog"
	"strconv"
	"sync"
)

// Journal returns the handler that Form returns, with the severity before each line, which systemd's
// journal removes and stores as the line's priority. The journal's native protocol would add
// fields, but takes a datagram per line and cannot keep up with a reconnect storm.
//
// Spec: sd-daemon(3).
func Journal(form string, w io.Writer) slog.Handler {
	to := &priorityWriter{w: w}
	return journal{Form(form, to), to}
}

type journal struct {
	slog.Handler
	to *priorityWriter
}

// priorityWriter prefixes each line with its severity.
type priorityWriter struct {
	w        io.Writer
	mu       sync.Mutex // held while an event becomes a line
	severity int
	line     []byte
}

// Handle implements slog.Handler.
func (j journal) Handle(ctx context.Context, r slog.Record) error {
	j.to.mu.Lock()
	defer j.to.mu.Unlock()
	j.to.severity = severity(r.Level)
	return j.Handler.Handle(ctx, r)
}

// WithAttrs implements slog.Handler.
func (j journal) WithAttrs(a []slog.Attr) slog.Handler { return journal{j.Handler.WithAttrs(a), j.to} }

// WithGroup implements slog.Handler.
func (j journal) WithGroup(name string) slog.Handler { return journal{j.Handler.WithGroup(name), j.to} }

// Write implements io.Writer, for Handle.
func (pw *priorityWriter) Write(p []byte) (int, error) {
	pw.line = strconv.AppendInt(append(pw.line[:0], '<'), int64(pw.severity), 10)
	pw.line = append(append(pw.line, '>'), p...)
	if _, err := pw.w.Write(pw.line); err != nil {
		return 0, err
	}
	return len(p), nil
}
