package conn

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"time"

	"github.com/lunemq/lunemq/broker/hook"
	"github.com/lunemq/lunemq/broker/limits/ledger"
	"github.com/lunemq/lunemq/broker/limits/pressure"
	"github.com/lunemq/lunemq/broker/limits/tenancy"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/broker/mqtt/topic"
	"github.com/lunemq/lunemq/broker/routing/router"
	"github.com/lunemq/lunemq/broker/session/registry"
)

// The functions of this file decide what clients may do. Connections call them, and so does the command explain.

var reservedID = hook.Verdict{Decision: hook.Deny, Code: mqtt.ClientIdentifierNotValid, Reason: "the client identifier is in use by a bridge of this broker"}

// MayConnect decides whether a client may connect through a listener at present, regardless of its permissions.
func (s *Server) MayConnect(d *Listener, c *hook.Client) hook.Verdict {
	level := int(c.Version)
	if c.Bridge {
		level |= mqtt.BridgeBit
	}
	if !slices.Contains(d.Versions, level) {
		return hook.Verdict{Decision: hook.Deny, Code: mqtt.UnsupportedProtocolVersion, Reason: "not in allowed_protocol_versions of " + d.Info.Name}
	}
	if !d.InProcess && s.IsReserved(c.Key) {
		return reservedID
	}
	if s.Pressure.Level() >= pressure.Full && !s.Protects(c.Key.Mountpoint, d.connectionBytes()) {
		return hook.Verdict{Decision: hook.Deny, Outage: hook.MemoryOutage, Reason: "memory_limit is nearly reached"}
	}
	if err := s.permits(packet.TypeConnect); err != nil {
		return hook.Verdict{Decision: hook.Deny, Outage: hook.ClusterOutage, Reason: err.Error()}
	}
	return s.admits(d, c)
}

// admits asks the plugins that may refuse any client, see hook.Plugin.Admit.
func (s *Server) admits(d *Listener, c *hook.Client) hook.Verdict {
	if d.InProcess {
		return hook.Accept
	}
	if v := s.refuseOutsider(d, c); v != nil {
		return *v
	}
	return s.Chain().Admit(c)
}

var (
	unboundLogin = hook.Verdict{Decision: hook.Deny, Code: mqtt.NotAuthorized,
		Reason: "the mountpoint has become a tenant, and the client's login source is not bound to it"}
	uncheckedLogin = hook.Verdict{Decision: hook.Deny, Code: mqtt.NotAuthorized,
		Reason: "the client is not authenticated, and the tenant's listener no longer admits anonymous clients"}
)

// refuseOutsider returns the refusal of a client that is logged in, but that the listener of a tenant would not admit now. Otherwise nil.
func (s *Server) refuseOutsider(d *Listener, c *hook.Client) *hook.Verdict {
	switch {
	case s.Tenants.Of(d.Mountpoint) == nil:
	case c.Unbound:
		return &unboundLogin
	case c.Unchecked && !s.admitsAnonymous(d):
		return &uncheckedLogin
	}
	return nil
}

// admitsAnonymous reports whether allow_anonymous or allow_anonymous_override applies to a listener.
func (s *Server) admitsAnonymous(d *Listener) bool {
	return s.Settings.Load().AllowAnonymous || d.Anonymous.Load()
}

// RecheckAdmission disconnects a client that hook.Plugin.Admit or its tenant now refuses, and reports whether it did.
func (s *Server) RecheckAdmission(cl *registry.Client) bool {
	cl.Lock()
	c, _ := cl.Connection().(*Conn)
	cl.Unlock()
	if c == nil {
		return false
	}
	v := s.admits(c.listener, c.info)
	if v.Decision != hook.OK && s.refuseOutsider(c.listener, c.info) != nil { // the will's permit does not record how the client has logged in
		if info, _ := cl.Info(false); info.Client == c.info && info.Will != nil {
			cl.RefuseWill(info.Will)
		}
	}
	if v.Decision == hook.OK || v.Outage != 0 || !s.DisconnectRevoked(cl, c.info) {
		return false
	}
	c.recordAnswer("connection", "", "disconnected", v)
	c.log(slog.LevelInfo, "client disconnected: it is no longer admitted", withReason(v)...)
	return true
}

