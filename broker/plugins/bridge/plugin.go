package bridge

import (
	"context"
	"fmt"
	"sync/atomic"

	"github.com/lunemq/lunemq/broker"
	"github.com/lunemq/lunemq/broker/admin"
	"github.com/lunemq/lunemq/broker/admin/diagnose"
	"github.com/lunemq/lunemq/broker/hook"
	"github.com/lunemq/lunemq/conf"
	"github.com/lunemq/lunemq/telemetry/metric"
)

// Plugin returns the plugin bridge.
func Plugin() broker.Plugin { return new(plugin) }

type plugin struct {
	host    *broker.Host
	bridges atomic.Pointer[Bridges] // nil while the plugin is off
	rows    metric.Rows[Row]
}

func (*plugin) Name() string    { return "bridge" }
func (*plugin) Settings() []any { return []any{&Config{}, conf.CrossCheck(warnDisabled)} }

func (p *plugin) Start(_ context.Context, host *broker.Host) error {
	all := New(host, Timing{})
	if err := all.Configure(conf.Section[Config](host.Config())); err != nil {
		return err
	}
	p.rows.Set(all.Rows)
	p.host = host
	p.bridges.Store(all)
	return nil
}

// Validate implements broker.Validator.
func (p *plugin) Validate(next *conf.Result) error {
	for _, spec := range conf.Section[Config](next).Specs() {
		for _, c := range p.bridges.Load().newBridge(spec).spools() {
			if err := c.Check(); err != nil {
				return fmt.Errorf("bridge %s: %w", spec.Name, err)
			}
		}
	}
	return nil
}

func (p *plugin) Reload(context.Context) error {
	return p.bridges.Load().Configure(conf.Section[Config](p.host.Config()))
}

func (p *plugin) Hooks() hook.Plugin { return hook.Plugin{Hooks: p.bridges.Load(), OwnTopics: true} }

func (p *plugin) Stop(context.Context) error {
	p.bridges.Swap(nil).Close()
	return nil
}

func (p *plugin) Commands(*broker.Host) []admin.Command { return Commands(p.bridges.Load) }

func (*plugin) Check(cfg *conf.Result) []error { return conf.Section[Config](cfg).CheckFiles() }

func (p *plugin) ChangeWarnings(before, after *conf.Result) []string {
	var known []error
	if broker.Enabled(before, p.Name()) {
		known = p.Check(before)
	}
	return broker.NewErrors(known, p.Check(after))
}

func (p *plugin) Examine(ctx context.Context, cfg *conf.Result) []diagnose.Finding {
	found := Examine(ctx, conf.Section[Config](cfg))
	if running := p.bridges.Load(); running != nil {
		AddErrors(found, running.Rows())
	}
	return found
}

// warnDisabled warns of bridges while the plugin is off.
func warnDisabled(cfg *conf.Result, report func(key, text, remedy string)) {
	var keys []string
	for name := range conf.Section[Config](cfg).TCP {
		keys = append(keys, "bridge.tcp."+name)
	}
	for name := range conf.Section[Config](cfg).SSL {
		keys = append(keys, "bridge.ssl."+name)
	}
	broker.WarnDisabled(cfg, "bridge", keys, report)
}

// DefaultPriority puts the plugin before scripts, which could otherwise refuse or rewrite the requests of loop detection.
func (*plugin) DefaultPriority() int { return 1 }

// OptionalInVerneMQ implements broker.VerneMQOptional.
func (*plugin) OptionalInVerneMQ() {}
