package conn

import (
	"hash/maphash"
	"log/slog"
	"math"
	"slices"
	"sync"
	"sync/atomic"
	"time"
	"weak"

	"github.com/lunemq/lunemq/broker/hook"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/retry"
	"github.com/lunemq/lunemq/broker/session"
	"github.com/lunemq/lunemq/broker/session/registry"
)

// Authorization at delivery. A connection calls checkPermissions before its machine can encode any message. That is one
// comparison until the client's permissions change or it resumes a session. The ACLs are then asked about its subscriptions.
// If one has lapsed, the session is suspended while all plugins decide. The machine applies the result, and the rules on topic
// names, to each message (session.Filter).

// epochs numbers the changes of permissions. Safe for concurrent use; its lock is a leaf.
type epochs struct {
	current atomic.Uint32 // written with mu held

	mu          sync.RWMutex
	everyone    uint32 // the last change with that scope
	mountpoints map[string]*mountpointEpochs
}

// mountpointEpochs has the last changes in one mountpoint. Users that share an element only cause each other needless checks.
type mountpointEpochs struct {
	all   uint32
	users [63]uint32
}

// unchecked is the epoch of a connection that must be checked whatever has changed.
const unchecked = math.MaxUint32

var epochSeed = maphash.MakeSeed()

func (m *mountpointEpochs) of(username string) *uint32 {
	if username == "" {
		return &m.all
	}
	return &m.users[maphash.String(epochSeed, username)%uint64(len(m.users))]
}

// PermissionsChanged has the connected clients in a scope checked before their next message.
func (s *Server) PermissionsChanged(scope hook.Scope) {
	e := &s.epochs
	e.mu.Lock()
	defer e.mu.Unlock()
	if scope.Everyone {
		e.everyone, e.mountpoints = e.current.Add(1), nil
		return
	}
	if e.mountpoints == nil {
		e.mountpoints = map[string]*mountpointEpochs{}
	}
	if e.mountpoints[scope.Mountpoint] == nil {
		e.mountpoints[scope.Mountpoint] = new(mountpointEpochs)
	}
	*e.mountpoints[scope.Mountpoint].of(scope.Username) = e.current.Add(1)
}

// changed reports whether the permissions of a client may have changed after an epoch.
func (e *epochs) changed(c *hook.Client, since uint32) bool {
	e.mu.RLock()
	defer e.mu.RUnlock()
	m := e.mountpoints[c.Key.Mountpoint]
	return since == unchecked || e.everyone > since || m != nil && max(m.all, *m.of(c.Username)) > since
}

// checkPermissions suspends the session if the client may have lost a permission. Called with the lock held.
func (c *Conn) checkPermissions(now time.Time) {
	if c.m.CredentialExpired(now) { // the timer that ends the connection may be late, for example in a process that was frozen
		c.m.Suspend()
	}
	if c.epoch != c.srv.epochs.current.Load() {
		c.recheckPermissions()
	}
}

func (c *Conn) recheckPermissions() {
	cl := c.client.Load()
	if c.ended || !c.accepted() || c.m.Suspended() || !cl.Attached(c) {
		return
	}
	since := c.epoch
	c.epoch = c.srv.epochs.current.Load()
	if !c.listener.InProcess && c.srv.epochs.changed(c.info, since) && !c.plainlyPermitted(cl.Session()) {
		c.m.Suspend()
		c.spawn(func() { c.reauthorize(new(retry.Backoff)) })
	}
}

// Recheck implements registry.Attachment.
func (c *Conn) Recheck() {
	c.epoch = unchecked
	c.SyncFilter(c.client.Load())
}

// checkedAt notes that a subscription was authorized at an epoch that may have passed. Called with the lock held.
func (c *Conn) checkedAt(epoch uint32) {
	if c.epoch != unchecked {
		c.epoch = min(c.epoch, epoch)
	}
}

// maxInlineChecks is the number of subscriptions up to which they are checked with the client's lock held.
const maxInlineChecks = 64

