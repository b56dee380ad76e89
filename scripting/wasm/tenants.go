package wasm

import (
	"slices"
	"time"

	"github.com/lunemq/lunemq/broker/limits/fair"
	"github.com/lunemq/lunemq/broker/limits/ledger"
	"github.com/lunemq/lunemq/broker/limits/quota"
	"github.com/lunemq/lunemq/scripting/lua/sandbox"
)

// tenants has what calls for tenants have left in an instance. Owned by the caller of the instance.
type tenants struct {
	pool, copies   fair.Pool // see Host
	size, capacity int       // of the memory when the current call began, in bytes
	growths        []growth
	added          map[string]int       // the sum of growths by tenant
	checkpoint     *checkpoint          // nil = none
	usualSteps     int64                // the instruction limit of the current call if allowForCollection has raised it, otherwise 0
	resting        map[string]time.Time // by mountpoint, see noteSteps

	// Only if the instance keeps its state:
	caller *string // the mountpoint of the last call; nil = there was none
	mixed  bool    // calls for several mountpoints have left their data
}

// growth is the charge for memory that a call has added.
type growth struct {
	tenant      string
	above, size int // the size of the memory before it, and its own
	hold        *ledger.Hold
}

// checkpoint is the state to which an instance returns if a call for a tenant fails while the instance has timers of others, whose
// callbacks are in its memory, or keeps their data.
type checkpoint struct {
	snapshot
	revision int64 // of the timers, see resources.Port.Revision
	outdated bool  // a callback, or a call for another mountpoint, has begun since it was made
	holds    []*ledger.Hold
}

func (c *checkpoint) release() {
	for _, h := range c.holds {
		h.Close()
	}
	c.holds = c.holds[:0]
}

func (t *tenants) dropCheckpoint() {
	if t.checkpoint != nil {
		t.checkpoint.release()
		t.checkpoint = nil
	}
}

// chargeCheckpoint charges each tenant with the copy of what it has added, and the caller with the rest of size. It ignores shares:
// a tenant beyond its share still needs its calls.
func (t *tenants) chargeCheckpoint(caller string, size int) {
	c := t.checkpoint
	c.release()
	charge := func(tenant string, n int) {
		hold := t.copies.Hold(tenant)
		hold.Charge(int64(n))
		c.holds = append(c.holds, hold)
	}
	for tenant, n := range t.added {
		charge(tenant, n)
		size -= n
	}
	charge(caller, size)
}

// releaseAbove releases the charges for the memory beyond a size in bytes.
func (t *tenants) releaseAbove(size int) {
	t.growths = slices.DeleteFunc(t.growths, func(g growth) bool {
		if g.above >= size {
			g.hold.Close()
			t.added[g.tenant] -= g.size
		}
		return g.above >= size
	})
}

// noteCaller keeps a failed call from undoing those for other mountpoints, in an instance that keeps its state.
func (t *tenants) noteCaller(mountpoint string) {
	if t.caller != nil && *t.caller == mountpoint {
		return
	}
	t.mixed, t.caller = t.caller != nil, new(mountpoint)
	if t.checkpoint != nil {
		t.checkpoint.outdated = true
	}
}

// allowForOthers raises the memory limit of the call by what other tenants have added, at most to twice its value. Otherwise they would
// leave only a tenth, which is less than one large message may need.
func (in *Instance) allowForOthers() {
	m, others := &in.memory, int64(0)
	for tenant, n := range in.tenants.added {
		if tenant != in.port.Caller.Mountpoint {
			others += int64(n)
		}
	}
	m.limit = min(m.limit+others, 2*m.limit, maxMemory)
}

// collectionCost is the number of instructions that a garbage collector may need for one byte of its heap.
const collectionCost = 32

// collectionBurst is how far ahead of its half of the time a mountpoint may be, because one collection can span several calls.
const collectionBurst = time.Second

// allowForCollection gives a call the instructions to collect the garbage of a heap that has the data of others. Without them, all calls would
// fail once a collection is due, because each returns to the checkpoint. A mountpoint can use them for half of the time, see noteSteps.
func (in *Instance) allowForCollection(l *sandbox.Limits) {
	t, mountpoint := &in.tenants, in.port.Caller.Mountpoint
	_, others := in.port.HasTimers(mountpoint)
	if l.Instructions > 0 && (others || in.keeps) && time.Until(t.resting[mountpoint]) < collectionBurst {
		t.usualSteps = l.Instructions
		l.Instructions += collectionCost * int64(max(0, len(in.memory.bytes)-in.startSize))
	}
}

// noteSteps follows each call. One that has used the instructions of allowForCollection counts with twice its duration.
func (in *Instance) noteSteps() {
	t := &in.tenants
	if t.usualSteps > 0 && in.budget.steps() > t.usualSteps && !in.budget.began.IsZero() {
		mountpoint := in.port.Caller.Mountpoint
		debt := max(0, t.resting[mountpoint].Sub(in.budget.began))
		t.resting[mountpoint] = in.budget.began.Add(debt + 2*time.Since(in.budget.began))
	}
	t.usualSteps = 0
}

// beginForTenant limits the memory to the tenant's share of the instance, and makes a checkpoint if the call needs one. The last
// one serves until a timer starts, fires or ends, or noteCaller outdates it.
func (in *Instance) beginForTenant() {
	t, m, tenant := &in.tenants, &in.memory, in.port.Caller.Mountpoint
	t.size, t.capacity = len(m.bytes), cap(m.bytes)
	m.limit = int64(t.size) + quota.Room(int64(t.added[tenant]), m.limit-int64(t.size))
	revision, shared := in.port.Revision()
	switch {
	case !shared && !t.mixed:
		t.dropCheckpoint()
		return
	case t.checkpoint == nil:
		t.checkpoint = new(checkpoint)
	case t.checkpoint.revision == revision && !t.checkpoint.outdated:
		return
	}
	c := t.checkpoint
	c.revision, c.outdated = revision, false
	t.chargeCheckpoint(tenant, t.size)
	in.save(&c.snapshot)
}

// beginCallback keeps later calls from returning to a checkpoint from before the callback, whose timer does not fire again.
func (in *Instance) beginCallback() {
	switch c := in.tenants.checkpoint; {
	case !in.port.Caller.Tenant:
		in.tenants.dropCheckpoint()
	case c != nil:
		c.outdated = true // this call may still need it
	}
}

// retained estimates the bytes that the module keeps for a timer that the current call starts. The host cannot see its heap, so
// the arguments of the call count, until the tenant's timers account for all that the memory has grown. Who has grown it does not
// matter: a tenant can fill the pages that others have added.
func (h *host) retained() int64 {
	if !h.port.Caller.Tenant {
		return 0
	}
	return max(0, min(h.unclaimed, int64(len(h.memory.bytes)-h.startSize)-h.port.Retained()))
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
	t, tenant := &in.tenants, in.port.Caller.Mountpoint
	size, more := len(in.memory.bytes)-t.size, int64(cap(in.memory.bytes)-t.capacity)
	if size <= 0 {
		return true
	}
	hold := t.pool.Hold(tenant)
	if in.keeps { // it has the data of others, and the number of such instances is fixed
		hold.Charge(more)
	} else if hold.Reserve(more) != nil {
		return false
	}
	t.growths = append(t.growths, growth{tenant, t.size, size, hold})
	t.added[tenant] += size
	return true
}
