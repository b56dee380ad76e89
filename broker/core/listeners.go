package core

import (
	"errors"
	"log/slog"
	"net"
	"net/netip"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/lunemq/lunemq/broker/conn"
	"github.com/lunemq/lunemq/broker/hook"
	"github.com/lunemq/lunemq/broker/hook/trace"
	"github.com/lunemq/lunemq/broker/limits/portguard"
	"github.com/lunemq/lunemq/broker/limits/pressure"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/transport/engine"
	"github.com/lunemq/lunemq/broker/transport/listener"
	"github.com/lunemq/lunemq/telemetry/alarm"
	"github.com/lunemq/lunemq/telemetry/metric"
)

// Listeners opens, changes and closes the listeners of a broker, and watches their certificates. Safe for
// concurrent use.
type Listeners struct {
	log       *slog.Logger
	alarms    *alarm.List
	metrics   *metric.Broker
	engine    engine.Engine
	server    *conn.Server
	sockets   listener.Keeper // may be nil
	parse     func(lines ...string) (*listener.Config, error)
	hostNames func() []string
	config    *atomic.Pointer[Config]
	chain     *atomic.Pointer[hook.Chain] // of all plugins; each listener restricts it
	limits    *listener.Limits

	stopping            <-chan struct{}
	certificatesChanged chan struct{} // capacity 1; wakes watchCertificates
	stateChanged        chan struct{} // capacity 1; wakes the watchdog
	// opened has the *hook.ListenerInfo of each listener for clients that has been opened, by name.
	opened sync.Map
	// deleted has those among them that were deleted since, as keys.
	deleted sync.Map
	// lastListeners is the last result of listenerRows; never nil.
	lastListeners atomic.Pointer[[]metric.ListenerRow]

	mu       *sync.Mutex // Broker.mu; guards the fields below
	all      []*openListener
	gate     *listener.Gate
	serveWeb func(Web) error // serves HTTP listeners; nil before OpenWeb
}

// openListener is an open listener. Guarded by Listeners.mu, except chain.
type openListener struct {
	name     string // "tcp.default"
	spec     listener.Spec
	plugins  hook.Selection
	client   listener.Client // zero for HTTP
	web      *listener.Web   // nil for MQTT
	listener *listener.Listener
	settings *conn.Listener             // its settings for connections; nil for HTTP
	chain    atomic.Pointer[hook.Chain] // nil for HTTP
}

func (l *openListener) close() {
	if l.web != nil {
		_ = l.web.Close()
		return
	}
	l.listener.Close()
}

// Web is an HTTP listener. The function that serves it also closes it.
type Web struct {
	net.Listener
	Name string // "http.default"
	listener.HTTP
	Started bool // by the command listener start, not by the configuration
}

// openConfigured opens the configured listeners for clients, see Broker.Open. Called with mu held.
func (ls *Listeners) openConfigured() (ready []string, err error) {
	l := &ls.config.Load().Listeners
	ls.gate = listener.NewGate()
	for _, declared := range l.Declared() {
		if declared.Client == nil {
			continue
		}
		d, err := ls.openLocked(declared.Spec, *declared.Client)
		if err != nil {
			ls.closeAll()
			return nil, err
		}
		ready = append(ready, d.name+"="+d.listener.Addr().String())
	}
	if ready == nil {
		ls.log.Warn("no MQTT listener is configured, so no client can connect: add a line such as listener.tcp.default = 127.0.0.1:1883")
	}
	return ready, nil
}

// OpenWeb opens the configured HTTP listeners, and returns their parts of the ready line. Call it
// after Broker.Open. It calls serve for each of them, and later for those of listener start. serve must
// not block or call the broker. If serve returns an error, the listener is closed. After an error
// no listener of the broker is open.
func (ls *Listeners) OpenWeb(serve func(Web) error) (ready []string, err error) {
	ls.mu.Lock()
	defer ls.mu.Unlock()
	ls.serveWeb = serve
	for _, declared := range ls.config.Load().Listeners.Declared() {
		if declared.HTTP == nil {
			continue
		}
		d, err := ls.openWebLocked(declared.Spec, *declared.HTTP, false)
		if err != nil {
			ls.closeAll()
			return nil, err
		}
		ready = append(ready, d.name+"="+d.listener.Addr().String())
	}
	return ready, nil
}

// openWebLocked opens one HTTP listener. Called with mu held.
func (ls *Listeners) openWebLocked(spec listener.Spec, h listener.HTTP, started bool) (*openListener, error) {
	d := &openListener{name: spec.Name, spec: ls.addCallbacks(spec, "")}
	limit, reserve := pressure.Descriptors()
	d.spec.MaxDescriptor = limit - reserve/2 // so that administration works when clients have used up theirs
	_, memory := ls.server.Pressure.Memory()
	guard := portguard.HTTPLimits(memory)
	d.spec.Guard = &guard
	var err error
	if d.web, err = listener.OpenWeb(d.spec); err != nil {
		return nil, err
	}
	d.listener = d.web.Listener
	if err := ls.serveWeb(Web{Listener: d.web, Name: d.name, HTTP: h, Started: started}); err != nil {
		d.close()
		return nil, err
	}
	ls.add(d)
	return d, nil
}

