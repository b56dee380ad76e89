package migrator

import (
	"math"
	"math/rand/v2"

	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/store"
	"github.com/lunemq/lunemq/cluster/gossip"
	"github.com/lunemq/lunemq/cluster/gossip/table"
	"github.com/lunemq/lunemq/cluster/transport/format"
	"github.com/lunemq/lunemq/cluster/transport/wire"
)

// hasEnded reports whether no session takes the messages of a generation, given the client's present ownership record.
func hasEnded(claim table.Ownership, generation gossip.Clock) bool {
	return claim.Node == 0 || claim.Cleared > generation && generation != claim.Generation
}

// unpacedBytes is the size of the messages that a share group gets at once from GroupBacklogs.
const unpacedBytes = 16 << 10

// GroupBacklogs takes the messages for share groups from a caller that empties a long queue and cannot wait. It stores them as
// remainders, which the members get as fast as they take them, also after a restart. Not safe for concurrent use.
//
// Spec: MQTT 5.0 §4.8.2.
type GroupBacklogs struct {
	migrator *Migrator
	early    bool // this node may not know the other members yet
	bytes    map[groupKey]int
	stored   map[groupKey]*remainder
}

type groupKey struct {
	mountpoint string
	share      mqtt.Share
}

// NewGroupBacklogs returns empty GroupBacklogs. With early they take all messages, and wait for AwaitRoutes. The caller must
// call Release.
func (m *Migrator) NewGroupBacklogs(early bool) *GroupBacklogs {
	return &GroupBacklogs{m, early, map[groupKey]int{}, map[groupKey]*remainder{}}
}

// Keep adds a message to b, and reports whether it has. It leaves the first ones of each group to the caller, and those for no group.
// Called without a lock.
func (g *GroupBacklogs) Keep(msg *mqtt.Message, d mqtt.Delivery, b *store.Batch) bool {
	if d.Share == nil {
		return false
	}
	m, key := g.migrator, groupKey{msg.Mountpoint, *d.Share}
	if !g.early && g.bytes[key] < unpacedBytes {
		g.bytes[key] += msg.Size()
		return false
	}
	r := g.stored[key]
	if r == nil {
		nobody := mqtt.SessionKey{Mountpoint: msg.Mountpoint}
		r = &remainder{Client: format.SessionName(nobody), ID: rand.Uint64(), UpTo: math.MaxUint64, Released: true, Ended: true,
			charge: m.node.Registry.Migrations().HoldQueue(nobody)}
		g.stored[key] = r
	}
	r.charge.Charge(int64(msg.Size()))
	m.mu.Lock()
	defer m.mu.Unlock()
	m.remainders[r.ID] = r
	m.appendTo(r, msg, d, b)
	return true
}

// Release starts to pass the messages on. All batches of Keep must be submitted.
func (g *GroupBacklogs) Release() {
	for _, r := range g.stored {
		g.migrator.node.Go(func() {
			g.migrator.saveSize(r)
			if !g.early || g.migrator.AwaitRoutes() {
				g.migrator.keep(r)
			}
		})
	}
}

// saveSize stores the charge of a remainder that has all its entries.
func (m *Migrator) saveSize(r *remainder) {
	if m.awaitAppends(r) == nil {
		var b store.Batch
		m.mu.Lock()
		r.Bytes = r.charge.Size()
		b.PinRecord(r.key().ClientID, wire.Marshal(r))
		m.mu.Unlock()
		m.node.Committed(m.node.Commit(&b))
	}
}

// AwaitRoutes waits until a node that has just started knows the members of share groups on the nodes that run. It returns false if the node stops.
func (m *Migrator) AwaitRoutes() bool {
	select {
	case <-m.Opened: // which gives up on a member without a link
	case <-m.node.Context.Done():
		return false
	}
	return m.table.Until(m.node.Context, m.hasRoutes) == nil
}

// hasRoutes reports whether the router has the routes of all members that run. Called with the table's lock held.
func (m *Migrator) hasRoutes() bool { return m.members.Current() && !m.RoutesStale() }

// lacksRoutes reports whether AwaitRoutes would wait. Called without a lock.
func (m *Migrator) lacksRoutes() bool {
	select {
	case <-m.Opened:
	default:
		return true
	}
	m.table.Lock()
	defer m.table.Unlock()
	return !m.hasRoutes()
}

// EndedBacklogs returns the number of remainders that only have messages for share groups to pass on.
func (m *Migrator) EndedBacklogs() (n int) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, r := range m.remainders {
		if r.Ended {
			n++
		}
	}
	return n
}
