package conn

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/lunemq/lunemq/broker/hook"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/broker/mqtt/topic"
	"github.com/lunemq/lunemq/broker/routing/subtrie"
	"github.com/lunemq/lunemq/broker/session"
	"github.com/lunemq/lunemq/broker/session/registry"
	"github.com/lunemq/lunemq/broker/store"
	"github.com/lunemq/lunemq/telemetry/metric"
)

// filterChunk is the number of topic filters that are handled without a pause. A packet may have
// millions: a worker then handles them, and releases the client's lock now and then.
const filterChunk = 1000

// maxClusterFilters is the number of subscriptions that a tenant can make with one packet in a cluster. It pauses only between packets, and
// the links and leases of all tenants wait while their records are written.
const maxClusterFilters = 2000

var errManyFilters = fmt.Errorf("in a cluster, a tenant's SUBSCRIBE may have %d topic filters; send several packets", maxClusterFilters)

// yieldLock releases the client's lock for a moment. It reports whether the connection still has the
// client. Called with the lock held.
func (in *reader) yieldLock(cl *registry.Client) bool {
	cl.Unlock()
	cl.Lock()
	return cl.Attached(in.conn)
}

// subscribe checks, authorizes and makes subscriptions. Called without the
// lock.
//
// Spec: MQTT 5.0 §3.8.4.
func (in *reader) subscribe(now time.Time, ev session.Event) {
	p := ev.Packet.(*packet.Subscribe)
	if !in.conn.manyFilters(len(p.Topics)) {
		in.checkFilters(now, eventLoop, ev.Slot, p, in.chain.BlocksSubscribe() ||
			slices.ContainsFunc(p.Topics, func(f packet.TopicFilter) bool { return in.conn.srv.feedOf(f.Filter) != nil }))
		return
	}
	own := *p
	own.Topics = slices.Clone(p.Topics) // the packet is not valid outside this call
	slot := ev.Slot
	in.runOnWorker(func(now time.Time) { in.checkFilters(now, worker, slot, &own, false) })
}

// checkFilters checks the topic filters and asks the plugins about them.
func (in *reader) checkFilters(now time.Time, on executor, slot session.Slot, p *packet.Subscribe, blocks bool) {
	q := &hook.Subscribe{Client: in.conn.info, Topics: make([]hook.Topic, len(p.Topics))}
	q.Properties.User, q.Properties.SubscriptionID = p.UserProperties, p.SubscriptionID
	cl := in.conn.lock()
	for i, f := range p.Topics {
		if i%filterChunk == filterChunk-1 && cl != nil {
			in.yieldLock(cl)
		}
		sub, code, err := in.conn.m.Check(f, p.SubscriptionID, true)
		if e, ok := errors.AsType[*mqtt.Error](err); ok && e.Code == mqtt.ProtocolError {
			in.conn.fail(now, err)
			in.conn.unlock(cl)
			return
		}
		q.Topics[i] = hook.Topic{Filter: f.Filter, Subscription: sub, Code: code}
	}
	in.conn.unlock(cl)
	if in.conn.srv.Trace.On() {
		filters := make([]string, len(p.Topics))
		for i, f := range p.Topics {
			filters[i] = f.Filter
		}
		q.Record = in.conn.srv.Trace.Recorder(in.conn.info, filters...)
	}
	if !blocks {
		in.authorizeSubscribe(now, on, slot, q)
		return
	}
	in.runOnWorker(func(now time.Time) { in.authorizeSubscribe(now, worker, slot, q) })
}

