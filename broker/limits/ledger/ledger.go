package ledger

import (
	"errors"
	"maps"
	"math"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/lunemq/lunemq/broker/limits/quota"
	"github.com/lunemq/lunemq/broker/mqtt"
)

// Resource is what a pool counts.
type Resource string

// Resources. Memory and Disk are in bytes.
const (
	Memory Resource = "memory"
	Disk   Resource = "disk"
	Slots  Resource = "slots"
)

// Errors of Pool.Reserve and Pool.Check. The caller adds what was refused, and the setting.
var (
	ErrFull        = errors.New("the limit is reached")
	ErrTenantLimit = errors.New("the tenant has reached its limit")
	ErrTenantShare = errors.New("the tenant has reached its share of the limit")
	ErrUserShare   = errors.New("the user has reached its share of the limit")
)

// Budget describes a pool. Its functions may be nil. They are called for each reservation, so they must be fast and must not
// block.
type Budget struct {
	Name     string // unique in a ledger, such as "retained"
	Resource Resource
	// Limit returns the size of the pool; 0 = unlimited.
	Limit func() int64
	// Free returns what is left of a resource that others use too, such as the disk; negative = plenty.
	Free func() int64
	// Exempt reports whether a mountpoint may have n more regardless of Free.
	Exempt func(mountpoint string, n int64) bool
	// TenantLimit returns the limit that the operator has set for a mountpoint; negative = none.
	TenantLimit func(mountpoint string) int64
	// Bursts is set if charges come in bursts and end soon, so that they would not fit into what a greedy tenant leaves. Each tenant
	// that uses the pool then gets an equal part of Limit whatever the others hold, while the sum is below 1.5 times Limit.
	Bursts bool
	// Migrates is set if the charges of a node that has failed can move to this one, see Ledger.SetAbsentNodes.
	Migrates bool
	// Separate is set for memory that is not added to Ledger.TenantMemory, for example because it gets there in another way.
	Separate bool
	// LongLived is set for memory in small objects whose sizes and lifetimes clients choose, see Ledger.ChargeFragmentation.
	LongLived bool
}

// Ledger has the pools of one node. Safe for concurrent use. The zero value has no tenants.
type Ledger struct {
	// IsTenant reports whether a mountpoint is a tenant. It must not block. Set it before the first use; it may be nil.
	IsTenant func(mountpoint string) bool
	// MaxMemory returns a tenant's max_memory, its limit in TenantMemory; negative = none. Set it before LimitTenants; it may be nil.
	MaxMemory func(mountpoint string) int64
	// TotalMaxMemory returns the sum of MaxMemory for the tenants that have one. The same rules apply.
	TotalMaxMemory func() int64
	// Hosted returns what a tenant has in the TenantMemory of the nodes that have failed over to this machine. The same rules apply.
	Hosted func(mountpoint string) int64
	// DiskRoom returns the bytes that CheckDisk divides for a mountpoint; negative = no shares apply. The rules of IsTenant hold for it too.
	DiskRoom func(mountpoint string) int64
	// ShortDisk is pressure.Watch.ShortDiskFor: the bytes that are free for a mountpoint and min_free_disk, or zeros if there is plenty of
	// space. The rules of IsTenant hold for it too.
	ShortDisk func(mountpoint string) (free, minFree int64)
	// Replaceable is pressure.Watch.Replaceable. The rules of IsTenant hold for it too.
	Replaceable func() int64

	absent       atomic.Int64 // see SetAbsentNodes
	failovers    atomic.Bool  // see ExpectFailovers
	aside        atomic.Int64 // see SetAside
	tenantMemory *Pool
	replicated   *Pool // see LimitReplicated
	disk         diskPools

	dividing      sync.Mutex // held during ChargeFragmentation
	fragmentation *Pool      // nil until there is some; guarded by dividing

	mu    sync.Mutex
	pools map[string]*Pool
}

// Pool returns the pool of a budget. One that has this name already gets the new budget, and keeps its charges.
func (l *Ledger) Pool(b Budget) *Pool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.pools == nil {
		l.pools = map[string]*Pool{}
	}
	p := l.pools[b.Name]
	if p == nil {
		p = &Pool{ledger: l, tenants: map[string]int64{}, overdrafts: map[string]int64{}, gaps: map[string]int64{}, principals: map[mqtt.Principal]int64{}}
		l.pools[b.Name] = p
	}
	p.budget.Store(&b)
	return p
}

// Pools returns all pools, sorted by name.
func (l *Ledger) Pools() []*Pool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.SortedFunc(maps.Values(l.pools), func(a, b *Pool) int { return strings.Compare(a.Budget().Name, b.Budget().Name) })
}

// Pool has the charges against one budget. Safe for concurrent use; under its lock only those of Ledger.TenantMemory and
// Ledger.ReplicatedMemory are taken, and those of Ledger.Hosted.
type Pool struct {
	ledger     *Ledger
	budget     atomic.Pointer[Budget]
	total      atomic.Int64 // written with mu held
	replicated atomic.Bool  // see Replicated

	mu         sync.Mutex
	tenants    map[string]int64 // by mountpoint, except the default one; without zeros
	principals map[mqtt.Principal]int64
	overdrafts map[string]int64 // the part of tenants that is beyond their shares; without zeros
	overdrawn  int64            // their sum
	gaps       map[string]int64 // by mountpoint, the most fragmentation that its releases can have left; without zeros
	inherited  map[string]int64 // by mountpoint, the number of nodes that are back but whose limits a tenant still needs
}

