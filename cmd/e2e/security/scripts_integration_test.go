//go:build integration && linux

package security

import (
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/lunemq/lunemq/broker/brokertest/timetest"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/scripting/wasm/wasmtest"
)

// luaScripts writes scripts to a new directory, and returns the settings that load them.
func luaScripts(t *testing.T, sources ...string) []string {
	dir := t.TempDir()
	for i, source := range sources {
		if err := os.WriteFile(filepath.Join(dir, fmt.Sprintf("s%d.lua", i)), []byte(source), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return []string{"plugins.lua=on", "script.script_dir=" + dir}
}

// growingModule returns the settings for a WebAssembly module that adds 2 MB to its memory for each topic of four bytes.
func growingModule(t *testing.T) []string {
	const topicLength = 4*8 + 4
	ifEqual, growAndEnd := []byte{0x46, 0x04, 0x40}, []byte{0x40, 0, 0x1a, 0x0b}
	body := slices.Concat(wasmtest.Load(topicLength), wasmtest.Const(4), ifEqual, wasmtest.Const(32), growAndEnd, wasmtest.Answer(0, 0))
	module, dir := wasmtest.Module{Functions: []wasmtest.Function{wasmtest.Hook("auth_on_publish", body...)}}, t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, "grow.wasm"), module.Bytes(), 0o600); err != nil {
		t.Fatal(err)
	}
	return []string{"plugins.lua=on", "script.script_dir=" + dir}
}

// storesLabel begins a script. remember stores a payload for the topic label, and label returns that of a message's mountpoint.
const storesLabel = `kv.ensure_table({name = "labels"})
	local function remember(m) if m.topic == "label" then kv.insert("labels", {[m.mountpoint] = m.payload}) end end
	local function label(m) return kv.lookup("labels", m.mountpoint)[1] or "" end
`

// validatesJSON is a script that decodes the messages of the topic json.
const validatesJSON = `hooks = {auth_on_publish = function(m) if m.topic == "json" and not json.decode(m.payload) then return false end end}`

// subnormals is JSON whose numbers take about a thousand times as long to parse as ordinary ones.
var subnormals = []byte("[" + strings.Repeat("5e-324,", 7000) + "0]")

