package pebblestore

import (
	"fmt"
	"testing"

	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/store"
)

func retainIn(mountpoint, topic string, size int) store.Op {
	return store.Op{Kind: store.PutRetained, Message: &mqtt.Message{Mountpoint: mountpoint, Topic: topic, QoS: 1, Retain: true, Payload: make([]byte, size)}}
}

func TestRetained_OfATenantIsReplacedUnread(t *testing.T) {
	s := openMem(t)
	do(t, s, retainIn("acme", "0", 1), retainIn("acme", "z", 1<<20))
	if err := s.db.Flush(); err != nil {
		t.Fatal(err)
	}
	reads := func() int64 { c := s.db.Metrics().BlockCache; return c.Hits + c.Misses }
	before := reads()
	for i := range 100 {
		do(t, s, retainIn("acme", fmt.Sprint(i), 1))
	}
	if n := reads() - before; n >= 50 { // Pebble collects statistics meanwhile
		t.Errorf("%d blocks were read", n)
	}
}

func TestRetained_ReleasesItsSharedMessageAfterOpen(t *testing.T) {
	dir, mountpoints := t.TempDir(), []string{"", "a", "acme"}
	s := open(t, dir, Options{})
	for i, mountpoint := range mountpoints {
		for _, topic := range []string{"before", "after"} {
			op := retainIn(mountpoint, topic, 10)
			do(t, s, put(key(i)), op, add(key(i), 1, op.Message), retainIn(store.InternalMountpoint, topic, 1))
			do(t, s, complete(key(i), 1))
		}
		do(t, s, retainIn(mountpoint, "before", 1))
	}
	if n := records(t, s, tagMessage); n != len(mountpoints) {
		t.Errorf("%d shared messages, want one for each mountpoint", n)
	}
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
	s = open(t, dir, Options{})
	for _, mountpoint := range mountpoints {
		do(t, s, retainIn(mountpoint, "after", 1))
	}
	if n := records(t, s, tagMessage); n != 0 || len(s.plan.sharing) != 0 {
		t.Errorf("%d shared messages and %d hashes are left", n, len(s.plan.sharing))
	}
}
