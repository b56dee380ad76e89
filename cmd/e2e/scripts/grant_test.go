package scripts

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/lunemq/lunemq/broker/brokertest"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/cmd/e2e/e2etest"
)

// plant is a broker with the default plugins. The user alice may use boiler/#, and ops everything.
type plant struct {
	*e2etest.Server
	scripts string
	clients int
}

// startPlant starts a plant whose scripts are named a.lua, b.lua and so on.
func startPlant(t *testing.T, settings string, scripts ...string) *plant {
	t.Helper()
	dir := t.TempDir()
	p := &plant{scripts: t.TempDir()}
	write := func(path, text string) string {
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		return path
	}
	for i, text := range scripts {
		write(fmt.Sprintf("%s/%c.lua", p.scripts, 'a'+i), text)
	}
	conf := write(filepath.Join(dir, "lunemq.conf"), "listener.tcp.default = 127.0.0.1:0\npersistence.engine = memory\n"+settings)
	p.Server = e2etest.Serve(t, conf, append(brokertest.Passwords(t, "alice:pw", "ops:pw"), "script.script_dir="+p.scripts,
		"acl.acl_file="+write(filepath.Join(dir, "acl"), "user alice\ntopic boiler/#\nuser ops\ntopic #\n"))...)
	return p
}

// on returns a script with one hook.
func on(hook, body string) string { return "hooks = { " + hook + " = function(m) " + body + " end }" }

// login returns nil if the client is refused.
func (p *plant) login(v mqtt.Version, user, password string, will *packet.Will) *brokertest.Client {
	p.T.Helper()
	p.clients++
	c, ack := brokertest.Connect(p.T, p.Ready["tcp.default"], packet.Connect{Version: v, ClientID: fmt.Sprint("c", p.clients), CleanStart: true,
		HasUsername: true, Username: user, HasPassword: true, Password: []byte(password), Will: will})
	if ack == nil || ack.Code != mqtt.Success {
		return nil
	}
	return c
}

func (p *plant) as(v mqtt.Version, user string) *brokertest.Client {
	p.T.Helper()
	c := p.login(v, user, "pw", nil)
	if c == nil {
		p.T.Fatalf("%s is refused:\n%s", user, p.Log)
	}
	return c
}

// routes checks what a subscriber of all topics receives when alice publishes "x": "TOPIC PAYLOAD", or "refused".
func (p *plant) routes(v mqtt.Version, topic, want string) {
	p.T.Helper()
	ops, alice := p.as(mqtt.V5, "ops"), p.as(v, "alice")
	defer ops.Close()
	ops.Subscribe(0, "#")
	alice.Send(&packet.Publish{Topic: topic, Payload: []byte("x"), QoS: 1, PacketID: 1})
	got := "refused"
	answer, _ := alice.Receive()
	if ack, ok := answer.(*packet.Puback); ok && !ack.Code.IsError() {
		m := ops.Take()
		got = m.Topic + " " + string(m.Payload)
	}
	if ops.Quiet(); got != want {
		p.T.Errorf("version %d, %s: got %q, want %q", v, topic, got, want)
	}
}

// subscribes checks which of alice's filters SUBACK grants ("+") and refuses ("-"), and which of some topics she then receives.
func (p *plant) subscribes(v mqtt.Version, filters, want string) {
	p.T.Helper()
	ops, alice, got := p.as(mqtt.V5, "ops"), p.as(v, "alice"), ""
	defer alice.Close()
	for _, code := range alice.Subscribe(1, strings.Fields(filters)...) {
		got += map[bool]string{false: "+", true: "-"}[code.IsError()]
	}
	for _, topic := range []string{"boiler/a", "boiler/b", "doors/a", "site/boiler/a", "site/boiler/b", "site/doors/a"} {
		ops.Publish(packet.Publish{Topic: topic, QoS: 1})
	}
	alice.Send(&packet.Pingreq{})
	for {
		next, _ := alice.Receive()
		m, ok := next.(*packet.Publish)
		if !ok {
			break
		}
		got += " " + m.Topic
	}
	if got != want {
		p.T.Errorf("version %d, %s: got %q, want %q", v, filters, got, want)
	}
}

var bothVersions = []mqtt.Version{mqtt.V311, mqtt.V5}

