package registry

import (
	"errors"
	"time"

	"github.com/lunemq/lunemq/broker/limits/ledger"
	"github.com/lunemq/lunemq/broker/limits/tenancy"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/session/queue"
)

// Full implements router.Queue.
func (c *Client) Full(m *mqtt.Message, d mqtt.Delivery, others int) mqtt.DropReason {
	c.Lock()
	defer c.Unlock()
	switch {
	case c.dead || c.forbids(m.Topic):
		return mqtt.DropNone
	case others > 0 && c.reg.pools.queues.Check(c.payer, int64(others+1)*int64(m.Size())) != nil:
		return mqtt.DropTenantFull
	}
	return c.fullWithReserve(m.Size(), d, others)
}

// Refuses implements router.Queue.
func (c *Client) Refuses(m *mqtt.Message, d mqtt.Delivery) bool {
	c.Lock()
	defer c.Unlock()
	return c.refuses(m.Size(), &d)
}

// LacksDisk implements router.Queue.
func (c *Client) LacksDisk(m *mqtt.Message, d mqtt.Delivery, others int) (lacks, drops bool) {
	c.Lock()
	defer c.Unlock()
	if c.dead || c.forbids(m.Topic) {
		return false, false
	}
	lacks = c.lacksDisk(m.Size(), &d) || c.needsBacklog(m.Size(), &d) && !c.reg.backlogTakes(m, c.payer) && c.withinTenantQuota(m.Size())
	return lacks, lacks && !c.reserveTakesForDisk((others+1)*m.Size())
}

// PostponesForwarded reports whether a message for Migrations.DeliverForwarded should wait at its sender for disk space. It must not
// while the session is incomplete: the client could free nothing before the end of the migration, which follows that message.
func (c *Client) PostponesForwarded(m *mqtt.Message) bool {
	c.Lock()
	defer c.Unlock()
	return c.wouldDropForDisk(m.Size(), &mqtt.Delivery{QoS: m.QoS}) && !c.arriving() && !c.st.HasGap() && !c.forbids(m.Topic)
}

// SharesDisk reports whether a mountpoint is a tenant, and the store so short of space that shares apply. A share depends on what other
// tenants store, so a message that exceeds it is not dropped, whatever queue_when_full is.
func (r *Registry) SharesDisk(mountpoint string) bool {
	return r.Tenants.Of(mountpoint) != nil && r.queueRoom(mountpoint) >= 0
}

// Defer reports whether a message that can wait elsewhere, such as a retained one, should: it exceeds a quota or allowance of which
// the client is about to free some. Deferring is then true until it has, unless a flush suffices. Unsent output alone never defers the first
// message after a flush, so that the caller makes progress. The caller holds the lock.
func (c *Client) Defer(m *mqtt.Message, d mqtt.Delivery, first bool) bool {
	if c.messageBytes() == 0 {
		return !first && !c.reserveRetained()
	}
	if c.overQuota(m.Size(), &d, false) == mqtt.DropNone && c.reserveRetained() {
		return false
	}
	c.chargeMessages(c.messageBytes())
	c.messages.deferring = true
	return true
}

// Deferring is described at Defer. The caller holds the lock.
func (c *Client) Deferring() bool {
	return c.messages != nil && c.messages.deferring && c.messageBytes() > 0
}

// The following methods are called with the lock held.

func (c *Client) whenFull() tenancy.WhenFull { return c.reg.Tenants.WhenFull(c.key.Mountpoint) }

// refuses is Refuses for a message of a size in bytes.
func (c *Client) refuses(size int, d *mqtt.Delivery) bool {
	return c.whenFull() == tenancy.Refuse || c.lacksDisk(size, d) || c.needsBacklog(size, d) && c.reg.SharesDisk(c.key.Mountpoint)
}

