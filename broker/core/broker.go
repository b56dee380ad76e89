package core

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/lunemq/lunemq/broker/admin"
	"github.com/lunemq/lunemq/broker/admin/history"
	"github.com/lunemq/lunemq/broker/conn"
	"github.com/lunemq/lunemq/broker/hook"
	"github.com/lunemq/lunemq/broker/hook/span"
	"github.com/lunemq/lunemq/broker/limits/ledger"
	"github.com/lunemq/lunemq/broker/limits/pressure"
	"github.com/lunemq/lunemq/broker/limits/tenancy"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/broker/retry"
	"github.com/lunemq/lunemq/broker/routing/router"
	"github.com/lunemq/lunemq/broker/session/queue"
	"github.com/lunemq/lunemq/broker/session/registry"
	"github.com/lunemq/lunemq/broker/shared"
	"github.com/lunemq/lunemq/broker/store"
	"github.com/lunemq/lunemq/broker/tasks"
	"github.com/lunemq/lunemq/broker/transport/engine"
	"github.com/lunemq/lunemq/broker/transport/engine/epoll"
	"github.com/lunemq/lunemq/broker/transport/engine/goroutine"
	"github.com/lunemq/lunemq/broker/transport/listener"
	"github.com/lunemq/lunemq/conf/value"
	"github.com/lunemq/lunemq/telemetry/alarm"
	"github.com/lunemq/lunemq/telemetry/metric"
)

// errShutdown is the reason for connections that the broker closes when it stops.
var errShutdown = errors.New("broker: shutting down")

// Parts are the components that the caller provides.
type Parts struct {
	Version string // of the program, for node show
	Log     *slog.Logger
	Store   store.Store
	Engine  engine.Engine
	Keys    *admin.Keys
	// Shared has the shared records; may be nil. If they are those of a cluster, the caller opens Server.Admission.
	Shared *shared.Replica
	// Pressure may be nil; memory and disk then have no limits.
	Pressure *pressure.Watch
	// Sockets keeps the sockets of the configured listeners over a restart; may be nil.
	Sockets listener.Keeper
	// Alarms may be nil for a new list.
	Alarms *alarm.List
	// PluginMetrics are added to the catalogue.
	PluginMetrics []metric.Definition
	// AlarmNames are all alarms of the program, for the help of alarm show.
	AlarmNames []alarm.Name
	// ParseListeners parses lines of the configuration, for the command listener start.
	ParseListeners func(lines ...string) (*listener.Config, error)
}

// Broker is a running broker. Safe for concurrent use.
type Broker struct {
	// These fields are those of Parts. Store adds metrics and the disk limit to Parts.Store.
	Version  string
	Log      *slog.Logger
	Store    store.Store
	Engine   engine.Engine
	Keys     *admin.Keys
	Pressure *pressure.Watch
	Alarms   *alarm.List

	Metrics   *metric.Broker
	Catalogue *metric.Catalogue
	Router    *router.Router
	Registry  *registry.Registry
	Server    *conn.Server
	Listeners *Listeners
	Failovers Failovers
	Services  *Services         // of the machine
	Node      *Node             // this broker, as services see it
	Cluster   Cluster           // nil = not in a cluster; set before Open
	Tenants   *tenancy.Accounts // shared with the nodes that have failed over to this one
	Ledger    *ledger.Ledger    // of this node alone
	// Drained is called by Stop and Abandon after the last client has gone, while the store is still open.
	// Set it before Open; it may be nil.
	Drained func()
	// Exits is set if the process exits after Stop, which may then fail with ErrTenantBusy.
	Exits bool

	shared         *shared.Replica
	alarmNames     []alarm.Name
	history        *history.History
	start          *startup
	pendingCommits *pendingCommits
	drops          *dropLog
	closed         func() // called last by Stop and Abandon; may be nil

	mu       sync.Mutex // serializes reloads, stops and listener commands
	config   atomic.Pointer[Config]
	settings atomic.Pointer[conn.Settings]
	chain    atomic.Pointer[hook.Chain]

	started    time.Time
	ready      atomic.Bool
	stage      atomic.Pointer[string] // reason while not ready; nil = "starting"
	onReady    readyCallbacks
	serving    chan struct{} // closed by SetReady
	stopping   chan struct{} // closed by Stop and Abandon after the last connection
	replica    store.Store   // of a node that has failed over: Store without its guards and meters
	background tasks.Group   // goroutines that end when stopping is closed
	finishing  tasks.Group   // goroutines that Go has started
}