// authorizeSubscribe asks the plugins and makes the subscriptions that they permit.
func (in *reader) authorizeSubscribe(now time.Time, on executor, slot session.Slot, q *hook.Subscribe) {
	feedFilters := in.conn.resolveFeeds(q)
	epoch := in.conn.srv.epochs.current.Load()
	var v hook.Verdict
	var mod *hook.SubscribeResult
	in.conn.withProcessor(len(q.Topics) > tenantFilters && !in.chain.BlocksSubscribe(), func() { v, mod = in.conn.srv.MaySubscribe(context.Background(), in.chain, q) })
	asked := q.Topics
	byPlugin := applyVerdicts(q, v, mod)
	var user []mqtt.UserProperty
	if v.Decision == hook.OK && mod != nil {
		user = mod.UserProperties
	}
	reason := ""
	for i, why := range byPlugin {
		if why == nil {
			continue
		}
		reason = cmp.Or(reason, why.ReasonString)
		if err := in.conn.undecided("subscribe", q.Topics[i].Filter, why); err != nil {
			in.conn.srv.Metrics.MQTTSubscribeAuthError.For(in.conn.v5()).Inc(1)
			cl := in.conn.lock()
			in.recordDeniedFilter(q.Topics[i], why, nil)
			in.conn.fail(now, err)
			in.conn.unlock(cl)
			return
		}
	}
	if err := in.conn.srv.SubscribeErr(); err != nil && v.Decision == hook.OK {
		in.conn.logRefusal("subscribe", q.Topics[0].Filter, hook.Verdict{Reason: err.Error()})
		for i := range q.Topics {
			q.Topics[i].Code = mqtt.ImplementationSpecificError
		}
		byPlugin, reason = nil, ""
	}
	d := decidedSubscribe{q, asked, byPlugin, epoch, slot, user, reason}
	switch {
	case !in.conn.srv.hasFeed(q.Topics):
		in.completeSubscribe(now, on, d, openedFeeds{})
	case on == worker:
		in.completeSubscribe(now, on, d, in.conn.openFeeds(q, feedFilters))
	default: // a plugin has rewritten a filter to a feed, whose position must be fixed before SUBACK
		in.completeOnWorker(now, d)
	}
}

// decidedSubscribe is a SUBSCRIBE on which the plugins have decided. See addSubscriptions and reply for the fields.
type decidedSubscribe struct {
	request  *hook.Subscribe
	asked    []hook.Topic
	byPlugin []*hook.Verdict
	epoch    uint32
	slot     session.Slot
	user     []mqtt.UserProperty
	reason   string
}

func (in *reader) completeOnWorker(began time.Time, d decidedSubscribe) {
	in.runOnWorker(func(time.Time) { in.completeSubscribe(began, worker, d, in.conn.openFeeds(d.request, nil)) })
}

// completeSubscribe makes the subscriptions, and adds the reply.
func (in *reader) completeSubscribe(now time.Time, on executor, d decidedSubscribe, feeds openedFeeds) {
	q, codes := d.request, make([]mqtt.ReasonCode, len(d.asked))
	var set changeSet
	var granted []hook.Topic
	in.conn.inCommitTurn(on, func() { set, granted = in.addSubscriptions(now, d.asked, q.Topics, codes, d.byPlugin, feeds, d.epoch) })
	feeds.closeUnused()
	in.replies = append(in.replies, reply{slot: d.slot, kind: session.WantSubscribe, subs: codes, user: d.user,
		reason: cmp.Or(d.reason, feeds.reason), jobs: set.jobs, feedings: set.feedings, made: set.made, stored: len(set.made) > 0})
	in.finishRemoval(now, &set)
	if len(granted) > 0 {
		in.announce(set.made)
		q.Topics = granted
		in.chain.OnSubscribe(q)
	}
	for _, t := range granted {
		if s := t.Subscription; s.ShareName != "" {
			in.conn.srv.collect(now, in.conn.info.Key.Mountpoint, mqtt.Share{Name: s.ShareName, Filter: s.Filter})
		}
	}
}

// announce delays SUBACK until other nodes know the subscriptions. made are the changes of a stored session. If the nodes do not
// confirm them, the batch is still committed: the subscriptions stay, and so do the packet identifiers of its QoS 2 messages.
func (in *reader) announce(made []*change) {
	k := in.conn.srv.Registry.Coordinator
	if k == nil {
		return
	}
	done := in.batch.Store.AddDependency()
	if len(made) == 0 {
		k.Announce(in.conn.info.Key, false, done)
		return
	}
	k.Announce(in.conn.info.Key, true, func(err error) {
		made[0].unconfirmed = err
		done(nil)
	})
}

// unconfirmed returns the index of the first reply whose subscriptions other nodes have not confirmed, and why; len(list) and nil if
// there is none.
func unconfirmed(list []reply) (int, error) {
	for i := range list {
		if made := list[i].made; len(made) > 0 && made[0].unconfirmed != nil {
			return i, made[0].unconfirmed
		}
	}
	return len(list), nil
}

