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
	"github.com/lunemq/lunemq/cluster/transport/wire"
)

// orphans are stored messages for a session whose node was removed from the cluster. That node may rejoin with the session,
// so they are forwarded when the session has an owner again, and dropped after cluster.forget_after.
type orphans struct {
	*remainder
	// Guarded by Migrator.mu:
	last    uint64 // number of the last entry; 0 if an earlier incarnation has stored them
	pending int    // entries that are not committed
	created bool   // the queue and its record are committed
}

// KeepOrphan adds a message to b if its session has no owner, and reports whether it has. A message for a share group
// is kept only if the group has no other member. Called without a lock.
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
	if len(list) == 0 || list[len(list)-1].last == 0 {
		r := &remainder{Client: client, ID: rand.Uint64(), UpTo: math.MaxUint64, Orphaned: time.Now().Unix()}
		list = append(list, &orphans{remainder: r})
		t.orphans[client] = list
	}
	o := list[len(list)-1]
	if !o.created {
		b.AddSession(&store.Session{Key: o.key(), Expiry: store.Forever})
		b.PinRecord(o.key().ClientID, wire.Marshal(o.remainder))
	}
	o.last++
	o.pending++
	b.Add(store.Op{Kind: store.Append, Key: o.key(), Entry: store.Entry{Queued: mqtt.Queued{Number: o.last, Message: m, Delivery: d}}})
	b.Sync, b.Admitted = true, true // the message only changes its place on the disk
	b.Then(func(err error) {
		t.mu.Lock()
		defer t.mu.Unlock()
		o.pending--
		o.created = o.created || err == nil
	})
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
				t.mu.Lock()
				stored := o.pending == 0
				t.mu.Unlock()
				if stored && t.forward(o.remainder) == nil || !t.node.Sleep(t.node.Context, retryStore) {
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
	recent := func(o *orphans) bool { return now.Sub(time.Unix(o.Orphaned, 0)) < t.node.Config.ForgetAfter }
	for client, list := range all {
		if !slices.ContainsFunc(list, recent) || t.table.Lookup(client).Node != 0 {
			t.releaseOrphans(client)
		}
	}
}
