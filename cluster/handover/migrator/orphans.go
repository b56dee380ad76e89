package migrator

import (
	"cmp"
	"context"
	"hash/maphash"
	"maps"
	"math"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/lunemq/lunemq/broker/limits/fair"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/routing/router"
	"github.com/lunemq/lunemq/broker/store"
	"github.com/lunemq/lunemq/cluster/forward/peer"
	"github.com/lunemq/lunemq/cluster/gossip"
	"github.com/lunemq/lunemq/cluster/gossip/table"
	"github.com/lunemq/lunemq/cluster/handover/transfer"
	"github.com/lunemq/lunemq/cluster/membership"
	"github.com/lunemq/lunemq/cluster/transport/format"
)

// KeepOrphan adds a message to b if its session has no owner, and reports whether it has. A message for a share group
// is kept only if the group has no other member. generation is that of Salvage. Called without a lock.
//
// The session's node was removed from the cluster, and may rejoin with it. So orphans are forwarded when the session has an owner
// again, and dropped after cluster.forget_after.
func (m *Migrator) KeepOrphan(client string, generation gossip.Clock, msg *mqtt.Message, d mqtt.Delivery, b *store.Batch) bool {
	return m.keepOrphan(client, generation, 0, msg, d, b)
}

// lostSessions are the sessions whose owners were removed a moment ago. The table cannot tell them from sessions that have ended,
// but messages that are still on their way to them must become orphans.
type lostSessions struct {
	seed   maphash.Seed
	byHash map[uint64]lostSession // of the name, which may be long
	last   time.Time              // of the latest removal
}

// lostSession has what fences needs of table.Facts.
type lostSession struct{ generation, cleared gossip.Clock }

// rememberLost is how long lostSessions are kept after a removal.
const rememberLost = 10 * time.Minute

// OwnerRemoved is called with the table's lock held before the ownership record of a removed node is deleted.
func (m *Migrator) OwnerRemoved(client string, last table.Facts) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.lost.byHash == nil {
		m.lost = lostSessions{seed: maphash.MakeSeed(), byHash: map[uint64]lostSession{}}
	}
	m.lost.last = time.Now()
	m.lost.byHash[maphash.String(m.lost.seed, client)] = lostSession{last.Generation, last.Cleared}
}

// NextOwnerRemoved deletes the ownership records that this node still has for sessions that it has released to a removed node. Only
// that node has them, and would give them up for these records if it rejoins. Called with the table's lock held.
func (m *Migrator) NextOwnerRemoved(n membership.Node) {
	m.mu.Lock()
	clients := m.machine.ReleasedTo(n)
	m.mu.Unlock()
	for _, client := range clients {
		if c := m.table.Ownership(client); c.Node == m.node.Self {
			m.OwnerRemoved(client, c.Facts)
			m.table.Delete(!c.Volatile, table.Session, client, m.table.Following(c.Stamp))
		}
	}
}

// lostOwner reports whether a message is for one of the lostSessions, and not for an earlier session of its client.
func (m *Migrator) lostOwner(client string, p forwardHeader) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.lost.byHash == nil {
		return false
	}
	s, is := m.lost.byHash[maphash.String(m.lost.seed, client)]
	anyGeneration := p.generation == 0 && !p.salvaged // of an operator, or of Recover without an owner
	return is && (anyGeneration || !fences(table.Facts{Generation: s.generation, Cleared: s.cleared}, p.generation))
}

// keepPassed is KeepOrphan for a message with a forwardHeader.
func (m *Migrator) keepPassed(client string, p forwardHeader, msg *mqtt.Message, b *store.Batch) bool {
	d := mqtt.Delivery{QoS: msg.QoS, Retain: msg.Retain, Share: p.share, SubscriptionID: p.id}
	return m.keepOrphan(client, p.generation, p.orphaned, msg, d, b)
}

