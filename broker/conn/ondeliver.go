package conn

import (
	"context"
	"time"

	"github.com/lunemq/lunemq/broker/hook"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/session"
)

// requireVerdicts tells the machine on which queued messages plugins decide. Called with the lock held.
func (c *Conn) requireVerdicts() {
	chain := c.listener.Chain()
	c.m.RequireVerdicts(chain.HasOnDeliver())
	if chain.HasOnDeliver() && chain.SelectsDeliveries() {
		c.m.SelectVerdicts((*verdictSelector)(c))
	}
}

// verdictSelector implements session.VerdictSelector with the active plugins of a connection.
type verdictSelector Conn

func (c *verdictSelector) NeedsVerdict(topic string) bool {
	return c.listener.Chain().DecidesDelivery(topic)
}

// needsVerdict reports whether a new message must wait for on_deliver: because a plugin decides on it, or may
// decide on one ahead of it. Called with the lock held.
func (c *Conn) needsVerdict(topic string) bool {
	chain := c.listener.Chain()
	return chain.HasOnDeliver() && (chain.DecidesDelivery(topic) || c.m.Backlogged())
}

// thenOnDeliver returns a function that calls first, which may be nil, and then asks on_deliver about
// waiting messages. With async, or if a plugin may block, another goroutine asks, at most one per
// connection. Called with the lock held; the caller calls the result without it.
func (c *Conn) thenOnDeliver(first func(), async bool) func() {
	if c.running.has(callingOnDeliver) || c.ended {
		return first
	}
	if _, waiting := c.m.Undecided(); !waiting {
		return first
	}
	c.running.add(callingOnDeliver)
	most := max(verdictPage, queueLength(c.client.Load()))
	return func() {
		if first != nil {
			first()
		}
		if async {
			c.spawn(c.callOnDeliverAsync)
			return
		}
		c.callOnDeliver(most, false)
	}
}

// flushWithoutWait is Flush for callers that must not block, such as the store.
func (c *Conn) flushWithoutWait(now time.Time) (after func()) {
	return c.thenOnDeliver(c.flush(now), true)
}

// sendWithoutWait takes the lock, calls flushWithoutWait, and does what follows.
func (c *Conn) sendWithoutWait(now time.Time) {
	cl := c.lock()
	after := c.flushWithoutWait(now)
	c.unlock(cl)
	if after != nil {
		after()
	}
}

// verdictPage is how many messages are decided on between two writes to the socket.
const verdictPage = 32

func (c *Conn) callOnDeliverAsync() { c.callOnDeliver(0, true) }

// callOnDeliver asks on_deliver about one message after the other, and sends those that it permits. At most
// one runs per connection. No lock is held meanwhile. After many messages, or if a plugin may block, another
// goroutine continues.
func (c *Conn) callOnDeliver(most int, async bool) {
	d := hook.Deliver{Client: c.info, Retry: context.Background()}
	for n := 1; ; n++ {
		q, ok := c.nextUndecided()
		if !ok {
			return
		}
		it, chain := &q.Item, c.listener.Chain()
		blocks := pacesCopy(chain, it.Message) || chain.BlocksDeliver(it.Message.Topic, len(it.Message.Payload))
		if !async && (blocks || n > most) {
			c.send(time.Now()) // permitted messages do not wait for the next answer
			c.spawn(c.callOnDeliverAsync)
			return
		}
		d.Message, d.QoS, d.Retain, d.Record = it.Message, it.Delivery.QoS, it.Delivery.Retain,
			c.recorder(it.Message.Topic)
		v, as := c.srv.MayDeliver(context.Background(), chain, &d)
		if v.Decision == hook.Deny && !c.info.Ended() && !(q.Sent && it.Delivery.QoS == mqtt.ExactlyOnce) { // the client may have such a message
			c.recordDeliveryDrop(it.Message.Topic, v)
		}
		c.applyVerdict(q, session.Verdict{Drop: v.Decision == hook.Deny, Message: as}, blocks || n%verdictPage == 0)
	}
}

// nextUndecided returns the next message that needs a verdict. If there is none, it flushes the messages
// that were permitted; callOnDeliver then ends, unless that made room for others.
func (c *Conn) nextUndecided() (q session.Undecided, ok bool) {
	for {
		cl := c.lock()
		if !c.ended {
			if q, ok = c.m.Undecided(); ok {
				c.unlock(cl)
				return q, true
			}
		}
		after := c.flush(time.Now())
		if !c.ended {
			_, ok = c.m.Undecided()
		}
		c.running.set(callingOnDeliver, ok)
		c.unlock(cl)
		if after != nil {
			after()
		}
		if !ok {
			return q, false
		}
	}
}

// applyVerdict gives a verdict to the machine, unless the connection has ended: then
// the message waits for the next one, or was dropped with the session.
func (c *Conn) applyVerdict(q session.Undecided, a session.Verdict, write bool) {
	now := time.Now()
	var after func()
	cl := c.lock()
	if !c.ended {
		c.lendBuffer()
		c.checkPermissions()
		c.m.Decide(now, q, a, &c.buf.own)
		if write {
			after = c.flush(now)
		}
	}
	c.unlock(cl)
	if after != nil {
		after()
	}
}
