package conn

import (
	"context"
	"slices"
	"time"

	"github.com/lunemq/lunemq/broker/hook"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/broker/session"
	"github.com/lunemq/lunemq/broker/session/registry"
	"github.com/lunemq/lunemq/broker/store"
)

// unsubscribe removes subscriptions. Called without the lock.
//
// Spec: MQTT 5.0 §3.10.4.
func (in *reader) unsubscribe(now time.Time, ev session.Event) {
	p := ev.Packet.(*packet.Unsubscribe)
	u := &hook.Unsubscribe{Client: in.conn.info, Filters: p.Filters}
	u.Properties.User = p.UserProperties
	if in.conn.srv.Trace.On() {
		u.Record = in.conn.srv.Trace.Recorder(in.conn.info, p.Filters...)
	}
	if !in.chain.BlocksUnsubscribe() && !in.conn.manyFilters(len(p.Filters)) {
		in.removeSubscriptions(now, eventLoop, ev.Slot, ev.Kind, u)
		return
	}
	slot, kind := ev.Slot, ev.Kind
	u.Filters = slices.Clone(p.Filters) // the packet is not valid outside this call
	in.runOnWorker(func(now time.Time) { in.removeSubscriptions(now, worker, slot, kind, u) })
}

// removeSubscriptions asks the plugins and removes the subscriptions.
func (in *reader) removeSubscriptions(now time.Time, on executor, slot session.Slot, kind session.EventKind, u *hook.Unsubscribe) {
	filters := in.chain.OnUnsubscribe(context.Background(), u)
	var requested map[string]bool // nil unless plugins have changed the filters
	if !slices.Equal(filters, u.Filters) {
		requested = map[string]bool{}
		for _, f := range u.Filters {
			requested[f] = true
		}
	}
	codes := make([]mqtt.ReasonCode, len(u.Filters))
	if err := in.conn.srv.permits(packet.TypeUnsubscribe); err != nil {
		refuseAll(codes, mqtt.ImplementationSpecificError)
		in.replies = append(in.replies, reply{slot: slot, kind: kind, subs: codes})
		return
	}
	verdicts := codes
	if len(filters) != len(codes) {
		verdicts = make([]mqtt.ReasonCode, len(filters))
	}
	in.conn.withProcessor(on == worker, func() {
		for i, f := range filters {
			sent := f
			if len(filters) == len(u.Filters) {
				sent = u.Filters[i]
			}
			code := in.chain.RefusesUnsubscribe(in.conn.info, sent)
			if !code.IsError() && f != sent && requested[f] { // a plugin has moved it
				code = in.chain.RefusesUnsubscribe(in.conn.info, f)
			}
			verdicts[i] = code
		}
	})
	var set changeSet
	attached := false
	in.conn.inCommitTurn(on, func() { attached = in.removeFilters(filters, verdicts, codes, &set) })
	if attached {
		in.replies = append(in.replies, reply{slot: slot, kind: kind, subs: codes, made: set.made, stored: len(set.made) > 0})
		in.finishRemoval(now, &set)
	}
}

// removeFilters removes the subscriptions whose verdicts permit that, and sets codes for the others. It returns false if the
// connection has no session any more.
func (in *reader) removeFilters(filters []string, verdicts, codes []mqtt.ReasonCode, set *changeSet) bool {
	cl := in.conn.lock()
	defer in.conn.unlock(cl)
	if cl == nil || !cl.Attached(in.conn) {
		in.conn.countFailed(packet.TypeUnsubscribe)
		return false
	}
	for i, f := range filters {
		if i%filterChunk == filterChunk-1 && !in.yieldLock(cl) {
			break
		}
		if code := verdicts[i]; code.IsError() {
			if i < len(codes) {
				codes[i] = code
			}
			continue
		}
		if !in.removeSubscription(cl, f, false, set) && i < len(codes) {
			codes[i] = session.Missing(f)
		}
	}
	in.endRemovals(cl, set)
	return true
}

// changeSet is what a SUBSCRIBE or UNSUBSCRIBE changes.
type changeSet struct {
	made     []*change   // what is to be stored
	jobs     []retainJob // subscriptions that get retained messages
	feeds    openedFeeds
	feedings []*feeding     // new subscriptions to feeds
	removed  []string       // filters, as the client sent them, of subscriptions that have ended
	groups   []mqtt.Share   // their share groups
	session  *session.State // that has left them
	unsent   []mqtt.Queued  // see endRemovals
	ended    registry.EndSeries
}

// removeSubscription ends the subscription to a filter as the client sent it, and reports whether there was
// one. revoked says that a plugin refuses it. Called with the lock held. The caller then calls endRemovals, and
// finishRemoval without the lock.
func (in *reader) removeSubscription(cl *registry.Client, sent string, revoked bool, set *changeSet) (had bool) {
	st := cl.Session()
	sub, had := st.Subscription(sent)
	if !had {
		return false
	}
	if st.Recorded() {
		set.made = append(set.made, in.conn.beginChange(st, sent))
	}
	st.Unsubscribed(sent)
	cl.NoteEndedInSeries(time.Now(), sent, sub, revoked, &set.ended)
	in.conn.SyncFilter(cl)
	in.conn.SyncFeed(sent)
	cl.Account()
	st.PutSubscription(&in.batch.Store, sent, false)
	cl.StoreAhead(sub, &in.batch.Store, sent)
	in.conn.srv.Router.Unsubscribe(in.conn.info.Key.Mountpoint, sub, cl)
	set.removed = append(set.removed, sent)
	if sub.ShareName != "" {
		set.groups = append(set.groups, mqtt.Share{Name: sub.ShareName, Filter: sub.Filter})
		set.session = st
	}
	return true
}

