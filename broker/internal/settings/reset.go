package settings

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
func (m *Manager) reset(c *admin.Call) (admin.Result, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	before, more := m.Active(), ""
	keys := resetKeys(before, c)
	named := len(keys) > 0
	if !named {
		var kept []string
		if keys, kept = m.splitByOwner(before, before.RunTimeSettings()); len(kept) > 0 {
			more = "; registered webhooks and started listeners are unchanged: " + strings.Join(kept, ", ")
		}
	}
	next, changes, err := before.Reset(keys...)
	if err == nil && named {
		err = m.checkCertificatesLocked(next)
	}
	if err == nil {
		err = m.applyConfigLocked(next)
	}
	if err == nil {
		err = before.Forget(m.RuntimeFile(), keys...)
	}
	if err != nil {
		return nil, err
	}
	var disabled []string
	for _, name := range coreOf(before).PluginOrder() {
		if !coreOf(next).Access.Plugins[name].On {
			disabled = append(disabled, name)
		}
	}
	if len(disabled) > 0 {
		more += "\ndisabled plugins: " + strings.Join(disabled, ", ")
	}
	return m.answerChangeLocked(changes, keys, more+m.newWarningsLocked(before)), nil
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
func (m *Manager) splitByOwner(cfg *conf.Result, keys []string) (set, owners []string) {
	for _, key := range keys {
		if owner := m.ownerOf(cfg, key); owner == "" {
			set = append(set, key)
		} else if !slices.Contains(owners, owner) {
			owners = append(owners, owner)
		}
	}
	return set, owners
}

// ownerOf returns the registered webhook, the plugin with registrations or the started listener that key
// belongs to, otherwise "".
func (m *Manager) ownerOf(cfg *conf.Result, key string) string {
	switch parts := strings.Split(key, "."); {
	case len(parts) >= 2 && parts[0] == "plugins":
		if m.Plugins.HasRegistrations(parts[1]) {
			return "plugins." + parts[1]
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
