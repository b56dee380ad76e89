package conn

import (
	"errors"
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
	c.checkPermissions(now)
	c.limitBatches()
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
	c.arm()
	if c.armed == 0 && !c.ended {
		c.ec.SetDeadline(time.Time{})
	}
}

// inputPaused reports whether input must wait: for a worker, CONNACK, a throttle, commits, the gate, memory, a hold, or a
// client that reads too slowly. The end of each of these calls Wake. Called with the lock held.
func (c *Conn) inputPaused() bool {
	return c.busy > 0 || c.throttled() || c.uncommitted.tooMuch() || c.paused.has(forGate) && !c.srv.Gate.Opened() || c.outputBacklogged() ||
		c.commitsBacklogged() || c.awaitsReservation() || c.held()
}

// commitsBacklogged reports whether input waits for commits. Called with the lock held.
func (c *Conn) commitsBacklogged() bool {
	backlogged := c.uncommitted.bytes > 0 && (c.m.Crowded() || c.srv.Store.Busy())
	c.paused.set(forCommits, backlogged)
	return backlogged
}

// outputBacklogged reports whether input waits because twice max_output_bytes wait for the socket. Responses
// have no other limit. Messages alone do not fill as much, so that input of slow subscribers is
// still read. The engine ends clients that read nothing at all. Called with the lock held.
func (c *Conn) outputBacklogged() bool {
	if c.socket.has(unwritable) && c.m.Pending() >= 2*c.maxOutput() {
		c.paused.add(forOutput)
	}
	return c.paused.has(forOutput)
}

// caughtUp resumes input if the client has read enough. Called with the lock held after each
// write.
func (c *Conn) caughtUp(now time.Time) {
	if c.paused.has(forOutput) && (!c.socket.has(unwritable) || c.m.Pending() < c.maxOutput()) {
		c.paused.remove(forOutput)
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

// optionalState is the state that most connections do not need. Owned like the reader.
type optionalState struct {
	published messageRate     // PUBLISH packets, for max_message_rate
	read      rateWindow      // bytes, for memory_limit
	policy    *router.Policy  // for share groups, nil = the router's
	pins      router.Pins     // for share groups with the strategy sticky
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
