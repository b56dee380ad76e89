package conn

import (
	"cmp"
	"maps"
	"math"
	"slices"
	"sync"
	"time"

	"github.com/lunemq/lunemq/broker/hook"
	"github.com/lunemq/lunemq/broker/limits/pressure"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/session"
	"github.com/lunemq/lunemq/broker/session/registry"
)

// accountInput counts the memory of the input: Receive got size bytes and has consumed n. Bytes count
// when they arrive, and so do the changes that their packets put into batches. Near the memory
// limit, connections that send much are read more slowly. Called without the lock.
func (in *reader) accountInput(now time.Time, size, n int) {
	arrived, left := size-int(in.conn.unread.Load()), size-n
	part := left >= largePartial || in.conn.unread.Load() >= largePartial
	if in.conn.client.Load() == nil {
		in.accountLoginInput(now, arrived)
	}
	if part {
		in.conn.srv.partials.set(in.conn, left, arrived, now, in.conn.srv.Pressure)
	}
	if in.next != nil {
		in.next.arrived.Add(int64(arrived))
	}
	if in.conn.unread.Load() != int32(left) {
		in.conn.unread.Store(int32(left))
	}
	if n := int(in.conn.uncountedIn) + arrived + opBytes*len(in.batch.Store.Ops); n < accountingUnit {
		in.conn.uncountedIn = int16(n)
	} else {
		in.conn.srv.Pressure.AddReceived(n)
		in.conn.uncountedIn = 0
	}
	paced := in.conn.paceInput(now, arrived)
	if (in.pace(now, arrived) || paced) && part {
		in.conn.srv.partials.pause(in.conn, now.Add(longPause))
	}
}

// accountingUnit is how many bytes are counted together.
const accountingUnit = 4 << 10

// Limits of one pause. shortPause waits for the next memory sample, which shows whether the input warrants a
// pause. A longer pause is reconsidered every longPause.
const (
	shortPause = 20 * time.Millisecond
	longPause  = time.Second
	maxExcess  = 5 // seconds
)

// pace leaves a client unread for a while if memory is scarce and it has sent too much. arrived is
// the number of bytes received since the last call. A client that has hung up is read to its end, which frees its
// memory.
func (in *reader) pace(now time.Time, arrived int) (paused bool) {
	most := in.conn.srv.Pressure.Allowance()
	switch {
	case most == 0 || in.conn.ec.HungUp():
		if in.conn.extra != nil {
			in.conn.extra.excess = nil
		}
		return false
	case arrived <= 0 && (in.conn.extra == nil || in.conn.extra.excess == nil):
		return false
	case in.conn.ensureExtra().excess == nil:
		in.conn.extra.excess = &excess{}
	}
	longest := longPause
	if in.conn.srv.Pressure.Level() < pressure.Severe {
		longest = shortPause
	} else if arrived > 0 {
		in.limitBytes(now, arrived, most)
	}
	d := min(in.conn.extra.excess.add(now, arrived, most), longest)
	if d <= 0 {
		return false
	}
	in.conn.throttle(now, d)
	return true
}

// excess is what a client has sent beyond its allowance, in bytes.
type excess struct {
	bytes int
	at    time.Time
}

// add counts n bytes of a client that may send most per second. It returns how long the client must
// pause.
func (e *excess) add(now time.Time, n, most int) time.Duration {
	paid := min(math.Round(now.Sub(e.at).Seconds()*float64(most)), float64(e.bytes)) // the pause for the last byte must pay for it
	e.bytes = min(e.bytes-int(paid)+n, most*(1+maxExcess))
	e.at = now
	return time.Duration(max(0, e.bytes-most)) * time.Second / time.Duration(most)
}

// largePartial is the size in bytes of an incomplete packet from which a connection is considered when
// memory is scarce.
const largePartial = 64 << 10

// partial is what a connection holds of incomplete packets.
type partial struct {
	bytes    int
	since    time.Time // start of the period in which it has been read
	progress int       // bytes received in that period
}

// partials are the connections with incomplete packets of at least largePartial. Safe for concurrent use;
// its lock is a leaf.
type partials struct {
	mu   sync.Mutex
	list map[*Conn]partial
}