// DisconnectRevoked closes the connection of a hook.Client as not authorized, and reports whether it was open. A tenant's will and
// messages for share groups follow in its turn, because the caller may serve all tenants. Called without any lock.
func (s *Server) DisconnectRevoked(cl *registry.Client, of *hook.Client) bool {
	now := time.Now()
	cl.Lock()
	c, _ := cl.Connection().(*Conn)
	if c == nil || c.info != of || c.account() == nil || c.login != connected {
		cl.Unlock()
		return s.Registry.DisconnectClient(now, of, mqtt.NotAuthorized)
	}
	defer c.unlock(cl)
	if c.ended {
		return false
	}
	c.noteDisconnect(now, mqtt.NotAuthorized.String(), "")
	c.finish(now, errEnded, true, func() { c.m.Disconnect(mqtt.NotAuthorized, "") })
	return true
}

// FilterQueues makes the connected clients check each queued message before it is sent. It is called when the first
// plugin gets hook.Plugin.MayReceive; later connections do so from their start.
func (s *Server) FilterQueues() {
	s.Registry.Each(func(cl *registry.Client) bool {
		cl.Lock()
		defer cl.Unlock()
		if c, _ := cl.Connection().(*Conn); c != nil {
			c.SyncFilter(cl)
		}
		return true
	})
}

// expired reports whether a credential has expired; the zero time never does.
func expired(t time.Time) bool { return !t.IsZero() && !time.Now().Before(t) }

// expiredVerdict is the refusal of a client that a plugin has accepted with v, but only until t.
func expiredVerdict(v hook.Verdict, t time.Time) hook.Verdict {
	return hook.Verdict{Decision: hook.Deny, Code: mqtt.NotAuthorized, File: v.File, Line: v.Line,
		Reason: "the credential expired at " + t.UTC().Format(time.RFC3339)}
}

// needsAuth reports whether plugins decide on a client. Where anonymous clients are accepted, they are
// asked only about a user name that they can check and that is not proven.
func (s *Server) needsAuth(d *Listener, chain *hook.Chain, c *hook.Client) bool {
	if d.acceptsIdentity(c) {
		return false
	}
	if d.InProcess || !s.admitsAnonymous(d) {
		return true
	}
	return c.Username != "" && !c.Proven && (s.Settings.Load().CheckUsernames && chain.ChecksUsers(c.Key.Mountpoint) || chain.Protects(c))
}

// MayRegister decides whether a client may connect. Code is the reason code of a refusal. If no
// plugin can check the user name, the client becomes anonymous.
func (s *Server) MayRegister(ctx context.Context, d *Listener, chain *hook.Chain,
	q *hook.Register) (hook.Verdict, *hook.RegisterResult) {
	if !s.knowsTenant(d, q.Client) {
		return tenantsUnknown, nil
	}
	if option := q.Client.Through().Unbound; option != "" && s.Tenants.Of(d.Mountpoint) != nil {
		return hook.Verdict{Decision: hook.Deny, Code: mqtt.NotAuthorized, Reason: fmt.Sprintf(
			"the user name comes from a certificate whose CA is not bound to the tenant %q; use a CA of this tenant alone, and set listener.%s.%s", d.Mountpoint, d.Info.Name, option)}, nil
	}
	q.Client.Unbound = q.Client.Through().Unbound != ""
	if q.AuthState == nil && d.acceptsIdentity(q.Client) {
		return hook.Verdict{Decision: hook.OK, Reason: "the user name comes from a client certificate, and accept_certificate_identity is on for " + d.Info.Name}, nil
	}
	if q.AuthState == nil && !s.needsAuth(d, chain, q.Client) {
		v := hook.Verdict{Decision: hook.OK, Reason: "allow_anonymous is on: authentication plugins are skipped"}
		q.Client.Unchecked = true
		if c := q.Client; c.HasUser && !c.Proven && s.Settings.Load().CheckUsernames {
			v.Reason = "allow_anonymous is on, and no plugin can check the user name: the client is anonymous"
			c.Username, c.HasUser = "", false
			c.Keep(nil) // what was derived from the name
		}
		return v, nil
	}
	q.Tenant = !d.InProcess && s.Tenants.Of(q.Client.Key.Mountpoint) != nil
	v, mod := chain.AuthOnRegister(ctx, q)
	if d.InProcess {
		q.Vouch(hook.Login{Source: mqtt.SourceBroker})
	}
	switch {
	case v.Decision == hook.OK || v.Code != 0 || v.Outage != 0:
	case q.Client.Version == mqtt.V5 || v.InvalidCredentials:
		v.Code = mqtt.BadUserNameOrPassword
	default:
		v.Code = mqtt.NotAuthorized
	}
	if v.Code == mqtt.BadUserNameOrPassword && s.Settings.Load().HideBadPassword {
		v.Code = mqtt.NotAuthorized
	}
	if v.Decision != hook.OK {
		return v, mod
	}
	if own := q.Client.Key.Mountpoint; q.Tenant && mod != nil && mod.Key != nil && mod.Key.Mountpoint != own { // it would use up the tenant's connections
		return hook.Verdict{Decision: hook.Deny, Code: mqtt.NotAuthorized, File: v.File, Line: v.Line,
			Reason: fmt.Sprintf("the login is for the mountpoint %q, but the listener belongs to the tenant %q; use another listener", mod.Key.Mountpoint, own)}, nil
	}
	q.Client.Unbound = q.Client.Unbound || !q.Login().Bound
	return s.checkAccepted(d, q, v, mod)
}