// Cluster provides statistics about the other nodes. Safe for concurrent use.
type Cluster interface {
	// Waiting returns the number of deliveries that other nodes have not acknowledged.
	Waiting() int64
	// Members returns the number of nodes, this one included. Hash returns a number that is
	// equal on nodes with the same view of the cluster.
	Members() int64
	Hash() int64
	// ReplicaLag returns the metric replica_lag.
	ReplicaLag() int64
	// Stopping is called before clients are disconnected since the broker stops.
	Stopping()
	// Close is called after the last client has disconnected, while the store is still open.
	Close()
}

// New composes a broker without hooks, see SetHooks. No client can connect yet: Open opens the
// listeners, and Load restores the persistent sessions.
func New(cfg *Config, p Parts) (*Broker, error) {
	kept, metrics := p.Store, metric.NewBroker()
	if p.Alarms == nil {
		p.Alarms = new(alarm.List)
	}
	observeAlarms(p.Alarms, p.Log, metrics)
	b, err := compose(cfg, p, metrics, nil)
	if err != nil {
		return nil, err
	}
	if p.Pressure != nil {
		p.Pressure.OnLevel(b.levelChange)
		b.Listeners.stateChange() // the level may have changed before
		p.Pressure.OnShortage(func(x pressure.Shortage) bool { return b.Server.Shed(time.Now(), x) })
	}
	b.Listeners.limits = listener.NewLimits(cfg.Listeners.MaxTotal, cfg.Listeners.MaxPerIP)
	b.Listeners.limits.CountDescriptors(pressure.OpenDescriptors)
	b.Listeners.lastListeners.Store(new([]metric.ListenerRow))
	gauges, slowSubscribers := b.gauges()
	b.Metrics.SlowSubscribers.Set(slowSubscribers)
	b.Catalogue = metric.NewCatalogue(b.Metrics, gauges)
	if err := b.Catalogue.Define(p.PluginMetrics); err != nil {
		return nil, err
	}
	b.Metrics.Listeners.Set(b.Listeners.listenerRows)
	b.Metrics.AlarmRows.Set(b.alarmRows)
	b.Metrics.Custom.OnOverflow = b.Listeners.stateChange
	b.apply(cfg)
	if err := b.SetHooks(nil); err != nil {
		return nil, err
	}
	if err := b.openNode(newServices(), b.NodeName(), false); err != nil {
		return nil, err
	}
	if err := b.Services.Set("core", fullQueuesService, Service{Run: announceFull, Serve: learnFull}); err != nil {
		return nil, err
	}
	b.Metrics.Spools.Set(b.Services.spoolRows)
	b.Metrics.Resources.Set(func() []metric.ResourceRow { return b.resourceRows(gauges) })
	b.Metrics.Members.Set(func() []metric.MemberRow { // a cluster replaces it
		return []metric.MemberRow{metric.NewMemberRow(b.NodeName(), b.NodeName(), 1, 1)}
	})
	b.background.Go(b.watchSpools)
	b.checkClock(kept)
	b.background.Go(b.purge)
	b.history = history.New(b.Catalogue)
	go b.Listeners.watchCertificates()
	go b.watch()
	go b.watchTenants()
	return b, nil
}

// clusterBytes is about the memory that a node of a cluster needs for etcd, replicas and the buffers of its links.
const clusterBytes = 96 << 20

