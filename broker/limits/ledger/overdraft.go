package ledger

import "github.com/lunemq/lunemq/broker/limits/quota"

// Pool.Charge can take a tenant beyond its share of a memory pool. This overdraft counts against that tenant alone, or it would
// use up the room that the shares keep for the others. Releases repay it first.

// Overdraft returns the bytes that were charged to a tenant beyond its share, and are not repaid.
func (p *Pool) Overdraft(mountpoint string) int64 {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.overdrafts[mountpoint]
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
		if limit <= 0 || p.Budget().Resource != Memory || !p.ledger.isTenant(mountpoint) {
			return
		}
		n -= quota.Room(p.tenants[mountpoint]-before, min(limit, plenty)-p.total.Load()+p.overdrawn)
	}
	n = max(n, -before)
	if n != 0 {
		addTo(p.overdrafts, mountpoint, n)
		p.overdrawn += n
	}
}
