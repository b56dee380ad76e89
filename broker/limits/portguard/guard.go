package portguard

import (
	"cmp"
	"container/list"
	"context"
	"net"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/lunemq/lunemq/broker/limits/timeslice"
)

// Limits are the limits of one port, in connections unless stated otherwise.
type Limits struct {
	// Evictable limits the connections that are not protected. At least one is always admitted.
	Evictable int
	// Protected limits the protected connections.
	Protected int
	// Total limits both kinds together, and keeps a tenth for evictable ones. 0 = no further limit.
	Total int
	// Scarce replaces Evictable for a connection whose file descriptor is ScarceFrom or higher; 0 = never.
	// The system assigns the lowest free number, so all below are in use then.
	ScarceFrom, Scarce int
	// Timeout closes a connection that was not protected so long after it was accepted. 0 = never.
	Timeout time.Duration
}

// DefaultLimits returns the limits that fit the limit of open files: a 16th of it for each kind of
// connection, and far fewer once three quarters of the descriptors for clients are in use.
func DefaultLimits() Limits {
	limit, reserve := Descriptors()
	if limit == 0 {
		return Limits{Evictable: 1024, Protected: 1024}
	}
	return Limits{Evictable: min(limit/16, 16384), Protected: limit / 16,
		ScarceFrom: (limit - reserve) / 4 * 3, Scarce: min(limit/128, reserve/12)}
}

// httpConnectionBytes is the memory that a peer can make package http keep for a connection, mostly with 16 kB of short headers.
const httpConnectionBytes = 256 << 10

// HTTPLimits returns DefaultLimits, lowered so that each kind of connection fits into an eighth of a memory limit in bytes; 0 = none.
func HTTPLimits(memory int64) Limits {
	l := DefaultLimits()
	if memory > 0 {
		most := max(32, int(memory/8/httpConnectionBytes))
		l.Evictable, l.Protected = min(l.Evictable, most), min(l.Protected, most)
	}
	return l
}

// grace is the least time that a connection gets before it is evicted, unless its group floods. Without it, a backlog of
// silent connections would evict a good one before its request is read.
const grace = 10 * time.Millisecond

// The waits for grace also hold up the connections of other groups, in the kernel's backlog. So a group gets no grace while it floods: it has lost
// floodRounds times Limits.Evictable connections, none of which was older than floodAge or followed a pause of that length.
const (
	floodRounds = 4
	floodAge    = 10 * grace
)

// Guard enforces Limits for one port. Safe for concurrent use.
type Guard struct {
	evicted func(peer net.Addr)

	mu        sync.Mutex // no other lock is taken under it
	limits    Limits
	strangers group
	owners    map[string]*group       // of the owners that were given to ProtectFor
	known     map[netip.Prefix]*group // the owner that has last authenticated from an address
	occupied  map[*group]struct{}     // the groups with entries
	evictable int
	protected int
}

// knownAddresses is how many addresses a guard remembers for each owner.
const knownAddresses = 256

// group holds the evictable connections from the addresses of one owner, or from all unknown addresses. Groups get equal
// shares, so a flood from many addresses does not evict those who have authenticated before.
type group struct {
	owner     string
	sources   map[netip.Prefix]*list.List // entries by address, the oldest first
	byAge     list.List                   // all entries, the oldest first
	busiest   netip.Prefix                // see victim
	addresses []netip.Prefix              // added to Guard.known, the oldest first
	protected int                         // the owner's protected connections
	turns     timeslice.Group
	churn     int       // see floodRounds
	churnedAt time.Time // of the last eviction
}

// floods reports whether a group holds up the connections of others that it can be told from. Behind NAT all have one address, and
// a port without named owners has nobody to prefer to a new peer.
func (g *Guard) floods(p *group) bool {
	if p.churn <= floodRounds*g.limits.Evictable || time.Since(p.churnedAt) > floodAge {
		return false
	}
	for _, other := range g.known {
		if other.owner != p.owner {
			return true
		}
	}
	return false
}

// noteEviction counts the eviction of an entry for floods.
func (g *group) noteEviction(e *Entry) {
	now := time.Now()
	if now.Sub(e.since) > floodAge || now.Sub(g.churnedAt) > floodAge {
		g.churn = 0
	}
	g.churn, g.churnedAt = g.churn+1, now
}

// New returns a guard. evicted, which may be nil, is called for each connection that was closed to
// make room for another.
func New(l Limits, evicted func(peer net.Addr)) *Guard {
	return &Guard{limits: l, evicted: evicted, owners: map[string]*group{}, known: map[netip.Prefix]*group{}, occupied: map[*group]struct{}{}}
}

