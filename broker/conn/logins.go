package conn

import (
	"context"
	"math"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/lunemq/lunemq/broker/hook"
	"github.com/lunemq/lunemq/broker/limits/backoff"
	"github.com/lunemq/lunemq/broker/limits/ledger"
	"github.com/lunemq/lunemq/broker/limits/quota"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/broker/session/registry"
	"github.com/lunemq/lunemq/telemetry/logs"
)

// loginState is the state of a connection for the limits on connections.
type loginState uint8

const (
	loggingIn loginState = iota // its client is not logged in
	admitted                    // charged in the ledger
	connected                   // Server.Connected counts it, too
)

// logins are the connections of a listener whose clients are not logged in. Safe for concurrent
// use; under its lock only those of the ledger are taken.
type logins struct {
	mu      sync.Mutex
	input   map[*Conn]int // bytes received from each connection
	charged map[*Conn]chargedLogin
	// count and bytes are the totals by network.
	count, bytes quota.Shares
}

// chargedLogin is a login that ListenerMemory.Admit has charged.
type chargedLogin struct {
	hold    *ledger.Hold
	removed chan struct{} // closed when the charge ends; nil until its CONNECT has arrived
	connect int64         // the bytes of addConnect
}

// evictionSample is how many logins are compared to find one to close.
const evictionSample = 16

// evict removes and returns the login to close, nil = none. It compares c, which may be nil, with a random
// sample, and chooses the network with the highest value in by. Within that network it chooses the login that
// has sent the most, and no less than least bytes; if least is 0, it chooses any login, and spared only if there is no other. Called with mu held.
func (l *logins) evict(c, spared *Conn, by *quota.Shares, least int) (worst *Conn) {
	most, input := int64(0), 0
	look := func(x *Conn, sent int) {
		has := by.Of(x.info.Network())
		if sent >= least && (worst == nil || has > most || has == most && (worst == spared || least > 0 && sent > input)) {
			worst, most, input = x, has, sent
		}
	}
	if c != nil {
		look(c, l.input[c])
	}
	n := 0
	for x, sent := range l.input {
		n++
		if n > evictionSample {
			break
		}
		look(x, sent)
	}
	if worst != nil {
		l.remove(worst)
	}
	return worst
}

// enter adds a connection and takes over its hold, which may be nil. If there are too many logins for the free connections, it
// returns one to close.
func (l *logins) enter(c *Conn, hold *ledger.Hold, free int) (worst *Conn) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.input == nil {
		l.input, l.charged = map[*Conn]int{}, map[*Conn]chargedLogin{}
	}
	if hold != nil {
		l.charged[c] = chargedLogin{hold: hold}
	}
	if !quota.May(int64(len(l.input)), int64(free)+1) {
		worst = l.evict(nil, nil, &l.count, 0)
	}
	l.input[c] = 0
	l.count.Add(c.info.Network(), 1)
	return worst
}

// addConnect adds the memory of a decoded CONNECT to a charged login, once. It returns the logins to close for that, which may include c.
// fits is false for a large CONNECT without room, which would replace many; c has then been removed.
func (l *logins) addConnect(c *Conn, bytes int64) (worst []*Conn, fits bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	x, is := l.charged[c]
	if !is || x.removed != nil {
		return nil, true
	}
	l.charged[c] = chargedLogin{x.hold, make(chan struct{}), bytes}
	for x.hold.Reserve(bytes) != nil {
		if bytes > registrationBytes+smallLogin {
			l.remove(c)
			return nil, false
		}
		if quota.May(int64(len(l.input)-1), 1) { // a few logins are always permitted
			x.hold.Charge(bytes)
			break
		}
		worst = append(worst, l.evict(nil, c, &l.count, 0))
		if _, is := l.charged[c]; !is {
			break
		}
	}
	return worst, true
}

// charge returns the memory that checking a login needs, and the channel that is closed when the login is removed. Both are zero
// for one that is not charged.
func (l *logins) charge(c *Conn) (bytes int64, removed <-chan struct{}) {
	l.mu.Lock()
	defer l.mu.Unlock()
	x, is := l.charged[c]
	if !is {
		return 0, nil
	}
	return max(x.connect, int64(registrationBytes+l.input[c])), x.removed
}

