package registry

import (
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/store"
)

// The batch that ends a subscription or session is submitted after the client's lock is released. Another batch can overtake
// it with a message that was routed without the subscription, and with what keeps that message from being routed again: a
// packet identifier, the position of a link, the deletion of a will. After a failover, the subscription would lack the message.
// So a cluster node submits the end itself before it changes the routing table.

// StoreAhead is called when the session has removed, replaced or narrowed the subscription old, and the router still has it.
// filters are those that have changed, as the client sent them. b is the batch that also stores the change, see
// Deps.HoldRoute. StoreAhead does nothing outside a cluster. Called with the lock held.
func (c *Client) StoreAhead(old mqtt.Subscription, b *store.Batch, filters ...string) {
	if c.reg.HoldRoute != nil {
		c.StoreSubscriptions(filters...)
		c.holdRoute(old, b)
	}
}

// StoreSubscriptions submits the session's present subscriptions to some filters, or their absence. It undoes StoreAhead if the
// change is reverted. Called with the lock held.
func (c *Client) StoreSubscriptions(filters ...string) {
	var b store.Batch
	for _, sent := range filters {
		c.st.PutSubscription(&b, sent, false)
	}
	b.Sync = false
	c.reg.commit(&b, nil)
}

// expireAhead submits a record with which the next incarnation would end the session, and reports whether that was necessary.
// will is the one that the end publishes, or nil. Called with the lock held.
func (c *Client) expireAhead(will *mqtt.Will) bool {
	if c.reg.HoldRoute == nil || !c.st.Recorded() || c.st.SubscriptionCount() == 0 {
		return false
	}
	rec := c.st.Record()
	rec.Expiry = 0
	if c.away != nil { // the will of a connected client has its own record
		rec.Offline, rec.Will, rec.WillDue = c.away.left, will, c.away.left
	}
	var b store.Batch
	c.st.PutAs(&b, rec)
	c.reg.commit(&b, nil)
	return true
}
