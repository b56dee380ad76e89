package operate

import (
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/lunemq/lunemq/broker/brokertest/longtest"
	"github.com/lunemq/lunemq/broker/transport/listener/certtest"
	"github.com/lunemq/lunemq/cmd/e2e/e2etest"
)

// configState returns the changed settings, what a restart would change, and the active hooks.
func configState(r *e2etest.Server) string {
	return strings.ReplaceAll(r.Command("config", "show", "--changed", "--format=csv")+r.Command("plugin", "show"), r.Dir, "")
}

// TestReset_EverySetting: config reset undoes set for each setting that can be set on its own.
func TestReset_EverySetting(t *testing.T) {
	t.Chdir(t.TempDir())
	certtest.Write(t, ".", "file", nil)
	schema, err := e2etest.Program().Schema()
	if err != nil {
		t.Fatal(err)
	}
	r := e2etest.Serve(t, e2etest.PlainConf(t, "acl.acl_file = file\npasswd.password_file = file\nscript.script_dir = lua\n"))
	before, count := configState(r), 0
	undo := func(key, value string) bool {
		for _, reset := range []string{"config reset", "config reset " + key} {
			if !strings.HasPrefix(r.Command("set", key+"="+value), "Done") {
				return false
			}
			r.Says(reset, "Done")
			if got := configState(r); got != before {
				t.Fatalf("after set %s=%s and %s:\n%s\nwant:\n%s", key, value, reset, got, before)
			}
		}
		count++
		return true
	}
	for _, p := range longtest.Sample(10, e2etest.Program().Plugins) {
		for _, x := range [][2]string{{"", "on"}, {"", "off"}, {".priority", "7"}} {
			undo("plugins."+p.Name()+x[0], x[1])
		}
	}
	wildcard := regexp.MustCompile(`\b[A-Z]+\b`)
	for _, s := range longtest.Sample(25, schema.Settings()) {
		if s.Reload == "restart" {
			continue
		}
		low, high, _ := strings.Cut(s.Range, "..")
		values := slices.Concat(s.Enum, []string{low, high, "on", "off", "1000", "file", "127.0.0.1:9"})
		values = append(slices.DeleteFunc(values, func(v string) bool { return v == "" || v == s.Default }), s.Default)
		for _, pattern := range append([]string{s.Pattern}, s.Aliases...) {
			key := wildcard.ReplaceAllString(pattern, "default")
			if !slices.ContainsFunc(values, func(v string) bool { return undo(key, v) }) && key == pattern {
				t.Errorf("set accepts no value for %s", key)
			}
		}
	}
	t.Logf("%d changes undone", count)
}

// TestReset_DependentSettings: settings that need each other are reset together, also after a restart.
func TestReset_DependentSettings(t *testing.T) {
	t.Chdir(t.TempDir())
	certtest.Write(t, ".", "file", nil)
	for name, c := range map[string]struct{ commands, names string }{
		"plugin":        {"set passwd.password_file=file plugins.passwd=on plugins.passwd.priority=3 passwd.user.ann=secret", ""},
		"plugin enable": {"set passwd.password_file=file; plugin enable --name=passwd; plugin disable --name=ban", ""},
		"aliases":       {"set vmq_passwd.password_file=file; set plugins.vmq_passwd=on; set passwd.password_file=./file", ""},
		"webhook":       {"set plugins.webhooks=on webhooks.a.hook=on_publish webhooks.a.endpoint=http://127.0.0.1:9", ""},
		"listener":      {"set listener.tcp.mqtt_1884=127.0.0.1:0 listener.tcp.mqtt_1884.max_connections=3", ""},

		"named listener":  {"set listener.tcp.a=127.0.0.1:0; set listener.tcp.a.max_connections=3", "listener.tcp.a"},
		"named community": {"set snmp.community.a=secret; set snmp.community.a.sources=127.0.0.1", "snmp.community.a"},
		"named webhook":   {"set webhooks.a.hook=on_publish webhooks.a.endpoint=http://127.0.0.1:9", "vmq_webhooks.a"},
		"named sink":      {"set sink.a.topic=a sink.a.url=http://127.0.0.1:9", "sink.a"},
	} {
		t.Run(name, func(t *testing.T) {
			file, data := e2etest.PlainConf(t, "passwd.password_file = missing\nscript.script_dir = lua\n"), "data_dir="+t.TempDir()
			r := e2etest.Serve(t, file, data)
			before := configState(r)
			restart := func() {
				r.End(0)
				r = e2etest.Serve(t, file, data)
			}
			for _, between := range longtest.Sample(2, []func(){restart, func() {}}) {
				for command := range strings.SplitSeq(c.commands, ";") {
					r.Says(command+" --persist", "Done")
				}
				between()
				r.Says("config reset "+c.names, "Done")
				between()
				if got := configState(r); got != before {
					t.Fatalf("got:\n%s\nwant:\n%s", got, before)
				}
			}
		})
	}
}

// TestReset_EntryOfFile: an entry that the file defines keeps its options when its own value is reset.
func TestReset_EntryOfFile(t *testing.T) {
	r := e2etest.Serve(t, e2etest.PlainConf(t, "snmp.community.a = first\n"))
	r.Says("set snmp.community.a=second snmp.community.a.sources=192.0.2.7", "Done")
	r.Says("config reset snmp.community.a", "Done")
	r.Says("config reset snmp", "was not set at run time")
	r.Says("show snmp.community.a.sources", "192.0.2.7")
}

// TestReset_RegisteredWebhook: the plugin keeps running, at its position, as long as a command has registered a webhook.
func TestReset_RegisteredWebhook(t *testing.T) {
	const webhook = " hook=auth_on_publish endpoint=http://127.0.0.1:9"
	r := e2etest.Serve(t, e2etest.PlainConf(t, ""))
	r.Says("set plugins.webhooks=on plugins.webhooks.priority=7", "Done")
	r.Says("webhooks register"+webhook, "Done")
	r.Says("config reset", "Done", "plugins.webhooks")
	r.Says("show plugins.webhooks plugins.webhooks.priority", "| on ", "| 7 ")
	r.Says("webhooks deregister"+webhook, "Done")
	r.Says("config reset", "Done\ndisabled plugins: webhooks\n")
}

// TestReset_CertificateWithoutKey: a reset that would prevent the next start is refused.
func TestReset_CertificateWithoutKey(t *testing.T) {
	r := e2etest.AdminBroker(t)
	pair := certtest.NewCA(t, "other").Issue(t, "broker", nil)
	certtest.Write(t, ".", "new.crt", pair.CertPEM)
	certtest.Write(t, ".", "new.key", pair.KeyPEM)
	r.Says("set listener.ssl.default.certfile=new.crt listener.ssl.default.keyfile=new.key --persist", "Done")
	r.Says("config reset listener.ssl.default.certfile", "nothing was changed")
	r.Says("config reset listener.ssl.default.certfile listener.ssl.default.keyfile", "Done")
}