// compose returns a broker with its store, registry, routing table and server. host is nil, except for a node that has failed over.
// All that such a node shares with its host is taken here, and what it copies in Failovers.follow.
func compose(cfg *Config, p Parts, metrics *metric.Broker, host *Broker) (*Broker, error) {
	w, tenants, failedOver := new(pendingCommits), new(tenancy.Accounts), host != nil
	if failedOver {
		tenants = host.Tenants
	}
	p.Store = diskGuard{commitMeter{storeTimer{p.Store, metrics, p.Alarms, w}, tenants}, p.Pressure, metrics}
	b := &Broker{Version: p.Version, Log: p.Log, Store: p.Store, Engine: p.Engine, Keys: p.Keys, Pressure: p.Pressure,
		Alarms: p.Alarms, shared: p.Shared, alarmNames: p.AlarmNames, Metrics: metrics, pendingCommits: w, started: time.Now(),
		serving: make(chan struct{}), stopping: make(chan struct{})}
	b.config.Store(cfg)
	b.Failovers.host = b
	b.Tenants, host = tenants, cmp.Or(host, b)
	b.Ledger = &ledger.Ledger{IsTenant: func(mountpoint string) bool { return b.Tenants.Of(mountpoint) != nil },
		DiskRoom:    func(mountpoint string) int64 { return p.Pressure.DiskRoom(b.diskClass(mountpoint)) },
		ShortDisk:   func(mountpoint string) (free, minFree int64) { return p.Pressure.ShortDiskFor(b.diskClass(mountpoint)) },
		Replaceable: p.Pressure.Replaceable}
	if !failedOver {
		b.Tenants.AbsentNodes, b.Tenants.DiskRest, b.Tenants.ProcessorTime = b.Ledger.AbsentNodes, p.Pressure.DiskRest, p.Pressure.ProcessorTime
		b.Tenants.DefaultReceivers = p.Pressure.TenantReceivers
		p.Pressure.SetQuotas(b.quotas)
	}
	clustered := func() bool { return failedOver || p.Shared != nil && p.Shared.Clustered() }
	b.Ledger.MaxMemory = func(mountpoint string) int64 { return b.Tenants.Of(mountpoint).Limits().Memory }
	b.Ledger.TotalMaxMemory = b.Tenants.TotalMaxMemory
	b.Ledger.Hosted = b.Failovers.tenantMemory
	b.Ledger.LimitTenants(func() int64 {
		_, limit := p.Pressure.Memory()
		if clustered() {
			limit -= min(clusterBytes, limit/3)
		}
		return limit
	})
	if clustered() {
		b.Ledger.LimitReplicated()
		p.Pressure.SetClustered()
	}
	chain := host.chain.Load
	b.Router = router.New(b.Metrics, cfg.Sessions.Overlapping == "each", p.Pressure.MaxRetained)
	b.Router.Retained().ChargeTo(b.Ledger, ledger.Budget{Free: p.Pressure.RoomForRetained,
		Exempt:      func(mountpoint string, n int64) bool { return b.Server.Protects(mountpoint, n) },
		TenantLimit: func(mountpoint string) int64 { return b.Tenants.Of(mountpoint).Limits().RetainedBytes }})
	b.drops = &dropLog{log: p.Log.With("area", "clients"), peer: b.peerOf}
	b.Server = &conn.Server{Router: b.Router, Store: p.Store, StoreReader: p.Store, Metrics: b.Metrics, Log: p.Log.With("area", "clients"),
		Settings: &b.settings, Chain: chain, Pressure: p.Pressure, Tenants: b.Tenants, Reauthorize: b.reauthorizeClient,
		GrantsChanged: b.grantsChanged, Listeners: func() []*hook.ListenerInfo { return host.Listeners.infos() }}
	if s := b.Server; failedOver {
		s.Process, s.Spans, s.Admission = host.Server.Process, host.Server.Spans, host.Server.Admission
	} else {
		s.Process, s.Spans = new(conn.Process), new(span.Hub)
	}
	b.Router.AdmitDerived, b.Router.MaxReceivers = b.Server.AdmitDerived, b.Tenants.MaxReceivers
	b.Router.Account = b.Tenants.Of
	b.Registry = registry.New(registry.Deps{
		Store: p.Store, Metrics: b.Metrics, Chain: chain, Tenants: b.Tenants, Ledger: b.Ledger,
		Unsubscribe: func(c *registry.Client, sub mqtt.Subscription) {
			b.Router.Unsubscribe(c.Key().Mountpoint, sub, c)
		},
		Publish: b.Server.PublishWill, SuppressWills: func() bool { return b.settings.Load().Session.SuppressTakeover },
		MightReceive:   host.mightReceive,
		OnDrop:         b.dropped,
		HighMemory:     func() bool { return p.Pressure.Level() >= pressure.High },
		QueueRoom:      func(mountpoint string) int64 { return p.Pressure.QueueRoom(b.diskClass(mountpoint)) },
		DiskIsReserved: func() bool { return p.Pressure.DiskRoom(pressure.NoQuota) >= 0 },
		SessionRoom:    p.Pressure.SessionRoom,
		Memory:         p.Pressure.SessionMemory,
		Pace:           b.Server.Pace,
		Redistribute:   b.redistribute,
		Members:        b.members,
		MayPostpone:    b.Router.MayPostpone,
		HasConnected:   b.Router.HasConnected,
		Subscribes:     func(c *registry.Client, m *mqtt.Message) bool { return b.Router.Subscribes(c, m) },
	})
	b.Server.Registry, b.Router.Postpone = b.Registry, b.Registry.Postpone
	b.Server.ChargeTo(b.Ledger)
	if p.Shared != nil && p.Shared.Clustered() {
		b.Server.Admission = conn.NewAdmission(p.Shared.Blank)
	}
	b.Listeners = &Listeners{log: p.Log, alarms: p.Alarms, metrics: metrics, engine: p.Engine, server: b.Server,
		sockets: p.Sockets, parse: p.ParseListeners, hostNames: b.HostNames, config: &b.config, chain: &b.chain,
		stopping: b.stopping, mu: &b.mu, certificatesChanged: make(chan struct{}, 1), stateChanged: make(chan struct{}, 1)}
	return b, b.prepareStart()
}

