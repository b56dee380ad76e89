package ldap

import (
	"context"
	"sync"
	"sync/atomic"

	"github.com/lunemq/lunemq/broker"
	"github.com/lunemq/lunemq/broker/admin/diagnose"
	"github.com/lunemq/lunemq/broker/hook"
	"github.com/lunemq/lunemq/conf"
)

// Plugin returns the plugin ldap.
func Plugin() broker.Plugin { return new(plugin) }

type plugin struct {
	host      *broker.Host
	directory atomic.Pointer[directory] // it stays after Stop, for hooks that still run
	stop      func()                    // closes the directory; nil while the plugin is off
	metrics   metrics
}

func (*plugin) Name() string { return "ldap" }

func (*plugin) Settings() []any { return []any{&Config{}, conf.CrossCheck(warnUnused)} }

func (p *plugin) Start(ctx context.Context, host *broker.Host) error {
	p.host = host
	if err := p.Validate(host.Config()); err != nil {
		return err
	}
	return p.Reload(ctx)
}

// Validate implements broker.Validator.
func (p *plugin) Validate(next *conf.Result) error {
	cfg := conf.Section[Config](next)
	if p.stop != nil && cfg.equal(p.directory.Load().config) {
		return nil
	}
	_, err := cfg.security("")
	return err
}

// Reload keeps the connections unless a setting of the plugin has changed.
func (p *plugin) Reload(ctx context.Context) error {
	cfg := conf.Section[Config](p.host.Config())
	if p.stop != nil && cfg.equal(p.directory.Load().config) {
		return nil
	}
	d := newDirectory(cfg, p.host.Alarms)
	if p.stop != nil {
		p.stop()
	}
	p.directory.Store(d)
	ctx, cancel := context.WithCancel(ctx)
	p.stop = func() {
		cancel()
		d.close()
	}
	for _, s := range d.servers {
		p.host.Go(func() { d.monitor(ctx, s) })
	}
	return nil
}

func (p *plugin) Stop(context.Context) error {
	p.stop()
	p.stop = nil
	return nil
}

func (p *plugin) Hooks() hook.Plugin {
	return hook.Plugin{Hooks: p, Blocks: func(string) bool { return true }, DryRun: func() any { return dryRun{} },
		Unbound: true, NoUsers: func(string) bool { return len(p.directory.Load().servers) == 0 }}
}

// Check reads the TLS files.
func (*plugin) Check(cfg *conf.Result) []error {
	if _, err := conf.Section[Config](cfg).security(""); err != nil {
		return []error{err}
	}
	return nil
}

// warnUnused warns of settings that have no effect.
func warnUnused(cfg *conf.Result, report func(key, text, remedy string)) {
	c := conf.Section[Config](cfg)
	switch on := broker.Enabled(cfg, "ldap"); {
	case !on && len(c.URLs) > 0:
		broker.WarnDisabled(cfg, "ldap", []string{"ldap.url"}, report)
	case on && len(c.URLs) == 0:
		report("plugins.ldap", "the plugin ldap has no server, so it accepts no user", "set ldap.url and ldap.base_dn")
	case on && c.GroupBaseDN != "" && !broker.Enabled(cfg, "users"):
		report("ldap.group_base_dn", "the plugin users is off, so the roles of groups have no effect", "set plugins.users = on")
	}
}

// Examine connects to each server, binds as ldap.bind_dn, and looks for the base entries.
func (*plugin) Examine(ctx context.Context, cfg *conf.Result) []diagnose.Finding {
	d := newDirectory(conf.Section[Config](cfg), nil)
	defer d.close()
	found := make([]diagnose.Finding, len(d.servers))
	var all sync.WaitGroup
	for i, s := range d.servers {
		all.Go(func() {
			f := diagnose.Finding{Check: "servers", What: s.url, Text: "answers searches in " + d.config.BaseDN}
			if err := s.probe(ctx, d.config); err != nil {
				f.State, f.Text, f.Remedy = diagnose.Bad, err.Error(), "start the server, or correct the ldap settings: its users cannot log in"
			}
			found[i] = f
		})
	}
	all.Wait()
	return found
}
