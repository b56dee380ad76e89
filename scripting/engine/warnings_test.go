package engine

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// TestWarning_Stray: a warning names functions that look like hooks but are not in the table hooks.
// Otherwise their author would believe that the script forbids something.
func TestWarning_Stray(t *testing.T) {
	r := start(t, map[string]string{
		"function.lua": `function auth_on_publish(m) return false end`,
		"table.lua":    `hook = { auth_on_publish = function(m) return false end }`,
		"local.lua":    `local hooks = { auth_on_publish = function(m) return false end }`,
		"module.lua":   `function shared() end`,
		"good.lua":     `function auth_on_publish(m) end hooks = { auth_on_publish = auth_on_publish }`,
	})
	r.logged("never called\" script=function.lua found=auth_on_publish", "never called\" script=table.lua found=hook",
		"never called\" script=local.lua found=auth_on_publish")
	for name, want := range map[string]bool{"local.lua": true, "module.lua": false, "good.lua": false} {
		if _, _, problem := r.stateLocked(r.script(name)); (problem != "") != want {
			t.Errorf("%s has the problem %q", name, problem)
		}
	}
	if n := strings.Count(r.log.String(), "never called"); n != 3 {
		t.Errorf("%d scripts have a warning:\n%s", n, r.log.String())
	}
}

// TestWarning_Unset: a function that is defined after the table hooks, or misspelt in it, is nil in
// the table. The warning says so, since the script then forbids nothing.
func TestWarning_Unset(t *testing.T) {
	r := start(t, map[string]string{
		"below.lua": `hooks = { auth_on_publish = check } function check(m) return false end`,
		"misspelt.lua": `local function check(m) return false end
			hooks = { auth_on_publish = check, auth_on_publish_m5 = chekc }`,
		"off.lua":  `hooks = { auth_on_publish = false and print, auth_on_subscribe = function(m) end }`,
		"good.lua": `local function check(m) end hooks = { auth_on_publish = check } hooks.auth_on_publish_m5 = check`,
	})
	r.logged("never called\" script=below.lua hooks=auth_on_publish ", "never called\" script=misspelt.lua hooks=auth_on_publish_m5 ")
	if n := strings.Count(r.log.String(), "never called"); n != 2 {
		t.Errorf("%d scripts have a warning:\n%s", n, r.log.String())
	}
}

// TestHooks_NoFunction: a script with a hook that is not a function is not loaded.
func TestHooks_NoFunction(t *testing.T) {
	r := start(t, map[string]string{"a.lua": `hooks = { auth_on_publish = "check" }`})
	r.logged("the hook auth_on_publish is a string, want a function")
}

// TestWarning_Elsewhere: for an event that only webhooks receive, the warning mentions webhooks.
func TestWarning_Elsewhere(t *testing.T) {
	r := start(t, map[string]string{"a.lua": `local function f() end hooks = { on_message_drop = f, on_auth = f, on_publsh = f, on_publish = f }`})
	r.logged(`hook=on_message_drop remedy="only webhooks support this hook`, `hook=on_auth remedy="fix the name`, `hook=on_publsh remedy="fix the name`)
}

// TestWarning_Obfuscated: scripts for early versions of VerneMQ compare the password without
// decrypting it, and would refuse all clients. A warning says so.
func TestWarning_Obfuscated(t *testing.T) {
	register := func(body string) string {
		return "local db = { password = 'x' } local p = db.password hooks = { auth_on_register = function(m) " + body + " end }"
	}
	r := start(t, map[string]string{
		"bundled/commons.lua": `function check(m) return obf.decrypt(m.password) == "x" end`,
		"mine/commons.lua":    `function known(p) return obf.decrypt(p) == "x" end`,
		"old.lua":             register(`return m.password == "x"`),
		"posts.lua":           register(`require "commons" return json.encode({ password = m.password }) == ""`),
		"new.lua":             register(`return obf.decrypt(m.password) == "x"`),
		"tests.lua":           register(`require "commons" return m.password ~= nil and check(m)`),
		"hands.lua":           `require "mine/commons" ` + register(`return known(m.password)`),
		"publish.lua":         `hooks = { auth_on_publish = function(m) return m.password == "x" end }`,
	})
	const warning = `they are obfuscated" script=`
	r.logged(warning+"old.lua", warning+"posts.lua")
	if n := strings.Count(r.log.String(), warning); n != 2 {
		t.Errorf("%d scripts have a warning:\n%s", n, r.log.String())
	}
}

// TestWarning_Halves: a script that restricts only clients of MQTT 3.1.1 causes a warning, since it
// probably means those of 5.0 too.
func TestWarning_Halves(t *testing.T) {
	r := start(t, map[string]string{
		"one.lua":  hooked(`return false`),
		"old.lua":  `compatibility = "vernemq" hooks = { auth_on_publish = function(m) return false end, on_publish = function(m) end }`,
		"new.lua":  `hooks = { on_deliver_m5 = function(m) end, on_auth_m5 = function(m) end }`,
		"good.lua": `local function f(m) end hooks = { auth_on_publish = f, auth_on_publish_m5 = f, on_publish_m5 = f, on_client_gone = f }`,
	})
	r.logged("script=old.lua has=auth_on_publish lacks=auth_on_publish_m5", "script=new.lua has=on_deliver_m5 lacks=on_deliver ")
	if n := strings.Count(r.log.String(), "of some versions of MQTT"); n != 2 {
		t.Errorf("%d hooks have a warning:\n%s", n, r.log.String())
	}
}

