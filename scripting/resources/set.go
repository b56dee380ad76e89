package resources

import (
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/lunemq/lunemq/broker/limits/fair"
	"github.com/lunemq/lunemq/telemetry/alarm"
	"github.com/lunemq/lunemq/telemetry/metric"
)

// Stats holds the instruments of this package. The zero value is ready.
type Stats struct {
	Timers        metric.Gauge
	TimersRefused metric.Counter // because of the limit
	TimersLost    metric.Counter // with their state
	TicksSkipped  metric.Counter
	AlarmsDropped metric.Counter
}

// Definitions returns the declarations of the instruments.
func (s *Stats) Definitions() []metric.Definition {
	return []metric.Definition{
		{Name: "script_timers", OID: "13.40", Unit: "timers", Instrument: &s.Timers, Help: "Pending timers of scripts."},
		{Name: "script_timers_refused", OID: "13.41", Unit: "timers", Instrument: &s.TimersRefused,
			Help: "Timers that were not started because their script had script.max_timers."},
		{Name: "script_timers_lost", OID: "13.42", Unit: "timers", Instrument: &s.TimersLost,
			Help: "Timers that were dropped because the Lua state or instance that had started them was discarded."},
		{Name: "script_ticks_skipped", OID: "13.43", Unit: "calls", Instrument: &s.TicksSkipped,
			Help: "Calls of repeating timers that were skipped because the timer was late by more than its interval."},
		{Name: "script_alarms_dropped", OID: "13.44", Unit: "alarms", Instrument: &s.AlarmsDropped,
			Help: "Alarms of scripts that were not raised because 500 were active."},
	}
}

// Host has the resources of all scripts. It may outlive the engine. The exported fields are set before the first use.
// Safe for concurrent use.
type Host struct {
	Metrics *metric.Custom
	Alarms  *alarm.List
	Stats   *Stats
	Now     func() time.Time
	// Ready is closed when callbacks may run. Leader reports whether singleton timers run on this node.
	Ready  <-chan struct{}
	Leader func() bool
	// Timers, if set, is the memory for the timers of tenants. TimerBytes returns the least that one counts there.
	Timers     fair.Pool
	TimerBytes func() int64

	mu           sync.Mutex
	scripts      map[string]*script // by name
	activeAlarms int
	alarmsOf     map[string]int // active alarms by tenant
}

// NewHost returns a Host for scripts that run outside of a broker: it is ready, it is the leader, and nothing exports
// its metrics. now may be nil for the system's clock.
func NewHost(now func() time.Time, alarms *alarm.List) *Host {
	if now == nil {
		now = time.Now
	}
	ready := make(chan struct{})
	close(ready)
	return &Host{Metrics: new(metric.Custom), Alarms: alarms, Stats: new(Stats), Now: now, Ready: ready, Leader: func() bool { return true }}
}

// script has what passes from one version to the next. Guarded by Host.mu.
type script struct {
	current *Set
	late    []metric.Spec // metrics that were declared after loading
	alarms  map[string]*raised
}

// Set has the resources of one version of a script. Safe for concurrent use.
type Set struct {
	host *Host
	name string
	// maxTimers returns the limit of pending timers, and lost is told how many were dropped with a state.
	maxTimers func() int
	lost      func(timers int)
	wake      chan struct{} // capacity 1; see Changed
	released  chan struct{}

	metrics atomic.Pointer[[]*Metric] // by handle; replaced under Host.mu
	ofCalls atomic.Int64              // pending timers that calls have started

	mu        sync.Mutex
	ports     int              // created so far
	initial   []*Timer         // started by the top level of the first state
	lanes     map[string]*lane // by mountpoint
	suspended map[string]bool  // by tenant, see Suspend
	turns     uint64           // timers that have fired
	pending   map[int64]*Timer
	halted    bool
}

// NewSet returns the resources of a version that is about to be loaded. maxTimers returns script.max_timers. lost, which
// must not block, is called with the number of timers that were dropped with a state.
func (h *Host) NewSet(script string, maxTimers func() int, lost func(timers int)) *Set {
	s := &Set{host: h, name: script, lanes: map[string]*lane{}, maxTimers: maxTimers, lost: lost, wake: make(chan struct{}, 1), released: make(chan struct{}),
		pending: map[int64]*Timer{}}
	s.metrics.Store(new([]*Metric))
	return s
}

