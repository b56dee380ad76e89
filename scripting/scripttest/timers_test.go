package scripttest

import (
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/lunemq/lunemq/scripting/engine"
	"github.com/lunemq/lunemq/scripting/lua/authcache"
	"github.com/lunemq/lunemq/scripting/lua/luaconv"
	"github.com/lunemq/lunemq/scripting/lua/lualib"
)

const watchdogScript = `
local seen = metrics.counter("seen", {labels = {"topic"}})
timer.every(10, function() lunemq.publish({topic = "tick", payload = "x"}) end)
hooks = {
  on_start = function() log.info("started") end,
  on_stop = function() log.info("stopped") end,
  on_publish = function(m)
    seen:inc(m.topic)
    timer.after(5, function() assert(m.topic ~= "bad", "on purpose") alarm.raise(m.topic, "silent") end)
  end,
}`

func TestRun_Timers(t *testing.T) {
	for name, c := range map[string]struct {
		file, text, want string
		failed           bool
	}{
		"events": {"events", `{"hook": "on_publish", "topic": "a"}` + "\n" + `{"after": "12s"}`, `on_start: called
    info: started
events:1: on_publish: called
timer at 5s: called
timer at 10s: called
    publish: {payload="x" qos=0 retain=false topic="tick"}
counter seen{topic=a} = 1
alarm script_warning a.lua a: silent
on_stop: called
    info: stopped
`, false},
		"Lua": {"a_test.lua", `test.script("a.lua") test.call("on_publish", {topic = "a"}) test.advance(25)
			test.equal({test.metric("seen", "a"), #test.published(), test.alarms()}, {1, 2, {a = "silent"}})
			test.equal(test.metric("seen", "b"), nil)`, "passed", false},
		"failure": {"a_test.lua", `test.script("a.lua") test.call("on_publish", {topic = "bad"}) test.advance(5)`,
			"timer at 5s: error a.lua:9: on purpose", true},
	} {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			for file, text := range map[string]string{"a.lua": watchdogScript, c.file: c.text} {
				if err := os.WriteFile(filepath.Join(dir, file), []byte(text), 0o600); err != nil {
					t.Fatal(err)
				}
			}
			var out strings.Builder
			o := Options{File: filepath.Join(dir, "a.lua"), Out: &out, Start: time.Unix(1000, 0),
				Config: engine.Config{States: 1, MaxStates: 1, Timeout: time.Minute, MaxSteps: 1e6, MaxMemory: 1 << 20, TotalMemory: 1 << 24},
				Host: func(log *slog.Logger) *lualib.Host {
					return &lualib.Host{Log: log, Cache: authcache.New(), Secrets: luaconv.NewObfuscation("")}
				}}
			if c.file == "events" {
				o.Events = filepath.Join(dir, c.file)
			}
			if failed, err := Run(o); err != nil || failed != c.failed || !strings.Contains(out.String(), c.want) {
				t.Errorf("failed = %v, err = %v:\n%s", failed, err, out.String())
			}
		})
	}
}
