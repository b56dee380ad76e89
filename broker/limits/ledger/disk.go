package ledger

import (
	"cmp"
	"errors"
	"slices"
	"sync"

	"github.com/lunemq/lunemq/broker/limits/quota"
	"github.com/lunemq/lunemq/broker/mqtt"
)

// ErrDiskShare is the error of Ledger.CheckDisk.
var ErrDiskShare = errors.New("the user or its tenant has reached its share of the disk space above min_free_disk: " +
	"free some space, or remove spooled or retained messages (see ledger show)")

// diskPools are the pools whose charges add up to one share of the disk. A share for each would leave only a tenth of a
// tenth to others.
type diskPools struct {
	mu           sync.RWMutex // before Pool.mu
	mixed        []*Pool
	byMountpoint map[string][]*Pool
	elsewhere    map[string][]*Pool // see CountOnDiskElsewhere
}

// CountOnDisk makes CheckDisk count a pool that all mountpoints use. Call it once for a pool.
func (l *Ledger) CountOnDisk(p *Pool) {
	l.disk.mu.Lock()
	defer l.disk.mu.Unlock()
	l.disk.mixed = append(l.disk.mixed, p)
}

// CountOnDiskFor makes CheckDisk count all of a pool for one mountpoint, including the charges without an owner. It replaces
// an earlier call for that pool, which may be of another ledger.
func (l *Ledger) CountOnDiskFor(mountpoint string, p *Pool) {
	d := &l.disk
	d.mu.Lock()
	defer d.mu.Unlock()
	if slices.Contains(d.byMountpoint[mountpoint], p) {
		return
	}
	if d.byMountpoint == nil {
		d.byMountpoint = map[string][]*Pool{}
	}
	for name, list := range d.byMountpoint {
		d.byMountpoint[name] = slices.DeleteFunc(list, func(x *Pool) bool { return x == p })
	}
	d.byMountpoint[mountpoint] = append(d.byMountpoint[mountpoint], p)
}

// CountOnDiskElsewhere makes CheckDisk count what a mountpoint is charged in the pool of another one, see PayerOf. It may be
// called repeatedly.
func (l *Ledger) CountOnDiskElsewhere(mountpoint string, p *Pool) {
	d := &l.disk
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.elsewhere == nil {
		d.elsewhere = map[string][]*Pool{}
	}
	if !slices.Contains(d.elsewhere[mountpoint], p) {
		d.elsewhere[mountpoint] = append(d.elsewhere[mountpoint], p)
	}
}

// ForgetOnDisk undoes CountOnDiskFor and CountOnDiskElsewhere.
func (l *Ledger) ForgetOnDisk(mountpoint string, p *Pool) {
	l.disk.mu.Lock()
	defer l.disk.mu.Unlock()
	if list := l.disk.byMountpoint[mountpoint]; list != nil {
		l.disk.byMountpoint[mountpoint] = slices.DeleteFunc(list, func(x *Pool) bool { return x == p })
	}
	for name, list := range l.disk.elsewhere {
		l.disk.elsewhere[name] = slices.DeleteFunc(list, func(x *Pool) bool { return x == p })
	}
}

// DiskLimits returns how many bytes the limits of the pools of CheckDisk permit some tenants together. A pool without a limit counts
// with what it has.
func (l *Ledger) DiskLimits(tenants []string) (sum int64) {
	l.disk.mu.RLock()
	mixed := slices.Clone(l.disk.mixed)
	var own []*Pool
	for _, mountpoint := range tenants {
		own = append(own, l.disk.byMountpoint[mountpoint]...)
	}
	l.disk.mu.RUnlock()
	for _, p := range own {
		sum = min(plenty, sum+p.size())
	}
	for _, p := range mixed {
		size, together := p.size(), int64(0)
		for _, mountpoint := range tenants {
			most := p.capFor(mountpoint, size)
			if parent := p.parent(mountpoint); parent != nil {
				most = parent.capFor(mountpoint, most)
			}
			together = min(size, together+most)
		}
		sum = min(plenty, sum+together)
	}
	return sum
}

// size returns the limit of a pool, or what it has if that is more or there is none.
func (p *Pool) size() int64 {
	if limit := p.Budget().Limit; limit != nil {
		return min(max(limit(), p.Used()), plenty)
	}
	return p.Used()
}

// capFor returns n, or the limit of a tenant in this pool if that is lower.
func (p *Pool) capFor(mountpoint string, n int64) int64 {
	if limit := p.Budget().TenantLimit; limit != nil && limit(mountpoint) >= 0 {
		return min(n, limit(mountpoint))
	}
	return n
}

// DiskIsShort reports whether CheckDisk may fail at present for what a mountpoint pays. It takes no lock.
func (l *Ledger) DiskIsShort(mountpoint string) bool { return l.diskRoom(mountpoint) >= 0 }

func (l *Ledger) diskRoom(mountpoint string) int64 {
	if l.DiskRoom == nil {
		return -1
	}
	return l.DiskRoom(mountpoint)
}

// CheckDisk returns ErrDiskShare if n more bytes would exceed the share of DiskRoom of a payer in a mountpoint, or that of
// its tenant. The zero principal stands for all that has no owner in the mountpoint, and has the share of one user. It returns
// ErrDiskMargin as Pool.CheckMargin does, for all these pools together.
func (l *Ledger) CheckDisk(mountpoint string, who mqtt.Principal, n int64) error {
	mountpoint = cmp.Or(who.Identity().Mountpoint, mountpoint) // see PayerOf
	room := l.diskRoom(mountpoint)
	if n <= 0 || room < 0 {
		return nil
	}
	tenant := l.isTenant(mountpoint)
	all, own := l.usedOnDisk(mountpoint, who)
	if tenant {
		room = quota.Room(all, room)
	}
	if n > quota.Room(own, room) {
		return ErrDiskShare
	}
	if tenant {
		return l.checkMargin(mountpoint, all, n)
	}
	return nil
}

// usedOnDisk returns what a mountpoint and a payer in it have in the pools of CheckDisk.
func (l *Ledger) usedOnDisk(mountpoint string, who mqtt.Principal) (all, own int64) {
	l.disk.mu.RLock()
	defer l.disk.mu.RUnlock()
	for _, p := range l.disk.mixed {
		all, own = all+p.UsedIn(mountpoint), own+p.UsedBy(Payer(mountpoint, who))
	}
	for _, p := range l.disk.byMountpoint[mountpoint] {
		all, own = all+p.Used(), own+p.UsedBy(who)
	}
	for _, p := range l.disk.elsewhere[mountpoint] {
		if !slices.Contains(l.disk.byMountpoint[mountpoint], p) {
			all, own = all+p.UsedIn(mountpoint), own+p.UsedBy(Payer(mountpoint, who)) // what has no owner there is not of this mountpoint
		}
	}
	return all, own
}
