package table

import (
	"errors"
	"strings"

	"github.com/lunemq/lunemq/broker/limits/ledger"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/cluster/gossip"
	"github.com/lunemq/lunemq/cluster/transport/format"
)

// meter charges the records of all logs to their mountpoints, except the default one. A node cannot refuse the records of
// another. But all nodes have the same records, so each refuses its own clients when a tenant has reached its share. The zero
// value charges nothing.
type meter struct{ values, tombstones *ledger.Pool }

// Memory in bytes, besides key and value.
const (
	recordBytes = 200 // with its index
	levelBytes  = 100 // of a route in the router
)

// mountpointOf returns the mountpoint with which the keys of all kinds begin.
func mountpointOf(key string) string {
	return key[:max(0, strings.IndexByte(key, 0))]
}

// charge adds a record, or with -1 subtracts it.
func (m meter) charge(x *gossip.Record, sign int64) {
	mountpoint, pool, bytes := mountpointOf(x.Key), m.values, recordBytes+len(x.Key)+len(x.Value)
	switch {
	case mountpoint == "" || pool == nil:
		return
	case x.Op != gossip.Put:
		pool = m.tombstones
	case x.Kind == LiveRoute || x.Kind == PersistentRoute:
		bytes = int(RouteBytes(x.Key)) + len(x.Value)
	}
	pool.Charge(ledger.Mountpoint(mountpoint), sign*int64(bytes))
}

// RouteBytes returns the memory of a route without its value, in the table and in the router.
func RouteBytes(key string) int64 {
	return int64(recordBytes + 2*len(key) + levelBytes*(1+strings.Count(key, "/")))
}

// HoldTombstones returns an empty Hold for deletions that are not in the table yet. It needs no lock.
func (t *Table) HoldTombstones(mountpoint string) *ledger.Hold {
	return t.disk.meter.tombstones.Hold(ledger.Mountpoint(mountpoint))
}

// chargeStored is meter.charge for all records that openRecords has read.
func (r *records) chargeStored() {
	if !r.hadTenants {
		return
	}
	for l := range r.Logs() {
		r.After(l, 0, func(x gossip.Record) bool {
			r.meter.charge(&x, 1)
			return true
		})
	}
}

var (
	errValues = errors.New("the tenant has reached its share of the sessions, subscriptions and retained messages of the cluster " +
		"(see ledger show pool=cluster_records): remove some, or raise memory_limit")
	errTombstones = errors.New("the tenant has reached its share of the deletions that are kept for other nodes " +
		"(see ledger show pool=cluster_tombstones): start or remove the nodes that are offline")
)

// connectReserve is the divisor of the part of its share that a tenant can use only for connections.
const connectReserve = 16

// check returns an error if a mountpoint is a tenant without room for further records.
func (t *Table) check(mountpoint string, connects bool) error {
	tenant := t.node.Registry.Tenants.Of(mountpoint)
	if tenant == nil {
		return nil
	}
	full := func(p *ledger.Pool) bool {
		limit := p.Capacity()
		if limit <= 0 || p.Used() < limit/2 && tenant.Limits().Memory < 0 {
			return false
		}
		room := p.RoomIn(mountpoint, 0)
		return room == 0 || !connects && room < p.UsedIn(mountpoint)/connectReserve
	}
	switch m, sum := t.disk.meter, t.node.Registry.Ledger.ReplicatedMemory(); {
	case full(m.values):
		return errValues
	case full(m.tombstones):
		return errTombstones
	case sum != nil && full(sum):
		return ledger.ErrReplicatedMemory
	}
	return nil
}

// MayAddRecord implements registry.ClusterShares. It needs no lock.
func (t *Table) MayAddRecord(mountpoint string) error { return t.check(mountpoint, false) }

// MayConnect implements registry.ClusterShares. A client that has a record always may. It takes the lock.
func (t *Table) MayConnect(key mqtt.SessionKey) error {
	err := t.check(key.Mountpoint, true)
	if err != nil && t.Lookup(format.SessionName(key)).Stamp.Node != 0 {
		return nil
	}
	return err
}
