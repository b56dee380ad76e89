package pebblestore

import (
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
)

func openJournal(t *testing.T, fs vfs.FS, failed func(error)) *Journal {
	t.Helper()
	j, err := OpenJournal("journal", Options{FS: fs}, failed)
	if err != nil {
		t.Fatal(err)
	}
	return j
}

func keysOf(t *testing.T, j *Journal) (keys []string) {
	t.Helper()
	if err := j.Read([]byte("a"), []byte("z"), func(key, value []byte) bool {
		keys = append(keys, string(key)+string(value))
		return string(key) != "y"
	}); err != nil {
		t.Fatal(err)
	}
	return keys
}

// TestJournal: what was written is there after a power failure.
func TestJournal(t *testing.T) {
	mem := vfs.NewCrashableMem()
	j := openJournal(t, mem, func(err error) { t.Error(err) })
	for _, changes := range [][]Change{
		{{Key: []byte("b")}, {Key: []byte("c"), Value: []byte("1")}, {Key: []byte("y")}, {Key: []byte("yy")}},
		{{Key: []byte("a"), Below: []byte("d")}, {Key: []byte("c"), Value: []byte("2")}},
	} {
		if err := j.Write(changes); err != nil {
			t.Fatal(err)
		}
	}
	if _, err := OpenJournal("journal", Options{FS: mem}, nil); !errors.Is(err, ErrLocked) {
		t.Errorf("opened twice: %v", err)
	}
	after := openJournal(t, mem.CrashClone(vfs.CrashCloneCfg{}), func(err error) { t.Error(err) })
	if got := keysOf(t, after); !slices.Equal(got, []string{"c2", "y"}) {
		t.Errorf("after a power failure: %q", got)
	}
	if err := errors.Join(j.Close(), after.Close()); err != nil {
		t.Error(err)
	}
}

// TestJournal_Damaged: a journal that has lost something is not opened. What it has promised is not known.
func TestJournal_Damaged(t *testing.T) {
	for name, harm := range map[string]func(t *testing.T, dir string){
		"Log":      func(t *testing.T, dir string) { spoil(t, dir, "*.log") },
		"Manifest": func(t *testing.T, dir string) { spoil(t, dir, "MANIFEST-*") },
		"NoLog": func(t *testing.T, dir string) {
			names, _ := filepath.Glob(filepath.Join(dir, "*.log"))
			for _, n := range names {
				os.Remove(n)
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			work, dir := t.TempDir(), t.TempDir()
			j, err := OpenJournal(work, Options{}, nil)
			if err != nil {
				t.Fatal(err)
			}
			for i := range 100 {
				if err := j.Write([]Change{{Key: []byte{byte(i)}, Value: make([]byte, 1000)}}); err != nil {
					t.Fatal(err)
				}
			}
			if err := os.CopyFS(dir, os.DirFS(work)); err != nil { // as after a crash
				t.Fatal(err)
			}
			j.Close()
			harm(t, dir)
			if j, err = OpenJournal(dir, Options{}, func(error) {}); err == nil {
				j.Close()
				t.Error("it was opened")
			}
		})
	}
}

// TestJournal_Failure: after an error of the disk no write succeeds, and the user hears of it once.
func TestJournal_Failure(t *testing.T) {
	for name, kinds := range map[string][]errorfs.OpKind{
		"Sync":  {errorfs.OpFileSync, errorfs.OpFileSyncData, errorfs.OpFileSyncTo},
		"Write": {errorfs.OpFileWrite},
		"Next":  {errorfs.OpCreate},
	} {
		t.Run(name, func(t *testing.T) {
			fs, mem, broken := breakable(kinds...)
			failures := make(chan error, 10)
			j := openJournal(t, fs, func(err error) { failures <- err })
			written := 0
			for n := range 100_000 {
				broken.Store(n >= 10)
				if err := j.Write([]Change{{Key: fmt.Appendf(nil, "k%06d", n), Value: make([]byte, 100_000)}}); err != nil {
					break
				}
				written++
			}
			if err := j.Write([]Change{{Key: []byte("b")}}); err == nil {
				t.Error("a failed journal writes")
			}
			if err := j.Close(); err == nil {
				t.Error("Close of a failed journal reports success")
			}
			if err := <-failures; err == nil || len(failures) > 0 {
				t.Errorf("%v, and %d more failures", err, len(failures))
			}
			after := openJournal(t, mem.CrashClone(vfs.CrashCloneCfg{}), nil)
			if got := len(keysOf(t, after)); got < written {
				t.Errorf("%d of %d keys are there", got, written)
			}
			after.Close()
		})
	}
}

// TestJournal_Reclaim: tables that have the entries of several groups shrink when some of these are deleted.
func TestJournal_Reclaim(t *testing.T) {
	j := openJournal(t, vfs.NewMem(), func(err error) { t.Error(err) })
	defer j.Close()
	value := make([]byte, 1<<20)
	_, _ = rand.Read(value)
	err := errors.Join(j.Write([]Change{{Key: []byte("b")}, {Key: []byte("c"), Value: value}, {Key: []byte("e")}}), j.db.Flush(),
		j.Write([]Change{{Key: []byte("c"), Below: []byte("d")}}))
	if err != nil {
		t.Fatal(err)
	}
	for _, above := range []int64{2 << 20, 1 << 19} {
		j.Reclaim(above)
		j.reclaiming <- struct{}{}
		<-j.reclaiming
		if size := j.db.Metrics().Total().TablesSize; (size < 1<<19) != (above < 1<<20) {
			t.Errorf("%d bytes are left after Reclaim(%d)", size, above)
		}
	}
	if keys := keysOf(t, j); !slices.Equal(keys, []string{"b", "e"}) {
		t.Errorf("the keys are %q", keys)
	}
}
