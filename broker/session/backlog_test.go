package session

import (
	"math"
	"slices"
	"testing"
	"time"

	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/broker/session/queue"
	"github.com/lunemq/lunemq/broker/store"
)

// TestBacklog_Pending: batches of several publishers are committed in any
// order, so a page ends before the first message that readers of the store may
// not see yet.
func TestBacklog_Pending(t *testing.T) {
	st := NewState(&mqtt.SessionKey{ClientID: "c"}, t0, 0)
	st.Restore(&store.Session{Expiry: store.Forever}, nil, nil, 1, 10, 0)
	var early, late mqtt.Ticket
	for i, ticket := range []*mqtt.Ticket{&early, &late} {
		it := message(uint64(5+i), mqtt.AtLeastOnce)
		it.Ticket = ticket
		st.Push(it, queue.Limits{Messages: -1})
	}
	late.Submitted()
	late.Done() // the later one is committed first
	early.Submitted()
	if _, before, wants := st.WantsLoad(); before != 5 || !wants {
		t.Errorf("a page may reach up to %d, want 5", before)
	}
	early.Done()
	if _, before, _ := st.WantsLoad(); before != math.MaxUint64 {
		t.Errorf("a page may reach up to %d, want no bound", before)
	}
}

// TestFlow_HeldBack: a message waits until the batch that stores it has been
// handed to the store.
func TestFlow_HeldBack(t *testing.T) {
	m, st := connected(t, mqtt.V5, nil)
	st.Expiry = time.Hour
	var b store.Batch
	st.PutRecord(&b, true)
	it := message(1, mqtt.AtLeastOnce)
	it.Ticket = new(mqtt.Ticket)
	m.Deliver(t0, it, &b)
	m.Deliver(t0, message(2, mqtt.AtMostOnce), &b)
	m.Flow(t0, &b)
	if got := received(t, m); len(got) != 0 {
		t.Fatalf("sent %d packets before the batch was submitted", len(got))
	}
	it.Ticket.Submitted()
	m.Flow(t0, &b)
	if got := received(t, m); len(got) != 2 {
		t.Fatalf("sent %d packets, want 2", len(got))
	}
}

// TestFlow_Identifiers: the identifier of a QoS 1 message follows from its
// number, and nothing is stored for it; where it cannot, with queue_type lifo or
// because another message has it, it is stored without anybody waiting.
func TestFlow_Identifiers(t *testing.T) {
	for name, c := range map[string]struct {
		lifo   bool
		number uint64
		id     uint16
		stored bool
	}{
		"from the number": {false, 7, 7, false},
		"lifo":            {true, 7, 6, true},
		"taken":           {false, 5 + maxID, 6, true},
	} {
		m, st := connected(t, mqtt.V5, func(p *Params) { p.Online.LIFO = c.lifo })
		st.Expiry = time.Hour
		var b store.Batch
		st.PutRecord(&b, true)
		five := message(5, mqtt.AtLeastOnce)
		ensure(&st.window).restore(&five, 5, stepSent)
		b.Reset()
		m.Deliver(t0, message(c.number, mqtt.AtLeastOnce), &b)
		if m.Flow(t0, &b) || b.Sync {
			t.Errorf("%s: somebody waits for the store", name)
		}
		if got := received(t, m); len(got) != 1 || got[0].(*packet.Publish).PacketID != c.id {
			t.Errorf("%s: got %v, want identifier %d", name, got, c.id)
		}
		if got := len(b.Ops) == 1 && b.Ops[0].Kind == store.Assign && b.Ops[0].Entry.PacketID == c.id; got != c.stored || len(b.Ops) > 1 {
			t.Errorf("%s: to be stored: %v, want %v", name, b.Ops, c.stored)
		}
	}
}

