package settings

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/lunemq/lunemq/conf"
	"github.com/lunemq/lunemq/conf/value"
	"github.com/lunemq/lunemq/telemetry/alarm"
)

// Reload implements broker.Broker.Reload.
func (m *Manager) Reload() ([]conf.Change, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	defer m.Reloading()()
	schema, err := m.Program.Schema()
	var next *conf.Result
	if err == nil {
		next, err = schema.Load(m.Active().Sources())
	}
	if err == nil {
		err = next.Err()
	}
	var changed []conf.Change
	if err == nil {
		changed = conf.Summarize(conf.Changes(m.Active(), next))
		if err = m.applyConfigLocked(next); err != nil {
			err = errors.New(strings.Join(Explain(next, err), " | "))
		}
	}
	file := m.Active().Sources().File
	if err != nil {
		m.Metrics.ConfigReloadErrors.Inc(1)
		m.Alarms.Raise(alarm.ConfigReloadFailed, file, "the previous configuration stays active: "+err.Error())
		m.Log.Error("cannot reload the configuration; the previous one stays active", "err", err)
		return nil, err
	}
	if m.partial != nil {
		m.Metrics.ConfigReloadErrors.Inc(1)
		return changed, m.partial
	}
	m.Alarms.Clear(alarm.ConfigReloadFailed, file)
	m.Metrics.ConfigReloads.Inc(1)
	m.Log.Info("configuration reloaded", "file", file, "changed", len(changed))
	for _, key := range next.Overridden() {
		m.Log.Warn("a value set at run time overrides the configuration file", "setting", key, "remedy", "lunemq-admin config reset "+key)
	}
	return changed, nil
}

// applyConfigLocked activates a checked configuration. After an error nothing has changed.
func (m *Manager) applyConfigLocked(next *conf.Result) error {
	changes := conf.Changes(m.Active(), next)
	m.keepIdentityLocked(next)
	unapplied, err := m.Plugins.Apply(next, changedSettings(changes))
	if err != nil {
		return err
	}
	m.reportPartialLocked(unapplied)
	for _, c := range conf.Summarize(changes) {
		if c.Reload == "restart" {
			remedy := "restart the broker at a convenient time"
			if _, had := m.Active().Get(c.Key); !had && strings.HasPrefix(c.Key, "listener.") {
				remedy = "lunemq-admin listener start opens a listener without a restart"
			}
			m.Log.Warn("a changed setting takes effect only after a restart", "setting", c.Key, "value", value.HideURLSecrets(c.New),
				"remedy", remedy)
			continue
		}
		m.Log.Info("configuration changed", "setting", c.Key, "old", value.HideURLSecrets(c.Old), "new", value.HideURLSecrets(c.New), "reload", c.Reload)
	}
	for _, p := range next.NewWarnings(m.Active()) {
		m.Log.Warn("configuration: " + p.String())
	}
	m.active.Store(next)
	m.Changed(coreOf(next))
	return nil
}

// ErrPartlyApplied is described at broker.ErrPartlyApplied.
var ErrPartlyApplied = errors.New("the new configuration is active only in part")

// reportPartialLocked keeps the alarm up to date with the errors of parts that have failed to apply a change.
func (m *Manager) reportPartialLocked(unapplied []error) {
	file := m.Active().Sources().File
	if unapplied != nil {
		m.partial = fmt.Errorf("%w; config reload tries again: %w", ErrPartlyApplied, errors.Join(unapplied...))
		m.Alarms.Raise(alarm.ConfigReloadFailed, file, m.partial.Error())
	} else if m.partial != nil {
		m.partial = nil
		m.Alarms.Clear(alarm.ConfigReloadFailed, file)
	}
}

func changedSettings(changes []conf.Change) map[string]string {
	values := map[string]string{}
	for _, c := range changes {
		values[c.Key] = c.New
	}
	return values
}

// Set implements broker.Broker.Set.
func (m *Manager) Set(assignments ...string) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	next, changes, err := m.Active().Set(assignments...)
	if err != nil {
		return err
	}
	if i := slices.IndexFunc(changes, func(c conf.Change) bool { return c.Reload == "restart" }); i >= 0 {
		return fmt.Errorf("broker: %s takes effect only at start", changes[i].Key)
	}
	if err := m.applyConfigLocked(next); err != nil {
		return err
	}
	return m.partial
}

// Explain implements broker.Explain.
func Explain(cfg *conf.Result, err error) (lines []string) {
	for _, problem := range cfg.Explain(err) {
		lines = append(lines, problem.String())
	}
	if lines == nil {
		lines = []string{err.Error()}
	}
	return lines
}