func TestGrant_Publish(t *testing.T) {
	hook := func(body string) string { return on("auth_on_publish", body) }
	prefix := hook(`return { topic = "site/" .. m.topic, payload = m.payload .. "a" }`)
	for name, tt := range map[string]struct {
		scripts              []string
		permitted, forbidden string
	}{
		"pass":               {[]string{hook(``)}, "boiler/t x", "refused"},
		"refuse":             {[]string{hook(`return false`)}, "refused", "refused"},
		"grant":              {[]string{hook(`return true`), hook(`return false`)}, "boiler/t x", "doors/t x"},
		"no modifiers":       {[]string{hook(`return {}`)}, "boiler/t x", "refused"},
		"properties":         {[]string{hook(`return { properties = { p_content_type = m.properties.p_content_type or "a/b" } }`)}, "boiler/t x", "refused"},
		"out of the ACL":     {[]string{prefix}, "site/boiler/t xa", "refused"},
		"into $SYS":          {[]string{hook(`return { topic = "$SYS/t" }`)}, "refused", "refused"},
		"after nil":          {[]string{hook(`return nil, { payload = "n" }`)}, "boiler/t n", "refused"},
		"into the ACL":       {[]string{hook(`return { topic = "boiler/new" }`)}, "boiler/new x", "refused"},
		"two changes":        {[]string{prefix, hook(`return { payload = m.payload .. m.topic }`)}, "site/boiler/t xasite/boiler/t", "refused"},
		"change, then grant": {[]string{prefix, hook(`return true, { payload = m.payload .. "b" }`)}, "site/boiler/t xab", "site/doors/t xab"},
		"filters follow":     {[]string{prefix, `topic_filters = { "site/#" } ` + hook(`return false`)}, "refused", "refused"},
		"same mountpoint":    {[]string{hook(`return { mountpoint = m.mountpoint }`)}, "boiler/t x", "refused"},
		"other mountpoint":   {[]string{hook(`return { mountpoint = "other" }`), hook(`return true`)}, "refused", "refused"},
		"deliveries": {[]string{on("on_deliver", `return { topic = "t", payload = m.payload .. "a" }`),
			on("on_deliver", `return true, { payload = m.payload .. m.topic }`), on("on_deliver", `return false`)}, "t xat", "refused"},
	} {
		t.Run(name, func(t *testing.T) {
			p := startPlant(t, "", tt.scripts...)
			for _, v := range bothVersions {
				p.routes(v, "boiler/t", tt.permitted)
				p.routes(v, "doors/t", tt.forbidden)
			}
		})
	}
}

const prefixFilters = `for _, t in ipairs(m.topics) do t[1] = "site/" .. t[1] end `

func TestGrant_Subscribe(t *testing.T) {
	const prefix, all = prefixFilters + `return m.topics`, "boiler/a doors/a boiler/b"
	for name, tt := range map[string]struct {
		bodies        []string
		filters, want string
	}{
		"lower QoS":          {[]string{`for _, t in ipairs(m.topics) do t[2] = t[2] - 1 end return { topics = m.topics }`}, all, "+-+ boiler/a boiler/b"},
		"rewrite":            {[]string{prefix}, all, "+-+ site/boiler/a site/boiler/b"},
		"one permitted":      {[]string{prefix}, "boiler/a", "+ site/boiler/a"},
		"into the ACL":       {[]string{`return { { "boiler/a", 0 } }`}, "doors/a", "-"},
		"refuse one":         {[]string{`m.topics[1][2] = 128 return m.topics`}, all, "--+ boiler/b"},
		"stays refused":      {[]string{`m.topics[1][2] = 128 return m.topics`, prefixFilters + `m.topics[1][2] = 0 return true, m.topics`}, all, "-++ site/boiler/b site/doors/a"},
		"change, then grant": {[]string{prefix, `return m.topics[1][1] == "site/doors/a"`}, "doors/a", "+ site/doors/a"},
		"append":             {[]string{`return { m.topics[1], { "doors/a", 0 }, { "boiler/b", 0 } }`}, "boiler/a", "+ boiler/a boiler/b"},
		"rewrite, append":    {[]string{prefix, `return { m.topics[1], { "boiler/b", 0 } }`}, "boiler/a", "+ boiler/b site/boiler/a"},
		"drop the last":      {[]string{`return { m.topics[1] }`}, all, "+-- boiler/a"},
		"drop the first":     {[]string{`table.remove(m.topics, 1) return m.topics`}, all, "---"},
		"drop and rewrite":   {[]string{`table.remove(m.topics, 1) ` + prefix}, all, "---"},
		"sort and rewrite":   {[]string{`table.sort(m.topics, function(a, b) return a[1] > b[1] end) ` + prefix}, all, "+-+ site/boiler/a site/boiler/b"},
		"into $SYS":          {[]string{`return { { "$SYS/#", 0 } }`}, "boiler/a", "-"},
		"swap":               {[]string{`return { m.topics[2], m.topics[1], m.topics[3] }`}, all, "--+ boiler/b"},
	} {
		t.Run(name, func(t *testing.T) {
			var scripts []string
			for _, body := range tt.bodies {
				scripts = append(scripts, on("auth_on_subscribe", body))
			}
			p := startPlant(t, "", scripts...)
			for _, v := range bothVersions {
				p.subscribes(v, tt.filters, tt.want)
			}
		})
	}
}

