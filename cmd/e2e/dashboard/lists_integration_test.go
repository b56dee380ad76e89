//go:build integration

package dashboard

import (
	"fmt"
	"net"
	"strings"
	"testing"

	"github.com/lunemq/lunemq/broker/brokertest"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/cmd/e2e/e2etest"
)

// checkViewLayouts takes pictures of a view in wide and narrow windows, in both colours. It fails if the
// view is wider than the window.
func checkViewLayouts(b *e2etest.Browser, view string) {
	b.T.Helper()
	for _, width := range []int64{360, 390, 1440} {
		for _, colours := range []string{"light", "dark"} {
			b.Size(width, 900, colours)
			b.Screenshot(view + "-" + colours + fmt.Sprint("-", width))
			if wide := e2etest.Eval[int64](b, "document.documentElement.scrollWidth"); wide > width {
				b.T.Errorf("%s at %d pixels is %d wide", view, width, wide)
			}
		}
	}
}

// TestAcceptance_DashboardLists: the dashboard shows subscriptions by topic, the connected clients by
// listener and address, and the configuration with what differs from the default.
func TestAcceptance_DashboardLists(t *testing.T) {
	t.Parallel()
	d := e2etest.StartProcess(t, t.TempDir(), "min_free_disk=300MB", "max_online_messages=77")
	populate(t, d)
	long := "plant/" + strings.Repeat(strings.Repeat("a-long-name-", 8)+"/", 8) + "end"
	nc, err := net.Dial("tcp", d.Ready["tcp.default"])
	if err != nil {
		t.Fatal(err)
	}
	defer nc.Close()
	c := brokertest.NewClient(t, nc, mqtt.V5)
	c.Send(&packet.Connect{Version: mqtt.V5, CleanStart: true, ClientID: "worker"})
	brokertest.Next[*packet.Connack](c)
	c.Subscribe(mqtt.ExactlyOnce, "$share/workers/jobs/+", long)
	b := e2etest.StartBrowser(t)
	b.Size(1440, 900, "light")
	b.LogIn(d, "view")

	b.Visit("#/subscriptions")
	b.Sees("main", "commands/#", "sensor-29", planted)
	b.Keys("input[type=search]", "jobs/7")
	b.Counts("tbody tr", 1)
	b.Sees("tbody", "jobs/+", "worker", "workers", "2")
	b.Visit("#/subscriptions?topic=" + "plant/%23")
	b.Counts("tbody tr", 1)
	checkViewLayouts(b, "subscriptions")
	if !e2etest.Eval[bool](b, `[...document.querySelectorAll("tbody td, tbody td > *")].every((c) => c.scrollHeight <= c.clientHeight + 1 || getComputedStyle(c).overflow === "visible")`) {
		t.Error("a long topic is cut off")
	}

	b.Size(1440, 900, "light")
	b.Visit("#/listeners")
	b.Sees("main", "tcp.default", "127.0.0.1")
	checkViewLayouts(b, "listeners")
	b.Size(1440, 900, "light")
	b.Click(`a[href="#/sessions?listener=tcp.default"]`)
	b.Sees("main", "Sessions connected to tcp.default", "worker")
	if text := b.Text("tbody"); strings.Contains(text, "offline") {
		t.Error(text)
	}
	b.Visit("#/sessions?peer_host=127.0.0.2")
	b.Sees("main", "No matching sessions")

	b.Visit("#/configuration")
	b.Sees("main", "max_online_messages", "77", "-1", "--set")
	d.Admin(t, "set", "max_online_messages=78")
	b.Visit("#/configuration?which=restart")
	b.Sees("tbody", "78", "77", "set at run time")
	b.Counts("tbody tr", 1)
	b.Click("summary")
	b.Sees("tbody", "queued for a connected client")
	checkViewLayouts(b, "configuration")
	b.CheckNoErrors()
}
