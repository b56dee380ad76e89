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
func (t *Migrator) KeepOrphan(client string, m *mqtt.Message, d mqtt.Delivery, b *store.Batch) bool {
	if d.Share != nil && t.hasOtherMember(client, *d.Share) {
		return false
	}
	t.table.Lock() // so that watch finds the orphans
	defer t.table.Unlock()
	if t.table.Ownership(client).Node != 0 {
		return false
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	list := t.orphans[client]
	if len(list) == 0 || list[len(list)-1].restored {
		list = append(list, &remainder{Client: client, ID: rand.Uint64(), UpTo: math.MaxUint64, Orphaned: time.Now().Unix()})
		t.orphans[client] = list
	}
	t.appendTo(list[len(list)-1], m, d, b)
	return true
}

func (t *Migrator) hasOtherMember(client string, group mqtt.Share) (has bool) {
	key := format.ParseSession(client)
	t.node.Router.Members(key.Mountpoint, group, func(x router.Subscriber) { has = has || x.Key() != key })
	return has
}

// releaseOrphans forwards the orphans of a session, which drops them if it has no owner. It does not block.
func (t *Migrator) releaseOrphans(client string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, o := range t.orphans[client] {
		t.node.Go(func() {
			for {
				if t.forward(o) == nil || !t.node.Sleep(t.node.Context, retryStore) {
					return
				}
			}
		})
	}
	delete(t.orphans, client)
}

// Sweep releases the orphans that have waited for cluster.forget_after, and those whose release a restart has
// interrupted. Called without a lock.
func (t *Migrator) Sweep(now time.Time) {
	t.mu.Lock()
	all := maps.Clone(t.orphans)
	t.mu.Unlock()
	recent := func(o *remainder) bool { return now.Sub(time.Unix(o.Orphaned, 0)) < t.node.Config.ForgetAfter }
	for client, list := range all {
		if !slices.ContainsFunc(list, recent) || t.table.Lookup(client).Node != 0 {
			t.releaseOrphans(client)
		}
	}
}
