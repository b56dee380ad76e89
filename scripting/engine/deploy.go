package engine

import (
	"bytes"
	"encoding/base64"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/user"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/lunemq/lunemq/conf/atomicfile"
)

// scriptFile is the location of a script's file, which need not exist.
type scriptFile struct {
	path string // as in Script.path
	file string // the path after resolving symbolic links, which are kept
	mode fs.FileMode
	// modified is the file's modification time, zero if it does not exist.
	modified time.Time
}

// isBundled reports whether a file comes with the broker.
func isBundled(cfg *Config, path string) bool {
	rel, err := filepath.Rel(cfg.BundledDir, path)
	return err == nil && filepath.IsLocal(rel)
}

// locateLocked returns the location of a script that may be changed.
func (e *Engine) locateLocked(name string) (p scriptFile, err error) {
	cfg := e.cfg.Load()
	p = scriptFile{path: filepath.Join(cfg.Dir, name), mode: 0o640}
	if s := e.script(name); s != nil {
		p.path = s.path
		if isBundled(cfg, p.path) {
			return p, fmt.Errorf("scripting: %s is bundled with the broker and cannot be changed; copy it to %s under another name", p.path, cfg.Dir)
		}
	} else if !validName(name) {
		return p, fmt.Errorf("scripting: %q is not a valid script name: use a name such as first.lua or first.wasm, lib/util.lua for a module, or for a schema or key a name that ends with %s", name, strings.Join(dataExtensions, ", "))
	}
	if p.file, err = filepath.EvalSymlinks(p.path); err != nil {
		p.file = p.path
	} else if info, err := os.Stat(p.file); err == nil {
		p.mode, p.modified = info.Mode().Perm(), info.ModTime()
	}
	return p, nil
}

// previousPath returns the path of the file with the previous version. The file is empty if there was
// none. Its name begins with a dot, so that it is not loaded.
func (p *scriptFile) previousPath() string {
	return filepath.Join(filepath.Dir(p.file), "."+filepath.Base(p.file)+".before")
}

// errNoPrevious returns the error for a script without a previous version.
func errNoPrevious(name string) error {
	return fmt.Errorf("scripting: %s has no previous version", name)
}

// encodeSource is the inverse of DecodeSource.
func encodeSource(name, text string) string {
	if isWasm(name) {
		return base64.StdEncoding.EncodeToString([]byte(text))
	}
	return text
}

// Source returns the text of a script, or of its previous version if old is set, in the form that
// DecodeSource reads.
func (e *Engine) Source(name string, old bool) (string, error) {
	if used := e.filesInUse()[name]; used != nil && !old && isBundled(e.cfg.Load(), used.path) {
		f, err := readSource(used.path)
		return encodeSource(name, f.text), err
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	if s := e.script(name); s != nil && !old {
		f, err := readSource(s.path)
		return encodeSource(name, f.text), err
	}
	p, err := e.locateLocked(name)
	if err != nil {
		return "", err
	}
	if !old {
		f, err := readSource(p.file)
		if errors.Is(err, fs.ErrNotExist) {
			err = errUnknown(name)
		}
		return encodeSource(name, f.text), err
	}
	f, err := readSource(p.previousPath())
	if errors.Is(err, fs.ErrNotExist) {
		err = errNoPrevious(name)
	}
	return encodeSource(name, f.text), err
}

// File returns the name under which script show lists a script or would list a module, and the content of its file, nil
// if there is none.
func (e *Engine) File(name string) (canonical string, text []byte, err error) {
	e.mu.Lock()
	defer e.mu.Unlock()
	p, err := e.locateLocked(name)
	if err != nil {
		return "", nil, err
	}
	text, err = read(p.file)
	return shortName(e.cfg.Load(), p.path), text, err
}

// Try loads a text as the script with the given name, without activating it. It returns its hooks, and
// the names of functions for unknown hooks. Of a module it checks only the syntax.
func (e *Engine) Try(name, text string) (hooks, unknown []string, err error) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if _, err := e.locateLocked(name); err != nil {
		return nil, nil, err
	}
	switch {
	case strings.TrimSpace(text) == "":
		return nil, nil, fmt.Errorf("%s is empty; use script unload to remove a script", name)
	case len(text) > maxFileSize(name):
		return nil, nil, fmt.Errorf("%s is larger than %d bytes", name, maxFileSize(name))
	case e.isModule(name):
		return nil, nil, checkSyntax(name, text)
	}
	v, err := e.newVersion(e.cfg.Load(), name, source{text, sum([]byte(text))})
	if err != nil {
		return nil, nil, err
	}
	defer v.retire()
	return hookNames(v), v.unknownHooks(), nil
}

