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
// It drops those that this connection may not receive. For QoS 2 the client may hold the packet identifier, which must not
// name another message before both sides have finished with it. Such a message is released instead.
//
// Spec: MQTT 5.0 §4.4 [MQTT-4.4.0-1], §3.1.2.11.4 [MQTT-3.1.2-24], [MQTT-3.1.2-25].
func (m *Machine) retransmit(now time.Time, b *store.Batch) {
	type drop struct {
		id     uint16
		reason mqtt.DropReason
	}
	var drops []drop
	defer func() { // this changes the list
		for _, d := range drops {
			m.end(m.st.window.find(d.id), d.reason, b)
		}
	}()
	list := m.st.window.all()
	for i := range list {
		f := &list[i]
		if f.onWire || f.step == stepDone {
			continue
		}
		if !m.hasQuota() || !m.mayAssign() || m.out.pending() >= softOutput || f.missing() || m.Paused() {
			return
		}
		if reason, refused := m.refusesAgain(now, f); refused {
			m.paceDrop(now, &f.item, b, len(drops)+1)
			if f.awaited() != awaitsPubrec {
				drops = append(drops, drop{f.id(), reason})
				continue
			}
			f.step = stepReleased
			m.st.putRelease(f, b)
		}
		if f.undecided() && m.needsVerdicts {
			return
		}
		f.decided = true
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

// refusesAgain reports whether the PUBLISH of a message in flight must not be repeated, and why.
func (m *Machine) refusesAgain(now time.Time, f *inflight) (reason mqtt.DropReason, refused bool) {
	switch {
	case f.step == stepReleased:
		return reason, false
	case m.forbidden(&f.item):
		return mqtt.DropNoPermission, true
	case f.sent == withheld:
		return mqtt.DropHook, true
	case f.undecided() && m.needsVerdicts: // the hook may make it fit
		return reason, false
	default:
		return mqtt.DropTooLarge, !m.fits(now, &f.item.Delivery, f.out())
	}
}

// sendAgain repeats one packet of a message in flight.
func (m *Machine) sendAgain(now time.Time, f *inflight) {
	switch f.step {
	case stepSent:
		m.encode(now, &f.item.Delivery, f.out(), f.id(), true)
	case stepReleased:
		m.send(&packet.Pubrel{PacketID: f.id()})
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
