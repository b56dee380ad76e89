package engine

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/lunemq/lunemq/broker/admin"
	"github.com/lunemq/lunemq/conf/value"
	"github.com/lunemq/lunemq/scripting/lua/lualib"
	"github.com/lunemq/lunemq/scripting/lua/sandbox"
)

// columns has the first columns of "script show". Columns for the hooks follow.
var columns = []string{"path", "status", "hash", "errors", "problem", "last_error"}

// hookColumns has the columns of "script show --hooks".
var hookColumns = []string{"path", "status", "hash", "hook", "calls", "average_us", "accepted", "refused", "next", "errors", "breaches", "runs", "states", "loaded", "problem", "p99_us"}

// Commands returns the commands for scripts. running returns the engine, or nil while the plugin is
// off.
func Commands(running func() *Engine) []admin.Command {
	path := []admin.Arg{{Name: "path", Doc: "file of the script, or its name as script show prints it", Required: true}}
	on := func() (*Engine, error) {
		if e := running(); e != nil {
			return e, nil
		}
		return nil, errors.New("the plugin lua is disabled; enable it with plugin enable --name=lua")
	}
	type run = func(context.Context, *admin.Call) (admin.Result, error)
	with := func(f func(e *Engine, c *admin.Call) (admin.Result, error)) run {
		return func(_ context.Context, c *admin.Call) (admin.Result, error) {
			e, err := on()
			if err != nil {
				return nil, err
			}
			return f(e, c)
		}
	}
	change := func(f func(*Engine, string) error, done string) run {
		return with(func(e *Engine, c *admin.Call) (admin.Result, error) {
			if err := f(e, c.Arg("path")); err != nil {
				return nil, err
			}
			return admin.Text("successfully " + done + " " + c.Arg("path")), nil
		})
	}
	return append(deployCommands(on), []admin.Command{
		{Path: "script show", Doc: "Show the scripts in the order in which they are called, with their hooks and errors\n\nEach hook of a script is a column with the average time of a call in µs.\nErrors are those of all its hooks, including exceeded limits. The hash is that of the\nactive version. A note lists the scripts that differ between nodes.",
			Flags: []admin.Flag{{Name: "hooks", Kind: admin.FlagBool, Doc: "a row for each hook, with the results of its calls"},
				{Name: "errors", Kind: admin.FlagBool, Doc: "a row for each of the last ten different errors of each script, with hook, client and line"}},
			Columns: slices.Concat(columns, hookColumns[3:len(hookColumns)-2], []string{"p99_us"}, errorColumns[1:2], errorColumns[3:], slices.Sorted(maps.Keys(slotsByName)), callbackNames),
			Scope:   admin.ScopeAll, Compare: noteDifferences,
			Run: with(func(e *Engine, c *admin.Call) (admin.Result, error) {
				if c.Bool("errors", false) {
					return e.showErrors(), nil
				}
				if c.Bool("hooks", false) {
					return e.showHooks(), nil
				}
				return e.show(), nil
			})},
		{Path: "script load", Doc: "Load a script after all others, or an unloaded one at its former position\n\nThis lasts until the next restart. Scripts in script.script_dir are loaded\nautomatically.", Args: path, Changes: true, Run: change((*Engine).Load, "loaded"),
			SocketOnly: func(c *admin.Call) string {
				if path := c.Arg("path"); isScript(path) && !strings.Contains(path, "/") {
					return ""
				}
				return "path= is not a script in script.script_dir"
			}},
		{Path: "script reload", Doc: "Reload a script, whether it has changed or not\n\nChanged files are reloaded automatically. After an error the previous version stays active.", Args: path, Changes: true, Run: change((*Engine).Reload, "reloaded")},
		{Path: "script unload", Doc: "Unload a script until it is loaded again, the plugin lua is enabled or the broker restarts", Args: path, Changes: true, Run: change((*Engine).Unload, "unloaded")},
		recordCommand(path, on),
		sampleCommand(on),
	}...)
}

