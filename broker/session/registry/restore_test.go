package registry

import (
	"slices"
	"testing"
	"time"

	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/session"
	"github.com/lunemq/lunemq/broker/session/queue"
	"github.com/lunemq/lunemq/broker/store"
)

// TestRead_Sent: of a long queue only the messages in flight are loaded. If the client was connected when the broker
// ended, these are all up to the last one with an identifier. The store is not read any further.
func TestRead_Sent(t *testing.T) {
	const all, last = 5 * session.LoadPage, 3*session.LoadPage + 1
	for _, c := range []struct {
		offline       time.Time
		last, entries int
	}{
		{time.Time{}, last, last},
		{time.Now(), last, 1},
		{time.Time{}, 1, 1},
		{time.Time{}, 0, 0},
	} {
		reached := 0
		read := func(f func(store.Entry) bool) ([]uint16, error) {
			for n := 1; n <= all; n++ {
				reached = n
				e := store.Entry{Number: uint64(n), Message: &mqtt.Message{Payload: []byte("x")}}
				if n == c.last {
					e.PacketID = uint16(n)
				}
				if !f(e) {
					break
				}
			}
			return []uint16{7}, nil
		}
		sum, _ := store.Summarize(read)
		reached = 0
		k, err := Read(&store.Session{Offline: c.offline, Queue: sum}, read, queue.Limits{}, nil)
		if reached > c.last+min(c.last, 1) {
			t.Errorf("%+v: read up to message %d", c, reached)
		}
		if err != nil {
			t.Fatal(err)
		}
		if len(k.Entries) != c.entries || k.More != all-c.entries || k.Last != all || k.Sent != uint64(c.last) || len(k.Inbound) != 1 {
			t.Errorf("%+v: %d entries, %d more, last %d, sent %d", c, len(k.Entries), k.More, k.Last, k.Sent)
		}
	}
}

// TestRead_SentBeyondTheBudget: after a crash, messages that were sent without a stored identifier get placeholders too, also
// small ones.
func TestRead_SentBeyondTheBudget(t *testing.T) {
	sizes := []int{1000, 5000, 10, 5000}
	read := func(f func(store.Entry) bool) ([]uint16, error) {
		for i, size := range sizes {
			e := store.Entry{Number: uint64(i + 1), Message: &mqtt.Message{Payload: make([]byte, size)},
				Delivery: mqtt.Delivery{QoS: mqtt.AtLeastOnce}}
			if i == len(sizes)-1 {
				e.PacketID = 2 // which the second would have
			}
			if !f(e) {
				break
			}
		}
		return nil, nil
	}
	sum, _ := store.Summarize(read)
	budget := new(Budget)
	budget.left.Store(1200)
	k, err := Read(&store.Session{Queue: sum}, read, queue.Limits{}, budget)
	if err != nil {
		t.Fatal(err)
	}
	r, _ := newTest()
	defer r.Close()
	c := r.Restore(time.Now(), &store.Session{Key: mqtt.SessionKey{ClientID: "c"}, Expiry: store.Forever}, k, queue.Limits{Messages: -1})
	if got := c.st.Spilled(); c.st.Inflight() != len(sizes) || len(got) != 3 || got[1] {
		t.Errorf("%d messages are in flight, with placeholders for %v", c.st.Inflight(), got)
	}
}

// assignLog is a store that notes the entries which get a packet identifier.
type assignLog struct {
	store.Store
	numbers []uint64
}

func (s *assignLog) Commit(b *store.Batch, done func(error)) {
	for _, op := range b.Ops {
		if op.Kind == store.Assign {
			s.numbers = append(s.numbers, op.Entry.Number)
		}
	}
	done(nil)
}

// TestRestore_StoresInferredIdentifiers: a QoS 1 message that was in flight at a crash must not fall behind later ones when the
// session migrates, or is restored again, before its client returns.
func TestRestore_StoresInferredIdentifiers(t *testing.T) {
	r, _ := newTest()
	defer r.Close()
	log := &assignLog{Store: r.Store}
	r.Store = log
	entry := func(number uint64, qos mqtt.QoS, id uint16) store.Entry {
		return store.Entry{Number: number, Message: new(mqtt.Message), Delivery: mqtt.Delivery{QoS: qos}, PacketID: id}
	}
	r.Restore(time.Now(), &store.Session{Key: mqtt.SessionKey{ClientID: "c"}, Expiry: store.Forever},
		StoredQueue{Entries: []store.Entry{entry(1, 1, 0), entry(2, 2, 2), entry(3, 1, 0)}, Sent: 2, sentBelow: 2, Last: 3}, queue.Limits{Messages: -1})
	if !slices.Equal(log.numbers, []uint64{1}) {
		t.Errorf("identifiers are stored for the messages %v", log.numbers)
	}
}

// TestRead_SpentBudget: once a message has not fitted, members of share groups do not read their backlogs in vain.
func TestRead_SpentBudget(t *testing.T) {
	reads := 0
	read := func(f func(store.Entry) bool) ([]uint16, error) {
		reads++
		f(store.Entry{Number: 1, Message: &mqtt.Message{Payload: make([]byte, 1000)}, Delivery: mqtt.Delivery{QoS: mqtt.AtLeastOnce}})
		return nil, nil
	}
	budget := new(Budget)
	budget.left.Store(2500)
	rec := &store.Session{Queue: &store.Summary{Messages: 1, Bytes: 1000, Last: 1}, Subscriptions: []mqtt.Subscription{{Filter: "t", ShareName: "g"}}}
	for range 100 {
		if k, err := Read(rec, read, queue.Limits{}, budget); err != nil || len(k.Entries)+k.More != 1 {
			t.Fatalf("%+v, %v", k, err)
		}
	}
	if reads != 3 {
		t.Errorf("%d queues were read", reads)
	}
}

// TestRead_AfterLIFO: a session that was lifo when the broker crashed has sent its newest message first.
func TestRead_AfterLIFO(t *testing.T) {
	read := func(f func(store.Entry) bool) ([]uint16, error) {
		for i, qos := range []mqtt.QoS{2, 1, 1} {
			e := store.Entry{Queued: mqtt.Queued{Number: uint64(i + 1), Message: &mqtt.Message{Topic: "a"}, Delivery: mqtt.Delivery{QoS: qos}}, PacketID: uint16(i / 2)}
			if !f(e) {
				break
			}
		}
		return nil, nil
	}
	k, err := Read(&store.Session{Queue: &store.Summary{Messages: 3, Last: 3, Sent: 3}}, read, queue.Limits{}, nil)
	if err != nil || len(k.Entries) != 1 || k.Entries[0].Number != 3 || k.More != 2 {
		t.Errorf("got %+v, %v", k, err)
	}
}
