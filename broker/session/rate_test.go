package session

import (
	"testing"
	"time"

	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/store"
)

// TestLimitBatches_Drops: a client returns and accepts none of its 20 messages in flight and 10 queued ones.
func TestLimitBatches_Drops(t *testing.T) {
	m, st := connected(t, mqtt.V5, nil)
	for n := range uint64(30) {
		m.Deliver(t0, message(n+1, mqtt.AtLeastOnce), new(store.Batch))
	}
	m, _ = connected(t, mqtt.V5, nil)
	st.stored = true
	m.Accept(t0, st, Accepted{SessionPresent: true}, new(store.Batch))
	received(t, m)
	m.maxPacket = 5
	for i, step := range []struct {
		limit uint16
		want  int
	}{{1, 1}, {1, 0}, {8, 8}, {8, 8}, {8, 8}, {1, 0}, {8, 5}} {
		var b store.Batch
		now := t0.Add(time.Duration(i) * time.Second)
		m.LimitBatches(step.limit)
		if err := m.Deadline(now); err != nil {
			t.Fatal(err)
		}
		m.Flow(now, &b)
		if n := len(takeTally(m).Drops); n != step.want || len(b.Ops) != step.want || m.Pending() > 0 {
			t.Errorf("step %d: %d drops, %d changes and %d bytes of output, want %d drops", i, n, len(b.Ops), m.Pending(), step.want)
		}
		if m.Backlogged() == m.NextDeadline().IsZero() {
			t.Errorf("step %d: backlogged=%t, deadline %v", i, m.Backlogged(), m.NextDeadline())
		}
	}
}

func TestLimitBatches_Identifiers(t *testing.T) {
	m, st := connected(t, mqtt.V5, nil)
	st.stored = true
	m.LimitBatches(4)
	for n := range uint64(10) {
		m.Deliver(t0, message(n+1, mqtt.ExactlyOnce), new(store.Batch))
	}
	for _, want := range []int{4, 4, 2} {
		var b store.Batch
		m.Flow(t0, &b)
		m.Flow(t0, &b)
		m.Assigned(t0, m.Assigning())
		if sent := len(received(t, m)); sent != want || len(b.Ops) != want {
			t.Errorf("%d sent after %d changes, want %d", sent, len(b.Ops), want)
		}
	}
}
