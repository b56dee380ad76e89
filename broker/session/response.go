package session

import (
	"sync"

	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
)

// Slot names a pending response. A PUBLISH of QoS 0 has none: 0.
type Slot uint64

// response is a response to a packet. It waits for the broker's decision, a commit, or the
// responses before it.
type response struct {
	kind  packet.Type
	id    uint16
	code  mqtt.ReasonCode
	ready bool
	full  packet.Packet // SUBACK, UNSUBACK, or an acknowledgement with more than a code
}

// responses are the pending responses. They are sent in the order of the packets that they answer. Guarded
// by the client's lock; nil is empty.
//
// Spec: MQTT 5.0 §4.6 [MQTT-4.6.0-2], [MQTT-4.6.0-3], [MQTT-4.6.0-4].
type responses struct {
	list []response
	head int
	base Slot // the slot before list[0]
}

// responsePool holds unused lists: a machine has one only while responses are pending.
var responsePool = sync.Pool{New: func() any { return new(responses) }}

// maxSpareResponses is the largest capacity of a list in responsePool.
const maxSpareResponses = 2048

// expect adds a pending response.
func (m *Machine) expect(kind packet.Type, id uint16) Slot {
	r := m.responses
	if r == nil {
		r = responsePool.Get().(*responses)
		r.base, m.responses = Slot(m.slots), r
	}
	r.list = append(r.list, response{kind: kind, id: id})
	return r.base + Slot(len(r.list))
}

// HasResponses reports whether responses to the client's packets are pending.
func (m *Machine) HasResponses() bool { return !m.responses.empty() }

// Crowded reports whether the client has as many unacknowledged messages as the receive maximum
// allows, and responses are pending. Then no further packet is read.
//
// Spec: MQTT 5.0 §4.9.
func (m *Machine) Crowded() bool {
	return int(m.awaiting) >= m.params.ReceiveMaximum && !m.responses.empty()
}

// empty reports whether no response is pending.
func (r *responses) empty() bool { return r == nil || r.head == len(r.list) }

// get returns the response of a slot, nil if it has been sent.
func (r *responses) get(s Slot) *response {
	if r == nil {
		return nil
	}
	if i := int(s-r.base) - 1; s > r.base && i >= r.head && i < len(r.list) {
		return &r.list[i]
	}
	return nil
}

// pop removes and returns the first response if it is ready.
func (r *responses) pop() (response, bool) {
	if r.empty() || !r.list[r.head].ready {
		return response{}, false
	}
	x := r.list[r.head]
	r.list[r.head] = response{}
	r.head++
	switch {
	case r.head == len(r.list):
		r.base += Slot(len(r.list))
		r.list, r.head = r.list[:0], 0
		if cap(r.list) > maxSpareResponses {
			r.list = nil
		}
	case r.head > 64 && r.head > len(r.list)/2:
		n := copy(r.list, r.list[r.head:])
		clear(r.list[n:])
		r.base += Slot(r.head)
		r.list, r.head = r.list[:n], 0
	}
	return x, true
}

// pending reports whether a response of that kind and packet identifier is pending.
func (r *responses) pending(kind packet.Type, id uint16) bool {
	if r == nil {
		return false
	}
	for i := r.head; i < len(r.list); i++ {
		if r.list[i].kind == kind && r.list[i].id == id {
			return true
		}
	}
	return false
}

// Respond answers a PUBLISH, PUBREC or PUBREL with code. Only 5.0 clients see a code other than
// Success. It sends all responses that are ready.
func (m *Machine) Respond(s Slot, code mqtt.ReasonCode, reason string) {
	r := m.responses.get(s)
	if r == nil {
		return
	}
	r.code, r.ready = code, true
	if reason != "" && !m.noProblemInfo && m.version == mqtt.V5 {
		r.full = acknowledgement(r.kind, packet.Ack{PacketID: r.id, Code: code, ReasonString: reason})
	}
	m.answer()
}

// RespondBurst is Respond for n slots from first on.
func (m *Machine) RespondBurst(first Slot, n int, code mqtt.ReasonCode) {
	for i := range n {
		if r := m.responses.get(first + Slot(i)); r != nil {
			r.code, r.ready = code, true
		}
	}
	m.answer()
}

// acknowledgement makes the packet of a kind.
func acknowledgement(t packet.Type, a packet.Ack) packet.Packet {
	switch t {
	case packet.TypePuback:
		return &packet.Puback{Ack: a}
	case packet.TypePubrec:
		return &packet.Pubrec{Ack: a}
	case packet.TypePubrel:
		return &packet.Pubrel{Ack: a}
	}
	return &packet.Pubcomp{Ack: a}
}

// answer sends the responses at the head that are ready.
func (m *Machine) answer() {
	if m.phase < Connected || m.phase == Ended {
		return
	}
	for {
		r, ok := m.responses.pop()
		if !ok {
			break
		}
		if r.full != nil {
			m.send(r.full)
		} else {
			m.acknowledge(r.kind, r.id, r.code)
		}
		if r.code != mqtt.Success {
			m.ensureTally().code(r.kind, r.code)
		}
		m.answered(r)
	}
	if r := m.responses; r != nil && r.empty() {
		m.slots, m.responses = uint32(r.base), nil
		responsePool.Put(r)
	}
}

// answered updates the count against the receive maximum after a response was sent.
func (m *Machine) answered(r response) {
	switch r.kind {
	case packet.TypePuback, packet.TypePubcomp:
		m.awaiting = max(0, m.awaiting-1)
	case packet.TypePubrec:
		if r.code.IsError() { // see Forget
			m.awaiting = max(0, m.awaiting-1)
		}
	}
}
