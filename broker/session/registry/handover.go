package registry

import (
	"time"

	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/retry"
	"github.com/lunemq/lunemq/broker/session"
	"github.com/lunemq/lunemq/broker/store"
)

// HandOver redistributes messages of share groups that c will not deliver. b removes them from c and is not
// submitted yet. Messages that no other member takes return to their place in the queue of c. If permanently is
// set or the session has ended meanwhile, offline members take them, too, and the rest waits for room (Postpone) or is dropped.
// The caller calls flush once b is submitted. Called without any lock.
//
// Spec: MQTT 5.0 §4.8.2.
func (r *Registry) HandOver(now time.Time, c *Client, permanently bool, items []mqtt.Queued, b *store.Batch) (flush func()) {
	if len(items) == 0 {
		return func() {}
	}
	if permanently {
		return r.HandOverOrDrop(now, c, items, mqtt.DropSessionEnded, b)
	}
	b.Admitted = true // b would not be retried
	left, others := r.offer(now, c, items, b)
	var orphans []mqtt.Queued
	for _, it := range c.giveBack(left, b) {
		if it.Delivery.QoS == mqtt.AtMostOnce {
			r.Dropped(c.key, it.Message, mqtt.DropOffline)
		} else {
			orphans = append(orphans, it)
		}
	}
	heirs := r.HandOver(now, c, true, orphans, b)
	return func() {
		others()
		heirs()
		if len(left) > 0 {
			c.Flush(now)
		}
	}
}

// offerBytes is the size of a commit from which offer moves no further stored messages. PassOn continues with them.
const offerBytes = 4 << 20

// offer gives messages to the connected members that have room, and returns the others in their order.
func (r *Registry) offer(now time.Time, c *Client, items []mqtt.Queued, b *store.Batch) (left []mqtt.Queued, flush func()) {
	flush = func() {}
	for moved := 0; len(items) > 0; {
		var page []mqtt.Queued
		n := session.CommitPage(items)
		for _, it := range items[:n] {
			if moved < offerBytes || it.Delivery.QoS == mqtt.AtMostOnce {
				page = append(page, it)
			} else {
				left = append(left, it)
			}
		}
		refused, others := r.redistribute(now, c, nil, page, b)
		moved += sizeOf(page) - sizeOf(refused)
		items, left, flush = items[n:], append(left, refused...), both(flush, others)
	}
	return left, flush
}

// sizeOf returns the sum of mqtt.Message.Size.
func sizeOf(items []mqtt.Queued) (bytes int) {
	for _, it := range items {
		bytes += it.Message.Size()
	}
	return bytes
}

// HandOverOrDrop is a permanent HandOver, with the reason for the messages that no other member takes.
func (r *Registry) HandOverOrDrop(now time.Time, c *Client, items []mqtt.Queued, why mqtt.DropReason, b *store.Batch) (flush func()) {
	return r.handOverOrDrop(now, c, r.Postpone, items, why, b)
}

func (r *Registry) handOverOrDrop(now time.Time, c *Client, postpone postponeFunc, items []mqtt.Queued,
	why mqtt.DropReason, b *store.Batch) (flush func()) {
	b.Admitted = true // b would not be retried
	left, flush := r.redistribute(now, c, postpone, items, b)
	for _, it := range left {
		r.Dropped(c.key, it.Message, why)
	}
	return flush
}

// redistribute calls Deps.Redistribute, for one session of a tenant at a time. A single message does not wait, because it may be
// part of such a call (deliverEnded).
func (r *Registry) redistribute(now time.Time, c *Client, postpone postponeFunc, items []mqtt.Queued,
	b *store.Batch) (left []mqtt.Queued, flush func()) {
	if a := r.Tenants.Of(c.key.Mountpoint); a != nil && len(items) > 1 {
		a.Redistributing.Lock()
		defer a.Redistributing.Unlock()
	}
	return r.Redistribute(now, c, postpone, items, b)
}

// A message that many share groups have is stored once, but each of them writes its own copy when it passes the message on. So callers of
// HandOver that do not wait for their own commits wait while the tenant is tenancy.Account.FarBehind.
//
// longestHandOverWait limits that, because the bytes may be those of a link that has stalled. Nobody waits again until the tenant has caught up.
const longestHandOverWait = 5 * time.Second

// awaitCommits is that wait. The caller holds no batch that a later one of the client could overtake. Called without any lock.
func (c *Client) awaitCommits() { c.reserveCommit(nil, nil) }

// movedBytes is the charge for a message in reserveCommit.
const movedBytes = 1 << 10

// reserveCommit is awaitCommits before b passes items on. It charges them at once, until b is committed. Otherwise all
// sessions that wait would go ahead before the first has submitted its batch.
func (c *Client) reserveCommit(items []mqtt.Queued, b *store.Batch) {
	a := c.reg.Tenants.Of(c.key.Mountpoint)
	if a == nil {
		return
	}
	if a.FarBehind() {
		a.HandingOver.Lock()
		defer a.HandingOver.Unlock()
	}
	for began := time.Now(); a.FarBehind(); {
		if a.Stalled.Load() || time.Since(began) >= longestHandOverWait || !retry.SleepUnless(c.reg.closed, time.Millisecond) {
			a.Stalled.Store(true)
			return
		}
	}
	a.Stalled.Store(false)
	if bytes := int64(len(items)) * movedBytes; bytes > 0 {
		a.Uncommitted.Add(bytes)
		expiry := time.AfterFunc(longestHandOverWait/2, func() { a.Uncommitted.Add(-bytes) }) // in case b is held up
		b.Then(func(error) {
			if expiry.Stop() {
				a.Uncommitted.Add(-bytes)
			}
		})
	}
}

// groups returns the share groups of the session. Called with the lock held.
func (c *Client) groups() (list []mqtt.Share) {
	for _, sub := range c.st.Subscriptions() {
		if sub.ShareName != "" {
			list = append(list, mqtt.Share{Name: sub.ShareName, Filter: sub.Filter})
		}
	}
	return list
}

// giveLater calls GiveToConnected in the background.
func (c *Client) giveLater(share mqtt.Share) {
	c.reg.Tenants.Of(c.key.Mountpoint).Later(passKey{c, share}, func() { c.GiveToConnected(time.Now(), share) })
}
