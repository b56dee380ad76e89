package engine

import (
	"cmp"
	"fmt"
	"io/fs"
	"maps"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/lunemq/lunemq/broker/admin"
)

// fileColumns has the columns of "script files".
var fileColumns = []string{"path", "kind", "status", "hash", "size", "modified", "editable", "used_by"}

// maxListedFiles is the number of directory entries after which "script files" stops searching.
const maxListedFiles = 2000

// listedFile is a row of "script files".
type listedFile struct {
	path, kind, status string
	hash               string // "" = not known without reading the file
	usedBy             []string
}

// showFiles returns a table of the scripts, modules, schemas and keys, including deleted ones that have a history. only
// selects one by its name, "" = all.
func (e *Engine) showFiles(only string) admin.Table {
	cfg, files := e.cfg.Load(), e.filesInUse()
	t := admin.Table{Columns: fileColumns}
	names, complete := listDir(cfg.Dir)
	if !complete {
		t.Note = fmt.Sprintf("%s has more than %d entries; unused files may be missing from this list", cfg.Dir, maxListedFiles)
	}
	if validName(only) {
		names = append(names, only)
	}
	for _, name := range names {
		if files[name] == nil {
			files[name] = &listedFile{path: filepath.Join(cfg.Dir, name), kind: kindOf(name)}
		}
	}
	for _, name := range slices.Sorted(maps.Keys(files)) {
		if only == "" || only == name {
			t.Rows = append(t.Rows, files[name].row(cfg, name))
		}
	}
	return t
}

// kindOf returns the kind of a file of Config.Dir.
func kindOf(name string) string {
	switch {
	case isData(name):
		return "data"
	case strings.Contains(name, "/"):
		return "module"
	}
	return "script"
}

// filesInUse returns the engine's scripts and the files that they have read, by name.
func (e *Engine) filesInUse() map[string]*listedFile {
	e.mu.Lock()
	defer e.mu.Unlock()
	cfg, files := e.cfg.Load(), map[string]*listedFile{}
	for _, s := range *e.scripts.Load() {
		v, status, _ := e.stateLocked(s)
		files[s.name] = &listedFile{path: s.path, kind: "script", status: status}
		if v != nil && s.failed == nil && isWasm(s.path) { // too large to be read for each listing
			files[s.name].hash = v.hash()
		}
	}
	for _, s := range *e.scripts.Load() {
		v := s.current.Load()
		if v == nil {
			continue
		}
		for path := range v.program.files() {
			name := shortName(cfg, path)
			if files[name] == nil {
				files[name] = &listedFile{path: path, kind: kindOf(name), status: "in use"}
			}
			files[name].usedBy = append(files[name].usedBy, s.name)
		}
	}
	return files
}

// listDir returns the names of the deployable files in a script directory and in its history.
func listDir(dir string) (names []string, complete bool) {
	left := maxListedFiles
	_ = fs.WalkDir(os.DirFS(dir), ".", func(name string, d fs.DirEntry, err error) error {
		left--
		switch {
		case left < 0:
			return fs.SkipAll
		case err != nil || name == ".": // a directory that cannot be read has its alarm
		case d.IsDir() && d.Name()[0] == '.':
			return fs.SkipDir
		case !d.IsDir() && validName(name):
			names = append(names, name)
		}
		return nil
	})
	kept, _ := os.ReadDir(filepath.Join(dir, historyDir))
	for _, entry := range kept {
		if name, err := url.PathUnescape(entry.Name()); err == nil && validName(name) {
			names = append(names, name)
		}
	}
	return names, left >= 0
}

func (f *listedFile) row(cfg *Config, name string) []any {
	editable, usedBy := !isBundled(cfg, f.path), strings.Join(f.usedBy, ", ")
	info, err := os.Stat(f.path)
	if err != nil {
		return []any{name, f.kind, cmp.Or(f.status, "absent"), noHash, nil, nil, editable, usedBy}
	}
	if f.hash == "" {
		if text, err := readSource(f.path); err == nil {
			f.hash = hashOf([]byte(text.text))
		}
	}
	switch {
	case f.status != "":
	case isDisabled(f.path):
		f.status = "disabled"
	case f.kind == "script":
		f.status = "unloaded"
	default:
		f.status = "unused"
	}
	return []any{name, f.kind, f.status, f.hash, info.Size(), info.ModTime().UTC().Format(time.RFC3339), editable, usedBy}
}
