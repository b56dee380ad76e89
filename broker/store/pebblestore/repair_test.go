package pebblestore

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/lunemq/lunemq/broker/brokertest/longtest"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/store"
	"github.com/lunemq/lunemq/broker/store/storetest"
)

// repaired repairs the directory "store". It checks that the original is kept as it was, and that the
// result is consistent.
func repaired(t *testing.T, fs vfs.FS) (*Store, Report) {
	t.Helper()
	all := func(dir string) map[string][]byte {
		files := map[string][]byte{}
		for _, path := range paths(t, fs, dir, "") {
			files[fs.PathBase(path)] = contents(t, fs, path)
		}
		return files
	}
	before, o := all("store"), Options{Sync: true, FS: fs}
	r, err := Salvage(t.Context(), "store", o)
	if err == nil {
		err = Install("store", "original", o)
	}
	if err != nil {
		t.Fatal(err)
	}
	if !maps.EqualFunc(before, all("original"), bytes.Equal) {
		t.Error("the original has changed")
	}
	s := open(t, "store", o)
	consistent(t, s)
	return s, r
}

// busyStore returns the files of a killed store with random content in several tables and a log.
func busyStore(t *testing.T, seed uint64) (*vfs.MemFS, []string) {
	mem := vfs.NewCrashableMem()
	s := open(t, "store", Options{Sync: true, FS: mem})
	g := storetest.NewRandom(seed)
	for i := range 350 {
		do(t, s, g.Batch().Ops...)
		if i%100 != 99 {
			continue
		}
		snapshot := s.db.NewSnapshot() // keeps older versions of keys in the tables
		do(t, s, g.Batch().Ops...)
		err := errors.Join(s.db.Flush(), snapshot.Close())
		if i == 99 {
			err = errors.Join(err, s.Compact(t.Context()))
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	for { // until no compaction has left unfinished or obsolete tables
		s.db.TestOnlyWaitForCleaning()
		dir, err := mem.OpenDir("store") // a clone has the deleted files until their directory is synced
		if err != nil || dir.Sync() != nil || dir.Close() != nil {
			t.Fatal("the directory cannot be synced:", err)
		}
		fs := killed(mem)
		m, _, err := (&files{dir: "store", options: Options{FS: fs}}).readManifest(currentManifest(t, fs), syncState{}, false)
		if err != nil {
			t.Fatal(err)
		}
		if len(m.tables) == len(paths(t, fs, "store", ".sst")) {
			return fs, g.Show()
		}
	}
}

// TestSalvage_Exact: if only files without data are damaged, the result has exactly the old content.
func TestSalvage_Exact(t *testing.T) {
	for seed := range uint64(longtest.Pick(1, 3)) {
		mem, want := busyStore(t, seed)
		if err := Check(t.Context(), "store", Options{FS: mem}); err != nil {
			t.Fatal(err)
		}
		content, err := open(t, "store", Options{FS: killed(mem)}).Verify(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		footer := func(b []byte) []byte { b[len(b)-1] ^= 1; return b }
		for part, h := range map[string]harm{"MANIFEST-": harms["zeroed"], "marker.manifest": harms["deleted"],
			"marker.format": harms["deleted"], versionFile: harms["zeroed"], ".sst": footer} {
			fs := killed(mem)
			for _, path := range paths(t, fs, "store", part) {
				h.to(t, fs, path)
			}
			if err := Check(t.Context(), "store", Options{FS: fs}); !errors.Is(err, ErrDamaged) {
				t.Errorf("%s: Check says %v", part, err)
			}
			s, r := repaired(t, fs)
			got := show(t, s)
			// Without a manifest it is not known that nothing is lost, so packet identifiers are dropped.
			if !r.Inexact && !slices.Equal(got, want) || r.Kept != content || len(r.Lost) > 0 || r.Inexact != strings.Contains(strings.ToLower(part), "manifest") {
				t.Errorf("seed %d, %s: %+v: %s", seed, part, r, storetest.Diff(got, want))
			}
		}
	}
}

// TestSalvage_AnyFile: after any damage to any file the result is a consistent store that accepts
// commits, and the report admits every difference.
func TestSalvage_AnyFile(t *testing.T) {
	longtest.Only(t)
	mem, want := busyStore(t, 7)
	names := slices.Sorted(maps.Keys(harms))
	turn := 0
	for _, path := range paths(t, mem, "store", "") {
		for range 3 {
			if len(contents(t, mem, path)) < 40 {
				break
			}
			turn++
			name, fs := names[turn%len(names)], killed(mem)
			harms[name].to(t, fs, path)
			checked := Check(t.Context(), "store", Options{FS: fs})
			s, r := repaired(t, fs)
			if !slices.Equal(show(t, s), want) && (!r.Inexact || !errors.Is(checked, ErrDamaged) ||
				!strings.Contains(strings.Join(r.Damage, ""), fs.PathBase(path))) {
				t.Errorf("%s %s: Check says %v, Salvage %+v", path, name, checked, r)
			}
			for g, i := storetest.NewRandom(1), 0; i < 30; i++ {
				do(t, s, g.Batch().Ops...)
			}
			settle(t, s)
			consistent(t, s)
			s.Close()
		}
	}
}

// TestSalvage_Table: a bad block costs only the messages in it, and the report names them. A table
// without its end keeps the blocks before it.
func TestSalvage_Table(t *testing.T) {
	mem := vfs.NewCrashableMem()
	s := open(t, "store", Options{Sync: true, FS: mem})
	do(t, s, put(key(0)), subscribe(key(0), "a"))
	for n := range uint64(200) {
		do(t, s, add(key(0), n+1, noise(n, 1000)))
	}
	s.Close()
	table := slices.MaxFunc(paths(t, mem, "store", ".sst"), func(a, b string) int { return len(contents(t, mem, a)) - len(contents(t, mem, b)) })
	for name, least := range map[string]int{"bit at start": 195, "bit in middle": 195, "halved": 95, "end cut": 200, "deleted": 0} {
		fs := killed(mem)
		harms[name].to(t, fs, table)
		s, r := repaired(t, fs)
		var have []uint64
		s.Queue(key(0), 0, func(e store.Entry) bool {
			if have = append(have, e.Number); !bytes.Equal(e.Message.Payload, noise(e.Number-1, 1000).Payload) {
				t.Errorf("%s: message %d has changed", name, e.Number)
			}
			return true
		})
		if len(have) < least || r.Kept != (Content{Sessions: 1, Subscriptions: 1, Messages: len(have)}) || (len(r.Lost) == 0) != (least == 200) {
			t.Errorf("%s: %d messages, %+v", name, len(have), r)
		}
		for i := 1; i < len(have); i++ {
			want := fmt.Sprintf(`queued messages between message %d of client "client-0" and message %d of client "client-0"`, have[i-1], have[i])
			if have[i] != have[i-1]+1 && !slices.Contains(r.Lost, want) {
				t.Errorf("%s: %q lacks %q", name, r.Lost, want)
			}
		}
	}
}

// TestSalvage_Log: commits after a damaged place are kept, in the same log and in later ones.
func TestSalvage_Log(t *testing.T) {
	mem, logs := threeLogs(t)
	for name, least := range map[string]int{"bit in middle": 99, "halved": 75, "deleted": 55} {
		fs := killed(mem)
		harms[name].to(t, fs, logs[1])
		s, r := repaired(t, fs)
		n := length(t, s, key(0))
		if n < least || n == 100 || !r.Inexact || len(r.Lost) != 1 || !strings.Contains(r.Damage[1], "changes are missing") {
			t.Errorf("%s: %d messages, %+v", name, n, r)
		}
	}
}

// TestSalvage_Dependents: what refers to a lost record is removed, and reported by name.
func TestSalvage_Dependents(t *testing.T) {
	mem := vfs.NewMem()
	s := open(t, "store", Options{Sync: true, FS: mem})
	shared := &mqtt.Message{Topic: "t", Payload: []byte("x"), QoS: mqtt.AtLeastOnce}
	do(t, s, put(key(0)), put(key(1)), subscribe(key(1), "a"), add(key(0), 1, shared), add(key(0), 2, message(1)),
		add(key(1), 1, message(1)), store.Op{Kind: store.PutRetained, Message: shared}, store.Op{Kind: store.PutInbound, Key: key(0), PacketID: 7})
	if err := errors.Join(s.db.Delete(appendID(nil, tagMessage, 1), nil), s.db.Delete(appendName(nil, tagSession, key(1)), nil), s.Close()); err != nil {
		t.Fatal(err)
	}
	if err := Check(t.Context(), "store", Options{FS: mem}); !errors.Is(err, ErrDamaged) {
		t.Errorf("Check says %v", err)
	}
	_, r := repaired(t, mem)
	want := []string{`queued messages of client "client-0": 1`, "queued messages of sessions that no longer exist: 1",
		`subscriptions of client "client-1", whose session no longer exists: 1`, `the retained message of "t": 1`}
	if !slices.Equal(r.Lost, want) || r.Kept != (Content{Sessions: 1, Messages: 1}) {
		t.Errorf("%+v", r)
	}
}

// TestSalvage_Refused: a store of a newer version, missing permissions and a full disk are not taken
// for damage, and leave nothing behind.
func TestSalvage_Refused(t *testing.T) {
	mem, _ := threeLogs(t)
	newer := killed(mem)
	harm(func([]byte) []byte { return []byte(versionText + "7\n") }).to(t, newer, "store/"+versionFile)
	denied := &disk{t: t, FS: killed(mem), err: syscall.EACCES, files: "store/0"}
	full := &disk{t: t, FS: killed(mem), err: syscall.ENOSPC, files: ".sst"}
	denied.broken.Store(true)
	full.broken.Store(true)
	for want, fs := range map[error]vfs.FS{ErrNewer: newer, syscall.EACCES: denied.fs(errorfs.OpOpen), syscall.ENOSPC: full.fs(errorfs.OpFileWrite)} {
		if _, err := Salvage(t.Context(), "store", Options{FS: fs}); !errors.Is(err, want) || errors.Is(err, ErrDamaged) {
			t.Errorf("got %v, want %v", err, want)
		}
		if err := Install("store", "original", Options{FS: fs}); err == nil {
			t.Errorf("%v: a store was installed", want)
		}
	}
}

// TestRead_DamagedFooter: with a flipped bit in its version a table is reported, not misread.
func TestRead_DamagedFooter(t *testing.T) {
	mem := vfs.NewMem()
	s := open(t, "store", Options{Sync: true, FS: mem})
	do(t, s, put(key(0)))
	s.Close()
	harm(func(b []byte) []byte { b[len(b)-12] ^= 1; return b }).to(t, mem, slices.Max(paths(t, mem, "store", ".sst")))
	s, err := Open("store", Options{FS: mem})
	if err == nil {
		_, err = s.Verify(t.Context())
		s.Close()
	}
	if !errors.Is(err, ErrDamaged) {
		t.Errorf("got %v", err)
	}
}

// TestScanTable_EveryByte flips a bit in each byte of a small table. Either the damage is reported, or
// everything is read as before; and nothing is read that the table did not have.
func TestScanTable_EveryByte(t *testing.T) {
	longtest.Only(t)
	mem := vfs.NewMem()
	s := open(t, "store", Options{Sync: true, FS: mem})
	do(t, s, put(key(0)), put(key(1)), add(key(0), 1, message(10)), add(key(1), 1, message(10)))
	do(t, s, drop(key(0)))
	s.Close()
	for _, path := range paths(t, mem, "store", ".sst") {
		scan := func() (x tableScan, all []string) {
			x, err := scanTable(mem, path, keyRange{}, func(v version) { all = append(all, fmt.Sprint(v)) })
			if err != nil {
				t.Fatal(err)
			}
			slices.Sort(all)
			return x, slices.Compact(all)
		}
		_, want := scan()
		for i := range contents(t, mem, path) {
			flip := harm(func(b []byte) []byte { b[i] ^= 1 << (i % 8); return b })
			flip.to(t, mem, path)
			x, got := scan()
			admitted := x.damage != "" && (len(x.holes) > 0 || x.deletionsLost)
			if !admitted && !slices.Equal(got, want) || slices.ContainsFunc(got, func(v string) bool { return !slices.Contains(want, v) }) {
				t.Errorf("%s, byte %d: %+v: read %v, want %v", path, i, x, got, want)
			}
			flip.to(t, mem, path)
		}
	}
}

// TestSalvage_ObsoleteTable: a table that a reader has kept from being deleted does not undo changes that
// are intact. Compactions have dropped their sequence numbers and deletions.
func TestSalvage_ObsoleteTable(t *testing.T) {
	mem := vfs.NewCrashableMem()
	s := open(t, "store", Options{Sync: true, FS: mem})
	retain := func(payload string) store.Op {
		return store.Op{Kind: store.PutRetained, Message: &mqtt.Message{Topic: "door", Payload: []byte(payload)}}
	}
	do(t, s, put(key(0)), put(key(1)), subscribe(key(1), "a"), retain("open"))
	if err := s.db.Flush(); err != nil {
		t.Fatal(err)
	}
	before := killed(mem)
	do(t, s, drop(key(1)), retain("closed"))
	if err := s.Compact(t.Context()); err != nil {
		t.Fatal(err)
	}
	want := show(t, s)
	s.Close()
	s = open(t, "store", Options{Sync: true, FS: mem})
	do(t, s, add(key(0), 1, message(1000)))
	s.db.TestOnlyWaitForCleaning()
	fs := killed(mem)
	for _, path := range paths(t, before, "store", ".sst") {
		if err := vfs.CopyAcrossFS(before, path, fs, path); err != nil {
			t.Fatal(err)
		}
	}
	harms["emptied"].to(t, fs, slices.Max(paths(t, fs, "store", ".log")))
	salvaged, _ := repaired(t, fs)
	if got := show(t, salvaged); !slices.Equal(got, want) {
		t.Error(storetest.Diff(got, want))
	}
}