// fullWithReserve is full, except that a subscriber that keeps up may use the overflow reserve if it lacksDisk. So many other sessions may need
// that for the message, too.
func (c *Client) fullWithReserve(size int, d mqtt.Delivery, others int) mqtt.DropReason {
	full := c.full(size, d, false)
	if full == mqtt.DropUserFull && c.keepsUp() && c.lacksDisk(size, &d) && c.reserveTakesForDisk((others+1)*size) {
		return mqtt.DropNone
	}
	return full
}

// wouldDropForDisk reports whether a QoS 1 or 2 message lacksDisk, and the overflow reserve is used up.
func (c *Client) wouldDropForDisk(size int, d *mqtt.Delivery) bool {
	return d.QoS > mqtt.AtMostOnce && c.lacksDisk(size, d) && !c.reserveTakesForDisk(size)
}

// reserveTakesForDisk is reserveTakes for messages that lack disk space. Subscribers that keep up get more than the tenant's
// share, which its offline sessions or other tenants may have left small.
func (c *Client) reserveTakesForDisk(bytes int) bool {
	overflow := c.reg.pools.overflow
	return c.reserveTakes(bytes) || c.keepsUp() && !c.reg.Ledger.MarginIsClosed("") &&
		overflow.UsedIn(c.key.Mountpoint)+int64(bytes) <= overflow.Capacity()+liveOverflow
}

func (c *Client) reserveTakes(bytes int) bool {
	return c.reg.pools.overflow.CheckWithin(c.payer, int64(bytes), c.storeRoom()) == nil
}

func (c *Client) withinTenantQuota(size int) bool {
	return c.reg.pools.queues.Check(c.payer, int64(size)) == nil
}

// needsBacklog reports whether a QoS 1 or 2 message of a tenant's share group has to wait in the group's backlog, see waitsInGroup.
func (c *Client) needsBacklog(size int, d *mqtt.Delivery) bool {
	return d.Share != nil && c.reg.Tenants.Of(c.key.Mountpoint) != nil && c.lacksMemory(size, d)
}

func (c *Client) keepsUp() bool { return c.online && c.messageBytes() <= granule }

// lacksDisk reports whether a tenant's QoS 1 or 2 message exceeds a share of the disk, and no other limit.
func (c *Client) lacksDisk(size int, d *mqtt.Delivery) bool {
	return !c.dead && c.reg.SharesDisk(c.key.Mountpoint) && c.overOwnLimit(size) == mqtt.DropNone && !c.lacksMemory(size, d) &&
		c.overQuota(size, d, false) == mqtt.DropUserFull && c.withinTenantQuota(size)
}

// lacksMemory reports whether a message exceeds a fair share of the memory, and cannot wait in the session's queue on disk.
func (c *Client) lacksMemory(size int, d *mqtt.Delivery) bool {
	return !c.dead && (c.st.Confined && c.pins(size, *d) || c.overLongQueueShare())
}

func (c *Client) overLongQueueShare() bool {
	return c.online && !(c.st.Recorded() && c.conn.Limits().Spills) && c.conn.OverShare()
}

// hasQuota reports whether admit may have anything to check or reserve for a delivery.
func (c *Client) hasQuota(d *mqtt.Delivery) bool {
	if c.key.Mountpoint != "" || c.st.Confined || c.arriving() || c.whenFull() != tenancy.DropNew {
		return true
	}
	room := int64(-1)
	if d.Share != nil || c.st.Persistent() || c.st.Recorded() {
		room = c.reg.queueRoom(c.key.Mountpoint)
	}
	return room >= 0
}

