package pebblestore

import (
	"errors"
	"os"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/lunemq/lunemq/broker/brokertest/timetest"
	"github.com/lunemq/lunemq/broker/store"
)

// TestShortage: when there are no free file descriptors, commits wait and continue later.
func TestShortage(t *testing.T) {
	for _, suffix := range []string{".sst", ".log", ""} {
		t.Run("for"+suffix, func(t *testing.T) {
			var scarce atomic.Bool
			fs := injected(vfs.NewMem(), errorfs.InjectorFunc(func(op errorfs.Op) error {
				switch op.Kind {
				case errorfs.OpCreate, errorfs.OpOpen, errorfs.OpOpenDir:
					if scarce.Load() && strings.HasSuffix(op.Path, suffix) {
						return &os.PathError{Op: "open", Path: op.Path, Err: syscall.EMFILE}
					}
				}
				return nil
			}))
			told := make(chan error, 1000)
			s := open(t, "store", Options{Sync: true, FS: fs, MemTableBytes: 64 << 10, Stalled: func(err error) { told <- err }})
			do(t, s, put(key(0)))
			scarce.Store(true)
			const n = 1000
			acked := make(chan error, n)
			for i := range uint64(n) {
				s.Commit(&store.Batch{Ops: []store.Op{add(key(0), i+1, message(1000))}, Sync: true}, func(err error) { acked <- err })
			}
			if err := <-told; !errors.Is(err, syscall.EMFILE) {
				t.Errorf("told %v", err)
			}
			scarce.Store(false)
			for range n {
				if err := <-acked; err != nil {
					t.Fatal(err)
				}
			}
			do(t, s, add(key(0), n+1, message(10)))
			if err := s.Failed(); err != nil {
				t.Error(err)
			}
			if got := length(t, s, key(0)); got != n+1 {
				t.Errorf("%d entries", got)
			}
		})
	}
}

// TestShortage_Open: a disk that runs full during the start after a crash gives an error, and leaves no work in the background.
// The store opens when there is space again, and then has only its new log.
func TestShortage_Open(t *testing.T) {
	for _, room := range []int32{0, 1} { // for so many logs
		synctest.Test(t, func(t *testing.T) {
			mem := vfs.NewCrashableMem()
			s := open(t, "store", Options{Sync: true, FS: mem})
			do(t, s, put(key(0)), add(key(0), 1, message(10)), put(key(1)), add(key(1), 1, message(10)))
			do(t, s, drop(key(1)))
			crashed := mem.CrashClone(vfs.CrashCloneCfg{})
			var readers, logs atomic.Int32
			full := injected(crashed, errorfs.InjectorFunc(func(op errorfs.Op) error {
				switch {
				case op.Kind == errorfs.OpOpen && isTable(op.Path):
					readers.Add(1)
				case op.Kind == errorfs.OpCreate && isLog(op.Path) && logs.Add(1) > room:
					return &os.PathError{Op: "open", Path: op.Path, Err: syscall.ENOSPC}
				}
				return nil
			}))
			if _, err := Open("store", Options{Sync: true, FS: full}); !OutOfSpace(err) {
				t.Fatal(err)
			}
			synctest.Wait()
			if readers.Load() > 0 {
				t.Error("tables were read in the background")
			}
			s = open(t, "store", Options{Sync: true, FS: crashed})
			if got := length(t, s, key(0)); got != 1 {
				t.Errorf("%d entries", got)
			}
			synctest.Wait()
			if list, err := s.numbered(isLog); len(list) != 1 {
				t.Errorf("logs %v, %v", list, err)
			}
		})
	}
}

// TestShortage_Close: a store that waits for file descriptors can be closed, and returns an error
// for the unfinished work.
func TestShortage_Close(t *testing.T) {
	told := make(chan error, 1000)
	d := &disk{t: t, FS: vfs.NewMem(), err: syscall.EMFILE, files: ".sst"}
	s, err := Open("store", Options{Sync: true, FS: d.fs(errorfs.OpCreate), MemTableBytes: 64 << 10, Stalled: func(err error) { told <- err }})
	if err != nil {
		t.Fatal(err)
	}
	do(t, s, put(key(0)))
	d.broken.Store(true)
	for i := range uint64(100) {
		s.Commit(&store.Batch{Ops: []store.Op{add(key(0), i+1, message(1000))}, Sync: true}, func(error) {})
	}
	<-told
	if err := s.Close(); !errors.Is(err, syscall.EMFILE) {
		t.Errorf("Close says %v", err)
	}
}

