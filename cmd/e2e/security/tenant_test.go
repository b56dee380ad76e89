package security

import (
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/lunemq/lunemq/broker/brokertest"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/broker/transport/listener/certtest"
	"github.com/lunemq/lunemq/cmd/e2e/e2etest"
)

// TestTenantKey: an API key that is bound to a mountpoint works there, and sees and changes nothing else.
func TestTenantKey(t *testing.T) {
	r := e2etest.ServeWithACL(t, "topic #\n", "listener.tcp.acme=127.0.0.1:0", "listener.tcp.acme.mountpoint=acme",
		"listener.tcp.rival=127.0.0.1:0", "listener.tcp.rival.mountpoint=rival", "http_modules=[vmq_metrics_http,vmq_http_mgmt_api,vmq_status_http,vmq_http_v2_api,vmq_http_pub]",
		"listener.http.monitoring=127.0.0.1:0", "listener.http.monitoring.http_module.metrics_http.auth.mode=noauth", "admin.rate_limit=0")
	clients := map[string]*brokertest.Client{}
	for listener, name := range map[string]string{"acme": "own", "rival": "foreign", "default": "foreign"} {
		c, _ := brokertest.Connect(t, r.Ready["tcp."+listener], packet.Connect{Version: mqtt.V5, ClientID: name, CleanStart: true})
		c.Publish(packet.Publish{Topic: name, Payload: []byte(name), QoS: mqtt.AtLeastOnce, Retain: true})
		c.Subscribe(mqtt.AtMostOnce, "in")
		clients[listener] = c
	}
	r.Says("tenant add mountpoint=acme", "Done")
	r.Says("tenant add mountpoint=rival", "Done")
	r.Says("api-key add key=k mountpoint=", "mountpoint=")
	key := strings.TrimSpace(r.Command("api-key", "create", "mountpoint=acme", "scope=mgmt,metrics,status,api2,httppub"))
	r.Says("api-key show", "acme")
	f := func(path string, status int, want string) {
		t.Helper()
		method := http.MethodPost
		if path == "/metrics" {
			method = http.MethodGet
		}
		q, _ := http.NewRequest(method, "http://"+r.Ready["http.default"]+path, nil)
		q.Header.Set("X-Api-Key", key)
		resp, err := http.DefaultClient.Do(q)
		if err != nil {
			t.Fatal(err)
		}
		defer resp.Body.Close()
		raw, _ := io.ReadAll(resp.Body)
		body := string(raw)
		leaks := status == http.StatusOK && (strings.Contains(body, "foreign") || strings.Contains(body, "rival") || strings.Contains(body, "socket_open"))
		if resp.StatusCode != status || !strings.Contains(body, want) || leaks {
			t.Errorf("%s: status %d, want %d and %q:\n%s", path, resp.StatusCode, status, want, body)
		}
	}
	for path, want := range map[string]string{
		"session/show": "own", "session/show?--mountpoint&--client_id": "own", "subscription/show?topic=in": "own",
		"retain/show": "own", "retain/show?--mountpoint=acme&--mountpoint&--topic": "own", "retain/show?--topic=~.": "own",
		"query?SELECT%20client_id%20FROM%20sessions%20WHERE%20client_id!='x'%20OR%20mountpoint='rival'": "own",
		"query?SELECT%20topic%20FROM%20retain_srv":                                                      "own", "tenant/show": "acme", "tenant/usage": "acme",
		"session/disconnect?client-id=foreign&--cleanup": "", "retain/delete?topic=foreign": "",
	} {
		f("/api/v1/"+path, http.StatusOK, want)
	}
	for _, path := range []string{"session/show?--mountpoint=rival", "session/show?--mountpoint=", "retain/show?--mountpoint=~.*",
		"session/disconnect?client-id=foreign&-m=rival", "query?SELECT%20*%20FROM%20sessions&--mountpoint=rival", "tenant/show?mountpoint=rival",
		"tenant/set?mountpoint=acme&max_connections=9", "api-key/create", "set?allow_anonymous=on", "metrics/show", "publish?topic=in", "audit/show"} {
		f("/api/v1/"+path, http.StatusForbidden, "bound to the mountpoint")
	}
	f("/status.json", http.StatusForbidden, "bound to the mountpoint")
	f("/api/v2/client?client_id=own", http.StatusOK, "online")
	f("/api/v2/disconnect?client_id=foreign&mountpoint=rival", http.StatusForbidden, "bound to the mountpoint")
	brokertest.Eventually(t, func() bool { // a snapshot of the metrics is kept for a moment
		body, _ := r.Metrics("http.default", "X-Api-Key", key)
		return body != ""
	})
	f("/metrics", http.StatusOK, `tenant_connections{mountpoint="acme"`)
	for listener, want := range map[string]int{"http.default": http.StatusUnauthorized, "http.monitoring": http.StatusOK} {
		if _, resp := r.Metrics(listener); resp.StatusCode != want {
			t.Errorf("/metrics of %s without a key: %s", listener, resp.Status)
		}
	}
	f("/restmqtt/api/v1/publish?topic=in&client_id=web&payload=hi", http.StatusOK, `"copies":1`)
	if got := clients["acme"].Take(); string(got.Payload) != "hi" {
		t.Errorf("got %+v", got)
	}
	clients["rival"].Quiet()
	clients["default"].Quiet()
	r.Says("query SELECT COUNT(*) FROM retain_srv WHERE topic='foreign'", "2")
	f("/api/v1/session/disconnect/batch?count=9", http.StatusOK, "1 disconnected")
	r.Says("audit show", "forbidden")
}

