package registry

import (
	"time"

	"github.com/lunemq/lunemq/broker/store"
)

// Reserve prepares Attach if the client is connected: the current connection may only be ended once the
// store has accepted the new session record. It returns an error if the store will refuse the record, ErrRoom or
// ledger.ErrDiskMargin. The caller commits b, and then calls Attach or Cancel, or Unreserve if the commit has failed.
func (r *Registry) Reserve(n *Connection, b *store.Batch) (err error) {
	defer func() {
		if err != nil {
			r.releaseRoom(n)
		}
	}()
	c := r.Get(n.Info.Key)
	if c == nil {
		return r.reserveRoom(n, nil)
	}
	c.Lock()
	defer c.Unlock()
	if err := r.reserveRoom(n, c); err != nil {
		return err
	}
	if c.dead || c.conn == nil || !n.MayHave(c.st.Principal, c.st.Owned) { // Attach decides
		return nil
	}
	n.reservation = r.reservations.Add(1)
	kept, persistent := c.st.Kept(), n.Expiry > 0
	if !kept && !persistent { // nothing to store
		return nil
	}
	if err := r.Store.Refuses(!kept); err != nil || !kept {
		return err
	}
	rec := c.st.Record()
	if persistent && !n.CleanStart && c.st.Persistent() && n.Continues(c.st.Principal) { // it is resumed; Attach stores another user
		u := c.st.User()
		u.Principal, u.Owned, u.Grants, u.Limits = n.Info.Principal, n.Owns, n.Info.Grants().Encode(), uint32(n.Override)
		rec.Username, rec.Expiry = u.Encode(), n.Expiry
		n.session = c.st
	}
	n.record = c.st.PutAs(b, rec)
	b.Sync = true
	return nil
}

// Unreserve frees what is charged for a connection that Attach will not get.
func (r *Registry) Unreserve(n *Connection) {
	r.releaseRoom(n)
	r.Lifecycle.Release(n.Tracked)
}

// Cancel is Unreserve after a Reserve that was committed. It also restores the session record.
func (r *Registry) Cancel(n *Connection) {
	defer r.Unreserve(n)
	c := r.Get(n.Info.Key)
	if c == nil || n.session == nil {
		return
	}
	var b store.Batch
	c.Lock()
	if !c.dead && c.conn != nil && c.st == n.session {
		c.st.PutRecord(&b, false)
	}
	c.Unlock()
	r.commit(&b, nil)
}

// Expiry returns the session expiry interval, 0 if the session has ended.
func (c *Client) Expiry() time.Duration {
	c.Lock()
	defer c.Unlock()
	if c.dead {
		return 0
	}
	return c.st.Expiry
}

// ShortenExpiry sets a shorter session expiry interval than Attach has, and waits for the commit. Nothing happens if the client has
// another connection than a.
func (c *Client) ShortenExpiry(a Attachment, expiry time.Duration) error {
	var b store.Batch
	done := make(chan error, 1)
	c.Lock()
	if c.Attached(a) {
		c.setExpiry(expiry, &b)
		c.st.PutRecord(&b, true)
		c.Account()
	}
	c.reg.commit(&b, func(err error) { done <- err }) // ahead of the record of the next connection
	c.Unlock()
	return <-done
}

// setExpiry sets the session expiry interval. Other nodes are told if the session becomes persistent or
// stops being persistent. Called with the lock held.
func (c *Client) setExpiry(expiry time.Duration, b *store.Batch) {
	persistent := c.st.Persistent()
	c.st.Expiry = expiry
	if c.reg.Subscribe == nil || persistent == c.st.Persistent() {
		return
	}
	if persistent {
		c.expireAhead(nil)
	}
	for _, sub := range c.st.Subscriptions() {
		c.holdRoute(sub, b)
		c.reg.Subscribe(c, sub)
	}
}
