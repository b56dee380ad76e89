package webhook

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/lunemq/lunemq/broker"
	"github.com/lunemq/lunemq/broker/admin"
	"github.com/lunemq/lunemq/broker/admin/diagnose"
	"github.com/lunemq/lunemq/broker/hook"
	"github.com/lunemq/lunemq/broker/limits/fair"
	"github.com/lunemq/lunemq/conf"
)

// Plugin returns the plugin webhooks.
func Plugin() broker.Plugin { return new(plugin) }

type plugin struct {
	host    *broker.Host
	engine  atomic.Pointer[Engine] // nil while the plugin is off
	edits   Edits                  // what commands have changed; it outlives the engine
	metrics Metrics

	persisting sync.Mutex // held by commands with --persist
}

func (*plugin) Name() string { return "webhooks" }

func (*plugin) Settings() []any {
	return []any{&Config{}, conf.CrossCheck(warnDisabled), conf.CrossCheck(warnUncheckedVersions)}
}

func (p *plugin) Start(ctx context.Context, host *broker.Host) error {
	decisions := host.MemoryPool("webhook_decisions", 16)
	e, err := Start(conf.Section[Config](host.Config()), Deps{Edits: &p.edits, Log: host.Log, Metrics: &p.metrics, Spans: host.Spans(),
		Notifications: host.TenantPool("webhook_notifications", 16), Cache: host.TenantPool("webhook_cache", 32),
		Decisions: host.TenantsOf(decisions), LargeDecisions: fair.All(decisions),
		Responses: fair.All(host.MemoryPool("webhook_responses", 16)), MemoryLimit: host.MemoryLimit,
		Alarms: host.Alarms, Changed: host.HooksChanged, VerneMQ: broker.Core(host.Config()).Compatibility == "vernemq"})
	if err == nil {
		p.host = host
		p.engine.Store(e)
		host.Mirror(ctx, sharedCollection, p.applyShared(ctx, host, e))
	}
	return err
}

// Validate implements broker.Validator.
func (p *plugin) Validate(next *conf.Result) error {
	if cfg := conf.Section[Config](next); needsNewClient(conf.Section[Config](p.host.Config()), cfg) {
		return cmp.Or(Check(cfg)...)
	}
	return nil
}

func (p *plugin) Reload(context.Context) error {
	return p.engine.Load().Configure(conf.Section[Config](p.host.Config()))
}

func (p *plugin) Hooks() hook.Plugin { return p.engine.Load().Plugin() }

func (p *plugin) Stop(context.Context) error {
	p.host.Go(p.engine.Swap(nil).End()) // sending the last notifications may take seconds
	return nil
}