// TestFlow_Mixed: messages of QoS 1 and 2 in turns need one commit together, keep their order, and do not
// let a message of QoS 0 overtake them.
func TestFlow_Mixed(t *testing.T) {
	m, st := connected(t, mqtt.V5, nil)
	st.Expiry = time.Hour
	var b store.Batch
	st.PutRecord(&b, true)
	b.Reset()
	for n := range uint64(6) {
		m.Deliver(t0, message(n+1, mqtt.QoS(2-n%2)), &b)
	}
	m.Deliver(t0, message(7, mqtt.AtMostOnce), &b)
	if !m.Flow(t0, &b) || !b.Sync || len(b.Ops) != 6 || len(received(t, m)) != 0 {
		t.Fatalf("%d identifiers are to be stored, want 6", len(b.Ops))
	}
	m.Assigned(t0, m.Assigning())
	m.Flow(t0, &b)
	got := received(t, m)
	for i, p := range got {
		if p := p.(*packet.Publish); i < 6 && (p.QoS != mqtt.QoS(2-i%2) || p.PacketID != uint16(i+1) || p.Dup) {
			t.Errorf("message %d: %+v", i+1, p)
		}
	}
	if len(got) != 7 {
		t.Errorf("%d messages, want 7", len(got))
	}
}

// TestRemoveStored: a message that was removed while a reader of the store was
// under way is not sent, and given back it is.
func TestRemoveStored(t *testing.T) {
	for _, back := range []bool{false, true} {
		m, st := connected(t, mqtt.V5, nil)
		var b store.Batch
		st.Restore(&store.Session{Expiry: store.Forever}, nil, nil, 3, 30, 0)
		st.Continue(7, false)
		page := []store.Entry{{Queued: message(5, mqtt.AtLeastOnce)}, {Queued: message(6, mqtt.AtLeastOnce)}, {Queued: message(7, mqtt.AtLeastOnce)}}
		gone := []mqtt.Queued{page[1].Queued}
		if got := st.RemoveStored(gone, &b); len(got) != 1 || len(b.Ops) != 1 {
			t.Fatalf("removed %v with %v", got, b.Ops)
		}
		if got := st.RemoveStored(gone, &b); got != nil {
			t.Errorf("removed again: %v", got)
		}
		want := 2
		if back {
			want = 3
			if lost := st.GiveBack(gone, &b); lost != nil || len(b.Ops) != 0 {
				t.Errorf("lost %v, left %v", lost, b.Ops)
			}
		}
		m.Loaded(t0, page, &b)
		if n, _ := st.Queued(); n != want || st.Queue.Len() != want || st.backlog.count != 0 {
			t.Errorf("back=%t: %d queued, %d in memory, want %d", back, n, st.Queue.Len(), want)
		}
	}
}

// TestCatchUp: a backlog ends when all that is left of it is being committed, and not before.
func TestCatchUp(t *testing.T) {
	m, st := connected(t, mqtt.V5, nil)
	st.Restore(&store.Session{Expiry: store.Forever}, nil, nil, 1, 10, 0)
	var ticket mqtt.Ticket
	for n := uint64(5); n <= 6; n++ {
		it := message(n, mqtt.AtLeastOnce)
		it.Ticket = &ticket
		st.Push(it, queue.Limits{Messages: -1})
	}
	_, before, _ := st.WantsLoad()
	if st.CatchUp(before) {
		t.Fatal("a stored message was skipped")
	}
	m.Loaded(t0, []store.Entry{{Queued: message(4, mqtt.AtLeastOnce)}}, &store.Batch{})
	if !st.CatchUp(before) || st.backlog.len() != 0 {
		t.Fatalf("%d messages are still in the backlog", st.backlog.len())
	}
	for n := uint64(4); n <= 6; n++ {
		if it, _ := st.Queue.Pop(false); it.Number != n {
			t.Errorf("got message %d, want %d", it.Number, n)
		}
	}
}