func (ls *Listeners) closeAll() {
	for _, d := range ls.all {
		d.close()
	}
	ls.all = nil
}

// add adds an open listener to the list. Called with mu held.
func (ls *Listeners) add(d *openListener) {
	ls.all = append(ls.all, d)
	ls.checkCertificate(time.Now(), d)
	ls.recheckCertificates()
	ls.log.Info("listening", "listener", d.name, "address", d.listener.Addr().String())
}

// addCallbacks adds the broker's callbacks to a specification. They take no lock, since a listener
// calls them while the broker may wait for it.
func (ls *Listeners) addCallbacks(s listener.Spec, mountpoint string) listener.Spec {
	log := ls.log
	if mountpoint != "" {
		log = log.With("mountpoint", mountpoint)
	}
	s.Gate, s.Keeper = ls.gate, ls.sockets
	s.Events.Refused = func(peer netip.AddrPort, why listener.Refusal) {
		ls.metrics.ConnectionsRefused.Inc(1)
		ls.server.Journal.Add(trace.Refusal{At: time.Now(), Peer: peer, What: "connection", Answer: "closed",
			Reason: "the limit " + why.String() + " is reached on " + s.Name})
		log.Warn("connection refused", "listener", s.Name, "peer", peer.String(), "limit", why.String())
	}
	s.Events.Throttled = func() { ls.metrics.MaxConnectionRateReached.Inc(1) }
	s.Events.Failed = func(err error) {
		ls.metrics.SocketError.Inc(1)
		ls.log.Error("connection not accepted", "err", err)
	}
	s.Events.Dropped = func(peer netip.AddrPort, err error) {
		ls.metrics.SocketOpen.Inc(1)
		ls.metrics.SocketClose.Inc(1)
		if errors.Is(err, listener.ErrHealthCheck) {
			return
		}
		if errors.Is(err, os.ErrDeadlineExceeded) {
			ls.metrics.SocketCloseTimeout.Inc(1)
		} else {
			ls.metrics.SocketError.Inc(1)
		}
		if wrong := (*mqtt.Error)(nil); errors.As(err, &wrong) {
			log.Warn("connection closed: the client's protocol does not match the listener", "listener", s.Name, "peer", peer.String(), "err", wrong.Err)
			return
		}
		log.Info("handshake failed", "listener", s.Name, "peer", peer.String(), "err", err)
	}
	s.Events.Reloaded = func(err error) { ls.certificatesReloaded(s.Name, err) }
	s.Events.Revoked = func(list []listener.Revocation) { ls.disconnectRevoked(s.Name, list) }
	s.Hosts = ls.hostNames
	return s
}

// openLocked opens one listener for clients. Called with mu held.
func (ls *Listeners) openLocked(spec listener.Spec, c listener.Client) (*openListener, error) {
	d := &openListener{name: spec.Name, client: c, spec: ls.addCallbacks(spec, string(c.Mountpoint))}
	limit, reserve := pressure.Descriptors()
	d.spec.MaxDescriptor = limit - reserve
	if len(c.AuthPlugins) > 0 {
		d.plugins.Auth, d.plugins.Shared = c.AuthPlugins, c.SharedPlugins() != nil
	}
	if len(c.AuthzPlugins) > 0 {
		d.plugins.Authz = c.AuthzPlugins
	}
	chain, err := ls.chain.Load().Restrict(d.plugins)
	if err != nil {
		return nil, err
	}
	d.chain.Store(chain)
	d.spec.Limits, d.spec.Mountpoint = ls.limits, string(c.Mountpoint)
	var open atomic.Pointer[listener.Listener] // connections may arrive before d.listener is set
	settings := &conn.Listener{
		Info: hook.ListenerInfo{Name: spec.Name, Type: spec.Type, Mountpoint: string(c.Mountpoint), Forward: c.Forward, Chain: &d.chain,
			UsernameAsID: c.UsernameAsID},
		Mountpoint: string(c.Mountpoint), Versions: c.Versions, Lifetime: c.Lifetime,
		Chain:         d.chain.Load,
		TLS:           spec.TLS != nil,
		WebSocket:     spec.WebSocket != nil,
		AutoSubscribe: true,
		Free:          func() (int, string) { return open.Load().Free() },
		FreeForLogins: func() (int, string) { return open.Load().FreeForLogins() },
	}
	settings.ClientIDs = conn.ClientIDs{Required: !c.EmptyClientID, Prefix: c.ClientIDPrefix, FromUsername: c.UsernameAsID}
	settings.Anonymous.Store(c.Anonymous)
	settings.AcceptIdentity.Store(c.AcceptIdentity)
	d.settings, d.spec.Memory = settings, conn.ListenerMemory{Server: ls.server, Listener: settings}
	d.spec.OfTenant = func() bool { return ls.server.Tenants.Of(settings.Mountpoint) != nil }
	if before, had := ls.opened.Swap(spec.Name, &settings.Info); had {
		ls.deleted.Delete(before)
	}
	serve := func(nc engine.NetConn, p listener.Peer) {
		peer := &hook.Client{Peer: p.Remote, Username: p.Identity, HasUser: p.Identity != "", Proven: p.Identity != "",
			Key: mqtt.SessionKey{ClientID: p.ClientID}, Listener: settings.At(p.Local, p.Cert, p.Unbound)}
		if (p.Cert != nil || p.HandshakeBytes > 0) && len(ls.server.Tenants.All()) > 0 {
			peer.Listener = new(*peer.Listener) // it may be shared
			peer.Listener.HandshakeBytes = p.HandshakeBytes
			if p.Cert != nil {
				peer.Listener.CertBytes = p.CertBytes()
			}
		}
		since := p.Since
		ls.engine.Add(nc, func(ec engine.Conn) engine.Handler { return conn.New(ls.server, settings, ec, peer, since) })
	}
	d.spec.AcceptRaw = func(s *listener.Socket, p listener.Peer) { serve(s, p) }
	d.listener, err = listener.Open(d.spec, func(nc net.Conn, p listener.Peer) { serve(nc, p) })
	if err != nil {
		return nil, err
	}
	open.Store(d.listener)
	ls.add(d)
	return d, nil
}