// set records that c holds n bytes, of which arrived have just come.
func (p *partials) set(c *Conn, n, arrived int, now time.Time, w *pressure.Watch) {
	if n < largePartial {
		n = 0
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	had, was := p.list[c]
	if n == 0 {
		delete(p.list, c)
	} else {
		if p.list == nil {
			p.list = map[*Conn]partial{}
		}
		x := partial{n, had.since, had.progress + arrived}
		if !was || arrived <= 0 || x.progress >= minProgress {
			x.since, x.progress = now, 0
		}
		p.list[c] = x
	}
	w.AddHeld(int64(n - had.bytes))
}

// pause records that c is not read before until.
func (p *partials) pause(c *Conn, until time.Time) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if x, is := p.list[c]; is {
		x.since, x.progress = until, 0
		p.list[c] = x
	}
}

// all returns a copy.
func (p *partials) all() map[*Conn]partial {
	p.mu.Lock()
	defer p.mu.Unlock()
	list := make(map[*Conn]partial, len(p.list))
	maps.Copy(list, p.list)
	return list
}

// A client is stalled if its socket has not been writable for stallTimeout, or if it has sent less than
// minProgress bytes of its packet in that time although it was read.
const (
	stallTimeout = 10 * time.Second
	minProgress  = 4 << 10
)

// holder is a connection with the memory that it holds.
type holder struct {
	conn    *Conn
	owner   mqtt.Principal
	party   mqtt.Principal // see ledger.Ledger.Party
	bytes   int            // with its part of shared payloads
	whole   int            // with all of these
	weight  int            // sort key for Shed
	stalled bool           // it makes no progress
}

// Closing a connection helps only if it holds at least minHeld bytes, and its user's connections manyHeld together.
const (
	minHeld  = 4 << 10
	manyHeld = largePartial
)

// lenience is the factor by which incomplete packets count less while the broker does not read the
// connection.
const lenience = 8

// Shed ends connections because memory is short: first those that make no progress, then others.
// Tenants and users that hold most in all their connections together come first, and of their connections the
// largest. While logins are refused, idle ones of a tenant come last. It reports whether it has ended any, or is going to. Called without any lock.
func (s *Server) Shed(now time.Time, x pressure.Shortage) (ended bool) {
	list := rank(s.withoutSmallTenants(s.holders(now)))
	freed := int64(0)
	for _, h := range list {
		if h.stalled && freed < x.Stopped {
			freed += int64(h.bytes)
			ended = h.conn.shed(now, "memory_limit is nearly reached, and this client is stalled with large buffers, or its user holds too much memory") || ended
		}
	}
	for _, h := range list {
		if !h.stalled && freed < x.Any {
			freed += int64(h.bytes)
			ended = h.conn.shed(now, "memory is low, and this client or its user holds the most") || ended
		}
	}
	if freed < x.Any && s.Pressure.Level() >= pressure.Full {
		ended = s.shedIdle(now, x.Any-freed) || ended
	}
	return ended
}

// The ledger has estimates, and a tenant may find memory that is not in it. The measures against a full memory then must not hit the
// others. So each tenant has an equal part of memory_limit divided by protectedShare, within which its clients log in, retain messages, and stay connected unless they stall.
const protectedShare = 16

// protectedPart returns that part in bytes.
func (s *Server) protectedPart() int64 {
	return s.partOfMemory(protectedShare)() / int64(max(1, len(s.Tenants.All())))
}

// protectedExcess is the divisor of memory_limit for the use beyond it from which no tenant is protected: one may only look small.
const protectedExcess = 10

// Protects reports whether a mountpoint is a tenant that stays within its protectedPart with so many more bytes. It is then served
// although memory is nearly full.
func (s *Server) Protects(mountpoint string, more int64) bool {
	used, limit := s.Pressure.Memory()
	return used < limit+limit/protectedExcess && s.Tenants.Of(mountpoint) != nil && s.ledger.TenantMemory().UsedIn(mountpoint)+more < s.protectedPart()
}

