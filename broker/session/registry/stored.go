package registry

import (
	"slices"
	"sync"
	"time"

	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/retry"
	"github.com/lunemq/lunemq/broker/session"
	"github.com/lunemq/lunemq/broker/store"
)

// pages reads the messages of a backlog in order, and calls f with each page until it returns false. f may keep the
// page. It sees the store as it was before the first call of f.
func (r *Registry) pages(key mqtt.SessionKey, l session.Backlog, f func(page []mqtt.Queued) bool) error {
	var page []mqtt.Queued
	bytes, left := 0, l.Messages
	_, err := r.Store.Queue(key, l.Start(), func(e store.Entry) bool {
		if e.Number >= l.Before {
			return false
		}
		if !l.Has(&e) {
			return true
		}
		page, bytes, left = append(page, e.Queued), bytes+e.Message.Size(), left-1
		if len(page) < session.LoadPage && bytes < session.LoadBytes {
			return left > 0
		}
		full := page
		page, bytes = nil, 0
		return f(full) && left > 0
	})
	if len(page) > 0 {
		f(page)
	}
	return err
}

// firstPage reads the first page of a backlog; nil = it is empty.
func (r *Registry) firstPage(key mqtt.SessionKey, l session.Backlog) (page []mqtt.Queued, err error) {
	err = r.pages(key, l, func(p []mqtt.Queued) bool { page = p; return false })
	return page, err
}

// pace returns how long a task must pause that gives other sessions these stored messages.
func (r *Registry) pace(mountpoint string, items []mqtt.Queued) time.Duration {
	if r.Pace == nil {
		return 0
	}
	return r.Pace(mountpoint, sizeOf(items))
}

// commonPages is the number of pages of backlogs that all mountpoints outside tenants pass on at a time, for each of two purposes.
const commonPages = 8

// reservePage waits until a task of tenancy.Account.Later may have a page in memory. A tenant runs one such task at a time anyway.
func (r *Registry) reservePage(mountpoint string) (release func()) {
	if r.Tenants.Of(mountpoint) != nil {
		return func() {}
	}
	r.passing.Lock()
	return r.passing.Unlock
}

// readEnded handles the backlog of a session that has ended. It must be called before b, which deletes the session, is
// submitted, and without any lock. The messages are only counted, unless hooks or share groups need them. Then the first
// page is added to f, and b keeps the others stored until they follow in the background, after finish.
func (r *Registry) readEnded(c *Client, f *followUp, b *store.Batch) {
	deletes := func(op store.Op) bool { return op.Kind == store.DeleteSession && op.Key == c.key }
	if f.follows != nil && slices.ContainsFunc(b.Ops, deletes) { // the end of an earlier session has yet to read that queue
		retry.SleepUnless(f.follows, 2*longestHandOverWait) // the caller may be a hook for which that waits
	}
	l := f.unread
	if l.Messages == 0 {
		return
	}
	if !l.Shared && !r.Chain().HasOnMessageDrop() {
		r.countUnread(c.key, l.Messages)
		return
	}
	var first []mqtt.Queued
	if r.Tenants.Of(c.key.Mountpoint) == nil { // a tenant has memory for one page, however many of its sessions end
		var err error
		first, err = r.firstPage(c.key, l)
		f.sort(first)
		if len(first) == 0 && err == nil || len(first) == l.Messages {
			r.countUnread(c.key, l.Messages-len(first))
			return
		}
	}
	x, stored := r.keepEnded(c.key, f, first, b), make(chan error, 1)
	b.Then(func(err error) { stored <- err })
	f.finished = func() {
		left := l.Messages - len(first)
		if <-stored == nil && r.passOnEnded(x, func(n int) { left -= n }) {
			r.countUnread(c.key, left)
		} else {
			r.Metrics.DeliveriesHandedOver.Inc(int64(left))
		}
	}
}

// sort adds messages of a session that has ended to those that are dropped or go to other members of their share groups.
func (f *followUp) sort(items []mqtt.Queued) {
	for _, it := range items {
		if it.Delivery.Share != nil {
			f.moved = append(f.moved, it)
		} else {
			f.dropped = append(f.dropped, it)
		}
	}
}

// nextPoll returns the pause before a condition without a signal, such as room at the members of a share group, is checked again.
func nextPoll(b *retry.Backoff) time.Duration { return b.Next(time.Millisecond, time.Second) }

