package core

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/lunemq/lunemq/broker/admin"
	"github.com/lunemq/lunemq/broker/conn"
	"github.com/lunemq/lunemq/broker/hook"
	"github.com/lunemq/lunemq/broker/hook/trace"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/topic"
	"github.com/lunemq/lunemq/broker/retry"
	"github.com/lunemq/lunemq/broker/routing/subtrie"
	"github.com/lunemq/lunemq/broker/session"
	"github.com/lunemq/lunemq/broker/session/registry"
	"github.com/lunemq/lunemq/broker/store"
	"github.com/lunemq/lunemq/telemetry/logs"
)

// reauthorize checks the subscriptions of a session again with auth_on_subscribe. about selects them; nil
// selects all. Refused subscriptions are removed with their queued messages, and others are updated. If a plugin fails, the subscription stays.
func (b *Broker) reauthorize(ctx context.Context, username string, c *registry.Client,
	about func(client *hook.Client, sent string) bool) (x reauthorization, err error) {
	endTurn, err := b.Tenants.Of(c.Key().Mountpoint).AwaitReauthorization(ctx)
	if err != nil {
		return x, err
	}
	defer endTurn()
	info, ok := c.Info(true)
	if !ok {
		return x, nil
	}
	const attempts = 3
	for attempt := 1; ; attempt++ {
		client, user, changed := info.Client, info.Principal.Username(), x.changed
		offline := client == nil || client.Ended()
		if offline || client.Username != username { // otherwise plugins may know the connection
			client = identity(&info, username)
		}
		// The next connection asks about what has lapsed, which nothing does in the session of an earlier version.
		needsLogin := offline && info.Principal.Identity().Source != mqtt.SourceUnknown && b.Server.ChainOf(client).HasRulesOfLogins()
		x, err = b.reauthorizeAs(ctx, c, &info, client, func(sent string, sub mqtt.Subscription) bool {
			return about == nil || about(client, conn.AsRequested(sent, sub).Filter) && (!needsLogin || b.Server.Denied(client, sent, sub))
		})
		x.changed += changed
		if !errors.Is(err, errRightsChanged) || attempt == attempts {
			return x, err
		}
		if info, ok = c.Info(true); !ok || info.Principal.Username() != user { // another user was authorized when it connected
			return x, nil
		}
	}
}

// reauthorizeSession implements session reauthorize for the node b on the machine of host.
func (b *Broker) reauthorizeSession(ctx context.Context, host *Broker, username string, key mqtt.SessionKey) (admin.Result, error) {
	host.Server.LoginFence.Raise(key)
	c, connection, needsLogin := b.forget(key)
	if c == nil {
		return nil, fmt.Errorf("%w: %s", admin.ErrNotFound, key.ClientID)
	}
	if needsLogin {
		return admin.Text("Disconnected: the client gets its rules when it logs in, and its subscriptions are checked then"), c.DeferCheck(time.Now(), connection)
	}
	switch changed, err := b.reauthorizeAll(ctx, username, c); {
	case err != nil:
		return nil, err
	case changed == 0:
		return admin.Text("Unchanged"), nil
	}
	return admin.Done, nil
}

// forget outdates the cached decisions about a client, and those about its subscriptions that are in progress. It returns the session, or nil, and
// its connection if that needs a new login (hook.Plugin.Forget).
func (b *Broker) forget(key mqtt.SessionKey) (c *registry.Client, connection *hook.Client, needsLogin bool) {
	b.Server.Chain().Forget(&hook.Client{Key: key})
	b.Server.SubscribeFence.Raise(key) // afterwards, because a decision may have used the cache
	c = b.Registry.Get(key)
	if c == nil {
		return nil, nil, false
	}
	info, ok := c.Info(false)
	if !ok {
		return nil, nil, false
	}
	return c, info.Client, info.Client != nil && !info.Client.Ended() && b.Server.Chain().Forget(info.Client)
}

var errUndecided = errors.New("a plugin has failed to decide about a subscription; the log has its error. The client gets no messages until " +
	"the plugin answers, and the broker keeps asking while the client is connected")

