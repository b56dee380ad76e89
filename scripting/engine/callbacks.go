package engine

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/lunemq/lunemq/scripting/lua/sandbox"
	"github.com/lunemq/lunemq/scripting/resources"
	"github.com/lunemq/lunemq/telemetry/alarm"
	"github.com/lunemq/lunemq/telemetry/metric"
)

// The callbacks: functions of a script that are called without a request. These are their names in statistics and errors.
const (
	onStart = "on_start"
	onStop  = "on_stop"
	onTimer = "timer"
)

var callbackNames = []string{onStart, onTimer, onStop}

// AlarmCallback is the alarm about timers and on_start.
var AlarmCallback = alarm.New(alarm.Entry{Text: "script_timer_failing", Number: 73, Severity: alarm.Warning, Subject: "script and callback",
	Help:    "A timer or on_start of a script fails. A repeating timer has failed three times in a row, or on_start has failed. Hooks are still called. Clears when the timer succeeds or is cancelled, or when the script is reloaded or removed.",
	Remedy:  "fix the error named in the alarm; script reload calls on_start again",
	Command: "script show --errors"})

// defaultMaxTimers applies to a Config that has no MaxTimers.
const defaultMaxTimers = 10_000

// callbacks calls on_start, the timers and on_stop of one version, in this order and one at a time for each tenant. They begin
// when those of the previous version have ended.
//
// A function exists only in the state that has created it. on_start, on_stop and the timers of the top level are called in
// one state, the home. A timer that a call has started is called in the state of that call.
type callbacks struct {
	version   *version
	resources *resources.Set
	// pool has the home: it is that of the hooks if the script keeps its state. Otherwise it has just this state, so that
	// callbacks and hooks do not delay each other.
	pool              *pool
	hasStart, hasStop bool
	hasTimers         atomic.Bool // the top level has started a timer, or one has fired

	script   *Script       // set by activate
	halted   chan struct{} // closed by halt
	haltOnce sync.Once
	retired  atomic.Bool

	// Owned by run and its one call at a time outside tenants, or with Deps.Inline by the caller of the engine.
	home    *resources.Port
	started bool

	mu      sync.Mutex // guards failing and its alarm
	failing []*resources.Timer
}

// newCallbacks returns the callbacks of a version that is about to be loaded.
func newCallbacks(v *version) *callbacks {
	c := &callbacks{version: v, halted: make(chan struct{})}
	limit := func() int { return cmp.Or(v.cfg.Load().MaxTimers, defaultMaxTimers) }
	c.resources = v.engine.deps.Resources.NewSet(v.name, limit, c.logLost)
	return c
}

func (c *callbacks) logLost(timers int) {
	e := c.version.engine
	e.timerLog.Log(logBurst, logEvery, func(n int64) {
		e.deps.Log.Warn("timers of a script were dropped: the state that had started them was discarded or full", "script", c.version.name,
			"timers", timers, "not_logged", n, "remedy", "fix the call that failed or exceeded script.max_memory; timers that the top level starts are never dropped")
	})
}

// prepare makes the first instance the home, once the pools of the version exist.
func (c *callbacks) prepare(first runner) error {
	c.hasStart, c.hasStop = first.Callback(onStart) != nil, first.Callback(onStop) != nil
	c.hasTimers.Store(c.resources.HasInitial())
	c.pool, c.home = c.version.pool, first.Port()
	if err := c.resources.Check(); err != nil {
		return conflictError(c.version.name, err)
	}
	if c.pool.keep || len(c.names()) == 0 {
		return nil
	}
	in, _, err := claim(c.home, c.version.cfg.Load().Timeout, c.version.pool)
	if err != nil {
		return err
	}
	c.version.pool.created.Add(-1)
	c.pool = c.version.newPool()
	c.pool.free = c.pool.free[:1]
	c.pool.created.Store(1)
	c.pool.put(in)
	return c.version.pool.prefill(1)
}

// conflictError returns the error of a script whose metrics are not accepted. The other script may be about to go.
func conflictError(script string, err error) error {
	err = fmt.Errorf("%s: %w", script, err)
	if errors.Is(err, metric.ErrConflict) {
		return retryableError{err}
	}
	return err
}

// names returns the callbacks that the version is known to have.
func (c *callbacks) names() (names []string) {
	for i, has := range []bool{c.hasStart, c.hasTimers.Load(), c.hasStop} {
		if has {
			names = append(names, callbackNames[i])
		}
	}
	return names
}

// activate makes the version's metrics visible and starts its callbacks. The previous version must then be retired.
func (c *callbacks) activate(s *Script) error {
	previous, err := c.resources.Activate(c.version.program.uses())
	if err != nil {
		return conflictError(c.version.name, err)
	}
	c.script = s
	if !c.version.engine.deps.Inline {
		go c.run(previous)
	}
	return nil
}

