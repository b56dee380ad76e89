package ban

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/lunemq/lunemq/broker"
	"github.com/lunemq/lunemq/broker/hook"
	"github.com/lunemq/lunemq/broker/limits/fair"
	"github.com/lunemq/lunemq/broker/limits/ledger"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/retry"
	"github.com/lunemq/lunemq/broker/shared"
	"github.com/lunemq/lunemq/conf"
)

// Config has the settings of the plugin ban. Immutable.
type Config struct {
	_ struct{} `doc:"Bans"`

	MaxConnects int           `key:"ban.flapping.max_connects" default:"0" range:"0..1000000" unit:"connections" reload:"live" doc:"Ban a client that connects to this node more often than this within ban.flapping.window. Only successful logins count. 0 = no automatic bans."`
	Window      time.Duration `key:"ban.flapping.window" default:"60" unit:"s" range:"1..1d" reload:"live" doc:"Time in which the connections of a client are counted, from its first one."`
	Duration    time.Duration `key:"ban.flapping.duration" default:"300" unit:"s" range:"1..30d" reload:"live" doc:"How long a flapping client is banned."`
}

// collection is the name of the shared records.
const collection = "bans"

// Plugin returns the plugin ban.
func Plugin() broker.Plugin { return new(plugin) }

type plugin struct {
	run     atomic.Pointer[running] // nil while the plugin is off
	metrics metrics
}

// running is the state of the plugin from one Start to its Stop. It has the hooks.
type running struct {
	host      *broker.Host
	metrics   *metrics
	records   *shared.Collection
	meter     *broker.RecordMeter
	queued    fair.Pool    // the places in scripted
	automatic *ledger.Pool // the memory of automatic bans in tenants
	config    atomic.Pointer[Config]

	bans     index
	connects connects
	scripted scriptQueue

	// Signals for the goroutines; each holds one.
	added   chan struct{} // connected clients may be banned now
	changed chan struct{} // metrics and alarms are out of date
	tasks   sync.WaitGroup
}

var errOff = errors.New("the plugin ban is off; set plugins.ban = on")

func (*plugin) Name() string           { return "ban" }
func (*plugin) EnabledByDefault() bool { return true }

func (*plugin) Settings() []any {
	return []any{&Config{}, conf.CrossCheck(func(cfg *conf.Result, report func(key, text, remedy string)) {
		if conf.Section[Config](cfg).MaxConnects > 0 {
			broker.WarnDisabled(cfg, "ban", []string{"ban.flapping.max_connects"}, report)
		}
	})}
}

func (p *plugin) Start(ctx context.Context, host *broker.Host) error {
	r := &running{host: host, metrics: &p.metrics, records: host.Shared(collection), added: make(chan struct{}, 1),
		changed: make(chan struct{}, 1), scripted: scriptQueue{ready: make(chan struct{}, 1), written: map[target][]state{}}}
	r.config.Store(conf.Section[Config](host.Config()))
	r.meter = host.MeterRecords(ctx, collection, 32, recordCost)
	places := host.Ledger().Pool(ledger.Budget{Name: "bans_queued", Resource: ledger.Slots, Limit: func() int64 { return maxQueued }})
	places.ReleaseAll() // of changes that the last run has not stored
	r.queued = host.TenantsOf(places)
	r.automatic = host.MemoryPool("bans_automatic", 32)
	r.records.Watch(ctx, r.apply)
	r.tasks.Go(func() { r.disconnectBanned(ctx) })
	r.tasks.Go(func() { r.report(ctx) })
	host.OnReady(ctx, func() { host.Go(func() { r.store(ctx) }) })
	p.run.Store(r)
	return nil
}

func (p *plugin) Reload(context.Context) error {
	r := p.run.Load()
	r.config.Store(conf.Section[Config](r.host.Config()))
	return nil
}

func (p *plugin) Stop(context.Context) error {
	r := p.run.Swap(nil)
	r.tasks.Wait()
	r.automatic.ReleaseAll()
	r.host.Alarms.Clear(AlarmFlapping, "")
	p.metrics.active.Update(0)
	return nil
}

func (p *plugin) Hooks() hook.Plugin {
	r := p.run.Load()
	flapping := r.config.Load().MaxConnects > 0
	return hook.Plugin{Hooks: r, Has: func(string) bool { return flapping }, Admit: r.admit}
}

func (r *running) admit(c *hook.Client) hook.Verdict {
	b := r.bans.match(c)
	if b == nil {
		return hook.Accept
	}
	v := hook.Verdict{Decision: hook.Deny, Code: mqtt.Banned, File: b.target.String(), Reason: "banned " + b.end(), ReasonString: "banned " + b.end()}
	if b.Reason != "" { // for the operator only
		v.Reason += ": " + b.Reason
	}
	return v
}

// apply updates the index after a change of the records. It adds first, so a ban that is replaced never lapses.
func (r *running) apply(e shared.Event) {
	added := false
	for c := range e.Changes {
		if b := parseRecord(c.Key, c.New); b != nil && !c.Deleted {
			r.enforce(b)
			added = true
		}
	}
	for c := range e.Changes {
		if !c.Deleted {
			continue
		}
		if b := parseRecord(c.Key, c.Old); b != nil {
			r.bans.remove(b.target, b.same)
		}
	}
	if added {
		signal(r.added)
	}
	signal(r.changed)
}

// enforce activates a ban. Connected clients that it matches get no further message, even before they are disconnected.
func (r *running) enforce(b *ban) {
	r.bans.add(b)
	r.host.PermissionsChanged(hook.Scope{Everyone: !b.scoped, Mountpoint: b.mountpoint})
}

// signal wakes the goroutine that waits for c, without blocking.
func signal(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

// recheckPause is the least time between two passes over the clients, so that a stream of bans does not keep a processor busy.
const recheckPause = 200 * time.Millisecond

// disconnectBanned closes the connections that new bans match.
func (r *running) disconnectBanned(ctx context.Context) {
	for first := true; ; first = false {
		select {
		case <-ctx.Done():
			return
		case <-r.added:
		}
		if first && !r.awaitHooks(ctx) {
			return
		}
		r.metrics.disconnected.Inc(int64(r.host.RecheckAdmission()))
		if !retry.Sleep(ctx, recheckPause) {
			return
		}
	}
}

// awaitHooks waits until the broker asks this plugin. If it is enabled at run time, that is only after Start.
func (r *running) awaitHooks(ctx context.Context) bool {
	applied := make(chan struct{})
	r.host.Go(func() { // not among the tasks: Stop waits for those, and ApplyHooks waits for Stop
		r.host.ApplyHooks()
		close(applied)
	})
	select {
	case <-applied:
		return true
	case <-ctx.Done():
		return false
	}
}
