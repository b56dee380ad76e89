package engine

import (
	"path/filepath"
	"testing"
	"time"
)

// TestConfigure_Keeps: a change of the configuration clears the variables of a script only if the
// script must be loaded again, for example because its database has changed.
func TestConfigure_Keeps(t *testing.T) {
	r := start(t, map[string]string{"off/b.lua": "hooks = {}", "a.lua": `
		keep_state = true
		local n, db = 0, redis
		hooks = { auth_on_publish = function(m) n = n + 1 return true, {topic = "n" .. n} end }`})
	r.expect(alice, "t", "ok topic=n1")
	cfg := *r.cfg.Load()
	cfg.Timeout = time.Minute
	cfg.Files = map[string]FileConfig{"b": {File: filepath.Join(r.dir, "off", "b.lua")}}
	for _, c := range []struct {
		want    string
		servers []string
	}{{"n2", nil}, {"n3", []string{"postgres", "mysql"}}, {"n1", []string{"mysql", "redis"}}} {
		next := cfg
		if err := r.Configure(&next, c.servers...); err != nil {
			t.Fatal(err)
		}
		r.expect(alice, "t", "ok topic="+c.want)
	}
	if got := r.script("a.lua").current.Load().cfg.Load().Timeout; got != time.Minute {
		t.Errorf("script.timeout is %s", got)
	}
	cfg.KeepState = true // of others, but who knows
	if err := r.Configure(&cfg); err != nil {
		t.Fatal(err)
	}
	r.expect(alice, "t", "ok topic=n1")
}
