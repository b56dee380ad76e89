package session

import (
	"time"

	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/broker/store"
)

// retransmit resends the messages in flight after a reconnect: PUBLISH with DUP, PUBREL, in the original order
// and within the quota.
//
// Spec: MQTT 5.0 §4.4 [MQTT-4.4.0-1].
func (m *Machine) retransmit(now time.Time, b *store.Batch) {
	list := m.st.window.all()
	for i := range list {
		f := &list[i]
		if f.onWire || f.step == stepDone {
			continue
		}
		if !m.hasQuota() || m.out.pending() >= softOutput || f.missing() || m.RateLimited() {
			return
		}
		if f.step != stepReleased && m.forbidden(&f.item) {
			m.dropForbidden(b)
			m.retransmit(now, b) // the list has changed
			return
		}
		if f.undecided() {
			if m.needsVerdicts {
				return
			}
			f.decided = true
		}
		m.putOnWire(now, f)
		m.countForRate(now)
		if f.step == stepAssigning { // never sent, and perhaps never stored
			m.assign(f, b)
			continue
		}
		m.sendAgain(now, f)
	}
	m.resume = false
}

// dropOversized drops the messages in flight that are larger than the client accepts on this
// connection. For QoS 2 the client may hold the packet identifier, which must not name another
// message before both sides have finished with it. Such a message is released instead.
//
// Spec: MQTT 5.0 §3.1.2.11.4 [MQTT-3.1.2-24], [MQTT-3.1.2-25].
func (m *Machine) dropOversized(now time.Time, b *store.Batch) {
	if m.maxPacket == 0 {
		return
	}
	var gone []uint16
	m.st.window.each(func(f *inflight) {
		switch {
		case f.step == stepReleased || m.fits(now, &f.item.Delivery, f.out()):
		case f.awaited() == awaitsPubrec:
			f.step = stepReleased
			m.st.putRelease(f, b)
		default:
			gone = append(gone, f.id())
		}
	})
	for _, id := range gone {
		m.end(m.st.window.find(id), mqtt.DropTooLarge, b)
	}
}

// sendAgain repeats one packet of a message in flight.
func (m *Machine) sendAgain(now time.Time, f *inflight) {
	switch f.step {
	case stepSent:
		m.encode(now, &f.item.Delivery, f.out(), f.id(), true)
	case stepReleased:
		m.send(&packet.Pubrel{Ack: packet.Ack{PacketID: f.id()}})
	}
}

// retry sends again what has been unacknowledged for a retry interval. 3.x clients only.
func (m *Machine) retry(now time.Time) {
	x := m.ensureExtra()
	mark := x.retryMark
	m.st.window.each(func(f *inflight) {
		if f.seq < mark && f.onWire && (f.step == stepSent && !x.suspended && !m.forbidden(&f.item) || f.step == stepReleased) {
			m.sendAgain(now, f)
		}
	})
	x.retryMark = m.st.window.end()
	x.nextRetry = now.Add(m.params.RetryInterval)
}