// shedIdle ends connections whatever they have buffered, until their footprints add up to bytes. They are those of the tenant with the
// most in connection_memory, which keeps as much there as all protected parts together.
func (s *Server) shedIdle(now time.Time, bytes int64) (ended bool) {
	tenant, most := "", int64(0)
	for mountpoint := range s.Tenants.All() {
		if n := s.connectionMemory.UsedIn(mountpoint); n > most {
			tenant, most = mountpoint, n
		}
	}
	floor := s.partOfMemory(protectedShare)()
	if most <= floor {
		return false
	}
	var list []*Conn
	s.Registry.EachLocked(func(cl *registry.Client) { // the pool also has connections that are closing
		if c, _ := cl.Connection().(*Conn); c != nil && !c.ended && c.info.Key.Mountpoint == tenant {
			floor -= c.footprint()
			if floor < 0 && bytes > 0 {
				bytes -= c.footprint()
				list = append(list, c)
			}
		}
	})
	for _, c := range list {
		ended = c.shed(now, "memory_limit is reached, and the connections of this tenant need the most") || ended
	}
	return ended
}

// withoutSmallTenants removes the holders of tenants that are within their protectedPart, unless they are stalled. The
// memory is then elsewhere, for example in the store, and their clients must not pay for that.
func (s *Server) withoutSmallTenants(list []holder) []holder {
	tenants, held := s.Tenants.All(), map[mqtt.Principal]int64{}
	if len(tenants) == 0 {
		return list
	}
	for _, h := range list {
		held[h.party] += int64(h.bytes)
	}
	part := s.protectedPart()
	return slices.DeleteFunc(list, func(h holder) bool {
		return !h.stalled && held[h.party] <= part && tenants[h.party.Identity().Mountpoint] != nil
	})
}

// ShedExcess ends the largest connections of each party (ledger.Ledger.Party) until they have freed its bytes in excess, which it
// changes. Called without any lock.
func (s *Server) ShedExcess(now time.Time, excess map[mqtt.Principal]int64) {
	for _, h := range rank(s.holders(now)) {
		if excess[h.party] > 0 {
			excess[h.party] -= int64(h.bytes)
			h.conn.shed(now, "memory is short, and the connections of this tenant or user hold more than their share of memory_limit")
		}
	}
}

// rank removes the holders whose end would not help, and sorts the others as Shed describes.
func rank(list []holder) []holder {
	parties, users, shared := map[mqtt.Principal]int{}, map[mqtt.Principal]int{}, map[mqtt.Principal]int{}
	for _, h := range list {
		shared[h.party] += h.whole - h.bytes
		parties[h.party] += h.weight
		users[h.owner] += h.weight
	}
	list = slices.DeleteFunc(list, func(h holder) bool { return parties[h.party]+shared[h.party] < manyHeld && h.whole < largePartial })
	slices.SortFunc(list, func(a, b holder) int {
		return cmp.Or(cmp.Compare(parties[b.party], parties[a.party]),
			cmp.Compare(users[b.owner], users[a.owner]), cmp.Compare(a.owner.Identity().Name, b.owner.Identity().Name),
			cmp.Compare(b.weight, a.weight))
	})
	return list
}

// holders returns the connections that hold a significant amount of memory.
func (s *Server) holders(now time.Time) (list []holder) {
	parts := s.partials.all()
	add := func(c *Conn, owner mqtt.Principal, p partial, n, whole int, stuck bool) { // both include the bytes of p; called with the lock held
		if c.ended {
			return
		}
		unread, weight := c.inputPaused(), n
		if unread {
			weight -= p.bytes - p.bytes/lenience
		}
		list = append(list, holder{c, owner, s.ledger.Party(owner), n, whole, weight, stuck || p.bytes >= largePartial &&
			now.Sub(p.since) >= stallTimeout && !unread})
	}
	users, large := payloadUsers{}, map[*Conn]int{}
	s.Registry.EachLocked(func(cl *registry.Client) {
		if c, n, _ := connectionMemory(cl, now, users.add); n >= minHeld {
			large[c] = n
		}
	})
	s.Registry.EachLocked(func(cl *registry.Client) {
		c, _ := cl.Connection().(*Conn)
		if whole := large[c]; whole > 0 {
			_, n, stuck := connectionMemory(cl, now, users.part)
			add(c, registry.Payer(c.info), parts[c], n, max(n, whole), stuck)
		}
		delete(parts, c)
	})
	for c, p := range parts { // not yet accepted: the user name may still change
		if cl := c.client.Load(); cl != nil && cl.Overdue() || p.bytes < minHeld {
			continue
		}
		cl := c.lock()
		add(c, hook.Anonymous(c.listener.Mountpoint, c.info.Peer.Addr()), p, p.bytes, p.bytes, false)
		c.unlock(cl)
	}
	return list
}

