package conn_test

import (
	"fmt"
	"runtime"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/lunemq/lunemq/broker/brokertest"
	"github.com/lunemq/lunemq/broker/brokertest/longtest"
	"github.com/lunemq/lunemq/broker/conn"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/broker/session/registry"
)

// publishes decodes what a socket has taken, and forgets it.
func (s *socket) publishes() (got []string) {
	s.t.Helper()
	s.mu.Lock()
	defer s.mu.Unlock()
	dec := packet.Decoder{Version: mqtt.V5}
	for b := s.out.Bytes(); len(b) > 0; {
		p, n, err := dec.Decode(b)
		if err != nil || n == 0 {
			s.t.Fatalf("% x: %v", b, err)
		}
		if p, ok := p.(*packet.Publish); ok {
			got = append(got, fmt.Sprintf("%s=%s qos=%d retain=%v", p.Topic, p.Payload, p.QoS, p.Retain))
		}
		b = b[n:]
	}
	s.out.Reset()
	return got
}

// TestRetained_Overtaken: what changes between the reading of retained messages
// and their delivery the client has got already, as a live message. Neither that nor
// what was retained before follows it.
func TestRetained_Overtaken(t *testing.T) {
	own := mqtt.SessionKey{ClientID: "c"}
	put := func(topic, payload string, q mqtt.QoS, from mqtt.SessionKey) *mqtt.Message {
		return &mqtt.Message{Topic: topic, Payload: []byte(payload), QoS: q, Retain: true, Publisher: from}
	}
	b := brokertest.Start(t, brokertest.Options{})
	for _, topic := range []string{"a", "b", "c", "d"} {
		b.Inject(put(topic, "1", 1, mqtt.SessionKey{}))
	}
	s := dial(t, b, "c", mqtt.V5)
	c := s.h.(*conn.Conn)
	s.feed((&packet.Subscribe{PacketID: 1, Topics: []packet.TopicFilter{{Filter: "#", QoS: 1, NoLocal: true, RetainHandling: mqtt.DoNotSendRetained}}}).Append(nil, mqtt.V5))
	s.publishes()

	deliver := c.RetainedPage(mqtt.Subscription{Filter: "#", QoS: 1, NoLocal: true})
	b.Inject(put("a", "2", 0, mqtt.SessionKey{}))
	b.Inject(put("b", "", 1, mqtt.SessionKey{}))
	b.Inject(put("c", "2", 1, own))
	b.Inject(put("e", "1", 1, mqtt.SessionKey{}))
	if got, want := s.publishes(), []string{"a=2 qos=0 retain=false", "b= qos=1 retain=false", "e=1 qos=1 retain=false"}; !slices.Equal(got, want) {
		t.Errorf("live: got %q, want %q", got, want)
	}
	deliver()
	if got, want := s.publishes(), []string{"d=1 qos=1 retain=true"}; !slices.Equal(got, want) {
		t.Errorf("retained: got %q, want %q", got, want)
	}
	c.RetainedPage(mqtt.Subscription{Filter: "a"})()
	if got, want := s.publishes(), []string{"a=2 qos=0 retain=true"}; !slices.Equal(got, want) {
		t.Errorf("nothing has changed: got %q, want %q", got, want)
	}
	b.Balanced()
}

// alone is a registry.Coordinator of a cluster without other nodes.
type alone struct{}

func (alone) Register(_ time.Time, _ *registry.Connection, then func(bool, error)) { then(false, nil) }
func (alone) Registered(time.Time, *registry.Connection, error)                    {}
func (alone) Will(mqtt.SessionKey, *mqtt.Will)                                     {}
func (alone) Ended(mqtt.SessionKey)                                                {}
func (alone) Owner(mqtt.SessionKey) string                                         { return "" }
func (alone) Announce(_ mqtt.SessionKey, _ bool, then func(error))                 { then(nil) }

// TestRetained_Slow: what is noted for a client that does not take its retained messages stays
// small, on however many topics others publish.
func TestRetained_Slow(t *testing.T) {
	b := brokertest.Start(t, brokertest.Options{})
	publish := func(from, to int) {
		for i := from; i < to; i++ {
			b.Inject(&mqtt.Message{Topic: fmt.Sprint("t/", i), Payload: []byte("x"), Retain: true})
		}
	}
	publish(0, 2000)
	s := dial(t, b, "c", mqtt.V5)
	b.Registry.Coordinator = alone{}
	s.mu.Lock()
	s.room = 0
	s.mu.Unlock()
	s.feed((&packet.Subscribe{PacketID: 1, Topics: []packet.TopicFilter{{Filter: "#"}}}).Append(nil, mqtt.V5))
	c := s.h.(*conn.Conn)
	publish(2000, 2100)
	if n := c.Live(); n != 100 {
		t.Fatalf("%d topics are noted, want 100", n)
	}
	publish(2100, 15000)
	if n := c.Live(); n > 10000 {
		t.Errorf("%d topics are noted", n)
	}
}

// TestRetained_Once has a topic's retained message replaced all the time while clients subscribe.
// Each gets a row without gap or repeat that begins with what was retained then, or behind it.
func TestRetained_Once(t *testing.T) {
	clients := longtest.Pick(30, 200)
	b := brokertest.Start(t, brokertest.Options{})
	var last atomic.Int64 // of the messages that were routed
	var done atomic.Bool
	var publisher sync.WaitGroup
	publisher.Go(func() {
		for !done.Load() {
			n := last.Load() + 1
			b.Inject(&mqtt.Message{Topic: "t", Payload: strconv.AppendInt(nil, n, 10), Retain: true})
			last.Store(n)
		}
	})
	defer publisher.Wait()
	defer done.Store(true)
	subscribe := (&packet.Subscribe{PacketID: 1, Topics: []packet.TopicFilter{{Filter: "#"}}}).Append(nil, mqtt.V5)
	for i := range clients {
		s := dial(t, b, fmt.Sprint("c", i), mqtt.V5)
		s.publishes()
		before := last.Load()
		s.feed(subscribe)
		acknowledged := last.Load()
		for last.Load() < acknowledged+3 {
			runtime.Gosched()
		}
		got := s.publishes()
		s.h.Closed(time.Now(), nil)
		next := int64(0)
		for _, text := range got {
			var n int64
			if _, err := fmt.Sscanf(text, "t=%d ", &n); err != nil || next > 0 && n != next {
				t.Fatalf("client %d got %q", i, got)
			}
			next = n + 1
		}
		if first := next - int64(len(got)); first < before || first > acknowledged+1 || next <= acknowledged+3 {
			t.Fatalf("client %d subscribed between messages %d and %d and got %q", i, before, acknowledged, got)
		}
	}
}
