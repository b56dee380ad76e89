package pebblestore

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/batchrepr"
	pebblerecord "github.com/cockroachdb/pebble/v2/record"
	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/lunemq/lunemq/broker/mqtt"
)

// killed returns what is left of a file system when the process is killed: all that was written.
func killed(mem *vfs.MemFS) *vfs.MemFS {
	return mem.CrashClone(vfs.CrashCloneCfg{UnsyncedDataPercent: 100, RNG: rand.New(rand.NewPCG(1, 2))})
}

// noise returns a message that cannot be compressed.
func noise(seed uint64, n int) *mqtt.Message {
	m := message(n)
	rand.NewChaCha8([32]byte{byte(seed), byte(seed >> 8)}).Read(m.Payload)
	return m
}

// paths returns the files of a directory whose names contain part, in ascending order.
func paths(t testing.TB, fs vfs.FS, dir, part string) (list []string) {
	t.Helper()
	names, err := fs.List(dir)
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range slices.Sorted(slices.Values(names)) {
		if strings.Contains(name, part) {
			list = append(list, dir+"/"+name)
		}
	}
	return list
}

func contents(t testing.TB, fs vfs.FS, path string) []byte {
	t.Helper()
	f, err := fs.Open(path)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	b, err := io.ReadAll(f)
	if err != nil {
		t.Fatal(err)
	}
	return b
}

// harm changes the content of a file. A nil result deletes the file.
type harm func(b []byte) []byte

func (h harm) to(t testing.TB, fs vfs.FS, path string) {
	t.Helper()
	b := h(contents(t, fs, path))
	err := fs.Remove(path)
	if err == nil && b != nil {
		err = writeSynced(fs, path, bytes.NewReader(b))
	}
	if err != nil {
		t.Fatal(err)
	}
}

var harms = map[string]harm{
	"deleted":       func([]byte) []byte { return nil },
	"emptied":       func([]byte) []byte { return []byte{} },
	"halved":        func(b []byte) []byte { return b[:len(b)/2] },
	"end cut":       func(b []byte) []byte { return b[:len(b)-20] },
	"zeroed":        func(b []byte) []byte { clear(b); return b },
	"end zeroed":    func(b []byte) []byte { clear(b[len(b)/2:]); return b },
	"bit at start":  func(b []byte) []byte { b[7] ^= 1; return b },
	"bit in middle": func(b []byte) []byte { b[len(b)/2] ^= 1; return b },
	"bit at end":    func(b []byte) []byte { b[len(b)-20] ^= 1; return b },
}

// threeLogs returns the files of a killed store with 100 messages in three logs, and none in tables.
func threeLogs(t *testing.T) (mem *vfs.MemFS, logs []string) {
	t.Helper()
	mem = vfs.NewCrashableMem()
	var held atomic.Bool
	release := make(chan struct{})
	defer close(release)
	s := open(t, "store", Options{Sync: true, MemTableBytes: 64 << 10, FS: injected(mem, errorfs.InjectorFunc(func(op errorfs.Op) error {
		if held.Load() && op.Kind == errorfs.OpCreate && isTable(op.Path) {
			<-release
		}
		return nil
	}))})
	held.Store(true)
	do(t, s, put(key(0)))
	for n := range uint64(100) {
		do(t, s, add(key(0), n+1, noise(n, 1500)))
	}
	mem = killed(mem)
	for _, path := range paths(t, mem, "store", ".log") {
		if len(contents(t, mem, path)) > 100 {
			logs = append(logs, path)
		}
	}
	if len(logs) != 3 {
		t.Fatalf("logs: %v", logs)
	}
	return mem, logs
}

// TestOpen_DamagedLog: whatever happens to whichever log, Open names the file and the remedy, and
// changes nothing.
func TestOpen_DamagedLog(t *testing.T) {
	mem, logs := threeLogs(t)
	if n := length(t, open(t, "store", Options{FS: killed(mem)}), key(0)); n != 100 {
		t.Fatalf("%d messages without damage", n)
	}
	for name, h := range harms {
		for _, path := range logs {
			fs := killed(mem)
			h.to(t, fs, path)
			before := paths(t, fs, "store", "")
			_, err := Open("store", Options{FS: fs})
			if text := fmt.Sprint(err); !errors.Is(err, ErrDamaged) || !strings.Contains(text, fs.PathBase(path)) ||
				!strings.Contains(text, "commits up to 2") || !strings.Contains(text, "lunemq store repair") {
				t.Errorf("%s %s: %v", path, name, err)
			}
			if after := paths(t, fs, "store", ""); !slices.Equal(before, after) {
				t.Errorf("%s %s: the files were %v and are %v", path, name, before, after)
			}
		}
	}
}

