package conn

import (
	"context"
	"hash/maphash"
	"slices"
	"sync"
	"time"

	"github.com/lunemq/lunemq/broker/limits/shrink"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/routing/retain"
	"github.com/lunemq/lunemq/broker/session"
	"github.com/lunemq/lunemq/broker/session/registry"
	"github.com/lunemq/lunemq/broker/store"
)

// retainJob is the retained messages that a new subscription is still to get.
type retainJob struct {
	sub    mqtt.Subscription
	cursor retain.Cursor
	saved  *session.RetainedCursor // what a persistent session keeps of cursor; otherwise nil
}

// resumeRetained starts jobs, and continues with the retained messages that the session's earlier connections did not get. It reports
// whether there are any. Called with the lock held.
func (c *Conn) resumeRetained(cl *registry.Client, jobs []retainJob) bool {
	for sub, saved := range cl.Session().ResumeRetained() {
		jobs = append(jobs, retainJob{sub, retain.At(c.info.Key.Mountpoint, saved.After, saved.Round), saved})
	}
	if len(jobs) == 0 {
		return false
	}
	c.addRetainJobs(cl, jobs)
	c.noteLive()
	return true
}

// retainPage is how many retained messages are sent at a time. Up to smallPage small ones go
// together, as long as they have no more than smallBytes.
const (
	retainPage = 64
	smallPage  = 512
	smallBytes = 64 << 10
)

// firstFilters is how many subscriptions of one packet get their first retained messages with
// SUBACK. The others follow later, so that the event loop is not blocked.
const firstFilters = 16

// appendFirstRetained reads the first retained messages of new subscriptions before SUBACK. Called without
// the lock.
func (c *Conn) appendFirstRetained(now time.Time, pages []retainedPage, jobs []retainJob) []retainedPage {
	pages = slices.Grow(pages, len(jobs))
	filters, most := firstFilters, retainPage
	if c.srv.Registry.RetainedMayBeScarce() {
		cl := c.lock()
		if !c.ended && cl.RetainedScarce() { // one small page for all packets
			filters, most = 1-len(pages), scarcePage
		}
		c.unlock(cl)
	}
	for i, job := range jobs {
		pages = append(pages, retainedPage{job: job, next: job.cursor, more: true})
		if i < filters {
			c.account().IfTimeLeft(func() { c.readRetainedPage(now, &pages[len(pages)-1], most) }) // the tenant's other clients wait meanwhile
		}
	}
	return pages
}

// sendFirstRetained sends new subscriptions their first retained messages right behind SUBACK, before live
// messages. sendRetained sends the others. Called with the lock held; the caller calls sent without
// it, unless it is nil.
func (c *Conn) sendFirstRetained(now time.Time, cl *registry.Client, pages []retainedPage) (sent func()) {
	if len(pages) == 0 || c.ended {
		return nil
	}
	var jobs []retainJob
	var b store.Batch
	var after []func()
	free, placed := c.queueDrained(), false
	for i := range pages {
		p := &pages[i]
		if free {
			if _, there := cl.Session().Subscription(p.job.sub.Filter); !there && len(p.list) > 0 { // UNSUBSCRIBE did not wait for SUBACK
				cl.NoteLate(now, p.job.sub)
			}
			placed = placed || len(p.list) > 0
			after = append(after, c.deliverRetained(now, cl, p, &b)...)
		}
		if p.more || !free {
			jobs = append(jobs, p.job)
		}
	}
	c.addRetainJobs(cl, jobs)
	c.endLive()
	c.commitRetained(cl, &b)
	if !placed {
		return nil
	}
	return func() { c.finishRetained(now, after) }
}

// sendRetained sends retained messages page by page, as long as the client takes them. A later
// Flush with room starts it again. At most one runs per connection. No lock is held while messages
// are looked up.
//
// Spec: MQTT 5.0 §3.8.4, §3.3.1.3 [MQTT-3.3.1-8].
func (c *Conn) sendRetained() {
	for most := retainPage; ; {
		a := c.account()
		if a.Overcommitted(0) {
			_ = whenCommitted(c.info.WaitContext(context.Background()), a, func() {}) // if the connection has ended, it has no further job
		}
		job, ok := c.nextRetainJob()
		if !ok {
			return
		}
		now := time.Now()
		var after []func()
		after, most = c.sendRetainedPage(now, job, most)
		c.finishRetained(now, after)
	}
}

// retainedScratch is the memory of sendRetainedPage. Connections do not keep it, because all of them may be waiting for a turn.
type retainedScratch struct {
	page  retainedPage
	batch store.Batch
}

var retainedScratches = sync.Pool{New: func() any { return new(retainedScratch) }}

// sendRetainedPage waits for a processor, and delivers up to most messages. It returns the argument of finishRetained, and the size
// of the next page.
func (c *Conn) sendRetainedPage(now time.Time, job retainJob, most int) (after []func(), next int) {
	processors := c.srv.retainedReaders
	if a := c.account(); a != nil {
		processors = a.Processors
	}
	processors.Lock()
	defer processors.Unlock()
	x := retainedScratches.Get().(*retainedScratch)
	x.page.job = job
	c.readRetainedPage(now, &x.page, c.limitPage(most))
	after = c.deliverNextRetained(now, &x.page, &x.batch)
	next = nextPageSize(x.page.list)
	clear(x.page.list)
	x.page = retainedPage{list: x.page.list[:0]}
	x.batch.Reset()
	retainedScratches.Put(x)
	return after, next
}

