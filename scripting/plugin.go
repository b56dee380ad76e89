package scripting

import (
	"context"
	"log/slog"
	"path/filepath"
	"sync/atomic"
	"time"

	"github.com/lunemq/lunemq/broker"
	"github.com/lunemq/lunemq/broker/admin"
	"github.com/lunemq/lunemq/broker/hook"
	"github.com/lunemq/lunemq/broker/mqtt/sparkplug"
	"github.com/lunemq/lunemq/conf"
	"github.com/lunemq/lunemq/scripting/engine"
	"github.com/lunemq/lunemq/scripting/lua/authcache"
	"github.com/lunemq/lunemq/scripting/lua/luaconv"
	"github.com/lunemq/lunemq/scripting/lua/lualib"
	"github.com/lunemq/lunemq/scripting/resources"
	"github.com/lunemq/lunemq/telemetry/alarm"
	"github.com/lunemq/lunemq/telemetry/metric"
)

// Driver makes a database available to scripts.
type Driver struct {
	Module   string // name of the library in scripts: "postgres"
	Prefix   string // of its settings, which include host and port: "script.postgres"
	Settings any    // pointer to the struct of its settings
	// Open returns the driver for a configuration. It does not connect.
	Open func(cfg *conf.Result) lualib.Database
	// Probe is a call of the library, with the pool "p", that succeeds after a login. doctor runs it.
	Probe string
}

// Plugin returns the plugin lua. Scripts that use a database without a driver get an error.
func Plugin(drivers ...Driver) broker.Plugin { return &plugin{drivers: drivers} }

type plugin struct {
	drivers []Driver
	metrics engine.Metrics
	stats   resources.Stats
	engine  atomic.Pointer[engine.Engine] // nil while the plugin is off

	tenants tenantLimits

	host      *broker.Host
	libraries *lualib.Host     // nil while the plugin is off
	resources *resources.Host  // it outlives the engine, whose on_stop may still run when the next one starts
	kv        *lualib.KV       // nil until the first start
	cache     *authcache.Cache // permissions that scripts gave to connected clients; it outlives the engine
}

func (*plugin) Name() string { return "lua" }

// Scripts are on and run first, so that a saved hook sees the requests that the ACL or the password check would allow.
func (*plugin) EnabledByDefault() bool { return true }
func (*plugin) DefaultPriority() int   { return 1 }
func (*plugin) OptionalInVerneMQ()     {}

// engineConfig returns the configuration of the engine.
func engineConfig(cfg *conf.Result) *engine.Config {
	c := *conf.Section[engine.Config](cfg)
	priority, _ := cfg.Get("plugins.lua.priority")
	c.VerneMQ = broker.Core(cfg).Compatibility == "vernemq"
	c.FirstByDefault = !c.VerneMQ && priority.Origin.Kind == conf.FromDefault
	return &c
}

func (p *plugin) Settings() []any {
	list := []any{&engine.Config{}, &lualib.Config{}, conf.CrossCheck(warnDisabled)}
	for _, d := range p.drivers {
		list = append(list, d.Settings)
	}
	return list
}

func (p *plugin) Metrics() []metric.Definition {
	return append(p.metrics.Definitions(), p.stats.Definitions()...)
}

func (*plugin) Alarms() []alarm.Name {
	return []alarm.Name{engine.AlarmFailed, engine.AlarmLimits, engine.AlarmFailing, engine.AlarmCallback, AlarmUnsaved,
		resources.AlarmWarning, resources.AlarmCritical}
}