// TestGrant_DenyRules: rules for deliveries do not match rewritten topics, so a filter that overlaps them is refused or revoked.
func TestGrant_DenyRules(t *testing.T) {
	for name, deny := range map[string]func(p *plant, rules string){
		"role": func(p *plant, _ string) { p.Says("role deny role=r topic=boiler/b", "Done") },
		"Mosquitto": func(p *plant, rules string) {
			if err := os.WriteFile(rules, []byte("pattern #\nuser alice\ntopic deny boiler/b\n"), 0o600); err != nil {
				p.T.Fatal(err)
			}
			p.Reload()
		},
	} {
		t.Run(name, func(t *testing.T) {
			p := startPlant(t, "acl.format = mosquitto\nplugins.acl.priority = 2", on("auth_on_subscribe", prefixFilters+`return m.topics`))
			rules := filepath.Join(t.TempDir(), "acl")
			if err := os.WriteFile(rules, []byte("pattern #\n"), 0o600); err != nil {
				t.Fatal(err)
			}
			p.Says("set acl.acl_file="+rules, "Done")
			p.run("role add role=r")
			p.run("user add username=alice password=pw roles=r")
			p.as(mqtt.V5, "alice").Subscribe(0, "boiler/#")
			deny(p, rules)
			p.Logged("subscription removed")
			p.subscribes(mqtt.V5, "$share/g/boiler/# boiler/a", "-+ site/boiler/a")
		})
	}
}

func TestGrant_RewriteOutlastsFailure(t *testing.T) {
	p := startPlant(t, "script.on_error = next", on("auth_on_subscribe", prefixFilters+`return m.topics`))
	alice := p.as(mqtt.V5, "alice")
	alice.Subscribe(0, "boiler/a")
	p.Command("script", "deploy", "path=a.lua", "source="+on("auth_on_subscribe", `error("no database")`))
	p.run("session reauthorize username=alice client-id=c1")
	p.Logged("no database")
	p.as(mqtt.V5, "ops").Publish(packet.Publish{Topic: "site/boiler/a", QoS: 1})
	alice.Take()
}

func TestGrant_Connect(t *testing.T) {
	for _, tt := range []struct {
		body         string
		right, wrong bool
		logged       string
	}{
		{`return { max_message_size = 4096, clean_start = m.clean_session }`, true, false, "does not grant it"},
		{`return { username = m.username }`, true, false, ""},
		{`return { username = "ops" }`, false, false, "changed the user name without granting"},
		{`return { subscriber_id = { mountpoint = "b", client_id = m.client_id } }`, false, false, "return true, {...}"},
		{`return { roles = { "admin" } }`, false, false, "changed the roles"},
		{`return true, { username = "ops" }`, true, true, ""},
	} {
		p := startPlant(t, "script.on_error = next", on("auth_on_register", tt.body))
		right, wrong := p.login(mqtt.V311, "alice", "pw", nil) != nil, p.login(mqtt.V5, "alice", "guess", nil) != nil
		if right != tt.right || wrong != tt.wrong {
			t.Errorf("%s: admitted with the right password: %t, with a wrong one: %t", tt.body, right, wrong)
		}
		p.Logged(tt.logged)
	}
	p := startPlant(t, "", on("auth_on_register", `return { max_message_size = 100 }`), on("auth_on_register", `return { max_message_rate = 1000 }`))
	alice := p.as(mqtt.V5, "alice")
	alice.Send(&packet.Publish{Topic: "boiler/t", Payload: make([]byte, 200)})
	alice.Ended()
}

func TestGrant_Will(t *testing.T) {
	p := startPlant(t, "", on("auth_on_publish", `return { topic = "site/" .. m.topic }`))
	ops := p.as(mqtt.V5, "ops")
	ops.Subscribe(0, "#")
	if p.login(mqtt.V5, "alice", "pw", &packet.Will{Topic: "doors/t"}) != nil {
		t.Error("a forbidden will is accepted")
	}
	p.login(mqtt.V311, "alice", "pw", &packet.Will{Topic: "boiler/t"}).Close()
	if got := ops.Take().Topic; got != "site/boiler/t" {
		t.Errorf("the will has the topic %s", got)
	}
}

