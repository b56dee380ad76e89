package broker

import (
	"context"
	"fmt"
	"io/fs"
	"path/filepath"

	"github.com/lunemq/lunemq/broker/core"
	"github.com/lunemq/lunemq/broker/internal/records"
	"github.com/lunemq/lunemq/broker/limits/fair"
	"github.com/lunemq/lunemq/broker/limits/ledger"
	"github.com/lunemq/lunemq/broker/limits/pressure"
	"github.com/lunemq/lunemq/broker/limits/tenancy"
	"github.com/lunemq/lunemq/broker/limits/timeslice"
	"github.com/lunemq/lunemq/broker/mqtt"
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

// MemoryLimit returns the effective memory_limit in bytes; 0 = there is none.
func (h *Host) MemoryLimit() int64 {
	_, limit := h.broker.core.Pressure.Memory()
	return limit
}

// QuotaCapacity returns how large the sum of the tenants' max_queued_bytes may be on this disk, if they also store so many other bytes on
// each node. It reads the sizes of the files in data_dir.
func (h *Host) QuotaCapacity(other int64) pressure.QuotaCapacity {
	var own int64
	dir, _ := filepath.EvalSymlinks(Core(h.Config()).DataDir) // without it, the walk finds nothing
	_ = filepath.Walk(dir, func(_ string, info fs.FileInfo, err error) error {
		if err == nil && info.Mode().IsRegular() { // files come and go
			own += info.Size()
		}
		return nil
	})
	return h.broker.core.Pressure.QuotaCapacity(own, other)
}

// RecordCost returns the mountpoint that a shared record belongs to, and the bytes of memory that it needs together with all
// that is derived from it.
type RecordCost = records.Cost

// RecordMeter charges the shared records of a collection to their mountpoints. Call its method Check last in each transaction: it makes
// that of a tenant fail if the writes do not fit.
type RecordMeter = records.Meter

// MeterRecords charges the records of a collection until ctx ends, including stored ones and those from other nodes. The pool
// has the name of the collection, see MemoryPool. The default mountpoint has a pool of its own, without a limit.
func (h *Host) MeterRecords(ctx context.Context, collection string, divisor int64, cost RecordCost) *RecordMeter {
	operator := h.Ledger().Pool(ledger.Budget{Name: collection + "_default", Resource: ledger.Memory})
	return records.NewMeter(ctx, h.Shared(collection), h.MemoryPool(collection, divisor).Replicated(), operator, cost)
}

// Tenants returns the limits and the counters of mountpoints on this machine. The broker enforces the limits that a
// plugin sets there.
func (h *Host) Tenants() *tenancy.Accounts { return h.broker.core.Tenants }

// TenantUsage returns what a mountpoint other than the default one holds on this machine.
func (h *Host) TenantUsage(mountpoint string) core.TenantUsage {
	return h.broker.core.TenantUsage(mountpoint)
}

// TimeSlice returns the group for work whose amount a tenant may control, such as reading from its servers. The mountpoint must be a
// tenant or from the configuration. The default mountpoint gets nil, which limits nothing.
func (h *Host) TimeSlice(mountpoint string) *timeslice.Group {
	if mountpoint == "" {
		return nil
	}
	g, _ := h.broker.timeSlices.LoadOrStore(mountpoint, new(timeslice.Group))
	return g.(*timeslice.Group)
}
