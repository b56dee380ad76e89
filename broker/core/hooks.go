package core

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/lunemq/lunemq/broker/hook"
	"github.com/lunemq/lunemq/broker/session/registry"
	"github.com/lunemq/lunemq/telemetry/metric"
)

// SetHooks replaces the hooks of the plugins, which are asked in the order of the list. After an error the
// previous hooks stay active.
func (b *Broker) SetHooks(list []hook.Plugin) error {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.buildChains(b.Config(), list)
}

// Chain returns the hooks of all plugins. A listener may use only some of them.
func (b *Broker) Chain() *hook.Chain { return b.chain.Load() }

// newChain returns a chain that logs and counts the panics of its hooks.
func (b *Broker) newChain(list []hook.Plugin) *hook.Chain {
	return hook.NewChain(list, func(plugin, point string, v any) {
		b.Metrics.HookErrors.Inc(1)
		b.Log.Error("plugin panicked", "plugin", plugin, "hook", point, "panic", fmt.Sprint(v))
	})
}

// PluginOrder returns the names of the enabled plugins, by priority and then by name.
func (c *Config) PluginOrder() (names []string) {
	for name, p := range c.Access.Plugins {
		if p.On {
			names = append(names, name)
		}
	}
	prio := func(n string) int {
		if v := c.Access.Plugins[n].Priority; v > 0 {
			return v
		}
		return 1 << 30
	}
	slices.SortFunc(names, func(a, b string) int {
		return cmp.Or(cmp.Compare(prio(a), prio(b)), cmp.Compare(a, b))
	})
	return names
}

// CheckHooks returns the error that SetHooks would.
func (b *Broker) CheckHooks(list []hook.Plugin) error {
	b.mu.Lock()
	defer b.mu.Unlock()
	_, err := b.listenerChains(b.newChain(list))
	return err
}

// listenerChains restricts a chain to the plugins of each listener. Called with b.mu held.
func (b *Broker) listenerChains(chain *hook.Chain) ([]*hook.Chain, error) {
	chains := make([]*hook.Chain, len(b.Listeners.all))
	for i, d := range b.Listeners.all {
		c, err := chain.Restrict(d.plugins)
		if err != nil {
			return nil, fmt.Errorf("broker: listener.%s: %w", d.name, err)
		}
		chains[i] = c
	}
	return chains, nil
}

// buildChains builds the chains of all listeners. Called with b.mu held.
func (b *Broker) buildChains(cfg *Config, list []hook.Plugin) error {
	list = slices.Clone(list)
	for i := range list {
		name := list[i].Name
		list[i].Stats = func(point string) *metric.HookRow { return b.Metrics.Hooks.Row(name, point) }
	}
	chain := b.newChain(list)
	chains, err := b.listenerChains(chain)
	if err != nil {
		return err
	}
	for i, d := range b.Listeners.all {
		d.chain.Store(chains[i])
	}
	before := b.chain.Swap(chain)
	b.Server.ForgetRefusals()
	if !slices.EqualFunc(before.Plugins(), list, func(x, y hook.Plugin) bool { return x.Name == y.Name }) {
		b.recheckClients()
	}
	b.Router.SetFiltered(chain.FiltersDeliveries())
	b.Failovers.follow()
	if chain.FiltersDeliveries() && !before.FiltersDeliveries() {
		b.Server.FilterQueues()
	}
	if chain.ReportsLost() && !before.ReportsLost() {
		b.Registry.TrackConnected()
	}
	b.warnUnreachable(chain)
	if cfg.Access.AllowAnonymous {
		b.warnAnonymous(chain, cfg.Access.CheckUsernames)
	}
	return nil
}

// warnUnreachable logs the plugins that never decide about publish and subscribe, because one before them
// permits everything.
func (b *Broker) warnUnreachable(chain *hook.Chain) {
	all := chain.Plugins()
	at := slices.IndexFunc(all, func(p hook.Plugin) bool { return p.PermitsAll != nil && p.PermitsAll() })
	if at < 0 {
		return
	}
	first := all[at].Name
	for _, p := range all[at+1:] {
		if has := p.Points(); !p.OwnTopics && (slices.Contains(has, "auth_on_publish") || slices.Contains(has, "auth_on_subscribe")) {
			b.Log.Warn("the ACL allows everything, so this later plugin is never called to authorize publish and subscribe",
				"plugin", p.Name, "remedy", "give the plugin a lower plugins."+p.Name+".priority than "+first+", or narrow the rules of "+first)
		}
	}
}

// warnAnonymous logs the plugins that are not asked about anonymous clients. Unless checked, they
// are not asked about clients with a user name either.
func (b *Broker) warnAnonymous(chain *hook.Chain, checked bool) {
	var names []string
	for _, p := range chain.Plugins() {
		if slices.Contains(p.Points(), "auth_on_register") && !slices.Contains(names, p.Name) {
			names = append(names, p.Name)
		}
	}
	if len(names) == 0 {
		return
	}
	text := "allow_anonymous is on: every client may connect without authentication"
	if checked {
		text = "allow_anonymous is on: clients without a user name may connect without authentication"
	}
	b.Log.Warn(text, "plugins", strings.Join(names, " "), "remedy", "set allow_anonymous = off to authenticate all clients")
}

// Reload applies a new configuration and the hooks for it, without closing connections: certificates,
// and the limits of new sessions. After an error nothing has changed. Plugins are notified of changed,
// the settings that differ.
func (b *Broker) Reload(cfg *Config, hooks []hook.Plugin, changed map[string]string) error {
	b.mu.Lock()
	defer b.mu.Unlock()
	if err := b.buildChains(cfg, hooks); err != nil {
		return fmt.Errorf("broker: reload: %w", err)
	}
	if b.Pressure != nil {
		b.Pressure.Apply(&cfg.Pressure)
	}
	b.apply(cfg)
	b.Listeners.applySpecs(cfg)
	if slices.ContainsFunc(slices.Collect(maps.Keys(changed)), isAboutAnonymous) && len(b.Tenants.All()) > 0 {
		b.recheckClients()
	}
	if len(changed) > 0 {
		b.chain.Load().OnConfigChange(changed)
	}
	return nil
}

// isAboutAnonymous reports whether a setting is allow_anonymous, or allow_anonymous_override of some listeners.
func isAboutAnonymous(setting string) bool { return strings.Contains(setting, "allow_anonymous") }

// recheckClients has all clients checked before their next message, and disconnects those that are no longer admitted. It does not block.
func (b *Broker) recheckClients() {
	b.Server.PermissionsChanged(hook.Scope{Everyone: true})
	b.Go(func() {
		if lockUnless(&b.mu, b.stopping) { // a reload has applied all its settings then
			b.mu.Unlock()
			b.RecheckAdmission()
		}
	})
}

// RecheckAdmission calls conn.Server.RecheckAdmission for all clients, and returns how many it has disconnected.
func (b *Broker) RecheckAdmission() (disconnected int) {
	b.Registry.Each(func(c *registry.Client) bool {
		if b.Server.RecheckAdmission(c) {
			disconnected++
		}
		return true
	})
	return disconnected
}
