package engine_test

import (
	"testing"

	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
)

// A message that a timer publishes passes on_deliver of the same script, which has only one state.
func TestTimers_PublishReachesOnDeliver(t *testing.T) {
	l := startLua(t, `
		keep_state, unified_hooks = true, true
		timer.every(0.01, function() lunemq.publish({topic = "t", payload = "tick"}) end)
		hooks = {
			auth_on_subscribe = function() return true end,
			on_deliver = function(m) return {payload = m.payload .. "!"} end,
		}`, "allow_anonymous=on")
	c, _ := l.Connect(packet.Connect{Version: mqtt.V5, CleanStart: true, ClientID: "c"})
	c.Subscribe(0, "t")
	if p := c.Take(); string(p.Payload) != "tick!" {
		t.Errorf("got %q", p.Payload)
	}
}
