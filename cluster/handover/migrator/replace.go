package migrator

import (
	"errors"
	"time"

	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/routing/router"
	"github.com/lunemq/lunemq/broker/store"
	"github.com/lunemq/lunemq/cluster/forward/peer"
	"github.com/lunemq/lunemq/cluster/gossip"
	"github.com/lunemq/lunemq/cluster/gossip/table"
	"github.com/lunemq/lunemq/cluster/handover/migration"
	"github.com/lunemq/lunemq/cluster/handover/transfer"
	"github.com/lunemq/lunemq/cluster/membership"
	"github.com/lunemq/lunemq/cluster/transport/format"
)

// Bypass ends the wait without a session and without the consent of the owner, for a client that needs nothing of its
// session. It calls done before. It does nothing if another node is asked by now, or with Progress.HoldsShared.
//
// The client may still be refused. So unless the session is volatile, this node keeps its copy and its forwarding until Discard.
func (w *Wait) Bypass(owner membership.Node, volatile bool, done func()) {
	s, m := w.session, w.session.migrator
	m.mu.Lock()
	defer m.mu.Unlock()
	if s.wait != w || w.bypassed || s.state.From != owner || s.holdsShared() {
		return
	}
	w.bypassed = true
	if volatile {
		s.discard()
	} else {
		m.applyEffects(s.name, m.machine.Cancel(s.name))
	}
	s.push(step{do: func(x *worker) {
		done()
		x.answer(w, nil)
	}})
}

var errArrived = errors.New("cluster: the session has changed its owner during a clean start; the client can retry")

// Discard deletes what this node has of a session after Wait.Bypass. wait blocks until that is done, or the node stops.
// Discard fails, and changes nothing, if the session has arrived meanwhile.
//
// The caller holds the table's lock, and writes the fence before it releases that. The fence is committed first.
func (m *Migrator) Discard(client string) (wait func(), err error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	s := m.get(client)
	if m.machine.Owns(client) || s.replacing > 0 {
		return nil, errArrived
	}
	done := make(chan struct{})
	s.push(step{do: func(*worker) { m.table.Publish() }})
	s.discard()
	s.push(step{do: func(w *worker) {
		_ = w.commit()
		close(done)
	}})
	return func() {
		select {
		case <-done:
		case <-m.node.Context.Done():
		}
	}, nil
}

// discard adds the steps that end the forwarding for a session, and delete its copy. Called with the lock held.
func (s *session) discard() {
	if s.state.Left {
		s.abandonFormer()
	}
	s.state.Copying = false // so that follow does not cancel the arrival
	s.replacing++
	s.push(step{do: func(w *worker) {
		w.setRecord(format.Migration, nil) // with the copy, or a restart would wait for a session that is not in the store
		w.cancelArrival()
		s.locked(func() { s.replacing-- })
	}})
	s.migrator.applyEffects(s.name, s.migrator.machine.Discard(s.name))
}

// watch finds sessions that are here, or were, and that another node has replaced. Called with the table's lock held.
func (m *Migrator) watch(changes []gossip.Change) {
	for i := range changes {
		change := &changes[i]
		if change.Kind != table.Session || change.Lost {
			continue
		}
		if change.Before.Present && change.Before.Node == m.node.Self && change.Now.Stamp.Node != 0 && change.Now.Node != m.node.Self {
			own := table.OwnershipOf(change.Before)
			own.Volatile = !change.Before.Durable
			if !m.renew(change.Key, own) {
				m.Abandon(change.Key, own)
			}
		}
		m.checkFormer(change.Key)
		if change.Now.Present {
			m.releaseOrphans(change.Key)
		}
	}
}

// renew writes this node's ownership record again if it is only shadowed, and reports whether it has. Called with the table's lock held, so
// that the record is saved together with its withdrawal.
func (m *Migrator) renew(client string, own table.Ownership) bool {
	if !m.table.Shadowed(client, own) || !m.Stays(client) { // Abandon ends a migration, and reclaim follows
		return false
	}
	defer m.node.Wake()
	return m.table.Put(true, table.Session, client, m.table.Stamp(m.table.Ownership(client).Stamp.Epoch+1), own.Append(nil))
}

