package broker

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/lunemq/lunemq/broker/admin/diagnose"
	"github.com/lunemq/lunemq/broker/admin/web"
	"github.com/lunemq/lunemq/broker/core"
	"github.com/lunemq/lunemq/broker/internal/settings"
	"github.com/lunemq/lunemq/broker/shared"
	"github.com/lunemq/lunemq/broker/store/pebblestore"
	"github.com/lunemq/lunemq/broker/transport/listener"
	"github.com/lunemq/lunemq/conf"
	"github.com/lunemq/lunemq/telemetry/alarm"
	"github.com/lunemq/lunemq/telemetry/metric"
)

// Program is what a binary consists of besides the core. It answers questions about configurations without a
// running broker, and creates one broker.
type Program struct {
	Version string // "1.2.0"
	Build   string // commit and date of a package; may be empty
	Plugins []Plugin
	Cluster Cluster // nil = the broker cannot join a cluster
}

// FullVersion returns the version, followed by the build if there is one.
func (p *Program) FullVersion() string { return strings.TrimSpace(p.Version + " " + p.Build) }

// Sections returns the declarations of all settings, for conf.New.
func (p *Program) Sections() []any {
	switches := conf.Names{Pattern: "plugins.NAME", Defaults: map[string]string{}, Options: map[string]string{}, VerneMQ: map[string]string{}}
	all := []any{&core.Config{}, &pebblestore.Config{}}
	for _, x := range p.Plugins {
		if s, ok := x.(SettingsProvider); ok {
			all = append(all, s.Settings()...)
		}
		if !hasHooks(x) {
			continue
		}
		switches.Names = append(switches.Names, x.Name())
		if d, ok := x.(DefaultEnabled); ok && d.EnabledByDefault() {
			switches.Defaults[x.Name()] = "on"
		}
		if d, ok := x.(DefaultPrioritized); ok {
			switches.Options["plugins."+x.Name()+".priority"] = strconv.Itoa(d.DefaultPriority())
		}
		if _, ok := x.(VerneMQOptional); ok {
			switches.VerneMQ["plugins."+x.Name()] = "off"
			switches.VerneMQ["plugins."+x.Name()+".priority"] = "0"
		}
	}
	if p.Cluster != nil {
		all = append(all, p.Cluster.Settings()...)
	}
	return append(all, switches)
}

var pluginName = regexp.MustCompile(`^[a-z][a-z0-9_]*$`)

// Schema returns the schema of all settings. It fails if the name of a plugin is invalid or taken, or if a
// setting is declared wrongly or twice.
func (p *Program) Schema() (*conf.Schema, error) {
	for i, x := range p.Plugins {
		switch {
		case x == nil:
			return nil, fmt.Errorf("broker: plugin %d is nil", i+1)
		case !pluginName.MatchString(x.Name()):
			return nil, fmt.Errorf("broker: plugin name %q: use lower-case letters, digits and underscores", x.Name())
		case slices.ContainsFunc(p.Plugins[:i], func(y Plugin) bool { return y.Name() == x.Name() }):
			return nil, fmt.Errorf("broker: two plugins are named %q", x.Name())
		}
	}
	return conf.New(p.Sections()...)
}

// Metrics returns the declarations of all metrics. It fails if a plugin declares one wrongly or twice.
func (p *Program) Metrics() (*metric.Schema, error) { return metric.NewSchema(p.pluginMetrics(nil)...) }

// pluginMetrics returns the metrics of all plugins. config returns the active configuration, and is only called for snapshots.
func (p *Program) pluginMetrics(config func() *conf.Result) (list []metric.Definition) {
	for _, x := range p.Plugins {
		m, ok := x.(MetricProvider)
		if !ok {
			continue
		}
		for _, d := range m.Metrics() {
			if hasHooks(x) {
				d.Enabled = func() bool { return runs(x, config()) }
			}
			list = append(list, d)
		}
	}
	return list
}

// Alarms returns all alarms, ordered by number. It fails if a plugin declares one wrongly or twice.
func (p *Program) Alarms() ([]alarm.Name, error) {
	var list []alarm.Name
	for _, x := range p.Plugins {
		if a, ok := x.(AlarmProvider); ok {
			list = append(list, a.Alarms()...)
		}
	}
	return alarm.Catalogue(list...)
}

// Load reads a configuration. It returns an error for sources that cannot be read; errors in their content are
// in the result.
func (p *Program) Load(from conf.Sources) (*conf.Result, error) {
	schema, err := p.Schema()
	if err != nil {
		return nil, err
	}
	return schema.Load(from)
}

// Core returns the settings of the core in a configuration, such as data_dir and the listeners.
func Core(cfg *conf.Result) *core.Config { return conf.Section[core.Config](cfg) }

