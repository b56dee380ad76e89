package scripts

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/lunemq/lunemq/broker/brokertest"
	"github.com/lunemq/lunemq/broker/brokertest/timetest"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/cmd/e2e/e2etest"
)

// decider is an endpoint written for VerneMQ. Its answer for a client named slow waits until
// release is closed.
func decider(t *testing.T, release chan struct{}) (url string, asked chan string) {
	t.Helper()
	asked = make(chan string, 1000)
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var q struct {
			ClientID string `json:"client_id"`
			Username string
			Password string
			Topic    string
			Topics   []struct{ Topic string }
		}
		if err := json.NewDecoder(r.Body).Decode(&q); err != nil {
			t.Error(err)
		}
		name := strings.TrimSuffix(r.Header.Get("vernemq-hook"), "_m5")
		asked <- name + " " + q.ClientID
		switch {
		case name == "auth_on_register" && strings.HasPrefix(q.ClientID, "slow"):
			select {
			case <-release:
			case <-r.Context().Done():
				asked <- "given up " + q.ClientID
			}
		case name == "auth_on_register" && q.Password == "later":
			_, _ = io.WriteString(w, `{"result":{"error":"too many","reason_code":"server_busy"}}`)
			return
		case name == "auth_on_register" && q.Password != "secret":
			_, _ = io.WriteString(w, `{"result":{"error":"not_allowed"}}`)
			return
		case name == "auth_on_publish" && q.Topic == "in":
			_, _ = io.WriteString(w, `{"result":"ok","modifiers":{"topic":"out","payload":"SEk="}}`)
			return
		case name == "auth_on_publish" && q.Topic == "no":
			_, _ = io.WriteString(w, `{"result":{"error":"not_allowed"}}`)
			return
		case name == "auth_on_subscribe" && q.Topics[0].Topic == "wanted":
			_, _ = io.WriteString(w, `{"result":"ok","topics":[{"topic":"out","qos":1}]}`)
			return
		}
		_, _ = io.WriteString(w, `{"result":"ok"}`)
	}))
	t.Cleanup(s.Close)
	return s.URL, asked
}

// webhooked starts a broker in which only an endpoint decides. It is configured with VerneMQ's
// keys.
func webhooked(t *testing.T, url string, more ...string) *e2etest.Server {
	t.Helper()
	lines := append([]string{"listener.tcp.default = 127.0.0.1:0", "plugins.vmq_passwd = off", "plugins.vmq_acl = off", "persistence.engine = memory", "plugins.vmq_webhooks = on"}, more...)
	for i, h := range []string{"auth_on_register", "auth_on_publish", "auth_on_subscribe", "auth_on_register_m5", "auth_on_publish_m5", "auth_on_subscribe_m5"} {
		lines = append(lines, fmt.Sprintf("vmq_webhooks.webhook%d.hook = %s", i, h), fmt.Sprintf("vmq_webhooks.webhook%d.endpoint = %s", i, url))
	}
	file := filepath.Join(t.TempDir(), "vernemq.conf")
	if err := os.WriteFile(file, []byte(strings.Join(lines, "\n")), 0o600); err != nil {
		t.Fatal(err)
	}
	return e2etest.Serve(t, file)
}

// login returns a CONNECT with a password.
func login(v mqtt.Version, id, password string) packet.Connect {
	return packet.Connect{Version: v, ClientID: id, CleanStart: true, HasUsername: true, Username: "ann", HasPassword: true, Password: []byte(password)}
}

// TestWebhooks: an endpoint decides whether clients may connect, publish and subscribe, and changes
// their requests, with MQTT 3.1.1 and 5.0.
func TestWebhooks(t *testing.T) {
	url, _ := decider(t, nil)
	r := webhooked(t, url)
	for _, v := range []mqtt.Version{mqtt.V311, mqtt.V5} {
		refused, busy := mqtt.NotAuthorized, mqtt.ServerUnavailable // return codes 5 and 3
		if v == mqtt.V5 {
			refused, busy = mqtt.BadUserNameOrPassword, mqtt.ServerBusy
		}
		if got := r.Connect(login(v, "x", "wrong")); got != refused {
			t.Errorf("version %d, wrong password: %d", v, got)
		}
		if got := r.Connect(login(v, "x", "later")); got != busy {
			t.Errorf("version %d, a reason code of the endpoint's: %d", v, got)
		}
		c := r.Client(login(v, "ann", "secret"))
		c.Subscribe(mqtt.AtLeastOnce, "wanted")
		c.Publish(packet.Publish{QoS: 1, Topic: "in", Payload: []byte("hi")})
		if p := c.Take(); p.Topic != "out" || string(p.Payload) != "HI" {
			t.Errorf("version %d: got %s %s", v, p.Topic, p.Payload)
		}
		if v == mqtt.V5 {
			if code := c.Publish(packet.Publish{QoS: 1, Topic: "no"}); code != mqtt.NotAuthorized {
				t.Errorf("got %s", code)
			}
		}
	}
	r.Says("explain publish client-id=ann topic=in", "undecided", "calls "+url)
	r.Says("explain publish client-id=ann topic=no --live", "refused", "not_allowed", url)
	r.Says("webhooks show", "| auth_on_publish_m5 ", url, "| true ", "| 5000 ", "| up ")
	r.Says("metrics show webhooks_auth_on_register_requests webhooks_auth_on_subscribe_m5_errors", "webhooks_auth_on_register_requests = 3", "webhooks_auth_on_subscribe_m5_errors = 0")
	r.Says("doctor", "webhooks at ", "responded in")
}

