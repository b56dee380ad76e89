package registry

import (
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/store"
)

// endLocked ends the session and removes its subscriptions, messages and record. Called with the lock
// held.
func (c *Client) endLocked(f *followUp, b *store.Batch) {
	for _, sub := range c.st.Subscriptions() {
		c.reg.Unsubscribe(c, sub)
	}
	c.drop(f, b)
}

// drop is endLocked without the removal of subscriptions. Called with the lock held.
func (c *Client) drop(f *followUp, b *store.Batch) {
	f.ended, f.reason = true, mqtt.DropSessionEnded
	if x := c.transit(); x != nil {
		x.DropBacklog(b)
	}
	f.unread = c.st.TakeBacklog()
	c.st.End(func(it mqtt.Queued) { f.dropped = append(f.dropped, it) },
		func(it mqtt.Queued) { f.moved = append(f.moved, it) })
	c.st.Expiry = 0
	c.st.PutRecord(b, true)
}

// manySubscriptions is the largest number of subscriptions that are removed under the client's
// lock. A longer removal would block publishers.
const manySubscriptions = 1000

// endSession ends the session and removes the client. The caller then calls commitAndFinish without
// the lock. Called with the lock held.
func (r *Registry) endSession(c *Client, f *followUp, b *store.Batch) {
	if f.deletes = c.st.Recorded(); f.deletes {
		s := r.at(c.key)
		s.mu.Lock()
		s.deleting[c.key] = make(chan struct{})
		s.mu.Unlock()
	}
	if c.st.SubscriptionCount() > manySubscriptions {
		f.subscribed = c.st.TakeSubscriptions()
		c.drop(f, b)
	} else {
		c.endLocked(f, b)
	}
	r.forget(c)
}

// deletionSubmitted lets a new session of the client begin after endSession. Further calls do nothing.
func (r *Registry) deletionSubmitted(key mqtt.SessionKey, f *followUp) {
	if !f.deletes {
		return
	}
	f.deletes = false
	s := r.at(key)
	s.mu.Lock()
	defer s.mu.Unlock()
	close(s.deleting[key])
	delete(s.deleting, key)
}
