//go:build integration

package dashboard

import (
	"cmp"
	"fmt"
	"io"
	"math"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/chromedp/chromedp"

	"github.com/lunemq/lunemq/broker/brokertest"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/cmd/e2e/e2etest"
)

const plantScript = `-- Counts the readings of each hall, and raises an alarm while a freezer is too warm.
local readings = metrics.counter("readings", { labels = { "hall" }, help = "Readings received." })

local function check(m)
  local hall, device = m.topic:match("^plant/([^/]+)/([^/]+)/state$")
  if not hall then return end
  readings:inc(hall)
  if device:match("^freezer") and json.decode(m.payload).celsius > -10 then
    alarm.raise(device, "the freezer in " .. hall .. " is too warm")
  end
end

hooks = { on_publish = check, on_publish_m5 = check }
`

// viewParameters has the queries of the views that show little without one.
var viewParameters = map[string]string{
	"session": "client=archive", "script": "name=plant.lua", "runbook": "alarm=node_down", "explain": "client=archive",
	"trace": "client-id=press-01",
}

// TestScreenshots writes screenshots of all views to the directory in SHOTS; see make screenshots. They show the
// sensors of a plant on three nodes, and then the loss of a machine.
func TestScreenshots(t *testing.T) {
	if os.Getenv("SHOTS") == "" {
		return
	}
	history := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) { _, _ = io.Copy(io.Discard, r.Body) }))
	t.Cleanup(history.Close)
	x := startReplicated(t, []string{"min_free_disk=0", "max_inflight_messages=50", "stream.plant.topic=plant/#", "stream.plant.max_age=7d",
		"sink.history.topic=plant/+/+/state", "sink.history.url=" + history.URL + "/readings",
		"topic_metric.freezer.filter=plant/hall-a/freezer-00/state", "topic_metric.freezer.value=celsius", "topic_metric.freezer.unit=Celsius"})
	s := &site{Browser: e2etest.StartBrowser(t), node: x.Nodes[1], other: x.Nodes[2], cluster: x, url: dashboardURL(t, x.Nodes[1])}
	s.keys = map[string]string{"mgmt": s.node.Admin(t, "api-key", "create")[0]}
	s.node.Admin(t, "script", "deploy", "path=plant.lua", "source="+plantScript, "--all")
	for _, line := range []string{
		"role add role=device", "role allow role=device topic=plant/+/%c/#", "role add role=operator", "role allow role=operator topic=plant/#",
		"user add username=gateway password=example roles=device", "user add username=alice password=example roles=operator",
		"ban add client-id=scanner-13 duration=12h reason=stolen",
	} {
		s.node.Admin(t, strings.Fields(line)...)
	}
	runPlant(t, x)
	s.Do(chromedp.Navigate(s.url + "/"))
	s.Sees("main", "API key")
	s.Inspect("login")
	s.logIn("mgmt")
	paths := e2etest.Eval[[]string](s.Browser, `import("/page/views.js").then((m) => m.routes.map((r) => r.path).reverse())`)
	for _, path := range paths { // the overview is last, so that its charts have filled
		s.photograph(path, "")
	}
	failOver(x)
	s.Sees("#state", "2 of 3")
	for _, path := range []string{"log", "cluster", ""} {
		s.photograph(path, "-node-down")
	}
	s.CheckNoErrors()
}

// photograph inspects a view once it has loaded.
func (s *site) photograph(path, suffix string) {
	s.T.Helper()
	s.Visit("#/" + path + "?" + viewParameters[path])
	awaitView(s.Browser)
	s.Inspect("plant-" + cmp.Or(strings.ReplaceAll(path, "/", "-"), "overview") + suffix)
}

// runPlant connects devices that publish their state, and applications that subscribe to it, until the test ends.
func runPlant(t *testing.T, x *e2etest.Cluster) {
	archive, _ := x.Connect(1, packet.Connect{ClientID: "archive", SessionExpiry: 86400, HasSessionExpiry: true})
	archive.Subscribe(mqtt.AtLeastOnce, "plant/hall-b/pump-01/#", "plant/+/+/info")
	archive.Close()
	var running sync.WaitGroup
	t.Cleanup(running.Wait)
	connect := func(node int, id string, filters ...string) (*brokertest.Client, io.ReadWriter) {
		nc := x.Dial(node)
		c := brokertest.NewClient(t, nc, mqtt.V5)
		c.Connect(packet.Connect{ClientID: id, CleanStart: true})
		c.Subscribe(mqtt.AtMostOnce, filters...)
		return c, nc
	}
	for i := range 24 {
		id := fmt.Sprintf("%s-%02d", []string{"freezer", "press", "pump", "robot"}[i%4], i/4)
		topic := fmt.Sprintf("plant/hall-%c/%s", 'a'+i/4%3, id)
		c, nc := connect(1+i%3, id, topic+"/command")
		c.Publish(packet.Publish{Topic: topic + "/info", Payload: []byte(`{"firmware":"2.4.1","vendor":"Acme"}`), QoS: mqtt.AtLeastOnce, Retain: true})
		celsius := 40.0 + float64(i)
		if i%4 == 0 {
			celsius = -19 + float64(i/20*12) // the last freezer is too warm
		}
		running.Go(func() { _, _ = io.Copy(io.Discard, nc) })
		running.Go(func() { simulateSensor(t, nc, topic+"/state", celsius) })
	}
	for i, id := range []string{"scada", "andon-board", "energy-report"} {
		_, nc := connect(1+i%2, id, []string{"plant/#", "plant/hall-a/#", "plant/hall-c/+/state"}[i])
		running.Go(func() { _, _ = io.Copy(io.Discard, nc) })
	}
}

// simulateSensor publishes values around a mean at a varying rate, until the connection or the test ends.
func simulateSensor(t *testing.T, to io.Writer, topic string, mean float64) {
	for id := uint16(1); ; id++ {
		wave := math.Sin(float64(time.Now().UnixMilli()) / 9000)
		select {
		case <-t.Context().Done():
			return
		case <-time.After(time.Duration(1000+400*wave+300*rand.Float64()) * time.Millisecond):
		}
		payload := fmt.Appendf(nil, `{"celsius":%.1f,"watts":%d,"running":true}`, mean+wave+rand.Float64()/2, 900+rand.N(200))
		p := &packet.Publish{Topic: topic, Payload: payload, QoS: mqtt.AtLeastOnce, PacketID: id}
		if _, err := to.Write(p.Append(nil, mqtt.V5)); err != nil {
			return
		}
	}
}