// reauthorizeAll is reauthorize on the request of an operator or plugin. If it fails, the session gets no messages until a check has succeeded.
func (b *Broker) reauthorizeAll(ctx context.Context, username string, c *registry.Client) (changed int, err error) {
	check, migrating := c.BeginCheck()
	x, err := b.reauthorize(ctx, username, c, nil)
	if err == nil && x.undecided {
		err = errUndecided
	}
	if err != nil {
		return x.changed, cmp.Or(c.DeferCheck(time.Now(), nil), err)
	}
	c.CompleteCheck(nil, check)
	return x.changed, migrating
}

var errRightsChanged = errors.New("the client has presented other credentials meanwhile; try again")

// reauthorization is the result of reauthorizeAs.
type reauthorization struct {
	changed   int      // subscriptions that were removed or updated
	permitted []string // filters, as sent, of those that were checked and stay
	undecided bool     // a plugin has failed
}

// reauthorizeClient implements conn.Server.Reauthorize.
func (b *Broker) reauthorizeClient(client *hook.Client, onlyLapsed bool) (permitted []string, decided bool) {
	c := b.Registry.Get(client.Key)
	if c == nil {
		return nil, true
	}
	waiting := context.Background()
	if onlyLapsed { // the next connection checks again
		waiting = client.WaitContext(waiting)
	}
	endTurn, err := b.Tenants.Of(client.Key.Mountpoint).AwaitReauthorization(waiting)
	if err != nil {
		return nil, false
	}
	defer endTurn()
	info, ok := c.Info(true)
	if !ok || onlyLapsed && info.Client != client {
		return nil, true
	}
	lapsed := map[string]bool{}
	if onlyLapsed {
		for sent, sub := range authorized(&info) {
			if info.Check != 0 || b.Server.Lapsed(client, info.Principal, sent, sub) {
				lapsed[sent] = true
			}
		}
		if len(lapsed) == 0 || !b.Server.HasACL() && !b.Server.ChainOf(client).GrantsByHook() { // or no plugin can decide
			if len(lapsed) == 0 {
				c.CompleteCheck(client, info.Check)
			}
			return nil, len(lapsed) == 0
		}
	}
	x, err := b.reauthorizeAs(context.Background(), c, &info, client, func(sent string, sub mqtt.Subscription) bool {
		return !onlyLapsed || lapsed[sent] || sub.Added()
	})
	if x.changed > 0 { // the summary of a review does not count these
		b.Log.Warn("removed subscriptions that the client is no longer permitted", "client_id", client.Key.ClientID,
			"mountpoint", client.Key.Mountpoint, "subscriptions", x.changed, "remedy", "explain last lists them")
	}
	decided = !x.undecided && err == nil
	if decided && onlyLapsed {
		c.CompleteCheck(client, info.Check) // the source of a later request makes the check, or has the connection suspended again
	}
	return x.permitted, decided
}

// authorized yields the subscriptions whose messages a session may have, including ended ones.
func authorized(info *registry.Info) iter.Seq2[string, mqtt.Subscription] {
	return func(yield func(string, mqtt.Subscription) bool) {
		for _, list := range []map[string]mqtt.Subscription{info.Subscriptions, info.Ended} {
			for sent, sub := range list {
				if !yield(sent, sub) {
					return
				}
			}
		}
	}
}