// checkAccepted checks a client that a plugin has accepted with v, after the changes of mod, which may be nil.
func (s *Server) checkAccepted(d *Listener, q *hook.Register, v hook.Verdict,
	mod *hook.RegisterResult) (hook.Verdict, *hook.RegisterResult) {
	c := q.Client
	accepted := &hook.Client{Key: c.Key, Username: c.Username, HasUser: c.HasUser, Proven: true,
		Version: c.Version, Bridge: c.Bridge, Peer: c.Peer, Listener: c.Listener}
	if mod != nil {
		if expired(mod.Expires) {
			return expiredVerdict(v, mod.Expires), nil
		}
		set(&accepted.Key, mod.Key)
		chosen := accepted.Key.ClientID != c.Key.ClientID || q.Login().HasClientID
		if d.ClientIDs.FromUsername && !chosen && mod.Username != nil && *mod.Username != "" {
			accepted.Key.ClientID = *mod.Username
			own := *mod // a plugin may return the same modifiers for several clients
			own.Key = new(accepted.Key)
			mod = &own
		}
		set(&accepted.Username, mod.Username)
		accepted.HasUser = c.HasUser || mod.Username != nil
		if mod.Key != nil && !d.InProcess && s.IsReserved(accepted.Key) {
			return reservedID, nil
		}
	}
	if !s.knowsTenant(d, accepted) {
		return tenantsUnknown, nil
	}
	if refusal := s.admits(d, accepted); refusal.Decision != hook.OK {
		return refusal, nil
	}
	return v, mod
}

// MayAuthenticate decides on one step of enhanced authentication. If it permits, r is not nil.
//
// Spec: MQTT 5.0 §4.12.
func (s *Server) MayAuthenticate(ctx context.Context, chain *hook.Chain,
	a *hook.Auth) (v hook.Verdict, r *hook.AuthResult) {
	v, r = chain.OnAuth(ctx, a)
	by := packet.TypeConnack
	if a.Again {
		by = packet.TypeDisconnect
	}
	switch {
	case v.Decision != hook.OK:
		v.Code = wireCode(by, v.Code)
	case r == nil:
		r = &hook.AuthResult{}
	case !r.Continue && expired(r.Expires):
		return expiredVerdict(v, r.Expires), nil
	}
	return v, r
}

// wireCode returns code, or NotAuthorized if code is not an error or a packet of that type cannot carry
// it.
func wireCode(by packet.Type, code mqtt.ReasonCode) mqtt.ReasonCode {
	if !code.IsError() || !packet.Carries(by, code) {
		return mqtt.NotAuthorized
	}
	return code
}

