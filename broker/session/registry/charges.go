package registry

import (
	"cmp"

	"github.com/lunemq/lunemq/broker/hook"
	"github.com/lunemq/lunemq/broker/limits/ledger"
	"github.com/lunemq/lunemq/broker/limits/tenancy"
	"github.com/lunemq/lunemq/broker/mqtt"
)

// pools are the registry's parts of the ledger. Restored sessions are charged like new ones. A message counts for each
// session that has it, although the store keeps one copy.
type pools struct {
	count    *ledger.Pool // the sessions of mountpoints other than the default one
	sessions *ledger.Pool // persistent sessions, all subscriptions, wills, grants and QoS 2 packet identifiers
	queues   *ledger.Pool // messages that are queued or in flight, except those of overflow
	overflow *ledger.Pool // messages that were taken above a limit, see Client.admit and Client.HasSpareRoom
	// These two count a part of the same messages again, and only while room is short.
	short  *ledger.Pool // the first shortQueue messages of each stored session
	pinned *ledger.Pool // memory that CountUsers has measured

	wills    *ledger.Pool // see largeWillBytes; counts in sessions too
	leaving  *ledger.Pool // see leaving
	retained *ledger.Pool // memory of the sessions that receive retained messages, see Client.reserveRetained
}

const (
	// granule is the error in bytes that the charge of a connected client may have while no limit depends on it. A client
	// that keeps up therefore takes no lock of the ledger.
	granule = 64 << 10
	// pools.overflow has memory_limit divided by overflowShare, and at most maxOverflow bytes. A tenant gets its
	// max_queued_bytes of that, but at least minOverflow.
	overflowShare = 16
	maxOverflow   = 64 << 20
	minOverflow   = 4 << 20
	// liveOverflow is the number of bytes by which a tenant may exceed that pool, see Client.reserveTakesForDisk.
	liveOverflow = 16 << 20
)

func (r *Registry) openPools() {
	r.Ledger = cmp.Or(r.Ledger, new(ledger.Ledger))
	r.census.charged = map[mqtt.Principal]int64{}
	open := r.Ledger.Pool
	r.pools = pools{
		count:    open(ledger.Budget{Name: "tenant_sessions", Resource: ledger.Slots}),
		sessions: open(ledger.Budget{Name: "sessions", Resource: ledger.Memory, LongLived: true, Free: r.sessionRoom}),
		queues:   open(ledger.Budget{Name: "queues", Resource: ledger.Disk, TenantLimit: r.maxQueued, Migrates: true}),
		short:    open(ledger.Budget{Name: "queues.short", Resource: ledger.Disk}),
		pinned:   open(ledger.Budget{Name: "queues.pinned", Resource: ledger.Memory, Separate: true}),
		wills:    open(ledger.Budget{Name: "wills", Resource: ledger.Memory, Separate: true, Migrates: true, TenantLimit: r.maxWills}),
		leaving:  open(ledger.Budget{Name: "queues.leaving", Resource: ledger.Memory}),
		retained: open(ledger.Budget{Name: "queues.retained", Resource: ledger.Memory, Separate: true}),
		overflow: open(ledger.Budget{Name: "queues.overflow", Resource: ledger.Disk,
			Limit: func() int64 {
				_, limit := r.memory()
				return min(cmp.Or(limit/overflowShare, maxOverflow), maxOverflow)
			},
			TenantLimit: func(mountpoint string) int64 {
				if n := r.maxQueued(mountpoint); n != tenancy.Unlimited {
					return max(n, minOverflow)
				}
				return tenancy.Unlimited
			}}),
	}
}

// maxQueued returns the max_queued_bytes of a mountpoint, or tenancy.Unlimited.
func (r *Registry) maxQueued(mountpoint string) int64 {
	return r.Tenants.Of(mountpoint).Limits().QueuedBytes
}

// maxWills returns a mountpoint's limit in pools.wills. After a crash all wills are due together, and other clients wait for their commits.
func (r *Registry) maxWills(mountpoint string) int64 {
	if r.Tenants.Of(mountpoint) == nil {
		return tenancy.Unlimited
	}
	_, limit := r.memory()
	return min(max(limit/32, 16<<20), 64<<20)
}

// Usage returns the number of sessions of a mountpoint other than the default one, and the bytes of their messages.
func (r *Registry) Usage(mountpoint string) (sessions, bytes int64) {
	return r.pools.count.UsedIn(mountpoint), r.pools.queues.UsedIn(mountpoint) + r.pools.overflow.UsedIn(mountpoint)
}

