package migrator

import (
	"maps"
	"math"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/routing/router"
	"github.com/lunemq/lunemq/broker/store"
	"github.com/lunemq/lunemq/cluster/transport/format"
)

// KeepOrphan adds a message to b if its session has no owner, and reports whether it has. A message for a share group
// is kept only if the group has no other member. Called without a lock.
//
// The session's node was removed from the cluster, and may rejoin with it. So orphans are forwarded when the session has an owner
// again, and dropped after cluster.forget_after.
func (m *Migrator) KeepOrphan(client string, msg *mqtt.Message, d mqtt.Delivery, b *store.Batch) bool {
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
	if len(list) == 0 || list[len(list)-1].restored {
		list = append(list, &remainder{Client: client, ID: rand.Uint64(), UpTo: math.MaxUint64, Orphaned: time.Now().Unix()})
		m.orphans[client] = list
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
	for _, o := range m.orphans[client] {
		m.node.Go(func() {
			for {
				if m.forward(o) == nil || !m.node.Sleep(m.node.Context, retryStore) {
					return
				}
			}
		})
	}
	delete(m.orphans, client)
}

// Sweep releases the orphans that have waited for cluster.forget_after, and those whose release a restart has
// interrupted. Called without a lock.
func (m *Migrator) Sweep(now time.Time) {
	m.mu.Lock()
	all := maps.Clone(m.orphans)
	m.mu.Unlock()
	recent := func(o *remainder) bool { return now.Sub(time.Unix(o.Orphaned, 0)) < m.node.Config.ForgetAfter }
	for client, list := range all {
		if !slices.ContainsFunc(list, recent) || m.table.Lookup(client).Node != 0 {
			m.releaseOrphans(client)
		}
	}
}
