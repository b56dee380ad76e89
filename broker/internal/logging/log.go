package logging

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"sync"
	"syscall"
	"time"

	"github.com/lunemq/lunemq/broker/admin"
	"github.com/lunemq/lunemq/broker/core"
	"github.com/lunemq/lunemq/telemetry/logs"
)

// Log is the log with its outputs. Safe for concurrent use.
type Log struct {
	*logs.Log
	file    *logFile // nil = the log is not written to a file
	closers []func()

	recent logs.Recent // for debug bundle
}

// Open opens the outputs that the configuration asks for.
func Open(c core.LogConfig, console io.Writer) (*Log, error) {
	l := &Log{}
	var outputs []logs.Output
	add := func(name, form string, w io.Writer, as func(string, io.Writer) slog.Handler) {
		lines := logs.NewWriter(w, func(missed int, why error) {
			if why == nil {
				l.Warn("earlier log lines were lost because they could not be written", "to", name, "lines", missed)
			} else if w != console {
				fmt.Fprintf(console, "lunemq: cannot write the log: %v\n", why)
			}
		})
		l.closers = append(l.closers, lines.Close)
		to := io.Writer(lines)
		if len(outputs) == 0 { // so that no event is formatted twice
			to = io.MultiWriter(&l.recent, lines)
		}
		outputs = append(outputs, logs.Output{Name: name, Form: form, Handler: as(form, to), Flush: lines.Flush})
	}
	if c.Console == "console" || c.Console == "both" {
		switch {
		case journal(console):
			add("console", machineFormat(c.Format), console, logs.Journal)
		case terminal(console):
			add("console", c.Format, console, logs.Form)
		default:
			add("console", machineFormat(c.Format), console, logs.Form)
		}
	}
	if c.Console == "file" || c.Console == "both" {
		l.file = &logFile{path: c.File}
		err := os.MkdirAll(filepath.Dir(c.File), 0o750)
		if err == nil {
			err = l.file.reopen()
		}
		if err != nil {
			return nil, fmt.Errorf("log.console.file: %w", err)
		}
		add(c.File, machineFormat(c.Form), l.file, logs.Form)
		l.closers = append(l.closers, l.file.close)
	}
	if len(outputs) == 0 {
		outputs = append(outputs, logs.Output{Name: "debug bundle", Form: "logfmt", Handler: logs.Form("logfmt", &l.recent),
			Level: slog.LevelWarn})
	}
	if s := c.Syslog; s.On {
		to, err := logs.NewSender(logs.Syslog{Host: s.Host, Port: s.Port, Protocol: s.Protocol, CAFile: s.CAFile,
			RFC5424: s.Format == "rfc5424", Facility: s.Facility, App: s.App})
		if err != nil {
			return nil, fmt.Errorf("log.syslog: %w", err)
		}
		l.closers = append(l.closers, to.Close)
		least, _ := logs.ParseLevel(s.Level) // checked with the configuration
		outputs = append(outputs, logs.Output{Name: "syslog", Form: s.Format, Handler: to, Level: least})
	}
	level, _ := logs.ParseLevel(c.Level)
	l.Log = logs.New(level, outputs...)
	for _, o := range outputs {
		if to, ok := o.Handler.(*logs.Sender); ok {
			to.ReportTo(l.Logger)
		}
	}
	return l, nil
}

// machineFormat returns the format of a log that is not read on a terminal.
func machineFormat(form string) string {
	if form == "text" {
		return "logfmt"
	}
	return form
}

// journal reports whether w is connected to systemd's journal, according to the environment.
//
// Spec: systemd.exec(5), JOURNAL_STREAM.
func journal(w io.Writer) bool {
	f, ok := w.(*os.File)
	if !ok {
		return false
	}
	i, err := f.Stat()
	if err != nil {
		return false
	}
	s, ok := i.Sys().(*syscall.Stat_t)
	return ok && os.Getenv("JOURNAL_STREAM") == fmt.Sprintf("%d:%d", s.Dev, s.Ino)
}

// terminal reports whether w is a terminal.
func terminal(w io.Writer) bool {
	f, ok := w.(*os.File)
	if !ok {
		return false
	}
	i, err := f.Stat()
	return err == nil && i.Mode()&os.ModeCharDevice != 0
}

