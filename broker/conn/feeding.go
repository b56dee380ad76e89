package conn

import (
	"cmp"
	"context"
	"log/slog"
	"slices"
	"time"

	"github.com/lunemq/lunemq/broker/hook"
	"github.com/lunemq/lunemq/broker/limits/shrink"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/session"
	"github.com/lunemq/lunemq/broker/session/registry"
	"github.com/lunemq/lunemq/broker/store"
)

const (
	// feedOpenTimeout limits the calls of Feed.Open for one packet.
	feedOpenTimeout = 5 * time.Second
	// feedRetry is the least time between two calls of Feed.Open for a subscription.
	feedRetry = time.Second
	// feedRefusals is after how many failed calls a connection pauses for feedRetry. It may have thousands of suspended subscriptions.
	feedRefusals = 8
	// positionDelay is how long a changed position may wait until it is stored. It bounds the commits of a fast reader,
	// and the messages that are repeated after a crash.
	positionDelay = 100 * time.Millisecond
)

// feedings are the subscriptions of a connection to feeds. Guarded by the client's lock.
type feedings struct {
	srv         *Server
	session     *session.State
	active      []*feeding
	byFilter    map[string]*feeding    // the same
	turn        int                    // index of the subscription that sends first
	inflight    map[uint64]fedInflight // by session number, also of subscriptions that have ended
	peak        int                    // of inflight, see shrink.Delete
	peakFilters int                    // likewise, of byFilter
	saving      bool                   // a timer is going to store the positions

	reopening bool        // reopenFeeds runs
	retry     *time.Timer // starts it again; nil = never needed
	pauseEnd  time.Time   // see feedRefusals
}

// feeding is one subscription to a feed, which has a goroutine unless it is suspended. Guarded by the client's lock.
type feeding struct {
	sub    mqtt.Subscription
	ctx    context.Context // ends with the subscription or the connection
	cancel context.CancelFunc
	wake   chan struct{} // capacity 1; for the goroutine

	reader   FeedReader // nil while none is open
	filters  []string   // for which reader was authorized
	outdated bool       // its feed has changed since, so it is to be closed
	held     bool       // SUBACK has not been sent
	wantRoom bool       // the goroutine waits until the client can take more
	moved    bool       // the position may have changed since it was stored
	waiting  []fedOffer // not sent yet
	inflight int

	suspended bool      // it waits for reopenFeeds
	warned    bool      // that was logged; owned by reopenFeeds
	retryAt   time.Time // of its next Feed.Open at the earliest
}

// fedOffer is a message with the verdict of on_deliver.
type fedOffer struct {
	overdue bool // on_deliver was not asked, see FeedMessage.Deadline
	message FeedMessage
	verdict session.Verdict
}

type fedInflight struct {
	from    *feeding
	message FeedMessage
}

func (f *feeding) signal() {
	select {
	case f.wake <- struct{}{}:
	default:
	}
}

// feedings returns the connection's subscriptions to feeds, or nil. Called with the lock held.
func (c *Conn) feedings() *feedings {
	if c.pending == nil {
		return nil
	}
	return c.pending.feeds
}

// find returns the subscription to a filter, or nil. fs may be nil.
func (fs *feedings) find(filter string) *feeding {
	if fs == nil {
		return nil
	}
	return fs.byFilter[filter]
}

// The memory of a feeding, and what its goroutine adds.
const (
	suspendedBytes = 512
	feedingBytes   = 8 << 10
)

// bytes estimates the memory that the end of the connection frees. The feeds have reserved the messages in the ledger, and may
// have read as much again. fs may be nil.
func (fs *feedings) bytes() (n int) {
	if fs != nil {
		for _, f := range fs.active {
			if !f.suspended {
				n += feedingBytes
			}
			for _, o := range f.waiting {
				n += 2 * o.message.Message.Size()
				if as := o.verdict.Message; as != nil {
					n += as.Size()
				}
			}
		}
	}
	return n
}

// finish reports the result of a message to its reader.
func (fs *feedings) finish(f *feeding, m FeedMessage, r FeedResult) {
	f.reader.Done(m, r)
	f.moved = true
	if r.Outcome == FeedAcknowledged {
		fs.srv.Metrics.DeliveriesMade.Inc(1)
		fs.srv.Metrics.DeliveriesCompleted.Inc(1)
	}
}

