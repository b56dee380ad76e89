package engine

import (
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/lunemq/lunemq/broker/admin"
)

// historyDir is the subdirectory of Config.Dir that keeps earlier versions. It has a directory for each script, with a file
// NUMBER-HASH for each version. The file's modification time is that of the deployment.
const historyDir = ".history"

// Limits of the history of one file. The two newest versions are kept whatever their size.
const (
	maxVersions     = 20
	maxHistoryBytes = 64 << 20
)

// noHash stands for the hash of a file that does not exist.
const noHash = "none"

// hashOf returns the hash of a file's content as commands print it. nil means that there is no file.
func hashOf(text []byte) string {
	if text == nil {
		return noHash
	}
	all := sum(text)
	return hex.EncodeToString(all[:6])
}

// checkBase returns an error unless the current content of a file has one of the hashes in bases, or equals next. Without
// bases it accepts any content.
func checkBase(name string, current, next []byte, bases []string) error {
	switch hash := hashOf(current); {
	case len(bases) == 0 || slices.Contains(bases, hash) || hash == hashOf(next):
		return nil
	case current == nil:
		return fmt.Errorf("scripting: conflict: %s does not exist; it may have been deleted since you read it", name)
	default:
		return fmt.Errorf("scripting: conflict: %s is now version %s, not %s; merge that version into yours and try again",
			name, hash, strings.Join(bases, " or "))
	}
}

// revision is one version of a file.
type revision struct {
	number int
	hash   string
	file   string
	time   time.Time
	size   int64
}

func (e *Engine) historyPath(p *scriptFile) string {
	cfg := e.cfg.Load()
	return filepath.Join(cfg.Dir, historyDir, url.PathEscape(shortName(cfg, p.path)))
}

// readHistory returns the versions in a directory, the newest first.
func readHistory(dir string) (list []revision, err error) {
	entries, err := os.ReadDir(dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	for _, entry := range entries {
		digits, hash, _ := strings.Cut(entry.Name(), "-")
		number, badName := strconv.Atoi(digits)
		if info, gone := entry.Info(); badName == nil && gone == nil {
			list = append(list, revision{number, hash, filepath.Join(dir, entry.Name()), info.ModTime(), info.Size()})
		}
	}
	slices.SortFunc(list, func(a, b revision) int { return b.number - a.number })
	return list, err
}

// rememberLocked adds a text to the history of a file, unless it is nil or the newest version already. A failure is only
// logged, because the deployment itself has succeeded.
func (e *Engine) rememberLocked(p *scriptFile, text []byte, at time.Time) {
	if text == nil {
		return
	}
	if err := p.addRevision(e.historyPath(p), text, at); err != nil {
		e.deps.Log.Warn("cannot add a version to the script's history", "script", p.path, "err", err)
	}
}

func (p *scriptFile) addRevision(dir string, text []byte, at time.Time) error {
	list, err := readHistory(dir)
	hash, number := hashOf(text), 1
	if err != nil || len(list) > 0 && list[0].hash == hash {
		return err
	}
	if len(list) > 0 {
		number += list[0].number
	}
	if err := os.MkdirAll(dir, 0o750); err != nil {
		return err
	}
	file := filepath.Join(dir, fmt.Sprintf("%d-%s", number, hash))
	if err := p.put(file, text); err != nil {
		return err
	}
	err = os.Chtimes(file, at, at)
	total := int64(len(text))
	for i, old := range list {
		total += old.size
		if i+1 >= maxVersions || i > 0 && total > maxHistoryBytes {
			err = errors.Join(err, os.Remove(old.file))
		}
	}
	return err
}

// revisions returns the versions of a file, the newest first. If the file exists, it is the first of them, and current is set.
func (e *Engine) revisions(name string) (list []revision, current bool, err error) {
	e.mu.Lock()
	defer e.mu.Unlock()
	p, err := e.locateLocked(name)
	if err != nil {
		return nil, false, err
	}
	list, err = readHistory(e.historyPath(&p))
	text, err2 := read(p.file)
	if text != nil && (len(list) == 0 || list[0].hash != hashOf(text)) { // it was not written by script deploy
		list = slices.Insert(list, 0, revision{hash: hashOf(text), file: p.file, time: p.modified, size: int64(len(text))})
	}
	return list, text != nil, errors.Join(err, err2)
}

// Version returns the text of the version of a file that has the given hash, in the form that DecodeSource reads.
func (e *Engine) Version(name, hash string) (string, error) {
	list, _, err := e.revisions(name)
	if err != nil {
		return "", err
	}
	for _, r := range list {
		if r.hash != hash {
			continue
		}
		if text, err := read(r.file); err != nil || text != nil && hashOf(text) == hash {
			return encodeSource(name, string(text)), err
		}
	}
	return "", fmt.Errorf("scripting: %s has no version %q on this node; script history lists the versions", name, hash)
}

// historyColumns has the columns of "script history".
var historyColumns = []string{"hash", "time", "size", "current"}

func (e *Engine) showHistory(name string) (admin.Result, error) {
	list, current, err := e.revisions(name)
	if err != nil {
		return nil, err
	}
	t := admin.Table{Columns: historyColumns}
	for i, r := range list {
		t.Rows = append(t.Rows, []any{r.hash, r.time.UTC().Format(time.RFC3339), r.size, current && i == 0})
	}
	return t, nil
}
