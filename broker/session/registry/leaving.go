package registry

import (
	"slices"
	"time"

	"github.com/lunemq/lunemq/broker/limits/tenancy"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/retry"
	"github.com/lunemq/lunemq/broker/session"
	"github.com/lunemq/lunemq/broker/store"
)

// leaving has messages of share groups that leave a session without a record, and are too many for one commit. Each stays in the session's
// GroupQueue until the commit that gives it to another member. A stored session keeps such messages itself until PassOn takes them.
//
// Spec: MQTT 5.0 §4.8.2.
type leaving struct {
	from  *Client // gets none of them
	items []mqtt.Queued
	why   mqtt.DropReason  // for those that no member takes
	queue *mqtt.SessionKey // the GroupQueue; may be nil
	last  bool             // the session has ended, so the queue is deleted afterwards

	done   chan struct{}
	failed bool // messages are left in the queue; valid after done
}

// Leaving is Removing for messages of share groups that b takes out of the session permanently. The caller gives the result to
// HandOverOrDrop. If they are many, it is empty, and they are passed on in the background once b is committed.
func (c *Client) Leaving(items []mqtt.Queued, why mqtt.DropReason, b *store.Batch) []mqtt.Queued {
	if c.st.Recorded() || session.CommitPage(items) == len(items) {
		return c.Removing(items, b)
	}
	x := &leaving{from: c, items: items, why: why, queue: c.st.GroupQueue()}
	numbers := make(map[uint64]bool, len(items))
	for _, it := range items {
		numbers[it.Number] = true
	}
	b.Ops = slices.DeleteFunc(b.Ops, func(op store.Op) bool {
		return op.Kind == store.Complete && x.queue != nil && op.Key == *x.queue && numbers[op.Entry.Number]
	})
	c.startLeaving(x, b)
	return nil
}

// leaveGroups is Leaving for a session that b ends. It also deletes the GroupQueue. Called with the lock held.
func (c *Client) leaveGroups(items []mqtt.Queued, b *store.Batch) []mqtt.Queued {
	if _, busy := c.reg.leaving.Load(c.st); !busy && (c.st.Recorded() || session.CommitPage(items) == len(items)) {
		c.reg.deleteGroupQueue(c.st.GroupQueue(), b)
		return items
	}
	x := &leaving{from: c.reg.Migrations().Former(c.key, nil), why: mqtt.DropSessionEnded, queue: c.st.GroupQueue(), last: true}
	if !c.st.Recorded() {
		x.items, items = items, nil
	}
	c.startLeaving(x, b)
	return items
}

// startLeaving passes x on after the commit of b, and after the session's previous one. Called with the lock held.
func (c *Client) startLeaving(x *leaving, b *store.Batch) {
	r, st, memory := c.reg, c.st, c.reg.pools.leaving.Hold(c.payer)
	memory.Charge(int64(sizeOf(x.items)))
	r.backlogs.messages.Add(int64(len(x.items)))
	// The tenant's publishers pause meanwhile, or they could fill further members faster than these are emptied.
	tenant, load := r.Tenants.Of(c.key.Mountpoint), min(memory.Size(), tenancy.MaxCommitLoad)
	if tenant != nil {
		tenant.Surcharge.Add(load)
	}
	x.done = make(chan struct{})
	previous, _ := r.leaving.Swap(st, x)
	r.leavings.Add(1)
	run := func() {
		defer r.leavings.Add(-1)
		defer close(x.done)
		defer memory.Close()
		if p, ok := previous.(*leaving); ok {
			<-p.done
			x.failed = p.failed
		}
		for len(x.items) > 0 {
			memory.Release(r.passLeavingPage(x))
		}
		if tenant != nil {
			tenant.Surcharge.Add(-load)
		}
		if x.last && !x.failed {
			var b store.Batch
			r.deleteGroupQueue(x.queue, &b)
			r.commit(&b, nil)
		}
		if x.last || !x.failed {
			r.leaving.CompareAndDelete(st, x)
		}
	}
	b.Then(func(error) { go run() })
}

// passLeavingPage gives the next page to other members, waits for the commit, and returns the size of the page in bytes.
func (r *Registry) passLeavingPage(x *leaving) (bytes int64) {
	defer r.reserveEndedPage(x.from.key.Mountpoint)()
	page := x.items[:session.CommitPage(x.items)]
	x.items = x.items[len(page):]
	defer clear(page)
	var b store.Batch
	for _, it := range page {
		bytes += int64(it.Message.Size())
		if x.queue != nil && it.Delivery.QoS > mqtt.AtMostOnce {
			b.Add(store.Op{Kind: store.Complete, Key: *x.queue, Entry: store.Entry{Queued: it}})
		}
	}
	if x.queue != nil && (x.failed || r.isClosed()) { // the next incarnation continues
		x.failed = true
		r.leaveInStore(int64(len(page)))
		return bytes
	}
	flush := r.HandOverOrDrop(time.Now(), x.from, page, x.why, &b)
	r.backlogs.messages.Add(-int64(len(page)))
	done := make(chan error, 1)
	r.commit(&b, func(err error) { done <- err })
	flush()
	x.failed = <-done != nil
	return bytes
}

// AwaitLeaving waits until the messages that share groups take back from sessions without a record are passed on, or until a deadline.
// Call it before Close, because the store may not have them.
func (r *Registry) AwaitLeaving(deadline time.Time) {
	for r.leavings.Load() > 0 && time.Now().Before(deadline) {
		if !retry.SleepUnless(r.closed, 10*time.Millisecond) {
			return
		}
	}
}
