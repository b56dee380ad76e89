package conn

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"hash/maphash"
	"log/slog"
	"math"
	"strings"
	"sync"
	"time"

	"github.com/lunemq/lunemq/broker/hook"
	"github.com/lunemq/lunemq/broker/limits/ledger"
	"github.com/lunemq/lunemq/broker/limits/tenancy"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/broker/mqtt/topic"
	"github.com/lunemq/lunemq/broker/routing/router"
	"github.com/lunemq/lunemq/broker/session"
	"github.com/lunemq/lunemq/broker/session/registry"
)

// Local is an in-process client that publishes without a connection or a session, for example for an
// HTTP request. It passes the checks, limits and accounting of a network client through the same
// functions, but does not take over the session of its client identifier.
//
// Call Login, then Publish, then Close. Not safe for concurrent use. Errors are of type *Refusal,
// except that of a context that has ended.
type Local struct {
	endpoint
	cfg        *session.Config
	params     session.Params // valid after Login
	rate       int            // max_message_rate, 0 = unlimited
	policy     *router.Policy // for share groups, nil = the router's
	loggedIn   bool
	expires    time.Time    // of its credential; zero = never
	held       int          // bytes, see Hold
	loginInput *ledger.Hold // nil without large input before Login
	reserved   *reservation // nil without large input, see Reserve
}

// Refusal is the error for a login or a message of an in-process client that the broker does not
// accept. It has been counted, logged and recorded for "explain last".
type Refusal struct {
	Cause Cause
	// Text may be shown to the client. It does not say why a plugin has refused.
	Text string
	// RetryAfter is the time until max_message_rate permits the next message, for TooFast.
	RetryAfter time.Duration
	// Fanout is set if the cause is Unavailable because the topic has too many receivers. Waiting rarely helps then.
	Fanout bool
}

// Error implements error.
func (r *Refusal) Error() string { return r.Text }

// Cause is the class of a Refusal.
type Cause uint8

// Causes of a Refusal. After TooFast and Unavailable the same request may succeed later.
const (
	Invalid         Cause = iota // it violates MQTT or a limit such as topic_max_depth
	TooLarge                     // max_message_size, max_packet_size or max_connect_size
	Unauthenticated              // the login is refused
	Forbidden                    // the message is refused by the ACL, a plugin, or for a reserved topic
	TooFast                      // max_message_rate, or the throttle of a plugin
	Unavailable                  // memory, the store, the cluster or a plugin has failed
)

// NewLocal returns a client of a listener, of which it uses Info, Mountpoint, Versions and Chain. The
// caller sets Peer of peer, and Proven if the configuration has given the user name.
func NewLocal(s *Server, d *Listener, peer *hook.Client) *Local {
	cfg := s.Settings.Load().Session
	peer.Listener, peer.Version, peer.Principal = &d.Info, mqtt.V311, hook.Anonymous(d.Mountpoint, peer.Peer.Addr())
	return &Local{srv: s, listener: d, info: peer, m: session.NewMachine(cfg, time.Now()), cfg: cfg}
}

// Close releases what Hold and Reserve have taken. Plugins then drop what they keep for the client.
func (c *Local) Close() {
	c.srv.Pressure.AddHeld(-int64(c.held))
	c.loginInput.Close()
	c.held = 0
	c.EndInput()
	if c.srv.Trace.On() {
		c.srv.Trace.Closed(time.Now(), c.info, nil)
	}
	c.info.End()
}

// EndInput releases what Reserve has taken, for a client that stays open after Publish.
func (c *Local) EndInput() {
	if c.reserved != nil {
		c.srv.reservations.release(c.reserved)
		c.reserved = nil
	}
}

// InputLimit returns the size in bytes of the largest packet that the client may send now:
// max_connect_size before Login, and the limit for a PUBLISH after it.
func (c *Local) InputLimit() int {
	if !c.loggedIn {
		return int(c.cfg.MaxConnectSize)
	}
	return c.cfg.PublishLimit(c.params.MaxMessageSize)
}

