package registry

import (
	"math"
	"sync"
	"sync/atomic"
	"time"

	"github.com/lunemq/lunemq/broker/limits/ledger"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/retry"
	"github.com/lunemq/lunemq/broker/session"
	"github.com/lunemq/lunemq/broker/store"
)

// groupBacklogs has the messages of share groups that have left one member and wait in the store for the next. A backlog has one
// goroutine and at most two segments: one that is being passed on, and one that takes new messages. So nothing is read from a segment
// while commits, which may be submitted in any order, still add to it. Safe for concurrent use; mu is a leaf.
//
// Spec: MQTT 5.0 §4.8.2.
type groupBacklogs struct {
	mu       sync.Mutex
	open     map[backlogKey]*segment // has a key, perhaps with nil, while the group's goroutine runs
	messages atomic.Int64
}

type backlogKey struct {
	payer mqtt.Principal
	share mqtt.Share // zero for the backlog of all groups for which the payer has no memory
}

// postponeFunc is router.Postpone.
type postponeFunc = func(mqtt.Queued, mqtt.Principal, *store.Batch) bool

// segment is a part of a group's backlog. It has the record of an endedBacklog, which is what it is after a restart.
type segment struct {
	endedBacklog
	commits sync.WaitGroup
}

// A segment takes messages for at least segmentDelay. That grows to longestSegmentDelay while segments follow each other, which paces
// messages that another node keeps returning.
const (
	segmentDelay        = 20 * time.Millisecond
	longestSegmentDelay = 4 * time.Second
)

// Postpone adds a QoS 1 or 2 message of a share group to the group's backlog, in the commit of b, which must be submitted. It returns
// false if the payer has no room for it. A client's lock may be held.
func (r *Registry) Postpone(it mqtt.Queued, payer mqtt.Principal, b *store.Batch) bool {
	if !r.mayPostpone(it.Message, payer) {
		return false
	}
	r.addToBacklog(it, payer, b)
	return true
}

// mayPostpone lets the messages of a tenant use the upper half of the disk's margin, because they only move.
func (r *Registry) mayPostpone(m *mqtt.Message, payer mqtt.Principal) bool {
	if r.SharesDisk(m.Mountpoint) && !r.Ledger.MarginIsClosed(m.Mountpoint) {
		return r.pools.queues.Check(ledger.Payer(m.Mountpoint, payer), int64(m.Size())) == nil
	}
	return r.backlogTakes(m, payer)
}

// backlogTakes reports whether the backlog of a group has room for a new message.
func (r *Registry) backlogTakes(m *mqtt.Message, payer mqtt.Principal) bool {
	size := int64(m.Size())
	room := r.queueRoom(m.Mountpoint)
	return r.pools.queues.CheckWithin(ledger.Payer(m.Mountpoint, payer), size, room) == nil && r.pools.queues.CheckMargin(m.Mountpoint, size) == nil
}

// movesWait reports whether the stored messages that leave a member of a share group must stay where they are: they might have to be postponed
// and could not, and the overflow reserve has no room for a page. Called without any lock.
func (r *Registry) movesWait(mountpoint string, share mqtt.Share) bool {
	if !r.Ledger.MarginIsClosed(mountpoint) || !r.SharesDisk(mountpoint) || r.MayPostpone == nil || !r.MayPostpone(mountpoint, share) {
		return false
	}
	_, limit := r.memory()
	page := session.LoadBytes + limit/256 // with the largest message of a tenant
	return r.pools.overflow.CheckWithin(ledger.Mountpoint(mountpoint), 2*page, r.queueRoom(mountpoint)) != nil
}

// returnsToGroup calls Postpone for a QoS 1 or 2 message of a share group that was forwarded to the session, if that has no room for
// it yet or may not receive it. The session's previous node knew neither. Called with the lock held.
func (c *Client) returnsToGroup(m *mqtt.Message, d mqtt.Delivery, b *store.Batch) bool {
	return d.Share != nil && d.QoS > mqtt.AtMostOnce && (c.forbids(m.Topic) || c.hasMessages() && c.full(m.Size(), d, false) != mqtt.DropNone) &&
		c.reg.Postpone(mqtt.Queued{Message: m, Delivery: d}, c.payer, b)
}

// waitsInGroup adds a QoS 1 or 2 message of a tenant's share group to the group's backlog, if the member has no memory for it. Its share of that
// depends on other tenants. Called with the lock held.
func (c *Client) waitsInGroup(m *mqtt.Message, d *mqtt.Delivery, b *store.Batch) bool {
	if d.QoS == mqtt.AtMostOnce || !c.needsBacklog(m.Size(), d) || !c.reg.backlogTakes(m, c.payer) {
		return false
	}
	c.reg.addToBacklog(mqtt.Queued{Message: m, Delivery: *d}, c.payer, b)
	return true
}

