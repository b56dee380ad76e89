package session

import (
	"math/bits"
	"sort"
	"sync/atomic"
	"time"

	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/session/queue"
)

// step is how far an outgoing QoS 1 or 2 message has come.
type step uint8

const (
	stepDone      step = iota // completed, waits to be swept
	stepAssigning             // the packet identifier is being committed
	stepSent                  // PUBLISH sent, or due after a reconnect
	stepReleased              // QoS 2: PUBREC received; PUBREL sent, or due
)

// inflight is one outgoing QoS 1 or 2 message that is not completed.
type inflight struct {
	seq     uint64
	item    mqtt.Queued
	sent    *mqtt.Message // what the client gets instead of item.Message, nil = item.Message
	size    int32         // of item.Message when it was added
	step    step
	onWire  bool // sent on the current connection
	decided bool // it needs no verdict
	spilled bool // item.Message is a placeholder, and only the store has the message
}

// out is the message as the client gets it.
func (f *inflight) out() *mqtt.Message {
	if f.sent != nil {
		return f.sent
	}
	return f.item.Message
}

func (f *inflight) id() uint16 { return seqID(f.seq) }

// seqID is the packet identifier of a sequence number: 1..65535 in turn.
func seqID(seq uint64) uint16 { return uint16(seq%maxID) + 1 }

const maxID = 65535

// window holds the messages in flight in the order in which they were first sent. The packet
// identifier follows from the sequence number, so that an acknowledgement finds its message by
// binary search. The sequence may jump to reach a certain identifier. Guarded by the client's lock;
// nil is empty.
//
// Spec: MQTT 5.0 §2.2.1, §4.4, §4.6.
type window struct {
	list  []inflight
	head  int    // entries before are swept
	live  int    // entries not done
	next  uint64 // sequence number of the next message
	bytes int    // sum of the sizes of the entries not done
	fed   int    // the part of bytes that feeds have sent
	// progress is the time of the last acknowledgement, or of the first message in flight after it, relative to the
	// opening of the connection.
	progress time.Duration

	uncertain uint64 // QoS 1 messages up to this number may have been sent before a crash
	// recorded is the sequence number below which the store has or gets the packet identifiers. A failed commit resets it without the lock.
	recorded  atomic.Uint64
	sentBelow uint64 // see store.User

	groupQueue *mqtt.SessionKey // see State.GroupQueue

	traced   bool           // a traced message was sent; otherwise an acknowledgement need not fetch its message from memory
	limits   queue.Override // see State.Limits; it is here because few sessions have one
	timer    ackTimer
	arrivals *[]arrival // those before State.arrival, the oldest first; nil = none
}

// mayRepeat reports whether the client may have been sent a message of QoS 1 before a crash.
func (w *window) mayRepeat(it *mqtt.Queued) bool {
	return it.Delivery.QoS == mqtt.AtLeastOnce && it.Number <= w.uncertain
}

// len returns how many messages are in flight.
func (w *window) len() int {
	if w == nil {
		return 0
	}
	return w.live
}

// all returns those in flight in order, and among them completed ones.
func (w *window) all() []inflight {
	if w == nil {
		return nil
	}
	return w.list[w.head:]
}

// end returns the sequence number of the next message.
func (w *window) end() uint64 {
	if w == nil {
		return 0
	}
	return w.next
}

// numberID returns the packet identifier for the message with number n in its session. The number
// is stored with the message. After a crash, the message therefore gets the same identifier,
// although the store does not say that it was sent.
func numberID(n uint64) uint16 { return uint16((n-1)%maxID) + 1 }

// add puts a message in flight under an unused packet identifier. With byNumber this is the one
// that numberID returns, if no other message has it. The caller keeps live below 65535.
func (w *window) add(it *mqtt.Queued, s step, byNumber bool) (f *inflight, derived bool) {
	switch id := numberID(it.Number); {
	case !byNumber || it.Number == 0:
	case id == seqID(w.next) && w.live > 0 && w.next-w.list[w.head].seq < maxID: // the identifiers have not come full circle
		return w.push(w.next, it, s), true
	case w.find(id) == nil:
		return w.restore(it, id, s), true
	}
	for w.find(seqID(w.next)) != nil {
		w.next++
	}
	return w.push(w.next, it, s), false
}

// restore puts a message in flight under a given packet identifier, behind the others.
func (w *window) restore(it *mqtt.Queued, id uint16, s step) *inflight {
	seq := w.next
	if d := (uint64(id) - 1 + maxID - seq%maxID) % maxID; d > 0 {
		seq += d
	}
	return w.push(seq, it, s)
}

