package jwt

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/lunemq/lunemq/broker"
	"github.com/lunemq/lunemq/broker/admin"
	"github.com/lunemq/lunemq/broker/hook"
	"github.com/lunemq/lunemq/broker/limits/fair"
	"github.com/lunemq/lunemq/conf"
)

// Plugin returns the plugin jwt.
func Plugin() broker.Plugin { return new(plugin) }

type plugin struct {
	host     *broker.Host
	settings atomic.Pointer[settings] // it stays after Stop, for hooks that still run
	metrics  metrics

	mu      sync.Mutex         // guards loaders, their results, and saved
	loaders map[string]*loader // by name of the provider; nil while the plugin is off
	saved   map[string][]byte  // the last key set from each source.id

	saving sync.Mutex // held while saved is stored; taken before mu
}

// loader keeps the keys of a provider up to date.
type loader struct {
	source source
	cache  *keyCache
	stop   context.CancelFunc

	succeeded time.Time // the last load that did
	err       error     // of the last load
}

func (*plugin) Name() string { return "jwt" }

func (*plugin) Settings() []any { return []any{&Config{}, conf.CrossCheck(warnUnused)} }

// DefaultPriority puts the plugin before those with passwords, which would take a token for a wrong password of their user.
func (*plugin) DefaultPriority() int { return 90 }

// GrantsRules implements broker.RuleGranter.
func (*plugin) GrantsRules() {}

func (p *plugin) Start(ctx context.Context, host *broker.Host) error {
	if p.host == nil { // the first start
		p.host = host
		state, _ := host.LoadState()
		_ = json.Unmarshal(state, &p.saved) // they only help during an outage
	}
	if err := p.Validate(host.Config()); err != nil {
		return err
	}
	return p.Reload(ctx)
}

// Validate implements broker.Validator.
func (p *plugin) Validate(next *conf.Result) error {
	cfg := conf.Section[Config](next)
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, name := range cfg.names() {
		if x := cfg.Providers[name]; x.Secret.IsZero() && !p.loadsLocked(name, x.source()) {
			if err := x.source().checkFiles(name); err != nil {
				return err
			}
		}
	}
	return nil
}

// loadsLocked reports whether the keys of a provider come from a source already.
func (p *plugin) loadsLocked(name string, s source) bool {
	return p.loaders[name] != nil && p.loaders[name].source == s
}

// Reload keeps the cached keys of providers whose source is the same, and loads them again.
func (p *plugin) Reload(ctx context.Context) error {
	cfg := conf.Section[Config](p.host.Config())
	p.mu.Lock()
	defer p.mu.Unlock()
	next, loaders := &settings{methods: cfg.Methods}, map[string]*loader{}
	for _, name := range cfg.names() {
		x := &provider{Provider: cfg.Providers[name], name: name, listeners: p.listeners}
		next.providers = append(next.providers, x)
		switch {
		case !x.Secret.IsZero():
			secret, err := x.secret()
			x.hmac = new(keySet)
			x.hmac.add("", "", secret, err) // CheckConfig has seen that it is valid
			continue
		case p.loadsLocked(name, x.source()):
			loaders[name] = p.loaders[name]
			loaders[name].cache.request()
		default:
			loaders[name] = p.startLoaderLocked(ctx, name, x.source())
		}
		x.cache = loaders[name].cache
	}
	p.settings.Store(next)
	p.replaceLoadersLocked(loaders)
	return nil
}

func (p *plugin) listeners() (names []string) {
	for _, l := range broker.Core(p.host.ActiveConfig()).Listeners.Declared() {
		if l.Client != nil {
			names = append(names, emqxListener(l.Spec.Name))
		}
	}
	return names
}

func (p *plugin) Stop(context.Context) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.replaceLoadersLocked(nil)
	return nil
}

func (p *plugin) replaceLoadersLocked(next map[string]*loader) {
	for name, l := range p.loaders {
		if next[name] != l {
			l.stop()
			p.host.Alarms.Clear(AlarmKeysUnavailable, "jwt."+name)
		}
	}
	p.loaders = next
	p.countKeysLocked()
}

func (p *plugin) countKeysLocked() {
	n := 0
	for _, l := range p.loaders {
		if set := l.cache.keys.Load(); set != nil {
			n += len(set.keys)
		}
	}
	p.metrics.keys.Update(int64(n))
}

func (p *plugin) startLoaderLocked(ctx context.Context, name string, s source) *loader {
	l := &loader{source: s, cache: newKeyCache(s.load, s.refresh)}
	l.cache.saved, _ = parseJWKS(p.saved[s.id()]) // nil if there is none
	l.cache.loaded = func(before, after *keySet, err error) {
		changed := after != nil && (before == nil || !bytes.Equal(before.text, after.text))
		tenant := p.tenantOf(name)
		if changed && tenant != "" {
			p.host.ForgetRefusals(tenant, "") // its clients may use a shared listener
		} else if changed {
			p.host.ForgetRefusals()
		}
		if p.report(name, tenant, l, changed, err) {
			p.host.OnReady(ctx, func() { p.host.Go(p.save) })
		}
	}
	loading, stop := context.WithCancel(ctx)
	l.stop = stop
	p.host.Go(func() { l.cache.run(loading) })
	return l
}

