package agent

import (
	"cmp"
	"context"
	"log/slog"
	"maps"
	"path/filepath"
	"slices"
	"sync"
	"time"
)

// Notification is an event, or the present state of an alarm. Not changed after it was sent.
//
// Spec: RFC 3416 §4.2.6 (SNMPv2-Trap) and §4.2.7 (InformRequest).
type Notification struct {
	OID OID // snmpTrapOID: its kind
	// Number is the object that numbers the notifications of each target from 1 on; empty = none. A
	// repetition has the number of the first attempt.
	Number  OID
	Objects []VarBind // what it shows, behind sysUpTime, snmpTrapOID and Number

	// Alarm identifies the alarm whose state this is, across restarts; "" = an event.
	Alarm   string
	Cleared bool // the alarm has ended
}

// Notifier sends notifications to the targets of the configuration. A target gets each event once. Of an
// alarm it gets the present state if that differs from what it knows, until it acknowledges. What targets
// know is kept in KnownFile, so that a restarted broker clears the alarms that have ended in between.
//
// Safe for concurrent use; a nil one drops everything.
type Notifier struct {
	now      func() time.Time
	log      *slog.Logger
	counters *counters
	node     string
	start    time.Time
	open     func(targetSpec, *Engine) sender
	running  sync.WaitGroup // goroutines of targets, including replaced ones

	mu      sync.Mutex // held without waiting for anything
	targets map[string]*target
	// alarms are the last states, by Notification.Alarm. One that has ended stays until all targets know it.
	alarms  map[string]*event
	changes uint64 // how many events there were
	known   known  // nil = not loaded
	file    knownFile
	cleared func(alarm string) Notification // see ClearOthers; nil = not called yet
	perMin  int                             // notifications about one alarm; 0 = no limit
	closed  bool
}

func newNotifier(o Options, c *counters) *Notifier {
	n := &Notifier{now: o.Now, log: o.Log, counters: c, node: o.Name, start: o.Start, perMin: notificationsPerMinute, targets: map[string]*target{},
		alarms: map[string]*event{}}
	n.open = func(s targetSpec, e *Engine) sender { return &udpSender{spec: s, engine: e, now: o.Now} }
	if o.Dir != "" {
		n.file.path = filepath.Join(o.Dir, KnownFile)
	}
	return n
}

// event is a notification with the time it happened at.
type event struct {
	Notification
	upTime uint32
	change uint64 // orders events; stays when only the text of an alarm changes
	number uint32 // for the target that it is sent to
}

// maxEvents is how many events wait for a target. Alarms need no such limit: only their last state waits.
const maxEvents = 256

// Send queues a notification for each target and returns at once. The state of an alarm replaces the one
// before, which is counted as dropped for the targets that it was not sent to.
func (n *Notifier) Send(x Notification) {
	if n == nil {
		return
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	if !n.closed {
		n.sendLocked(x)
	}
}

func (n *Notifier) sendLocked(x Notification) {
	n.changes++
	e := &event{Notification: x, upTime: identity{start: n.start}.upTime(n.now()), change: n.changes}
	if x.Alarm != "" {
		n.replace(e)
	}
	for _, t := range n.targets {
		if x.Alarm == "" {
			t.events = append(t.events, e)
			if len(t.events) > maxEvents {
				t.events = t.events[1:]
				t.drop()
			}
		}
		t.wakeUp()
	}
}

// replace puts a new state of an alarm in the place of the one before.
func (n *Notifier) replace(e *event) {
	before := n.alarms[e.Alarm]
	n.alarms[e.Alarm] = e
	switch {
	case before == nil:
	case before.Cleared == e.Cleared:
		e.change = before.change
	default:
		for _, t := range n.targets {
			if t.needs(before) && t.last != before.change {
				t.drop()
			}
		}
	}
	n.forget(e.Alarm)
}

// forget removes an alarm that has ended when all targets know that.
func (n *Notifier) forget(alarm string) {
	if e := n.alarms[alarm]; e == nil || !e.Cleared {
		return
	}
	for _, t := range n.targets {
		if t.needs(n.alarms[alarm]) {
			return
		}
	}
	delete(n.alarms, alarm)
}

// ClearOthers clears the alarms that targets know from before the restart and that have not been raised since. From
// then on the same is done for targets that are added. cleared returns the notification for an alarm; it must
// not call the Notifier.
func (n *Notifier) ClearOthers(cleared func(alarm string) Notification) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.cleared = cleared
	n.clearOthersLocked()
}

