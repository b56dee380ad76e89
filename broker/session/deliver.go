package session

import (
	"time"

	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/broker/session/queue"
	"github.com/lunemq/lunemq/broker/store"
)

// softOutput is how many bytes are encoded ahead of the socket from the queue;
// the rest waits unencoded.
const softOutput = 64 << 10

// Deliver sends one message to the client if it may go at once, and queues it otherwise. A message
// that b stores waits in the queue until b is submitted. If messages need verdicts, each waits for
// its own. Drops are tallied, and b gets what completes them in the store.
func (m *Machine) Deliver(now time.Time, it mqtt.Queued, b *store.Batch) {
	if !m.needsVerdicts && m.st.Queue.Len() == 0 && !m.resume && m.st.backlog.len() == 0 && !m.Paused() {
		if it.Delivery.QoS == mqtt.AtMostOnce && m.assigning == 0 {
			if m.out.pending() < int(m.cfg.MaxOutputBytes) {
				m.emit(now, &it, nil, b)
				return
			}
			if !m.cfg.queuesQoS0() {
				m.ensureTally().drop(it, mqtt.DropOutputFull)
				return
			}
		}
		kept := it.Ticket != nil || m.storesIDFirst(it.Delivery.QoS)
		if !kept && m.maySend(it.Delivery.QoS) && m.out.pending() < softOutput && !m.overtakes(it.Delivery.QoS) {
			m.emit(now, &it, nil, b)
			return
		}
	}
	l := m.limits(it.Delivery.QoS)
	if m.needsVerdicts && it.Delivery.QoS == mqtt.AtMostOnce && m.hasQuota() &&
		m.st.Queue.Bytes()+m.out.pending() >= int(m.cfg.MaxOutputBytes) {
		if !m.cfg.queuesQoS0() {
			m.ensureTally().drop(it, mqtt.DropOutputFull)
			return
		}
		l = m.params.Online
	}
	if m.st.backlog.len() == 0 && ensure(&m.st.Queue).Put(&it, l) {
		return
	}
	if d, ok := m.st.Push(it, l); !ok {
		m.Drop(d, mqtt.DropQueueFull, b)
	}
}

// Overflow is Deliver for a queue that must not grow. It drops the message for the given reason, or with lifo the oldest one.
func (m *Machine) Overflow(it mqtt.Queued, r mqtt.DropReason, b *store.Batch) {
	l := m.params.Online
	l.Messages = m.st.Queue.Len()
	if d, ok := m.st.Push(it, l); !ok {
		m.Drop(d, r, b)
	}
}

// InMemory returns the number and size of the queued messages that are in memory.
func (m *Machine) InMemory() (messages, bytes int) {
	if m.st == nil {
		return 0, 0
	}
	return m.st.Queue.Len(), m.st.Queue.Bytes()
}

// Outstanding returns the number of queued messages, and of those that were sent on this connection and are not completed.
func (m *Machine) Outstanding() (queued, inflight int) {
	queued, _ = m.st.Queued()
	return queued, int(m.onWire)
}

// LastProgress returns since when the client has had messages in flight without acknowledging any. It must have some.
func (m *Machine) LastProgress() time.Time { return m.opened.Add(m.st.window.progress) }

// TakesBurst reports whether DeliverBurst may be called for a burst of QoS 0: Deliver would send each of its messages at
// once. A large payload needs Deliver, which shares it, unless this is its only receiver and gets the packet verbatim.
func (m *Machine) TakesBurst(now time.Time, burst *packet.Burst, d mqtt.Delivery) bool {
	if m.needsVerdicts || m.assigning > 0 || m.Backlogged() || m.st.Restricted() || m.params.DeliveryRate > 0 || burst.Template.Expired(now) {
		return false
	}
	growth := 0 // of a packet, at most
	if !m.Verbatim(burst, d) {
		growth = len(burst.Template.Topic) + len(burst.Template.Properties) + maxHeaderGrowth
	}
	return (!burst.Shared && growth == 0 || !m.refersTo(burst.Template.Mountpoint, burst.Largest+growth)) && m.accepts(burst.Largest+growth) &&
		m.out.pending()+len(burst.Packets)+growth*burst.Count <= int(m.cfg.MaxOutputBytes)
}

// maxHeaderGrowth bounds the bytes that a topic alias, a subscription identifier and longer length fields add to a PUBLISH.
const maxHeaderGrowth = 16

// Verbatim reports whether the client gets the packets of a burst as the publisher has sent them.
func (m *Machine) Verbatim(burst *packet.Burst, d mqtt.Delivery) bool {
	return burst.Verbatim && burst.V5 == (m.version == mqtt.V5) && d.SubscriptionID == 0 && m.aliasMax == 0
}

