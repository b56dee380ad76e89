package operate

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/cmd/e2e/e2etest"
	"github.com/lunemq/lunemq/conf"
)

func TestReload(t *testing.T) {
	dir := t.TempDir()
	file, acl := filepath.Join(dir, "lunemq.conf"), filepath.Join(dir, "acl")
	write := func(path, text string) { // whole, since a reload may be reading
		t.Helper()
		err := os.WriteFile(path+".new", []byte(text), 0o600)
		if err == nil {
			err = os.Rename(path+".new", path)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	write(acl, "topic #\n")
	base := "listener.tcp.default = 127.0.0.1:0\nplugins.passwd = off\nacl.acl_file = " + acl + "\n"
	write(file, base)
	r := e2etest.Serve(t, file, "acl.acl_reload_interval=0")
	c := packet.Connect{Version: mqtt.V311, CleanStart: true, ClientID: "a"}
	if code := r.Connect(c); code != mqtt.NotAuthorized {
		t.Errorf("got %v", code)
	}
	write(file, base+"allow_anonymous = on\n")
	r.Reload()
	if got := r.Admin("show/allow_anonymous"); !strings.Contains(got, `"allow_anonymous":"on"`) {
		t.Error(got)
	}
	if code := r.Connect(c); code != mqtt.Success {
		t.Errorf("got %v after the reload", code)
	}
	write(file, base+"allow_anonymos = on\n")
	r.Reload()
	if got := r.Admin("show/allow_anonymous"); !strings.Contains(got, `"allow_anonymous":"on"`) {
		t.Error("a faulty file changed something:", got)
	}
	if !strings.Contains(r.Log.String(), "allow_anonymos") {
		t.Error("the log does not name the faulty key")
	}
	if got := r.Admin("alarm/show"); !strings.Contains(got, `"alarm":"config_reload_failed","severity":"warning","subject":"`+file+`"`) {
		t.Error("no alarm:", got)
	}
	write(file, base+"allow_anonymous = on\n")
	r.Reload()
	if got := r.Admin("alarm/show"); got != `{"type":"table","table":[]}`+"\n" {
		t.Error("the alarm stays:", got)
	}
	r.Logged("alarm cleared")
	before := r.Log.String()
	write(file, base+"allow_anonymous = on\nlistener.ws.new = 127.0.0.1:0\nlistener.tcp.default.max_connections = 7\n")
	r.Reload()
	log := strings.TrimPrefix(r.Log.String(), before)
	for _, want := range []string{`takes effect only after a restart" setting=listener.ws.new value=127.0.0.1:0 remedy="lunemq-admin listener start opens a listener without a restart"`, `changed" setting=listener.tcp.default.max_connections old=10000 new=7 reload=live`} {
		if !strings.Contains(log, want) {
			t.Errorf("no %q in %s", want, log)
		}
	}
	if strings.Count(log, "\n") != 3 || !strings.Contains(log, `configuration reloaded" file=`+file+" changed=2") {
		t.Errorf("want a line for each of two changes, and one that counts them: %s", log)
	}
	write(file, base) // anonymous access ends despite the error in the ACL file
	write(acl, "topc #\n")
	r.Reload()
	if got := r.Admin("show/allow_anonymous"); !strings.Contains(got, `"allow_anonymous":"off"`) || !strings.Contains(r.Log.String(), "topc") {
		t.Error("the log does not show the faulty ACL line, or it keeps other keys from changing:", got)
	}
	if got := r.Admin("set?max_message_rate=5"); !strings.Contains(got, "Done") {
		t.Error(got)
	}
	write(file, base+"acl.acl_file = "+acl+".other\n")
	write(acl+".other", "topc #\n")
	r.Reload()
	if got := r.Admin("show/acl.acl_file"); strings.Contains(got, ".other") {
		t.Error("another file that is wrong was taken:", got)
	}
}

func TestSet(t *testing.T) {
	r := e2etest.Serve(t, e2etest.Quickstart, append(e2etest.AnyPort, "acl.acl_file="+e2etest.Path("conf/quickstart.acl"))...)
	if got := r.Admin("set?max_inflight_messages=5&--persist"); !strings.Contains(got, "Done") {
		t.Error(got)
	}
	if got := r.Admin("show/max_inflight_messages"); !strings.Contains(got, `"max_inflight_messages":"5"`) {
		t.Error(got)
	}
	if text, err := os.ReadFile(filepath.Join(r.Dir, "data", conf.RuntimeFile)); err != nil || !strings.Contains(string(text), "max_inflight_messages") {
		t.Errorf("%s %v", text, err)
	}
	if got := r.Admin("set?data_dir=/elsewhere"); !strings.Contains(got, "in the configuration file") {
		t.Error("data_dir was set at run time:", got)
	}
	if got := r.Admin("set?max_inflight_mesages=5"); !strings.Contains(got, "max_inflight_messages") {
		t.Error("no suggestion:", got)
	}
}

// TestSet_Refused: if one part of the broker refuses a change, the parts that have already applied
// it undo it.
func TestSet_Refused(t *testing.T) {
	r := e2etest.Serve(t, e2etest.Quickstart, append(e2etest.AnyPort, "acl.acl_file="+e2etest.Path("conf/quickstart.acl"))...)
	none := filepath.Join(r.Dir, "none")
	if err := os.WriteFile(none, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	if got := r.Admin("set?acl.acl_file=" + none + "&script.script_dir=" + none); !strings.Contains(got, "script.script_dir") {
		t.Error(got)
	}
	if got := r.Admin("explain/publish?client-id=a&topic=t"); !strings.Contains(got, `"accepted"`) || strings.Contains(got, none) {
		t.Error("the ACL that was refused is in force:", got)
	}
}

// TestPluginCommands: a plugin that the configuration does not name can be switched on.
func TestPluginCommands(t *testing.T) {
	dir := t.TempDir()
	file := filepath.Join(dir, "lunemq.conf")
	write := "listener.tcp.default = 127.0.0.1:0\nplugins.passwd = off\nplugins.acl = off\nscript.script_dir = " + filepath.Join(dir, "lua") + "\n"
	if err := os.WriteFile(file, []byte(write), 0o600); err != nil {
		t.Fatal(err)
	}
	r := e2etest.Serve(t, file)
	defer r.End(0)
	for _, tt := range []struct{ command, want string }{
		{"plugin/enable?--name=nothing", "plugin_not_found"},
		{"plugin/disable?--name=lua", "Done"},
		{"plugin/disable?--name=lua", "already_disabled"},
		{"plugin/enable?--name=vmq_diversity", "Done"},
		{"plugin/enable?--name=lua", "already_enabled"},
		{"plugin/enable?--path=/x", "Erlang"},
		{"script/show", `"table":[]`},
		{"plugin/disable?--name=lua", "Done"},
		{"script/show", "the plugin lua is disabled"},
		{"webhooks/register?hook=auth_on_publish&endpoint=http://127.0.0.1", "the plugin webhooks is disabled"},
		{"plugin/enable?--name=vmq_webhooks", "Done"},
		{"webhooks/register?hook=auth_on_publish&endpoint=http://127.0.0.1", "Done"},
		{"plugin/show?--plugin=webhooks", "auth_on_publish"},
		{"bridge/show", "the plugin bridge is disabled"},
	} {
		if got := r.Admin(tt.command); !strings.Contains(got, tt.want) {
			t.Errorf("%s: got %s, want %q", tt.command, got, tt.want)
		}
	}
}
