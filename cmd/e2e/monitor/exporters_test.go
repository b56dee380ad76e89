package monitor

import (
	"bufio"
	"net"
	"net/http"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/lunemq/lunemq/broker/brokertest"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/broker/mqtt/topic"
	"github.com/lunemq/lunemq/cmd/e2e/e2etest"
	"github.com/lunemq/lunemq/telemetry/metric"
	"github.com/lunemq/lunemq/telemetry/telemetrytest"
)

// TestSystree_Wire: clients receive $SYS topics if they subscribe to them, but not through a
// wildcard at the first level. They cannot publish there, whatever the ACL file permits.
func TestSystree_Wire(t *testing.T) {
	r := e2etest.ServeWithACL(t, "topic #\ntopic $SYS/#\n", "systree_retain=on", "systree_interval=1000", "systree_mosquitto_names=on")
	for _, v := range []mqtt.Version{mqtt.V311, mqtt.V5} {
		roots, _ := r.Session(v, "roots", "#", "+/#", "+/broker/#", "+/+/clients/connected")
		exact, codes := r.Session(v, "exact", "$SYS/+/mqtt/connect/received", "$SYS/broker/clients/connected")
		if len(codes) != 2 || codes[0].IsError() || codes[1].IsError() {
			t.Fatal(codes)
		}
		seen := map[string]int{}
		for len(seen) < 2 || seen["$SYS/lunemq@127.0.0.1/mqtt/connect/received"] < 2 { // retained, and of a round
			p := brokertest.Await[*packet.Publish](exact)
			if _, err := strconv.Atoi(string(p.Payload)); err != nil {
				t.Errorf("%s: %q", p.Topic, p.Payload)
			}
			seen[p.Topic]++
			if p.QoS > 0 {
				exact.Send(&packet.Puback{PacketID: p.PacketID})
			}
		}
		watch, _ := r.Session(v, "watch", "$SYS/forged/#")
		forger, _ := r.Session(v, "forger")
		forger.Send(&packet.Publish{Topic: "$SYS/forged/a", Payload: []byte("x"), Retain: true})
		forger.Send(&packet.Publish{Topic: "$SYS/forged/b", Payload: []byte("x"), QoS: mqtt.AtLeastOnce, PacketID: 7})
		ack := brokertest.Await[*packet.Puback](forger)
		if want := mqtt.TopicNameInvalid; v == mqtt.V5 && ack.Code != want {
			t.Errorf("version %d: got %v, want %v", v, ack.Code, want)
		}
		watch.Silent(50 * time.Millisecond)
		late, _ := r.Session(v, "late", "$SYS/forged/#")
		late.Silent(50 * time.Millisecond)
		roots.Silent(50 * time.Millisecond)
	}
}

// TestSystree_ACL: the ACL file must permit $SYS explicitly.
func TestSystree_ACL(t *testing.T) {
	r := e2etest.ServeWithACL(t, "topic #\ntopic read $SYS/+/snapshot/#\n", "systree_retain=on")
	for filter, want := range map[string]mqtt.ReasonCode{"$SYS/#": mqtt.NotAuthorized, "$SYS/+/mqtt/#": mqtt.NotAuthorized, "$SYS/+/snapshot/+": mqtt.GrantedQoS1, "#": mqtt.GrantedQoS1} {
		if _, codes := r.Session(mqtt.V5, filter, filter); len(codes) != 1 || codes[0] != want {
			t.Errorf("%s: got %v, want %v", filter, codes, want)
		}
	}
}

// TestPrometheus_Serve: listeners with the module metrics serve it to permitted clients. The prefix
// of the names can change while the broker runs.
func TestPrometheus_Serve(t *testing.T) {
	r := e2etest.ServeWithACL(t, "topic #\n", "systree_interval=0", "listener.http.closed=127.0.0.1:0", "listener.http.closed.http_modules=[vmq_health_http]",
		"listener.http.keys=127.0.0.1:0", "listener.http.keys.http_module.vmq_metrics_http.auth.mode=apikey")
	r.Connect(packet.Connect{Version: mqtt.V5, CleanStart: true, ClientID: "a"})
	body, resp := r.Metrics("http.default")
	if resp.StatusCode != http.StatusOK || !strings.Contains(body, "\nvernemq_mqtt_connect_received{mqtt_version=\"5\",node=\"lunemq@127.0.0.1\"} 1\n") {
		t.Errorf("got %s\n%s", resp.Status, body)
	}
	if body, resp := r.Metrics("http.default", "Accept", "application/openmetrics-text"); !strings.Contains(body, "\nvernemq_mqtt_connect_received{") || resp.Header.Get("X-LuneMQ-Snapshot") == "" {
		t.Errorf("got %v\n%s", resp.Header, body)
	}
	if _, resp := r.Metrics("http.closed"); resp.StatusCode != http.StatusNotFound {
		t.Error(resp.Status)
	}
	if _, resp := r.Metrics("http.keys"); resp.StatusCode != http.StatusUnauthorized {
		t.Error(resp.Status)
	}
	if got := r.Admin("set?prometheus_namespace=mq_"); !strings.Contains(got, "Done") {
		t.Fatal(got)
	}
	if body, _ := r.Metrics("http.default"); strings.Contains(body, "vernemq_") || !strings.Contains(body, "\nmq_socket_open{") {
		t.Errorf("got %s", body)
	}
	if got := r.Admin("listener/start?address=127.0.0.1&port=0&--http&--http_modules=vmq_metrics_http"); !strings.Contains(got, "Done") {
		t.Error(got)
	}
}

// TestGraphite_Live switches a target on and off while the broker runs.
func TestGraphite_Live(t *testing.T) {
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer ln.Close()
	r := e2etest.ServeWithACL(t, "topic #\n")
	_, port, _ := strings.Cut(ln.Addr().String(), ":")
	if got := r.Admin("set?graphite_host=127.0.0.1&graphite_port=" + port + "&graphite_interval=1000&graphite_prefix=p&graphite_enabled=on"); !strings.Contains(got, "Done") {
		t.Fatal(got)
	}
	nc, err := ln.Accept()
	if err != nil {
		t.Fatal(err)
	}
	defer nc.Close()
	lines := bufio.NewScanner(nc)
	for lines.Scan() && !strings.HasPrefix(lines.Text(), "p.system.wallclock ") {
	}
	if len(strings.Fields(lines.Text())) != 3 {
		t.Errorf("got %q, %v", lines.Text(), lines.Err())
	}
	if got := r.Admin("set?graphite_enabled=off"); !strings.Contains(got, "Done") {
		t.Fatal(got)
	}
	for lines.Scan() { // until it is closed
	}
	r.End(0)
}

// TestSystree_Limits: limits apply to $SYS, and the default topic_max_depth has room for every metric.
func TestSystree_Limits(t *testing.T) {
	r := e2etest.ServeWithACL(t, "topic #\n", "systree_interval=1000", "topic_max_depth=3")
	r.Logged("topic_max_depth is 3")
	most := brokertest.Config(t, "compatibility=vernemq").Sessions.Config.TopicMaxDepth // the lowest default
	for _, e := range telemetrytest.Metrics().Entries {
		name := "$SYS/node/" + strings.ReplaceAll(e.Name, "_", "/")
		if e.Kind == metric.KindHistogram {
			name += "/bucket/infinity"
		}
		if err := topic.ValidateName(name, most); err != nil {
			t.Error(err)
		}
	}
}
