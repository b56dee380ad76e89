//go:build integration

package dashboard

import (
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os/exec"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/lunemq/lunemq/broker/brokertest"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/cmd/e2e/e2etest"
)

func init() {
	f := new(flows)
	tasks = append(tasks, task{name: "flows", settings: f.settings, prepare: f.prepare, run: f.run},
		task{name: "exporters", run: showExporters},
		task{name: "script metrics", prepare: deployMetricScript, run: chartMetrics})
}

// flows has the HTTP server behind a sink and a webhook.
type flows struct {
	received *brokertest.Output
	down     atomic.Bool
}

func (f *flows) settings(t *testing.T) []string {
	f.received = new(brokertest.Output)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if body, _ := io.ReadAll(r.Body); f.down.Load() {
			http.Error(w, "maintenance", http.StatusServiceUnavailable)
		} else if r.URL.Path == "/readings" {
			_, _ = f.received.Write(body)
		}
	}))
	t.Cleanup(server.Close)
	remote := e2etest.FreePort(t)
	e2etest.StartMosquitto(t, remote, "max_packet_size 1000")
	return []string{
		"sink.readings.topic=flows/readings/#", "sink.readings.url=" + server.URL + "/readings", "sink.readings.field.celsius=payload.temp",
		"plugins.webhooks=on", "webhooks.orders.hook=on_publish_m5", "webhooks.orders.endpoint=" + server.URL + "/orders",
		"webhooks.orders.topic_filters=flows/orders",
		"plugins.bridge=on", "bridge.tcp.cloud=127.0.0.1:" + remote, "bridge.tcp.cloud.mqtt_version=5", "bridge.tcp.cloud.topic.1=flows/cloud out 1",
		"stream.trips.topic=flows/trips", "queue.thumbnails.topic=flows/jobs", "queue.thumbnails.max_attempts=1",
	}
}

// prepare leaves a dead letter on the node that is going to fail.
func (f *flows) prepare(t *testing.T, s *site) {
	node := s.node
	if s.cluster != nil {
		node = s.cluster.Nodes[3]
	}
	c, _ := brokertest.Connect(t, node.Ready["tcp.default"], packet.Connect{Version: mqtt.V5, ClientID: "flows-boiler", CleanStart: true})
	defer c.Close()
	for _, payload := range []string{"71.5 degrees", `{"temp": 70}`} { // a sink gives up on a message once a later one is accepted
		c.Publish(packet.Publish{Topic: "flows/readings/boiler", QoS: 1, Payload: []byte(payload)})
	}
}

// flowShows waits until the row of a flow shows all texts.
func (s *site) flowShows(name string, want ...string) {
	s.T.Helper()
	s.Sees(fmt.Sprintf(`main tr:has([aria-label="Details of %s"])`, name), want...)
}

func (f *flows) run(t *testing.T, s *site) {
	c, _ := s.connect(t, packet.Connect{ClientID: "flows-device", CleanStart: true})
	publish := func(topic, payload string) {
		t.Helper()
		if code := c.Publish(packet.Publish{Topic: topic, QoS: 1, Payload: []byte(payload)}); code.IsError() {
			t.Fatalf("%s: %v", topic, code)
		}
	}
	s.Click(`#nav a[href="#/flows"]`)
	s.flowShows("cloud", "Bridge", "up")
	publish("flows/readings/pump", "\xff\x00")
	publish("flows/readings/pump", `{"temp": 20}`)
	publish("flows/cloud", strings.Repeat("large ", 200))
	publish("flows/trips", "a trip")
	publish("flows/jobs", "cat.jpg")
	s.Sees(`main a[href$="spool=sink.readings"]`, "2")
	f.down.Store(true)
	defer f.down.Store(false)
	publish("flows/readings/fridge", `{"temp": 4}`)
	publish("flows/orders", "an order")
	s.flowShows("readings", "Sink", "down", "503")
	s.flowShows("on_publish_m5", "Webhook", "failing", "503")
	s.flowShows("trips", "Stream", "1 stored")
	s.flowShows("thumbnails", "Work queue", "no workers")
	s.Sees(`main a[href$="spool=bridge.cloud"]`, "1")
	s.inspect("flows")
	s.press("Details of readings")
	s.Sees("dialog", "last_error_at", "dead_letters")
	s.Audit()
	s.Button("Close")
	s.press("Reconnect cloud")
	s.Sees("main .outcome", "tries again now")
	f.down.Store(false)
	publish("flows/orders", "another order")
	s.flowShows("readings", "up", " ago: ", "503")

	f.retrySink(t, s)
	retryJob(t, s)
	s.Choose("main select", "bridge.cloud")
	s.press("Retry flows/cloud")
	s.confirm("Retried 1 dead letter")
	s.Until("the remote broker has refused the message again", func() bool {
		return strings.Contains(s.admin(t, "spool", "list", "name=bridge.cloud.rejected"), "flows/cloud")
	})
	s.Button("Delete all")
	s.confirm("Deleted 1 dead letter")
}