func (c *callbacks) run(previous <-chan struct{}) {
	defer c.end()
	var tenants sync.WaitGroup
	defer tenants.Wait()
	running, stop := context.WithCancel(context.Background())
	defer stop()
	<-previous
	select {
	case <-c.version.engine.deps.Resources.Ready:
	case <-c.halted:
	}
	sleep := time.NewTimer(0)
	defer sleep.Stop()
	for {
		select {
		case <-c.halted:
			return
		default:
		}
		t, due := c.next()
		sleep.Stop()
		if t != nil {
			wait := time.Until(due)
			if wait <= 0 {
				c.dispatch(running, t, &tenants)
				continue
			}
			sleep.Reset(wait)
		}
		select {
		case <-sleep.C:
		case <-c.resources.Changed():
		case <-c.halted:
		}
	}
}

// dispatch calls a timer that is due. If that may have to wait, it gets a goroutine in calls, and delays only the timers of its tenant.
func (c *callbacks) dispatch(running context.Context, t *resources.Timer, calls *sync.WaitGroup) {
	v, tenant := c.version, t.TenantName()
	if !v.onWorkers.Load() && v.engine.mayCall(v, tenant) {
		c.fire(t)
		return
	}
	resume := c.resources.Suspend(tenant)
	calls.Go(func() {
		defer resume()
		if release, ok := v.engine.awaitCall(running, c.script, v, tenant); ok {
			defer release()
			c.fire(t)
		}
	})
}

func (c *callbacks) start() {
	if !c.hasStart {
		return
	}
	var port *resources.Port
	err := c.call(onStart, resources.Caller{}, nil, func(in *instance) (any, error) {
		port = in.Port()
		return in.Callback(onStart), nil
	})
	if err != nil {
		c.version.engine.deps.Alarms.Raise(AlarmCallback, c.version.name+" "+onStart, "it has failed: "+err.Error())
		return
	}
	port.Started()
}

// fire calls a timer that is due.
func (c *callbacks) fire(t *resources.Timer) {
	if t.Restart {
		if c.resources.Fire(t) {
			c.start()
		}
		return
	}
	c.hasTimers.Store(true)
	fired := false
	// A hook may cancel the timer while it waits for the state.
	err := c.call(onTimer, t.Caller, t.Port, func(in *instance) (any, error) {
		fired = true
		if !c.resources.Fire(t) {
			return nil, nil
		}
		return in.Port().Callback(t)
	})
	if !fired && err != errTimeout { // after a timeout it stays due: the call of another tenant may have held the state
		c.resources.Fire(t)
	}
	if c.resources.Record(t, err == nil) && c.resources.Failing(t) {
		c.mu.Lock()
		defer c.mu.Unlock()
		c.failing = append(c.failing, t)
		c.version.engine.deps.Alarms.Raise(AlarmCallback, c.version.name+" "+onTimer, "it keeps failing: "+err.Error())
	}
}

