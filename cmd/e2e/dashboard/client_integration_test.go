//go:build integration

package dashboard

import (
	"errors"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"

	"github.com/lunemq/lunemq/broker/brokertest"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/broker/plugins/passwd"
	"github.com/lunemq/lunemq/cmd/e2e/e2etest"
)

// TestAcceptance_DashboardClient: the dashboard publishes and subscribes with the user name and password
// that are typed in, without a WebSocket listener. Neither is stored or logged.
func TestAcceptance_DashboardClient(t *testing.T) {
	t.Parallel()
	users, err := passwd.HashLine("ann-of-the-desk:very-secret", []byte("salt of test"))
	file := filepath.Join(t.TempDir(), "passwd")
	if err == nil {
		err = os.WriteFile(file, []byte(users+"\n"), 0o600)
	}
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	settings := filepath.Join(dir, "lunemq.conf")
	text := "listener.tcp.default = 127.0.0.1:0\nlistener.http.default = 127.0.0.1:0\nacl.acl_file = " + dir + "/acl\nmin_free_disk = 300MB\n" +
		"passwd.password_file = " + file + "\ndata_dir = " + dir + "/data\nadmin.socket = " + dir + "/admin.sock\n"
	if err := errors.Join(os.WriteFile(settings, []byte(text), 0o600), os.WriteFile(dir+"/acl", []byte("topic #\n"), 0o600)); err != nil {
		t.Fatal(err)
	}
	d := e2etest.StartWith(t, dir, nil, "--conf", settings)
	if len(d.Ready) != 2 {
		t.Fatalf("other listeners than those for TCP and HTTP: %v", d.Ready)
	}
	b := e2etest.StartBrowser(t)
	b.Size(1440, 900, "light")
	b.LogIn(d, "mgmt")
	press := func(keys ...string) {
		t.Helper()
		for _, k := range keys {
			b.Do(chromedp.KeyEvent(k))
		}
	}
	press("9")
	b.Sees("main", "MQTT client")
	press(kb.Tab, "ann-of-the-desk", kb.Tab, "wrong")
	b.Keys("input[name=filter]", "lamps/#"+kb.Enter)
	b.Sees("main", "refused: bad username or password\nwrong password for user")
	b.Keys("input[name=password]", strings.Repeat(kb.Backspace, 5)+"very-secret")
	press(kb.Tab, "desk")
	b.Keys("input[name=filter]", kb.Enter)
	b.Sees("main", "Subscribed to lamps/# as desk with QoS 0.")

	nc, err := net.Dial("tcp", d.Ready["tcp.default"])
	if err != nil {
		t.Fatal(err)
	}
	defer nc.Close()
	c := brokertest.NewClient(t, nc, mqtt.V5)
	c.Connect(packet.Connect{ClientID: "lamp", CleanStart: true, HasUsername: true, Username: "ann-of-the-desk", HasPassword: true, Password: []byte("very-secret")})
	c.Subscribe(mqtt.AtLeastOnce, "lamps/#")
	b.Keys("input[name=topic]", "lamps/1")
	press(kb.Tab, `{"on":true,"serial":12345678901234567890,"last":[]}`, kb.Tab, kb.Tab, kb.Tab, kb.Enter, kb.Tab, kb.Tab, "room=7", kb.Tab, kb.Enter)
	b.Sees("main", "Published")
	b.Sees(".messages", "lamps/1", "room=7", "{\n  \"on\": true,\n  \"serial\": 12345678901234567890,\n  \"last\": []\n}")
	if p := c.Take(); p.Topic != "lamps/1" || !strings.HasPrefix(string(p.Payload), `{"on":true`) {
		t.Errorf("%+v", p)
	}
	c.Publish(packet.Publish{Topic: "lamps/" + planted, Payload: []byte{0, 0xff, 0x10}, QoS: mqtt.AtLeastOnce})
	c.Publish(packet.Publish{Topic: "lamps/2", Payload: []byte(planted), QoS: mqtt.AtLeastOnce})
	b.Sees(".messages", "00 ff 10", planted)
	checkViewLayouts(b, "client")
	b.Size(1440, 900, "light")
	b.Visit("#/sessions")
	b.Sees("main", "lamp")
	b.Counts("tbody tr", 1) // the dashboard's session ends with the view
	b.Visit("#/client")
	b.Sees("main", "The subscription to lamps/# ended when you left this view.", "Type the password again", "Subscribe again", "room=7")
	if kept := e2etest.Eval[string](b, `[...document.querySelectorAll("main input:not([type=checkbox])")].map((x) => x.value).join()`); kept != "ann-of-the-desk,,desk,lamps/1,,lamps/#" {
		t.Error("the fields say", kept)
	}
	b.Keys("input[name=password]", "very-secret")
	b.Keys("input[name=filter]", kb.Enter)
	b.Sees("main", "Subscribed to lamps/# as desk", "room=7")
	b.Keys("input[name=filter]", kb.End+kb.Backspace+"+"+kb.Enter)
	b.Sees("main", "Subscribed to lamps/+ as desk")
	c.Publish(packet.Publish{Topic: "lamps/3", Payload: []byte("after the change"), QoS: mqtt.AtLeastOnce})
	b.Sees(".messages", "after the change")
	sessions := func() int { return len(d.Admin(t, "session", "show")) - 4 } // without the table's lines
	if n := sessions(); n != 2 {
		t.Errorf("%d sessions", n)
	}

	stored := e2etest.Eval[string](b, `JSON.stringify([location.href, { ...sessionStorage }, { ...localStorage }, document.cookie])`)
	audit := strings.Join(d.Admin(t, "audit", "show"), "\n")
	for _, text := range []string{stored, audit, d.Log.String()} {
		if strings.Contains(text, "very-secret") {
			t.Error("the password is in", text)
		}
	}
	if strings.Contains(stored+audit, "ann-of-the-desk") || !strings.Contains(audit, "publish topic=lamps/1") {
		t.Error(stored, audit)
	}
	b.CheckNoErrors()
	b.Do(chromedp.Navigate("about:blank"))
	b.Until("the session ends with the page", func() bool { return sessions() == 1 })
}

// TestAcceptance_DashboardClientView: a read-only key neither publishes nor subscribes.
func TestAcceptance_DashboardClientView(t *testing.T) {
	t.Parallel()
	d := e2etest.StartProcess(t, t.TempDir(), "min_free_disk=300MB")
	b := e2etest.StartBrowser(t)
	b.LogIn(d, "view")
	b.Visit("#/client")
	b.Sees("main", "need an API key with the scope mgmt")
	b.Counts("main button, main input", 0)
	e2etest.Eval[string](b, `import("/page/api.js").then((m) => m.call(["publish", "topic=a"])).catch((e) => { globalThis.said = e.message }), ""`)
	b.Until("the broker refuses", func() bool {
		return strings.Contains(e2etest.Eval[string](b, `globalThis.said ?? ""`), "the API key is read-only")
	})
	b.CheckNoErrors()
}
