package operate

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/lunemq/lunemq/cmd/e2e/e2etest"
)

// TestReset_Keeps: config reset undoes set, but not changes that other commands have persisted:
// without a webhook that decides, all clients would be permitted.
func TestReset_Keeps(t *testing.T) {
	file, data, port := e2etest.PlainConf(t, "max_online_messages = 9\n"), "data_dir="+t.TempDir(), e2etest.PortOfFive(t)
	r := e2etest.Serve(t, file, data)
	r.Says("config reset", "Done")
	r.Says("plugin enable --name=vmq_webhooks --persist", "Done")
	r.Says("webhooks register hook=auth_on_publish endpoint=http://127.0.0.1:1 --persist", "webhooks.z_registered_001")
	r.Says("listener start address=127.0.0.1 port="+port+" --persist --max_connections=7", "Done")
	r.Says("set max_online_messages=5 listener.tcp.default.max_connections=3 --persist", "Done")
	r.End(0)

	r = e2etest.Serve(t, file, data)
	r.Says("show max_online_messages", "| 5 ")
	listener := "listener.tcp.127_0_0_1_" + port
	r.Says("config reset", "Done; registered webhooks and started listeners are unchanged: "+listener+", plugins.webhooks, webhooks.z_registered_001\n")
	r.Says("show max_online_messages listener.tcp.default.max_connections", "| 9 ", "| 10000 ")
	r.Says("webhooks show", "auth_on_publish")
	r.End(0)

	r = e2etest.Serve(t, file, data)
	r.Says("show max_online_messages "+listener+".max_connections plugins.webhooks", "| 9 ", "| 7 ", "| on ")
	r.Says("webhooks show", "auth_on_publish")
	r.Says("config reset plugins.webhooks", "Done\n")
	r.Says("config reset", listener+", webhooks.z_registered_001\n")
	r.Says("webhooks show", "the plugin webhooks is disabled")
}

// TestSet_Restart: the new value of a setting that needs a restart is not shown as active.
func TestSet_Restart(t *testing.T) {
	file, data := e2etest.PlainConf(t, ""), "data_dir="+t.TempDir()
	r := e2etest.Serve(t, file, data)
	for range 2 { // the second time nothing changes, and it still waits
		r.Says("set overlapping_subscriptions=each max_online_messages=5 nodename=b@127.0.0.2 --persist", "Done; takes effect after a restart: nodename, overlapping_subscriptions\n")
	}
	r.Says("show overlapping_subscriptions max_online_messages", "| lunemq@127.0.0.1 | merge ", "| 5 ", "after a restart: overlapping_subscriptions = each")
	r.Says("config show --changed overlapping", "| merge | default | merge   | restart | each ")
	r.Says("describe overlapping_subscriptions", "value: merge (default)", "after a restart: each")
	r.Says("set listener.tcp.new=127.0.0.1:0 --persist", "after a restart: listener.tcp.new\n")
	r.Says("show listener.tcp.new", "| none ", "after a restart: listener.tcp.new = 127.0.0.1:0")
	r.Says("config reset nodename", "Done\n")
	r.Says("set compatibility=vernemq", "compatibility takes effect only at start")
	r.Says("set data_dir=/elsewhere --persist", "change it in the configuration file")
	r.End(0)

	r = e2etest.Serve(t, file, data)
	r.Says("show overlapping_subscriptions", "| lunemq@127.0.0.1 | each ")
	r.Says("config reset overlapping_subscriptions", "Done; takes effect after a restart: overlapping_subscriptions\n")
	if r.Ready["tcp.new"] == "" {
		t.Errorf("the new listener is not there: %v", r.Ready)
	}
}

