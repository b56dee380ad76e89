package engine

import (
	"log/slog"

	"github.com/lunemq/lunemq/scripting/resources"
	"github.com/lunemq/lunemq/telemetry/metric"
)

// dryRun returns the hooks for one dry run. It uses the active scripts, each with a new state,
// see lualib.Host.DryRun. Files are not watched, and calls are not counted.
func (e *Engine) dryRun() any {
	x := &Engine{sharedMemory: e.sharedMemory}
	x.deps, x.host = e.deps, e.host.DryRun()
	x.deps.Log, x.deps.Metrics, x.deps.Alarms, x.deps.Inline, x.deps.Changed = slog.New(slog.DiscardHandler),
		new(Metrics), nil, true, nil
	x.deps.HookErrors = new(metric.Counter)
	x.deps.States, x.deps.Instances = nil, nil // those of a dry run are never closed
	x.observers.init(x)
	x.cfg.Store(e.cfg.Load())
	x.mask.Store(e.mask.Load())
	x.cacheIsLate.Store(e.cacheIsLate.Load())
	var list []*Script
	for _, s := range *e.scripts.Load() {
		y := &Script{path: s.path, name: s.name}
		for i := range y.stats {
			y.stats[i] = x.deps.Metrics.Hooks.Row(y.name, slot(i).name())
		}
		y.refusesAll.Store(s.refusesAll.Load())
		y.decidesDeliveries.Store(s.decidesDeliveries.Load())
		if v := s.current.Load(); v != nil {
			y.current.Store(v.dryRun(x))
		}
		list = append(list, y)
	}
	x.scripts.Store(&list)
	return (*Hooks)(x)
}

// dryRun returns a copy of the version for another engine, without states.
func (v *version) dryRun(e *Engine) *version {
	x := &version{engine: e, name: v.name, sum: v.sum, program: v.program, has: v.has, topics: v.topics,
		dialect: v.dialect, usesCache: v.usesCache}
	x.cfg.Store(v.cfg.Load())
	x.callbacks = &callbacks{version: x, resources: resources.Detached(v.name)}
	x.onWorkers.Store(true) // the caller of a dry run may block
	x.pool = x.newPool()
	x.registerPool = x.pool
	return x
}