// applyVerdicts replaces the topics of q by those of the plugins' answer, with the reason codes of their
// refusals. It returns why they refuse topics, each at its index; nil = they refuse none.
func applyVerdicts(q *hook.Subscribe, v hook.Verdict, mod *hook.SubscribeResult) (refusals []*hook.Verdict) {
	if v.Decision != hook.OK {
		refusals = make([]*hook.Verdict, len(q.Topics))
		all := new(v)
		for i := range q.Topics {
			if t := &q.Topics[i]; !t.Code.IsError() {
				t.Code, refusals[i] = all.SubscribeCode(), all
			}
		}
		return refusals
	}
	if mod == nil || mod.Topics == nil {
		return nil
	}
	var last *hook.Verdict // most refusals are equal
	for i, t := range mod.Topics {
		if !t.Code.IsError() || i < len(q.Topics) && q.Topics[i].Code.IsError() {
			continue
		}
		if refusals == nil {
			refusals = make([]*hook.Verdict, len(mod.Topics))
		}
		if why := mod.Refusal(v, i); last == nil || why != *last {
			last = new(why)
		}
		refusals[i] = last
	}
	q.Topics = mod.Topics
	return refusals
}

// addSubscriptions makes the subscriptions and fills codes. It returns the changes and the granted topics.
// asked are the client's entries; topics and byPlugin are the results of applyVerdicts. began and epoch are from before the plugins were asked.
//
// If a plugin refuses a filter, an existing subscription made from it ends, so that the client gets only what SUBACK
// says. It stays if the plugin has failed, or if the broker itself refuses the filter.
func (in *reader) addSubscriptions(began time.Time, asked, topics []hook.Topic, codes []mqtt.ReasonCode,
	byPlugin []*hook.Verdict, feeds openedFeeds, epoch uint32) (set changeSet, granted []hook.Topic) {
	set.feeds = feeds
	origins := originsOf(asked, topics)
	byHook := in.grantedByHook(origins, topics, epoch)
	cl := in.conn.lock()
	defer in.conn.unlock(cl)
	if cl == nil || !cl.Attached(in.conn) {
		refuseAll(codes, mqtt.UnspecifiedError)
		return set, nil
	}
	in.removeRewritten(cl, asked, byPlugin, &set)
	answer := func(i int, code mqtt.ReasonCode) {
		if i < len(codes) {
			codes[i] = code
		}
	}
	var failed *metric.Versioned // the metric that counts the packet if a filter is refused
	for i, t := range topics {
		if i%filterChunk == filterChunk-1 && !in.yieldLock(cl) {
			refuseAll(codes[min(i, len(codes)):], mqtt.UnspecifiedError)
			break
		}
		if i == 0 || i%filterChunk == filterChunk-1 { // once for each hold of the lock
			in.conn.srv.checkIfOutdated(cl, began)
		}
		if i%subtrie.PrefetchWidth == 0 {
			in.prefetchRoutes(topics[i:])
		}
		var noRoom error
		if !t.Code.IsError() { // those before it in the packet count too
			sent := topic.Join(t.Subscription.ShareName, t.Subscription.Filter)
			if i >= maxClusterFilters && in.conn.srv.Registry.Coordinator != nil && in.conn.account() != nil {
				noRoom = errManyFilters
			} else if noRoom = cl.MaySubscribe(sent); noRoom == nil {
				noRoom = in.conn.srv.mayUsePattern(in.conn.info.Key.Mountpoint, t.Subscription.Filter)
			}
			if noRoom != nil || in.conn.m.Full(sent) {
				t.Code = mqtt.QuotaExceeded
			}
		}
		answer(i, t.Code)
		if t.Code.IsError() {
			failed = &in.conn.srv.Metrics.MQTTSubscribeError
			var why *hook.Verdict
			if byPlugin != nil {
				why = byPlugin[i]
			}
			noRoom = cmp.Or(noRoom, feeds.errs[t.Filter])
			in.recordDeniedFilter(t, why, noRoom)
			if why != nil && in.conn.srv.IsFinal(why) {
				if old, _ := cl.Session().Subscription(t.Filter); AsRequested(t.Filter, old).Filter == t.Filter {
					in.removeSubscription(cl, t.Filter, true, &set)
				}
			}
			continue
		}
		if in.conn.srv.feedOf(t.Subscription.Filter) != nil {
			t.Subscription.QoS = min(t.Subscription.QoS, mqtt.AtLeastOnce)
		}
		t.Subscription.ByHook = i < len(byHook) && byHook[i]
		t.Subscription.Requested = in.conn.srv.requestAt(cl, origins, i, t.Subscription)
		in.conn.checkedAt(epoch)
		in.addSubscription(cl, t.Subscription, &set)
		answer(i, mqtt.ReasonCode(t.Subscription.QoS))
		if len(granted) == i { // all granted so far: share topics, with a capacity that makes append copy
			granted = topics[: i+1 : i+1]
		} else {
			granted = append(granted, t)
		}
	}
	if byPlugin != nil {
		failed = &in.conn.srv.Metrics.MQTTSubscribeAuthError
	}
	if failed != nil {
		failed.For(in.conn.v5()).Inc(1)
	}
	in.endRemovals(cl, &set)
	return set, granted
}

