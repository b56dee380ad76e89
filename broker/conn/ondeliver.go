package conn

import (
	"context"
	"time"

	"github.com/lunemq/lunemq/broker/hook"
	"github.com/lunemq/lunemq/broker/limits/tenancy"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/session"
)

// MayDeliver decides whether a client gets a message. as replaces the message, unless it is nil.
//
// on_deliver may make a copy for each receiver, so it is paced (tenancy.Pacer.AwaitCopy), and MayDeliver may wait. A result that is larger than
// the message is known too late for that. If the copies are ahead of their rate, or a tenant has no room for the hook.Growth, the result is
// discarded. The hooks are asked again when a result of that size has both its turn and room.
func (s *Server) MayDeliver(ctx context.Context, chain *hook.Chain, d *hook.Deliver) (v hook.Verdict, as *mqtt.Message) {
	return s.mayDeliver(ctx, chain, d, true)
}

// mayDeliver is MayDeliver. A caller that must not wait has checked pacesDelivery.
func (s *Server) mayDeliver(ctx context.Context, chain *hook.Chain, d *hook.Deliver, mayWait bool) (v hook.Verdict, as *mqtt.Message) {
	mountpoint, size := d.Message.Mountpoint, d.Message.Size()
	pacer, limit := s.copyPacer(mountpoint)
	charged := mayWait && s.Tenants.Of(mountpoint) != nil
	for again, room := false, freeGrowth; ; again = true {
		waits := pacer != nil && (again || mayWait && size >= minPacedCopy && chain.HasOnDeliver() && chain.DecidesDelivery(d.Message.Topic))
		if waits && pacer.AwaitCopy(d.Client.WaitContext(ctx), size, limit) != nil {
			return clientLeft, nil
		}
		if charged && s.deliverGrowth.await(ctx, d, room) != nil {
			return clientLeft, nil
		}
		v, as = s.askDeliver(ctx, chain, d)
		switch refused := d.Growth().End(); {
		case refused > 0:
			size, room = max(size, refused), refused+refused/8 // the next result may differ a little
		case pacer == nil || as == nil || as.Size() <= size+minPacedInput:
			return v, as
		case again || !mayWait || !pacer.CopiesPaced():
			pacer.CountCopy(time.Now(), as.Size()-size, limit)
			return v, as
		default:
			size = as.Size()
		}
	}
}

// clientLeft is the verdict if the connection has ended while a delivery waited.
var clientLeft = hook.Verdict{Decision: hook.Deny, Undecided: true, Reason: "the client has left"}

// askDeliver asks the plugins about a delivery and applies their changes.
func (s *Server) askDeliver(ctx context.Context, chain *hook.Chain, d *hook.Deliver) (v hook.Verdict, as *mqtt.Message) {
	v, r := chain.OnDeliver(ctx, d)
	if v.Decision == hook.Deny || r == nil || *r == (hook.DeliverResult{}) {
		return v, nil
	}
	if err := s.validTopic(r.Topic); err != nil {
		return hook.Verdict{Decision: hook.Deny, Reason: err.Error(), File: v.File, Line: v.Line}, nil
	}
	as = r.Applied(d.Message)
	s.Pressure.AddReceived(as.Size())
	return v, as
}

// minPacedCopy is the size in bytes from which a message waits for its turn before on_deliver is asked.
const minPacedCopy = 16 << 10

// copyPacer returns the Pacer for the copies that on_deliver makes in a mountpoint, or nil, and memory_limit in bytes.
func (s *Server) copyPacer(mountpoint string) (_ *tenancy.Pacer, limit int64) {
	_, limit = s.Pressure.Memory()
	if limit <= 0 || len(s.Tenants.All()) == 0 && !s.Pressure.HalfUsed() {
		return nil, 0
	}
	return s.Tenants.Pacer(mountpoint), limit
}

// pacesDelivery reports whether on_deliver must be asked about a message by a caller that may wait.
func (s *Server) pacesDelivery(chain *hook.Chain, m *mqtt.Message) bool {
	pacer, _ := s.copyPacer(m.Mountpoint)
	return pacer != nil && (m.Size() >= minPacedCopy || pacer.CopiesPaced()) && chain.HasOnDeliver() && chain.DecidesDelivery(m.Topic)
}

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
		blocks := c.srv.pacesDelivery(chain, it.Message) || chain.BlocksDeliver(it.Message.Topic, len(it.Message.Payload))
		if !async && (blocks || n > most) {
			c.send(time.Now()) // permitted messages do not wait for the next answer
			c.spawn(c.callOnDeliverAsync)
			return
		}
		d.Message, d.QoS, d.Retain, d.Record = it.Message, it.Delivery.QoS, it.Delivery.Retain,
			c.recorder(it.Message.Topic)
		v, as := c.srv.mayDeliver(context.Background(), chain, &d, async)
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
		c.checkPermissions(now)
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