// countUnread counts n messages of a session that has ended as dropped.
func (r *Registry) countUnread(key mqtt.SessionKey, n int) {
	r.CountDrops(mqtt.DropSessionEnded, n)
	if a := r.Tenants.Of(key.Mountpoint); a != nil {
		a.Dropped.Add(int64(n))
	}
}

// isClosed reports whether background work must stop.
func (r *Registry) isClosed() bool {
	select {
	case <-r.closed:
		return true
	default:
		return false
	}
}

// passes has the share groups for which a pass runs, with the call that it must make next. Safe for
// concurrent use.
type passes struct {
	mu   sync.Mutex // a leaf
	next map[passKey]passRequest
	full map[groupKey]time.Time // when a pass has last found the members of a group without room

	rechecks map[*Client]*recheck
}

type groupKey struct {
	mountpoint  string
	share       mqtt.Share
	permanently bool
}

// takers is allTakers for a pass. A group may have thousands of passes, so one that has waited accepts the recent finding of another.
func (r *Registry) takers(x *pass) (connected, ready bool) {
	p, key := &r.passes, groupKey{x.key.from.key.Mountpoint, x.key.share, x.kind == passPermanently}
	p.mu.Lock()
	at, found := p.full[key]
	p.mu.Unlock()
	if found && time.Since(at) < x.wait/2 {
		return true, false
	}
	connected, ready = r.allTakers(key.mountpoint, key.share, key.permanently)
	p.mu.Lock()
	defer p.mu.Unlock()
	if connected && !ready {
		p.full[key] = time.Now()
	} else {
		delete(p.full, key)
	}
	return connected, ready
}

type passKey struct {
	from  *Client
	share mqtt.Share
}

// passKind is a kind of call of passOn. A greater one includes a smaller one.
type passKind uint8

const (
	noPass passKind = iota
	passToConnected
	passPermanently
)

// passRequest asks for a pass over the messages in memory, and those of the backlog with numbers above after.
type passRequest struct {
	kind  passKind
	after uint64
}

// request notes a call, and reports whether a pass must be started for it.
func (p *passes) request(key passKey, x passRequest) (start bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	old, running := p.next[key]
	if old.kind != noPass {
		x = passRequest{max(old.kind, x.kind), min(old.after, x.after)}
	}
	p.next[key] = x
	return !running
}

// take returns the next call. After noPass the pass must end.
func (p *passes) take(key passKey) passRequest {
	p.mu.Lock()
	defer p.mu.Unlock()
	x := p.next[key]
	p.next[key] = passRequest{}
	if x.kind == noPass {
		delete(p.next, key)
		delete(p.full, groupKey{key.from.key.Mountpoint, key.share, false})
		delete(p.full, groupKey{key.from.key.Mountpoint, key.share, true})
	}
	return x
}

// PassOn gives the messages of a share group in the client's backlog to other members, in the background. It continues
// what HandOver does for the messages in memory, also for those that found no room. Connected members get them as fast as they take them. Unless
// permanently is set, only these get messages, and only while the client is offline. Called without any lock.
//
// Spec: MQTT 5.0 §4.8.2.
func (c *Client) PassOn(share mqtt.Share, permanently bool) { c.passOnAfter(share, permanently, 0) }

// passOnAfter is PassOn without the part of the backlog up to a message number.
func (c *Client) passOnAfter(share mqtt.Share, permanently bool, after uint64) {
	c.recheckUnsettled(permanently, after)
	if _, ok := c.sharedBacklog(share, permanently); !ok && !c.keepsUnsent(share, permanently) {
		return
	}
	p, key, x := &c.reg.passes, passKey{c, share}, passToConnected
	if permanently {
		x = passPermanently
	}
	if p.request(key, passRequest{x, after}) {
		(&pass{key: key}).schedule()
	}
}

// pass is the progress of PassOn. Each page is a task of its own, so that the many groups of a tenant need only one goroutine.
type pass struct {
	key   passKey
	kind  passKind
	after uint64        // number of the last message that is dealt with
	wait  time.Duration // until the next page
	polls retry.Backoff // while no member has room
}

