package routes

import (
	"encoding/binary"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/lunemq/lunemq/broker/limits/tenancy"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/topic"
	"github.com/lunemq/lunemq/broker/routing/router"
	"github.com/lunemq/lunemq/cluster/gossip"
	"github.com/lunemq/lunemq/cluster/gossip/table"
	"github.com/lunemq/lunemq/cluster/internal/local"
	"github.com/lunemq/lunemq/cluster/transport/format"
)

// Local publishes the subscriptions of this node's clients. Safe for concurrent use; its lock is a leaf.
type Local struct {
	// Changed, if set, is called for each change of a persistent session's subscription, with the client's lock held.
	Changed func(key mqtt.SessionKey)

	node  *local.Node
	table *table.Table

	mu      sync.Mutex
	counts  map[string]*counts         // by key of the route
	groups  map[string]*groups         // by mountpoint
	changed map[string]struct{}        // keys of records that are out of date
	subs    []subscription             // changes of persistent sessions, in order
	charges map[*tenancy.Account]int64 // what subs has added to Surcharge

	removals map[string]*removals // by mountpoint
}

// groups are the share groups of a mountpoint. Guarded by Local.mu.
type groups struct {
	online     map[string]census // route.online as it was published, by key
	recounting bool              // recountTenant is running
}

// counts are the subscriptions to a filter or share group, by QoS: of sessions without expiry, and of persistent ones.
type counts [2][3]int32

// subscription is a change of a persistent session.
type subscription struct {
	key     string // of its record
	sub     mqtt.Subscription
	present bool
}

// route is the value of a record. The zero value is no route.
type route struct {
	present bool
	qos     mqtt.QoS
	online  census
}

// census describes the members of a share group on one node, or the subscribers of a filter.
type census struct {
	count  uint32 // router.Route.Online, or for a filter router.Route.Subscriptions
	roster router.Roster
}

// NewLocal returns a Local without subscriptions, as a source of the table.
func NewLocal(n *local.Node, t *table.Table) *Local {
	o := &Local{node: n, table: t, counts: map[string]*counts{}, groups: map[string]*groups{},
		changed: map[string]struct{}{}, removals: map[string]*removals{}}
	t.AddSource(o.take)
	return o
}

// Subscribed implements router.Announcer.
func (o *Local) Subscribed(key mqtt.SessionKey, sub mqtt.Subscription, before, now *router.Interest) {
	if router.NodeLocal(sub.Filter) {
		return
	}
	o.mu.Lock()
	o.count(key.Mountpoint, mqtt.Share{Name: sub.ShareName, Filter: sub.Filter}, before, now)
	present := now != nil && now.Persistent
	durable := present || before != nil && before.Persistent
	if durable {
		sub.Retained = nil // other nodes would keep an outdated position
		x := removal{key: table.SubscriptionKey(key, topic.Join(sub.ShareName, sub.Filter))}
		if r := o.removals[key.Mountpoint]; r != nil {
			r.remove(x)
		}
		if present || !o.postpone(key.Mountpoint, x) {
			o.subs = append(o.subs, subscription{x.key, sub, present})
			bytes := len(x.key)
			if before != nil {
				bytes += table.RewriteBytes(bytes)
			}
			o.charge(key.Mountpoint, bytes)
		}
	}
	o.mu.Unlock()
	if durable && o.Changed != nil {
		o.Changed(key)
	}
	o.node.WakeSoon()
}

// payer returns the account for the tenancy.RecordCost of a mountpoint, or nil. A node that does not run commits no records, and shares the
// account with the others of its machine.
func payer(n *local.Node, mountpoint string) *tenancy.Account {
	if a := n.Registry.Tenants.Of(mountpoint); a != nil && !n.Started().IsZero() && !n.Stopped() {
		return a
	}
	return nil
}

// charge charges a record of subs to its tenant, if any. Called with the lock held.
func (o *Local) charge(mountpoint string, bytes int) {
	if a := payer(o.node, mountpoint); a != nil {
		if o.charges == nil {
			o.charges = map[*tenancy.Account]int64{}
		}
		a.Surcharge.Add(tenancy.RecordCost(bytes))
		o.charges[a] += tenancy.RecordCost(bytes)
	}
}

