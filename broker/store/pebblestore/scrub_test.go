package pebblestore

import (
	"bytes"
	"errors"
	"io"
	"slices"
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/lunemq/lunemq/broker/brokertest/longtest"
	"github.com/lunemq/lunemq/broker/store/storetest"
)

func noPause(int64) {}

// flushedReplica returns a store with tables, and with commits in its write-ahead log.
func flushedReplica(t *testing.T, fs vfs.FS) *Store {
	t.Helper()
	s, _ := populated(t, Options{FS: fs, Replica: true}, 1)
	if err := errors.Join(s.db.Flush(), s.Compact(t.Context())); err != nil { // so that no compaction writes the newest table
		t.Fatal(err)
	}
	do(t, s, put(key(1)), add(key(1), 1, message(1)))
	if err := s.Sync(); err != nil {
		t.Fatal(err)
	}
	return s
}

// spoilNewest changes a byte near the beginning of the newest file whose name contains part.
func spoilNewest(t *testing.T, fs vfs.FS, part string) {
	t.Helper()
	names, _ := fs.List("store")
	name := slices.Max(slices.DeleteFunc(names, func(n string) bool { return !strings.Contains(n, part) || fileNumber(n) == 0 }))
	f, err := fs.OpenReadWrite("store/"+name, vfs.WriteCategoryUnspecified)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	b := make([]byte, 1)
	if _, err := f.ReadAt(b, 25); err != nil {
		t.Fatal(err)
	}
	if _, err := f.WriteAt([]byte{^b[0]}, 25); err != nil {
		t.Fatal(err)
	}
}

// TestScrub: a scrub and a snapshot each find damage in any kind of file of an open store, which goes on working.
func TestScrub(t *testing.T) {
	for how, find := range map[string]func(*Store) error{
		"scrub": func(s *Store) error { return s.Scrub(t.Context(), noPause) },
		"snapshot": func(s *Store) error {
			r, err := s.Snapshot()
			if err == nil {
				defer r.Close()
				_, err = io.Copy(io.Discard, r)
			}
			return err
		},
	} {
		for _, part := range []string{".sst", ".log", "MANIFEST-"} {
			t.Run(how+" "+part, func(t *testing.T) {
				fs := vfs.NewMem()
				s := flushedReplica(t, fs)
				if err := find(s); err != nil || s.Damage() != "" {
					t.Fatalf("an intact store: %v", err)
				}
				spoilNewest(t, fs, part)
				if err := find(s); !errors.Is(err, ErrDamaged) || !strings.Contains(s.Damage(), part) {
					t.Errorf("got %v, and the damage %q", err, s.Damage())
				}
				if got := s.options.MarkedDamage("store"); got != s.Damage() {
					t.Errorf("the directory records %q", got)
				}
				do(t, s, put(key(2)))
			})
		}
	}
}

// TestScrub_EveryByte: the scrub covers the data, index, metadata and footer of a table, all but the footer's padding.
func TestScrub_EveryByte(t *testing.T) {
	longtest.Only(t)
	fs := vfs.NewMem()
	s := flushedReplica(t, fs)
	names, _ := fs.List("store")
	name := "store/" + slices.Max(slices.DeleteFunc(names, func(n string) bool { return !strings.HasSuffix(n, ".sst") }))
	content, err := readLeniently(fs, name)
	if err != nil {
		t.Fatal(err)
	}
	f, err := fs.OpenReadWrite(name, vfs.WriteCategoryUnspecified)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	const footer, trailer = 53, 12 // two block handles, padded with zeros; then the version and the magic number
	padding := len(bytes.TrimRight(content[:len(content)-trailer], "\x00"))
	for at, b := range content {
		if at >= max(padding, len(content)-footer) && at < len(content)-trailer {
			continue
		}
		_, spoil := f.WriteAt([]byte{^b}, int64(at))
		found := s.Scrub(t.Context(), noPause)
		if _, restore := f.WriteAt([]byte{b}, int64(at)); spoil != nil || restore != nil {
			t.Fatal(spoil, restore)
		}
		if !errors.Is(found, ErrDamaged) {
			t.Errorf("byte %d of %d: got %v", at, len(content), found)
		}
	}
}

// TestScrub_Busy: files that are written, deleted and reused during a scrub are not taken for damage.
func TestScrub_Busy(t *testing.T) {
	longtest.Only(t)
	s := open(t, t.TempDir(), Options{MemTableBytes: 64 << 10})
	done := make(chan struct{})
	go func() {
		defer close(done)
		random := storetest.NewRandom(1)
		for i := range 300 {
			err := commit(s, random.Batch().Ops...)
			if i%20 == 0 {
				err = errors.Join(err, s.Sync(), s.Compact(t.Context()))
			}
			if err != nil {
				t.Error(err)
			}
		}
	}()
	for {
		if err := s.Scrub(t.Context(), noPause); err != nil {
			t.Error(err)
		}
		select {
		case <-done:
			return
		default:
		}
	}
}

// TestReplace_Damaged: a snapshot that is damaged on its way, in a block that Open does not read, is refused.
func TestReplace_Damaged(t *testing.T) {
	from := open(t, "store", Options{FS: vfs.NewMem()})
	m := message(1)
	m.Payload = []byte("a text that no compression changes")
	do(t, from, put(key(1)), add(key(1), 1, m))
	if err := from.db.Flush(); err != nil {
		t.Fatal(err)
	}
	b := snapshotOf(t, from)
	b = bytes.ReplaceAll(b, []byte("compression"), []byte("COMPRESSION"))
	to := open(t, "store", Options{FS: vfs.NewMem()})
	if next, err := to.Replace(bytes.NewReader(b)); !errors.Is(err, ErrDamaged) || next != to || to.Damage() != "" {
		t.Errorf("got %v, and the damage %q", err, to.Damage())
	}
}