func (p *plugin) Start(ctx context.Context, host *broker.Host) error {
	cfg := host.Config()
	kv, err := p.openKV(host)
	if err != nil {
		return err
	}
	libraries := p.newLibraries(host.Log, cfg, host)
	for _, other := range host.Program().Plugins {
		if bans, ok := other.(lualib.Bans); ok {
			libraries.Bans = bans
		}
		if births, ok := other.(sparkplug.Births); ok {
			libraries.Births = births
		}
	}
	libraries.KV = kv
	limitDatabases(host, libraries.Databases)
	if p.cache != nil {
		p.cache.Resume()
		libraries.Cache = p.cache
	} else {
		libraries.Cache.Tenants = host.TenantPool("script_auth_cache", 8)
	}
	p.tenants.configure(engineConfig(cfg))
	if p.resources == nil {
		p.host = host
		ready := make(chan struct{})
		host.OnReady(context.Background(), func() { close(ready) })
		p.resources = &resources.Host{Metrics: &host.Metrics.Custom, Alarms: host.Alarms, Stats: &p.stats, Now: time.Now, Ready: ready,
			Leader: host.Leader, Timers: p.tenants.timerPool(host), TimerBytes: p.tenants.timerBytes}
	}
	e, err := engine.Start(engineConfig(cfg), engine.Deps{Log: host.Log, Metrics: &p.metrics, Alarms: host.Alarms,
		Resources: p.resources, HookErrors: &host.Metrics.HookErrors, Host: libraries, CacheDir: compiledDir(cfg),
		Changed: host.HooksChanged, AwaitChain: host.AwaitHooks, Replaced: func() { host.ForgetRefusals() },
		Spans: host.Spans(), Notifications: host.TenantPool("script_notifications", 16), Calls: p.tenants.callPool(host),
		States: host.TenantPool("script_states", 8), Instances: host.TenantPool("script_instances", 8), SetAside: host.Ledger().SetAside,
		Checkpoints: checkpointPool(host), TimeSlice: host.TimeSlice, Backlogged: func(mountpoint string) bool { return host.Tenants().Of(mountpoint).Backlogged() }})
	if err != nil {
		libraries.Close()
		return err
	}
	p.libraries, p.cache = libraries, libraries.Cache
	p.engine.Store(e)
	host.Mirror(ctx, deployedCollection, applyDeployments(host, e))
	return nil
}

// Validate implements broker.Validator.
func (p *plugin) Validate(next *conf.Result) error {
	return p.engine.Load().Validate(engineConfig(next))
}

// Reload compiles scripts again if their databases have changed, since they open connection pools when they are loaded.
func (p *plugin) Reload(context.Context) error {
	cfg := p.host.Config()
	var changed []string
	for _, d := range p.drivers {
		if p.libraries.Databases[d.Module].Update(d.Open(cfg)) {
			changed = append(changed, d.Module)
		}
	}
	p.tenants.configure(engineConfig(cfg))
	return p.engine.Load().Configure(engineConfig(cfg), changed...)
}

func (p *plugin) Hooks() hook.Plugin { return p.engine.Load().Plugin() }

func (p *plugin) Stop(context.Context) error {
	libraries, finish := p.libraries, p.engine.Swap(nil).Shutdown()
	p.libraries = nil
	p.host.Go(func() { // scripts may take seconds to end
		finish()
		libraries.KV.Save()
		libraries.Close()
	})
	return nil
}

func (p *plugin) Commands(host *broker.Host) []admin.Command {
	list := engine.Commands(p.engine.Load)
	for i := range list {
		if run := list[i].Run; run != nil {
			list[i].Run = func(ctx context.Context, c *admin.Call) (admin.Result, error) {
				defer host.AwaitHooks() // what a command has loaded, or shows as loaded, is active when it returns
				return run(ctx, c)
			}
		}
		switch list[i].Path {
		case "script deploy", "script rollback":
			list[i].SocketOnly, list[i].Share = host.GuardLoginHook, p.share(host)
		case "script revert", "script undeploy", "script disable", "script enable":
			list[i].Share = p.share(host)
		}
	}
	return append(list, p.tryCommand(host), forgetCommand(host), stubsCommand())
}

// compiledDir returns the directory for compiled WebAssembly modules.
func compiledDir(cfg *conf.Result) string { return filepath.Join(broker.Core(cfg).DataDir, "wasm") }

// newLibraries returns the state that the libraries of all scripts share, which the caller must close. b is nil outside
// of a broker.
func (p *plugin) newLibraries(log *slog.Logger, cfg *conf.Result, b lualib.Broker) *lualib.Host {
	h := &lualib.Host{Log: log, Cache: authcache.New(), Broker: b, Config: *conf.Section[lualib.Config](cfg),
		Secrets: luaconv.NewObfuscation(conf.Section[engine.Config](cfg).Obfuscation.Reveal()), Databases: map[string]lualib.Database{}}
	sys, _ := cfg.Get("acl.wildcards_match_sys") // absent without the plugin acl
	h.Cache.WildcardsMatchSys = sys.Value == "on"
	for _, d := range p.drivers {
		h.Databases[d.Module] = d.Open(cfg)
	}
	return h
}
