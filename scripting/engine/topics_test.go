package engine

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"github.com/lunemq/lunemq/broker/hook"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/scripting/wasm/wasmtest"
)

// TestTopicFilters_PerScript: each script has its own filters, only those of a script that waits send messages to
// workers, and the chain follows a change of the filters alone.
func TestTopicFilters_PerScript(t *testing.T) {
	const permit = ` unified_hooks = true hooks = { auth_on_publish = function() return true end }`
	r := start(t, map[string]string{"a.lua": `topic_filters = {"a/#"}` + permit,
		"b.lua": `local _ = http topic_filters = {"b"} hooks = { auth_on_publish = function() return false end }`})
	for name, want := range map[string]string{"a/1": "ok", "b": "deny", "c": "next"} {
		if got := r.publish(alice, name); !strings.HasPrefix(got, want) {
			t.Errorf("%s: got %s, want %s", name, got, want)
		}
	}
	c := hook.NewChain([]hook.Plugin{r.Plugin()}, nil)
	if c.BlocksPublish("a/1", 0) || !c.BlocksPublish("b", 0) || !c.SelectsPublish("a/1") || c.SelectsPublish("c") {
		t.Error("the chain does not know the filters")
	}
	for len(r.changed) > 0 {
		<-r.changed
	}
	r.write("a.lua", `topic_filters = {"c"}`+permit)
	<-r.changed
	if c := hook.NewChain([]hook.Plugin{r.Plugin()}, nil); c.SelectsPublish("a/1") || !c.SelectsPublish("c") {
		t.Error("the chain does not know the new filters")
	}
}

// TestTopicFilters_KeepOtherRules: neither the rules of auth_cache nor a script that failed to load are bypassed
// because another script has filters.
func TestTopicFilters_KeepOtherRules(t *testing.T) {
	const narrow = `topic_filters = {"a"} hooks = { auth_on_publish = function() end }`
	ctx, q := context.Background(), &hook.Publish{Client: alice, Message: &mqtt.Message{Topic: "b"}}
	r := start(t, map[string]string{"a.lua": narrow, "broken.lua": "not Lua"})
	if v, _ := hook.NewChain([]hook.Plugin{r.Plugin()}, nil).AuthOnPublish(ctx, q); v.File != "broken.lua" {
		t.Errorf("got %+v, want the refusal of the broken script", v)
	}
	r = start(t, map[string]string{"a.lua": narrow, "login.lua": `hooks = { auth_on_register = function(m)
		auth_cache.insert(m.mountpoint, m.client_id, m.username, {{pattern = "x"}}, {}) return true end }`})
	c := hook.NewChain([]hook.Plugin{r.Plugin()}, nil)
	c.AuthOnRegister(ctx, &hook.Register{Client: alice})
	if v, _ := c.AuthOnPublish(ctx, q); v.File != "auth_cache" || v.Decision != hook.Deny {
		t.Errorf("got %+v, want the refusal of auth_cache", v)
	}
}

func TestDeclarations_Invalid(t *testing.T) {
	for source, want := range map[string]string{
		`topic_filters = "a/#"`:                                "want an array of topic filters",
		`topic_filters = {}`:                                   "want 1 to 100 topic filters",
		`topic_filters = {"a/#/b"}`:                            `"a/#/b"`,
		`topic_filters = {"a", on_publish = {"b"}}`:            "got a table at on_publish",
		`topic_filters = {auth_on_subscribe = {"a"}}`:          "is not a hook with a message",
		`topic_filters = {auth_on_publish_m5 = {"a"}}`:         "includes its _m5 variant",
		`unified_hooks = "yes"`:                                "want true or false",
		`unified_hooks = true hooks = {on_publish_m5 = print}`: "rename or remove on_publish_m5",
	} {
		if err := start(t, map[string]string{"a.lua": source}).Problem("a.lua"); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", source, err, want)
		}
	}
}

