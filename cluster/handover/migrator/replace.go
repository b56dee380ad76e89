package migrator

import (
	"time"

	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/routing/router"
	"github.com/lunemq/lunemq/broker/store"
	"github.com/lunemq/lunemq/cluster/forward/peer"
	"github.com/lunemq/lunemq/cluster/gossip"
	"github.com/lunemq/lunemq/cluster/gossip/table"
	"github.com/lunemq/lunemq/cluster/handover/migration"
	"github.com/lunemq/lunemq/cluster/membership"
)

// Discard ends the wait without a session and without the consent of the owner, for a client that needs nothing of its
// session. It calls done before. It does nothing if another node is asked by now.
func (w *Wait) Discard(owner membership.Node, done func()) {
	s, t := w.s, w.s.t
	t.mu.Lock()
	defer t.mu.Unlock()
	if s.wait != w || s.state.From != owner {
		return
	}
	if s.state.Left {
		s.abandonFormer()
	}
	s.state.Copying = false // so that follow does not cancel the arrival
	s.replacing++
	s.push(step{do: func(x *worker) {
		x.cancelArrival()
		done()
		x.session.locked(func() { s.replacing-- })
		x.answer(nil)
	}})
	t.take(s.name, t.machine.Discard(s.name))
}

// watch finds sessions that are here, or were, and that another node has replaced. Called with the table's lock held.
func (t *Migrator) watch(changes []gossip.Change) {
	for i := range changes {
		x := &changes[i]
		if x.Kind != table.Session || x.Lost {
			continue
		}
		if x.Before.Present && x.Before.Node == t.node.Self && x.Now.Stamp.Node != 0 && x.Now.Node != t.node.Self {
			t.Abandon(x.Key, table.OwnershipOf(x.Before).Facts)
		}
		t.checkFormer(x.Key)
		if x.Now.Present {
			t.releaseOrphans(x.Key)
		}
	}
}

// checkFormer abandons the subscriber for a session that has left, if the ownership record is deleted or of another
// generation. Called with the table's lock held.
func (t *Migrator) checkFormer(client string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	s := t.sessions[client]
	if s == nil || !s.state.Left {
		return
	}
	if c := t.table.Ownership(client); c.Stamp.Node != 0 && c.Generation != s.generation {
		s.abandonFormer()
		t.take(client, t.machine.Abandon(client))
	}
}

// abandonFormer adds the step that turns that subscriber into a drain. Called with the lock held.
func (s *session) abandonFormer() {
	old := table.Facts{Generation: s.generation}
	s.abandon(func(w *worker) {
		if w.session.former != nil {
			s.t.node.Log.Debug("cluster: a session that had migrated away was replaced", "client_id", w.session.key.ClientID)
			s.t.Drain(s.name, old, w.session.subs, w.removeFormer)
		}
	})
}

// abandon adds a step during which the session's messages go to the present generation. Called with the lock held.
func (s *session) abandon(do func(w *worker)) {
	s.replacing++
	s.t.holds.Add(1)
	s.push(step{do: func(w *worker) {
		do(w)
		w.session.locked(func() { s.replacing-- })
		if s.t.holds.Add(-1) == 0 {
			s.t.node.Wake()
		}
	}})
}

// Hold is peer.Links.Hold. A message that comes before its session is abandoned has no number in the queue, and may
// reach the client twice.
func (t *Migrator) Hold() bool { return t.holds.Load() > 0 }

// Abandon gives up a session of this node, if it has one, because a greater ownership record has won. Its connection
// ends, and its messages go to the session of that ownership record. old are the facts of this node's ownership record.
// Called with the table's lock held.
func (t *Migrator) Abandon(client string, old table.Facts) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if s := t.sessions[client]; !t.machine.Owns(client) || s != nil && s.arriving { // else putClaim decides
		return
	}
	if t.admitted[client] != nil { // the ownership record does not show this connection yet
		old.Connected = t.table.Clock(time.Now())
	}
	t.get(client).abandon(func(w *worker) { w.surrender(old) })
	t.take(client, t.machine.Abandon(client))
}