// land reports the result of a message in flight.
func (fs *feedings) land(number uint64, r FeedResult) (fed bool) {
	x, fed := fs.inflight[number]
	if !fed {
		return false
	}
	shrink.Delete(&fs.inflight, &fs.peak, number)
	fs.finish(x.from, x.message, r)
	x.from.inflight--
	if x.from.inflight == 0 {
		x.from.signal()
	}
	return true
}

// Answered implements session.FeedObserver.
func (fs *feedings) Answered(number uint64, code mqtt.ReasonCode) bool {
	if code.IsError() {
		return fs.land(number, FeedResult{Outcome: FeedRefused, Code: code})
	}
	return fs.land(number, FeedResult{})
}

// stop ends a subscription. Its messages in flight stay.
func (fs *feedings) stop(f *feeding) {
	f.cancel()
	fs.recall(f)
}

// recall returns the unsent messages of a subscription to its feed.
func (fs *feedings) recall(f *feeding) {
	for _, o := range f.waiting {
		fs.finish(f, o.message, FeedResult{Outcome: FeedUnsent})
	}
	f.waiting = nil
}

// shortPosition is the length in bytes up to which a position needs no room.
const shortPosition = 256

// save stores the positions that have changed. A position is stored with its subscription, so it is submitted with the
// lock held, before any later removal of that subscription.
//
// Without room for a longer position the stored one stays, and the next connection repeats the messages since then.
func (fs *feedings) save(cl *registry.Client) {
	var b store.Batch
	for _, f := range fs.active {
		if f.moved && f.reader != nil {
			position := f.reader.Position()
			saved, _ := fs.session.FeedPosition(f.sub.Filter)
			fits := len(position) <= shortPosition || cl.MayGrow(int64(len(position)-len(saved))) == nil
			if fits && fs.session.SetFeedPosition(f.sub.Filter, position) {
				fs.session.PutPosition(f.sub.Filter, &b)
				cl.Account()
			}
		}
		f.moved = false
	}
	if !b.Empty() {
		b.Submit(fs.srv.Store, fs.srv.committed)
	}
}

// openedFeeds are the results of Feed.Open for one SUBSCRIBE.
type openedFeeds struct {
	readers map[string]FeedReader // by filter, until a subscription takes them
	filters map[string][]string   // likewise, see feeding.filters; missing if the reader is outdated
	errs    map[string]error      // by filter as sent
	reason  string                // for SUBACK
}

func (o *openedFeeds) closeUnused() {
	for _, r := range o.readers {
		r.Close()
	}
}

// resolveFeeds returns the results of Feed.Resolve for the topics of q, by filter. It is nil if none belongs to a feed.
func (c *Conn) resolveFeeds(q *hook.Subscribe) (needed map[string][]string) {
	for i := range q.Topics {
		t := &q.Topics[i]
		if feed := c.srv.feedOf(t.Filter); feed != nil && !t.Code.IsError() {
			if needed == nil {
				needed = map[string][]string{}
			}
			needed[t.Filter], _ = feed.Resolve(&FeedRequest{Client: c.info, Subscription: t.Subscription, Properties: q.Properties.User})
		}
	}
	return needed
}

// openFeeds opens readers for the new subscriptions to feeds among the topics of q, and refuses those that fail. authorized is the result of
// resolveFeeds from before the plugins were asked. Called on a worker, without the lock.
func (c *Conn) openFeeds(q *hook.Subscribe, authorized map[string][]string) openedFeeds {
	ctx, cancel := context.WithTimeout(context.Background(), feedOpenTimeout)
	defer cancel()
	o := openedFeeds{readers: map[string]FeedReader{}, filters: map[string][]string{}, errs: map[string]error{}}
	for i := range q.Topics {
		t := &q.Topics[i]
		sub, feed := t.Subscription, c.srv.feedOf(t.Subscription.Filter)
		if feed == nil || t.Code.IsError() || sub.ShareName != "" || o.readers[sub.Filter] != nil {
			continue
		}
		cl := c.lock()
		exists := c.ended || c.feedings().find(sub.Filter) != nil
		c.unlock(cl)
		if exists {
			continue
		}
		sub.QoS = min(sub.QoS, mqtt.AtLeastOnce)
		request := &FeedRequest{Client: c.info, Subscription: sub, Properties: q.Properties.User}
		r, err := feed.Open(ctx, request)
		if err != nil {
			v := feedRefusal(err)
			t.Code, o.errs[t.Filter], o.reason = v.SubscribeCode(), err, cmp.Or(o.reason, v.ReasonString)
			continue
		}
		if now, _ := feed.Resolve(request); slices.Equal(now, authorized[sub.Filter]) {
			o.filters[sub.Filter] = now
		}
		o.readers[sub.Filter] = r
	}
	return o
}