// Budget returns the description of the pool, which the caller must not change.
func (p *Pool) Budget() *Budget { return p.budget.Load() }

// Reserve charges n to a principal, or returns one of the errors of this package. The zero principal has no share: only
// the size of the pool limits it.
func (p *Pool) Reserve(who mqtt.Principal, n int64) error { return p.admit(who, n, -1, true) }

// Check returns what Reserve would, but charges nothing.
func (p *Pool) Check(who mqtt.Principal, n int64) error { return p.admit(who, n, -1, false) }

// ReserveWithin is Reserve for a caller that knows what is left for this reservation. Unless it is negative, free
// replaces Budget.Free.
func (p *Pool) ReserveWithin(who mqtt.Principal, n, free int64) error {
	return p.admit(who, n, free, true)
}

// CheckWithin returns what ReserveWithin would, but charges nothing.
func (p *Pool) CheckWithin(who mqtt.Principal, n, free int64) error {
	return p.admit(who, n, free, false)
}

// plenty is more than any pool has, and does not overflow in package quota.
const plenty = math.MaxInt64 >> 8

func (p *Pool) admit(who mqtt.Principal, n, free int64, charge bool) error {
	b, mountpoint := p.Budget(), who.Identity().Mountpoint
	if p.parentRefuses(who, mountpoint, n) {
		return ErrTenantMemory
	}
	if p.replicatedRefuses(mountpoint, n) {
		return ErrReplicatedMemory
	}
	limit, tenantLimit := int64(0), int64(-1)
	if b.Limit != nil {
		limit = b.Limit()
	}
	if b.Free != nil && free < 0 {
		free = b.Free()
		if free >= 0 && b.Exempt != nil && b.Exempt(mountpoint, n) {
			free = -1
		}
	}
	if free < 0 || free > plenty {
		free = plenty
	}
	if b.TenantLimit != nil {
		tenantLimit = b.TenantLimit(mountpoint)
	}
	if all := p.Used() + n; !charge && tenantLimit < 0 && all <= free/2 && (limit <= 0 || all <= limit/2) {
		return nil // no share can be reached, so the usual check takes no lock
	}
	tenant, part := p.ledger.isTenant(mountpoint), p.proportionalPart(mountpoint, limit)

	p.mu.Lock()
	defer p.mu.Unlock()
	if limit > 0 {
		free = min(free, limit-p.usedFor(mountpoint))
	}
	if b.Migrates && tenantLimit > 0 {
		tenantLimit = p.raised(mountpoint, tenantLimit)
	}
	room := free
	if tenant {
		room = quota.Room(p.tenants[mountpoint], free)
	}
	switch {
	case n <= 0:
	case tenantLimit >= 0 && p.tenants[mountpoint]+n > tenantLimit:
		return ErrTenantLimit
	case tenant && b.Bursts && p.withinEqualPart(who, mountpoint, n, limit):
	case n > free:
		return ErrFull
	case n > room:
		return ErrTenantShare
	case p.tenants[mountpoint] >= part && p.usedFor(mountpoint)+n > limit/2: // without n, so that Hold.Admit passes eventually
		return ErrTenantPart
	case !who.IsZero() && n > quota.Room(p.principals[who], room):
		return ErrUserShare
	}
	if charge {
		p.add(who, n)
	}
	return nil
}

// withinEqualPart reports whether Budget.Bursts permits a principal of a tenant n more. Called with mu held.
func (p *Pool) withinEqualPart(who mqtt.Principal, mountpoint string, n, limit int64) bool {
	has, users := p.tenants[mountpoint], int64(len(p.tenants))
	if has == 0 {
		users++
	}
	return n <= quota.Room(p.principals[who], limit/max(2, users)-has) && p.Used()+n <= limit+limit/2
}

// Charge adds n, which may be negative, whatever the limits. It is for what cannot be refused any more, such as restored
// or acknowledged data. See Overdrawn.
func (p *Pool) Charge(who mqtt.Principal, n int64) {
	if n != 0 {
		p.mu.Lock()
		p.add(who, n)
		p.mu.Unlock()
	}
}

// Release reverses Reserve or Charge.
func (p *Pool) Release(who mqtt.Principal, n int64) { p.Charge(who, -n) }

func (p *Pool) add(who mqtt.Principal, n int64) {
	rows := len(p.principals)
	addTo(p.principals, who, n)
	if mountpoint := who.Identity().Mountpoint; mountpoint != "" {
		n += p.chargeRows(who, int64(len(p.principals)-rows))
		p.overdraw(mountpoint, n)
		addTo(p.tenants, mountpoint, n)
		if n < 0 {
			p.noteRelease(mountpoint, -n)
		}
		if parent := p.parent(mountpoint); parent != nil {
			parent.Charge(who, n)
		}
		if p.replicated.Load() {
			p.ledger.replicated.Charge(who, n)
		}
	}
	p.total.Add(n)
}

func addTo[K comparable](rows map[K]int64, key K, n int64) {
	n += rows[key]
	if n == 0 {
		delete(rows, key)
	} else {
		rows[key] = n
	}
}

// Used returns the sum of all charges.
func (p *Pool) Used() int64 { return p.total.Load() }

// UsedBy returns the charges of a principal.
func (p *Pool) UsedBy(who mqtt.Principal) int64 {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.principals[who]
}

// UsedIn returns the charges of the principals of a mountpoint other than the default one.
func (p *Pool) UsedIn(mountpoint string) int64 {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.tenants[mountpoint]
}
