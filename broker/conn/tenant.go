package conn

import (
	"context"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"runtime"
	"sync"
	"time"

	"github.com/lunemq/lunemq/broker/beat"
	"github.com/lunemq/lunemq/broker/hook"
	"github.com/lunemq/lunemq/broker/limits/backoff"
	"github.com/lunemq/lunemq/broker/limits/pressure"
	"github.com/lunemq/lunemq/broker/limits/tenancy"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/broker/routing/router"
	"github.com/lunemq/lunemq/broker/routing/subtrie"
	"github.com/lunemq/lunemq/broker/session"
	"github.com/lunemq/lunemq/broker/session/registry"
)

// account returns the account of the client's mountpoint, or nil.
func (e *endpoint) account() *tenancy.Account { return e.srv.Tenants.Of(e.info.Key.Mountpoint) }

// tenantFull is the refusal of a client whose tenant has reached max_connections.
//
// Spec: MQTT 5.0 §3.2.2.2.
func tenantFull(c *hook.Client) hook.Verdict {
	return hook.Verdict{Decision: hook.Deny, Code: mqtt.QuotaExceeded,
		Reason: fmt.Sprintf("the tenant %q has reached its max_connections on this node", c.Key.Mountpoint)}
}

// exemptFromTenantLimit reports whether a client may connect although its tenant is full: it is part of the broker, or
// replaces a connection.
func (s *Server) exemptFromTenantLimit(d *Listener, c *hook.Client) bool {
	return d.InProcess || s.online(c) && s.mayReplace(c.Key.Mountpoint, lingeringAtLimit)
}

// mayFetchSession decides whether a client's session may migrate to this node. It is charged whatever its size, so a tenant
// could otherwise create sessions on other nodes and collect them here without end.
func (s *Server) mayFetchSession(n *registry.Connection) hook.Verdict {
	key := n.Info.Key
	a := s.Tenants.Of(key.Mountpoint)
	if a == nil || n.CleanStart || !s.Registry.Overdrawn(key.Mountpoint) || s.Registry.Get(key) != nil {
		return hook.Accept
	}
	a.ConnectionsRefused.Add(1)
	return hook.Verdict{Decision: hook.Deny, Outage: hook.MemoryOutage, Reason: "the tenant is above its share of memory_limit, or its max_memory, on this node " +
		"(see ledger show), so no further sessions migrate here; use another node, remove sessions, or raise the limit"}
}

// sessionExpiry returns the session expiry interval that the tenant permits.
func (c *Conn) sessionExpiry(asked time.Duration) time.Duration {
	if c.listener.InProcess {
		return asked
	}
	return c.account().Expiry(asked)
}

// fullSizeSpools is the number of overlapping spools that a tenant can have without a lower limit for its messages.
const fullSizeSpools = 4

// TenantMessageSize returns the largest message of a tenant in bytes, or 0 without a memory_limit. Each matching spool stores
// a copy in the same commit.
func (s *Server) TenantMessageSize(mountpoint string) int64 {
	l := s.Pressure.Packets()
	return min(l.Tenant, l.Publish) * fullSizeSpools / int64(max(fullSizeSpools, s.Router.MaxRecorders(mountpoint)))
}

// limitMessageSize applies TenantMessageSize to the parameters of an authenticated client.
func (e *endpoint) limitMessageSize(p *session.Params) {
	if e.account() == nil || e.listener.InProcess {
		return
	}
	most := e.srv.TenantMessageSize(e.info.Key.Mountpoint)
	if most < e.srv.Pressure.Packets().Publish && (p.MaxMessageSize == 0 || most < int64(p.MaxMessageSize)) {
		p.MaxMessageSize = int(most)
	}
}

// paceTenant counts a message. Above the tenant's max_message_rate, the client is not read for a while.
func (in *reader) paceTenant(now time.Time) {
	if a := in.conn.account(); a != nil {
		if wait := a.Pace(now); wait > 0 {
			a.Throttled.Add(1)
			in.conn.throttle(now, wait)
		}
	}
}

// A tenant writes its own rules, and can make each decision take tens of microseconds. These limits keep a series of decisions
// from delaying the tenant's other connections.
const (
	tenantSlice      = time.Millisecond // after which Receive leaves further packets for its next call
	tenantFilters    = 16               // a packet with more goes to a worker
	tenantDeliveries = 5000             // of one burst
)

