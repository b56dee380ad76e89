package session

import (
	"cmp"
	"math/rand/v2"
	"slices"

	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/session/queue"
	"github.com/lunemq/lunemq/broker/store"
)

// OffsetPacketIDs advances the next packet identifier into the range part (from 0) of parts equal ranges. The client
// may have had another message under the same identifier at another node, and would mistake the new one for
// a duplicate.
func (s *State) OffsetPacketIDs(r *rand.Rand, part, parts int) {
	size := maxID / uint64(parts)
	to := uint64(part)*size + r.Uint64N(max(1, size/2)) // a long queue should end before the next part
	n := (to + maxID - s.number%maxID) % maxID
	if s.number == s.base {
		s.base += n
	}
	s.number += n
}

// NextNumber returns the number of the next message that enters the session. Messages of QoS 0,
// which are neither stored nor acknowledged, have the number 0.
func (s *State) NextNumber(q mqtt.QoS) uint64 {
	if q == mqtt.AtMostOnce {
		return 0
	}
	s.number++
	return s.number
}

// Number returns the number of the last message that entered the session, or its base.
func (s *State) Number() uint64 { return s.number }

// Follows reports whether the session has begun empty, and all its messages have greater numbers than n.
func (s *State) Follows(n uint64) bool { return s.base >= n }

// Continue numbers further messages from n on, the last number in the store; 0 = none. uncertain is set if
// the broker crashed while the client was connected. Then each QoS 1 message of the store may have been
// sent. It is sent again with DUP, under the same packet identifier.
//
// Spec: MQTT 5.0 §3.3.1.1, §4.4 [MQTT-4.4.0-1].
func (s *State) Continue(n uint64, uncertain bool) {
	s.base, s.number = 0, max(s.number, n)
	if n > 0 {
		s.number += (n%maxID + maxID - s.number%maxID) % maxID
	}
	if uncertain {
		ensure(&s.window).uncertain = n
	}
}

// Inflight returns the number of messages sent and not completed.
func (s *State) Inflight() int { return s.window.len() }

// Each calls f for every message in flight and in the queue, oldest first.
func (s *State) Each(f func(mqtt.Queued)) {
	s.window.each(func(x *inflight) { f(x.item) })
	s.Queue.Each(func(it mqtt.Queued) bool {
		f(it)
		return true
	})
}

// fewInflight is the number of messages in flight up to which PutIdentifiers stores each identifier.
const fewInflight = 4

// PutIdentifiers adds to b the packet identifiers of QoS 1 messages in flight. After an orderly
// stop it is known which were sent. Identifiers of QoS 2 are stored before they are used.
// Each is added once, however often the client reconnects, because the store reads its message.
//
// If there are many, it only notes in the session's next record how far the queue was sent. Their identifiers follow from numberID,
// or were stored when they were sent, as all are with lifo. Clients that disconnect together could otherwise keep the store busy for seconds.
//
// Spec: MQTT 5.0 §4.4 [MQTT-4.4.0-1].
func (s *State) PutIdentifiers(b *store.Batch, lifo bool) {
	w := s.window
	if w != nil && w.len() == 0 {
		w.sentBelow = 0
	}
	if !s.stored || w.len() == 0 || lifo && w.len() > fewInflight {
		return
	}
	if w.len() > fewInflight && !s.NameOnly() {
		w.sentBelow = max(w.sentBelow, s.firstUnsent())
	}
	from, before := w.recorded.Swap(w.next), len(b.Ops)
	w.each(func(f *inflight) {
		if f.seq >= from && f.item.Number >= w.sentBelow && f.step == stepSent && f.item.Delivery.QoS == mqtt.AtLeastOnce {
			s.putIdentifier(f, b)
		}
	})
	if len(b.Ops) > before {
		b.Then(func(err error) {
			if err != nil {
				w.recorded.Store(0)
			}
		})
	}
}

// firstUnsent returns a number below which all messages of the session are in flight.
func (s *State) firstUnsent() uint64 {
	n := s.LastInflight() + 1
	if s.backlog.len() > 0 {
		n = min(n, s.backlog.after+1)
	}
	s.Queue.Each(func(it mqtt.Queued) bool {
		if it.Number != 0 {
			n = min(n, it.Number)
		}
		return true
	})
	return n
}

// ForgetInbound drops the packet identifiers of inbound QoS 2 messages.
func (s *State) ForgetInbound(b *store.Batch) {
	for _, id := range s.inbound.all() {
		b.Add(store.Op{Kind: store.DropInbound, Key: *s.Key, PacketID: id})
	}
	s.inbound = nil
}

// HasInbound reports whether the client has yet to release a QoS 2 message.
func (s *State) HasInbound() bool { return s.inbound != nil && s.inbound.count > 0 }

// accept remembers an inbound QoS 2 identifier.
func (s *State) accept(id uint16) {
	ensure(&s.inbound).add(id)
}

// Unsent removes and returns the messages for share groups that were never sent: those of one
// group, or of all if of is nil. Their completion goes into b.
func (s *State) Unsent(of *mqtt.Share, b *store.Batch) []mqtt.Queued {
	return s.unsent(func(g *mqtt.Share) bool { return of == nil || *g == *of }, false, b)
}

// HasUnsent reports whether the queue has a message for a share group in memory.
func (s *State) HasUnsent(of mqtt.Share) (found bool) {
	s.Queue.Each(func(it mqtt.Queued) bool {
		found = it.Delivery.Share != nil && *it.Delivery.Share == of
		return !found
	})
	return found
}

