package scripts

import (
	"strings"
	"testing"

	"github.com/lunemq/lunemq/cmd/e2e/e2etest"
)

// TestScriptTry: script try calls a script that is not active, with the modules of those that
// are. It connects to no server.
func TestScriptTry(t *testing.T) {
	r := e2etest.AdminBroker(t)
	if got := r.Command("script", "deploy", "path=common.lua", "source=shared = {word = 'forbidden'}"); got != "deployed\n" {
		t.Fatal(got)
	}
	const events = `{"hook":"auth_on_publish","topic":"forbidden","expect":"deny"}` + "\n" + `{"hook":"auth_on_publish","topic":"free"}`
	f := func(source, events, want string) {
		t.Helper()
		if got := r.Command("script", "try", "path=hello.lua", "source="+source, "events="+events); !strings.Contains(got, want) {
			t.Errorf("got %s, want %q", got, want)
		}
	}
	hook := func(body string) string {
		return "require 'common'\nhooks = {auth_on_publish = function(m) " + body + " end}"
	}
	f(hook("log.info('asked') return m.topic ~= shared.word"), events, "event:1: auth_on_publish: deny\n    info: asked\nevent:2: auth_on_publish: ok (granted: the ACL is skipped)")
	f(hook("return true"), events, "FAIL expected deny")
	f(hook("http.get('p', 'http://127.0.0.1:1/') return false"), events, "this is a dry run")
	f(hook("return lunemq.publish{topic = 'copy/' .. m.topic, payload = 'p', retain = true} and m.topic == 'free'"), events,
		`event:2: auth_on_publish: ok (granted: the ACL is skipped)`+"\n"+`    publish: {payload="p" qos=0 retain=true topic="copy/free"}`)
	if got := r.Command("retain", "show"); strings.Contains(got, "copy/") {
		t.Error("the message was published:", got)
	}
	f(hook("log.info(lunemq.disconnect_by_subscriber_id{client_id = 'nobody'})"), events, "disconnect: {client_id=\"nobody\" do_cleanup=false mountpoint=\"\"}\n    info: not_found")
	f("hooks = {", events, "hello.lua:1")
	f(hook("return true"), "{", "event:1")
	f(hook("return true"), strings.Repeat("\n", 1000+1), "more than 1000 lines")
	if now := r.Command("script", "source", "path=hello.lua"); !strings.Contains(now, "auth_on_register") || strings.Contains(now, "common") {
		t.Error("what is in force has changed:", now)
	}
}
