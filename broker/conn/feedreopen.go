package conn

import (
	"context"
	"log/slog"
	"slices"
	"time"

	"github.com/lunemq/lunemq/broker/hook"
)

// suspend has a reader opened for a subscription. Called with the lock held.
func (c *Conn) suspend(f *feeding) {
	f.suspended = true
	c.startReopening()
}

// startReopening starts reopenFeeds, unless it runs or the connection has ended. Called with the lock held.
func (c *Conn) startReopening() {
	if fs := c.feedings(); fs != nil && !fs.reopening {
		fs.reopening = true
		c.spawn(c.reopenFeeds)
	}
}

// reopenFeeds opens readers for the suspended subscriptions of the connection, one at a time.
func (c *Conn) reopenFeeds() {
	for refusals := 0; ; {
		f := c.nextSuspended(refusals == feedRefusals)
		if f == nil {
			return
		}
		r, v := c.reopenFeed(f)
		if r != nil {
			f.warned = false
			c.spawn(func() { c.runFeeding(f, r) })
			continue
		}
		refusals++
		if !f.warned && f.ctx.Err() == nil {
			f.warned = true
			c.recordAnswer("subscribe", c.subscriptionOf(f).Filter, "suspended", v)
			c.log(slog.LevelWarn, "subscription suspended", withReason(v, slog.String("topic", c.subscriptionOf(f).Filter))...)
		}
	}
}

// nextSuspended returns the subscription whose attempt has been due longest. If there is none, or with pause, it returns nil and
// schedules the next run of reopenFeeds.
func (c *Conn) nextSuspended(pause bool) (next *feeding) {
	defer c.unlock(c.lock())
	fs := c.feedings()
	if fs == nil {
		return nil
	}
	for _, f := range fs.active {
		if f.suspended && (next == nil || f.retryAt.Before(next.retryAt)) {
			next = f
		}
	}
	switch now := time.Now(); {
	case next == nil:
	case pause:
		fs.pauseEnd = now.Add(feedRetry)
		c.reopenAfter(fs, feedRetry)
	case fs.pauseEnd.After(now):
		c.reopenAfter(fs, fs.pauseEnd.Sub(now))
	case next.retryAt.After(now):
		c.reopenAfter(fs, next.retryAt.Sub(now))
	default:
		next.retryAt = now.Add(feedRetry)
		return next
	}
	fs.reopening = false
	return nil
}

// reopenAfter sets the timer for reopenFeeds. Called with the lock held.
func (c *Conn) reopenAfter(fs *feedings, d time.Duration) {
	if fs.retry != nil {
		fs.retry.Stop()
	}
	fs.retry = time.AfterFunc(d, func() {
		defer c.unlock(c.lock())
		c.startReopening()
	})
}

// reopenFeed authorizes an existing subscription and opens a reader at its position, or returns why it cannot. The
// definition of the feed may have changed since the subscription was made.
func (c *Conn) reopenFeed(f *feeding) (FeedReader, hook.Verdict) {
	request := &FeedRequest{Client: c.info, Subscription: c.subscriptionOf(f), Resumed: true}
	cl := c.lock()
	if f.ctx.Err() == nil {
		request.Position, _ = cl.Session().FeedPosition(f.sub.Filter)
	}
	c.unlock(cl)
	feed := c.srv.feedOf(request.Subscription.Filter)
	if feed == nil || f.ctx.Err() != nil {
		return nil, hook.Verdict{Reason: "no plugin serves this topic filter"}
	}
	filters, err := feed.Resolve(request)
	if err != nil {
		if isForbidden(err) {
			c.srv.GrantsChanged(c.info.Key) // removes the subscription
		}
		return nil, feedRefusal(err)
	}
	q := &hook.Subscribe{Client: c.info, Again: true}
	if v := c.srv.permitsFilters(f.ctx, c.listener.Chain(), q, filters, &request.Subscription); v.Decision != hook.OK {
		if c.srv.IsFinal(&v) && f.ctx.Err() == nil {
			c.srv.GrantsChanged(c.info.Key) // removes the subscription
		}
		return nil, v
	}
	ctx, cancel := context.WithTimeout(f.ctx, feedOpenTimeout)
	defer cancel()
	r, err := feed.Open(ctx, request)
	if err != nil {
		return nil, feedRefusal(err)
	}
	if now, _ := feed.Resolve(request); !slices.Equal(now, filters) {
		r.Close()
		return nil, hook.Verdict{Reason: "its definition has just changed"}
	}
	cl = c.lock()
	defer c.unlock(cl)
	f.reader, f.filters, f.outdated, f.moved, f.suspended = r, filters, false, true, false
	return r, hook.Accept
}

// RecallOutdatedFeeds takes back the unsent messages of readers whose feeds have changed since they were opened, and has them replaced. A check
// of permissions sees only the present definition of a feed, and so says nothing about those. Called without the lock.
func (c *Conn) RecallOutdatedFeeds() {
	open := map[*feeding]string{}
	cl := c.lock()
	if fs := c.feedings(); fs != nil {
		for _, f := range fs.active {
			if f.reader != nil && !f.outdated {
				open[f] = f.sub.Filter
			}
		}
	}
	c.unlock(cl)
	for f, filter := range open {
		now, _ := c.srv.RequiredFilters(c.info, filter)
		cl := c.lock()
		if f.ctx.Err() == nil && !slices.Equal(now, f.filters) {
			f.outdated = true
			c.feedings().recall(f)
			f.signal()
		}
		c.unlock(cl)
	}
}
