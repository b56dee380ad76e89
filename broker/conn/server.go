package conn

import (
	"crypto/x509"
	"errors"
	"iter"
	"log/slog"
	"net/netip"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/lunemq/lunemq/broker/hook"
	"github.com/lunemq/lunemq/broker/hook/span"
	"github.com/lunemq/lunemq/broker/hook/trace"
	"github.com/lunemq/lunemq/broker/limits/backoff"
	"github.com/lunemq/lunemq/broker/limits/fair"
	"github.com/lunemq/lunemq/broker/limits/ledger"
	"github.com/lunemq/lunemq/broker/limits/pressure"
	"github.com/lunemq/lunemq/broker/limits/tenancy"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/broker/routing/router"
	"github.com/lunemq/lunemq/broker/session"
	"github.com/lunemq/lunemq/broker/session/registry"
	"github.com/lunemq/lunemq/broker/store"
	"github.com/lunemq/lunemq/broker/tasks"
	"github.com/lunemq/lunemq/telemetry/metric"
)

// Settings are what a reload may replace for all connections at once.
type Settings struct {
	Session           *session.Config // for new connections
	AllowAnonymous    bool
	CheckUsernames    bool
	IgnoreRefusedWill bool          // refuse_unauthorized_will = off
	HideBadPassword   bool          // answer NotAuthorized in place of BadUserNameOrPassword, as Mosquitto does
	ShareConnections  bool          // see MayKeepConnection
	ConnectTimeout    time.Duration // until CONNECT is complete
	RefusalMemory     time.Duration // login_refusal_memory
	AutoSubscribe     []AutoSubscription
}

// Process is what the servers of one process share: that of its own node, and those of nodes that have failed over to it. The zero
// value is ready.
type Process struct {
	Journal trace.Journal

	reservedIDs sync.Map // of struct{}, by mqtt.SessionKey: see Server.Reserve
	openTopics  sync.Map // of map[string][]string, by owner: see Server.OpenTopics
}

// Server is what all connections share. Its fields are set before the first
// connection and not changed.
type Server struct {
	*Process
	Router      *router.Router
	Registry    *registry.Registry
	Store       store.Committer
	StoreReader store.Reader
	Metrics     *metric.Broker
	Log         *slog.Logger
	Settings    *atomic.Pointer[Settings]
	Pressure    *pressure.Watch   // nil = none
	Gate        *Gate             // nil = open
	Tenants     *tenancy.Accounts // nil = none
	Admission   *Admission        // nil = open
	// Fetch restores a client's session from the store while the gate is closed. ends is true if the
	// connection may end the session. Fetch may block for the disk or, if other sessions are needed first,
	// until all are restored.
	Fetch func(key mqtt.SessionKey, ends bool) error
	// Permits returns the error for which a packet of a type must be refused because
	// other nodes cannot be reached; nil = there are none.
	Permits func(packet.Type) error
	// Lease must be held to acknowledge a message; nil = there are no other nodes.
	Lease Lease
	Trace trace.Hub // the active traces
	Spans *span.Hub // of the machine; may be nil
	// Chain returns the active global chain, for wills and observers.
	Chain func() *hook.Chain
	// Reauthorize asks the plugins about the subscriptions of a client's session, or only about those that have Lapsed, and
	// revokes those that they refuse. It blocks, and returns the filters, as sent, that they permit. decided is false if it has to be repeated.
	Reauthorize func(c *hook.Client, onlyLapsed bool) (permitted []string, decided bool)
	// Listeners returns the listeners that this machine has opened. It must not block, and may be nil.
	Listeners func() []*hook.ListenerInfo
	// GrantsChanged is called after a re-authentication has changed the permissions of a client. It must not block.
	GrantsChanged func(key mqtt.SessionKey)

	// SubscribeFence has the session checked again after an outdated subscription. LoginFence closes the connection after an outdated login,
	// if a plugin keeps rules from that.
	SubscribeFence, LoginFence Fence

	// Connected counts accepted connections, ConnectedWS those of them that came
	// over WebSocket.
	Connected, ConnectedWS atomic.Int64

	watchesSockets   atomic.Bool    // a call of shedSockets is pending
	fullOutput       map[string]int // see shedFullest; owned by that call
	fullInput        map[string]int // likewise
	waitingWills     sync.Map       // of chan struct{}, by mqtt.SessionKey: see WaitingWill
	feeds            atomic.Pointer[map[string]Feed]
	partials         partials
	epochs           epochs
	reservations     reservations
	newClients       newClients
	largeConnects    fair.Slots
	serviceCalls     fair.Slots
	loads            loadSlots
	checks           tenancy.Queue     // replaces tenancy.Account.Checks outside tenants
	retainedReaders  tenancy.Semaphore // replaces tenancy.Account.Processors outside tenants, see sendRetainedPage
	ledger           *ledger.Ledger
	connections      *ledger.Pool // by mountpoint, except the default one
	connectionMemory *ledger.Pool // likewise
	handshakes       *ledger.Pool
	loginInput       *ledger.Pool // of clients that are not logged in, see loginCharge
	loginChecks      *ledger.Pool // of logins that a plugin is checking on a worker
	publishGrowth    growthGate   // of auth_on_publish
	deliverGrowth    growthGate   // of on_deliver
	pending          *ledger.Pool // see ListenerMemory.Admit
	registrations    *ledger.Pool // of tenants
	queues           *ledger.Pool // the memory of long queues; a message counts for each queue that has it
	conflicts        conflicts
	paces            paces
	warnedUsernames  atomic.Bool // the warning about ignored user names has been logged
	logins           backoff.Logins
	tenantLogins     sync.Map // of *backoff.Logins, by the mountpoint of a listener
	refusals         backoff.Refusals[hook.Verdict]
	params           internTable[session.Params]
	endings          endings
	tasks            tasks.Group // workers, loaders, and what follows the end of a connection
}

