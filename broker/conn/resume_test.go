package conn_test

import (
	"context"
	"fmt"
	"runtime"
	"slices"
	"testing"
	"time"

	"github.com/lunemq/lunemq/broker"
	"github.com/lunemq/lunemq/broker/brokertest"
	"github.com/lunemq/lunemq/broker/conn"
	"github.com/lunemq/lunemq/broker/hook"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/client"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
)

// TestResume_ManySubscriptions: checking the subscriptions of another user's session does not block the event loop.
func TestResume_ManySubscriptions(t *testing.T) {
	b := brokertest.Start(t, brokertest.Options{Set: []string{"check_usernames=off", "session_owner=any"}})
	p := packet.Connect{Version: mqtt.V5, ClientID: "s", Username: "ann", HasUsername: true, SessionExpiry: 100, HasSessionExpiry: true}
	s := open(t, b, p)
	sub := &packet.Subscribe{PacketID: 1}
	for i := range 20_000 {
		sub.Topics = append(sub.Topics, packet.TopicFilter{Filter: fmt.Sprint("a/", i)})
	}
	s.feed(sub.Append(nil, mqtt.V5))
	brokertest.Eventually(t, func() bool { return !s.stuck() })
	p.Username = "bob"
	other := &socket{t: t, room: 1 << 20, name: "bob"}
	other.h = conn.New(b.Server, &conn.Listener{Info: hook.ListenerInfo{Name: "tcp.default"}, Versions: []int{5}, Chain: b.Server.Chain}, other, &hook.Client{}, time.Now())
	t.Cleanup(func() { other.h.Closed(time.Now(), nil) })
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1)) // what is left to others comes later
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	other.feed(p.Append(nil, mqtt.V5))
	runtime.ReadMemStats(&after)
	if n := after.TotalAlloc - before.TotalAlloc; n > 1<<20 {
		t.Errorf("the loop has made %d bytes", n)
	}
	brokertest.Eventually(t, func() bool { // he is answered all the same
		other.feed(nil)
		other.mu.Lock()
		defer other.mu.Unlock()
		return other.out.Len() > 0
	})
}

// onlyAnn is a hook that lets other users subscribe only to "public", and holds their first request until resume is closed.
type onlyAnn struct {
	broker.Plugin
	asked, resume chan struct{}
}

func (x onlyAnn) Hooks() hook.Plugin {
	return hook.Plugin{Hooks: x, Blocks: func(string) bool { return true }}
}

func (x onlyAnn) AuthOnSubscribe(_ context.Context, q *hook.Subscribe) (hook.Verdict, *hook.SubscribeResult) {
	if q.Client.Username == "ann" {
		return hook.Accept, nil
	}
	x.asked <- struct{}{}
	<-x.resume
	if slices.ContainsFunc(q.Topics, func(t hook.Topic) bool { return t.Filter != "public" }) {
		return hook.Verdict{Decision: hook.Deny}, nil
	}
	return hook.Accept, nil
}

// TestResume_SubscribedDuringTheCheck: another user does not get a subscription that was made while it was authorized for the others.
func TestResume_SubscribedDuringTheCheck(t *testing.T) {
	x := onlyAnn{brokertest.Hooks("ann", nil), make(chan struct{}, 10), make(chan struct{})}
	b := brokertest.Start(t, brokertest.Options{Plugins: []broker.Plugin{x},
		Set: []string{"check_usernames=off", "session_owner=any", "plugins.acl=off", "plugins.ann=on"}})
	p := packet.Connect{Version: mqtt.V5, ClientID: "s", Username: "ann", HasUsername: true, SessionExpiry: 100, HasSessionExpiry: true}
	ann, _ := b.Connect(p)
	ann.Subscribe(mqtt.AtLeastOnce, "public")
	p.Username = "bob"
	bob := client.New(b.Dial(), mqtt.V5)
	_ = bob.Send(&p)
	<-x.asked
	ann.Subscribe(mqtt.AtLeastOnce, "secret")
	close(x.resume)
	if got, err := bob.Receive(); err == nil {
		t.Fatalf("bob gets %+v", got)
	}
	if _, ack := b.Connect(p); ack.SessionPresent {
		t.Error("bob has the session at his next attempt")
	}
}