// scriptFloods are the floods in which a tenant makes the operator's scripts or webhooks produce much data, or compute for long.
var scriptFloods = []resource{
	{name: "messages that auth_on_publish enlarges", script: storesLabel + `hooks = {on_publish = remember,
		auth_on_publish = function(m) if m.topic:sub(1, 4) == "big/" then return {payload = label(m) .. m.payload} end end}`,
		exhaust: (*tenant).amplify},
	{name: "properties of logins that a script reads", script: `hooks = {auth_on_register = function(m) local _ = m.properties end}`,
		exhaust: func(x *tenant) bool {
			login := packet.Connect{Password: []byte("wrong"), UserProperties: make([]mqtt.UserProperty, 50_000)}
			var all sync.WaitGroup
			end := time.Now().Add(8 * time.Second)
			for range 100 {
				all.Go(func() {
					for time.Now().Before(end) {
						if c, _ := x.connect(login); c.Conn != nil {
							_ = c.Close()
						}
					}
				})
			}
			all.Wait()
			return x.counted("hook_errors") > 0
		}},
	{name: "enlarged wills that wait for their turn", script: storesLabel + `hooks = {on_publish = remember,
		auth_on_publish = function(m) if m.topic == "will" then return {payload = label(m)} end end}`, exhaust: func(x *tenant) bool {
		x.check(x.client().publish("label", noise, false))
		var all sync.WaitGroup
		var accepted atomic.Int32
		for range 800 {
			all.Go(func() {
				for range 3 {
					if _, err := x.connect(packet.Connect{ClientID: "c", SessionExpiry: 60, Will: &packet.Will{Topic: "will", QoS: 1}}); err == nil {
						accepted.Add(1)
					}
				}
			})
		}
		all.Wait()
		return accepted.Load() > 0
	}},
	{name: "messages that on_deliver enlarges", script: storesLabel + `hooks = {on_publish = remember,
		on_deliver = function(m) if m.topic:sub(1, 4) == "big/" then return {payload = label(m) .. m.payload} end end}`,
		exhaust: (*tenant).amplify},
	{name: "messages that a script publishes", script: storesLabel + `hooks = {on_publish = function(m)
		remember(m)
		if m.topic:sub(1, 4) == "big/" and #m.payload == 1 then lunemq.publish({topic = m.topic, payload = label(m) .. m.payload, qos = 1}) end
	end}`, exhaust: (*tenant).amplify},
	{name: "stream pages that on_deliver enlarges", script: storesLabel + `hooks = {on_publish = remember,
		on_deliver = function(m) return {payload = label(m) .. m.payload} end}`, exhaust: func(x *tenant) bool {
		c := x.client()
		x.check(c.publish("label", noise[:120_000], false))
		x.check(c.Send(slices.Repeat([]packet.Packet{&packet.Publish{Topic: "stream/t"}}, 1000)...))
		x.check(c.publish("stream/t", nil, false))
		for range 100 {
			x.check(x.client().Send(subscribePacket("$stream/acme@earliest")))
		}
		return !refused(200, func(int) error { return x.do("session/show") }) && x.rises("script_calls")
	}},
	{name: "messages that a webhook enlarges", outside: true, start: enlargingWebhook("auth_on_publish_m5"), exhaust: func(x *tenant) bool {
		x.publishFor(5*time.Second, nil, slices.Repeat([]string{"big"}, 200))
		return true
	}},
	{name: "deliveries that a webhook enlarges", outside: true, start: enlargingWebhook("on_deliver_m5"), exhaust: func(x *tenant) bool {
		for range 1000 {
			x.check(x.client().subscribe("big"))
		}
		x.check(x.client().publish("big", nil, false))
		return timetest.Until(time.Minute, func() bool { return x.counted("connections_shed") > 100 })
	}},
	{name: "enlarged deliveries that wait for a second webhook", start: func(t *testing.T) []string {
		slow := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			_, _ = io.Copy(io.Discard, r.Body)
			time.Sleep(2 * time.Second)
			_, _ = io.WriteString(w, `{"result":"next"}`)
		}))
		t.Cleanup(slow.Close)
		return append(enlargingWebhook("on_deliver_m5")(t), "webhooks.x.hook=on_deliver_m5", "webhooks.x.endpoint="+slow.URL, "webhooks.x.topic_filters=big")
	}, exhaust: func(x *tenant) bool {
		for range 600 {
			c := x.client()
			x.check(c.subscribe("big"))
			go c.discard()
		}
		x.check(x.client().publish("big", nil, false))
		return timetest.Until(time.Minute, func() bool { return x.counted("webhook_requests") > 600 }) && x.fills("hook_results")
	}},
	{name: "enlarged messages in flight of offline sessions", script: storesLabel + `hooks = {on_publish = remember,
		on_deliver = function(m) if m.topic:sub(1, 4) == "big/" then return {payload = label(m) .. m.payload} end end}`, exhaust: func(x *tenant) bool {
		const messages, size = 50, 120_000
		publisher := x.client()
		x.check(publisher.publish("label", noise[:size], false))
		for i := range 2 * memoryLimit / size / messages {
			topic := fmt.Sprint("big/", i)
			c, err := x.connect(packet.Connect{SessionExpiry: 3600})
			x.check(cmp.Or(err, c.subscribe(topic)))
			for range messages {
				x.check(publisher.publish(topic, nil, false))
			}
			c.Timeout = time.Second // a confined session gets one message at a time
			refused(messages, func(int) error { _, err := c.Receive(); return err })
			_ = c.Close()
		}
		return x.counted("bytes_sent") > memoryLimit/2
	}},
	{name: "fields from on_sink", script: storesLabel + `hooks = {on_publish = remember, on_sink = function(m) return {fields = {label = label(m)}} end}`,
		start: func(t *testing.T) []string { return liveSinks(t, 1, "topic=t", "field.label=hook") },
		exhaust: func(x *tenant) bool {
			const messages = 3000
			c := x.client()
			x.check(c.publish("label", []byte(strings.Repeat("x", 120_000)), false))
			x.check(c.Send(slices.Repeat([]packet.Packet{&packet.Publish{Topic: "t"}}, messages)...))
			return timetest.Until(time.Minute, func() bool { return x.counted("sink_sent") >= messages })
		}},
	{name: "slow JSON numbers", script: validatesJSON, exhaust: func(x *tenant) bool {
		x.publishFor(10*time.Second, subnormals, slices.Repeat([]string{"json"}, 200))
		return true
	}},
	{name: "timers of a script with two states", start: func(t *testing.T) []string {
		return luaScripts(t, validatesJSON, `keep_state, num_states = true, 2
			hooks = {auth_on_publish = function(m)
				local payload = m.payload
				if m.topic == "later" then timer.after(1, function() json.decode(payload) end) elseif m.topic == "now" then json.decode(payload) end
			end}`)
	}, exhaust: func(x *tenant) bool {
		c := x.client()
		for range 10 {
			x.check(c.publish("later", subnormals, false))
		}
		x.publishFor(10*time.Second, subnormals, append(slices.Repeat([]string{"json"}, 64), slices.Repeat([]string{"now"}, 8)...))
		return true
	}},
}

