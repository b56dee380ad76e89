package ledger

import (
	"cmp"
	"maps"
	"slices"
)

// Pool.Charge can take a tenant beyond its share of a pool of bytes, or its limit there. This overdraft counts against that tenant alone, or it would
// use up the room that the shares keep for the others. Releases repay it first.

// overdraftShare is the divisor of a limit for the excess that is tolerated.
const overdraftShare = 8

// Overdrawn reports whether a tenant is so far beyond its share or its limit that it should get nothing more that is otherwise charged unchecked.
func (p *Pool) Overdrawn(mountpoint string) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	own := p.tenantLimit(mountpoint) // it may have changed since the charges
	return p.overdrafts[mountpoint] > p.Capacity()/overdraftShare || p.tenants[mountpoint] > own+own/overdraftShare
}

// usedFor returns the charges that count when a mountpoint reserves. Called with mu held.
func (p *Pool) usedFor(mountpoint string) int64 {
	return p.total.Load() - p.overdrawn + p.overdrafts[mountpoint]
}

// overdraw updates the overdraft of a mountpoint before n is added to its charges. Called with mu held.
func (p *Pool) overdraw(mountpoint string, n int64) {
	before := p.overdrafts[mountpoint]
	if n > 0 {
		limit := p.Capacity()
		if limit <= 0 || p.Budget().Resource == Slots || !p.ledger.isTenant(mountpoint) {
			return
		}
		n -= p.room(mountpoint, p.tenants[mountpoint]-before, min(limit, plenty)-p.total.Load()+p.overdrawn)
	}
	n = max(n, -before)
	if n != 0 {
		addTo(p.overdrafts, mountpoint, n)
		p.overdrawn += n
	}
}

// Reassess computes the overdrafts again, as if the tenants had been charged now, the smallest first. Call it when a limit is set after
// the charges, as at a start.
func (p *Pool) Reassess() {
	p.mu.Lock()
	defer p.mu.Unlock()
	clear(p.overdrafts)
	p.overdrawn = 0
	limit := p.Capacity()
	tenants := slices.DeleteFunc(slices.Collect(maps.Keys(p.tenants)), func(m string) bool { return limit <= 0 || !p.ledger.isTenant(m) })
	slices.SortFunc(tenants, func(a, b string) int { return cmp.Compare(p.tenants[a], p.tenants[b]) })
	free := min(limit, plenty) - p.total.Load()
	for _, m := range tenants {
		free += p.tenants[m]
	}
	for _, m := range tenants {
		within := min(p.tenants[m], p.room(m, 0, free))
		addTo(p.overdrafts, m, p.tenants[m]-within)
		p.overdrawn, free = p.overdrawn+p.tenants[m]-within, free-within
	}
}
