//go:build integration

package dashboard

import (
	"io"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"os/exec"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/chromedp/chromedp"

	"github.com/lunemq/lunemq/broker/brokertest"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/cmd/e2e/e2etest"
)

const ssoButton = "Log in with single sign-on"

// logOut returns when the login form is shown.
func logOut(b *e2etest.Browser) {
	b.T.Helper()
	e2etest.Eval[string](b, `location.hash = "#/leave"`)
	b.Do(chromedp.WaitVisible(chromedp.CSS("#key")))
}

// signOn logs a user in with a new browser, and returns it with its key.
func signOn(t *testing.T, url, user string) (*e2etest.Browser, string) {
	t.Helper()
	b := e2etest.StartBrowser(t)
	b.Size(1440, 900, "light")
	b.Do(chromedp.Navigate(url))
	b.Button(ssoButton)
	b.Fill("input[name=user]", user)
	b.Button("Sign in")
	b.Do(chromedp.WaitReady(chromedp.CSS("#nav .leave, #key")))
	return b, e2etest.Eval[string](b, `sessionStorage.getItem("lunemq-key") ?? ""`)
}

// askAllNodes checks the status of a command on each node, and returns the answers.
func askAllNodes(t *testing.T, x *e2etest.Cluster, key, command string, want int) (answers string) {
	t.Helper()
	for _, node := range x.Nodes[1:4] {
		response, err := http.Post("http://"+key+"@"+node.Ready["http.default"]+"/api/v1/"+command, "", nil)
		if err != nil {
			t.Fatal(err)
		}
		body, _ := io.ReadAll(response.Body)
		response.Body.Close()
		if response.StatusCode != want {
			t.Errorf("%s: status %d, want %d: %s", command, response.StatusCode, want, body)
		}
		answers += string(body)
	}
	return answers
}