// sliceEnd returns when a Receive that begins now must yield; zero = never.
func (c *Conn) sliceEnd() time.Time {
	if c.client.Load() == nil || c.account() == nil {
		return time.Time{}
	}
	return time.Now().Add(tenantSlice)
}

// spendSlice counts the time of a Receive as work of the tenant.
func (c *Conn) spendSlice(end time.Time) {
	now := time.Now()
	c.account().Spend(now, (tenantSlice+now.Sub(end)).Microseconds()*tenancy.MicrosecondCost)
}

// From maxParkedInput bytes of tenancy.Account.ParkedInput on, a tenant's connections read shortRead bytes at a time. The rest waits
// in their sockets.
const (
	maxParkedInput = 8 << 20
	shortRead      = 1 << 10
)

// ReadLimit implements engine.ReadLimiter. A client that has not logged in may belong to any tenant.
func (c *Conn) ReadLimit() int {
	if len(c.srv.Tenants.All()) == 0 {
		return math.MaxInt
	}
	if c.client.Load() == nil || c.pacer().InputPaced() {
		return shortRead
	}
	if a := c.account(); a != nil && a.ParkedInput.Load() >= maxParkedInput {
		return shortRead
	}
	return math.MaxInt
}

func (c *Conn) pacer() *tenancy.Pacer { return c.srv.Tenants.Pacer(c.info.Key.Mountpoint) }

// minPacedInput is the number of bytes, such as those of some acknowledgements, that a connection can read without a pause.
const minPacedInput = 128

// paceInput applies tenancy.Pacer.PaceInput while a broker with tenants uses half of memory_limit, and reports whether the connection
// pauses. That includes one that has hung up, since its messages take as much memory. Called without the lock.
func (c *Conn) paceInput(now time.Time, arrived int) (paused bool) {
	if arrived <= minPacedInput || len(c.srv.Tenants.All()) == 0 || c.client.Load() == nil {
		return false
	}
	wait := c.srv.inputPause(now, c.info.Key.Mountpoint, arrived)
	if wait > 0 {
		c.throttle(now, wait)
	}
	return wait > 0
}

func (s *Server) inputPause(now time.Time, mountpoint string, bytes int) time.Duration {
	used, limit := s.Pressure.Memory()
	if limit <= 0 || used < limit/2 {
		return 0
	}
	return s.Tenants.Pacer(mountpoint).PaceInput(now, bytes, limit)
}

// Pace counts so many bytes of messages like input, and returns how long the caller must pause. It is for messages that reach sessions
// from the store or from another node. Only tenants pause.
func (s *Server) Pace(mountpoint string, bytes int) time.Duration {
	s.Pressure.AddReceived(bytes)
	if s.Tenants.Of(mountpoint) == nil {
		return 0
	}
	return s.inputPause(time.Now(), mountpoint, bytes)
}

// inputCharge is what a connection has added to the ParkedInput of an account.
type inputCharge struct {
	account *tenancy.Account // nil = nothing
	bytes   int64
}

// chargeInput updates that charge. Called with the lock held.
func (c *Conn) chargeInput(parked bool) {
	if x := c.pending; x != nil && x.input.account != nil {
		x.input.account.ParkedInput.Add(-x.input.bytes)
		x.input = inputCharge{}
	}
	if n := int64(c.unread.Load()); parked && n > shortRead && c.client.Load() != nil {
		if a := c.account(); a != nil {
			a.ParkedInput.Add(n)
			c.ensurePending().input = inputCharge{a, n}
		}
	}
}

// manyFilters reports whether a packet with n topic filters needs a worker.
func (c *Conn) manyFilters(n int) bool {
	return n > filterChunk || n > tenantFilters && c.account() != nil
}

// largeLogin is the input, in bytes, from which a packet before the login can take long to decode.
const largeLogin = 4 << 10

// Group implements engine.Grouped. The tenant is unknown until the login, so large packets before it count for their listener.
func (c *Conn) Group() sync.Locker {
	if c.client.Load() != nil {
		if a := c.account(); a != nil {
			return a.Processors
		}
	} else if c.unread.Load() >= largeLogin && len(c.srv.Tenants.All()) > 0 {
		l := &c.listener.largeLogins
		l.init.Do(func() { l.processors = make(tenancy.Semaphore, runtime.GOMAXPROCS(0)) })
		return l.processors
	}
	return nil
}

