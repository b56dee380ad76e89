package wasm

import (
	"slices"

	"github.com/lunemq/lunemq/broker/limits/fair"
	"github.com/lunemq/lunemq/broker/limits/ledger"
)

// tenants has what calls for tenants have left in an instance. Owned by the caller of the instance.
type tenants struct {
	pool       fair.Pool
	capacity   int // of the memory when the current call began, in bytes
	growths    []growth
	checkpoint *checkpoint // nil = none
}

// growth is the charge for memory that a call has added.
type growth struct {
	above int // the capacity before it
	hold  *ledger.Hold
}

// checkpoint is the state to which an instance returns if a call for a tenant fails while the instance has timers of others. Their
// callbacks are in its memory.
type checkpoint struct {
	snapshot
	revision int64 // of the timers, see resources.Port.Revision
	hold     *ledger.Hold
}

func (t *tenants) dropCheckpoint() {
	if t.checkpoint != nil {
		t.checkpoint.hold.Close()
		t.checkpoint = nil
	}
}

// releaseAbove releases the charges for the memory beyond a size in bytes.
func (t *tenants) releaseAbove(size int) {
	t.growths = slices.DeleteFunc(t.growths, func(g growth) bool {
		if g.above >= size {
			g.hold.Close()
		}
		return g.above >= size
	})
}

// beginForTenant makes a checkpoint if the call needs one. The last one serves until a timer starts, fires or ends.
func (in *Instance) beginForTenant() {
	t := &in.tenants
	t.capacity = cap(in.memory.bytes)
	revision, shared := in.port.Revision()
	switch {
	case !shared:
		t.dropCheckpoint()
		return
	case t.checkpoint == nil:
		t.checkpoint = new(checkpoint)
	case t.checkpoint.revision == revision:
		return
	}
	c := t.checkpoint
	c.hold.Close()
	c.revision, c.hold = revision, t.pool.Hold(in.port.Caller.Mountpoint)
	c.hold.Charge(int64(len(in.memory.bytes))) // a tenant beyond its share still needs its calls
	in.save(&c.snapshot)
}

// endForTenant undoes a call that has failed, or has grown the memory beyond the tenant's share. It returns false if the instance
// must be closed.
func (in *Instance) endForTenant() bool {
	fits, c := in.chargeGrowth(), in.tenants.checkpoint
	switch {
	case fits && !in.broken:
		return true
	case c == nil:
		return fits && in.restart()
	}
	in.port.Rollback(c.revision)
	// A larger memory is not reused: each checkpoint would inherit the unused pages, until none can be added.
	if len(in.memory.bytes) == len(c.memory) && in.restore(&c.snapshot) {
		return true
	}
	in.tenants.releaseAbove(len(c.memory))
	return in.rebuild(&c.snapshot)
}

// chargeGrowth charges the tenant with the memory that its call has added. It returns false if the instance must not keep that.
func (in *Instance) chargeGrowth() bool {
	t := &in.tenants
	more := int64(cap(in.memory.bytes) - t.capacity)
	if more <= 0 {
		return true
	}
	hold := t.pool.Hold(in.port.Caller.Mountpoint)
	if in.keeps { // it has the data of others, and the number of such instances is fixed
		hold.Charge(more)
	} else if hold.Reserve(more) != nil {
		return false
	}
	t.growths = append(t.growths, growth{t.capacity, hold})
	return true
}