// reauthorizeAs is reauthorize for the session c, with the permissions of client.
func (b *Broker) reauthorizeAs(ctx context.Context, c *registry.Client, info *registry.Info, client *hook.Client,
	about func(sent string, sub mqtt.Subscription) bool) (x reauthorization, err error) {
	key := info.Key
	var refused []string // filters
	stillAdded := b.stillAdded(ctx, client, info)
	for sent, sub := range authorized(info) {
		if !about(sent, sub) {
			continue
		}
		if sub.Added() && stillAdded(sent) {
			x.permitted = append(x.permitted, sent)
			continue
		}
		now, why := b.checkSubscription(ctx, client, sent, sub)
		if err = ctx.Err(); err != nil {
			break // the verdict may be the result of the cancellation
		}
		if now == nil && why.NoPlugin && info.Client == nil && client.Listener == nil {
			if v := b.askAsVersion5(ctx, info, client.Username, sent, sub); v.Decision == hook.OK || !b.Server.IsFinal(&v) {
				now, why = &sub, v
			}
		}
		x.undecided = x.undecided || why.Decision != hook.OK && !b.Server.IsFinal(&why)
		if now != nil {
			x.permitted = append(x.permitted, topic.Join(now.ShareName, now.Filter))
		}
		if now != nil && *now == sub {
			continue
		}
		var had bool
		if had, err = b.resubscribe(c, info, sent, now); err != nil {
			break
		}
		lost := now == nil || !conn.SameFilter(*now, sub)
		if lost {
			refused = append(refused, sub.Filter)
		}
		sub.ByHook = now != nil && now.ByHook
		if !had || now != nil && *now == sub {
			continue
		}
		x.changed++
		if filter := conn.AsRequested(sent, sub).Filter; now == nil {
			b.Log.Info("subscription removed: no longer permitted", "client_id", key.ClientID, "mountpoint", key.Mountpoint, "filter", filter, "reason", why.Reason)
			b.recordRevocation(client, "subscribe", filter, "subscription removed", why)
		}
		if lost {
			b.Server.Chain().OnTopicUnsubscribed(key, []string{sent})
		}
	}
	c.Lock()
	online, _ := c.Connection().(*conn.Conn)
	c.Unlock()
	if online != nil {
		online.RecallOutdatedFeeds()
	}
	return x, errors.Join(err, b.dropRefused(ctx, c, refused))
}

// identity returns the client for questions to plugins, connected or not.
func identity(info *registry.Info, username string) *hook.Client {
	client := &hook.Client{Key: info.Key, Version: mqtt.V311, Username: username, HasUser: username != "", Principal: info.Principal}
	client.SetGrants(info.Grants)
	if i := info.Client; i != nil {
		client.Version, client.Bridge, client.Peer, client.Listener = i.Version, i.Bridge, i.Peer, i.Listener
	}
	return client
}

// askAsVersion5 returns the verdict of the hooks for MQTT 5.0 on a subscription. A restored session does not say which version its client has.
func (b *Broker) askAsVersion5(ctx context.Context, info *registry.Info, username, sent string, sub mqtt.Subscription) hook.Verdict {
	client := identity(info, username)
	client.Version = mqtt.V5
	if !b.Server.ChainOf(client).GrantsByHook() {
		return hook.Refuse
	}
	now, v := b.checkSubscription(ctx, client, sent, sub)
	if now == nil {
		return hook.Refuse
	}
	return v
}

// stillAdded returns a function that reports whether plugins add a filter to one of the requests of a session. After the
// failure of a plugin it reports true. The plugins are asked at its first call.
func (b *Broker) stillAdded(ctx context.Context, client *hook.Client, info *registry.Info) func(filter string) bool {
	undecided := func(v *hook.Verdict) bool { return v != nil && v.Decision != hook.OK && !b.Server.IsFinal(v) }
	ask := sync.OnceValues(func() (added map[string]bool, failed bool) {
		added = map[string]bool{}
		for sent, sub := range info.Subscriptions {
			if sub.Added() {
				continue
			}
			v, mod := b.askAgain(ctx, client, conn.AsRequested(sent, sub))
			if undecided(&v) || mod != nil && slices.ContainsFunc(mod.Verdicts, undecided) {
				return nil, true
			}
			if v.Decision == hook.OK {
				for _, filter := range conn.AddedFilters(mod, 1) {
					added[filter] = true
				}
			}
		}
		return added, false
	})
	return func(filter string) bool {
		added, failed := ask()
		return failed || added[filter]
	}
}

// askAgain asks the plugins about one entry of an earlier SUBSCRIBE.
func (b *Broker) askAgain(ctx context.Context, client *hook.Client, t hook.Topic) (hook.Verdict, *hook.SubscribeResult) {
	return b.Server.MaySubscribe(ctx, b.Server.ChainOf(client), &hook.Subscribe{Client: client, Again: true, Topics: []hook.Topic{t}})
}