// next returns the timer that is due first, or nil. Before that it calls on_start if necessary, and clears the alarm about
// timers that have succeeded or were cancelled.
func (c *callbacks) next() (*resources.Timer, time.Time) {
	if !c.started {
		c.started = true
		c.start()
		c.resources.Begin()
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(c.failing) > 0 {
		c.failing = slices.DeleteFunc(c.failing, func(t *resources.Timer) bool { return !c.resources.Failing(t) })
		if len(c.failing) == 0 {
			c.version.engine.deps.Alarms.Clear(AlarmCallback, c.version.name+" "+onTimer)
		}
	}
	return c.resources.First()
}

// halt stops the timers. A call in progress completes, and on_stop follows.
func (c *callbacks) halt() {
	c.haltOnce.Do(func() {
		c.resources.Halt()
		close(c.halted)
		if c.script != nil && c.version.engine.deps.Inline {
			c.end()
		}
	})
}

// end calls on_stop and releases the resources of an activated version.
func (c *callbacks) end() {
	if c.started && c.hasStop {
		_ = c.call(onStop, resources.Caller{}, nil, func(in *instance) (any, error) { return in.Callback(onStop), nil }) // it is logged
	}
	for _, name := range callbackNames {
		c.version.engine.deps.Alarms.Clear(AlarmCallback, c.version.name+" "+name)
	}
	c.resources.Release()
	if c.retired.Load() {
		c.retirePools()
	}
}

// retire halts the callbacks, and retires the pools as soon as on_stop does not need them.
func (c *callbacks) retire() {
	c.retired.Store(true)
	c.halt()
	select {
	case <-c.resources.Released():
	default:
		if c.script != nil && c.hasStop {
			return
		}
	}
	c.retirePools()
}

func (c *callbacks) retirePools() {
	for _, p := range c.pools() {
		p.retire()
	}
}

// pools returns all pools of the version. One may occur twice.
func (c *callbacks) pools() []*pool {
	return []*pool{cmp.Or(c.pool, c.version.pool), c.version.pool, c.version.registerPool}
}

// take returns the instance with a port, or with nil the home. A home that was discarded is replaced.
func (c *callbacks) take(port *resources.Port) (in *instance, from *pool, err error) {
	timeout := c.version.cfg.Load().Timeout
	if port != nil {
		return claim(port, timeout, c.pools()...)
	}
	if in, from, err = claim(c.home, timeout, c.pool); err != errGone {
		return in, from, err
	}
	if in, err = c.pool.take("", timeout); err == nil {
		c.home = in.Port()
	}
	return in, c.pool, err
}

// enter makes a timer that may block count in its tenant's share of the states, in each pool that may have its state. The caller must call
// leave, also after an error.
func (c *callbacks) enter(tenant string) (leave func(), err error) {
	var entered []func()
	leave = func() {
		for _, release := range entered {
			release()
		}
	}
	if v := c.version; tenant != "" && v.onWorkers.Load() {
		ctx, cancel := context.WithTimeout(context.Background(), v.cfg.Load().Timeout)
		defer cancel()
		for _, p := range slices.Compact([]*pool{v.pool, v.registerPool}) {
			release, err := p.enter(ctx, tenant)
			if err != nil {
				return leave, err
			}
			entered = append(entered, release)
		}
	}
	return leave, nil
}

// call calls the function that find returns for the instance of take, with the limits of a hook. find may return nil for no
// call. An error has been counted and logged.
func (c *callbacks) call(name string, by resources.Caller, port *resources.Port, find func(*instance) (any, error)) error {
	e, v, began := c.version.engine, c.version, time.Now()
	var in *instance
	var from *pool
	leave, err := c.enter(by.TenantName())
	defer leave()
	if err == nil {
		in, from, err = c.take(port)
	}
	if err == errGone || err == errRetired { // the timer has gone with its state or its version
		return nil
	}
	if err == nil {
		var callback any
		callback, err = find(in)
		if callback == nil {
			from.put(in)
			if err == nil {
				return nil
			}
		} else {
			v.begin(e.observers.ctx, in, by, false)
			err = in.Invoke(callback)
			if steps := in.Steps(); steps > verySlowFactor*slowCall && from.keep { // hooks would wait for it on a loop
				e.moveToWorkers(v, fmt.Sprintf("calls of %s execute %d instructions", name, steps))
			}
			if in.Reset() {
				from.putClaimed(in)
			} else {
				from.discard(in)
			}
		}
	}
	st := e.deps.Metrics.Hooks.Row(v.name, name)
	st.Calls.Inc(1)
	st.Latency.Observe(time.Since(began))
	if err == nil {
		st.Next.Inc(1)
		return nil
	}
	f := failure{time: began, hook: name, at: sandbox.ErrorPosition(err), text: err.Error()}
	f.at.File = cmp.Or(f.at.File, v.name)
	c.script.recent.add(f)
	e.reportFailure(c.script, st, name, "", err)
	return err
}

// awaitCallbacks waits until the halted callbacks of the scripts have ended, as long as a call in progress and on_stop may
// take.
func (e *Engine) awaitCallbacks() {
	ctx, cancel := context.WithTimeout(context.Background(), 2*e.cfg.Load().Timeout)
	defer cancel()
	for _, s := range *e.scripts.Load() {
		if v := s.current.Load(); v != nil {
			select {
			case <-v.callbacks.resources.Released():
			case <-ctx.Done():
			}
		}
	}
	e.timerLog.Flush()
}

// NextTimer returns the time at which the first timer of a script is due. With Deps.Inline no callback but on_stop is called
// by itself: NextTimer calls on_start if that has not happened, and RunTimer calls the timer.
func (e *Engine) NextTimer(name string) (due time.Time, ok bool) {
	c := e.callbacksOf(name)
	if c == nil {
		return due, false
	}
	t, due := c.next()
	return due, t != nil
}

// RunTimer calls the first timer of a script, see NextTimer.
func (e *Engine) RunTimer(name string) {
	if c := e.callbacksOf(name); c != nil {
		if t, _ := c.resources.First(); t != nil {
			c.fire(t)
		}
	}
}

func (e *Engine) callbacksOf(name string) *callbacks {
	if s := e.script(name); s != nil {
		if v := s.current.Load(); v != nil {
			return v.callbacks
		}
	}
	return nil
}
