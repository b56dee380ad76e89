package conn

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/lunemq/lunemq/broker/hook"
	"github.com/lunemq/lunemq/broker/hook/trace"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/broker/mqtt/topic"
	"github.com/lunemq/lunemq/broker/routing/retain"
	"github.com/lunemq/lunemq/broker/session"
	"github.com/lunemq/lunemq/broker/session/registry"
	"github.com/lunemq/lunemq/broker/store"
)

var (
	errSessionBusy = errors.New("the session is being restored, migrated or changed; try again in a moment")
	errSessionGone = errors.New("the session has ended, or has got another client")
	errServerFeed  = errors.New("only the client itself can subscribe to a work queue or a stream")
)

// Subscribe subscribes a session of this node, connected or not, to t.Filter with the options of t.Subscription. The limits and
// the permissions of the client as apply, as for its own SUBSCRIBE. It returns when the subscription is stored and other nodes know
// it, or with the reason for a refusal. An equal subscription is left as it is.
func (s *Server) Subscribe(ctx context.Context, cl *registry.Client, as *hook.Client, t hook.Topic) error {
	x := &serverSubscribe{srv: s, client: cl, as: as}
	if err := x.authorize(ctx, t); err != nil {
		return err
	}
	if err := x.commit(); err != nil {
		return err
	}
	x.notify()
	for _, t := range x.granted {
		if sub := t.Subscription; sub.ShareName != "" {
			s.collect(time.Now(), as.Key.Mountpoint, mqtt.Share{Name: sub.ShareName, Filter: sub.Filter})
		}
	}
	cl.Flush(time.Now())
	return x.refused
}

// serverSubscribe makes subscriptions without a SUBSCRIBE: call authorize for each, then commit. Both block. Owned by one
// goroutine.
type serverSubscribe struct {
	srv        *Server
	client     *registry.Client
	as         *hook.Client
	connecting *Conn // whose CONNACK waits; nil for a command

	began    time.Time // of the first authorize
	granted  []hook.Topic
	refused  error       // the first refusal
	retained []retainJob // for connecting to start after CONNACK
}

// refuse records for "explain last" why a subscription is not made.
func (x *serverSubscribe) refuse(filter, reason string) {
	x.refused = cmp.Or(x.refused, fmt.Errorf("the subscription to %q is refused: %s", filter, reason))
	x.srv.Journal.Add(trace.Refusal{At: time.Now(), Key: x.as.Key, User: x.as.Username, Peer: x.as.Peer, What: "subscribe", Topic: filter,
		Answer: "not subscribed", Reason: reason})
}

// check applies the rules of the protocol and the settings to a subscription.
func (x *serverSubscribe) check(t hook.Topic) (mqtt.Subscription, error) {
	cfg, o := x.srv.Settings.Load().Session, t.Subscription
	m := session.NewMachine(cfg, time.Time{})
	m.SetParams(&session.Params{UpgradeQoS: cfg.UpgradeQoS})
	x.client.Lock()
	defer x.client.Unlock()
	if c, _ := x.client.Connection().(*Conn); c != nil {
		m = c.m
	}
	sub, code, err := m.Check(packet.TopicFilter{Filter: t.Filter, QoS: o.QoS, NoLocal: o.NoLocal, RetainAsPublished: o.RetainAsPublished,
		RetainHandling: o.RetainHandling}, o.ID, true)
	if err == nil && code.IsError() {
		err = errors.New(m.Refusal(t.Filter, code))
	}
	return sub, err
}

// authorize asks the plugins about one subscription. It returns an error only if they cannot decide.
func (x *serverSubscribe) authorize(ctx context.Context, asked hook.Topic) (err error) {
	if asked.Subscription, err = x.check(asked); err != nil {
		x.refuse(asked.Filter, err.Error())
		return nil
	}
	s, q := x.srv, &hook.Subscribe{Client: x.as, Topics: []hook.Topic{asked}}
	epoch := s.epochs.current.Load()
	x.began = cmp.Or(x.began, time.Now())
	v, mod := s.MaySubscribe(ctx, s.ChainOf(x.as), q)
	refusals := applyVerdicts(q, v, mod)
	for i, t := range q.Topics {
		switch sub := t.Subscription; {
		case t.Code.IsError() && failed(refusals[i]):
			return fmt.Errorf("cannot authorize the subscription to %q: %s", t.Filter, refusals[i].Reason)
		case t.Code.IsError():
			x.refuse(t.Filter, cmp.Or(refusals[i].Reason, t.Code.String()))
		case s.feedOf(sub.Filter) != nil:
			x.refuse(t.Filter, errServerFeed.Error())
		default:
			sub.Requested = s.RequestOf(hook.Topic{}, sub)
			if i == 0 { // plugins have added the others
				sub.Requested, sub.ByHook = s.RequestOf(asked, sub), s.NeedsHook(x.as, asked) && !s.epochs.changed(x.as, epoch)
			}
			filter := topic.Join(sub.ShareName, sub.Filter)
			x.granted = slices.DeleteFunc(x.granted, func(t hook.Topic) bool { return t.Filter == filter })
			x.granted = append(x.granted, hook.Topic{Filter: filter, Subscription: sub})
		}
	}
	return nil
}

