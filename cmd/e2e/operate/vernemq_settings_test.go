package operate

import (
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/lunemq/lunemq/cmd/e2e/e2etest"
	"github.com/lunemq/lunemq/conf"
)

// vernemqSettings returns the schema of this program and the list of VerneMQ's settings.
func vernemqSettings(t *testing.T) (*conf.Schema, string) {
	t.Helper()
	schema, err := conf.New(e2etest.Program().Sections()...)
	if err != nil {
		t.Fatal(err)
	}
	text, err := os.ReadFile(e2etest.Path("conf/testdata/keys.txt"))
	if err != nil {
		t.Fatal(err)
	}
	return schema, string(text)
}

// TestVerneMQSettings: all settings of VerneMQ have the class of the list, with the names of VerneMQ's plugins and
// with ours. Options of listeners have it in all inherited forms.
func TestVerneMQSettings(t *testing.T) {
	schema, text := vernemqSettings(t)
	severity := map[string]conf.Severity{"moot": conf.Warning, "refused": conf.Error}
	for line := range strings.Lines(text) {
		class, rest, _ := strings.Cut(strings.TrimSpace(line), " ")
		key, value, ok := strings.Cut(strings.TrimSpace(rest), " =")
		if !ok || class == "#" {
			continue
		}
		value = strings.TrimSpace(value)
		spellings := []string{key}
		if option, ok := strings.CutPrefix(key, "vmq_diversity."); ok {
			spellings = append(spellings, "script."+option)
		} else if plugin, _, _ := strings.Cut(key, "."); slices.Contains([]string{"vmq_acl", "vmq_passwd", "vmq_webhooks", "vmq_bridge"}, plugin) {
			spellings = append(spellings, strings.TrimPrefix(key, "vmq_"))
		}
		if parts := strings.Split(key, "."); len(parts) > 3 && parts[0] == "listener" {
			option := strings.Join(parts[3:], ".")
			spellings = []string{key, "listener." + parts[1] + "." + option}
			if parts[1] != "vmq" {
				spellings = append(spellings, "listener."+option)
			}
		}
		for _, s := range spellings {
			if got := schema.Class(s, value).String(); got != class {
				t.Errorf("%s = %s: got %s, want %s", s, value, got, class)
			}
			res, err := schema.Load(conf.Sources{Set: []string{s + "=" + value}})
			if err != nil {
				t.Fatal(err)
			}
			if p := res.Problems; class != "works" && (len(p) == 0 || p[0].Severity != severity[class] || p[0].Remedy == "" || strings.Contains(p[0].String(), "hunter2")) {
				t.Errorf("%s = %s: got %v", s, value, p)
			}
		}
	}
}

// TestVerneMQSettings_Webhooks: what is wrong with a webhook is named.
func TestVerneMQSettings_Webhooks(t *testing.T) {
	schema, _ := vernemqSettings(t)
	for set, want := range map[string]string{
		"webhooks.a.hook=on_publish":         "webhooks.a has no endpoint",
		"webhooks.a.endpoint=http://h/":      "webhooks.a has no hook",
		"webhooks.a.endpoint=h:80":           "is not a valid endpoint URL",
		"webhooks.a.endpoint=http://h:99999": "invalid port 99999",
		"webhooks.certfile=x":                "webhooks.keyfile is not",
		"vmq_webhooks.verify_peer=off":       "sees passwords",
		"vmq_webhooks.a.hook=on_reigster":    "is not a valid value",
		"vmq_webhooks.response_timeout=70":   "unknown setting",
	} {
		res, err := schema.Load(conf.Sources{Set: []string{set}})
		if err != nil {
			t.Fatal(err)
		}
		if len(res.Problems) == 0 || !strings.Contains(res.Problems[0].String(), want) {
			t.Errorf("%s: got %v, want %q", set, res.Problems, want)
		}
	}
}

// TestVerneMQSettings_Exporters: the settings of $SYS, Graphite and Prometheus work with all values and spellings of
// VerneMQ, and so do those that only LuneMQ has.
func TestVerneMQSettings_Exporters(t *testing.T) {
	schema, text := vernemqSettings(t)
	n := 0
	check := func(key, val string) {
		t.Helper()
		n++
		if got := schema.Class(key, val); got != conf.Works {
			t.Errorf("%s: got %s", key, got)
		}
		res, err := schema.Load(conf.Sources{Set: []string{key + "=" + val}})
		if err != nil {
			t.Fatal(err)
		}
		for _, p := range res.Problems {
			t.Errorf("%s = %s: %s", key, val, p)
		}
	}
	for line := range strings.Lines(text) {
		class, rest, _ := strings.Cut(strings.TrimSpace(line), " ")
		key, val, ok := strings.Cut(strings.TrimSpace(rest), " = ")
		family, _, _ := strings.Cut(key, "_")
		if !ok || class == "#" || family != "systree" && family != "graphite" && family != "prometheus" {
			continue
		}
		if key == "systree_reg_view" {
			if got := schema.Class(key, val); got != conf.Ignored || class != "moot" {
				t.Errorf("%s: got %s", key, got)
			}
			continue
		}
		if class != "works" {
			t.Errorf("the list says that %s is %s", key, class)
		}
		check(key, val)
	}
	if n < 16 {
		t.Errorf("only %d keys of exporters are in the list", n)
	}
	for assignment := range strings.FieldsSeq("systree_mosquitto_names=on graphite_protocol=pickle graphite_buffer=5000 graphite.b.enabled=off graphite.b.host=h " +
		"graphite.b.port=1 graphite.b.protocol=udp graphite.b.interval=60000 graphite.b.prefix=a.b graphite.b.api_key=k graphite.b.include_labels=on " +
		"graphite.b.connect_timeout=1 graphite.b.reconnect_timeout=1 graphite.b.buffer=1000") {
		key, val, _ := strings.Cut(assignment, "=")
		check(key, val)
	}
	for _, bad := range []string{"graphite_protocol=sctp", "graphite.b.port=0", "graphite_prefix=a b", "graphite.default.host=x", "prometheus_namespace=9", "systree_qos=3"} {
		res, err := schema.Load(conf.Sources{Set: []string{bad}})
		if err != nil {
			t.Fatal(err)
		}
		if !res.Failed() {
			t.Errorf("%s is accepted", bad)
		}
	}
}

// TestAuthExamples: the example row in each bundled authenticator lets its client connect with the
// default hash method.
func TestAuthExamples(t *testing.T) {
	schema, _ := vernemqSettings(t)
	res, err := schema.Load(conf.Sources{})
	if err != nil {
		t.Fatal(err)
	}
	makes := map[string]string{"password": "PASSWORD('password')", "sha256": "SHA2('password', 256)"}
	for _, name := range []string{"mysql", "mysql2"} {
		text, err := os.ReadFile(e2etest.Path("scripts/auth", name+".lua"))
		if err != nil {
			t.Fatal(err)
		}
		method, ok := res.Get("script." + name + ".password_hash_method")
		if want := makes[method.Value]; !ok || want == "" || !strings.Contains(string(text), "'user', "+want) {
			t.Errorf("%s: the example is not for the method %s", name, method.Value)
		}
	}
}
