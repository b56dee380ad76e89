package registry

import (
	"errors"
	"time"

	"github.com/lunemq/lunemq/broker/hook"
	"github.com/lunemq/lunemq/broker/limits/tenancy"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/acl"
	"github.com/lunemq/lunemq/broker/session"
	"github.com/lunemq/lunemq/broker/store"
)

// forbids reports whether a plugin keeps messages with a topic name from the client, so that they take no room in
// its queue. The session checks each message again before it is sent. Called with the lock held.
func (c *Client) forbids(topic string) bool {
	switch {
	case !c.reg.Chain().FiltersDeliveries() || c.dead || c.arriving():
		return false
	case c.info != nil:
		return !c.info.MayReceive(topic)
	}
	return c.reg.MightReceive != nil && !c.reg.MightReceive(c.key, c.st.Principal.Username(), c.st.Grants, topic)
}

// MayReceive implements router.Restricted: it reports whether plugins permit the client to receive messages with a topic name.
func (c *Client) MayReceive(topic string) bool {
	c.Lock()
	defer c.Unlock()
	return !c.forbids(topic)
}

// ReplaceGrants gives new permissions to the connection a, to its session and to its will. Called with the lock held.
func (c *Client) ReplaceGrants(a Attachment, g *acl.Grants) {
	if !c.Attached(a) {
		return
	}
	c.info.SetGrants(g)
	c.st.Grants = g
	var b store.Batch
	if c.will != nil && c.will.Message.Permit != nil {
		permit := *c.will.Message.Permit
		permit.Grants = g.Encode()
		c.setWill(c.will.WithPermit(&permit), &b)
	}
	c.Account()
	c.st.PutRecord(&b, true)
	c.reg.commit(&b, nil) // the record is written again when the client disconnects
}

// NoteEnded is session.State.NoteEnded, and stores the result ahead of the removal of the subscription. Called with the lock held.
func (c *Client) NoteEnded(now time.Time, sent string, sub mqtt.Subscription, revoked bool) {
	if c.st.NoteEnded(now, sent, sub, revoked) {
		c.StoreRecord()
	}
}

// EndSeries is the state of NoteEndedInSeries. The zero value begins a series.
type EndSeries struct {
	stored   bool   // the record was stored for one subscription
	unstored bool   // the stored record is not exact
	open     uint32 // number of the record that allows for further subscriptions; 0 = none
}

// NoteEndedInSeries is NoteEnded for one of many subscriptions. The record may be large, so it is not stored for each: the second time,
// it says that further ones may have ended. The caller calls FinishSeries after the last one.
func (c *Client) NoteEndedInSeries(now time.Time, sent string, sub mqtt.Subscription, revoked bool, x *EndSeries) {
	switch {
	case !c.st.NoteEnded(now, sent, sub, revoked):
	case revoked && !c.st.MayHold(sub):
		x.unstored = true
	case !x.stored:
		x.stored = true
		c.StoreRecord()
	case x.open == 0 || x.open != c.st.LastPut():
		c.st.WithUnknownEnded(c.StoreRecord)
		x.open, x.unstored = c.st.LastPut(), true
	}
}

// FinishSeries stores the exact record. Called with the lock held.
func (c *Client) FinishSeries(x *EndSeries) {
	if x.unstored {
		c.StoreRecord()
	}
}

// AwaitRewrite is called before one of a few goroutines ends a session, or stores its record or will again. It may do that for all
// sessions of a tenant, so it calls tenancy.Account.AwaitBackground. Called without any lock.
func (c *Client) AwaitRewrite() {
	a, units := c.reg.Tenants.Of(c.key.Mountpoint), 1
	if !a.BackgroundWaits() {
		return
	}
	c.Lock()
	if !c.dead && c.HasLargeRecords(true) {
		units = tenancy.BackgroundPage
	}
	c.Unlock()
	a.AwaitBackground(c.reg.Abandoned(), units)
}

// Refused gives messages of share groups that the client may not receive to other members, see session.Drop.ForOtherMember.
// Called without any lock.
func (c *Client) Refused(now time.Time, items []mqtt.Queued) {
	for len(items) > 0 {
		var b store.Batch
		c.Lock()
		page := items
		if c.dead || c.st.Recorded() {
			page = items[:session.CommitPage(items)]
		}
		items = items[len(page):]
		if !c.dead {
			for _, it := range page {
				c.st.Complete(it, &b)
			}
			page = c.Leaving(page, mqtt.DropNoPermission, &b)
		}
		c.Unlock()
		flush := c.reg.HandOverOrDrop(now, c, page, mqtt.DropNoPermission, &b)
		c.reg.commit(&b, nil)
		flush()
	}
}

// RequestCheck calls session.State.RequestCheck, and has the result stored and checked. The caller holds the lock.
func (c *Client) RequestCheck() {
	c.st.RequestCheck()
	c.endedChanged(true)
}

// BeginCheck is session.State.RequestCheck for a caller that makes the check itself, so that the request follows a session that migrates
// meanwhile. It returns the number for CompleteCheck, and an error if it is too late for that. Called without the lock.
func (c *Client) BeginCheck() (number uint64, err error) {
	c.Lock()
	defer c.Unlock()
	if err := c.leaving(); err != nil {
		return 0, err
	}
	c.st.RequestCheck()
	return c.st.RequestedCheck(), nil
}

// DeferCheck is RequestCheck, and returns once that is stored. If outdated is not nil, that connection is closed under the same
// lock, so that it cannot make the check. It fails if the session is leaving or has left this node, or if the store does.
// Called without the lock.
func (c *Client) DeferCheck(now time.Time, outdated *hook.Client) error {
	stored := make(chan error, 1)
	request := func() {
		if err := c.leaving(); err != nil {
			stored <- err
			return
		}
		c.RequestCheck()
		b := c.record()
		b.Sync = true
		c.reg.commit(b, func(err error) { stored <- err })
	}
	closes := func(x *Client) bool {
		if x != c || c.info != outdated {
			return false
		}
		request()
		return true
	}
	if outdated == nil || !c.reg.disconnect(now, c.key, closes, mqtt.AdministrativeAction, false, nil) {
		c.Lock()
		request()
		c.Unlock()
	}
	return <-stored
}

// CompleteCheck is session.State.CompleteCheck. by, unless it is nil, is the connection whose rights were checked, and the session must still
// have it. Called without the lock.
func (c *Client) CompleteCheck(by *hook.Client, number uint64) {
	c.Lock()
	defer c.Unlock()
	if c.dead || by != nil && (c.conn == nil || c.info != by) || !c.st.CompleteCheck(number) {
		return
	}
	c.StoreRecord()
	if c.online && c.st.Restricted() { // the request may have made it so
		c.conn.Recheck()
	}
}

var errLeft = errors.New("the session has just ended, or has moved to another node; try again")

// leaving returns an error if a change of the session may not reach the node that has it next. Called with the lock held.
func (c *Client) leaving() error {
	switch {
	case c.dead:
		return errLeft
	case c.migratingLocked():
		return ErrMigrating
	}
	return nil
}
