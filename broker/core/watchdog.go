package core

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/lunemq/lunemq/broker/limits/pressure"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/store"
	"github.com/lunemq/lunemq/broker/transport/engine"
	"github.com/lunemq/lunemq/broker/transport/listener"
	"github.com/lunemq/lunemq/telemetry/alarm"
	"github.com/lunemq/lunemq/telemetry/metric"
)

// AlarmConfig holds the thresholds of alarms. Immutable.
type AlarmConfig struct {
	_         struct{}      `doc:"Alarms"`
	Drops     int           `key:"alarm.queue_drops" default:"600" range:"0..1000000000" unit:"messages/min" reload:"live" doc:"Raise the alarm queue_drops when full queues drop more than this many messages per minute. 0 = never."`
	Refusals  int           `key:"alarm.auth_failures" default:"60" range:"0..1000000000" unit:"clients/min" reload:"live" doc:"Raise the alarm auth_failures when more than this many clients per minute fail authentication or authorization. 0 = never."`
	SlowStore time.Duration `key:"alarm.slow_store" default:"1000" unit:"ms" range:"0s..1h" reload:"live" doc:"Raise the alarm store_slow when a store commit takes longer than this. The value is rounded down to 1, 2.5 or 5 times a power of ten, at most 10 s. 0 = never."`
}

// watchInterval is the time between two checks, idleInterval that of an idle broker. An alarm ends
// once its cause has been absent for clearDelay.
const (
	watchInterval = 10 * time.Second
	idleInterval  = 5 * time.Minute // with no connection and no alarm
	clearDelay    = time.Minute
	memoryDelay   = 30 * time.Second // the same for alarms about memory
)

// readings are the counters and levels that the watchdog compares.
type readings struct {
	drops, refusals, slow int64
	storeStalled          time.Duration  // time since the store last completed a commit
	uses                  map[string]use // by listener, "" = all; and descriptors
	memory, retained      use            // bytes
	down                  map[string]string
	overflowing           map[string]string // custom metrics, each with the limit that it has reached
}

// descriptors is the subject of connections_high for file descriptors.
const descriptors = "file descriptors"

// use is the used part of a limit. A limit of 0 means unlimited.
type use struct{ n, limit int64 }

// useOf returns the used part of a limit for connections or descriptors.
func useOf(n, limit int) use { return use{int64(n), int64(limit)} }

// watchdog raises alarms that need periodic checks. Owned by one goroutine.
type watchdog struct {
	alarms     *alarm.List
	cause      func(*alarm.Alarm) (c alarm.Cause, known bool)
	last       readings
	at         time.Time              // time of the last check
	clearSince map[alarmKey]time.Time // of raised alarms: since when the cause is absent; zero = it is present
	recent     map[alarm.Name][]rateSample
}

// rateSample is the number of events between two checks.
type rateSample struct {
	at time.Time
	n  int64
}

type alarmKey struct {
	name    alarm.Name
	subject string
}

// set raises an alarm while bad is true. It clears the alarm once bad has been false for delay.
func (w *watchdog) set(now time.Time, name alarm.Name, subject string, bad bool, text string, delay time.Duration) {
	k := alarmKey{name, subject}
	since, raised := w.clearSince[k]
	switch {
	case bad && raised:
		w.clearSince[k] = time.Time{}
		w.alarms.Raise(name, subject, text)
	case bad:
		w.clearSince[k] = time.Time{}
		c, _ := w.cause(&alarm.Alarm{Name: name, Subject: subject, Text: text, Since: now})
		w.alarms.Raise(name, subject, text, c)
	case !raised:
	case since.IsZero() && delay > 0:
		w.clearSince[k] = now
	case now.Sub(since) >= delay:
		delete(w.clearSince, k)
		w.alarms.Clear(name, subject)
	}
}

// above reports whether a use has reached a share of its limit in percent. While the alarm about it is raised,
// margin percent less are enough.
func (w *watchdog) above(name alarm.Name, subject string, u use, percent, margin int) bool {
	if _, raised := w.clearSince[alarmKey{name, subject}]; raised {
		percent -= margin
	}
	return u.limit > 0 && u.n*100 >= u.limit*int64(percent)
}