// failed reports whether a plugin has failed instead of deciding.
func failed(v *hook.Verdict) bool { return v.Outage != 0 && !v.NoPlugin }

// nameFailure sets the reason code for clients after the failure of a plugin.
func nameFailure(v *hook.Verdict) {
	if failed(v) && v.Decision == hook.Deny && v.Code == 0 {
		v.Code = mqtt.ImplementationSpecificError
	}
}

// undecided returns the error that disconnects a 3.x client after the failure of a plugin, nil if
// none has failed. The client then asks again on its next connection. 5.0 clients get a reason code
// instead.
//
// Spec: MQTT 3.1.1 §4.8 [MQTT-4.8.0-2].
func (c *Conn) undecided(what, topic string, v *hook.Verdict) error {
	if c.v5() || !failed(v) {
		return nil
	}
	return mqtt.Errorf("conn: "+what, mqtt.ImplementationSpecificError, "cannot authorize topic %q, the client may retry: %s", topic, v.Reason)
}

// MayWill returns the will of a client if it may be published, otherwise nil. If its topic belongs
// to the broker, or refuse_unauthorized_will is off, the client connects without a will: v then permits, and has the reason. expiry is
// how long the session outlives the connection.
func (s *Server) MayWill(ctx context.Context, now time.Time, chain *hook.Chain, c *hook.Client, w *packet.Will,
	expiry time.Duration, record hook.Recorder) (will *mqtt.Will, v hook.Verdict, mod *hook.PublishResult) {
	if len(w.Topic) > tenancy.MaxKey && s.Tenants.Of(c.Key.Mountpoint) != nil { // its record has it several times, as JSON
		return nil, longWillTopic, nil
	}
	m := &mqtt.Message{Mountpoint: c.Key.Mountpoint, Topic: w.Topic, Payload: w.Payload, Properties: w.Properties,
		Publisher: c.Key, QoS: w.QoS, Retain: w.Retain, Owner: c.Principal}
	will = &mqtt.Will{Message: m, Delay: time.Duration(w.Delay) * time.Second}
	if w.HasMessageExpiry {
		will.Expiry = time.Duration(w.MessageExpiry) * time.Second
	}
	v, mod = s.MayPublish(ctx, chain, &hook.Publish{Client: c, Message: m, Will: true, WillDelay: will.Delay,
		WillExpiry: will.Expiry, Record: record})
	switch {
	case v.Decision == hook.OK:
	case s.IsReservedTopic(m), v.Outage == 0 && s.Settings.Load().IgnoreRefusedWill:
		v.Decision = hook.OK
		return nil, v, nil
	default:
		v.Code = wireCode(packet.TypeConnack, v.Code)
		return nil, v, nil
	}
	m.Permit = permitOf(c, m, s.hookTopic(m.Topic), &v)
	if mod != nil {
		asked := will.Request()
		mod.Apply(now, m)
		if asked != will.Request() {
			will.Requested = &asked
		}
		set(&will.Expiry, mod.Expiry) // from its publication on
		set(&will.Delay, mod.WillDelay)
		m.Expires = time.Time{}
	}
	if m.Permit != nil {
		m.Permit.Diverted = s.diverted(m)
	}
	if r := s.divertedRefusal(m); r != nil && r.Code == mqtt.TopicNameInvalid {
		return nil, hook.Verdict{Decision: hook.Deny, Code: r.Code, Reason: r.Reason, ReasonString: r.Reason}, nil
	}
	if limit, ok := s.Settings.Load().Session.MaxWillDelay.Limit(); ok {
		will.Delay = min(will.Delay, limit)
	}
	will.Delay = min(will.Delay, expiry)
	return will, v, mod
}

// special reports whether the topic name of a message begins with "$".
func special(m *mqtt.Message) bool { return strings.HasPrefix(m.Topic, "$") }

// IsReservedTopic reports whether a message has a topic name of the broker's own: one with "$" at the
// beginning that is neither diverted nor opened. Its refusal never ends a connection.
func (s *Server) IsReservedTopic(m *mqtt.Message) bool {
	return special(m) && !s.diverted(m) && !s.opened(m)
}