// TestConfig_AfterRestart: config show has what a restart changes: values that set has changed
// without --persist, and lines of the file that were changed since it was read.
func TestConfig_AfterRestart(t *testing.T) {
	file := e2etest.PlainConf(t, "max_online_messages = 9\n")
	r := e2etest.Serve(t, file, "data_dir="+t.TempDir())
	f := func(key, row string) {
		t.Helper()
		got := strings.Join(strings.Fields(r.Command("config", "show", "--changed", "--key="+key)), " ")
		if !strings.Contains(got, row) {
			t.Errorf("got %s, want %s", got, row)
		}
	}
	f("max_online", "| 9 | "+file+":5 | -1 | new sessions | |")
	r.Says("set max_online_messages=5 http_pub.mqtt_auth.password=geheim max_message_size=1000", "Done")
	r.Says("set max_inflight_messages=7 --persist", "Done")
	f("max_online", "| 5 | set | -1 | new sessions | 9 |")
	f("max_inflight", "| 7 | set | 1000 | new sessions | |")
	f("http_pub.mqtt_auth.password", "| ******** | set | | live | none |")
	text, _ := os.ReadFile(file)
	if err := os.WriteFile(file, []byte(strings.Replace(string(text), "= 9", "= -1", 1)), 0o600); err != nil {
		t.Fatal(err)
	}
	f("max_online", "| 5 | set | -1 | new sessions | -1 |")
	r.Says("set max_online_messages=-1", "Done")
	if got := r.Command("config", "show", "--changed"); strings.Contains(got, "max_online") || strings.Contains(got, "geheim") {
		t.Error(got)
	}
	if err := os.WriteFile(file, []byte("max_online_messages = none\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	r.Says("config show", "a restart would fail: ", file+":1")
}

// TestReload_Overruled: a reload is logged, with the lines of the file that values set at run time
// override.
func TestReload_Overruled(t *testing.T) {
	file := e2etest.PlainConf(t, "max_online_messages = 9\n")
	r := e2etest.Serve(t, file)
	r.Reload()
	r.Logged(`configuration reloaded" file=` + file + " changed=0")
	r.Says("set max_online_messages=5", "Done")
	if log := r.Log.String(); strings.Contains(log, "overrides the configuration file") {
		t.Error(log)
	}
	r.Reload()
	r.Logged(`overrides the configuration file" setting=max_online_messages remedy="lunemq-admin config reset max_online_messages"`)
}

// TestConfigReload_BadACLFile: config reload says that an ACL file with an error is not active.
func TestConfigReload_BadACLFile(t *testing.T) {
	rules := filepath.Join(t.TempDir(), "rules")
	write := func(text string) {
		if err := os.WriteFile(rules, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	write("topic read a\n")
	r := e2etest.Serve(t, e2etest.PlainConf(t, ""), "plugins.acl=on", "acl.acl_file="+rules)
	write("topic raed a\n")
	r.Says("config reload", rules+" was not reloaded", "raed")
	write("topic read b\n")
	r.Says("config reload", "ACL and password files were reloaded")
}

// TestConfigReload: config reload shows what has changed, and after a mistake what is wrong.
func TestConfigReload(t *testing.T) {
	file := e2etest.PlainConf(t, "")
	r := e2etest.Serve(t, file)
	r.Says("config reload", "no setting has changed", "ACL and password files")
	old, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	write := func(more string) {
		if err := os.WriteFile(file, append(old[:len(old):len(old)], more...), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	write("max_online_messages = 9\n")
	r.Says("config reload", "| max_online_messages | -1  | 9   | for new sessions |")
	r.Says("set max_online_messages=5", "Done")
	r.Says("config reload", "no setting has changed", "config reset max_online_messages")
	write("max_inflight_messages = many\n")
	r.Says("config reload", "the previous configuration stays active", file, "many")
	r.Says("show max_online_messages", "| 5 ")
}

// TestSet_Warns: the answer of set has the new warnings that a change causes.
func TestSet_Warns(t *testing.T) {
	r := e2etest.Serve(t, e2etest.PlainConf(t, ""))
	r.Says("set snmp.listen=127.0.0.1:0 snmp.community.noc=public", "Done\n", "warning: snmp.community.noc may be used from any address", "warning: snmp.community.noc is the first")
	if got := r.Command("set", "max_online_messages=5"); got != "Done\nexisting sessions keep the old value until their clients reconnect: max_online_messages\nthis change is lost at the next restart; add --persist to keep it\n" {
		t.Errorf("got %q", got)
	}
	r.Says("set plugins.bridge=on bridge.ssl.far=127.0.0.1:1 bridge.ssl.far.cafile=/none.pem", "Done\n", "warning: bridge.ssl.far: ", "/none.pem: no such file")
	r.Says("set plugins.lua=on script.script_dir="+t.TempDir()+" script.bundled_dir=/none script.auth_redis.enabled=on", "Done\n", "warning: ", "/none/auth/redis.lua: no such file")
	r.Says("config reset snmp.listen", "Done\n")
	r.Says("set plugins.lua=on script.script_dir="+t.TempDir()+" script.auth_redis.enabled=on script.auth_redis.script=/none.lua", "Done\n",
		"warning: script /none.lua refuses in all deciding hooks until it loads: stat /none.lua: no such file")
	if got := r.Command("set", "max_online_messages=6", "--persist"); got != "Done\nexisting sessions keep the old value until their clients reconnect: max_online_messages\n" {
		t.Errorf("got %q", got)
	}
}

// TestSet_Query: the log of changes hides the query of URLs.
func TestSet_Query(t *testing.T) {
	r := e2etest.Serve(t, e2etest.PlainConf(t, ""))
	r.Says("set webhooks.a.hook=on_publish webhooks.a.endpoint=http://127.0.0.1:9/x?key=geheim", "Done")
	r.Logged("configuration changed\" setting=webhooks.a.endpoint")
	if log := r.Log.String(); strings.Contains(log, "geheim") {
		t.Error(log)
	}
}
