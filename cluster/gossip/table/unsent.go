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

	// What the links have taken since the last call of chargeTaken:
	taken      costs
	takenBytes int64
}

type unsentRecord struct {
	seq     gossip.Seq
	account *tenancy.Account
	bytes   int64
}

func (u *unsent) add(l gossip.Log, x *gossip.Record, a *tenancy.Account) {
	if a != nil && u.tenants != nil && l.Node == u.self {
		bytes := int64(recordBytes + len(x.Key) + len(x.Value))
		a.Uncommitted.Add(bytes)
		u.logs[l] = append(u.logs[l], unsentRecord{x.Seq, a, bytes})
	}
}

// ReleaseSent lets tenants continue whose records have been passed to the links. Call it after Outgoing.
func (t *Table) ReleaseSent() {
	u := &t.disk.unsent
	for l, list := range u.logs {
		for sent := t.Streamed(l); len(list) > 0 && (list[0].seq <= sent || t.closed); list = list[1:] {
			x := list[0]
			u.taken[x.account] += x.bytes
			u.takenBytes += x.bytes
			if u.takenBytes >= confirmBytes {
				t.chargeTaken()
			}
			x.account.Uncommitted.Add(-x.bytes)
		}
		u.logs[l] = list
		if len(list) == 0 {
			delete(u.logs, l)
		}
	}
}

const (
	// confirmBytes is the size of the records of tenants after which the peers are asked to confirm that they have stored them.
	confirmBytes = 256 << 10
	// takenFactor leaves a tenant about a megabyte of unconfirmed records. The requests and commits of all tenants wait behind those.
	takenFactor = 4
)

// chargeTaken counts the records that the links have taken until all peers have stored them. A slow peer does not fill its link in time:
// socket buffers can grow to tens of megabytes. There is no tenancy.Account.Rest, which would take the latency of the network for a slow store.
func (t *Table) chargeTaken() {
	u := &t.disk.unsent
	taken := u.taken
	u.taken, u.takenBytes = costs{}, 0
	for a, bytes := range taken {
		a.Surcharge.Add(takenFactor * bytes)
	}
	go func() { // also after the stop, unlike Node.Go: the accounts outlive a node that has failed over
		t.AwaitPeers()
		for a, bytes := range taken {
			a.Surcharge.Add(-takenFactor * bytes)
		}
	}()
}
