package listener

import (
	"math"
	"net/netip"
	"sync"
	"time"
)

// Refusal is the reason why a connection was closed at once.
type Refusal uint8

// The reasons.
const (
	Admitted          Refusal = iota
	TooMany                   // global_max_connections is reached
	TooManyOfIP               // max_connections_per_ip is reached
	NoDescriptors             // the remaining file descriptors are reserved
	TooManyHandshakes         // nearly all connections are in use, most of them by handshakes
	TooManyIdle               // an idle or unauthenticated connection made room for a new one
)

// String returns the setting or resource that set the limit.
func (r Refusal) String() string {
	return [...]string{"admitted", "global_max_connections", "max_connections_per_ip", "file descriptors (RLIMIT_NOFILE)", "max_connections or the listener's share of memory_limit (nearly reached by unfinished handshakes)",
		"of idle and unauthenticated HTTP connections"}[r]
}

// Error implements error.
func (r Refusal) Error() string { return "listener: limit reached: " + r.String() }

// Limits counts the connections of several listeners together. Safe for concurrent use; nil has no
// limits.
type Limits struct {
	mu           sync.Mutex // no other lock is taken under it
	total, perIP int        // 0 is unlimited
	open         int
	byIP         map[string]map[netip.Addr]int // by mountpoint, because tenants may share an address
	listeners    map[string]int                // by mountpoint
	firstOpened  chan struct{}

	countDescriptors func() int // see CountDescriptors
	otherDescriptors int        // open descriptors that are not connections counted here
	nextCount        time.Time  // when otherDescriptors is out of date
}

// NewLimits returns limits for all connections and for those from one IP address to one mountpoint. 0 is unlimited.
// Unix sockets have no address and count only in the total.
func NewLimits(total, perIP int) *Limits {
	return &Limits{total: total, perIP: perIP, byIP: map[string]map[netip.Addr]int{}, listeners: map[string]int{},
		firstOpened: make(chan struct{}, 1)}
}

// addListeners adds n, which may be negative, to the listeners of a mountpoint.
func (m *Limits) addListeners(mountpoint string, n int) {
	if m != nil {
		m.mu.Lock()
		defer m.mu.Unlock()
		m.listeners[mountpoint] += n
	}
}

