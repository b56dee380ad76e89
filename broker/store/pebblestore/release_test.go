package pebblestore

import (
	"runtime"
	"slices"
	"testing"
	"time"
	"weak"

	"github.com/lunemq/lunemq/broker/store"
)

// TestCommit_ReleasesMessages: an idle store does not keep the messages of its last commit.
func TestCommit_ReleasesMessages(t *testing.T) {
	s := openMem(t)
	queued, retained := message(2*maxScratch), message(2*maxScratch)
	first, second := weak.Make(queued), weak.Make(retained)
	do(t, s, put(key(0)), add(key(0), 1, queued), store.Op{Kind: store.PutRetained, Message: retained})
	for deadline := time.Now().Add(10 * time.Second); first.Value() != nil || second.Value() != nil; runtime.GC() {
		if time.Now().After(deadline) {
			t.Fatal("the messages are still in memory")
		}
	}
	if n := cap(s.plan.scratch); n > maxScratch {
		t.Errorf("the store keeps a buffer of %d bytes", n)
	}
}

func TestDecoder_MessagePartsAreSeparate(t *testing.T) {
	stored := message(100)
	stored.Properties = make([]byte, 1<<20)
	d := view(appendMessage(nil, stored))
	m := d.message()
	payload, properties := m.Payload, weak.Make(&m.Properties[0])
	if runtime.GC(); properties.Value() != nil {
		t.Error("the payload keeps the properties in memory")
	}
	runtime.KeepAlive(payload)
}

func TestCommitQueue_LimitsAGroup(t *testing.T) {
	var q, rest commitQueue
	for i := range uint64(5) {
		q.add(&store.Batch{Ops: []store.Op{put(key(0)), add(key(0), i, nil)}}, nil, maxGroup/2)
	}
	for _, want := range [][]uint64{{0, 1}, {2, 3}, {4}} {
		q.limit(&rest)
		var got []uint64
		for _, b := range q.batches {
			got = append(got, q.ops[b.from:b.to][1].Entry.Number)
		}
		if !slices.Equal(got, want) || rest.due != (len(want) == 2) {
			t.Errorf("got the batches %v, want %v; the rest is due: %t", got, want, rest.due)
		}
		q.reset()
		q, rest = rest, q
	}
}