// check compares the present readings with the last ones.
func (w *watchdog) check(now time.Time, c *AlarmConfig, v readings) {
	w.rate(now, alarm.QueueDrops, v.drops-w.last.drops, c.Drops, "full queues drop more than %d messages per minute")
	w.rate(now, alarm.AuthFailures, v.refusals-w.last.refusals, c.Refusals, "more than %d clients per minute are refused because of their credentials or permissions")
	slow, text := v.slow > w.last.slow, fmt.Sprintf("commits to the store take longer than %s, which delays acknowledgements", metric.Bound(c.SlowStore))
	if v.storeStalled > c.SlowStore {
		slow, text = true, fmt.Sprintf("the store has not completed a commit for %s, which blocks acknowledgements: check the disk of data_dir", v.storeStalled.Round(time.Second))
	}
	w.set(now, alarm.StoreSlow, "", c.SlowStore > 0 && slow, text, clearDelay)
	for name, u := range v.uses {
		what := "listener.max_connections of the listener"
		switch name {
		case "":
			what = "global_max_connections"
		case descriptors:
			what = "the file descriptors for connections"
		}
		full := w.above(alarm.ConnectionsHigh, name, u, 90, 10)
		w.set(now, alarm.ConnectionsHigh, name, full, fmt.Sprintf("over 90 %% of %s (%d) are in use", what, u.limit), clearDelay)
	}
	for _, x := range []struct {
		name    alarm.Name
		percent int
	}{{alarm.MemoryHigh, 80}, {alarm.MemorySevere, 90}} {
		delay := memoryDelay
		if v.memory.limit != w.last.memory.limit {
			delay = 0
		}
		full := w.above(x.name, "", v.memory, x.percent, 5)
		w.set(now, x.name, "", full, fmt.Sprintf("over %d %% of memory_limit (%d MB) are in use", x.percent, v.memory.limit>>20), delay)
	}
	r := v.retained
	w.set(now, alarm.RetainedHigh, "", r.limit > 0 && r.n >= r.limit/10*9, fmt.Sprintf("over 90 %% of max_retained_memory (%d MB) are in use", r.limit>>20), clearDelay)
	for k := range w.clearSince { // removed listeners
		_, is := v.uses[k.subject]
		if _, down := v.down[k.subject]; k.name == alarm.ListenerDown && !down || k.name == alarm.ConnectionsHigh &&
			!is {
			w.set(now, k.name, k.subject, false, "", 0)
		}
	}
	for name, state := range v.down {
		w.set(now, alarm.ListenerDown, name, true, "the listener is "+state+" and accepts no connections", 0)
	}
	for name := range w.last.overflowing {
		if _, still := v.overflowing[name]; !still {
			w.set(now, alarm.MetricSeriesLimit, name, false, "", 0)
		}
	}
	for name, limit := range v.overflowing {
		w.set(now, alarm.MetricSeriesLimit, name, true, "updates for new label values are dropped: the metric has reached "+limit, 0)
	}
	w.last, w.at = v, now
	w.alarms.Explain(w.cause)
}

// rate raises an alarm while more than limit events happened within the last minute. n is the
// number since the last check.
func (w *watchdog) rate(now time.Time, name alarm.Name, n int64, limit int, text string) {
	if since := now.Sub(w.at); since > time.Minute {
		n = int64(float64(n) * float64(time.Minute) / float64(since))
	}
	list := append(w.recent[name], rateSample{now, n})
	list = slices.DeleteFunc(list, func(x rateSample) bool { return now.Sub(x.at) >= time.Minute })
	w.recent[name] = list
	sum := int64(0)
	for _, x := range list {
		sum += x.n
	}
	w.set(now, name, "", limit > 0 && sum > int64(limit), fmt.Sprintf(text, limit), clearDelay)
}

// watch runs the watchdog until the broker stops. Stop holds b.mu and must not wait for it.
func (b *Broker) watch() {
	w := &watchdog{alarms: b.Alarms, at: time.Now(), cause: b.alarmCause, clearSince: map[alarmKey]time.Time{},
		recent: map[alarm.Name][]rateSample{}}
	tick := time.NewTimer(watchInterval)
	defer tick.Stop()
	var firstConnection <-chan struct{} // set while the broker is idle
	for {
		select {
		case <-tick.C:
		case <-b.Listeners.stateChanged:
		case <-firstConnection: // what has happened since the last check counts as recent
			firstConnection = nil
			w.at = time.Now()
			tick.Reset(watchInterval)
			continue
		case <-b.stopping:
			return
		}
		b.countUsers()
		c, v := b.readings()
		select {
		case <-b.stopping: // the listeners close because of the stop
			return
		default:
		}
		w.check(time.Now(), c, v)
		firstConnection = nil
		if len(w.clearSince) == 0 && v.uses[""].n == 0 && v.storeStalled == 0 { // an idle broker needs no checks
			firstConnection = b.Listeners.limits.FirstOpened()
			tick.Reset(idleInterval)
			continue
		}
		tick.Reset(watchInterval)
	}
}

// stateChange wakes the watchdog, so that the alarm about a listener, memory or a metric follows immediately.
func (ls *Listeners) stateChange() {
	select {
	case ls.stateChanged <- struct{}{}:
	default:
	}
}

// levelChange is called when the use of memory reaches another level.
func (b *Broker) levelChange(l pressure.Level) {
	b.Listeners.stateChange()
	if l >= pressure.High {
		go func() {
			for _, node := range append([]*Broker{b}, b.Failovers.all()...) {
				node.Registry.SpillAll()
			}
		}()
	}
}

