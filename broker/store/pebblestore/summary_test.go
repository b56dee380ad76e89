package pebblestore

import (
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2"

	"github.com/lunemq/lunemq/broker/brokertest/longtest"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/store"
	"github.com/lunemq/lunemq/broker/store/storetest"
)

// summaryOf returns the summary record of a session.
func summaryOf(t *testing.T, s *Store, i int) summary {
	t.Helper()
	sid, _, err := readNumber(s.db, appendName(nil, tagSession, key(i)))
	sum, err2 := readSummary(s.db, sid)
	if err := errors.Join(err, err2); err != nil {
		t.Fatal(err)
	}
	return sum
}

// appendRange appends the messages from first to last to two sessions, which share every third.
func appendRange(t *testing.T, s *Store, first, last uint64) {
	t.Helper()
	var ops []store.Op
	for n := first; n <= last; n++ {
		m := message(int(n))
		if ops = append(ops, add(key(1), n, m)); n%3 == 0 {
			ops = append(ops, add(key(2), n, m))
		}
	}
	do(t, s, ops...)
}

// expectExactSummaries checks that the summaries describe the queues.
func expectExactSummaries(t *testing.T, s *Store) {
	t.Helper()
	err := s.Load(func(r *store.Session, queue store.QueueReader) bool {
		want, err := store.Summarize(func(f func(store.Entry) bool) ([]uint16, error) { return s.Queue(r.Key, 0, f) })
		if err != nil || (want == nil) != (r.Queue == nil) ||
			want != nil && (r.Queue.Messages != want.Messages || r.Queue.Bytes != want.Bytes || r.Queue.Last < want.Last) {
			t.Errorf("%v: summary %+v, want %+v, %v", r.Key, r.Queue, want, err)
		}
		return true
	})
	if err != nil {
		t.Fatal(err)
	}
}

// TestSummary_Tail: a client that keeps up changes no summary. The entries that a start must count are few if it falls
// behind, and none after it has disconnected.
func TestSummary_Tail(t *testing.T) {
	s := openMem(t)
	do(t, s, put(key(1)), put(key(2)))
	appendRange(t, s, 1, 10)
	if sum := summaryOf(t, s, 1); sum.tail || sum.messages != 10 {
		t.Errorf("without a consumer: %+v", sum)
	}
	for n := range uint64(10) {
		do(t, s, complete(key(1), n+1))
	}
	before := summaryOf(t, s, 1)
	for n := uint64(11); n <= 50; n++ {
		appendRange(t, s, n, n)
		do(t, s, complete(key(1), n))
	}
	if sum := summaryOf(t, s, 1); sum != before {
		t.Errorf("a consumer has changed %+v to %+v", before, sum)
	}
	const step, last = 500, 50 + 20*500
	for n := uint64(51); n < last; n += step {
		appendRange(t, s, n, n+step-1)
		do(t, s, complete(key(1), n), complete(key(1), n))
		if sum := summaryOf(t, s, 1); n+step-sum.through > maxTail+step {
			t.Fatalf("after message %d: %+v", n+step-1, sum)
		}
	}
	expectExactSummaries(t, s)
	appendRange(t, s, last+1, last+5)
	left := put(key(1))
	left.Session.Offline = time.Now()
	do(t, s, left)
	if sum := summaryOf(t, s, 1); sum.tail || int(sum.messages) != length(t, s, key(1)) {
		t.Errorf("after the disconnect: %+v", sum)
	}
	expectExactSummaries(t, s)
}

// TestSummary_Random: summaries stay exact while clients come and go.
func TestSummary_Random(t *testing.T) {
	s, g := openMem(t), storetest.NewRandom(7)
	for i := range longtest.Pick(500, 1500) {
		b := g.Batch()
		for j := range b.Ops {
			if op := &b.Ops[j]; op.Kind == store.PutSession && (i+j)%2 == 0 {
				r := *op.Session
				r.Offline, op.Session = time.Unix(1, 0), &r
			}
		}
		if do(t, s, slices.Clone(b.Ops)...); i%5 == 0 {
			expectExactSummaries(t, s)
		}
	}
}

// TestSummary_StartReadsNoEntries: Load and Session count a queue whose entries they could not decode.
func TestSummary_StartReadsNoEntries(t *testing.T) {
	s := openMem(t)
	do(t, s, put(key(1)), put(key(2)))
	appendRange(t, s, 1, 300)
	if err := s.scan(s.db, []byte{tagEntry}, func(k, _ []byte) (bool, error) { return true, s.db.Set(k, []byte("?"), pebble.NoSync) }); err != nil {
		t.Fatal(err)
	}
	n := 0
	err := s.Load(func(r *store.Session, _ store.QueueReader) bool { n += r.Queue.Messages; return true })
	if r, err2 := s.Session(key(2)); err != nil || err2 != nil || n != 400 || r.Queue.Messages != 100 {
		t.Errorf("%d messages, %+v, %v, %v", n, r, err, err2)
	}
}

// TestSummary_EarlierVersion: the queues are counted again after a version without summaries has changed them.
func TestSummary_EarlierVersion(t *testing.T) {
	dir := t.TempDir()
	s := open(t, dir, Options{})
	do(t, s, put(key(1)), put(key(2)))
	appendRange(t, s, 1, 30)
	sid, _, err := readNumber(s.db, appendName(nil, tagSession, key(1)))
	entry := appendMessage(appendDelivery(nil, &mqtt.Delivery{}, false), message(31))
	err = errors.Join(err, s.db.Delete(keySummaries, nil), s.db.Set(recordKey{sid, kindInline, 31}.append(nil), entry, nil), s.Close())
	if err != nil {
		t.Fatal(err)
	}
	s = open(t, dir, Options{})
	if sum := summaryOf(t, s, 1); sum.messages != 31 || sum.tail {
		t.Errorf("summary %+v", sum)
	}
	expectExactSummaries(t, s)
}
