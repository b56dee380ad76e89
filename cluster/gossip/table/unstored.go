package table

import (
	"sync/atomic"

	"github.com/lunemq/lunemq/broker/limits/tenancy"
	"github.com/lunemq/lunemq/broker/store"
	"github.com/lunemq/lunemq/cluster/gossip"
	"github.com/lunemq/lunemq/cluster/membership"
)

// maxUnstored is the bytes of commits in progress at which a log is Backlogged.
const maxUnstored = 8 << 20

// unstored counts the commits in progress that the tenants of each other node have caused with their records. Other mountpoints do
// not count: their writers do not pause for a link, so their records would displace all its other traffic.
//
// tenancy.Account.Uncommitted cannot serve for this. It includes unsent records, so two nodes would wait for each other.
type unstored struct {
	self    membership.Node
	tenants *tenancy.Accounts // nil = nothing counts
	commits map[membership.Node]*atomic.Int64

	// Bytes of the records for the next commit:
	all      int64
	byWriter map[membership.Node]int64 // those that count
}

func newUnstored(self membership.Node, tenants *tenancy.Accounts) unstored {
	return unstored{self: self, tenants: tenants, commits: map[membership.Node]*atomic.Int64{}, byWriter: map[membership.Node]int64{}}
}

func (u *unstored) add(l gossip.Log, x *gossip.Record) {
	if !l.Durable {
		return
	}
	bytes := int64(recordBytes + len(x.Key) + len(x.Value))
	u.all += bytes
	if l.Node != u.self && u.tenants.Of(mountpointOf(x.Key)) != nil {
		u.byWriter[l.Node] += bytes
	}
}

// charge divides a batch among the writers of its records, until it has a result. It can be much larger than these records,
// because it has whole pages.
func (u *unstored) charge(b *store.Batch) {
	for writer, bytes := range u.byWriter {
		if u.commits[writer] == nil {
			u.commits[writer] = new(atomic.Int64)
		}
		sum, share := u.commits[writer], int64(b.Size())*bytes/u.all
		sum.Add(share)
		b.Then(func(error) { sum.Add(-share) })
	}
	u.all = 0
	clear(u.byWriter)
}

// Backlogged reports whether further records of a log should wait for the store. That ends without input from any node's link: Raft
// uses those of the machines.
func (t *Table) Backlogged(l gossip.Log) bool {
	sum := t.disk.unstored.commits[l.Node]
	return l.Durable && sum != nil && sum.Load() >= maxUnstored
}