// applySpecs applies cfg to the open listeners. If certificates cannot be loaded, the listener
// keeps its old ones. Called with mu held.
func (ls *Listeners) applySpecs(cfg *Config) {
	for _, d := range ls.all {
		spec := d.spec
		if declared, ok := cfg.Listeners.Find(d.name); ok {
			spec = declared.Spec
			if declared.Client != nil && d.settings != nil {
				d.client.Anonymous = declared.Client.Anonymous
				d.settings.Anonymous.Store(d.client.Anonymous)
				d.client.AcceptIdentity = declared.Client.AcceptIdentity
				d.settings.AcceptIdentity.Store(d.client.AcceptIdentity)
			}
		}
		spec.Refresh, spec.Timeout = cfg.Listeners.Refresh, cfg.Listeners.ConnectTimeout
		_ = ls.applySpec(d, spec) // applySpec reports the error
		d.spec.TLS, d.spec.Identity, d.spec.WebSocket = spec.TLS, spec.Identity, spec.WebSocket
		d.spec.Proxy, d.spec.MaxConnections, d.spec.MaxRate = spec.Proxy, spec.MaxConnections, spec.MaxRate
		d.spec.Refresh, d.spec.Timeout = spec.Refresh, spec.Timeout
	}
	ls.limits.Set(cfg.Listeners.MaxTotal, cfg.Listeners.MaxPerIP)
}

// ClientListener is a listener for clients, as its connections see it.
type ClientListener struct {
	*conn.Listener
	// Proven is true if the listener takes user names from client certificates.
	Proven bool
	// NeedsCertificate is true if it accepts no client without one.
	NeedsCertificate bool
	// Certificates has its TLS settings; nil without TLS.
	Certificates *listener.TLS
}

// Lookup returns the listener for clients with a name such as "tcp.default", or the first one for "".
func (ls *Listeners) Lookup(name string) (e ClientListener, found bool) {
	ls.mu.Lock()
	defer ls.mu.Unlock()
	for _, d := range ls.all {
		if d.settings != nil && (name == "" || name == d.name) {
			return ClientListener{d.settings, d.spec.Identity, d.spec.TLS != nil && d.spec.TLS.Require, d.spec.TLS}, true
		}
	}
	return e, false
}

// LoginPolicy says who can log in on a listener for clients.
type LoginPolicy struct {
	Listener, Mountpoint string
	AuthPlugins          []string // nil = not set, or only inherited
	Anonymous            bool     // allow_anonymous_override
	CAFile               string   // whose certificates name users; "" = none
	InheritsCA           bool     // it is the cafile for all listeners
}

// LoginPolicies describes all listeners for clients, including those that a command has started.
func (ls *Listeners) LoginPolicies() (list []LoginPolicy) {
	if !lockUnless(ls.mu, ls.stopping) {
		return nil
	}
	defer ls.mu.Unlock()
	for _, d := range ls.all {
		if d.settings != nil {
			file, inherited := d.spec.IdentityCA()
			list = append(list, LoginPolicy{d.name, d.settings.Mountpoint, d.client.SharedPlugins(), d.settings.Anonymous.Load(), file, inherited})
		}
	}
	return list
}

// Limits returns the connection limits that all listeners share.
func (ls *Listeners) Limits() *listener.Limits { return ls.limits }

// Down describes the listeners that are not running.
func (ls *Listeners) Down() (down []string) {
	ls.mu.Lock()
	defer ls.mu.Unlock()
	for _, d := range ls.all {
		if d.listener.State() != listener.Running {
			down = append(down, "listener "+d.name+" is "+d.listener.State().String())
		}
	}
	return down
}
