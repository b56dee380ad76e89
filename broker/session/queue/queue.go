package queue

import (
	"math/bits"

	"github.com/lunemq/lunemq/broker/mqtt"
)

// Limits bound a queue. A queue over a lowered limit keeps what it has until
// Trim.
type Limits struct {
	Messages int // -1 = unlimited, 0 = takes nothing
	Bytes    int // sum of mqtt.Message.Size, 0 = unlimited
	// StoredBytes replaces Bytes for a queue that continues in the store, unless it is 0.
	StoredBytes int
	// Spills is set in the limits of a connected client whose queue may continue in the store.
	Spills bool
	LIFO   bool // newest first, and the oldest makes room; else the arriving message is refused
	// KeepsBacklog is set in the limits of an offline queue that keeps what it had when the connection ended. If that is
	// more than Messages, the limit applies to further messages.
	KeepsBacklog bool
}

// Override has the offline limits of a session that differ from the settings, because a plugin has chosen them. It is stored with the
// session. The zero value changes nothing.
type Override uint32

// The lowest bits of an Override. Above them is Messages + 2, or 0.
const (
	overrideType Override = 1 << iota
	overrideLIFO
	overrideKeepsBacklog
	overrideMessages
)

// OverrideOf returns the Override that applies the number of messages, the type, or both, of l.
func OverrideOf(l Limits, messages, queueType bool) (o Override) {
	if messages {
		o = overrideMessages * Override(min(max(l.Messages, -1), int(^Override(0)/overrideMessages)-2)+2)
		if l.KeepsBacklog {
			o |= overrideKeepsBacklog
		}
	}
	if queueType {
		o |= overrideType
		if l.LIFO {
			o |= overrideLIFO
		}
	}
	return o
}

// Apply returns l with the override.
func (o Override) Apply(l Limits) Limits {
	if o >= overrideMessages {
		l.Messages, l.KeepsBacklog = int(o/overrideMessages)-2, o&overrideKeepsBacklog != 0
	}
	if o&overrideType != 0 {
		l.LIFO = o&overrideLIFO != 0
	}
	return l
}

// Stored returns the limits of a queue that continues in the store.
func (l Limits) Stored() Limits {
	if l.StoredBytes > 0 {
		l.Bytes = l.StoredBytes
	}
	return l
}

// Lifted returns the limits of a queue of the same kind that takes every message.
func (l Limits) Lifted() Limits {
	l.Messages, l.Bytes, l.StoredBytes = -1, 0, 0
	return l
}

// Fits reports whether a queue with count messages of the given total bytes can take one more of the given
// size without a drop.
func (l Limits) Fits(count, bytes, size int) bool {
	return (l.Messages < 0 || count < l.Messages) && (l.Bytes == 0 || bytes+size <= l.Bytes)
}

// Queue is an ordered, bounded list of messages. Owned by the holder of the
// client's lock. The zero value is empty and holds no memory; nil is empty too, but
// takes nothing.
type Queue struct {
	ring  []mqtt.Queued // length is zero or a power of two
	head  int           // index of the oldest
	count int
	bytes int
	qos0  int // of count, those of QoS 0
}

// minRing is the first allocation, in messages.
const minRing = 8

// Len returns the number of messages.
func (q *Queue) Len() int {
	if q == nil {
		return 0
	}
	return q.count
}

// Bytes returns the sum of the messages' sizes.
func (q *Queue) Bytes() int {
	if q == nil {
		return 0
	}
	return q.bytes
}

// AtMostOnce returns the number of messages of QoS 0.
func (q *Queue) AtMostOnce() int {
	if q == nil {
		return 0
	}
	return q.qos0
}

// Push appends a message. If the queue is full, it returns a dropped message and ok = false: with LIFO the
// oldest one, which makes room, and otherwise the new one. A message larger than Limits.Bytes is always
// dropped, and one of QoS 0 never displaces one of a higher QoS.
func (q *Queue) Push(it mqtt.Queued, l Limits) (dropped mqtt.Queued, ok bool) {
	size := it.Message.Size()
	if l.Fits(q.count, q.bytes, size) {
		q.append(it, size)
		return mqtt.Queued{}, true
	}
	if !q.evictsOldest(size, l) || it.Delivery.QoS == mqtt.AtMostOnce && q.ring[q.head].Delivery.QoS > mqtt.AtMostOnce {
		return it, false
	}
	dropped = q.popFront()
	q.append(it, size)
	return dropped, false
}

// Put is like Push if the message fits without a drop. Otherwise it does nothing and returns false.
func (q *Queue) Put(it *mqtt.Queued, l Limits) bool {
	size := it.Message.Size()
	if !l.Fits(q.count, q.bytes, size) {
		return false
	}
	q.grow()
	q.ring[(q.head+q.count)&(len(q.ring)-1)] = *it
	q.added(it.Delivery.QoS, size)
	return true
}

// evictsOldest reports whether the oldest message would be dropped to make room for one of the given size.
func (q *Queue) evictsOldest(size int, l Limits) bool {
	return l.LIFO && q.Len() > 0 && l.Messages != 0 &&
		(l.Bytes == 0 || q.bytes-q.ring[q.head].Message.Size()+size <= l.Bytes)
}

