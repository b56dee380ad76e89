package pebblestore

import (
	"archive/tar"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// Snapshots and former stores are in a directory beside the store's:
//
//	DIR.snapshots/N     a snapshot that is being read
//	DIR.snapshots/new   a snapshot that is being received
//	DIR.snapshots/old   a store that was replaced or deleted
//
// The new store is complete before the old one moves. So if DIR is missing after a crash, it is the new store.
const (
	snapshotsSuffix = ".snapshots"
	receivedDir     = "new"
	replacedDir     = "old"
)

// Snapshot returns the content of the store for Replace on a replica: everything committed before the call,
// and perhaps more. Later commits do not change it. The caller must close it.
//
// Each file is verified before it is sent. Damage makes Snapshot or a read return an error that wraps ErrDamaged,
// and Store.Damage reports it.
func (s *Store) Snapshot() (io.ReadCloser, error) {
	fs := s.options.FS
	parent := s.dir + snapshotsSuffix
	dir := fs.PathJoin(parent, strconv.FormatUint(s.snapshots.Add(1), 10))
	if err := fs.MkdirAll(parent, 0o700); err != nil {
		return nil, fmt.Errorf("pebblestore: %s: %w", parent, err)
	}
	// A backup truncates its manifest and logs where they become unreadable, so the originals must be
	// checked.
	err := s.Backup(dir)
	if err := cmp.Or(s.noteDamage(s.scrub(context.Background(), &s.guard.synced, nil)), err); err != nil {
		return nil, errors.Join(err, fs.RemoveAll(dir))
	}
	r, w := io.Pipe()
	x := &snapshot{PipeReader: r, ended: make(chan error, 1)}
	go func() {
		err := s.noteDamage(s.archive(dir, w))
		_ = w.CloseWithError(err)
		x.ended <- fs.RemoveAll(dir)
	}()
	return x, nil
}

// snapshot is a snapshot that is being read.
type snapshot struct {
	*io.PipeReader
	ended chan error // the result of deleting its files
}

// Close implements io.Closer. It deletes the files of the snapshot. It is called once.
func (s *snapshot) Close() error {
	_ = s.PipeReader.Close()
	return <-s.ended
}

// archive writes the files of a store, and at the end the one that marks it as complete.
func (s *Store) archive(dir string, to io.Writer) error {
	fs, checkpoint := s.options.FS, &files{dir: dir, options: s.options}
	names, err := fs.List(dir)
	if err != nil {
		return err
	}
	names = slices.DeleteFunc(names, func(name string) bool { return name == versionFile })
	w := tar.NewWriter(to)
	for _, name := range append(names, versionFile) {
		if isTable(name) {
			var x findings
			if err := checkpoint.surveyTable(&x, fileNumber(name), keyRange{}, func(version) {}); err != nil {
				return fmt.Errorf("pebblestore: snapshot: %s: %w", name, err)
			}
			if len(x.damage) > 0 {
				return fmt.Errorf("%s is %w: %s", s.dir, ErrDamaged, x.damage[0])
			}
		}
		if err := archiveFile(fs, dir, name, w); err != nil {
			return fmt.Errorf("pebblestore: snapshot: %s: %w", name, err)
		}
	}
	return w.Close()
}

func archiveFile(fs vfs.FS, dir, name string, w *tar.Writer) error {
	f, err := fs.Open(fs.PathJoin(dir, name))
	if err != nil {
		return err
	}
	defer f.Close()
	info, err := f.Stat()
	if err == nil {
		err = w.WriteHeader(&tar.Header{Name: name, Size: info.Size(), Mode: 0o600})
	}
	if err == nil {
		_, err = io.Copy(w, f)
	}
	return err
}

// Replace replaces the content of the store by a snapshot. It returns the store that takes the place of s, which
// is closed then. After an error, and after a crash, the store in the directory is the old or the new one. The
// result is nil if neither can be opened.
func (s *Store) Replace(r io.Reader) (*Store, error) {
	fs, parent := s.options.FS, s.dir+snapshotsSuffix
	dir, old := fs.PathJoin(parent, receivedDir), fs.PathJoin(parent, replacedDir)
	err := errors.Join(fs.RemoveAll(dir), fs.RemoveAll(old), fs.MkdirAll(dir, 0o700))
	if err == nil {
		defer s.received.Store(0)
		err = extract(fs, dir, io.TeeReader(r, &s.received))
	}
	if err == nil {
		err = s.check(dir)
	}
	if err != nil {
		err = errors.Join(err, fs.RemoveAll(dir)) // the disk may be full
		return s, fmt.Errorf("pebblestore: %s: the snapshot was not restored: %w", s.dir, err)
	}
	if err = s.Close(); err == nil {
		err = errors.Join(fs.Rename(s.dir, old), fs.Rename(dir, s.dir), syncDir(fs, fs.PathDir(s.dir)))
	}
	next, opening := Open(s.dir, s.options)
	return next, errors.Join(err, opening)
}

// byteCounter counts the bytes that are written to it.
type byteCounter struct{ atomic.Int64 }

// Write implements io.Writer.
func (c *byteCounter) Write(p []byte) (int, error) {
	c.Add(int64(len(p)))
	return len(p), nil
}

// check verifies all checksums of a received store, and opens it. It is in stable storage then.
func (s *Store) check(dir string) error {
	o := s.options
	found, err := (&files{dir: dir, options: o}).survey(context.Background(), func(version) {})
	if err != nil {
		return err
	}
	if len(found.damage) > 0 {
		return fmt.Errorf("it arrived %w: %s", ErrDamaged, strings.Join(found.damage, "; "))
	}
	o.Stalled = nil
	x, err := Open(dir, o)
	if err == nil {
		err = x.Close()
	}
	return err
}

// extract writes the files of a snapshot. It refuses a truncated snapshot.
func extract(fs vfs.FS, dir string, from io.Reader) error {
	r := tar.NewReader(from)
	for {
		h, err := r.Next()
		if err != nil {
			return noEOF(err)
		}
		if h.Typeflag != tar.TypeReg || fs.PathBase(h.Name) != h.Name {
			return fmt.Errorf("unexpected file %q", h.Name)
		}
		if err := writeSynced(fs, fs.PathJoin(dir, h.Name), r); err != nil {
			return noEOF(err)
		}
		if h.Name == versionFile {
			return syncDir(fs, dir)
		}
	}
}

// noEOF returns the error for a snapshot that ends too early.
func noEOF(err error) error {
	if err == io.EOF {
		return io.ErrUnexpectedEOF
	}
	return err
}

// finishReplace completes a Replace that a crash has interrupted. It is called before the store is opened.
func finishReplace(fs vfs.FS, dir string) error {
	next := fs.PathJoin(dir+snapshotsSuffix, receivedDir)
	if _, err := fs.Stat(dir); err == nil {
		return nil
	}
	if _, err := fs.Stat(fs.PathJoin(next, versionFile)); err != nil { // none, or one that is not complete
		return nil
	}
	return errors.Join(fs.Rename(next, dir), syncDir(fs, fs.PathDir(dir)))
}

// Delete closes the store and deletes its directory. After a crash, Open finds the store or creates an empty one.
func (s *Store) Delete() error {
	fs, parent := s.options.FS, s.dir+snapshotsSuffix
	closing := s.Close()
	err := errors.Join(fs.RemoveAll(parent), fs.MkdirAll(parent, 0o700))
	if err == nil {
		err = errors.Join(fs.Rename(s.dir, fs.PathJoin(parent, replacedDir)), syncDir(fs, fs.PathDir(s.dir)))
	}
	if err == nil {
		err = fs.RemoveAll(parent)
	}
	return errors.Join(closing, err)
}

// Stores returns the names of the stores in a directory, and of those that a crash has left there in the middle of
// Replace or Delete. Names of other files may be among them.
func (o Options) Stores(dir string) ([]string, error) {
	o.setDefaults()
	names, err := o.FS.List(dir)
	for i := range names {
		names[i] = strings.TrimSuffix(names[i], snapshotsSuffix)
	}
	slices.Sort(names)
	return slices.Compact(names), err
}
