package registry

import (
	"maps"
	"slices"
	"sync/atomic"
	"time"

	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/retry"
	"github.com/lunemq/lunemq/broker/session"
	"github.com/lunemq/lunemq/broker/store"
)

// leftGroups continues PassOn after a restart or migration, for the share groups that a session has left. It finds them in the
// queue, one page in each task.
//
// Spec: MQTT 5.0 §4.8.2.
type leftGroups struct {
	client *Client
	st     *session.State
	groups map[mqtt.Share]bool // of the messages so far
	from   uint64              // the backlog up to this number is skipped
	after  uint64              // number of the last message that was read
	polls  retry.Backoff
	done   atomic.Bool
}

// resumePassOn starts and returns a leftGroups, or nil if the session needs none. Called with the lock held.
func (c *Client) resumePassOn(from uint64) *leftGroups {
	if !c.st.LeftGroup() {
		return nil
	}
	x := &leftGroups{client: c, st: c.st, groups: map[mqtt.Share]bool{}, from: from, after: from}
	x.schedule()
	return x
}

func (x *leftGroups) schedule() { x.client.reg.Tenants.Of(x.client.key.Mountpoint).Later(x, x.step) }

func (x *leftGroups) note(it mqtt.Queued) {
	if it.Delivery.Share != nil {
		x.groups[*it.Delivery.Share] = true
	}
}

func (x *leftGroups) step() {
	c, r := x.client, x.client.reg
	defer r.reservePage(c.key.Mountpoint)()
	var b store.Batch
	var l session.Backlog
	c.Lock()
	ended := c.dead || c.st != x.st || r.isClosed() || c.st.HasGap() // FillGap starts again
	// While timers are held, the router may lack the other members.
	waits := !ended && (r.timers.stopped(time.Now()) || c.migratingLocked())
	if !ended {
		l = c.st.Backlog()
		c.st.Each(x.note) // they may be spilled before the last step
	}
	c.Unlock()
	switch {
	case ended:
		x.done.Store(true)
		return
	case waits:
		time.AfterFunc(nextPoll(&x.polls), x.schedule)
		return
	}
	l.After = max(l.After, x.after)
	if page, _ := r.firstPage(c.key, l); page != nil { // unreadable messages stay in the session
		for _, it := range page {
			x.note(it)
		}
		x.after = page[len(page)-1].Number
		x.schedule()
		return
	}
	c.awaitCommits()
	c.Lock()
	if c.st != x.st || c.dead || c.migratingLocked() {
		c.Unlock()
		x.schedule()
		return
	}
	c.st.Each(x.note)
	left := slices.DeleteFunc(slices.Collect(maps.Keys(x.groups)), c.st.InGroup)
	unsent := c.Removing(c.st.UnsentOf(left, &b), &b)
	c.Unlock()
	flush := r.HandOver(time.Now(), c, true, unsent, &b)
	r.commit(&b, nil)
	flush()
	for _, group := range left {
		c.passOnAfter(group, true, x.from)
	}
	x.done.Store(true)
}
