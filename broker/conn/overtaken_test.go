package conn_test

import (
	"sync/atomic"
	"testing"
	"time"

	"github.com/lunemq/lunemq/broker"
	"github.com/lunemq/lunemq/broker/brokertest"
	"github.com/lunemq/lunemq/broker/conn"
	"github.com/lunemq/lunemq/broker/hook"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
)

// slowRegister blocks in on_register once it is armed, until proceed is closed.
type slowRegister struct {
	armed            atomic.Bool
	blocked, proceed chan struct{}
}

func (h *slowRegister) OnRegister(_ *hook.Client, _ *hook.Properties) {
	if h.armed.Swap(false) {
		close(h.blocked)
		<-h.proceed
	}
}

// TestAttach_DeletionOvertaken: a clean start submits the deletion of the stored session only after the next connection of
// the client has stored a new one. That session must survive.
func TestAttach_DeletionOvertaken(t *testing.T) {
	h := &slowRegister{blocked: make(chan struct{}), proceed: make(chan struct{})}
	b := brokertest.Start(t, brokertest.Options{Set: []string{"plugins.lua=on"}, Plugins: []broker.Plugin{brokertest.Hooks("lua", h)}})
	persistent := packet.Connect{Version: mqtt.V5, ClientID: "s", HasSessionExpiry: true, SessionExpiry: 1000}
	sub, _ := b.Connect(persistent)
	sub.Send(&packet.Disconnect{})
	sub.Ended()

	s := &socket{t: t, room: 1 << 20, name: "s"}
	c := conn.New(b.Server, &conn.Listener{Info: hook.ListenerInfo{Name: "tcp.default"}, Versions: []int{5}, Chain: b.Server.Chain}, s, &hook.Client{}, time.Now())
	s.h = c
	clean := packet.Connect{Version: mqtt.V5, ClientID: "s", CleanStart: true}
	h.armed.Store(true)
	fed := make(chan struct{})
	go func() {
		defer close(fed)
		s.feed(clean.Append(nil, mqtt.V5))
		c.Closed(time.Now(), nil)
	}()
	<-h.blocked
	sub, _ = b.Connect(persistent)
	close(h.proceed)
	<-fed
	sub.Subscribe(mqtt.AtLeastOnce, "t")
	if rec, err := b.Store.Session(mqtt.SessionKey{ClientID: "s"}); err != nil || rec == nil || len(rec.Subscriptions) != 1 {
		t.Errorf("the store has %+v, %v; want the session with its subscription", rec, err)
	}
}
