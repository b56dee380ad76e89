package engine

import (
	"context"
	"log/slog"
	"path/filepath"
	"time"

	"github.com/lunemq/lunemq/conf/filewatch"
)

// grace is how long a file may be missing or empty before the engine reacts: editors remove or truncate a file
// before they write it.
const grace = 400 * time.Millisecond

// newWatcher is replaced by tests.
var newWatcher = filewatch.Notify

// watchScripts returns a watcher that calls changed after changes in the directories of Engine.follow.
func watchScripts(changed func(), log *slog.Logger) *filewatch.Watcher {
	w, err := newWatcher(context.Background(), log, changed)
	if err != nil {
		log.Info("cannot watch the script directories; checking them every second instead", "err", err)
		return filewatch.Poll(context.Background(), time.Second, changed)
	}
	return w
}

// withinGrace reports whether a missing or empty file should get more time. since is the time of the
// first call for it, which withinGrace sets.
func (e *Engine) withinGrace(since *time.Time) bool {
	now := time.Now()
	if since.IsZero() {
		*since = now
	}
	left := since.Add(grace).Sub(now)
	if left <= 0 {
		return false
	}
	e.watch.CheckAfter(left + time.Millisecond)
	return true
}

// follow watches the script directory, and the files of all scripts and modules. Called with mu held.
func (e *Engine) follow(cfg *Config, scripts []*Script) {
	paths := []string{filepath.Join(cfg.Dir, "any.lua")}
	for _, s := range scripts {
		paths = append(paths, s.path)
		if v := s.current.Load(); v != nil {
			for path := range v.program.files() {
				paths = append(paths, path)
			}
		}
	}
	e.watch.Follow(paths, func(dir string, err error) {
		e.deps.Log.Warn("cannot watch a script directory; use script reload after changing its files", "dir", dir, "err", err)
	})
}