// smallLogin is how many bytes each client may send to log in, whatever others send.
const smallLogin = 8 << 10

// loginCharge returns the bytes in Server.loginInput for the input of a login. Ordinary logins do not use the pool.
func loginCharge(sent int) int64 {
	if sent < smallLogin {
		return 0
	}
	return int64(sent)
}

// loginPayer returns who is charged for connections that are not logged in. Each listener has a share, because a login can only replace
// those of its own listener.
func (l *Listener) loginPayer() mqtt.Principal {
	return mqtt.Identity{Mountpoint: l.Mountpoint, Source: mqtt.SourceAnonymous, Name: l.Info.Name}.Principal()
}

// addInput counts input of a login. If that exceeds the listener's share, it returns a login to close.
func (l *logins) addInput(c *Conn, n int) (worst *Conn) {
	l.mu.Lock()
	defer l.mu.Unlock()
	had, is := l.input[c]
	if !is {
		return nil
	}
	l.input[c] = had + n
	l.bytes.Add(c.info.Network(), int64(n))
	more := loginCharge(had+n) - loginCharge(had)
	if more == 0 || c.srv.loginInput.Reserve(c.listener.loginPayer(), more) == nil {
		return nil
	}
	c.srv.loginInput.Charge(c.listener.loginPayer(), more) // it has been read already
	return l.evict(c, nil, &l.bytes, smallLogin)
}

// leave removes a connection, if it is there.
func (l *logins) leave(c *Conn) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.remove(c)
}

func (l *logins) remove(c *Conn) {
	sent, is := l.input[c]
	if !is {
		return
	}
	delete(l.input, c)
	if x, is := l.charged[c]; is {
		delete(l.charged, c)
		x.hold.Close()
		if x.removed != nil {
			close(x.removed)
		}
	}
	network := c.info.Network()
	l.count.Add(network, -1)
	if sent > 0 { // rare: most CONNECT packets arrive in one read
		l.bytes.Add(network, -int64(sent))
	}
	if n := loginCharge(sent); n > 0 {
		c.srv.loginInput.Release(c.listener.loginPayer(), n)
	}
}

// len returns the number of connections.
func (l *logins) len() int64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	return int64(len(l.input))
}

// largeHandshake is the ListenerInfo.HandshakeBytes above which a login replaces no other one, since that would not free as much.
const largeHandshake = 24 << 10

// enter counts a new connection as a login, and closes another one if there are too many.
func (l *Listener) enter(c *Conn, now time.Time) {
	free, limit := math.MaxInt32, ""
	if l.FreeForLogins != nil && !quota.May(l.logins.len(), 1) { // a few logins are always permitted
		free, limit = l.FreeForLogins()
	}
	kept := int64(c.info.Listener.HandshakeBytes)
	hold, fits := ListenerMemory{c.srv, l}.admit(kept)
	if !fits && kept > largeHandshake {
		hold.Close()
		c.refuseLogin(now, hook.Verdict{Decision: hook.Deny, Outage: hook.ConnectionsOutage,
			Reason: pendingLimit + " is nearly reached, and has no room for so large a TLS handshake; the client can retry, or send fewer certificates"})
		return
	}
	if !fits {
		free, limit = 0, pendingLimit
	}
	if x := l.logins.enter(c, hold, free); x != nil {
		x.refuseLogin(now, tooManyLogins(limit))
	}
}

// pendingLimit names the limit of ListenerMemory.Admit.
const pendingLimit = "the listener's share of memory_limit (see ledger show pool=pending_connections)"

func tooManyLogins(limit string) hook.Verdict {
	return hook.Verdict{Decision: hook.Deny, Outage: hook.ConnectionsOutage,
		Reason: limit + " is nearly reached, and most of the connections from the client's network are not logged in"}
}

