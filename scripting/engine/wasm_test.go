package engine

import (
	"context"
	"encoding/base64"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/lunemq/lunemq/broker/hook"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/scripting/wasm/wasmtest"
)

// refusingLength returns a module that refuses messages to topics with n bytes.
func refusingLength(n int) string {
	const topicLength = 4*8 + 4
	body := append(wasmtest.Load(topicLength), wasmtest.Const(n)...)
	body = append(body, 0x46, 0xad, 0x42, 1, 0x86) // (length == n) << 1
	return string(wasmtest.Module{Functions: []wasmtest.Function{wasmtest.Hook("auth_on_publish", body...)}}.Bytes())
}

func publishTo(r *rig, topic string) hook.Verdict {
	v, _ := (*Hooks)(r.Engine).AuthOnPublish(context.Background(), &hook.Publish{Client: alice, Message: &mqtt.Message{Topic: topic}})
	return v
}

// TestWasm: a module is a script: it decides in the order of the names, is loaded again when its file
// changes, and stays active if the new file has an error.
func TestWasm(t *testing.T) {
	r := start(t, map[string]string{"b.wasm": refusingLength(3), "a.lua": hooked(`if m.topic == "lua" then return true end`)})
	for topic, want := range map[string]string{"lua": "OK a.lua", "a/b": "Deny b.wasm", "long": "Next "} {
		v := publishTo(r, topic)
		if got := [...]string{"Next", "OK", "Deny"}[v.Decision] + " " + v.File; got != want {
			t.Errorf("%s: got %s, want %s", topic, got, want)
		}
	}
	if v := publishTo(r, "a/b"); v.Reason != "script b.wasm returned false from auth_on_publish" {
		t.Errorf("got the reason %q", v.Reason)
	}
	r.write("b.wasm", refusingLength(4))
	r.Engine.changed()
	if publishTo(r, "a/b").Decision != hook.Next || publishTo(r, "long").Decision != hook.Deny {
		t.Error("the new version is not active")
	}
	r.write("b.wasm", refusingLength(5)[:60])
	r.Engine.changed()
	if publishTo(r, "long").Decision != hook.Deny {
		t.Error("the version before is not active after an error")
	}
	if got := r.Problem("b.wasm"); got == nil || !strings.Contains(got.Error(), "b.wasm: it is truncated") {
		t.Errorf("got the problem %v", got)
	}
}

// TestWasm_Modifiers: records of answers have the effect of Lua's tables.
func TestWasm_Modifiers(t *testing.T) {
	const record = wasmtest.DataAt
	topic := wasmtest.Cells(record+64, 3, 0, 0, 2, 1, 0, 1, 0, 0, 0, 0, 0, 0, 0, 0) + "a/b"
	code := wasmtest.Cells(0x97, 1, 0, 0)
	for name, tt := range map[string]struct {
		data     string
		decision int
		want     string
	}{
		"modifiers":   {topic, 1, ""},
		"reason code": {code, 2, "script a.wasm returned reason_code quota_exceeded from auth_on_publish"},
		"wrong code":  {wasmtest.Cells(1, 1, 0, 0), 2, "auth_on_publish returned an invalid answer: reason_code: want a failure code"},
		"wrong qos":   {wasmtest.Cells(0, 0, 0, 0, 3, 1, 0, 0, 0, 0, 0, 0, 0, 0), 1, "qos: want a whole number from 0 to 2, got 3"},
		"far away":    {wasmtest.Cells(1<<31, 3), 1, "topic: want an address inside the memory"},
		"change":      {topic, 0, ""},
		"mountpoint":  {wasmtest.Cells(0, 0, 0, 0, 0, 0, 0, 0, record+64, 1, 0, 0, 0, 0, 0, 0) + "m", 0, "changed the mountpoint without granting"},
		"strange":     {topic, 3, "unknown decision 3"},
	} {
		m := wasmtest.Module{Data: tt.data, Functions: []wasmtest.Function{wasmtest.Hook("auth_on_publish", wasmtest.Answer(tt.decision, record)...)}}
		r := start(t, map[string]string{"a.wasm": string(m.Bytes())})
		v, p := (*Hooks)(r.Engine).AuthOnPublish(context.Background(), &hook.Publish{Client: alice, Message: &mqtt.Message{Topic: "x"}})
		if !strings.Contains(v.Reason, tt.want) || v.Decision != map[bool]hook.Decision{true: hook.Decision(tt.decision), false: hook.Deny}[tt.want == ""] {
			t.Errorf("%s: got %+v", name, v)
		}
		if tt.want == "" && (*p.Topic != "a/b" || *p.QoS != 2 || *p.Retain || p.Payload != nil) {
			t.Errorf("%s: got %+v", name, p)
		}
	}
}

