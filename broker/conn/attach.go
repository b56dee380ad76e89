package conn

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/lunemq/lunemq/broker/hook"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/broker/mqtt/topic"
	"github.com/lunemq/lunemq/broker/session"
	"github.com/lunemq/lunemq/broker/session/lifecycle"
	"github.com/lunemq/lunemq/broker/session/registry"
	"github.com/lunemq/lunemq/broker/store"
)

// attachment is the state of an authenticated client while it is being attached to its session.
type attachment struct {
	conn            *Conn
	connect         *packet.Connect
	mod             *hook.RegisterResult // nil = none
	reg             registry.Connection
	params          session.Params
	requestedExpiry time.Duration // session expiry interval of the CONNECT
	grantedExpiry   time.Duration // that of the CONNACK; reg has a longer one after keepExpiry
	received        int64         // beat.Stamp of the CONNECT
	// authData is that of the last step of enhanced authentication.
	authData    []byte
	expires     time.Time // of the client's credential; zero = never
	resumed     bool      // the session existed before, even if CONNACK does not say so
	sessionLost bool      // the client has also used a second session, during a partition
	// reassess is set if the session does not say what hooks have granted to this client, and unknownOrigins if it may also
	// have messages without a subscription that it knows, from a client with other permissions.
	reassess, unknownOrigins bool
	mustReport               bool // the coordinator waits for the result
	counted                  bool // it was added to Server.newClients
	// endTurn releases what awaitTurn has taken, and yieldTurn all but the memory. Both may be nil, and be called again.
	endTurn, yieldTurn func()

	// The results of subscribe.
	retained []retainJob
	outage   hook.Outage // the cause of its error; 0 = the store
}

// reportAttach tells the coordinator the result of an attachment. Only the first call has an effect.
func (s *Server) reportAttach(now time.Time, a *attachment, err error) {
	s.newClients.release(a)
	if a.mustReport {
		a.mustReport = false
		s.Registry.Coordinator.Registered(now, &a.reg, err)
	}
}

// coordinate migrates the client's session from other nodes, unless it belongs to another user.
func (a *attachment) coordinate(now time.Time) {
	if v := a.conn.srv.refuseNames(a.reg.Info); v != nil {
		a.conn.refuse(now, *v)
		return
	}
	if r := a.conn.srv.Registry; r.Overdue(now, a.reg.Info.Key) {
		r.Expire(now, a.reg.Info.Key)
	}
	k := a.conn.srv.Registry.Coordinator
	if k == nil && a.conn.srv.Registry.Get(a.reg.Info.Key) == nil { // there is no session
		a.reserveSession(now)
		return
	}
	if v := a.conn.srv.MayUseSession(&a.reg); v.Decision != hook.OK {
		a.conn.srv.Metrics.ClientNotOwner.Inc(1)
		a.conn.refuse(now, v)
		return
	}
	if k == nil {
		a.resume(now)
		return
	}
	if a.refuseEarly(now) { // it would close a connection on another node
		return
	}
	if v := a.conn.srv.mayFetchSession(&a.reg); v.Decision != hook.OK {
		a.conn.refuse(now, v)
		return
	}
	// Otherwise a tenant could fill this node with sessions from others. Those of a failed node must find room.
	if a.conn.account() != nil && !a.conn.srv.ledger.NodesAreAbsent() && !a.withinMaxClients(now) {
		return
	}
	cl := a.conn.lock()
	a.conn.busy++
	a.conn.unlock(cl)
	a.reg.Gone = a.conn.gone
	k.Register(now, &a.reg, func(lost bool, err error) {
		a.conn.spawn(func() {
			defer a.conn.resumeInput()
			if err != nil {
				a.conn.srv.newClients.release(a)
			}
			if now := time.Now(); errors.Is(err, registry.ErrUnreachable) {
				a.conn.refuse(now, unreachable(err))
			} else if err != nil {
				a.conn.refuse(now, hook.Verdict{Outage: hook.ClusterOutage, Reason: err.Error()})
			} else {
				a.sessionLost, a.mustReport = lost, true
				a.resume(now)
			}
		})
	})
}

// unreachable returns the verdict for an error that wraps registry.ErrUnreachable.
func unreachable(err error) hook.Verdict {
	return hook.Verdict{Decision: hook.Deny, Code: mqtt.ServerUnavailable, Reason: err.Error(), ReasonString: registry.ErrUnreachable.Error()}
}

