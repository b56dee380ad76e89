package conn_test

import (
	"fmt"
	"runtime"
	"testing"
	"time"

	"github.com/lunemq/lunemq/broker/brokertest"
	"github.com/lunemq/lunemq/broker/conn"
	"github.com/lunemq/lunemq/broker/hook"
	"github.com/lunemq/lunemq/broker/mqtt"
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
