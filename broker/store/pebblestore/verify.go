package pebblestore

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	iofs "io/fs"
	"strconv"
	"strings"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"
)

// cleanFile exists between Close and the next Open. It holds the number of the last commit, which
// must then be in the database. Without this check, damage near the end of the log would look like
// a crash during a write.
const cleanFile = "LUNEMQ-CLEAN"

// keyClean holds the number of the last orderly Close.
var keyClean = []byte("!clean")

// closeCleanly makes a last commit, flushes the log to tables and writes cleanFile.
func (s *Store) closeCleanly() error {
	n, err := readCounter(s.db, keyClean)
	if err != nil {
		return err
	}
	v := binary.BigEndian.AppendUint64([]byte{codecVersion}, n+1)
	if err := s.db.Set(keyClean, v, pebble.Sync); err != nil {
		return err
	}
	flushed, err := s.db.AsyncFlush() // the next Open then needs nothing from the log
	if err != nil {
		return err
	}
	select {
	case <-flushed:
	case <-s.failing: // the flush will never end
		return nil
	}
	return s.writeFile(cleanFile, strconv.FormatUint(n+1, 10))
}

// checkClean returns an error if the last commit before an orderly Close is missing. It removes
// cleanFile. used is false for a new store. A used store without cleanFile has crashed.
func (s *Store) checkClean(used bool) error {
	text, err := s.readFile(cleanFile)
	if err != nil || text == "" {
		s.crashed = used
		return err
	}
	n, err := readCounter(s.db, keyClean)
	if err != nil {
		return err
	}
	if want, err := strconv.ParseUint(text, 10, 64); err != nil || want != n {
		return fmt.Errorf("%s has the number %.20q, but the database has %d: its last commits are missing", cleanFile, text, n)
	}
	if err := s.options.FS.Remove(s.options.FS.PathJoin(s.dir, cleanFile)); err != nil {
		return err
	}
	return syncDir(s.options.FS, s.dir)
}

// readFile returns the text of a small file in the store's directory. It returns "" if the file
// does not exist.
func (s *files) readFile(name string) (string, error) {
	f, err := s.options.FS.Open(s.options.FS.PathJoin(s.dir, name))
	if errors.Is(err, iofs.ErrNotExist) {
		return "", nil
	}
	if err != nil {
		return "", fmt.Errorf("pebblestore: %s: %w", s.dir, err)
	}
	defer f.Close()
	b, err := io.ReadAll(io.LimitReader(f, 256))
	if err != nil {
		return "", fmt.Errorf("pebblestore: %s: %s: %w", s.dir, name, err)
	}
	if len(b) == 0 {
		return "nothing", nil
	}
	return string(b), nil
}

// writeFile writes a small file atomically.
func (s *files) writeFile(name, text string) error {
	fs := s.options.FS
	path := fs.PathJoin(s.dir, name)
	if err := writeSynced(fs, path+".new", strings.NewReader(text)); err != nil {
		return err
	}
	if err := fs.Rename(path+".new", path); err != nil {
		return err
	}
	return syncDir(s.options.FS, s.dir)
}

// writeSynced writes a file, which is in stable storage then. Its entry in the directory is not.
func writeSynced(fs vfs.FS, path string, from io.Reader) error {
	f, err := fs.Create(path, vfs.WriteCategoryUnspecified)
	if err != nil {
		return err
	}
	_, err = io.Copy(f, from)
	return errors.Join(err, f.Sync(), f.Close())
}

func syncDir(fs vfs.FS, dir string) error {
	d, err := fs.OpenDir(dir)
	if err != nil {
		return err
	}
	return errors.Join(d.Sync(), d.Close())
}
