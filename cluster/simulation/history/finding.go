package history

import (
	"fmt"
	"time"
)

// Rule names a kind of violation.
type Rule string

// The rules that this package checks.
const (
	MessageLost      Rule = "message-lost"
	Duplicate        Rule = "duplicate"
	OutOfOrder       Rule = "out-of-order"
	StrayMessage     Rule = "stray-message"
	FalseRefusal     Rule = "false-refusal"
	IdentifierReused Rule = "identifier-reused"
	SessionLost      Rule = "session-lost"
	RetainedStale    Rule = "retained-stale"
	RetainedDiffers  Rule = "retained-differs"
	WillLost         Rule = "will-lost"
	WillUndue        Rule = "will-undue"
)

// Finding is a violation of a guarantee.
type Finding struct {
	Rule    Rule
	Client  string // or "$share/GROUP"; "" = none
	Message int    // 0 = none
	Text    string // "at N" is the index of an event
}

// String returns the rule and the text.
func (f Finding) String() string { return string(f.Rule) + ": " + f.Text }

func found(rule Rule, client string, message int, format string, args ...any) Finding {
	return Finding{rule, client, message, fmt.Sprintf(format, args...)}
}

// Span returns the events that can have caused a finding: for a message, those between the healthy states before it
// was sent and after its last event. That of a will lasts as long as its client.
func Span(events []Event, x Finding) (from, to int) {
	first, last := -1, 0
	for i, e := range events {
		if x.Message != 0 && e.Message == x.Message || first >= 0 && events[first].Kind == Willed && e.Client == events[first].Client {
			if last = i; first < 0 {
				first = i
			}
		}
	}
	for i, e := range events {
		if e.Kind == Healed && i < first {
			from = i
		} else if e.Kind == Healed && first >= 0 && i > last && e.At-events[last].At >= settling {
			return from, i + 1
		}
	}
	return from, len(events)
}

// settling is how long a message may be under way in a healthy cluster: it may be delayed.
const settling = 8 * time.Second

// Timeline returns the events of Span that explain a finding, as lines that begin with their indexes: those of its
// message, the connections and migrations of its client, and the faults.
func Timeline(events []Event, x Finding) (lines []string) {
	f := read(events)
	from, to := Span(events, x)
	for i := from; i < to; i++ {
		switch e := events[i]; {
		case e.Kind == Fault, e.Kind == Killed, e.Kind == Started, e.Kind == FailedOver, e.Kind == Healed,
			e.Message != 0 && e.Message == x.Message,
			e.Message == 0 && e.Client != "" && (e.Client == x.Client || f.reader(e.Client) == x.Client):
			lines = append(lines, fmt.Sprintf("%6d %s", i, e))
		}
	}
	return lines
}

// Result is the outcome of a simulated run.
type Result struct {
	Plan     string
	Hash     string // of all events and their times
	Events   int
	Duration time.Duration  // simulated
	Covered  map[string]int // how often the run has exercised something
	Failures []Failure
	// Abandoned is set if simulated time stood still, which can happen with an unchanged runtime. Nothing was checked.
	Abandoned bool
}

// Failure is the first Finding of its kind in a run.
type Failure struct {
	Finding
	More     int // the number of further ones
	Timeline []string
}
