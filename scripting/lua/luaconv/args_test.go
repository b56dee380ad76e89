package luaconv

import (
	"strings"
	"testing"

	"github.com/lunemq/lunemq/broker/hook"
	"github.com/lunemq/lunemq/broker/hook/schema"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/scripting/lua/sandbox"
)

func TestArgs_NamesOfUserPropertiesAreCharged(t *testing.T) {
	const size = 60_000
	properties := packet.MessageProperties{UserProperties: []mqtt.UserProperty{{Key: strings.Repeat("k", size), Value: "v"}}}
	s := sandbox.New(sandbox.Options{})
	defer s.Close()
	s.Keep(0)
	s.Begin(t.Context(), sandbox.Limits{Memory: 1 << 20})
	a := NewArgs(s, nil)
	a.OnPublish(&hook.Publish{Client: &hook.Client{Version: 5}, Message: &mqtt.Message{Properties: properties.Append(nil)}})
	a.Table(NewHook(schema.Hooks["auth_on_publish_m5"]))
	if n := s.Allocated(); n < size {
		t.Errorf("%d bytes are charged", n)
	}
}

// TestArgs_EndAtTheMemoryLimit: the call fails anyway, and its arguments would take many times the limit.
func TestArgs_EndAtTheMemoryLimit(t *testing.T) {
	const entries, limit = 50_000, 2 << 20
	for name, q := range map[string]*hook.Subscribe{
		"topics":     {Topics: make([]hook.Topic, entries)},
		"properties": {Properties: hook.Properties{User: make([]mqtt.UserProperty, entries)}},
	} {
		s := sandbox.New(sandbox.Options{})
		defer s.Close()
		s.Keep(0)
		s.Begin(t.Context(), sandbox.Limits{Memory: limit})
		a := NewArgs(s, nil)
		q.Client = &hook.Client{Version: 5}
		a.OnSubscribe(q)
		a.Table(NewHook(schema.Hooks["auth_on_subscribe_m5"]))
		if n := s.Allocated(); !s.Breached() || n > 2*limit {
			t.Errorf("%s: %d bytes are allocated", name, n)
		}
	}
}
