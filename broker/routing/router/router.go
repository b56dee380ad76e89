package router

import (
	"sync/atomic"
	"time"

	"github.com/lunemq/lunemq/broker/limits/tenancy"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/broker/routing/retain"
	"github.com/lunemq/lunemq/broker/routing/subtrie"
	"github.com/lunemq/lunemq/broker/store"
	"github.com/lunemq/lunemq/telemetry/metric"
)

// Subscriber receives messages. It is the session of a client or another node. Implementations are
// safe for concurrent use and comparable.
type Subscriber interface {
	// Key names the session; zero for a peer node.
	Key() mqtt.SessionKey
	// Deliver sends or queues the messages of a burst, until the subscriber is less ready than least. It
	// returns their number, at least 1. It adds to b the changes that must be stored before the publisher
	// gets its acknowledgement. It does not block. If flush is true, Flush must be called at the end of the
	// batch.
	Deliver(now time.Time, burst *packet.Burst, d mqtt.Delivery, least mqtt.Readiness,
		b *store.Batch) (n int, flush bool)
	// Flush sends the output of Deliver. It does not block.
	Flush(now time.Time)
	// Persistent reports whether messages of QoS 1 and 2 must be stored before the publisher gets its
	// acknowledgement.
	Persistent() bool
	// Readiness returns how soon the subscriber can send a message.
	Readiness() mqtt.Readiness
}

// Router has the routing table and the retained messages. Safe for concurrent use.
type Router struct {
	// AdmitDerived, if set before the first message, reports whether the result of an Interceptor's Derive is published. It may change it.
	AdmitDerived func(m *mqtt.Message, b *Batch) bool
	// MaxReceivers, if set before the first message, returns how many deliveries of one message a mountpoint may store.
	// If a message with more is routed all the same, each session gets it once, whatever its overlapping subscriptions.
	// Subscriptions do not upgrade such a message from QoS 0.
	MaxReceivers func(mountpoint string) int
	// Account, if set before the first message, returns the account of a tenant, or nil. It selects the mountpoints for IsRouting.
	Account func(mountpoint string) *tenancy.Account
	// Postpone, if set before the first message, is for the messages that other nodes or offline members pass on.
	Postpone Postpone

	subs       subtrie.Handle[Subscriber]
	retained   *retain.Store
	metrics    *metric.Broker
	each       bool // overlapping_subscriptions = each
	policy     atomic.Uint32
	strategies atomic.Pointer[Strategies] // nil = all groups have RoundRobin
	filtered   atomic.Bool                // see SetFiltered
	cluster    *cluster                   // nil without other nodes
	taps       atomic.Pointer[tapTable]   // nil = none
	fullNodes  fullNodes
	routing    routing
}

// New returns an empty router. With each, a message that matches several subscriptions of a session
// is delivered once for each of them, otherwise once per subscription identifier. room limits retained
// messages, see retain.Store.Limit; nil is unlimited.
func New(m *metric.Broker, each bool, room func() int64) *Router {
	r := &Router{subs: subtrie.NewHandle[Subscriber](), retained: retain.New(), metrics: m, each: each}
	r.retained.Limit(room)
	return r
}

// Subscribe adds or replaces a subscription. persistent reports whether its session outlives the
// connection.
func (r *Router) Subscribe(mountpoint string, sub mqtt.Subscription, s Subscriber, persistent bool) {
	if r.cluster != nil {
		r.cluster.subscribe(r, mountpoint, sub, s, persistent)
		return
	}
	subtrie.Of(r.subs).Insert(mountpoint, sub, s)
	if persistent && sub.ShareName != "" {
		if g, ok := subtrie.Of(r.subs).Group(mountpoint, mqtt.Share{Name: sub.ShareName, Filter: sub.Filter}); ok {
			g.Durable.Store(true)
		}
	}
}

// SubscribeRetained is Subscribe for a subscription that also receives retained messages. The
// cursor selects messages retained before the subscription, see retain.Store.Join. Later ones are
// delivered through Deliver. has is false if there are none.
func (r *Router) SubscribeRetained(mountpoint string, sub mqtt.Subscription, s Subscriber,
	persistent bool) (from retain.Cursor, has bool) {
	return r.retained.Join(mountpoint, sub.Filter, func() { r.Subscribe(mountpoint, sub, s, persistent) })
}

// HasPatternRoom is subtrie.Trie.HasPatternRoom for the subscriptions of this node and the routes to others.
func (r *Router) HasPatternRoom(mountpoint, filter string, limit int) bool {
	return subtrie.Of(r.subs).HasPatternRoom(mountpoint, filter, limit)
}

// Prefetch makes the following calls of Subscribe for these filters faster, see subtrie.Trie.
func (r *Router) Prefetch(mountpoint string, filters []string) {
	subtrie.Of(r.subs).Prefetch(mountpoint, filters)
}

// Unsubscribe removes a subscription.
func (r *Router) Unsubscribe(mountpoint string, sub mqtt.Subscription, s Subscriber) {
	if r.cluster != nil {
		r.cluster.unsubscribe(r, mountpoint, mqtt.Share{Name: sub.ShareName, Filter: sub.Filter}, s)
		return
	}
	subtrie.Of(r.subs).Remove(mountpoint, sub.ShareName, sub.Filter, s)
}

// Retained returns the retained messages.
func (r *Router) Retained() *retain.Store { return r.retained }

// Subscriptions returns the number of subscriptions.
func (r *Router) Subscriptions() int { return subtrie.Of(r.subs).Len() }

// Memory returns the approximate size of the routing table in bytes.
func (r *Router) Memory() int64 { return subtrie.Of(r.subs).Bytes() }