// OpenTopics lets clients publish to the topics with "$" that match some filters, like to any other topic. filters are
// by mountpoint, and replace the earlier ones of the same owner. The caller must not change them afterwards.
func (s *Server) OpenTopics(owner string, filters map[string][]string) {
	s.openTopics.Store(owner, filters)
}

func (s *Server) opened(m *mqtt.Message) (is bool) {
	s.openTopics.Range(func(_, filters any) bool {
		is = slices.ContainsFunc(filters.(map[string][]string)[m.Mountpoint], func(f string) bool { return topic.Match(f, m.Topic) })
		return !is
	})
	return is
}

// isBridgeState reports whether a bridge publishes that it is connected ("1") or not ("0"), or
// removes that: retained, without properties, on $SYS/broker/connection/BRIDGE/state. Mosquitto's
// bridges do by default, and have it as their will. BRIDGE is their client identifier.
func isBridgeState(m *mqtt.Message) (bridge string, ok bool) {
	name, begins := strings.CutPrefix(m.Topic, "$SYS/broker/connection/")
	bridge, ends := strings.CutSuffix(name, "/state")
	switch string(m.Payload) {
	case "0", "1", "":
		return bridge, m.Retain && len(m.Properties) == 0 && begins && ends && !strings.Contains(bridge, "/")
	}
	return "", false
}

// reservedTopic refuses messages with a topic name of the broker's own.
var reservedTopic = hook.Verdict{Decision: hook.Deny, Code: mqtt.TopicNameInvalid, Reason: "topic names beginning with $ are reserved for the broker"}

// largePayload refuses a message above max_payload_size. PUBACK and PUBREC cannot carry PacketTooLarge.
var largePayload = hook.Verdict{Decision: hook.Deny, Code: mqtt.ImplementationSpecificError,
	Reason: "the payload exceeds max_payload_size", ReasonString: "the payload is too large"}

// AboveLimit returns the refusal of a message whose payload, properties or retained topic exceed a limit, or nil. Unlike that of a
// quota, it is the same at each attempt.
func (s *Server) AboveLimit(m *mqtt.Message) *hook.Verdict {
	if len(m.Properties) > 0 && s.exceedsProperties(m) {
		return &manyProperties
	}
	if m.Retain {
		if refusal := s.refuseRetained(m); refusal != nil {
			return refusal
		}
	}
	if s.Settings.Load().Session.ExceedsPayload(len(m.Payload)) {
		return &largePayload
	}
	return nil
}

// MayPublish decides whether a message or a will may be published. A plugin that changes it to
// something that no client could publish refuses it.
func (s *Server) MayPublish(ctx context.Context, chain *hook.Chain,
	q *hook.Publish) (hook.Verdict, *hook.PublishResult) {
	if refusal := s.AboveLimit(q.Message); refusal != nil {
		return *refusal, nil
	}
	if !special(q.Message) {
		return s.askPublish(ctx, chain, q)
	}
	if head, target, ok := s.Router.SplitDiverted(q.Message.Topic); ok {
		return s.mayPublishDiverted(ctx, chain, q, head, target)
	}
	if s.opened(q.Message) { // only now: the router diverts a topic even if it is opened
		return s.askPublish(ctx, chain, q)
	}
	if service, plugin := chain.Service(q.Message.Topic); service != nil && !q.Will {
		return mayRequest(service, plugin, q), nil
	}
	return s.mayPublishState(ctx, chain, q)
}

// mayRequest decides whether a client may send a request to the service of a plugin.
func mayRequest(service hook.Service, plugin string, q *hook.Publish) hook.Verdict {
	began := time.Now()
	v := service.Authorize(q.Client)
	if v.Decision != hook.OK {
		v.Decision = hook.Deny
	}
	if q.Record != nil {
		q.Record(hook.Call{Point: "auth_on_publish", Plugin: plugin, Verdict: v, Began: began, Took: time.Since(began)})
	}
	return v
}

