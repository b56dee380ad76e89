package ledger

// Go moves no objects. Whoever deletes most of many objects, and goes on with another size, keeps memory that nothing else can use. This
// is measured for the whole heap, and divided among the tenants that can have caused it.

// pinFactor is about the most memory that an object can keep, in multiples of its charge.
const pinFactor = 32

// noteRelease records that a mountpoint has released n bytes. Called with mu held.
func (p *Pool) noteRelease(mountpoint string, n int64) {
	if p.Budget().LongLived {
		addTo(p.gaps, mountpoint, min(n, pinFactor*p.tenants[mountpoint]-p.gaps[mountpoint]))
	}
}

// ChargeFragmentation divides the unusable bytes of the heap among tenants, by what they have released in pools with Budget.LongLived. That
// replaces the charges of the last call in the pool "fragmentation".
func (l *Ledger) ChargeFragmentation(bytes int64) {
	l.dividing.Lock()
	defer l.dividing.Unlock()
	if bytes == 0 && l.fragmentation == nil {
		return
	}
	l.fragmentation = l.Pool(Budget{Name: "fragmentation", Resource: Memory})
	gaps, sum := map[string]int64{}, int64(0)
	for who := range l.fragmentation.Charges() {
		gaps[who.Identity().Mountpoint] = 0
	}
	for _, p := range l.Pools() {
		p.mu.Lock()
		for mountpoint, n := range p.gaps {
			gaps[mountpoint], sum = gaps[mountpoint]+n, sum+n
		}
		p.mu.Unlock()
	}
	for mountpoint, n := range gaps {
		if !l.isTenant(mountpoint) {
			n = 0
		} else if sum > bytes {
			n = int64(float64(n) / float64(sum) * float64(bytes))
		}
		l.fragmentation.Charge(Mountpoint(mountpoint), n-l.fragmentation.UsedIn(mountpoint))
	}
}