// TestTenantKey_PredefinedIdentity: the credentials of HTTP publish are never tried in a mountpoint other than their own.
func TestTenantKey_PredefinedIdentity(t *testing.T) {
	r := e2etest.ServeWithACL(t, "topic #\n", "http_modules=[vmq_http_pub]", "http_pub.mountpoint=beta", "http_pub.mqtt_auth.mode=predefined",
		"http_pub.mqtt_auth.client_id=gate")
	for mountpoint, want := range map[string]int{"beta": http.StatusOK, "acme": http.StatusBadRequest} { // the client_id is missing
		q, _ := http.NewRequest(http.MethodPost, "http://"+r.Ready["http.default"]+"/restmqtt/api/v1/publish?topic=t&payload=x", nil)
		q.Header.Set("X-Api-Key", strings.TrimSpace(r.Command("api-key", "create", "mountpoint="+mountpoint, "scope=httppub")))
		resp, err := http.DefaultClient.Do(q)
		if err != nil {
			t.Fatal(err)
		}
		resp.Body.Close()
		if resp.StatusCode != want {
			t.Errorf("%s: status %d, want %d", mountpoint, resp.StatusCode, want)
		}
	}
}

// TestTenantKey_DeletedDuringRequest: an HTTP request that waits for an MQTT response does not get it once its key is deleted.
func TestTenantKey_DeletedDuringRequest(t *testing.T) {
	r := e2etest.ServeWithACL(t, "topic #\n", "http_modules=[vmq_http_pub]", "http_pub.max_request_timeout=30",
		"listener.tcp.acme=127.0.0.1:0", "listener.tcp.acme.mountpoint=acme")
	key := strings.TrimSpace(r.Command("api-key", "create", "mountpoint=acme", "scope=httppub"))
	device, _ := brokertest.Connect(t, r.Ready["tcp.acme"], packet.Connect{Version: mqtt.V5, ClientID: "device", CleanStart: true})
	device.Subscribe(mqtt.AtMostOnce, "ask")
	status := make(chan int, 1)
	go func() {
		defer close(status)
		q, _ := http.NewRequest(http.MethodPost, "http://"+r.Ready["http.default"]+
			"/restmqtt/api/v1/request?client_id=web&topic=ask&response_topic=answer&payload=x", nil)
		q.Header.Set("X-Api-Key", key)
		if resp, err := http.DefaultClient.Do(q); err == nil {
			resp.Body.Close()
			status <- resp.StatusCode
		}
	}()
	device.Take()
	r.Says("api-key delete key="+key, "ok")
	device.Publish(packet.Publish{Topic: "answer", Payload: []byte("secret")})
	if got := <-status; got != http.StatusUnauthorized {
		t.Errorf("status %d", got)
	}
}

