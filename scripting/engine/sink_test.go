package engine_test

import (
	"testing"

	"github.com/lunemq/lunemq/broker/hook"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
)

// The publisher of a message from a spool may have no mountpoint.
func TestOnSink_PublishesInTheMountpointOfTheMessage(t *testing.T) {
	l := startLua(t, `
		hooks = {auth_on_subscribe_m5 = function() return true end}
		function hooks.auth_on_register_m5(m)
			return true, {subscriber_id = {mountpoint = m.client_id == "inside" and "acme" or "", client_id = "c"}}
		end
		function hooks.on_sink(m)
			lunemq.publish({topic = "t", payload = "event"})
			lunemq.publish({topic = "t", payload = "end", mountpoint = "acme"})
			return true
		end`)
	inside, _ := l.dial(packet.Connect{Version: mqtt.V5, ClientID: "inside"})
	outside, _ := l.dial(packet.Connect{Version: mqtt.V5, ClientID: "outside"})
	inside.Subscribe(0, "t")
	outside.Subscribe(0, "t")
	m := &mqtt.Message{Mountpoint: "acme", Topic: "a", Publisher: mqtt.SessionKey{ClientID: "pub"}}
	if v, _ := l.Server.Chain().OnSink(t.Context(), &hook.Sink{Name: "s", Message: m}); v.Decision != hook.OK {
		t.Fatalf("got %+v", v)
	}
	if got := string(inside.Take().Payload); got != "event" {
		t.Errorf("the tenant got %q first", got)
	}
	outside.Quiet()
}
