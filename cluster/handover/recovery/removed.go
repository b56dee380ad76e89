package recovery

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/routing/router"
	"github.com/lunemq/lunemq/broker/routing/subtrie"
	"github.com/lunemq/lunemq/broker/store"
	"github.com/lunemq/lunemq/cluster/forward/peer"
	"github.com/lunemq/lunemq/cluster/gossip"
	"github.com/lunemq/lunemq/cluster/gossip/table"
	"github.com/lunemq/lunemq/cluster/handover/ownership"
	"github.com/lunemq/lunemq/cluster/membership"
	"github.com/lunemq/lunemq/cluster/transport/call"
	"github.com/lunemq/lunemq/cluster/transport/format"
	"github.com/lunemq/lunemq/cluster/transport/wire"
)

// reassignPage is how many sessions a node is asked to take at a time.
const reassignPage = 100

// Reassign has other nodes take sessions of this one. Each session goes to its coordinator among them, in later rounds to
// the next. It returns when all have answered.
func (r *Recovery) Reassign(ctx context.Context, names []string, round int) {
	nodes := r.members.Reachable()
	if len(nodes) == 0 {
		return
	}
	shares := map[membership.Node][]string{}
	for _, name := range names {
		n := ownership.Order(name, nodes)[round%len(nodes)]
		shares[n] = append(shares[n], name)
	}
	call.Each(nodes, func(n membership.Node) error {
		for page := range slices.Chunk(shares[n], reassignPage) {
			request := wire.Marshal(TakeRequest{page})
			if err := r.calls.Call(ctx, n, call.Take, request, nil); err != nil {
				return err
			}
		}
		return nil
	})
}

// A node that was repaired or restored removes its former identity, and joins as a new member within joinWithin. The
// former one stays a peer until the new one has claimed the sessions, for removeWithin at most.
const (
	joinWithin   = 2 * time.Second
	removeWithin = 30 * time.Second
)

// Leaving is members.Events.Leaving. A node that has left in order has no sessions, and is not waited for.
func (r *Recovery) Leaving(n membership.Node) bool {
	r.migrator.NextOwnerRemoved(n)
	if x := r.removed[n]; x != nil {
		return x.waits
	}
	x := &removal{lines: map[membership.Node]uint64{}}
	r.removed[n] = x
	r.table.Each(gossip.Log{Node: n, Durable: true}, table.Session, 0, func(rec gossip.Record) bool {
		x.waits = r.table.Get(table.Session, rec.Key).Node == n
		return !x.waits
	})
	owned, owners := x.waits, map[membership.Node]bool{}
	r.table.Each(gossip.Log{Node: n, Durable: true}, table.Subscription, 0, func(rec gossip.Record) bool {
		if name, _, ok := parseSubscription(rec); ok && r.ownedElsewhere(name, n) {
			owners[r.table.Ownership(name).Node] = true
		}
		return true
	})
	x.waits = owned || len(owners) > 0
	if !x.waits {
		return false
	}
	r.migrator.Removing(n)
	r.node.Go(func() {
		if owned {
			r.awaitSuccessors(x)
		}
		if len(owners) > 0 {
			r.awaitOwners(owners)
		}
		r.table.Lock()
		defer r.table.Unlock()
		x.waits = r.node.Stopped() // the next incarnation completes the removal
		r.node.Wake()
	})
	return true
}

// ownedElsewhere reports whether a session has another owner than n. Called with the table's lock held.
func (r *Recovery) ownedElsewhere(name string, n membership.Node) bool {
	owner := r.table.Ownership(name).Node
	return owner != 0 && owner != n
}

// awaitOwners waits until the owners of the sessions that have migrated from a removed node know of the removal, and the linked members
// to which these could move. Until then such a session may count only the messages that are queued for the removed node.
func (r *Recovery) awaitOwners(owners map[membership.Node]bool) {
	revision := r.node.Directory.View().Revision
	call.Each(slices.Collect(maps.Keys(r.members.Peers())), func(n membership.Node) error {
		slow := time.AfterFunc(removeWithin, func() {
			r.node.Log.Warn("cluster: the messages for a removed node wait until another member knows of the removal", "member", r.node.NameOf(n),
				"remedy", "start that member and restore its connections to this node and to etcd, or remove it too")
		})
		defer slow.Stop()
		for {
			_, member := r.node.Directory.View().Member(n)
			if !member || !owners[n] && !r.members.Linked(n) || r.appliedAt(n) >= revision || !r.node.Sleep(r.node.Context, r.Step()) {
				return nil
			}
		}
	})
}

// appliedAt returns lineAnswer.Applied of a member, or 0 if it does not answer.
func (r *Recovery) appliedAt(n membership.Node) int64 {
	ctx, cancel := context.WithTimeout(r.node.Context, r.Step())
	defer cancel()
	var a lineAnswer
	if r.calls.Call(ctx, n, call.Line, wire.Marshal(lineRequest{}), func(part []byte) error { return wire.Unmarshal(part, &a) }) != nil {
		return 0
	}
	return a.Applied
}