// chargeConnect charges what a CONNECT holds while it waits for a decision, and closes logins if that is too much. It returns false
// if c is one of them. Called without the lock.
func (c *Conn) chargeConnect(now time.Time, p *packet.Connect) bool {
	if len(c.srv.Tenants.All()) == 0 {
		return true
	}
	size, _ := connectBytes(p)
	worst, fits := c.listener.logins.addConnect(c, int64(registrationBytes+size))
	if !fits {
		c.refuseLogin(now, hook.Verdict{Decision: hook.Deny, Outage: hook.ConnectionsOutage,
			Reason: pendingLimit + " is nearly reached, and has no room for a CONNECT of more than 8 kB; the client can retry"})
		return false
	}
	for _, x := range worst {
		x.refuseLogin(now, tooManyLogins(pendingLimit))
	}
	return !slices.Contains(worst, c)
}

// accountLoginInput counts input of a client that is not logged in, and closes a login if there is too
// much. Called without the lock.
func (in *reader) accountLoginInput(now time.Time, n int) {
	if _, limit := in.conn.srv.Pressure.Memory(); limit > 0 {
		if x := in.conn.listener.logins.addInput(in.conn, n); x != nil {
			x.refuseLogin(now, hook.Verdict{Decision: hook.Deny, Outage: hook.InputOutage, Reason: "the listener's unauthenticated connections use their share of 1/16 of memory_limit, and this client or its network uses most of that"})
		}
	}
}

// refuseLogin closes the connection of a client that is not logged in.
func (c *Conn) refuseLogin(now time.Time, v hook.Verdict) {
	cl := c.lock()
	defer c.unlock(cl)
	if !c.ended && c.login < connected {
		c.leaveUnanswered(now, v)
	}
}

// MayKeepConnection decides whether a client gets one more of the listener's connections. own is 1 if its
// connection is open already. When few are left, tenants, users and networks with many get no more, except
// to replace a connection of the same client.
func (s *Server) MayKeepConnection(d *Listener, c *hook.Client, own int) hook.Verdict {
	if own == 0 && s.connections.Check(ledger.Mountpoint(c.Key.Mountpoint), 1) != nil && !s.exemptFromTenantLimit(d, c) { // else reserveSlot checks and counts at once
		return tenantFull(c)
	}
	cfg := s.Settings.Load()
	if d.Free == nil || !cfg.ShareConnections {
		return hook.Accept
	}
	mountpoint, payer := c.Key.Mountpoint, registry.Payer(c)
	has, tenant := s.slots(d).UsedBy(payer), s.Tenants.Of(mountpoint) != nil
	if !tenant && quota.May(has, int64(own)) { // permitted even if no other connection is free
		return hook.Accept
	}
	free, key := d.Free()
	room := int64(free) + int64(own)
	switch {
	case !tenant:
	case !strings.HasPrefix(key, "listener."+d.Info.Name+"."): // a limit of the whole node
		room = quota.Room(s.Connections(mountpoint), room)
	case d.Mountpoint != mountpoint: // otherwise the listener is the tenant's own
		room = quota.Room(s.slots(d).UsedIn(mountpoint), room)
	}
	if quota.May(has, room) || s.online(c) && s.mayReplace(mountpoint, lingeringAtLastSlots) {
		return hook.Accept
	}
	holder, shared := "user", "user name"
	if tenant && room == 0 {
		holder, shared = "tenant", "tenant"
	} else if payer.Identity().Source == mqtt.SourceAnonymous {
		holder, shared = "network", "address, as behind a load balancer"
	}
	return hook.Verdict{Decision: hook.Deny, Outage: hook.ConnectionsOutage, Reason: key + " is nearly reached, and the client's " + holder + " has most of the connections; the rest is reserved for others. If clients share one " + shared + ", set share_connections = off"}
}

// online reports whether the client has a connection already.
func (s *Server) online(c *hook.Client) bool {
	cl := s.Registry.Get(c.Key)
	return cl != nil && cl.Online()
}

// replacedFootprint returns the footprint of the connection that a client has already. It is 0 for none, and if the new one needs room.
func (s *Server) replacedFootprint(c *hook.Client) int64 {
	if cl := s.Registry.Get(c.Key); cl != nil && s.mayReplace(c.Key.Mountpoint, lingeringAtLimit) && s.mayExceedMemory(c.Key.Mountpoint) {
		cl.Lock()
		defer cl.Unlock()
		if old, ok := cl.Connection().(*Conn); ok {
			return old.footprint()
		}
	}
	return 0
}