// addFeeding starts a subscription to a feed that the session has just got, or updates its options. It takes its reader out
// of set.feeds.readers. Called with the lock held.
func (c *Conn) addFeeding(cl *registry.Client, sub mqtt.Subscription, set *changeSet) {
	if f := c.feedings().find(sub.Filter); f != nil {
		f.sub = sub
		return
	}
	r := set.feeds.readers[sub.Filter]
	delete(set.feeds.readers, sub.Filter)
	if r != nil {
		cl.Session().SetFeedPosition(sub.Filter, r.Position())
	}
	if f := c.startFeeding(cl, sub, r); f != nil {
		filters, current := set.feeds.filters[sub.Filter]
		f.held, f.filters, f.outdated, set.feedings = true, filters, !current, append(set.feedings, f)
	} else if r != nil {
		set.feeds.readers[sub.Filter] = r
	}
}

// startFeeding starts a subscription, unless the connection has ended. Without a reader, it is suspended until one is open.
// Called with the lock held.
func (c *Conn) startFeeding(cl *registry.Client, sub mqtt.Subscription, r FeedReader) *feeding {
	if c.ended {
		return nil
	}
	if c.feedings() == nil {
		c.ensurePending().feeds = &feedings{srv: c.srv, session: cl.Session(), byFilter: map[string]*feeding{}, inflight: map[uint64]fedInflight{}}
		c.m.ObserveFeeds(c.pending.feeds)
	}
	f := &feeding{sub: sub, reader: r, wake: make(chan struct{}, 1)}
	f.ctx, f.cancel = context.WithCancel(context.Background())
	c.pending.feeds.active, c.pending.feeds.byFilter[sub.Filter] = append(c.pending.feeds.active, f), f
	if r == nil {
		c.suspend(f)
	} else {
		f.retryAt = time.Now().Add(feedRetry)
		c.spawn(func() { c.runFeeding(f, r) })
	}
	return f
}

// resumeFeeds starts the session's subscriptions to feeds on a new connection. Called with the lock held.
func (c *Conn) resumeFeeds(cl *registry.Client) {
	if cl.Session().SubscriptionCount() == 0 { // the iteration allocates
		return
	}
	for sent, sub := range cl.Session().Subscriptions() {
		if c.isFed(cl, sent) {
			c.startFeeding(cl, sub, nil)
		}
	}
}

// isFed reports whether a subscription of the session belongs to a feed, which may be missing at present.
func (c *Conn) isFed(cl *registry.Client, sent string) bool {
	_, fed := cl.Session().FeedPosition(sent)
	return fed || c.srv.feedOf(sent) != nil
}

// SyncFeed starts, updates or stops the messages of a feed after the session's subscription to a filter has changed. It
// does nothing for other filters. Called with the lock held.
func (c *Conn) SyncFeed(sent string) {
	cl, l := c.client.Load(), c.feedings()
	if c.ended || !c.accepted() || !cl.Attached(c) {
		return
	}
	sub, subscribed := cl.Session().Subscription(sent)
	switch f := l.find(sent); {
	case f == nil && subscribed && c.isFed(cl, sent):
		c.startFeeding(cl, sub, nil)
	case f == nil:
	case subscribed:
		f.sub = sub
	default:
		l.stop(f)
		shrink.Delete(&l.byFilter, &l.peakFilters, sent)
		i := slices.Index(l.active, f)
		l.active = slices.Delete(l.active, i, i+1)
	}
}

// endFeeds returns the unfinished messages to their feeds, and stores the positions. Called with the lock held, when the
// connection ends.
func (c *Conn) endFeeds() {
	l := c.feedings()
	if l == nil {
		return
	}
	c.m.ForgetFed(func(number uint64) bool { return l.land(number, FeedResult{Outcome: FeedAbandoned}) })
	for number := range l.inflight { // the session has ended first
		l.land(number, FeedResult{Outcome: FeedAbandoned})
	}
	for _, f := range l.active {
		l.stop(f)
	}
	if l.retry != nil {
		l.retry.Stop()
	}
	l.save(c.client.Load())
	c.pending.feeds = nil
	c.releasePending()
}

