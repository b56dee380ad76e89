package simos

import (
	"io"
	"math/rand/v2"
	"os"
	"path"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/lunemq/lunemq/broker/shared"
)

const (
	// DataDir does not exist on the real disk, where the broker looks for optional files such as runtime.conf.
	DataDir  = "/nonexistent/lunemq"
	diskSize = 100 << 30
	lowSpace = 3 << 30 // between the default min_free_disk, 4 GB, and half of it
)

// Disk is the disk of a machine. It must be formatted first. Format, LosePower and New must not be called concurrently.
type Disk struct {
	Latency time.Duration // the longest time of an fsync
	// The faults are counted, because they may overlap. Low is space below min_free_disk, and Full fails writes.
	Stalled, Slow, Low, Full atomic.Int32

	files *vfs.MemFS
}

// Format replaces the files by an empty data directory.
func (d *Disk) Format() {
	d.files = vfs.NewCrashableMem()
	check(d.files.MkdirAll(DataDir, 0o750))
	for dir := DataDir; dir != "/"; dir = path.Dir(dir) {
		check(must(d.files.OpenDir(path.Dir(dir))).Sync())
	}
}

// LosePower discards all or some of the blocks and directory entries that were not synced.
func (d *Disk) LosePower(r *rand.Rand) {
	d.files = d.files.CrashClone(vfs.CrashCloneCfg{UnsyncedDataPercent: []int{0, 0, 50}[r.IntN(3)], RNG: rand.New(rand.NewPCG(r.Uint64(), 0))})
}

// mount returns the file system for a process.
func (d *Disk) mount() vfs.FS { return mounted{errorfs.Wrap(d.files, errorfs.InjectorFunc(d.before))} }

// before delays or fails an operation.
func (d *Disk) before(op errorfs.Op) error {
	switch op.Kind {
	case errorfs.OpCreate, errorfs.OpFileWrite, errorfs.OpFileWriteAt, errorfs.OpFilePreallocate:
		if d.Full.Load() > 0 {
			return &os.PathError{Op: "write", Path: op.Path, Err: syscall.ENOSPC}
		}
	case errorfs.OpFileSync, errorfs.OpFileSyncData:
		if d.Slow.Load() > 0 {
			time.Sleep(rand.N(200 * time.Millisecond))
		}
		time.Sleep(rand.N(d.Latency + 1))
		for d.Stalled.Load() > 0 {
			time.Sleep(20 * time.Millisecond)
		}
	}
	return nil
}

func (d *Disk) free() int64 {
	switch {
	case d.Full.Load() > 0:
		return 0
	case d.Low.Load() > 0:
		return lowSpace
	}
	return diskSize / 2
}

// mounted is the file system of a process.
type mounted struct{ vfs.FS }

// Lock implements vfs.FS. It locks nothing, because a killed process would never unlock.
func (mounted) Lock(string) (io.Closer, error) { return io.NopCloser(nil), nil }

// ReuseForWrite implements vfs.FS. That of errorfs returns a file without faults, see
// findings/pebble-errorfs-reused-file.sh.
func (m mounted) ReuseForWrite(from, to string, c vfs.DiskWriteCategory) (vfs.File, error) {
	if err := m.Rename(from, to); err != nil {
		return nil, err
	}
	return m.OpenReadWrite(to, c)
}

// recordsFS implements shared.FS.
type recordsFS struct{ vfs.FS }

// OpenFile implements shared.FS.
func (f recordsFS) OpenFile(name string, flag int) (shared.File, error) {
	switch {
	case flag&os.O_TRUNC != 0:
		return f.Create(name, vfs.WriteCategoryUnspecified)
	case flag&os.O_WRONLY != 0:
		return f.OpenReadWrite(name, vfs.WriteCategoryUnspecified)
	}
	return f.Open(name)
}

// check and must are for errors that only a bug in a test can cause.
func check(err error) {
	if err != nil {
		panic(err)
	}
}

func must[T any](v T, err error) T {
	check(err)
	return v
}