// Hold implements router.Announcer.
func (o *Local) Hold(x router.Route, held bool) {
	if router.NodeLocal(x.Of.Filter) {
		return
	}
	var before *router.Interest
	now := &router.Interest{QoS: x.QoS, Persistent: x.Persistent}
	if !held {
		before, now = now, nil
	}
	o.mu.Lock()
	o.count(x.Mountpoint, x.Of, before, now)
	o.mu.Unlock()
	o.node.Wake()
}

// count counts a change of a subscription. Called with the lock held.
func (o *Local) count(mountpoint string, of mqtt.Share, before, now *router.Interest) {
	name := mountpoint + "\x00" + of.Name + "\x00" + of.Filter
	c := o.counts[name]
	if c == nil {
		c = o.addCounts(name, mountpoint, of)
	}
	old := c.routes(c.census(of))
	c.add(before, -1)
	c.add(now, 1)
	if c.routes(c.census(of)) != old || of.Name != "" && c.total() <= promptRoster && o.node.Router.Strategy(of.Name) != router.RoundRobin {
		if !covers(before, now) || !o.postpone(mountpoint, removal{key: name, route: true}) {
			o.changed[name] = struct{}{}
		}
	}
}

// addCounts adds a route without subscriptions. Called with the lock held.
func (o *Local) addCounts(key, mountpoint string, of mqtt.Share) *counts {
	c := &counts{}
	o.counts[key] = c
	if of.Name != "" {
		if o.groups[mountpoint] == nil {
			o.groups[mountpoint] = &groups{online: map[string]census{}}
		}
		o.groups[mountpoint].online[key] = census{}
	}
	return c
}

// promptRoster is the number of a group's members on this node up to which its roster is published after each change. A larger
// one waits for Recount, or the traffic would grow with the square of the members.
const promptRoster = 32

func (c *counts) total() (n int32) {
	for _, byQoS := range c {
		n += byQoS[0] + byQoS[1] + byQoS[2]
	}
	return n
}

// censusStep is the precision of the census of a filter. Its record changes only with each such number of subscriptions.
const censusStep = 256

// census returns that of a filter. It is empty for a share group, see Local.countOnline.
func (c *counts) census(of mqtt.Share) census {
	if of.Name != "" {
		return census{}
	}
	return census{count: uint32(c[1][mqtt.AtLeastOnce]+c[1][mqtt.ExactlyOnce]) / censusStep * censusStep}
}

func (c *counts) add(i *router.Interest, by int32) {
	switch {
	case i == nil:
	case i.Persistent:
		c[1][i.QoS] += by
	default:
		c[0][i.QoS] += by
	}
}

// routes returns the live route and the persistent one.
func (c *counts) routes(online census) (r [2]route) {
	for i := range c {
		for q, n := range c[i] {
			if n > 0 {
				r[i] = route{true, mqtt.QoS(q), online}
			}
		}
	}
	return r
}

// Groups returns the keys of the routes for share groups.
func (o *Local) Groups() (keys []string) {
	o.mu.Lock()
	defer o.mu.Unlock()
	for _, g := range o.groups {
		keys = slices.AppendSeq(keys, maps.Keys(g.online))
	}
	return keys
}

// Recount has the connected members of all share groups counted again.
func (o *Local) Recount() {
	o.mu.Lock()
	defer o.mu.Unlock()
	for mountpoint, g := range o.groups {
		switch {
		case len(g.online) == 0:
			delete(o.groups, mountpoint)
		case o.node.Registry.Tenants.Of(mountpoint) == nil:
			for key := range g.online {
				o.changed[key] = struct{}{}
			}
		case !g.recounting:
			g.recounting = true
			go o.recountTenant(g)
		}
	}
}

// maxRecounted is the number of a tenant's records that one Recount changes. One client can be in very many groups.
const maxRecounted = 2000

// recountTenant marks the groups whose records are out of date. So the cluster's loop spends no time on the others.
func (o *Local) recountTenant(g *groups) {
	o.mu.Lock()
	defer o.mu.Unlock()
	marked := 0
	for key, published := range g.online { // a map may change during the iteration
		o.mu.Unlock()
		x, _ := parseKey(key)
		online := census{o.node.Router.Online(x.Mountpoint, x.Of), o.node.Router.Roster(x.Mountpoint, x.Of, false)}
		o.mu.Lock()
		if online != published && o.counts[key] != nil {
			g.online[key], o.changed[key] = online, struct{}{}
			marked++
			if marked == maxRecounted {
				break
			}
		}
	}
	g.recounting = false
	if marked > 0 {
		o.node.Wake()
	}
}