// TestUnifiedHooks: one function gets the same arguments from clients of both versions, and gives the same answer.
func TestUnifiedHooks(t *testing.T) {
	r := start(t, map[string]string{"a.lua": `unified_hooks = true
		hooks = {
		  auth_on_register = function(m) return true, { clean_start = not m.clean_start, username = type(m.properties) } end,
		  auth_on_publish = function(m) return { topic = type(m.properties), properties = { p_content_type = "t" } } end,
		  auth_on_subscribe = function(m)
		    local t = m.topics[1]
		    return { topics = { { t[1] .. "/" .. tostring(t[2][2].no_local), t[2][1] } } }
		  end,
		  on_unsubscribe = function(m) return { topics = { m.topics[1] .. "/x" } } end,
		}`})
	ctx, h := context.Background(), (*Hooks)(r.Engine)
	for _, c := range []*hook.Client{alice, alice5} {
		_, reg := h.AuthOnRegister(ctx, &hook.Register{Client: c, CleanStart: true})
		_, pub := h.AuthOnPublish(ctx, &hook.Publish{Client: c, Message: &mqtt.Message{Topic: "a"}})
		_, sub := h.AuthOnSubscribe(ctx, &hook.Subscribe{Client: c, Topics: []hook.Topic{{Filter: "a", Subscription: mqtt.Subscription{Filter: "a", QoS: 1}}}})
		_, unsub := h.OnUnsubscribe(ctx, &hook.Unsubscribe{Client: c, Filters: []string{"a"}})
		if reg == nil || pub == nil || sub == nil {
			t.Fatalf("version %d: %s", c.Version, r.log.String())
		}
		got := fmt.Sprintln(*reg.CleanStart, *reg.Username, *pub.Topic, len(*pub.Properties), sub.Topics[0].Filter, int(sub.Topics[0].Subscription.QoS), unsub)
		if want := "false table table 4 a/false 1 [a/x]\n"; got != want {
			t.Errorf("version %d: got %s, want %s", c.Version, got, want)
		}
	}
	if strings.Contains(r.log.String(), "level=WARN") {
		t.Errorf("got a warning: %s", r.log.String())
	}
}

func TestTopicFilters_Wasm(t *testing.T) {
	module := func(data string) map[string]string {
		return map[string]string{"a.wasm": string(wasmtest.Module{Data: data, Functions: []wasmtest.Function{
			wasmtest.Hook("auth_on_publish", wasmtest.Answer(1, 0)...),
			{Name: "lunemq_topic_filters", Results: []byte{wasmtest.I32}, Body: wasmtest.Const(wasmtest.DataAt)}}}.Bytes())}
	}
	r := start(t, module(wasmtest.Cells(wasmtest.DataAt+8, 0)+"a/#"))
	if publishTo(r, "a/b").Decision != hook.OK || publishTo(r, "b").Decision != hook.Next {
		t.Error("the filter is not applied")
	}
	for data, want := range map[string]string{wasmtest.Cells(0): "want 1 to 100", wasmtest.Cells(1 << 31): "inside the memory",
		wasmtest.Cells(wasmtest.DataAt+8, 0) + "a#": `"a#"`} {
		if err := start(t, module(data)).Problem("a.wasm"); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}

// TestOnAuth_NeedsDecision: modifiers alone must not authenticate a client, or extend its credential.
func TestOnAuth_NeedsDecision(t *testing.T) {
	for result, want := range map[string]hook.Decision{`{ expire_at = 1 }`: hook.Deny, `true, { expire_at = 1 }`: hook.OK, `{ reason_code = "success" }`: hook.OK} {
		r := start(t, map[string]string{"a.lua": `hooks = { on_auth_m5 = function() return ` + result + ` end }`})
		if v, _ := (*Hooks)(r.Engine).OnAuth(t.Context(), &hook.Auth{Client: alice5, Again: true}); v.Decision != want {
			t.Errorf("%s: got %+v", result, v)
		}
	}
}