// TestWarning_Missing: a call of a function that this engine lacks would fail only when the hook is
// called, perhaps months later, so loading the script causes a warning. Scripts that check whether
// the function exists, or define it, cause none.
func TestWarning_Missing(t *testing.T) {
	r := start(t, map[string]string{
		"env.lua":      "hooks = { on_publish = function(m)\nnewproxy()\nprint(debug.getlocal(1, 1))\nend }",
		"file.lua":     "require 'mine/log' hooks = { on_publish = function(m) write(m.topic) end }",
		"mine/log.lua": "\n\nfunction write(line) local f = io.open('/tmp/x', 'a') f:write(line) f:close() end",
		"asks.lua": `local M = {} if newproxy then newproxy(M) end local where = debug.getlocal and debug.getlocal(1, 1) or {}
			local unpack = table.unpack or unpack pcall(io.open, "x") if io.open then pcall(function() io.open("x") end) end
			hooks = { on_publish = function(m) print(unpack(M), where) end }`,
		"defines.lua": `function gcinfo() return 0 end debug.getlocal = function() return {} end print(gcinfo(), debug.getlocal(1))
			local dofile = function() end dofile("x") local io = {open = print} io.open("x") hooks = { on_publish = print }`,
		"defined.lua":     `require "mine/compat" gcinfo() hooks = { on_publish = print }`,
		"mine/compat.lua": `gcinfo = function() return 0 end`,
	})
	const warning = "that is not available to scripts\" script="
	r.logged(warning+"env.lua at=env.lua:2 function=newproxy", warning+"env.lua at=env.lua:3 function=debug.getlocal", warning+"file.lua at=mine/log.lua:3 function=io.open")
	if n := strings.Count(r.log.String(), warning); n != 3 {
		t.Errorf("%d calls have a warning:\n%s", n, r.log.String())
	}
}

// TestWarning_Differs: the log names the lines that rely on an intended difference from Lua 5.1.
func TestWarning_Differs(t *testing.T) {
	r := start(t, map[string]string{
		"later.lua": `local s = "a\
\x41"
local t = { [200000] = 1 }
t[300000] = load("return 1")
print(("x"):rep(2, ","), string.rep("x", 2, ","))
xpcall(print, print, s)
if s:find("attempt to index") then print(1e15) end
hooks = { on_publish = print }`,
		"weak.lua":  "local seen = setmetatable({}, {\n__mode = 'k' })\nprint(collectgarbage('count'), seen)\nhooks = { on_publish = print }",
		"plain.lua": "collectgarbage() collectgarbage('collect') local t = setmetatable({}, { __index = {} }) local u = { [1000] = 1 } u[#u] = xpcall(print, print) or load(function() end) or string.rep('x', 3) hooks = { on_publish = function() print(t) end }",
	})
	const differs = "relies on something that differs from Lua 5.1\" script="
	r.logged(differs+"weak.lua at=weak.lua:2 name=__mode", differs+"weak.lua at=weak.lua:3 name=collectgarbage")
	for i, line := range strings.Fields("1:string 4:load 5:rep 5:string.rep 6:xpcall 7:\"attempt 7:1e15") {
		at, name, _ := strings.Cut(line, ":")
		if want := differs + "later.lua at=later.lua:" + at + " name=" + name; !strings.Contains(r.log.String(), want) {
			t.Errorf("%d: not logged: %s", i, want)
		}
	}
	if n := strings.Count(r.log.String(), differs); n != 9 {
		t.Errorf("%d lines are named:\n%s", n, r.log.String())
	}
}

// TestWarning_Discarded: a hook that counts in a variable gets a warning with the line, unless the state is kept.
func TestWarning_Discarded(t *testing.T) {
	const counts = "local n = 0\nhooks = { on_publish = function(m)\n n = n + 1\n end }"
	r := start(t, map[string]string{"count.lua": counts, "kept.lua": "keep_state = true " + counts})
	r.logged(`discarded after each call" script=count.lua at=count.lua:3 name=n remedy="set keep_state = true`)
	if n := strings.Count(r.log.String(), "discarded after"); n != 1 {
		t.Errorf("%d warnings:\n%s", n, r.log.String())
	}
}

// TestRequire_Directory: require finds init.lua, and a global of the script does not hide a module.
func TestRequire_Directory(t *testing.T) {
	r := start(t, map[string]string{"shelf/init.lua": `return {found = true}`, "plain": "",
		"a.lua": `shelf = {} local found, _, err = require("shelf").found, pcall(require, "plain") ` + hooked(`return found and err:find("not found") ~= nil`)})
	r.expect(alice, "t", "ok")
}

// TestWarning_Shipped: none of the scripts that come with the broker changes state that is discarded.
func TestWarning_Shipped(t *testing.T) {
	const root = "../../scripts"
	paths, _ := filepath.Glob(root + "/*/*.lua")
	for _, path := range paths {
		if strings.HasSuffix(path, "_test.lua") || strings.Contains(path, "stubs") {
			continue
		}
		source, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		// The pools of databases are not needed for loading.
		const pools = `for _, db in ipairs{postgres, cockroachdb, mysql, mysql2, mongodb, redis, memcached} do db.ensure_pool = function() end end
		mysql.hash_method = function() return "" end mysql2.hash_method = mysql.hash_method `
		r := start(t, map[string]string{"a.lua": pools + string(source)}, func(c *Config) { c.BundledDir = root })
		if log := r.log.String(); len(r.LoadFailures()) > 0 || strings.Contains(log, "discarded after") {
			t.Errorf("%s:\n%s", path, log)
		}
	}
	if len(paths) < 10 {
		t.Errorf("found only %q", paths)
	}
}
