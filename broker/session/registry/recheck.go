package registry

import (
	"math"
	"time"

	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/retry"
)

// A session passes on its messages of a share group when it goes offline or leaves the group, and when another member connects. Such a
// pass misses messages that are still being routed or committed, or that another node has routed by what it knew earlier. It also skips a
// session that is migrating. So each of these cases is followed by a recheck, which needs no further event.
//
// Spec: MQTT 5.0 §4.8.2.
type recheck struct {
	key    passKey
	after  uint64 // see passRequest; math.MaxUint64 = nothing is due. Guarded by passes.mu.
	delays retry.Backoff
}

// The delay of a recheck grows while rechecks follow each other. That paces messages which no connected member may receive.
const (
	recheckDelay        = 50 * time.Millisecond
	longestRecheckDelay = 8 * time.Second
)

// recheck has PassOn called soon for the messages of a share group with numbers above after. The client's lock may be held.
func (c *Client) recheck(share mqtt.Share, after uint64) {
	p, key := &c.reg.passes, passKey{c, share}
	p.mu.Lock()
	defer p.mu.Unlock()
	if x := p.rechecks[key]; x != nil {
		x.after = min(x.after, after)
		return
	}
	x := &recheck{key: key, after: after}
	p.rechecks[key] = x
	x.schedule()
}

// recheckUnsettled calls recheck for the messages that a pass cannot take now. Called without any lock.
func (c *Client) recheckUnsettled(share mqtt.Share, permanently bool, after uint64) {
	c.Lock()
	defer c.Unlock()
	if c.dead || !permanently && c.conn != nil {
		return
	}
	if c.migratingLocked() {
		c.recheck(share, after)
	} else if first := c.st.FirstUncommitted(); first != math.MaxUint64 {
		c.recheck(share, first-1)
	}
}

// recheckGroups calls recheck for all groups of an offline session with messages. Called with the lock held.
func (c *Client) recheckGroups() {
	if c.conn == nil && (c.st.Backlog().Shared || c.st.HoldsForGroup()) {
		for _, share := range c.groups() {
			c.recheck(share, 0)
		}
	}
}

func (x *recheck) schedule() {
	c := x.key.from
	time.AfterFunc(x.delays.Next(recheckDelay, longestRecheckDelay), func() { c.reg.Tenants.Of(c.key.Mountpoint).Later(x, x.run) })
}

// take returns after, and false if the recheck has ended.
func (x *recheck) take() (after uint64, due bool) {
	r := x.key.from.reg
	r.passes.mu.Lock()
	defer r.passes.mu.Unlock()
	after, x.after = x.after, math.MaxUint64
	if due = after != math.MaxUint64 && !r.isClosed(); !due {
		delete(r.passes.rechecks, x.key)
	}
	return after, due
}

func (x *recheck) run() {
	after, due := x.take()
	if !due {
		return
	}
	defer x.schedule()
	c, share := x.key.from, x.key.share
	c.Lock()
	left := !c.dead && c.st.LeftGroup() && !c.st.InGroup(share)
	offline := !c.dead && c.conn == nil
	c.Unlock()
	switch {
	case left && c.reg.timers.stopped(time.Now()): // the router may lack the other members
		c.recheck(share, after)
	case left:
		c.passOnAfter(share, true, after)
	case offline && c.reg.hasConnected(c.key.Mountpoint, share): // otherwise Collect follows
		c.passOnAfter(share, false, after)
	}
}

func (r *Registry) hasConnected(mountpoint string, share mqtt.Share) bool {
	return r.HasConnected != nil && r.HasConnected(mountpoint, share)
}
