//go:build integration

package dashboard

import (
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"

	"github.com/lunemq/lunemq/broker/brokertest"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/cmd/e2e/e2etest"
)

// planted is what a client calls itself, and a topic: as markup it would run.
const planted = `<img src=x onerror="document.title='owned'">`

// populate has clients of all kinds do something until the test ends.
func populate(t *testing.T, d *e2etest.Process) {
	t.Helper()
	var last net.Conn
	connect := func(id string) *brokertest.Client {
		nc, err := net.Dial("tcp", d.Ready["tcp.default"])
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = nc.Close() })
		last = nc
		c := brokertest.NewClient(t, nc, mqtt.V5)
		c.Send(&packet.Connect{Version: mqtt.V5, CleanStart: true, ClientID: id, Username: "ann", HasUsername: true, SessionExpiry: 3600, HasSessionExpiry: true})
		brokertest.Next[*packet.Connack](c)
		return c
	}
	for i := range 30 {
		connect(fmt.Sprintf("sensor-%02d", i)).Subscribe(mqtt.AtMostOnce, "commands/#")
	}
	away := connect("meter-away")
	away.Subscribe(mqtt.AtLeastOnce, "readings/#")
	away.Close()
	evil := connect(planted)
	evil.Subscribe(mqtt.AtLeastOnce, planted+"/#")
	busy := connect("busy")
	for i := range 40 {
		busy.Publish(packet.Publish{Topic: fmt.Sprintf("readings/%d", i), Payload: []byte(`{"watts": 230}`), QoS: mqtt.AtLeastOnce, Retain: i < 20})
	}
	busy.Publish(packet.Publish{Topic: planted, Payload: []byte(planted), QoS: mqtt.AtLeastOnce, Retain: true})
	stop := make(chan struct{})
	t.Cleanup(func() { close(stop) })
	go func() {
		for i := 0; ; i++ {
			select {
			case <-stop:
				return
			case <-time.After(20 * time.Millisecond):
			}
			p := &packet.Publish{Topic: "commands/all", Payload: []byte(strings.Repeat("x", 40+i%60))}
			if _, err := last.Write(p.Append(nil, mqtt.V5)); err != nil {
				return // the broker was killed
			}
		}
	}()
}

// TestIntegration_Dashboard does with the dashboard what operators do.
func TestIntegration_Dashboard(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	if err := os.MkdirAll(filepath.Join(dir, "lua"), 0o700); err != nil {
		t.Fatal(err)
	}
	script := filepath.Join(dir, "lua", "first.lua")
	if err := os.WriteFile(script, []byte(refusing("secret")), 0o600); err != nil {
		t.Fatal(err)
	}
	d := e2etest.StartProcess(t, dir, calm()...)
	populate(t, d)
	b := e2etest.StartBrowser(t)
	b.Size(1440, 900, "light")
	address := "http://" + d.Ready["http.default"]
	b.Do(chromedp.Navigate(address + "/"))
	b.Sees("main", "API key")
	b.EnterKey("wrong")
	b.Sees("main", "invalid")
	b.Screenshot("login")
	b.EnterKey(d.Admin(t, "api-key", "create", "mountpoint=acme")[0])
	b.Sees("#state", "Tenant acme")
	logOut(b)
	b.EnterKey(d.Admin(t, "api-key", "create")[0])
	b.Sees("#state", "lunemq@127.0.0.1 is running")
	b.Sees("main", "No active alarms", "connected", "Commit latency")
	at := e2etest.Eval[string](b, "location.href")
	if strings.Contains(at, "key") {
		t.Error("the address is", at)
	}
	checkLists(b)
	checkTraces(b)
	checkKeyboard(b)
	checkLayouts(b)
	checkHistory(b, address)
	b.CheckNoErrors()
}

