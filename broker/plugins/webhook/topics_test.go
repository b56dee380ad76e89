package webhook

import (
	"strings"
	"testing"

	"github.com/lunemq/lunemq/broker/hook"
	"github.com/lunemq/lunemq/broker/mqtt"
)

func TestTopicFilters(t *testing.T) {
	cfg := defaults()
	r := newRig(t, cfg)
	r.register("auth_on_publish", func(w *Webhook) { w.Topics = []string{"a/#"} })
	r.register("auth_on_publish_m5", func(w *Webhook) { w.Topics = []string{"five"} })
	r.register("on_message_acked", func(w *Webhook) { w.Topics = []string{"a/+"} })
	c := hook.NewChain([]hook.Plugin{r.e.Plugin()}, nil)
	for _, name := range []string{"b", "five"} {
		m := &mqtt.Message{Topic: name}
		if v, _ := c.AuthOnPublish(background, &hook.Publish{Client: client(mqtt.V311), Message: m}); !v.NoPlugin {
			t.Errorf("%s: got %+v, want no decision", name, v)
		}
		r.hooks.OnMessageAcked(&hook.Ack{Client: client(mqtt.V311), Message: m, QoS: 1})
	}
	if c.BlocksPublish("b", 0) || !c.BlocksPublish("a/b", 0) {
		t.Error("want only matching messages to wait")
	}
	if v, _ := c.AuthOnPublish(background, &hook.Publish{Client: client(mqtt.V311), Message: message("p")}); v.Decision != hook.OK {
		t.Errorf("got %+v", v)
	}
	has(t, "request", r.next().body, `"topic":"a/b"`)
	c.OnMessageAcked(&hook.Ack{Client: client(mqtt.V311), Message: message("p"), QoS: 1})
	same(t, "request", r.next().body, `{"username":"u","mountpoint":"m","client_id":"c","qos":1,"topic":"a/b","payload":"cA==","retain":false,"properties":{}}`)
	r.silent()
}

// TestTopicFilters_SameEndpointTwice: neither webhook loses its messages, and the chain follows a change of filters.
func TestTopicFilters_SameEndpointTwice(t *testing.T) {
	r := newRig(t, defaults())
	changes := 0
	r.e.deps.Changed = func() { changes++ }
	cfg := defaults()
	for _, name := range []string{"a", "b"} {
		cfg.Hooks[name] = HookConfig{Hook: "auth_on_publish", Endpoint: urlOf(t, r.url), Topics: []string{name}}
		if err := r.e.Configure(cfg); err != nil {
			t.Fatal(err)
		}
	}
	if wants := r.e.Plugin().Topics("auth_on_publish"); !wants("a") || !wants("b") || wants("c") || changes != 2 {
		t.Errorf("got %t %t %t after %d changes", wants("a"), wants("b"), wants("c"), changes)
	}
}

func TestTopicFilters_Invalid(t *testing.T) {
	for given, want := range map[string]string{"auth_on_subscribe a": "has no message", "on_publish a/#/b": `"a/#/b"`, "auth_on_publish a/": "starts a comment"} {
		name, filter, _ := strings.Cut(given, " ")
		cfg, got := defaults(), ""
		cfg.Hooks["x"] = HookConfig{Hook: name, Endpoint: urlOf(t, "http://127.0.0.1/"), Topics: []string{filter}}
		if cfg.CheckConfig(func(key, text, _ string) { got = key + " " + text }); !strings.Contains(got, want) {
			t.Errorf("%s: got %q, want %q", name, got, want)
		}
	}
}
