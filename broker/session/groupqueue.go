package session

import (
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

// OpenGroupQueue adds the creation of the GroupQueue to b, with the messages that the session already has. The caller submits b
// before it releases the client's lock.
func (s *State) OpenGroupQueue(key mqtt.SessionKey, b *store.Batch) {
	ensure(&s.window).groupQueue = &key
	b.AddSession(&store.Session{Key: key, Expiry: store.Forever})
	s.eachOfGroup(func(it mqtt.Queued) {
		b.Add(store.Op{Kind: store.Append, Key: key, Entry: store.Entry{Queued: it}})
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
