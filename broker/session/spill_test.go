package session

import (
	"errors"
	"strings"
	"testing"

	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/store"
)

// A placeholder has the whole topic or none, because permissions are checked against it. Without one, the message may belong to
// any subscription that ends.
func TestPlaceholder_Topic(t *testing.T) {
	for length, want := range map[int]int{placeholderTopic: placeholderTopic, placeholderTopic + 1: 0} {
		p := Placeholder(&mqtt.Queued{Message: &mqtt.Message{Topic: strings.Repeat("t", length), Payload: make([]byte, 1000)}})
		if len(p.Topic) != want || p.Payload != nil {
			t.Errorf("the placeholder has a topic of %d bytes and a payload of %d", len(p.Topic), len(p.Payload))
		}
		s := new(State)
		ensure(&s.window).restore(&mqtt.Queued{Message: p}, 1, stepSent)
		if got := s.MayHold(mqtt.Subscription{Filter: "other"}); got != (want == 0) {
			t.Errorf("with a topic of %d bytes, MayHold returns %t", length, got)
		}
	}
}

// sendStored puts a message of 1 MB in flight.
func sendStored(s *State) *inflight {
	s.Key, s.stored = new(mqtt.SessionKey), true
	f, _ := ensure(&s.window).add(&mqtt.Queued{Number: s.NextNumber(mqtt.AtLeastOnce), Delivery: mqtt.Delivery{QoS: mqtt.AtLeastOnce},
		Message: &mqtt.Message{Payload: make([]byte, 1<<20)}}, stepSent, true)
	return f
}

func TestPutIdentifiers_EachOnce(t *testing.T) {
	s := new(State)
	for _, sent := range []int{3, 0, 1} {
		for range sent {
			sendStored(s)
		}
		var b store.Batch
		if s.PutIdentifiers(&b, false); len(b.Ops) != sent {
			t.Errorf("%d changes after %d further messages", len(b.Ops), sent)
		}
	}
}

// refusing is a store that commits nothing.
type refusing struct{ store.Committer }

func (refusing) Commit(_ *store.Batch, done func(error)) { done(errors.New("the disk is full")) }

func TestPutIdentifiers_AgainAfterAFailure(t *testing.T) {
	s := new(State)
	sendStored(s)
	var first, second store.Batch
	s.PutIdentifiers(&first, false)
	first.Submit(refusing{}, func(error) {})
	if s.PutIdentifiers(&second, false); len(second.Ops) != 1 {
		t.Errorf("%d changes, want 1", len(second.Ops))
	}
}

func TestSpilled_CompletionCountsTheRead(t *testing.T) {
	m := &Machine{st: new(State)}
	var b store.Batch
	m.complete(sendStored(m.st), mqtt.Success, &b)
	f := sendStored(m.st)
	m.st.SpillInflight()
	m.complete(f, mqtt.Success, &b)
	if b.Ops[0].Reads != 0 || b.Ops[1].Reads < 1<<20 {
		t.Errorf("got %d bytes for a message in memory, and %d for a spilled one", b.Ops[0].Reads, b.Ops[1].Reads)
	}
}
