package conn

import (
	"errors"
	"log/slog"
	"time"

	"github.com/lunemq/lunemq/broker/limits/tenancy"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/routing/router"
	"github.com/lunemq/lunemq/broker/session"
)

// Deadline implements engine.Handler.
func (c *Conn) Deadline(now time.Time) {
	wake, after := c.expire(now)
	if after != nil {
		after()
	}
	if wake {
		c.ec.Wake()
	}
}

// expire handles the deadlines that have passed. wake is true if input may resume.
func (c *Conn) expire(now time.Time) (wake bool, after func()) {
	cl := c.lock()
	defer c.unlock(cl)
	c.armed = 0
	if c.ended {
		return false, c.tryClose(now, true)
	}
	if c.throttled() && !now.Before(c.pending.throttled) {
		c.pending.throttled, wake = time.Time{}, true
		c.m.RestartKeepAlive(now)
	}
	if err := c.checkDeadlines(now); err != nil {
		c.fail(now, err)
	}
	c.arm()
	return wake, c.Flush(now)
}

// checkDeadlines checks deadlines. Called with the lock held.
func (c *Conn) checkDeadlines(now time.Time) error {
	if c.m.Phase() < session.Connecting {
		c.srv.Metrics.SocketCloseTimeout.Inc(1)
		return mqtt.Errorf("conn: connect", mqtt.MaximumConnectTime, "no complete CONNECT within mqtt_connect_timeout")
	}
	c.checkPermissions()
	err := c.m.Deadline(now)
	var e *mqtt.Error
	if errors.As(err, &e) && e.Code == mqtt.KeepAliveTimeout {
		if c.waitedForReservation() || c.inputPaused() { // the broker has not read
			c.m.RestartKeepAlive(now)
			return nil
		}
		c.srv.Metrics.ClientKeepaliveExpired.For(c.v5()).Inc(1)
	}
	if e != nil && e.Code == mqtt.MaximumConnectTime {
		c.srv.Metrics.ClientCredentialExpired.Inc(1)
	}
	return err
}

// arm gives the engine the earliest deadline, unless an earlier one is set. Called with the lock
// held.
func (c *Conn) arm() {
	next := c.m.NextDeadline()
	if c.throttled() && (next.IsZero() || c.pending.throttled.Before(next)) {
		next = c.pending.throttled
	}
	if c.ended || next.IsZero() {
		return
	}
	at := max(1, c.m.Since(next))
	if c.armed != 0 && at >= c.armed {
		return
	}
	c.armed = at
	c.ec.SetDeadline(next)
}

// rearm gives the engine the earliest deadline, even if it is later than the one that is set.
// Called with the lock held.
func (c *Conn) rearm() {
	c.armed = 0
	if c.arm(); c.armed == 0 && !c.ended {
		c.ec.SetDeadline(time.Time{})
	}
}

// inputPaused reports whether input must wait: for a worker, CONNACK, a throttle, commits, the gate, memory, routes, or a
// client that reads too slowly. The end of each of these calls Wake. Called with the lock held.
func (c *Conn) inputPaused() bool {
	return c.busy > 0 || c.throttled() || c.uncommitted.tooMuch() || c.gated && !c.srv.Gate.Opened() || c.outputBacklogged() ||
		c.commitsBacklogged() || c.awaitsReservation() || c.pending != nil && c.pending.routes == routesAwaited
}

// commitsBacklogged reports whether input waits for commits. Called with the lock held.
func (c *Conn) commitsBacklogged() bool {
	c.awaitsCommits = c.uncommitted.bytes > 0 && (c.m.Crowded() || c.srv.Store.Busy())
	return c.awaitsCommits
}

// outputBacklogged reports whether input waits because twice max_output_bytes wait for the socket. Responses
// have no other limit. Messages alone do not fill as much, so that input of slow subscribers is
// still read. The engine ends clients that read nothing at all. Called with the lock held.
func (c *Conn) outputBacklogged() bool {
	c.outputFull = c.outputFull || c.blocked && c.m.Pending() >= 2*c.maxOutput()
	return c.outputFull
}

// caughtUp resumes input if the client has read enough. Called with the lock held after each
// write.
func (c *Conn) caughtUp(now time.Time) {
	if c.outputFull && (!c.blocked || c.m.Pending() < c.maxOutput()) {
		c.outputFull = false
		c.m.RestartKeepAlive(now) // the client may have sent packets while input was paused
		c.ec.Wake()
	}
}

func (c *Conn) maxOutput() int { return int(c.srv.Settings.Load().Session.MaxOutputBytes) }

// throttle leaves the connection unread for d. Called without the lock.
func (c *Conn) throttle(now time.Time, d time.Duration) {
	cl := c.lock()
	if until, w := now.Add(d), c.ensurePending(); until.After(w.throttled) {
		w.throttled = until
	}
	c.arm()
	c.unlock(cl)
}

// limitBytes throttles a client that has sent more than most bytes in this second.
func (in *reader) limitBytes(now time.Time, n, most int) {
	if r := &in.conn.ensureExtra().read; r.above(now, n, most) {
		in.conn.throttle(now, r.rest(now))
	}
}

// rate is a counter of events or bytes that starts again from 0 after a second.
type rate struct {
	limit  int // 0 = unlimited
	since  time.Time
	count  int
	logged bool // reaching the limit has been logged
}

// exceeded counts one and reports whether the limit is reached.
func (r *rate) exceeded(now time.Time) bool {
	return r.limit > 0 && r.above(now, 1, r.limit-1)
}

// above counts n and reports whether the count of this second is above most.
func (r *rate) above(now time.Time, n, most int) bool {
	if now.Sub(r.since) >= time.Second {
		r.since, r.count = now, 0
	}
	r.count += n
	return r.count > most
}

// rest is the time left of the present second.
func (r *rate) rest(now time.Time) time.Duration { return r.since.Add(time.Second).Sub(now) }

// paceMessages counts a message. At max_message_rate, the client is not read for the rest of the
// second. The log says so once per connection.
func (in *reader) paceMessages(now time.Time) {
	in.paceTenant(now)
	if in.conn.extra == nil || !in.conn.extra.published.exceeded(now) {
		return
	}
	r := &in.conn.extra.published
	in.conn.srv.Metrics.MaxMessageRateReached.Inc(1)
	if !r.logged {
		r.logged = true
		in.conn.log(slog.LevelWarn, "client reached max_message_rate and is throttled; further occurrences are counted in the metric max_message_rate_reached", slog.Int("max_message_rate", r.limit))
	}
	in.conn.throttle(now, r.rest(now))
}

// optionalState is the state that most connections do not need. Owned like the reader.
type optionalState struct {
	published rate            // PUBLISH packets, for max_message_rate
	read      rate            // bytes, for memory_limit
	policy    *router.Policy  // for share groups, nil = the router's
	excess    *excess         // nil unless memory is short
	auth      *authentication // nil without enhanced authentication
	logged    map[string]bool // kinds of refusal already explained in the log
}

// ensureExtra returns e.extra, and allocates it if necessary.
func (e *endpoint) ensureExtra() *optionalState {
	if e.extra == nil {
		e.extra = &optionalState{}
	}
	return e.extra
}

// routesSingly reports whether each message of the client must be routed alone.
func (c *Conn) routesSingly() bool {
	return c.extra != nil && (c.extra.published.limit > 0 || c.extra.policy != nil) ||
		c.account().Limits().MessageRate != tenancy.Unlimited
}