// checkSubscription asks the plugins about the request of one subscription, and returns the permitted subscription. If they
// refuse it, now is nil and why contains the reason. An added subscription must be permitted with its filter unchanged.
func (b *Broker) checkSubscription(ctx context.Context, client *hook.Client, sent string,
	sub mqtt.Subscription) (now *mqtt.Subscription, why hook.Verdict) {
	asked := conn.AsRequested(sent, sub)
	v, mod := b.askAgain(ctx, client, asked)
	granted := asked.Subscription
	switch {
	case v.Decision != hook.OK && b.Server.IsFinal(&v):
		return nil, v
	case v.Decision != hook.OK:
		if ctx.Err() == nil {
			b.Log.Warn("subscription kept: a plugin failed to reauthorize it", "client_id", client.Key.ClientID, "mountpoint", client.Key.Mountpoint, "filter", sent, "reason", v.Reason)
		}
		return &sub, v
	case mod == nil || mod.Topics == nil:
	case len(mod.Topics) == 0 || mod.Topics[0].Code.IsError():
		return nil, v
	default:
		granted = mod.Topics[0].Subscription
	}
	granted.Requested, granted.ByHook = sub.Requested, sub.ByHook
	if sub.Added() {
		if !conn.SameFilter(granted, sub) {
			return nil, hook.Verdict{Decision: hook.Deny, Reason: "no plugin adds this subscription any more"}
		}
		return &granted, v
	}
	// The hook that rewrote the filter may have failed, or may not serve an offline client. Undoing the rewrite would drop the
	// queue, and give the client topics that it never had.
	if conn.SameFilter(granted, asked.Subscription) {
		granted.ShareName, granted.Filter = sub.ShareName, sub.Filter
	}
	if granted.QoS == asked.Subscription.QoS {
		granted.QoS = min(granted.QoS, sub.QoS) // not more than SUBACK has granted
	}
	if granted != sub {
		granted.Requested = b.Server.RequestOf(asked, granted)
	}
	granted.ByHook = b.Server.NeedsHook(client, asked)
	return &granted, v
}

// recordRevocation records a revocation for explain last.
func (b *Broker) recordRevocation(client *hook.Client, what, topic, answer string, why hook.Verdict) {
	b.Server.Journal.Add(trace.Refusal{At: time.Now(), Key: client.Key, User: client.Username, Peer: client.Peer,
		What: what, Topic: topic, Answer: answer, File: why.File, Line: why.Line, Reason: why.Reason})
}

// dropRefused drops a client's queued messages that match refused filters and no remaining
// subscription. Messages of share groups have gone to other members.
func (b *Broker) dropRefused(ctx context.Context, c *registry.Client, refused []string) error {
	if len(refused) == 0 {
		return nil
	}
	permitted := sync.OnceValue(func() *subtrie.Trie[bool] { // only if the client has messages
		filters := subtrie.New[bool]()
		for _, filter := range refused {
			filters.Insert("", mqtt.Subscription{Filter: filter}, false)
		}
		info, _ := c.Info(true)
		for _, sub := range authorized(&info) {
			if sub.ShareName == "" {
				filters.Insert("", mqtt.Subscription{Filter: sub.Filter}, true)
			}
		}
		return filters
	})
	var found subtrie.Result[bool]
	_, err := c.Discard(ctx, func(h *registry.QueuedMessage) bool {
		if h.Delivery.Share != nil {
			return false
		}
		found.Reset()
		permitted().Match("", h.Message.Topic, &found)
		return len(found.Plain) > 0 && !slices.ContainsFunc(found.Plain, func(m subtrie.Match[bool]) bool { return m.Subscriber })
	}, mqtt.DropNoPermission)
	return err
}

