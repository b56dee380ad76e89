package broker

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/lunemq/lunemq/broker/hook"
	"github.com/lunemq/lunemq/conf"
)

// pluginSet starts, reloads and stops the plugins of a broker. Safe for concurrent use.
type pluginSet struct {
	broker *Broker
	hosts  []*Host // in the order of Program.Plugins; immutable
	// config is what plugins see. While a change is being applied it is ahead of that of the broker.
	config atomic.Pointer[conf.Result]
	stale  atomic.Bool // a goroutine is about to rebuild the chain

	mu      sync.Mutex // held during calls of Start, Stop, Reload and Hooks
	closing bool       // the broker stops: no plugin starts any more, and the chain stays as it is
}

// start starts the plugins that the first configuration enables. After an error none runs.
func (s *pluginSet) start(cfg *conf.Result) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	err := s.configureLocked(cfg)
	if err == nil {
		err = s.broker.core.SetHooks(s.hooksLocked(cfg))
	}
	if err != nil {
		s.closing = true
		s.stopLocked(func(Plugin) bool { return true })
	}
	return err
}

// reload applies a configuration to the plugins and to the core. After an error some plugins may have the new
// one, so the caller reloads the previous one. changed has the settings that differ, for on_config_change.
func (s *pluginSet) reload(cfg *conf.Result, changed map[string]string) (err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closing {
		return ErrClosed
	}
	previous := s.config.Load()
	defer func() {
		if err != nil { // a rebuild that waits for s.mu must not use the refused configuration
			s.config.Store(previous)
		}
	}()
	if err := s.configureLocked(cfg); err != nil {
		return err
	}
	if err := s.broker.core.Reload(Core(cfg), s.hooksLocked(cfg), changed); err != nil {
		return err
	}
	s.stopLocked(func(x Plugin) bool { return !runs(x, cfg) }) // no chain has them any more
	return nil
}

// configureLocked starts the plugins that cfg enables, and reloads those of them that run already.
func (s *pluginSet) configureLocked(cfg *conf.Result) error {
	s.config.Store(cfg)
	for _, h := range s.hosts {
		if !runs(h.plugin, cfg) {
			continue
		}
		if run := h.run.Load(); run == nil {
			if err := h.start(); err != nil {
				return err
			}
		} else if r, ok := h.plugin.(Reloader); ok {
			if err := r.Reload(run.ctx); err != nil {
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
	ctx, cancel := context.WithTimeout(context.Background(), s.broker.core.Config().ShutdownTimeout)
	defer cancel()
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
