package graphite

import (
	"errors"
	"log/slog"
	"net"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/lunemq/lunemq/broker/retry"
)

// initialBackoff is the pause after the first failure of a connection. It doubles with each
// further one.
const initialBackoff = 500 * time.Millisecond

// targetState is the part of a target that a new configuration keeps: the waiting points and
// the counts. Safe for concurrent use.
type targetState struct {
	buffer      *buffer
	connections atomic.Int64 // connections opened so far
	connected   atomic.Bool
	lastError   atomic.Pointer[string]
	errors      atomic.Int64 // of connecting and of connections
}

// target sends to one server. Its goroutines are sample and send.
type target struct {
	name  string
	cfg   Target
	deps  *Deps
	state *targetState

	stop     chan struct{} // closed to stop sampling
	sampled  sync.WaitGroup
	ended    chan struct{} // closed to stop sending
	finished chan struct{} // sending has ended
	draining chan struct{} // sending ends when nothing waits, or there is no connection
	log      *slog.Logger

	closedAt time.Time // when the receiver closed the last connection, until the next attempt shows why; owned by send
}

func startTarget(name string, cfg Target, d *Deps, a *targetState) *target {
	t := &target{name: name, cfg: cfg, deps: d, state: a, log: d.Log.With("target", name, "address", cfg.address()),
		stop: make(chan struct{}), ended: make(chan struct{}), finished: make(chan struct{}),
		draining: make(chan struct{})}
	a.buffer.setLimit(cfg.Buffer)
	t.sampled.Go(t.sample)
	go t.send()
	return t
}

// close stops both goroutines. If the target is connected, waiting points are sent for at
// most grace. The rest stays in the buffer.
func (t *target) close(grace time.Duration) {
	close(t.stop)
	t.sampled.Wait()
	close(t.draining)
	timer := time.NewTimer(grace)
	defer timer.Stop()
	select {
	case <-t.finished:
	case <-timer.C:
	}
	close(t.ended)
	<-t.finished
}

// sample takes a round at each multiple of the interval.
func (t *target) sample() {
	n := newNamer(&t.cfg, t.deps)
	every := time.Duration(t.cfg.seconds()) * time.Second
	timer := time.NewTimer(0)
	defer timer.Stop()
	for {
		now := time.Now()
		due := slot(now, every).Add(every)
		timer.Reset(due.Sub(now))
		select {
		case <-t.stop:
			return
		case <-timer.C:
		}
		now = time.Now()
		// If now is further from due than half an interval, the clock was set or the
		// machine was suspended.
		if d := now.Sub(due); d < -every/2 || d > every/2 {
			due = slot(now, every)
		}
		if t.state.buffer.push(due.Unix(), n.points(t.deps.Snapshots.Snapshot(now))) {
			t.log.Warn("graphite: buffer full, dropping the oldest points", "buffer", t.cfg.Buffer)
		}
	}
}

// slot returns the last multiple of every, whole seconds, that is not after now.
func slot(now time.Time, every time.Duration) time.Time {
	seconds := int64(every / time.Second)
	unix := now.Unix()
	return time.Unix(unix-unix%seconds, 0)
}

// send keeps a connection and empties the buffer.
func (t *target) send() {
	defer close(t.finished)
	backoff, logged := retry.Backoff{}, false
	for {
		since := time.Now()
		made, err := t.connection(&logged)
		if err == nil {
			return
		}
		text := err.Error()
		t.state.lastError.Store(&text)
		t.state.errors.Add(1)
		if !logged {
			t.log.Warn("graphite: not connected; buffering points", "err", text)
			logged = true
		}
		if made && time.Since(since) > t.cfg.Reconnect {
			backoff.Reset()
		}
		timer := time.NewTimer(backoff.Next(initialBackoff, t.cfg.Reconnect))
		select {
		case <-timer.C:
		case <-t.draining:
			timer.Stop()
			return
		case <-t.ended:
			timer.Stop()
			return
		}
	}
}

