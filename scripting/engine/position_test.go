package engine

import (
	"context"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/lunemq/lunemq/broker/hook"
	"github.com/lunemq/lunemq/broker/mqtt"
)

// TestPosition: a decision names the line of the return statement, or of the error.
func TestPosition(t *testing.T) {
	r := start(t, map[string]string{"a.lua": `
local function known(m)
  if m.topic == "x" then return true end
  return false
end
local function check(m)
  if m.topic == "a" then
    return false
  end
  return known(m) or nil
end
local function broken(t)
  return t.a.b
end
local function strict(m)
  if m.topic == "f" then
    local x = broken(m)
  elseif m.topic == "g" then
    error("no place", 0)
  elseif m.topic == "h" then
    return {topic = 5}
  end
  return known(m)
end
hooks = { auth_on_publish = check, auth_on_publish_m5 = strict }`})
	f := func(v mqtt.Version, topic string, want hook.Decision, where string) {
		t.Helper()
		got, _ := (*Hooks)(r.Engine).AuthOnPublish(context.Background(),
			&hook.Publish{Client: &hook.Client{Version: v}, Message: &mqtt.Message{Topic: topic}})
		if got.Decision != want || got.Where() != where {
			t.Errorf("%s: got %d at %q, want %d at %q", topic, got.Decision, got.Where(), want, where)
		}
	}
	f(mqtt.V311, "a", hook.Deny, "a.lua:8")
	f(mqtt.V311, "x", hook.OK, "a.lua:10")
	f(mqtt.V311, "b", hook.Next, "")      // what known returns is not the hook's answer
	f(mqtt.V5, "b", hook.Deny, "a.lua:4") // and here it is
	f(mqtt.V5, "f", hook.Deny, "a.lua:13")
	f(mqtt.V5, "g", hook.Deny, "a.lua:19")
	f(mqtt.V5, "h", hook.Deny, "a.lua:21")
}

// TestPosition_Returns: the line is known for all forms of return statements, in real calls and in
// explanations.
func TestPosition_Returns(t *testing.T) {
	r := start(t, map[string]string{"a.lua": `
local function known(m)
  return m.topic == "x"
end
local function check(m)
  local no = false
  if m.topic == "a" then
    return m.retain and true
  elseif m.topic == "b" then
    return no
  elseif m.topic == "c" then
    return true, {topic = "d"}
  elseif m.topic == "d" then
    return not known(m) and
      false
  elseif m.topic == "e" then
    return known(m)
  end
  return true
end
hooks = { auth_on_publish = check }`})
	for i, h := range []*Hooks{(*Hooks)(r.Engine), r.Engine.dryRun().(*Hooks)} {
		for topic, where := range map[string]string{"a": "a.lua:8", "b": "a.lua:10", "c": "a.lua:12", "d": "a.lua:14", "e": "a.lua:3", "f": "a.lua:19"} {
			v, _ := h.AuthOnPublish(context.Background(), &hook.Publish{Client: &hook.Client{Version: mqtt.V311}, Message: &mqtt.Message{Topic: topic}})
			if v.Where() != where {
				t.Errorf("%d %s: got %d at %q, want %q", i, topic, v.Decision, v.Where(), where)
			}
		}
	}
}

// TestPosition_Shipped: the bundled authenticators refuse an unknown user and a wrong password at
// different lines.
func TestPosition_Shipped(t *testing.T) {
	commons, err := os.ReadFile("../../scripts/auth/auth_commons.lua")
	if err != nil {
		t.Fatal(err)
	}
	r := start(t, map[string]string{"commons.lua": string(commons), "a.lua": `
local auth = require "commons"
hooks = auth.hooks(function(reg)
  return auth.by_database({{mountpoint = "", client_id = "*", username = "ann", matches = false}}, reg)
end)`})
	where := map[string]bool{}
	for _, name := range []string{"ann", "bob"} {
		v, _ := (*Hooks)(r.Engine).AuthOnRegister(context.Background(),
			&hook.Register{Client: &hook.Client{Version: mqtt.V311, Username: name, HasUser: true}, Password: []byte("x")})
		if v.Decision != hook.Deny {
			t.Errorf("%s: got %+v", name, v)
		}
		where[v.Where()] = true
	}
	if len(where) != 2 {
		t.Errorf("got %v", where)
	}
}

// TestPosition_Errors: the log also has the line of an error if the script has returned an invalid
// answer, exceeds a limit while it is loaded, or waits for a server that does not answer.
func TestPosition_Errors(t *testing.T) {
	silent := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() }))
	defer silent.Close()
	script := "hooks = { auth_on_publish = function(m)\n" + `if m.topic == "ask" then http.ensure_pool({}) http.get("pool_http", "` + silent.URL + `") end` +
		"\nreturn {colour = 1}\nend }"
	r := start(t, map[string]string{"a.lua": script, "b.lua": "local n = 0\nwhile true do n = n + 1 end"}, patient, func(c *Config) { c.MaxSteps = 10_000 })
	r.logged(`b.lua failed to initialize: b.lua:2: the call executed more than`)
	r.expect(alice, "t", "deny error")
	r.logged(`err="a.lua:3: modifier colour: unknown name`)

	// The clock of so short a script starts with its request.
	r = start(t, map[string]string{"a.lua": script}, func(c *Config) { c.Timeout = 100 * time.Millisecond })
	r.expect(alice, "ask", "deny error")
	r.logged("no answer within the 100ms that a call may take")
}

// TestNoAnswer: an answer that is neither true nor false counts as no decision, as in VerneMQ, and
// is logged once.
func TestNoAnswer(t *testing.T) {
	r := start(t, map[string]string{"a.lua": hooked(`
		if m.topic == "ok" then
			return "ok"
		end`)})
	r.expect(alice, "t", "next")
	if log := r.log.String(); strings.Contains(log, "invalid value") {
		t.Errorf("invalid value is one, and the log has:\n%s", log)
	}
	r.expect(alice, "ok", "next")
	r.expect(alice, "ok", "next")
	r.logged("hook=auth_on_publish at=a.lua:4 returned=string")
	if n := strings.Count(r.log.String(), "invalid value"); n != 1 {
		t.Errorf("%d lines", n)
	}
}
