package pebblestore

import (
	"math/rand/v2"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/lunemq/lunemq/broker/store"
)

// TestLookups: large groups find inline and shared entries in any order, and neither missing nor deleted ones.
func TestLookups(t *testing.T) {
	const last = 30 * fewLookups
	o := Options{FS: vfs.NewMem()}
	s := open(t, "store", o)
	ops := []store.Op{put(key(0)), put(key(1))}
	for n := uint64(1); n <= last; n++ {
		m := message(10)
		for i := range int(n % 3) {
			ops = append(ops, add(key(i), n, m))
		}
	}
	do(t, s, ops...)
	s.Close()
	s = open(t, "store", o) // without cached entries
	var assignments, completions []store.Op
	for _, n := range rand.Perm(last + 1) {
		op := complete(key(0), uint64(n))
		completions = append(completions, op, complete(key(1), uint64(n)))
		op.Kind, op.Entry.PacketID = store.Assign, uint16(n)
		assignments = append(assignments, op)
	}
	do(t, s, assignments...)
	assigned := 0
	if _, err := s.Queue(key(0), 0, func(e store.Entry) bool {
		assigned++
		return uint64(e.PacketID) == e.Number
	}); err != nil || assigned != last*2/3 {
		t.Fatalf("%d entries have their identifiers: %v", assigned, err)
	}
	do(t, s, completions[:last]...)
	do(t, s, completions...)
	if n := records(t, s, tagMessage); n != 0 {
		t.Errorf("%d shared messages are left", n)
	}
}
