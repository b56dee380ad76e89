package session

import (
	"sync"
	"time"

	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
)

// Tally counts what the machine did since the last TakeTally. Owned by the machine until TakeTally,
// then by the caller until Free.
type Tally struct {
	Sent      [16]uint32 // packets by packet.Type
	Codes     []Coded    // of the packets above that carry a code other than success, and of every DISCONNECT and AUTH
	Drops     []Drop
	Completed uint32     // deliveries: QoS 0 written to the output, QoS 1 and 2 acknowledged
	Unknown   [16]uint32 // acknowledgements of an unknown packet identifier, by packet.Type
	Unknowns  uint32     // sum of Unknown
	Arrivals  Arrivals
	Traced    []Traced

	ids []uint32 // scratch memory for the subscription identifiers of a PUBLISH
}

// Traced is a PUBLISH or an acknowledgement of a message with a mqtt.Trace.
type Traced struct {
	Message *mqtt.Message
	Sent    time.Time // when it was put into the output; zero for an acknowledgement
	Dup     bool
}

func (t *Tally) trace(x Traced) { t.Traced = append(t.Traced, x) }

// Arrivals describes the messages with a mqtt.Message.Received that were put into the output, apart from retransmissions.
type Arrivals struct {
	First, Last int64 // Received
	Count       int64
}

// published counts n PUBLISH packets. received is 0 if they are not to be timed.
func (t *Tally) published(n int, received int64) {
	t.Sent[packet.TypePublish] += uint32(n)
	if a := &t.Arrivals; received != 0 {
		if a.Count == 0 {
			a.First = received
		}
		a.Last, a.Count = received, a.Count+int64(n)
	}
}

var tallies = sync.Pool{New: func() any { return new(Tally) }}

// ensureTally returns the current tally.
func (m *Machine) ensureTally() *Tally {
	if m.tally == nil {
		m.tally = tallies.Get().(*Tally)
	}
	return m.tally
}

// maxScratch is how many elements of its slices a tally keeps for reuse.
const maxScratch = 256

// Free returns the tally to the pool. The caller first sets slices that it keeps to nil.
func (t *Tally) Free() {
	clear(t.Drops)
	next := Tally{Codes: t.Codes[:0], Drops: t.Drops[:0], ids: t.ids[:0]}
	if cap(next.Codes) > maxScratch || cap(next.Drops) > maxScratch || cap(next.ids) > maxScratch {
		next = Tally{}
	}
	*t = next
	tallies.Put(t)
}

// Coded is one packet sent with a reason code.
type Coded struct {
	Type packet.Type
	Code mqtt.ReasonCode
}

// Drop is one message discarded on purpose.
type Drop struct {
	Item   mqtt.Queued
	Reason mqtt.DropReason
}

// ForOtherMember reports whether the message is of a share group, and only this member may not receive it. It is still in the store.
func (d Drop) ForOtherMember() bool {
	return d.Reason == mqtt.DropNoPermission && d.Item.Delivery.Share != nil
}

func (t *Tally) code(typ packet.Type, code mqtt.ReasonCode) {
	t.Codes = append(t.Codes, Coded{typ, code})
}

func (t *Tally) drop(it mqtt.Queued, r mqtt.DropReason) {
	t.Drops = append(t.Drops, Drop{it, r})
}

func (t *Tally) unknown(typ packet.Type) {
	t.Unknown[typ]++
	t.Unknowns++
}

// TakeTally returns the counts since the last call, or nil if there are none.
func (m *Machine) TakeTally() (t *Tally) {
	t, m.tally = m.tally, nil
	return t
}
