package router

import (
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/broker/routing/subtrie"
)

// TestSections: a waiting call returns when all sections that began before it have ended. Several
// calls may wait at the same time.
func TestSections(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := sections{waits: make(chan struct{}, 1)}
		before := s.enter()
		over := make(chan struct{}, 2)
		for range cap(over) {
			go func() {
				s.wait()
				over <- struct{}{}
			}()
		}
		<-time.After(time.Second)
		if len(over) > 0 {
			t.Error("one who has begun before is not waited for")
		}
		later := s.enter()
		before.leave()
		<-over // the other may have begun to wait after later
		later.leave()
		<-over
	})
}

// TestBarrier_Mountpoints: the slow message of one tenant delays only the barriers for that tenant, and those for all.
func TestBarrier_Mountpoints(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := new(Router)
		r.Join(nil, nil, 0)
		for _, tt := range []struct {
			mountpoints []string
			waits       bool
		}{{[]string{"beta", ""}, false}, {[]string{"beta", "acme"}, true}, {nil, true}} {
			go r.Routing("acme", func() { <-time.After(time.Second) })
			synctest.Wait()
			began := time.Now()
			if r.Barrier(tt.mountpoints...); time.Since(began) >= time.Second != tt.waits {
				t.Errorf("%q: took %v", tt.mountpoints, time.Since(began))
			}
		}
	})
}

// TestBarrier_MessageBeginsDuringTheWait: the result does not cover it, or a migration would switch paths while it is on its way.
func TestBarrier_MessageBeginsDuringTheWait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := new(Router)
		r.Join(nil, nil, 0)
		var routing sync.WaitGroup
		defer routing.Wait()
		for _, at := range []time.Duration{0, time.Second} {
			routing.Go(func() {
				<-time.After(at)
				r.Routing("", func() {
					r.cluster.setID(packet.Single(new(mqtt.Message)))
					<-time.After(2 * time.Second)
				})
			})
		}
		<-time.After(time.Second / 2)
		if got := r.Barrier(); got != 1 {
			t.Errorf("got %d, but only the first message is delivered", got)
		}
	})
}

// fakeNode is another node. Its handoff queue is full while it is offline.
type fakeNode struct {
	Subscriber
	HandoffSubscriber
	ready mqtt.Readiness
}

func (n *fakeNode) Readiness() mqtt.Readiness { return n.ready }

func (n *fakeNode) Fits(*mqtt.Message, mqtt.Delivery, int) bool { return n.ready != mqtt.Offline }

// TestReceive_ReturnsRatherThanDrops: a node without members sends a message back if the only other way is a full handoff queue.
func TestReceive_ReturnsRatherThanDrops(t *testing.T) {
	for _, options := range []subtrie.Options{{Flags: subtrie.Remote}, {Flags: subtrie.Remote | subtrie.Persistent}} {
		options.QoS, options.ID = mqtt.AtLeastOnce, 1
		subs, share := subtrie.Of(subtrie.NewHandle[Subscriber]()), mqtt.Share{Name: "g", Filter: "a"}
		sender := &fakeNode{ready: mqtt.Busy}
		subs.Put("", share, options, sender)
		subs.Put("", share, options, &fakeNode{ready: mqtt.Offline})
		g, _ := subs.Group("", share)
		q := search{m: &mqtt.Message{Topic: "a", QoS: mqtt.AtLeastOnce}, not: sender}
		if to, _ := new(Router).receivingMember(q, &g, 0, 0); to.Subscriber != Subscriber(sender) {
			t.Errorf("flags %v: the message goes to %+v", options.Flags, to.Subscriber)
		}
	}
}
