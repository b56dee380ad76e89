package conn

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/base64"
	"log/slog"
	"time"

	"github.com/lunemq/lunemq/broker/hook"
	"github.com/lunemq/lunemq/broker/hook/trace"
	"github.com/lunemq/lunemq/broker/limits/tenancy"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/acl"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/broker/session"
	"github.com/lunemq/lunemq/broker/session/queue"
	"github.com/lunemq/lunemq/broker/session/registry"
	"github.com/lunemq/lunemq/broker/store"
	"github.com/lunemq/lunemq/telemetry/metric"
)

// connect checks a CONNECT and asks the plugins about the client. Called without the lock.
func (in *reader) connect(now time.Time, p *packet.Connect) {
	if !in.conn.chargeConnect(now, p) {
		return
	}
	if !in.conn.srv.Admission.Opened() {
		in.awaitAdmission(p)
		return
	}
	info := in.conn.info
	info.Version, info.Bridge = p.Version, p.Bridge
	if !info.HasUser { // else the listener has proven the user name
		info.Username, info.HasUser = p.Username, p.HasUsername
	}
	in.conn.assignedID = p.ClientID == ""
	chosen := in.conn.listener.ClientIDs.choose(p, info)
	if p.ClientID == "" {
		var raw [15]byte
		_, _ = rand.Read(raw[:])
		p.ClientID = "anon-" + base64.RawURLEncoding.EncodeToString(raw[:])
	}
	info.Key = mqtt.SessionKey{Mountpoint: in.conn.listener.Mountpoint, ClientID: p.ClientID}
	if chosen.Decision != hook.OK {
		in.conn.refuse(now, chosen)
		return
	}
	if v := in.conn.srv.MayConnect(in.conn.listener, info); v.Decision != hook.OK {
		in.conn.refuse(now, v)
		return
	}
	if p.AuthMethod != "" {
		in.conn.ensureExtra().auth = &authentication{connect: p}
		in.authStep(now, p.AuthMethod, p.AuthData, false, false)
		return
	}
	in.authenticateClient(now, p)
}

// authenticateClient asks the plugins about the client, on a worker if they may block or the password must
// wait.
func (in *reader) authenticateClient(now time.Time, p *packet.Connect) {
	blocks := in.chain.BlocksRegister() && (in.conn.authState() != nil || in.conn.srv.needsAuth(in.conn.listener, in.chain, in.conn.info))
	blocks = blocks || p.Will != nil && in.chain.BlocksPublish(in.conn.srv.hookTopic(p.Will.Topic), len(p.Will.Payload))
	var login LoginAttempt
	if p.HasPassword {
		login = in.conn.srv.BeginLogin(now, Login(in.conn.info, p.AuthMethod, p.Username, string(p.Password)))
	}
	in.afterBackoff(now, login, blocks, func(now time.Time) { in.callAuthOnRegister(now, p, login) })
}

// callAuthOnRegister asks the plugins about the client.
func (in *reader) callAuthOnRegister(now time.Time, p *packet.Connect, login LoginAttempt) {
	r := &hook.Register{Client: in.conn.info, CleanStart: p.CleanStart, Properties: connectProperties(p),
		Record: in.conn.recorder(""), Gone: in.conn.gone, AuthState: in.conn.takeAuthState()}
	if p.HasPassword {
		r.Password = p.Password
	}
	named := in.conn.info.HasUser
	v, mod := login.register(context.Background(), &in.conn.endpoint, in.chain, r, in.conn.assignedID)
	login.End(&v, r.Gone)
	if v.Decision != hook.OK {
		in.conn.refuse(now, v)
		return
	}
	if named && !in.conn.info.HasUser && !in.conn.srv.warnedUsernames.Swap(true) {
		in.conn.log(slog.LevelWarn, "user names are ignored", slog.String("reason", v.Reason),
			slog.String("remedy", "enable an authentication plugin, such as passwd with its users in passwd.password_file"))
	}
	in.conn.info.Proof = v.Proof
	in.admit(now, p, mod, r.Login())
}

// gone reports whether the client has left.
func (c *Conn) gone() bool {
	cl := c.lock()
	defer c.unlock(cl)
	return c.ended || c.ec.HungUp()
}

// refuse ends the connection of a client that may not connect. After an outage it sends no CONNACK.
func (c *Conn) refuse(now time.Time, v hook.Verdict) {
	cl := c.lock()
	defer c.unlock(cl)
	if !c.ended {
		c.refuseLocked(now, v)
	}
	if cl == nil && c.info.Grants() != nil { // the socket may linger for seconds, and nothing counts its memory then
		c.info.SetGrants(new(acl.Grants))
	}
}