// Payer returns the principal that is charged for an authenticated client. An unverified name identifies no user, so
// such a client pays like the anonymous clients of its network.
func Payer(c *hook.Client) mqtt.Principal {
	if c.Principal.Identity().Source == mqtt.SourceUnverified {
		return hook.Anonymous(c.Key.Mountpoint, c.Peer.Addr())
	}
	return c.Principal
}

// messageCharges are the bytes of a client in the pools with these names. Guarded by the client's lock.
type messageCharges struct {
	queues, overflow, short, pinned, retained, wills int64

	quota     mqtt.DropReason // the quota for which the oldest messages must free overflow; DropNone = none
	evicting  bool            // the client is in Registry.evictionsOf
	deferring bool            // see Client.Defer
}

// total returns the bytes that are charged; x may be nil.
func (x *messageCharges) total() int64 {
	if x == nil {
		return 0
	}
	return x.queues + x.overflow
}

// The following methods are called with the lock held.

func (c *Client) ensureCharges() *messageCharges {
	if c.messages == nil {
		c.messages = new(messageCharges)
	}
	return c.messages
}

func (c *Client) countSession(n int64) {
	if c.key.Mountpoint != "" {
		c.reg.pools.count.Charge(ledger.Mountpoint(c.key.Mountpoint), n)
	}
}

// setCharge changes the client's charge in a pool from *charged to n.
func (c *Client) setCharge(p *ledger.Pool, charged *int64, n int64) {
	p.Charge(c.payer, n-*charged)
	*charged = n
}

// setPayer moves all charges of the client to a principal.
func (c *Client) setPayer(to mqtt.Principal) {
	if to == c.payer {
		return
	}
	move := func(p *ledger.Pool, n int64) {
		p.Release(c.payer, n)
		p.Charge(to, n)
	}
	p := &c.reg.pools
	move(p.sessions, c.charged)
	if x := c.messages; x != nil {
		move(p.queues, x.queues)
		move(p.overflow, x.overflow)
		move(p.short, x.short)
		move(p.pinned, x.pinned)
		move(p.retained, x.retained)
		move(p.wills, x.wills)
	}
	c.payer = to
}

// messageBytes returns the size of the session's messages.
func (c *Client) messageBytes() int64 {
	if c.dead || c.st == nil {
		return 0
	}
	n := int64(c.st.MessageBytes())
	if c.arriving() {
		n += int64(c.pending.arriving.bytes)
	}
	return n
}

// storeRoom returns the bytes that are left for stored messages, or -1 if that is plenty or the session stores none.
func (c *Client) storeRoom() int64 {
	if !c.st.Persistent() && !c.st.Recorded() && c.st.GroupQueue() == nil {
		return -1
	}
	return c.reg.queueRoom(c.key.Mountpoint)
}

// settle brings the charge for the session's messages up to date, or within a granule of that.
func (c *Client) settle() {
	n, x := c.messageBytes(), c.messages
	if x != nil && x.retained > 0 {
		if held := c.deliveryMemory(); held <= x.retained/2 { // not for each acknowledgement
			c.setCharge(c.reg.pools.retained, &x.retained, held)
		}
	}
	change := n - x.total()
	if change == 0 && (x == nil || !c.dead) { // the buffers of a connection may be charged without any message
		return
	}
	if n == 0 || !c.online || max(change, -change) >= granule || x != nil && (x.overflow > 0 || x.deferring) ||
		c.reg.maxQueued(c.key.Mountpoint) != tenancy.Unlimited || c.storeRoom() >= 0 {
		c.chargeMessages(n)
	}
}

// chargeMessages sets the charge for the session's messages to n bytes. Those that have left free the overflow first.
func (c *Client) chargeMessages(n int64) {
	if n == 0 && c.messages == nil {
		return
	}
	x, p := c.ensureCharges(), &c.reg.pools
	if freed := x.total() - n; freed > 0 {
		c.setCharge(p.overflow, &x.overflow, max(0, x.overflow-freed))
		x.deferring = false
	}
	c.setCharge(p.queues, &x.queues, n-x.overflow)
	short := int64(0)
	if c.dead {
		c.setCharge(p.pinned, &x.pinned, 0)
	} else if n > 0 && c.storeRoom() >= 0 {
		short = n * shortQueue / int64(max(c.queued()+c.st.Inflight(), shortQueue))
	}
	c.setCharge(p.short, &x.short, short)
}