func (x *pass) schedule() {
	c := x.key.from
	c.reg.Tenants.Of(c.key.Mountpoint).Later(x, func() {
		for x.kind == noPass || !c.passOn(x) {
			if x.kind != noPass { // a migration may have interrupted it
				c.recheckUnsettled(x.kind == passPermanently, x.after)
			}
			next := c.reg.passes.take(x.key)
			*x = pass{key: x.key, kind: next.kind, after: next.after}
			if x.kind == noPass {
				return
			}
		}
		if x.wait > 0 {
			time.AfterFunc(x.wait, x.schedule)
		} else {
			x.schedule()
		}
	})
}

// sharedBacklog returns the client's backlog, and whether passOn may take messages from it.
func (c *Client) sharedBacklog(share mqtt.Share, permanently bool) (l session.Backlog, ok bool) {
	c.Lock()
	defer c.Unlock()
	if !c.mayPassOn(share, permanently) {
		return l, false
	}
	l = c.st.Backlog()
	return l, l.Shared && l.Messages > 0
}

// keepsUnsent reports whether the client has messages in memory that other members of a share group may take.
func (c *Client) keepsUnsent(share mqtt.Share, permanently bool) bool {
	c.Lock()
	defer c.Unlock()
	return c.mayPassOn(share, permanently) && c.st.HasUnsent(share)
}

// mayPassOn reports whether the messages of a share group may leave the session: permanently as long as it is no member, and otherwise
// while it is offline. Called with the lock held.
func (c *Client) mayPassOn(share mqtt.Share, permanently bool) bool {
	switch {
	case c.dead || c.migratingLocked():
		return false
	case permanently:
		return !c.st.InGroup(share)
	}
	return c.conn == nil
}

// passOn handles the next page for PassOn, and reports whether more may follow. The page leaves the session in the commit
// that stores it for the other members.
func (c *Client) passOn(x *pass) (more bool) {
	r, share, permanently := c.reg, x.key.share, x.kind == passPermanently
	l, ok := c.sharedBacklog(share, permanently)
	resident := !permanently && c.keepsUnsent(share, false)
	if !ok && !permanently && !resident || r.isClosed() {
		return false
	}
	var connected, ready bool
	if ok || resident {
		connected, ready = r.takers(x)
	}
	if !connected && !permanently && r.hasConnected(c.key.Mountpoint, share) { // if that member is back at once, its route does not change
		c.recheck(x.after)
	}
	if resident && ready {
		if c.giveUnsent(time.Now(), share) {
			x.polls.Reset()
			x.wait = 0
			return true
		}
		connected, ready = r.takers(x) // the members may just have become full
	}
	if connected && !ready || ok && permanently && r.movesWait(c.key.Mountpoint, share) {
		x.wait = nextPoll(&x.polls)
		return true
	}
	x.polls.Reset()
	x.wait = 0
	if ok {
		defer r.reservePage(c.key.Mountpoint)()
		if r.isClosed() {
			return false
		}
		l, ok = c.sharedBacklog(share, permanently) // it may have changed during the wait
	}
	l.After = max(l.After, x.after)
	var page []mqtt.Queued
	if ok {
		page, _ = r.firstPage(c.key, l) // unreadable messages stay in the session
	}
	if page == nil {
		return permanently && c.passLoaded(share)
	}
	last := page[len(page)-1].Number
	page = slices.DeleteFunc(page, func(it mqtt.Queued) bool { return it.Delivery.Share == nil || *it.Delivery.Share != share })
	x.wait = r.pace(c.key.Mountpoint, page)
	moved, left, err := c.passPage(page, share, permanently)
	if moved == 0 || left == 0 { // otherwise the members were full
		x.after = last
	}
	return err == nil && (moved > 0 || left == 0 || connected)
}

// allTakers is Takers for the whole cluster.
func (r *Registry) allTakers(mountpoint string, share mqtt.Share, permanently bool) (connected, ready bool) {
	connected, ready = r.Takers(mountpoint, share, permanently)
	if ready || r.RemoteTakers == nil {
		return connected, ready
	}
	elsewhere, ready := r.RemoteTakers(mountpoint, share, permanently)
	return connected || elsewhere, ready
}

// Takers reports whether a share group has a member that is connected to this node, and whether one of these has less than a page
// queued. For messages that must leave their member permanently, one that stores them only needs room. Called without any lock.
func (r *Registry) Takers(mountpoint string, share mqtt.Share, permanently bool) (connected, ready bool) {
	if r.Members == nil {
		return false, false
	}
	for _, c := range r.Members(mountpoint, share) {
		c.Lock()
		if c.online && !c.dead {
			n, bytes := c.st.Queued()
			short := n < session.LoadPage && bytes < session.LoadBytes && (permanently || c.belowHalf(1)) || permanently && c.st.Recorded()
			connected, ready = true, ready || (n == 0 || short && c.conn.HasRoom(1)) && !c.leavesOnDisk()
		}
		c.Unlock()
	}
	return connected, ready
}

