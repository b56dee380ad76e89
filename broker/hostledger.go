package broker

import (
	"context"
	"fmt"
	"iter"

	"github.com/lunemq/lunemq/broker/admin"
	"github.com/lunemq/lunemq/broker/core"
	"github.com/lunemq/lunemq/broker/limits/fair"
	"github.com/lunemq/lunemq/broker/limits/ledger"
	"github.com/lunemq/lunemq/broker/limits/tenancy"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/shared"
)

// MemoryPool returns a pool of Ledger whose limit is memory_limit divided by divisor. Its name should begin with that of the
// plugin. The pool keeps its charges when the plugin restarts.
func (h *Host) MemoryPool(name string, divisor int64) *ledger.Pool {
	return h.broker.core.Node.MemoryPool(name, divisor)
}

// TenantPool is MemoryPool for memory that a setting already limits, so that only tenants need a share.
func (h *Host) TenantPool(name string, divisor int64) fair.Pool {
	return h.TenantsOf(h.MemoryPool(name, divisor))
}

// TenantsOf is TenantPool for any pool of Ledger.
func (h *Host) TenantsOf(pool *ledger.Pool) fair.Pool {
	return func(mountpoint string) *ledger.Hold {
		if h.Tenants().Of(mountpoint) == nil {
			return nil
		}
		return pool.Hold(ledger.Mountpoint(mountpoint))
	}
}

// FeedMessages returns the pool for the messages that feeds have read for subscribers, from before they are read until
// FeedReader.Done. That includes the time that they wait in the connection.
func (h *Host) FeedMessages() *ledger.Pool { return h.MemoryPool("feed_messages", 8) }

// ReserveFeedReader reserves the bytes that a FeedReader needs without messages. The error is a *FeedError.
func (h *Host) ReserveFeedReader(who mqtt.Principal, bytes int64) (*ledger.Hold, error) {
	hold := h.MemoryPool("feed_readers", 16).Hold(who)
	if err := hold.Reserve(bytes); err != nil {
		return nil, &FeedError{Code: mqtt.QuotaExceeded,
			Reason: fmt.Sprintf("no memory for more subscriptions to streams and work queues: %v; use fewer, or raise memory_limit", err)}
	}
	return hold, nil
}

// RequestMemory returns the pool for the requests and answers of tenants' commands, see admin.WithMemory.
func (h *Host) RequestMemory() *ledger.Pool { return h.broker.core.Node.RequestMemory() }

// RecordCost returns the mountpoint that a shared record belongs to, and the bytes of memory that it needs together with all
// that is derived from it.
type RecordCost func(key, value string) (mountpoint string, bytes int64)

// RecordMeter charges the shared records of a collection to their mountpoints. Those of the default mountpoint are the
// operator's: they have a pool of their own, without a limit.
type RecordMeter struct {
	named, operator *ledger.Pool
	cost            RecordCost
}

// MeterRecords charges the records of a collection until ctx ends, including stored ones and those from other nodes. The pool
// has the name of the collection, see MemoryPool.
func (h *Host) MeterRecords(ctx context.Context, collection string, divisor int64, cost RecordCost) *RecordMeter {
	m := &RecordMeter{named: h.MemoryPool(collection, divisor).Replicated(), cost: cost,
		operator: h.Ledger().Pool(ledger.Budget{Name: collection + "_default", Resource: ledger.Memory})}
	h.Shared(collection).Watch(ctx, func(e shared.Event) {
		if e.Initial {
			m.named.ReleaseAll()
			m.operator.ReleaseAll()
		}
		for mountpoint, bytes := range m.growth(e.Changes) {
			pool, who := m.account(mountpoint)
			pool.Charge(who, bytes)
		}
	})
	return m
}

func (m *RecordMeter) account(mountpoint string) (*ledger.Pool, mqtt.Principal) {
	who := ledger.Mountpoint(mountpoint)
	if mountpoint == "" {
		return m.operator, who
	}
	return m.named, who
}

// growth returns the bytes that changes add, by mountpoint.
func (m *RecordMeter) growth(changes iter.Seq[shared.Change]) map[string]int64 {
	sums := map[string]int64{}
	for c := range changes {
		if c.Existed {
			mountpoint, bytes := m.cost(c.Key, c.Old)
			sums[mountpoint] -= bytes
		}
		if !c.Deleted {
			mountpoint, bytes := m.cost(c.Key, c.New)
			sums[mountpoint] += bytes
		}
	}
	return sums
}

// Check makes a transaction fail with an error that wraps one of package ledger if its writes do not fit at its commit. Those
// that need no more memory than they free always do. Call it last in the transaction.
//
// ctx is that of the request. The operator's (see admin.WithMemory) are charged but never refused, or a tenant could prevent
// a ban by filling its share.
func (m *RecordMeter) Check(ctx context.Context, tx *shared.Tx) {
	if admin.Memory(ctx) != nil {
		growth := m.growth(tx.Changes())
		tx.Require(func() error { return m.fits(growth) })
	}
}

func (m *RecordMeter) fits(growth map[string]int64) error {
	for mountpoint, bytes := range growth {
		pool, who := m.account(mountpoint)
		if err := pool.Check(who, bytes); err != nil {
			return fmt.Errorf("the mountpoint %q has %d bytes in the pool %s, and no room for %d more: %w; delete some records, or raise memory_limit",
				mountpoint, pool.UsedBy(who), pool.Budget().Name, bytes, err)
		}
		if err := pool.CheckMargin(mountpoint, bytes); err != nil {
			return fmt.Errorf("the mountpoint %q has %d bytes in the pool %s: %w", mountpoint, pool.UsedBy(who), pool.Budget().Name, err)
		}
	}
	return nil
}

// Tenants returns the limits and the counters of mountpoints on this machine. The broker enforces the limits that a
// plugin sets there.
func (h *Host) Tenants() *tenancy.Accounts { return h.broker.core.Tenants }

// TenantUsage returns what a mountpoint other than the default one holds on this machine.
func (h *Host) TenantUsage(mountpoint string) core.TenantUsage {
	return h.broker.core.TenantUsage(mountpoint)
}
