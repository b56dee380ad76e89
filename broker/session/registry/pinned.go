package registry

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/lunemq/lunemq/broker/limits/ledger"
	"github.com/lunemq/lunemq/broker/mqtt"
)

// The receivers of a message share its memory, so what sessions and connections pin cannot be charged message by message.
// It is measured instead while memory is short, and a party (ledger.Ledger.Party) that pins too much is confined.

const (
	// A party may pin memory_limit divided by pinnedShare. A tenant that has much in other pools may pin less, down to
	// memory_limit divided by minPinnedShare.
	pinnedShare    = 4
	minPinnedShare = 32
	// A party's sessions may hold memory_limit divided by retainedShare in retained messages. Users outside tenants may be many, so they
	// also stop when all sessions hold memory_limit divided by allRetainedShare. Each session gets a scarceGranule in any case.
	retainedShare    = 16
	allRetainedShare = 8
	// SharedPayload is the size in bytes from which a payload counts once for all its receivers.
	SharedPayload = 128
	// EntryBytes is the memory of a message in a session beyond mqtt.Message.Size: its entry in a list that grows by doubling.
	EntryBytes = 256
	// scarceGranule replaces granule as the memory that a tenant's confined session may hold while memory is short, and of retained messages.
	scarceGranule = 4 << 10
)

// census is the state of CountUsers.
type census struct {
	confined atomic.Pointer[map[mqtt.Principal]bool] // parties; immutable, nil = none

	mu      sync.Mutex               // serializes CountUsers
	active  bool                     // the last call has counted
	partial bool                     // its confine has omitted a client
	charged map[mqtt.Principal]int64 // by tenant, bytes in ledger.Ledger.TenantMemory
}

// CountUsers makes all charges exact while little room is left, including those that are not kept otherwise. If memory is
// short, it spills the messages of offline clients, and confines the sessions of users and tenants that pin much of it. It
// must be called when room becomes short, and then every few seconds. A client that EachLocked omits keeps its charges.
//
// With isolate it measures memory that is not short yet, and includes all that connections hold. If memory is short, it then
// returns the bytes that each party must free by closing connections, because confinement has not stopped it.
func (r *Registry) CountUsers(isolate bool) (excess map[mqtt.Principal]int64) {
	x := &r.census
	x.mu.Lock()
	defer x.mu.Unlock()
	sessions := r.freeMemory()
	wasActive := x.active
	x.active = isolate || sessions >= 0 || r.queuesAreShort()
	if !x.active && !wasActive && !x.partial {
		return nil
	}
	_, limit := r.memory()
	measures := limit > 0 && (isolate || sessions >= 0)
	seen, closing := payloadSet{}, map[mqtt.Principal]int64{} // by party, bytes that are about to be freed
	r.EachLocked(func(c *Client) {
		c.Account()
		if isolate || r.SpillsNow() {
			c.spill()
			c.st.Shrink()
		}
		c.chargeMessages(c.messageBytes())
		n := 0
		if measures {
			n = c.pinned(seen, isolate)
		}
		if n > 0 && c.online && c.conn.Ending() {
			closing[r.Ledger.Party(c.payer)] += int64(n)
		}
		if n > 0 || c.messages != nil {
			c.setCharge(r.pools.pinned, &c.ensureCharges().pinned, int64(n))
		}
	})
	parties := map[mqtt.Principal]int64{}
	for party := range x.charged {
		parties[party] = 0
	}
	for who, n := range r.pools.pinned.Charges() {
		parties[r.Ledger.Party(who)] += n
	}
	confined, excess := map[mqtt.Principal]bool{}, map[mqtt.Principal]int64{}
	for party, n := range parties {
		most := r.allowance(party, n, limit)
		if n > most {
			confined[party] = true
			if isolate {
				r.Tenants.Pacer(party.Identity().Mountpoint).NoteExcess(time.Now())
			}
		}
		n -= closing[party]
		if n > most+most/4 && isolate && sessions >= 0 {
			excess[party] = n - most
		}
	}
	var next *map[mqtt.Principal]bool
	if len(confined) > 0 {
		next = &confined
	}
	if x.confined.Swap(next) != nil || next != nil || x.partial {
		x.partial = !r.EachLocked((*Client).confine)
	}
	return excess
}

// allowance returns the bytes that a party may pin. Of those that a tenant does pin, it charges only so many to the pool
// that the tenants share: the excess of one must not cost the others their room. Called with census.mu held.
func (r *Registry) allowance(party mqtt.Principal, pinned, limit int64) int64 {
	x, all, mountpoint := &r.census, r.Ledger.TenantMemory(), party.Identity().Mountpoint
	if all == nil || mountpoint == "" || party != ledger.Mountpoint(mountpoint) {
		return limit / pinnedShare
	}
	room := min(limit/pinnedShare, all.RoomIn(mountpoint, x.charged[party]))
	n := min(pinned, room)
	all.Charge(party, n-x.charged[party])
	x.charged[party] = n
	if n == 0 {
		delete(x.charged, party)
	}
	return max(room, limit/minPinnedShare)
}