// largeRoster is the size in bytes, for about 64 members, from which only recountTenant updates the roster of a tenant's group.
const largeRoster = 576

// countOnline returns route.online for the record of a share group.
func (o *Local) countOnline(key string, x router.Route) (online census) {
	r := o.node.Router
	if o.node.Registry.Tenants.Of(x.Mountpoint) == nil {
		online = census{r.Online(x.Mountpoint, x.Of), r.Roster(x.Mountpoint, x.Of, false)}
	} else { // the records of all tenants wait; recountTenant corrects this
		o.mu.Lock()
		if g := o.groups[x.Mountpoint]; g != nil {
			online = g.online[key]
		}
		o.mu.Unlock()
		online.count = r.EstimateOnline(x.Mountpoint, x.Of)
		if len(online.roster) < largeRoster {
			online.roster = r.Roster(x.Mountpoint, x.Of, true)
		}
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.counts[key] != nil {
		o.groups[x.Mountpoint].online[key] = online
	}
	return online
}

// take is a table.Source.
func (o *Local) take() func(time.Time) {
	o.mu.Lock()
	changed, subs := make(map[string]counts, len(o.changed)), o.subs
	for key := range o.changed {
		changed[key] = *o.counts[key]
		if changed[key] == (counts{}) {
			delete(o.counts, key)
			if x, _ := parseKey(key); x.Of.Name != "" {
				delete(o.groups[x.Mountpoint].online, key)
			}
		}
	}
	charges := o.charges
	o.charges = nil
	o.changed, o.subs = map[string]struct{}{}, nil // a cleared map would keep its size, and be slow to walk
	o.mu.Unlock()
	keys := slices.Sorted(maps.Keys(changed)) // neighbours share the beginning of their names on the link
	routes := make([][2]route, len(keys))
	for i, key := range keys {
		x, _ := parseKey(key)
		c := changed[key]
		online := c.census(x.Of)
		if x.Of.Name != "" {
			online = o.countOnline(key, x)
		}
		routes[i] = c.routes(online)
	}
	return func(time.Time) {
		for a, bytes := range charges {
			o.table.AfterCommit(a.UntilCommitted(bytes))
		}
		for i, key := range keys {
			o.write(table.LiveRoute, key, routes[i][0])
			o.write(table.PersistentRoute, key, routes[i][1])
		}
		for _, x := range subs {
			key, value := x.key, format.AppendSubscription(nil, &x.sub)
			if !x.present {
				o.table.Delete(true, table.Subscription, key, gossip.Stamp{})
			} else if string(o.table.Of(o.node.Self, table.Subscription, key).Value) != string(value) { // a restart repeats them all
				o.table.Put(true, table.Subscription, key, gossip.Stamp{}, value)
			}
		}
	}
}

// write updates the record of a route. Called with the table's lock held.
func (o *Local) write(k gossip.Kind, key string, r route) {
	value := append(binary.AppendUvarint([]byte{byte(r.qos)}, uint64(r.online.count)), r.online.roster...)
	switch old := o.table.Of(o.node.Self, k, key); {
	case r.present && (!old.Present || string(old.Value) != string(value)):
		o.table.Put(k == table.PersistentRoute, k, key, gossip.Stamp{}, value)
	case !r.present && old.Present:
		o.table.Delete(k == table.PersistentRoute, k, key, gossip.Stamp{})
	}
}

func parseKey(key string) (x router.Route, ok bool) {
	x.Mountpoint, key, _ = strings.Cut(key, "\x00")
	x.Of.Name, x.Of.Filter, ok = strings.Cut(key, "\x00")
	return x, ok
}

func parseRoute(e gossip.Entry) route {
	r := format.Read(e.Value)
	qos, count := min(mqtt.QoS(r.Byte()&3), mqtt.ExactlyOnce), uint32(r.Uvarint())
	return route{e.Present, qos, census{count, router.Roster(r.Rest)}}
}
