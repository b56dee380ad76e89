package registry

import (
	"time"

	"github.com/lunemq/lunemq/broker/limits/tenancy"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/retry"
	"github.com/lunemq/lunemq/broker/store"
)

// HandOver redistributes messages of share groups that c will not deliver. b removes them from c and is not
// submitted yet. Messages that no other member takes return to their place in the queue of c. If permanently is
// set or the session has ended meanwhile, offline members take them, too, and the rest is dropped. The caller calls flush
// once b is submitted. Called without any lock. For a tenant it may wait for earlier commits.
//
// Spec: MQTT 5.0 §4.8.2.
func (r *Registry) HandOver(now time.Time, c *Client, permanently bool, items []mqtt.Queued, b *store.Batch) (flush func()) {
	r.awaitCommits(c, items)
	return r.handOver(now, c, permanently, items, b)
}

// handOver is HandOver without the wait, for goroutines that route or flush the messages of anybody.
func (r *Registry) handOver(now time.Time, c *Client, permanently bool, items []mqtt.Queued, b *store.Batch) (flush func()) {
	if len(items) == 0 {
		return func() {}
	}
	if permanently {
		return r.handOverOrDrop(now, c, items, mqtt.DropSessionEnded, b)
	}
	b.Admitted = true // b would not be retried
	left, others := r.redistribute(now, c, false, items, b)
	var orphans []mqtt.Queued
	for _, it := range c.giveBack(left, b) {
		if it.Delivery.QoS == mqtt.AtMostOnce {
			r.Dropped(c.key, it.Message, mqtt.DropOffline)
		} else {
			orphans = append(orphans, it)
		}
	}
	heirs := r.handOver(now, c, true, orphans, b)
	return func() {
		others()
		heirs()
		if len(left) > 0 {
			c.Flush(now)
		}
	}
}

// HandOverOrDrop is a permanent HandOver, with the reason for the messages that no other member takes.
func (r *Registry) HandOverOrDrop(now time.Time, c *Client, items []mqtt.Queued, why mqtt.DropReason, b *store.Batch) (flush func()) {
	r.awaitCommits(c, items)
	return r.handOverOrDrop(now, c, items, why, b)
}

func (r *Registry) handOverOrDrop(now time.Time, c *Client, items []mqtt.Queued, why mqtt.DropReason, b *store.Batch) (flush func()) {
	b.Admitted = true // b would not be retried
	left, flush := r.redistribute(now, c, true, items, b)
	for _, it := range left {
		r.Dropped(c.key, it.Message, why)
	}
	return flush
}

// redistribute calls Deps.Redistribute, for one session of a tenant at a time. A single message does not wait, because it may be
// part of such a call (deliverEnded).
func (r *Registry) redistribute(now time.Time, c *Client, permanently bool, items []mqtt.Queued, b *store.Batch) (left []mqtt.Queued, flush func()) {
	if a := r.Tenants.Of(c.key.Mountpoint); a != nil && len(items) > 1 {
		a.Redistributing.Lock()
		defer a.Redistributing.Unlock()
	}
	return r.Redistribute(now, c, permanently, items, b)
}

// A message that many share groups have is stored once, but each of them writes its own copy when it passes the message on. So that
// waits while the tenant has handOverUpTo bytes of tenancy.Account.Uncommitted, which is more than stops its publishers.
const (
	handOverUpTo = 8 << 20
	// longestHandOverWait limits the wait of each, because the bytes may be those of a link that has stalled.
	longestHandOverWait = time.Second
)

// overcommitted reports whether a HandOver of an account, which may be nil, must wait.
func overcommitted(a *tenancy.Account) bool { return a != nil && a.Uncommitted.Load() >= handOverUpTo }

// awaitCommits is the wait of HandOver.
func (r *Registry) awaitCommits(c *Client, items []mqtt.Queued) {
	if len(items) == 0 {
		return
	}
	a := r.Tenants.Of(c.key.Mountpoint)
	if !overcommitted(a) {
		return
	}
	a.HandingOver.Lock()
	defer a.HandingOver.Unlock()
	for began := time.Now(); overcommitted(a) && time.Since(began) < longestHandOverWait; {
		if !retry.SleepUnless(r.closed, time.Millisecond) {
			return
		}
	}
}