// DeliverBurst puts a burst into the output, apart from the first gone bytes of a verbatim one, which were already written.
func (m *Machine) DeliverBurst(now time.Time, burst *packet.Burst, d mqtt.Delivery, gone int) {
	m.ensureTally().Completed += uint32(burst.Count)
	if !m.Verbatim(burst, d) {
		msg := *burst.Template
		for _, payload := range burst.Payloads() {
			msg.Payload = payload
			m.encodeAs(now, &d, &msg, 0, false, false) // the payload is in the publisher's read buffer
		}
		return
	}
	if gone < len(burst.Packets) {
		out := ensure(&m.out)
		out.own = append(out.own, burst.Packets[gone:]...)
	}
	m.tally.published(burst.Count, burst.Template.Received)
}

// MaxInflight returns the number of messages of QoS 1 and 2 that may be sent and not completed.
func (m *Machine) MaxInflight() int { return m.params.MaxInflight }

// hasQuota reports whether the send quota allows one more message of QoS 1 or 2.
//
// Spec: MQTT 5.0 §4.9.
func (m *Machine) hasQuota() bool {
	return int(m.onWire) < m.params.MaxInflight && (m.onWire == 0 || !m.st.Confined || !m.st.stored) &&
		(m.onWire < smallWindow || m.params.Online.Bytes == 0 || m.st.window.bytes < m.params.Online.Bytes)
}

// smallWindow is the number of messages in flight from which max_queue_bytes also limits their size.
const smallWindow = 100

// putOnWire counts a message that is sent for the first time on this connection.
func (m *Machine) putOnWire(now time.Time, f *inflight) {
	if m.onWire == 0 {
		m.st.window.progress = m.Since(now)
	}
	if t := &m.st.window.timer; t.id == 0 || m.onWire == 0 {
		t.id, t.sent = f.id(), m.Since(now)
	}
	m.onWire++
	f.onWire = true
}

// limits returns the queue's limits for one more message of that QoS. Messages that the next Flow
// sends do not count, nor do messages of QoS 0 that wait only for a verdict. Of the latter, as many
// bytes may wait as in the output.
func (m *Machine) limits(q mqtt.QoS) queue.Limits {
	l := m.params.Online
	if l.Messages < 0 {
		return l
	}
	l.Messages += max(0, m.params.MaxInflight-m.st.window.len())
	switch {
	case !m.needsVerdicts:
	case q > mqtt.AtMostOnce:
		l.Messages += m.st.Queue.AtMostOnce()
	case m.hasQuota():
		l.Messages = -1
	}
	return l
}

// Limits returns the limits of the queue, apart from messages in flight.
func (m *Machine) Limits() queue.Limits { return m.params.Online }

// HasRoom reports whether the queue takes n more messages of usual size.
func (m *Machine) HasRoom(n int) bool {
	l := m.st.Bound(m.params.Online)
	queued, bytes := m.st.Queued()
	if m.needsVerdicts {
		queued -= m.st.Queue.AtMostOnce()
	}
	return l.LIFO || (l.Messages < 0 || queued+n <= l.Messages) && (l.Bytes == 0 || bytes < l.Bytes)
}

// Accepts reports whether Deliver drops no further message of usual size, whatever its QoS.
func (m *Machine) Accepts() bool {
	return m.HasRoom(1) && m.st.Queue.Bytes()+m.out.pending() < int(m.cfg.MaxOutputBytes)
}

// Drop tallies a dropped message and completes it in the store, unless Drop.ForOtherMember leaves that to the caller.
func (m *Machine) Drop(it mqtt.Queued, r mqtt.DropReason, b *store.Batch) {
	m.ensureTally().drop(it, r)
	if !(Drop{it, r}).ForOtherMember() {
		m.st.complete(it, true, b)
	}
}

// maySend reports whether one more message of that QoS may be sent.
func (m *Machine) maySend(q mqtt.QoS) bool {
	return !m.Paused() && (q == mqtt.AtMostOnce || m.hasQuota() && m.st.window.len() < maxID)
}

// overtakes reports whether a message of that QoS would overtake one that waits until its packet
// identifier is stored.
func (m *Machine) overtakes(q mqtt.QoS) bool { return m.assigning > 0 && q == mqtt.AtMostOnce }

// storesIDFirst reports whether a message is sent only once its packet identifier is stored: with QoS 2,
// and with QoS 1 if it would otherwise overtake such a message.
func (m *Machine) storesIDFirst(q mqtt.QoS) bool {
	return (q == mqtt.ExactlyOnce || q == mqtt.AtLeastOnce && m.assigning > 0) && (m.st.stored || m.st.GroupQueue() != nil)
}

