package core_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lunemq/lunemq/broker"
	"github.com/lunemq/lunemq/broker/brokertest"
	"github.com/lunemq/lunemq/broker/brokertest/timetest"
	"github.com/lunemq/lunemq/broker/limits/ledger"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/broker/store"
	"github.com/lunemq/lunemq/broker/store/memstore"
)

// testFeed serves $feed/TOPIC with the pages that the test gives it. Its position is the last acknowledged number.
type testFeed struct {
	pages   chan []broker.FeedMessage // nil makes Next fail
	events  chan string
	full    atomic.Bool
	refused atomic.Int64
	padding atomic.Int64 // spaces before a position
	widens  atomic.Bool  // the next Open makes it wide
	wide    atomic.Bool  // it needs the topic "secret" too
}

func (f *testFeed) Resolve(r *broker.FeedRequest) ([]string, error) {
	name := strings.TrimPrefix(r.Subscription.Filter, "$feed/")
	if name == "unknown" {
		return nil, &broker.FeedError{Code: mqtt.TopicFilterInvalid, Reason: "no such feed"}
	}
	if f.wide.Load() {
		return []string{name, "secret"}, nil
	}
	return []string{name}, nil
}

func (f *testFeed) Open(_ context.Context, _ *broker.Node, r *broker.FeedRequest) (broker.FeedReader, error) {
	if f.full.Load() {
		f.refused.Add(1)
		return nil, &broker.FeedError{Code: mqtt.QuotaExceeded, Reason: "too many readers"}
	}
	f.wide.CompareAndSwap(false, f.widens.Load())
	f.events <- fmt.Sprintf("open %q", r.Position)
	return &testReader{f, r.Position}, nil
}

type testReader struct {
	feed     *testFeed
	position []byte
}