// TestShortage_CloseLate: Close does not begin to wait for a table that another
// waits to make, however late that one learns that it is in vain.
func TestShortage_CloseLate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		told := make(chan error, 1000)
		d := &disk{t: t, FS: vfs.NewMem(), err: syscall.EMFILE, files: ".sst", slow: time.Minute}
		s, err := Open("store", Options{Sync: true, FS: d.fs(errorfs.OpCreate), MemTableBytes: 64 << 10, Stalled: func(err error) { told <- err }})
		if err != nil {
			t.Fatal(err)
		}
		do(t, s, put(key(0)))
		d.broken.Store(true)
		for n := uint64(1); d.failed.Load() == 0; n++ {
			do(t, s, add(key(0), n, message(1000)))
			synctest.Wait()
		}
		<-told
		<-time.After(time.Second) // now it tries again, for a minute
		if err := s.Close(); !errors.Is(err, syscall.EMFILE) {
			t.Errorf("Close says %v", err)
		}
		<-time.After(time.Hour) // the database comes to its end
	})
}

// TestFull: when an fsync finds the disk full, or it stays full for SpaceTimeout, commits fail and the
// store does not write any more. Its queues can still be read, and it can be closed. After it is opened
// again, commits fail until there is space.
func TestFull(t *testing.T) {
	for name, c := range map[string]struct {
		files string // part of their names
		kinds []errorfs.OpKind
	}{
		"table":          {".sst", []errorfs.OpKind{errorfs.OpCreate}},
		"table write":    {".sst", []errorfs.OpKind{errorfs.OpFileWrite}},
		"table sync":     {".sst", []errorfs.OpKind{errorfs.OpFileSync, errorfs.OpFileSyncData}},
		"log":            {".log", []errorfs.OpKind{errorfs.OpCreate}},
		"log write":      {".log", []errorfs.OpKind{errorfs.OpFileWrite}},
		"manifest write": {"MANIFEST", []errorfs.OpKind{errorfs.OpFileWrite}},
		"manifest sync":  {"MANIFEST", []errorfs.OpKind{errorfs.OpFileSync}},
		"everything":     {"", []errorfs.OpKind{errorfs.OpCreate, errorfs.OpFileWrite}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			full(t, c.files, c.kinds)
		})
	}
}

func full(t *testing.T, files string, kinds []errorfs.OpKind) {
	mem := vfs.NewCrashableMem()
	d := &disk{t: t, FS: mem, err: syscall.ENOSPC, files: files}
	s, err := Open("store", Options{Sync: true, FS: d.fs(kinds...), MemTableBytes: 64 << 10, SpaceTimeout: time.Nanosecond})
	if err != nil {
		t.Fatal(err)
	}
	do(t, s, put(key(0)))
	d.broken.Store(true)
	acked := 0
	for err = nil; err == nil && acked < 5000; {
		if err = commit(s, add(key(0), uint64(acked+1), message(1000))); err == nil {
			acked++
		}
	}
	if !errors.Is(err, syscall.ENOSPC) || !errors.Is(s.Refuses(true), syscall.ENOSPC) {
		t.Fatalf("after %d messages: %v; refuses: %v", acked, err, s.Refuses(true))
	}
	for range 200 { // while the database could try
		if n := length(t, s, key(0)); n < acked {
			t.Fatalf("%d messages were acknowledged and %d can be read", acked, n)
		}
	}
	if n := d.failed.Load(); n > 20 {
		t.Errorf("the database has tried %d times", n)
	}
	if err := s.Close(); !errors.Is(err, syscall.ENOSPC) {
		t.Errorf("Close says %v", err)
	}
	again := &disk{t: t, FS: mem.CrashClone(vfs.CrashCloneCfg{}), err: d.err, files: files}
	again.broken.Store(true)
	o := Options{Sync: true, FS: again.fs(kinds...), MemTableBytes: 64 << 10, SpaceTimeout: time.Nanosecond}
	if s, err := Open("store", o); err == nil { // nothing had to be written yet
		if err := commit(s, add(key(0), 1e6, message(10))); !errors.Is(err, syscall.ENOSPC) {
			t.Errorf("a store on a full disk says %v", err)
		}
		s.Close()
	} else if !errors.Is(err, syscall.ENOSPC) || strings.Contains(err.Error(), "damaged") {
		t.Errorf("Open says %v", err)
	}
	o.FS = mem.CrashClone(vfs.CrashCloneCfg{})
	if n := length(t, open(t, "store", o), key(0)); n < acked {
		t.Errorf("%d messages were acknowledged and %d are there once there is room", acked, n)
	}
}

// disk is a file system on which operations on some files fail while broken is set.
type disk struct {
	vfs.FS
	t      *testing.T
	err    error
	files  string        // part of their names
	slow   time.Duration // how long a failure takes
	broken atomic.Bool
	failed atomic.Int64
}

func (d *disk) fs(kinds ...errorfs.OpKind) vfs.FS {
	return injected(d.FS, errorfs.InjectorFunc(func(op errorfs.Op) error {
		if !d.broken.Load() || !strings.Contains(op.Path, d.files) {
			return nil
		}
		for _, k := range kinds {
			if k != op.Kind {
				continue
			}
			if d.failed.Add(1) > 1000 {
				d.t.Error("the database tries again and again")
				d.broken.Store(false)
			}
			if d.slow > 0 {
				timetest.Sleep(d.slow)
			}
			return &os.PathError{Op: "test", Path: op.Path, Err: d.err}
		}
		return nil
	}))
}