// limitBatches adapts session.Machine.LimitBatches to the tenant's commits. Called with the lock held.
func (c *Conn) limitBatches() {
	if c.client.Load() != nil {
		c.m.LimitBatches(c.account().BatchLimit())
	}
}

// withProcessor calls work. If that is costly, it first waits until the tenant has a processor for it. Costly work must not block, nor
// be part of Receive. Called without the lock.
func (c *Conn) withProcessor(costly bool, work func()) {
	if !costly {
		work()
		return
	}
	if a := c.account(); a != nil {
		a.Processors.Lock()
		defer a.Processors.Unlock()
	}
	work()
}

// inCommitTurn is withProcessor for work that stores something. Thousands of workers may have passed awaitsTenant together, so a
// worker waits for the tenant's commits again.
func (c *Conn) inCommitTurn(on executor, work func()) {
	if a := c.account(); a != nil && on == worker {
		a.Processors.Lock()
		if a.Overcommitted(0) {
			a.Processors.Unlock()
			_ = whenCommitted(context.Background(), a, a.Processors.Lock) // only the context could fail
		}
		defer a.Processors.Unlock()
	}
	work()
}

// afterCommit returns the callback for a commit of the client. For a tenant it leaves the store's goroutine at once, because done
// takes the client's lock and may send much. The order of the calls is kept.
func (c *Conn) afterCommit(done func(error)) func(error) {
	a := c.account()
	if a == nil {
		return done
	}
	return func(err error) {
		c.srv.tasks.Add()
		a.Results.Go(func() {
			defer c.srv.tasks.Done()
			done(err)
		})
	}
}

// commitPause is the longest pause of a client before it checks again whether its tenant is overcommitted.
const commitPause = 20 * time.Millisecond

// whenCommitted calls publish when the batches of an account, which may be nil, have room. It admits one caller at a time, and is
// for publishers that have no connection to pause, and for heavy messages.
func whenCommitted(ctx context.Context, a *tenancy.Account, publish func()) error {
	if err := a.BeginTurn(ctx); err != nil {
		return err
	}
	defer a.EndTurn()
	publish()
	return nil
}

// awaitsTenant reports whether the first packet of some input must wait for the tenant's batches or workers. Called with the lock held.
func (c *Conn) awaitsTenant(now time.Time, input []byte) bool {
	a, pause := c.account(), commitPause
	if a == nil {
		return false
	}
	t := packet.Type(input[0] >> 4)
	commits := t == packet.TypePublish || t == packet.TypeSubscribe || t == packet.TypeUnsubscribe || t == packet.TypeAuth
	// Acknowledgements are stored too, and the next message may be refused and stored for another member.
	acks := t == packet.TypePuback || t == packet.TypePubrec || t == packet.TypePubrel || t == packet.TypePubcomp
	congested := a.Pause(now)
	waits := commits && a.Overcommitted(0) || acks && a.FarBehind() || congested > 0 && len(input) > minPacedInput
	if !waits && commits && c.srv.overworked(a) && c.reservation() == nil {
		waits, pause = true, workPause
	}
	if !waits || !c.accepted() {
		return false
	}
	delay := rand.N(pause) // at random, so that each gets its chance
	if congested > 0 {
		delay = congested + retryOrder(time.Duration(beat.Stamp(now)-c.reader.arrival.stamp))
	}
	c.ensurePending().throttled = now.Add(delay + time.Millisecond)
	return true
}

// retryOrder returns how long after the end of a tenancy.Account.Pause a connection tries again whose input has waited for some time. Only
// the first few are served before the next pause, so the oldest input goes first.
func retryOrder(waited time.Duration) time.Duration {
	const halved = 2 * time.Second
	return 2 * commitPause * halved / (halved + max(0, waited))
}

// A packet may wait on a worker for a hook, a turn or a lease. So a tenant's clients pause while its workers hold leastWork bytes, and a
// workShare of memory_limit.
const (
	leastWork   = 8 << 20
	workShare   = 32
	workPause   = 200 * time.Millisecond
	workerBytes = 8 << 10 // its stack and reader
)

func (s *Server) overworked(a *tenancy.Account) bool {
	working := a.Working.Load()
	if working < leastWork {
		return false
	}
	_, limit := s.Pressure.Memory()
	return limit > 0 && working >= limit/workShare
}

