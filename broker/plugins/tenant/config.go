package tenant

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/lunemq/lunemq/broker"
	"github.com/lunemq/lunemq/broker/admin"
	"github.com/lunemq/lunemq/broker/admin/diagnose"
	"github.com/lunemq/lunemq/broker/shared"
	"github.com/lunemq/lunemq/conf"
)

// Config has the settings of the plugin. Immutable.
type Config struct {
	_ struct{} `doc:"Tenants"`

	Mountpoints []string `key:"tenant.mountpoints" default:"" reload:"live" doc:"Mountpoints that are isolated as tenants even without the record of tenant add. List each tenant that has a listener here: the listener then stays closed to other login sources on an empty data_dir, after the restore of an older backup, and when the broker joins a cluster."`
}

const pinKey = "tenant.mountpoints"

// CheckConfig implements conf.Checker.
func (c *Config) CheckConfig(report func(key, text, remedy string)) {
	for _, name := range c.Mountpoints {
		if admin.ValidateMountpoint(name) != nil {
			report(pinKey, fmt.Sprintf("%s: %q cannot be a tenant", pinKey, name), "list named mountpoints, such as acme, beta")
		}
	}
}

// ConfigWarnings implements conf.ConfigWarner.
func (c *Config) ConfigWarnings(report func(key, text, remedy string)) {
	for _, name := range c.Mountpoints {
		if strings.Contains(name, " ") {
			report(pinKey, fmt.Sprintf("%s: %q is one name", pinKey, name), "separate mountpoints by commas")
		}
	}
}

// Settings implements broker.SettingsProvider.
func (*plugin) Settings() []any { return []any{&Config{}} }

// pinned reports whether a configuration isolates a mountpoint.
func pinned(cfg *conf.Result, mountpoint string) bool {
	return slices.Contains(conf.Section[Config](cfg).Mountpoints, mountpoint)
}

// pinnedForGood is pinned, unless the setting is from a command, and so is lost with data_dir.
func pinnedForGood(cfg *conf.Result, mountpoint string) bool {
	v, _ := cfg.Get(pinKey)
	return pinned(cfg, mountpoint) && v.Origin.Kind != conf.FromSet && v.Origin.Kind != conf.FromRuntimeFile
}

// examinePinned reports the listed mountpoints that have no record. host may be nil.
func examinePinned(host *broker.Host, cfg *conf.Result) (list []diagnose.Finding) {
	for _, name := range conf.Section[Config](cfg).Mountpoints {
		if host != nil && !isolated(host.Shared(collection), name) {
			list = append(list, diagnose.Finding{Check: "tenants", What: pinKey, State: diagnose.Warning,
				Text: name + " is isolated, but has no limits: its record is missing", Remedy: "run tenant add mountpoint=" + name})
		}
	}
	return list
}

// CheckRestore implements broker.RestoreChecker. The listeners of tenants that are newer than the backup stay in the configuration,
// and would admit all login sources. If the present records are lost, it can only name the listeners in question.
func (*plugin) CheckRestore(cfg *conf.Result, present, backup *shared.Replica) (warnings []string, err error) {
	for _, l := range declared(cfg) {
		if l.Mountpoint == "" || pinned(cfg, l.Mountpoint) || isolated(backup.Collection(collection), l.Mountpoint) {
			continue
		}
		text := fmt.Sprintf("%s is no tenant in this backup, so listener.%s would admit all login sources", l.Mountpoint, l.Listener)
		if isolated(present.Collection(collection), l.Mountpoint) {
			err = errors.Join(err, fmt.Errorf("%s: add it to %s in the configuration file first, and remove that setting "+
				"from the %s of the backup if it is there", text, pinKey, conf.RuntimeFile))
		} else if broker.Core(cfg).Compatibility != "vernemq" { // there mountpoints are common, and tenants are not
			warnings = append(warnings, fmt.Sprintf("%s: if it has become one since, add it to %s before the start", text, pinKey))
		}
	}
	return warnings, err
}

// isolated reports whether a mountpoint is a tenant or a deleted one.
func isolated(records *shared.Collection, mountpoint string) bool {
	_, exists := records.Get(mountpoint)
	_, deleted := records.Get(deletedPrefix + mountpoint)
	return exists || deleted
}
