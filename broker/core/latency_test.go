package core_test

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lunemq/lunemq/broker/brokertest"
	"github.com/lunemq/lunemq/broker/brokertest/timetest"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/broker/store"
	"github.com/lunemq/lunemq/broker/store/memstore"
	"github.com/lunemq/lunemq/telemetry/metric"
)

// lateStore reports each commit after 40 ms.
type lateStore struct{ store.Store }

func (s lateStore) Commit(b *store.Batch, done func(error)) {
	s.Store.Commit(b, func(err error) { timetest.AfterFunc(40*time.Millisecond, func() { done(err) }) })
}

func wantLatency(t *testing.T, h *metric.Histogram, count int64, longest time.Duration) {
	t.Helper()
	if synctest.Wait(); h.Count() != count || h.Max() != longest.Microseconds() {
		t.Errorf("%d observations of up to %d µs, want %d of up to %v", h.Count(), h.Max(), count, longest)
	}
}

func wantAges(t *testing.T, b *brokertest.Broker, all, online int64) {
	t.Helper()
	s := b.Catalogue.Snapshot(time.Now())
	if got := [2]int64{s.Get("queue_oldest_seconds").Value, s.Get("queue_online_oldest_seconds").Value}; got != [2]int64{all, online} {
		t.Errorf("the oldest messages are %v seconds old, want %d and %d", got, all, online)
	}
}

var slowSubscriber = packet.Connect{Version: mqtt.V5, ClientID: "sub", HasSessionExpiry: true, SessionExpiry: 1000, ReceiveMaximum: 1}

func TestLatency_IncludesCommitsAndQueues(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := brokertest.Start(t, brokertest.Options{Network: brokertest.Pipes(), Store: lateStore{memstore.New()}})
		sub, _ := b.Connect(slowSubscriber)
		wantLatency(t, &b.Metrics.ConnectLatency, 1, 40*time.Millisecond)
		sub.Subscribe(1, "t")
		pub, _ := b.Connect(packet.Connect{Version: mqtt.V5, ClientID: "pub", CleanStart: true})
		pub.Publish(packet.Publish{Topic: "unused", QoS: 2})
		pub.Publish(packet.Publish{Topic: "t", QoS: 1})
		pub.Publish(packet.Publish{Topic: "t", QoS: 1})
		wantLatency(t, &b.Metrics.PubackLatency, 3, 40*time.Millisecond)
		<-time.After(7 * time.Second)
		wantAges(t, b, 7, 7)
		sub.Take()
		sub.Take()
		wantLatency(t, &b.Metrics.DeliveryLatency, 2, 7040*time.Millisecond)
		<-time.After(2 * time.Second)
		wantAges(t, b, 0, 0)
	})
}

func TestLatency_LeavesOutOfflineClientsAndRetainedMessages(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := brokertest.Start(t, brokertest.Options{Network: brokertest.Pipes()})
		sub, _ := b.Connect(slowSubscriber)
		sub.Subscribe(1, "t")
		sub.Close()
		pub, _ := b.Connect(packet.Connect{Version: mqtt.V5, ClientID: "pub", CleanStart: true})
		<-time.After(time.Minute)
		pub.Publish(packet.Publish{Topic: "t", QoS: 1, Retain: true, Payload: []byte("x")})
		<-time.After(30 * time.Second)
		wantAges(t, b, 30, 0)
		sub, _ = b.Connect(slowSubscriber)
		<-time.After(2 * time.Second)
		wantAges(t, b, 32, 2)
		sub.Take()
		pub.Subscribe(1, "t")
		pub.Take()
		wantLatency(t, &b.Metrics.DeliveryLatency, 0, 0)
	})
}

func TestLatency_EndsAtTheSocket(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := brokertest.Start(t, brokertest.Options{Network: brokertest.Pipes(), Set: []string{"max_output_bytes=16MB"}})
		sub, _ := b.Connect(slowSubscriber)
		sub.Subscribe(0, "t")
		pub, _ := b.Connect(packet.Connect{Version: mqtt.V5, ClientID: "pub", CleanStart: true})
		pub.Publish(packet.Publish{Topic: "t", Payload: make([]byte, 500_000)})
		for range 200 {
			pub.Publish(packet.Publish{Topic: "t", Payload: make([]byte, 10_000)})
			<-time.After(50 * time.Millisecond)
		}
		for range 201 {
			sub.Take()
		}
		wantLatency(t, &b.Metrics.DeliveryLatency, 201, 10*time.Second)
		if median := b.Metrics.DeliveryLatency.Percentile(0.5); median < 4.5e6 || median > 5.5e6 {
			t.Errorf("the median is %v µs, want five seconds", median)
		}
	})
}

func TestSlowSubscribers_AreTheTenSlowest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := brokertest.Start(t, brokertest.Options{Network: brokertest.Pipes()})
		for i := range 25 {
			c, _ := b.Connect(packet.Connect{Version: mqtt.V5, ClientID: fmt.Sprint(i), CleanStart: true})
			c.Subscribe(1, "t")
			b.Inject(&mqtt.Message{Topic: "t", QoS: 1})
			<-time.After(time.Second)
			rows := b.Metrics.SlowSubscribers.All()
			if len(rows) != min(10, max(0, i-8)) {
				t.Fatalf("after %d seconds: %v", i+1, rows)
			}
			for k, r := range rows {
				if n := int64(i + 1 - k); r != (metric.SlowSubscriberRow{ClientID: fmt.Sprint(k), Wait: n, Inflight: n}) {
					t.Fatalf("after %d seconds: %v", i+1, rows)
				}
			}
		}
	})
}

func TestLatency_IncludesTheWaitBehindEarlierPackets(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := brokertest.Start(t, brokertest.Options{Network: brokertest.Pipes(), Store: lateStore{memstore.New()}, Set: []string{"receive_max_broker=1"}})
		sub, _ := b.Connect(slowSubscriber)
		sub.Subscribe(1, "t")
		pub, _ := b.Connect(packet.Connect{Version: mqtt.V5, ClientID: "pub", CleanStart: true})
		var input []byte
		for id := range uint16(6) {
			input = (&packet.Publish{Topic: "t", QoS: 1, PacketID: id + 1}).Append(input, mqtt.V5)
		}
		pub.Raw(input[:len(input)-1])
		for range 5 {
			brokertest.Next[*packet.Puback](pub)
		}
		<-time.After(5 * time.Second) // the client's delay does not count
		pub.Raw(input[len(input)-1:])
		brokertest.Next[*packet.Puback](pub)
		wantLatency(t, &b.Metrics.PubackLatency, 6, 200*time.Millisecond)
	})
}
