package ledger

import (
	"errors"

	"github.com/lunemq/lunemq/broker/limits/quota"
	"github.com/lunemq/lunemq/broker/mqtt"
)

// ErrTenantMemory is the error of Pool.Reserve and Pool.Check if the pool has room, but Ledger.TenantMemory has none.
var ErrTenantMemory = errors.New("the tenant or its user has reached its share of memory_limit in all pools together, or its max_memory (see ledger show pool=tenant_memory)")

// ErrTenantPart is their error if the pool is more than half full, and the tenant has as large a part of it as of Ledger.TenantMemory.
var ErrTenantPart = errors.New("the tenant has reached the part of the limit that corresponds to its max_memory")

// ErrReplicatedMemory is ErrTenantMemory for Ledger.ReplicatedMemory.
var ErrReplicatedMemory = errors.New("the tenant has reached its share of the memory for what all nodes keep, or a third of its max_memory (see ledger show pool=tenant_replicated)")

const (
	// replicatedShare is the divisor of the limits of TenantMemory for those of ReplicatedMemory.
	replicatedShare = 3
	// brokerBytes is about the memory of the program and its store, and of the single large packets and requests that always pass.
	brokerBytes = 128 << 20
	// smallRest is what brokerBytes leave of a small memory_limit, or half of it if that is less.
	smallRest = 32 << 20
	// A tenant that has reached its share of TenantMemory can still make small reservations in a pool of which it has
	// little, for example for the commands that delete its data. These are the divisors of the limit for both.
	smallReservation = 32
	smallHolding     = 256
	// A tenant's own limit replaces that of the pool, down to leastForSmall bytes. With less, its commands would fail.
	leastForSmall = 96 << 20
)

// LimitTenants opens the pool TenantMemory. limit returns memory_limit in bytes, 0 = unlimited. It must be called before
// the first charge.
func (l *Ledger) LimitTenants(limit func() int64) {
	l.tenantMemory = l.Pool(Budget{Name: "tenant_memory", Resource: Memory, Separate: true, Migrates: true, TenantLimit: l.memoryOf, Limit: func() int64 {
		n := limit()
		n -= min(brokerBytes, max(n/2, n-smallRest))
		return (n - min(l.aside.Load(), n/2)) / 3 * 2 // the last third is for garbage and the default mountpoint
	}})
}

// SetAside lowers TenantMemory, by half at most, because a plugin keeps so many more bytes for no client, such as loaded code.
// A negative number returns them.
func (l *Ledger) SetAside(bytes int64) { l.aside.Add(bytes) }

// TenantMemory returns the pool that has the sum of all other memory pools, without the default mountpoint. Their limits
// add up to more than memory_limit, so a tenant has a share of this one too. It is nil before LimitTenants.
func (l *Ledger) TenantMemory() *Pool { return l.tenantMemory }

// parent returns TenantMemory if the charges of a mountpoint in this pool count there, otherwise nil.
func (p *Pool) parent(mountpoint string) *Pool {
	if b := p.Budget(); mountpoint == "" || b.Resource != Memory || b.Separate {
		return nil
	}
	return p.ledger.tenantMemory
}

// About the memory of a principal without its name (the identity and its interning), and of its row in a pool.
const (
	principalBytes = 400
	rowBytes       = 32
)

// chargeRows accounts for a principal itself, which lives as long as anything that it owns. rows is 1 if it is new in the pool, and -1 if
// it has left it. The result is added to the charges of its mountpoint. Called with mu held.
func (p *Pool) chargeRows(who mqtt.Principal, rows int64) int64 {
	switch name, all := who.Identity().Name, p.ledger.tenantMemory; {
	case rows == 0 || name == "" || all == nil:
	case p == all || p == p.ledger.replicated:
		return rows * int64(principalBytes+len(name))
	case p.Budget().Resource == Disk:
		all.Charge(who, rows*rowBytes)
	}
	return 0
}

// parentRefuses reports whether TenantMemory has no room for n more bytes of a principal in this pool.
func (p *Pool) parentRefuses(who mqtt.Principal, mountpoint string, n int64) bool {
	parent := p.parent(mountpoint)
	return parent != nil && parent.Check(who, n) != nil && p.ledger.isTenant(mountpoint) && !p.small(parent, mountpoint, n)
}