// keepOrphan implements KeepOrphan. since is remainder.Orphaned of the node that has kept the message so far, 0 = none.
func (m *Migrator) keepOrphan(client string, generation gossip.Clock, since int64, msg *mqtt.Message, d mqtt.Delivery, b *store.Batch) bool {
	if d.Share != nil && m.hasOtherMember(client, *d.Share) {
		return false
	}
	m.table.Lock() // so that watch finds the orphans
	defer m.table.Unlock()
	if m.table.Ownership(client).Node != 0 {
		return false
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	list := m.orphans[client]
	if len(list) == 0 || list[len(list)-1].restored || since != 0 && since != list[len(list)-1].Orphaned {
		list = append(list, &remainder{Client: client, ID: rand.Uint64(), Epoch: generation, UpTo: math.MaxUint64,
			Orphaned: cmp.Or(since, time.Now().Unix())})
		m.orphans[client] = list
		m.chargeOrphans(list[len(list)-1])
	}
	m.appendTo(list[len(list)-1], msg, d, b)
	return true
}

func (m *Migrator) hasOtherMember(client string, group mqtt.Share) (has bool) {
	key := format.ParseSession(client)
	m.node.Router.Members(key.Mountpoint, group, func(member router.Subscriber) { has = has || member.Key() != key })
	return has
}

// releaseOrphans forwards the orphans of a session, which drops them if it has no owner. It does not block.
func (m *Migrator) releaseOrphans(client string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.lost.byHash != nil {
		delete(m.lost.byHash, maphash.String(m.lost.seed, client))
	}
	for _, o := range m.orphans[client] {
		m.releasing++
		tenant := fair.Tenant(o.memory)
		q := m.released[tenant]
		if q == nil {
			q = &orphanQueue{}
			m.released[tenant] = q
		}
		q.waiting = append(q.waiting, o)
		if tenant == "" || q.workers < largeQueues {
			q.workers++
			m.node.Go(func() { m.forwardOrphans(q) })
		}
	}
	delete(m.orphans, client)
}

// orphanQueue has the released orphans of a tenant. Those of all sessions of a node are released at once, so they do not get a
// goroutine each. Guarded by Migrator.mu.
type orphanQueue struct {
	waiting []*remainder
	workers int
}

// forwardOrphans runs until q is empty, or the node stops.
func (m *Migrator) forwardOrphans(q *orphanQueue) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for len(q.waiting) > 0 && !m.node.Stopped() {
		o := q.waiting[0]
		q.waiting[0], q.waiting = nil, q.waiting[1:]
		m.mu.Unlock()
		for m.forward(o) != nil && m.node.Sleep(m.node.Context, retryStore) {
		}
		m.mu.Lock()
		o.memory.Close()
		m.releasing--
	}
	q.workers--
}

// chargeOrphans charges the memory of a remainder with orphans. Its messages are only in the store. Called with the lock held.
func (m *Migrator) chargeOrphans(o *remainder) {
	const remainderBytes = 512
	if o.memory == nil {
		o.memory = m.HoldMemory(o.Client, int64(remainderBytes+len(o.Client)))
	}
}

// HasOrphans reports whether this node stores orphans, including those that it is forwarding.
func (m *Migrator) HasOrphans() bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return len(m.orphans)+m.releasing > 0
}

// PassOrphans moves the orphans to the handoff queue for a peer, which keeps them for the rest of their time. After an
// error, those that have not moved stay here. Called without a lock.
func (m *Migrator) PassOrphans(ctx context.Context, to *peer.Peer) error {
	m.mu.Lock()
	clients := slices.Sorted(maps.Keys(m.orphans))
	m.mu.Unlock()
	for _, client := range clients {
		m.mu.Lock()
		list := m.orphans[client]
		delete(m.orphans, client)
		m.mu.Unlock()
		for i, o := range list {
			if err := m.passOrphans(ctx, o, to); err != nil {
				m.mu.Lock()
				m.orphans[client] = slices.Concat(list[i:], m.orphans[client]) // Sweep notices a new owner
				m.mu.Unlock()
				return err
			}
			o.memory.Close()
		}
	}
	return nil
}

// passOrphans is PassOrphans for one remainder, which it deletes.
func (m *Migrator) passOrphans(ctx context.Context, o *remainder, to *peer.Peer) error {
	if err := m.awaitAppends(o); err != nil {
		return err
	}
	return m.transfers.Each(o.key(), 0, o.UpTo, func(p *transfer.Page) error {
		for !to.HasRoom(format.ParseSession(o.Client).Mountpoint) && m.node.Sleep(ctx, retryFetch) {
		}
		if err := ctx.Err(); err != nil {
			return err
		}
		b := store.Batch{Admitted: true} // it removes as much as it adds
		for _, e := range p.Entries {
			e.Delivery.Separate = e.Delivery.SubscriptionID != 0 // as in forward
			header := forwardHeader{generation: o.Epoch, salvaged: true, orphaned: o.Orphaned}.of(e.Delivery)
			m.pass(time.Now(), to.ID, o.Client, header, e.Message, e.Delivery, &b) // if that node is removed, they are orphans here again
		}
		if p.Through == o.UpTo {
			o.delete(&b)
		} else {
			o.trim(p.Through, &b)
		}
		return m.node.Commit(&b)
	})
}

// Sweep releases the orphans that have waited for cluster.forget_after, and those whose release a restart has
// interrupted. Called without a lock.
func (m *Migrator) Sweep(now time.Time) {
	m.mu.Lock()
	all := maps.Clone(m.orphans)
	if now.Sub(m.lost.last) >= min(rememberLost, m.node.Config.ForgetAfter/2) { // before their orphans expire
		m.lost = lostSessions{}
	}
	m.mu.Unlock()
	recent := func(o *remainder) bool { return now.Sub(time.Unix(o.Orphaned, 0)) < m.node.Config.ForgetAfter }
	for client, list := range all {
		if !slices.ContainsFunc(list, recent) || m.table.Lookup(client).Node != 0 {
			m.releaseOrphans(client)
		}
	}
}