// flowFeeds sends the waiting messages of feeds as far as the client has room, and has more read. The subscriptions take
// turns. Called with the lock held.
func (c *Conn) flowFeeds(now time.Time) {
	l := c.feedings()
	if l == nil {
		return
	}
	first, moved := l.turn, false
	for i := range l.active {
		at := (first + i) % len(l.active)
		f := l.active[at]
		if len(f.waiting) > 0 && c.sendFed(now, l, f) > 0 {
			l.turn = at + 1
		}
		if f.wantRoom && c.feedRoom(f) > 0 {
			f.wantRoom = false
			f.signal()
		}
		moved = moved || f.moved
	}
	if moved && !l.saving && l.session.Recorded() {
		l.saving = true
		time.AfterFunc(positionDelay, c.savePositions)
	}
}

// feedRoom returns how many more messages of a subscription could be sent at once.
func (c *Conn) feedRoom(f *feeding) int {
	if f.held || len(f.waiting) > 0 {
		return 0
	}
	return c.m.FeedRoom(min(f.sub.QoS, mqtt.AtLeastOnce))
}

// sendFed sends the waiting messages of one subscription, and returns how many.
func (c *Conn) sendFed(now time.Time, l *feedings, f *feeding) (sent int) {
	d := mqtt.Delivery{QoS: min(f.sub.QoS, mqtt.AtLeastOnce), SubscriptionID: f.sub.ID}
	prefix := feedPrefix(f.sub.Filter)
	for len(f.waiting) > 0 && c.m.FeedRoom(d.QoS) > 0 {
		o := f.waiting[0]
		f.waiting[0], f.waiting = (fedOffer{}), f.waiting[1:]
		if len(f.waiting) == 0 {
			f.waiting = nil
		}
		if o.overdue || !o.message.advance(now, FeedSending) {
			l.finish(f, o.message, FeedResult{Outcome: FeedUnsent})
			continue
		}
		if f.sub.NoLocal && o.message.Message.Publisher == c.info.Key { // [MQTT-3.8.3-3]
			l.finish(f, o.message, FeedResult{Outcome: FeedSkipped})
			continue
		}
		var number uint64
		replacement, skipped := o.prefixed(prefix)
		if skipped == mqtt.DropNone {
			number, skipped = c.m.SendFed(now, o.message.Message, replacement, d)
		}
		if skipped != mqtt.DropNone {
			l.finish(f, o.message, FeedResult{Outcome: FeedSkipped, Drop: skipped})
			continue
		}
		sent++
		if d.QoS == mqtt.AtMostOnce {
			l.finish(f, o.message, FeedResult{})
			continue
		}
		l.inflight[number] = fedInflight{f, o.message}
		f.inflight++
	}
	if sent > 0 {
		c.srv.Metrics.QueueMessageIn.Inc(int64(sent))
	}
	return sent
}

func (c *Conn) savePositions() {
	cl := c.lock()
	defer c.unlock(cl)
	if l := c.feedings(); l != nil {
		l.saving = false
		l.save(cl)
	}
}

// runFeeding is the goroutine of a subscription while it has a reader, for which its feed has reserved memory.
func (c *Conn) runFeeding(f *feeding, r FeedReader) {
	c.pullFeed(f, r)
	c.closeFeed(f, r)
	defer c.unlock(c.lock())
	if f.ctx.Err() == nil {
		c.suspend(f)
	}
}

func (c *Conn) subscriptionOf(f *feeding) mqtt.Subscription {
	cl := c.lock()
	defer c.unlock(cl)
	sub := f.sub
	sub.QoS = min(sub.QoS, mqtt.AtLeastOnce)
	return sub
}

// pullFeed hands the messages of a reader to the connection, until the reader fails or the subscription ends.
func (c *Conn) pullFeed(f *feeding, r FeedReader) {
	for {
		room, qos := c.awaitFeedRoom(f)
		if room == 0 {
			return
		}
		page, err := r.Next(f.ctx, room)
		if err != nil {
			if f.ctx.Err() == nil {
				c.log(slog.LevelDebug, "subscription interrupted", slog.String("topic", c.subscriptionOf(f).Filter), slog.Any("err", err))
			}
			return
		}
		c.offerPage(f, r, page, qos)
	}
}

// maxReplaced is how many bytes on_deliver may return for a page before the client must take them. The feed has reserved only the originals.
const maxReplaced = 64 << 10