// resubscribe replaces the subscription that the client requested as sent; nil removes it. Unsent
// messages of a share group go to other members. It returns once the change is stored. had is false
// if there is no such subscription.
//
// If refusedTo is not nil, a filter that is removed or replaced is revoked, even if it has ended already. It returns
// errRightsChanged if the session has got another user or other grants since refusedTo was read.
func (b *Broker) resubscribe(c *registry.Client, refusedTo *registry.Info, sent string, sub *mqtt.Subscription) (had bool, err error) {
	if c == nil {
		return false, nil
	}
	key, why := c.Key(), mqtt.DropSessionEnded
	if refusedTo != nil {
		why = mqtt.DropNoPermission
	}
	var batch, moving store.Batch // batch is submitted with the lock held, or it could undo the client's next SUBSCRIBE
	var moved []mqtt.Queued
	c.Lock()
	st := c.Session()
	if st == nil {
		c.Unlock()
		return false, nil
	}
	if refusedTo != nil && !sameRights(st, refusedTo) {
		c.Unlock()
		return false, errRightsChanged
	}
	old, had := st.Subscription(sent)
	if had && refusedTo != nil && subscribedSince(refusedTo, sent) {
		c.Unlock()
		return false, nil
	}
	record := st.LastPut()
	online, _ := c.Connection().(*conn.Conn)
	stays := sub != nil && topic.Join(sub.ShareName, sub.Filter) == sent
	if !stays && (had || refusedTo != nil) {
		c.NoteEnded(time.Now(), sent, old, refusedTo != nil)
		if online != nil {
			online.SyncFilter(c)
		}
	}
	if !had {
		if st.LastPut() != record { // it may be large, so the caller waits for a commit behind it
			st.PutSubscription(&batch, sent, false)
		}
		stored := b.submit(&batch)
		c.Unlock()
		return false, <-stored
	}
	if stays {
		st.Subscribed(sent, *sub)
		c.StoreAhead(old, &batch, sent)
		b.Router.Subscribe(key.Mountpoint, *sub, c, st.Persistent())
	} else {
		st.Unsubscribed(sent)
		changed := []string{sent}
		if sub != nil {
			changed = append(changed, topic.Join(sub.ShareName, sub.Filter))
			st.Subscribed(changed[1], *sub)
		}
		c.StoreAhead(old, &batch, changed...)
		b.Router.Unsubscribe(key.Mountpoint, old, c)
		if old.ShareName != "" {
			moved = c.Leaving(st.UnsentOf([]mqtt.Share{{Name: old.ShareName, Filter: old.Filter}}, &moving), why, &moving)
		}
		if sub != nil {
			b.Router.Subscribe(key.Mountpoint, *sub, c, st.Persistent())
		}
	}
	if online != nil {
		online.SyncFeed(sent)
		if sub != nil {
			online.SyncFeed(topic.Join(sub.ShareName, sub.Filter))
		}
	}
	c.Account()
	st.PutSubscription(&batch, sent, false)
	if sub != nil {
		st.PutSubscription(&batch, topic.Join(sub.ShareName, sub.Filter), topic.Join(sub.ShareName, sub.Filter) != sent)
	}
	stored := b.submit(&batch)
	c.Unlock()
	flush := b.Registry.HandOverOrDrop(time.Now(), c, moved, why, &moving)
	done := b.submit(&moving)
	flush()
	if old.ShareName != "" && !stays {
		c.PassOn(mqtt.Share{Name: old.ShareName, Filter: old.Filter}, true)
	}
	return true, cmp.Or(<-stored, <-done)
}

// subscribedSince reports whether a session had no subscription to a filter when info was taken. A refusal is then not about its present one.
func subscribedSince(info *registry.Info, sent string) bool {
	_, had := info.Subscriptions[sent]
	return !had
}

// submit commits a batch, which may be empty, and returns the channel for the result.
func (b *Broker) submit(batch *store.Batch) <-chan error {
	done := make(chan error, 1)
	if batch.Empty() {
		done <- nil
	} else {
		batch.Submit(b.Store, func(err error) { done <- err })
	}
	return done
}

// sameRights reports whether a session still has the user and the grants of info.
func sameRights(st *session.State, info *registry.Info) bool {
	return st.Principal.Username() == info.Principal.Username() && st.Grants.Equal(info.Grants)
}

