//go:build integration

package monitor

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os/exec"
	"slices"
	"strings"
	"testing"

	"github.com/lunemq/lunemq/broker/brokertest"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/cmd/e2e/e2etest"
)

// startJaeger starts the program of make jaeger, with OTLP and the query API on their standard ports.
func startJaeger(t *testing.T, host string) *exec.Cmd {
	args := []string{"--collector.otlp.enabled"}
	for server, port := range map[string]int{"collector.otlp.grpc.": 4317, "collector.otlp.http.": 4318, "query.http-server.": 16686,
		"query.grpc-server.": 0, "admin.http.": 0, "collector.grpc-server.": 14250, "collector.http-server.": 0, "http-server.": 0,
		"processor.jaeger-binary.server-": 0, "processor.jaeger-compact.server-": 0, "processor.zipkin-compact.server-": 0} {
		args = append(args, fmt.Sprintf("--%shost-port=%s:%d", server, host, port))
	}
	cmd, log := exec.Command(e2etest.Binary(t, "tools/jaeger"), args...), new(brokertest.Output)
	e2etest.Background(t, cmd, log)
	e2etest.AwaitOutput(t, log, `"status":"ready"`)
	return cmd
}

// jaegerPaths returns each span of a trace with its ancestors, such as "ROOT > publish@1 > commit@1". The digit ends the node's name.
func jaegerPaths(t *testing.T, url string) (paths []string) {
	response, err := http.Get(url)
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	body, _ := io.ReadAll(response.Body)
	var found struct {
		Data []struct {
			Spans []struct {
				SpanID, OperationName, ProcessID string
				References                       []struct{ SpanID string }
			}
			Processes map[string]struct{ Tags []struct{ Key, Value any } }
		}
	}
	if err := json.Unmarshal(body, &found); err != nil || strings.Contains(string(body), "confidential") {
		t.Fatalf("%v, or a secret in the trace: %s", err, body)
	}
	names, parents := map[string]string{}, map[string]string{}
	for _, trace := range found.Data {
		for _, s := range trace.Spans {
			for _, tag := range trace.Processes[s.ProcessID].Tags {
				if node := fmt.Sprint(tag.Value); tag.Key == "service.instance.id" {
					names[s.SpanID], parents[s.SpanID] = s.OperationName+"@"+node[len(node)-1:], s.References[0].SpanID
				}
			}
		}
	}
	for id := range names {
		path := ""
		for ; names[id] != ""; id = parents[id] {
			path = " > " + names[id] + path
		}
		paths = append(paths, id+path)
	}
	slices.Sort(paths)
	return paths
}

// TestAcceptance_Jaeger: a message passes two scripts, webhooks and a sink on node 1. It reaches a subscriber on node 2, and
// one on node 3 after that has restarted. Jaeger has all of it as one tree.
func TestAcceptance_Jaeger(t *testing.T) {
	const traceID, root = "4bf92f3577b34da6a3ce929d0e0e4736", "a0f067aa0ba902b7"
	web := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, `{"result":"next"}`) }))
	t.Cleanup(web.Close)
	x := e2etest.NewCluster(t)
	host, endpoint := x.Hosts[9], web.URL+"/?token=confidential"
	jaeger := startJaeger(t, host)
	x.Set = []string{"tracing.enabled=on", "tracing.ratio=0%", "sink.web.topic=plant/#", "sink.web.url=" + endpoint,
		"plugins.webhooks=on", "plugins.webhooks.priority=1", "webhooks.a.hook=auth_on_publish_m5", "webhooks.a.endpoint=" + endpoint,
		"webhooks.b.hook=on_publish_m5", "webhooks.b.endpoint=" + endpoint, "plugins.lua.priority=2", "plugins.acl.priority=3"}
	x.Prepare = func(i int, cmd *exec.Cmd) {
		cmd.Env = append(cmd.Environ(), "OTEL_BSP_SCHEDULE_DELAY=100", "OTEL_BSP_EXPORT_TIMEOUT=5000", "OTEL_EXPORTER_OTLP_ENDPOINT=http://"+host+":4317")
		if i == 2 {
			cmd.Env = append(cmd.Env, "OTEL_EXPORTER_OTLP_PROTOCOL=http/protobuf", "OTEL_EXPORTER_OTLP_ENDPOINT=http://"+host+":4318")
		}
	}
	x.Start(1, 2, 3)
	x.AwaitConverged()
	for _, name := range []string{"a.lua", "b.lua"} {
		x.Nodes[1].Admin(t, "script", "deploy", "path="+name, "source=hooks = { auth_on_publish_m5 = function() end }")
	}
	connect := func(node int) *brokertest.Client {
		c, _ := x.Connect(node, packet.Connect{Version: mqtt.V5, ClientID: fmt.Sprint("c", node), SessionExpiry: 3600, HasSessionExpiry: true})
		return c
	}
	var want, got []string
	defer func() { t.Log("Jaeger has:\n" + strings.Join(got, "\n")) }()
	await := func(more ...string) {
		for _, path := range more {
			want = append(want, strings.TrimSuffix(root+" > publish@1 > "+path, " > "))
		}
		slices.Sort(want)
		x.Until("Jaeger has:\n"+strings.Join(want, "\n"), func() bool {
			got = jaegerPaths(t, "http://"+host+":16686/api/traces/"+traceID)
			// Whether a message waits for a connected subscriber depends on timing.
			return slices.Equal(want, slices.DeleteFunc(slices.Clone(got), func(p string) bool { return strings.HasSuffix(p, "queue@2") }))
		})
	}
	publisher, online, offline := connect(1), connect(2), connect(3)
	online.Subscribe(mqtt.ExactlyOnce, "plant/#")
	offline.Subscribe(mqtt.ExactlyOnce, "plant/#")
	offline.Send(&packet.Disconnect{})
	offline.Ended()
	x.AwaitConverged()
	properties := packet.MessageProperties{UserProperties: []mqtt.UserProperty{{Key: "traceparent", Value: "00-" + traceID + "-" + root + "-01"}}}
	message := packet.Publish{Topic: "plant/1", QoS: mqtt.AtLeastOnce, Payload: []byte(`"confidential"`), Properties: properties.Append(nil)}
	publisher.Publish(message)
	if p := online.Take(); !slices.Equal(p.Properties, message.Properties) {
		t.Errorf("the properties have changed: %q", p.Properties)
	}
	await("", "script auth_on_publish@1", "script auth_on_publish@1", "webhook auth_on_publish@1", "webhook on_publish@1", "commit@1", "queue@1", "sink@1",
		"forward@2", "forward@2 > commit@2", "forward@2 > deliver@2", "forward@2 > acknowledge@2", "forward@3", "forward@3 > commit@3")
	x.Kill(3)
	x.Start(3)
	x.AwaitConverged()
	connect(3).Take()
	await("forward@3 > queue@3", "forward@3 > deliver@3", "forward@3 > acknowledge@3")

	_ = jaeger.Process.Kill()
	x.Until("the outage of the collector is logged", func() bool {
		publisher.Publish(message)
		online.Take()
		return x.Nodes[1].HasLogged("spans cannot be exported")
	})
}
