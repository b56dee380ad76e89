package cluster

import (
	"time"

	"github.com/lunemq/lunemq/broker/beat"
	"github.com/lunemq/lunemq/cluster/forward/members"
	"github.com/lunemq/lunemq/cluster/handover/sessions"
)

// loop publishes what has changed at this node, and does what is due.
func (c *Cluster) loop() {
	n, watcher := c.node, members.NewWatcher(c.members, c.recovery.LinkCut)
	timer := time.NewTimer(0)
	defer timer.Stop()
	for nextSecond, minute := (time.Time{}), (time.Time{}); ; {
		changed := n.Directory.Changed() // before the view is read
		if err := c.members.Update(); err != nil {
			n.Log.Error("cluster: cannot read the log for a new member", "err", err)
		}
		select {
		case <-n.Context.Done():
			return
		case <-changed:
			continue
		case <-n.Woken():
		case <-timer.C:
		}
		now := time.Now()
		n.Tick(now)
		if !now.Before(nextSecond) {
			nextSecond = beat.Next(now, time.Second)
			n.EndIdle()
			c.local.Recount()
			watcher.Watch(now)
			c.table.Lock()
			c.table.Checkpoint()
			c.table.Unlock()
		}
		c.table.Publish()
		more := c.wills.Turn(now)
		c.recovery.Turn()
		if now.Sub(minute) > time.Minute {
			minute = now
			c.sweep(now)
		}
		if next := c.tick(now); more {
			timer.Reset(time.Millisecond)
		} else {
			timer.Reset(max(time.Millisecond, next.Sub(now)))
		}
	}
}

// tick does the work that needs the table's lock, and returns when it is due again.
func (c *Cluster) tick(now time.Time) (next time.Time) {
	c.table.Lock()
	defer c.table.Unlock()
	next = c.table.Tick(now)
	if c.sessions.Tick(now) || c.members.Parting() {
		next = now.Add(sessions.Interval)
	}
	c.remote.Turn()
	c.table.Apply()
	return next
}

// sweep frees what is no longer needed.
func (c *Cluster) sweep(now time.Time) {
	c.migrator.Sweep(now)
	c.table.Lock()
	defer c.table.Unlock()
	c.table.Sweep(now)
}
