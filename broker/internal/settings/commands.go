package settings

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"sort"
	"strings"

	"github.com/lunemq/lunemq/broker/admin"
	"github.com/lunemq/lunemq/conf"
)

// Commands returns the commands about the configuration.
func (m *Manager) Commands() []admin.Command {
	return append(m.switchCommands(),
		admin.Command{
			Path: "config show", Doc: "Show every setting with its value, origin and default\n\nThe column after_restart shows the value after the next restart, if it differs. That is the\ncase for values changed by set without --persist, for settings that take effect only at\nstart, and for lines of the configuration file that changed after it was loaded.",
			Args: []admin.Arg{{Name: "app", Doc: "has no effect; accepted for scripts written for VerneMQ"}}, Words: "KEY",
			Flags: []admin.Flag{
				{Name: "changed", Kind: admin.FlagBool, Doc: "only settings that differ from their default, or that a restart changes"},
				{Name: "key", Short: "k", Kind: admin.FlagValue, Doc: "only settings with this prefix; same as KEY"},
			},
			Columns: configColumns, Scope: admin.ScopeSelected, Settings: true,
			Run: func(_ context.Context, c *admin.Call) (admin.Result, error) { return m.configShow(c), nil },
		},
		admin.Command{
			Path: "config check", Words: "FILE", Columns: checkColumns, SocketOnly: admin.NamesFiles,
			Doc: "Show what a configuration file would change in this broker\n\nThis is a dry run. The broker reads the file, so give an absolute path. Environment\nvariables, flags and values changed by set apply as they do to the active file.",
			Run: func(_ context.Context, c *admin.Call) (admin.Result, error) { return m.configCheck(c) },
		},
		admin.Command{
			Path: "config reload", Doc: "Reload the configuration, ACL and password files, and show what changed\n\nsystemctl reload does the same, but prints no result. If there is an error, nothing changes.",
			Columns: reloadColumns, Changes: true, Scope: admin.ScopeSelected,
			Run: func(context.Context, *admin.Call) (admin.Result, error) { return m.configReload() },
		},
		admin.Command{
			Path: "config reset", Doc: "Reset settings to their values in files and flags\n\nUndoes set, plugin enable and plugin disable, including changes saved with --persist. KEY is\na setting, or an entry that was added at run time, such as sink.NAME, with its options.\nWithout KEY, all settings are reset except those of listeners from listener start and of\nwebhooks from webhooks register. Such webhooks also keep their plugin enabled.",
			Args: []admin.Arg{{Name: "app", Doc: "has no effect; accepted for scripts written for VerneMQ"}}, Words: "KEY",
			Flags:   []admin.Flag{{Name: "key", Short: "k", Kind: admin.FlagValue, Doc: "the setting to reset (default: all settings changed by set)"}},
			Changes: true, Scope: admin.ScopeSelected, SocketOnly: m.protectedReset, Share: m.shareReset,
			Run: func(_ context.Context, c *admin.Call) (admin.Result, error) { return m.reset(c) },
		},
		admin.Command{
			Path: "show", Doc: "Show the values of settings\n\nconfig show also shows their origins, and describe shows their documentation.", Words: "KEY", Scope: admin.ScopeSelected, Settings: true,
			Run: func(_ context.Context, c *admin.Call) (admin.Result, error) { return m.show(c) },
		},
		admin.Command{
			Path: "describe", Doc: "Describe settings", Words: "KEY", Settings: true,
			Run: func(_ context.Context, c *admin.Call) (admin.Result, error) { return m.describe(c) },
		},
		admin.Command{
			Path: "set", Doc: "Change settings of the running broker\n\nMost apply to new sessions only. Without --persist the values are lost at\nthe next restart. With --all, nodes that are unreachable receive the change later.", FreeArgs: true, Changes: true, Scope: admin.ScopeSelected, Redact: m.shown,
			SocketOnly: m.confined, Share: m.shareSet,
			Flags: []admin.Flag{{Name: "persist", Kind: admin.FlagBool, Doc: "keep the values after a restart, in DATA_DIR/runtime.conf"}},
			Run:   func(_ context.Context, c *admin.Call) (admin.Result, error) { return m.set(c) },
		})
}

var configColumns = []string{"key", "value", "origin", "default", "reload", "after_restart"}

func (m *Manager) configShow(c *admin.Call) admin.Table {
	next, err := m.NextStart()
	m.mu.Lock()
	defer m.mu.Unlock()
	t := admin.Table{Columns: configColumns}
	after := map[string]string{}
	if err != nil {
		t.Note = "a restart would fail: " + err.Error()
	} else {
		after = m.changedByRestartLocked(next)
	}
	prefixes := c.Words
	if key, given := c.Flag("key"); given || len(prefixes) == 0 {
		prefixes = append(prefixes, key)
	}
	waiting := m.pendingRestartLocked()
	for _, v := range m.Active().Values() {
		if waiting[v.Key].Key != "" {
			v = m.currentValueLocked(v)
		}
		next, changes := after[v.Key]
		wanted := slices.ContainsFunc(prefixes, func(p string) bool { return strings.HasPrefix(v.Key, p) })
		if wanted && (!c.Bool("changed", false) || v.Value != v.Default || changes) {
			t.Rows = append(t.Rows, []any{v.Key, v.Value, v.Origin.String(), v.Default, v.Reload, next})
		}
	}
	return t
}