// admit reserves room for a message of a size in bytes, or returns why it must be dropped. Unless admitted is set, the
// queue still applies its own limits.
//
// A message above a limit is charged to pools.overflow if older ones will be dropped for it, or if its publisher should
// have been refused and no longer can be.
func (c *Client) admit(now time.Time, size int, d *mqtt.Delivery) (admitted bool, full mqtt.DropReason) {
	if d.QoS == mqtt.AtMostOnce {
		return false, c.overQuota(size, d, true)
	}
	if admitted = c.whenFull() != tenancy.DropNew || c.arriving(); admitted {
		full = c.full(size, *d, true)
	} else {
		full = c.overQuota(size, d, true)
	}
	if full == mqtt.DropNone {
		return admitted, full
	}
	c.chargeMessages(c.messageBytes())
	refuses := c.refuses(size, d)
	if refuses {
		c.reg.fullQueues.add(now, c, size)
	}
	evicts := !refuses && c.makesRoom(size, full)
	switch overflow := c.reg.pools.overflow; {
	case !evicts && !refuses:
		return false, full
	case overflow.ReserveWithin(c.payer, int64(size), c.storeRoom()) == nil:
	case c.lacksDisk(size, d) && c.reserveTakesForDisk(size):
		overflow.Charge(c.payer, int64(size))
	default:
		return false, full
	}
	c.ensureCharges().overflow += int64(size)
	if evicts {
		c.requestEviction(full)
	}
	return true, mqtt.DropNone
}

// HasSpareRoom implements router.Queue.
func (c *Client) HasSpareRoom(m *mqtt.Message, d mqtt.Delivery) bool {
	c.Lock()
	defer c.Unlock()
	if c.dead || c.forbids(m.Topic) { // it would not be queued
		return true
	}
	if c.leavesOnDisk() && c.reg.mayPostpone(m, c.payer) {
		return false
	}
	full := c.fullWithReserve(m.Size(), d, 0)
	if full == mqtt.DropTenantFull && c.online { // otherwise the messages that fill the quota could never leave
		return c.reserveTakes(m.Size()) && c.belowHalf(m.Size())
	}
	return full == mqtt.DropNone && (!c.online || c.belowHalf(m.Size()))
}

// chargeOverflow charges pools.overflow for a message of so many bytes that HasSpareRoom has accepted above the tenant's quota, or Full above
// its share of the disk.
func (c *Client) chargeOverflow(size int, d mqtt.Delivery) {
	if c.dead || c.key.Mountpoint == "" {
		return
	}
	if d.Share != nil && c.overQuota(size, &d, false) == mqtt.DropTenantFull || c.keepsUp() && c.lacksDisk(size, &d) {
		x := c.ensureCharges()
		c.setCharge(c.reg.pools.overflow, &x.overflow, x.overflow+int64(size))
	}
}

// belowHalf reports whether a message of so many bytes would fit if the queue were twice as long. Called with the lock held.
func (c *Client) belowHalf(size int) bool {
	n, bytes := c.st.Queued()
	return c.queueLimits().Fits(2*n, 2*bytes, size)
}

// MayGetRoom implements router.Queue.
func (c *Client) MayGetRoom() bool {
	c.Lock()
	defer c.Unlock()
	return c.hasMessages() || c.leavesOnDisk() || !c.dead && c.st.Persistent() && c.reg.SharesDisk(c.key.Mountpoint)
}

func (c *Client) hasMessages() bool {
	return !c.dead && (c.arriving() || c.queued()+c.st.Inflight() > 0)
}

// Payer implements router.Queue.
func (c *Client) Payer() mqtt.Principal {
	c.Lock()
	defer c.Unlock()
	return c.payer
}

// full returns the quota or the limit of the queue that a QoS 1 or 2 message exceeds. If there is none, it reserves
// the room on request.
func (c *Client) full(size int, d mqtt.Delivery, reserve bool) mqtt.DropReason {
	own := c.overOwnLimit(size)
	if quota := c.overQuota(size, &d, reserve && own == mqtt.DropNone); quota != mqtt.DropNone {
		return quota
	}
	return own
}

