package pebblestore

import (
	"sync/atomic"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// storeFile is a file that the database writes from its beginning, in one goroutine at a time.
type storeFile struct {
	vfs.File
	guard   *guard
	number  uint64 // in its name, 0 = none
	written int64  // bytes
}

func (g *guard) wrap(f vfs.File, name string) storeFile {
	return storeFile{File: f, guard: g, number: fileNumber(g.PathBase(name))}
}

// Write implements vfs.File. If the disk is full, it waits for space and then writes the rest.
func (f *storeFile) Write(p []byte) (int, error) {
	done := 0
	_, err := retry(f.guard, func() (int, error) {
		n, err := f.File.Write(p[done:])
		done += n
		return n, err
	})
	f.written += int64(done)
	return done, err
}

// logFile is one file of the write-ahead log.
type logFile struct {
	storeFile
	err atomic.Pointer[error] // the first error
}

func (f *logFile) note(err error) error {
	if err != nil {
		f.err.CompareAndSwap(nil, &err)
	}
	return f.guard.note(err)
}

// Write implements vfs.File.
func (f *logFile) Write(p []byte) (int, error) {
	n, err := f.storeFile.Write(p)
	return n, f.note(err)
}

// Sync implements vfs.File.
func (f *logFile) Sync() error { return f.synced(f.File.Sync()) }

// SyncData implements vfs.File.
func (f *logFile) SyncData() error { return f.synced(f.File.SyncData()) }

// synced records the result of a sync. After an error, later successes prove nothing.
func (f *logFile) synced(err error) error {
	if err == nil && f.err.Load() == nil {
		f.guard.synced.logSynced(f.number, f.written)
	}
	return f.note(err)
}

// SyncTo implements vfs.File.
func (f *logFile) SyncTo(length int64) (bool, error) {
	full, err := f.File.SyncTo(length)
	return full, f.note(err)
}

// Close implements vfs.File. The database closes the old log file when it begins a new one. If
// Close returned an error, the database would end the process.
func (f *logFile) Close() error {
	if e := f.err.Load(); e != nil {
		f.guard.park(*e)
	}
	return f.guard.park(f.File.Close())
}

// manifestFile is the manifest, which lists the tables, or the marker file that names it. One
// goroutine of the database writes it at a time, without the locks that readers take.
type manifestFile struct{ storeFile }

// Write implements vfs.File.
func (f *manifestFile) Write(p []byte) (int, error) {
	n, err := f.storeFile.Write(p)
	return n, f.guard.parkFlush(err)
}

// Sync implements vfs.File.
func (f *manifestFile) Sync() error {
	err := f.File.Sync()
	if err == nil && f.number != 0 {
		f.guard.synced.manifestSynced(f.number, f.written)
	}
	return f.guard.parkFlush(err)
}

// Close implements vfs.File.
func (f *manifestFile) Close() error { return f.guard.parkFlush(f.File.Close()) }

// directory is the store's directory. The database syncs it after it has created files.
type directory struct {
	vfs.File
	guard *guard
}

// Sync implements vfs.File.
func (d directory) Sync() error { return d.guard.parkFlush(d.File.Sync()) }