// reserveSession reserves the session and attaches the client. Another connection of the client continues
// until the new session record is committed.
func (a *attachment) reserveSession(now time.Time) {
	if !a.withinMaxClients(now) {
		return
	}
	a.keepExpiry()
	var b store.Batch
	journal := a.conn.srv.Registry.Lifecycle
	err := journal.Admit(a.reg.Info)
	if err == nil {
		err = a.conn.srv.Registry.Reserve(&a.reg, &b)
	}
	if err != nil {
		a.conn.srv.reportAttach(now, a, err)
		v := hook.Verdict{Outage: hook.StoreOutage, Reason: err.Error()}
		if errors.Is(err, registry.ErrRoom) || errors.Is(err, registry.ErrLargeWills) || errors.Is(err, lifecycle.ErrBacklog) {
			v.Outage = hook.MemoryOutage
		}
		a.conn.refuse(now, v)
		return
	}
	a.reg.Tracked = journal.Begin(now, a.reg.Info, a.grantedExpiry, &b)
	if b.Empty() {
		a.attach(now)
		return
	}
	cl := a.conn.lock()
	a.conn.busy++
	a.conn.unlock(cl)
	b.Submit(a.conn.srv.Store, a.conn.afterCommit(func(err error) {
		a.conn.spawn(func() { a.attachReserved(time.Now(), hook.StoreOutage, err) })
	}))
}

// attachReserved attaches the client after the commit of reserveSession, or of a fence. outage is the cause of err.
func (a *attachment) attachReserved(now time.Time, outage hook.Outage, err error) {
	defer a.conn.resumeInput() // undoes the busy++ before that commit
	if err != nil {
		a.conn.srv.Registry.Unreserve(&a.reg)
		a.conn.srv.reportAttach(now, a, err)
		a.conn.refuse(now, hook.Verdict{Outage: outage, Reason: err.Error()})
		return
	}
	a.attach(now)
}

// attach gives the client its session. CONNACK follows once that is stored.
func (a *attachment) attach(now time.Time) {
	var b store.Batch
	a.conn.setupMu.Lock()
	if a.conn.ended { // timed out or closed meanwhile
		a.conn.setupMu.Unlock()
		a.conn.srv.Registry.Cancel(&a.reg)
		a.conn.srv.reportAttach(now, a, errEnded)
		return
	}
	if fence := a.reg.Fence; fence != nil {
		a.reg.Fence = nil
		a.conn.busy++
		a.conn.setupMu.Unlock()
		fence(func(err error) { a.conn.spawn(func() { a.attachReserved(time.Now(), hook.ClusterOutage, err) }) })
		return
	}
	a.conn.m.SetParams(a.conn.srv.params.of(a.params))
	a.conn.m.SetExpiry(now, a.expires)
	a.conn.busy += 2 // undone by accept and resumeInput
	a.conn.setupMu.Unlock()
	a.reg.Ready = a.conn.resumeAfterWill
	if await := a.reg.AwaitRoutes; await != nil {
		a.conn.holdSubscriptions(await, a.reg.NeedRoutes)
	}
	client, present, flush := a.conn.srv.Registry.Attach(now, a.reg, &b)
	flush = sync.OnceFunc(flush)
	defer func() {
		if client != nil {
			flush() // after a panic, or the client identifier would stay blocked
		}
	}()
	a.conn.lock() // the client's, unless there is none
	gone := a.conn.ended
	if client == nil {
		a.conn.busy -= 2
		a.conn.Evict(now, mqtt.SessionTakenOver, "")
	}
	a.conn.unlock(client)
	if client == nil {
		a.conn.srv.reportAttach(now, a, errEnded)
		return
	}
	if gone {
		b.Submit(a.conn.srv.Store, a.conn.afterCommit(func(err error) {
			a.conn.srv.committed(err)
			a.conn.srv.reportAttach(time.Now(), a, err)
		}))
		flush()
		a.conn.resumeInput() // only now may the next connection's commits follow
		a.conn.detach(now, true)
		return
	}
	a.resumed = present
	accepted := a.connack(present && !a.sessionLost)
	if chain := a.conn.listener.Chain(); chain.HasOnRegister() {
		props := connectProperties(a.connect)
		chain.OnRegister(a.conn.info, &props)
	}
	if b.Empty() {
		flush()
		a.conn.srv.reportAttach(now, a, nil) // before CONNACK, the cluster knows where the session is
		a.subscribeAndAccept(now, accepted, nil)
		return
	}
	b.Submit(a.conn.srv.Store, a.conn.afterCommit(func(err error) {
		now := time.Now()
		if err == nil {
			a.conn.srv.reportAttach(now, a, nil)
		}
		a.subscribeAndAccept(now, accepted, err)
		a.conn.srv.reportAttach(now, a, err)
		a.conn.ec.Wake()
	}))
	flush()
}