// Open opens the configured listeners for clients, and starts recording the history of metrics. It
// returns the listeners' parts of the ready line, such as "tcp.default=127.0.0.1:1883". After an error
// no listener is open.
func (b *Broker) Open() (ready []string, err error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if ready, err = b.Listeners.openConfigured(); err != nil {
		return nil, err
	}
	b.background.Go(func() { b.history.Run(b.stopping) })
	return ready, nil
}

// redistribute implements registry.Deps.
func (b *Broker) redistribute(now time.Time, from *registry.Client, postpone router.Postpone, items []mqtt.Queued,
	sb *store.Batch) (left []mqtt.Queued, flush func()) {
	left, dirty := b.Router.Redistribute(now, from.Key().Mountpoint, from, postpone, items, sb)
	return left, func() {
		for _, s := range dirty {
			s.Flush(now)
		}
	}
}

// members implements registry.Deps.
func (b *Broker) members(mountpoint string, share mqtt.Share) (list []*registry.Client) {
	b.Router.Members(mountpoint, share, func(s router.Subscriber) {
		if c, ok := s.(*registry.Client); ok {
			list = append(list, c)
		}
	})
	return list
}

// apply applies the settings that take effect for new connections.
func (b *Broker) apply(cfg *Config) {
	b.Metrics.Custom.SetLimit(cfg.Metrics.MaxSeries)
	whenFull, _ := tenancy.ParseWhenFull(cfg.Sessions.WhenFull)
	b.Tenants.SetWhenFull(whenFull)
	b.applyToNode(cfg)
	b.Failovers.follow()
}

// applyToNode is the part of apply that each node of a process needs.
func (b *Broker) applyToNode(cfg *Config) {
	b.config.Store(cfg)
	policy, _ := router.ParsePolicy(cfg.Sessions.SharePolicy)
	b.Router.SetPolicy(policy)
	b.Router.SetStrategies(cfg.shareStrategies())
	sessions := cfg.Sessions.Config
	if most := value.ByteSize(b.Pressure.Packets().Publish); most > 0 {
		sessions.MaxPacketSize, sessions.MaxConnectSize = min(sessions.MaxPacketSize, most), min(sessions.MaxConnectSize, most)
		if sessions.MaxMessageSize > most {
			sessions.MaxMessageSize = 0
		}
	}
	b.settings.Store(&conn.Settings{Session: &sessions, AllowAnonymous: cfg.Access.AllowAnonymous, IgnoreRefusedWill: !cfg.Access.RefuseWill,
		CheckUsernames:   cfg.Access.CheckUsernames,
		HideBadPassword:  cfg.Compatibility == "mosquitto",
		ShareConnections: cfg.Listeners.Share, ConnectTimeout: cfg.Listeners.ConnectTimeout, AutoSubscribe: cfg.autoSubscriptions(),
		RefusalMemory: cfg.Access.RefusalMemory})
}

// Go runs f in a goroutine that Stop waits for before it closes the store.
func (b *Broker) Go(f func()) { b.finishing.Go(f) }

// Config returns the active configuration, which the caller must not change.
func (b *Broker) Config() *Config { return b.config.Load() }

// Settings returns the settings that new connections get, which the caller must not change.
func (b *Broker) Settings() *conn.Settings { return b.settings.Load() }

// OfflineLimits returns the queue limits of offline clients.
func (b *Broker) OfflineLimits() queue.Limits { return b.settings.Load().Session.OfflineLimits() }

// NodeName returns the name of this node.
func (b *Broker) NodeName() string { return b.Config().NodeName.String() }

// RequestRate returns the HTTP requests per second that one address may send. 0 is unlimited.
func (b *Broker) RequestRate() int { return b.Config().Admin.RateLimit }

