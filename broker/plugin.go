package broker

import (
	"context"

	"github.com/lunemq/lunemq/broker/admin"
	"github.com/lunemq/lunemq/broker/admin/diagnose"
	"github.com/lunemq/lunemq/broker/admin/web"
	"github.com/lunemq/lunemq/broker/hook"
	"github.com/lunemq/lunemq/broker/shared"
	"github.com/lunemq/lunemq/broker/transport/listener"
	"github.com/lunemq/lunemq/conf"
	"github.com/lunemq/lunemq/telemetry/alarm"
	"github.com/lunemq/lunemq/telemetry/metric"
)

// Plugin is a feature of the broker. One value belongs to one broker.
//
// Everything beyond its life cycle is optional. A plugin may implement [SettingsProvider], [Reloader], [Validator],
// [HookProvider], [DefaultEnabled], [DefaultPrioritized], [VerneMQOptional], [RuleGranter], [SettingHasher], [Registrar],
// [CommandProvider], [SubcommandProvider], [MetricProvider],
// [AlarmProvider], [RouteProvider], [AddressProvider], [Exporter], [Checker], [Warner], [ChangeWarner],
// [Examiner], [DisabledExaminer], [StatusReporter] and [RestoreChecker].
//
// A plugin with hooks takes part in decisions about clients, so the operator controls it: it runs while
// plugins.NAME is on, and plugins.NAME.priority is its position in the chain. It stops after the last client
// has gone. Any other plugin runs as long as the broker does, stops before clients are disconnected, and
// has its own settings to turn it off.
//
// The broker calls Start, Stop, Validate, Reload and Hooks one at a time. Other methods may be called concurrently,
// also while the plugin does not run.
type Plugin interface {
	// Name returns the NAME of plugins.NAME: lower-case letters, digits and underscores.
	Name() string
	// Start starts the plugin. ctx ends just before Stop is called. At the start of the broker no client is
	// connected yet, see Host.OnReady. An error prevents the start of the broker, or fails the change of the
	// configuration that has enabled the plugin. Stop is not called after an error.
	Start(ctx context.Context, host *Host) error
	// Stop stops the plugin, which may be started again later. Calls of its hooks may still be running.
	// The configuration cannot change until Stop returns, so slow work belongs in Host.Go. ctx ends after
	// shutdown_timeout, or earlier as Options.Exits describes. An error is logged.
	Stop(ctx context.Context) error
}

// SettingsProvider is a plugin with settings.
type SettingsProvider interface {
	// Settings returns pointers to zero structs whose tags declare the settings, as described in package
	// conf, and optionally a conf.CrossCheck. conf.Section returns the values.
	Settings() []any
}

// Reloader is a plugin that applies changes of the configuration while it runs.
type Reloader interface {
	// Reload is called after any change, when Host.Config returns the new configuration. It cannot refuse the change; a
	// [Validator] can. An error, such as that of a file that has vanished since, raises the alarm config_reload_failed.
	Reload(ctx context.Context) error
}

// Validator is a plugin that may refuse a change of the configuration for reasons outside of the settings, such as a missing file.
type Validator interface {
	// Validate is called while the plugin runs, before any plugin gets the next configuration. It must change nothing. An error
	// refuses the whole change, so it should be about settings that differ from Host.Config.
	Validate(next *conf.Result) error
}

// HookProvider is a plugin with hooks.
type HookProvider interface {
	// Hooks returns the hooks of the running plugin. It is called whenever the chain is built, and must not
	// block. The broker fills in the name.
	Hooks() hook.Plugin
}

// DefaultEnabled is a plugin with hooks for which plugins.NAME may be on by default.
type DefaultEnabled interface {
	EnabledByDefault() bool
}

// DefaultPrioritized is a plugin with hooks for which plugins.NAME.priority has a default other than 0.
type DefaultPrioritized interface {
	DefaultPriority() int
}

// VerneMQOptional is a plugin with hooks that VerneMQ has too, but off by default and without a priority. With
// compatibility = vernemq those are its defaults.
type VerneMQOptional interface {
	OptionalInVerneMQ()
}

// RuleGranter is a plugin that returns acl.Grants with rules. While it is enabled, the plugin users takes part in
// decisions even if it has no users or roles.
type RuleGranter interface {
	GrantsRules()
}