// TestAcceptance_SingleSignOn logs in at npm's oidc-provider, through a load balancer. Node 1 starts each login, node 2 finishes it,
// and other requests go to all nodes in turn.
func TestAcceptance_SingleSignOn(t *testing.T) {
	t.Parallel()
	x, port := e2etest.NewCluster(t), e2etest.FreePort(t)
	var turn atomic.Int64
	balancer := httptest.NewServer(&httputil.ReverseProxy{Rewrite: func(r *httputil.ProxyRequest) {
		node := map[string]int64{"/sso/start": 1, "/sso/finish": 2}[r.In.URL.Path]
		if node == 0 {
			node = 1 + turn.Add(1)%3
		}
		r.Out.URL.Scheme, r.Out.URL.Host = "http", x.Nodes[node].Ready["http.default"]
	}})
	t.Cleanup(balancer.Close)
	url, log := balancer.URL+"/", new(brokertest.Output)
	provider := exec.Command(e2etest.Tool(t, "node"), e2etest.Path("packaging/dashboard/oidc-provider.js"), port, url)
	e2etest.Background(t, provider, log)
	x.Set = strings.Fields("oidc.issuer=http://127.0.0.1:" + port + " oidc.dashboard_url=" + url + ` oidc.client_id=lunemq oidc.client_secret=demo-secret
		oidc.role.admins=mqtt-admins oidc.role.admins.scope=mgmt oidc.role.viewers=staff oidc.role.acme=acme oidc.role.acme.mountpoint=acme
		oidc.role.acme.scope=mgmt listener.tcp.acme=127.0.0.9:0 listener.tcp.acme.mountpoint=acme`)
	x.Start(1, 2, 3)
	x.AwaitConverged()
	e2etest.AwaitOutput(t, log, "listening")
	x.Nodes[3].Admin(t, "script", "deploy", "path=a.lua", "source=log.info('confidential')\n"+refusing("old"))
	x.Nodes[1].Admin(t, "script", "deploy", "path=a.lua", "source="+refusing("new"), "--all")

	t.Run("administrator", func(t *testing.T) {
		b, key := signOn(t, url+"#/script?name=a.lua", "alice")
		const versions = `[aria-label="Versions"] tbody tr`
		b.Sees(versions+":first-child", "all", "current")
		b.Sees(versions+":last-child", x.Name(3))
		old := strings.TrimSpace(b.Text(versions + ":last-child > :first-child"))
		x.Nodes[1].Admin(t, "script", "rollback", "path=a.lua", "version="+old)
		b.Sees(`[aria-label="Versions"]`, "current on "+x.Name(1))
		b.Screenshot("sso-versions")
		askAllNodes(t, x, key, "set?retry_interval=31", http.StatusOK)
		b.Visit("#/access/audit?find=retry_interval")
		b.Sees("main", "sso:alice@example.com", x.Name(1), x.Name(2), x.Name(3))
		b.Visit("#/log?find=confidential")
		b.Sees("main table", "confidential")
		logOut(b)
		askAllNodes(t, x, key, "node/show", http.StatusUnauthorized)
		b.CheckNoErrors()
	})
	t.Run("read-only", func(t *testing.T) {
		b, key := signOn(t, url+"#/log", "bob")
		b.Sees("main", "do not see the lines of scripts")
		askAllNodes(t, x, key, "set?retry_interval=32", http.StatusForbidden)
		if lines := askAllNodes(t, x, key, "log/tail?--limit=0&--no-scripts=false", http.StatusOK); strings.Contains(lines, "confidential") ||
			!strings.Contains(lines, "sso:bob") || strings.Contains(lines, key) {
			t.Errorf("the log for a read-only login: %s", lines)
		}
	})
	t.Run("tenant", func(t *testing.T) {
		x.Connect(1, packet.Connect{ClientID: "foreign"})
		c, _ := brokertest.Connect(t, x.Nodes[1].Ready["tcp.acme"], packet.Connect{Version: mqtt.V5, ClientID: "meter"})
		c.Publish(packet.Publish{Topic: "boiler", QoS: 1, Retain: true, Payload: []byte("71")})
		c.Subscribe(mqtt.AtMostOnce, "orders/#")
		b, key := signOn(t, url, "carol")
		b.Sees("#state", "Tenant acme")
		for view, want := range map[string]string{"sessions": "meter", "session?client=meter": "orders/#", "subscriptions": "orders/#",
			"retained": "boiler", "topics": "boiler", "queues": "Queues", "disconnects": "disconnects", "configuration": "meter"} {
			b.Visit("#/" + view)
			b.Sees("main", want)
			if text := b.Text("body"); strings.Contains(text, "foreign") || strings.Contains(text, "Configuration") {
				t.Errorf("%s shows %s", view, text)
			}
		}
		b.Screenshot("sso-tenant")
		if refused, _ := x.Admin(1, "audit", "show", "--search=forbidden"); strings.Contains(refused, "carol") {
			t.Errorf("the views ask for what a tenant may not see:\n%s", refused)
		}
		askAllNodes(t, x, key, "config/show", http.StatusForbidden)
		b.CheckNoErrors()
	})
	t.Run("unmapped", func(t *testing.T) {
		b, _ := signOn(t, url, "mallory")
		b.Sees("main", "mallory@example.com has no role", ssoButton)
		b.Screenshot("sso-refused")
		b.Do(chromedp.Navigate(url + "?code=planted&state=planted"))
		b.Sees("main", "not started in this browser tab")
	})
	t.Run("expiry, and provider down", func(t *testing.T) {
		x.Nodes[2].Admin(t, "set", "oidc.login_lifetime=2")
		b, _ := signOn(t, url, "alice")
		b.Sees("main", "has expired")
		_ = provider.Process.Kill()
		b.Button(ssoButton)
		b.Sees("main", "provider is unavailable")
		b.EnterKey(x.Nodes[1].Admin(t, "api-key", "create")[0])
		b.Do(chromedp.WaitVisible(chromedp.CSS("#nav .leave")))
	})
}
