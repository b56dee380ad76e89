package registry

import (
	"context"
	"errors"
	"time"

	"github.com/lunemq/lunemq/broker/admin"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/broker/retry"
	"github.com/lunemq/lunemq/broker/session"
	"github.com/lunemq/lunemq/broker/store"
)

// editPage is the number of messages that are removed or moved in one commit, unless they reach session.LoadBytes first.
const editPage = 1000

// ErrMigrating is the error of commands while the session migrates to another node.
var ErrMigrating = errors.New("the session is migrating between nodes; try again in a moment")

// edit calls f for pages of the queued messages for which is returns true. Messages in flight stay.
func (c *Client) edit(ctx context.Context, is func(*QueuedMessage) bool, f func(page []QueuedMessage) error) error {
	if admin.Memory(ctx) != nil { // one at a time instead of a reservation, so that a tenant without room can free some
		release, err := c.reg.edits.Take(ctx, c.key.Mountpoint, 1)
		if err != nil {
			return err
		}
		defer release()
		ctx = admin.WithMemory(ctx, nil)
	}
	var page []QueuedMessage
	var bad error
	bytes := 0
	err := c.Messages(ctx, func(h QueuedMessage) bool {
		if h.Inflight || !is(&h) {
			return true
		}
		page, bytes = append(page, h), bytes+h.Message.Size()
		if len(page) == editPage || bytes >= session.LoadBytes {
			bad = f(page)
			page, bytes = nil, 0
		}
		return bad == nil
	})
	if err == nil && bad == nil && len(page) > 0 {
		bad = f(page)
	}
	return errors.Join(err, bad)
}

// take removes queued messages from the session, and adds that to b. Called with the lock held.
func (c *Client) take(page []QueuedMessage, b *store.Batch) (items []mqtt.Queued, err error) {
	switch {
	case c.dead:
		return nil, nil
	case c.migratingLocked() || c.st.HasGap():
		return nil, ErrMigrating
	}
	type id struct {
		number  uint64
		message *mqtt.Message // QoS 0 messages have no number
	}
	idOf := func(it *mqtt.Queued) id {
		if it.Number == 0 {
			return id{message: it.Message}
		}
		return id{number: it.Number}
	}
	chosen := map[id]bool{}
	var stored []mqtt.Queued
	for _, h := range page {
		chosen[idOf(&h.Queued)] = true
		if h.Stored { // it may have been loaded since
			stored = append(stored, h.Queued)
		}
	}
	items = c.st.Remove(func(it mqtt.Queued) bool { return chosen[idOf(&it)] }, b)
	return c.Removing(append(items, c.st.RemoveStored(stored, b)...), b), nil
}

// commitRemoval commits b, which removes items from the session, and waits for the result.
func (c *Client) commitRemoval(b *store.Batch, items []mqtt.Queued) error {
	done := make(chan error, 1)
	b.Sync = true
	c.reg.commit(b, func(err error) { done <- err })
	err := <-done
	c.Lock()
	defer c.Unlock()
	if err == nil && !c.dead {
		c.st.RemovalsStored(items, c.conn != nil)
	}
	return err
}

// Discard drops the queued messages for which is returns true, with the given reason, and returns their
// number. It waits until that is stored.
func (c *Client) Discard(ctx context.Context, is func(*QueuedMessage) bool, reason mqtt.DropReason) (n int, err error) {
	err = c.edit(ctx, is, func(page []QueuedMessage) error {
		var b store.Batch
		c.Lock()
		items, err := c.take(page, &b)
		c.Unlock()
		for _, it := range items {
			c.reg.Dropped(c.key, it.Message, reason)
		}
		n += len(items)
		return errors.Join(err, c.commitRemoval(&b, items))
	})
	return n, err
}

// Errors that end a move.
var (
	errFull       = errors.New("the target queue is full, or its client may not receive the next message; the remaining messages were not moved")
	errConnecting = errors.New("the target client is just connecting; repeat the command for the remaining messages")
)

// Recipient receives the messages of queue move: a client of this node, or the link to another
// node.
type Recipient interface {
	// Room reports whether the queue takes one more message.
	Room() bool
	// Fit returns how many of the next messages may be given to it while it has Room. It may wait for another node.
	Fit(ctx context.Context, offers []Offer) (int, error)
	// Deliver is that of router.Subscriber. A message that is added to b counts as delivered.
	Deliver(now time.Time, burst *packet.Burst, d mqtt.Delivery, least mqtt.Readiness,
		b *store.Batch) (n int, flush bool)
	// Flush sends the delivered messages. Called once b is submitted.
	Flush(now time.Time)
}