// checkFormer abandons the subscriber for a session that has left, if the ownership record is deleted or of another
// generation. Called with the table's lock held.
func (m *Migrator) checkFormer(client string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	s := m.sessions[client]
	if s == nil || !s.state.Left {
		return
	}
	if c := m.table.Unshadowed(client); c.Stamp.Node != 0 && c.Generation != s.generation {
		s.abandonFormer()
		m.applyEffects(client, m.machine.Abandon(client))
	}
}

// abandonFormer adds the step that turns that subscriber into a drain. Called with the lock held.
func (s *session) abandonFormer() {
	old := table.Facts{Generation: s.generation}
	s.abandon(func(w *worker) {
		if w.session.former != nil {
			s.migrator.node.Log.Debug("cluster: a session that had migrated away was replaced", "client_id", w.session.key.ClientID)
			s.migrator.Drain(s.name, old, w.session.subs, w.removeFormer)
		}
	})
}

// abandon adds a step during which the session's messages go to the present generation. Called with the lock held.
func (s *session) abandon(do func(w *worker)) {
	s.replacing++
	s.migrator.holds.Add(1)
	s.push(step{do: func(w *worker) {
		do(w)
		w.session.locked(func() { s.replacing-- })
		if s.migrator.holds.Add(-1) == 0 {
			s.migrator.node.Wake()
		}
	}})
}

// Hold is peer.Links.Hold. A message that comes before its session is abandoned has no number in the queue, and may
// reach the client twice.
func (m *Migrator) Hold() bool { return m.holds.Load() > 0 }

// Abandon gives up a session of this node, if it has one, because a greater ownership record has won. Its connection
// ends, and its messages go to the session of that ownership record. old is this node's ownership record, of which only the facts may be set.
// Called with the table's lock held.
func (m *Migrator) Abandon(client string, old table.Ownership) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if s := m.sessions[client]; !m.machine.Owns(client) || s != nil && s.arriving { // else putOwnership decides
		return
	}
	if m.admitted[client] != nil { // the ownership record does not show this connection yet
		old.Connected = m.table.Clock(time.Now())
	}
	m.get(client).abandon(func(w *worker) { w.surrender(old) })
	m.applyEffects(client, m.machine.Abandon(client))
}

// surrender is the step of Abandon.
func (w *worker) surrender(old table.Ownership) {
	m := w.migrator
	winner := w.reclaim(&old)
	if winner.Node == m.node.Self { // the client has connected here since
		return
	}
	w.disconnect()
	w.abandonBacklog()
	rec, _ := w.migrations.Record(w.session.key)
	if rec == nil {
		return
	}
	m.node.Log.Debug("cluster: a session was replaced on another node; forwarding its messages", "client_id", w.session.key.ClientID)
	m.Wills.Discard(w.session.key)
	m.Drain(w.session.name, old.Facts, rec.Subscriptions, func() { w.migrations.Withdraw(w.session.key) })
	m.node.Router.Barrier(w.session.key.Mountpoint)
	if m.node.Registry.Tenants.Of(w.session.key.Mountpoint) != nil && w.migrations.Extent(w.session.key).AllBytes > smallQueue {
		defer m.copying.Await(w.session.lane(winner.Node), largeQueues)()
	}
	after := uint64(0)
	for {
		upTo, ok := w.migrations.Stored(w.session.key, m.node.Context.Done())
		if !ok {
			return
		}
		err := m.transfers.Each(w.session.key, after, upTo, func(p *transfer.Page) error {
			if len(p.Entries) > 0 && m.awaitRoom(w.session.name, old.Generation) != nil {
				return m.node.Context.Err()
			}
			for _, e := range p.Entries {
				w.batch.Add(store.Op{Kind: store.Complete, Key: w.session.key, Entry: e})
				if !e.Released {
					e.Delivery.Separate = e.Delivery.SubscriptionID != 0 // the queue has an entry for each identifier
					if e.Delivery.QoS == mqtt.ExactlyOnce && e.PacketID != 0 {
						e.Delivery.Share = nil // no other member may get it [MQTT-4.8.2-5]
					}
					m.Salvage(time.Now(), w.session.name, old.Generation, migration.Delivery{}, e.Message, e.Delivery, &w.batch)
				}
			}
			return w.commit()
		})
		if err == nil {
			empty := func(last uint64, _ []mqtt.Subscription) bool { return last == upTo }
			if c, err := w.migrations.EndDeparture(w.session.key, &w.batch, empty); c != nil {
				w.session.attached = false
				w.report(err)
				return
			}
			after = upTo
		}
		if !m.node.Sleep(m.node.Context, 100*time.Millisecond) {
			return
		}
	}
}