// checkHistory: the charts of a newly opened dashboard show earlier samples.
func checkHistory(b *e2etest.Browser, address string) {
	b.T.Helper()
	b.Until("the broker has a history", func() bool {
		return e2etest.Eval[int](b, `import("/page/api.js").then((m) => m.rows(["metrics", "history"])).then((rows) => rows.length)`) >= 2
	})
	b.Do(chromedp.Navigate(address + "/page/icon.svg"))
	b.Do(chromedp.Navigate(address + "/"))
	b.Sees("main", "No active alarms")
	e2etest.Eval[int](b, `import("/page/samples.js").then((m) => { globalThis.past = m.history; }), 0`)
	b.Until("the charts have a past", func() bool {
		return e2etest.Eval[bool](b, `globalThis.past !== undefined && [...past.nodes.values()].some((list) => list.length > 2 && list[0].at < performance.timeOrigin - 5000)`)
	})
	b.Screenshot("past")
}

// TestAcceptance_DashboardView: with a read-only key the dashboard has no buttons. Without a key it shows
// statistics. It reports a broker that does not answer.
func TestAcceptance_DashboardView(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	if err := errors.Join(os.MkdirAll(filepath.Join(dir, "lua"), 0o700), os.WriteFile(filepath.Join(dir, "lua", "first.lua"), []byte(refusing("secret")), 0o600)); err != nil {
		t.Fatal(err)
	}
	d := e2etest.StartProcess(t, dir, calm()...)
	populate(t, d)
	b := e2etest.StartBrowser(t)
	b.Size(1440, 900, "dark")
	b.Do(chromedp.Navigate("http://" + d.Ready["http.default"] + "/status"))
	b.Sees("main", "lunemq@127.0.0.1, version", "Retained messages\n21", "running")
	b.Screenshot("status")
	checkCharts(b)
	b.Click("main a")
	b.EnterKey(d.Admin(t, "api-key", "create", "scope=view")[0])
	b.Sees("main", "No active alarms")
	for view, want := range map[string]string{"sessions": "sensor-29", "queues": "meter-away", "retained": "readings/1", "scripts": "first.lua", "listeners": "MQTT",
		"subscriptions": "sensor-29", "client": "scope mgmt", "configuration": "data_dir", "trace": "Enter starts", "script?name=first.lua": "auth_on_publish_m5", "session?client=meter-away": "readings/#"} {
		b.Visit("#/" + view)
		b.Sees("main", want)
		if n := e2etest.Eval[int](b, `document.querySelectorAll("main button").length`); n > 0 {
			t.Errorf("%s has %d buttons", view, n)
		}
	}
	b.Visit("#/trace?client-id=busy")
	b.Keys("input[name=client-id]", kb.Enter)
	b.Sees(".trace", "RECV PUBLISH")
	b.Visit("#/sessions")
	b.Sees("main", "sensor-29")
	d.Kill()
	b.Sees("#state", "No response since")
	b.Sees("main", "The broker is not responding. What is shown is from", "sensor-29")
	b.Screenshot("lost")
	b.CheckNoErrors()
}

// checkCharts: three nodes add up that answer at different moments with metrics up to a second old, also while only
// their past is known.
func checkCharts(b *e2etest.Browser) {
	b.T.Helper()
	e2etest.Eval[int](b, `import("/page/history.js").then(({ History }) => {
		const h = new History();
		for (const [node, late] of [["a", 0], ["b", 700], ["c", 1400]]) {
			const past = Array.from({ length: 40 }, (_, i) => ({ at: 1e6 + late + 10000 * i, values: { clients: 20, sent: 100 * i, system_wallclock: 1e6 + late + 10000 * i } }));
			for (let at = 1e6 + 390000 + late + 500, i = 0; at < 1e6 + 450000; at += 2000) {
				const age = (i++ * 370) % 1000; // of the metrics
				h.add(node, at, { clients: 20, sent: (at - age - 1e6 - late) / 100, system_wallclock: at - age });
			}
			h.precede(node, past);
		}
		const slots = [60000, 300000].flatMap((span) => h.slots(1e6 + 448000 - span, 1e6 + 448000, 120));
		globalThis.sums = JSON.stringify([...new Set(slots.flatMap((s) => [s.gauge("clients"), Math.round(s.rate("sent"))]))]);
	}), 0`)
	b.Until("three nodes are added up", func() bool { return e2etest.Eval[bool](b, `globalThis.sums !== undefined`) })
	if got := e2etest.Eval[string](b, "sums"); got != "[60,30]" {
		b.T.Error("clients and messages per second:", got)
	}
}

