package records

import (
	"context"
	"fmt"
	"iter"

	"github.com/lunemq/lunemq/broker/admin"
	"github.com/lunemq/lunemq/broker/limits/ledger"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/shared"
)

// Cost returns the mountpoint that a shared record belongs to, and the bytes of memory that it needs together with all
// that is derived from it.
type Cost func(key, value string) (mountpoint string, bytes int64)

// Meter charges the shared records of a collection to their mountpoints. Those of the default mountpoint are the
// operator's: they have a pool of their own, without a limit.
type Meter struct {
	named, operator *ledger.Pool
	cost            Cost
}

// NewMeter charges the records of a collection to two pools until ctx ends: those of the default mountpoint to operator, and all others to
// named.
func NewMeter(ctx context.Context, c *shared.Collection, named, operator *ledger.Pool, cost Cost) *Meter {
	m := &Meter{named: named, operator: operator, cost: cost}
	c.Watch(ctx, func(e shared.Event) {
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

func (m *Meter) account(mountpoint string) (*ledger.Pool, mqtt.Principal) {
	who := ledger.Mountpoint(mountpoint)
	if mountpoint == "" {
		return m.operator, who
	}
	return m.named, who
}

// growth returns the bytes that changes add, by mountpoint.
func (m *Meter) growth(changes iter.Seq[shared.Change]) map[string]int64 {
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

// maxChange limits the bytes that a tenant writes in one transaction, in which each record counts with recordOverhead. The changes
// of all others wait while it is stored, and in a cluster while it is transferred.
const (
	maxChange      = 16 << 20
	recordOverhead = 128
)

// Check makes a transaction fail with an error that wraps one of package ledger if its writes do not fit at its commit. Those
// that need no more memory than they free always do. It returns an error that wraps admin.ErrUsage if they exceed 16 MB. Call it
// last in the transaction.
//
// ctx is that of the request. The operator's (see admin.WithMemory) are charged but never refused, or a tenant could prevent
// a ban by filling its share.
func (m *Meter) Check(ctx context.Context, tx *shared.Tx) error {
	if admin.Memory(ctx) == nil {
		return nil
	}
	records, bytes := 0, 0
	for c := range tx.Changes() {
		records, bytes = records+1, bytes+len(c.Key)+len(c.New)+recordOverhead
	}
	if bytes > maxChange {
		return fmt.Errorf("%w: nothing was changed, because this would write %d records of %d MB, and a request within a mountpoint may write %d MB at once; "+
			"import a file in parts, remove some references before you delete a role or group, or ask the operator",
			admin.ErrUsage, records, (bytes-1)>>20+1, maxChange>>20)
	}
	growth := m.growth(tx.Changes())
	tx.Require(func() error { return m.fits(growth) })
	return nil
}

func (m *Meter) fits(growth map[string]int64) error {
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

// Full reports whether the records of a mountpoint alone reach the limit of their pool. Only writes without Check get that far.
func (m *Meter) Full(mountpoint string) bool {
	pool, who := m.account(mountpoint)
	limit := pool.Capacity()
	return limit > 0 && pool.UsedBy(who) >= limit
}
