package filewatch

import (
	"os"
	"path/filepath"
	"slices"
)

// Follow replaces the watched directories with those of the files at paths, and of the symbolic links that lead to them. The
// files need not exist. It calls failed for each directory that cannot be watched. Calls of Follow must not overlap. They
// have no effect on a Watcher from Poll.
func (w *Watcher) Follow(paths []string, failed func(dir string, err error)) {
	if w.fs == nil {
		return
	}
	want := map[string]bool{}
	for _, path := range paths {
		for _, dir := range linkDirs(path) {
			want[nearestExisting(dir)] = true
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
			w.CheckAfter(debounce)
		}
		if err := w.fs.Add(dir); err != nil {
			failed(dir, err)
			continue
		}
		w.dirs = append(w.dirs, dir)
	}
}

// nearestExisting returns dir, or its nearest ancestor that exists. It resolves symbolic links, because the system identifies
// a directory by its inode, so only one of its names may be watched.
func nearestExisting(dir string) string {
	for ; dir != filepath.Dir(dir); dir = filepath.Dir(dir) {
		if resolved, err := filepath.EvalSymlinks(dir); err == nil {
			return resolved
		}
	}
	return dir
}

// forget stops watching a directory, which may no longer exist. The library panics if it knows the
// directory under two names, as with bind mounts.
func (w *Watcher) forget(dir string) {
	defer func() { _ = recover() }()
	_ = w.fs.Remove(dir)
}

// maxLinks is the maximum length of a chain of symbolic links.
const maxLinks = 40

// linkDirs returns the directories in which a change can make path refer to another file: its own, and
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
