package engine

import (
	"time"

	"github.com/lunemq/lunemq/telemetry/alarm"
	"github.com/lunemq/lunemq/telemetry/metric"
)

// Metrics holds the instruments of all scripts. They outlive an Engine. The zero value is ready. Safe for concurrent
// use.
type Metrics struct {
	Hooks               metric.Vector[HookStats] // by script and hook
	Files               metric.Rows[FileRow]
	Reloads, LoadErrors metric.Counter
	EventsDropped       metric.Counter // events dropped because a script was too slow
	Loops               metric.Counter // messages not published because they would loop
	AuthCacheHits       metric.Counter // publish and subscribe requests decided without Lua
}

// HookStats holds the instruments of one hook of one script.
type HookStats struct {
	fast metric.Sampler // first, so that it shares a cache line with the counters

	Calls, Accepted, Refused, Next, Errors, Breaches metric.Counter
	Waited                                           metric.Counter // microseconds
	Latency                                          metric.Histogram
}

// observe records the duration of a call. Calls that are so fast that this would slow them down are sampled.
func (s *HookStats) observe(began time.Time, took time.Duration) {
	weight := int64(1)
	if took < 20*time.Microsecond {
		weight = s.fast.Take(began)
	}
	if weight > 0 {
		s.Latency.ObserveAt(began.Add(took), took, weight)
	}
}

// FileRow is one Lua script.
type FileRow struct {
	Name, State, Where, Error string
	Loaded                    time.Time
	States                    int64 // Lua states that exist
}

var fileTable = metric.Table{Name: "script", OID: "13.100", Index: []metric.Column{
	{Name: "script", Field: "Name", Number: 1, Help: "Name of the script."},
}, Facts: []metric.Column{
	{Name: "state", Field: "State", Number: 2, Words: []string{"", "loaded", "old version", "failed"}, Help: "Whether the version on disk is the active one."},
	{Name: "where", Field: "Where", Number: 3, Help: "Where its hooks run: on the event loop, or on workers and why."},
	{Name: "loaded", Field: "Loaded", Time: true, Number: 4, Help: "When the active version was loaded."},
	{Name: "error", Field: "Error", Number: 5, Help: "Why the version on disk is not active, empty when it is."},
}, Help: "Lua scripts."}

var hookTable = metric.Table{Name: "script_hook", OID: "13.101", Index: []metric.Column{
	{Name: "script", Number: 1, Help: "Name of the script."},
	{Name: "hook", Number: 2, Help: "Name of the hook."},
}, Help: "Hooks of Lua scripts that were called since the start."}

// Definitions returns the declarations of the instruments, for broker.MetricProvider.
func (m *Metrics) Definitions() []metric.Definition {
	return []metric.Definition{
		{Name: "script_calls", OID: "13.1", Unit: "calls", Instrument: &m.Hooks, Table: &hookTable, Field: "Calls", Column: 3,
			Help: "Calls of a script's hook."},
		{Name: "script_accepted", OID: "13.2", Unit: "calls", Instrument: &m.Hooks, Table: &hookTable, Field: "Accepted", Column: 4,
			Help: "Calls that granted the request."},
		{Name: "script_refused", OID: "13.3", Unit: "calls", Instrument: &m.Hooks, Table: &hookTable, Field: "Refused", Column: 5,
			Help: "Calls that refused the request."},
		{Name: "script_next", OID: "13.4", Unit: "calls", Instrument: &m.Hooks, Table: &hookTable, Field: "Next", Column: 6,
			Help: "Calls that passed the request on, with or without changes, and those of observing hooks."},
		{Name: "script_errors", OID: "13.5", Unit: "calls", Instrument: &m.Hooks, Table: &hookTable, Field: "Errors", Column: 7,
			Help: "Calls that failed: errors of the script, limits exceeded, no free state."},
		{Name: "script_limit_breaches", OID: "13.6", Unit: "calls", Instrument: &m.Hooks, Table: &hookTable, Field: "Breaches", Column: 8,
			Help: "Calls that exceeded the time, instruction or memory limit."},
		{Name: "script_wait", OID: "13.7", Unit: "microseconds", Instrument: &m.Hooks, Table: &hookTable, Field: "Waited", Column: 9,
			Help: "Time that calls waited for a free Lua state."},
		{Name: "script_latency", OID: "13.8", Unit: "microseconds", Instrument: &m.Hooks, Table: &hookTable, Field: "Latency", Column: 10,
			Help: "Duration of calls, including wait time. Calls below 20 microseconds are sampled under load."},
		{Name: "script_reloads", OID: "13.9", Unit: "reloads", Instrument: &m.Reloads,
			Help: "Reloads of scripts that took effect."},
		{Name: "script_load_errors", OID: "13.10", Unit: "loads", Instrument: &m.LoadErrors,
			Help: "Loads and reloads of scripts that failed; the previous version stays active."},
		{Name: "script_events_dropped", OID: "13.11", Unit: "calls", Instrument: &m.EventsDropped,
			Help: "Events for scripts that were dropped because the script was too slow, or was stopped before it received them."},
		{Name: "auth_cache_hits", OID: "13.12", Unit: "questions", Instrument: &m.AuthCacheHits,
			Help: "Publish and subscribe requests decided by rules that scripts inserted into auth_cache."},
		{Name: "script_states", OID: "13.13", Unit: "states", Instrument: &m.Files, Table: &fileTable, Field: "States", Column: 6, Kind: metric.KindGauge,
			Help: "Lua states of a script that exist."},
		{Name: "script_loops", OID: "13.14", Unit: "messages", Instrument: &m.Loops,
			Help: "Messages of scripts that were not published because they would loop: on_offline_message or on_deliver was called for a message that it had published."},
	}
}

// The alarms about scripts.
var (
	AlarmFailed = alarm.New(alarm.Entry{Text: "script_failed", Number: 21, Severity: alarm.Warning, Subject: "script",
		Help:    "A script cannot be loaded. The previous version, if there is one, stays active. Clears when the script is corrected or removed.",
		Remedy:  "fix the script until script check accepts it, or delete it",
		Command: "script show"})

	AlarmLimits = alarm.New(alarm.Entry{Text: "script_limits", Number: 27, Severity: alarm.Warning, Subject: "script",
		Help:    "A script exceeds its limits. Calls exceeded the time, memory or instruction limit. Clears after five minutes without one, or when the script is removed.",
		Remedy:  "simplify the hook, or raise the limit named in the log",
		Command: "script show --hooks"})

	AlarmFailing = alarm.New(alarm.Entry{Text: "script_failing", Number: 28, Severity: alarm.Critical, Subject: "script and hook", FailsHooks: true,
		Help:    "A hook of a script fails. More than one in five calls fail, or the script could not be loaded at the start. Clients that depend on its decision are refused, unless script.on_error = next; events for it are lost. Clears when calls succeed and none has failed for ten seconds, or when the script is replaced or unloaded.",
		Remedy:  "fix the server or script named in the alarm, and test it with script try. After script unload the next plugin decides, which may allow more",
		Command: "script show --hooks"})
)