// overOwnLimit is full for the limits of the queue itself.
func (c *Client) overOwnLimit(size int) mqtt.DropReason {
	switch n, bytes := c.st.Queued(); {
	case c.arriving():
		if !c.pending.arriving.fits(size, c.limits().Stored()) {
			return mqtt.DropQueueFull
		}
	case c.overLongQueueShare():
		return mqtt.DropUserFull
	case !c.queueLimits().Fits(n, bytes, size):
		return mqtt.DropQueueFull
	}
	return mqtt.DropNone
}

// queueLimits returns the limits that apply to the queue now.
func (c *Client) queueLimits() queue.Limits {
	if c.online {
		return c.st.Bound(c.conn.QueueLimits())
	}
	return c.st.Bound(c.offlineLimits())
}

// overQuota is full for the limit of the tenant and the fair shares of the store, and for any QoS.
//
// While room is short, the tenants and users that have most of it get no more. The long queues of a user stop first, so
// that they do not cost its other clients messages. Each stops when it is as large as the remaining room. Connected
// clients that keep up stop last.
func (c *Client) overQuota(size int, d *mqtt.Delivery, reserve bool) mqtt.DropReason {
	room := int64(-1)
	switch {
	case c.st.Confined && c.pins(size, *d):
		return mqtt.DropUserFull
	case d.QoS == mqtt.AtMostOnce:
		if !c.online || c.queued() == 0 { // the session does not keep it
			return mqtt.DropNone
		}
	case d.Share != nil && d.Persistent: // it opens the group queue if necessary
		room = c.reg.queueRoom(c.key.Mountpoint)
		if room >= 0 && c.storeRoom() < 0 && !c.fitsOnDisk(room) {
			return mqtt.DropUserFull
		}
	case d.Share != nil || c.st.Persistent() || c.st.Recorded():
		room = c.storeRoom()
	}
	if room < 0 && c.reg.maxQueued(c.key.Mountpoint) == tenancy.Unlimited {
		return mqtt.DropNone
	}
	has, p := c.messageBytes(), &c.reg.pools
	c.chargeMessages(has)
	x, long := c.ensureCharges(), c.queued()+c.st.Inflight() >= shortQueue
	more := int64(size) + x.overflow
	switch {
	case room < 0:
	case c.entersDiskMargin(more):
		return mqtt.DropUserFull
	case long:
		if has >= room {
			return mqtt.DropUserFull
		}
	default:
		if c.online && has+int64(size) <= granule {
			room *= 2
		}
		if p.short.CheckWithin(c.payer, int64(size), room) != nil {
			return mqtt.DropUserFull
		}
		room = -1
	}
	ask := p.queues.CheckWithin
	if reserve {
		ask = p.queues.ReserveWithin
	}
	switch err := ask(c.payer, more, room); {
	case errors.Is(err, ledger.ErrTenantLimit):
		return mqtt.DropTenantFull
	case err != nil:
		return mqtt.DropUserFull
	case reserve:
		x.queues += more
		c.setCharge(p.overflow, &x.overflow, 0)
		c.chargeMessages(x.queues)
	}
	return mqtt.DropNone
}

// entersDiskMargin reports whether more bytes would take disk space that is kept for other tenants.
func (c *Client) entersDiskMargin(more int64) bool {
	return c.reg.pools.queues.CheckMargin(c.key.Mountpoint, more) != nil
}

// makesRoom reports whether the oldest messages of the queue are to be dropped for one that exceeds a limit, and suffice.
func (c *Client) makesRoom(size int, full mqtt.DropReason) bool {
	policy, l := c.whenFull(), c.queueLimits()
	if policy == tenancy.Refuse || policy == tenancy.DropNew && !l.LIFO || !l.Fits(0, 0, size) {
		return false
	}
	if c.storeRoom() >= 0 && !c.reg.pools.queues.MayReplace(c.key.Mountpoint) && c.entersDiskMargin(int64(size)) {
		return false
	}
	_, bytes := c.st.Queued()
	return full == mqtt.DropQueueFull || int64(bytes)-c.ensureCharges().overflow >= int64(size)
}
