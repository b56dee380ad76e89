package conn

import "github.com/lunemq/lunemq/broker/mqtt/packet"

// routeState says whether a session that has just migrated may change its subscriptions. Until other nodes send its messages here,
// the previous node selects them, by the old subscriptions.
type routeState uint8

const (
	routesReady   routeState = iota
	routesPending            // SUBSCRIBE and UNSUBSCRIBE would have to wait
	routesAwaited            // input is paused at one of them
)

// holdSubscriptions makes these packets wait for a registry.Connection.AwaitRoutes. Called without the lock.
func (c *Conn) holdSubscriptions(await func(then func()), need func()) {
	set := func(state routeState, need func()) {
		cl := c.lock()
		defer c.unlock(cl)
		c.ensurePending().routes = state
		c.pending.needRoutes = need
		c.releasePending()
	}
	set(routesPending, need)
	await(func() {
		set(routesReady, nil)
		c.ec.Wake()
	})
}

// awaitsRoutes reports whether the packet with this first byte must wait. Called with the lock held.
func (c *Conn) awaitsRoutes(first byte) bool {
	if c.pending == nil || c.pending.routes == routesReady {
		return false
	}
	if t := packet.Type(first >> 4); t == packet.TypeSubscribe || t == packet.TypeUnsubscribe {
		c.pending.routes = routesAwaited
		c.pending.needRoutes()
	}
	return c.pending.routes == routesAwaited
}
