package engine

import (
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"unicode"
)

// isModule reports whether a name is that of a file which only scripts load: a Lua file in a subdirectory of Config.Dir, or
// a schema or key.
func (e *Engine) isModule(name string) bool {
	return (strings.Contains(name, "/") || isData(name)) && e.script(name) == nil
}

// validName reports whether a new script, module, schema or key may have a name.
func validName(name string) bool {
	dirs := strings.Split(name, "/")
	if slices.ContainsFunc(dirs, func(s string) bool { return s == "" || s[0] == '.' }) ||
		strings.ContainsFunc(name, unicode.IsControl) || !filepath.IsLocal(name) {
		return false
	}
	return isData(name) || isScript(name) && !strings.HasSuffix(name, "_test.lua") && (len(dirs) == 1 || !isWasm(name))
}

// reloadDependentsLocked reloads the scripts that require a file which was written or removed. It returns the errors of
// those that had loaded before; they keep their active versions.
func (e *Engine) reloadDependentsLocked(p *scriptFile) error {
	cfg := e.cfg.Load()
	name := shortName(cfg, p.path)
	var problems []error
	for _, s := range *e.scripts.Load() {
		v, worked := s.current.Load(), s.failed == nil
		if s.path == p.path {
			continue
		}
		uses, hides := false, false // hides: the file takes precedence over a bundled module
		if v != nil {
			for path := range v.program.files() {
				if shortName(cfg, path) == name {
					uses, hides = true, path != p.path
				}
			}
		}
		if !uses && worked {
			continue
		}
		switch err := e.updateLocked(cfg, s, hides); {
		case err == nil:
		case worked:
			problems = append(problems, fmt.Errorf("%s requires %s: %w", s.name, name, err))
		default:
			e.reportLocked(s, err)
		}
	}
	e.follow(cfg, *e.scripts.Load())
	e.announceLocked()
	return errors.Join(problems...)
}
