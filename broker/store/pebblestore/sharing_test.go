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

// TestCommit_SmallChangesReadNoLargeMessage: all tenants would wait for that.
func TestCommit_SmallChangesReadNoLargeMessage(t *testing.T) {
	const large, count = 100_000, 100
	spool := mqtt.SessionKey{Mountpoint: store.InternalMountpoint, ClientID: store.SpoolPrefix + "delayed"}
	for name, ops := range map[string]func(n uint64) (stored, change store.Op){
		"retained": func(n uint64) (store.Op, store.Op) {
			return retainIn("acme", fmt.Sprint(n), large), retainIn("acme", fmt.Sprint(n), 1)
		},
		"delayed": func(n uint64) (store.Op, store.Op) {
			return add(spool, 2*n<<32, message(large)), add(spool, (2*n-1)<<32, message(1))
		},
		"in flight": func(n uint64) (store.Op, store.Op) {
			op := add(key(0), n, message(large))
			op.Entry.Delivery.QoS = mqtt.AtLeastOnce
			return op, store.Op{Kind: store.Assign, Key: key(0), Entry: store.Entry{Queued: op.Entry.Queued, PacketID: uint16(n)}}
		},
	} {
		s := open(t, t.TempDir(), Options{MemTableBytes: 64 << 20})
		do(t, s, put(spool), put(key(0)))
		var stored, changes [count]store.Op
		for i := range stored {
			stored[i], changes[i] = ops(uint64(1 + i))
		}
		do(t, s, stored[:]...)
		if err := s.db.Compact(t.Context(), []byte{0}, []byte{255}, false); err != nil {
			t.Fatal(err)
		}
		reads := func() int64 { c := s.db.Metrics().BlockCache; return c.Hits + c.Misses }
		before := reads()
		do(t, s, changes[:]...)
		if n := reads() - before; n >= count/2 { // Pebble collects statistics meanwhile
			t.Errorf("%s: %d blocks were read", name, n)
		}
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