// TestAcceptance_DashboardCluster: the dashboard shows all nodes, and deploys to them.
func TestAcceptance_DashboardCluster(t *testing.T) {
	t.Parallel()
	x := e2etest.StartCluster(t)
	populate(t, x.Nodes[2])
	b := e2etest.StartBrowser(t)
	b.Size(1440, 900, "light")
	b.Do(chromedp.Navigate("http://" + x.Nodes[1].Ready["http.default"]))
	b.EnterKey(x.Nodes[1].Admin(t, "api-key", "create")[0])
	b.Sees("#state", "3 of 3 nodes running")
	b.Sees("main", x.Name(1), x.Name(2), x.Name(3), "all nodes")
	b.Visit("#/sessions")
	b.Sees("main", "sensor-29", x.Name(2))
	b.Visit("#/subscriptions?topic=commands/all")
	b.Sees("tbody", "sensor-29", x.Name(2))
	b.Visit("#/listeners")
	b.Sees("main", "127.0.0.1", x.Name(3))
	b.Visit("#/script")
	b.Keys("input[name=path]", "all.lua")
	b.Button("Deploy")
	b.Sees("dialog", "Deploy all.lua?", "All nodes")
	b.Keys("dialog button.first", kb.Enter)
	b.Sees("main", "auth_on_publish_m5", x.Name(3))
	x.Nodes[3].Admin(t, "script", "deploy", "path=all.lua", "source="+refusing("else"))
	b.Visit("#/scripts")
	b.Sees("main", "all.lua", "differs between nodes")
	b.Screenshot("differs")
	x.Kill(3)
	b.Sees("#state", "2 of 3 nodes running")
	b.Visit("#/")
	b.Sees("main", "no answer", "node down")
	b.Screenshot("cluster")
	b.CheckNoErrors()
}

// checkKeyboard goes to a session and back without a pointer.
func checkKeyboard(b *e2etest.Browser) {
	b.Visit("#/")
	b.Sees("main", "Commit latency")
	press := func(keys ...string) {
		for _, k := range keys {
			b.Do(chromedp.KeyEvent(k))
		}
	}
	for key, title := range map[string]string{"9": "MQTT client", "0": "Configuration", "4": "Subscriptions"} {
		press(key)
		b.Sees("main h2", title)
	}
	press("2")
	b.Sees("main h2", "Sessions")
	press("/", "b", "u", "s", "y")
	b.Counts("tbody tr", 1)
	press(kb.Tab, kb.Tab, kb.Tab, kb.Enter)
	b.Sees("main h2", "busy")
	if shown := e2etest.Eval[string](b, "getComputedStyle(document.activeElement).outlineStyle"); shown == "" {
		b.T.Error("nothing has the focus")
	}
}

// refusing is a script that refuses topics below one.
func refusing(topic string) string {
	return fmt.Sprintf("local function check(m)\n  if m.topic:match(\"^%s/\") then return false end\nend\nhooks = { auth_on_publish = check, auth_on_publish_m5 = check }\n", topic)
}

// checkLists looks at sessions, queues, retained messages and listeners.
func checkLists(b *e2etest.Browser) {
	b.Visit("#/sessions")
	b.Sees("main", "sensor-00", "sensor-29", planted)
	b.Keys("input[type=search]", "AWAY")
	b.Sees("tbody", "meter-away", "offline")
	b.Counts("tbody tr", 1)
	b.Visit("#/queues")
	b.Sees("tbody", "meter-away", "40")
	b.Click("tbody a")
	b.Sees("main", "persistent", "readings/#", "readings/39", `{"watts": 230}`)
	b.Screenshot("session")
	if e2etest.Eval[bool](b, `[...document.querySelectorAll("main button")].some((x) => x.textContent === "Disconnect" && !x.hidden)`) {
		b.T.Error("the page offers to disconnect a client that is offline")
	}
	b.Button("Drop messages")
	b.Sees("dialog", "40 messages with 560 bytes would be dropped.")
	b.Screenshot("dialog")
	b.Keys("dialog button.first", kb.Enter)
	b.Sees("main", "None.")
	b.Visit("#/retained")
	b.Sees("main", "readings/19", planted)
	b.Screenshot("retained")
	b.Keys("input[type=search]", "readings/+")
	const first = `[aria-label="Delete readings/0"]`
	b.Click(first)
	b.Keys("dialog button.first", kb.Enter)
	b.Do(chromedp.WaitNotPresent(chromedp.CSS(first)))
	b.Visit("#/listeners")
	b.Sees("main", "MQTT", "HTTP", "running", "3.1.1")
	if title := e2etest.Eval[string](b, "document.title"); title == "owned" || e2etest.Eval[int](b, `document.querySelectorAll("main img").length`) > 0 {
		b.T.Error("a client's name ran as markup")
	}
}

