package session

import (
	"slices"
	"strings"

	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/session/queue"
	"github.com/lunemq/lunemq/broker/store"
)

// An offline session keeps its messages in flight until the client returns. When memory is short it
// keeps only their packet identifiers and placeholders, and reads the messages from the store before it
// sends them again.

// placeholderBytes is the size in bytes (mqtt.Message.Size) up to which a message stays in memory.
const placeholderBytes = 512

// placeholderTopic is the length in bytes up to which a placeholder has the topic. Each session has its own copy.
const placeholderTopic = 256

// inflightBytes is the approximate memory of an entry of the window without its message.
const inflightBytes = 256

// Placeholder returns the message that stands for a stored message in flight: it has no payload, no
// properties, and no topic if that is long. It returns nil if the message is so small that it stays in memory.
func Placeholder(it *mqtt.Queued) *mqtt.Message {
	m := it.Message
	if m.Size() <= placeholderBytes {
		return nil
	}
	p := &mqtt.Message{Mountpoint: strings.Clone(m.Mountpoint), QoS: m.QoS, Retain: m.Retain, Expires: m.Expires, Trace: m.Trace}
	if len(m.Topic) <= placeholderTopic {
		p.Topic = strings.Clone(m.Topic)
	}
	return p
}

// Blank returns a placeholder that says nothing about a message, so that it can stand for all those of a session, however small.
func Blank(mountpoint string) *mqtt.Message { return &mqtt.Message{Mountpoint: mountpoint} }

// SpillInflight replaces the messages in flight that the store has by placeholders, or by one Blank if the session is Confined. It
// discards large results of on_deliver, which is then asked again. The session must have no connection.
func (s *State) SpillInflight() {
	s.window.each(func(f *inflight) {
		if f.replacementBytes(byteCount) > placeholderBytes {
			f.sent, f.decided = nil, false
		}
	})
	if !s.stored {
		return
	}
	var blank *mqtt.Message
	if s.Confined && s.window.len() > 0 {
		blank = Blank(s.Key.Mountpoint)
	}
	s.window.each(func(f *inflight) {
		p := blank
		if p == nil && !f.spilled {
			p = Placeholder(&f.item)
		}
		if p != nil && !f.item.Ticket.Pending() {
			f.item.Message, f.sent, f.spilled, f.decided = p, nil, true, false
		}
	})
}

// Spilled returns the numbers of the messages in flight for which Each reports a placeholder.
func (s *State) Spilled() (numbers map[uint64]bool) {
	s.window.each(func(f *inflight) {
		if f.spilled {
			if numbers == nil {
				numbers = map[uint64]bool{}
			}
			numbers[f.item.Number] = true
		}
	})
	return numbers
}

// Pinned returns the bytes of memory that Spill and SpillInflight cannot free. size returns those of
// one message, so that the caller can count a message of several sessions once.
func (s *State) Pinned(l queue.Limits, size func(*mqtt.Message) int) (n int) {
	s.window.each(func(f *inflight) {
		n += inflightBytes + min(f.item.Message.Size(), placeholderBytes+len(f.item.Message.Topic)) + min(f.replacementBytes(byteCount), placeholderBytes)
	})
	if l.LIFO {
		s.Queue.Each(func(it mqtt.Queued) bool {
			n += size(it.Message)
			return true
		})
	}
	return n
}

// takeSpilled removes the placeholders of messages that return to their share groups, and returns their numbers in ascending order.
// If the window or the queue is too large for one commit, it does the same with all such messages that the store has.
func (s *State) takeSpilled() (numbers []uint64) {
	var ids []uint16
	s.window.each(func(f *inflight) {
		large := s.stored && s.window.bytes > commitBytes && !f.item.Ticket.Pending()
		if (f.spilled || large) && f.returnsToGroup() {
			ids, numbers = append(ids, f.id()), append(numbers, f.item.Number)
		}
	})
	for _, id := range ids {
		s.window.done(s.window.find(id))
	}
	if s.longQueue() {
		stored := func(it mqtt.Queued) bool {
			return it.Delivery.Share != nil && it.Delivery.QoS > mqtt.AtMostOnce && !it.Ticket.Pending()
		}
		for _, it := range s.Remove(stored, new(store.Batch)) {
			numbers = append(numbers, it.Number)
		}
	}
	slices.Sort(numbers)
	return numbers
}

// queuesShared reports whether the queue has a message for a share group in memory.
func (s *State) queuesShared() (found bool) {
	s.Queue.Each(func(it mqtt.Queued) bool {
		found = it.Delivery.Share != nil
		return !found
	})
	return found
}

// missing reports whether the message must be read from the store before it is sent again.
func (f *inflight) missing() bool {
	return f.spilled && (f.step == stepSent || f.step == stepAssigning)
}

// countRead sets store.Op.Reads in the last change of b, if that has completed or released the message. Memory does not limit the size of
// spilled messages, so a few acknowledgements could otherwise keep the store busy for long.
func (f *inflight) countRead(b *store.Batch) {
	const assumed = 256 << 10 // for a message that was restored as a placeholder
	if last := len(b.Ops) - 1; f.spilled && last >= 0 && b.Ops[last].Entry.Number == f.item.Number {
		op := &b.Ops[last]
		op.Reads = f.size
		if int(f.size) == f.item.Message.Size() {
			op.Reads = assumed
		}
	}
}

// unsent returns the messages in flight from the first one that this connection has not sent.
func (m *Machine) unsent() []inflight {
	list := m.st.window.all()
	for len(list) > 0 && (list[0].onWire || list[0].step == stepDone) {
		list = list[1:]
	}
	return list
}

// WantsReload reports whether the next message to send again is only in the store, and its number.
func (m *Machine) WantsReload() (number uint64, wants bool) {
	if !m.resume || !m.hasQuota() || m.out.pending() >= softOutput {
		return 0, false
	}
	if list := m.unsent(); len(list) > 0 && list[0].missing() {
		return list[0].item.Number, true
	}
	return 0, false
}

// Reloaded takes the entries that the store has from the number of WantsReload on. If the store lacks
// that message, it is dropped. b gets the completion of dropped messages.
func (m *Machine) Reloaded(number uint64, page []store.Entry, b *store.Batch) {
	messages := make(map[uint64]*mqtt.Message, len(page))
	for _, e := range page {
		messages[e.Number] = e.Message
	}
	list := m.unsent()
	for i := range list[:min(len(list), len(page))] {
		if f := &list[i]; f.missing() && messages[f.item.Number] != nil {
			f.item.Message, f.spilled = messages[f.item.Number], false
		}
	}
	if len(list) > 0 && list[0].missing() && list[0].item.Number == number {
		m.end(&list[0], mqtt.DropStoreFailed, b)
	}
}