// enlargingWebhook returns a resource.start for a webhook that replaces the payloads of the topic big by noise.
func enlargingWebhook(hook string) func(*testing.T) []string {
	return func(t *testing.T) []string {
		response, _ := json.Marshal(map[string]any{"result": "next", "modifiers": map[string]any{"payload": noise}})
		endpoint := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { _, _ = w.Write(response) }))
		t.Cleanup(endpoint.Close)
		return []string{"plugins.webhooks=on", "plugins.webhooks.priority=2", "webhooks.w.hook=" + hook, "webhooks.w.endpoint=" + endpoint.URL,
			"webhooks.w.topic_filters=big"}
	}
}

// amplify stores a label, and publishes messages of one byte to subscribers that do not read. With the label they would take
// twice memoryLimit. It reports whether the broker has sent enlarged messages.
func (x *tenant) amplify() bool {
	const subscribers, publishers, size = 100, 4, 120_000
	x.check(x.client().publish("label", noise[:size], false))
	for i := range subscribers {
		x.check(x.client().subscribe(fmt.Sprint("big/", i)))
	}
	var burst []packet.Packet
	for i := range 2 * memoryLimit / size / publishers {
		burst = append(burst, &packet.Publish{Topic: fmt.Sprint("big/", i%subscribers), Payload: noise[:1], QoS: 1, PacketID: uint16(1 + i)})
	}
	var all sync.WaitGroup
	for range publishers {
		c := x.client()
		all.Go(func() { // the publisher may be shed
			if c.Send(burst...) == nil {
				refused(len(burst), func(int) error { _, err := c.Receive(); return err })
			}
		})
	}
	all.Wait()
	return timetest.Until(time.Minute, func() bool { return x.counted("bytes_sent") > subscribers*size })
}

// publishFor keeps one client for each topic publishing for some time.
func (x *tenant) publishFor(d time.Duration, payload []byte, topics []string) {
	var clients []peer
	for range topics {
		clients = append(clients, x.client())
	}
	var all sync.WaitGroup
	end := time.Now().Add(d)
	for i, c := range clients {
		all.Go(func() {
			for time.Now().Before(end) {
				_ = c.publish(topics[i], payload, false) // it may time out
			}
		})
	}
	all.Wait()
}