// connack returns the content of CONNACK.
func (a *attachment) connack(present bool) session.Accepted {
	w := session.Accepted{SessionPresent: present, SessionExpiry: a.grantedExpiry, Asked: a.requestedExpiry,
		KeepAlive: a.connect.KeepAlive, AuthData: a.authData, Shared: true}
	if a.conn.assignedID {
		w.AssignedID = a.connect.ClientID
	}
	if a.mod != nil {
		w.UserProperties = a.mod.UserProperties
	}
	return w
}

// accept answers CONNECT once the session is stored, and resumes input.
func (a *attachment) accept(now time.Time, w session.Accepted, err error) {
	if a.endTurn != nil { // input may still have to wait for a will
		defer a.endTurn()
	}
	var groups []mqtt.Share
	retained, gated := false, !a.conn.srv.Gate.Opened()
	cl := a.conn.lock()
	a.conn.busy--
	idle := a.conn.idleCallbacks()
	defer idle()
	if a.conn.ended || !cl.Attached(a.conn) {
		a.conn.unlock(cl)
		return
	}
	var tooLarge *mqtt.Error
	var login timing
	// RecheckAdmission finds the client from now on. It may have missed it while it was being authenticated.
	a.conn.epoch = a.conn.srv.epochs.current.Load()
	admission := a.conn.srv.admits(a.conn.listener, a.conn.info)
	if admission.Decision == hook.OK && a.conn.hasOutdatedRules() {
		admission = outdatedLogin
	}
	if err == nil && admission.Decision == hook.OK {
		a.conn.lendBuffer()
		cl.Session().Keep()
		a.conn.resumePermissions(now, cl, a.reassess, a.unknownOrigins)
		a.conn.limitBatches()
		tooLarge = a.conn.m.Accept(now, cl.Session(), w, &a.conn.buf.own)
	}
	if err != nil || tooLarge != nil || admission.Decision != hook.OK {
		// The client does not connect: it has no session, and its will was not accepted.
		if !a.resumed {
			cl.Session().Expiry = 0
		}
	}
	switch {
	case errors.Is(err, registry.ErrUnreachable):
		a.conn.refuseLocked(now, unreachable(err))
	case err != nil:
		a.conn.leaveUnanswered(now, hook.Verdict{Outage: cmp.Or(a.outage, hook.StoreOutage), Reason: err.Error()})
	case admission.Decision != hook.OK:
		a.conn.refuseLocked(now, admission)
	case tooLarge != nil:
		a.conn.failLocked(now, tooLarge)
	default:
		groups = shares(cl.Session().Subscriptions())
		cl.Accepted()
		cl.ReportConnected(now, lifecycle.Request{KeepAlive: uint16(a.conn.m.KeepAlive() / time.Second), CleanStart: a.reg.CleanStart,
			ReceiveMaximum: a.connect.ReceiveMaximum, UserProperties: a.connect.UserProperties})
		retained = a.conn.resumeRetained(cl, a.retained)
		a.conn.resumeFeeds(cl)
		a.conn.srv.count(a.conn.listener, 1)
		a.conn.login, login = connected, timing{a.received, 1}
		a.conn.listener.logins.leave(a.conn)
		a.conn.log(slog.LevelInfo, "client connected", slog.String("version", a.conn.info.Version.String()), slog.Bool("session_present", w.SessionPresent))
	}
	a.conn.rearm()
	after := a.conn.flushWithoutWait(now)
	a.conn.unlock(cl)
	login.end(&a.conn.srv.Metrics.ConnectLatency)
	if after != nil {
		after()
	}
	if retained && gated && !a.conn.srv.Gate.after(func() { a.conn.send(time.Now()) }) {
		a.conn.send(now)
	}
	for _, g := range groups {
		if !a.conn.srv.Gate.before(func() { a.conn.srv.collect(time.Now(), a.conn.info.Key.Mountpoint, g) }) {
			a.conn.srv.collect(now, a.conn.info.Key.Mountpoint, g)
		}
	}
}

