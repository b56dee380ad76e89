package broker

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/lunemq/lunemq/broker/hook"
	"github.com/lunemq/lunemq/conf"
	"github.com/lunemq/lunemq/telemetry/metric"
)

// pluginSet starts, reloads and stops the plugins of a broker. Safe for concurrent use.
type pluginSet struct {
	broker *Broker
	hosts  []*Host // in the order of Program.Plugins; immutable
	// config is what plugins see. While a change is being applied it is ahead of that of the broker.
	config atomic.Pointer[conf.Result]
	stale  atomic.Bool // a goroutine is about to rebuild the chain

	mu      sync.Mutex // held during calls of Start, Stop, Validate, Reload and Hooks
	closing bool       // the broker stops: no plugin starts any more, and the chain stays as it is
}

// start starts the plugins that the first configuration enables. After an error none runs.
func (s *pluginSet) start(cfg *conf.Result) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	err := s.startLocked(cfg)
	if err == nil {
		err = s.broker.core.SetHooks(s.hooksLocked(cfg))
	}
	if err != nil {
		s.closing = true
		s.stopLocked(func(Plugin) bool { return true })
	}
	return err
}

// Apply implements settings.Plugins. Whatever can refuse a configuration does so before a running plugin or the core gets it.
func (s *pluginSet) Apply(next *conf.Result, changed map[string]string) (unapplied []error, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closing {
		return nil, ErrClosed
	}
	staying := slices.DeleteFunc(slices.Clone(s.hosts), func(h *Host) bool { return h.run.Load() == nil || !runs(h.plugin, next) })
	if err := s.prepareLocked(next, staying); err != nil {
		return nil, err
	}
	s.broker.core.Services.Reload(func() {
		for _, h := range staying {
			if r, ok := h.plugin.(Reloader); ok {
				if err := r.Reload(h.run.Load().ctx); err != nil {
					unapplied = append(unapplied, fmt.Errorf("plugin %s: %w", h.plugin.Name(), err))
				}
			}
		}
	})
	if err := s.broker.core.Reload(Core(next), s.hooksLocked(next), changed); err != nil { // a listener was started meanwhile
		return append(unapplied, err), nil
	}
	s.stopLocked(func(x Plugin) bool { return !runs(x, next) }) // no chain has them any more
	return unapplied, nil
}

// prepareLocked has the plugins that keep running validate a configuration, and starts those that it enables, without using
// their hooks yet. After an error it stops them again.
func (s *pluginSet) prepareLocked(next *conf.Result, staying []*Host) error {
	for _, h := range staying {
		if v, ok := h.plugin.(Validator); ok {
			if err := v.Validate(next); err != nil {
				return err
			}
		}
	}
	previous := s.config.Load()
	err := s.startLocked(next)
	if err == nil {
		err = s.broker.core.CheckHooks(s.hooksLocked(next))
	}
	if err != nil {
		s.config.Store(previous)
		s.stopLocked(func(x Plugin) bool { return !runs(x, previous) })
	}
	return err
}

// startLocked starts the plugins that cfg enables and that do not run yet.
func (s *pluginSet) startLocked(cfg *conf.Result) error {
	s.config.Store(cfg)
	for _, h := range s.hosts {
		if runs(h.plugin, cfg) && h.run.Load() == nil {
			if err := h.start(); err != nil {
				return err
			}
		}
	}
	return nil
}

// hooksLocked returns the hooks of the running plugins that cfg enables, in the order in which they are asked.
func (s *pluginSet) hooksLocked(cfg *conf.Result) (list []hook.Plugin) {
	for _, name := range Core(cfg).PluginOrder() {
		i := slices.IndexFunc(s.hosts, func(h *Host) bool { return h.plugin.Name() == name })
		if h := s.hosts[i]; h.run.Load() != nil {
			hooks := h.plugin.(HookProvider).Hooks()
			hooks.Name = name
			list = append(list, hooks)
		}
	}
	for _, p := range slices.Clone(list) {
		if p.Late == nil {
			continue
		}
		late, at := *p.Late, len(list)
		late.Name = p.Name
		for at > 0 && Core(cfg).Access.Plugins[list[at-1].Name].Priority == 0 && list[at-1].Name > p.Name {
			at--
		}
		list = slices.Insert(list, at, late)
	}
	return list
}

// rebuild applies a change of a plugin's hooks, unless another call has done so.
func (s *pluginSet) rebuild() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.stale.Swap(false) || s.closing {
		return
	}
	if err := s.broker.core.SetHooks(s.hooksLocked(s.config.Load())); err != nil {
		s.broker.log.Error("a change of a plugin's hooks was not applied", "err", err)
	}
}

// rebuildIfStale is rebuild, but does not wait for the lock if no hooks have changed.
func (s *pluginSet) rebuildIfStale() {
	if s.stale.Load() {
		s.rebuild()
	}
}

// beginClose stops the plugins without hooks. From then on the set no longer calls the core, so that the core
// may call endClose while it holds its lock.
func (s *pluginSet) beginClose() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.closing = true
	s.stopLocked(func(x Plugin) bool { return !hasHooks(x) })
}

// endClose stops the remaining plugins.
func (s *pluginSet) endClose() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.stopLocked(func(Plugin) bool { return true })
}

// stopLocked stops the selected plugins that run, the last one first.
func (s *pluginSet) stopLocked(selected func(Plugin) bool) {
	limit := s.broker.core.Config().ShutdownTimeout
	ctx, cancel := context.WithTimeout(context.Background(), limit)
	defer cancel()
	if s.closing {
		var release func()
		ctx, release = s.broker.core.WithTenantLimit(ctx, limit)
		defer release()
	}
	for _, h := range slices.Backward(s.hosts) {
		if h.run.Load() != nil && selected(h.plugin) {
			h.stop(ctx)
		}
	}
}

// running returns the plugins that run and implement T.
func running[T any](s *pluginSet) (list []T) {
	for _, h := range s.hosts {
		if t, ok := h.plugin.(T); ok && h.run.Load() != nil {
			list = append(list, t)
		}
	}
	return list
}

// exporterTargets returns the targets of all plugins that are an Exporter.
func (s *pluginSet) exporterTargets() (rows []metric.ExporterRow) {
	for _, x := range running[Exporter](s) {
		rows = append(rows, x.Targets()...)
	}
	return rows
}

// HashSetting implements settings.Plugins.
func (s *pluginSet) HashSetting(key, text string) string {
	for _, x := range s.broker.program.Plugins {
		if h, ok := x.(SettingHasher); ok {
			text = h.HashSetting(key, text)
		}
	}
	return text
}

// ChangeWarnings implements settings.Plugins.
func (s *pluginSet) ChangeWarnings(before, after *conf.Result) (list []string) {
	for _, x := range enabled[ChangeWarner](s.broker.program, after) {
		list = append(list, x.ChangeWarnings(before, after)...)
	}
	return list
}

// HasRegistrations implements settings.Plugins.
func (s *pluginSet) HasRegistrations(name string) bool {
	return slices.ContainsFunc(s.broker.program.Plugins, func(x Plugin) bool {
		r, ok := x.(Registrar)
		return ok && x.Name() == name && r.HasRegistrations()
	})
}
