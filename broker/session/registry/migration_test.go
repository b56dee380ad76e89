package registry

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/broker/session/queue"
	"github.com/lunemq/lunemq/broker/store"
)

var moving = mqtt.SessionKey{ClientID: "c"}

// transit is a Transit that is always busy, and refuses messages with the topic "copy".
type transit struct{ e *events }

func (transit) AcceptsDelivery(m *mqtt.Message, _ mqtt.Delivery) bool { return m.Topic != "copy" }
func (transit) Queued(mqtt.Queued)                                    {}
func (transit) Busy() bool                                            { return true }
func (transit) DropBacklog(*store.Batch)                              {}
func (transit) Ended(bool)                                            {}
func (x transit) Forward(_ time.Time, m *mqtt.Message, _ mqtt.Delivery, _ *store.Batch) bool {
	x.e.add("forward " + m.Topic)
	return true
}

func deliverTo(c *Client, topics ...string) {
	for _, topic := range topics {
		var b store.Batch
		c.Deliver(time.Now(), packet.Single(&mqtt.Message{Topic: topic, QoS: 1}), mqtt.Delivery{QoS: 1}, mqtt.Offline, &b)
		b.Submit(c.reg.Store, func(error) {})
	}
}

// storedTopics returns the topics of the stored queue.
func storedTopics(r *Registry) (topics []string) {
	_, _ = r.Store.Queue(moving, 0, func(e store.Entry) bool {
		topics = append(topics, e.Message.Topic)
		return true
	})
	return topics
}

func beginArrival(t *testing.T, r *Registry, e *events) *Client {
	r.Part = func() (int, int) { return 0, 1 }
	rec := &store.Session{Key: moving, Expiry: time.Hour, Offline: time.Now()}
	c, err := r.Migrations().BeginArrival(time.Now(), rec, 1, queue.Limits{Messages: 2}, transit{e}, &store.Batch{})
	if err != nil {
		t.Fatal(err)
	}
	return c
}

// TestMigrations_Arrival: the old owner's queue comes first, then messages from before EndArrival as far as
// they fit, then
// later ones.
func TestMigrations_Arrival(t *testing.T) {
	r, e := newTest()
	defer r.Close()
	c := beginArrival(t, r, e)
	if _, err := r.Migrations().BeginArrival(time.Now(), &store.Session{Key: moving}, 0, queue.Limits{}, transit{e}, nil); err != errHere {
		t.Errorf("a second arrival: got %v", err)
	}
	deliverTo(c, "before", "copy", "second", "too many")
	old := mqtt.Queued{Number: 1, Message: &mqtt.Message{Topic: "old", QoS: 1}, Delivery: mqtt.Delivery{QoS: 1}}
	var b store.Batch
	b.Add(store.Op{Kind: store.Append, Key: moving, Entry: store.Entry{Queued: old}})
	b.Submit(r.Store, func(error) {})
	if err := r.Migrations().EndArrival(time.Now(), moving, queue.Limits{Messages: 10}, nil); err != nil {
		t.Fatal(err)
	}
	deliverTo(c, "after")
	var queued []string
	_ = c.Messages(t.Context(), func(m QueuedMessage) bool { queued = append(queued, m.Message.Topic); return true })
	if got := fmt.Sprint(c.queued(), queued, storedTopics(r)); got != "4 [old before second after] [old before second after]" {
		t.Errorf("in the session and in the store: %s", got)
	}
}

// TestMigrations_CancelArrival: nothing stays of the session, and later messages are forwarded.
func TestMigrations_CancelArrival(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, e := newTest()
		defer r.Close()
		c := beginArrival(t, r, e)
		deliverTo(c, "before")
		var b store.Batch
		r.Migrations().CancelArrival(moving, &b)
		b.Submit(r.Store, func(error) {})
		deliverTo(c, "after")
		e.expect(t, "forward after")
		if rec, _ := r.Store.Session(moving); rec != nil || r.Len() != 0 || storedTopics(r) != nil {
			t.Errorf("left are %v, %d clients, %q", rec, r.Len(), storedTopics(r))
		}
	})
}

// TestMigrations_Departure: the session queues messages until EndDeparture, and forwards them afterwards.
func TestMigrations_Departure(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, e := newTest()
		defer r.Close()
		c, d, _ := attach(r, e, time.Hour, nil)
		r.Migrations().BeginDeparture(time.Now(), moving, transit{e}, func() { e.add("disconnected") })
		deliverTo(c, "before")
		e.expect(t, "offline c", "disconnected")
		var b store.Batch
		if former, _ := r.Migrations().EndDeparture(moving, &b, func(uint64, []mqtt.Subscription) bool { return false }); former != nil || d.evicted != mqtt.SessionTakenOver {
			t.Fatalf("the session has left without consent, or was evicted with %v", d.evicted)
		}
		_, want := r.Migrations().Record(moving)
		former, _ := r.Migrations().EndDeparture(moving, &b, func(last uint64, _ []mqtt.Subscription) bool { return last == want })
		if rec, _ := r.Store.Session(moving); former != c || rec != nil || r.Len() != 0 {
			t.Fatalf("left are %v and %d clients", rec, r.Len())
		}
		deliverTo(former, "after")
		deliverTo(r.Migrations().Former(moving, transit{e}), "restarted")
		e.expect(t, "forward after", "forward restarted")
	})
}

// TestMigrations_Expiry: expiry and a delayed will wait while another node wants the session.
func TestMigrations_Expiry(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, e := newTest()
		defer r.Close()
		c, d, _ := attach(r, e, time.Minute, will(time.Second))
		r.Detach(time.Now(), c, d, true)
		r.Migrations().SetTransit(moving, transit{e})
		elapse(time.Hour)
		e.expect(t, "offline c")
		r.Migrations().SetTransit(moving, nil)
		elapse(time.Millisecond)
		e.expect(t, "expired c", "will w")
	})
}