// MayUseSession decides whether a client may have the session of its client identifier, on this or
// another node. A refused client does not learn that the session exists.
//
// Spec: MQTT 5.0 §5.4.2.
func (s *Server) MayUseSession(n *registry.Connection) hook.Verdict {
	if !n.Owns {
		return hook.Accept
	}
	var owner store.User
	if k := s.Registry.Coordinator; k != nil {
		owner = store.ParseUser(n.Info.Key.Mountpoint, k.Owner(n.Info.Key))
	}
	if cl := s.Registry.Get(n.Info.Key); cl != nil && !owner.Owned {
		owner = cl.Owner()
	}
	if n.MayHave(owner.Principal, owner.Owned) {
		return hook.Accept
	}
	names := fmt.Sprintf("%q, not to %q", owner.Principal.Username(), n.Info.Username)
	switch n.Info.Username {
	case "":
		names = fmt.Sprintf("%q, the client is anonymous", owner.Principal.Username())
	case owner.Principal.Username():
		names = fmt.Sprintf("%s, not to %s", owner.Principal, n.Info.Principal)
	}
	return hook.Verdict{Decision: hook.Deny, Code: mqtt.NotAuthorized, Reason: "the session of this client identifier belongs to user " +
		names + ": delete it with lunemq-admin session disconnect --cleanup, or set session_owner = any"}
}

// resume attaches the client to a stored session that another user may have used. The client then
// needs permission for all its subscriptions: otherwise knowing a client identifier would be enough
// to read its messages. Without permission it gets a new session. While a plugin cannot decide, it
// is not accepted.
//
// Spec: MQTT 5.0 §5.4.2.
func (a *attachment) resume(now time.Time) {
	if a.refuseEarly(now) {
		a.conn.srv.reportAttach(now, a, errEnded)
		return
	}
	owner := a.otherOwner()
	if owner == nil {
		a.reserveSession(now)
		return
	}
	cl := a.conn.lock()
	a.conn.busy++
	a.conn.unlock(cl)
	a.conn.spawn(func() {
		defer a.conn.resumeInput()
		v := a.checkSession(owner)
		if v.Outage != 0 && v.Decision != hook.OK { // the session may be this user's, so it must not be discarded
			a.conn.srv.reportAttach(now, a, errEnded)
			a.conn.refuse(now, v)
			return
		}
		if v.Decision != hook.OK {
			a.reg.CleanStart = true
			a.conn.log(slog.LevelWarn, "starting a new session: the existing one belongs to another user and has subscriptions "+
				"that this user is not authorized for", withReason(v)...)
		}
		a.reserveSession(time.Now())
	})
}

var undecidedSession = hook.Verdict{Decision: hook.Deny, Outage: hook.PluginOutage, Reason: "cannot authorize the subscriptions of the session"}

// checkSession authorizes the client for the subscriptions of a session, and sets registry.Connection.Checked. A user of the same name
// gets those that it is permitted, and another one all or none.
func (a *attachment) checkSession(owner *registry.Client) hook.Verdict {
	a.reg.Checked = map[string]bool{}
	if user := owner.Owner().Principal.Username(); user == "" || user != a.reg.Info.Username {
		endTurn, err := a.conn.account().AwaitReauthorization(a.reg.Info.WaitContext(context.Background()))
		if err != nil {
			return undecidedSession
		}
		defer endTurn()
		topics := sessionTopics(owner)
		for _, t := range topics {
			a.reg.Checked[t.Filter] = true
		}
		return a.mayInherit(topics)
	}
	permitted, decided := a.conn.srv.Reauthorize(a.reg.Info, false)
	if !decided {
		return undecidedSession
	}
	for _, sent := range permitted {
		a.reg.Checked[sent] = true
	}
	return hook.Accept
}

// refuseEarly refuses a client that accept would refuse, before it has changed an existing session. It reports whether it did.
func (a *attachment) refuseEarly(now time.Time) bool {
	c := a.conn
	admission := c.srv.admits(c.listener, c.info)
	defer c.unlock(c.lock())
	c.m.SetParams(c.srv.params.of(a.params))
	tooLarge := c.m.CheckAccept(a.connack(true))
	switch {
	case c.ended:
	case admission.Decision != hook.OK:
		c.refuseLocked(now, admission)
	case tooLarge != nil:
		c.failLocked(now, tooLarge)
	default:
		return false
	}
	return true
}

// failLocked answers CONNECT with an error of the protocol. Called with the lock held.
func (c *Conn) failLocked(now time.Time, err *mqtt.Error) {
	c.logFail(err)
	c.finish(now, err, false, func() { c.m.Fail(err) })
}

