package table

import (
	"github.com/lunemq/lunemq/broker/limits/tenancy"
	"github.com/lunemq/lunemq/cluster/gossip"
	"github.com/lunemq/lunemq/cluster/membership"
)

// unsent counts a tenant's records as tenancy.Account.Uncommitted until all open links have taken them. Records have one order, and
// precede the messages of all tenants on a link, so the clients of one must not write them faster than that. The zero value counts
// nothing.
type unsent struct {
	self    membership.Node
	tenants *tenancy.Accounts
	logs    map[gossip.Log][]unsentRecord // oldest first
}

type unsentRecord struct {
	seq     gossip.Seq
	account *tenancy.Account
	bytes   int64
}

func (u *unsent) add(l gossip.Log, x *gossip.Record) {
	if a := u.tenants.Of(mountpointOf(x.Key)); a != nil && l.Node == u.self {
		bytes := int64(recordBytes + len(x.Key) + len(x.Value))
		a.Uncommitted.Add(bytes)
		u.logs[l] = append(u.logs[l], unsentRecord{x.Seq, a, bytes})
	}
}

// ReleaseSent lets tenants continue whose records have been passed to the links. Call it after Outgoing.
func (t *Table) ReleaseSent() {
	logs := t.disk.unsent.logs
	for l, list := range logs {
		for sent := t.Streamed(l); len(list) > 0 && (list[0].seq <= sent || t.closed); list = list[1:] {
			list[0].account.Uncommitted.Add(-list[0].bytes)
		}
		logs[l] = list
		if len(list) == 0 {
			delete(logs, l)
		}
	}
}
