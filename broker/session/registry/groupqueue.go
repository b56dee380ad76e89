package registry

import (
	"math"
	"strings"

	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/session"
	"github.com/lunemq/lunemq/broker/store"
)

// storedIn returns the queue in the store for a delivery to the session, or nil if it is not stored. Called with the lock held.
func (c *Client) storedIn(d *mqtt.Delivery) *mqtt.SessionKey {
	switch {
	case d.QoS == mqtt.AtMostOnce:
		return nil
	case c.st.Persistent() || c.st.Recorded():
		return &c.key
	case d.Share == nil:
		return nil
	case d.Persistent && c.st.GroupQueue() == nil:
		c.openGroupQueue()
	}
	return c.st.GroupQueue()
}

// StoreForGroups stores the unacknowledged messages of share groups that a session without a record has. It is called when such
// a group becomes durable. They stay in memory if they exceed the user's share of a disk that is nearly full.
func (c *Client) StoreForGroups() {
	c.Lock()
	defer c.Unlock()
	if c.dead || c.st.Recorded() || c.st.GroupQueue() != nil || !c.st.HoldsForGroup() {
		return
	}
	if room := c.reg.queueRoom(c.key.Mountpoint); room < 0 || c.fitsOnDisk(room) && !c.entersDiskMargin(c.messageBytes()) {
		c.openGroupQueue()
		c.chargeMessages(c.messageBytes())
	}
}

// fitsOnDisk reports whether the messages of a session that stores none fit into its user's share of room bytes. Called with the lock held.
func (c *Client) fitsOnDisk(room int64) bool {
	return c.reg.pools.short.CheckWithin(c.payer, c.messageBytes(), room) == nil
}

// openGroupQueue creates the session.State.GroupQueue. It has the record of an endedBacklog, which is what it is after a crash.
// Called with the lock held.
func (c *Client) openGroupQueue() {
	x := &endedBacklog{Session: c.key, Backlog: session.Backlog{Messages: math.MaxInt32, Before: math.MaxUint64, Shared: true, Inflight: true}}
	c.reg.addEnded(x)
	b := store.Batch{Sync: true}
	pages := c.st.OpenGroupQueue(x.queue(), &b)
	if len(pages) > 0 && !c.reg.Tenants.Of(c.key.Mountpoint).Overcommitted(0) {
		c.st.FillGroupQueue(pages[0], &b)
		pages = pages[1:]
	}
	if len(pages) > 0 {
		go c.fillGroupQueue(c.st, pages)
	}
	x.save(&b)
	c.reg.commit(&b, nil)
}

// fillGroupQueue stores the pages that OpenGroupQueue has left, one commit at a time. Called without any lock.
func (c *Client) fillGroupQueue(st *session.State, pages []session.NumberRange) {
	for _, page := range pages {
		release := c.reg.reserveEndedPage(c.key.Mountpoint)
		b, done := store.Batch{Sync: true}, make(chan error, 1)
		c.Lock()
		if c.st == st && !c.dead && !c.reg.isClosed() {
			st.FillGroupQueue(page, &b)
		}
		c.reg.commit(&b, func(err error) { done <- err })
		c.Unlock()
		<-done // after an error the messages are only in memory, as before
		release()
	}
}

// deleteGroupQueue adds the deletion of a GroupQueue, if not nil, to b, which gives its last messages to other members.
func (r *Registry) deleteGroupQueue(key *mqtt.SessionKey, b *store.Batch) {
	if key != nil {
		r.deleteEnded(&endedBacklog{name: strings.TrimPrefix(key.ClientID, store.BacklogPrefix)}, b)
	}
}

// WithdrawCleanMembers stops routing the messages of share groups to sessions without a record. The caller then disconnects all
// clients. Otherwise each such member would pass its messages to the next one, until the queue of the last one overflows.
func (r *Registry) WithdrawCleanMembers() {
	r.Each(func(c *Client) bool {
		c.Lock()
		defer c.Unlock()
		if c.conn == nil || c.st.Persistent() || c.st.Recorded() {
			return true
		}
		for _, sub := range c.st.Subscriptions() {
			if sub.ShareName != "" {
				r.Unsubscribe(c, sub)
			}
		}
		return true
	})
}
