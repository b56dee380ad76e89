package engine

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
)

// markerPath returns the path of the empty file that disables a script or module. A marker leaves the script's own file
// alone, so the script stays disabled when it is deployed or copied again.
func markerPath(path string) string {
	return filepath.Join(filepath.Dir(path), "."+filepath.Base(path)+".disabled")
}

func isDisabled(path string) bool {
	_, err := os.Lstat(markerPath(path))
	return err == nil
}

// readModule reads a file that a script requires.
func readModule(path string) (source, error) {
	f, err := readSource(path)
	if err == nil && isDisabled(path) {
		return source{}, fmt.Errorf("%s is disabled; enable it with script enable", filepath.Base(path))
	}
	return f, err
}

// Disabled reports whether a script or module is disabled.
func (e *Engine) Disabled(name string) bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	p, err := e.locateLocked(name)
	return err == nil && isDisabled(p.path)
}

// SetDisabled disables or enables a script or module of Config.Dir, also beyond a restart. The file need not exist yet. It
// refuses to disable a file that a script requires, and to enable a script that does not load. After an error nothing has
// changed.
func (e *Engine) SetDisabled(name string, disabled bool) (changed bool, err error) {
	e.mu.Lock()
	defer e.mu.Unlock()
	p, err := e.locateLocked(name)
	if err != nil || isDisabled(p.path) == disabled {
		return false, err
	}
	cfg := e.cfg.Load()
	if setting := cfg.settingFor(p.path); disabled && setting != "script.script_dir" {
		return false, fmt.Errorf("scripting: %s is loaded because of the setting %s; change that setting to disable it", name, setting)
	}
	if s := e.script(name); disabled && s != nil && s.manual {
		return false, fmt.Errorf("scripting: %s was loaded with script load; use script unload", name)
	}
	set := func(disabled bool) error {
		var marker []byte
		if disabled {
			marker = []byte{}
		}
		if err := errors.Join(os.MkdirAll(filepath.Dir(p.path), 0o750), p.put(markerPath(p.path), marker)); err != nil {
			return unwritable(&p, err)
		}
		return e.applyFileLocked(name, &p, !disabled)
	}
	if err := set(disabled); err != nil {
		if isDisabled(p.path) == disabled {
			err = errors.Join(err, set(!disabled))
		}
		return false, err
	}
	return true, nil
}

// disabledScripts returns the paths of the disabled scripts of Config.Dir.
func disabledScripts(cfg *Config) (paths []string) {
	all, _ := listScripts(cfg) // a directory that cannot be read has its alarm
	for _, path := range all {
		if isDisabled(path) && cfg.settingFor(path) == "script.script_dir" {
			paths = append(paths, path)
		}
	}
	return paths
}
