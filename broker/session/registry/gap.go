package registry

import (
	"cmp"
	"errors"
	"fmt"
	"time"
	"unique"

	"github.com/lunemq/lunemq/broker/limits/ledger"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/session"
	"github.com/lunemq/lunemq/broker/session/queue"
	"github.com/lunemq/lunemq/broker/store"
)

// Extent describes the queue of a session.
type Extent struct {
	Last uint64 // the number of the newest message
	Sent uint64 // the greatest number of a message in flight, 0 = none
	// Messages and Bytes count the messages on this node that are not in flight.
	Messages, Bytes int
	LIFO            bool
	// AllBytes is the size of all messages on this node, including those in flight.
	AllBytes int64
}

// Extent describes the queue of a session. It is zero if there is no session.
func (v Migrations) Extent(key mqtt.SessionKey) (x Extent) {
	v.r.with(key, func(c *Client) {
		x.Messages, x.Bytes = c.st.Queued()
		n, bytes := c.st.Missing()
		x.Messages, x.Bytes = x.Messages-n, x.Bytes-bytes
		x.AllBytes = c.messageBytes() - int64(bytes)
		x.Last, x.Sent, x.LIFO = c.st.Number(), c.st.LastInflight(), c.limits().LIFO
	})
	return x
}

// Online reports whether a client is connected to this node.
func (v Migrations) Online(key mqtt.SessionKey) (is bool) {
	v.r.with(key, func(c *Client) { is = c.online })
	return is
}

// OpenGap tells a session which of its messages are still on other nodes. It calls gap with the client's lock held and the
// number of the newest message; a nil result changes nothing. limits are those of the queue while the client is
// offline. OpenGap reports whether there is a session.
func (v Migrations) OpenGap(key mqtt.SessionKey, limits queue.Limits, gap func(last uint64) *session.Gap) (found bool) {
	v.r.with(key, func(c *Client) {
		found = true
		if g := gap(c.st.Number()); g != nil {
			c.setGap(g, 0, 0)
			if c.conn == nil {
				c.offline = unique.Make(c.st.Limits().Apply(limits))
				c.keepBacklog()
			}
			if !c.st.Recorded() { // it was resumed without expiry, and messages behind a gap are only in the store
				var b store.Batch
				c.st.PutAs(&b, c.st.Record())
				v.r.commit(&b, nil)
			}
		}
	})
	return found
}

// ErrNoGap is the error of FillGap for a session that has ended, or has no gap.
var ErrNoGap = errors.New("registry: the session does not wait for messages of other nodes")

// FillGap stores entries from the beginning of a session's gap, and waits for the commit. rest is the gap that remains,
// nil = none. also adds to the same commit. joined is called when the entries have joined the queue, which they do not
// if the session ends during the commit. Both are called with the client's lock held. After an error nothing has changed.
func (v Migrations) FillGap(key mqtt.SessionKey, entries []store.Entry, rest *session.Gap, also func(*store.Batch),
	joined func()) error {
	b, bytes := store.Batch{Sync: true}, 0
	groups := map[mqtt.Share]bool{}
	for _, e := range entries {
		if e.Delivery.Share != nil {
			groups[*e.Delivery.Share] = true
		}
		b.Add(store.Op{Kind: store.Append, Key: key, Entry: e})
		bytes += e.Message.Size()
	}
	var st *session.State
	var refusal error
	done := make(chan error, 1)
	v.r.with(key, func(c *Client) {
		if !c.st.HasGap() {
			return
		}
		// A disk that is nearly full takes the page that the client is waiting for. Other pages are refused here, since the
		// store would still commit the lazy operations of also.
		if awaited := c.online && c.st.AtGap(); !awaited && len(entries) > 0 {
			if refusal = v.r.Store.Refuses(true); refusal != nil {
				return
			}
		}
		st, b.Admitted = c.st, true
		also(&b)
		v.r.commit(&b, func(err error) { done <- err }) // under the lock, so ahead of the session's end
	})
	if st == nil {
		return cmp.Or(refusal, ErrNoGap)
	}
	if err := <-done; err != nil {
		return err
	}
	var filled *Client
	v.r.with(key, func(c *Client) {
		if c.st == st && st.HasGap() {
			c.setGap(rest, len(entries), bytes)
			if len(groups) > 0 {
				st.NoteShared()
				c.noteLeftGroups(time.Now(), groups)
			}
			if rest == nil {
				c.resumePassOn(0)
			}
			filled = c
			joined()
		}
	})
	if filled != nil {
		filled.Flush(time.Now())
		for group := range groups {
			filled.PassOn(group, false)
		}
	}
	return nil
}

