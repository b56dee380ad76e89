package registry

import (
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/retry"
	"github.com/lunemq/lunemq/broker/store"
)

// endLocked ends the session and removes its subscriptions, messages and record. Called with the lock
// held.
func (c *Client) endLocked(f *followUp, b *store.Batch) {
	c.expireAhead(f.will)
	for _, sub := range c.st.Subscriptions() {
		c.holdRoute(sub, b)
		c.reg.Unsubscribe(c, sub)
	}
	c.drop(f, b)
}

// holdRoute is Deps.HoldRoute, which may be nil.
func (c *Client) holdRoute(sub mqtt.Subscription, b *store.Batch) {
	if c.reg.HoldRoute != nil {
		// Batches of QoS 2 messages may depend on b. If it were refused after their commits, their publishers would repeat them.
		b.Admitted = b.Admitted || c.reg.Store.Refuses(true) == nil
		c.reg.HoldRoute(c, sub, b)
	}
}

// drop is endLocked without the removal of subscriptions. Called with the lock held.
func (c *Client) drop(f *followUp, b *store.Batch) {
	f.ended, f.reason = true, mqtt.DropSessionEnded
	if x := c.transit(); x != nil {
		x.DropBacklog(b)
	}
	f.held = c.st.Held()
	f.unreadBytes, f.payer = c.messageBytes(), c.payer
	f.unread = c.st.TakeBacklog()
	c.st.End(func(it mqtt.Queued) { f.dropped = append(f.dropped, it) },
		func(it mqtt.Queued) { f.moved = append(f.moved, it) })
	f.moved = c.leaveGroups(f.moved, b)
	c.st.Expiry = 0
	c.st.PutRecord(b, true)
}

// manySubscriptions is the largest number of subscriptions that are removed under the client's
// lock. A longer removal would block publishers.
const manySubscriptions = 1000

// endSession ends the session and removes the client. The caller then calls commitAndFinish without
// the lock. Called with the lock held.
func (r *Registry) endSession(c *Client, f *followUp, b *store.Batch) {
	stored := c.st.Recorded()
	if stored || f.willWriter != nil {
		r.expectBatch(c.key, f)
	}
	if c.st.SubscriptionCount() > manySubscriptions {
		c.ensurePending().ending = c.expireAhead(f.will)
		f.subscribed = c.st.TakeSubscriptions()
		c.drop(f, b)
	} else {
		c.endLocked(f, b)
	}
	r.forget(c)
	if c.info.CertBytes()+c.st.Grants.Bytes() > LargeGrants { // they are no longer charged, and waiting tasks may refer to c
		c.info, c.st.Grants = nil, nil
	}
	switch {
	case r.Coordinator == nil:
	case f.expected:
		b.Then(func(err error) {
			if err == nil || !stored {
				r.Coordinator.Ended(c.key)
			}
		})
	default:
		r.Coordinator.Ended(c.key)
	}
}

// unsubmitted counts the batches that delete or replace the stored session of a client, and are not submitted yet.
type unsubmitted struct {
	count int
	done  chan struct{} // closed when count reaches 0; nil while nobody waits
	// rescue is closed when the last batch is submitted that takes messages for share groups out of the stored queue; nil = there is none.
	rescue chan struct{}
}

// expectBatch delays the next Client of a key until batchSubmitted is called, because the batch would delete or replace
// the record of its session. Called with the lock of the present Client held.
func (r *Registry) expectBatch(key mqtt.SessionKey, f *followUp) {
	f.expected = true
	s := r.at(key)
	s.mu.Lock()
	defer s.mu.Unlock()
	u := s.unsubmitted[key]
	u.count++
	f.follows = u.rescue
	if f.unread.Shared {
		f.rescue = make(chan struct{})
		u.rescue = f.rescue
	}
	s.unsubmitted[key] = u
}

// batchSubmitted is called once the batch of f is submitted. Further calls do nothing.
func (r *Registry) batchSubmitted(key mqtt.SessionKey, f *followUp) {
	if c := f.willWriter; c != nil {
		f.willWriter = nil
		c.endWillWrite()
	}
	if f.held != nil {
		go r.dropLate(key, f.held)
		f.held = nil
	}
	if !f.expected {
		return
	}
	f.expected = false
	if f.rescue != nil {
		close(f.rescue)
	}
	s := r.at(key)
	s.mu.Lock()
	defer s.mu.Unlock()
	u := s.unsubmitted[key]
	u.count--
	if u.count > 0 {
		s.unsubmitted[key] = u
		return
	}
	delete(s.unsubmitted, key)
	if u.done != nil {
		close(u.done)
	}
}

// dropLate waits until publishers have submitted the batches with the last messages of a session that has ended. If the
// client has a new session by then, the store adds the messages to it. They are removed again, or a restart would deliver them.
func (r *Registry) dropLate(key mqtt.SessionKey, held []mqtt.Queued) {
	for _, it := range held {
		var polls retry.Backoff
		for it.Ticket.Held() {
			if !retry.SleepUnless(r.closed, nextPoll(&polls)) {
				return
			}
		}
	}
	r.with(key, func(c *Client) {
		var b store.Batch
		for _, it := range held {
			if c.st.Recorded() && c.st.Follows(it.Number) {
				b.Add(store.Op{Kind: store.Complete, Key: key, Entry: store.Entry{Queued: mqtt.Queued{Number: it.Number}}})
			}
		}
		r.commit(&b, nil)
	})
}
