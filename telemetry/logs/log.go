package logs

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"strings"
	"sync/atomic"
)

// severities are the names of VerneMQ and syslog, the least severe first.
var severities = []struct {
	name  string
	level slog.Level
}{{"debug", slog.LevelDebug}, {"info", slog.LevelInfo}, {"notice", slog.LevelInfo + 1}, {"warning", slog.LevelWarn},
	{"error", slog.LevelError}, {"critical", slog.LevelError + 1}, {"alert", slog.LevelError + 2}, {"emergency", slog.LevelError + 3}}

// ParseLevel returns the level of a severity; "all" is debug.
func ParseLevel(name string) (slog.Level, error) {
	if name == "all" {
		return slog.LevelDebug, nil
	}
	names := make([]string, len(severities))
	for i, s := range severities {
		names[i] = s.name
		if s.name == name {
			return s.level, nil
		}
	}
	return 0, fmt.Errorf("logs: %q is not a log level; accepted: %s", name, strings.Join(names, ", "))
}

// LevelName returns the name of the severity that a level belongs to.
func LevelName(l slog.Level) string {
	name := severities[0].name
	for _, s := range severities {
		if l >= s.level {
			name = s.name
		}
	}
	return name
}

// Area is a part of the broker that can have its own level.
type Area struct {
	Name, Doc string
}

// Areas are all areas. The attribute "area" of a logger names its area; without it the
// area is the last one.
var Areas = []Area{
	{"clients", "connections, refusals, disconnections"},
	{"access", "ACL and password files"},
	{"plugins", "Lua scripts and other plugins"},
	{"store", "sessions and messages on disk"},
	{"cluster", "other nodes"},
	{"broker", "everything else"},
}

// areaKey is the attribute that names the area of a logger.
const areaKey = "area"

// Output is a destination of events.
type Output struct {
	Name, Form string // for log show: "console", "text"
	Handler    slog.Handler
	Level      slog.Leveler // less severe events are left out; nil = all are written
	Flush      func()       // called after a warning or worse; may be nil
}

// Log is the log. Safe for concurrent use.
type Log struct {
	*slog.Logger
	outputs    []Output
	level      atomic.Int64   // of areas without their own
	areaLevels []atomic.Int64 // of each area; unset = none
	folds      folder
	quotas     quotas
	tail       tail
}

// Close writes the counts of repeated failures and of omitted events. The caller closes the outputs.
func (l *Log) Close() {
	l.folds.close()
	l.quotas.flush()
}

// unset is the level of an area without its own.
const unset = math.MinInt64

// New returns a log that writes events from a level on to outputs.
func New(level slog.Level, outputs ...Output) *Log {
	l := &Log{outputs: outputs, areaLevels: make([]atomic.Int64, len(Areas))}
	l.folds.init()
	l.level.Store(int64(level))
	h := handler{log: l, area: len(Areas) - 1, tail: newLines(nil)}
	for i := range l.areaLevels {
		l.areaLevels[i].Store(unset)
	}
	for _, o := range outputs {
		h.to = append(h.to, o.Handler)
	}
	l.Logger = slog.New(h)
	return l
}

// SetLevel sets the lowest level that is logged for an area. "" stands for all areas
// without their own level. Errors name the areas.
func (l *Log) SetLevel(area string, level slog.Level) error {
	if area == "" {
		l.level.Store(int64(level))
		return nil
	}
	i := areaIndex(area)
	if i < 0 {
		names := make([]string, len(Areas))
		for i, a := range Areas {
			names[i] = a.Name
		}
		return fmt.Errorf("logs: unknown component %q; accepted: %s", area, strings.Join(names, ", "))
	}
	l.areaLevels[i].Store(int64(level))
	return nil
}

// ClearLevels removes the levels of single areas.
func (l *Log) ClearLevels() {
	for i := range l.areaLevels {
		l.areaLevels[i].Store(unset)
	}
}

// Level returns the level of an area, and whether the area has its own. "" stands for all
// areas without.
func (l *Log) Level(area string) (level slog.Level, own bool) {
	if i := areaIndex(area); i >= 0 {
		if v := l.areaLevels[i].Load(); v != unset {
			return slog.Level(v), true
		}
	}
	return slog.Level(l.level.Load()), false
}

func areaIndex(area string) int {
	for i, a := range Areas {
		if a.Name == area {
			return i
		}
	}
	return -1
}

// Outputs returns the destinations of events.
func (l *Log) Outputs() []Output { return l.outputs }

// handler is the log as a slog.Handler, for one area.
type handler struct {
	log  *Log
	area int
	to   []slog.Handler // one per output
	tail lines          // formats the attributes for Log.Tail

	mountpoint string // from WithAttrs
}

// Enabled implements slog.Handler.
func (h handler) Enabled(_ context.Context, level slog.Level) bool {
	least := h.log.areaLevels[h.area].Load()
	if least == unset {
		least = h.log.level.Load()
	}
	return int64(level) >= least
}

// Handle implements slog.Handler.
func (h handler) Handle(ctx context.Context, r slog.Record) error {
	r = truncateRecord(r)
	if h.log.folds.folds(h, r) {
		return nil
	}
	return h.write(ctx, r)
}

func (h handler) write(ctx context.Context, r slog.Record) (err error) {
	if !h.withinQuota(&r) {
		return nil
	}
	written := false
	for i, o := range h.log.outputs {
		if o.Level != nil && r.Level < o.Level.Level() {
			continue
		}
		written, err = true, errors.Join(err, h.to[i].Handle(ctx, r))
		if r.Level >= slog.LevelWarn && o.Flush != nil {
			o.Flush()
		}
	}
	if written {
		err = errors.Join(err, h.log.tail.record(ctx, h.tail, Areas[h.area].Name, r))
	}
	return err
}

// WithAttrs implements slog.Handler. The attribute "area" only selects the level and is not
// written.
func (h handler) WithAttrs(attrs []slog.Attr) slog.Handler {
	rest := make([]slog.Attr, 0, len(attrs))
	for _, a := range attrs {
		if i := areaIndex(a.Value.String()); a.Key == areaKey && i >= 0 {
			h.area = i
			continue
		}
		if a.Key == mountpointKey {
			h.mountpoint = a.Value.String()
		}
		rest = append(rest, a)
	}
	if len(rest) == 0 {
		return h
	}
	return h.each(func(s slog.Handler) slog.Handler { return s.WithAttrs(rest) })
}

// WithGroup implements slog.Handler.
func (h handler) WithGroup(name string) slog.Handler {
	return h.each(func(s slog.Handler) slog.Handler { return s.WithGroup(name) })
}

func (h handler) each(f func(slog.Handler) slog.Handler) handler {
	to := make([]slog.Handler, len(h.to))
	for i, s := range h.to {
		to[i] = f(s)
	}
	h.to, h.tail = to, f(h.tail).(lines)
	return h
}