// HostNames returns the host names under which HTTP requests need no API key.
func (b *Broker) HostNames() []string {
	cfg := b.Config()
	_, host, _ := strings.Cut(cfg.NodeName.String(), "@")
	names := append([]string{host}, cfg.Admin.Hosts...)
	if name, err := os.Hostname(); err == nil {
		names = append(names, name)
	}
	return names
}

// Started returns the time at which New was called.
func (b *Broker) Started() time.Time { return b.started }

// Ready returns the reasons why the broker is not ready, nil if it is ready.
func (b *Broker) Ready() []string {
	if b.ready.Load() {
		return slices.Concat(b.storeProblems(), b.clusterProblems(), b.memoryProblems())
	}
	if !b.start.gate.Opened() {
		return []string{fmt.Sprintf("starting: %d persistent sessions restored so far", b.start.restored.Load())}
	}
	if stage := b.stage.Load(); stage != nil {
		return []string{*stage}
	}
	return []string{"starting"}
}

// Stage sets the reason that Ready returns between the restoring of sessions and SetReady, such as
// "starting: waiting for etcd".
func (b *Broker) Stage(text string) { b.stage.Store(&text) }

// clusterProblems returns the reason why the cluster admits no connections, if there is one.
func (b *Broker) clusterProblems() []string {
	if b.Server.Permits != nil {
		if err := b.Server.Permits(packet.TypeConnect); err != nil {
			return []string{"connections are refused: " + err.Error()}
		}
	}
	if err := b.Server.LeaseErr(); err != nil {
		return []string{"QoS 1 and 2 messages are not acknowledged: " + err.Error()}
	}
	return nil
}

// memoryProblems returns the reason why memory admits no connections, if there is one.
func (b *Broker) memoryProblems() []string {
	if b.Pressure.Level() < pressure.Full {
		return nil
	}
	used, limit := b.Pressure.Memory()
	return []string{fmt.Sprintf("connections are refused: %d of %d MB of memory_limit are in use", used>>20, limit>>20)}
}

// storeProblems returns the reasons why persistent data cannot be stored, if there are any.
func (b *Broker) storeProblems() (why []string) {
	for _, a := range b.Alarms.Active() {
		if a.Name == alarm.StoreFailing || a.Name == alarm.DiskLow {
			why = append(why, a.Name.String()+": "+a.Text)
		}
	}
	if err := b.Store.Refuses(true); err != nil && why == nil { // the cause is on other machines
		why = append(why, "cannot commit: "+err.Error())
	}
	return why
}

// maxLinger is how long a stop waits for a client to read its last packets and to close its side.
const maxLinger = time.Second

// Stop ends the broker. It closes the listeners, disconnects clients with ServerShuttingDown, and
// commits persistent data. After limit it returns an error if work is left, and earlier if that is a tenant's (see WithTenantLimit). Clients
// that do not close their side take at most a quarter of limit.
//
// Spec: MQTT 5.0 §3.14 (0x8B).
func (b *Broker) Stop(limit time.Duration) error {
	ctx, cancel := b.WithTenantLimit(context.Background(), limit)
	defer cancel()
	return b.stop(ctx, limit, func(now time.Time) { b.Registry.DisconnectAll(now, mqtt.ServerShuttingDown) })
}

// Abandon ends the broker as a crash would, but within limit and with all its goroutines. Connections
// close without a DISCONNECT, no will is published for that, and the store keeps their sessions as they
// are: the next broker on that store resumes them and publishes the wills that are due. If a tenant is
// busy for its part of limit, Abandon returns ErrTenantBusy; the caller must then fence the store.
func (b *Broker) Abandon(limit time.Duration) error {
	ctx, cancel := b.limitTenants(context.Background(), limit)
	defer cancel()
	return b.stop(ctx, limit, func(time.Time) { b.Registry.Abandon() })
}

// stop implements Stop and Abandon. end is called once no client can connect any longer.
func (b *Broker) stop(ctx context.Context, limit time.Duration, end func(now time.Time)) error {
	b.Stage("stopping")
	b.ready.Store(false)
	b.start.fail(errShutdown)
	b.Node.update(func() { b.Node.stopped = true })
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, d := range b.Listeners.all {
		d.close()
	}
	b.Engine.LimitLinger(min(maxLinger, limit/4))
	if b.Cluster != nil {
		b.Cluster.Stopping()
	}
	now := time.Now()
	done := make(chan error, 1)
	go func() {
		end(now)
		b.Server.WaitResponses(min(maxLinger, limit/4))
		b.closeEngine(limit / 2)
		b.Server.Wait()
		b.Registry.AwaitLeaving(now.Add(limit * 3 / 4))
		close(b.stopping)
		b.background.Wait()
		b.Registry.Close()
		if b.Drained != nil {
			b.Drained()
		}
		b.finishing.Wait()
		forEvents := limit / 4
		if len(b.Tenants.All()) > 0 {
			forEvents = limit / tenantStopShare
		}
		b.Registry.Lifecycle.Close(forEvents)
		b.drops.flush()
		if b.Cluster != nil {
			b.Cluster.Close()
		}
		b.Node.spools.Close()
		err := b.Store.Close()
		if b.closed != nil {
			b.closed()
		}
		done <- err
	}()
	return b.awaitStop(ctx, done, limit)
}