func (c *Conn) refuseLocked(now time.Time, v hook.Verdict) {
	if v.Outage != 0 {
		c.leaveUnanswered(now, v)
		return
	}
	c.noteRefusedLogin(v)
	c.finish(now, errEnded, false, func() { c.m.RefuseMoved(v.Code, v.ReasonString, v.ServerReference) })
}

// noteRefusedLogin logs a refused login and records it for "explain last".
func (e *endpoint) noteRefusedLogin(v hook.Verdict) {
	switch v.Code {
	case mqtt.Banned:
		e.srv.Metrics.ConnectBanned.Inc(1)
	case mqtt.BadUserNameOrPassword, mqtt.NotAuthorized:
		e.srv.Metrics.LoginFailures.Inc(1)
	}
	e.recordRefusal("connect", "", v.Code, v)
	e.log(slog.LevelWarn, "client refused", withReason(v, slog.String("reason_code", v.Code.String()))...)
}

// noteUnanswered counts a login that fails because of an outage, and records it for "explain last".
func (e *endpoint) noteUnanswered(v hook.Verdict) {
	e.srv.Metrics.ConnectUnanswered.For(int(v.Outage)).Inc(1)
	e.recordAnswer("connect", "", trace.Unanswered, v)
}

// leaveUnanswered closes the connection without a CONNACK. Several client libraries never connect
// again after a CONNACK that refuses them, but do after a mere close. Called with the lock held.
func (c *Conn) leaveUnanswered(now time.Time, v hook.Verdict) {
	c.noteUnanswered(v)
	c.log(slog.LevelWarn, "connection closed without CONNACK so that the client retries", withReason(v, slog.String("outage", metric.OutageNames[v.Outage]))...)
	c.finish(now, errEnded, false, c.m.Abandon)
}

// refuseLargeWill ends the connection of a client whose will is above max_message_size. 3.x has no return
// code for that [MQTT-3.2.2-6].
func (in *reader) refuseLargeWill(now time.Time, err error) {
	cl := in.conn.lock()
	defer in.conn.unlock(cl)
	if !in.conn.ended {
		in.conn.srv.Metrics.MQTTInvalidMsgSizeError.For(in.conn.v5()).Inc(1)
		in.conn.fail(now, err)
	}
}

// ignoreWill counts and logs a will that will not be published.
func (in *reader) ignoreWill(topic string, v hook.Verdict) {
	mt := in.conn.srv.Metrics
	mt.MessagesReceived.Inc(1)
	mt.MessagesRefused.Inc(1)
	mt.MQTTPublishError.For(in.conn.v5()).Inc(1)
	in.conn.recordRefusal("will", topic, v.Code, v)
	in.conn.logRefusal("will", topic, v)
}

func connectProperties(p *packet.Connect) hook.Properties {
	h := hook.Properties{User: p.UserProperties, AuthMethod: p.AuthMethod, AuthData: p.AuthData,
		ReceiveMaximum: p.ReceiveMaximum,
		MaxPacketSize:  p.MaximumPacketSize}
	if p.HasSessionExpiry {
		h.SessionExpiry = &p.SessionExpiry
	}
	if p.HasTopicAliasMaximum {
		h.TopicAliasMax = &p.TopicAliasMaximum
	}
	if p.HasRequestResponseInfo {
		h.RequestResponse = &p.RequestResponseInfo
	}
	if p.HasRequestProblemInfo {
		wanted := !p.NoProblemInfo
		h.RequestProblem = &wanted
	}
	return h
}

