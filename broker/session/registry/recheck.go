package registry

import (
	"math"
	"time"

	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/retry"
)

// A session passes on its messages of a share group when it goes offline or leaves the group, and when another member connects. Such a
// pass misses messages that are still being routed or committed, or that another node has routed by what it knew earlier. It also skips a
// session that is migrating. So each of these cases is followed by a recheck, which needs no further event. A client has at most one,
// however many groups it is in.
//
// Spec: MQTT 5.0 §4.8.2.
type recheck struct {
	client *Client
	after  uint64 // see passRequest; math.MaxUint64 = nothing is due. Guarded by passes.mu.
	delays retry.Backoff
	scan   *leftGroups // of the last run; may be nil
}

// The delay of a recheck grows while rechecks follow each other. That paces messages which no connected member may receive.
const (
	recheckDelay        = 50 * time.Millisecond
	longestRecheckDelay = 8 * time.Second
)

// recheck has PassOn called soon for the messages with numbers above after. The client's lock may be held.
func (c *Client) recheck(after uint64) {
	p := &c.reg.passes
	p.mu.Lock()
	defer p.mu.Unlock()
	if x := p.rechecks[c]; x != nil {
		x.after = min(x.after, after)
		return
	}
	x := &recheck{client: c, after: after}
	p.rechecks[c] = x
	x.schedule()
}

// recheckUnsettled calls recheck for the messages that a pass cannot take now. Called without any lock.
func (c *Client) recheckUnsettled(permanently bool, after uint64) {
	c.Lock()
	defer c.Unlock()
	switch {
	case c.dead || !permanently && c.conn != nil:
	case c.migratingLocked():
		c.recheck(after)
	default:
		c.recheckUncommitted()
	}
}

// recheckUncommitted calls recheck for the messages whose commits have not completed. Called with the lock held.
func (c *Client) recheckUncommitted() {
	if first := c.st.FirstUncommitted(); first != math.MaxUint64 {
		c.recheck(first - 1)
	}
}

// waitsForGroups reports whether the client is offline, and may have messages that other members can take. Called with the lock held.
func (c *Client) waitsForGroups() bool {
	return c.conn == nil && (c.st.Backlog().Shared || c.st.HoldsForGroup())
}

func (x *recheck) schedule() {
	c := x.client
	time.AfterFunc(x.delays.Next(recheckDelay, longestRecheckDelay), func() { c.reg.Tenants.Of(c.key.Mountpoint).Later(x, x.run) })
}

// take returns after, and false if the recheck has ended.
func (x *recheck) take() (after uint64, due bool) {
	r := x.client.reg
	r.passes.mu.Lock()
	defer r.passes.mu.Unlock()
	after, x.after = x.after, math.MaxUint64
	if due = after != math.MaxUint64 && !r.isClosed(); !due {
		delete(r.passes.rechecks, x.client)
	}
	return after, due
}

func (x *recheck) run() {
	if x.scan != nil && !x.scan.done.Load() {
		x.schedule()
		return
	}
	after, due := x.take()
	if !due {
		return
	}
	defer x.schedule()
	c := x.client
	var groups []mqtt.Share
	c.Lock()
	switch {
	case c.dead:
	case c.migratingLocked():
		c.recheck(after)
	default:
		if c.st.LeftGroup() {
			c.recheckUncommitted()
		}
		x.scan = c.resumePassOn(after)
		if c.waitsForGroups() {
			groups = c.groups()
		}
	}
	c.Unlock()
	for _, share := range groups {
		if c.reg.hasConnected(c.key.Mountpoint, share) { // otherwise Collect follows
			c.passOnAfter(share, false, after)
		}
	}
}

func (r *Registry) hasConnected(mountpoint string, share mqtt.Share) bool {
	return r.HasConnected != nil && r.HasConnected(mountpoint, share)
}