// awaitSuccessors waits until the members that join at the time of a removal have claimed the sessions on their disks.
func (r *Recovery) awaitSuccessors(x *removal) {
	const pause = 20 * time.Millisecond
	ctx, cancel := context.WithTimeout(r.node.Context, removeWithin)
	defer cancel()
	began := time.Now()
	var joined []membership.Node
	for joined == nil && time.Since(began) < joinWithin && r.node.Sleep(ctx, pause) {
		for _, m := range r.members.List() {
			if !m.Self && began.Sub(m.Added) < joinWithin {
				joined = append(joined, m.ID)
			}
		}
	}
	call.Each(joined, func(n membership.Node) error {
		current := func() bool { return r.CatchUp(ctx, []membership.Node{n}) == nil }
		// A node takes no sessions before it has claimed its own.
		open := func() bool { return r.calls.Call(ctx, n, call.Take, wire.Marshal(TakeRequest{}), nil) == nil }
		for !r.members.Linked(n) || !current() {
			if !r.node.Sleep(ctx, pause) {
				return nil
			}
		}
		line := r.node.Line()
		r.table.Lock()
		x.lines[n] = line
		r.table.Unlock()
		for !open() || !current() {
			if !r.node.Sleep(ctx, pause) {
				break
			}
		}
		return nil
	})
}

// Removing is members.Events.Removing. It keeps the subscriptions for which messages wait.
func (r *Recovery) Removing(p *peer.Peer) {
	log := gossip.Log{Node: p.ID, Durable: true}
	stayed := map[string]bool{}
	r.table.Each(log, table.Session, 0, func(x gossip.Record) bool {
		value, now := format.Read(x.Value), r.table.Ownership(x.Key)
		if now.Node == p.ID {
			r.migrator.OwnerRemoved(x.Key, now.Facts)
		}
		stayed[x.Key] = now.Node == p.ID || now.Node != 0 && now.Generation != table.ReadFacts(&value).Generation
		return true
	})
	var subs []gossip.Record
	r.table.Each(log, table.Subscription, 0, func(x gossip.Record) bool {
		if name, sub, ok := parseSubscription(x); ok && (stayed[name] || sub.ShareName == "" && r.ownedElsewhere(name, p.ID)) {
			subs = append(subs, x)
		}
		return true
	})
	r.saveRemoval(p.ID, subs, stayed)
}

// RemovalPending reports whether this node still has the handoff queue for a node that is no member.
func (r *Recovery) RemovalPending() bool {
	view := r.node.Directory.View()
	for n := range r.members.Peers() {
		if _, is := view.Member(n); !is {
			return true
		}
	}
	return r.emptying.Load() > 0 // it grows before the peer is deleted
}

// Removed is members.Events.Removed. It passes the messages in the handoff queue to the sessions that have a new owner,
// and keeps those for the others as orphans.
func (r *Recovery) Removed(p *peer.Peer) {
	x := r.removed[p.ID]
	subs, groups, lines, migrated, generations := x.subs, x.groups, x.lines, x.migrated, x.generations
	var last store.Batch
	for _, name := range x.records {
		last.DropRecord(name)
	}
	delete(r.removed, p.ID)
	var found subtrie.Result[string]
	r.emptying.Add(1)
	r.node.Go(func() {
		defer r.emptying.Add(-1)
		r.members.Retire(p)
		p.Detach()
		if x.unread && p.Status().Waiting > 0 {
			<-r.node.Context.Done()
			return
		}
		if p.Status().Waiting > 0 && !r.awaitGroups() {
			return
		}
		p.Remove(&last, func(m *mqtt.Message, to peer.Address, b *router.Batch) {
			found.Reset()
			if to.Kind != 0 {
				r.node.Metrics.DeliveriesHandedOver.Inc(1)
				r.migrator.Redirect(to, m, b)
				return
			}
			subtrie.Of(subs).Match(m.Mountpoint, m.Topic, &found)
			if len(found.Plain) == 0 {
				r.node.Drop(m, mqtt.DropLinkDown)
				return
			}
			r.node.Metrics.DeliveriesHandedOver.Inc(1)
			for name, d := range deliveries(m, found.Plain) {
				if migrated[name] {
					if d.QoS > mqtt.AtMostOnce { // it has counted directly otherwise
						r.migrator.Recover(name, p.ID, m, d, &b.Store)
					}
					continue
				}
				c := r.migrator.DeliveryOf(m, d)
				line, joined := lines[r.table.Lookup(name).Node]
				if (!joined || c.Number <= line) && !r.migrator.KeepOrphan(name, generations[name], m, d, &b.Store) {
					r.migrator.Salvage(time.Now(), name, generations[name], c, m, d, &b.Store)
				}
			}
		}, func(m *mqtt.Message, d mqtt.Delivery, b *store.Batch) bool {
			for _, name := range groups[group{m.Mountpoint, *d.Share}] {
				if r.table.Lookup(name).Node == 0 {
					return r.migrator.KeepOrphan(name, generations[name], m, d, b)
				}
			}
			return false
		})
	})
}

// deliveries returns one delivery for each session among the matching subscriptions.
//
// Spec: MQTT 5.0 §3.8.3.1.
func deliveries(m *mqtt.Message, matches []subtrie.Match[string]) map[string]mqtt.Delivery {
	all := map[string]mqtt.Delivery{}
	for _, x := range matches {
		if d, o := all[x.Subscriber], x.Options; !o.NoLocal() || format.ParseSession(x.Subscriber) != m.Publisher {
			all[x.Subscriber] = mqtt.Delivery{QoS: max(d.QoS, min(m.QoS, o.QoS)), Retain: d.Retain || m.Retain && o.RetainAsPublished()}
		}
	}
	return all
}

// awaitGroups waits until a node that has just started has the routes of the members that run. Until then it would find no other
// member for the message of a share group. It returns false if the node stops.
func (r *Recovery) awaitGroups() bool {
	select {
	case <-r.Opened:
		return true
	default:
		return r.migrator.AwaitRoutes()
	}
}