// TestWasm_Failures: a module that breaks a limit or traps gets a message with its name and function,
// and script.on_error decides.
func TestWasm_Failures(t *testing.T) {
	loop := []byte{0x03, 0x40, 0x0c, 0, 0x0b, 0x42, 0}
	for name, tt := range map[string]struct {
		body   []byte
		want   string
		change func(*Config)
	}{
		"loop":    {loop, "the call executed more than 10000000 instructions (script.max_instructions)", nil},
		"time":    {loop, "the call took longer than 20ms (script.timeout)", func(c *Config) { c.MaxSteps, c.Timeout = 1e12, 20*time.Millisecond }},
		"memory":  {append(wasmtest.Const(1000), 0x40, 0, 0x1a, 0x42, 1), "the call used more than 16777216 bytes (script.max_memory)", nil},
		"fill":    {append(append(wasmtest.Const(0), wasmtest.Const(0)...), append(wasmtest.Const(128<<10), 0xfc, 11, 0, 0x42, 1)...), "more than 5000 instructions", func(c *Config) { c.MaxSteps = 5000 }},
		"trap":    {[]byte{0x00}, "auth_on_publish failed: unreachable", nil},
		"outside": {append(wasmtest.Const(1<<30), 0x28, 2, 0, 0x1a, 0x42, 1), "auth_on_publish failed: out of bounds memory access", nil},
		"endless": {append(wasmtest.Const(0), 0x10, 0), "auth_on_publish failed: stack overflow", nil},
	} {
		f := wasmtest.Hook("auth_on_publish", tt.body...)
		module := string(wasmtest.Module{Functions: []wasmtest.Function{f}}.Bytes())
		for _, onError := range []string{"refuse", "next"} {
			r := start(t, map[string]string{"a.wasm": module}, func(c *Config) {
				if c.OnError = onError; tt.change != nil {
					tt.change(c)
				}
			})
			want := hook.Deny
			if onError == "next" {
				want = hook.Next
			}
			v := publishTo(r, "x")
			if v.Decision != want || onError == "refuse" && (v.Outage != hook.PluginOutage ||
				!strings.HasPrefix(v.Reason, "script a.wasm failed in auth_on_publish: ") || !strings.Contains(v.Reason, tt.want)) {
				t.Errorf("%s, on_error = %s: got %+v", name, onError, v)
			}
			r.logged("script=a.wasm hook=auth_on_publish")
			if publishTo(r, "x").Decision != want {
				t.Errorf("%s: the next call has another answer", name)
			}
		}
	}
}

// TestWasm_Invalid: a module that cannot work is not loaded, and the error names the reason.
func TestWasm_Invalid(t *testing.T) {
	accept := wasmtest.Hook("auth_on_publish", wasmtest.Answer(1, 0)...)
	abi := func(version int) wasmtest.Function {
		return wasmtest.Function{Name: "lunemq_abi", Results: []byte{wasmtest.I32}, Body: wasmtest.Const(version)}
	}
	for want, m := range map[string]wasmtest.Module{
		`a.wasm: it lacks the export "lunemq_abi"`:    {Functions: []wasmtest.Function{accept}, Without: []string{"lunemq_abi"}},
		`a.wasm: it lacks the export "lunemq_buffer"`: {Functions: []wasmtest.Function{accept}, Without: []string{"lunemq_buffer"}},
		`a.wasm: it lacks the export "memory"`:        {Functions: []wasmtest.Function{accept}, Without: []string{"memory"}},
		"the function auth_on_publish has the type () -> (i32), want (i32) -> (i64)": {Functions: []wasmtest.Function{
			{Name: "auth_on_publish", Results: []byte{wasmtest.I32}, Body: wasmtest.Const(1)}}},
		"it is a program with a main function":  {Functions: []wasmtest.Function{accept, {Name: "_start"}}},
		"built for version 99 of the interface": {Functions: []wasmtest.Function{accept, abi(99)}},
		"a.wasm needs 19660800 bytes":           {Functions: []wasmtest.Function{accept}, Pages: 300},
		"_initialize failed: unreachable":       {Functions: []wasmtest.Function{accept, {Name: "_initialize", Body: []byte{0}}}},
	} {
		r := start(t, map[string]string{"a.wasm": string(m.Bytes())})
		if got := r.Problem("a.wasm"); got == nil || !strings.Contains(got.Error(), want) {
			t.Errorf("got %v, want %s", got, want)
		}
		if v := publishTo(r, "x"); v.Decision != hook.Deny {
			t.Errorf("%s: a module that could not be loaded at the start permits: %+v", want, v)
		}
	}
}

// TestContent: a source that does not fit the name of the script is refused with a remedy.
func TestContent(t *testing.T) {
	module := string(wasmtest.Module{}.Bytes())
	encoded := base64.StdEncoding.EncodeToString([]byte(module))
	for _, tt := range []struct{ name, argument, want, problem string }{
		{"a.wasm", encoded, module, ""},
		{"a.lua", "hooks = {}", "hooks = {}", ""},
		{"a.lua", encoded, "", "its path must end with .wasm"},
		{"a.wasm", "int main() {}", "", "compile it first"},
	} {
		got, err := DecodeSource(tt.name, tt.argument)
		if got != tt.want || (err == nil) != (tt.problem == "") || err != nil && !strings.Contains(err.Error(), tt.problem) {
			t.Errorf("%s: got %q, %v", tt.name, got, err)
		}
	}
}

// TestWasm_DryRun: the instances of dry runs, which nothing closes, are freed.
func TestWasm_DryRun(t *testing.T) {
	r := start(t, map[string]string{"a.wasm": refusingLength(3)})
	freed := make(chan struct{}, 1)
	func() {
		h := r.dryRun().(*Hooks)
		ctx := context.WithValue(t.Context(), freed, h) // as of a script that may publish
		if v, _ := h.AuthOnPublish(ctx, &hook.Publish{Client: alice, Message: &mqtt.Message{Topic: "a/b"}}); v.Decision != hook.Deny {
			t.Errorf("got %+v", v)
		}
		in := (*h.scripts.Load())[0].current.Load().pool.grab()
		runtime.AddCleanup(in, func(int) { freed <- struct{}{} }, 0)
		(*h.scripts.Load())[0].current.Load().pool.put(in)
	}()
	for range 100 {
		runtime.GC()
		select {
		case <-freed:
			return
		default:
		}
	}
	t.Error("the instance of a dry run is not freed")
}