// UnsentOf is Unsent for groups that the session has left. Of a long queue of a stored session it takes only the oldest messages.
func (s *State) UnsentOf(groups []mqtt.Share, b *store.Batch) []mqtt.Queued {
	set := make(map[mqtt.Share]bool, len(groups))
	for _, g := range groups {
		set[g] = true
	}
	return s.unsent(func(g *mqtt.Share) bool { return set[*g] }, s.longQueue(), b)
}

func (s *State) unsent(selects func(*mqtt.Share) bool, onePage bool, b *store.Batch) []mqtt.Queued {
	found := false
	mine := func(it mqtt.Queued) bool {
		return it.Delivery.Share != nil && !it.Ticket.Held() && selects(it.Delivery.Share)
	}
	s.Queue.Each(func(it mqtt.Queued) bool {
		found = mine(it)
		return !found
	})
	if !found {
		return nil
	}
	if !onePage {
		return s.Remove(mine, b)
	}
	bytes := 0
	return s.Remove(func(it mqtt.Queued) bool {
		takes := bytes < commitBytes && mine(it)
		if takes {
			bytes += it.Message.Size()
		}
		return takes
	}, b)
}

// longQueue reports whether a stored session has more in memory than one commit should move. That happens if its queue does not spill.
func (s *State) longQueue() bool { return s.stored && s.Queue.Bytes() > residentBytes+commitBytes }

// GiveBack returns messages that Unsent has removed to their places in the queue, and takes their
// completion out of b, which must not be committed yet. It returns the messages that it cannot
// take: those of an earlier session of the client, and those of QoS 0.
func (s *State) GiveBack(items []mqtt.Queued, b *store.Batch) (lost []mqtt.Queued) {
	var back []mqtt.Queued
	for _, it := range items {
		if it.Number <= s.base || it.Delivery.QoS == mqtt.AtMostOnce {
			lost = append(lost, it)
		} else {
			back = append(back, it)
		}
	}
	returned := func(n uint64) bool {
		_, found := slices.BinarySearchFunc(back, n,
			func(it mqtt.Queued, n uint64) int { return cmp.Compare(it.Number, n) })
		return found
	}
	b.Ops = slices.DeleteFunc(b.Ops, func(op store.Op) bool {
		own := op.Key == *s.Key || s.GroupQueue() != nil && op.Key == *s.GroupQueue()
		return op.Kind == store.Complete && own && returned(op.Entry.Number)
	})
	var later []mqtt.Queued
	for it, ok := s.Queue.Pop(false); ok; it, ok = s.Queue.Pop(false) {
		later = append(later, it)
	}
	for _, it := range later {
		for len(back) > 0 && it.Number > back[0].Number {
			s.takeBack(back[0])
			back = back[1:]
		}
		ensure(&s.Queue).Push(it, queue.Limits{Messages: -1})
	}
	for _, it := range back {
		s.takeBack(it)
	}
	return lost
}

// takeBack appends a message to the queue, or to the backlog if its place is there.
func (s *State) takeBack(it mqtt.Queued) {
	if l := s.backlog; l != nil {
		if l.isGone(it.Number) {
			delete(l.corrections.gone, it.Number)
		}
		if l.count > 0 && it.Number > l.after {
			l.count, l.bytes = l.count+1, l.bytes+it.Message.Size()
			l.shared = l.shared || it.Delivery.Share != nil
			return
		}
	}
	ensure(&s.Queue).Push(it, queue.Limits{Messages: -1})
}

// Remove removes and returns the queued messages in memory for which is returns true. Their completion goes
// into b. Messages that wait for their batch stay.
func (s *State) Remove(is func(mqtt.Queued) bool, b *store.Batch) (items []mqtt.Queued) {
	var kept []mqtt.Queued
	for it, ok := s.Queue.Pop(false); ok; it, ok = s.Queue.Pop(false) {
		if it.Ticket.Held() || !is(it) {
			kept = append(kept, it)
			continue
		}
		s.Complete(it, b)
		items = append(items, it)
	}
	for _, it := range kept {
		ensure(&s.Queue).Push(it, queue.Limits{Messages: -1})
	}
	return items
}

// RemoveStored is Remove for messages that were read from the store, in their order. It returns
// those that are still queued. Until b is committed, readers of the store may see them, so that
// their numbers are kept.
func (s *State) RemoveStored(list []mqtt.Queued, b *store.Batch) (items []mqtt.Queued) {
	l := s.backlog
	if l == nil {
		return nil
	}
	for _, it := range list {
		if l.count == 0 || it.Number <= l.after || l.isGone(it.Number) {
			continue
		}
		x := ensure(&l.corrections)
		if x.gone == nil {
			x.gone = map[uint64]struct{}{}
		}
		x.gone[it.Number] = struct{}{}
		l.count--
		if it.Number == l.last {
			l.last = 0
		}
		l.bytes = max(0, l.bytes-it.Message.Size())
		s.Complete(it, b)
		items = append(items, it)
	}
	l.drop = min(l.drop, l.count)
	if l.count == 0 {
		l.bytes = 0
	}
	return items
}

// RemovalsStored forgets the numbers that RemoveStored has kept for these messages. Their removal must be committed.
// If a connection may be reading a page of the backlog, they are kept until Loaded has got it.
func (s *State) RemovalsStored(items []mqtt.Queued, connected bool) {
	l := s.backlog
	if l == nil {
		return
	}
	for _, it := range items {
		if l.isGone(it.Number) {
			l.corrections.settled = append(l.corrections.settled, it.Number)
		}
	}
	if !connected || l.count == 0 {
		l.forgetSettled()
	}
}
