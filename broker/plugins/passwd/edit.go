package passwd

import (
	"bufio"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"

	"github.com/lunemq/lunemq/conf/atomicfile"
	"github.com/lunemq/lunemq/conf/filestamp"
)

// UserFile is a password file that is being edited.
type UserFile struct {
	path  string // without symbolic links
	info  fs.FileInfo
	Lines []string
}

// LockUsers prevents other programs from editing the file until unlock is called. It locks the
// directory, because the file is replaced. If the directory cannot be locked, it has no effect.
func LockUsers(path string) (unlock func()) {
	if real, err := filepath.EvalSymlinks(path); err == nil {
		path = real
	}
	dir, err := os.Open(filepath.Dir(path))
	if err != nil {
		return func() {}
	}
	for syscall.Flock(int(dir.Fd()), syscall.LOCK_EX) == syscall.EINTR {
	}
	return func() { _ = dir.Close() }
}

// ReadUsers reads a file. If the file does not exist, it returns the error and an empty UserFile
// that can be written.
func ReadUsers(path string) (*UserFile, error) {
	if real, err := filepath.EvalSymlinks(path); err == nil {
		path = real
	}
	f := &UserFile{path: path}
	info, err := os.Stat(path)
	if err != nil {
		return f, err
	}
	data, err := os.ReadFile(path)
	if err != nil {
		return f, err
	}
	f.info = info
	text := strings.TrimPrefix(string(data), "\ufeff") // as the broker does
	text = strings.TrimSuffix(text, "\n")
	if text != "" {
		f.Lines = strings.Split(text, "\n")
	}
	return f, nil
}

// Find returns the index of a user's line, or -1.
func (f *UserFile) Find(user string) int {
	for i, line := range f.Lines {
		if name, _, ok := strings.Cut(line, ":"); ok && name == user {
			return i
		}
	}
	return -1
}

// Write replaces the file atomically, also in case of a crash. Owner and mode stay the same. Only
// its owner can read a new file.
func (f *UserFile) Write() error {
	return atomicfile.WriteFunc(f.path, 0o600, func(out *os.File) error {
		if err := f.fill(out); err != nil {
			return err
		}
		return f.unchanged()
	})
}

// errChanged reports that another program has written the file since it was read.
var errChanged = errors.New("another program changed the file in the meantime, so nothing was written; try again")

func (f *UserFile) unchanged() error {
	now, err := os.Stat(f.path)
	switch {
	case f.info == nil && errors.Is(err, fs.ErrNotExist):
		return nil
	case err != nil:
		return err
	case !filestamp.Same(now, f.info):
		return fmt.Errorf("auth: %s: %w", f.path, errChanged)
	}
	return nil
}

func (f *UserFile) fill(out *os.File) error {
	if f.info != nil {
		if s, ok := f.info.Sys().(*syscall.Stat_t); ok {
			if err := out.Chown(int(s.Uid), int(s.Gid)); err != nil {
				return fmt.Errorf("cannot preserve the file's owner: %w", err)
			}
		}
		if err := out.Chmod(f.info.Mode().Perm()); err != nil {
			return err
		}
	}
	w := bufio.NewWriter(out)
	for _, line := range f.Lines {
		w.WriteString(line)
		w.WriteByte('\n')
	}
	if err := w.Flush(); err != nil {
		return err
	}
	return out.Sync() // now, so that little time passes between the check for changes and the rename
}