// addToBacklog is Postpone without the limits on disk space.
func (r *Registry) addToBacklog(it mqtt.Queued, payer mqtt.Principal, b *store.Batch) {
	g, key := &r.backlogs, backlogKey{ledger.Payer(it.Message.Mountpoint, payer), *it.Delivery.Share}
	affordable := r.pools.sessions.Check(key.payer, endedBytes) == nil
	g.mu.Lock()
	defer g.mu.Unlock()
	s, running := g.open[key]
	if !running && !affordable {
		key.share = mqtt.Share{}
		s, running = g.open[key]
	}
	if s == nil {
		s = r.openSegment(key)
	}
	if !running {
		go r.passOnGroup(key)
	}
	s.Length++
	g.messages.Add(1)
	s.Bytes += int64(it.Message.Size())
	s.disk.Charge(int64(it.Message.Size()))
	it = mqtt.Queued{Number: uint64(s.Length), Message: it.Message, Delivery: mqtt.Delivery{QoS: it.Delivery.QoS, Share: it.Delivery.Share}}
	b.AddSession(&store.Session{Key: s.queue(), Expiry: store.Forever}) // any batch may be the first
	b.Add(store.Op{Kind: store.Append, Key: s.queue(), Entry: store.Entry{Queued: it}})
	s.save(b)
	b.Sync = true
	s.commits.Add(1)
	b.Then(func(error) { s.commits.Done() })
}

// openSegment creates the segment that takes a group's new messages. Called with groupBacklogs.mu held.
func (r *Registry) openSegment(key backlogKey) *segment {
	s := &segment{Session: mqtt.SessionKey{Mountpoint: key.payer.Identity().Mountpoint}, OfGroup: true, payer: key.payer,
		Backlog: session.Backlog{Messages: math.MaxInt32, Before: math.MaxUint64, Shared: true}}
	r.addEnded(&s.endedBacklog)
	r.chargeEnded(&s.endedBacklog)
	if r.backlogs.open == nil {
		r.backlogs.open = map[backlogKey]*segment{}
	}
	r.backlogs.open[key] = s
	return s
}

// seal closes and returns a group's open segment. If there is none, the group's goroutine must end.
func (g *groupBacklogs) seal(key backlogKey) *segment {
	g.mu.Lock()
	defer g.mu.Unlock()
	s := g.open[key]
	if s == nil {
		delete(g.open, key)
	} else {
		g.open[key] = nil
	}
	return s
}

// passOnGroup gives the backlog of a group to its members, as fast as they take it.
func (r *Registry) passOnGroup(key backlogKey) {
	var pauses retry.Backoff
	for retry.SleepUnless(r.closed, pauses.Next(segmentDelay, longestSegmentDelay)) {
		s := r.backlogs.seal(key)
		if s == nil {
			return
		}
		s.commits.Wait()
		r.passOnCounted(&s.endedBacklog)
	}
	for s := r.backlogs.seal(key); s != nil; s = r.backlogs.seal(key) {
		r.leaveInStore(int64(s.Length))
	}
}

// passOnCounted is passOnEnded for a backlog whose Length counts in Postponed. Further messages count as restored.
func (r *Registry) passOnCounted(x *endedBacklog) {
	left := int64(x.Length)
	r.passOnEnded(x, func(n int) {
		counted := min(left, int64(n))
		left -= counted
		r.backlogs.messages.Add(-counted)
		r.Metrics.DeliveriesRestored.Inc(int64(n) - counted)
	})
	r.leaveInStore(left)
}

// leaveInStore counts n postponed messages as handed over to the next incarnation, after a failure or Close. The metrics of a node that
// has failed over outlive its registry.
func (r *Registry) leaveInStore(n int64) {
	r.backlogs.messages.Add(-n)
	r.Metrics.DeliveriesHandedOver.Inc(n)
}

// Postponed returns the number of messages in the backlogs of share groups.
func (r *Registry) Postponed() int64 { return r.backlogs.messages.Load() }

// ofFirstGroup cuts a page of a segment before the first message for another group. The messages that find no room are then its last ones.
func ofFirstGroup(page []mqtt.Queued) []mqtt.Queued {
	for i, it := range page {
		if *it.Delivery.Share != *page[0].Delivery.Share {
			return page[:i]
		}
	}
	return page
}
