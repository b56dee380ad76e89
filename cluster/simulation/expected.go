package simulation

import (
	"slices"

	"github.com/lunemq/lunemq/cluster/simulation/history"
)

// knownDefects are the expected failures. Each is in the section "Known defects" of cluster-guarantees.md, under its
// name. A condition must be as narrow as the events allow, because it also hides other bugs.
var knownDefects = []struct {
	name     string
	explains func(history.Finding, round) bool
}{
	{"migration-stuck", func(f history.Finding, r round) bool { return f.Rule == MigrationStuck && r.has(history.Bypassed) }},
}

// round has the events between the healthy states before and after the message or client of a finding.
type round []history.Event

func (r round) any(f func(history.Event) bool) bool { return slices.ContainsFunc(r, f) }

func (r round) has(k history.Kind) bool {
	return r.any(func(e history.Event) bool { return e.Kind == k })
}

// expectedFailure returns the name of the known defect that explains a finding, or "".
func expectedFailure(events []history.Event, f history.Finding) string {
	from, to := history.Span(events, f)
	for _, d := range knownDefects {
		if d.explains(f, events[from:to]) {
			return d.name
		}
	}
	return ""
}