// Wait waits until the goroutines of all connections have ended. Call it after the engine is closed
// and before the store is.
func (s *Server) Wait() { s.tasks.Wait() }

// Listener is a listener as its connections see it. Its exported fields are immutable, except the atomic ones.
type Listener struct {
	Info           hook.ListenerInfo
	Mountpoint     string
	Versions       []int       // allowed level bytes: 3, 4, 5, 131, 132
	Anonymous      atomic.Bool // allow_anonymous_override
	AcceptIdentity atomic.Bool // accept_certificate_identity
	ClientIDs      ClientIDs
	InProcess      bool // its clients are within the broker: its chain is asked even where anonymous clients are accepted
	AutoSubscribe  bool // Settings.AutoSubscribe applies to its clients
	TLS            bool
	WebSocket      bool // of its connections, for counting
	Lifetime       time.Duration
	// Chain returns the listener's active chain.
	Chain func() *hook.Chain
	// Free returns how many more connections the listener takes, and the limit that says so;
	// nil = any number.
	Free func() (n int, limit string)
	// FreeForLogins is the same for connections that are not logged in.
	FreeForLogins func() (n int, limit string)
	// Fallback is nil except for some in-process clients.
	Fallback Fallback

	infos  internTable[hook.ListenerInfo]
	logins logins
	slots  atomic.Pointer[ledger.Pool] // see Server.slots

	largeLogins struct { // see Conn.Group
		init       sync.Once
		processors tenancy.Semaphore
	}
}

// acceptsIdentity reports whether a client is authenticated by its certificate alone.
func (l *Listener) acceptsIdentity(c *hook.Client) bool { return c.Proven && l.AcceptIdentity.Load() }

// At returns Info with the address that a client has connected to, and the client's certificate, if
// any. For unbound, see hook.ListenerInfo.
func (l *Listener) At(addr netip.AddrPort, cert *x509.Certificate, unbound string) *hook.ListenerInfo {
	i := l.Info
	i.Addr, i.Cert, i.Unbound = addr, cert, unbound
	if cert != nil { // of one client
		own := i
		return &own
	}
	return l.infos.of(i)
}

// Reserve reserves a client identifier ID for in-process connections, and with it each
// ID:SUFFIX, which is what they use on the nodes of a cluster.
func (s *Server) Reserve(key mqtt.SessionKey) { s.reservedIDs.Store(key, struct{}{}) }

// IsReserved reports whether Reserve covers a client identifier.
func (s *Server) IsReserved(key mqtt.SessionKey) (is bool) {
	s.reservedIDs.Range(func(k, _ any) bool {
		kept := k.(mqtt.SessionKey)
		rest, begins := strings.CutPrefix(key.ClientID, kept.ClientID)
		is = begins && (rest == "" || rest[0] == ':') && key.Mountpoint == kept.Mountpoint
		return !is
	})
	return is
}

