package registry

import (
	"slices"
	"testing"
	"time"

	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/session/queue"
	"github.com/lunemq/lunemq/broker/store"
)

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
		return store.Entry{Queued: mqtt.Queued{Number: number, Message: new(mqtt.Message), Delivery: mqtt.Delivery{QoS: qos}}, PacketID: id}
	}
	r.Restore(time.Now(), &store.Session{Key: mqtt.SessionKey{ClientID: "c"}, Expiry: store.Forever},
		StoredQueue{Entries: []store.Entry{entry(1, 1, 0), entry(2, 2, 2), entry(3, 1, 0)}, Sent: 2, Last: 3}, queue.Limits{Messages: -1})
	if !slices.Equal(log.numbers, []uint64{1}) {
		t.Errorf("identifiers are stored for the messages %v", log.numbers)
	}
}
