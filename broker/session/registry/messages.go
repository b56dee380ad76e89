package registry

import (
	"context"

	"github.com/lunemq/lunemq/broker/admin"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/session"
	"github.com/lunemq/lunemq/broker/store"
)

// QueuedMessage is a message in a session, queued or in flight.
type QueuedMessage struct {
	mqtt.Queued
	Inflight bool // sent or being sent, and not acknowledged
	Stored   bool // only in the store
}

// Messages calls f for each message of the session until f returns false: first those in flight,
// then the queue in order. Messages that are only in the store are read from there. f is called
// without a lock, so concurrent changes may be seen or missed, and the end of the session may
// end the calls. It returns errors of the store, of ctx and of admin.Reserve.
func (c *Client) Messages(ctx context.Context, f func(QueuedMessage) bool) error {
	return c.messagesFrom(ctx, 0, f)
}

// messagesFrom is Messages, but may leave out the stored messages with a number below first.
func (c *Client) messagesFrom(ctx context.Context, first uint64, f func(QueuedMessage) bool) error {
	var items []QueuedMessage
	c.Lock()
	if c.dead {
		c.Unlock()
		return nil
	}
	inflight := c.st.Inflight()
	c.st.Each(func(it mqtt.Queued) {
		items = append(items, QueuedMessage{Queued: it, Inflight: len(items) < inflight})
	})
	after, unread := c.st.Unread()
	last, spilled := c.st.Number(), c.st.Spilled()
	c.Unlock()
	for i, h := range items {
		items[i] = QueuedMessage{} // nothing is charged for a message that has left the session
		if i%session.LoadPage == session.LoadPage-1 && c.hasEnded() {
			return nil
		}
		if h.Inflight && spilled[h.Number] {
			if _, err := c.reg.Store.Queue(c.key, h.Number-1, func(e store.Entry) bool {
				if e.Number == h.Number {
					h.Message = e.Message
				}
				return false
			}); err != nil {
				return err
			}
		}
		if !f(h) {
			return nil
		}
	}
	if unread == 0 {
		return nil
	}
	if err := c.reg.barrier(ctx); err != nil {
		return err
	}
	return c.storedMessages(ctx, max(after+1, first)-1, last, f)
}

func (c *Client) hasEnded() bool {
	c.Lock()
	defer c.Unlock()
	return c.dead
}

// storedMessages calls f for the queued messages in the store above a number and up to last. It reads a page before it calls f,
// which may be slow: an open read would keep deleted data on disk.
func (c *Client) storedMessages(ctx context.Context, after, last uint64, f func(QueuedMessage) bool) error {
	var reserved int64
	defer func() { admin.Memory(ctx).Release(reserved) }()
	for more := true; more; {
		var page []mqtt.Queued
		var bytes int64
		more = false
		_, err := c.reg.Store.Queue(c.key, after, func(e store.Entry) bool {
			if e.Number > last {
				return false
			}
			if e.PacketID == 0 {
				page, bytes = append(page, e.Queued), bytes+int64(e.Message.Size())
			}
			after, more = e.Number, len(page) == session.LoadPage || bytes >= session.LoadBytes
			return !more
		})
		if err != nil {
			return err
		}
		if bytes > reserved {
			if err := admin.Reserve(ctx, bytes-reserved); err != nil {
				return err
			}
			reserved = bytes
		}
		for _, it := range page {
			if ctx.Err() != nil || !f(QueuedMessage{Queued: it, Stored: true}) {
				return ctx.Err()
			}
		}
	}
	return ctx.Err()
}

// barrier waits until all previous commits can be read.
func (r *Registry) barrier(ctx context.Context) error {
	done := make(chan error, 1)
	r.Store.Commit(&store.Batch{}, func(err error) { done <- err })
	select {
	case err := <-done:
		return err
	case <-ctx.Done():
		return ctx.Err()
	}
}