// reclaim returns the winning ownership record. If that is of an earlier connection, reclaim first claims the session
// again. Such a record has a greater epoch if its node was cut off while the client reconnected to it. A persistent
// session keeps its record unless it was last used before this one began, and an established one never yields to a volatile one.
func (w *worker) reclaim(old *table.Ownership) table.Ownership {
	m := w.migrator
	rec, _ := w.migrations.Record(w.session.key)
	m.table.Lock()
	defer m.table.Unlock()
	c := m.table.Ownership(w.session.name)
	earlier := c.Time() < old.Connected && (rec != nil || !c.Established()) &&
		(c.Node == 0 || c.Volatile || max(c.Stamp.Clock, c.Generation) < old.Generation)
	if (earlier || rec != nil && m.table.Shadowed(w.session.name, *old)) && c.Stamp.Node != m.node.Self && m.node.Registry.Get(w.session.key) != nil &&
		m.table.PutOwnership(w.session.name, c.Stamp.Epoch+1, rec != nil, &old.Facts) {
		return m.table.Ownership(w.session.name)
	}
	return c
}

// Salvage passes a message that was sent to an earlier generation of a session to the present one.
// Called without a lock.
func (m *Migrator) Salvage(now time.Time, client string, generation gossip.Clock, c migration.Delivery, msg *mqtt.Message,
	d mqtt.Delivery, b *store.Batch) {
	p := forwardHeader{Origin: c.Origin, Number: c.Number, generation: generation, salvaged: true}
	flushAfter(b, m.deliver(now, client, p.of(d), msg, d, b))
}

// Redirect passes a message with an address, which was meant for a node that is no member any longer, to its session.
func (m *Migrator) Redirect(to peer.Address, msg *mqtt.Message, b *router.Batch) {
	if to.Kind == peer.Passed {
		p := parseForwardHeader(to.Note)
		p.By, p.salvaged = migration.Former{}, !p.operator
		if m.keepPassed(to.Session, p, msg, &b.Store) {
			return
		}
		flushAfter(&b.Store,
			m.deliver(time.Now(), to.Session, p, msg, mqtt.Delivery{QoS: msg.QoS, Retain: msg.Retain}, &b.Store))
	}
}

// Recover passes on a message that was queued for an earlier owner of a session when that was removed. The present owner knows
// whether it counts. Called without a lock.
func (m *Migrator) Recover(client string, removed membership.Node, msg *mqtt.Message, d mqtt.Delivery, b *store.Batch) {
	m.node.Router.Routing(format.ParseSession(client).Mountpoint, func() {
		claim := m.table.Lookup(client)
		p := forwardHeader{Delivery: m.DeliveryOf(msg, d), generation: claim.Generation}
		p.By = migration.Recovered(removed)
		if claim.Node == m.node.Self {
			flushAfter(b, m.deliver(time.Now(), client, p, msg, d, b))
		} else {
			m.pass(time.Now(), claim.Node, client, p, msg, d, b)
		}
	})
}