// limitPage returns how many of most messages are worth reading after the wait for a processor. Thousands of connections
// may have waited, and what they read in vain is garbage when memory is shortest. Called without the lock.
func (c *Conn) limitPage(most int) int {
	cl := c.lock()
	defer c.unlock(cl)
	switch {
	case !c.wantsRetainJob():
		return 1
	case cl.RetainedScarce():
		return scarcePage
	}
	return most
}

// scarcePage is about the number of small messages after which registry.Client.Defer stops a client while RetainedScarce.
const scarcePage = 12

// retainedPage is a page of retained messages for a new subscription. Owned by one goroutine.
type retainedPage struct {
	job        retainJob // its cursor is before the page until deliverRetained has advanced it
	list       []*mqtt.Message
	next       retain.Cursor // behind the page
	more       bool          // there may be messages behind it
	generation uint64        // of the retained messages when it was read
}

// readRetainedPage reads up to most messages that are next for the page's subscription.
func (c *Conn) readRetainedPage(now time.Time, p *retainedPage, most int) {
	r := c.srv.Router.Retained()
	p.generation = r.Generation()
	p.list, p.next, p.more = r.Page(now, c.info.Key.Mountpoint, p.job.sub.Filter, p.job.cursor, most, p.list)
}

// nextPageSize returns how many messages the page after list may have.
func nextPageSize(list []*mqtt.Message) int {
	size := 0
	for _, m := range list {
		size += m.Size()
	}
	if size == 0 {
		return retainPage
	}
	return min(max(len(list)*smallBytes/size, retainPage), smallPage)
}

// deliverRetained delivers the page as far as there is room, and moves the job behind it. It leaves out
// messages that were replaced since the page was read: the client gets the new ones live. The
// caller passes b to commitRetained, and after to finishRetained. Called with the lock held.
func (c *Conn) deliverRetained(now time.Time, cl *registry.Client, p *retainedPage, b *store.Batch) (after []func()) {
	r, sub, n := c.srv.Router.Retained(), &p.job.sub, 0
	account, stores, bytes := c.account(), sub.QoS > mqtt.AtMostOnce && cl.Session() != nil && cl.Session().Persistent(), 0
	if len(p.list) > 0 {
		bytes = b.Size()
	}
	for _, m := range p.list {
		if !c.m.Accepts() && queueLength(cl)+c.m.Pending() > 0 || stores && account.Overcommitted(bytes) || cl.Defer(m, retainedDelivery(m, sub), n == 0) {
			p.next, p.more = p.job.cursor, true
			break
		}
		p.job.cursor = p.job.cursor.Behind(m.Mountpoint, m.Topic)
		if r.Generation() != p.generation {
			m = r.Current(m)
		}
		if m == nil || sub.NoLocal && m.Publisher == cl.Key() || c.cameLive(m) { // [MQTT-3.8.3-3]
			continue
		}
		if f := cl.DeliverLocked(now, m, retainedDelivery(m, sub), b); f != nil {
			after = append(after, f)
		}
		if c.pending != nil && len(c.pending.live) > 0 {
			shrink.Delete(&c.pending.live, &c.pending.livePeak, liveKey(m)) // it was not live
		}
		n, bytes = n+1, bytes+m.Size()
	}
	p.job.cursor = p.next
	last, _ := p.next.Position()
	// Without room for a longer position, the next connection repeats the messages since the saved one.
	if saved := p.job.saved; saved == nil || !p.more || cl.MayGrow(int64(len(last)-len(saved.After))) == nil {
		cl.Session().AdvanceRetained(sub.Filter, saved, last, p.more, b)
	}
	c.srv.Metrics.DeliveriesMade.Inc(int64(n))
	c.srv.Metrics.QueueMessageIn.Inc(int64(n))
	return after
}

// retainedDelivery returns how a subscription gets a retained message.
func retainedDelivery(m *mqtt.Message, sub *mqtt.Subscription) mqtt.Delivery {
	d := mqtt.Delivery{QoS: min(m.QoS, sub.QoS), Retain: true, SubscriptionID: sub.ID}
	if sub.UpgradeQoS {
		d.QoS = sub.QoS
	}
	return d
}

// commitRetained commits the messages and positions of deliverRetained. Called with the lock held: a position is
// stored with its subscription, so it must reach the store before any later removal of that subscription.
func (c *Conn) commitRetained(cl *registry.Client, b *store.Batch) {
	if !b.Empty() {
		b.Submit(c.srv.Store, c.srv.committed)
		cl.Account()
	}
}

// finishRetained does what must be done without the lock after deliverRetained, and flushes.
func (c *Conn) finishRetained(now time.Time, after []func()) {
	for _, f := range after {
		f()
	}
	c.client.Load().Flush(now)
}