// reserveSlot counts the connection for its tenant and its user or network. If there is no room, it refuses the
// client and returns false.
func (in *reader) reserveSlot(now time.Time) bool {
	if v := in.conn.srv.MayKeepConnection(in.conn.listener, in.conn.info, 1); v.Decision != hook.OK {
		in.conn.refuse(now, v)
		return false
	}
	srv, info, account := in.conn.srv, in.conn.info, in.conn.account()
	switch tenant := ledger.Mountpoint(info.Key.Mountpoint); {
	case tenant.IsZero():
	case account == nil || in.conn.listener.InProcess || srv.replacedFootprint(info) >= in.conn.footprint() && srv.hasRoomForPrincipal(info):
		srv.connections.Charge(tenant, 1)
		srv.connectionMemory.Charge(registry.Payer(info), in.conn.footprint())
	case !srv.hasRoomForPrincipal(info) || srv.connectionMemory.Reserve(registry.Payer(info), in.conn.footprint()) != nil:
		account.ConnectionsRefused.Add(1)
		in.conn.refuse(now, tenantMemoryFull)
		return false
	case srv.exemptFromTenantLimit(in.conn.listener, info):
		srv.connections.Charge(tenant, 1)
	case srv.connections.Reserve(tenant, 1) != nil:
		srv.connectionMemory.Release(registry.Payer(info), in.conn.footprint())
		account.ConnectionsRefused.Add(1)
		in.conn.refuse(now, tenantFull(info))
		return false
	}
	srv.slots(in.conn.listener).Charge(registry.Payer(info), 1)
	if account != nil {
		in.conn.limitSocket()
	}
	cl := in.conn.lock()
	defer in.conn.unlock(cl)
	if in.conn.ended {
		in.conn.releaseCharges()
	} else {
		in.conn.login = admitted
	}
	return true
}

// releaseCharges reverses the charges of reserveSlot.
func (c *Conn) releaseCharges() {
	c.srv.slots(c.listener).Release(registry.Payer(c.info), 1)
	if mountpoint := c.info.Key.Mountpoint; mountpoint != "" {
		c.srv.connections.Release(ledger.Mountpoint(mountpoint), 1)
		c.srv.connectionMemory.Release(registry.Payer(c.info), c.footprint())
	}
}

// releaseSlot reverses the counts of the listener and the server. Called once, without the lock,
// when the connection is closed.
func (c *Conn) releaseSlot() {
	if c.login < connected {
		c.listener.logins.leave(c)
	}
	if c.login >= admitted {
		c.releaseCharges()
	}
	if c.login == connected {
		c.srv.count(c.listener, -1)
	}
}

// Login returns an attempt of a client to log in. method is that of enhanced authentication, or "".
func Login(who *hook.Client, method, username, password string) backoff.Login {
	via := backoff.Via{Listener: who.Through().Name, Method: method, Proven: who.Proven}
	if cert := who.Through().Cert; cert != nil {
		via.Certificate = string(cert.Signature)
	}
	return backoff.Login{From: who.Peer.Addr(), Mountpoint: who.Key.Mountpoint, ClientID: who.Key.ClientID, Username: username,
		Password: password, Via: via}
}

// LoginAttempt is a check of a client's secret under the limits on guessing. The zero value is for a
// client without a secret, and never waits.
type LoginAttempt struct {
	srv      *Server
	attempt  *backoff.Attempt
	from     netip.Addr
	username string
}

// BeginLogin returns the attempt for a login. Call Wait, ask the plugins, and call End.
func (s *Server) BeginLogin(now time.Time, x backoff.Login) LoginAttempt {
	a := s.loginsOf(x.Mountpoint).Begin(now, x)
	if a.Delay() > 0 {
		s.Metrics.ConnectDelayed.Inc(1)
	}
	return LoginAttempt{s, a, x.From, x.Username}
}

// Wait blocks until the secret may be checked. It returns false once gone reports that the client has
// left.
func (a LoginAttempt) Wait(gone func() bool) bool { return a.attempt.Wait(gone) }