// offerPage asks on_deliver about the messages of a page, and offers them.
func (c *Conn) offerPage(f *feeding, r FeedReader, page []FeedMessage, qos mqtt.QoS) {
	for budget := maxReplaced; ; {
		part := page
		if len(page) > 0 && !page[0].Deadline.IsZero() && c.listener.Chain().HasOnDeliver() {
			part = page[:1] // so that a slow call does not keep the messages before it
		}
		offers := c.decideFed(f.ctx, part, qos, &budget)
		page = page[len(offers):]
		c.offerFed(f, r, offers)
		if len(page) == 0 {
			return
		}
		if budget > 0 {
			continue
		}
		if room, _ := c.awaitFeedRoom(f); room == 0 {
			defer c.unlock(c.lock())
			for _, m := range page {
				r.Done(m, FeedResult{Outcome: FeedUnsent})
			}
			return
		}
		budget = maxReplaced
	}
}

// offerFed sends messages of a reader as far as the client has room, or returns them if the subscription has ended.
func (c *Conn) offerFed(f *feeding, r FeedReader, offers []fedOffer) {
	cl := c.lock()
	switch {
	case f.ctx.Err() != nil || f.outdated:
		for _, o := range offers {
			r.Done(o.message, FeedResult{Outcome: FeedUnsent})
		}
	case f.waiting == nil:
		f.waiting = offers
	default:
		f.waiting = append(f.waiting, offers...)
	}
	f.moved = true
	c.unlock(cl)
	c.send(time.Now())
}

// awaitFeedRoom waits until the client can take more messages of a subscription. It returns 0 if that has ended, or its reader
// is to be closed.
func (c *Conn) awaitFeedRoom(f *feeding) (room int, qos mqtt.QoS) {
	for {
		cl := c.lock()
		over := f.ctx.Err() != nil || f.outdated
		if !over {
			room, qos = c.feedRoom(f), min(f.sub.QoS, mqtt.AtLeastOnce)
		}
		f.wantRoom = room == 0 && !over
		c.unlock(cl)
		if room > 0 || over {
			return room, qos
		}
		select {
		case <-f.wake:
		case <-f.ctx.Done():
			return 0, 0
		}
	}
}

// decideFed asks on_deliver about the first messages of a page. It subtracts the bytes of their replacements from budget, and stops when none is left.
func (c *Conn) decideFed(ctx context.Context, page []FeedMessage, qos mqtt.QoS, budget *int) []fedOffer {
	offers, chain, bytes := make([]fedOffer, 0, len(page)), c.listener.Chain(), 0
	for i := 0; i < len(page) && *budget > 0; i++ {
		m := page[i]
		offers, bytes = append(offers, fedOffer{message: m}), bytes+m.Message.Size()
		if !chain.HasOnDeliver() || !chain.DecidesDelivery(m.Message.Topic) || ctx.Err() != nil {
			continue
		}
		if now := time.Now(); !m.Deadline.IsZero() && !now.Before(m.Deadline) || !m.advance(now, FeedDeciding) {
			offers[i].overdue = true
			continue
		}
		retry, cancel := ctx, func() {}
		if !m.Deadline.IsZero() {
			retry, cancel = context.WithDeadline(ctx, m.Deadline)
		}
		v, as := c.srv.MayDeliver(context.Background(), chain,
			&hook.Deliver{Client: c.info, Message: m.Message, QoS: qos, Record: c.recorder(m.Message.Topic), Retry: retry})
		offers[i].verdict = session.Verdict{Drop: v.Decision == hook.Deny, Message: as}
		if as != nil {
			*budget -= as.Size()
		}
		m.advance(time.Now(), FeedWaiting)
		if v.Decision == hook.Deny && ctx.Err() == nil && !c.info.Ended() {
			c.recordDeliveryDrop(m.Message.Topic, v)
		}
		cancel()
	}
	c.srv.Pressure.AddReceived(bytes)
	return offers
}

// closeFeed closes a reader once none of its messages is in flight. If the subscription continues, it keeps the position.
func (c *Conn) closeFeed(f *feeding, r FeedReader) {
	for {
		cl := c.lock()
		idle := f.inflight == 0
		if idle && f.ctx.Err() == nil {
			c.feedings().save(cl)
		}
		if idle {
			f.reader = nil
		}
		c.unlock(cl)
		if idle {
			r.Close()
			return
		}
		<-f.wake
	}
}
