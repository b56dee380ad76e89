package broker

import (
	"net"
	"slices"
	"strings"

	"github.com/lunemq/lunemq/broker/admin"
	"github.com/lunemq/lunemq/broker/core"
	"github.com/lunemq/lunemq/conf"
)

// reset implements the command config reset. It undoes set, and plugin enable and disable, which are forms of
// set. What other commands have added stays unless it is named: removing a webhook that decides could permit
// all clients.
func (b *Broker) reset(c *admin.Call) (admin.Result, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	before, more := b.res, ""
	keys := resetKeys(before, c)
	named := len(keys) > 0
	if !named {
		var kept []string
		if keys, kept = b.splitByOwner(before, before.RunTimeSettings()); len(kept) > 0 {
			more = "; registered webhooks and started listeners are unchanged: " + strings.Join(kept, ", ")
		}
	}
	next, changes, err := before.Reset(keys...)
	if err == nil && named {
		err = b.checkCertificatesLocked(next)
	}
	if err == nil {
		err = b.applyConfigLocked(next)
	}
	if err == nil {
		err = before.Forget(b.runtimeFile(), keys...)
	}
	if err != nil {
		return nil, err
	}
	var disabled []string
	for _, x := range b.program.Plugins {
		if runs(x, before) && !runs(x, next) {
			disabled = append(disabled, x.Name())
		}
	}
	if len(disabled) > 0 {
		more += "\ndisabled plugins: " + strings.Join(disabled, ", ")
	}
	return b.answerChangeLocked(changes, keys, more+b.newWarningsLocked(before)), nil
}

// resetKeys returns the settings that a call of config reset names.
func resetKeys(cfg *conf.Result, c *admin.Call) (keys []string) {
	names := slices.Clone(c.Words)
	if name, given := c.Flag("key"); given {
		names = append(names, name)
	}
	for _, name := range names {
		keys = append(keys, cfg.ResetKeys(name)...)
	}
	return keys
}

// splitByOwner splits the canonical names of settings into those that config reset removes by default, and the
// owners of the others, see ownerOf.
func (b *Broker) splitByOwner(cfg *conf.Result, keys []string) (set, owners []string) {
	for _, key := range keys {
		if owner := b.ownerOf(cfg, key); owner == "" {
			set = append(set, key)
		} else if !slices.Contains(owners, owner) {
			owners = append(owners, owner)
		}
	}
	return set, owners
}

// ownerOf returns the registered webhook, the plugin with registrations or the started listener that key
// belongs to, otherwise "".
func (b *Broker) ownerOf(cfg *conf.Result, key string) string {
	switch parts := strings.Split(key, "."); {
	case len(parts) >= 2 && parts[0] == "plugins":
		for _, x := range b.program.Plugins {
			if r, ok := x.(Registrar); ok && x.Name() == parts[1] && r.HasRegistrations() {
				return "plugins." + x.Name()
			}
		}
	case len(parts) == 3 && strings.HasPrefix(parts[1], RegisteredPrefix):
		return strings.Join(parts[:2], ".")
	case len(parts) >= 3 && parts[0] == "listener":
		listener := strings.Join(parts[:3], ".")
		address, _ := cfg.RunTimeValue(listener)
		if host, port, err := net.SplitHostPort(address); err == nil && parts[2] == core.ListenerName(host, port) {
			return listener
		}
	}
	return ""
}