// payloadSet has the payloads that are counted already, each by its last byte.
type payloadSet map[*byte]struct{}

// size adds a payload, and returns its length unless the set had it.
func (s payloadSet) size(p []byte) int {
	if before := len(s); len(p) >= SharedPayload {
		s[&p[len(p)-1]] = struct{}{}
		if len(s) == before {
			return 0
		}
	}
	return len(p)
}

func (s payloadSet) messageSize(m *mqtt.Message) int {
	return m.Size() - len(m.Payload) + s.size(m.Payload)
}

// The following methods are called with the lock held.

// pinned returns the bytes that spilling cannot free, or with connections all that a connected client holds.
func (c *Client) pinned(seen payloadSet, connections bool) (n int) {
	switch {
	case connections && c.online:
		c.st.Each(func(it mqtt.Queued) { n += EntryBytes + seen.messageSize(it.Message) })
		return n + c.st.ReplacementBytes(seen.size) + c.conn.Buffered(seen.size)
	case c.st.Persistent():
		return c.st.Pinned(c.limits(), seen.messageSize)
	}
	return 0
}

// OverAllowance reports whether the client's tenant or user has pinned too much at the last count.
func (c *Client) OverAllowance() bool {
	parties := c.reg.census.confined.Load()
	return parties != nil && (*parties)[c.reg.Ledger.Party(c.payer)]
}

// messageMemory is messageBytes with the entries, which take more than small messages themselves.
func (c *Client) messageMemory() int64 {
	return c.messageBytes() + EntryBytes*int64(c.queued()+c.st.Inflight())
}

// exceedsScarceGranule reports whether the session holds more than scarceGranule although its tenant has pinned too much.
func (c *Client) exceedsScarceGranule() bool {
	return c.OverAllowance() && c.messageMemory() > scarceGranule && c.reg.Tenants.Of(c.key.Mountpoint) != nil
}

// leavesOnDisk reports whether a connected client takes no messages from other members of its share groups, because its tenant has
// pinned too much. Otherwise closing a member would only move them to the next.
func (c *Client) leavesOnDisk() bool {
	return c.online && !c.dead && c.OverAllowance() && c.reg.Tenants.Of(c.key.Mountpoint) != nil
}

// RetainedMayBeScarce is false if Client.RetainedScarce is false for all clients. It takes no lock.
func (r *Registry) RetainedMayBeScarce() bool {
	_, limit := r.memory()
	return r.census.confined.Load() != nil || limit > 0 && r.pools.retained.Used() >= limit/retainedShare
}

// RetainedScarce reports whether the client gets retained messages only a scarceGranule at a time.
func (c *Client) RetainedScarce() bool {
	_, limit := c.reg.memory()
	pool := c.reg.pools.retained
	return c.reg.RetainedMayBeScarce() &&
		(c.OverAllowance() || pool.UsedByParty(c.payer) >= limit/retainedShare ||
			pool.Used() >= limit/allRetainedShare && c.reg.Tenants.Of(c.key.Mountpoint) == nil)
}

// reserveRetained reports whether the session has room for another retained message, and charges some further ones in advance.
// CountUsers would come too late: a SUBSCRIBE of a few bytes makes the broker copy thousands of messages.
func (c *Client) reserveRetained() bool {
	switch n := c.deliveryMemory(); {
	case n <= scarceGranule || c.messages != nil && n < c.messages.retained:
	case c.RetainedScarce():
		return false
	default:
		c.setCharge(c.reg.pools.retained, &c.ensureCharges().retained, n+min(n/2, granule))
	}
	return true
}

// deliveryMemory returns the bytes of a connected client's messages, including those with QoS 0, which are only in its output.
func (c *Client) deliveryMemory() int64 {
	if !c.online || c.dead {
		return 0
	}
	return c.messageMemory() + int64(c.conn.Pending())
}

// confine sets whether the session is confined, by the last count. A connected client that keeps up is spared until memory is short.
func (c *Client) confine() {
	c.st.Confined = c.OverAllowance() && (c.conn == nil || c.messageMemory() > granule || c.reg.memoryShort())
}

// pins reports whether a confined session must refuse a message, because it cannot wait in the store.
func (c *Client) pins(size int, d mqtt.Delivery) bool {
	if !c.st.Persistent() || d.QoS == mqtt.AtMostOnce {
		return c.online && (c.messageMemory() > granule || c.exceedsScarceGranule() && c.reg.memoryShort())
	}
	return c.limits().LIFO && (!c.online || size > smallMessage || c.queued() > 0) && c.reg.memoryShort()
}