// TestOpen_DamagedOlderLog: loss in an older log is also detected without syncedFile, as in a store
// of an earlier version.
func TestOpen_DamagedOlderLog(t *testing.T) {
	mem, logs := threeLogs(t)
	harms["deleted"].to(t, mem, "store/"+syncedFile)
	if n := length(t, open(t, "store", Options{FS: killed(mem)}), key(0)); n != 100 {
		t.Fatalf("%d messages without damage", n)
	}
	for name, h := range harms {
		for _, path := range logs[:2] {
			fs := killed(mem)
			h.to(t, fs, path)
			if _, err := Open("store", Options{FS: fs}); !errors.Is(err, ErrDamaged) || !strings.Contains(err.Error(), "changes are missing") {
				t.Errorf("%s %s: %v", path, name, err)
			}
		}
	}
}

// TestOpen_DamagedSyncedFile: the file holds no data, so its loss is none.
func TestOpen_DamagedSyncedFile(t *testing.T) {
	mem, _ := threeLogs(t)
	for name, h := range harms {
		fs := killed(mem)
		h.to(t, fs, "store/"+syncedFile)
		if n := length(t, open(t, "store", Options{FS: fs}), key(0)); n != 100 {
			t.Errorf("%s: %d messages", name, n)
		}
	}
}

// TestOpen_DamagedManifest: a manifest that has lost its last records is refused before Pebble
// deletes the tables that it does not list.
func TestOpen_DamagedManifest(t *testing.T) {
	mem := vfs.NewCrashableMem()
	s := open(t, "store", Options{Sync: true, FS: mem})
	do(t, s, put(key(0)), add(key(0), 1, message(10)))
	if err := s.db.Flush(); err != nil {
		t.Fatal(err)
	}
	for name, h := range harms {
		fs := killed(mem)
		h.to(t, fs, currentManifest(t, fs))
		if _, err := Open("store", Options{FS: fs}); !errors.Is(err, ErrDamaged) || len(paths(t, fs, "store", ".sst")) == 0 {
			t.Errorf("%s: %v, files %v", name, err, paths(t, fs, "store", ""))
		}
	}
}

// TestBackup_DamagedLog: a backup whose log was cut short is refused, too.
func TestBackup_DamagedLog(t *testing.T) {
	mem := vfs.NewMem()
	s := open(t, "store", Options{Sync: true, FS: mem})
	do(t, s, put(key(0)), add(key(0), 1, message(1000)))
	if err := s.Backup("backup"); err != nil {
		t.Fatal(err)
	}
	harms["halved"].to(t, mem, slices.Max(paths(t, mem, "backup", ".log")))
	if _, err := Open("backup", Options{FS: mem}); !errors.Is(err, ErrDamaged) {
		t.Errorf("got %v", err)
	}
}

// TestJournal_DamagedLog: the replicated log has the checks of a store.
func TestJournal_DamagedLog(t *testing.T) {
	mem := vfs.NewCrashableMem()
	j := openJournal(t, mem, func(err error) { t.Error(err) })
	defer j.Close()
	for i := range 10 {
		if err := j.Write([]Change{{Key: []byte{byte(i)}, Value: noise(1, 100).Payload}}); err != nil {
			t.Fatal(err)
		}
	}
	for name, h := range harms {
		fs := killed(mem)
		h.to(t, fs, slices.Max(paths(t, fs, "journal", ".log")))
		if _, err := OpenJournal("journal", Options{FS: fs}, func(error) {}); !errors.Is(err, ErrDamaged) {
			t.Errorf("%s: %v", name, err)
		}
	}
}

// plainReuse reuses a file in two steps. MemFS does both under a read lock that each takes again, which
// deadlocks with a concurrent CrashClone.
type plainReuse struct{ vfs.FS }

func (f plainReuse) ReuseForWrite(oldname, newname string, c vfs.DiskWriteCategory) (vfs.File, error) {
	if err := f.Rename(oldname, newname); err != nil {
		return nil, err
	}
	return f.OpenReadWrite(newname, c)
}

// TestOpen_TornWrites cuts the power before file operations, with any part of the unsynced data on
// disk, and again during the recovery from that. None of it is damage.
func TestOpen_TornWrites(t *testing.T) {
	r := rand.New(rand.NewPCG(3, 4))
	mem := vfs.NewCrashableMem()
	for round := range 4 {
		var mu sync.Mutex
		var left []*vfs.MemFS
		from := mem
		// WithLogging keeps the reuse of logs, whose old content follows the torn end.
		s, err := Open("store", Options{Sync: true, MemTableBytes: 64 << 10, FS: vfs.WithLogging(plainReuse{from}, func(string, ...any) {
			mu.Lock()
			defer mu.Unlock()
			if r.IntN(4) == 0 {
				left = append(left, from.CrashClone(vfs.CrashCloneCfg{UnsyncedDataPercent: r.IntN(3) * 50, RNG: r}))
			}
		})})
		if err != nil {
			t.Fatal(err)
		}
		for n := range uint64(40) {
			do(t, s, drop(key(0)), put(key(0)), add(key(0), 1, message(1+int(n*n*997%40_000))))
		}
		if err := s.Close(); err != nil {
			t.Fatal(err)
		}
		for i, fs := range left {
			if _, _, err := (&files{dir: "store", options: Options{FS: fs, Log: s.log}}).inspect(); err != nil && len(paths(t, fs, "", "store")) > 0 {
				t.Fatalf("round %d, moment %d of %d: %v", round, i, len(left), err)
			}
		}
		mem = left[len(left)/2]
	}
}

