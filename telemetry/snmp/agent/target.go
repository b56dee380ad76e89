package agent

import (
	"context"
	"log/slog"
	"maps"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/lunemq/lunemq/broker/retry"
)

// targetSpec is a target as the configuration has it, comparable.
type targetSpec struct {
	node      string // this one
	name      string
	host      string
	port      uint16
	inform    bool
	community string // v2c
	user      string // v3
	credentials
	sources string // addresses of the agent to send from, with spaces
}

func newTargetSpec(name, node string, c *Config) targetSpec {
	t := c.Targets[name]
	s := targetSpec{node: node, name: name, host: t.Address.Host, port: uint16(t.Address.Port), inform: t.Kind == "inform",
		community: t.Community.Reveal()}
	if t.User != "" {
		s.user, s.credentials = t.User, c.Users[t.User].credentials()
	}
	var sources []string
	for _, l := range c.Listen {
		if ip, err := netip.ParseAddr(l.Host); err == nil && !ip.IsUnspecified() {
			sources = append(sources, l.Host)
		}
	}
	s.sources = strings.Join(sources, " ")
	return s
}

func (s *targetSpec) address() string { return net.JoinHostPort(s.host, strconv.Itoa(int(s.port))) }

// sender delivers to one receiver. Owned by the target's goroutine.
type sender interface {
	// send sends once and waits for the acknowledgement of an inform, at most
	// for timeout or until ctx ends. A nil error means sent, or acknowledged.
	send(ctx context.Context, e *event, timeout time.Duration) error
	// close closes what the last send left open; send opens it again.
	close()
}

// target is a receiver. Its goroutine sends one notification at a time.
type target struct {
	spec     targetSpec
	notifier *Notifier
	out      sender
	log      *slog.Logger
	cancel   context.CancelFunc
	wake     chan struct{} // there may be something to send; closed = stop when there is nothing
	failing  bool          // owned by the goroutine

	// Guarded by Notifier.mu.
	events []*event        // that the target has not acknowledged
	known  map[string]bool // its part of Notifier.known
	limit  *limiter[string]
	last   uint64 // change of the event that was sent last
	number uint32 // of the notification that was sent last

	sent, dropped, failed atomic.Uint64
	problem               atomic.Pointer[string] // of the last notification, nil = it was sent
}

// TargetStats is a snapshot of the notification statistics of one target.
type TargetStats struct {
	Name, Address string
	Sent          uint64 // traps sent, informs acknowledged
	Dropped       uint64 // not acknowledged, each repetition included, or replaced before they were sent
	Failed        uint64 // attempts that failed
	Waiting       int
	Problem       string // why the last one failed, "" = it did not
}

// Targets returns the statistics of the current targets, by name.
func (n *Notifier) Targets() (list []TargetStats) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, name := range slices.Sorted(maps.Keys(n.targets)) {
		t := n.targets[name]
		x := TargetStats{Name: name, Address: t.spec.address(), Sent: t.sent.Load(), Dropped: t.dropped.Load(),
			Failed: t.failed.Load(), Waiting: len(t.events) + len(n.waiting(t))}
		if p := t.problem.Load(); p != nil {
			x.Problem = *p
		}
		list = append(list, x)
	}
	return list
}

// Times of an attempt. snmptrapd acknowledges an inform when its handler has ended, and one that is sent
// again before that opens a second ticket.
const (
	informTimeout = 15 * time.Second
	retryWait     = 2 * time.Second // after an attempt that failed
	limitWait     = time.Second     // until the rate limit is looked at again
)

// notificationsPerMinute limits the notifications about one alarm, with bursts of a third of that. If an alarm flaps faster,
// its current state is sent when the limit allows.
const notificationsPerMinute = 60

// alarmTable is how many alarms have a limit of their own.
const alarmTable = 4096

func newAlarmLimiter(perMin int) *limiter[string] {
	return newLimiter[string](float64(perMin)/60, max(float64(perMin)/3, 1), alarmTable)
}

// needs reports whether the target has not acknowledged the state of an alarm. Called with Notifier.mu held.
func (t *target) needs(e *event) bool {
	acknowledged, known := t.known[e.Alarm]
	if e.Cleared {
		return known
	}
	return !acknowledged
}

// wakeUp makes the goroutine look for something to send. Called with Notifier.mu held, before Notifier.close.
func (t *target) wakeUp() {
	select {
	case t.wake <- struct{}{}:
	default:
	}
}

// drop counts a notification that the target did not get.
func (t *target) drop() {
	t.notifier.counters.add(notifyDropped)
	t.dropped.Add(1)
}

// run sends until the notifier is closed and nothing waits, or ctx ends.
func (t *target) run(ctx context.Context) {
	defer t.out.close()
	wake := t.wake
	for ctx.Err() == nil {
		e, later := t.notifier.next(t)
		if e != nil {
			t.deliver(ctx, e)
			continue
		}
		if wake == nil && !later {
			return
		}
		var again <-chan time.Time
		if later {
			again = time.After(limitWait)
		}
		select {
		case _, open := <-wake:
			if !open {
				wake = nil
			}
		case <-again:
		case <-ctx.Done():
		}
	}
}

// deliver sends a notification once. After a failure it waits, and run tries again what is then
// needed. Only the first failure in a row is logged.
//
// Spec: RFC 3413 §3.3 (timeouts and retries are the sender's choice).
func (t *target) deliver(ctx context.Context, e *event) {
	err := t.out.send(ctx, e, informTimeout)
	if err != nil && ctx.Err() != nil { // the target was replaced, or the broker stops
		return
	}
	if err != nil {
		t.notifier.counters.add(notifyFailed)
		t.failed.Add(1)
		t.drop()
		problem := err.Error()
		t.problem.Store(&problem)
		if !t.failing {
			t.failing = true
			t.log.Warn("snmp: notification not delivered; retrying until the target accepts it", "notification", e.OID, "err", err)
		}
		retry.Sleep(ctx, retryWait)
		return
	}
	success := trapsSent
	if t.spec.inform {
		success = informsAcked
	}
	t.notifier.counters.add(success)
	t.sent.Add(1)
	t.problem.Store(nil)
	t.notifier.end(t, e)
	if t.failing {
		t.failing = false
		t.log.Info("snmp: target accepts notifications again")
	}
}