// Oversized returns the refusal for input that the caller does not read because it is above
// InputLimit.
func (c *Local) Oversized(text string) error {
	return c.invalid("publish", "", mqtt.Errorf("conn: input", mqtt.PacketTooLarge, "%s", text))
}

// Hold counts n bytes of input against memory_limit until Close. Call it before allocating them. It
// fails where a network client would be read more slowly or disconnected.
func (c *Local) Hold(n int) error {
	w := c.srv.Pressure
	c.held += n
	w.AddHeld(int64(n))
	most := w.Allowance()
	full := most > 0 && c.held > most
	if charge := loginCharge(c.held); charge > 0 && !c.loggedIn && !full {
		if c.loginInput == nil {
			c.loginInput = c.srv.loginInput.Hold(c.listener.loginPayer())
		}
		full = c.loginInput.Reserve(charge-c.loginInput.Size()) != nil
	}
	if !full {
		return nil
	}
	v := hook.Verdict{Reason: "not enough memory below memory_limit for a request of this size"}
	c.srv.Metrics.ConnectionsShed.Inc(1)
	c.recordRefusal("publish", "", mqtt.QuotaExceeded, v)
	c.logRefusal("publish", "", v)
	return &Refusal{Cause: Unavailable, Text: v.Reason}
}

// Reserve must be called before input grows to size bytes, of total bytes at most. If that is large, it
// waits for a share of the memory for large packets, as a network client does, and keeps it until
// Close. Its only error is that of ctx.
func (c *Local) Reserve(ctx context.Context, size, total int) error {
	if size < largeCost || !c.loggedIn || c.reserved != nil {
		return nil
	}
	granted := make(chan struct{})
	c.reserved = &reservation{watch: c.srv.Pressure, wake: func() { close(granted) }, owner: registry.Payer(c.info), cost: int64(total)}
	c.srv.reservations.request(c.reserved)
	if c.reserved.granted.Load() {
		return nil
	}
	select {
	case <-granted:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// Credentials are what a CONNECT would say. "" means that a field is absent.
type Credentials struct{ ClientID, Username, Password string }

// Login authenticates the client like a CONNECT of MQTT 3.1.1. It may block for plugins, and for the
// delay that follows wrong passwords.
func (c *Local) Login(ctx context.Context, as Credentials) error {
	p := &packet.Connect{Version: mqtt.V311, CleanStart: true, KeepAlive: 1, ClientID: as.ClientID,
		HasUsername: as.Username != "", Username: as.Username, HasPassword: as.Password != ""}
	if p.HasPassword {
		p.Password = []byte(as.Password)
	}
	if err := c.receiveConnect(p); err != nil {
		if len(p.Username) <= math.MaxUint16 {
			c.identify(p)
		}
		return c.invalid("connect", "", err)
	}
	if err := c.srv.Admission.Wait(ctx); err != nil {
		return err
	}
	info := c.info
	info.Username, info.HasUser = p.Username, p.HasUsername
	chosen := c.listener.ClientIDs.choose(p, info)
	info.Key = mqtt.SessionKey{Mountpoint: c.listener.Mountpoint, ClientID: p.ClientID}
	if chosen.Decision != hook.OK {
		return c.refuseLogin(chosen)
	}
	if v := c.srv.MayConnect(c.listener, info); v.Decision != hook.OK {
		return c.refuseLogin(v)
	}
	var login LoginAttempt
	if p.HasPassword && !info.Proven {
		login = c.srv.BeginLogin(time.Now(), Login(info, "", as.Username, as.Password))
	}
	gone := func() bool { return ctx.Err() != nil }
	if !login.Wait(gone) {
		return ctx.Err()
	}
	defer login.End(nil, nil)
	q := &hook.Register{Client: info, Password: p.Password, CleanStart: true, Record: c.recorder("")}
	v, mod := login.register(ctx, &c.endpoint, c.listener.Chain(), q, p.ClientID == "")
	login.End(&v, gone)
	if v.Decision != hook.OK {
		return c.refuseLogin(v)
	}
	info.Proof = v.Proof
	reg := registry.Connection{Info: info, Owns: c.cfg.OwnedByUser(), Inherits: q.Login().Inherits}
	c.params = *c.m.Params()
	if mod != nil {
		applyRegister(mod, &reg, &c.params, p)
		c.expires = mod.Expires
	}
	info.Authenticated(q.Login())
	c.limitMessageSize(&c.params)
	if v := c.srv.refuseNames(info); v != nil {
		return c.refuseLogin(*v)
	}
	if !c.srv.hasRoomForPrincipal(info) {
		return c.refuseLogin(tenantMemoryFull)
	}
	c.rate, c.policy = inputLimits(c.cfg, mod)
	if v := c.srv.MayUseSession(&reg); v.Decision != hook.OK {
		c.srv.Metrics.ClientNotOwner.Inc(1)
		return c.refuseLogin(v)
	}
	c.loginInput.Close()
	c.loggedIn = true
	return nil
}

// checkLogin returns a refusal if a network client would have been disconnected since Login: its credential has expired, or a plugin
// no longer admits it.
func (c *Local) checkLogin() error {
	v := c.srv.admits(c.listener, c.info)
	switch {
	case expired(c.expires):
		c.srv.Metrics.ClientCredentialExpired.Inc(1)
		v = expiredVerdict(hook.Verdict{}, c.expires)
	case v.Decision == hook.OK:
		return nil
	case v.Outage != 0:
		return c.refuseLogin(v)
	}
	c.recordAnswer("connection", "", "disconnected", v)
	return &Refusal{Cause: Unauthenticated, Text: "the client's login has expired or was revoked"}
}

// Mountpoint returns the mountpoint of the client after Login. A plugin may have changed it.
func (c *Local) Mountpoint() string { return c.info.Key.Mountpoint }

// receiveConnect passes a CONNECT through the decoder and the session machine, which check its strings
// and sizes.
func (c *Local) receiveConnect(p *packet.Connect) error {
	if max(len(p.ClientID), len(p.Username), len(p.Password)) > math.MaxUint16 {
		return mqtt.Errorf("conn: connect", mqtt.PacketTooLarge, "the client identifier, user name or password has more than %d bytes", math.MaxUint16)
	}
	wire := *p
	wire.HasUsername = p.HasUsername || p.HasPassword // 3.1.1 cannot encode a password alone, but 5.0 can
	raw := wire.Append(nil, p.Version)
	var dec packet.Decoder
	var key string
	dec.MaxSize, key = c.m.PacketLimit(packet.TypeConnect)
	if _, _, err := dec.Decode(raw); err != nil {
		return limitedBy(key, err)
	}
	if c.srv.Trace.On() {
		c.traceReceived(time.Now(), p.Version, p, raw, "")
	}
	_, err := c.m.Receive(time.Now(), p, nil)
	return err
}

// refuseLogin records why the client may not log in.
func (c *Local) refuseLogin(v hook.Verdict) error {
	if v.Outage != 0 {
		c.noteUnanswered(v)
		c.log(slog.LevelWarn, "client refused", withReason(v)...)
		return &Refusal{Cause: Unavailable, Text: "the broker cannot accept clients right now; try again"}
	}
	c.noteRefusedLogin(v)
	return &Refusal{Cause: Unauthenticated, Text: "the client is not authorized"}
}

// invalid records a packet for which a network client would be disconnected. what is "connect" or
// "publish".
func (e *endpoint) invalid(what, name string, err error) error {
	name = strings.Clone(name[:min(len(name), topic.MaxLength)])
	cause := &mqtt.Error{Code: mqtt.UnspecifiedError}
	errors.As(err, &cause)
	mt, r := e.srv.Metrics, &Refusal{Cause: Invalid, Text: err.Error()}
	if what == "publish" {
		mt.MessagesReceived.Inc(1)
		mt.MessagesRefused.Inc(1)
	}
	if cause.Code == mqtt.PacketTooLarge {
		r.Cause = TooLarge
		mt.MQTTInvalidMsgSizeError.For(e.v5()).Inc(1)
	} else if what == "publish" {
		mt.MQTTPublishError.For(e.v5()).Inc(1)
	}
	v := hook.Verdict{Reason: r.Text}
	e.recordRefusal(what, name, cause.Code, v)
	e.logRefusal(what, name, v)
	return r
}

// checkMessage checks a message that no decoder has seen against the limits for a PUBLISH. A
// maxMessageSize of 0 leaves max_packet_size as the only limit on its size.
func checkMessage(cfg *session.Config, maxMessageSize int, m *mqtt.Message) error {
	if err := topic.ValidateName(m.Topic, cfg.TopicMaxDepth); err != nil {
		return err
	}
	if err := cfg.Publishable(m.QoS, m.Retain); err != nil {
		return err
	}
	if n, most := publishOf(m).Size(mqtt.V5), cfg.PublishLimit(maxMessageSize); n > most {
		return mqtt.Errorf("conn: publish", mqtt.PacketTooLarge, "the message is too large: %d bytes as a PUBLISH, the limit is %d (max_message_size, max_packet_size, or 1/128 of memory_limit, 1/256 and 16 MB in a tenant, 1/512 in a cluster)", n, most)
	}
	return cfg.CheckPayload(m.Payload)
}

// publishOf returns the packet in which a network client would send m.
func publishOf(m *mqtt.Message) *packet.Publish {
	return &packet.Publish{QoS: m.QoS, Retain: m.Retain, Topic: m.Topic, Properties: m.Properties, Payload: m.Payload}
}

// Publish publishes a message after Login, and returns the number of deliveries. With QoS 1 and 2 it
// returns when the message is stored. It sets Mountpoint, Publisher and Owner of m, which the caller
// must not change afterwards.
func (c *Local) Publish(ctx context.Context, m *mqtt.Message) (deliveries int, err error) {
	if err := c.checkLogin(); err != nil { // the body of a request may have been slow
		return 0, err
	}
	now, qos, chain := time.Now(), m.QoS, c.listener.Chain()
	if err := checkMessage(c.cfg, c.params.MaxMessageSize, m); err != nil {
		return 0, c.invalid("publish", m.Topic, err)
	}
	if c.srv.Trace.On() {
		p := publishOf(m)
		c.traceReceived(now, mqtt.V311, p, p.Append(nil, mqtt.V311), m.Topic)
	}
	if wait := c.srv.paces.take(now, c.info, c.rate); wait > 0 {
		c.srv.Metrics.MaxMessageRateReached.Inc(1)
		return 0, c.tooFast(m, wait, "the client has reached max_message_rate, or a plugin has throttled it")
	}
	account := c.account()
	if wait := account.Wait(now); wait > 0 {
		account.Throttled.Add(1)
		return 0, c.tooFast(m, wait, "the tenant has reached its max_message_rate")
	}
	account.Pace(now)
	m.Mountpoint, m.Publisher, m.Owner = c.info.Key.Mountpoint, c.info.Key, c.info.Principal
	traced := c.srv.Spans.Start(now, m)
	defer traced.End()
	q := &hook.Publish{Client: c.info, Message: m, Record: c.recorder(m.Topic)}
	v, mod := c.srv.MayPublish(ctx, chain, q)
	if v.Decision != hook.OK {
		return 0, c.refusePublish(m, v)
	}
	if service, _ := chain.Service(m.Topic); service != nil {
		if !c.expires.IsZero() {
			var cancel func()
			ctx, cancel = context.WithDeadline(ctx, c.expires)
			defer cancel()
		}
		return 0, c.srv.callService(ctx, service, c.info, m.Payload)
	}
	if mod != nil {
		sent := *m
		mod.Apply(now, m)
		leave := c.srv.enterGrowth(c.info.Key.Mountpoint, sent.Size(), m.Size())
		if leave == nil {
			*m = sent
			return 0, c.refusePublish(m, noRoomToGrow)
		}
		defer leave()
		c.srv.paces.throttle(now, c.info, mod.Throttle)
	}
	if !c.srv.mayAcknowledge(qos) {
		if err := c.srv.Lease.Wait(ctx); err != nil {
			c.noteUnstored(m, err)
			return 0, &Refusal{Cause: Unavailable, Text: err.Error()}
		}
	}
	batch := router.Batch{NoAck: qos == mqtt.AtMostOnce}
	batch.SetPolicy(c.policy)
	traced.Authorized(&batch.Store)
	committed := make(chan error, 1)
	var refused error
	late := whenCommitted(ctx, c.account(), func() {
		refused = c.srv.Unstorable(qos, func() bool { return false }, m, &batch) // after the wait, or all waiters would find the same room
		if refused != nil {
			return
		}
		if m.Retain && qos == mqtt.AtMostOnce {
			c.warnUnretained(m)
		}
		c.srv.Pressure.AddReceived(m.Size())
		deliveries = c.srv.Router.Publish(now, m, &batch)
		traced.Routed(deliveries, &batch.Store)
		if batch.Store.Empty() {
			committed <- nil
			return
		}
		batch.Submit(c.srv.Router, c.srv.Store, func(err error) {
			c.srv.committed(err)
			committed <- err
		})
	})
	if err := cmp.Or(late, refused); err != nil {
		c.noteUnstored(m, err)
		return 0, unstored(err)
	}
	c.countRouted(1, deliveries)
	batch.Flush(now, c.srv.Router)
	c.srv.onPublish(chain, q)
	// A busy store holds back a network client's QoS 0 messages too, or they would fill the memory.
	if qos > mqtt.AtMostOnce || c.srv.Store.Busy() {
		if err := <-committed; err != nil && qos > mqtt.AtMostOnce {
			return 0, &Refusal{Cause: Unavailable, Text: err.Error()}
		}
	}
	return deliveries, nil
}

// MayRead asks all enabled plugins whether the client may subscribe to a topic name, for a caller that receives messages for it.
// It returns the filter to subscribe to, which a plugin may have changed.
func (c *Local) MayRead(ctx context.Context, name string) (filter string, err error) {
	if err := topic.ValidateName(name, c.cfg.TopicMaxDepth); err != nil {
		return "", c.invalid("subscribe", name, err)
	}
	chain := c.srv.Chain()
	q := &hook.Subscribe{Client: c.info, Record: c.recorder(name),
		Topics: []hook.Topic{{Filter: name, Subscription: mqtt.Subscription{Filter: name, QoS: mqtt.AtLeastOnce}}}}
	v, mod := c.srv.MaySubscribe(ctx, chain, q)
	switch refusals := applyVerdicts(q, v, mod); {
	case refusals != nil && refusals[0] != nil:
		v = *refusals[0]
	case len(q.Topics) == 0 || !chain.MayReceive(c.info, q.Topics[0].Filter):
		v = hook.Verdict{Decision: hook.Deny, Reason: "the client may not receive messages with this topic"}
	case strings.HasPrefix(q.Topics[0].Filter, "$"): // a share group or a work queue would lose messages to it
		v = reservedTopic
	default:
		return q.Topics[0].Filter, nil
	}
	c.recordRefusal("subscribe", name, mqtt.NotAuthorized, v)
	c.logRefusal("subscribe", name, v)
	if failed(&v) {
		return "", &Refusal{Cause: Unavailable, Text: "a plugin failed to authorize the subscription; try again"}
	}
	return "", &Refusal{Cause: Forbidden, Text: fmt.Sprintf("subscribing to %.100q is not authorized", name)}
}

// Deliver returns a message as the client gets it after on_deliver. name was passed to MayRead, and is authorized again, because
// permissions may have changed since.
func (c *Local) Deliver(ctx context.Context, name string, m *mqtt.Message) (*mqtt.Message, error) {
	if err := c.mayReceive(ctx, name, m); err != nil {
		return nil, err
	}
	chain := c.srv.Chain()
	v, changed := c.srv.MayDeliver(ctx, chain, &hook.Deliver{Client: c.info, Message: m, QoS: m.QoS, Record: c.recorder(m.Topic)})
	switch {
	case v.Decision == hook.Deny && v.Outage != 0:
		return nil, &Refusal{Cause: Unavailable, Text: "a plugin failed in on_deliver; try again"}
	case v.Decision == hook.Deny:
		return nil, errNotReceived
	case chain.HasOnDeliver(): // it may have taken long
		if err := c.mayReceive(ctx, name, m); err != nil {
			return nil, err
		}
	}
	return cmp.Or(changed, m), nil
}

var errNotReceived = &Refusal{Cause: Forbidden, Text: "receiving this message is not authorized"}

// mayReceive checks the login, the subscription to name, and the topic of a message.
func (c *Local) mayReceive(ctx context.Context, name string, m *mqtt.Message) error {
	if err := c.checkLogin(); err != nil {
		return err
	}
	if _, err := c.MayRead(ctx, name); err != nil {
		return err
	}
	if !c.srv.Chain().MayReceive(c.info, m.Topic) {
		return errNotReceived
	}
	return nil
}

// unstored returns the refusal for an error of Server.Unstorable.
func unstored(err error) *Refusal {
	switch r := spoolRefusal(err); {
	case queueFull(err):
		return &Refusal{Cause: Unavailable, Text: queueFullText}
	case r == nil:
		return &Refusal{Cause: Unavailable, Text: err.Error(), Fanout: errors.Is(err, errFanout)}
	case r.Code == mqtt.TopicNameInvalid:
		return &Refusal{Cause: Invalid, Text: r.Reason}
	default:
		return &Refusal{Cause: Unavailable, Text: r.Reason}
	}
}

// refusePublish records why the client may not publish a message.
func (c *Local) refusePublish(m *mqtt.Message, v hook.Verdict) error {
	c.noteDenied(m, v, c.srv.IsReservedTopic(m))
	c.recordRefusal("publish", m.Topic, wireCode(packet.TypePuback, v.Code), v)
	switch {
	case c.srv.IsReservedTopic(m):
		return &Refusal{Cause: Forbidden, Text: reservedTopic.Reason}
	case v.Outage == hook.MemoryOutage:
		return &Refusal{Cause: Unavailable, Text: v.Reason}
	case failed(&v):
		return &Refusal{Cause: Unavailable, Text: "a plugin failed to authorize the message; try again"}
	}
	return &Refusal{Cause: Forbidden, Text: "publishing to this topic is not authorized"}
}

// tooFast records a message above the client's rate.
func (c *Local) tooFast(m *mqtt.Message, wait time.Duration, text string) error {
	mt := c.srv.Metrics
	mt.MessagesReceived.Inc(1)
	mt.MessagesRefused.Inc(1)
	c.recordRefusal("publish", m.Topic, mqtt.MessageRateTooHigh, hook.Verdict{Reason: text})
	return &Refusal{Cause: TooFast, Text: fmt.Sprintf("%s; try again in %s", text, wait.Round(time.Millisecond)), RetryAfter: wait}
}

// paces has the message rates of Local clients, which outlive the single request that each serves. An
// entry is removed soon after it has no effect any more. Safe for concurrent use; its lock is a leaf.
type paces struct {
	mu    sync.Mutex
	of    map[paceKey]*pace
	swept time.Time
}

// paceKey is a digest, because names may be long. It includes the user, so that no user uses up the rate of another user's client identifier.
type paceKey uint64

var paceSeed = maphash.MakeSeed()

func paceKeyOf(c *hook.Client) paceKey {
	return paceKey(maphash.Comparable(paceSeed, [...]string{c.Key.Mountpoint, c.Key.ClientID, c.Username}))
}

type pace struct {
	window rateWindow
	until  time.Time // no message is accepted before
}

// take counts a message of a client that may publish limit per second, 0 = any number. If it must be
// refused, take returns the time until the next one is accepted.
func (p *paces) take(now time.Time, c *hook.Client, limit int) (wait time.Duration) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if x := p.of[paceKeyOf(c)]; x != nil && now.Before(x.until) {
		return x.until.Sub(now)
	}
	if limit > 0 {
		x := p.entry(now, c)
		if x.window.add(now, 1) >= limit {
			x.until = x.window.end()
		}
	}
	return 0
}

// throttle refuses the client's messages for d.
func (p *paces) throttle(now time.Time, c *hook.Client, d time.Duration) {
	if d <= 0 {
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if x := p.entry(now, c); now.Add(d).After(x.until) {
		x.until = now.Add(d)
	}
}

// entry returns the entry of a client, and adds it if necessary. Called with mu held.
func (p *paces) entry(now time.Time, c *hook.Client) *pace {
	if now.Sub(p.swept) >= time.Second {
		live := map[paceKey]*pace{} // a new map, because maps do not shrink
		for key, x := range p.of {
			if now.Before(x.until) || now.Before(x.window.end()) {
				live[key] = x
			}
		}
		p.of, p.swept = live, now
	}
	key := paceKeyOf(c)
	if p.of[key] == nil {
		p.of[key] = &pace{window: rateWindow{start: now}}
	}
	return p.of[key]
}

// Trusted is an in-process client for the broker's own publishers, such as scripts and $SYS. Limits and
// accounting apply to it; authentication, ACLs and the ban on topics that begin with "$" do not, and
// no hook is called for its messages. max_message_rate does not apply either, because its callers
// cannot be made to wait. Safe for concurrent use.
type Trusted struct {
	mu       sync.Mutex // guards endpoint.extra
	endpoint endpoint
}

// NewTrusted returns a client. name is its client identifier and its listener in the log and in
// "explain last".
func NewTrusted(s *Server, name string) *Trusted {
	info := &hook.Client{Key: mqtt.SessionKey{ClientID: name}, Listener: &hook.ListenerInfo{Name: name, Type: name}}
	return &Trusted{endpoint: endpoint{srv: s, info: info, m: session.NewMachine(s.Settings.Load().Session, time.Now())}}
}

// Publish routes a message without blocking. Like a client that has read CONNACK, it lowers the QoS to
// max_qos and clears RETAIN if retain_available is off. It returns a *Refusal for a message above the
// limits on size and topic depth, and for one of QoS 1 or 2 while its tenant's commits are far behind, sooner with many receivers.
// With RETAIN that gets QoS 0 instead, as by Server.limitFanout, which applies too. The caller must not change m afterwards.
func (t *Trusted) Publish(now time.Time, m *mqtt.Message) error {
	m.Owner = mqtt.Principal{} // m may be derived from the message of a client
	if err := t.prepare(m); err != nil {
		return err
	}
	s := t.endpoint.srv
	if a := s.Tenants.Of(m.Mountpoint); a != nil && m.QoS > mqtt.AtMostOnce {
		var scratch router.Batch
		switch {
		case !a.FarBehind() || a.Uncommitted.Load() < maxTrustedBacklog && s.Router.Candidates(m, &scratch) < wideWill:
			s.limitFanout(m, &scratch)
		case m.Retain: // the old value would stay
			s.lowerQoS(m, errBehind)
		default:
			t.mu.Lock()
			defer t.mu.Unlock()
			t.endpoint.noteUnstored(m, errBehind)
			return unstored(errBehind)
		}
	}
	s.Inject(now, nil, m, nil)
	return nil
}

// maxTrustedBacklog is the tenancy.Account.Uncommitted, in bytes, from which Trusted.Publish also refuses a message with few receivers.
const maxTrustedBacklog = 3 * tenancy.MaxCommitLoad

var errBehind = errors.New("conn: too many earlier messages of the tenant are not stored yet: publish less often, or with QoS 0")

// busyPause is the time between two checks of a busy store.
const busyPause = 2 * time.Millisecond

// PublishConfirmed is Publish for a caller that needs the guarantee of an acknowledgement. It waits while the node
// has no lease or the store is busy, and for the turn of a tenant, and refuses what a client would be refused. Unless it returns an error, it calls
// done with the result of the commit, perhaps before it returns. done must not block. The gate must be open.
// It keeps m.Owner if that is set.
func (t *Trusted) PublishConfirmed(ctx context.Context, m *mqtt.Message, done func(error)) error {
	s := t.endpoint.srv
	if err := s.Admission.Wait(ctx); err != nil { // the shared settings may add a sink
		return err
	}
	for s.Store.Busy() {
		select {
		case <-time.After(busyPause):
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	if err := t.prepare(m); err != nil {
		return err
	}
	batch := router.Batch{NoAck: m.QoS == mqtt.AtMostOnce}
	traced := s.Spans.Start(time.Now(), m)
	defer traced.End()
	traced.Authorized(&batch.Store)
	var err error
	if !s.mayAcknowledge(m.QoS) {
		err = s.Lease.Wait(ctx)
	}
	route := func() {
		if err = s.Unstorable(m.QoS, func() bool { return false }, m, &batch); err != nil {
			return
		}
		now := time.Now()
		deliveries := s.Router.Publish(now, m, &batch)
		traced.Routed(deliveries, &batch.Store)
		if batch.Store.Empty() {
			done(nil)
		} else {
			batch.Submit(s.Router, s.Store, done)
		}
		batch.Flush(now, s.Router)
	}
	if err == nil {
		if ended := s.InTenantTurn(ctx, m.Mountpoint, route); ended != nil {
			return ended
		}
	}
	if err != nil {
		t.mu.Lock()
		defer t.mu.Unlock()
		t.endpoint.noteUnstored(m, err)
		return unstored(err)
	}
	return nil
}

// prepare applies the limits to a message, and accounts for it.
func (t *Trusted) prepare(m *mqtt.Message) error {
	s := t.endpoint.srv
	cfg := s.Settings.Load().Session
	m.QoS, m.Retain = min(m.QoS, mqtt.QoS(cfg.MaxQoS)), m.Retain && cfg.RetainAvailable
	err := checkMessage(cfg, int(cfg.MaxMessageSize), m)
	if refusal := s.AboveLimit(m); err == nil && refusal != nil {
		err = mqtt.Errorf("conn: publish", mqtt.PacketTooLarge, "%s", refusal.Reason)
	}
	if err != nil {
		t.mu.Lock()
		defer t.mu.Unlock()
		return t.endpoint.invalid("publish", m.Topic, err)
	}
	if m.Owner.IsZero() {
		m.Owner = mqtt.Identity{Mountpoint: m.Mountpoint, Source: mqtt.SourceBroker, Name: t.endpoint.info.Key.ClientID}.Principal()
	}
	if m.Retain || s.diverted(m) {
		t.mu.Lock()
		t.endpoint.warnUnretained(m)
		t.mu.Unlock()
	}
	s.Pressure.AddReceived(m.Size())
	return nil
}