// show returns a table with a row for each script, and a column for each hook that a script has.
func (e *Engine) show() admin.Table {
	e.mu.Lock()
	defer e.mu.Unlock()
	t := admin.Table{Columns: slices.Clone(columns)}
	scripts := *e.scripts.Load()
	for _, s := range scripts {
		if v := s.current.Load(); v != nil {
			for _, name := range hookNames(v) {
				if !slices.Contains(t.Columns, name) {
					t.Columns = append(t.Columns, name)
				}
			}
		}
	}
	for _, s := range scripts {
		v, status, problem := e.stateLocked(s)
		row := make([]any, len(t.Columns))
		hash, errs := "", int64(0)
		if v != nil {
			hash = v.hash()
			for _, name := range hookNames(v) {
				st := e.deps.Metrics.Hooks.Row(s.name, name)
				d := st.Latency.Distribution()
				errs += st.Errors.Count()
				if i := slices.Index(t.Columns, name); i >= 0 { // its first timer may have fired just now
					row[i] = d.Sum / max(1, d.Count())
				}
			}
		}
		copy(row, []any{s.name, status, hash, errs, problem, s.lastError()})
		t.Rows = append(t.Rows, row)
	}
	for _, path := range disabledScripts(e.cfg.Load()) {
		row := make([]any, len(t.Columns))
		copy(row, []any{filepath.Base(path), "disabled", "", 0, "", ""})
		t.Rows = append(t.Rows, row)
	}
	return t
}

// showHooks returns a table with a row for each hook of each script.
func (e *Engine) showHooks() admin.Table {
	e.mu.Lock()
	defer e.mu.Unlock()
	t := admin.Table{Columns: hookColumns}
	for _, s := range *e.scripts.Load() {
		v, status, problem := e.stateLocked(s)
		if v == nil {
			t.Rows = append(t.Rows, []any{s.name, status, "", "", 0, 0, 0, 0, 0, 0, 0, "", 0, "", problem, 0})
			continue
		}
		hooks := hookNames(v)
		if len(hooks) == 0 {
			hooks = []string{""}
		}
		where, loaded := v.executionMode(), s.loaded.Format(time.RFC3339)
		for _, name := range hooks {
			row := []any{s.name, status, v.hash(), name, 0, 0, 0, 0, 0, 0, 0, where, v.instanceCount(), loaded, problem, 0}
			if name != "" {
				st := e.deps.Metrics.Hooks.Row(s.name, name)
				d := st.Latency.Distribution()
				copy(row[4:], []any{st.Calls.Count(), d.Sum / max(1, d.Count()), st.Accepted.Count(),
					st.Refused.Count(), st.Next.Count(), st.Errors.Count(), st.Breaches.Count()})
				row[len(row)-1] = d.Recent.Quantile(0.99)
			}
			t.Rows = append(t.Rows, row)
		}
	}
	return t
}

// script returns the script with a name or path, or nil.
func (e *Engine) script(name string) *Script {
	for _, s := range *e.scripts.Load() {
		if s.name == name || s.path == name || absolute(s.path) == absolute(name) {
			return s
		}
	}
	return nil
}

// absolute returns the absolute path without "." and "..".
func absolute(path string) string {
	abs, _ := filepath.Abs(path)
	return abs
}

// Load loads a script on request of an operator. A script of the configured folders gets its usual
// position; any other script is appended.
func (e *Engine) Load(path string) error {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.script(path) != nil {
		return fmt.Errorf("scripting: %s is already loaded; use script reload to reload it", path)
	}
	cfg := e.cfg.Load()
	if _, err := readSource(path); err != nil && !filepath.IsAbs(path) {
		below := filepath.Join(cfg.Dir, path)
		if _, err := readSource(below); errors.Is(err, fs.ErrNotExist) {
			return fmt.Errorf("scripting: not loaded: file %s not found in the broker's working directory or in %s", path, cfg.Dir)
		}
		path = below
	}
	if isDisabled(path) {
		return fmt.Errorf("scripting: not loaded: %s is disabled; use script enable", path)
	}
	same := func(p string) bool { return absolute(p) == absolute(path) }
	maps.DeleteFunc(e.unloaded, func(p string, _ bool) bool { return same(p) })
	paths, _, _ := e.scriptPaths(cfg) // a folder that cannot be read has its alarm
	place := slices.IndexFunc(paths, same)
	if place >= 0 { // another form of the path would load the script twice
		path = paths[place]
	}
	s := e.newScript(cfg, path)
	if err := e.updateLocked(cfg, s, true); err != nil {
		return fmt.Errorf("scripting: not loaded: %w", err)
	}
	s.manual = place < 0
	list := slices.Clone(*e.scripts.Load())
	at := slices.IndexFunc(list, func(o *Script) bool { return place >= 0 && slices.Contains(paths[place:], o.path) })
	if at < 0 {
		at = len(list)
	}
	list = slices.Insert(list, at, s)
	e.scripts.Store(&list)
	e.follow(cfg, list)
	e.announceLocked()
	return nil
}

