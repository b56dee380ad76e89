package engine

import (
	"slices"
	"sync/atomic"
)

// usage is what has happened at one hook point of a version of a script.
type usage struct {
	// The counters of the script when the version became active. Guarded by Engine.mu.
	callsBefore, grantsBefore int64

	changed    atomic.Bool            // it has returned modifiers without a grant
	warned     atomic.Bool            // see warnChangeRefused
	shadowedBy atomic.Pointer[string] // an earlier script that has decided on a request which this one would have seen
}

func (v *version) usageOf(k slot) *usage { return &v.usage[k/2] }

// totals returns the calls of a hook point and those that have granted the request, in all versions of the script.
func (s *Script) totals(k slot) (calls, grants int64) {
	old, five := s.stats[k&^m5], s.stats[k|m5]
	return old.Calls.Count() + five.Calls.Count(), old.Accepted.Count() + five.Accepted.Count()
}

// beginUsageLocked starts the usage of a version that is about to become active.
func (s *Script) beginUsageLocked(v *version) {
	for i := range v.usage {
		v.usage[i].callsBefore, v.usage[i].grantsBefore = s.totals(slot(2 * i))
	}
}

// shadow records that later scripts are not asked about a request, because s has decided.
func (s *Script) shadow(later []*Script, k slot, topic string) {
	for _, x := range later {
		if v := x.current.Load(); v != nil && v.has[k] && v.usageOf(k).shadowedBy.Load() == nil && v.topics[k].Match(topic) {
			v.usageOf(k).shadowedBy.Store(&s.name)
		}
	}
}

// HookUsage describes a deciding hook of a script since its active version was loaded.
type HookUsage struct {
	Script, Point string
	Calls, Grants int64
	ShadowedBy    string // an earlier script that has decided in its place at least once, "" = none
	Lacks         string // the name of a missing variant, whose clients the script does not see; "" = none
	VerneMQ       bool   // the script has VerneMQ's dialect
	Late          bool   // it is asked through hook.Plugin.Late
	Exclusive     bool   // its calls may be slow, and have only one state
	SharedHeap    bool   // it is a module with lunemq_instances, whose memory all tenants use
	Bundled       bool   // it is an authenticator that a setting script.auth_NAME.enabled has loaded
}

// Usage returns the deciding hooks of the active scripts, and the names of the scripts that define functions for hooks but
// do not register them.
func (e *Engine) Usage() (list []HookUsage, unregistered []string) {
	e.mu.Lock()
	defer e.mu.Unlock()
	cfg := e.cfg.Load()
	for _, s := range *e.scripts.Load() {
		v := s.current.Load()
		if v == nil {
			continue
		}
		if v.unregistered {
			unregistered = append(unregistered, s.name)
		}
		for k := slot(0); int(k) < slots; k += 2 {
			if !k.decides() || !v.has[k] && !v.has[k|m5] {
				continue
			}
			u := v.usageOf(k)
			calls, grants := s.totals(k)
			h := HookUsage{Script: s.name, Point: k.name(), Calls: calls - u.callsBefore, Grants: grants - u.grantsBefore,
				Exclusive: v.onWorkers.Load() && len(v.poolFor(k).free) == 1, SharedHeap: v.pool.keep && v.pool.neverBlocks,
				VerneMQ: v.dialect.vernemq, Late: v.late() && k.authorizes(), Bundled: slices.Contains(cfg.Auth.Paths(cfg.BundledDir), s.path)}
			if name := u.shadowedBy.Load(); name != nil {
				h.ShadowedBy = *name
			}
			for _, only := range v.oneVersionHooks() {
				if only&^m5 == k {
					h.Lacks = (only ^ m5).name()
				}
			}
			list = append(list, h)
		}
	}
	return list, unregistered
}
