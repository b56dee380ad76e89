package routes

import (
	"slices"
	"strings"

	"github.com/lunemq/lunemq/cluster/forward/members"
	"github.com/lunemq/lunemq/cluster/forward/peer"
	"github.com/lunemq/lunemq/cluster/gossip"
	"github.com/lunemq/lunemq/cluster/gossip/table"
	"github.com/lunemq/lunemq/cluster/internal/local"
	"github.com/lunemq/lunemq/cluster/membership"
)

// Remote puts the routes of other nodes into the router. Callers hold the table's lock.
type Remote struct {
	node    *local.Node
	table   *table.Table
	members *members.Members
	stale   []staleRoute
}

// staleRoute is a live route of a node that has gone, returned, or begun a new incarnation.
type staleRoute struct {
	node membership.Node
	key  string
}

// routesPerTurn is how many stale routes are updated before the lock is released.
const routesPerTurn = 500

// NewRemote returns Remote as a watcher of the table.
func NewRemote(n *local.Node, t *table.Table, m *members.Members) *Remote {
	r := &Remote{node: n, table: t, members: m}
	t.Watch(r.apply)
	return r
}

func (r *Remote) apply(changes []gossip.Change) {
	before := len(r.stale)
	for i := range changes {
		switch x := &changes[i]; {
		case x.Lost || x.Kind != table.LiveRoute && x.Kind != table.PersistentRoute:
		case x.Over: // all live routes of the node end at once
			r.stale = slices.Grow(r.stale, len(changes)-i)
			r.stale = append(r.stale, staleRoute{x.Now.Node, x.Key})
		default:
			r.update(x.Now.Node, x.Key)
		}
	}
	if len(r.stale) > before {
		r.Turn()
	}
}

// Load adds the stored routes of a new peer.
func (r *Remote) Load(n membership.Node) {
	p := r.members.Peer(n)
	r.table.Each(gossip.Log{Node: n, Durable: true}, table.PersistentRoute, 0, func(x gossip.Record) bool {
		r.set(p, x.Key, parseRoute(gossip.Entry{Present: true, Value: x.Value}), route{})
		return true
	})
	r.Reload(n)
}

// Reload updates the live routes of a peer. If there are many, it leaves the rest to Turn.
func (r *Remote) Reload(n membership.Node) {
	r.table.Each(gossip.Log{Node: n}, table.LiveRoute, 0, func(x gossip.Record) bool {
		r.stale = append(r.stale, staleRoute{n, x.Key})
		return true
	})
	r.Turn()
}

// Opened is called when a peer begins to take messages, with the result of Local.Groups. Its connected members get what waits for
// offline ones here.
func (r *Remote) Opened(n membership.Node, groups []string) {
	for _, key := range groups {
		live, persistent := parseRoute(r.table.Of(n, table.LiveRoute, key)), parseRoute(r.table.Of(n, table.PersistentRoute, key))
		if x, _ := parseKey(key); live.online.count != 0 || persistent.online.count != 0 {
			r.node.Registry.Collect(x.Mountpoint, x.Of)
		}
	}
}

// Turn updates some stale routes, and wakes the loop if there are more.
func (r *Remote) Turn() {
	n := min(len(r.stale), routesPerTurn)
	for _, x := range r.stale[:n] {
		r.update(x.node, x.key)
	}
	r.stale = r.stale[n:]
	if r.Stale() {
		r.node.Wake()
	} else {
		r.stale = nil
	}
}

// Stale reports whether Turn has work.
func (r *Remote) Stale() bool { return len(r.stale) > 0 }

// update gives the router a route of a peer as the table has it.
func (r *Remote) update(n membership.Node, key string) {
	var live route
	if !r.members.IsGone(n) {
		live = parseRoute(r.table.Of(n, table.LiveRoute, key))
	}
	r.set(r.members.Peer(n), key, parseRoute(r.table.Of(n, table.PersistentRoute, key)), live)
}

// set gives the router the combination of a persistent route v and a live one.
func (r *Remote) set(p *peer.Peer, key string, v, live route) {
	x, ok := parseKey(key)
	if p == nil || !ok {
		return
	}
	if x.Of.Name != "" {
		x, _ = parseKey(strings.Clone(key)) // see gossip.Memory
	}
	x.Persistent = v.present
	if live.present {
		v = route{true, max(v.qos, live.qos), live.online}
	}
	x.QoS = v.qos
	if x.Of.Name == "" {
		x.Subscriptions = v.online.count
	} else {
		x.Online, x.Roster = v.online.count, v.online.roster
	}
	if !v.present {
		r.node.Router.RemoveRoute(p, x.Mountpoint, x.Of)
	} else if r.node.Router.AddRoute(p, x) && p.Up() {
		r.node.Registry.Collect(x.Mountpoint, x.Of)
	}
}