// endRemovals stores the session's record if that is due, and removes the unsent messages of all share groups that the session has left,
// in one pass over its queue. Called with the lock held.
func (in *reader) endRemovals(cl *registry.Client, set *changeSet) {
	cl.FinishSeries(&set.ended)
	if len(set.groups) > 0 && cl.Session() == set.session {
		set.unsent = cl.Leaving(set.session.UnsentOf(set.groups, &in.batch.Store), mqtt.DropSessionEnded, &in.batch.Store)
	}
}

// finishRemoval gives messages of share groups to other members, and notifies plugins. Called without the
// lock.
func (in *reader) finishRemoval(now time.Time, set *changeSet) {
	if len(set.removed) == 0 {
		return
	}
	if len(set.unsent) > 0 {
		in.flushes = append(in.flushes, in.conn.srv.Registry.HandOver(now, in.conn.client.Load(), true, set.unsent, &in.batch.Store))
	}
	for _, group := range set.groups {
		in.conn.client.Load().PassOn(group, true)
	}
	in.chain.OnTopicUnsubscribed(in.conn.info.Key, set.removed)
}

// change is a changed subscription with its former value, until its commit has ended. Guarded by
// the client's lock.
type change struct {
	st         *session.State
	sent       string
	old        mqtt.Subscription
	had        bool
	position   []byte  // of old, in a feed
	prev, next *change // of the same filter, to be committed before and after it

	unconfirmed error // set before the commit ends, see announce
}

// beginChange records the present subscription to a filter before it changes. Called with the lock
// held.
func (c *Conn) beginChange(st *session.State, sent string) *change {
	x := &change{st: st, sent: sent}
	x.old, x.had = st.Subscription(sent)
	x.position, _ = st.FeedPosition(sent)
	x.prev = c.ensurePending().changes[sent]
	if x.prev != nil {
		x.prev.next = x
	}
	c.setLatestChange(sent, x)
	return x
}

// setLatestChange sets the last uncommitted change of a filter. Called with the lock held.
func (c *Conn) setLatestChange(sent string, x *change) {
	r := c.ensurePending()
	switch {
	case x == nil:
		delete(r.changes, sent)
		if len(r.changes) == 0 {
			r.changes = nil
			c.releasePending()
		}
	case r.changes == nil:
		r.changes = map[string]*change{sent: x}
	default:
		r.changes[sent] = x
	}
}

// finishChanges ends the changes of these replies after their commit. If it has failed, the former
// subscriptions return, unless a later packet has changed them again. Called with the lock held.
func (c *Conn) finishChanges(cl *registry.Client, list []reply, err error) {
	for i := len(list) - 1; i >= 0; i-- {
		for _, x := range slices.Backward(list[i].made) {
			if err == nil {
				x.prev = nil
			} else if x.prev != nil {
				x.prev.next = x.next
			}
			switch {
			case x.next == nil:
				c.setLatestChange(x.sent, x.prev)
				if err != nil {
					c.failChange(cl, x)
				}
			case err == nil:
				x.next.prev = nil
			default:
				x.next.prev, x.next.old, x.next.had, x.next.position = x.prev, x.old, x.had, x.position
			}
		}
		list[i].made = nil
	}
}

// failChange reverts a change. In a cluster it keeps that of a former connection: other nodes can delay the result until the next
// connection has made the same change. It also keeps it in a session of another user, who was not authorized for the former subscription.
func (c *Conn) failChange(cl *registry.Client, x *change) {
	if cl != nil && cl.Session() == x.st && !cl.Attached(c) && (c.srv.Registry.Coordinator != nil || x.st.Principal != c.info.Principal) {
		cl.StoreSubscriptions(x.sent)
		return
	}
	c.srv.revertChange(cl, x)
}

// revertChange restores one subscription, unless the session has ended.
func (s *Server) revertChange(cl *registry.Client, x *change) {
	if cl == nil || cl.Session() != x.st {
		return
	}
	if x.had {
		if x.st.Subscribed(x.sent, x.old) && x.position != nil {
			x.st.SetFeedPosition(x.sent, x.position)
		}
		s.Router.Subscribe(cl.Key().Mountpoint, x.old, cl, x.st.Persistent())
	} else if now, has := x.st.Unsubscribed(x.sent); has {
		cl.NoteEnded(time.Now(), x.sent, now, false)
		s.Router.Unsubscribe(cl.Key().Mountpoint, now, cl)
	}
	cl.StoreSubscriptions(x.sent)
	if c, _ := cl.Connection().(*Conn); c != nil {
		c.SyncFilter(cl)
		c.SyncFeed(x.sent)
	}
	cl.Account()
}

// dropStaleOps removes subscription changes from the batch whose session has ended. After a restart
// they would belong to the client's new session. Called with the lock held.
func (in *reader) dropStaleOps(cl *registry.Client, waiting []reply) {
	if cl == nil || cl.Attached(in.conn) {
		return
	}
	ended := func(s reply) bool {
		return len(s.made) > 0 && (s.made[0].st != cl.Session() || !s.made[0].st.Recorded())
	}
	if slices.ContainsFunc(waiting, ended) {
		in.batch.Store.Ops = slices.DeleteFunc(in.batch.Store.Ops, func(op store.Op) bool {
			return (op.Kind == store.PutSubscription || op.Kind == store.DeleteSubscription) && op.Key == in.conn.info.Key
		})
	}
}
