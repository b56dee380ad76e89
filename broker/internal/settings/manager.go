package settings

import (
	"log/slog"
	"sync"
	"sync/atomic"

	"github.com/lunemq/lunemq/broker/core"
	"github.com/lunemq/lunemq/broker/internal/records"
	"github.com/lunemq/lunemq/conf"
	"github.com/lunemq/lunemq/telemetry/alarm"
	"github.com/lunemq/lunemq/telemetry/metric"
)

// RegisteredPrefix is described at broker.RegisteredPrefix.
const RegisteredPrefix = "z_registered_"

// Program answers questions about any configuration; broker.Program implements it.
type Program interface {
	Schema() (*conf.Schema, error)
	CheckFiles(cfg *conf.Result) []error
}

// Plugins are the plugins of the running broker.
type Plugins interface {
	// Apply gives a configuration to the plugins and the core. changed has the new values of the settings that differ. After err
	// nothing has changed. unapplied has the errors of parts that have accepted the configuration, and then failed to apply it.
	Apply(next *conf.Result, changed map[string]string) (unapplied []error, err error)
	// ChangeWarnings returns the warnings about a change that has been applied.
	ChangeWarnings(before, after *conf.Result) []string
	// HashSetting returns the value of a setting as it may be stored.
	HashSetting(key, value string) string
	// HasRegistrations reports whether commands have added hooks to a plugin.
	HasRegistrations(plugin string) bool
}

// Deps has what a Manager needs from its broker.
type Deps struct {
	Program Program
	Plugins Plugins
	Records *records.Records
	Log     *slog.Logger
	Metrics *metric.Broker
	Alarms  *alarm.List
	// Reloading is called when a reload begins, and its result at the end.
	Reloading func() (done func())
	// Changed is called when another configuration has become active.
	Changed func(*core.Config)
}

// Manager owns the configuration of a broker. Safe for concurrent use. Deps must be set before any method but Active is called.
type Manager struct {
	Deps
	active atomic.Pointer[conf.Result] // written with mu held

	mu      sync.Mutex   // serializes changes
	initial *conf.Result // the configuration at the start
	partial error        // wraps ErrPartlyApplied if that is true of the last change
}

// New returns a Manager for the configuration with which a broker starts.
func New(cfg *conf.Result) *Manager {
	m := &Manager{initial: cfg}
	m.active.Store(cfg)
	return m
}

// Active returns the active configuration. It does not wait for a change in progress.
func (m *Manager) Active() *conf.Result { return m.active.Load() }

func coreOf(cfg *conf.Result) *core.Config { return conf.Section[core.Config](cfg) }