// Takes reports whether Push would put a message of the given size into the queue.
func (q *Queue) Takes(size int, l Limits) bool {
	return l.Fits(q.Len(), q.Bytes(), size) || q.evictsOldest(size, l)
}

// Next returns the message that Pop would take, nil if there is none. It is valid
// until the queue changes.
func (q *Queue) Next(lifo bool) *mqtt.Queued {
	switch {
	case q.Len() == 0:
		return nil
	case lifo:
		return &q.ring[(q.head+q.count-1)&(len(q.ring)-1)]
	}
	return &q.ring[q.head]
}

// Skip removes the message that Next returns.
func (q *Queue) Skip(lifo bool) {
	it := q.Next(lifo)
	qos, size := it.Delivery.QoS, it.Message.Size()
	*it = mqtt.Queued{}
	if !lifo {
		q.head = (q.head + 1) & (len(q.ring) - 1)
	}
	q.removed(qos, size)
}

// Pop removes the next message: the oldest, or with lifo the newest.
func (q *Queue) Pop(lifo bool) (it mqtt.Queued, ok bool) {
	if q.Len() == 0 {
		return mqtt.Queued{}, false
	}
	if !lifo {
		return q.popFront(), true
	}
	i := (q.head + q.count - 1) & (len(q.ring) - 1)
	it = q.ring[i]
	q.ring[i] = mqtt.Queued{}
	q.removed(it.Delivery.QoS, it.Message.Size())
	return it, true
}

// Take removes a message for which is returns true. It considers only the oldest message, or with lifo
// searches from the newest. The cost is proportional to the number of newer messages.
func (q *Queue) Take(lifo bool, is func(mqtt.Queued) bool) (it mqtt.Queued, ok bool) {
	if !lifo {
		if q.Len() == 0 || !is(q.ring[q.head]) {
			return mqtt.Queued{}, false
		}
		return q.popFront(), true
	}
	at := func(i int) *mqtt.Queued { return &q.ring[(q.head+i)&(len(q.ring)-1)] }
	for i := q.Len() - 1; i >= 0; i-- {
		if !is(*at(i)) {
			continue
		}
		it = *at(i)
		for ; i < q.count-1; i++ {
			*at(i) = *at(i + 1)
		}
		*at(i) = mqtt.Queued{}
		q.removed(it.Delivery.QoS, it.Message.Size())
		return it, true
	}
	return mqtt.Queued{}, false
}

// Trim passes messages to drop until the queue is within l: with LIFO the oldest first, else the newest
// first. It stops after most messages, unless that is 0.
func (q *Queue) Trim(l Limits, most uint16, drop func(mqtt.Queued)) {
	keep := 0
	if most > 0 {
		keep = max(0, q.Len()-int(most))
	}
	for q.Len() > keep && (l.Messages >= 0 && q.count > l.Messages || l.Bytes > 0 && q.bytes > l.Bytes) {
		it, _ := q.Pop(!l.LIFO)
		drop(it)
	}
}

// Each calls f from the oldest to the newest until f returns false.
func (q *Queue) Each(f func(mqtt.Queued) bool) {
	for i := range q.Len() {
		if !f(q.ring[(q.head+i)&(len(q.ring)-1)]) {
			return
		}
	}
}

func (q *Queue) append(it mqtt.Queued, size int) {
	q.grow()
	q.ring[(q.head+q.count)&(len(q.ring)-1)] = it
	q.added(it.Delivery.QoS, size)
}

// added counts an appended message.
func (q *Queue) added(qos mqtt.QoS, size int) {
	q.count++
	q.bytes += size
	if qos == mqtt.AtMostOnce {
		q.qos0++
	}
}

func (q *Queue) popFront() mqtt.Queued {
	it := q.ring[q.head]
	q.ring[q.head] = mqtt.Queued{}
	q.head = (q.head + 1) & (len(q.ring) - 1)
	q.removed(it.Delivery.QoS, it.Message.Size())
	return it
}

// removed counts a removal, and shrinks the ring if it is mostly empty.
func (q *Queue) removed(qos mqtt.QoS, size int) {
	q.count--
	q.bytes -= size
	if qos == mqtt.AtMostOnce {
		q.qos0--
	}
	switch {
	case q.count == 0:
		if len(q.ring) > 4*minRing {
			rings.Put(q.ring)
			q.ring = nil
		}
		q.head = 0
	case len(q.ring) > 16*minRing && q.count < len(q.ring)/8:
		q.resize(len(q.ring) / 4)
	}
}

// Shrink frees most of the unused capacity.
func (q *Queue) Shrink() {
	if q != nil && len(q.ring) > minRing && q.count < len(q.ring)/4 {
		q.resize(max(minRing, 1<<bits.Len(uint(q.count))))
	}
}

func (q *Queue) grow() {
	if q.count == len(q.ring) {
		q.resize(max(minRing, 2*len(q.ring)))
	}
}

func (q *Queue) resize(n int) {
	ring := rings.Get(n)
	for i := range q.count {
		old := &q.ring[(q.head+i)&(len(q.ring)-1)]
		ring[i], *old = *old, mqtt.Queued{}
	}
	rings.Put(q.ring)
	q.ring, q.head = ring, 0
}

// rings has the memory of queues that have become empty.
var rings Pool[mqtt.Queued]
