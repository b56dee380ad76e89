package broker

import (
	"github.com/lunemq/lunemq/broker/admin"
	"github.com/lunemq/lunemq/broker/internal/settings"
	"github.com/lunemq/lunemq/conf"
)

// RegisteredPrefix begins the name of a table entry that a plugin's command has added with Host.Persist, as in
// webhooks.z_registered_001.hook. Such entries sort last, and config reset removes them only if they are named.
const RegisteredPrefix = settings.RegisteredPrefix

// Persist applies assignments (KEY=VALUE) like set --persist: they take effect now and are kept in
// DATA_DIR/runtime.conf. It must not be called from Start, Stop, Reload or Hooks.
func (h *Host) Persist(assignments ...string) error { return h.broker.settings.Persist(assignments...) }

// Persisted returns the entries of DATA_DIR/runtime.conf, and the path of that file.
func (h *Host) Persisted() (entries []conf.Entry, path string, err error) {
	entries, err = h.broker.settings.RuntimeEntries()
	return entries, h.broker.settings.RuntimeFile(), err
}

// Forget undoes Persist for keys. It must not be called from Start, Stop, Reload or Hooks.
func (h *Host) Forget(keys ...string) error { return h.broker.settings.Forget(keys...) }

// EnabledAfterRestart reports whether the present files would start the plugin.
func (h *Host) EnabledAfterRestart() bool {
	next, err := h.broker.settings.NextStart()
	return err == nil && runs(h.plugin, next)
}

// GuardLoginHook is the admin.Command.SocketOnly of a command that installs code or an endpoint for
// auth_on_register; an argument hook= narrows it. Such a hook would see the settings with the tag login
// (see package conf), so if one is set, the command is refused on HTTP listeners.
func (h *Host) GuardLoginHook(c *admin.Call) string { return h.broker.settings.GuardLoginHook(c) }