// askPublish asks the plugins about a message and checks their changes.
func (s *Server) askPublish(ctx context.Context, chain *hook.Chain,
	q *hook.Publish) (hook.Verdict, *hook.PublishResult) {
	if s.Tenants.Of(q.Message.Mountpoint) != nil { // the input is charged already
		*q.Growth() = hook.Growth{Reserve: s.publishGrowth.reserve, Free: q.Message.Size() + freeGrowth}
	}
	v, mod := chain.AuthOnPublish(ctx, q)
	if q.Growth().End() > 0 {
		return noRoomToGrow, nil
	}
	nameFailure(&v)
	if v.Decision != hook.OK || mod == nil {
		return v, mod
	}
	if err := s.validTopic(mod.Topic); err != nil {
		return hook.Verdict{Decision: hook.Deny, Reason: err.Error(), File: v.File, Line: v.Line}, nil
	}
	if mod.QoS != nil && *mod.QoS > mqtt.ExactlyOnce {
		s.Metrics.HookErrors.Inc(1)
		return hook.Verdict{Decision: hook.Deny, Reason: fmt.Sprintf("a plugin returned QoS %d", *mod.QoS), File: v.File, Line: v.Line}, nil
	}
	if (q.Message.Retain || mod.Retain != nil) && len(s.Tenants.All()) > 0 {
		if refusal := s.refuseRetained(q.With(mod).Message); refusal != nil {
			return *refusal, nil
		}
	}
	mod, refusal := s.limitGrowth(q, mod)
	if refusal != nil {
		return *refusal, nil
	}
	if mod.Topic != nil && s.hookTopic(*mod.Topic) != *mod.Topic { // the plugin delays it
		q.Message.Permit = permitOf(q.Client, q.Message, q.Message.Topic, &v)
	}
	return v, mod
}

// mayPublishState decides on a message with a reserved topic name. Only the state of a bridge is
// accepted. A client needs no ACL rule for the state of its own client identifier, because ACL files
// from Mosquitto have none. For any other name a plugin must permit it.
func (s *Server) mayPublishState(ctx context.Context, chain *hook.Chain,
	q *hook.Publish) (hook.Verdict, *hook.PublishResult) {
	bridge, ok := isBridgeState(q.Message)
	if !ok {
		return reservedTopic, nil
	}
	if bridge == q.Client.Key.ClientID {
		return hook.Verdict{Decision: hook.OK, Reason: "a client may publish the bridge state of its own client identifier"}, nil
	}
	if v, mod := s.askPublish(ctx, chain, q); v.Decision == hook.OK || failed(&v) {
		return v, mod
	}
	v := reservedTopic
	v.Reason += "; the bridge state of another client identifier needs an ACL rule such as topic write $SYS/broker/connection/+/state"
	return v, nil
}

// validTopic checks the topic name that a plugin has set, which may be nil.
func (s *Server) validTopic(name *string) error {
	if name == nil {
		return nil
	}
	err := topic.ValidateName(*name, 0)
	if err != nil {
		s.Metrics.HookErrors.Inc(1)
		return fmt.Errorf("a plugin returned topic %q: %w", *name, err)
	}
	return nil
}

// Unstorable returns an error if a message must be refused before it is routed: because other nodes
// cannot be reached, the store fails, or a spool or a queue does not take it. qos is that of the packet. remembers reports
// whether the packet identifier must be stored. After nil, no other message than m may be published next with b.
func (s *Server) Unstorable(qos mqtt.QoS, remembers func() bool, m *mqtt.Message, b *router.Batch) error {
	if err := s.permits(packet.TypePublish); err != nil || qos == mqtt.AtMostOnce && !s.diverted(m) {
		return err
	}
	if err := s.Router.TapRefuses(m, b); err != nil || qos == mqtt.AtMostOnce {
		return err
	}
	if err := s.MayRetain(m); err != nil {
		return err
	}
	if err := s.CheckFanout(m, b); err != nil {
		return err
	}
	err := s.Store.Refuses(true)
	if err != nil && (qos != mqtt.ExactlyOnce || !remembers()) {
		err = s.Router.Refused(m, b, s.Store)
	}
	if err != nil || s.diverted(m) {
		return err
	}
	return s.CheckQueues(m, b)
}