// PassOnShared returns messages to their share groups, in the commit of b. They were queued for a session that has ended on another
// node. The members get them as fast as they take them, so the caller need not wait for room. It calls flush once b is submitted.
//
// Spec: MQTT 5.0 §4.8.2.
func (v Migrations) PassOnShared(now time.Time, key mqtt.SessionKey, items []mqtt.Queued, b *store.Batch) (flush func()) {
	v.r.Metrics.DeliveriesTakenOver.Inc(int64(len(items)))
	var rest []mqtt.Queued
	for _, it := range items {
		if it.Delivery.QoS == mqtt.AtMostOnce {
			rest = append(rest, it)
		} else { // it only changes its place on the disk
			v.r.addToBacklog(it, mqtt.Principal{}, b)
		}
	}
	return v.r.HandOver(now, v.Former(key, nil), true, rest, b)
}

// setGap is session.State.SetGap with the metrics. Called with the lock held.
func (c *Client) setGap(g *session.Gap, messages, bytes int) {
	before := c.queued()
	c.st.SetGap(g, messages, bytes)
	if n := int64(c.queued() - before); n >= 0 {
		c.reg.Metrics.DeliveriesTakenOver.Inc(n)
	} else {
		c.reg.Metrics.DeliveriesHandedOver.Inc(-n)
	}
}

// admitLate counts one more message for the gap, or returns why it must be dropped. Called with the lock held.
func (c *Client) admitLate(now time.Time, m *mqtt.Message, d mqtt.Delivery) mqtt.DropReason {
	if !c.st.HasGap() { // the session is just arriving
		return mqtt.DropNone
	}
	admitted, full := c.wouldDropForDisk(m.Size(), &d), mqtt.DropNone
	if !admitted {
		admitted, full = c.admit(now, m.Size(), &d)
	}
	if n, bytes := c.st.Queued(); full == mqtt.DropNone && !admitted && !c.queueLimits().Fits(n, bytes, m.Size()) {
		full = mqtt.DropQueueFull
	}
	if full == mqtt.DropNone {
		c.st.WidenGap(m.Size())
		c.reg.Metrics.DeliveriesTakenOver.Inc(1)
	}
	return full
}

// HoldQueue returns an empty charge for messages of a session that stay in the store after it has left. Without the session, it is
// that of its mountpoint.
func (v Migrations) HoldQueue(key mqtt.SessionKey) *ledger.Hold {
	var payer mqtt.Principal
	v.r.with(key, func(c *Client) { payer = c.payer })
	return v.r.pools.queues.Hold(ledger.Payer(key.Mountpoint, payer))
}

// ErrAboveQuota is the error of MayBringQueue.
var ErrAboveQuota = errors.New("the tenant has more than twice its max_queued_bytes on this node, so no further queues migrate here; " +
	"connect to the node that has the session, or raise the limit")

// MayBringQueue returns ErrAboveQuota if a client must not bring a queue with messages to this node. Its tenant could otherwise fill
// its quota on another node again and again. The limit includes the quotas of absent nodes, so their sessions find room.
func (v Migrations) MayBringQueue(key mqtt.SessionKey) error {
	if v.r.pools.queues.FarAboveLimit(key.Mountpoint) {
		return ErrAboveQuota
	}
	return nil
}

// migrationRoom divides the free disk space for MayStore. Replicas and logs multiply what is copied, and a migration can wait.
const migrationRoom = 16

// needsBacklogPage reports whether a connected client has read nearly all that has arrived of its backlog. Called with the lock held.
func (c *Client) needsBacklogPage() bool {
	const readAhead = 4 << 20
	if !c.online || !c.st.HasGap() {
		return false
	}
	_, missing := c.st.Missing()
	return c.st.AtGap() || c.st.MessageBytes()-missing < readAhead
}

// MayStore returns an error if disk space is short, and the tenant of a session has no share left for bytes of its queue that come
// from another node. Each session gets its own copy of a message that they have shared there. Reserved space is not used above the
// tenant's quota either, unless the client waits for these bytes: it could fill its quota on the other node again. While a node is absent,
// its clients have no other way to their sessions, so no share applies, and only the lower half of the margin is closed.
func (v Migrations) MayStore(key mqtt.SessionKey, bytes int) (err error) {
	r := v.r
	if bytes == 0 || r.Tenants.Of(key.Mountpoint) == nil {
		return nil
	}
	room, absent := r.queueRoom(key.Mountpoint), r.Ledger.NodesAreAbsent()
	reserved, awaited := r.DiskIsReserved != nil && r.DiskIsReserved(), false
	r.with(key, func(c *Client) {
		awaited = c.online && c.st.AtGap()
		if room >= 0 && !absent {
			err = r.pools.queues.CheckWithin(c.payer, int64(bytes), room/migrationRoom)
		} else if reserved && !c.needsBacklogPage() {
			err = r.pools.queues.Check(c.payer, int64(bytes))
		}
	})
	switch {
	case err != nil:
	case !absent:
		err = r.pools.queues.CheckMargin(key.Mountpoint, int64(bytes))
	case !awaited: // a client that has read all other pages frees space
		err = r.Ledger.CheckMove(key.Mountpoint, r.pools.queues.UsedIn(key.Mountpoint), int64(bytes))
	}
	if err == nil {
		return nil
	}
	return fmt.Errorf("disk space is short, and the queue of the session does not fit on this node: %w; connect to the node that has it, or free disk space", err)
}
