package session

import (
	"cmp"
	"slices"

	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/store"
)

// GroupQueue returns the queue in the store that has the session's QoS 1 and 2 messages of share groups, or nil. Only a session
// without a record has one. These messages belong to their groups until they are acknowledged, so they must survive a crash
// that ends the session.
//
// Spec: MQTT 5.0 §4.8.2.
func (s *State) GroupQueue() *mqtt.SessionKey {
	if s.window == nil {
		return nil
	}
	return s.window.groupQueue
}

// commitBytes limits the messages of share groups that one commit stores or moves. A commit is in memory several times,
// and all clients wait for it.
const commitBytes = 2 << 20

// CommitPage returns how many of the first items belong into one commit: at least one, if there are any.
func CommitPage(items []mqtt.Queued) (n int) {
	for bytes := 0; n < len(items) && bytes < commitBytes; n++ {
		bytes += items[n].Message.Size() + inflightBytes
	}
	return n
}

// NumberRange selects the messages of a session with the numbers from First to Last, both inclusive.
type NumberRange struct{ First, Last uint64 }

// OpenGroupQueue adds the creation of the GroupQueue to b, and returns the messages that the session already has, in pages for
// FillGroupQueue. The caller submits b before it releases the client's lock.
func (s *State) OpenGroupQueue(key mqtt.SessionKey, b *store.Batch) (pages []NumberRange) {
	ensure(&s.window).groupQueue = &key
	b.AddSession(&store.Session{Key: key, Expiry: store.Forever})
	var items []mqtt.Queued
	s.eachOfGroup(func(it mqtt.Queued) { items = append(items, it) })
	slices.SortFunc(items, func(x, y mqtt.Queued) int { return cmp.Compare(x.Number, y.Number) })
	for len(items) > 0 {
		n := CommitPage(items)
		pages, items = append(pages, NumberRange{items[0].Number, items[n-1].Number}), items[n:]
	}
	return pages
}

// FillGroupQueue adds the messages of a page that the session still has to b. The caller submits b before it releases the client's lock.
func (s *State) FillGroupQueue(page NumberRange, b *store.Batch) {
	s.eachOfGroup(func(it mqtt.Queued) {
		if page.First <= it.Number && it.Number <= page.Last {
			b.Add(store.Op{Kind: store.Append, Key: *s.GroupQueue(), Entry: store.Entry{Queued: it}})
		}
	})
	s.window.each(func(f *inflight) {
		if f.step == stepAssigning && page.First <= f.item.Number && f.item.Number <= page.Last { // its own Assign may have found no entry
			s.putIdentifier(f, b)
		}
	})
}

// HoldsForGroup reports whether the end of the session would give a QoS 1 or 2 message in memory to another member of a share group.
func (s *State) HoldsForGroup() (holds bool) {
	s.eachOfGroup(func(mqtt.Queued) { holds = true })
	return holds
}

// eachOfGroup calls f with each such message.
func (s *State) eachOfGroup(f func(mqtt.Queued)) {
	s.window.each(func(x *inflight) {
		if x.returnsToGroup() {
			f(x.item)
		}
	})
	s.Queue.Each(func(it mqtt.Queued) bool {
		if it.Delivery.Share != nil && it.Delivery.QoS > mqtt.AtMostOnce {
			f(it)
		}
		return true
	})
}

// returnsToGroup reports whether another member gets the message if the session ends. One that was sent with QoS 2 stays.
//
// Spec: MQTT 5.0 §4.8.2 [MQTT-4.8.2-5].
func (f *inflight) returnsToGroup() bool {
	return f.item.Delivery.Share != nil && (f.item.Delivery.QoS == mqtt.AtLeastOnce || f.step == stepAssigning)
}
