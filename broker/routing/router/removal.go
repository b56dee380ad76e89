package router

import (
	"errors"
	"sync"
	"sync/atomic"

	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/routing/subtrie"
	"github.com/lunemq/lunemq/broker/store"
)

// removals are the persistent subscriptions whose removal is not committed. Safe for concurrent use.
type removals struct {
	count   atomic.Int64 // of the removals in filters
	filters subtrie.Handle[*removal]

	mu      sync.Mutex // a leaf
	pending map[*mqtt.Ticket]*removal
}

// removal has the subscriptions that one batch removes.
type removal struct {
	routes []Route // owned by the creator of the batch until it is submitted

	// Guarded by removals.mu:
	done    bool
	err     error
	waiting []func(error)
}

// HoldRoute is called before a subscription is removed or stops being persistent, with the batch that stores this. A
// failover would bring the subscription back until b is committed. So other nodes keep its route until then, and no message
// that matches it is acknowledged. HoldRoute does nothing outside a cluster, or unless the subscription is persistent.
func (r *Router) HoldRoute(s Subscriber, sub mqtt.Subscription, b *store.Batch) {
	n := r.cluster
	if n == nil {
		return
	}
	route := Route{Mountpoint: s.Key().Mountpoint, Of: mqtt.Share{Name: sub.ShareName, Filter: sub.Filter}, Persistent: true}
	o, had := subtrie.Of(r.subs).Get(route.Mountpoint, route.Of, s)
	if !had || o.Flags&subtrie.Persistent == 0 {
		return
	}
	route.QoS = o.QoS
	x := n.removalOf(b)
	x.routes = append(x.routes, route)
	subtrie.Of(n.removals.filters).Put(route.Mountpoint, mqtt.Share{Filter: sub.Filter}, subtrie.Options{}, x)
	n.announcer.Hold(route, true)
}

// removalOf returns the removal of a batch, which it adds if necessary.
func (n *cluster) removalOf(b *store.Batch) *removal {
	all, ticket := &n.removals, b.Ticket()
	all.mu.Lock()
	defer all.mu.Unlock()
	if all.pending[ticket] == nil {
		all.pending[ticket] = &removal{}
		all.count.Add(1)
		b.Sync = true
		b.Then(func(err error) { n.finishRemoval(ticket, err) })
	}
	return all.pending[ticket]
}

// finishRemoval takes the result of the commit. If the store has failed, the routes stay for the rest of this incarnation.
func (n *cluster) finishRemoval(ticket *mqtt.Ticket, err error) {
	all := &n.removals
	all.mu.Lock()
	x := all.pending[ticket]
	delete(all.pending, ticket)
	waiting := x.waiting
	x.done, x.err, x.waiting = true, err, nil
	all.mu.Unlock()
	for _, f := range waiting {
		f(err)
	}
	if err != nil && !errors.Is(err, store.ErrFull) {
		return
	}
	go func() { // they may be too many for the store's goroutine
		for _, route := range x.routes {
			subtrie.Of(all.filters).Remove(route.Mountpoint, "", route.Of.Filter, x)
			n.announcer.Hold(route, false)
		}
		all.count.Add(-1)
	}()
}

// awaitRemovals makes b depend on the removals of subscriptions that match m. It is called after m was routed.
func (r *Router) awaitRemovals(m *mqtt.Message, b *Batch) {
	if r.cluster != nil && !b.NoAck && m.QoS > mqtt.AtMostOnce && r.cluster.removals.count.Load() > 0 {
		r.cluster.removals.await(m, &b.Store)
	}
}

func (all *removals) await(m *mqtt.Message, b *store.Batch) {
	var found subtrie.Result[*removal]
	subtrie.Of(all.filters).Match(m.Mountpoint, m.Topic, &found)
	for _, match := range found.Plain {
		all.mu.Lock()
		if x := match.Subscriber; !x.done {
			x.waiting = append(x.waiting, b.AddDependency())
		} else if x.err != nil {
			b.AddDependency()(x.err)
		}
		all.mu.Unlock()
	}
}