// plainlyPermitted reports whether a short check shows that the client has lost nothing. Called with the lock held.
func (c *Conn) plainlyPermitted(st *session.State) bool {
	if st.SubscriptionCount() > maxInlineChecks || st.RequestedCheck() != 0 || !c.stillAdmitted() {
		return false
	}
	needsCheck := func(sent string, sub mqtt.Subscription) bool {
		return c.srv.feedOf(sub.Filter) != nil || c.srv.Lapsed(c.info, st.Principal, sent, sub)
	}
	for sent, sub := range st.Subscriptions() {
		if needsCheck(sent, sub) {
			return false
		}
	}
	for sent, sub := range st.Ended() {
		if needsCheck(sent, sub) {
			return false
		}
	}
	return true
}

// stillAdmitted reports whether hook.Plugin.Admit has no objection.
func (c *Conn) stillAdmitted() bool {
	v := c.srv.admits(c.listener, c.info)
	return v.Decision == hook.OK || v.Outage != 0
}

// maxReauthorizeDelay limits the time between two attempts of reauthorize.
const maxReauthorizeDelay = 8 * time.Second

// reauthorize lets a suspended session continue once the plugins have decided. Otherwise it tries again after a delay. Messages
// wait in the queue meanwhile.
func (c *Conn) reauthorize(backoff *retry.Backoff) {
	admitted := c.stillAdmitted()
	if !admitted && backoff.Failing() { // the plugin has had time to disconnect it
		c.srv.RecheckAdmission(c.client.Load())
	}
	decided := false
	if admitted {
		_, decided = c.srv.Reauthorize(c.info, true)
	}
	c.RecallOutdatedFeeds()
	cl := c.lock()
	switch {
	case c.ended:
	case decided:
		c.m.Continue()
	default:
		if admitted && !backoff.Failing() {
			c.log(slog.LevelWarn, "messages are held back: a subscription must be authorized again, and a plugin that might permit it has failed or is off")
		}
		ref := weak.Make(c) // the ledger does not count a connection that has ended
		time.AfterFunc(backoff.Next(time.Second, maxReauthorizeDelay), func() {
			c := ref.Value()
			if c == nil {
				return
			}
			cl := c.lock()
			defer c.unlock(cl)
			if !c.ended {
				c.spawn(func() { c.reauthorize(backoff) })
			}
		})
	}
	c.unlock(cl)
	c.send(time.Now())
}

// resumePermissions prepares the checks for the session of a new connection; see attachment.reassess for the flags. Called with
// the lock held.
func (c *Conn) resumePermissions(now time.Time, cl *registry.Client, reassess, unknownOrigins bool) {
	st := cl.Session()
	if reassess {
		st.ResetEndedGrants(unknownOrigins)
	}
	st.PruneEnded(now)
	c.SyncFilter(cl)
	if st.SubscriptionCount() > 0 || st.Ended() != nil || st.RequestedCheck() != 0 {
		c.epoch = unchecked
	}
	if !reassess || st.NameOnly() {
		return
	}
	changed := map[string]mqtt.Subscription{}
	for sent, sub := range st.Subscriptions() {
		if byHook := c.srv.feedOf(sub.Filter) == nil && c.srv.NeedsHook(c.info, AsRequested(sent, sub)); byHook != sub.ByHook {
			sub.ByHook = byHook
			changed[sent] = sub
		}
	}
	for sent, sub := range changed {
		st.Subscribed(sent, sub)
		st.PutSubscription(&c.buf.own, sent, false)
	}
}

// ChainOf returns the plugins of a client's listener, or all if that is not known.
func (s *Server) ChainOf(c *hook.Client) *hook.Chain {
	if c.Listener != nil && c.Listener.Chain != nil {
		return c.Listener.Chain.Load()
	}
	return s.Chain()
}

// Lapsed reports whether the plugins must be asked about a subscription again: an ACL refuses it, or none permits it and no hook
// had. owner is that of the session. One of an earlier version does not record what hooks have permitted, and gets the benefit
// of the doubt. For a subscription to a feed, the client's lock must not be held.
func (s *Server) Lapsed(c *hook.Client, owner mqtt.Principal, sent string, sub mqtt.Subscription) bool {
	if sub.Added() {
		return false
	}
	asked := AsRequested(sent, sub)
	d := s.askRules(c, asked, asked.Filter != sent)
	if d != hook.Next {
		return d == hook.Deny
	}
	if s.ChainOf(c).GrantsByHook() {
		return !sub.ByHook && owner.Identity().Source != mqtt.SourceUnknown
	}
	return !sub.ByHook || s.Chain().GrantsByHook() // the client's listener leaves the hooks out
}

