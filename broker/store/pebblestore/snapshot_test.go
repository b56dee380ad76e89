package pebblestore

import (
	"bytes"
	"errors"
	"io"
	"slices"
	"sync/atomic"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/lunemq/lunemq/broker/brokertest/longtest"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/store"
	"github.com/lunemq/lunemq/broker/store/storetest"
)

// TestSync: what was committed before Sync survives a power failure, although the store does not sync by itself.
func TestSync(t *testing.T) {
	for _, sync := range []bool{false, true} {
		mem := vfs.NewCrashableMem()
		s := open(t, "store", Options{FS: mem})
		do(t, s, put(key(0)))
		if sync {
			if err := s.Sync(); err != nil {
				t.Fatal(err)
			}
		}
		after := open(t, "store", Options{FS: mem.CrashClone(vfs.CrashCloneCfg{})})
		if n, err := after.Count(); err != nil || n == 1 != sync {
			t.Errorf("Sync called: %v; after a power failure there are %d sessions, %v", sync, n, err)
		}
	}
}

// populated returns a store with content, which it describes.
func populated(t *testing.T, o Options, seed uint64) (*Store, []string) {
	t.Helper()
	s := open(t, "store", o)
	random := storetest.NewRandom(seed)
	for range 50 {
		if err := commit(s, random.Batch().Ops...); err != nil {
			t.Fatal(err)
		}
	}
	return s, show(t, s)
}

func show(t *testing.T, s *Store) []string {
	t.Helper()
	all, err := storetest.Show(s)
	if err != nil {
		t.Fatal(err)
	}
	return all
}

// snapshotOf returns a snapshot of a store that changes while it is read.
func snapshotOf(t *testing.T, s *Store) []byte {
	t.Helper()
	r, err := s.Snapshot()
	if err != nil {
		t.Fatal(err)
	}
	do(t, s, put(key(99)), add(key(99), 1, message(1<<20)))
	b, err := io.ReadAll(r)
	if err != nil {
		t.Fatal(err)
	}
	if err := r.Close(); err != nil {
		t.Fatal(err)
	}
	return b
}

// TestReplace: a snapshot has the content of its moment. Another store takes it over, unless it is not complete.
func TestReplace(t *testing.T) {
	from, want := populated(t, Options{FS: vfs.NewMem()}, 1)
	snapshot := snapshotOf(t, from)
	s, before := populated(t, Options{FS: vfs.NewMem()}, 2)
	complete := len(snapshot) - 1536 // padding and the end mark of the archive follow
	for n := 0; n < complete; n += complete/50 + 1 {
		same, err := s.Replace(bytes.NewReader(snapshot[:n]))
		if err == nil || same != s {
			t.Fatalf("%d of %d bytes of a snapshot were restored: %v", n, len(snapshot), err)
		}
		do(t, s, put(key(98)), drop(key(98)))
		if names, err := s.options.FS.List("store" + snapshotsSuffix); err != nil || len(names) > 0 {
			t.Fatalf("files of the snapshot are left: %q, %v", names, err)
		}
	}
	if got := show(t, s); !slices.Equal(got, before) {
		t.Errorf("after errors: %s", storetest.Diff(got, before))
	}
	next, err := s.Replace(bytes.NewReader(snapshot))
	if err != nil {
		t.Fatal(err)
	}
	defer next.Close()
	if got := show(t, next); !slices.Equal(got, want) {
		t.Error(storetest.Diff(got, want))
	}
	consistent(t, next)
	do(t, next, put(key(98)))
	if names, err := s.options.FS.List(""); err != nil || !slices.Equal(names, []string{"store"}) {
		t.Errorf("files are left: %q, %v", names, err)
	}
}