// Enabled reports whether plugins.NAME is on in a configuration.
func Enabled(cfg *conf.Result, name string) bool { return Core(cfg).Access.Plugins[name].On }

// WarnDisabled reports the first of keys if they have no effect because their plugin is off. It is meant for a
// conf.CrossCheck.
func WarnDisabled(cfg *conf.Result, plugin string, keys []string, report func(key, text, remedy string)) {
	if len(keys) > 0 && !Enabled(cfg, plugin) {
		key := slices.Min(keys)
		report(key, key+" has no effect: the plugin "+plugin+" is off", "set plugins."+plugin+" = on")
	}
}

func hasHooks(x Plugin) bool {
	_, ok := x.(HookProvider)
	return ok
}

// runs reports whether a plugin runs with a configuration.
func runs(x Plugin, cfg *conf.Result) bool { return !hasHooks(x) || Enabled(cfg, x.Name()) }

// enabled returns the plugins that run with a configuration and implement T.
func enabled[T any](p *Program, cfg *conf.Result) (list []T) {
	for _, x := range p.Plugins {
		if t, ok := x.(T); ok && runs(x, cfg) {
			list = append(list, t)
		}
	}
	return list
}

// CheckFiles reads the files that a configuration names and resolves its listening addresses. It returns the errors.
func (p *Program) CheckFiles(cfg *conf.Result) (bad []error) {
	for _, x := range enabled[Checker](p, cfg) {
		bad = append(bad, x.Check(cfg)...)
	}
	return slices.Concat(bad, Core(cfg).Listeners.CheckFiles(), cfg.CheckAddresses())
}

// CheckFilesAsOwner is CheckFiles with the permissions of the owner of data_dir, even if root calls it. reader is
// the name of that user if a file is not readable for it.
func (p *Program) CheckFilesAsOwner(cfg *conf.Result) (bad []error, reader string) {
	name := diagnose.AsOwner(Core(cfg).DataDir, func() { bad = p.CheckFiles(cfg) })
	if slices.ContainsFunc(bad, func(err error) bool { return errors.Is(err, fs.ErrPermission) }) {
		reader = name
	}
	return bad, reader
}

// Warnings returns the warnings of the plugins about a configuration.
func (p *Program) Warnings(cfg *conf.Result) (list []conf.Problem) {
	for _, x := range enabled[Warner](p, cfg) {
		list = append(list, x.Warnings(cfg)...)
	}
	return list
}

// Examine runs the checks of all plugins and of the cluster at the same time, and returns their findings in
// the order of the plugins.
func (p *Program) Examine(ctx context.Context, cfg *conf.Result) []diagnose.Finding {
	examiners := enabled[Examiner](p, cfg)
	if p.Cluster != nil {
		examiners = append(examiners, p.Cluster)
	}
	found := make([][]diagnose.Finding, len(examiners))
	var all sync.WaitGroup
	for i, x := range examiners {
		all.Go(func() { found[i] = x.Examine(ctx, cfg) })
	}
	all.Wait()
	for _, x := range p.Plugins {
		if off, ok := x.(DisabledExaminer); ok && !runs(x, cfg) {
			found = append(found, off.ExamineDisabled(cfg))
		}
	}
	return slices.Concat(found...)
}

// CheckRestore calls RestoreChecker.CheckRestore for the plugins that a configuration enables.
func (p *Program) CheckRestore(cfg *conf.Result, present, backup *shared.Replica) (warnings []string, err error) {
	for _, x := range enabled[RestoreChecker](p, cfg) {
		more, refusal := x.CheckRestore(cfg, present, backup)
		warnings, err = append(warnings, more...), errors.Join(err, refusal)
	}
	return warnings, err
}

// status returns the first status that a plugin reports, or "".
func (p *Program) status(cfg *conf.Result) string {
	for _, x := range enabled[StatusReporter](p, cfg) {
		if text := x.Status(cfg); text != "" {
			return text
		}
	}
	return ""
}

// NewErrors returns the texts of the errors of after that before does not have. It is meant for a ChangeWarner.
func NewErrors(before, after []error) (texts []string) {
	for _, err := range after {
		if !slices.ContainsFunc(before, func(old error) bool { return old.Error() == err.Error() }) {
			texts = append(texts, err.Error())
		}
	}
	return texts
}

// routes returns the paths that plugins serve on a listener.
func (p *Program) routes(c listener.HTTP, o web.Options) (list []web.Route) {
	for _, x := range p.Plugins {
		if r, ok := x.(RouteProvider); ok {
			list = append(list, r.Routes(HTTPListener{Config: c, Server: o})...)
		}
	}
	return list
}

// Explain returns the lines that describe an error to operators. If the error is about a file that the
// configuration names, they say where it is named.
func Explain(cfg *conf.Result, err error) (lines []string) { return settings.Explain(cfg, err) }
