//go:build integration

package cluster

import (
	"encoding/binary"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/lunemq/lunemq/broker/brokertest"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/cmd/e2e/e2etest"
)

// sparkplugScript republishes the offset of each DDATA, and gives it to a sink.
const sparkplugScript = `unified_hooks = true
topic_filters = { "spBv1.0/+/DDATA/#" }
hooks = {
  auth_on_publish = function(m)
    if m.client_id == "by-hand" then return { payload = json.encode(sparkplug.decode(m).values), topic = "decoded" } end
  end,
  on_sink = function(m) return { fields = { script = sparkplug.decode(m).values.offset } } end,
}`

// TestIntegration_Sparkplug runs edge nodes of npm's sparkplug-client against three nodes.
func TestIntegration_Sparkplug(t *testing.T) {
	t.Parallel() // it mostly waits
	var up atomic.Bool
	var received brokertest.Output
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if body, _ := io.ReadAll(r.Body); up.Load() {
			_, _ = received.Write(body)
		} else {
			w.WriteHeader(http.StatusServiceUnavailable)
		}
	}))
	t.Cleanup(server.Close)
	start, x, scripts := nodeScripts(t, "sparkplug-client@3.2.4"), e2etest.NewCluster(t), t.TempDir()
	if err := os.WriteFile(filepath.Join(scripts, "decode.lua"), []byte(sparkplugScript), 0o600); err != nil {
		t.Fatal(err)
	}
	x.Set = []string{"sparkplug.enabled=on", withACL(t, "$sparkplug/#"), "plugins.lua=on", "plugins.lua.priority=1", "script.script_dir=" + scripts,
		"sink.a.topic=spBv1.0/+/DDATA/#", "sink.a.url=" + server.URL, "sink.a.decode=sparkplug", "sink.a.field.values=payload.values",
		"sink.b.topic=spBv1.0/+/DDATA/#", "sink.b.url=" + server.URL, "sink.b.field.script=hook"}
	x.Start(1, 2, 3)
	x.AwaitConverged()
	subscribe := func(node int, id string, filters ...string) *brokertest.Client {
		c, _ := x.Connect(node, packet.Connect{ClientID: id, CleanStart: true})
		c.Subscribe(0, filters...)
		return c
	}
	expect := func(c *brokertest.Client, topic string) *packet.Publish {
		t.Helper()
		m := c.Take()
		if m.Topic != topic {
			t.Fatalf("got %s, want %s", m.Topic, topic)
		}
		return m
	}

	const certificates = "$sparkplug/certificates/spBv1.0/plant/"
	host := subscribe(2, "host", "$sparkplug/certificates/#", "spBv1.0/#")
	x.AwaitConverged()
	kill := start("edge.js", x.Nodes[1].Ready["tcp.default"], "edge")
	for _, birth := range []string{"NBIRTH/edge", "DBIRTH/edge/oven"} {
		if a, b := expect(host, certificates+birth), expect(host, "spBv1.0/plant/"+birth); string(a.Payload) != string(b.Payload) || b.Retain {
			t.Errorf("the certificate is %+v, and the birth %+v", a, b)
		}
	}
	expect(host, "spBv1.0/plant/DDATA/edge/oven")
	killed := time.Now().UnixMilli()
	kill()
	death := expect(host, "spBv1.0/plant/NDEATH/edge").Payload
	if at, _ := binary.Uvarint(death[1:]); death[0] != 8 || int64(at) < killed || !strings.Contains(string(death), "bdSeq") {
		t.Errorf("killed at %d, but the death is %x", killed, death)
	}

	// Node 3 has the births of node 1 after a restart.
	x.AwaitConverged()
	x.Fail(3, "stopped")
	x.Start(3)
	x.AwaitConverged()
	late := subscribe(3, "by-hand", certificates+"+/edge/oven", "decoded")
	if !expect(late, certificates+"DBIRTH/edge/oven").Retain {
		t.Error("the certificate is not retained")
	}
	late.Publish(packet.Publish{Topic: "spBv1.0/plant/DDATA/edge/oven", Payload: []byte("\x12\x05\x10\x01\x50\xfe\x01")})
	if got := string(expect(late, "decoded").Payload); got != `{"offset":-2}` {
		t.Errorf("the script has decoded %s", got)
	}

	// The backlog of node 1 is older than this birth, which gives the alias 1 the name x.
	late.Publish(packet.Publish{Topic: "spBv1.0/plant/DBIRTH/edge/oven", Payload: []byte("\x12\x07\x0a\x01x\x10\x01\x20\x01"), QoS: 1, PacketID: 1})
	x.AwaitConverged()
	up.Store(true)
	x.Until("the sinks have written", func() bool { return strings.Count(received.String(), "\n") >= 2 })
	for _, want := range []string{`"values":{"offset":-1,"count":4000000000,"table":{"columns":["c"],"types":["Int16"],"rows":[[-7]]}}`, `"script":-1`} {
		if !strings.Contains(received.String(), want) {
			t.Errorf("the sinks have not written %s:\n%s", want, received.String())
		}
	}
}
