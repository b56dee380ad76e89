package bridge

import (
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"sync"
	"sync/atomic"
	"time"

	"github.com/lunemq/lunemq/broker/admin"
	"github.com/lunemq/lunemq/telemetry/logs"
)

// bridge is one enabled bridge, shared by the nodes that run on this machine. Safe for concurrent use.
type bridge struct {
	spec    Spec
	topics  []Topic
	mark    []byte // see markOf
	set     *Bridges
	history *history

	unstarted bool // SetService has failed; guarded by Bridges.mu

	clientID  atomic.Pointer[string]         // at the remote broker; never nil
	peer      atomic.Pointer[string]         // broker ID of the remote broker, nil = unknown
	localAddr atomic.Pointer[netip.AddrPort] // of the connection to the remote broker
	seenFrom  atomic.Pointer[netip.AddrPort] // the last localAddr that has logged in at this broker
	active    atomic.Int32                   // nodes of this machine that are the active one
	position  atomic.Int32                   // of the address: 0 = Spec.Remote, then Spec.Fallbacks
	inFlight  atomic.Int64
	setAside  atomic.Int64 // outgoing messages that wait in holds
	retryNow  chan struct{}
	echoes    echoes
	status    status
	downAlarm downAlarm

	loggedAside atomic.Int64 // Unix time, see noteSetAside
}

// history is what a bridge keeps when its settings change. Safe for concurrent use.
type history struct {
	out, in [3]atomic.Int64 // messages, by QoS at the remote broker
	dropped atomic.Int64
	looped  atomic.Int64 // messages dropped by loop detection
	errors  atomic.Int64
	filters sync.Map // keys: topic filters that the remote session may have

	running sync.RWMutex // held for reading by each call of run
}

// status is the state of a bridge for operators. Safe for concurrent use.
type status struct {
	mu       sync.Mutex // guards the fields below; no other lock is taken under it
	state    string
	since    time.Time       // of state; a change between down and degraded keeps it
	err      string          // last error, "" after success
	last     admin.LastError // stays after a success
	lastDrop string          // last logged reason for a drop

	shortConns  int         // consecutive short connections
	firstLoss   time.Time   // end of the first of them
	stableTimer *time.Timer // calls recovered, nil = not needed
}

func (s *status) get() (state string, since time.Time, err string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.state, s.since, s.err
}

// States of a bridge.
const (
	starting = "starting"
	up       = "up"
	down     = "down"
	degraded = "degraded" // connected, but a subscription is not granted
)

// A connection counts as stable after this time. After maxShortConns shorter ones in a row an alarm is
// raised.
const (
	stableAfter   = time.Minute
	maxShortConns = 3
)

// log returns the logger for lines about the bridge. They count for the quota of its tenant, whose remote broker can cause them at will.
func (b *bridge) log() *slog.Logger {
	return b.set.log.With("bridge", b.spec.Name, logs.Mountpoint(b.spec.mountpoint()))
}

// up records that the bridge is connected and has all its subscriptions.
func (b *bridge) up(private bool) {
	b.status.mu.Lock()
	b.status.state, b.status.since, b.status.err = up, time.Now(), ""
	lasts := b.status.shortConns < maxShortConns
	if !lasts {
		b.status.stableTimer = time.AfterFunc(stableAfter, b.recovered)
	}
	b.status.mu.Unlock()
	if lasts {
		b.clearAlarm(notUp)
	}
	b.log().Info("bridge connected", "remote", b.address().String(), "private", private)
}

// recovered clears the alarm about the connection, and the count of short connections.
func (b *bridge) recovered() {
	b.status.mu.Lock()
	b.status.shortConns = 0
	if b.status.stableTimer != nil {
		b.status.stableTimer.Stop()
	}
	b.status.mu.Unlock()
	b.clearAlarm(notUp)
}

// failed records that the bridge is down. It raises the alarm if it has been down for
// Timing.Alarm, or if no connection has lasted for that long.
func (b *bridge) failed(err error) {
	text := "is unreachable; messages for it are queued: "
	since, repeated := b.leaveUp(down)
	if errors.As(err, new(*blamed)) {
		text = "closes the connection: "
	} else if repeated {
		text = "closes each connection shortly after it opens: "
		err = fmt.Errorf("%w; if another client there has the client identifier %q, such as a bridge of another broker with the same configuration, set client_id", err, *b.clientID.Load())
	}
	b.report("bridge is down", since, text, err)
}

// lacksSubscription records that the bridge is connected, but a subscription is not granted.
func (b *bridge) lacksSubscription(err error) {
	since, _ := b.leaveUp(degraded)
	b.report("bridge is connected, but lacks a subscription", since, "has not granted a subscription: ", err)
}

// report counts an error, logs it if it differs from the last one, and raises the alarm if the fault is old enough.
func (b *bridge) report(message string, since time.Time, text string, err error) {
	b.history.errors.Add(1)
	b.status.last.Record(err.Error())
	b.status.mu.Lock()
	changed := b.status.err != err.Error()
	b.status.err = err.Error()
	b.status.mu.Unlock()
	if changed {
		b.log().Warn(message, "remote", b.address().String(), "err", err)
	}
	if time.Since(since) >= b.set.timing.Alarm {
		b.setAlarm(notUp, "the broker at "+b.address().String()+" "+text+err.Error(),
			fmt.Sprintf("messages waiting: %d", b.waiting()))
	}
}

// waiting returns the number of messages in the bridge's spools on this machine.
func (b *bridge) waiting() (n int64) {
	for _, node := range b.set.nodes() {
		for _, s := range b.spoolsOf(node) {
			n += s.Stats().Entries
		}
	}
	return n
}

// leaveUp sets the state down or degraded, and returns since when the bridge is not up. repeated
// reports that several connections in a row were short. since is then the end of the first one.
func (b *bridge) leaveUp(state string) (since time.Time, repeated bool) {
	s, now := &b.status, time.Now()
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.stableTimer != nil {
		s.stableTimer.Stop()
	}
	was, lasted := s.state, now.Sub(s.since)
	s.state = state
	if was == down || was == degraded {
		return s.since, false
	}
	s.since = now
	if was != up {
		return now, false
	}
	if lasted >= stableAfter {
		s.shortConns = 0
	}
	s.shortConns++
	if s.shortConns == 1 {
		s.firstLoss = now
	}
	if s.shortConns < maxShortConns {
		return now, false
	}
	return s.firstLoss, true
}

// mirror shows the state of the active node, which runs on another machine. That node logs and raises alarms.
func (b *bridge) mirror(state, err string) {
	b.status.mu.Lock()
	defer b.status.mu.Unlock()
	if b.status.state != state {
		b.status.state, b.status.since = state, time.Now()
	}
	b.status.err = err
	b.status.last.Record(err)
}

// drop counts a message that is not forwarded.
func (b *bridge) drop(name, why string) {
	b.history.dropped.Add(1)
	b.logOnce("bridge is dropping messages", name, why)
}

// noteDeadLetter counts and logs a message that becomes a dead letter.
func (b *bridge) noteDeadLetter(name, why string) {
	b.history.errors.Add(1)
	b.logOnce("bridge is moving messages to its dead-letter spool", name, why)
}

// logOnce logs what happens to a message, if the reason differs from the last one.
func (b *bridge) logOnce(message, name, why string) {
	b.status.mu.Lock()
	changed := b.status.lastDrop != why
	b.status.lastDrop = why
	b.status.mu.Unlock()
	if changed {
		b.log().Warn(message, "topic", name, "reason", why)
	}
}