// surrender is the step of Abandon.
func (w *worker) surrender(old table.Facts) {
	t := w.t
	winner := w.reclaim(&old)
	if winner.Node == t.node.Self { // the client has connected here since
		return
	}
	w.disconnect()
	w.abandonBacklog()
	rec, _ := w.migrations.Record(w.session.key)
	if rec == nil {
		return
	}
	t.node.Log.Debug("cluster: a session was replaced on another node; forwarding its messages", "client_id", w.session.key.ClientID)
	t.node.Registry.DropWill(w.session.key)
	t.Drain(w.session.name, old, rec.Subscriptions, func() { w.migrations.Withdraw(w.session.key) })
	t.node.Router.Barrier()
	after := uint64(0)
	for {
		upTo, ok := w.migrations.Stored(w.session.key, t.node.Context.Done())
		if !ok {
			return
		}
		err := t.eachPage(w.session.key, after, upTo, func(p *page) error {
			for _, e := range p.entries {
				if w.b.Add(store.Op{Kind: store.Complete, Key: w.session.key, Entry: e}); !e.Released {
					e.Delivery.Separate = e.Delivery.SubscriptionID != 0 // the queue has an entry for each identifier
					if e.Delivery.QoS == mqtt.ExactlyOnce && e.PacketID != 0 {
						e.Delivery.Share = nil // no other member may get it [MQTT-4.8.2-5]
					}
					t.Salvage(time.Now(), w.session.name, old.Generation, migration.Delivery{}, e.Message, e.Delivery, &w.b)
				}
			}
			return w.commit()
		})
		if err == nil {
			empty := func(last uint64, _ []mqtt.Subscription) bool { return last == upTo }
			if c, err := w.migrations.EndDeparture(w.session.key, &w.b, empty); c != nil {
				w.session.attached = false
				w.report(err)
				return
			}
			after = upTo
		}
		if !t.node.Sleep(t.node.Context, 100*time.Millisecond) {
			return
		}
	}
}

// reclaim returns the winning ownership record. If that is of an earlier connection, reclaim first claims the session
// again. Such a record has a greater epoch if its node was cut off while the client reconnected to it. A persistent
// session keeps its record unless it was last used before this one began.
func (w *worker) reclaim(old *table.Facts) table.Ownership {
	t := w.t
	rec, _ := w.migrations.Record(w.session.key)
	t.table.Lock()
	defer t.table.Unlock()
	c := t.table.Ownership(w.session.name)
	earlier := c.Time() < old.Connected &&
		(c.Node == 0 || c.Volatile || max(c.Stamp.Clock, c.Generation) < old.Generation)
	if earlier && c.Stamp.Node != t.node.Self && t.node.Registry.Get(w.session.key) != nil &&
		t.table.PutOwnership(w.session.name, c.Stamp.Epoch+1, rec != nil, old) {
		return t.table.Ownership(w.session.name)
	}
	return c
}

// Salvage passes a message that was sent to an earlier generation of a session to the present one.
// Called without a lock.
func (t *Migrator) Salvage(now time.Time, client string, generation gossip.Clock, c migration.Delivery, m *mqtt.Message,
	d mqtt.Delivery, b *store.Batch) {
	p := passed{Delivery: migration.Delivery{Origin: c.Origin, Number: c.Number}, generation: generation, salvaged: true}
	flushAfter(b, t.deliver(now, client, p.of(d), m, d, b))
}

// Redirect passes a message with an address, which was meant for a node that is no member any longer, to its session.
func (t *Migrator) Redirect(to peer.Address, m *mqtt.Message, b *router.Batch) {
	if to.Kind == peer.Passed {
		p := parsePassed(to.Note)
		p.By, p.salvaged = migration.Former{}, !p.operator
		if t.KeepOrphan(to.Session, m, mqtt.Delivery{QoS: m.QoS, Retain: m.Retain, Share: p.share, SubscriptionID: p.id}, &b.Store) {
			return
		}
		flushAfter(&b.Store,
			t.deliver(time.Now(), to.Session, p, m, mqtt.Delivery{QoS: m.QoS, Retain: m.Retain}, &b.Store))
	}
}