// SettingHasher is a plugin with settings that may be passwords in clear text.
type SettingHasher interface {
	// HashSetting returns the value that the command set applies and stores for a setting. It returns other
	// settings, and values that are hashes already, unchanged. key and value are as the operator has written them.
	HashSetting(key, value string) string
}

// Registrar is a plugin with hooks that its commands can add to, as webhooks register does.
type Registrar interface {
	// HasRegistrations reports whether such additions are active. If so, config reset keeps plugins.NAME and its
	// priority unless they are named. It may be called at any time, and must not block.
	HasRegistrations() bool
}

// CommandProvider is a plugin with commands for lunemq-admin and the HTTP API.
type CommandProvider interface {
	// Commands is called once. The commands also exist while the plugin is off, and should then say so.
	Commands(host *Host) []admin.Command
}

// SubcommandProvider is a plugin that adds commands to the program, such as lunemq passwd. They run without a
// broker.
type SubcommandProvider interface {
	Subcommands() []Subcommand
}

// MetricProvider is a plugin with metrics. Graphite gets them while the plugin is on, and the other exporters always.
type MetricProvider interface {
	// Metrics returns the same instruments at each call.
	Metrics() []metric.Definition
}

// AlarmProvider is a plugin with alarms, which it raises and clears in Host.Alarms.
type AlarmProvider interface {
	// Alarms returns the same names at each call, each made with alarm.New.
	Alarms() []alarm.Name
}

// RouteProvider is a plugin that serves HTTP. Before it calls a handler, the broker checks request rates, and API
// keys as the listener requires for the Module of the route. A route without a Module needs no key.
type RouteProvider interface {
	// Routes is called for each HTTP listener and for the admin socket, after the plugins have started. It is also
	// called for a plugin that is off. Two routes must not have the same pattern.
	Routes(l HTTPListener) []web.Route
}

// HTTPListener is an HTTP listener, or the admin socket.
type HTTPListener struct {
	// Config has the settings of the listener. It is zero for the admin socket.
	Config listener.HTTP
	// Server runs admin commands for requests, with their permissions and the audit log.
	Server web.Options
}

// AddressProvider is a plugin that listens on sockets of its own.
type AddressProvider interface {
	// Addresses returns "NAME=HOST:PORT" for each, for Broker.Addresses.
	Addresses() []string
}

// Exporter is a plugin that sends metrics or alarms to other systems.
type Exporter interface {
	// Targets returns the state of each receiver. It must not block.
	Targets() []metric.ExporterRow
}

// Checker is a plugin that validates the files that its settings name, for lunemq check, config check and
// doctor. It is only asked about configurations that enable it.
type Checker interface {
	// Check returns the errors that would prevent the start. A *value.SettingError is reported at the line of its
	// setting.
	Check(cfg *conf.Result) []error
}

// Warner is a plugin with warnings for lunemq check. It is only asked about configurations that enable it.
type Warner interface {
	Warnings(cfg *conf.Result) []conf.Problem
}

// ChangeWarner is a plugin that adds warnings to the answer of a command that has changed settings.
type ChangeWarner interface {
	ChangeWarnings(before, after *conf.Result) []string
}

// Examiner is a plugin with checks for doctor. It is only asked about configurations that enable it.
type Examiner interface {
	// Examine may connect to other servers. It is also called by lunemq doctor, where the plugin does not run.
	Examine(ctx context.Context, cfg *conf.Result) []diagnose.Finding
}

// DisabledExaminer is a plugin with checks for doctor that apply while it is off.
type DisabledExaminer interface {
	ExamineDisabled(cfg *conf.Result) []diagnose.Finding
}

// RestoreChecker is a plugin whose shared records must fit the configuration, which lunemq restore does not set back.
type RestoreChecker interface {
	// CheckRestore returns warnings, or an error that cancels the restore. cfg has the saved settings of the backup. The present
	// records are empty if they are missing or damaged. It must change nothing, and the plugin does not run.
	CheckRestore(cfg *conf.Result, present, backup *shared.Replica) (warnings []string, err error)
}

// StatusReporter is a plugin that may know why no client can connect. The broker logs that at its start, and
// systemctl status shows it.
type StatusReporter interface {
	// Status returns what the operator has to do, or "". It is only asked about configurations that enable it.
	Status(cfg *conf.Result) string
}