// Flow encodes as many messages as quota and output allow: first those in flight before a
// reconnect, then the queue. Messages without a verdict that need one stay in the queue.
//
// For QoS 2 messages of a persistent session, and QoS 1 messages right behind them, it puts packet
// identifiers into b, and returns true. The caller calls Assigned once b is committed.
func (m *Machine) Flow(now time.Time, b *store.Batch) (assigns bool) {
	if m.phase < Connected || m.phase == Ended {
		return false
	}
	if m.resume && !m.Suspended() {
		m.retransmit(now, b)
	}
	for {
		it := m.next()
		if it == nil || m.awaitsVerdict(it.Message) && !it.Message.Expired(now) {
			break
		}
		if !m.emit(now, it, nil, b) {
			m.paceDrop(now, it, b, 0)
		}
		m.st.Queue.Skip(m.params.Online.LIFO)
	}
	assigns, m.assigns = m.assigns, false
	return assigns
}

// next returns the head of the queue if it may be sent now, otherwise nil. The pointer is valid
// until the queue changes.
func (m *Machine) next() *mqtt.Queued {
	if m.resume || m.out.pending() >= softOutput {
		return nil
	}
	it := m.st.Queue.Next(m.params.Online.LIFO)
	if it == nil || it.Ticket.Held() || !m.mayAssign() || !m.maySend(it.Delivery.QoS) || m.overtakes(it.Delivery.QoS) {
		return nil
	}
	return it
}

// emit sends one message, or its replacement sent if that is not nil. It drops a message that has expired,
// is forbidden or too large, and then returns false. It does not change the queue.
func (m *Machine) emit(now time.Time, it *mqtt.Queued, sent *mqtt.Message, b *store.Batch) bool {
	msg := it.Message
	if msg.Expired(now) { // [MQTT-3.3.2-5]
		m.Drop(*it, mqtt.DropExpired, b)
		return false
	}
	if m.forbidden(it) {
		m.Drop(*it, mqtt.DropNoPermission, b)
		return false
	}
	if sent != nil {
		msg = sent
	}
	m.countForRate(now)
	if it.Delivery.QoS == mqtt.AtMostOnce {
		if !m.encode(now, &it.Delivery, msg, 0, false) {
			m.ensureTally().drop(*it, mqtt.DropTooLarge)
			return false
		}
		m.ensureTally().Completed++
		return true
	}
	if !m.fits(now, &it.Delivery, msg) { // [MQTT-3.1.2-25]
		m.Drop(*it, mqtt.DropTooLarge, b)
		return false
	}
	storeFirst := m.storesIDFirst(it.Delivery.QoS)
	s := stepSent
	if storeFirst {
		s = stepAssigning
	}
	// With queue_type lifo the sequence would jump with every message.
	w := ensure(&m.st.window)
	f, derived := w.add(it, s, !m.params.Online.LIFO)
	m.putOnWire(now, f)
	f.decided, f.sent = true, sent
	if storeFirst {
		m.assign(f, b)
		return true
	}
	if !derived && m.st.stored { // nothing waits for it
		m.st.putIdentifier(f, b)
	}
	m.encode(now, &it.Delivery, msg, f.id(), w.mayRepeat(it))
	return true
}

// assign puts the packet identifier of a message into b; Assigned sends the message.
func (m *Machine) assign(f *inflight, b *store.Batch) {
	m.assigning++
	m.assigns = true
	m.st.putIdentifier(f, b)
	b.Sync = true
}

// Assigned sends the messages that waited until their packet identifiers were stored: those before
// upTo, which Assigning returned.
func (m *Machine) Assigned(now time.Time, upTo uint64) {
	m.st.window.each(func(f *inflight) {
		if f.step == stepAssigning && f.seq < upTo && f.onWire {
			f.step = stepSent
			m.assigning--
			m.encode(now, &f.item.Delivery, f.out(), f.id(), m.st.window.mayRepeat(&f.item))
		}
	})
}

// Assigning returns the argument for Assigned after the commit of the batch that Flow or Deliver
// has just written to.
func (m *Machine) Assigning() uint64 {
	if m.st == nil {
		return 0
	}
	return m.st.window.end()
}

// Fits reports whether the client accepts a packet with that message.
//
// Spec: MQTT 5.0 §3.1.2.11.4 [MQTT-3.1.2-24].
func (m *Machine) Fits(now time.Time, it mqtt.Queued) bool {
	return m.fits(now, &it.Delivery, it.Message)
}

// trim applies max_online_messages to the backlog of a client that returns.
func (m *Machine) trim(b *store.Batch) {
	st, limit := m.st, m.params.Online
	if n, _ := st.Queued(); st.backlog.len() > 0 {
		if limit.Messages >= 0 {
			st.backlog.drop = max(0, n-limit.Messages)
		}
		return
	}
	st.Queue.Trim(limit, m.batchLimit, func(it mqtt.Queued) { m.Drop(it, mqtt.DropQueueFull, b) })
}