// admit checks the will and gives the client its session, which may have to be read first. mod may
// be nil. A refused will leaves the stored session as it is.
//
// Spec: MQTT 5.0 §3.1.4.
func (in *reader) admit(now time.Time, p *packet.Connect, mod *hook.RegisterResult, login hook.Login) {
	cfg := in.conn.srv.Settings.Load().Session
	params := *in.conn.m.Params()
	params.Lifetime = in.conn.listener.Lifetime
	if in.conn.listener.InProcess {
		params.DeliveryRate = 0
	}
	asked := cfg.SessionExpiry(p)
	reg := registry.Connection{Attachment: in.conn, Info: in.conn.info, CleanStart: p.CleanStart, Expiry: asked,
		Offline: cfg.OfflineLimits(), Inherits: login.Inherits, Began: time.Now(),
		SuppressWills: cfg.SuppressTakeover, Owns: cfg.OwnedByUser() && !in.conn.listener.InProcess}
	if mod != nil {
		applyRegister(mod, &reg, &params, p)
	}
	in.conn.info.Authenticated(login)
	in.conn.limitMessageSize(&params)
	reg.Expiry = in.conn.sessionExpiry(reg.Expiry)
	reg.Offline.KeepsBacklog = cfg.KeepsBacklog(params.Online.Messages, reg.Offline.Messages)
	if mod != nil {
		ownLength := mod.MaxOfflineMessages != nil || reg.Offline.KeepsBacklog != cfg.OfflineLimits().KeepsBacklog
		reg.Override = queue.OverrideOf(reg.Offline, ownLength, mod.QueueType != nil)
	}
	// Only a queue in memory can be cut to max_offline_messages when the client disconnects.
	params.Online.Spills = !params.Online.LIFO && (reg.Offline.Messages < 0 || reg.Offline.KeepsBacklog)
	params.KeepsQueue = in.conn.srv.Tenants.WhenFull(in.conn.info.Key.Mountpoint) != tenancy.DropNew
	in.applyInputLimits(cfg, mod)
	if !in.reserveSlot(now) {
		return
	}
	if wait := in.conn.account().Wait(now); wait > 0 { // or each new connection would add a message to the rate
		in.conn.throttle(now, wait)
	}
	if p.Will != nil {
		if err := cmp.Or(params.TakesWill(p.Will, p.Version), cfg.CheckPayload(p.Will.Payload)); err != nil {
			in.refuseLargeWill(now, err)
			return
		}
		will, v, mod := in.conn.srv.MayWill(context.Background(), now, in.chain, in.conn.info, p.Will, reg.Expiry,
			in.conn.recorder(p.Will.Topic))
		if will != nil && mod != nil && !in.conn.holdWillGrowth(p.Will, will.Message) {
			v = noRoomToGrow
		}
		if v.Decision != hook.OK {
			in.conn.logRefusal("will", p.Will.Topic, v)
			in.conn.refuse(now, v)
			return
		}
		if will == nil {
			in.ignoreWill(p.Will.Topic, v)
		}
		reg.Will = will
		if mod != nil && mod.Throttle > 0 {
			in.conn.throttle(now, mod.Throttle)
		}
	}
	a := &attachment{conn: in.conn, connect: p, mod: mod, reg: reg, params: params, requestedExpiry: asked, grantedExpiry: reg.Expiry,
		received: in.arrival.stamp}
	if mod != nil {
		a.expires = mod.Expires
	}
	if x := in.conn.extra; x != nil && x.auth != nil {
		a.authData = x.auth.last
		if t := x.auth.expires; !t.IsZero() && (a.expires.IsZero() || t.Before(a.expires)) {
			a.expires = t
		}
	}
	if in.conn.srv.Gate.Opened() {
		if in.conn.account() != nil {
			in.runOnWorker(a.coordinateInTurn)
		} else {
			a.coordinate(now)
		}
		return
	}
	in.runOnWorker(func(time.Time) {
		err := in.conn.srv.Fetch(a.reg.Info.Key, a.reg.CleanStart || a.reg.Expiry == 0)
		if now := time.Now(); err != nil {
			in.conn.refuse(now, hook.Verdict{Outage: hook.StoreOutage, Reason: err.Error()})
		} else {
			a.coordinateInTurn(now)
		}
	})
}

// disconnect handles a DISCONNECT. After reason code 0, the only one before 5.0, the will is not published.
// Called without the lock.
//
// Spec: MQTT 5.0 §3.14.4 [MQTT-3.14.4-3]; MQTT 3.1.1 §3.14.4.
func (in *reader) disconnect(now time.Time, p *packet.Disconnect) {
	in.endBatch(now, nil) // earlier packets are answered first
	withWill := in.conn.info.Version == mqtt.V5 && p.Code != mqtt.NormalDisconnection
	cl := in.conn.lock()
	if in.conn.ended {
		in.conn.unlock(cl)
		return
	}
	if cl != nil && cl.Attached(in.conn) && p.HasSessionExpiry {
		cl.Session().Expiry = in.conn.sessionExpiry(seconds(p.SessionExpiry))
	}
	in.conn.log(slog.LevelInfo, "client disconnected", slog.String("reason_code", p.Code.String()))
	in.conn.noteDisconnect(now, "client_disconnect", disconnectDetail(p))
	in.conn.end()
	in.conn.unlock(cl)
	in.conn.detach(now, withWill) // before the client can connect again
	cl = in.conn.lock()
	after := in.conn.closeAfterResponses(now, nil, in.conn.m.Abandon)
	in.conn.unlock(cl)
	after()
}

func seconds(s uint32) time.Duration {
	if s == 0xFFFFFFFF {
		return store.Forever
	}
	return time.Duration(s) * time.Second
}

// authentication is the state of enhanced authentication, if the client uses it.
//
// Spec: MQTT 5.0 §4.12.
type authentication struct {
	connect *packet.Connect // held until authentication has finished; nil once connected
	last    []byte          // data of the last step, for CONNACK
	expires time.Time       // hook.AuthResult.Expires of the last step before CONNACK
	state   any             // hook.AuthResult.State of the last step
}