// HasRegistrations implements broker.Registrar.
func (p *plugin) HasRegistrations() bool {
	e := p.engine.Load()
	if e == nil {
		return false
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	for name := range e.cfg.Hooks {
		if strings.HasPrefix(name, broker.RegisteredPrefix) {
			return true
		}
	}
	return e.deps.Edits != nil && len(e.deps.Edits.added) > 0
}

func (*plugin) Check(cfg *conf.Result) []error { return Check(conf.Section[Config](cfg)) }

// Authorizes tells the plugin doctor whether a webhook decides about topics.
func (*plugin) Authorizes(cfg *conf.Result) bool { return conf.Section[Config](cfg).Authorizes() }

// Examine connects to each endpoint, and reports hooks that have endpoints for one protocol version only.
func (p *plugin) Examine(ctx context.Context, cfg *conf.Result) []diagnose.Finding {
	at := map[string]bool{}
	for _, h := range conf.Section[Config](cfg).Hooks {
		at[h.Endpoint.Address()] = true
	}
	var servers []diagnose.Server
	for _, address := range slices.Sorted(maps.Keys(at)) {
		servers = append(servers, diagnose.Server{What: "webhooks at " + address, Address: address,
			Remedy: "start it, or fix webhooks.NAME.endpoint: clients that depend on it are refused"})
	}
	found := diagnose.CheckServers(ctx, servers)
	for _, g := range p.activeGaps(cfg) {
		found = append(found, diagnose.Finding{Check: "plugins", What: "webhooks", State: diagnose.Warning, Text: g.text(), Remedy: g.remedy()})
	}
	return found
}

// warnDisabled warns of webhooks while the plugin is off.
func warnDisabled(cfg *conf.Result, report func(key, text, remedy string)) {
	var keys []string
	for name := range conf.Section[Config](cfg).Hooks {
		keys = append(keys, "webhooks."+name+".endpoint")
	}
	broker.WarnDisabled(cfg, "webhooks", keys, report)
}

// Commands returns the commands for webhooks. With --persist they also change the runtime file.
func (p *plugin) Commands(host *broker.Host) []admin.Command {
	list := Commands(p.engine.Load)
	for i := range list {
		c := &list[i]
		run := c.Run
		c.Run = func(ctx context.Context, c *admin.Call) (admin.Result, error) {
			res, err := run(ctx, c)
			if err == nil {
				host.ApplyHooks()
			}
			return res, err
		}
		switch c.Path {
		case "webhooks register":
			c.Doc += "\n\nWithout --persist, the webhook is lost when the broker restarts."
			c.SocketOnly, c.Share = host.GuardLoginHook, share(host, true)
			c.AddPersist("keep it after a restart, in DATA_DIR/runtime.conf", persister{host, &p.persisting}.register)
			c.Run = p.warnAfter(host, c.Run)
		case "webhooks deregister":
			c.Doc += "\n\nA webhook defined in the configuration file returns after a restart."
			c.Share = share(host, false)
			c.AddPersist("remove it from DATA_DIR/runtime.conf as well", persister{host, &p.persisting}.deregister)
			c.Run = p.warnAfter(host, c.Run)
		}
	}
	return list
}

// persister implements the flag --persist.
type persister struct {
	host *broker.Host
	mu   *sync.Mutex
}

// register registers a webhook and, with --persist, adds it to the runtime file.
func (p persister) register(ctx context.Context, c *admin.Call, run admin.RunFunc) (admin.Result, error) {
	res, err := run(ctx, c)
	if err != nil || !c.Bool("persist", false) {
		return res, err
	}
	options, err := Options(c)
	if err != nil {
		return nil, err
	}
	hint := ""
	if !p.host.EnabledAfterRestart() {
		hint = "; the plugin will be disabled after a restart; to keep it enabled, run plugin enable --name=webhooks --persist"
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	key := ""
	for n := 1; ; n++ { // sorted by name, the new one comes last, as it does now
		key = fmt.Sprintf("webhooks.%s%03d", broker.RegisteredPrefix, n)
		if _, taken := p.host.Config().Get(key + ".hook"); !taken {
			break
		}
	}
	for i := range options {
		options[i] = key + "." + options[i]
	}
	if err := p.host.Persist(options...); err != nil {
		return nil, fmt.Errorf("the webhook is active, but will be lost at the next restart: %w", err)
	}
	return admin.Text("Done; saved as " + key + hint), nil
}

// deregister removes a webhook and, with --persist, its lines in the runtime file.
func (p persister) deregister(ctx context.Context, c *admin.Call, run admin.RunFunc) (admin.Result, error) {
	res, absent := run(ctx, c)
	if errors.Is(absent, admin.ErrUsage) || !c.Bool("persist", false) {
		return res, absent
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	kept, file, err := p.host.Persisted()
	if err != nil {
		return nil, err
	}
	forget := persistedSettings(kept, c)
	if forget == nil && absent != nil {
		return nil, absent
	}
	if forget == nil {
		return nil, fmt.Errorf("the webhook is removed until the next restart: it is not in %s; remove it from the configuration file as well", file)
	}
	return admin.Done, p.host.Forget(forget...)
}
