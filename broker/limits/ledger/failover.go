package ledger

import "github.com/lunemq/lunemq/broker/limits/quota"

// SetAbsentNodes sets the number of other nodes that are unreachable or have failed over. All their clients may come to
// this node, so in a pool with Budget.Migrates a tenant gets its limit once more for each of them. When they are back, a
// tenant keeps the higher limit until it is within its own again.
func (l *Ledger) SetAbsentNodes(n int) {
	if before := l.absent.Load(); before > int64(n) {
		for _, p := range l.Pools() {
			if p.Budget().Migrates {
				p.inherit(before)
			}
		}
	}
	l.absent.Store(int64(n))
}

// ExpectFailovers records that another node can fail over to this machine, and bring as much again of each tenant.
func (l *Ledger) ExpectFailovers() { l.failovers.Store(true) }

// SafeMemory returns how much of TenantMemory the tenants can have without taking the room for a failover, in bytes. It is 0 without a limit.
func (l *Ledger) SafeMemory() int64 {
	room := quota.Room(0, l.tenantMemory.Capacity())
	if l.failovers.Load() {
		return room / 2
	}
	return room
}

// memoryOf is the Budget.TenantLimit of TenantMemory: MaxMemory, or else SafeMemory if failovers are expected.
func (l *Ledger) memoryOf(mountpoint string) int64 {
	limit := int64(-1)
	if l.MaxMemory != nil {
		limit = l.MaxMemory(mountpoint)
	}
	if limit < 0 && l.failovers.Load() && l.isTenant(mountpoint) && l.tenantMemory.Capacity() > 0 {
		return l.SafeMemory()
	}
	return limit
}

// AbsentNodes returns the number of SetAbsentNodes.
func (l *Ledger) AbsentNodes() int64 { return l.absent.Load() }

// NodesAreAbsent reports whether the number of SetAbsentNodes is above 0.
func (l *Ledger) NodesAreAbsent() bool { return l.absent.Load() > 0 }

// inherit lets the tenants that are above their own limit keep that of so many other nodes.
func (p *Pool) inherit(nodes int64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	next := map[string]int64{}
	for mountpoint, used := range p.tenants {
		if limit := p.Budget().TenantLimit(mountpoint); limit > 0 && used > limit {
			next[mountpoint] = max(nodes, p.inherited[mountpoint])
		}
	}
	p.inherited = next
}

// raised returns the limit of a tenant together with that of absent nodes. Called with mu held.
func (p *Pool) raised(mountpoint string, limit int64) int64 {
	if p.tenants[mountpoint] <= limit {
		delete(p.inherited, mountpoint)
	}
	nodes := 1 + max(p.ledger.absent.Load(), p.inherited[mountpoint])
	all := min(limit, plenty/nodes) * nodes
	if nodes == 1 || p != p.ledger.tenantMemory {
		return all
	}
	all = min(all, p.guaranteeing(limit))
	if p.ledger.Hosted != nil { // that part of the quota is in use on this machine already
		return max(limit, all-p.ledger.Hosted(mountpoint))
	}
	return all
}

// guaranteeing returns how far a MaxMemory can be raised without taking what the others are guaranteed: memory does not grow when a
// node fails. There is no guarantee if all limits together exceed what tenants can get.
func (p *Pool) guaranteeing(limit int64) int64 {
	if p.ledger.TotalMaxMemory == nil {
		return plenty
	}
	total, room := p.ledger.TotalMaxMemory(), quota.Room(0, p.Capacity())
	if total <= 0 || total > room {
		return plenty
	}
	return max(limit, int64(float64(room)*min(1, float64(limit)/float64(total))))
}

// FarAboveLimit reports whether a tenant has more than twice its Budget.TenantLimit, in a pool with Budget.Migrates. That limit includes those
// of absent nodes.
func (p *Pool) FarAboveLimit(mountpoint string) bool {
	limit := p.Budget().TenantLimit(mountpoint)
	p.mu.Lock()
	defer p.mu.Unlock()
	return limit > 0 && p.tenants[mountpoint]/2 > p.raised(mountpoint, limit)
}
