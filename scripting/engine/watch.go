package engine

import (
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/fsnotify/fsnotify"
)

// debounce is the time without changes in the directories after which files are read. grace is how
// long a file may be missing or empty before the engine reacts: editors remove or truncate a file
// before they write it.
const (
	debounce = 50 * time.Millisecond
	grace    = 400 * time.Millisecond
	// maxDebounce bounds the delay of a reload while changes keep arriving.
	maxDebounce = 500 * time.Millisecond
)

// watch detects changes in the folders of scripts. Its goroutine calls changed, so calls do not
// overlap.
type watch struct {
	log     *slog.Logger
	changed func()
	fs      *fsnotify.Watcher  // nil = the folders are polled
	rescans chan time.Duration // requests to call changed after a time
	done    chan struct{}
	stop    chan struct{}
	once    sync.Once

	dirs []string // watched folders; guarded by Engine.mu
}

// newWatcher fails when the user has used up fs.inotify.max_user_instances. Tests replace it.
var newWatcher = fsnotify.NewWatcher

func newWatch(changed func(), log *slog.Logger) *watch {
	fs, err := newWatcher()
	if err != nil {
		log.Info("cannot watch the script directories; checking them every second instead", "err", err)
	}
	w := &watch{log: log, changed: changed, fs: fs, rescans: make(chan time.Duration, 16), done: make(chan struct{}),
		stop: make(chan struct{})}
	go w.run()
	return w
}

func (w *watch) close() {
	w.once.Do(func() { close(w.stop) })
	<-w.done
}

func (w *watch) run() {
	defer close(w.done)
	var events <-chan fsnotify.Event
	var failures <-chan error
	var poll <-chan time.Time
	if w.fs != nil {
		defer w.fs.Close()
		events, failures = w.fs.Events, w.fs.Errors
	} else {
		poll = time.Tick(time.Second)
	}
	timer := time.NewTimer(time.Hour)
	timer.Stop()
	var first time.Time // time of the first change that was not processed yet
	soon := func(d time.Duration) {
		now := time.Now()
		if first.IsZero() {
			first = now
		}
		timer.Reset(max(0, min(d, first.Add(max(maxDebounce, d)).Sub(now))))
	}
	for {
		select {
		case <-w.stop:
			return
		case ev, ok := <-events:
			if !ok {
				return
			}
			if ev.Op != fsnotify.Chmod {
				soon(debounce)
			}
		case err, ok := <-failures:
			if !ok {
				return
			}
			w.log.Warn("watching the script directories failed: changes may be noticed late; reloading all files", "err", err)
			soon(debounce)
		case <-poll:
			soon(0)
		case d := <-w.rescans:
			soon(d)
		case <-timer.C:
			first = time.Time{}
			w.changed()
		}
	}
}

// withinGrace reports whether a missing or empty file should get more time. since is the time of the
// first call for it, which withinGrace sets.
func (w *watch) withinGrace(since *time.Time) bool {
	now := time.Now()
	if since.IsZero() {
		*since = now
	}
	left := since.Add(grace).Sub(now)
	if left <= 0 {
		return false
	}
	w.rescanAfter(left + time.Millisecond)
	return true
}

// rescanAfter requests a call of changed after some time.
func (w *watch) rescanAfter(after time.Duration) {
	select {
	case w.rescans <- after:
	default: // enough requests are waiting
	}
}

// follow watches the folders of all scripts and modules, and the folders of symbolic links on their
// paths.
func (w *watch) follow(cfg *Config, scripts []*Script) {
	if w.fs == nil {
		return
	}
	want := map[string]bool{}
	add := func(path string) {
		for _, dir := range linkDirs(path) {
			// The system identifies a folder by its inode, so only one name is watched. For a
			// missing folder the next existing one above it is watched.
			for ; ; dir = filepath.Dir(dir) {
				if real, err := filepath.EvalSymlinks(dir); err == nil {
					want[real] = true
					break
				}
				if dir == filepath.Dir(dir) {
					break
				}
			}
		}
	}
	add(filepath.Join(cfg.Dir, "x"))
	for _, s := range scripts {
		add(s.path)
		if v := s.current.Load(); v != nil {
			for path := range v.program.files() {
				add(path)
			}
		}
	}
	for _, dir := range w.dirs {
		if !want[dir] {
			w.forget(dir)
		}
	}
	w.dirs = w.dirs[:0]
	known := w.fs.WatchList()
	for dir := range want {
		if !slices.Contains(known, dir) { // detect changes from the time before the watch
			w.rescanAfter(debounce)
		}
		if err := w.fs.Add(dir); err != nil {
			w.log.Warn("cannot watch a script directory; use script reload after changing its files", "dir", dir, "err", err)
			continue
		}
		w.dirs = append(w.dirs, dir)
	}
	slices.Sort(w.dirs)
}

// forget stops watching a folder, which may no longer exist. The library panics if it knows the
// folder under two names, as with bind mounts.
func (w *watch) forget(dir string) {
	defer func() { _ = recover() }()
	_ = w.fs.Remove(dir)
}

// maxLinks is the maximum length of a chain of symbolic links.
const maxLinks = 40

// linkDirs returns the folders in which a change can make path refer to another file: its own, and
// those of each symbolic link on the way.
func linkDirs(path string) (dirs []string) {
	path, err := filepath.Abs(path)
	if err != nil {
		return nil
	}
	for range maxLinks {
		dirs = append(dirs, filepath.Dir(path))
		next := ""
		for p := path; p != filepath.Dir(p); p = filepath.Dir(p) {
			target, err := os.Readlink(p)
			if err != nil {
				continue
			}
			dirs = append(dirs, filepath.Dir(p))
			if !filepath.IsAbs(target) {
				target = filepath.Join(filepath.Dir(p), target)
			}
			rest, _ := filepath.Rel(p, path)
			next = filepath.Join(target, rest)
			break
		}
		if next == "" {
			break
		}
		path = next
	}
	slices.Sort(dirs)
	return slices.Compact(dirs)
}
