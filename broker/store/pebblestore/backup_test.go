package pebblestore

import (
	"context"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
)

// TestBackup: a backup made during commits has everything that was acknowledged before it began. It
// is consistent, and later commits do not change it.
func TestBackup(t *testing.T) {
	dir := t.TempDir()
	s := open(t, filepath.Join(dir, "store"), Options{Sync: true, MemTableBytes: 64 << 10})
	const before = 300
	do(t, s, put(key(0)), put(key(1)), subscribe(key(0), "a/#"))
	for i := range before {
		m := message(i)
		do(t, s, add(key(0), uint64(i+1), m), add(key(1), uint64(i+1), m))
	}
	var busy sync.WaitGroup
	stop := make(chan struct{})
	busy.Go(func() {
		for n := uint64(before + 1); ; n++ {
			select {
			case <-stop:
				return
			default:
				if err := commit(s, add(key(0), n, message(int(n))), complete(key(1), n-before)); err != nil {
					t.Error(err)
					return
				}
			}
		}
	})
	var copies []string
	for _, name := range []string{"one", "two"} {
		copies = append(copies, filepath.Join(dir, name))
		if err := s.Backup(copies[len(copies)-1]); err != nil {
			t.Fatal(err)
		}
	}
	close(stop)
	busy.Wait()
	if err := s.Backup(copies[0]); err == nil || !strings.Contains(err.Error(), "exist") {
		t.Errorf("a backup over another: %v", err)
	}
	if err := s.Backup(filepath.Join(dir, "store", "x")); err == nil || !strings.Contains(err.Error(), "into the store itself") {
		t.Errorf("a backup within the store: %v", err)
	}
	do(t, s, drop(key(0)), drop(key(1)))
	if err := s.Compact(t.Context()); err != nil {
		t.Fatal(err)
	}
	if x, err := s.Verify(t.Context()); err != nil || x != (Content{}) {
		t.Errorf("after the end of the sessions: %+v, %v", x, err)
	}
	for _, at := range copies {
		c := open(t, at, Options{})
		consistent(t, c)
		x, err := c.Verify(t.Context())
		if err != nil || x.Sessions != 2 || x.Subscriptions != 1 || length(t, c, key(0)) < before || x.Messages < before {
			t.Errorf("%s: %+v, %v", at, x, err)
		}
		if y, err := c.Stats(); err != nil || y.DiskBytes == 0 {
			t.Errorf("%+v, %v", y, err)
		}
	}
	stopped, cancel := context.WithCancel(t.Context())
	cancel()
	if _, err := s.Verify(stopped); err == nil {
		t.Error("Verify did not end with its context")
	}
}

// TestBackup_Failure: the store continues to work if the disk of the backup fails.
func TestBackup_Failure(t *testing.T) {
	for _, kind := range []errorfs.OpKind{errorfs.OpCreate, errorfs.OpFileWrite, errorfs.OpFileSync, errorfs.OpLink, errorfs.OpMkdirAll} {
		for _, part := range []string{"", ".log", "MANIFEST"} {
			n := 0
			fs := injected(vfs.NewMem(), errorfs.InjectorFunc(func(op errorfs.Op) error {
				if op.Kind == kind && strings.HasPrefix(op.Path, "copy") && strings.Contains(op.Path, part) {
					n++
					return errorfs.ErrInjected
				}
				return nil
			}))
			s := open(t, "store", Options{Sync: true, FS: fs})
			do(t, s, put(key(0)), add(key(0), 1, message(1)))
			if err := s.Backup("copy"); (err != nil) != (n > 0) {
				t.Errorf("%v %q: %d errors, got %v", kind, part, n, err)
			}
			if err := s.Failed(); err != nil {
				t.Fatalf("%v %q: the store has failed: %v", kind, part, err)
			}
			do(t, s, add(key(0), 2, message(2)))
		}
	}
}