// register is Server.MayRegister, except that it repeats a recent refusal of the same credentials without asking the
// plugins. assignedID says that the client has sent no identifier.
func (a LoginAttempt) register(ctx context.Context, e *endpoint, chain *hook.Chain, q *hook.Register,
	assignedID bool) (hook.Verdict, *hook.RegisterResult) {
	s, c := e.srv, q.Client
	memory := s.Settings.Load().RefusalMemory
	if a.attempt == nil || memory == 0 || q.Properties.AuthMethod != "" {
		return s.MayRegister(ctx, e.listener, chain, q)
	}
	x := backoff.Credentials{From: c.Peer.Addr(), Listener: e.listener.Info.Name, Mountpoint: c.Key.Mountpoint, Username: c.Username,
		Password: string(q.Password), Version: uint8(c.Version)}
	if cert := c.Through().Cert; cert != nil {
		x.Certificate = string(cert.Signature)
	}
	if !assignedID {
		x.ClientID = c.Key.ClientID
	}
	check := s.refusals.Begin(x)
	if v, refused := check.Recall(time.Now(), memory); refused {
		s.Metrics.ConnectRefusedFromMemory.Inc(1)
		v.Reason += " (not checked again: the same credentials were just refused, see login_refusal_memory)"
		return v, nil
	}
	v, mod := s.MayRegister(ctx, e.listener, chain, q)
	switch {
	case v.Decision == hook.OK:
		check.Accepted()
	case v.Outage == 0 && !v.Undecided:
		kept := v
		kept.Reason, kept.File = logs.Shorten(v.Reason, maxRefusalText), logs.Shorten(v.File, maxRefusalText)
		kept.ReasonString = logs.Shorten(v.ReasonString, maxRefusalText)
		check.Refused(time.Now(), memory, kept)
	}
	return v, mod
}

// maxRefusalText limits each text of a remembered refusal, in bytes. It may quote a user name of any length.
const maxRefusalText = 200

// ForgetRefusals empties the memory of refused logins, so that the plugins are asked about each one again. With mountpoints, it affects only
// the listeners of those.
func (s *Server) ForgetRefusals(mountpoints ...string) { s.refusals.Clear(mountpoints...) }

// End records the verdict; nil means that there is none. gone reports whether the client has left. Only
// the first call has an effect, so a deferred End(nil, nil) covers panics.
func (a LoginAttempt) End(v *hook.Verdict, gone func() bool) {
	if a.attempt == nil {
		return
	}
	result := backoff.Undecided
	switch {
	case v == nil:
	case v.Decision == hook.OK:
		result = backoff.Right
	case v.Outage == 0 && !v.Undecided:
		result = backoff.Wrong
	case gone():
		result = backoff.Abandoned
	}
	if a.attempt.End(time.Now(), result) {
		a.srv.Log.Warn("too many failed logins: further attempts from this address or for this user name are delayed", "address", a.from, "username", a.username,
			"remedy", "run lunemq-admin explain last to see which clients are refused; a device may have an old password")
	}
}

// afterBackoff calls check after the login's back-off delay: on a worker if it must wait or if blocks is set,
// and not at all if the client leaves before.
func (in *reader) afterBackoff(now time.Time, a LoginAttempt, blocks bool, check func(now time.Time)) {
	if !blocks && a.attempt.Start(now) {
		defer a.End(nil, nil)
		check(now)
		return
	}
	in.runOnWorker(func(time.Time) {
		c := in.conn
		bytes, removed := c.listener.logins.charge(c)
		if !a.attempt.WaitUnless(removed, c.gone) {
			return
		}
		defer a.End(nil, nil)
		if c.info.Ended() {
			return
		}
		if bytes > 0 { // the charge of a login ends with its connection, but a plugin may go on waiting
			hold := c.srv.loginChecks.Hold(c.listener.loginPayer())
			defer hold.Close()
			if hold.Reserve(bytes+int64(c.info.Listener.HandshakeBytes)) != nil {
				c.refuseLogin(time.Now(), tooManyChecks)
				return
			}
		}
		check(time.Now())
	})
}

var tooManyChecks = hook.Verdict{Decision: hook.Deny, Outage: hook.ConnectionsOutage,
	Reason: "too many earlier logins of the listener still wait for an authentication plugin (see ledger show pool=login_checks); the client can retry"}