// readings returns the present readings.
func (b *Broker) readings() (*AlarmConfig, readings) {
	m := b.Metrics
	v := readings{drops: m.QueueMessageDrop.Count(), uses: map[string]use{}, down: map[string]string{},
		overflowing: m.Custom.Overflowing(time.Now())}
	for _, code := range []uint8{4, 5} { // MQTT 3.1.1 §3.2.2.3: bad user name or password, not authorized
		v.refusals += m.MQTTConnackSent.ForReturn(code).Count()
	}
	for _, code := range []mqtt.ReasonCode{mqtt.BadUserNameOrPassword, mqtt.NotAuthorized} {
		v.refusals += m.MQTTConnackSent.For(uint8(code)).Count()
	}
	if !lockUnless(&b.mu, b.stopping) {
		return &AlarmConfig{}, v
	}
	defer b.mu.Unlock()
	c := b.Config().Alarms
	v.slow, v.storeStalled = m.StoreCommit.Above(c.SlowStore), b.pendingCommits.stalledFor(time.Now())
	used, limit := b.Pressure.Memory()
	v.memory = use{used, limit}
	v.retained = use{b.Router.Retained().Bytes(), b.Pressure.MaxRetained()}
	v.uses[""] = useOf(b.Listeners.limits.Open(), b.Listeners.limits.Total())
	v.uses[descriptors] = descriptorUse(b.Listeners.limits.Open())
	for _, d := range b.Listeners.all {
		v.uses[d.name] = useOf(d.listener.Active(), d.listener.MaxConnections())
		if s := d.listener.State(); s != listener.Running {
			v.down[d.name] = s.String()
		}
	}
	return &c, v
}

// descriptorUse returns the number of open file descriptors and the limit for connections. With few
// connections it does not count the descriptors, which is expensive.
func descriptorUse(connections int) use {
	limit, reserve := pressure.Descriptors()
	limit -= reserve
	if limit == 0 || connections < limit/2 {
		return useOf(connections, limit)
	}
	return useOf(pressure.OpenDescriptors(), limit)
}

// Heartbeat checks that the broker makes progress. Owned by one goroutine.
type Heartbeat struct{ turns []uint64 }

// storeTimeout is how long the store may complete no commit before Heartbeat reports it. A disk
// that recovers does so earlier; a longer silence is a bug in the process.
const storeTimeout = 5 * time.Minute

// Missing returns the part that has made no progress since the last call, "" if there is none.
// Calls should be seconds apart.
func (h *Heartbeat) Missing(b *Broker) string {
	before := h.turns
	if p, ok := b.Engine.(engine.Pulse); ok {
		h.turns = p.Pulse()
	}
	for i, n := range before {
		if h.turns[i] == n {
			return fmt.Sprintf("event loop %d of %d is stuck", i+1, len(before))
		}
	}
	return strings.Join(b.Live(), "; ")
}

// Live returns the reasons why only a restart can help the broker, nil if there are none. A lost
// quorum is not among them, nor is a full disk, on which the broker could not start again. It does not block.
func (b *Broker) Live() []string {
	if err := b.Store.Refuses(false); err != nil && !errors.Is(err, store.ErrFenced) && !errors.Is(err, store.ErrFull) {
		return []string{"the store has failed; see the log and the alarm store_failing for the cause"}
	}
	if silent := b.pendingCommits.stalledFor(time.Now()); silent > storeTimeout && !errors.Is(b.Store.Refuses(true), store.ErrFull) {
		return []string{fmt.Sprintf("the store has not completed a commit for %s", silent.Round(time.Second))}
	}
	return nil
}

// clockDelay is how long expiry is suspended if the clock may be wrong. clockJump is how far it may
// be ahead of the newest time in the store.
const (
	clockDelay = time.Minute
	clockJump  = 24 * time.Hour
)

// checkClock compares the clock with the newest time in the store. If the clock is behind it, or
// more than a day ahead, expiry is suspended for a minute and an alarm is raised. Sessions that
// would have expired can then be resumed.
func (b *Broker) checkClock(kept store.Store) {
	s, ok := kept.(interface{ Newest() time.Time })
	if !ok || s.Newest().IsZero() {
		return
	}
	newest := s.Newest()
	now := time.Now() // read second: in a cluster the store is already being written to
	if !now.Before(newest) && now.Sub(newest) <= clockJump {
		return
	}
	where := "before"
	if now.After(newest) {
		where = "more than a day after"
	}
	b.Alarms.Raise(alarm.ClockSkew, "", fmt.Sprintf("the clock (%s) is %s the newest time in the store (%s): expiry is suspended for a minute; check the clock",
		now.Format(time.RFC3339), where, newest.Format(time.RFC3339)))
	b.Registry.Suspend(now.Add(clockDelay))
	b.background.Go(func() {
		t := time.NewTimer(clockDelay)
		defer t.Stop()
		select {
		case <-t.C:
			b.Alarms.Clear(alarm.ClockSkew, "")
		case <-b.stopping:
		}
	})
}