// Offer describes a message for Recipient.Fit.
type Offer struct {
	Topic string
	Size  int // mqtt.Message.Size
}

// recipient returns the client with a key on any node, nil if there is none.
func (r commands) recipient(key mqtt.SessionKey) Recipient {
	if c := r.reg.Get(key); c != nil {
		return c
	}
	if r.reg.Elsewhere != nil {
		return r.reg.Elsewhere(key)
	}
	return nil
}

// move gives the queued messages for which is returns true to another client, in order and in the same
// commit. It returns their number.
func (c *Client) move(ctx context.Context, to Recipient, is func(*QueuedMessage) bool) (n int, err error) {
	err = c.edit(ctx, is, func(page []QueuedMessage) error {
		if err := c.reg.Tenants.Of(c.key.Mountpoint).AwaitCommits(ctx); err != nil { // as for a publisher
			return err
		}
		if local, is := to.(*Client); is && local.migrating() {
			return ErrMigrating
		}
		if err := c.reg.Store.Refuses(true); err != nil {
			return err
		}
		offers := make([]Offer, len(page))
		for i, h := range page {
			offers[i] = Offer{h.Message.Topic, h.Message.Size()}
		}
		fit, err := to.Fit(ctx, offers)
		if err != nil {
			return err
		}
		b := store.Batch{Admitted: true}
		c.Lock()
		items, err := c.take(page[:fit], &b)
		c.Unlock()
		now, i, stopped := time.Now(), 0, errFull
		for ; i < len(items) && to.Room(); i++ {
			it := &items[i]
			d := mqtt.Delivery{QoS: it.Delivery.QoS, Retain: it.Delivery.Retain, Moved: true}
			m := *it.Message
			m.ID = 0 // else it could be mistaken for a duplicate of a message that was routed to the recipient
			if local, is := to.(*Client); !is {
				to.Deliver(now, packet.Single(&m), d, mqtt.Offline, &b)
				c.reg.Metrics.DeliveriesHandedOver.Inc(1) // the link counts a delivery of its own
			} else if !local.deliverMoved(now, &m, d, false, &b) {
				stopped = errConnecting
				break
			}
		}
		n += i
		if i < len(items) || fit < len(page) {
			err = errors.Join(err, stopped)
		}
		if i < len(items) {
			for _, it := range c.giveBack(items[i:], &b) { // the session has ended, or the message has QoS 0
				c.reg.Dropped(c.key, it.Message, mqtt.DropOperator)
			}
		}
		err = errors.Join(err, c.commitRemoval(&b, items))
		to.Flush(now)
		retry.Sleep(ctx, c.reg.pace(c.key.Mountpoint, items))
		return err
	})
	return n, err
}

// Migrating reports whether the session is migrating to or from this node. The caller holds the lock.
func (c *Client) Migrating() bool { return c.migratingLocked() }

// migrating is migratingLocked for callers that do not hold the lock.
func (c *Client) migrating() bool {
	c.Lock()
	defer c.Unlock()
	return c.migratingLocked()
}

// Room reports whether the client's queue takes one more message.
func (c *Client) Room() bool {
	c.Lock()
	defer c.Unlock()
	if c.dead {
		return false
	}
	n, bytes := c.st.Queued()
	size, d := 2*bytes/max(n, 1), mqtt.Delivery{QoS: mqtt.AtLeastOnce} // the size of the next message is not known
	if c.online {
		return c.conn.HasRoom(1) && c.overQuota(size, &d, false) == mqtt.DropNone
	}
	return c.full(size, d, false) == mqtt.DropNone
}

// Fit implements Recipient. It returns ErrMigrating if the session has not arrived yet.
func (c *Client) Fit(_ context.Context, offers []Offer) (int, error) {
	c.Lock()
	defer c.Unlock()
	switch {
	case c.dead:
		return 0, nil
	case c.arriving():
		return 0, ErrMigrating
	}
	n, bytes := c.st.Queued()
	added := 0
	for i, x := range offers {
		fits := c.queueLimits().Fits(n+i, bytes+added, x.Size)
		added += x.Size
		if !fits || c.forbids(x.Topic) || c.full(added, mqtt.Delivery{QoS: mqtt.AtLeastOnce}, false) != mqtt.DropNone {
			return i, nil
		}
	}
	return len(offers), nil
}

// evict ends the current connection. The caller handles the will. Called with the lock held.
func (c *Client) evict(now time.Time, code mqtt.ReasonCode, reason string) {
	old := c.conn
	c.conn, c.online = nil, false
	old.Evict(now, code, reason)
	c.awaitIdle(old)
}