// Collect gives the messages of a share group's offline members to connected ones, in the background. It does not block.
//
// Spec: MQTT 5.0 §4.8.2.
func (r *Registry) Collect(mountpoint string, share mqtt.Share) {
	type task struct {
		r     *Registry
		share mqtt.Share
	}
	r.Tenants.Of(mountpoint).Later(task{r, share}, func() {
		for _, c := range r.Members(mountpoint, share) {
			c.GiveToConnected(time.Now(), share)
		}
	})
}

// GiveToConnected is Collect for one member. Its messages in memory have left when it returns. Called without any lock.
func (c *Client) GiveToConnected(now time.Time, share mqtt.Share) {
	c.giveUnsent(now, share)
	c.PassOn(share, false)
}

// giveUnsent gives an offline client's messages in memory to the connected members of their share group, as far as these have room. It
// reports whether any has left.
func (c *Client) giveUnsent(now time.Time, share mqtt.Share) (moved bool) {
	c.awaitCommits()
	var b store.Batch
	var unsent []mqtt.Queued
	c.Lock()
	if !c.dead && !c.online && !c.migratingLocked() { // else they migrate with the session
		unsent = c.Removing(c.st.Unsent(&share, &b), &b)
	}
	c.Unlock()
	flush := c.reg.HandOver(now, c, false, unsent, &b)
	moved = c.removed(&b) > 0
	if !b.Empty() {
		c.reg.commit(&b, nil)
	}
	flush()
	return moved
}

// removed returns the number of messages that a batch removes from the client's stored session.
func (c *Client) removed(b *store.Batch) (n int) {
	for i := range b.Ops {
		if op := &b.Ops[i]; op.Kind == store.Complete && op.Key == c.key {
			n++
		}
	}
	return n
}

// passLoaded ends a pass for a group that the session has left. It redistributes the messages that the connection has meanwhile read
// from the backlog, and not sent, or a page of a long queue in memory. It reports whether more may follow.
func (c *Client) passLoaded(share mqtt.Share) (more bool) {
	c.awaitCommits()
	var b store.Batch
	var unsent []mqtt.Queued
	c.Lock()
	if c.mayPassOn(share, true) {
		unsent = c.Removing(c.st.UnsentOf([]mqtt.Share{share}, &b), &b)
	}
	c.Unlock()
	if len(unsent) == 0 {
		return false
	}
	now, done := time.Now(), make(chan error, 1)
	flush := c.reg.HandOverOrDrop(now, c, unsent, c.leftBecause(share), &b)
	c.reg.commit(&b, func(err error) { done <- err })
	flush()
	c.Flush(now) // its other messages may be read now
	return c.keepsUnsent(share, true) && <-done == nil
}

// passPage redistributes messages of a share group from the backlog, and waits for the commit. It returns how
// many have left the session, and how many have stayed.
func (c *Client) passPage(items []mqtt.Queued, share mqtt.Share, permanently bool) (moved, left int, err error) {
	var b store.Batch
	c.Lock()
	if !c.mayPassOn(share, permanently) {
		items = nil
	} else {
		items = c.Removing(c.st.RemoveStored(items, &b), &b)
	}
	c.Unlock()
	if len(items) == 0 {
		return 0, 0, nil
	}
	var flush func()
	if permanently {
		flush = c.reg.HandOverOrDrop(time.Now(), c, items, c.leftBecause(share), &b)
	} else {
		flush = c.reg.HandOver(time.Now(), c, false, items, &b)
	}
	moved = c.removed(&b)
	err = c.commitRemoval(&b, items)
	flush()
	return moved, len(items) - moved, err
}

// leftBecause returns the reason for dropping the messages of a share group that the session has left. Called without any lock.
func (c *Client) leftBecause(share mqtt.Share) mqtt.DropReason {
	c.Lock()
	defer c.Unlock()
	if !c.dead && c.st.RevokedGroup(share) {
		return mqtt.DropNoPermission
	}
	return mqtt.DropSessionEnded
}