// TestWebhooks_Slow: a client that waits for an endpoint delays no other client. The broker stops
// waiting when the client disconnects.
func TestWebhooks_Slow(t *testing.T) {
	release := make(chan struct{})
	url, asked := decider(t, release)
	r := webhooked(t, url)
	var slow []*brokertest.Client
	for i := range 20 { // more than there are loops
		c := brokertest.NewClient(t, r.Dial(), mqtt.V5)
		hello := login(mqtt.V5, fmt.Sprint("slow", i), "secret")
		c.Send(&hello)
		slow = append(slow, c)
	}
	for range 20 {
		<-asked
	}
	for i := range 20 {
		if got := r.Connect(login(mqtt.V5, fmt.Sprint("quick", i), "secret")); got != mqtt.Success {
			t.Errorf("got %s", got)
		}
		<-asked
	}
	slow[0].Close()
	if got := <-asked; got != "given up slow0" {
		t.Errorf("got %s", got)
	}
	brokertest.Eventually(t, func() bool {
		return strings.Contains(r.Command("webhooks", "show"), "auth_on_register_m5") && r.Metric("webhook_cancelled") == "1"
	})
	close(release)
	for _, c := range slow[1:] {
		if ack := brokertest.Next[*packet.Connack](c); ack.Code != mqtt.Success {
			t.Error(ack.Code)
		}
	}
}

