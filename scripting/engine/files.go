package engine

import (
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/lunemq/lunemq/conf/value"
)

// checkDirReadable returns an error if the folder of scripts cannot be read. The broker must not start
// then, because scripts may forbid actions.
func checkDirReadable(cfg *Config, onlyFiles bool) error {
	if onlyFiles {
		return nil
	}
	if _, err := listScripts(cfg); err != nil && !cfg.lacksDefaultDir(err) {
		return fmt.Errorf("scripting: script.script_dir: %w; set it to a readable directory, or set plugins.lua = off", err)
	}
	return nil
}

// lacksDefaultDir reports whether an error about Dir says that the default directory does not exist. A broken symbolic link
// exists: it stands for scripts that are missing.
func (c *Config) lacksDefaultDir(err error) bool {
	if c.Dir != defaultDir || !errors.Is(err, fs.ErrNotExist) {
		return false
	}
	_, err = os.Lstat(c.Dir)
	return err != nil
}

// createDir creates a missing script directory at startup, unless it is the default one or checkMissingDir returns
// an error. made reports whether it did.
func createDir(cfg *Config, log *slog.Logger) (made bool, err error) {
	if _, err := os.Stat(cfg.Dir); !errors.Is(err, fs.ErrNotExist) || cfg.Dir == defaultDir {
		return false, nil
	}
	if err := checkMissingDir(cfg, ""); err != nil {
		return false, err
	}
	if err := os.MkdirAll(cfg.Dir, 0o750); err != nil {
		return false, fmt.Errorf("scripting: script.script_dir: %w; set it to a directory that exists or can be created", err)
	}
	log.Info("the script directory did not exist; created an empty one", "dir", cfg.Dir)
	return true, nil
}

// vernemqDir is the folder of scripts in VerneMQ, relative to its installation.
const vernemqDir = "share/lua"

// checkMissingDir returns an error if a missing folder of scripts must not be created. If its parent is
// missing too, the path is probably from another machine, and the broker would permit what the
// missing scripts forbid. Relative paths below the working directory are
// always accepted. dataDir is a folder that the broker creates before this one, "" = none.
func checkMissingDir(cfg *Config, dataDir string) error {
	up := filepath.Dir(filepath.Clean(cfg.Dir))
	if _, err := os.Stat(up); !errors.Is(err, fs.ErrNotExist) ||
		!filepath.IsAbs(cfg.Dir) && filepath.ToSlash(filepath.Clean(cfg.Dir)) != vernemqDir {
		return nil
	}
	if dataDir != "" {
		from, _ := filepath.Abs(up)
		to, _ := filepath.Abs(dataDir)
		if way, err := filepath.Rel(from, to); err == nil && filepath.IsLocal(way) {
			return nil
		}
	}
	return &value.SettingError{Setting: "script.script_dir", Err: fmt.Errorf("scripting: neither the directory %s nor its parent "+
		"exists, so the rules of its scripts would not be enforced; fix the path, or create the directory if there are no "+
		"scripts", cfg.Dir)}
}

// isScript reports whether a file is a script, in Lua or WebAssembly.
func isScript(name string) bool { return strings.HasSuffix(name, ".lua") || isWasm(name) }

// listScripts returns the paths of the scripts in Config.Dir, sorted by name. x_test.lua is a test and
// not a script if x.lua or x.wasm exists.
func listScripts(cfg *Config) (paths []string, err error) {
	found, err := os.ReadDir(cfg.Dir)
	there := map[string]bool{}
	for _, f := range found {
		there[f.Name()] = true
	}
	for _, f := range found {
		name := f.Name()
		tested, isTest := strings.CutSuffix(name, "_test.lua")
		// Editors create files whose names begin with a dot.
		isTest = isTest && (there[tested+".lua"] || there[tested+".wasm"])
		if isScript(name) && !strings.HasPrefix(name, ".") && !isTest {
			paths = append(paths, filepath.Join(cfg.Dir, name))
		}
	}
	return paths, err
}

// read reads a script. If a setting names a missing file, the error contains the remedy.
func (c *Config) read(path string) (source, error) {
	f, err := readSource(path)
	if key := c.settingFor(path); errors.Is(err, fs.ErrNotExist) && strings.HasPrefix(key, "script.auth_") {
		err = fmt.Errorf("%w; fix the path, or remove the line to use the script that comes with LuneMQ", err)
	}
	return f, err
}

// scriptPaths returns the paths of all scripts in load order. If the folder of scripts cannot be read,
// it returns the error, and kept has the current scripts of that folder, which stay active.
func (e *Engine) scriptPaths(cfg *Config) (paths []string, kept map[string]bool, err error) {
	if !e.deps.OnlyFiles {
		if paths, err = listScripts(cfg); err != nil {
			paths, kept = nil, map[string]bool{}
			for _, s := range *e.scripts.Load() {
				if filepath.Dir(s.path) == filepath.Clean(cfg.Dir) {
					paths, kept[s.path] = append(paths, s.path), true
				}
			}
			if len(kept) == 0 && cfg.lacksDefaultDir(err) {
				err = nil
			}
		} else {
			paths = slices.DeleteFunc(paths, isDisabled)
		}
	}
	var names []string
	for n, f := range cfg.Files {
		if f.File != "" {
			names = append(names, n)
		}
	}
	slices.Sort(names)
	for _, n := range names {
		paths = append(paths, cfg.Files[n].File)
	}
	paths = append(paths, cfg.Auth.Paths(cfg.BundledDir)...)
	for _, s := range *e.scripts.Load() {
		if s.manual && !slices.Contains(paths, s.path) {
			paths = append(paths, s.path)
		}
	}
	seen := map[string]bool{}
	return slices.DeleteFunc(paths, func(p string) bool {
		was := seen[p] || e.unloaded[p]
		seen[p] = true
		return was
	}), kept, err
}

// reportDirLocked reports that the folder of scripts cannot be read, or is readable again.
func (e *Engine) reportDirLocked(cfg *Config, err error) {
	was := e.dirUnreadable
	e.dirUnreadable = err != nil
	switch {
	case err == nil && was:
		e.deps.Alarms.Clear(AlarmFailed, cfg.Dir)
		e.deps.Log.Info("the script directory is readable again", "dir", cfg.Dir)
	case err != nil:
		if !was {
			e.deps.Alarms.Raise(AlarmFailed, cfg.Dir, err.Error())
			e.deps.Log.Error("cannot read the script directory; the loaded scripts stay active", "dir", cfg.Dir, "err", err,
				"remedy", "restore it, or point script.script_dir elsewhere")
		}
		e.watch.CheckAfter(time.Second)
	}
}
