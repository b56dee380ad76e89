package hook

import (
	"reflect"
	"slices"
)

// DryRun returns a chain for a dry run. It answers as c would, without side effects and without
// counting calls.
func (c *Chain) DryRun() *Chain {
	if c == nil {
		return nil
	}
	type key struct {
		name  string
		hooks reflect.Type // tells Plugin.Late apart
	}
	dryHooks := map[key]any{}
	for _, p := range c.plugins {
		if p.DryRun != nil {
			dryHooks[key{p.Name, reflect.TypeOf(p.Hooks)}] = p.DryRun()
		}
	}
	dry := func(list []Plugin) []Plugin {
		list = slices.Clone(list)
		for i := range list {
			p := &list[i]
			p.Stats, p.ChangeRefused = nil, nil
			if p.DryRun != nil {
				p.Hooks = dryHooks[key{p.Name, reflect.TypeOf(p.Hooks)}]
			}
		}
		return list
	}
	r := build(dry(c.plugins), dry(c.auth), dry(c.authz), nil)
	r.authListed, r.authzListed, r.authShared = c.authListed, c.authzListed, c.authShared
	return r
}