// SetTotal changes Limits.Total. It takes effect with the next connection.
func (g *Guard) SetTotal(n int) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.limits.Total = n
}

// Entry is a connection that a Guard tracks. Safe for concurrent use; the methods of nil do nothing.
type Entry struct {
	guard   *Guard
	conn    net.Conn
	source  netip.Prefix
	evicted chan struct{}                      // closed at the eviction
	cancel  atomic.Pointer[context.CancelFunc] // see Context

	// Guarded by guard.mu. An entry is evictable (in both lists), protected, or removed (neither).
	since           time.Time
	inSource, inAge *list.Element
	protected       bool
	proxied         bool // source is the address of a proxy, which has yet to name the client
	group           *group
	timeout         *time.Timer
}

// Add tracks a connection that was just accepted, and closes others if there are too many. It may
// wait for some milliseconds, which slows a flood down. The caller must call Remove when the
// connection is closed.
func (g *Guard) Add(c net.Conn) *Entry { return g.add(c, false) }

// AddProxied is Add for a connection whose address a proxy is about to name, see Entry.SetSource. Until then it may be anyone's, so it
// keeps its grace, and the proxy does not count as a busy address.
func (g *Guard) AddProxied(c net.Conn) *Entry { return g.add(c, true) }

func (g *Guard) add(c net.Conn, proxied bool) *Entry {
	e := &Entry{guard: g, conn: c, proxied: proxied, source: sourceOf(c.RemoteAddr()), evicted: make(chan struct{})}
	fd := Descriptor(c)
	g.mu.Lock()
	defer g.mu.Unlock()
	for g.full(fd) {
		v := g.largest().victim()
		if wait := grace - time.Since(v.since); wait > 0 && (v.proxied || !g.floods(v.group)) {
			g.mu.Unlock()
			time.Sleep(wait)
			g.mu.Lock()
			continue
		}
		v.group.noteEviction(v)
		v.remove()
		close(v.evicted)
		g.mu.Unlock()
		_ = v.conn.Close()
		if cancel := v.cancel.Load(); cancel != nil {
			(*cancel)()
		}
		if g.evicted != nil {
			g.evicted(v.conn.RemoteAddr())
		}
		g.mu.Lock()
	}
	e.enlist()
	if d := g.limits.Timeout; d > 0 {
		e.timeout = time.AfterFunc(d, func() { _ = c.Close() })
	}
	return e
}

// full reports whether a connection must be evicted to admit the one with descriptor fd.
func (g *Guard) full(fd int) bool {
	l, most := &g.limits, g.limits.Evictable
	if l.ScarceFrom > 0 && fd >= l.ScarceFrom {
		most = min(most, l.Scarce)
	}
	if l.Total > 0 {
		most = min(most, l.Total-g.protected)
	}
	return g.evictable >= max(most, 1)
}

// largest returns the group with the most entries. The strangers lose a tie.
func (g *Guard) largest() *group {
	most := &g.strangers
	for p := range g.occupied {
		if p.byAge.Len() > most.byAge.Len() {
			most = p
		}
	}
	return most
}

// remember notes that an owner has authenticated from an address, and returns the owner's group.
func (g *Guard) remember(owner string, source netip.Prefix) *group {
	p := g.owners[owner]
	if p == nil {
		p = &group{owner: owner}
		g.owners[owner] = p
	}
	if g.known[source] != p && !slices.Contains(p.addresses, source) {
		p.addresses = append(p.addresses, source)
	}
	g.known[source] = p
	if len(p.addresses) > knownAddresses {
		if oldest := p.addresses[0]; g.known[oldest] == p {
			delete(g.known, oldest)
		}
		p.addresses = p.addresses[1:]
	}
	return p
}

// victim returns the oldest entry of the address with the most entries. To take constant time it
// compares only two addresses: that of the oldest entry, and the last one that grew beyond the
// busiest before it.
func (g *group) victim() *Entry {
	oldest := g.byAge.Front().Value.(*Entry)
	if most := g.sources[g.busiest]; most != nil && most.Len() > g.sources[oldest.source].Len() {
		return most.Front().Value.(*Entry)
	}
	return oldest
}

// enlist makes the entry the newest evictable one.
func (e *Entry) enlist() {
	g := cmp.Or(e.guard.known[e.source], &e.guard.strangers)
	if g.sources == nil {
		g.sources = map[netip.Prefix]*list.List{}
	}
	e.group, e.guard.occupied[g] = g, struct{}{}
	e.guard.evictable++
	own := g.sources[e.source]
	if own == nil {
		own = list.New()
		g.sources[e.source] = own
	}
	e.since, e.inSource, e.inAge = time.Now(), own.PushBack(e), g.byAge.PushBack(e)
	if most := g.sources[g.busiest]; !e.proxied && (most == nil || own.Len() > most.Len()) {
		g.busiest = e.source
	}
}