// TestGrant_AuthCache: message rules also apply to clients whose ACL comes from a database.
func TestGrant_AuthCache(t *testing.T) {
	p := startPlant(t, "", `
local function refuse(m) if m.username == "alice" then return false end end
hooks = { auth_on_publish = refuse, auth_on_subscribe = refuse, auth_on_register = function(m)
  if m.username ~= "alice" then return end
  return auth_cache.insert(m.mountpoint, m.client_id, m.username, { { pattern = "doors/#", modifiers = { payload = "rule" } } }, { { pattern = "doors/#" } })
end }`,
		on("auth_on_publish", `if m.topic == "doors/no" then return false elseif m.username == "alice" then return { topic = "site/" .. m.topic } end`),
		on("auth_on_subscribe", `if m.username == "alice" then table.sort(m.topics, function(a, b) return a[1] > b[1] end) `+prefixFilters+`return m.topics end`),
		on("auth_on_subscribe", `if m.username == "alice" then table.insert(m.topics, { "boiler/b", 0 }) return m.topics end`))
	p.routes(mqtt.V5, "doors/t", "site/doors/t rule")
	p.routes(mqtt.V5, "doors/no", "refused")
	p.routes(mqtt.V5, "boiler/t", "refused")
	p.subscribes(mqtt.V5, "boiler/a doors/a", "-+ site/doors/a")
	p.subscribes(mqtt.V311, "doors/a", "+ site/doors/a")
}

func TestGrant_Webhook(t *testing.T) {
	endpoint := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if body, _ := io.ReadAll(r.Body); !strings.Contains(string(body), `"topic":"site/`) {
			t.Errorf("the endpoint does not see the change: %s", body)
		}
		fmt.Fprintf(w, `{"result": %q, "modifiers": {"payload": "dw=="}}`, r.URL.Path[1:])
	}))
	defer endpoint.Close()
	for _, tt := range []struct{ result, compatibility, permitted, forbidden string }{
		{"next", "lunemq", "site/boiler/t w", "refused"},
		{"ok", "lunemq", "site/boiler/t w", "site/doors/t w"},
		{"next", "vernemq", "site/boiler/t x", "refused"},
	} {
		p := startPlant(t, "plugins.lua = on\nplugins.lua.priority = 1\nplugins.webhooks = on\nplugins.webhooks.priority = 2\ncompatibility = "+tt.compatibility+
			"\nwebhooks.a.hook = auth_on_publish_m5\nwebhooks.a.endpoint = "+endpoint.URL+"/"+tt.result,
			`compatibility = "lunemq" `+on("auth_on_publish", `return { topic = "site/" .. m.topic }`))
		p.routes(mqtt.V5, "boiler/t", tt.permitted)
		p.routes(mqtt.V5, "doors/t", tt.forbidden)
	}
}

func TestGrant_VerneMQ(t *testing.T) {
	const line = `compatibility = "vernemq" `
	old := on("auth_on_publish", `return { payload = m.payload .. "o" }`)
	for name, tt := range map[string]struct {
		settings                     string
		scripts                      []string
		permitted, forbidden, logged string
	}{
		"off by default":     {"compatibility = vernemq", []string{old}, "boiler/t x", "refused", "the plugin lua is off: a.lua"},
		"setting":            {"compatibility = vernemq\nplugins.vmq_diversity = on", []string{old}, "boiler/t x", "doors/t xo", ""},
		"line":               {"", []string{line + old, on("auth_on_publish", `return { payload = "n" }`)}, "boiler/t n", "doors/t no", ""},
		"line with priority": {"plugins.lua.priority = 1", []string{line + old}, "boiler/t xo", "doors/t xo", ""},
		"line with a list":   {"listener.tcp.default.authz_plugins = lua,acl", []string{line + old}, "boiler/t xo", "doors/t xo", ""},
		"second result":      {"", []string{line + on("auth_on_publish", `return true, { payload = "o" }`)}, "boiler/t x", "doors/t x", ""},
		"fails closed":       {"", []string{old}, "boiler/t xo", "refused", `add the line: compatibility = \"vernemq\"`},
	} {
		t.Run(name, func(t *testing.T) {
			p := startPlant(t, tt.settings, tt.scripts...)
			p.routes(mqtt.V311, "boiler/t", tt.permitted)
			p.routes(mqtt.V311, "doors/t", tt.forbidden)
			p.routes(mqtt.V5, "doors/t", "refused")
			p.Logged(tt.logged)
			if tt.forbidden != "refused" {
				p.Says("explain publish client-id=x username=alice --password=pw topic=doors/t", "granted by script a.lua")
			}
		})
	}
}

