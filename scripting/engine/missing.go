package engine

import (
	"fmt"
	"slices"
	"time"
)

// renameWindow is the maximum time between the removal of a script's file and the appearance of a new
// script that counts as the renamed one.
const renameWindow = 5 * time.Second

// keepMissingLocked keeps scripts active whose files have just disappeared: editors remove
// a file before they write it again, perhaps under another name. It adds these scripts to list, at
// their former positions, and returns the others as gone. old has the scripts that list lacks.
func (e *Engine) keepMissingLocked(list []*Script, old map[string]*Script, all bool) (_, gone []*Script) {
	before := *e.scripts.Load()
	for i, s := range before {
		if old[s.path] == nil {
			continue
		}
		back := e.withinGrace(&s.missing)
		renamed := s.renamedLocked(list)
		if all || e.unloaded[s.path] || isDisabled(s.path) || !back && renamed == nil {
			gone = append(gone, s)
			continue
		}
		if !back && s.failed == nil {
			s.failed = fmt.Errorf("its file is missing; it stays active until %s, which may be the renamed file, loads or is deleted", renamed.name)
			e.deps.Log.Warn("the file of a script is missing; the script stays active", "script", s.name, "until_loaded", renamed.name)
		}
		at := 0
		for _, x := range before[:i] {
			at = max(at, slices.Index(list, x)+1)
		}
		list = slices.Insert(list, at, s)
	}
	return list, gone
}

// renamedLocked returns a script that may be the renamed file of s and has failed to load, or nil.
func (s *Script) renamedLocked(list []*Script) *Script {
	i := slices.IndexFunc(list, func(x *Script) bool {
		return x.brokenLocked() && x.since.Sub(s.missing).Abs() < renameWindow
	})
	if i < 0 {
		return nil
	}
	return list[i]
}
