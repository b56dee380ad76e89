//go:build integration

package soak

import (
	"bufio"
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os/exec"
	"strings"
	"testing"

	"github.com/lunemq/lunemq/cmd/e2e/e2etest"
)

const operationsConfig = `
listener.http.default = 127.0.0.1:0
http_modules = http_mgmt_api,http_v2_api,web_ui,http_pub,metrics_http
oidc.issuer = <web>
oidc.client_id = soak
oidc.dashboard_url = https://soak.example/
oidc.role.staff = staff
oidc.role.staff.scope = mgmt
topic_metric.level.filter = soak/level/+
topic_metric.level.value = level
topic_metric.level.labels = tank
topic_metric.level.expire = 30s
probe.enabled = on
tracing.enabled = on
tracing.endpoint = <web>
tracing.protocol = http/protobuf
tracing.topics = soak/level/+,soak/persistent/+,soak/drops/+/0,soak/sink/+,soak/out/+,soak/jobs/+
systree_interval = 5000
graphite_enabled = on
graphite_host = 127.0.0.1
graphite_port = <graphite>
graphite_interval = 5000
snmp.listen = 127.0.0.1:<snmp>
snmp.community.soak = soak
snmp.user.soak.auth = sha256:soak-secret
snmp.user.soak.priv = aes:soak-secret
snmp.target.soak = <traps>
snmp.target.soak.community = soak
`

// open sends a request to the HTTP listener and returns the body of a successful response.
func (p *process) open(t *testing.T, method, target, key, form string) io.ReadCloser {
	t.Helper()
	req, err := http.NewRequest(method, "http://"+p.listeners["http.default"]+target, strings.NewReader(form))
	check(t, err)
	req.Close = true
	req.Header.Set("X-Api-Key", key)
	req.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	resp, err := (&http.Client{Timeout: patience}).Do(req)
	check(t, err)
	if resp.StatusCode >= http.StatusMultipleChoices {
		body, _ := io.ReadAll(resp.Body)
		t.Fatalf("%s: %s: %s", target, resp.Status, body)
	}
	return resp.Body
}

// fetch is open for a response that ends.
func (p *process) fetch(t *testing.T, method, target, key, form string) string {
	t.Helper()
	body := p.open(t, method, target, key, form)
	defer body.Close()
	text, err := io.ReadAll(body)
	check(t, err)
	return string(text)
}

// httpClients publishes and subscribes over HTTP, with a new API key.
func httpClients(t *testing.T, p *process) func(int) {
	return func(n int) {
		key, topic := fmt.Sprintf("soak-key-%024d", n), fmt.Sprint("soak/http/", n)
		p.command(t, "api-key/add?key=%s&scope=mgmt,httppub", key)
		body := p.open(t, http.MethodPost, "/api/v1/subscribe?topic="+topic, key, "")
		defer body.Close()
		lines := bufio.NewScanner(body)
		lines.Scan() // confirms the subscription
		for _, target := range []string{fmt.Sprint("/restmqtt/api/v1/publish?qos=1&client_id=http-", n), "/api/v1/publish?payload=x"} {
			p.fetch(t, http.MethodPost, target+"&topic="+topic, key, "")
			lines.Scan()
			contains(t, lines.Text(), topic)
		}
		p.command(t, "api-key/delete?key=%s", key)
	}
}

// signOn logs a new user in with single sign-on, and returns the API key.
func (p *process) signOn(t *testing.T) string {
	var answer struct{ URL, Secret, Key string }
	check(t, json.Unmarshal([]byte(p.fetch(t, http.MethodPost, "/sso/start", "", "")), &answer))
	u, err := url.Parse(answer.URL)
	check(t, err)
	form := url.Values{"secret": {answer.Secret}, "state": u.Query()["state"], "code": u.Query()["nonce"]}
	check(t, json.Unmarshal([]byte(p.fetch(t, http.MethodPost, "/sso/finish", "", form.Encode())), &answer))
	return answer.Key
}

// dashboard logs in, makes requests as the dashboard does, and logs out.
func dashboard(t *testing.T, p *process) func(int) {
	return func(n int) {
		key, id := p.signOn(t), fmt.Sprint("inspected-", n)
		get := func(target string) string { return p.fetch(t, http.MethodGet, target, key, "") }
		get("/api/v1/topic/messages?topic=soak/" + id)
		defer p.echo(t, clean(id), "soak").Close()
		contains(t, get("/"), "<html")
		contains(t, get("/api/v1/session/show?--client_id="+id), id)
		await(t, "the topic tree", func() bool { return strings.Contains(get("/api/v1/topic/values?prefix=soak/ste"), "soak/steady") })
		contains(t, p.command(t, "explain/publish?client-id=%s&topic=soak/%[1]s", id), "acl")
		report, _ := p.request(http.MethodGet, "/api/v1/doctor") // an alert if it finds problems, which the workloads cause
		contains(t, report, "listener")
		p.fetch(t, http.MethodPost, "/sso/logout", key, "")
	}
}

// exporters looks for a new series of a topic metric, its span, and the results of the probe.
func exporters(t *testing.T, p *process) func(int) {
	var probes int64
	return func(n int) {
		tank := fmt.Sprint("tank", n)
		client := p.subscriber(t, clean(tank), "$SYS/+/mqtt/publish/received")
		defer client.Close()
		send(t, client, "soak/level/"+tank, `{"level":7}`)
		await(t, "the series "+tank, func() bool { return strings.Contains(p.fetch(t, http.MethodGet, "/metrics", "", ""), tank) })
		p.servers.graphite.expect(t, tank)
		p.servers.spans.expect(t, tank)
		client.Take()
		await(t, "the probe", func() bool {
			values, err := p.metrics()
			check(t, err)
			if values["probe_lost_total"] > 0 {
				t.Fatal("the probe has lost a message")
			}
			before := probes
			probes = values["probe_received_total"]
			return probes > before
		})
	}
}

// alarmScript raises the alarm that a message names, or clears it.
const alarmScript = `
topic_filters = { "soak/alarm/+" }
hooks = { on_publish = function(m)
  if m.payload == "raise" then alarm.raise(m.topic, m.topic) else alarm.clear(m.topic) end
end }
`

// snmp raises an alarm, waits for its trap, and finds it in a walk with SNMPv2c or SNMPv3.
func snmp(t *testing.T, p *process) func(int) {
	client, tool := p.connect(t, false, clean("snmp")), e2etest.Tool(t, "snmpbulkwalk")
	access := []string{"-v2c -c soak", "-v3 -u soak -l authPriv -a SHA-256 -A soak-secret -x AES -X soak-secret"}
	return func(n int) {
		topic := fmt.Sprint("soak/alarm/", n)
		send(t, client, topic, "raise")
		p.servers.traps.expect(t, topic)
		await(t, topic+" in a walk", func() bool {
			out, err := exec.Command(tool, strings.Fields(access[n%2]+" -Cr50 -On -t 10 127.0.0.1:"+p.servers.snmpPort+" .1.3")...).CombinedOutput()
			if err != nil {
				t.Fatalf("snmpbulkwalk: %v\n%s", err, out[max(0, len(out)-1000):])
			}
			return bytes.Contains(out, []byte(topic))
		})
		send(t, client, topic, "clear")
	}
}