func (n *Notifier) clearOthersLocked() {
	for _, t := range n.targets {
		for _, alarm := range slices.Sorted(maps.Keys(t.known)) {
			if n.alarms[alarm] == nil && !n.closed {
				n.sendLocked(n.cleared(alarm))
			}
		}
	}
}

// next returns what a target needs next, nil if there is nothing. later says that the rate limit
// holds something back.
func (n *Notifier) next(t *target) (e *event, later bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if len(t.events) > 0 {
		return n.begin(t, t.events[0]), false
	}
	waiting := n.waiting(t)
	for _, e := range waiting {
		if e.change == t.last || t.limit.allow(n.now(), e.Alarm) {
			return n.begin(t, e), false
		}
	}
	return nil, len(waiting) > 0
}

// waiting returns the states of alarms that a target does not know: the one that was sent last, then the
// oldest.
func (n *Notifier) waiting(t *target) (list []*event) {
	for _, e := range n.alarms {
		if t.needs(e) {
			list = append(list, e)
		}
	}
	order := func(e *event) uint64 {
		if e.change == t.last {
			return 0
		}
		return e.change
	}
	slices.SortFunc(list, func(a, b *event) int { return cmp.Compare(order(a), order(b)) })
	return list
}

// begin returns e as it is sent to t now. From then on the target may know it.
func (n *Notifier) begin(t *target, e *event) *event {
	if t.last != e.change && e.Number != nil {
		t.number++
	}
	t.last = e.change
	if e.Alarm != "" {
		n.record(t, e.Alarm, false)
	}
	now := *e
	now.number = t.number
	return &now
}

// end records that a target has received e.
func (n *Notifier) end(t *target, e *event) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if e.Alarm == "" {
		t.events = slices.DeleteFunc(t.events, func(x *event) bool { return x.change == e.change })
		return
	}
	if !e.Cleared {
		n.record(t, e.Alarm, true)
		return
	}
	delete(t.known, e.Alarm)
	n.forget(e.Alarm)
	n.save()
}

// apply starts and stops targets so that they are those of c. One that has not changed keeps its events.
func (n *Notifier) apply(c *Config, engine *Engine) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.known == nil {
		n.known = n.load()
	}
	specs, present := map[string]targetSpec{}, map[string]bool{}
	for name := range c.Targets {
		s := newTargetSpec(name, n.node, c)
		specs[name], present[s.receiver()] = s, true
	}
	for name, t := range n.targets {
		if specs[name] != t.spec {
			t.cancel()
			delete(n.targets, name)
		}
	}
	for name, spec := range specs {
		if n.targets[name] == nil {
			n.add(spec, n.known.recall(&spec, present), n.open(spec, engine))
		}
	}
	for alarm := range n.alarms {
		n.forget(alarm)
	}
	if n.cleared != nil {
		n.clearOthersLocked()
	}
}

// add starts a target.
func (n *Notifier) add(spec targetSpec, known map[string]bool, out sender) {
	ctx, cancel := context.WithCancel(context.Background())
	t := &target{spec: spec, notifier: n, out: out, log: n.log.With("target", spec.name), cancel: cancel,
		wake: make(chan struct{}, 1), known: known, limit: newAlarmLimiter(n.perMin)}
	n.targets[spec.name] = t
	n.running.Go(func() { t.run(ctx) })
}

// close sends what waits until ctx ends. Targets keep their active alarms until the broker restarts.
func (n *Notifier) close(ctx context.Context) {
	n.mu.Lock()
	n.closed = true
	for _, t := range n.targets {
		close(t.wake)
	}
	n.mu.Unlock()
	cancel := func() {
		for _, t := range n.targets { // which no longer change
			t.cancel()
		}
	}
	stop := context.AfterFunc(ctx, cancel)
	n.running.Wait()
	stop()
	cancel()
	n.waitSaved(ctx)
}