// TestTenant_OperatorsAnswer: a tenant cannot make a command of the operator use up the memory. Each rule's row repeats the description.
func TestTenant_OperatorsAnswer(t *testing.T) {
	r := e2etest.ServeWithACL(t, "topic #\n", "memory_limit=256MB", "listener.tcp.acme=127.0.0.1:0", "listener.tcp.acme.mountpoint=acme")
	r.Says("tenant add mountpoint=acme", "Done")
	var rules []string
	for i := range 2000 {
		rules = append(rules, fmt.Sprintf(`{"acltype":"publishClientSend","topic":"%d","allow":true}`, i))
	}
	path := filepath.Join(t.TempDir(), "roles.json")
	text := fmt.Appendf(nil, `{"roles":[{"rolename":"r","textdescription":%q,"acls":[%s]}]}`, strings.Repeat("d", 20_000), strings.Join(rules, ","))
	if err := os.WriteFile(path, text, 0o600); err != nil {
		t.Fatal(err)
	}
	r.Says("user import type=dynamic-security mountpoint=acme path="+path, "Imported")
	for _, format := range []string{"", " --json"} {
		r.Says("role show mountpoint=acme"+format, "the size of an answer is limited")
	}
	c, _ := brokertest.Connect(t, r.Ready["tcp.acme"], packet.Connect{Version: mqtt.V5, ClientID: "c", HasSessionExpiry: true, SessionExpiry: 60})
	c.Subscribe(mqtt.AtLeastOnce, "t")
	for range 25 { // it acknowledges none, and a text table would shorten them
		c.Publish(packet.Publish{Topic: "t", QoS: mqtt.AtLeastOnce, Payload: make([]byte, 900<<10)})
	}
	r.Says("session show --client_id --payload", "the size of an answer is limited")
	r.Says("session show --client_id --payload --limit=2", "client_id")
}

// TestTenant_CertificateAuthority: a tenant's listener takes users only from a cafile that it names itself, and doctor reports a shared CA.
func TestTenant_CertificateAuthority(t *testing.T) {
	ca := certtest.NewCA(t, "authority")
	server, device := ca.Issue(t, "server", nil), ca.Issue(t, "device", nil)
	r := e2etest.Serve(t, e2etest.Quickstart, append(e2etest.AnyPort, "acl.acl_file="+e2etest.Path("conf/quickstart.acl"), "allow_anonymous=off",
		"listener.cafile="+ca.CertFile, "listener.certfile="+server.CertFile, "listener.keyfile="+server.KeyFile, "listener.require_certificate=on",
		"listener.use_identity_as_username=on", "listener.accept_certificate_identity=on",
		"listener.ssl.all=127.0.0.1:0", "listener.ssl.beta=127.0.0.1:0", "listener.ssl.beta.mountpoint=beta")...)
	expect := func(want mqtt.ReasonCode) {
		t.Helper()
		nc, err := tls.Dial("tcp", r.Ready["ssl.beta"], ca.Client(device))
		if err != nil {
			t.Fatal(err)
		}
		defer nc.Close()
		if ack := brokertest.NewClient(t, nc, mqtt.V5).Connect(packet.Connect{Version: mqtt.V5, ClientID: "c"}); ack.Code != want {
			t.Errorf("got %v, want %v", ack.Code, want)
		}
	}
	expect(mqtt.Success) // as in VerneMQ
	r.Says("tenant add mountpoint=beta", "Done")
	expect(mqtt.NotAuthorized)
	r.Says("doctor", "refuses client certificates")
	r.Says("set listener.ssl.beta.cafile="+ca.CertFile, "lost at the next restart")
	expect(mqtt.Success)
	r.Says("doctor", "shares a CA with listener.ssl.all")
	r.Command("set", "listener.ssl.all.cafile="+ca.Intermediate(t, "below").CertFile)
	r.Says("doctor", "shares a CA with listener.ssl.all")
}