// commit makes the granted subscriptions in one commit, and waits for the store and the other nodes. After errSessionBusy it may
// be called again.
func (x *serverSubscribe) commit() error {
	stored := make(chan error, 1)
	made, persistent, err := x.apply(x.srv.SubscribeErr(), stored)
	if err != nil || len(made) == 0 && (x.connecting != nil || x.refused != nil) {
		return err
	}
	announced := make(chan error, 1)
	if k := x.srv.Registry.Coordinator; k != nil {
		k.Announce(x.as.Key, persistent, func(err error) { announced <- err })
	} else {
		announced <- nil
	}
	if len(made) > 0 {
		err = <-stored
	}
	if err != nil {
		x.revert(made)
		return err
	}
	// The unconfirmed subscription of a command stays, because the client may have made it too. A repeated command announces it again.
	err = <-announced
	if err != nil && x.connecting != nil {
		x.revert(made)
	}
	return err
}

// notify calls on_subscribe after commit has succeeded, once the client can receive what that hook publishes.
func (x *serverSubscribe) notify() {
	if len(x.granted) > 0 {
		x.srv.ChainOf(x.as).OnSubscribe(&hook.Subscribe{Client: x.as, Topics: x.granted})
	}
}

// apply changes the session and the router, unless unavailable is set, and leaves the subscriptions that it has made in
// x.granted. If there are any, stored gets the result of their commit.
func (x *serverSubscribe) apply(unavailable error, stored chan<- error) (made []*change, persistent bool, err error) {
	cl := x.client
	cl.Lock()
	defer cl.Unlock()
	st := cl.Session()
	online, _ := cl.Connection().(*Conn)
	if st == nil || x.connecting != nil && online != x.connecting || x.connecting == nil && st.Principal != x.as.Principal {
		return nil, false, errSessionGone
	}
	if cl.HasBusy() || x.connecting == nil && online != nil && !online.accepted() { // that connection may yet revert its subscriptions
		return nil, false, errSessionBusy
	}
	for i := range x.granted {
		sub := &x.granted[i].Subscription
		if old, had := st.Subscription(x.granted[i].Filter); had && x.connecting != nil { // the client may have made it, and relies on it
			old.QoS, old.Requested, old.ByHook, old.Retained = max(old.QoS, sub.QoS), sub.Requested, sub.ByHook, nil
			*sub = old
		}
	}
	x.granted = slices.DeleteFunc(x.granted, func(t hook.Topic) bool { return hasSubscription(st, t) })
	switch {
	case len(x.granted) == 0:
		return nil, st.Recorded(), nil
	case unavailable != nil:
		return nil, false, unavailable
	case x.busy(online):
		return nil, false, errSessionBusy
	}
	x.srv.checkIfOutdated(cl, x.began)
	var b store.Batch
	wanted := x.granted
	x.granted = nil
	for _, t := range wanted {
		if err := x.room(t); err != nil {
			x.refuse(t.Filter, err.Error())
			continue
		}
		old, had := st.Subscription(t.Filter)
		made, x.granted = append(made, &change{st: st, sent: t.Filter, old: old, had: had}), append(x.granted, t)
		job, has := x.srv.putSubscription(cl, t.Subscription, nil, &b)
		switch {
		case has && online != nil && x.connecting == nil:
			online.addRetainJobs(cl, []retainJob{job})
			online.noteLive()
		case !st.Recorded() && getsRetained(t.Subscription, !had): // a stored session has the cursor itself
			// Until CONNACK no live message of QoS 0 arrives, so this cursor excludes nothing.
			x.retained = append(x.retained, retainJob{sub: t.Subscription, cursor: retain.At(x.as.Key.Mountpoint, "", 0)})
		}
	}
	if online != nil {
		online.epoch = unchecked // permissions may have changed since authorize
	}
	if b.Empty() {
		stored <- nil
	} else { // with the lock held, so that it precedes any later change of the session
		b.Submit(x.srv.Store, func(err error) { stored <- err })
	}
	return made, st.Recorded(), nil
}

// hasSubscription reports whether a session has a subscription with the filter and the options of t.
func hasSubscription(st *session.State, t hook.Topic) bool {
	old, had := st.Subscription(t.Filter)
	old.Requested, old.Retained, old.ByHook = t.Subscription.Requested, nil, t.Subscription.ByHook
	return had && old == t.Subscription
}

// busy reports whether the subscriptions cannot change at present. online may be nil. Called with the lock held.
func (x *serverSubscribe) busy(online *Conn) bool {
	if !x.srv.Gate.Opened() || online != nil && online.pending != nil && (online.pending.routes != holdNone || online.pending.changes != nil) {
		return true
	}
	return x.connecting == nil && x.client.Migrating()
}

// room returns the limit that a further subscription would exceed. Called with the lock held.
func (x *serverSubscribe) room(t hook.Topic) error {
	st, most := x.client.Session(), x.srv.Settings.Load().Session.MaxSubscriptions
	if _, replaces := st.Subscription(t.Filter); !replaces && most > 0 && st.SubscriptionCount() >= most {
		return fmt.Errorf("the client has reached max_subscriptions_per_client = %d", most)
	}
	return cmp.Or(x.client.MaySubscribe(t.Filter), x.srv.mayUsePattern(x.as.Key.Mountpoint, t.Subscription.Filter))
}

// revert restores the former subscriptions, except those that have changed again.
func (x *serverSubscribe) revert(made []*change) {
	x.client.Lock()
	defer x.client.Unlock()
	for i, c := range made {
		if x.client.Session() == c.st && hasSubscription(c.st, x.granted[i]) {
			x.srv.revertChange(x.client, c)
		}
	}
}