// proportionalPart returns how much of a pool with some limit a tenant gets while that is more than half full: the same fraction as
// its MaxMemory is of TenantMemory. Otherwise one that stays within its MaxMemory could still fill the smaller pools. Called without mu.
func (p *Pool) proportionalPart(mountpoint string, limit int64) int64 {
	all := p.parent(mountpoint)
	if all == nil || limit <= 0 || p.ledger.MaxMemory == nil || p.ledger.MaxMemory(mountpoint) < 0 {
		return plenty
	}
	fraction := float64(all.limitOf(mountpoint)) / float64(max(1, all.Capacity()))
	return max(1, limit/smallHolding, int64(float64(limit)*min(1, fraction)))
}

// RoomIn returns how much more a tenant could reserve if it released so much first. The pool must have a limit.
func (p *Pool) RoomIn(mountpoint string, released int64) int64 {
	p.mu.Lock()
	defer p.mu.Unlock()
	has := p.tenants[mountpoint] - released
	return p.room(mountpoint, has, p.Capacity()-p.usedFor(mountpoint)+released)
}

// room returns how much of what is free a tenant may add to what it has, within its share and its Budget.TenantLimit. Called with mu held.
func (p *Pool) room(mountpoint string, has, free int64) int64 {
	return min(quota.Room(has, free), max(0, p.tenantLimit(mountpoint)-has))
}

// tenantLimit returns Budget.TenantLimit together with that of absent nodes, or plenty. Called with mu held.
func (p *Pool) tenantLimit(mountpoint string) int64 {
	b := p.Budget()
	if b.TenantLimit == nil {
		return plenty
	}
	switch limit := b.TenantLimit(mountpoint); {
	case limit < 0:
		return plenty
	case b.Migrates:
		return p.raised(mountpoint, limit)
	default:
		return limit
	}
}

// LimitReplicated opens the pool ReplicatedMemory, for a node of a cluster. It must directly follow LimitTenants.
func (l *Ledger) LimitReplicated() {
	l.replicated = l.Pool(Budget{Name: "tenant_replicated", Resource: Memory, Separate: true,
		Limit: func() int64 { return l.tenantMemory.Capacity() / replicatedShare },
		TenantLimit: func(mountpoint string) int64 {
			if l.MaxMemory == nil || l.MaxMemory(mountpoint) < 0 {
				return -1
			}
			return l.MaxMemory(mountpoint) / replicatedShare
		}})
}

// ReplicatedMemory returns the pool that has the sum of the Replicated ones, or nil before LimitReplicated. A node cannot refuse
// what another has accepted, so this is how far a tenant can overdraw TenantMemory through other nodes.
func (l *Ledger) ReplicatedMemory() *Pool { return l.replicated }

// Replicated declares that all nodes of a cluster have the contents of a memory pool, and returns p. It must be called before
// the first charge.
func (p *Pool) Replicated() *Pool {
	p.replicated.Store(p.ledger.replicated != nil)
	return p
}

// replicatedRefuses reports whether ReplicatedMemory has no room for n more bytes of a mountpoint in this pool.
func (p *Pool) replicatedRefuses(mountpoint string, n int64) bool {
	sum := p.ledger.replicated
	return p.replicated.Load() && p.ledger.isTenant(mountpoint) && sum.Capacity() > 0 && n > sum.RoomIn(mountpoint, 0) &&
		!p.small(sum, mountpoint, n)
}

// small reports whether a reservation is granted although a pool that sums up this one has no room.
func (p *Pool) small(sum *Pool, mountpoint string, n int64) bool {
	limit := min(sum.Capacity(), max(leastForSmall, sum.limitOf(mountpoint)))
	return n <= limit/smallReservation && p.UsedIn(mountpoint) < limit/smallHolding
}

// limitOf is tenantLimit for a caller that does not hold mu.
func (p *Pool) limitOf(mountpoint string) int64 {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.tenantLimit(mountpoint)
}