const (
	// reviewRepeatDelay is the delay before a change is applied a second time. This covers clients that connected
	// or subscribed while the file changed, and failed plugins.
	reviewRepeatDelay = 10 * time.Second
	// reviewSlice is the time for which sessions are checked, and the length of the pause that follows.
	reviewSlice = 2 * time.Millisecond
	// reviewers is the number of sessions that wait for plugins or the store at a time.
	reviewers = 32
)

// Review revokes what the clients of this node, and of nodes that have failed over to it, have lost by a change of a plugin's rules, unless another
// plugin permits it. It returns immediately. Once the broker is ready and all sessions have been checked,
// it calls done, which may be nil.
func (b *Broker) Review(x hook.Revocation, done func()) {
	var mountpoints []string
	if c, ok := x.(hook.Confined); ok {
		mountpoints = []string{c.Mountpoint()}
	}
	b.Server.ForgetRefusals(mountpoints...) // the change may also have added users
	b.finishing.Go(func() {
		b.reviewer(x, done)()
		if c, ok := x.(hook.Confined); ok {
			if b.shared != nil && b.shared.Clustered() {
				retry.SleepUnless(b.stopping, recentFor-reviewRepeatDelay) // Failovers keeps it
			}
			c.Reviewed()
		}
	})
	b.Failovers.review(x)
}

// reviewer returns the function that applies a revocation to the sessions of b. It returns when b stops.
func (b *Broker) reviewer(x hook.Revocation, done func()) func() {
	return func() {
		ctx, cancel := context.WithCancel(context.Background())
		defer cancel()
		go func() {
			select {
			case <-b.stopping:
				cancel()
			case <-ctx.Done():
			}
		}()
		select {
		case <-b.serving:
		case <-b.stopping:
			return
		}
		dropped := b.Metrics.Dropped(int(mqtt.DropNoPermission))
		had := dropped.Count()
		clients, subscriptions := b.reviewAll(ctx, x)
		if subscriptions > 0 {
			changed, _ := describe(x)
			var mountpoint string
			if confined, ok := x.(hook.Confined); ok {
				mountpoint = confined.Mountpoint()
			}
			b.Log.Warn(changed+" changed: removed subscriptions that it no longer permits", logs.Mountpoint(mountpoint), "clients", clients, "subscriptions", subscriptions,
				"messages_dropped", dropped.Count()-had, "remedy", "explain last lists them; if the change was a mistake, undo "+
					"it and have the clients subscribe again")
		}
		if done != nil && ctx.Err() == nil {
			done()
		}
		if retry.SleepUnless(b.stopping, reviewRepeatDelay) {
			b.reviewAll(ctx, x)
		}
	}
}

// Reauthorize checks a client's subscriptions again with auth_on_subscribe, and removes those that are
// refused. It returns immediately.
func (b *Broker) Reauthorize(username string, key mqtt.SessionKey) {
	b.background.Go(func() {
		if c, _, _ := b.forget(key); c != nil { // the caller may have replaced the rules of the login, so the client stays connected
			_, _ = b.reauthorizeAll(context.Background(), username, c)
		}
	})
}

// maxWillSurcharge is how long grantsChanged charges a will in advance. A slow hook must not pause the tenant's publishers.
const maxWillSurcharge = 200 * time.Millisecond

// grantsChanged authorizes the subscriptions and the will of a client again.
func (b *Broker) grantsChanged(key mqtt.SessionKey) {
	c := b.Registry.Get(key)
	if c == nil {
		return
	}
	submitted := func() {}
	if info, _ := c.Info(false); info.Will != nil {
		if a := b.Tenants.Of(key.Mountpoint); a != nil { // charged now, so that the next AUTH waits
			bytes := int64(info.Will.Message.Size() + info.Grants.Bytes())
			a.Surcharge.Add(bytes)
			submitted = sync.OnceFunc(func() { a.Surcharge.Add(-bytes) })
			time.AfterFunc(maxWillSurcharge, submitted)
		}
	}
	b.background.Go(func() {
		info, ok := c.Info(false)
		if a := b.Tenants.Of(key.Mountpoint); a != nil { // the hooks may be slow, and further AUTH packets must not pile up
			const goroutineBytes = 8 << 10
			bytes := int64(goroutineBytes + info.Grants.Bytes() + info.Client.CertBytes())
			a.Working.Add(bytes)
			defer a.Working.Add(-bytes)
		}
		if ok {
			b.reauthorizeWill(context.Background(), c, &info, allPermissions{})
		}
		submitted()
		if ok {
			b.revoke(context.Background(), c, &info, allPermissions{})
		}
	})
}