// mayInherit decides whether the client may have the subscriptions and messages of another user's session. The requests
// of that user must give it the same subscriptions.
func (a *attachment) mayInherit(topics []hook.Topic) hook.Verdict {
	var requested, added []hook.Topic
	for _, t := range topics {
		if t.Subscription.Added() {
			added = append(added, t)
		} else {
			requested = append(requested, t)
		}
	}
	v, addedAgain := a.repeatRequests(requested)
	added = slices.DeleteFunc(added, func(t hook.Topic) bool { return slices.Contains(addedAgain, t.Filter) })
	if v.Decision == hook.OK && len(added) > 0 {
		v, _ = a.repeatRequests(added)
	}
	return v
}

// repeatRequests permits existing subscriptions if the client would get each of them from its request. It also returns the
// filters that plugins would add.
func (a *attachment) repeatRequests(existing []hook.Topic) (v hook.Verdict, added []string) {
	q := &hook.Subscribe{Client: a.reg.Info, Again: true, Topics: make([]hook.Topic, len(existing))}
	for i, t := range existing {
		q.Topics[i] = AsRequested(t.Filter, t.Subscription)
	}
	v, mod := a.conn.srv.MaySubscribe(context.Background(), a.conn.listener.Chain(), q)
	if v.Decision != hook.OK {
		return v, nil
	}
	if mod == nil || mod.Topics == nil {
		mod = &hook.SubscribeResult{Topics: q.Topics}
	}
	return requireUnchanged(v, existing, mod), AddedFilters(mod, len(existing))
}

// requireUnchanged returns v if the plugins grant all topics unchanged, otherwise a refusal.
func requireUnchanged(v hook.Verdict, asked []hook.Topic, answer *hook.SubscribeResult) hook.Verdict {
	for _, why := range answer.Verdicts {
		if why != nil && why.Outage != 0 {
			return *why
		}
	}
	for i, t := range asked {
		if i >= len(answer.Topics) || answer.Topics[i].Code.IsError() {
			return answer.Refusal(v, i)
		}
		if !SameFilter(answer.Topics[i].Subscription, t.Subscription) {
			return hook.Verdict{Decision: hook.Deny, File: v.File, Line: v.Line, Reason: "a plugin rewrote a topic filter"}
		}
	}
	return v
}

// otherOwner returns the client whose session the connection would resume, if what hooks have permitted there may not apply to
// it: another principal had it last, or it has other grants and does not record what hooks have permitted.
func (a *attachment) otherOwner() *registry.Client {
	n := &a.reg
	cl := a.conn.srv.Registry.Get(n.Info.Key)
	if cl == nil || n.CleanStart {
		return nil
	}
	cl.Lock()
	defer cl.Unlock()
	st := cl.Session()
	if st == nil || !st.Persistent() {
		return nil
	}
	n.CleanStart = n.Replaces(st.Principal, st.Owned)
	if n.CleanStart {
		if st.Principal.Username() != "" {
			a.conn.log(slog.LevelWarn, "starting a new session: the existing one belongs to an earlier user of this name",
				slog.String("earlier_source", st.Principal.Identity().Source), slog.String("remedy", "user import keeps the sessions of a password file"))
		}
		return nil
	}
	a.reassess = st.NameOnly()
	if n.Continues(st.Principal) && (!st.NameOnly() || st.Grants.Equal(n.Info.Grants())) {
		return nil
	}
	a.reassess, a.unknownOrigins = true, true
	return cl
}

// sessionTopics returns the subscriptions of a session, to authorize for its new user. It
// includes the topics of waiting messages whose subscriptions have ended.
func sessionTopics(cl *registry.Client) (topics []hook.Topic) {
	waiting := map[string]bool{}
	cl.Lock()
	if st := cl.Session(); st != nil {
		topics = make([]hook.Topic, 0, st.SubscriptionCount())
		for sent, sub := range st.Subscriptions() {
			topics = append(topics, hook.Topic{Filter: sent, Subscription: sub})
		}
		for sent, sub := range st.Ended() {
			topics = append(topics, hook.Topic{Filter: sent, Subscription: sub})
		}
		st.Each(func(it mqtt.Queued) { waiting[it.Message.Topic] = true })
	}
	cl.Unlock()
	delete(waiting, "") // a session.Placeholder; like the rest of the store, it is authorized at delivery
	subs := topics
	many := len(subs)*len(waiting) > manyMatches
	for name := range waiting {
		if many || !slices.ContainsFunc(subs, func(t hook.Topic) bool {
			return topic.Match(t.Subscription.Filter,
				name)
		}) {
			topics = append(topics, hook.Topic{Filter: name, Subscription: mqtt.Subscription{Filter: name}})
		}
	}
	return topics
}

// manyMatches limits the comparisons of topics with subscriptions, to some 50 ms.
const manyMatches = 1_000_000