// TestBacklog_EndWithPending: a session that ends hands over the messages that the store does not show yet.
func TestBacklog_EndWithPending(t *testing.T) {
	st := NewState(&mqtt.SessionKey{ClientID: "c"}, t0, 0)
	st.Restore(&store.Session{Expiry: store.Forever}, nil, nil, 1, 10, 0)
	st.Continue(1, false)
	for range 2 {
		it := message(st.NextNumber(mqtt.AtLeastOnce), mqtt.AtLeastOnce)
		it.Ticket, it.Delivery.Share = new(mqtt.Ticket), &mqtt.Share{Name: "g", Filter: "t"}
		st.Push(it, queue.Limits{Messages: -1})
	}
	unread, moved := st.TakeBacklog(), 0
	st.End(func(it mqtt.Queued) { t.Errorf("message %d is dropped", it.Number) }, func(mqtt.Queued) { moved++ })
	if unread.Messages != 1 || moved != 2 {
		t.Errorf("%d messages are to be read and %d moved, want 1 and 2", unread.Messages, moved)
	}
}

// TestBacklog_RemovalWhileConnected: the number of a removed message is kept for the page in progress, and no longer.
func TestBacklog_RemovalWhileConnected(t *testing.T) {
	m, st := connected(t, mqtt.V5, nil)
	st.Restore(&store.Session{Expiry: store.Forever}, nil, nil, 3, 1000, 0)
	page := []store.Entry{{Queued: message(1, mqtt.AtLeastOnce)}, {Queued: message(2, mqtt.AtLeastOnce)}}
	var b store.Batch
	st.RemovalsStored(st.RemoveStored([]mqtt.Queued{page[0].Queued}, &b), true)
	m.Loaded(t0, page, &b)
	if st.Queue.Len() != 1 || st.Queue.Next(false).Number != 2 || st.backlog.isGone(1) {
		t.Errorf("%d messages are loaded, the number is kept: %v", st.Queue.Len(), st.backlog.isGone(1))
	}
}

// TestBacklog_OfflineMemberEnds: the uncommitted messages of a share group, and those behind them, go to other members if
// the session of an offline client ends.
func TestBacklog_OfflineMemberEnds(t *testing.T) {
	st := NewState(&mqtt.SessionKey{ClientID: "c"}, t0, 0)
	st.Restore(&store.Session{Expiry: store.Forever}, nil, nil, 1, 10, 0)
	var early, late mqtt.Ticket
	for _, ticket := range []*mqtt.Ticket{&early, &late} {
		it := message(st.NextNumber(mqtt.AtLeastOnce), mqtt.AtLeastOnce)
		it.Ticket, it.Delivery.Share = ticket, &mqtt.Share{Name: "g", Filter: "t"}
		st.PushOffline(it, queue.Limits{Messages: -1})
	}
	late.Done()
	st.Spill(queue.Limits{Messages: -1}, false)
	unread, moved := st.TakeBacklog(), 0
	st.End(func(it mqtt.Queued) { t.Errorf("message %d is dropped", it.Number) }, func(mqtt.Queued) { moved++ })
	if unread.Messages != 1 || moved != 2 {
		t.Errorf("%d messages are to be read and %d moved, want 1 and 2", unread.Messages, moved)
	}
}

// TestBacklog_EndAfterUnload: that includes uncommitted messages that a Gap has removed from memory, and committed ones
// behind them.
func TestBacklog_EndAfterUnload(t *testing.T) {
	st := NewState(&mqtt.SessionKey{ClientID: "c"}, t0, 0)
	st.Restore(&store.Session{Expiry: store.Forever}, nil, nil, 0, 0, 0)
	var early, late mqtt.Ticket
	for i, ticket := range []*mqtt.Ticket{&early, &late} {
		it := message(uint64(10+i), mqtt.AtLeastOnce)
		it.Ticket, it.Delivery.Share = ticket, &mqtt.Share{Name: "g", Filter: "t"}
		st.Push(it, queue.Limits{Messages: -1})
	}
	late.Done()
	st.SetGap(&Gap{After: 1, UpTo: 5, Last: 5, Messages: 4}, 0, 0)
	unread := st.TakeBacklog()
	var moved []uint64
	st.End(func(it mqtt.Queued) { t.Errorf("message %d is dropped", it.Number) }, func(it mqtt.Queued) { moved = append(moved, it.Number) })
	if !slices.Equal(moved, []uint64{10}) || !unread.Removed(10) || unread.Removed(11) || unread.Before <= 11 {
		t.Errorf("moved %v, and %+v is to be read; want 10 moved and 11 read", moved, unread)
	}
}