// IsFinal reports whether a refusal also ends an existing subscription or will. Otherwise its cause may be temporary.
func (s *Server) IsFinal(refusal *hook.Verdict) bool {
	return refusal.Outage == 0 && !refusal.Temporary && !(refusal.NoPlugin && s.Admission.Blank())
}

// addSubscription makes one subscription. Called with the lock held.
func (in *reader) addSubscription(cl *registry.Client, sub mqtt.Subscription, set *changeSet) {
	st, sent := cl.Session(), topic.Join(sub.ShareName, sub.Filter)
	if st.Recorded() {
		set.made = append(set.made, in.conn.beginChange(st, sent))
	}
	startFeed := func() bool {
		fed := in.conn.isFed(cl, sent)
		if fed {
			in.conn.addFeeding(cl, sub, set)
		}
		return fed
	}
	if job, has := in.conn.srv.putSubscription(cl, sub, startFeed, &in.batch.Store); has {
		set.jobs = append(set.jobs, job)
		if in.conn.srv.Registry.Coordinator != nil {
			in.conn.noteLive()
		}
	}
}

// putSubscription puts a subscription into the session, the router and b, and returns the job for its retained messages if it has
// one. startFeed, which may be nil, is called once the session has it, and reports whether it is of a feed. Called with the lock held.
func (s *Server) putSubscription(cl *registry.Client, sub mqtt.Subscription, startFeed func() bool, b *store.Batch) (job retainJob, has bool) {
	st, sent := cl.Session(), topic.Join(sub.ShareName, sub.Filter)
	old, _ := st.Subscription(sent)
	isNew := st.Subscribed(sent, sub)
	if !isNew && sub.QoS < old.QoS {
		cl.StoreAhead(old, b, sent)
	}
	fed := startFeed != nil && startFeed()
	if fed || !getsRetained(sub, isNew) {
		s.Router.Subscribe(cl.Key().Mountpoint, sub, cl, st.Persistent())
	} else {
		job.cursor, has = s.Router.SubscribeRetained(cl.Key().Mountpoint, sub, cl, st.Persistent())
	}
	if has {
		_, round := job.cursor.Position()
		job.sub, job.saved = sub, st.AwaitRetained(sent, round)
	}
	cl.Account()
	st.PutSubscription(b, sent, isNew)
	return job, has
}

// getsRetained reports whether a subscription starts with the retained messages.
//
// Spec: MQTT 5.0 [MQTT-3.3.1-9] to [MQTT-3.3.1-11].
func getsRetained(sub mqtt.Subscription, isNew bool) bool {
	return sub.ShareName == "" && (sub.RetainHandling == mqtt.SendRetained || sub.RetainHandling == mqtt.SendRetainedIfNew && isNew)
}

// recordDeniedFilter records why a topic is refused. byPlugin is nil if the broker itself refuses it. noRoom is
// the error of registry.Client.MaySubscribe, mayUsePattern or Feed.Open. Called with the lock held.
func (in *reader) recordDeniedFilter(t hook.Topic, byPlugin *hook.Verdict, noRoom error) {
	var why hook.Verdict
	switch {
	case byPlugin != nil:
		why = *byPlugin
	case noRoom != nil:
		why.Reason = noRoom.Error()
	default:
		why.Reason = "broker limits and rules: " + in.conn.m.Refusal(t.Filter, t.Code)
	}
	in.conn.recordRefusal("subscribe", t.Filter, t.Code, why)
	in.conn.logRefusal("subscribe", t.Filter, why)
}

// prefetchRoutes prepares the routing table for several subscriptions.
func (in *reader) prefetchRoutes(topics []hook.Topic) {
	if len(topics) == 1 {
		return
	}
	var next [subtrie.PrefetchWidth]string
	n := min(len(next), len(topics))
	for i := range n {
		next[i] = topics[i].Subscription.Filter
	}
	in.conn.srv.Router.Prefetch(in.conn.info.Key.Mountpoint, next[:n])
}

func refuseAll(codes []mqtt.ReasonCode, code mqtt.ReasonCode) {
	for i := range codes {
		codes[i] = code
	}
}