func (w *window) push(seq uint64, it *mqtt.Queued, s step) *inflight {
	w.next = seq + 1
	if len(w.list) == cap(w.list) {
		w.makeRoom()
	}
	w.live++
	n := len(w.list)
	w.list = w.list[:n+1]
	f := &w.list[n]
	f.seq, f.item, f.sent, f.step, f.onWire, f.decided, f.spilled = seq, *it, nil, s, false, false, false
	f.size = int32(it.Message.Size())
	w.bytes += int(f.size)
	return f
}

// makeRoom sweeps or doubles a list that is full.
func (w *window) makeRoom() {
	if n := len(w.list); w.live < n/2 {
		w.sweep()
	} else {
		w.resize(max(1, 2*n)) // not by an earlier size, or one message could allocate that for each of its receivers
	}
}

// shrink frees the capacity of a list that is mostly unused. Pointers into the window are invalid afterwards.
func (w *window) shrink() {
	if w != nil && w.live < cap(w.list)/4 {
		w.sweep()
		w.resize(1 << bits.Len(uint(w.live)))
	}
}

// Shrink frees the capacity that a past burst has left in the queue and among the messages in flight, and the messages of the backlog
// that were kept until their commit. The ledger counts neither.
func (s *State) Shrink() {
	s.backlog.visible()
	s.window.shrink()
	s.Queue.Shrink()
}

// ReplacementBytes returns the memory of the changed copies that the client has got instead of its messages in flight. size
// returns the bytes of a payload.
func (s *State) ReplacementBytes(size func([]byte) int) (n int) {
	s.window.each(func(f *inflight) { n += f.replacementBytes(size) })
	return n
}

// replacementBytes is ReplacementBytes for one message.
func (f *inflight) replacementBytes(size func([]byte) int) (n int) {
	if f.sent == nil {
		return 0
	}
	n = f.sent.Size() - len(f.sent.Payload)
	if own, original := f.sent.Payload, f.item.Message.Payload; len(own) > 0 && (len(original) == 0 || &own[0] != &original[0]) {
		n += size(own)
	}
	return n
}

func byteCount(p []byte) int { return len(p) }

// windowLists has the memory of windows that have grown or become empty.
var windowLists queue.Pool[inflight]

// longWindow is the capacity above which a list shrinks before it is empty.
const longWindow = 1 << 10

// resize moves the list to one of capacity n, which is 0 or a power of two.
func (w *window) resize(n int) {
	old := w.list
	w.list = nil
	if n > 0 {
		w.list = append(windowLists.Get(n)[:0], old...)
	}
	clear(old[:cap(old)])
	windowLists.Put(old)
}

// find returns the message in flight under id, or nil.
func (w *window) find(id uint16) *inflight {
	l := w.all()
	if len(l) == 0 || id == 0 {
		return nil
	}
	if f := &l[0]; f.step != stepDone && f.id() == id { // acknowledgements mostly come in order
		return f
	}
	first, last := l[0].seq, l[len(l)-1].seq
	for seq := first + (uint64(id)-1+maxID-first%maxID)%maxID; seq <= last; seq += maxID {
		i := sort.Search(len(l), func(i int) bool { return l[i].seq >= seq })
		if i < len(l) && l[i].seq == seq && l[i].step != stepDone {
			return &l[i]
		}
	}
	return nil
}

// done completes f. Pointers into the window are invalid afterwards.
func (w *window) done(f *inflight) {
	if w.timer.id != 0 && w.timer.id == f.id() { // it was dropped
		w.timer.id = 0
	}
	f.step, f.item, f.sent = stepDone, mqtt.Queued{}, nil
	w.live--
	w.bytes -= int(f.size)
	w.fed = min(w.fed, w.bytes)
	for w.head < len(w.list) && w.list[w.head].step == stepDone {
		w.head++
	}
	switch {
	case w.head == len(w.list):
		w.list, w.head = w.list[:0], 0
		if cap(w.list) > 256 {
			w.resize(0)
		}
	case cap(w.list) > longWindow && w.live < cap(w.list)/8:
		w.shrink()
	}
}

// sweep closes the gaps that completed messages left.
func (w *window) sweep() {
	kept := w.list[:0]
	for i := w.head; i < len(w.list); i++ {
		if w.list[i].step != stepDone {
			kept = append(kept, w.list[i])
		}
	}
	clear(w.list[len(kept):])
	w.list, w.head = kept, 0
}

// each calls f for every message in flight, in order.
func (w *window) each(f func(*inflight)) {
	list := w.all()
	for i := range list {
		if list[i].step != stepDone {
			f(&list[i])
		}
	}
}