// authState returns what a plugin has kept from the last step of enhanced authentication.
func (c *Conn) authState() any {
	if c.extra == nil || c.extra.auth == nil {
		return nil
	}
	return c.extra.auth.state
}

// takeAuthState is like authState, and forgets the state.
func (c *Conn) takeAuthState() (state any) {
	if state = c.authState(); state != nil {
		c.extra.auth.state = nil
	}
	return state
}

// handleAuth handles an AUTH packet.
func (in *reader) handleAuth(now time.Time, p *packet.Auth) {
	if p.Code == mqtt.Reauthenticate {
		in.conn.takeAuthState()
	}
	in.authStep(now, p.Method, p.Data, in.conn.extra == nil || in.conn.extra.auth == nil || in.conn.extra.auth.connect == nil, true)
}

// authStep asks the plugins about one step of enhanced authentication, on a worker if they may block or
// the step must wait. continued is set for AUTH, as opposed to CONNECT.
func (in *reader) authStep(now time.Time, method string, data []byte, again, continued bool) {
	a := &hook.Auth{Client: in.conn.info, Method: method, Data: data, Again: again, State: in.conn.takeAuthState(), Record: in.conn.recorder("")}
	x := Login(in.conn.info, method, in.conn.info.Username, string(data))
	x.ClientID += "\x00" // keeps these steps apart from the client's password
	x.Continued = continued
	login := in.conn.srv.BeginLogin(now, x)
	check := func(now time.Time) { in.callOnAuth(now, a, login) }
	if account := in.conn.account(); again && account != nil && (len(data) > smallConnect || in.conn.hasLargeRecords()) { // new rules are stored with the session and the will
		in.afterBackoff(now, login, true, func(time.Time) { in.conn.reauthenticateInTurn(account, check) })
		return
	}
	in.afterBackoff(now, login, in.chain.BlocksRegister(), check)
}

func (in *reader) callOnAuth(now time.Time, a *hook.Auth, login LoginAttempt) {
	v, r := in.conn.srv.MayAuthenticate(context.Background(), in.chain, a)
	if v.Decision == hook.OK && r.Continue {
		login.End(nil, nil)
	} else {
		login.End(&v, in.conn.gone)
	}
	if cl := in.conn.client.Load(); v.Decision == hook.OK && a.Again && cl != nil {
		if err := cl.MayReplaceGrants(r.Grants); err != nil {
			v = hook.Verdict{Decision: hook.Deny, Code: mqtt.QuotaExceeded, Reason: err.Error()}
		}
	}
	if v.Decision != hook.OK {
		if !a.Again {
			in.conn.refuse(now, v)
			return
		}
		cl := in.conn.lock()
		in.conn.log(slog.LevelWarn, "re-authentication refused", slog.String("reason", v.Reason))
		if !in.conn.ended {
			m := in.conn.m
			in.conn.noteDisconnect(now, v.Code.String(), "re-authentication refused: "+v.Reason)
			in.conn.finish(now, errEnded, true, func() { m.Disconnect(v.Code, v.ReasonString) })
		}
		in.conn.unlock(cl)
		return
	}
	next := session.Step{Data: r.Data, ReasonString: r.ReasonString, UserProperties: r.UserProperties}
	cl := in.conn.lock()
	var p *packet.Connect
	var x *authentication
	if in.conn.extra != nil {
		x = in.conn.extra.auth
	}
	if x != nil {
		if p = x.connect; p != nil || r.Continue {
			x.state = r.State
		}
	}
	regranted := a.Again && !r.Continue && r.Grants != nil && cl != nil && !r.Grants.Equal(in.conn.info.Grants())
	if regranted {
		cl.ReplaceGrants(in.conn, r.Grants)
		in.conn.epoch = unchecked
	}
	var err error
	switch {
	case in.conn.ended:
	case r.Continue:
		err = in.conn.m.Challenge(next)
	case p != nil:
		x.connect, x.last, x.expires = nil, r.Data, r.Expires
		err = in.conn.m.Authenticated(session.Step{})
	case in.conn.m.CredentialExpired(time.Now()): // its deliveries may be suspended already
		err = in.conn.checkDeadlines(time.Now())
	default:
		err = in.conn.m.Authenticated(next)
		in.conn.m.SetExpiry(now, r.Expires)
		in.conn.arm()
	}
	if err != nil {
		in.conn.fail(now, err)
	}
	after := in.conn.Flush(now)
	ready := !in.conn.ended && in.conn.m.Phase() == session.Connecting
	in.conn.unlock(cl)
	if after != nil {
		after()
	}
	if regranted {
		in.conn.srv.GrantsChanged(in.conn.info.Key)
	}
	if ready && p != nil {
		in.authenticateClient(now, p)
	}
}
