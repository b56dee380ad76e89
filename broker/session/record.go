package session

import (
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/acl"
	"github.com/lunemq/lunemq/broker/session/queue"
	"github.com/lunemq/lunemq/broker/store"
)

// Persistent reports whether the session outlives its connection, so that its messages and identifiers are
// kept in the store.
func (s *State) Persistent() bool { return s.Expiry > 0 }

// Record returns the session record for the store, without the subscriptions.
func (s *State) Record() *store.Session {
	return &store.Session{Key: *s.Key, Username: s.User().Encode(), Expiry: s.Expiry}
}

// User returns the part of the record that RestoreUser reads.
func (s *State) User() store.User {
	u := store.User{Principal: s.Principal, Owned: s.Owned, Grants: s.Grants.Encode(), Ended: s.ended.encode(), Limits: uint32(s.Limits())}
	if s.window != nil {
		u.SentBelow = s.window.sentBelow
	}
	return u
}

// Limits returns the offline limits that a plugin has chosen for the last client.
func (s *State) Limits() queue.Override {
	if s.window == nil {
		return 0
	}
	return s.window.limits
}

// SetLimits sets Limits.
func (s *State) SetLimits(o queue.Override) {
	if o != s.Limits() {
		ensure(&s.window).limits = o
	}
}

// NameOnly reports whether the session is stored as earlier versions know it: with a user name for its principal, and without
// how its subscriptions were authorized.
func (s *State) NameOnly() bool { return s.Principal.Identity().Source == mqtt.SourceUnknown }

// RestoreUser sets the principal of the session and the rest of store.User from a record.
func (s *State) RestoreUser(r *store.Session) {
	u := store.ParseUser(r.Key.Mountpoint, r.Username)
	s.Principal, s.Owned, s.Grants, s.ended = u.Principal, u.Owned, acl.DecodeGrants(u.Grants), decodeEnded(u.Ended)
	s.SetLimits(queue.Override(u.Limits))
	if u.SentBelow > 0 {
		ensure(&s.window).sentBelow = u.SentBelow
		s.number = max(s.number, u.SentBelow-1) // even if these messages are completed
	}
}

// PutAs stores r as the session's record, in place of what Record returns. put is its number: while
// LastPut returns the same, no other record has followed.
func (s *State) PutAs(b *store.Batch, r *store.Session) (put uint32) {
	b.Add(store.Op{Kind: store.PutSession, Replaces: s.kept, Key: *s.Key, Session: r})
	s.stored = true
	s.records++
	return s.records
}

// LastPut returns what the last PutAs returned, 0 for a session from the store.
func (s *State) LastPut() uint32 { return s.records }

// Keep notes that the record is in the store.
func (s *State) Keep() { s.kept = s.stored }

// Recorded reports whether the session has a record in the store, or one that is being committed. If so,
// its subscriptions are stored too.
func (s *State) Recorded() bool { return s.stored }

// Kept reports whether the store is known to have a record of the session.
func (s *State) Kept() bool { return s.kept }

// Complete adds the removal of a stored message to b.
func (s *State) Complete(it mqtt.Queued, b *store.Batch) { s.complete(it, false, b) }

// complete is Complete. With lazy, the message is removed even if the rest of b is refused.
func (s *State) complete(it mqtt.Queued, lazy bool, b *store.Batch) {
	if it.Delivery.QoS == mqtt.AtMostOnce {
		return
	}
	if s.stored {
		b.Add(store.Op{Kind: store.Complete, Lazy: lazy, Key: *s.Key, Entry: store.Entry{Queued: it}})
	}
	if it.Delivery.Share != nil && s.GroupQueue() != nil {
		b.Add(store.Op{Kind: store.Complete, Lazy: lazy, Key: *s.GroupQueue(), Entry: store.Entry{Queued: it}})
	}
}

// putIdentifier adds to b that f is in flight under its packet identifier.
func (s *State) putIdentifier(f *inflight, b *store.Batch) {
	e := store.Entry{Queued: f.item, PacketID: f.id()}
	if s.stored {
		b.Add(store.Op{Kind: store.Assign, Key: *s.Key, Entry: e})
	}
	if key := s.GroupQueue(); key != nil {
		b.Add(store.Op{Kind: store.Assign, Key: *key, Entry: e})
	}
}

// putRelease adds to b that the client has a QoS 2 message.
func (s *State) putRelease(f *inflight, b *store.Batch) {
	if s.stored {
		b.Add(store.Op{Kind: store.Release, Lazy: true, Key: *s.Key,
			Entry: store.Entry{Queued: f.item, PacketID: f.id(), Released: true}})
		f.countRead(b)
	}
}