// workCost returns the memory of a worker for the packet that p begins with. A large packet has a reservation instead.
func workCost(p []byte) int64 {
	cost := int64(packet.Length(p))
	if packet.Type(p[0]>>4) != packet.TypePublish {
		cost *= pressure.Expansion
	}
	if cost >= largeCost {
		return workerBytes
	}
	return workerBytes + cost
}

// maxGroups is the number of share groups for a QoS 1 or 2 message of a tenant. Each can need its own copy, in a queue or on a link.
const maxGroups = 1000

// errFanout is wrapped by the errors of CheckFanout. The publisher is told their text.
var errFanout = errors.New("the message has too many receivers")

// CheckFanout returns an error if a QoS 1 or 2 message of a tenant has more receivers on a node than its max_receivers. Those of a
// delayed message are the present ones of its final topic. Time and memory are limited by max_receivers.
func (s *Server) CheckFanout(m *mqtt.Message, b *router.Batch) error {
	if s.Tenants.Of(m.Mountpoint) == nil {
		return nil
	}
	m = s.asDelivered(m)
	most := s.Tenants.MaxReceivers(m.Mountpoint)
	switch {
	case s.Router.FanoutExceeds(m, most, b) || s.Router.RemoteFanout(m, b) > most:
		return fmt.Errorf("%w: more than %d on a node; use several topics or QoS 0, or raise the tenant's max_receivers", errFanout, most)
	case s.Router.Groups(m, b) > maxGroups:
		return fmt.Errorf("%w: more than %d share groups; use several topics or QoS 0", errFanout, maxGroups)
	}
	return nil
}

// limitFanout lowers the QoS of a message to 0 if CheckFanout fails. It is for messages that can neither be refused nor wait, and
// that no publisher has an acknowledgement for. A delayed message can wait when it is due.
func (s *Server) limitFanout(m *mqtt.Message, b *router.Batch) {
	if m.QoS == mqtt.AtMostOnce || s.diverted(m) {
		return
	}
	if err := s.CheckFanout(m, b); err != nil {
		s.lowerQoS(m, err)
	}
}

// AdmitDerived is router.Router.AdmitDerived. It applies the limits of a tenant.
func (s *Server) AdmitDerived(m *mqtt.Message, b *router.Batch) bool {
	if refusal := s.refuseRetained(m); refusal != nil {
		s.Metrics.RetainRefused.Inc(1)
		s.Log.Warn("a message that a plugin has derived is not published", "mountpoint", m.Mountpoint, "client_id", m.Publisher.ClientID,
			"reason", refusal.Reason)
		return false
	}
	s.limitFanout(m, b)
	return true
}

func (s *Server) lowerQoS(m *mqtt.Message, why error) {
	m.QoS = mqtt.AtMostOnce
	s.Log.Warn("a will or a message of a plugin is published with QoS 0", "mountpoint", m.Mountpoint,
		"client_id", m.Publisher.ClientID, "err", why)
}

// maxTenantPatterns bounds the search for the receivers of a tenant's message, on whichever goroutine it runs.
const maxTenantPatterns = 128

var errManyPatterns = fmt.Errorf("conn: the filters of the tenant that have + after level %d already use %d different combinations of levels for it: "+
	"put + at the same levels as in another filter, or use #", subtrie.ShallowLevels, maxTenantPatterns)

// mayUsePattern returns errManyPatterns if a mountpoint is a tenant that may not have a filter.
func (s *Server) mayUsePattern(mountpoint, filter string) error {
	if s.Tenants.Of(mountpoint) != nil && !s.Router.HasPatternRoom(mountpoint, filter, maxTenantPatterns) {
		return errManyPatterns
	}
	return nil
}

// maxTenantProperties limits the properties of a tenant's message. Hooks, sinks and commands decode them, and then need hundreds
// of bytes for one that has five on the wire.
const maxTenantProperties = 1000

var manyProperties = hook.Verdict{Decision: hook.Deny, Code: mqtt.QuotaExceeded, AboveLimit: true,
	Reason: fmt.Sprintf("a message of a tenant may have %d properties", maxTenantProperties)}

// exceedsProperties reports whether a message must be refused with manyProperties.
func (s *Server) exceedsProperties(m *mqtt.Message) bool {
	return len(m.Properties) > maxTenantProperties && s.Tenants.Of(m.Mountpoint) != nil && packet.CountProperties(m.Properties) > maxTenantProperties
}

