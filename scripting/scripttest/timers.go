package scripttest

import (
	"fmt"
	"path/filepath"
	"strings"
	"time"

	lua "github.com/yuin/gopher-lua"

	"github.com/lunemq/lunemq/scripting/lua/sandbox"
	"github.com/lunemq/lunemq/scripting/resources"
	"github.com/lunemq/lunemq/telemetry/alarm"
	"github.com/lunemq/lunemq/telemetry/metric"
)

// Limits of the timers of one run. Virtual time costs nothing, but their calls do.
const (
	maxTimerCalls   = 1_000_000
	maxPrintedCalls = 1000
)

// advance lets virtual time pass, and calls the timers that become due.
func (r *runner) advance(d time.Duration) {
	until := r.now.Add(d)
	for r.engine != nil {
		due, ok := r.engine.NextTimer(r.name)
		if !ok || due.After(until) {
			break
		}
		if r.timerCalls++; r.timerCalls > maxTimerCalls || r.o.TimerLimit > 0 && r.timerTime > r.o.TimerLimit {
			r.fail("the timers need too many calls; let less time pass")
			break
		}
		if due.After(r.now) {
			r.now = due
		}
		began := time.Now()
		r.callback("timer at "+r.now.Sub(r.o.Start).String(), true, func() { r.engine.RunTimer(r.name) })
		r.timerTime += time.Since(began)
	}
	r.now = until
}

// callback runs f, which calls a function of the script if called is set, and otherwise may do so. It prints the call if
// that fails, or if the run is one of events.
func (r *runner) callback(name string, called bool, f func()) {
	r.logged, r.err = nil, ""
	before := r.errors.Count()
	f()
	failed := r.errors.Count() > before
	if called = called || failed || len(r.logged) > 0; called {
		r.calls++
	}
	out := outcome{verdict: "called"}
	if failed {
		out = outcome{verdict: "error", err: r.err}
	}
	if (failed || called && r.o.Events != "") && r.printedCalls < maxPrintedCalls {
		r.printedCalls++
		r.print(name, &Event{}, out, r.logged)
		r.report(0, &Event{Hook: name}, out, r.logged)
	}
	r.failed = r.failed || failed
}

// newResources returns the host for the metrics, alarms and timers of a script.
func (r *runner) newResources() *resources.Host {
	r.resources = resources.NewHost(func() time.Time { return r.now }, new(alarm.List))
	return r.resources
}

// printResources prints the series and the active alarms of the script.
func (r *runner) printResources() {
	for _, m := range r.resources.Metrics.Snapshot(r.now) {
		for _, s := range m.Series {
			name, value := m.Name, metric.FormatValue(s.Value)
			if len(s.Labels) > 0 {
				name += "{" + strings.Join(m.Pairs(&s), ",") + "}"
			}
			if m.Kind == metric.KindHistogram {
				value = fmt.Sprintf("count %d, sum %s", s.Count(), value)
			}
			fmt.Fprintf(r.o.Out, "%s %s = %s\n", m.Kind, name, value)
		}
	}
	for _, a := range r.resources.Alarms.Active() {
		fmt.Fprintf(r.o.Out, "alarm %s %s: %s\n", a.Name, a.Subject, a.Text)
	}
}

// luaMetric implements test.metric.
func (r *runner) luaMetric(L *lua.LState) int {
	name, labels := L.CheckString(1), []string{}
	for i := 2; i <= L.GetTop(); i++ {
		labels = append(labels, sandbox.Text(L.Get(i)))
	}
	var f *metric.Family
	if r.resources != nil {
		f = r.resources.Metrics.Family(name)
	}
	if f == nil {
		L.RaiseError("test.metric: the script has no metric %q", name)
	}
	if v, ok := f.Get(r.now, labels...); ok {
		L.Push(lua.LNumber(v))
	} else {
		L.Push(lua.LNil)
	}
	return 1
}

// luaAlarms implements test.alarms.
func (r *runner) luaAlarms(L *lua.LState) int {
	texts := map[string]any{}
	if r.resources != nil {
		for _, a := range r.resources.Alarms.Active() {
			texts[strings.TrimPrefix(a.Subject, filepath.Base(r.name)+" ")] = a.Text
		}
	}
	L.Push(toLua(texts))
	return 1
}
