package session

import (
	"iter"
	"time"

	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/acl"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/broker/mqtt/topic"
	"github.com/lunemq/lunemq/broker/session/queue"
	"github.com/lunemq/lunemq/broker/store"
)

// State is a session: the state that may outlive a connection. It consists of the session record
// (record.go), queued and in-flight messages (messages.go) and subscriptions (subscriptions.go).
//
// Guarded by the client's lock.
//
// Spec: MQTT 5.0 §4.1; MQTT 3.1.1 §4.1.
type State struct {
	Key       *mqtt.SessionKey // read-only; shared with the client
	Principal mqtt.Principal   // of the last client
	Grants    *acl.Grants      // of the last client
	// Expiry is how long the session outlives its connection: 0 = it ends with the connection,
	// store.Forever = it never expires.
	Expiry time.Duration

	records uint32 // number of session records added to batches
	Owned   bool   // only Principal may use the session, unless that is anonymous
	stored  bool   // a session record is in the store or is being committed
	kept    bool   // a session record is known to be committed
	// Confined is set while the user or tenant pins much memory. A stored session then has only one message in flight.
	Confined bool

	// Most sessions never need these: nil is empty, and ensure allocates them.
	Queue   *queue.Queue // see Push
	window  *window
	backlog *backlog
	ended   *endedSubscriptions
	inbound *identifiers // packet identifiers of QoS 2 messages that are accepted and not released

	base   uint64 // message numbers up to base belong to earlier sessions of the client
	number uint64 // number of the newest message

	// Since is when the session began, and Started when its current or last connection did. Both are
	// Unix times in seconds, which fit until 2106.
	Since, Started uint32
	arrival        arrival // of the newest messages, see NoteArrival

	subscriptions subscriptions
}

// ensure returns *p, which it allocates first if it is nil.
func ensure[T any](p **T) *T {
	if *p == nil {
		*p = new(T)
	}
	return *p
}

// Subscriptions returns the subscriptions by the topic filter that the client sent, "$share/..."
// included, in no order. They must not change meanwhile.
func (s *State) Subscriptions() iter.Seq2[string, mqtt.Subscription] { return s.subscriptions.all() }

// TakeSubscriptions removes and returns all subscriptions of a session that ends.
func (s *State) TakeSubscriptions() iter.Seq2[string, mqtt.Subscription] {
	l := s.subscriptions
	s.subscriptions = subscriptions{}
	return l.all()
}

// SubscriptionCount returns how many subscriptions the session has.
func (s *State) SubscriptionCount() int { return s.subscriptions.len() }

// Bytes returns the approximate size of the subscriptions and of the inbound QoS 2 packet identifiers,
// in bytes. It takes constant time.
func (s *State) Bytes() int64 {
	return s.subscriptions.bytes() + s.ended.bytes() + s.inbound.bytes(s.stored)
}

// ManyInbound reports whether the client has more unreleased QoS 2 messages than an ordinary one. Further ones need room.
func (s *State) ManyInbound() bool { return s.inbound.many(s.stored) }

// Subscription returns the subscription to a filter as the client sent it.
func (s *State) Subscription(sent string) (sub mqtt.Subscription, had bool) {
	return s.subscriptions.get(sent)
}

// NewState returns an empty session. Its messages are numbered from a base above after, which no
// earlier session of the client has reached. A change of an earlier session that is still on its
// way to the store can then not concern this one. The key must not change.
func NewState(key *mqtt.SessionKey, now time.Time, after uint64) *State {
	base := (max(uint64(max(0, now.UnixNano())), after) + maxID - 1) / maxID * maxID
	return &State{Key: key, base: base, number: base, Since: uint32(now.Unix())}
}

// PutRecord adds the session's record to b if the session is persistent, and deletes it if it is no longer.
// A session that is resumed with the expiry interval 0 keeps its record while only the store has some of its messages,
// or some belong to share groups.
func (s *State) PutRecord(b *store.Batch, sync bool) {
	switch {
	case s.Persistent() || s.stored && (s.backlog.len() > 0 || s.Spilled() != nil || s.HoldsForGroup()):
		isNew := !s.stored
		s.PutAs(b, s.Record())
		if isNew {
			for sent := range s.subscriptions.all() {
				s.PutSubscription(b, sent, true)
			}
		}
	case s.stored:
		b.Add(store.Op{Kind: store.DeleteSession, Key: *s.Key})
		s.stored, s.kept = false, false
	default:
		return
	}
	b.Sync = b.Sync || sync
}