// TestWebhooks_Persist: webhooks that were registered or deregistered with --persist stay so after
// a restart.
func TestWebhooks_Persist(t *testing.T) {
	file := filepath.Join(t.TempDir(), "lunemq.conf")
	if err := os.WriteFile(file, []byte("listener.tcp.default = 127.0.0.1:0\nplugins.passwd = off\nplugins.acl = off\npersistence.engine = memory\nplugins.webhooks = on\n"+
		"webhooks.a.hook = on_publish\nwebhooks.a.endpoint = http://127.0.0.1:9/a\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	data := "data_dir=" + t.TempDir()
	r := e2etest.Serve(t, file, data)
	r.Says("webhooks register hook=on_publish endpoint=http://u:hunter2@127.0.0.1:9/b --persist --response_timeout=70 --base64payload=false", "saved as webhooks.z_registered_001")
	r.Says("webhooks register hook=on_publish endpoint=http://127.0.0.1:9/c", "Done")
	r.Says("webhooks register hook=on_publish endpoint=http://127.0.0.1:9/a", "already_registered")
	r.Says("webhooks register hook=on_nothing endpoint=http://127.0.0.1:9/a", "unknown hook on_nothing", "on_client_gone")
	r.Says("webhooks register hook=on_publish endpoint=ftp://127.0.0.1", "is not a valid endpoint URL")
	r.Says("webhooks deregister hook=on_publish endpoint=http://127.0.0.1:9/a --persist", "remove it from the configuration file")
	shown := func(want ...string) {
		t.Helper()
		got := r.Command("webhooks", "show") + r.Command("audit", "show") + r.Command("config", "show") + r.Log.String()
		if strings.Contains(got, "hunter2") {
			t.Error("the password of an endpoint shows")
		}
		for _, path := range []string{"a", "b", "c"} {
			there := strings.Contains(r.Command("webhooks", "show"), ":9/"+path+" ")
			if want := strings.Contains(fmt.Sprint(want), path); there != want {
				t.Errorf("%s: shown %v, want %v", path, there, want)
			}
		}
	}
	shown("b", "c")
	r.End(0)

	r = e2etest.Serve(t, file, data)
	shown("a", "b")
	r.Says("webhooks show", "| false ", "| 70 ")
	r.Says("webhooks deregister hook=on_publish endpoint=http://u:hunter2@127.0.0.1:9/b --persist", "Done")
	shown("a")
	r.Says("webhooks deregister hook=on_publish endpoint=http://127.0.0.1:9/b", "not_found")
	r.End(0)

	r = e2etest.Serve(t, file, data)
	shown("a")
}

// TestWebhooks_PersistLater: a webhook that was registered or removed until a restart can be made
// permanent later. A warning says so if the plugin is not switched on permanently.
func TestWebhooks_PersistLater(t *testing.T) {
	file := filepath.Join(t.TempDir(), "lunemq.conf")
	if err := os.WriteFile(file, []byte("listener.tcp.default = 127.0.0.1:0\nplugins.passwd = off\nplugins.acl = off\npersistence.engine = memory\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	data := "data_dir=" + t.TempDir()
	r := e2etest.Serve(t, file, data)
	const a = "hook=on_publish endpoint=http://127.0.0.1:9/a"
	r.Says("plugin enable --name=webhooks", "Done")
	r.Says("webhooks register "+a+" --persist", "plugin enable --name=webhooks --persist")
	r.Says("plugin enable --name=webhooks", "already_enabled")
	r.Says("plugin enable --name=webhooks --persist", "Done")
	r.Says("plugin enable --name=webhooks --persist", "already_enabled")
	r.End(0)

	r = e2etest.Serve(t, file, data)
	r.Says("webhooks show", ":9/a ")
	r.Says("webhooks deregister "+a, "Done")
	r.Says("webhooks deregister "+a+" --persist", "Done")
	r.Says("webhooks deregister "+a+" --persist", "not_found")
	r.End(0)

	r = e2etest.Serve(t, file, data)
	if got := r.Command("webhooks", "show"); strings.Contains(got, ":9/a") {
		t.Error(got)
	}
}

// TestWebhooks_Off: switching the plugin off does not wait for an endpoint that is slow to accept
// the last notifications. Registered webhooks exist again when it is switched on.
func TestWebhooks_Off(t *testing.T) {
	// A command that waits takes at least this long every time, so one faster attempt is proof.
	const drainTimeout = 2 * time.Second
	if !timetest.Until(time.Minute, func() bool { return switchOffAndOn(t) < drainTimeout }) {
		t.Error("plugin disable waits for the endpoint")
	}
}

// switchOffAndOn returns how long it takes to disable the plugin while an endpoint hangs.
func switchOffAndOn(t *testing.T) time.Duration {
	heard := make(chan struct{}, 1)
	s := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		_, _ = io.Copy(io.Discard, r.Body) // else nobody notices that the broker gives up
		heard <- struct{}{}
		<-r.Context().Done()
	}))
	t.Cleanup(s.Close)
	r := webhooked(t, s.URL)
	r.Says("webhooks register hook=on_config_change endpoint="+s.URL, "Done")
	r.Says("set max_inflight_messages=21", "Done")
	<-heard
	began := time.Now()
	r.Says("plugin disable --name=webhooks", "Done")
	took := time.Since(began)
	r.Says("plugin enable --name=webhooks", "Done")
	r.Says("webhooks show", "| on_config_change ")
	return took
}

// TestWebhooks_OneVersion: a deciding webhook for one protocol version does not apply to clients of the other. The
// command that causes this, the log and doctor say so, unless no listener accepts these clients.
func TestWebhooks_OneVersion(t *testing.T) {
	serve := func(versions string) *e2etest.Server {
		file := filepath.Join(t.TempDir(), "lunemq.conf")
		text := "listener.tcp.default = 127.0.0.1:0\nlistener.tcp.default.allowed_protocol_versions = " + versions +
			"\nplugins.passwd = off\nplugins.acl = off\nplugins.webhooks = on\npersistence.engine = memory\n"
		if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		return e2etest.Serve(t, file, "data_dir="+t.TempDir())
	}
	const endpoint, warning = " endpoint=http://127.0.0.1:9/", "no webhook checks"
	quiet := func(r *e2etest.Server, command string) {
		t.Helper()
		if got := r.Command(e2etest.Split(command)...); strings.Contains(got, warning) {
			t.Errorf("%s: %s", command, got)
		}
	}

	r := serve("3,4,5")
	r.Says("webhooks register hook=auth_on_publish"+endpoint, "Done", warning+" MQTT 5.0 clients", "auth_on_publish_m5")
	r.Says("doctor", warning+" MQTT 5.0 clients")
	r.Logged("has=auth_on_publish lacks=auth_on_publish_m5")
	quiet(r, "webhooks register hook=on_client_gone"+endpoint)
	quiet(r, "webhooks register hook=auth_on_publish_m5"+endpoint)
	quiet(r, "doctor")
	r.Says("webhooks deregister hook=auth_on_publish"+endpoint, "Done", warning+" MQTT 3.1 and 3.1.1 clients")
	r.Says("webhooks register --persist hook=on_deliver"+endpoint, "webhooks.z_registered_001", "on_deliver_m5")
	r.End(0)

	r = serve("3,4")
	quiet(r, "webhooks register hook=auth_on_publish"+endpoint)
	quiet(r, "doctor")
}