// Apply sets the levels of the configuration, which replace those of the command log level, and
// reopens the log file for log rotation.
func (l *Log) Apply(c core.LogConfig) {
	level, _ := logs.ParseLevel(c.Level)
	l.ClearLevels()
	_ = l.SetLevel("", level)
	if l.file != nil {
		if err := l.file.reopen(); err != nil {
			l.Error("cannot reopen the log file; still writing to the old one", "err", err)
		}
	}
}

// Recent returns the latest lines, for debug bundle.
func (l *Log) Recent() []byte { return l.recent.Bytes() }

// Close writes the pending lines and closes the outputs.
func (l *Log) Close() {
	l.Log.Close()
	for _, f := range l.closers {
		f()
	}
}

// Area returns the logger of a part of the broker. Their names are in logs.Areas.
func (l *Log) Area(name string) *slog.Logger { return l.With("area", name) }

// Commands returns the commands log tail, log show config and log level.
func (l *Log) Commands() []admin.Command {
	areas := ""
	for _, a := range logs.Areas {
		areas += fmt.Sprintf("\n  %-8s %s", a.Name, a.Doc)
	}
	columns := []string{"logger", "level", "form", "about"}
	return []admin.Command{
		l.tailCommand(),
		{
			Path: "log show config", Doc: "Show the log outputs and the log level of each component", Columns: columns,
			Run: func(context.Context, *admin.Call) (admin.Result, error) {
				t := admin.Table{Columns: columns}
				for _, o := range l.Outputs() {
					level, _ := l.Level("")
					if o.Level != nil {
						level = max(level, o.Level.Level())
					}
					t.Rows = append(t.Rows, []any{o.Name, logs.LevelName(level), o.Form, "log output"})
				}
				for _, a := range logs.Areas {
					level, _ := l.Level(a.Name)
					t.Rows = append(t.Rows, []any{a.Name, logs.LevelName(level), "", a.Doc})
				}
				return t, nil
			},
		},
		{
			Path: "log level", Changes: true,
			Doc: `Change log levels until the configuration is reloaded

logger=console selects all components. To keep a level, use
set log.console.level=LEVEL --persist. The components are:
` + areas,
			Args: []admin.Arg{
				{Name: "logger", Doc: "console, or a component", Required: true},
				{Name: "level", Doc: "debug, info, notice, warning, error, critical, alert or emergency", Required: true},
			},
			Run: func(_ context.Context, c *admin.Call) (admin.Result, error) {
				level, err := logs.ParseLevel(c.Arg("level"))
				if err == nil && c.Arg("logger") == "console" {
					l.ClearLevels()
					err = l.SetLevel("", level)
				} else if err == nil {
					err = l.SetLevel(c.Arg("logger"), level)
				}
				if err != nil {
					return nil, fmt.Errorf("%w: %w", admin.ErrUsage, err)
				}
				return admin.Done, nil
			},
		},
	}
}

// logFile is a file that log rotation may rename while it is written.
type logFile struct {
	path    string
	mu      sync.Mutex
	f       *os.File
	checked time.Time // last check whether the file was moved
}

func (l *logFile) reopen() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.openLocked()
}

// openLocked opens the file again. After an error it keeps writing to the previous one.
func (l *logFile) openLocked() error {
	f, err := os.OpenFile(l.path, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o640)
	if err != nil {
		return err
	}
	if l.f != nil {
		_ = l.f.Close()
	}
	l.f = f
	return nil
}

// Write implements io.Writer.
func (l *logFile) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if now := time.Now(); now.Sub(l.checked) >= time.Second {
		l.checked = now
		if l.movedLocked() {
			_ = l.openLocked() // tried again after a second
		}
	}
	return l.f.Write(p)
}

// movedLocked reports whether the path leads to another file than the open one, or to none.
func (l *logFile) movedLocked() bool {
	mine, err := l.f.Stat()
	if err != nil {
		return false
	}
	there, err := os.Stat(l.path)
	return err != nil || !os.SameFile(mine, there)
}

func (l *logFile) close() {
	l.mu.Lock()
	defer l.mu.Unlock()
	_ = l.f.Close()
}