// count counts a connection of the listener that is accepted (1) or gone (-1).
func (s *Server) count(d *Listener, n int64) {
	s.Connected.Add(n)
	if d.WebSocket {
		s.ConnectedWS.Add(n)
	}
}

// buffer is memory for a machine's output and for the connection's own batch. A connection has one
// only while it needs it.
type buffer struct {
	out *session.Output // empty; lent to the machine
	own store.Batch     // lazy completions, and identifiers to assign

	checks checkSlice
}

var buffers = sync.Pool{New: func() any { return &buffer{out: session.NewOutput(4096)} }}

// maxPooled is the largest buffer kept for others, in bytes.
const maxPooled = 128 << 10

// permits is Permits, which may be nil.
func (s *Server) permits(t packet.Type) error {
	if s.Permits == nil {
		return nil
	}
	return s.Permits(t)
}

// PublishWill routes a will, unless its client may no longer publish it. It adds to b what must
// be stored. The caller calls flush once b is submitted.
func (s *Server) PublishWill(now time.Time, info *hook.Client, w *mqtt.Will, b *store.Batch) (flush func()) {
	m := willMessage(now, w)
	key, opened, tenant := m.Publisher, s.Gate.Opened(), s.Tenants.Of(m.Mountpoint) != nil
	if info != nil {
		key = info.Key
	}
	defer s.admitWill(key.Mountpoint, b)()
	var publish func(committed func(error))
	if s.Store.Refuses(!b.Admitted) != nil { // b is not to be refused because of the will
		if !tenant {
			return func() { s.Inject(now, info, m, w) }
		}
		publish = func(committed func(error)) {
			s.inject(time.Now(), info, m, w, &store.Batch{})
			committed(nil)
		}
	} else {
		b.Admitted = true // a refusal would delete the will without its deliveries
		if opened {
			s.unlessWillWaits(key, m, func() { _, flush = s.route(now, info, m, w, b) })
			if flush != nil {
				return flush
			}
		}
		before := b.Size()
		record := registry.KeepWill(w, b)
		recordBytes := b.Size() - before
		publish = func(committed func(error)) {
			s.Registry.WillReserve.Refund(key.Mountpoint, recordBytes) // or waiting wills would leave no room for their deliveries
			var b store.Batch
			b.DropRecord(record)
			b.Then(committed)
			s.commitWill(info, m, w, &b)
		}
	}
	start := func() { publish(func(error) {}) }
	if opened || tenant { // the gate does not wait for a tenant's wills
		start = s.queueWill(key, info, m.Size(), publish)
	}
	return func() {
		if !s.Gate.before(start) {
			start()
		}
	}
}

// admitWill is registry.WillReserve.Admit outside a cluster, which calls that itself and lets further wills wait.
func (s *Server) admitWill(mountpoint string, b *store.Batch) (charge func()) {
	if s.Registry.Coordinator != nil {
		return func() {}
	}
	return s.Registry.WillReserve.Admit(mountpoint, b)
}

// Inject routes a message that comes from no connection: a will, or one of the broker itself (info and will
// nil), which Trusted has checked. Plugins are not asked. While the gate is closed, the message waits and the
// result is 0.
func (s *Server) Inject(now time.Time, info *hook.Client, m *mqtt.Message, will *mqtt.Will) (deliveries int) {
	if s.Gate.before(func() { s.inject(time.Now(), info, m, will, &store.Batch{}) }) {
		return 0
	}
	return s.inject(now, info, m, will, &store.Batch{})
}

// inject routes a message and commits b with it.
func (s *Server) inject(now time.Time, info *hook.Client, m *mqtt.Message, will *mqtt.Will, b *store.Batch) (deliveries int) {
	deliveries, flush := s.route(now, info, m, will, b)
	if !b.Empty() {
		b.Submit(s.Store, s.committed)
	}
	flush()
	return deliveries
}