// Restore fills an empty session from the store. entries are the messages in flight and the oldest
// others; more and moreBytes are the number and size of those that stay in the store. QoS 1
// messages with a number below sent were in flight, although the store does not say so.
//
// Spec: MQTT 3.1.1 §4.6 [MQTT-4.6.0-1].
func (s *State) Restore(r *store.Session, entries []store.Entry, inbound []uint16, more, moreBytes int, sent uint64) {
	s.RestoreUser(r)
	s.Expiry, s.stored, s.kept = r.Expiry, true, true
	s.subscriptions.grow(len(r.Subscriptions))
	for _, sub := range r.Subscriptions {
		s.Subscribed(topic.Join(sub.ShareName, sub.Filter), sub)
		if sub.Retained != nil && sub.ShareName == "" {
			s.subscriptions.setCursor(sub.Filter, &RetainedCursor{After: sub.Retained.After})
		}
	}
	var used map[uint16]bool // identifiers in the store
	if sent > 0 {
		used = make(map[uint16]bool)
		for _, e := range entries {
			used[e.PacketID] = true
		}
	}
	after, derived := uint64(0), false
	for _, e := range entries {
		s.number = max(s.number, e.Number)
		id := numberID(e.Number)
		switch {
		case e.Released:
			ensure(&s.window).restore(&e.Queued, e.PacketID, stepReleased).spilled = e.Spilled
		case e.PacketID != 0:
			ensure(&s.window).restore(&e.Queued, e.PacketID, stepSent).spilled = e.Spilled
		case e.Number < sent && e.Delivery.QoS == mqtt.AtLeastOnce && (!used[id] || e.Spilled):
			for n := sent; used[id] && n < sent+maxID; n++ { // a placeholder cannot be queued
				id = numberID(n)
			}
			used[id], derived = true, true
			after = e.Number
			ensure(&s.window).restore(&e.Queued, id, stepSent).spilled = e.Spilled
		default:
			after = e.Number
			ensure(&s.Queue).Push(e.Queued, queue.Limits{Messages: -1})
		}
	}
	if s.window != nil && !derived {
		s.window.recorded.Store(s.window.next)
	}
	if more > 0 {
		shared := r.InShareGroup() || s.LeftGroup() || s.NameOnly() // such a record does not tell
		s.backlog = &backlog{count: more, bytes: moreBytes, after: after, shared: shared}
	}
	for _, id := range inbound {
		s.accept(id)
	}
}

// InboundID returns the packet identifier that a response is for, and whether the session is persistent, so
// that it must be stored.
func (m *Machine) InboundID(s Slot) (id uint16, persistent bool) {
	if r := m.responses.get(s); r != nil {
		return r.id, m.st.stored
	}
	return 0, false
}

// Forget frees the packet identifier of a QoS 2 message that is refused, so that the client may
// send the message again. Call it as soon as that is decided: when the response leaves, the session
// may have another connection.
func (m *Machine) Forget(s Slot) {
	if r := m.responses.get(s); r != nil && r.kind == packet.TypePubrec {
		m.st.inbound.remove(r.id)
	}
}

// End empties a session that ends. Each message goes to drop or to move, oldest first: to move if
// it is for a share group and the client cannot have handled it.
//
// Spec: MQTT 5.0 §4.8.2.
func (s *State) End(drop, move func(mqtt.Queued)) {
	s.window.each(func(x *inflight) {
		if x.returnsToGroup() {
			move(x.item)
			return
		}
		drop(x.item)
	})
	if w := s.window; w != nil {
		w.list, w.head, w.live, w.bytes = nil, 0, 0, 0
	}
	for {
		it, ok := s.Queue.Pop(false)
		if !ok {
			return
		}
		if it.Delivery.Share != nil {
			move(it)
			continue
		}
		drop(it)
	}
}
