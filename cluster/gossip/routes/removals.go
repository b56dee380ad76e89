package routes

import (
	"strings"
	"time"

	"github.com/lunemq/lunemq/broker/limits/ledger"
	"github.com/lunemq/lunemq/broker/limits/tenancy"
	"github.com/lunemq/lunemq/broker/routing/router"
	"github.com/lunemq/lunemq/cluster/gossip"
	"github.com/lunemq/lunemq/cluster/gossip/table"
	"github.com/lunemq/lunemq/cluster/transport/format"
)

// A tenant's SUBSCRIBE packets pause for their records, but its sessions can end with all their subscriptions at once. Records precede
// the messages of all tenants on a link, so these removals are published in turns. Until then, other nodes forward more than is needed.
const (
	removalTurn = 100 * time.Millisecond
	// removalBytes is what a turn publishes of new removals: about a thousand.
	removalBytes = 320 << 10
	// waitingBytes is what it publishes of waiting ones. They have no order, so each rewrites a page of the table on all nodes.
	waitingBytes = removalBytes / 4
)

// removal names a record that promises more than this node's sessions have.
type removal struct {
	key   string
	route bool // else it is a table.Subscription
}

func (x removal) bytes() int64 { return table.RouteBytes(x.key) }

// removals are those of one tenant. They exist while a call of nextTurn is pending. Guarded by Local.mu.
type removals struct {
	published int64 // bytes of new ones in this turn
	waiting   map[removal]struct{}
	memory    *ledger.Hold // of waiting
}

func (r *removals) add(x removal) {
	if _, waits := r.waiting[x]; !waits {
		r.waiting[x] = struct{}{}
		r.memory.Charge(x.bytes())
	}
}

func (r *removals) remove(x removal) {
	if _, waits := r.waiting[x]; waits {
		delete(r.waiting, x)
		r.memory.Release(x.bytes())
	}
}

// covers reports whether the route for the interest before also brings all messages for now.
func covers(before, now *router.Interest) bool {
	return now == nil || before != nil && before.Persistent && !now.Persistent && before.QoS >= now.QoS
}

// removalsOf returns those of a mountpoint. Called with the lock held.
func (o *Local) removalsOf(mountpoint string) *removals {
	r := o.removals[mountpoint]
	if r == nil {
		r = &removals{waiting: map[removal]struct{}{}, memory: o.table.HoldTombstones(mountpoint)}
		o.removals[mountpoint] = r
		time.AfterFunc(removalTurn, func() { o.nextTurn(mountpoint) })
	}
	return r
}

// postpone reports whether a removal is left to a later turn. Called with the lock held.
func (o *Local) postpone(mountpoint string, x removal) bool {
	if o.node.Registry.Tenants.Of(mountpoint) == nil {
		return false
	}
	r := o.removalsOf(mountpoint)
	if r.published < removalBytes {
		r.published += x.bytes()
		return false
	}
	r.add(x)
	return true
}

// nextTurn has some waiting removals published. A route gets the value that it has by then.
func (o *Local) nextTurn(mountpoint string) {
	o.node.Registry.Tenants.Of(mountpoint).AwaitBackground(o.node.Context, tenancy.BackgroundPage)
	o.mu.Lock()
	defer o.mu.Unlock()
	r := o.removals[mountpoint]
	if len(r.waiting) == 0 || o.node.Stopped() {
		r.memory.Close()
		delete(o.removals, mountpoint)
		return
	}
	r.published = 0
	var bytes int64
	for x := range r.waiting {
		if bytes >= waitingBytes {
			break
		}
		bytes += x.bytes()
		r.remove(x)
		if !x.route {
			o.subs = append(o.subs, subscription{key: x.key})
		} else if o.counts[x.key] != nil {
			o.changed[x.key] = struct{}{}
		}
	}
	o.node.Wake()
	time.AfterFunc(removalTurn, func() { o.nextTurn(mountpoint) })
}

// Reconcile resumes the removals that the last incarnation has not published. It is called once the sessions are restored, before
// clients connect.
func (o *Local) Reconcile() {
	for _, key := range o.storedKeys(table.PersistentRoute) {
		x, _ := parseKey(key)
		o.mu.Lock()
		if o.counts[key] == nil {
			o.addCounts(key, x.Mountpoint, x.Of)
			o.removalsOf(x.Mountpoint).add(removal{key: key, route: true})
		}
		o.mu.Unlock()
	}
	for _, key := range o.storedKeys(table.Subscription) {
		o.reconcileSubscription(key)
	}
}

// storedKeys returns those of this node's durable records outside the default mountpoint.
func (o *Local) storedKeys(k gossip.Kind) (keys []string) {
	o.table.Scan(o.node.Self, k, func(x gossip.Record) {
		if !strings.HasPrefix(x.Key, "\x00") {
			keys = append(keys, strings.Clone(x.Key)) // see gossip.Memory
		}
	})
	return keys
}

func (o *Local) reconcileSubscription(key string) {
	name, filter := table.ParseSubscriptionKey(key)
	session := format.ParseSession(name)
	if c := o.node.Registry.Get(session); c != nil {
		c.Lock()
		defer c.Unlock()
		if st := c.Session(); st != nil {
			if _, has := st.Subscription(filter); has {
				return
			}
		}
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	o.removalsOf(session.Mountpoint).add(removal{key: key})
}
