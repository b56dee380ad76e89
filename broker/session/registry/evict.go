package registry

import (
	"sync"
	"time"

	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/retry"
	"github.com/lunemq/lunemq/broker/session"
	"github.com/lunemq/lunemq/broker/store"
)

// evictions has the clients whose oldest messages are to be dropped. Those may be only in the store, for which no delivery
// waits, so a goroutine drops them. Safe for concurrent use.
type evictions struct {
	mu      sync.Mutex // a leaf
	clients []*Client
	running bool
}

// evictionsOf returns the evictions of a mountpoint. Each tenant has its own, because it decides how long a round takes.
func (r *Registry) evictionsOf(mountpoint string) *evictions {
	if r.Tenants.Of(mountpoint) == nil {
		return &r.evictions
	}
	e, found := r.tenantEvictions.Load(mountpoint)
	if !found {
		e, _ = r.tenantEvictions.LoadOrStore(mountpoint, new(evictions))
	}
	return e.(*evictions)
}

// evictionPause is the longest time between two rounds, while the oldest messages are being committed or migrated.
const evictionPause = 16 * time.Millisecond

// requestEviction has old messages dropped until the queue is within its limits, and has not grown beyond a quota. Called
// with the lock held.
func (c *Client) requestEviction(full mqtt.DropReason) {
	x, e := c.messages, c.reg.evictionsOf(c.key.Mountpoint)
	if full != mqtt.DropQueueFull {
		x.quota = full
	}
	if x.evicting {
		return
	}
	x.evicting = true
	e.mu.Lock()
	defer e.mu.Unlock()
	e.clients = append(e.clients, c)
	if !e.running {
		e.running = true
		go c.reg.runEvictions(e)
	}
}

// next returns the clients of the next round. If there are none, the goroutine must end.
func (e *evictions) next(unfinished []*Client) []*Client {
	e.mu.Lock()
	defer e.mu.Unlock()
	all := append(unfinished, e.clients...)
	e.clients, e.running = nil, len(all) > 0
	return all
}

// runEvictions drops one page of each client in turn.
func (r *Registry) runEvictions(e *evictions) {
	var polls retry.Backoff
	for round := e.next(nil); len(round) > 0; {
		var unfinished []*Client
		progress := false
		for _, c := range round {
			if r.isClosed() {
				return
			}
			drops, done := c.evictPage(c.oldestStored())
			for _, d := range drops {
				r.Dropped(c.key, d.Item.Message, d.Reason)
			}
			if len(drops) > 0 {
				progress = true
				c.Flush(time.Now()) // the queue has another head
			}
			if !done {
				unfinished = append(unfinished, c)
			}
		}
		if progress {
			polls.Reset()
		} else if len(unfinished) > 0 {
			retry.SleepUnless(r.closed, polls.Next(time.Millisecond, evictionPause))
		}
		round = e.next(unfinished)
	}
}

// oldestPage is the beginning of a backlog.
type oldestPage struct {
	of      *session.State // nil = nothing was read
	after   uint64
	entries []store.Entry
	failed  bool // the store lacks the messages, or cannot be read
}

// oldestStored reads about as many messages as must be dropped, if the oldest ones are only in the store.
func (c *Client) oldestStored() (p oldestPage) {
	c.Lock()
	if c.dead || c.migratingLocked() || c.st.Queue.Len() > 0 || c.queued() == 0 || c.st.AtGap() {
		c.Unlock()
		return p
	}
	l, bytes := c.st.Backlog(), c.messages.overflow
	committed := l.Before > c.st.Number()
	p.of, p.after = c.st, l.After
	c.Unlock()
	if bytes == 0 || bytes > session.LoadBytes {
		bytes = session.LoadBytes
	}
	_, err := c.reg.Store.Queue(c.key, l.After, func(e store.Entry) bool {
		if e.Number >= l.Before {
			return false
		}
		p.entries = append(p.entries, e)
		if e.PacketID == 0 {
			bytes -= int64(e.Message.Size())
		} else { // it is only skipped
			p.entries[len(p.entries)-1].Message = nil
		}
		return bytes > 0
	})
	p.failed = err != nil || committed && p.entries == nil
	return p
}

// evictPage removes the oldest messages from memory, or else those of p. done reports that no more need to be removed.
func (c *Client) evictPage(p oldestPage) (drops []session.Drop, done bool) {
	var b store.Batch
	c.Lock()
	defer c.Unlock()
	if !c.dead && c.migratingLocked() {
		return nil, false
	}
	if after, _ := c.st.Unread(); c.st != p.of || after != p.after || c.st.Queue.Len() > 0 {
		p = oldestPage{}
	}
	why := c.mustEvict()
	for ; why != mqtt.DropNone && len(drops) < editPage; why = c.mustEvict() {
		it, ok := c.st.RemoveOldest(&b)
		for ; !ok && len(p.entries) > 0; p.entries = p.entries[1:] {
			it, ok = p.entries[0].Queued, c.st.RemoveOldestStored(&p.entries[0], &b)
		}
		if !ok {
			break
		}
		drops = append(drops, session.Drop{Item: it, Reason: why})
		if it.Message.Retain {
			c.st.MissedRetained()
		}
	}
	c.reg.commit(&b, nil)
	if why != mqtt.DropNone && !p.failed {
		return drops, false
	}
	x := c.messages
	if why == mqtt.DropNone && x.quota == mqtt.DropNone { // new messages may be larger than those that they replace
		c.setCharge(c.reg.pools.overflow, &x.overflow, 0)
	}
	x.evicting, x.quota = false, mqtt.DropNone
	return drops, true
}

// mustEvict returns the reason for which the oldest queued message must be dropped, if any. Called with the lock held.
func (c *Client) mustEvict() mqtt.DropReason {
	c.settle()
	switch n, bytes := c.st.Queued(); {
	case c.dead || n == 0:
	case !c.queueLimits().Fits(n-1, bytes, 0):
		return mqtt.DropQueueFull
	case c.messages.overflow > 0:
		return c.messages.quota
	}
	return mqtt.DropNone
}