// allPermissions is the hook.Revocation that selects each subscription and will.
type allPermissions struct{}

func (allPermissions) Connection(*hook.Client) bool           { return false }
func (allPermissions) Subscription(*hook.Client, string) bool { return true }
func (allPermissions) Will(*hook.Client, string) bool         { return true }

// describe returns the texts of hook.Described.
func describe(x hook.Revocation) (changed, disconnected string) {
	if d, ok := x.(hook.Described); ok {
		return d.Describe()
	}
	return "ACL file", "its user was removed from the password file, or has a new password"
}

// lockUnless locks mu unless stop is closed first. The caller that closes stop may hold the lock and wait
// for this goroutine.
func lockUnless(mu *sync.Mutex, stop <-chan struct{}) (locked bool) {
	for !mu.TryLock() {
		select {
		case <-stop:
			return false
		case <-time.After(time.Millisecond):
		}
	}
	return true
}

// reviewAll checks all sessions against a change. Plugins are asked only about affected ones. It returns the
// number of changed subscriptions and of their clients.
func (b *Broker) reviewAll(ctx context.Context, x hook.Revocation) (clients, subscriptions int64) {
	deletion, _ := x.(hook.Deletion)
	confined, _ := x.(hook.Confined)
	if confined != nil {
		if a := b.Tenants.Of(confined.Mountpoint()); a != nil {
			a.Reviewing.Lock()
			defer a.Reviewing.Unlock()
		}
	}
	x = feedRevocation{x, b.Server}
	var work sync.WaitGroup
	var n, changed atomic.Int64
	var mu sync.Mutex
	ending := map[string][]ownedSession{} // by mountpoint
	slots := make(chan struct{}, reviewers)
	began := time.Now()
	b.Registry.Each(func(c *registry.Client) bool {
		if time.Since(began) > reviewSlice {
			if !retry.SleepUnless(b.stopping, reviewSlice) {
				return false
			}
			began = time.Now()
		}
		if confined != nil && c.Key().Mountpoint != confined.Mountpoint() {
			return true
		}
		info, ok := c.Info(true)
		deleted := ok && deletion != nil && deletion.Deleted(identity(&info, info.Username))
		orphaned := info.Client != nil && b.Server.Chain().Orphaned(info.Client)
		if !ok || !deleted && !orphaned && !affected(&info, x) || b.Server.IsReserved(info.Key) { // plugins do not decide about trusted clients
			return true
		}
		slots <- struct{}{}
		work.Go(func() {
			defer func() { <-slots }()
			if deleted && info.Will != nil && (orphaned || !c.Online()) && !b.Server.Chain().Deleted(info.Principal) {
				// The will belongs to the login source from which the user was imported, so it would pass the check when it is due.
				b.recordRevocation(identity(&info, info.Username), "publish", info.Will.Request().Topic, "will removed", hook.Verdict{Reason: "the user was deleted"})
				c.RefuseWill(info.Will)
			} else {
				b.reauthorizeWill(ctx, c, &info, x)
			}
			if orphaned {
				b.Server.RecheckAdmission(c)
			}
			if k := b.revoke(ctx, c, &info, x); k > 0 {
				n.Add(1)
				changed.Add(int64(k))
			}
			if deleted && (!c.Online() || info.Client != nil && info.Client.Ended()) { // it may not be detached yet
				mu.Lock()
				defer mu.Unlock()
				ending[info.Key.Mountpoint] = append(ending[info.Key.Mountpoint], ownedSession{c, info.Principal})
			}
		})
		return true
	})
	work.Wait()
	for _, list := range ending { // only now, because a tenant's sessions end in turns
		work.Go(func() { b.endSessionsOfDeleted(list) })
	}
	work.Wait()
	return n.Load(), changed.Load()
}