func currentManifest(t testing.TB, fs vfs.FS) string {
	t.Helper()
	d, err := pebble.Peek("store", fs)
	if err != nil {
		t.Fatal(err)
	}
	return d.ManifestFilename
}

// TestOpen_TornManifestAfterClose: compactions append to the manifest while cleanFile exists, at the end
// of Close and at the start of Open. A write that is torn then is no damage.
func TestOpen_TornManifestAfterClose(t *testing.T) {
	mem := vfs.NewMem()
	s := open(t, "store", Options{Sync: true, FS: mem})
	do(t, s, put(key(0)), add(key(0), 1, message(10)))
	s.Close()
	harm(func(b []byte) []byte { return append(b, b[:shortHead+3]...) }).to(t, mem, currentManifest(t, mem))
	if n := length(t, open(t, "store", Options{FS: mem}), key(0)); n != 1 {
		t.Errorf("%d messages", n)
	}
}

// TestBackup_OvertakenByCommits: the copy of a reused log has old content where the store had not written
// yet, and new commits after that if the backup's disk is slow. That is no damage.
func TestBackup_OvertakenByCommits(t *testing.T) {
	var s *Store
	var n uint64
	commit := func(count int) {
		for range count {
			n++
			do(t, s, add(key(0), n, noise(n, 500)))
		}
	}
	var once sync.Once
	s = open(t, "store", Options{Sync: true, MemTableBytes: 256 << 10, FS: errorfs.Wrap(vfs.NewMem(), errorfs.InjectorFunc(func(op errorfs.Op) error {
		if op.Kind == errorfs.OpFileWrite && strings.HasPrefix(op.Path, "backup/") && isLog(op.Path) {
			once.Do(func() { commit(200) })
		}
		return nil
	}))})
	do(t, s, put(key(0)))
	for range 3 {
		commit(300)
		if err := s.db.Flush(); err != nil {
			t.Fatal(err)
		}
		s.db.TestOnlyWaitForCleaning()
	}
	commit(1)
	before := int(n)
	if err := s.Backup("backup"); err != nil {
		t.Fatal(err)
	}
	if got := length(t, open(t, "backup", Options{FS: s.options.FS}), key(0)); got < before {
		t.Errorf("the backup has %d of %d messages", got, before)
	}
}

// TestBackup_OfDamagedLog: damage in the store's log does not become the end of the backup's.
func TestBackup_OfDamagedLog(t *testing.T) {
	mem := vfs.NewMem()
	s := open(t, "store", Options{Sync: true, FS: mem})
	do(t, s, put(key(0)), add(key(0), 1, message(1000)))
	harms["bit in middle"].to(t, mem, slices.Max(paths(t, mem, "store", ".log")))
	if err := s.Backup("backup"); err != nil {
		t.Fatal(err)
	}
	if _, err := Open("backup", Options{FS: mem}); !errors.Is(err, ErrDamaged) {
		t.Errorf("got %v", err)
	}
}

// TestReadLogs_TornStart: a power failure may keep later blocks of a new log without its first ones. That is damage only if they were synced.
func TestReadLogs_TornStart(t *testing.T) {
	var log bytes.Buffer
	w := pebblerecord.NewLogWriter(&log, 2, pebblerecord.LogWriterConfig{WriteWALSyncOffsets: func() bool { return true }})
	for i := range 4 {
		batch := make([]byte, logBlock+1000)
		binary.LittleEndian.PutUint64(batch, uint64(firstSeq+i))
		batchrepr.SetCount(batch, 1)
		if _, err := w.WriteRecord(batch); err != nil {
			t.Fatal(err)
		}
	}
	if err := w.Close(); err != nil {
		t.Fatal(err)
	}
	for _, lost := range []int{0, logBlock} {
		s, torn := &files{dir: "/", options: Options{FS: vfs.NewMem()}}, bytes.Clone(log.Bytes())
		clear(torn[lost:][:4096])
		if err := writeSynced(s.options.FS, "/"+logName(2), bytes.NewReader(torn)); err != nil {
			t.Fatal(err)
		}
		for _, synced := range []int64{0, 2 * logBlock} {
			damage, err := s.readLogs(manifest{}, syncState{logs: []extent{{number: 2, size: synced}}}, func([]byte) {})
			if err != nil || (damage != nil) != (synced > 0) {
				t.Errorf("lost at %d, with %d bytes synced: %v, %v", lost, synced, damage, err)
			}
		}
	}
}