// TestReplace_Crash: after a power failure at any moment of Replace, the content is the old or the new one.
func TestReplace_Crash(t *testing.T) {
	from, want := populated(t, Options{FS: vfs.NewMem()}, 1)
	snapshot := snapshotOf(t, from)
	seen := map[bool]int{}
	for at := int64(1); ; at += longtest.Pick[int64](21, 7) {
		mem := vfs.NewCrashableMem()
		var clone atomic.Pointer[vfs.MemFS]
		var left atomic.Int64 // operations until the power fails
		fs := injected(mem, errorfs.InjectorFunc(func(errorfs.Op) error {
			if left.Add(-1) == 0 {
				clone.Store(mem.CrashClone(vfs.CrashCloneCfg{}))
			}
			return nil
		}))
		s, before := populated(t, Options{FS: fs}, 2)
		if err := s.Sync(); err != nil {
			t.Fatal(err)
		}
		left.Store(at)
		next, err := s.Replace(bytes.NewReader(snapshot))
		if err != nil {
			t.Fatal(err)
		}
		end := left.Swap(0) > 0
		next.Close()
		if end {
			break
		}
		after := open(t, "store", Options{FS: clone.Load()})
		got := show(t, after)
		isNew := slices.Equal(got, want)
		if seen[isNew]++; !isNew && !slices.Equal(got, before) {
			t.Fatalf("power fails at operation %d: %s", at, storetest.Diff(got, before))
		}
		after.Close()
	}
	if seen[false] == 0 || seen[true] == 0 {
		t.Errorf("the old content was there %d times, the new one %d times", seen[false], seen[true])
	}
}

// halfDeleted is a file system in which the deletion of a store ends after its first file, as in a crash.
type halfDeleted struct{ vfs.FS }

func (fs halfDeleted) RemoveAll(dir string) error {
	if files, err := fs.List(dir); err == nil {
		for _, name := range files {
			if isStore, _ := fs.List(fs.PathJoin(dir, name)); len(isStore) > 0 {
				return fs.RemoveAll(fs.PathJoin(dir, name))
			}
			if name != versionFile {
				return errors.Join(fs.Remove(fs.PathJoin(dir, name)), errors.New("crash"))
			}
		}
	}
	return fs.FS.RemoveAll(dir)
}

// TestDelete_Crash: a store that was deleted in part is empty afterwards, and not damaged.
func TestDelete_Crash(t *testing.T) {
	mem := vfs.NewMem()
	s, _ := populated(t, Options{FS: halfDeleted{mem}}, 1)
	if err := s.Delete(); err == nil {
		t.Fatal("the deletion was not interrupted")
	}
	if names, err := (Options{FS: mem}).Stores(""); err != nil || !slices.Equal(names, []string{"store"}) {
		t.Errorf("stores after the crash: %q, %v", names, err)
	}
	after := open(t, "store", Options{FS: mem})
	if got := show(t, after); len(got) > 0 {
		t.Errorf("the deleted store has %q", got)
	}
	if err := after.Delete(); err != nil {
		t.Error(err)
	}
	if names, err := mem.List(""); err != nil || len(names) > 0 {
		t.Errorf("files are left: %q, %v", names, err)
	}
}

// TestOpen_PartOfSnapshot: a snapshot that was not received completely does not become the store if that was moved away.
func TestOpen_PartOfSnapshot(t *testing.T) {
	mem := vfs.NewMem()
	from, _ := populated(t, Options{FS: mem}, 1)
	if err := from.Backup("store2" + snapshotsSuffix + "/" + receivedDir); err != nil {
		t.Fatal(err)
	}
	if err := mem.Remove("store2" + snapshotsSuffix + "/" + receivedDir + "/" + versionFile); err != nil {
		t.Fatal(err)
	}
	if got := show(t, open(t, "store2", Options{FS: mem})); len(got) > 0 {
		t.Errorf("the new store has %d records of a part of a snapshot", len(got))
	}
}

// TestReadOps_OwnMemory: only the messages of operations refer to the bytes from which they were read.
func TestReadOps_OwnMemory(t *testing.T) {
	op := add(key(1), 1, message(10))
	op.Entry.Delivery.Share = &mqtt.Share{Name: "share", Filter: "a/+"}
	b := AppendOps(nil, []store.Op{op})
	var got store.Batch
	if err := ReadOps(b, &got); err != nil {
		t.Fatal(err)
	}
	clear(b)
	if x := got.Ops[0].Entry.Delivery.Share; *x != *op.Entry.Delivery.Share {
		t.Errorf("share is %q, want %q", *x, *op.Entry.Delivery.Share)
	}
}