// Detached returns a Set for a script whose metrics, alarms and timers have no effect, as in a dry run.
func Detached(script string) *Set {
	s := NewHost(nil, nil).NewSet(script, func() int { return maxInitial }, func(int) {})
	s.Halt()
	return s
}

// owner returns the name under which the script owns its metrics.
func (s *Set) owner() string { return "script " + s.name }

// Check returns the error that Activate would return.
func (s *Set) Check() error { return s.host.Metrics.Check(s.owner(), s.specs()...) }

func (s *Set) specs() (list []metric.Spec) {
	for _, m := range *s.metrics.Load() {
		list = append(list, m.Spec)
	}
	return list
}

// Uses says which libraries a version refers to. It inherits nothing of the others, since it could not remove that.
type Uses struct{ Metrics, Alarms bool }

// Activate makes s the resources of its script, in place of those of the previous version. previous is closed once that
// version is released. An error wraps metric.ErrConflict, and nothing has changed then.
func (s *Set) Activate(u Uses) (previous <-chan struct{}, err error) {
	h := s.host
	h.mu.Lock()
	defer h.mu.Unlock()
	x, none := h.scripts[s.name], make(chan struct{})
	close(none)
	if x == nil {
		x = &script{current: &Set{released: none}, alarms: map[string]*raised{}}
	}
	specs := s.specs()
	late := slices.DeleteFunc(slices.Clone(x.late), func(old metric.Spec) bool {
		return !u.Metrics || slices.ContainsFunc(specs, func(n metric.Spec) bool { return n.Name == old.Name })
	})
	if h.Metrics.Check(s.owner(), slices.Concat(specs, late)...) != nil {
		late = nil
	}
	families, err := h.Metrics.Replace(s.owner(), slices.Concat(specs, late)...)
	if err != nil {
		return nil, err
	}
	for i, m := range *s.metrics.Load() {
		m.family.Store(families[i])
	}
	if !u.Alarms {
		h.clearAllLocked(s.name, x)
	}
	if h.scripts == nil {
		h.scripts = map[string]*script{}
	}
	previous = x.current.released
	h.scripts[s.name], x.current, x.late = x, s, late
	return previous, nil
}

// currentLocked returns the script if s is its active version, or nil. Host.mu must be held.
func (s *Set) currentLocked() *script {
	if x := s.host.scripts[s.name]; x != nil && x.current == s {
		return x
	}
	return nil
}

// Release ends an activated Set, and must be called once. If no later version has been activated, it removes the script's
// metrics and clears its alarms.
func (s *Set) Release() {
	s.Halt()
	h := s.host
	h.mu.Lock()
	defer h.mu.Unlock()
	if x := s.currentLocked(); x != nil {
		h.Metrics.Release(s.owner())
		h.clearAllLocked(s.name, x)
		delete(h.scripts, s.name)
	}
	close(s.released)
}

// Released returns a channel that Release closes.
func (s *Set) Released() <-chan struct{} { return s.released }

// Port is the access of one Lua state or WebAssembly instance to the resources of its version. Only the goroutine that
// has the state calls its methods. It does not refer to the state, except through the callbacks of timers.
type Port struct {
	Caller Caller // of the current call

	set       *Set
	first     bool
	loading   bool
	callbacks []any // of the timers that the top level has started
	closed    atomic.Bool
	hasTimers atomic.Bool // timers is not empty

	// Guarded by Set.mu.
	timers    map[*Timer]struct{} // pending ones that calls in this state have started
	restart   bool                // on_start has started timers in this state
	ofTenants map[string]usage    // what each tenant has of timers
	revision  int64               // see Revision
}

// NewPort returns the Port for a new state, which is loading until Loaded is called.
func (s *Set) NewPort() *Port {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.ports++
	return &Port{set: s, first: s.ports == 1, loading: true, timers: map[*Timer]struct{}{}, ofTenants: map[string]usage{}}
}

// Loaded says that the top level of the script has run.
func (p *Port) Loaded() { p.loading = false }

// Loading reports whether the top level of the script is running.
func (p *Port) Loading() bool { return p.loading }

// Closed reports whether Close has been called. Any goroutine may call it.
func (p *Port) Closed() bool { return p.closed.Load() }

// Close says that the state is gone, see Reset.
func (p *Port) Close() {
	p.closed.Store(true)
	p.Reset()
}

var errLoading = errors.New("not allowed while the script loads, which it does once for each Lua state or instance; do it in on_start")
