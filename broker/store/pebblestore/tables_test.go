package pebblestore

import (
	"slices"
	"testing"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/store"
)

// TestTables_Backlog: the tables of a growing queue are not rewritten, although a record changes with each commit.
func TestTables_Backlog(t *testing.T) {
	s := openMem(t)
	do(t, s, put(key(1)), subscribe(key(1), "some/topic"))
	if err := s.Compact(t.Context()); err != nil {
		t.Fatal(err)
	}
	for n := uint64(0); n < 100*newTables; {
		var b store.Batch
		for range 50 {
			n++
			b.Add(add(key(1), n, message(2000)))
		}
		b.PutRecord("position", []byte{byte(n)})
		do(t, s, b.Ops...)
		if err := s.db.Flush(); err != nil {
			t.Fatal(err)
		}
	}
	m := s.db.Metrics()
	if flushed, read := m.Levels[0].TableBytesFlushed, m.Total().TableBytesRead; read > flushed/2 {
		t.Errorf("compactions have read %d bytes, of %d that were written", read, flushed)
	}
}

// TestTables_TrimmedBacklog: a queue is trimmed while it grows. No new table overlaps the entries in between, which
// compactions would then rewrite.
func TestTables_TrimmedBacklog(t *testing.T) {
	s := openMem(t)
	trim := store.Op{Kind: store.Trim, Key: key(1), Entry: store.Entry{Queued: mqtt.Queued{Number: 1}}}
	for _, ops := range [][]store.Op{
		{put(key(1)), add(key(1), 1, message(1)), add(key(1), 2, message(1)), add(key(1), 3, message(1))},
		{trim, add(key(1), 4, message(1))},
	} {
		do(t, s, ops...)
		if err := s.db.Flush(); err != nil {
			t.Fatal(err)
		}
	}
	sid, _, err := readNumber(s.db, appendName(nil, tagSession, key(1)))
	if err != nil {
		t.Fatal(err)
	}
	levels, err := s.db.SSTables(pebble.WithKeyRangeFilter(recordKey{sid, kindInline, 2}.append(nil), recordKey{sid, kindInline, 3}.append(nil)))
	if n := len(slices.Concat(levels...)); err != nil || n != 1 {
		t.Errorf("%d tables overlap the backlog, %v", n, err)
	}
}

// TestComplete_InFlight: the record of a packet identifier goes with its entry, whatever the store remembers of that.
func TestComplete_InFlight(t *testing.T) {
	for _, reopen := range []bool{false, true} {
		o := Options{Sync: true, FS: vfs.NewMem()}
		s := open(t, "store", o)
		do(t, s, put(key(1)), add(key(1), 1, message(1)), add(key(1), 2, message(1)))
		do(t, s, store.Op{Kind: store.Assign, Key: key(1), Entry: store.Entry{Queued: mqtt.Queued{Number: 1}, PacketID: 7}})
		if reopen {
			if err := s.Close(); err != nil {
				t.Fatal(err)
			}
			s = open(t, "store", o)
		}
		do(t, s, complete(key(1), 1), complete(key(1), 2))
		if n := records(t, s, tagEntry); n != 0 {
			t.Errorf("reopened %v: %d records are left", reopen, n)
		}
	}
}