// ownedSession is a client and the principal that its session had.
type ownedSession struct {
	client *registry.Client
	owner  mqtt.Principal
}

// endSessionsOfDeleted ends the sessions of deleted users, unless another user has taken them since.
func (b *Broker) endSessionsOfDeleted(list []ownedSession) {
	for _, x := range list {
		select {
		case <-b.stopping: // nobody can resume the rest
			return
		default:
		}
		x.client.AwaitRewrite()
		if key := x.client.Key(); b.Registry.EndOf(time.Now(), key, x.owner) {
			b.Log.Info("session ended: its user was deleted", "client_id", key.ClientID, "mountpoint", key.Mountpoint, "username", x.owner.Username())
		}
	}
}

// affected reports whether a change revokes a permission that the client uses.
func affected(info *registry.Info, x hook.Revocation) bool {
	if info.Client != nil && x.Connection(info.Client) {
		return true
	}
	client := identity(info, info.Username)
	for sent, sub := range authorized(info) {
		if x.Subscription(client, conn.AsRequested(sent, sub).Filter) {
			return true
		}
	}
	return info.Will != nil && x.Will(client, info.Will.Request().Topic)
}

// reauthorizeWill removes a will that the change no longer permits, or renews its permit.
func (b *Broker) reauthorizeWill(ctx context.Context, c *registry.Client, info *registry.Info, x hook.Revocation) {
	key, client := info.Key, identity(info, info.Username)
	if info.Will == nil || !x.Will(client, info.Will.Request().Topic) {
		return
	}
	if info.Client != nil && !info.Client.Ended() { // plugins may know the connection
		client = info.Client
	}
	w := info.Will
	m, asked := *w.Message, w.Request()
	m.Mountpoint, m.Topic, m.QoS, m.Retain = key.Mountpoint, asked.Topic, asked.QoS, asked.Retain
	if _, _, open := b.Router.SplitDiverted(m.Topic); !open && m.Permit != nil && m.Permit.Diverted {
		m.Topic = m.Permit.Request.Topic
	}
	v, _ := b.Server.MayPublish(ctx, b.Server.ChainOf(client),
		&hook.Publish{Client: client, Message: &m, Will: true, Again: true, WillDelay: w.Delay, WillExpiry: w.Expiry})
	if v.Decision != hook.OK && b.Server.IsFinal(&v) {
		b.Log.Info("will removed: the client may no longer publish it", "client_id", key.ClientID, "mountpoint", key.Mountpoint, "topic", asked.Topic, "reason", v.Reason)
		b.recordRevocation(client, "publish", asked.Topic, "will removed", v)
		c.RefuseWill(w)
	} else if p := w.Message.Permit; p != nil {
		renewed := *p
		renewed.Grants = info.Grants.Encode()
		if v.Decision == hook.OK { // otherwise the rules decide when it is due, if they had permitted it
			renewed.ByRules = v.ByRules
		}
		if renewed != *p {
			c.RegrantWill(w, &renewed)
		}
	}
}

// revoke follows reauthorizeWill. It removes what else the change no longer permits, unless another plugin permits it. It returns the number of
// changed subscriptions.
func (b *Broker) revoke(ctx context.Context, c *registry.Client, info *registry.Info, x hook.Revocation) int {
	key := info.Key
	result, err := b.reauthorize(ctx, info.Username, c, x.Subscription)
	if err != nil && ctx.Err() == nil && !errors.Is(err, registry.ErrMigrating) { // a migrating session is checked when its client connects
		b.Log.Error("cannot remove some subscriptions that are no longer permitted", "client_id", key.ClientID, "mountpoint", key.Mountpoint, "err", err, "remedy", "lunemq-admin session reauthorize")
	}
	if info.Client != nil && x.Connection(info.Client) && b.Server.DisconnectRevoked(c, info.Client) {
		_, why := describe(x)
		b.Log.Info("client disconnected: "+why, "client_id", key.ClientID, "mountpoint", key.Mountpoint, "username", info.Username)
		b.recordRevocation(info.Client, "connection", "", "disconnected", hook.Verdict{Reason: why})
	}
	return result.changed
}