// remove ends the tracking, and reports whether the entry was tracked.
func (e *Entry) remove() bool {
	g := e.group
	if e.timeout != nil {
		e.timeout.Stop()
	}
	switch {
	case e.protected:
		e.protected = false
		g.protected--
		e.guard.protected--
	case e.inAge != nil:
		own := g.sources[e.source]
		own.Remove(e.inSource)
		if own.Len() == 0 {
			delete(g.sources, e.source)
		}
		g.byAge.Remove(e.inAge)
		if g.byAge.Len() == 0 {
			delete(e.guard.occupied, g)
		}
		e.guard.evictable--
		e.inSource, e.inAge = nil, nil
	default:
		return false
	}
	return true
}

// Protect exempts the connection from eviction and from Limits.Timeout. It returns false
// if the connection is closed or too many are protected.
func (e *Entry) Protect() bool { return e.ProtectFor("") }

// ProtectFor is Protect for an owner, such as a tenant, which gets half of the places that the others leave. "" may have all.
// Further connections from the address count as the owner's. The guard never forgets an owner, so peers must not choose it.
func (e *Entry) ProtectFor(owner string) bool {
	if e == nil {
		return true
	}
	g := e.guard
	g.mu.Lock()
	defer g.mu.Unlock()
	most := g.limits.Protected
	if total := g.limits.Total; total > 0 {
		most = min(most, total*9/10)
	}
	own := g.remember(owner, e.source)
	if owner != "" {
		most -= own.protected
	}
	if g.protected < most && e.remove() {
		e.protected, e.group = true, own
		own.protected++
		g.protected++
	}
	return e.protected
}

// Release makes the connection evictable, as the newest one of its address.
func (e *Entry) Release() {
	if e == nil {
		return
	}
	e.guard.mu.Lock()
	defer e.guard.mu.Unlock()
	if e.remove() {
		e.enlist()
	}
}

// SetSource is Release for a connection that comes from another address. Like that, it ends Limits.Timeout.
func (e *Entry) SetSource(peer net.Addr) {
	if e == nil {
		return
	}
	e.guard.mu.Lock()
	defer e.guard.mu.Unlock()
	if e.remove() {
		e.source, e.proxied = sourceOf(peer), false
		e.enlist()
	}
}

// Remove ends the tracking of a closed connection. It may be called more than once.
func (e *Entry) Remove() {
	if e == nil {
		return
	}
	e.guard.mu.Lock()
	defer e.guard.mu.Unlock()
	e.remove()
}

// Evicted reports whether the guard has closed the connection to make room for another.
func (e *Entry) Evicted() bool {
	if e == nil {
		return false
	}
	select {
	case <-e.evicted:
		return true
	default:
		return false
	}
}

// Owner returns the owner for whom the connection counts, see ProtectFor. known is false if nobody has authenticated from its address.
func (e *Entry) Owner() (owner string, known bool) {
	if e == nil {
		return "", false
	}
	e.guard.mu.Lock()
	defer e.guard.mu.Unlock()
	return e.group.owner, e.group != &e.guard.strangers
}

// AwaitTurn waits for the time slice that the connection shares with those of the same owner, or of all unknown addresses.
// It returns false if the connection is evicted first.
func (e *Entry) AwaitTurn() bool {
	if e == nil {
		return true
	}
	e.guard.mu.Lock()
	own := e.group
	e.guard.mu.Unlock()
	return own.turns.Wait(e.evicted)
}

// Context returns a child of parent that ends when the connection is evicted, so that the limits also
// bound the work for connections. Only the result of the last call ends. The parent must be one that cannot be canceled.
func (e *Entry) Context(parent context.Context) context.Context {
	if e == nil {
		return parent
	}
	ctx, cancel := context.WithCancel(parent)
	e.cancel.Store(&cancel)
	if e.Evicted() {
		cancel()
	}
	return ctx
}

// sourceOf returns the IPv4 address or the IPv6 /64 of a peer, and zero for other kinds.
func sourceOf(a net.Addr) netip.Prefix {
	t, ok := a.(*net.TCPAddr)
	if !ok {
		return netip.Prefix{}
	}
	ip := t.AddrPort().Addr().Unmap()
	p, _ := ip.Prefix(min(ip.BitLen(), 64))
	return p
}

// Descriptor returns the file descriptor of c, or -1 if it has none.
func Descriptor(c net.Conn) int {
	n := -1
	if s, ok := c.(syscall.Conn); ok {
		if raw, err := s.SyscallConn(); err == nil {
			_ = raw.Control(func(fd uintptr) { n = int(fd) })
		}
	}
	return n
}
