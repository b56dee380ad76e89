package store

import (
	"strings"
	"testing"

	"github.com/lunemq/lunemq/broker/mqtt"
)

// later is a committer whose commits end when the test ends them.
type later struct {
	during func()
	done   func(error)
}

func (l *later) Commit(_ *Batch, done func(error)) {
	l.during()
	l.done = done
}

func (*later) Refuses(bool) error { return nil }

func (*later) Busy() bool { return false }

// TestSubmit_Ticket: a ticket holds its messages until the store has the batch,
// and counts as pending until the batch is committed.
func TestSubmit_Ticket(t *testing.T) {
	var b Batch
	ticket, told := b.Ticket(), false
	c := &later{during: func() {
		if !ticket.Held() {
			t.Error("the messages were let go before the store had the batch")
		}
	}}
	b.Submit(c, func(error) { told = !ticket.Held() && !ticket.Pending() })
	if ticket.Held() || !ticket.Pending() {
		t.Errorf("submitted: held %v, pending %v", ticket.Held(), ticket.Pending())
	}
	c.done(nil)
	if !told {
		t.Error("somebody was told before the ticket was settled")
	}
	if b.Ticket() == ticket {
		t.Error("the next batch has the same ticket")
	}
}

// TestBatch_Size: a message for many sessions is stored once.
func TestBatch_Size(t *testing.T) {
	m := &mqtt.Message{Topic: "t", Payload: make([]byte, 1<<20)}
	var b Batch
	b.Add(Op{Kind: PutRetained, Message: m})
	for range 1000 {
		b.Add(Op{Kind: Append, Entry: Entry{Queued: mqtt.Queued{Message: m}}})
	}
	b.Add(Op{Kind: PutSubscription, Subscription: &mqtt.Subscription{Filter: "abc", ShareName: "de"}})
	if want := 1002*opSize + m.Size() + 69; b.Size() != want {
		t.Errorf("%d bytes, want %d", b.Size(), want)
	}
}

func TestBatch_SizeWithLongClientIDs(t *testing.T) {
	var b Batch
	for _, id := range []string{"a", "a", "b"} {
		b.Add(Op{Kind: Trim, Key: mqtt.SessionKey{ClientID: strings.Repeat(id, shortClientID+2000)}})
	}
	if want := 3*opSize + 2*2000; b.Size() != want {
		t.Errorf("%d bytes, want %d", b.Size(), want)
	}
}

func TestBatch_SizeWithRecordsBetweenAppends(t *testing.T) {
	var b Batch
	m := &mqtt.Message{Payload: make([]byte, 1<<20)}
	for _, id := range []string{"a", "b", "c"} {
		b.Add(Op{Kind: Append, Key: mqtt.SessionKey{ClientID: id}, Entry: Entry{Queued: mqtt.Queued{Message: m}}})
		b.PinRecord(id, []byte("x"))
	}
	if b.Size() > 2<<20 {
		t.Errorf("%d bytes", b.Size())
	}
}
