package pebblestore

import (
	"errors"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/lunemq/lunemq/broker/store"
)

// injected is a file system with errors. A log that is used again becomes a new
// file: errorfs would let go of it.
func injected(fs vfs.FS, i errorfs.Injector) vfs.FS { return noReuse{errorfs.Wrap(fs, i)} }

type noReuse struct{ vfs.FS }

func (f noReuse) ReuseForWrite(oldname, newname string, c vfs.DiskWriteCategory) (vfs.File, error) {
	if err := f.Remove(oldname); err != nil {
		return nil, err
	}
	return f.Create(newname, c)
}

// breakable is a file system whose operations of some kinds fail once broken.
func breakable(kinds ...errorfs.OpKind) (vfs.FS, *vfs.MemFS, *atomic.Bool) {
	var broken atomic.Bool
	mem := vfs.NewCrashableMem()
	return injected(mem, errorfs.InjectorFunc(func(op errorfs.Op) error {
		if broken.Load() && strings.HasSuffix(op.Path, ".log") {
			if slices.Contains(kinds, op.Kind) {
				return errorfs.ErrInjected
			}
		}
		return nil
	})), mem, &broken
}

// TestFailure: after an error of the log no batch is acknowledged, not even one that was already
// being written.
func TestFailure(t *testing.T) {
	for name, kinds := range map[string][]errorfs.OpKind{
		"Sync":  {errorfs.OpFileSync, errorfs.OpFileSyncData, errorfs.OpFileSyncTo},
		"Write": {errorfs.OpFileWrite},
		"Next":  {errorfs.OpCreate}, // only the change to the next log fails
	} {
		t.Run(name, func(t *testing.T) {
			fs, mem, broken := breakable(kinds...)
			s, err := Open("store", Options{Sync: true, FS: fs, MemTableBytes: 64 << 10})
			if err != nil {
				t.Fatal(err)
			}
			do(t, s, put(key(0)))
			if err := s.Refuses(true); err != nil {
				t.Errorf("refuses before it has failed: %v", err)
			}
			acked := failing(t, s, broken)
			if s.Failed() == nil || s.Refuses(false) == nil {
				t.Error("the store does not know that it has failed")
			}
			if err := commit(s, complete(key(0), 1)); err == nil {
				t.Error("a failed store commits")
			}
			if err := commit(s); err == nil {
				t.Error("a failed store commits nothing")
			}
			if err := s.Close(); err == nil {
				t.Error("Close of a failed store reports success")
			}
			after := open(t, "store", Options{FS: mem.CrashClone(vfs.CrashCloneCfg{}), Sync: true})
			present := map[uint64]bool{}
			after.Queue(key(0), 0, func(e store.Entry) bool { present[e.Number] = true; return true })
			for n := range acked {
				if !present[n] {
					t.Errorf("entry %d was acknowledged and is not there", n)
				}
			}
		})
	}
}

// failing commits from several goroutines while the disk fails, and returns the acknowledged
// entries.
func failing(t *testing.T, s *Store, broken *atomic.Bool) map[uint64]bool {
	var mu sync.Mutex
	var next, failures atomic.Uint64
	acked := map[uint64]bool{}
	var wg sync.WaitGroup
	for range 16 {
		wg.Go(func() {
			for failures.Load() == 0 {
				n := next.Add(1)
				if n == 300 {
					broken.Store(true)
				}
				if err := commit(s, add(key(0), n, message(500))); err != nil {
					failures.Add(1)
					if !errors.Is(err, errorfs.ErrInjected) && !strings.Contains(err.Error(), "injected") {
						t.Errorf("the error is %v", err)
					}
					return
				}
				mu.Lock()
				acked[n] = true
				mu.Unlock()
				if n > 20_000 {
					t.Error("the broken disk was not noticed")
					return
				}
			}
		})
	}
	wg.Wait()
	return acked
}

// TestFailure_Done: the done function of each failed batch is called once, also if the batch had to
// wait because too many were queued.
func TestFailure_Done(t *testing.T) {
	fs, _, broken := breakable(errorfs.OpFileSync, errorfs.OpFileSyncData, errorfs.OpFileWrite)
	s, err := Open("store", Options{Sync: true, FS: fs, MaxWaiting: 2000})
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	do(t, s, put(key(0)))
	broken.Store(true)
	const n = 500
	var calls [n]atomic.Int32
	var wg sync.WaitGroup
	for i := range n {
		wg.Go(func() {
			var once sync.WaitGroup
			once.Add(1)
			s.Commit(&store.Batch{Ops: []store.Op{add(key(0), uint64(i+1), message(100))}, Sync: true}, func(err error) {
				if err == nil {
					t.Errorf("batch %d was acknowledged", i)
				}
				if calls[i].Add(1) == 1 {
					once.Done()
				}
			})
			once.Wait()
		})
	}
	wg.Wait()
	for i := range calls {
		if c := calls[i].Load(); c != 1 {
			t.Errorf("done of batch %d was called %d times", i, c)
		}
	}
}

// TestCommit_Frozen: while the disk does not answer, Commit returns and the store reports that it
// is busy. When the disk answers again, all batches are committed.
func TestCommit_Frozen(t *testing.T) {
	var frozen atomic.Pointer[chan struct{}]
	fs := injected(vfs.NewMem(), errorfs.InjectorFunc(func(op errorfs.Op) error {
		if c := frozen.Load(); c != nil && (op.Kind == errorfs.OpFileWrite || op.Kind == errorfs.OpFileSync || op.Kind == errorfs.OpFileSyncData) {
			<-*c
		}
		return nil
	}))
	s, err := Open("store", Options{Sync: true, FS: fs, MaxWaiting: 100_000, MemTableBytes: 64 << 10})
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	do(t, s, put(key(0)))
	if s.Busy() {
		t.Error("a store with nothing to do is busy")
	}
	thaw := make(chan struct{})
	frozen.Store(&thaw)
	n, busy := 0, false
	var wg sync.WaitGroup
	for n < 5000 || !busy && n < 100_000 { // the committer may have taken much at once before it is stuck
		n++
		wg.Add(1)
		s.Commit(&store.Batch{Ops: []store.Op{add(key(0), uint64(n), message(200))}, Sync: true}, func(err error) {
			if err != nil {
				t.Error(err)
			}
			wg.Done()
		})
		busy = s.Busy()
	}
	if !busy {
		t.Error("a store that is behind is not busy")
	}
	frozen.Store(nil)
	close(thaw)
	wg.Wait()
	if s.Busy() {
		t.Error("a store that has caught up is busy")
	}
	if got := length(t, s, key(0)); got != n {
		t.Errorf("%d entries, want %d", got, n)
	}
}
