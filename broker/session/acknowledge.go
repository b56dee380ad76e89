package session

import (
	"time"

	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/broker/store"
)

// AckObserver learns which deliveries the client has accepted: with PUBACK for QoS 1, and with the first PUBREC
// for QoS 2. It must not block or call the machine.
type AckObserver interface {
	Acknowledged(it *mqtt.Queued)
}

// ObserveAcks makes Receive and Acknowledge call o.
func (m *Machine) ObserveAcks(o AckObserver) { m.ensureExtra().acks = o }

// accepted tells the AckObserver that the client has accepted a message.
func (m *Machine) accepted(f *inflight) {
	if msg := f.item.Message; m.st.window.traced && msg.Trace != nil {
		m.ensureTally().trace(Traced{Message: msg})
	}
	if m.extra != nil && m.extra.acks != nil {
		m.extra.acks.Acknowledged(&f.item)
	}
}

// puback completes an outgoing QoS 1 message, see effects.
//
// Spec: MQTT 5.0 §3.4, §4.3.2.
func (m *Machine) puback(p *packet.Puback, b *store.Batch) error {
	f, action := m.acknowledged(packet.TypePuback, p.PacketID)
	if action != completes {
		return m.unexpectedAck(packet.TypePuback, p.PacketID, action)
	}
	m.complete(f, p.Code, b)
	return nil
}

// complete ends a message in flight: delivered, or refused by the client.
//
// Spec: MQTT 5.0 §4.4 (no retransmission after an error code).
func (m *Machine) complete(f *inflight, code mqtt.ReasonCode, b *store.Batch) {
	if m.completeFed(f, code) {
		return
	}
	if code.IsError() {
		m.end(f, mqtt.DropClientRejected, b)
		return
	}
	if f.item.Delivery.QoS == mqtt.AtLeastOnce {
		m.accepted(f)
	}
	if m.st.stored || f.item.Delivery.Share != nil {
		m.st.complete(f.item, true, b)
		f.countRead(b)
	}
	m.remove(f)
	m.ensureTally().Completed++
}

// end drops a message in flight.
func (m *Machine) end(f *inflight, r mqtt.DropReason, b *store.Batch) {
	ended := *f
	m.remove(f)
	m.Drop(ended.item, r, b)
	ended.countRead(b)
}

// remove takes a message out of those in flight.
func (m *Machine) remove(f *inflight) {
	if f.onWire {
		m.onWire--
	}
	m.st.window.done(f)
}

// pubrec answers the first half of an outgoing QoS 2 message with PUBREL, for a persistent session after
// the release is stored; see effects. One with an error ends the message.
//
// Spec: MQTT 5.0 §3.5, §4.3.3 [MQTT-4.3.3-4].
func (m *Machine) pubrec(p *packet.Pubrec, b *store.Batch) (Event, error) {
	f, action := m.acknowledged(packet.TypePubrec, p.PacketID)
	if action == unknown || action == violates {
		err := m.unexpectedAck(packet.TypePubrec, p.PacketID, action)
		if err == nil && !p.Code.IsError() {
			code := mqtt.Success
			if m.version == mqtt.V5 {
				code = mqtt.PacketIDNotFound
			}
			m.Respond(m.expect(packet.TypePubrel, p.PacketID), code, "")
		}
		return Event{}, err
	}
	if p.Code.IsError() {
		m.complete(f, p.Code, b)
		return Event{}, nil
	}
	if action == repeats {
		if !m.responses.pending(packet.TypePubrel, p.PacketID) {
			m.Respond(m.expect(packet.TypePubrel, p.PacketID), mqtt.Success, "")
		}
		return Event{}, nil
	}
	slot := m.expect(packet.TypePubrel, p.PacketID)
	m.release(f)
	if !m.st.stored {
		m.Respond(slot, mqtt.Success, "")
		return Event{}, nil
	}
	m.st.putRelease(f, b)
	b.Sync = true
	return Event{Kind: WantCommit, Slot: slot}, nil
}

// release notes that the client has a QoS 2 message. PUBREL is about to be sent, so this connection need
// not retransmit anything for it.
func (m *Machine) release(f *inflight) {
	m.accepted(f)
	f.step = stepReleased
	if !f.onWire {
		f.onWire = true
		m.onWire++
	}
}

// pubcomp completes an outgoing QoS 2 message, see effects.
//
// Spec: MQTT 5.0 §3.7, §4.3.3.
func (m *Machine) pubcomp(p *packet.Pubcomp, b *store.Batch) error {
	f, action := m.acknowledged(packet.TypePubcomp, p.PacketID)
	if action != completes {
		return m.unexpectedAck(packet.TypePubcomp, p.PacketID, action)
	}
	// An error here says that the client does not know the identifier: the message has reached it before,
	// unless it was released without being sent, see retransmit.
	switch {
	case p.Code.IsError() && f.sent == withheld:
		m.end(f, mqtt.DropHook, b)
	case p.Code.IsError() && !m.fits(time.Time{}, &f.item.Delivery, f.out()):
		m.end(f, mqtt.DropTooLarge, b)
	default:
		m.complete(f, mqtt.Success, b)
	}
	return nil
}

// acknowledged returns the effect of an acknowledgement, and the message in flight that it
// concerns.
func (m *Machine) acknowledged(t packet.Type, id uint16) (*inflight, effect) {
	f := m.st.window.find(id)
	if f != nil {
		m.st.window.progress = m.lastReceive
		if timer := &m.st.window.timer; timer.id == id && f.onWire {
			timer.stop(m.lastReceive)
		}
	}
	return f, effects[t][f.awaited()]
}

// unexpectedAck counts an acknowledgement that neither completes nor releases a message. It returns
// an error, which ends the connection, if the acknowledgement violates the protocol.
func (m *Machine) unexpectedAck(t packet.Type, id uint16, action effect) error {
	m.ensureTally().unknown(t)
	if action != violates {
		return nil
	}
	due := awaitedNames[m.st.window.find(id).awaited()]
	return mqtt.Errorf("session: acknowledge", mqtt.ProtocolError, "%s for packet identifier %d, which needs %s", t, id, due)
}

// Acknowledge takes acknowledgements as Receive would take each of them, and returns how many. The
// next one needs Receive.
//
// Spec: MQTT 5.0 §3.4 to §3.7, §4.3.
func (m *Machine) Acknowledge(now time.Time, acks packet.Acks, b *store.Batch) (n int) {
	if acks.Len() == 0 || !mayArrive(m.phase, acks.Type()) {
		return 0
	}
	m.lastReceive = m.Since(now)
	for n < acks.Len() && m.fastAck(acks.Type(), acks.ID(n), b) {
		n++
	}
	return n
}

// fastAck processes one acknowledgement if it is expected and its answer needs no commit.
func (m *Machine) fastAck(t packet.Type, id uint16, b *store.Batch) bool {
	answers := !m.st.stored && m.responses.empty() // at once
	if t == packet.TypePubrel {
		return answers && m.fastPubrel(id)
	}
	switch f, action := m.acknowledged(t, id); {
	case action == completes:
		m.complete(f, mqtt.Success, b)
	case action == releases && answers:
		m.release(f)
		m.acknowledge(packet.TypePubrel, id, mqtt.Success)
	default:
		return false
	}
	return true
}

// fastPubrel is the fast path of pubrel.
func (m *Machine) fastPubrel(id uint16) bool {
	if !m.st.inbound.has(id) {
		return false
	}
	m.st.inbound.remove(id)
	m.awaiting = max(0, m.awaiting-1)
	m.acknowledge(packet.TypePubcomp, id, mqtt.Success)
	return true
}