func (f *flows) retrySink(t *testing.T, s *site) {
	s.logIn("view")
	s.Visit("flows/dead-letters?spool=sink.readings")
	s.Sees("main", "need a key with the scope mgmt")
	s.Counts("main button:not([hidden])", 0)
	s.logIn("mgmt")
	s.Visit("flows")
	s.Click(`main a[href$="spool=sink.readings"]`)
	s.Sees("main table", "flows/readings/boiler", "flows/readings/pump", "the payload cannot be read")
	s.inspect("dead-letters")
	s.press("Inspect flows/readings/pump")
	s.Sees("dialog", "flows-device", "hexadecimal", "ff 00")
	s.inspect("dead-letter")
	s.Button("Close")
	s.press("Delete flows/readings/pump")
	s.confirm("Deleted 1 dead letter")
	s.Counts("main tbody tr", 1)
	s.admin(t, "set", "sink.readings.field.celsius=payload", "--all")
	s.press("Retry flows/readings/boiler")
	s.confirm("Retried 1 dead letter")
	s.Until("the sink has written the dead letter", func() bool { return strings.Contains(f.received.String(), "71.5") })
}

// retryJob lets a worker refuse a job, and has it offered again.
func retryJob(t *testing.T, s *site) {
	s.other.Admin(t, "role", "add", "role=workers", "--everyone") // "topic #" of the ACL file does not cover $queue
	defer s.other.Admin(t, "role", "delete", "role=workers")
	for _, topic := range []string{"$queue/thumbnails", "flows/jobs"} {
		s.other.Admin(t, "role", "allow", "role=workers", "topic="+topic, "access=read")
	}
	worker, _ := s.connect(t, packet.Connect{ClientID: "flows-worker", CleanStart: true})
	if code := worker.Subscribe(mqtt.AtLeastOnce, "$queue/thumbnails")[0]; code.IsError() {
		t.Fatalf("the worker got %v", code)
	}
	job := brokertest.Await[*packet.Publish](worker)
	worker.Send(&packet.Puback{PacketID: job.PacketID, Code: mqtt.UnspecifiedError})
	s.Choose("main select", "queue.thumbnails")
	s.Sees("main table", "cat.jpg", "attempt 1 of 1 failed")
	s.Button("Retry all")
	s.confirm("Retried 1 dead letter")
	s.Counts("main tbody tr", 0)
	if job := worker.Take(); string(job.Payload) != "cat.jpg" {
		t.Errorf("the worker got %+v", job)
	}
}

func showExporters(t *testing.T, s *site) {
	s.Visit("flows/exporters")
	s.Sees("main", "No metrics are sent to Graphite", "The agent is off")
	port := e2etest.FreePort(t)
	settings := []string{"graphite_enabled=on", "graphite_host=127.0.0.1", "graphite_port=" + port, "graphite_interval=1000",
		"graphite_reconnect_timeout=1000", "snmp.listen=127.0.0.1:" + port, "snmp.community.noc=right", "snmp.community.noc.sources=127.0.0.0/8",
		"snmp.target.noc=127.0.0.1:" + e2etest.FreePort(t, port), "snmp.target.noc.community=traps"}
	s.other.Admin(t, append([]string{"set"}, settings...)...)
	defer func() {
		words := []string{"config", "reset"}
		for _, setting := range settings {
			words = append(words, setting[:strings.Index(setting, "=")])
		}
		s.other.Admin(t, words...)
	}()
	_ = exec.CommandContext(t.Context(), e2etest.Tool(t, "snmpget"), "-v2c", "-c", "wrong", "-r", "0", "-t", "0.1", "127.0.0.1:"+port, "1.3.6.1.2.1.1.3.0").Run()
	s.Sees(`section[aria-label="Graphite"] table`, "down", "connection refused")
	s.Sees(`section[aria-label="SNMP agent"] table`, "listening", "unknown community: 1")
	s.Sees(`section[aria-label="SNMP notifications"] table`, "noc")
	s.inspect("exporters")
	graphite, err := net.Listen("tcp", "127.0.0.1:"+port) // the kernel accepts the connection
	if err != nil {
		t.Fatal(err)
	}
	defer graphite.Close()
	s.Sees(`section[aria-label="Graphite"] td[data-head="State"]`, "up")
}

const metricScript = `
local temperature = metrics.gauge("cold_store_temperature", { labels = { "room" }, unit = "Celsius" })
local readings = metrics.counter("cold_store_readings")
hooks = { on_start = function()
  temperature:set(-18.5, "freezer")
  readings:inc()
end }
`

func deployMetricScript(t *testing.T, s *site) {
	s.node.Admin(t, "script", "deploy", "path=cold_store.lua", "source="+metricScript, "--all")
}

func chartMetrics(t *testing.T, s *site) {
	s.Until("the broker has a history", func() bool {
		return strings.Contains(s.admin(t, "metrics", "series", "name=cold_store_temperature"), "-18.5")
	})
	s.Visit("metrics")
	s.Fill("main input[type=search]", "cold_store")
	s.Counts("main .chart", 2)
	s.Sees(`.chart[aria-label^="cold_store_temperature"]`, "room=freezer", "-18.5")
	s.Counts(`.chart[aria-label^="cold_store_temperature"] path.series0[d*="L"]`, 1)
	s.Counts(`.chart[aria-label^="cold_store_readings"] path.series0[d^="M"]`, 1)
	s.inspect("script-metrics")
}