// listenersOf returns the number of listeners of a mountpoint, and at least 1.
func (m *Limits) listenersOf(mountpoint string) int {
	if m == nil {
		return 1
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	return max(1, m.listeners[mountpoint])
}

// CountDescriptors makes the number of free connections take account of descriptors that files and
// other ports hold. count returns all open descriptors of the process, 0 if unknown. Call it before
// the limits are in use.
func (m *Limits) CountDescriptors(count func() int) { m.countDescriptors = count }

// loginDescriptors is how many descriptors below the reserve do not count as free. Each listener admits
// a few logins however little is free, and they need these.
const loginDescriptors = 32

// descriptorsLeft returns how many of the given descriptors are free for connections. descriptors = 0 is
// unlimited.
func (m *Limits) descriptorsLeft(descriptors int) int {
	if m == nil {
		return unlimited
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.descriptorsLeftLocked(descriptors)
}

func (m *Limits) descriptorsLeftLocked(descriptors int) int {
	switch {
	case descriptors <= 0:
		return unlimited
	case m.countDescriptors == nil:
		return descriptors - m.open
	}
	m.recountLocked()
	return descriptors - min(loginDescriptors, descriptors/16) - m.otherDescriptors - m.open
}

// recountLocked updates otherDescriptors every 50 ms, and less often where counting is slow: before
// Linux 6.2 it reads a directory. It releases mu while it counts.
func (m *Limits) recountLocked() {
	began, open := time.Now(), m.open
	if began.Before(m.nextCount) {
		return
	}
	m.nextCount = began.Add(time.Minute) // keeps other callers out
	m.mu.Unlock()
	all := m.countDescriptors()
	m.mu.Lock()
	m.otherDescriptors = max(0, all-max(open, m.open))
	m.nextCount = began.Add(min(max(50*time.Millisecond, 100*time.Since(began)), time.Minute))
}

// FirstOpened returns a channel that receives a value when the first connection opens after there
// was none. It buffers one value.
func (m *Limits) FirstOpened() <-chan struct{} { return m.firstOpened }

func (m *Limits) notifyFirst() {
	select {
	case m.firstOpened <- struct{}{}:
	default:
	}
}

// Set changes the limits. Open connections stay.
func (m *Limits) Set(total, perIP int) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.total, m.perIP = total, perIP
}

// Total returns the limit for all connections. 0 is unlimited.
func (m *Limits) Total() int {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.total
}

// Open returns the number of open connections.
func (m *Limits) Open() int {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.open
}

// ByIP returns the number of open connections from each address, to all mountpoints.
func (m *Limits) ByIP() map[netip.Addr]int {
	m.mu.Lock()
	defer m.mu.Unlock()
	sums := map[netip.Addr]int{}
	for _, counts := range m.byIP {
		for ip, n := range counts {
			sums[ip] += n
		}
	}
	return sums
}

// unlimited is the number of free connections if there is no limit.
const unlimited = math.MaxInt32 - 1

// free returns the number of connections that can still be opened, and the limit that applies.
// descriptors is the number of file descriptors below the reserve; 0 is unlimited.
func (m *Limits) free(descriptors int) (n int, limit string) {
	n = unlimited
	if m == nil {
		return n, ""
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	left := m.descriptorsLeftLocked(descriptors)
	if m.total > 0 {
		n, limit = m.total-m.open, TooMany.String()
	}
	if left < n {
		n, limit = left, NoDescriptors.String()
	}
	return n, limit
}

// add counts a connection from ip unless a limit is reached. It counts addresses even while perIP
// is 0, so that Set can lower the limit later.
func (m *Limits) add(mountpoint string, ip netip.Addr) Refusal {
	if m == nil {
		return Admitted
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if why := m.check(mountpoint, ip); why != Admitted {
		return why
	}
	m.open++
	if m.open == 1 {
		m.notifyFirst()
	}
	m.count(mountpoint, ip, 1)
	return Admitted
}

// count adds n connections to those of an address, if that is valid.
func (m *Limits) count(mountpoint string, ip netip.Addr, n int) {
	if !ip.IsValid() {
		return
	}
	counts := m.byIP[mountpoint]
	if counts == nil {
		counts = map[netip.Addr]int{}
		m.byIP[mountpoint] = counts
	}
	counts[ip] += n
	if counts[ip] <= 0 {
		delete(counts, ip)
	}
}

// Check returns whether one more connection from ip would be admitted.
func (m *Limits) Check(mountpoint string, ip netip.Addr) Refusal {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.check(mountpoint, ip)
}

func (m *Limits) check(mountpoint string, ip netip.Addr) Refusal {
	switch {
	case m.total > 0 && m.open >= m.total:
		return TooMany
	case m.perIP > 0 && m.byIP[mountpoint][ip] >= m.perIP:
		return TooManyOfIP
	}
	return Admitted
}

// move counts a connection under another address. If that address has reached its limit, the
// connection stays where it was counted.
func (m *Limits) move(mountpoint string, from, to netip.Addr) Refusal {
	if m == nil || from == to {
		return Admitted
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.perIP > 0 && m.byIP[mountpoint][to] >= m.perIP {
		return TooManyOfIP
	}
	m.count(mountpoint, to, 1)
	m.count(mountpoint, from, -1)
	return Admitted
}

// remove removes a connection from ip from the counts.
func (m *Limits) remove(mountpoint string, ip netip.Addr) {
	if m == nil {
		return
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	m.open--
	m.count(mountpoint, ip, -1)
}