// retainJobs are the subscriptions that wait for retained messages; never empty.
type retainJobs struct {
	list   []retainJob
	peak   int // see shrink.Pop
	merged int // how many the last merge left
}

// manyJobs is the length of the list from which duplicates are removed.
const manyJobs = 1024

// addRetainJobs adds jobs for new subscriptions. A client that subscribes again and again must not make
// the list grow: each subscription has one job that has not begun. Called with the lock held.
func (c *Conn) addRetainJobs(cl *registry.Client, more []retainJob) {
	if len(more) == 0 {
		return
	}
	if c.ensurePending().jobs == nil {
		c.pending.jobs = &retainJobs{}
	}
	w := c.pending.jobs
	w.list = append(w.list, more...)
	if len(w.list) < manyJobs+2*w.merged {
		return
	}
	at := make(map[string]int, len(w.list)/2)
	kept := w.list[:1] // it may have begun
	for _, j := range w.list[1:] {
		i, again := at[j.sub.Filter]
		if again {
			kept[i] = j
			continue
		}
		if _, there := cl.Session().Subscription(j.sub.Filter); there {
			at[j.sub.Filter] = len(kept)
			kept = append(kept, j)
		}
	}
	w.list, w.merged = slices.Clone(kept), len(kept)
}

// nextRetainJob returns the next job, if there is one and the client takes messages.
func (c *Conn) nextRetainJob() (retainJob, bool) {
	cl := c.lock()
	defer c.unlock(cl)
	if !c.wantsRetainJob() {
		c.running.remove(sendingRetained)
		return retainJob{}, false
	}
	return c.pending.jobs.list[0], true
}

// wantsRetainJob reports whether there is a job and the client takes messages. Until the gate opens, the retained messages
// may not be restored. Called with the lock held.
func (c *Conn) wantsRetainJob() bool {
	return c.pending != nil && c.pending.jobs != nil && c.srv.Gate.Opened() && c.queueDrained()
}

// queueDrained reports whether the client has taken all messages. Called with the lock held.
func (c *Conn) queueDrained() bool {
	cl := c.client.Load()
	return !c.ended && !c.socket.has(unwritable) && cl.Attached(c) && queueLength(cl) == 0 && !cl.Deferring()
}

// deliverNextRetained delivers a page of the first job, unless the client no longer takes messages.
func (c *Conn) deliverNextRetained(now time.Time, p *retainedPage, b *store.Batch) (after []func()) {
	cl := c.lock()
	defer c.unlock(cl)
	if !c.wantsRetainJob() {
		return nil
	}
	if sub, there := cl.Session().Subscription(p.job.sub.Filter); there {
		p.job.sub = sub // a later SUBSCRIBE may have changed its options
	} else { // [MQTT-3.10.4-2]
		p.list, p.more = nil, false
	}
	after = c.deliverRetained(now, cl, p, b)
	c.commitRetained(cl, b)
	w := c.pending.jobs
	if p.more {
		w.list[0] = p.job
		return after
	}
	shrink.Pop(&w.list, &w.peak)
	if len(w.list) == 0 {
		c.pending.jobs = nil
		c.endLive()
		c.releasePending()
	}
	return after
}

// maxLiveTopics is how many topics noteLive remembers for a client. Messages on further topics may come
// twice.
const maxLiveTopics = 10_000

// noteLive has Deliver remember the topics of live messages with RETAIN until the client has its
// retained messages, so that none comes twice. In a cluster, a message may be retained here before or after it
// is delivered; after a restart, a cursor does not exclude later messages. Called with the lock held.
func (c *Conn) noteLive() {
	if c.ensurePending().live == nil {
		c.pending.live = map[uint64]uint64{}
	}
}

// cameLive reports whether the client has received a retained message live. Called with the lock
// held.
func (c *Conn) cameLive(m *mqtt.Message) bool {
	if c.pending == nil || len(c.pending.live) == 0 {
		return false
	}
	sum, noted := c.pending.live[liveKey(m)]
	return noted && (sum == 0 || sum == liveSum(m))
}

var liveSeed = maphash.MakeSeed()

// liveBytes is about the memory of an entry of pendingWork.live.
const liveBytes = 32

// liveKey stands for the topic of a message, which may be long.
func liveKey(m *mqtt.Message) uint64 { return maphash.String(liveSeed, m.Topic) }

// liveSum identifies a message on its topic. Messages of other nodes, which have no publisher here,
// have the sum 0.
func liveSum(m *mqtt.Message) uint64 {
	if (m.Publisher == mqtt.SessionKey{}) {
		return 0
	}
	return maphash.Bytes(liveSeed, m.Payload) | 1
}

// endLive ends noteLive, unless retained messages are still to be sent. Called with the lock held.
func (c *Conn) endLive() {
	if c.pending != nil && c.pending.live != nil && c.pending.jobs == nil {
		c.pending.live, c.pending.livePeak = nil, 0
		c.releasePending()
	}
}

// queueLength returns the number of messages in the client's queue. Called with the lock held.
func queueLength(cl *registry.Client) int {
	n, _ := cl.Session().Queued()
	return n
}