// Denied reports whether an ACL refuses a subscription, as opposed to not permitting it. See Lapsed for the lock.
func (s *Server) Denied(c *hook.Client, sent string, sub mqtt.Subscription) bool {
	asked := AsRequested(sent, sub)
	return s.askRules(c, asked, asked.Filter != sent) == hook.Deny
}

// HasACL reports whether a plugin with hook.Plugin.Rules is enabled. While none is, nothing counts as revoked by an ACL.
func (s *Server) HasACL() bool {
	return slices.ContainsFunc(s.Chain().Plugins(), func(p hook.Plugin) bool { return p.Rules })
}

// NeedsHook returns mqtt.Subscription.ByHook for a request that the plugins have just permitted.
func (s *Server) NeedsHook(c *hook.Client, asked hook.Topic) bool {
	return s.ChainOf(c).GrantsByHook() && s.askRules(c, asked, false) != hook.OK
}

// askRules is hook.Chain.RulesOnSubscribe, also for the filters that a subscription to a feed needs.
func (s *Server) askRules(c *hook.Client, t hook.Topic, rewritten bool) hook.Decision {
	chain := s.ChainOf(c)
	if s.feedOf(t.Subscription.Filter) == nil {
		return chain.RulesOnSubscribe(c, t, rewritten)
	}
	filters, forbidden := s.RequiredFilters(c, t.Subscription.Filter)
	if forbidden {
		return hook.Deny
	}
	all := hook.OK
	for _, t.Filter = range filters {
		t.Subscription.Filter = t.Filter
		if d := chain.RulesOnSubscribe(c, t, false); d != hook.OK && all != hook.Deny {
			all = d
		}
	}
	return all
}

// grantedByHook returns NeedsHook for each entry of a SUBSCRIBE, or nil for none. answer is what the plugins have made of them
// at an epoch.
func (in *reader) grantedByHook(asked, answer []hook.Topic, epoch uint32) []bool {
	s, c := in.conn.srv, in.conn.info
	if !in.chain.GrantsByHook() || in.conn.listener.InProcess {
		return nil
	}
	list := make([]bool, min(len(asked), len(answer)))
	for i := range list {
		list[i] = !answer[i].Code.IsError() && s.NeedsHook(c, asked[i])
	}
	if s.epochs.changed(c, epoch) { // an ACL may have permitted them, and does not any more
		return nil
	}
	return list
}

// SyncFilter gives the machine a session.Filter if it needs one. Called with the lock held.
func (c *Conn) SyncFilter(cl *registry.Client) {
	if c.listener.Chain().FiltersDeliveries() || cl.Session().Restricted() {
		c.m.SetFilter((*deliveryFilter)(c))
	}
}

// deliveryFilter implements session.Filter.
type deliveryFilter Conn

// MayReceive is the first question about each message, so it also ends the checkSlice.
func (f *deliveryFilter) MayReceive(topic string) bool {
	if f.buf != nil && f.buf.checks.over() {
		(*Conn)(f).yield()
	}
	return f.info.MayReceive(topic)
}

func (f *deliveryFilter) MaySubscribe(topic string) bool {
	t := hook.Topic{Filter: topic, Subscription: mqtt.Subscription{Filter: topic}}
	return f.listener.InProcess || f.listener.Chain().RulesOnSubscribe(f.info, t, false) == hook.OK
}

func (f *deliveryFilter) Subscribes(m *mqtt.Message) bool { return f.client.Load().Subscribes(m) }

// reportDrops counts what the machine has dropped. Refused messages of share groups go to other members instead. Called without
// the lock.
func (c *Conn) reportDrops(drops []session.Drop) {
	var refused []mqtt.Queued
	for _, d := range drops {
		if d.ForOtherMember() {
			refused = append(refused, d.Item)
		} else {
			c.srv.Registry.Dropped(c.info.Key, d.Item.Message, d.Reason)
		}
	}
	if refused != nil {
		c.client.Load().Refused(time.Now(), refused)
	}
}
