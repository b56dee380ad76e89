package member

import (
	"context"
	"io"
	"log"
	"log/slog"
	"runtime"

	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"
)

// core forwards etcd's log at a lower level. etcd warns without end about an absent member, which the
// directory reports once.
type core struct {
	to     *slog.Logger
	ends   func() bool // etcd is being closed, so its errors are expected
	fields []zapcore.Field
}

// logger returns the logger for etcd. Instead of ending the process it calls failed and ends the goroutine, so the
// broker continues without its member.
func logger(to *slog.Logger, ends func() bool, failed func(text string)) *zap.Logger {
	end := last(failed)
	return zap.New(&core{to: to, ends: ends}, zap.WithFatalHook(end), zap.WithPanicHook(end))
}

// last is called after a message of level fatal or panic.
type last func(string)

// OnWrite implements zapcore.CheckWriteHook.
func (l last) OnWrite(e *zapcore.CheckedEntry, fields []zapcore.Field) {
	text := e.Message
	for _, f := range fields {
		if err, ok := f.Interface.(error); ok && err != nil {
			text += ": " + err.Error()
		}
	}
	l(text)
	runtime.Goexit()
}

func level(l zapcore.Level) slog.Level {
	switch {
	case l >= zapcore.DPanicLevel:
		return slog.LevelError
	case l >= zapcore.ErrorLevel:
		return slog.LevelWarn
	}
	return slog.LevelDebug
}

// Enabled implements zapcore.Core.
func (c *core) Enabled(l zapcore.Level) bool {
	return l >= zapcore.WarnLevel && c.to.Enabled(context.Background(), level(l))
}

// With implements zapcore.Core.
func (c *core) With(fields []zapcore.Field) zapcore.Core {
	return &core{c.to, c.ends, append(c.fields[:len(c.fields):len(c.fields)], fields...)}
}

// Check implements zapcore.Core.
func (c *core) Check(e zapcore.Entry, to *zapcore.CheckedEntry) *zapcore.CheckedEntry {
	if c.Enabled(e.Level) && (e.Level > zapcore.ErrorLevel || !c.ends()) {
		return to.AddCore(e, c)
	}
	return to
}

// Write implements zapcore.Core.
func (c *core) Write(e zapcore.Entry, fields []zapcore.Field) error {
	m := zapcore.NewMapObjectEncoder()
	for _, f := range append(c.fields[:len(c.fields):len(c.fields)], fields...) {
		f.AddTo(m)
	}
	var args []any
	for k, v := range m.Fields {
		args = append(args, slog.Any(k, v))
	}
	c.to.Log(context.Background(), level(e.Level), "etcd: "+e.Message, args...)
	return nil
}

// Sync implements zapcore.Core.
func (*core) Sync() error { return nil }

// silence returns a log that discards everything, for a port that any host may connect to.
func silence() *log.Logger { return log.New(io.Discard, "", 0) }