// errUnknown returns the error for an unknown script.
func errUnknown(name string) error {
	return fmt.Errorf("scripting: unknown script %q; script show lists them", name)
}

// Reload reads a script again. After an error the previous version stays active.
func (e *Engine) Reload(name string) error {
	e.mu.Lock()
	defer e.mu.Unlock()
	s := e.script(name)
	if s == nil {
		return errUnknown(name)
	}
	cfg := e.cfg.Load()
	err := e.updateLocked(cfg, s, true)
	e.follow(cfg, *e.scripts.Load())
	e.scheduleRetryLocked()
	e.announceLocked()
	if err != nil {
		e.reportLocked(s, err)
		return errors.Join(errors.New("scripting: not reloaded; the previous version stays active"), err)
	}
	return nil
}

// Lines returns the sorted line numbers of statements in a script and its modules, by file name. It
// returns nil if the script is not loaded.
func (e *Engine) Lines(name string) map[string][]int {
	e.mu.Lock()
	defer e.mu.Unlock()
	if s := e.script(name); s != nil {
		if v := s.current.Load(); v != nil {
			return v.program.lines()
		}
	}
	return nil
}

// Problem returns the error of the last attempt to load a script, or nil.
func (e *Engine) Problem(name string) error {
	e.mu.Lock()
	defer e.mu.Unlock()
	s := e.script(name)
	if s == nil {
		return errUnknown(name)
	}
	return s.failed
}

// Check compiles the scripts of cfg without running them, and returns their errors. dataDir is the
// broker's data folder, which need not exist yet.
func Check(cfg *Config, dataDir string) (bad []error) {
	paths, err := configuredPaths(cfg)
	if errors.Is(err, fs.ErrNotExist) && cfg.Dir != defaultDir { // the start creates the folder or fails
		if err := checkMissingDir(cfg, dataDir); err != nil {
			bad = append(bad, err)
		}
	} else if err != nil {
		bad = append(bad, &value.SettingError{Setting: "script.script_dir", Err: err})
	}
	for _, path := range paths {
		f, err := cfg.read(path)
		if err == nil {
			err = checkSyntax(path, f.text)
		}
		if err != nil {
			bad = append(bad, &value.SettingError{Setting: cfg.settingFor(path), Err: err})
		}
	}
	return bad
}

// configuredPaths is Engine.scriptPaths for an engine that has not started.
func configuredPaths(cfg *Config) ([]string, error) {
	e := &Engine{unloaded: map[string]bool{}}
	e.scripts.Store(&[]*Script{})
	paths, _, err := e.scriptPaths(cfg)
	return paths, err
}

// Names returns the names of the scripts that cfg would load.
func Names(cfg *Config) (names []string) {
	paths, _ := configuredPaths(cfg) // Check reports the error
	for _, path := range paths {
		names = append(names, shortName(cfg, path))
	}
	return names
}

// Mentioning returns the names of the Lua scripts of cfg whose source names one of the hook points.
func Mentioning(cfg *Config, points ...string) (names []string) {
	for _, p := range Programs(cfg) {
		if slices.ContainsFunc(points, func(point string) bool { return p.Names(point) || p.Names(point+"_m5") }) {
			names = append(names, shortName(cfg, p.Name))
		}
	}
	return names
}

// ExternalLibraries returns the sorted names of the modules that may wait for external services and that a
// script of cfg mentions.
func ExternalLibraries(cfg *Config) (names []string) {
	for _, p := range Programs(cfg) {
		names = append(names, lualib.ExternalLibraries(p)...)
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// Programs returns the compiled scripts of cfg in Lua. It omits those with errors.
func Programs(cfg *Config) (list []*sandbox.Program) {
	paths, _ := configuredPaths(cfg)
	for _, path := range paths {
		f, err := readSource(path)
		if err != nil || isWasm(path) {
			continue
		}
		if p, err := sandbox.Compile(path, f.text); err == nil {
			list = append(list, p)
		}
	}
	return list
}

// Unload unloads a script until an operator loads it or the engine starts again.
func (e *Engine) Unload(name string) error {
	e.mu.Lock()
	defer e.mu.Unlock()
	s := e.script(name)
	if s == nil {
		return errUnknown(name)
	}
	e.unloaded[s.path] = true
	s.manual = false
	e.refreshLocked(false)
	return nil
}
