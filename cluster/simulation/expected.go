package simulation

import (
	"slices"
	"strings"

	"github.com/lunemq/lunemq/cluster/simulation/history"
)

// knownDefects are the expected failures. Each is in the section "Known defects" of cluster-guarantees.md, under its
// name. A condition must be as narrow as the events allow, because it also hides other bugs.
var knownDefects = []struct {
	name     string
	explains func(history.Finding, round) bool
}{
	{"migration-stuck", func(f history.Finding, r round) bool { return f.Rule == MigrationStuck && r.has(history.Bypassed) }},
	{"replaced-session", func(f history.Finding, r round) bool {
		if f.Rule == NotDrained && strings.Contains(f.Text, "the spool queue.") {
			return r.wasReplaced("worker0") && r.wasReplaced("worker1")
		}
		lost := f.Rule == NotReleased || f.Rule == history.MessageLost && f.Client == streamReader
		return lost && r.wasReplaced(f.Client)
	}},
}

// round has the events between the healthy states before and after the message or client of a finding.
type round []history.Event

func (r round) any(f func(history.Event) bool) bool { return slices.ContainsFunc(r, f) }

func (r round) has(k history.Kind) bool {
	return r.any(func(e history.Event) bool { return e.Kind == k })
}

func (r round) wasReplaced(client string) bool {
	return r.any(func(e history.Event) bool { return e.Kind == history.Replaced && e.Client == client })
}

// expectedFailure returns the name of the known defect that explains a finding, or "".
func expectedFailure(events []history.Event, f history.Finding) string {
	from, to := history.Span(events, f)
	if f.Client == streamReader { // a subscription that it has lost stays lost
		from = 0
	}
	for _, d := range knownDefects {
		if d.explains(f, events[from:to]) {
			return d.name
		}
	}
	return ""
}