func (p *plant) run(line string) string { return p.Command(strings.Fields(line)...) }

// hasRow checks that one line of a command's output has all the texts.
func (p *plant) hasRow(output string, texts ...string) {
	p.T.Helper()
	for line := range strings.Lines(output) {
		if !slices.ContainsFunc(texts, func(text string) bool { return !strings.Contains(line, text) }) {
			return
		}
	}
	p.T.Errorf("no row has %q:\n%s", texts, output)
}

func TestGrant_IsShown(t *testing.T) {
	p := startPlant(t, "", on("auth_on_publish", `return { topic = "site/" .. m.topic }`),
		on("auth_on_publish", `if m.topic == "site/doors/t" then return true end`), on("auth_on_publish", ``),
		`function auth_on_publish() end`, on("auth_on_subscribe_m5", ``))
	const explain = "explain publish client-id=x username=alice --password=pw topic="
	changed := p.run(explain + "boiler/t")
	p.hasRow(changed, "lua auth_on_publish", "changed", "a.lua:1", `sets topic="site/boiler/t"`)
	p.hasRow(changed, "acl auth_on_publish", "accepted")
	p.hasRow(changed, "rewritten", "topic=site/boiler/t", "a.lua:1", "not checked")
	p.hasRow(p.run(explain+"doors/t"), "lua auth_on_publish", "b.lua:1", "granted by script")

	try := func(name string) string {
		text, _ := os.ReadFile(filepath.Join(p.scripts, name))
		return p.Command("script", "try", "path="+name, "source="+string(text), `events={"hook":"auth_on_publish_m5","topic":"site/doors/t"}`)
	}
	p.hasRow(try("a.lua"), ": changed", "the ACL decides", "not checked")
	p.hasRow(try("b.lua"), ": ok", "granted: the ACL is skipped")

	p.routes(mqtt.V5, "doors/t", "site/doors/t x")
	doctor := p.run("doctor")
	p.hasRow(doctor, "b.lua", "granted 1 of 1 requests past the ACL")
	p.hasRow(doctor, "c.lua", "never reached: b.lua")
	p.hasRow(doctor, "d.lua", "registers no hook")
	p.hasRow(doctor, "e.lua", "never reached by MQTT 3.1")
	p.routes(mqtt.V5, "boiler/t", "site/boiler/t x")
	p.run("script reload path=b.lua")
	if doctor = p.run("doctor"); strings.Contains(doctor, "a.lua") || strings.Contains(doctor, "b.lua") {
		t.Errorf("doctor names a script that only changes, or an earlier version:\n%s", doctor)
	}
	p.run("set plugins.lua.priority=0")
	p.hasRow(p.run("doctor"), "a.lua", "never reached", "decides: acl")
	p.run("set plugins.lua=off")
	p.hasRow(p.run("doctor"), "a.lua", "the plugin lua is off")
}

func TestDeploy_ReturnsWhenActive(t *testing.T) {
	p := startPlant(t, "")
	alice := p.as(mqtt.V5, "alice")
	for range 10 {
		p.Command("script", "deploy", "path=a.lua", "source="+on("auth_on_publish", `return false`))
		if code := alice.Publish(packet.Publish{Topic: "boiler/t", QoS: 1}); code != mqtt.NotAuthorized {
			t.Fatalf("got %s after script deploy", code)
		}
		p.Command("script", "undeploy", "path=a.lua")
	}
	for _, body := range []string{`return false`, ``} { // the refusal is not remembered for the next version
		p.Command("script", "deploy", "path=a.lua", "source="+on("auth_on_register", body))
		p.clients = 100
		if admitted := p.login(mqtt.V5, "alice", "pw", nil) != nil; admitted != (body == ``) {
			t.Errorf("%q: admitted: %t", body, admitted)
		}
	}
}

func TestDoctor_TenantsShareOneState(t *testing.T) {
	p := startPlant(t, "", "keep_state = true\n"+on("auth_on_publish", `http.get("pool", "http://127.0.0.1:1/")`))
	const text = "has one state"
	if doctor := p.run("doctor"); strings.Contains(doctor, text) {
		t.Errorf("a warning without tenants:\n%s", doctor)
	}
	p.run("tenant add mountpoint=acme")
	p.hasRow(p.run("doctor"), "a.lua", text)
}