func (r *testReader) Next(ctx context.Context, _ int) ([]broker.FeedMessage, error) {
	select {
	case page := <-r.feed.pages:
		if page == nil {
			return nil, errors.New("changed")
		}
		return page, nil
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

func (r *testReader) Done(m broker.FeedMessage, result broker.FeedResult) {
	if result.Outcome == broker.FeedAcknowledged {
		r.position = strconv.AppendUint(bytes.Repeat([]byte(" "), int(r.feed.padding.Load())), m.Number, 10)
	}
	r.feed.events <- fmt.Sprint(m.Number, " ", [...]string{"acknowledged", "refused", "skipped", "abandoned", "unsent"}[result.Outcome])
}

func (r *testReader) Position() []byte { return r.position }
func (r *testReader) Close()           { r.feed.events <- "close" }

func (f *testFeed) offer(topic string, numbers ...uint64) {
	var page []broker.FeedMessage
	for _, n := range numbers {
		page = append(page, broker.FeedMessage{Number: n, Message: &mqtt.Message{Topic: topic, Payload: fmt.Append(nil, n), Retain: true}})
	}
	f.pages <- page
}

func (f *testFeed) expect(t *testing.T, events ...string) {
	t.Helper()
	for _, want := range events {
		select {
		case got := <-f.events:
			if got != want {
				t.Fatalf("got %s, want %s", got, want)
			}
		case <-time.After(brokertest.Patience):
			t.Fatalf("got nothing, want %s", want)
		}
	}
}

func startWithFeed(t *testing.T, st store.Store, acl string) (*brokertest.Broker, *testFeed) {
	return startWithFeedOn(t, nil, st, acl)
}

func startWithFeedOn(t *testing.T, network brokertest.Network, st store.Store, acl string) (*brokertest.Broker, *testFeed) {
	f := &testFeed{pages: make(chan []broker.FeedMessage, 8), events: make(chan string, 64)}
	plugin := brokertest.Services(map[string]broker.Service{"x": {Feeds: map[string]broker.Feed{"$feed/": f}}})
	return brokertest.Start(t, brokertest.Options{Network: network, Store: st, ACL: acl, Plugins: []broker.Plugin{plugin}}), f
}

func TestFeed_ReportsEachMessageAndKeepsOnlyThePosition(t *testing.T) {
	disk := reopenable{memstore.New()}
	b, f := startWithFeed(t, disk, "")
	connect := packet.Connect{ClientID: "c", HasSessionExpiry: true, SessionExpiry: 60, ReceiveMaximum: 2}
	c, _ := b.Connect(connect)
	if codes := c.Subscribe(mqtt.ExactlyOnce, "$feed/a"); codes[0] != 1 {
		t.Fatalf("got %v", codes)
	}
	c.Subscribe(mqtt.AtLeastOnce, "$feed/a")
	f.offer("a", 1, 2, 3, 4, 5)
	one, two := brokertest.Next[*packet.Publish](c), brokertest.Next[*packet.Publish](c)
	if c.Quiet(); one.QoS != mqtt.AtLeastOnce || one.Retain {
		t.Errorf("got %+v", one)
	}
	c.Send(&packet.Puback{PacketID: one.PacketID}, &packet.Puback{PacketID: two.PacketID, Code: mqtt.UnspecifiedError})
	brokertest.Next[*packet.Publish](c)
	brokertest.Next[*packet.Publish](c)
	c.Close()
	f.expect(t, `open ""`, "1 acknowledged", "2 refused", "3 abandoned", "4 abandoned", "5 unsent", "close")

	c, _ = b.Connect(connect)
	f.expect(t, `open "1"`)
	c.Quiet() // the session has not kept 3 and 4
	f.offer("a", 6)
	c.Take()
	f.pages <- nil
	f.expect(t, "6 acknowledged", "close", `open "6"`)
	b.Balanced()
	b.Stop()

	b, f = startWithFeed(t, disk, "")
	c, _ = b.Connect(connect)
	f.offer("a", 7, 8, 9)
	one, two = brokertest.Next[*packet.Publish](c), brokertest.Next[*packet.Publish](c)
	c.Send(&packet.Unsubscribe{PacketID: 1, Filters: []string{"$feed/a"}})
	brokertest.Next[*packet.Unsuback](c)
	c.Send(&packet.Puback{PacketID: one.PacketID}, &packet.Puback{PacketID: two.PacketID})
	f.expect(t, `open "6"`, "9 unsent", "7 acknowledged", "8 acknowledged", "close")
	c.Subscribe(mqtt.AtMostOnce, "$feed/a")
	f.offer("a", 10)
	f.expect(t, `open ""`, "10 acknowledged")
}

func TestFeed_RefusesWithReasonCodes(t *testing.T) {
	b, f := startWithFeed(t, nil, "topic a/#")
	c, _ := b.Connect(packet.Connect{ClientID: "c", CleanStart: true})
	got := c.Subscribe(mqtt.AtLeastOnce, "$feed/unknown", "a/plain", "$feed/b", "b", "$share/g/$feed/a/#", "$feed/a/#")
	want := []mqtt.ReasonCode{mqtt.TopicFilterInvalid, 1, mqtt.NotAuthorized, mqtt.NotAuthorized, mqtt.TopicFilterInvalid, 1}
	if !slices.Equal(got, want) {
		t.Errorf("got %v", got)
	}
	f.pages <- []broker.FeedMessage{{Number: 1, Message: &mqtt.Message{Topic: "a", Expires: time.Now()}}}
	f.expect(t, `open ""`, "1 skipped")
	f.full.Store(true)
	c.Send(&packet.Subscribe{PacketID: 9, Topics: []packet.TopicFilter{{Filter: "$feed/a/more"}}})
	if ack := brokertest.Next[*packet.Suback](c); ack.Codes[0] != mqtt.QuotaExceeded || ack.ReasonString != "too many readers" {
		t.Errorf("got %+v", ack)
	}
	if out := b.Admin("explain last"); !strings.Contains(out, "too many readers") || !strings.Contains(out, "needs permission for b") {
		t.Error(out)
	}
}

// TestFeed_SuspendedSubscriptionsTakeTurns: the number of attempts does not grow with them, and all continue once there is room.
func TestFeed_SuspendedSubscriptionsTakeTurns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const count = 60
		b, f := startWithFeedOn(t, brokertest.Pipes(), nil, "")
		connect := packet.Connect{ClientID: "c", HasSessionExpiry: true, SessionExpiry: 60}
		c, _ := b.Connect(connect)
		for i := range count {
			c.Subscribe(mqtt.AtLeastOnce, fmt.Sprint("$feed/", i))
			f.expect(t, `open ""`)
		}
		c.Close()
		f.expect(t, slices.Repeat([]string{"close"}, count)...)
		f.full.Store(true)
		b.Connect(connect)
		timetest.Sleep(5500 * time.Millisecond) // between two rounds of attempts
		if n := f.refused.Load(); n == 0 || n > count {
			t.Errorf("%d attempts in five seconds", n)
		}
		f.full.Store(false)
		timetest.Sleep(time.Second)
		if n := len(f.events); n != count {
			t.Errorf("%d of %d subscriptions continue", n, count)
		}
		f.expect(t, slices.Repeat([]string{`open ""`}, count)...)
	})
}

// TestFeed_DefinitionChangesDuringSubscribe: the client was authorized for the old topics, so it gets nothing from the new reader.
func TestFeed_DefinitionChangesDuringSubscribe(t *testing.T) {
	b, f := startWithFeed(t, nil, "topic a\ntopic $feed/a")
	f.widens.Store(true)
	f.offer("secret", 1)
	c, _ := b.Connect(packet.Connect{ClientID: "c"})
	c.Subscribe(0, "$feed/a")
	f.expect(t, `open ""`, "close")
	c.Quiet()
}

func TestFeed_LongPositionNeedsRoom(t *testing.T) {
	for room, want := range map[int64]int{-1: 1001, 0: 0} {
		b, f := startWithFeed(t, memstore.New(), "")
		connect := packet.Connect{ClientID: "c", HasSessionExpiry: true, SessionExpiry: 60}
		c, _ := b.Connect(connect)
		c.Subscribe(mqtt.AtLeastOnce, "$feed/a")
		f.padding.Store(1000)
		if room == 0 {
			b.Ledger.Pool(ledger.Budget{Name: "sessions", Resource: ledger.Memory, Free: func() int64 { return room }})
		}
		f.offer("a", 1)
		c.Send(&packet.Puback{PacketID: brokertest.Next[*packet.Publish](c).PacketID})
		f.expect(t, `open ""`, "1 acknowledged")
		c.Close()
		f.expect(t, "close")
		b.Connect(connect)
		if got := len(<-f.events) - len(`open ""`); got != want {
			t.Errorf("with room %d, the position has %d bytes", room, got)
		}
	}
}
