package bridge

import (
	"slices"
	"sync"

	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
)

// ackQueue acknowledges the incoming messages of a connection in the order of their arrival, whether they are published,
// dropped or stored as dead letters. Safe for concurrent use.
//
// Spec: MQTT 5.0 §4.6 [MQTT-4.6.0-2], [MQTT-4.6.0-3].
type ackQueue struct {
	send    func(packet.Packet) // does not block
	drained chan struct{}       // signaled when half of tenantAnswers are left; capacity 1

	mu     sync.Mutex
	unsent []*pendingAck
	local  []*pendingAck // those that wait for the local broker
}

type pendingAck struct {
	id    uint16
	qos   mqtt.QoS
	code  mqtt.ReasonCode
	ready bool
}

// reserve returns the place of a message in the order, for finish. It is nil with QoS 0.
func (q *ackQueue) reserve(p *packet.Publish) *pendingAck {
	if p.QoS == mqtt.AtMostOnce {
		return nil
	}
	a := &pendingAck{id: p.PacketID, qos: p.QoS}
	q.mu.Lock()
	defer q.mu.Unlock()
	q.unsent = append(q.unsent, a)
	return a
}

// discarded acknowledges a message that is not kept. With QoS 2, its PUBREL is answered like any unknown one.
func (q *ackQueue) discarded(p *packet.Publish) { q.finish(q.reserve(p)) }

// forwarded reserves the place of a message that goes to the local broker.
func (q *ackQueue) forwarded(p *packet.Publish) {
	if a := q.reserve(p); a != nil {
		q.mu.Lock()
		defer q.mu.Unlock()
		q.local = append(q.local, a)
	}
}

// answered finishes a forwarded message with the local broker's PUBACK or PUBREC.
func (q *ackQueue) answered(answer packet.Ack) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if i := slices.IndexFunc(q.local, func(a *pendingAck) bool { return a.id == answer.PacketID }); i >= 0 {
		a := q.local[i]
		copy(q.local[1:], q.local[:i]) // i is usually 0
		q.local, a.code = q.local[1:], answer.Code
		q.finishLocked(a)
	}
}

// finish sends an acknowledgement as soon as all earlier ones are sent. a may be nil.
func (q *ackQueue) finish(a *pendingAck) {
	if a != nil {
		q.mu.Lock()
		defer q.mu.Unlock()
		q.finishLocked(a)
	}
}

func (q *ackQueue) finishLocked(a *pendingAck) {
	for a.ready = true; len(q.unsent) > 0 && q.unsent[0].ready; q.unsent = q.unsent[1:] {
		if len(q.unsent) == tenantAnswers/2 {
			signal(q.drained)
		}
		first := q.unsent[0]
		if ack := (packet.Ack{PacketID: first.id, Code: first.code}); first.qos == mqtt.AtLeastOnce {
			q.send(&packet.Puback{Ack: ack})
		} else {
			q.send(&packet.Pubrec{Ack: ack})
		}
	}
}

// pending returns the number of messages that wait for their acknowledgements.
func (q *ackQueue) pending() int {
	q.mu.Lock()
	defer q.mu.Unlock()
	return len(q.unsent)
}