// A tenant decides how long its messages and wills take, and no tenant is served until the node has restarted or failed over. So each
// phase of a stop waits for the work of tenants for one tenantStopShare of its limit, measured in samples.
const (
	tenantStopShare  = 8
	tenantStopSample = 20 * time.Millisecond
)

// ErrTenantBusy is the result of a Stop or Abandon that has committed the store, but not closed it.
var ErrTenantBusy = errors.New("the messages or wills of a tenant take too long")

// WithTenantLimit returns the context for a phase of a stop with a limit. If Exits is set, it ends when tenants have been busy for
// their part of that; its cause then wraps ErrTenantBusy.
func (b *Broker) WithTenantLimit(parent context.Context, limit time.Duration) (context.Context, func()) {
	if !b.Exits {
		return context.WithCancel(parent)
	}
	return b.limitTenants(parent, limit)
}

// limitTenants is WithTenantLimit, whatever Exits says.
func (b *Broker) limitTenants(parent context.Context, limit time.Duration) (context.Context, func()) {
	ctx, cancel := context.WithCancelCause(parent)
	go func() {
		var waited time.Duration
		for last := time.Now(); retry.Sleep(ctx, tenantStopSample); last = time.Now() {
			tenant, busy := b.busyTenant()
			if busy {
				waited += time.Since(last)
			}
			if waited > limit/tenantStopShare {
				cancel(fmt.Errorf("%w: the tenant %q is still busy after %s", ErrTenantBusy, tenant, limit/tenantStopShare))
			}
		}
	}()
	return ctx, func() { cancel(nil) }
}

// awaitStop returns the result of a stop, or an error after limit or when ctx ends. The process must then exit or fence the store: as after a crash, the
// store has all acknowledged messages, and the stored wills that are not published yet.
func (b *Broker) awaitStop(ctx context.Context, done <-chan error, limit time.Duration) error {
	late, committed := time.After(limit), make(chan error, 1)
	defer context.AfterFunc(ctx, func() {
		final := store.Batch{Sync: true}
		final.Submit(b.Store, func(err error) { committed <- cmp.Or(err, context.Cause(ctx)) })
	})()
	select {
	case err := <-done:
		return err
	case err := <-committed:
		return err
	case <-late:
		return fmt.Errorf("broker: did not stop within shutdown_timeout = %s", limit)
	}
}

// busyTenant returns a tenant whose packets, messages or wills are being processed, or whose service is slow to end.
func (b *Broker) busyTenant() (mountpoint string, found bool) {
	for mountpoint, a := range b.Tenants.All() {
		if len(a.Processors) > 0 || a.WaitingWills.Load() > 0 || b.Router.IsRouting(mountpoint) {
			return mountpoint, true
		}
	}
	for _, mountpoint := range b.Services.ending() {
		if b.Tenants.Of(mountpoint) != nil {
			return mountpoint, true
		}
	}
	return "", false
}

// closeEngine closes all connections. It returns after limit even if some are still open, such as
// TLS clients that do not read. Those have no data to store.
func (b *Broker) closeEngine(limit time.Duration) {
	closed := make(chan struct{})
	go func() {
		b.Engine.Close(errShutdown)
		close(closed)
	}()
	select {
	case <-closed:
	case <-time.After(limit):
		b.Log.Warn("connections were still open when the broker stopped", "waited", limit)
	}
}

// NewEngine returns the engine for Parts. It uses epoll for plain TCP and Unix sockets where the
// system supports it, and a goroutine per connection otherwise. linger is that of
// engine.Conn.Close, 0 for the engines' default. panicked is called after a panic in a connection.
func NewEngine(linger time.Duration, panicked func(err error, stack []byte)) engine.Engine {
	return epoll.New(epoll.Options{
		Other:  goroutine.New(goroutine.Options{Linger: linger, Panicked: panicked}),
		Linger: linger, Panicked: panicked,
	})
}