// CheckQueues is router.Router.Admit, if a queue could refuse the publisher of a QoS 1 or 2 message. That happens with queue_when_full = refuse,
// and to a tenant that is short of room because of others.
func (s *Server) CheckQueues(m *mqtt.Message, b *router.Batch) error {
	if s.Tenants.WhenFull(m.Mountpoint) == tenancy.Refuse ||
		s.Tenants.Of(m.Mountpoint) != nil && (s.Registry.SharesDisk(m.Mountpoint) || s.Router.NodeMayRefuse(m, maxAckedBurst, b)) {
		return s.Router.Admit(m, b)
	}
	return nil
}

// errRetained is why a message cannot be retained.
var errRetained = errors.New("no memory for the retained message: max_retained_memory is reached, this user or its tenant has exceeded its share of it or of all memory (see ledger show) or the tenant's max_memory, or memory_limit is nearly reached")

// retainedShareError is errRetained for a share of the disk, or of the cluster's records.
type retainedShareError struct{ error }

func (retainedShareError) Is(target error) bool { return target == errRetained }

// MayRetain returns an error if a message with RETAIN cannot be retained. A message of QoS 0 is still delivered.
//
// Spec: MQTT 3.1.1 §3.3.1.3 [MQTT-3.3.1-7].
func (s *Server) MayRetain(m *mqtt.Message) error {
	if !m.Retain {
		return nil
	}
	if err := s.Router.Retained().RefusesTopic(m); err != nil { // in a cluster a deletion needs memory too
		return retainedShareError{err}
	}
	if len(m.Payload) == 0 {
		return nil
	}
	switch err := s.Router.Retained().Refuses(m); {
	case errors.Is(err, ledger.ErrTenantLimit):
		return tenantRetainedError(m.Mountpoint)
	case errors.Is(err, ledger.ErrDiskShare), errors.Is(err, ledger.ErrDiskMargin):
		return retainedShareError{err}
	case err != nil:
		return errRetained
	}
	return nil
}

// MaySubscribe asks the plugins about the topics that session.Machine.Check has not refused.
func (s *Server) MaySubscribe(ctx context.Context, chain *hook.Chain,
	q *hook.Subscribe) (hook.Verdict, *hook.SubscribeResult) {
	if s.hasFeed(q.Topics) {
		return s.maySubscribeWithFeeds(ctx, chain, q)
	}
	return s.askSubscribe(ctx, chain, q)
}

// askSubscribe is MaySubscribe without regard to feeds.
func (s *Server) askSubscribe(ctx context.Context, chain *hook.Chain,
	q *hook.Subscribe) (hook.Verdict, *hook.SubscribeResult) {
	for _, t := range q.Topics {
		if !t.Code.IsError() {
			v, mod := chain.AuthOnSubscribe(ctx, q)
			nameFailure(&v)
			return v, mod
		}
	}
	return hook.Accept, nil
}

// SubscribeErr returns an error if no subscription can be made at present.
func (s *Server) SubscribeErr() error { return s.permits(packet.TypeSubscribe) }

// Check returns the subscription for a topic filter, or its refusal, without asking plugins. See
// session.Machine.Check.
func (c *Conn) Check(f packet.TopicFilter) (mqtt.Subscription, mqtt.ReasonCode, error) {
	cl := c.lock()
	defer c.unlock(cl)
	sub, code, err := c.m.Check(f, 0, true)
	if !code.IsError() && cl != nil && cl.Attached(c) {
		if err := cl.MaySubscribe(f.Filter); err != nil {
			return mqtt.Subscription{}, mqtt.QuotaExceeded, err
		}
	}
	return sub, code, err
}

// MaxInflight returns the number of messages of QoS 1 and 2 that the client may leave unacknowledged.
func (c *Conn) MaxInflight() int {
	cl := c.lock()
	defer c.unlock(cl)
	return c.m.MaxInflight()
}

// Takes reports whether the client accepts a packet with that message.
func (c *Conn) Takes(now time.Time, m *mqtt.Message, d mqtt.Delivery) bool {
	cl := c.lock()
	defer c.unlock(cl)
	return c.m.Fits(now, mqtt.Queued{Message: m, Delivery: d})
}
