package registry

import (
	"context"

	"github.com/lunemq/lunemq/broker/mqtt"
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
// without a lock, so concurrent changes may be seen or missed. It returns errors of the store and
// of ctx.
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
	for _, h := range items {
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
	_, err := c.reg.Store.Queue(c.key, max(after+1, first)-1, func(e store.Entry) bool {
		return e.Number <= last && ctx.Err() == nil && (e.PacketID != 0 || f(QueuedMessage{Queued: e.Queued, Stored: true}))
	})
	if err == nil {
		err = ctx.Err()
	}
	return err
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
