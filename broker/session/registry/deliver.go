package registry

import (
	"time"

	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/broker/retry"
	"github.com/lunemq/lunemq/broker/store"
)

// Deliver implements router.Subscriber: it passes messages to the client's connection or offline queue.
func (c *Client) Deliver(now time.Time, burst *packet.Burst, d mqtt.Delivery, least mqtt.Readiness,
	b *store.Batch) (n int, flush bool) {
	for ready := true; ready && n < burst.Count; {
		var k int
		var o outcome
		k, o, ready = c.deliverSome(now, burst, n, d, least, b)
		n += k
		m := burst.Template
		if !o.complete() {
			m = burst.Message(n - 1)
		}
		flush = c.delivered(now, m, d, b, o) || flush
	}
	return n, flush
}

// Send delivers a QoS 0 message to one client, if it has a session here, without the router. Called without any lock.
func (r *Registry) Send(now time.Time, key mqtt.SessionKey, m *mqtt.Message) {
	if c := r.Get(key); c != nil {
		var b store.Batch
		r.Metrics.DeliveriesMade.Inc(1)
		c.Deliver(now, packet.Single(m), mqtt.Delivery{}, mqtt.Offline, &b)
		r.commit(&b, nil)
		c.Flush(now)
	}
}

// DeliverAdmitted implements router.Queue.
func (c *Client) DeliverAdmitted(now time.Time, m *mqtt.Message, d mqtt.Delivery, b *store.Batch) (flush bool) {
	o := func() outcome {
		c.Lock()
		defer c.Unlock()
		c.chargeOverflow(m.Size(), d)
		return c.deliverRouted(now, m, d, true, b)
	}()
	return c.delivered(now, m, d, b, o)
}

// deliverMoved is Deliver for a message that an operator moves, and that therefore has no subscription. It returns false while the client is
// replacing its session. admitted is set for a message from another node, which has asked for room, and has
// deleted it since. The caller calls Flush.
func (c *Client) deliverMoved(now time.Time, m *mqtt.Message, d mqtt.Delivery, admitted bool, b *store.Batch) (taken bool) {
	o, taken := func() (outcome, bool) {
		c.Lock()
		defer c.Unlock()
		switch {
		case c.replacing():
			return outcome{to: expected}, false
		case !c.acceptsDelivery(m, d):
			return outcome{to: expected}, true
		}
		return c.deliverLocked(now, m, d, admitted, b), true
	}()
	c.delivered(now, m, d, b, o)
	return taken
}

// replacing reports whether the batch that deletes the client's earlier session is not submitted yet. It would delete a message that is
// stored meanwhile. Called with the lock held.
func (c *Client) replacing() bool {
	if !c.replaced {
		return false
	}
	s := c.reg.at(c.key)
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.unsubmitted[c.key].count > 0
}

// lateMove is a message from another node that waits for deliverMoved. That node keeps it until done is called.
type lateMove struct {
	mqtt.Queued
	done func(error)
}

// moveLater has deliverMoved repeated until it succeeds, in a batch on which b depends. Called with the lock held.
func (c *Client) moveLater(m *mqtt.Message, d mqtt.Delivery, b *store.Batch) {
	x := c.ensurePending()
	if x.moving == nil {
		go c.moveWaiting()
	}
	x.moving = append(x.moving, lateMove{mqtt.Queued{Message: m, Delivery: d}, b.AddDependency()})
}

// moveWaiting delivers the messages of moveLater in order, until there are none.
func (c *Client) moveWaiting() {
	var polls retry.Backoff
	for n := 0; ; {
		c.Lock()
		list := c.pending.moving[n:]
		c.pending.moving = list
		if len(list) == 0 {
			c.pending.moving = nil
			c.releasePending()
		}
		c.Unlock()
		if len(list) == 0 {
			return
		}
		closed, b := !retry.SleepUnless(c.reg.closed, nextPoll(&polls)), store.Batch{Admitted: true}
		for n = 0; n < len(list) && (closed || c.deliverMoved(time.Now(), list[n].Message, list[n].Delivery, true, &b)); n++ {
			b.Then(list[n].done)
		}
		if closed {
			b.Discard(ErrMigrating)
		} else {
			c.reg.commit(&b, nil)
			c.Flush(time.Now())
		}
	}
}

// deliverRouted is deliverLocked for a message from the router.
func (c *Client) deliverRouted(now time.Time, m *mqtt.Message, d mqtt.Delivery, admitted bool, b *store.Batch) outcome {
	switch {
	case !c.acceptsDelivery(m, d):
		return outcome{to: expected}
	case c.replaced && c.stray(now, m, d):
		return outcome{to: sessionReplaced}
	case !c.dead && c.st.JustEnded(now) && !c.arriving():
		c.endedChanged(c.st.NoteRouted(now, &mqtt.Queued{Message: m, Delivery: d}, c))
	}
	return c.deliverLocked(now, m, d, admitted, b)
}

