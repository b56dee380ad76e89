package broker_test

import (
	"context"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lunemq/lunemq/broker"
	"github.com/lunemq/lunemq/broker/brokertest"
	"github.com/lunemq/lunemq/broker/core"
	"github.com/lunemq/lunemq/broker/hook"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/broker/store"
	"github.com/lunemq/lunemq/broker/store/memstore"
	"github.com/lunemq/lunemq/broker/transport/engine/goroutine"
)

// slow is a plugin compiled in, under a name of its own: its answer to the topic
// "wait" comes when the test says so.
type slow struct {
	api       *broker.Host
	requested chan struct{}
	answer    chan struct{}
	refuse    chan string // filters refused from now on
	denied    map[string]bool
	fails     atomic.Bool
}

func (*slow) Name() string                                      { return "slow" }
func (s *slow) Start(_ context.Context, api *broker.Host) error { s.api = api; return nil }
func (*slow) Stop(context.Context) error                        { return nil }

func (s *slow) Hooks() hook.Plugin {
	return hook.Plugin{Name: "slow", Hooks: s, Blocks: func(string) bool { return true }}
}

func (s *slow) AuthOnPublish(_ context.Context, p *hook.Publish) (hook.Verdict, *hook.PublishResult) {
	if p.Message.Topic == "wait" {
		s.requested <- struct{}{}
		<-s.answer
	}
	return hook.Accept, nil
}

func (s *slow) AuthOnSubscribe(_ context.Context, q *hook.Subscribe) (hook.Verdict, *hook.SubscribeResult) {
	select {
	case f := <-s.refuse:
		s.denied[f] = true
	default:
	}
	if s.fails.Load() {
		s.requested <- struct{}{}
		return hook.Verdict{Decision: hook.Deny, Outage: hook.PluginOutage}, nil
	}
	if s.denied[q.Topics[0].Filter] {
		return hook.Refuse, nil
	}
	return hook.Accept, nil
}

func (s *slow) OnSubscribe(q *hook.Subscribe) {
	if q.Topics[0].Filter == "wait" {
		s.requested <- struct{}{}
		<-s.answer
	}
}

func startSlow(t *testing.T) (*brokertest.Broker, *slow) {
	s := &slow{requested: make(chan struct{}, 1), answer: make(chan struct{}), refuse: make(chan string, 1), denied: map[string]bool{}}
	b := brokertest.Start(t, brokertest.Options{Set: []string{"plugins.acl=off", "plugins.slow=on"}, Plugins: []broker.Plugin{s}})
	return b, s
}

// TestTakeover_Subscriptions: what a connection was subscribing to when its client began a new
// session through another one is not stored for that.
func TestTakeover_Subscriptions(t *testing.T) {
	b, s := startSlow(t)
	connect := packet.Connect{ClientID: "s", CleanStart: true, HasSessionExpiry: true, SessionExpiry: 100}
	first, _ := b.Connect(connect)
	first.Send(&packet.Subscribe{PacketID: 1, Topics: []packet.TopicFilter{{Filter: "wait"}}})
	<-s.requested
	next, _ := b.Connect(connect)
	s.answer <- struct{}{}
	next.Subscribe(1, "new")
	if rec, err := b.Store.Session(mqtt.SessionKey{ClientID: "s"}); err != nil || len(rec.Subscriptions) != 1 {
		t.Errorf("%v, stored: %+v", err, rec)
	}
}

// TestTakeover_Order: what a connection has taken of a client is routed before
// what the client sends through the next one.
func TestTakeover_Order(t *testing.T) {
	b, s := startSlow(t)
	sub, _ := b.Connect(packet.Connect{ClientID: "sub", CleanStart: true})
	sub.Subscribe(1, "#")
	connect := packet.Connect{ClientID: "pub", HasSessionExpiry: true, SessionExpiry: 100}
	first, _ := b.Connect(connect)
	first.Send(&packet.Publish{Topic: "wait", Payload: []byte("0"), QoS: 1, PacketID: 1})
	<-s.requested
	for i := 1; i <= 3; i++ { // takeovers of a takeover
		next, _ := b.Connect(connect)
		next.Send(&packet.Publish{Topic: "t", Payload: fmt.Append(nil, i), QoS: 1, PacketID: uint16(1 + i)})
		next.Send(&packet.Pingreq{})
	}
	last, _ := b.Connect(connect)
	last.Send(&packet.Publish{Topic: "t", Payload: []byte("last"), QoS: 1, PacketID: 9})
	sub.Silent(20 * time.Millisecond)
	close(s.answer)
	if got := string(sub.Take().Payload); got != "0" {
		t.Errorf("the first message is %q, want the one that the first connection had taken", got)
	}
	for got := ""; got != "last"; {
		got = string(sub.Take().Payload)
	}
	b.Balanced()
}

