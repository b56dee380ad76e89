package conn

import "github.com/lunemq/lunemq/broker/mqtt/packet"

// holdState says whether packets of some types must wait for something.
type holdState uint8

const (
	holdNone    holdState = iota
	holdPending           // they would have to wait
	holdReached           // input is paused at one of them
)

// holdSubscriptions makes SUBSCRIBE and UNSUBSCRIBE wait for a registry.Connection.AwaitRoutes. Until other nodes send the messages of a
// session that has just migrated here, the previous node selects them, by the old subscriptions. Called without the lock.
func (c *Conn) holdSubscriptions(await func(then func()), need func()) {
	set := func(state holdState, need func()) {
		cl := c.lock()
		defer c.unlock(cl)
		c.ensurePending().routes = state
		c.pending.needRoutes = need
		c.releasePending()
	}
	set(holdPending, need)
	await(func() {
		set(holdNone, nil)
		c.ec.Wake()
	})
}

// reachesHold reports whether the packet with this first byte must wait, see holdSubscriptions and resumeAfterWill. Called with the
// lock held.
func (c *Conn) reachesHold(first byte) bool {
	w := c.pending
	if w == nil {
		return false
	}
	switch t := packet.Type(first >> 4); {
	case t == packet.TypePublish && w.will != holdNone:
		w.will = holdReached
	case (t == packet.TypeSubscribe || t == packet.TypeUnsubscribe) && w.routes != holdNone:
		w.routes = holdReached
		w.needRoutes()
	}
	return c.held()
}

// held reports whether input is paused by reachesHold. Called with the lock held.
func (c *Conn) held() bool {
	return c.pending != nil && (c.pending.routes == holdReached || c.pending.will == holdReached)
}