// connection opens a connection and uses it until it ends. made reports whether it could be
// opened; a nil error means that the target was closed. logged is whether its failure was
// logged.
func (t *target) connection(logged *bool) (made bool, err error) {
	sink := newCarbon(&t.cfg, t.deps.dial())
	defer func() { _ = sink.Disconnect() }()
	over := make(chan struct{})
	defer close(over)
	go func() {
		select {
		case <-t.ended:
			_ = sink.Disconnect()
		case <-over:
		}
	}()
	if err = sink.Connect(); err == nil {
		err = t.settle(sink)
	}
	if err != nil && !t.closedAt.IsZero() { // the receiver has stopped, possibly with points in its cache
		t.state.buffer.rewind(t.closedAt.Add(-resendWindow), false)
	}
	t.closedAt = time.Time{}
	if err != nil {
		return false, t.unlessEnded(err)
	}
	opened := time.Now()
	t.state.connections.Add(1)
	t.state.connected.Store(true)
	err = t.drain(sink, logged)
	t.state.connected.Store(false)
	if err != nil {
		t.requeue(opened, err)
	}
	return true, t.unlessEnded(err)
}

// settleTime is how long a connection must last before points are written after a failure. A proxy accepts
// connections although its backend is down, and then closes them at once.
const settleTime = 50 * time.Millisecond

// settle returns an error if a reconnection ends within settleTime.
func (t *target) settle(sink *carbon) error {
	if t.state.errors.Load() == 0 {
		return nil
	}
	select {
	case err := <-sink.lost:
		return err
	case <-time.After(settleTime):
	case <-t.draining:
	}
	return nil
}

// inFlight is how long written points may be in transit when the receiver closes the connection.
const inFlight = time.Second

// requeue requeues the points that may have been lost with a connection that ended with err.
func (t *target) requeue(opened time.Time, err error) {
	now := time.Now()
	last := func(d time.Duration) time.Time { return now.Add(-min(d, now.Sub(opened))) }
	switch network, _ := errors.AsType[net.Error](err); {
	case errors.Is(err, errClosed): // with unread data, the receiver would have sent a reset
		t.closedAt = now
		t.state.buffer.rewind(last(inFlight), false)
	case network != nil && network.Timeout(): // the receiver has stalled
		t.state.buffer.rewind(opened, true)
	default:
		t.state.buffer.rewind(last(resendWindow), errors.Is(err, syscall.ECONNREFUSED))
	}
}

// stableAfter is the age at which a connection is logged as restored: some end as soon as
// they are used.
const stableAfter = time.Second

// Pauses between rounds that are sent in datagrams, each half of the previous one. After an
// outage many rounds wait, and the socket of a carbon that has just started would have no
// room for all of them.
const (
	longestPause  = time.Second
	shortestPause = 250 * time.Millisecond
)

// drain writes rounds until the connection ends. A nil error means that the target was closed.
func (t *target) drain(sink *carbon, logged *bool) error {
	since, pause := time.Now(), longestPause
	for {
		r, waits := t.state.buffer.first()
		if waits {
			if *logged && time.Since(since) > stableAfter {
				*logged = false
				t.log.Info("graphite: connected", "waiting", t.state.buffer.waiting())
			}
			if err := sink.SendMetrics(r.metrics()); err != nil {
				return err
			}
			t.state.buffer.written(time.Now(), r)
		}
		select {
		case err := <-sink.lost:
			return err
		default:
		}
		ready := t.state.buffer.ready
		if waits && t.cfg.Protocol != "udp" {
			continue
		}
		var next <-chan time.Time
		if waits {
			ready, next = nil, time.After(pause)
			pause = max(pause/2, shortestPause)
		}
		select {
		case err := <-sink.lost:
			return err
		case <-next:
		case <-ready:
		case <-t.draining:
			return nil
		case <-t.ended:
			return nil
		}
	}
}

func (r *round) metrics() []Metric {
	list := make([]Metric, len(r.points))
	for i, p := range r.points {
		list[i] = Metric{Name: p.name, Value: p.value, Time: r.at}
	}
	return list
}

// unlessEnded returns err, or nil if the target was closed.
func (t *target) unlessEnded(err error) error {
	select {
	case <-t.ended:
		return nil
	default:
		return err
	}
}
