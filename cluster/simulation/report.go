package simulation

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/lunemq/lunemq/cluster/simulation/history"
)

// report collects what a run finds besides its history. The zero value is ready. Safe for concurrent use.
type report struct {
	mu       sync.Mutex
	findings []history.Finding
	covered  map[string]int
	logs     []line
}

type line struct {
	at   time.Duration
	text string
}

func (r *report) add(rule history.Rule, format string, args ...any) {
	r.addFindings(history.Finding{Rule: rule, Text: fmt.Sprintf(format, args...)})
}

func (r *report) addFindings(list ...history.Finding) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.findings = append(r.findings, list...)
}

// cover counts something that a run should exercise.
func (r *report) cover(what string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.covered == nil {
		r.covered = map[string]int{}
	}
	r.covered[what]++
}

// log keeps lines of a broker's log, for the trace only.
func (r *report) log(at time.Duration, machine int, text string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for s := range strings.Lines(text) {
		_, s, _ = strings.Cut(strings.TrimSpace(s), " ") // the time by that machine's clock
		r.logs = append(r.logs, line{at, fmt.Sprintf("%6s %11.6f log%d %s", "", at.Seconds(), machine, s)})
	}
}

// result returns the outcome of a run, with the first finding of each rule.
func (w *world) result() history.Result {
	w.report.mu.Lock()
	defer w.report.mu.Unlock()
	events, hash := w.history.Events(), sha256.New()
	res := history.Result{Plan: w.plan.String(), Events: len(events), Duration: time.Since(w.history.Start), Covered: map[string]int{}}
	for name := range faults {
		res.Covered["fault "+name] = 0
	}
	maps.Copy(res.Covered, w.report.covered)
	for _, e := range events {
		fmt.Fprintln(hash, int64(e.At), e)
		switch e.Kind {
		case history.Acked, history.Repeated, history.Migrated, history.Refused, history.Started, history.FailedOver:
			res.Covered["event "+string(e.Kind)]++
		}
	}
	for fate, n := range history.Fates(events) {
		res.Covered["wills "+fate] = n
	}
	fmt.Fprintln(hash, rand.Uint64()) // differs if the schedule does, even where no client has noticed
	res.Hash = fmt.Sprintf("%x", hash.Sum(nil)[:8])
	for _, f := range w.report.findings {
		i := slices.IndexFunc(res.Failures, func(x history.Failure) bool { return x.Rule == f.Rule })
		if i >= 0 {
			res.Failures[i].More++
			continue
		}
		res.Failures = append(res.Failures, history.Failure{Finding: f, Timeline: history.Timeline(events, f)})
	}
	return res
}

// trace returns the history together with the logs of all brokers.
func (w *world) trace() []byte {
	w.report.mu.Lock()
	defer w.report.mu.Unlock()
	var all []line
	for i, e := range w.history.Events() {
		all = append(all, line{e.At, fmt.Sprintf("%6d %s", i, e)})
	}
	all = append(all, w.report.logs...)
	slices.SortStableFunc(all, func(a, b line) int { return cmp.Compare(a.at, b.at) })
	text := fmt.Appendln(nil, w.plan)
	for _, l := range all {
		text = fmt.Appendln(text, l.text)
	}
	return text
}
