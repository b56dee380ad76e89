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
	{"shared-message-dropped", func(f history.Finding, _ round) bool { return f.Rule == history.SharedDropped }},
	{"will-cancelled", func(f history.Finding, _ round) bool { return f.Rule == history.WillCancelled }},
	{"will-not-stored", func(f history.Finding, r round) bool {
		return f.Rule == history.WillLost && (r.has(history.NoSpace) || r.failsWithAnother(r.nodeOf(f.Message)))
	}},
	{"will-repeated", func(f history.Finding, r round) bool {
		return f.Rule == history.Duplicate && r.any(func(will history.Event) bool {
			return will.Kind == history.Willed && will.Message == f.Message && r.isCutOff(will.Node)
		})
	}},
	{"will-of-live-client", func(f history.Finding, r round) bool {
		if f.Rule != history.WillUndue {
			return false
		}
		sent := slices.IndexFunc(r, func(e history.Event) bool { return e.Message == f.Message })
		left := slices.IndexFunc(r[sent:], func(e history.Event) bool { return e.Kind == history.Left && e.Client == f.Client })
		return left >= 0 && r[:sent+left].isCutOff(r[sent].Node)
	}},
	{"migration-stuck", func(f history.Finding, r round) bool { return f.Rule == MigrationStuck && r.has(history.Bypassed) }},
}

// round has the events between the healthy states before and after the message or client of a finding.
type round []history.Event

func (r round) any(f func(history.Event) bool) bool { return slices.ContainsFunc(r, f) }

func (r round) has(k history.Kind) bool {
	return r.any(func(e history.Event) bool { return e.Kind == k })
}

// nodeOf returns the node to which a message was first sent.
func (r round) nodeOf(message int) int {
	return r[slices.IndexFunc(r, func(e history.Event) bool { return e.Message == message })].Node
}

// failsWithAnother reports whether a node has stopped, and another node or a link has failed too.
func (r round) failsWithAnother(node int) bool {
	return r.any(func(e history.Event) bool { return e.Kind == history.Killed && e.Node == node }) &&
		r.any(func(e history.Event) bool { return e.Kind == history.Broken && (e.Node != node || e.Other != 0) })
}

// isCutOff reports whether the links of a node to two others were cut.
func (r round) isCutOff(node int) bool {
	others := map[int]bool{}
	for _, e := range r {
		if e.Kind == history.Broken && e.Other != 0 && (e.Node == node || e.Other == node) {
			others[e.Node+e.Other-node] = true
		}
	}
	return len(others) >= 2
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