// Deploy writes a text to the file of a script or module, which may be new, and loads it. Scripts that require it are
// loaded again, and must accept it. The previous text is
// kept for Revert. After an error nothing has changed. changed is false if the file had this text
// already. If bases are given, the file must have one of these hashes, "none" if it does not exist.
func (e *Engine) Deploy(name, text string, bases ...string) (changed bool, err error) {
	if _, _, err := e.Try(name, text); err != nil {
		return false, err
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.exchangeLocked(name, []byte(text), false, bases...)
}

// Undeploy removes the file of a script or module, if it exists. Revert restores it. After an error nothing has changed.
func (e *Engine) Undeploy(name string) error {
	e.mu.Lock()
	defer e.mu.Unlock()
	if s := e.script(name); s != nil { // without its file it would refuse all clients after a restart
		if setting := e.cfg.Load().settingFor(s.path); setting != "script.script_dir" {
			return fmt.Errorf("scripting: %s is loaded because of the setting %s; remove that setting first", name, setting)
		}
	}
	_, err := e.exchangeLocked(name, nil, false)
	return err
}

// Revert exchanges a script's file with its previous version, so a second call undoes the first.
// After an error nothing has changed.
func (e *Engine) Revert(name string) error {
	e.mu.Lock()
	defer e.mu.Unlock()
	_, err := e.exchangeLocked(name, nil, true)
	return err
}

// exchangeLocked replaces a script's file by a text, or by the previous version if revert is set, and
// loads it. A nil text removes the file. bases are as for Deploy.
func (e *Engine) exchangeLocked(name string, text []byte, revert bool, bases ...string) (changed bool, err error) {
	p, err := e.locateLocked(name)
	if err != nil {
		return false, err
	}
	now, err := read(p.file)
	kept, err2 := read(p.previousPath())
	err = errors.Join(err, err2)
	if err != nil {
		return false, fmt.Errorf("scripting: %w", err)
	}
	if err := checkBase(name, now, text, bases); err != nil {
		return false, err
	}
	if revert {
		if text = kept; text == nil {
			return false, errNoPrevious(name)
		}
		if len(text) == 0 {
			text = nil
		}
	}
	if text != nil && bytes.Equal(now, text) {
		return false, e.applyFileLocked(name, &p, true)
	}
	if text == nil && now == nil && !revert {
		return false, nil
	}
	if e.isModule(name) || !e.dirUnreadable { // the default directory may be missing
		err = os.MkdirAll(filepath.Dir(p.file), 0o750)
	}
	if err == nil {
		err = p.put(p.previousPath(), append([]byte{}, now...))
	}
	if err == nil {
		err = p.put(p.file, text)
	}
	if err != nil {
		return false, unwritable(&p, errors.Join(err, p.put(p.previousPath(), kept)))
	}
	if err = e.applyFileLocked(name, &p, text != nil); err != nil {
		err = errors.Join(err, p.put(p.file, now), p.put(p.previousPath(), kept))
		return false, errors.Join(err, e.applyFileLocked(name, &p, now != nil))
	}
	e.rememberLocked(&p, now, p.modified)
	e.rememberLocked(&p, text, time.Now())
	if text == nil && isDisabled(p.path) { // a later file of this name is a new script
		return true, p.put(markerPath(p.path), nil)
	}
	return true, nil
}

// applyFileLocked loads the script of a file that was written, or unloads the script of a removed
// file, depending on exists. It first reloads the scripts that require the file.
func (e *Engine) applyFileLocked(name string, p *scriptFile, exists bool) error {
	if err := e.reloadDependentsLocked(p); err != nil || e.isModule(name) {
		return err
	}
	s := e.script(name)
	if s != nil && exists {
		cfg := e.cfg.Load()
		err := e.updateLocked(cfg, s, false)
		e.follow(cfg, *e.scripts.Load())
		e.announceLocked()
		return err
	}
	e.unloaded[p.path] = !exists // do not wait for a removed file to return
	e.refreshLocked(false)
	delete(e.unloaded, p.path)
	if s = e.script(name); s != nil && exists {
		return s.failed
	}
	return nil
}

// read returns the content of a file, or nil if it does not exist.
func read(path string) ([]byte, error) {
	text, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	return text, err
}

// put writes a file next to the script atomically, or removes it if text is nil.
func (p *scriptFile) put(path string, text []byte) error {
	if text == nil {
		if err := atomicfile.Remove(path); !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		return nil
	}
	return atomicfile.Write(path, text, p.mode)
}

// unwritable wraps a write error. For a permission error it adds the command that grants access.
func unwritable(p *scriptFile, err error) error {
	if !errors.Is(err, fs.ErrPermission) && !errors.Is(err, syscall.EROFS) {
		return fmt.Errorf("scripting: %w", err)
	}
	group := strconv.Itoa(os.Getgid())
	if g, err := user.LookupGroupId(group); err == nil {
		group = g.Name
	}
	dir := filepath.Dir(p.file)
	return fmt.Errorf("scripting: the broker cannot write to %s. Scripts deployed there control access for all clients; to allow it, run as root: %s", dir, grantWriteCommand(dir, group, errors.Is(err, syscall.EROFS)))
}

// grantWriteCommand returns the shell command that gives a group write access to a directory. For a
// read-only file system it also changes the systemd unit.
// examples/deploy-scripts.conf in the packages has the same setting.
func grantWriteCommand(dir, group string, readOnly bool) string {
	quoted := "'" + strings.ReplaceAll(dir, "'", `'\''`) + "'"
	command := "chgrp " + group + " " + quoted + " && chmod 2770 " + quoted
	if readOnly {
		const own = "/etc/systemd/system/lunemq.service.d"
		command += " && mkdir -p " + own + " && printf '[Service]\\nReadWritePaths=%s\\n' " + quoted + " >" + own + "/deploy-scripts.conf && systemctl daemon-reload && systemctl restart lunemq"
	}
	return command
}

// hash returns the first digits of the SHA-256 of the version's file, as script show prints them.
func (v *version) hash() string { return hex.EncodeToString(v.sum[:6]) }