// NoteLate calls session.State.NoteLate, and has the result stored and checked. The caller holds the lock.
func (c *Client) NoteLate(now time.Time, sub mqtt.Subscription) {
	c.endedChanged(c.st.NoteLate(now, sub))
}

// endedChanged takes the result of session.State.NoteStray and similar methods. Called with the lock held.
func (c *Client) endedChanged(changed bool) {
	if !changed {
		return
	}
	c.Account()
	c.StoreRecord()
	if c.online {
		c.conn.Recheck()
	}
}

// stray reports whether the router has matched a message with the session that this one has replaced. The new client may have no
// permission for it, and the deletion of the earlier session could remove it from the store. Called with the lock held.
func (c *Client) stray(now time.Time, m *mqtt.Message, d mqtt.Delivery) bool {
	return !c.dead && now.Unix() <= int64(c.st.Since)+1 && // routing has begun at now
		!c.st.Subscribes(&mqtt.Queued{Message: m, Delivery: d}, c)
}

// Subscribes implements session.Routes. A session whose routes are withdrawn takes what was matched before, and passes it on. The caller
// holds the lock.
func (c *Client) Subscribes(m *mqtt.Message) bool {
	return c.pending != nil && c.pending.withdrawn && !c.online || c.reg.Subscribes(c, m)
}

// deliverSome delivers messages from the given one on until one needs work without the lock, the
// connection needs a flush, or the client is less ready than least. It returns their number and the
// outcome of the last one. A panic releases the lock.
func (c *Client) deliverSome(now time.Time, burst *packet.Burst, from int, d mqtt.Delivery, least mqtt.Readiness,
	b *store.Batch) (n int, o outcome, ready bool) {
	c.Lock()
	defer c.Unlock()
	if from == 0 && c.deliverWhole(now, burst, d) {
		o.to = connection
		if c.dirty {
			o.to = dirtyConnection
		}
		c.dirty = true
		return burst.Count, o, true
	}
	ready = true
	for ready && from+n < burst.Count && (o.to == dirtyConnection || n == 0) {
		o = c.deliverRouted(now, burst.Message(from+n), d, false, b)
		n++
		ready = least <= mqtt.Offline || c.readinessLocked() >= least
	}
	return n, o, ready
}

// deliverWhole gives the connection a whole burst of QoS 0, which then needs no copy of its messages, unless the connection refuses it.
func (c *Client) deliverWhole(now time.Time, burst *packet.Burst, d mqtt.Delivery) bool {
	return burst.Packets != nil && burst.QoS == mqtt.AtMostOnce && d.QoS == mqtt.AtMostOnce &&
		!c.dead && c.online && c.pending == nil && !c.forbids(burst.Template.Topic) &&
		!(c.replaced && c.stray(now, burst.Template, d)) && c.conn.DeliverBurst(now, burst, d)
}

// delivered completes a delivery without the lock: hooks, counters, and messages for an ended session.
func (c *Client) delivered(now time.Time, m *mqtt.Message, d mqtt.Delivery, b *store.Batch, o outcome) (flush bool) {
	if o.complete() {
		return o.to == connection
	}
	if o.to == sessionEnded {
		return c.deliverEnded(now, m, d, b)
	}
	if o.to == sessionReplaced {
		if d.QoS > mqtt.AtMostOnce && c.reg.HoldRoute != nil {
			c.awaitEnd(b)
		}
		return c.passOrDrop(now, m, d, b)
	}
	if o.reason != mqtt.DropNone {
		c.reg.Dropped(c.key, o.lost, o.reason)
	}
	if o.to == offline || o.to == offlineInMemory {
		c.reg.Chain().OnOfflineMessage(c.key, d, m)
	}
	return o.to == offlineInMemory
}

// Readiness returns how soon the client can be sent a message.
func (c *Client) Readiness() mqtt.Readiness {
	c.Lock()
	defer c.Unlock()
	return c.readinessLocked()
}

// TryReadiness is Readiness, except that ok is false instead of waiting for the lock.
func (c *Client) TryReadiness() (r mqtt.Readiness, ok bool) {
	if !c.mu.TryLock() {
		return r, false
	}
	defer c.Unlock()
	return c.readinessLocked(), true
}

// readinessLocked is Readiness for callers that hold the lock.
func (c *Client) readinessLocked() mqtt.Readiness {
	switch {
	case c.arriving():
		return mqtt.Arriving
	case !c.online:
		return mqtt.Offline
	}
	return c.conn.Readiness()
}