// payloadUsers counts the references to payloads, each by its last byte. Closing one of many receivers frees little, so they share its cost.
type payloadUsers map[*byte]int

// add counts a reference, and returns the length of p.
func (u payloadUsers) add(p []byte) int {
	if len(p) >= registry.SharedPayload {
		u[&p[len(p)-1]]++
	}
	return len(p)
}

// part returns the bytes of p that fall to one reference.
func (u payloadUsers) part(p []byte) int {
	if len(p) < registry.SharedPayload {
		return len(p)
	}
	return len(p) / max(1, u[&p[len(p)-1]])
}

// connectionMemory returns a client's connection, nil if it has none, with the bytes that its end would free,
// and whether its socket is stuck. size returns the bytes of a payload. Called with the lock held.
func connectionMemory(cl *registry.Client, now time.Time, size func([]byte) int) (c *Conn, bytes int, stuck bool) {
	c, _ = cl.Connection().(*Conn)
	if c == nil {
		return nil, 0, false
	}
	bytes = c.buffered(size) + cl.Session().ReplacementBytes(size) + cl.ConnectionMemory() + c.feedings().bytes()
	cl.Session().Each(func(it mqtt.Queued) {
		bytes += registry.EntryBytes + it.Message.Size() - len(it.Message.Payload) + size(it.Message.Payload)
	})
	return c, bytes, c.socket.has(unwritable) && now.Sub(c.pending.stuck) >= stallTimeout
}

// Buffered implements registry.Attachment. Input counts twice, because its buffer grows by doubling.
func (c *Conn) Buffered(size func([]byte) int) int { return c.buffered(size) + int(c.unread.Load()) }

func (c *Conn) buffered(size func([]byte) int) int {
	n := c.m.Held() + c.m.SharedBytes(size) + c.m.NameBytes() + int(c.unread.Load())
	if c.pending != nil {
		n += liveBytes * len(c.pending.live)
	}
	if fs := c.feedings(); fs != nil {
		n += suspendedBytes * len(fs.active)
	}
	if c.pending != nil && c.pending.jobs != nil {
		n += min(1, len(c.pending.jobs.list)) * goroutineBytes
		for i := range c.pending.jobs.list {
			n += itemBytes + len(c.pending.jobs.list[i].sub.Filter)
		}
	}
	return n
}

// Pending implements registry.Attachment.
func (c *Conn) Pending() int { return c.m.Pending() }

// Ending implements registry.Attachment.
func (c *Conn) Ending() bool { return c.ended }

// shed ends the connection, unless it has ended. It does not wait for a busy client, whose end then follows.
func (c *Conn) shed(now time.Time, why string) bool {
	cl := c.client.Load()
	if cl == nil {
		cl = c.lock()
	} else if !cl.TryLock() {
		c.spawn(func() {
			defer c.unlock(c.lock())
			c.shedLocked(time.Now(), why)
		})
		return true
	}
	defer c.unlock(cl)
	return c.shedLocked(now, why)
}

func (c *Conn) shedLocked(now time.Time, why string) bool {
	if c.ended {
		return false
	}
	c.srv.Metrics.ConnectionsShed.Inc(1)
	if c.m.Phase() < session.Connected {
		c.leaveUnanswered(now, hook.Verdict{Outage: hook.MemoryOutage, Reason: why})
		return true
	}
	c.fail(now, mqtt.Errorf("conn: memory", mqtt.QuotaExceeded, "%s", why))
	return true
}
