package logs

import (
	"cmp"
	"context"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"time"
)

// Event is an event that was written to the log.
type Event struct {
	Time    time.Time
	Level   slog.Level
	Area    string
	Message string
	Details string // the attributes as key=value
	// Script is set if the event has the attribute "script". It may then contain whatever that script has seen.
	Script bool

	number uint64 // orders events, also if the clock is set back
}

const (
	// TailEvents is the number of warnings and errors that Log.Tail keeps, and also that of other events.
	TailEvents = 1000
	// maxTailText limits the message and the details of a kept event, in bytes.
	maxTailText = 2000
)

// tail keeps the latest events. Warnings and errors have a ring of their own, so that a reconnect storm does not
// displace them.
type tail struct {
	mu              sync.Mutex
	count           uint64
	routine, severe ring
}

// ring has the latest TailEvents events, in no particular order.
type ring struct {
	events []Event
	oldest int
}

func (r *ring) add(e Event) {
	if len(r.events) < TailEvents {
		r.events = append(r.events, e)
		return
	}
	r.events[r.oldest] = e
	r.oldest = (r.oldest + 1) % TailEvents
}

// record keeps an event. format has the attributes of its logger.
func (t *tail) record(ctx context.Context, format lines, area string, r slog.Record) error {
	format.write = func(r *slog.Record, details []byte) {
		e := Event{Time: r.Time, Level: r.Level, Area: area, Message: shorten(r.Message), Details: shorten(string(details))}
		r.Attrs(func(a slog.Attr) bool {
			e.Script = a.Key == "script"
			return !e.Script
		})
		t.mu.Lock()
		defer t.mu.Unlock()
		t.count++
		e.number = t.count
		if e.Level >= slog.LevelWarn {
			t.severe.add(e)
		} else {
			t.routine.add(e)
		}
	}
	return format.Handle(ctx, r)
}

func shorten(text string) string {
	if len(text) <= maxTailText {
		return text
	}
	return strings.ToValidUTF8(text[:maxTailText], "") + "..."
}

// Tail returns the latest events that were written to any output, oldest first.
func (l *Log) Tail() []Event {
	l.tail.mu.Lock()
	list := slices.Concat(l.tail.routine.events, l.tail.severe.events)
	l.tail.mu.Unlock()
	slices.SortFunc(list, func(a, b Event) int { return cmp.Compare(a.number, b.number) })
	return list
}
