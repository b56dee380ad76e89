package engine_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/lunemq/lunemq/broker/brokertest"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
)

// TestMemory_ScriptsFreePayloads: a small part that a script takes from a message does not keep the
// whole message in memory, and an idle script does not keep its last one.
func TestMemory_ScriptsFreePayloads(t *testing.T) {
	const keeps = "keep_state = true; seen = {}; "
	for name, c := range map[string]struct {
		globals, hook string
		messages      int
	}{
		"last message":     {"", `return #m.payload > 0`, 1},
		"retained topic":   {"", `return true, { topic = m.payload:sub(1, 8), payload = "x", retain = true }`, 16},
		"retained payload": {"", `return true, { payload = "x", retain = true }`, 16},
		"string.sub":       {keeps, `seen[m.topic] = m.payload:sub(1, 8); return true`, 16},
		"string.match":     {keeps, `seen[m.topic] = {m.payload:match("^%d+"), m.payload:match("^(%d+)")}; return true`, 16},
		"string.gsub":      {keeps, `m.payload:gsub("^%d+", function(s) seen[m.topic] = s end); return true`, 16},
		"string.unpack":    {keeps, `seen[m.topic] = string.unpack("c8", m.payload); return true`, 16},
	} {
		t.Run(name, func(t *testing.T) {
			l := startLua(t, c.globals+`hooks = {
				auth_on_register_m5 = function() return true end,
				auth_on_publish_m5 = function(m) `+c.hook+` end}`)
			client, _ := l.Connect(packet.Connect{ClientID: "c", CleanStart: true})
			properties := (&packet.MessageProperties{ContentType: "text/plain", HasContentType: true}).Append(nil)
			check := brokertest.WatchHeap(t, 2<<20)
			for i := range c.messages {
				payload := fmt.Sprintf("%08d", i) + strings.Repeat("x", 8<<20/c.messages)
				p := packet.Publish{Topic: fmt.Sprint(i), QoS: mqtt.AtLeastOnce, Properties: properties, Payload: []byte(payload)}
				if code := client.Publish(p); code.IsError() {
					t.Fatalf("%v\n%s", code, l.log)
				}
			}
			check()
		})
	}
}