// TestTenant_NameFromProxy: a tenant's listener takes the name in a PROXY header only if it says so itself, although that is the default.
func TestTenant_NameFromProxy(t *testing.T) {
	r := e2etest.Serve(t, e2etest.Quickstart, append(e2etest.AnyPort, "acl.acl_file="+e2etest.Path("conf/quickstart.acl"), "allow_anonymous=off",
		"listener.tcp.beta=127.0.0.1:0", "listener.tcp.beta.mountpoint=beta", "listener.tcp.beta.proxy_protocol=on", "listener.accept_certificate_identity=on")...)
	r.Says("tenant add mountpoint=beta", "Done")
	const header = "\r\n\r\n\x00\r\nQUIT\n\x21\x11\x00\x1b" + "\xc0\x00\x02\x01\xc0\x00\x02\x02\x00\x01\x00\x02" +
		"\x20\x00\x0c\x07\x00\x00\x00\x00" + "\x22\x00\x04door" // a verified certificate, and its common name
	for _, want := range []mqtt.ReasonCode{mqtt.NotAuthorized, mqtt.Success} {
		nc, err := net.Dial("tcp", r.Ready["tcp.beta"])
		if err != nil {
			t.Fatal(err)
		}
		c := brokertest.NewClient(t, nc, mqtt.V5)
		c.Raw([]byte(header))
		if ack := c.Connect(packet.Connect{Version: mqtt.V5, ClientID: "c"}); ack.Code != want {
			t.Errorf("got %v, want %v", ack.Code, want)
		}
		c.Close()
		r.Command("set", "listener.tcp.beta.proxy_protocol_use_cn_as_username=on")
	}
}

// TestTenant_DeleteWithProvider: the clients of a token provider would stay, without any limit.
func TestTenant_DeleteWithProvider(t *testing.T) {
	r := e2etest.ServeWithACL(t, "topic #\n", "plugins.jwt=on", "jwt.a.secret="+strings.Repeat("s", 32), "jwt.a.mountpoint=acme")
	r.Says("tenant add mountpoint=acme", "Done")
	r.Says("tenant delete mountpoint=acme --release", "jwt.a; remove them first")
	r.Says("tenant show", "acme")
}

// TestTenant_TooLittleMemory: doctor reports a memory_limit that the minimum amounts of one tenant can fill.
func TestTenant_TooLittleMemory(t *testing.T) {
	r := e2etest.ServeWithACL(t, "topic #\n", "memory_limit=255MB")
	r.Says("tenant add mountpoint=acme", "Done")
	r.Says("doctor", "raise memory_limit to 256MB")
}

// TestTenant_AnonymousClients: doctor reports each way to admit them, also for a listener that a command has started.
func TestTenant_AnonymousClients(t *testing.T) {
	r := e2etest.ServeWithACL(t, "topic #\n", "listener.tcp.beta=127.0.0.1:0", "listener.tcp.beta.mountpoint=beta",
		"listener.tcp.beta.allow_anonymous_override=on")
	r.Command("listener", "start", "address=127.0.0.2", "port=0", "--mountpoint=acme")
	r.Says("tenant add mountpoint=acme", "Done")
	r.Says("tenant add mountpoint=beta", "Done")
	r.Says("doctor", "allow_anonymous admits anybody to the tenant acme")
	r.Command("set", "allow_anonymous=off")
	r.Says("doctor", "allow_anonymous_override admits anybody to the tenant beta")
}
