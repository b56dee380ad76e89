package router

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/broker/routing/subtrie"
	"github.com/lunemq/lunemq/broker/store"
	"github.com/lunemq/lunemq/telemetry/metric"
)

// recorder is a subscriber that records the topic names of its messages.
type recorder struct{ got []string }

func (s *recorder) Key() mqtt.SessionKey      { return mqtt.SessionKey{} }
func (s *recorder) Persistent() bool          { return false }
func (s *recorder) Flush(time.Time)           {}
func (s *recorder) Readiness() mqtt.Readiness { return mqtt.Idle }

func (s *recorder) Deliver(_ time.Time, burst *packet.Burst, _ mqtt.Delivery, _ mqtt.Readiness, _ *store.Batch) (int, bool) {
	s.got = append(s.got, burst.Template.Mountpoint+":"+burst.Template.Topic)
	return burst.Count, false
}

// TestMatchAhead_Changes publishes to random topics, of which some were passed to MatchAhead, while
// subscriptions change. Each message reaches the subscriptions that exist when it is published.
func TestMatchAhead_Changes(t *testing.T) {
	r := New(metric.NewBroker(), false, nil)
	rnd := rand.New(rand.NewPCG(1, 2))
	topic := func() string { return fmt.Sprint("t/", rnd.IntN(12)) }
	var subscribers [12]recorder
	var subscribed [12]bool
	var b Batch
	used := 0
	for range 20_000 {
		names := []string{}
		for range 1 + rnd.IntN(MaxAhead) {
			names = append(names, topic())
		}
		mountpoint := []string{"", "other"}[rnd.IntN(2)]
		r.MatchAhead(mountpoint, names, &b)
		for _, name := range names {
			switch rnd.IntN(40) {
			case 0:
				name = topic()
			case 1:
				i := rnd.IntN(len(subscribed))
				sub := mqtt.Subscription{Filter: fmt.Sprint("t/", i)}
				if subscribed[i] = !subscribed[i]; subscribed[i] {
					subtrie.Of(r.subs).Insert("", sub, &subscribers[i])
				} else {
					subtrie.Of(r.subs).Remove("", "", sub.Filter, &subscribers[i])
				}
			}
			next := b.ahead.next
			r.Publish(time.Now(), &mqtt.Message{Mountpoint: mountpoint, Topic: name}, &b)
			if b.ahead.next > next {
				used++
			}
			for i := range subscribers {
				var want []string
				if subscribed[i] && mountpoint == "" && name == fmt.Sprint("t/", i) {
					want = []string{":" + name}
				}
				if s := &subscribers[i]; !slices.Equal(s.got, want) {
					t.Fatalf("message to %q of mountpoint %q: subscriber %d got %q, want %q", name, mountpoint, i, s.got, want)
				}
				subscribers[i].got = nil
			}
		}
		b.Flush(time.Now(), r)
		for i := range b.ahead.results {
			list := b.ahead.results[i].Plain
			if slices.ContainsFunc(list[:cap(list)], func(m subtrie.Match[Subscriber]) bool { return m.Subscriber != nil }) {
				t.Fatal("an unused result keeps its subscribers after the batch")
			}
		}
	}
	if used < 10_000 {
		t.Errorf("%d results of MatchAhead were used", used)
	}
}