// TestReauthorize removes subscriptions that are refused now, and leaves them if the plugin fails. Their messages then wait until it answers.
func TestReauthorize(t *testing.T) {
	b, s := startSlow(t)
	c, _ := b.Connect(packet.Connect{ClientID: "c", CleanStart: true})
	c.Subscribe(1, "a")
	c.Subscribe(1, "b")
	key := mqtt.SessionKey{ClientID: "c"}
	s.refuse <- "a"
	s.api.Reauthorize("user", key)
	brokertest.Eventually(t, func() bool {
		subs, ok := s.api.Subscriptions(key)
		return ok && len(subs) == 1 && subs[0].Filter == "b"
	})
	s.api.Publish(time.Now(), &mqtt.Message{Topic: "a", QoS: 1})
	s.api.Publish(time.Now(), &mqtt.Message{Topic: "b", QoS: 1})
	if got := c.Take(); got.Topic != "b" {
		t.Errorf("got %q", got.Topic)
	}
	c.Quiet()
	s.fails.Store(true)
	s.api.Reauthorize("user", key)
	<-s.requested
	brokertest.Eventually(t, func() bool { // until the connection asks before it sends a message
		s.api.Publish(time.Now(), &mqtt.Message{Topic: "b"})
		return len(s.requested) > 0
	})
	s.api.Publish(time.Now(), &mqtt.Message{Topic: "b", Payload: []byte("held"), QoS: 1})
	s.fails.Store(false)
	for held := false; !held; {
		held = string(c.Take().Payload) == "held"
	}
	if !s.api.Disconnect(key, true) || s.api.Disconnect(key, true) {
		t.Error("Disconnect does not say whether there was a client")
	}
	b.Balanced()
}

// lingering is a plugin that has much to do when it is switched off.
type lingering struct {
	slow
	finish, finished chan struct{}
}

func (l *lingering) Stop(context.Context) error {
	l.api.Go(func() {
		<-l.finish
		close(l.finished)
	})
	return nil
}

// TestHost_Go: the configuration does not wait for a plugin that was switched
// off, a stop does.
func TestHost_Go(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := &lingering{finish: make(chan struct{}), finished: make(chan struct{})}
		b := brokertest.Start(t, brokertest.Options{Network: brokertest.Pipes(), Set: []string{"plugins.acl=off", "plugins.slow=on"}, Plugins: []broker.Plugin{l}})
		for range 2 {
			b.Set("plugins.slow=off")
		}
		time.AfterFunc(20*time.Millisecond, func() { close(l.finish) })
		b.Stop()
		select {
		case <-l.finished:
		default:
			t.Error("the broker has stopped before the plugin")
		}
	})
}

// TestReview_PluginFails: what a plugin cannot decide stays, and is asked about again.
func TestReview_PluginFails(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		file := filepath.Join(t.TempDir(), "acl")
		write := func(text string) {
			if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
				t.Fatal(err)
			}
		}
		write("topic #")
		s, key := memstore.New(), mqtt.SessionKey{ClientID: "c"}
		var b store.Batch
		b.AddSession(&store.Session{Key: key, Expiry: store.Forever, Offline: time.Now(), Subscriptions: []mqtt.Subscription{{Filter: "a"}, {Filter: "b"}}})
		s.Commit(&b, func(error) {})
		after := &slow{requested: make(chan struct{}, 1), denied: map[string]bool{"a": true}}
		host := brokertest.Assemble(t, core.Parts{Log: slog.New(slog.DiscardHandler), Store: s, Engine: goroutine.New(goroutine.Options{})},
			[]broker.Plugin{after}, "plugins.passwd=off", "plugins.slow=on", "acl.acl_file="+file)
		y := host.Core()
		if err := y.Load(context.Background()); err != nil {
			t.Fatal(err)
		}
		y.SetReady()
		after.fails.Store(true)
		write("topic b")
		if err := host.Set(); err != nil {
			t.Fatal(err)
		}
		<-after.requested
		synctest.Wait()
		if n := y.Router.Subscriptions(); n != 2 {
			t.Errorf("%d subscriptions while the plugin fails", n)
		}
		after.fails.Store(false)
		<-time.After(time.Minute)
		if n := y.Router.Subscriptions(); n != 1 {
			t.Errorf("%d subscriptions after the plugin has refused one", n)
		}
		if err := host.Close(); err != nil {
			t.Error(err)
		}
	})
}