// route routes a message of Inject. The caller submits b and then calls flush once.
func (s *Server) route(now time.Time, info *hook.Client, m *mqtt.Message, will *mqtt.Will,
	b *store.Batch) (deliveries int, flush func()) {
	if will != nil && !s.Redeem(m) {
		return 0, func() {}
	}
	routed, publish := router.BorrowBatch(), s.Router.Publish
	routed.Store, routed.NoAck = *b, true
	if will != nil {
		s.limitFanout(m, routed)
		m, publish = s.Router.AmendWill(now, m), s.Router.PublishViaHandoff
		routed.Stamp = router.Stamp{Clock: will.Clock, Will: true}
	}
	traced := s.Spans.Start(now, m)
	traced.Authorized(&routed.Store)
	deliveries = publish(now, m, routed)
	s.Pressure.AddReceived(m.Size() + (len(routed.Store.Ops)-len(b.Ops))*pressure.DeliveryBytes) // no input has told of it
	traced.Routed(deliveries, &routed.Store)
	traced.End()
	*b = routed.Store
	return deliveries, func() {
		routed.Flush(now, s.Router)
		routed.Release()
		if info != nil {
			s.onPublish(s.Chain(), &hook.Publish{Client: info, Message: m, Will: will != nil})
		}
	}
}

// RouteEvent routes a message about a client like a will, but without a permit. clock is mqtt.Will.Clock. The caller submits b
// and then calls flush.
func (s *Server) RouteEvent(now time.Time, m *mqtt.Message, clock uint64, b *store.Batch) (deliveries int, flush func()) {
	return s.route(now, nil, m, &mqtt.Will{Clock: clock}, b)
}

// storeCode returns the reason code for a failed commit.
func storeCode(err error) mqtt.ReasonCode {
	if r := spoolRefusal(err); r != nil {
		return r.Code
	}
	if errors.Is(err, store.ErrFull) || errors.Is(err, errRetained) || errors.Is(err, errFanout) || errors.Is(err, errUnreleased) || queueFull(err) {
		return mqtt.QuotaExceeded
	}
	return mqtt.ImplementationSpecificError
}

// queueFull reports whether err is that of router.Router.Admit.
func queueFull(err error) bool {
	var full *router.FullError
	return errors.As(err, &full)
}

// queueFullText is what the publisher is told of such an error, which itself names another client.
const queueFullText = "a subscriber's queue is full, or has no more memory or disk space; try again later"

// committed handles the result of a commit that no client waits for.
func (s *Server) committed(err error) {
	if err != nil && !errors.Is(err, store.ErrFenced) { // reported elsewhere
		s.Log.Error("store: commit failed", "err", err)
	}
}

// internTable keeps one copy of values that many connections share: the last few different ones.
// Safe for concurrent use; the zero value is empty.
type internTable[T comparable] struct {
	last [4]atomic.Pointer[T]
	next atomic.Uint32
}

// of returns the shared copy of v; read-only.
func (a *internTable[T]) of(v T) *T {
	for i := range a.last {
		if p := a.last[i].Load(); p != nil && *p == v {
			return p
		}
	}
	p := new(T)
	*p = v
	a.last[a.next.Add(1)%uint32(len(a.last))].Store(p)
	return p
}

// collect takes the waiting messages of a share group's offline members for those that are online.
// Called without any lock.
//
// Spec: MQTT 5.0 §4.8.2.
func (s *Server) collect(now time.Time, mountpoint string, share mqtt.Share) {
	s.Router.StoreHeld(mountpoint, share, func(x router.Subscriber) {
		if member, ok := x.(*registry.Client); ok {
			member.StoreForGroups()
		}
	})
	a, complete := s.Tenants.Of(mountpoint), false
	a.IfTimeLeft(func() { // the tenant's other clients wait meanwhile
		began := time.Now()
		complete = true
		s.Router.Waiting(mountpoint, share, func(x router.Subscriber) {
			member, local := x.(*registry.Client)
			if complete = a == nil || time.Since(began) < tenantSlice && !a.FarBehind(); complete && local {
				member.GiveToConnected(now, share)
			}
		})
	})
	if !complete {
		s.Registry.Collect(mountpoint, share)
	}
}

// shares returns the share groups among subscriptions.
func shares(subs iter.Seq2[string, mqtt.Subscription]) (out []mqtt.Share) {
	for _, s := range subs {
		if s.ShareName != "" {
			out = append(out, mqtt.Share{Name: s.ShareName, Filter: s.Filter})
		}
	}
	return out
}