var longClientID = hook.Verdict{Decision: hook.Deny, Code: mqtt.ClientIdentifierNotValid,
	Reason: fmt.Sprintf("a client identifier of a tenant may have %d bytes", tenancy.MaxClientID)}

// maxTenantUser limits a user name, in bytes. Each queued message and each row of the ledger keeps the name of its principal in memory,
// also after the user is deleted.
const maxTenantUser = 512

var longUsername = hook.Verdict{Decision: hook.Deny, Code: mqtt.BadUserNameOrPassword,
	Reason: fmt.Sprintf("a user name of a tenant may have %d bytes; shorten it, or replace it in auth_on_register", maxTenantUser)}

// refuseNames returns the refusal of a tenant's client whose final names are too long, or nil.
func (s *Server) refuseNames(c *hook.Client) *hook.Verdict {
	switch {
	case s.Tenants.Of(c.Key.Mountpoint) == nil:
	case len(c.Key.ClientID) > tenancy.MaxClientID:
		return &longClientID
	case len(c.Username) > maxTenantUser:
		return &longUsername
	}
	return nil
}

var longRetainedTopic = hook.Verdict{Decision: hook.Deny, Code: mqtt.QuotaExceeded, AboveLimit: true,
	Reason: fmt.Sprintf("the topic of a tenant's retained message may have %d bytes", tenancy.MaxKey)}

var longWillTopic = hook.Verdict{Decision: hook.Deny, Code: mqtt.QuotaExceeded,
	Reason: fmt.Sprintf("the topic of a tenant's will may have %d bytes", tenancy.MaxKey)}

// maxClusterRetained limits the payload and properties of a tenant's retained message in a cluster, in bytes. Every node commits it as
// one entry of its replicated log, and the commits of all tenants wait behind that.
const maxClusterRetained = 1 << 20

var largeRetained = hook.Verdict{Decision: hook.Deny, Code: mqtt.QuotaExceeded, AboveLimit: true,
	Reason: fmt.Sprintf("in a cluster, a tenant's retained message may have %d bytes of payload and properties; split it, or publish it without RETAIN",
		maxClusterRetained)}

// refuseRetained returns the refusal of a tenant's retained message whose topic or content is too large, or nil.
func (s *Server) refuseRetained(m *mqtt.Message) *hook.Verdict {
	switch {
	case !m.Retain || s.Tenants.Of(m.Mountpoint) == nil:
	case len(m.Topic) > tenancy.MaxKey:
		return &longRetainedTopic
	case len(m.Payload)+len(m.Properties) > maxClusterRetained && s.Registry.Coordinator != nil:
		return &largeRetained
	}
	return nil
}

// tenantPasses is backoff.Logins.MaxPasses for a tenant.
const tenantPasses = 100_000

// loginsOf returns the limits on guessing for a mountpoint. Each tenant has its own, because tenants may share an address.
func (s *Server) loginsOf(mountpoint string) *backoff.Logins {
	if s.Tenants.Of(mountpoint) == nil {
		return &s.logins
	}
	l, ok := s.tenantLogins.Load(mountpoint)
	if !ok {
		l, _ = s.tenantLogins.LoadOrStore(mountpoint, &backoff.Logins{MaxPasses: tenantPasses})
	}
	return l.(*backoff.Logins)
}

// countRouted counts messages of the client and their deliveries for its tenant.
func (e *endpoint) countRouted(messages, deliveries int) {
	if a := e.account(); a != nil {
		a.Received.Add(int64(messages))
		a.Deliveries.Add(int64(deliveries))
	}
}

// tenantRetainedError is errRetained for the limit of a tenant, whose mountpoint it is.
type tenantRetainedError string

func (e tenantRetainedError) Error() string {
	return fmt.Sprintf("the message is not retained: the tenant %q has reached its max_retained_bytes", string(e))
}

func (tenantRetainedError) Is(target error) bool { return target == errRetained }

// countUnretained counts an error of MayRetain for the tenant whose limit has caused it.
func (s *Server) countUnretained(err error) {
	if tenant, ok := errors.AsType[tenantRetainedError](err); ok {
		if a := s.Tenants.Of(string(tenant)); a != nil {
			a.RetainRefused.Add(1)
		}
	}
}