// tenantOf returns the tenant that may run a provider, or "".
func (p *plugin) tenantOf(name string) string {
	x := conf.Section[Config](p.host.Config()).Providers[name]
	if mountpoint, _ := x.fixedMountpoint(); p.host.Tenants().Of(mountpoint) != nil {
		return mountpoint
	}
	return ""
}

// report records the result of a load, and reports whether there are new keys to save.
func (p *plugin) report(name, tenant string, l *loader, changed bool, err error) (unsaved bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.loaders[name] != l {
		return false
	}
	p.metrics.loads.Inc(1)
	p.countKeysLocked()
	unsaved = changed && p.rememberLocked(l.source, l.cache.keys.Load())
	l.err = err
	if err != nil {
		p.metrics.loadErrors.Inc(1)
		p.host.Alarms.Raise(AlarmKeysUnavailable, "jwt."+name, err.Error())
		return unsaved
	}
	l.succeeded = time.Now()
	p.host.Alarms.Clear(AlarmKeysUnavailable, "jwt."+name)
	if set := l.cache.keys.Load(); changed {
		p.host.Log.Info("keys of a token provider loaded", "provider", name, "mountpoint", tenant, "keys", len(set.keys))
		if len(set.skipped) > 0 {
			p.host.Log.Warn("some keys of a token provider are unusable; tokens signed with them are refused", "provider", name,
				"mountpoint", tenant, "reason", admin.Abbreviate(strings.Join(set.skipped, "; "), maxQuoted))
		}
	}
	return unsaved
}

// rememberLocked notes the keys from a URL, drops those of providers that are gone, and reports whether that is a change.
func (p *plugin) rememberLocked(s source, set *keySet) bool {
	if s.file != "" || bytes.Equal(p.saved[s.id()], set.text) {
		return false
	}
	kept := map[string][]byte{}
	for _, l := range p.loaders {
		if text := p.saved[l.source.id()]; text != nil {
			kept[l.source.id()] = text
		}
	}
	kept[s.id()], p.saved = set.text, kept
	return true
}

// save stores the remembered keys, so that they are still in use if the broker restarts during an outage of a provider.
func (p *plugin) save() {
	p.saving.Lock()
	defer p.saving.Unlock()
	p.mu.Lock()
	state, _ := json.Marshal(p.saved) // strings and bytes cannot fail
	p.mu.Unlock()
	_ = p.host.SaveState(state) // the broker counts a failed commit
}

func (p *plugin) Hooks() hook.Plugin {
	live := authenticator{settings: &p.settings, metrics: &p.metrics, turns: new(fair.Slots),
		isTenant: func(mountpoint string) bool { return p.host.Tenants().Of(mountpoint) != nil }}
	return hook.Plugin{Hooks: live,
		Blocks:  func(string) bool { return true }, // a signature takes up to milliseconds, and an unknown key a request
		NoUsers: func(string) bool { return len(p.settings.Load().providers) == 0 },
		DryRun: func() any {
			dry := live
			dry.metrics, dry.dry = new(metrics), true
			return dry
		}}
}

var columns = []string{"provider", "source", "keys", "unusable", "loaded", "error"}

// Commands implements broker.CommandProvider.
func (p *plugin) Commands(*broker.Host) []admin.Command {
	return []admin.Command{{Path: "jwt show", Doc: "List the token providers, their keys, and when these were last loaded",
		Columns: columns, Scope: admin.ScopeSelected, Run: p.show}}
}

func (p *plugin) show(context.Context, *admin.Call) (admin.Result, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.loaders == nil {
		return nil, errors.New("the plugin jwt is off; set plugins.jwt = on")
	}
	t := admin.Table{Columns: columns}
	for _, x := range p.settings.Load().providers {
		l := p.loaders[x.name]
		if l == nil {
			t.Rows = append(t.Rows, []any{x.name, "secret", nil, nil, nil, nil})
			continue
		}
		var keys, skipped admin.Lines
		if set := l.cache.keys.Load(); set != nil {
			for _, k := range set.keys {
				keys = append(keys, strings.TrimSpace(k.id+" "+strings.Join(k.algorithms, ",")))
			}
			skipped = set.skipped
		}
		var loaded, problem any
		if !l.succeeded.IsZero() {
			loaded = l.succeeded
		}
		if l.err != nil {
			problem = l.err.Error()
		}
		t.Rows = append(t.Rows, []any{x.name, l.source.String(), keys, skipped, loaded, problem})
	}
	return t, nil
}
