//go:build integration

package dashboard

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/chromedp/chromedp"

	"github.com/lunemq/lunemq/broker/brokertest"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/cmd/e2e/e2etest"
)

// checkSizes fails if the view overflows a desktop or phone window, in either colour scheme.
func checkSizes(b *e2etest.Browser, name string) {
	b.T.Helper()
	for _, width := range []int64{1440, 390} {
		for _, colours := range []string{"light", "dark"} {
			b.Size(width, 900, colours)
			if wide := e2etest.Eval[int64](b, "document.documentElement.scrollWidth"); wide > width {
				b.T.Errorf("%s at %d pixels is %d wide", name, width, wide)
			}
			b.Screenshot(fmt.Sprintf("%s-%d-%s", name, width, colours))
		}
	}
	b.Size(1440, 900, "light")
}

// loseMessages has offline clients lose messages: "meter 1" 90, "meter-2" 40.
func loseMessages(t *testing.T, address string) *brokertest.Client {
	t.Helper()
	for id, filter := range map[string]string{"meter 1": "readings/#", "meter-2": "readings/1"} {
		c, _ := brokertest.Connect(t, address, packet.Connect{Version: mqtt.V5, CleanStart: true, ClientID: id, Username: "ann", HasUsername: true, SessionExpiry: 3600, HasSessionExpiry: true})
		c.Subscribe(mqtt.AtLeastOnce, filter)
		c.Send(&packet.Disconnect{})
		c.Ended()
	}
	pub, _ := brokertest.Connect(t, address, packet.Connect{Version: mqtt.V5, CleanStart: true, ClientID: "pub", Username: "ann", HasUsername: true})
	for i := range 100 {
		pub.Publish(packet.Publish{Topic: fmt.Sprint("readings/", i%2), Payload: []byte("230"), QoS: mqtt.AtLeastOnce})
	}
	return pub
}

// TestAcceptance_DashboardAlarms: an alarm leads to the client, its limit and its losses, and the dashboard alone shows why
// a client gets no messages. The command of the alarm works in a shell as it stands.
func TestAcceptance_DashboardAlarms(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, "narrow"), []byte("topic readings/#\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	d := e2etest.StartProcess(t, dir, calm("alarm.queue_drops=5", "max_offline_messages=10", "acl.acl_file="+filepath.Join(dir, "narrow"))...)
	b := e2etest.StartBrowser(t)
	b.Size(1440, 900, "light")
	b.LogIn(d, "mgmt") // before the losses, because the alarm ends by itself
	pub := loseMessages(t, d.Ready["tcp.default"])
	pub.Publish(packet.Publish{Topic: "secret", QoS: mqtt.AtLeastOnce})
	b.Sees(".alarms", "queue drops", "max_offline_messages = 10", "messages dropped since 20", "Z: 130", "meter 1 (90)", "meter-2 (40)", "What to do")
	line := b.Text(".alarms code")
	checkSizes(b, "alarms")
	b.Click(".alarms dd a")
	out, err := exec.Command("sh", "-c", line).CombinedOutput()
	if err != nil || !strings.Contains(string(out), "| meter 1   | 90 ") || strings.Contains(string(out), "meter-2") {
		t.Errorf("%s: %v\n%s", line, err, out)
	}
	b.Sees("main h2", "meter 1")
	b.Sees("main", "Does it receive messages?", "offline", "dropped: queue_full", "the client's queue was full: max_offline_messages = 10; 90 times since 20", "What to do", "when the client reconnects", " set max_offline_messages=1000 --persist")
	if red := e2etest.Eval[string](b, `[...document.querySelectorAll("main .bad")].map((x) => x.textContent).join()`); strings.Contains(red, "dropped") {
		t.Error("past drops are shown as a present fault:", red)
	}
	if out, err := exec.Command("sh", "-c", b.Text(".remedy code")).CombinedOutput(); err != nil || !strings.Contains(string(out), "Done") {
		t.Errorf("%v\n%s", err, out)
	}
	b.Sees(".remedy", "The configuration has max_offline_messages = 1000")
	b.Keys("[placeholder='Topic that it should receive']", "Readings/1")
	b.Sees("main", "none of its subscriptions matches Readings/1; readings/# differs only in case")
	b.Keys("[placeholder='Topic that it should receive']", "/#")
	b.Sees("main", `"Readings/1/#" contains the wildcard '#'`)
	if text := b.Text("main"); strings.Contains(text, "usage:") {
		t.Error(text)
	}
	checkSizes(b, "session")
	b.Visit("#/explain?client=pub")
	b.Sees("main", "publish secret", "not_authorized", "none", "until it subscribes")
	checkSizes(b, "explain")
	b.Visit("#/explain?client=stranger")
	b.Sees("main", "the client has no session: it has never connected")
	b.CheckNoErrors()
}

// TestAcceptance_DashboardDeadNode: a dead node is one alarm on the dashboard of any node, and says what becomes of the clients.
func TestAcceptance_DashboardDeadNode(t *testing.T) {
	t.Parallel()
	x := e2etest.NewCluster(t)
	x.Set = calm()
	x.Start(1, 2, 3)
	x.AwaitConverged()
	c, _ := x.Connect(3, packet.Connect{Version: mqtt.V5, CleanStart: true, ClientID: "meter", SessionExpiry: 3600, HasSessionExpiry: true})
	c.Subscribe(mqtt.AtLeastOnce, "readings/#")
	x.AwaitConverged()
	b := e2etest.StartBrowser(t)
	b.Size(1440, 900, "light")
	b.Do(chromedp.Navigate("http://" + x.Nodes[2].Ready["http.default"]))
	b.EnterKey(x.Nodes[2].Admin(t, "api-key", "create")[0])
	b.Sees("#state", "3 of 3 nodes running", "no alarms")
	x.Kill(3)
	b.Sees(".alarms", "node down", x.Name(3), "refused until it is back or removed", "with a persistent session there: 1;", "cluster show")
	if n := e2etest.Eval[int](b, "document.querySelectorAll('.alarms li').length"); n != 1 {
		t.Errorf("%d alarms:\n%s", n, b.Text(".alarms"))
	}
	checkSizes(b, "deadnode")
	for i := 1; i <= 2; i++ {
		out, _ := x.Admin(i, "alarm", "show")
		if lines := slices.Collect(strings.Lines(out)); strings.Count(out, "| node_down ") != 1 || !strings.Contains(out, x.Name(3)+": no answer") {
			t.Errorf("node %d shows %d lines:\n%s", i, len(lines), out)
		}
	}
	b.CheckNoErrors()
}
