package engine

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"github.com/lunemq/lunemq/broker/hook"
)

func TestShowErrors(t *testing.T) {
	r := start(t, map[string]string{"lib/x.lua": "return function()\n error('in module')\nend", "a.lua": `local x = require "lib.x"
		hooks = { auth_on_publish = function(m)
		  if m.topic == "module" then x() end
		  if m.topic == "library" then kv.lookup("none", 1) end
		  if m.topic == "answer" then return { qos = 7 } end
		  while m.topic == "loop" do end
		  error(m.topic)
		end,
		auth_on_register = function(m) error("bad " .. obf.decrypt(m.password)) end }`}, func(c *Config) { c.MaxSteps = 10_000 })
	for _, name := range []string{"often", "module", "library", "answer", "loop", "often"} {
		r.publish(alice, name)
	}
	(*Hooks)(r.Engine).AuthOnRegister(context.Background(), &hook.Register{Client: alice, Password: []byte("hunter22")})
	want := []string{"auth_on_register  alice a.lua 9 1 a.lua:9: bad ", "a.lua 7 2 a.lua:7: often", "a.lua 6 1", "a.lua 5 1", "a.lua 4 1",
		"auth_on_publish  alice lib/x.lua 2 1 lib/x.lua:2: in module"}
	rows := r.showErrors().Rows
	if len(rows) != len(want) {
		t.Fatalf("got %v", rows)
	}
	for i, row := range rows {
		if got := fmt.Sprintln(row...); !strings.Contains(got, want[i]) || strings.Contains(got, "hunter22") {
			t.Errorf("got %s, want %s", got, want[i])
		}
	}
	if got := fmt.Sprint(r.show().Rows); !strings.Contains(got, "auth_on_register for client alice: a.lua:9: bad") {
		t.Errorf("script show has %s", got)
	}
	for i := range 100 {
		r.publish(alice, fmt.Sprint(i, strings.Repeat("x", 5000)))
	}
	if rows := r.showErrors().Rows; len(rows) != maxRecentErrors || len(fmt.Sprint(rows[0])) > 2*maxErrorText {
		t.Errorf("got %d errors, the first with %d bytes", len(rows), len(fmt.Sprint(rows[0])))
	}
}