// TestFull_Recovers: while the disk is full, commits wait and the store refuses what would grow. When
// there is space again it continues by itself, and has all that it has acknowledged.
func TestFull_Recovers(t *testing.T) {
	for _, files := range []string{".log", ".sst", "MANIFEST"} {
		for _, create := range []bool{false, true} {
			if create && files == "MANIFEST" { // only Open creates one
				continue
			}
			synctest.Test(t, func(t *testing.T) {
				mem := vfs.NewCrashableMem()
				d := &fullDisk{FS: mem, files: files, create: create}
				var stall atomic.Pointer[error]
				s := open(t, "store", Options{Sync: true, FS: d, MemTableBytes: 64 << 10, Stalled: func(err error) { stall.Store(&err) }})
				do(t, s, put(key(0)))
				d.full.Store(true)
				const n = 200
				done := make(chan error, 1)
				go func() {
					var err error
					for i := uint64(1); i <= n && err == nil; i++ {
						err = commit(s, add(key(0), i, noise(i, 1000)))
					}
					done <- err
				}()
				<-time.After(time.Minute)
				if err := stall.Load(); err == nil || !OutOfSpace(*err) || !errors.Is(s.Refuses(true), store.ErrFull) || s.Refuses(false) != nil {
					t.Fatalf("%s, create %t: stalled by %v, refuses with %v", files, create, err, s.Refuses(true))
				}
				d.full.Store(false)
				<-time.After(time.Minute)
				if err := errors.Join(<-done, *stall.Load(), s.Refuses(true)); err != nil {
					t.Fatalf("%s, create %t: %v", files, create, err)
				}
				if got := length(t, open(t, "store", Options{FS: mem.CrashClone(vfs.CrashCloneCfg{})}), key(0)); got != n {
					t.Errorf("%s, create %t: %d messages after a power failure", files, create, got)
				}
			})
		}
	}
}

// fullDisk fails like a real one while full is set: a write stores some of its bytes, and a reused log
// is renamed before it cannot be opened.
type fullDisk struct {
	vfs.FS
	files  string // part of the names of the files that fail
	create bool   // their creation fails, not their writes
	full   atomic.Bool
}

func (d *fullDisk) wrap(name string, open func() (vfs.File, error)) (vfs.File, error) {
	f, err := open()
	switch {
	case err != nil || !strings.Contains(name, d.files):
		return f, err
	case !d.create:
		return &fullFile{File: f, d: d}, nil
	case d.full.Load():
		return nil, errors.Join(syscall.ENOSPC, f.Close())
	}
	return f, nil
}

func (d *fullDisk) Create(name string, c vfs.DiskWriteCategory) (vfs.File, error) {
	return d.wrap(name, func() (vfs.File, error) { return d.FS.Create(name, c) })
}

func (d *fullDisk) ReuseForWrite(oldname, name string, c vfs.DiskWriteCategory) (vfs.File, error) {
	return d.wrap(name, func() (vfs.File, error) { return d.FS.ReuseForWrite(oldname, name, c) })
}

func (d *fullDisk) OpenReadWrite(name string, c vfs.DiskWriteCategory, _ ...vfs.OpenOption) (vfs.File, error) {
	return d.wrap(name, func() (vfs.File, error) { return d.FS.OpenReadWrite(name, c) })
}

type fullFile struct {
	vfs.File
	d *fullDisk
}

func (f *fullFile) Write(p []byte) (int, error) {
	if !f.d.full.Load() {
		return f.File.Write(p)
	}
	n, err := f.File.Write(p[:len(p)/2])
	return n, errors.Join(syscall.ENOSPC, err)
}

// TestShortage_ReusedLog: a log that was renamed for reuse, but could not be opened, is opened by the
// next attempt.
func TestShortage_ReusedLog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := &fullDisk{FS: vfs.NewMem(), files: "2.log", create: true}
		if err := writeSynced(d, "1.log", strings.NewReader("old")); err != nil {
			t.Fatal(err)
		}
		g := newGuard(".", Options{FS: d}, nil, nil, func(err error) { t.Error(err) }, func(error) { d.full.Store(false) })
		g.arm()
		d.full.Store(true)
		f, err := g.ReuseForWrite("1.log", "2.log", vfs.WriteCategoryUnspecified)
		if err != nil {
			t.Fatal(err)
		}
		f.Close()
	})
}

// TestTrim_IdleStoreFlushes: an idle store flushes once after a range deletion, so that compactions can free the space.
func TestTrim_IdleStoreFlushes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := open(t, "store", Options{Sync: true, FS: vfs.NewMem()})
		do(t, s, put(key(0)), add(key(0), 1, message(10)))
		do(t, s, drop(key(0)))
		before := s.db.Metrics().Flush.Count
		<-time.After(10 * clockEvery)
		if n := s.db.Metrics().Flush.Count - before; n != 1 {
			t.Errorf("%d flushes", n)
		}
	})
}