// show implements the command show. Like vmq-admin, it prints a column per key and, in a cluster, a
// row per node.
func (m *Manager) show(c *admin.Call) (admin.Result, error) {
	if len(c.Words) == 0 {
		return nil, fmt.Errorf("%w: show needs the names of settings", admin.ErrUsage)
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	t := admin.Table{Columns: []string{"node"}, Rows: [][]any{{coreOf(m.Active()).NodeName.String()}}}
	var notes []string
	for _, key := range c.Words {
		v, next, err := m.settingLocked(key)
		if err != nil {
			return nil, err
		}
		if next.Key != "" {
			notes = append(notes, "after a restart: "+next.Key+" = "+next.New)
		}
		t.Columns = append(t.Columns, key)
		t.Rows[0] = append(t.Rows[0], v.Value)
	}
	t.Note = strings.Join(notes, "\n")
	return t, nil
}

// settingLocked returns the active value of a setting, and the change that waits
// for a restart, if any.
func (m *Manager) settingLocked(name string) (v conf.Value, next conf.Change, err error) {
	v, ok := m.Active().Get(name)
	if !ok {
		return v, next, fmt.Errorf("%w: unknown setting %q; config show lists all", admin.ErrUsage, name)
	}
	next, waits := m.pendingRestartLocked()[v.Key]
	if waits {
		v = m.currentValueLocked(v)
	}
	return v, next, nil
}

func (m *Manager) describe(c *admin.Call) (admin.Result, error) {
	if len(c.Words) == 0 {
		return nil, fmt.Errorf("%w: describe needs the names of settings", admin.ErrUsage)
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	var out strings.Builder
	for i, key := range c.Words {
		v, next, err := m.settingLocked(key)
		if err != nil {
			return nil, err
		}
		if i > 0 {
			out.WriteString("\n")
		}
		fmt.Fprintf(&out, "%s\n  %s\n  value: %s (%s)\n  default: %s\n  a change takes effect: %s\n", v.Key, v.Doc, v.Value, v.Origin, v.Default,
			map[string]string{"live": "immediately", "new sessions": "for new sessions", "restart": "at the next start"}[v.Reload])
		if next.Key != "" {
			fmt.Fprintf(&out, "  after a restart: %s\n", next.New)
		}
		if choices := v.Choices(); len(choices) > 0 {
			fmt.Fprintf(&out, "  one of: %s\n", strings.Join(choices, ", "))
		}
		if limits := v.Range(); limits != "" {
			fmt.Fprintf(&out, "  range: %s\n", limits)
		}
		if m.Active().LocalOnly(v.Key) {
			out.WriteString("  API keys cannot change it: it refers to a local file or directory, or holds a secret\n")
		}
	}
	return admin.Text(out.String()), nil
}

// confined implements admin.Command.SocketOnly for set. It covers settings that name files and folders,
// hold secrets, or decide where a secret is sent.
func (m *Manager) confined(c *admin.Call) string {
	res := m.Active()
	for _, key := range c.Keys {
		if res.LocalOnly(key) {
			return key + " refers to a local file or directory, or holds a secret"
		}
	}
	return m.protectedSetting(c, c.Keys)
}

// shown returns a value in the form that may be logged: secrets are hidden.
func (m *Manager) shown(key, value string) string {
	return m.Active().Redacted(key, value)
}

// RuntimeFile returns the path of the file with values that were set at run time and are kept after
// a restart.
func (m *Manager) RuntimeFile() string {
	return filepath.Join(coreOf(m.Active()).DataDir, conf.RuntimeFile)
}

// set implements the command set. It refuses settings that need a restart, unless --persist keeps them
// for it.
func (m *Manager) set(c *admin.Call) (admin.Result, error) {
	if len(c.Args) == 0 {
		return nil, fmt.Errorf("%w: set needs KEY=VALUE", admin.ErrUsage)
	}
	var assignments []string
	for k, v := range c.Args {
		assignments = append(assignments, k+"="+m.Plugins.HashSetting(k, v))
	}
	sort.Strings(assignments)
	persist := c.Bool("persist", false)
	m.mu.Lock()
	defer m.mu.Unlock()
	next, changes, err := m.Active().Set(assignments...)
	if err != nil {
		return nil, err
	}
	for _, x := range changes {
		if x.Key == "data_dir" {
			return nil, errors.New("set saves its values in data_dir and cannot change that setting: change it in the configuration file")
		}
		if _, all := c.Args[conf.CompatibilitySetting]; all { // this setting changes others
			x.Key = conf.CompatibilitySetting
		}
		if x.Reload == "restart" && !persist {
			return nil, fmt.Errorf("%s takes effect only at start: change it in the file, or use --persist and restart", x.Key)
		}
	}
	before := m.Active()
	if err := m.checkCertificatesLocked(next); err != nil {
		return nil, err
	}
	if err := m.applyConfigLocked(next); err != nil {
		return nil, err
	}
	if persist {
		if err := conf.Persist(m.RuntimeFile(), assignments...); err != nil {
			return nil, err
		}
	}
	more := m.newWarningsLocked(before) + scopeOfChange(changes)
	if !persist && len(changes) > 0 {
		more += untilRestart
	}
	return m.answerChangeLocked(changes, slices.Sorted(maps.Keys(c.Args)), more), nil
}

// checkCertificatesLocked returns an error if a change of settings names bad certificates. A reload would keep the
// previous ones and only log that, and a persisted value would prevent the next start.
func (m *Manager) checkCertificatesLocked(next *conf.Result) error {
	if bad := coreOf(next).Listeners.CheckChanged(&coreOf(m.Active()).Listeners); bad != nil {
		return fmt.Errorf("%w; nothing was changed; set or reset related files, such as a certificate and its key, in one command", errors.Join(bad...))
	}
	return nil
}