// TestAcceptance_DashboardTrace: the dashboard's trace shows a client on all nodes, and reports nodes
// that do not answer, with the reason.
func TestAcceptance_DashboardTrace(t *testing.T) {
	t.Parallel()
	x := e2etest.StartCluster(t)
	key, err := x.Admin(1, "api-key", "create")
	if err != nil {
		t.Fatal(err, key)
	}
	b := e2etest.StartBrowser(t)
	b.Do(chromedp.Navigate("http://" + x.Nodes[1].Ready["http.default"] + "/"))
	b.EnterKey(key)
	b.Sees("main", x.Name(3))
	b.Visit("#/trace?client-id=roamer")
	b.Keys("input[name=client-id]", kb.Enter)
	b.Sees("main", "Tracing on 3 nodes. No events yet")
	for i := 1; i <= 3; i++ {
		c, _ := x.Connect(i, packet.Connect{ClientID: "roamer", CleanStart: true})
		c.Publish(packet.Publish{Topic: "a", QoS: mqtt.AtLeastOnce})
		c.Close()
		b.Sees(".trace", x.Name(i)+" ", "RECV PUBLISH")
	}
	b.Sees(".trace .warn", "CLOSED")
	x.Kill(3)
	b.Sees(".trace", x.Name(3)+": no answer")
	if out, _ := x.Admin(2, "trace", "stop_all"); strings.Count(out, "1 traces stopped") != 2 { // it fails, as a node is missing
		t.Error(out)
	}
	b.Sees(".trace", x.Name(2)+": trace stopped by trace stop_all")
	if text := b.Text(".trace"); strings.Contains(text, "^C") {
		t.Error("the page speaks of keys that it does not have:\n", text)
	}
	b.Screenshot("trace-cluster")
	b.CheckNoErrors()
}

// checkTraces follows a topic.
func checkTraces(b *e2etest.Browser) {
	b.Visit("#/trace?topic=commands/all")
	b.Keys("input[name=client-id]", "busy"+kb.Enter)
	b.Sees(".trace", "PUBLISH", "commands/all")
	b.Screenshot("trace")
	b.Button("Stop")
	b.Sees("main", "Ended.")
}

// awaitView waits until the view has loaded.
func awaitView(b *e2etest.Browser) {
	b.T.Helper()
	b.Until("the view has loaded", func() bool {
		text := b.Text("main")
		return text != "" && !strings.Contains(text, "Loading …")
	})
}

// checkLayouts opens each view in several sizes and colour schemes, and fails if it overflows the window.
func checkLayouts(b *e2etest.Browser) {
	views := []string{"", "sessions", "queues", "subscriptions", "retained", "scripts", "listeners", "trace", "client", "configuration", "script?name=first.lua", "session?client=busy&mountpoint="}
	for _, s := range []struct {
		width, height int64
		colours       string
	}{{360, 740, "dark"}, {3840, 2160, "light"}, {1440, 900, "dark"}} {
		b.Size(s.width, s.height, s.colours)
		for _, view := range views {
			b.Visit("#/" + view)
			awaitView(b)
			if wide := e2etest.Eval[int64](b, "document.documentElement.scrollWidth"); wide > s.width {
				b.T.Errorf("%s at %d pixels is %d wide", view, s.width, wide)
			}
			name, _, _ := strings.Cut(view, "?")
			b.Screenshot(fmt.Sprintf("%d-%s", s.width, name))
		}
	}
}
