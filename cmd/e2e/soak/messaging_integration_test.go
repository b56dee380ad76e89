//go:build integration

package soak

import (
	"fmt"
	"net"
	"testing"

	"github.com/gobwas/ws"
	"github.com/gobwas/ws/wsutil"

	"github.com/lunemq/lunemq/broker/brokertest"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/scripting/wasm/wasmtest"
)

const messagingConfig = `
listener.ws.default = 127.0.0.1:0
plugins.rewrite = on
rewrite.old.source_topic = soak/old/+
rewrite.old.re = '^soak/old/(.+)$'
rewrite.old.dest_topic = 'soak/new/$1'
plugins.timestamp = on
timestamp.topics = soak/new/+
stream.log.topic = soak/stream/+
stream.log.max_bytes = 32kB
queue.jobs.topic = soak/jobs/+
sparkplug.enabled = on
plugins.events = on
events.publish = connected,disconnected,subscribed,unsubscribed
presence.devices.clients = device-*
presence.devices.expire = 5s
plugins.webhooks = on
plugins.webhooks.priority = 2
webhooks.authorize.hook = auth_on_publish_m5
webhooks.authorize.endpoint = <web>/authorize
webhooks.authorize.topic_filters = webhook/+
webhooks.authorize.no_payload = on
webhooks.authorize.response_timeout = 30s
webhooks.notify.hook = on_publish_m5
webhooks.notify.endpoint = <web>/notify
webhooks.notify.topic_filters = webhook/+
plugins.bridge = on
bridge.tcp.remote = <remote>
bridge.tcp.remote.client_id = bridge
bridge.tcp.remote.mqtt_version = 5
bridge.tcp.remote.restart_timeout = 1
bridge.tcp.remote.topic.1 = soak/out/* out 1
bridge.tcp.remote.topic.2 = soak/in/* in 1
sink.web.topic = soak/sink/+
sink.web.url = <web>/sink
sink.kafka.topic = soak/sink/+
sink.kafka.url = <kafka>
sink.kafka.key = topic.3
source.kafka.url = <kafka>
source.kafka.topic = soak/source/{key}
`

// webSocket carries a byte stream in binary messages.
type webSocket struct {
	net.Conn
	unread []byte
}

// Write implements net.Conn.
func (w *webSocket) Write(p []byte) (int, error) { return len(p), wsutil.WriteClientBinary(w.Conn, p) }

// Read implements net.Conn.
func (w *webSocket) Read(p []byte) (n int, err error) {
	if len(w.unread) == 0 {
		w.unread, err = wsutil.ReadServerBinary(w.Conn)
	}
	n = copy(p, w.unread)
	w.unread = w.unread[n:]
	return n, err
}

// rewrites has WebSocket clients whose messages return with another topic and a timestamp.
func rewrites(t *testing.T, p *process) func(int) {
	dialer := ws.Dialer{Protocols: []string{"mqtt"}, Timeout: patience}
	return func(n int) {
		nc, _, _, err := dialer.Dial(t.Context(), "ws://"+p.listeners["ws.default"]+"/mqtt")
		check(t, err)
		client, topic := brokertest.NewClient(t, &webSocket{Conn: nc}, mqtt.V5), fmt.Sprint("soak/new/", n)
		defer client.Close()
		client.Connect(packet.Connect{Version: mqtt.V5, ClientID: fmt.Sprint("websocket-", n)})
		client.Subscribe(mqtt.AtLeastOnce, topic)
		send(t, client, fmt.Sprint("soak/old/", n), "x")
		contains(t, string(receive(t, client, topic).Properties), "timestamp")
	}
}

// delays receives one delayed message and cancels another.
func delays(t *testing.T, p *process) func(int) {
	return func(n int) {
		topic := fmt.Sprint("soak/delayed/", n)
		client := p.subscriber(t, clean("delayed-", n), topic)
		defer client.Close()
		send(t, client, "$delayed/1/"+topic, "x")
		send(t, client, "$delayed/7200/"+topic+"/cancelled", "x")
		p.command(t, "delayed/delete?topic=%s/cancelled", topic)
		receive(t, client, topic)
	}
}

// streams appends to a full stream. One reader follows it, others replay it and leave.
func streams(t *testing.T, p *process) func(int) {
	follower := p.subscriber(t, clean("stream-follower"), "$stream/log@earliest")
	return func(n int) {
		topic := fmt.Sprint("soak/stream/", n)
		publish(t, follower, packet.Publish{Topic: topic, QoS: mqtt.AtLeastOnce}, 2000)
		receive(t, follower, topic)
		reader := p.subscriber(t, clean("stream-", n), "$stream/log@earliest")
		defer reader.Close()
		receive(t, reader, topic)
	}
}

// jobs has a worker that abandons a job, and another that finishes it.
func jobs(t *testing.T, p *process) func(int) {
	return func(n int) {
		topic := fmt.Sprint("soak/jobs/", n)
		quitter := p.subscriber(t, clean("quitter-", n), "$queue/jobs")
		send(t, quitter, topic, "x")
		brokertest.Next[*packet.Publish](quitter)
		quitter.Close()
		worker := p.subscriber(t, clean("worker-", n), "$queue/jobs")
		defer worker.Close()
		receive(t, worker, topic)
		worker.Send(&packet.Disconnect{})
		worker.Ended()
	}
}

// devices watches Sparkplug nodes come and go, and deletes their birth certificates.
func devices(t *testing.T, p *process) func(int) {
	return func(n int) {
		id := fmt.Sprint("device-", n)
		birth := "spBv1.0/soak/NBIRTH/" + id
		certificate := "$sparkplug/certificates/" + birth
		watcher := p.subscriber(t, clean("watcher-", n), certificate, "$SYS/brokers/+/clients/"+id+"/+")
		defer watcher.Close()
		presence := p.subscriber(t, clean("presence-", n), "$SYS/presence/"+id)
		defer presence.Close()
		c := clean(id)
		c.Will = &packet.Will{Topic: "spBv1.0/soak/NDEATH/" + id, Payload: []byte("\x08\x01")}
		device := p.connect(t, false, c)
		contains(t, string(presence.Take().Payload), `"online":true`)
		send(t, device, birth, "\x12\x0c\x0a\x04temp\x10\x01\x20\x01\x50\x05") // temp = 5, with the alias 1
		receive(t, watcher, certificate)
		device.Close()
		receive(t, watcher, "/disconnected")
		contains(t, string(presence.Take().Payload), `"online":false`)
		p.command(t, "retain/delete?topic=%s", certificate)
	}
}

// webhooks publishes to topics that only the endpoint allows.
func webhooks(t *testing.T, p *process) func(int) {
	return func(n int) {
		client, topic := p.connect(t, false, clean("webhook-", n)), fmt.Sprint("webhook/", n)
		defer client.Close()
		send(t, client, topic, "x")
		send(t, client, topic, "x") // from the cache
		p.servers.webhook.expect(t, topic)
	}
}

// module returns version n of the WebAssembly module, which refuses messages to soak/wasm/n.
func module(n int) string {
	const refuse = 2
	return string(wasmtest.Module{
		Data: wasmtest.Cells(wasmtest.DataAt+8, 0) + fmt.Sprint("soak/wasm/", n, "\x00"),
		Functions: []wasmtest.Function{wasmtest.Hook("auth_on_publish", wasmtest.Answer(refuse, 0)...),
			{Name: "lunemq_topic_filters", Results: []byte{wasmtest.I32}, Body: wasmtest.Const(wasmtest.DataAt)}},
	}.Bytes())
}

// modules replaces the WebAssembly module.
func modules(t *testing.T, p *process) func(int) {
	client := p.connect(t, false, clean("wasm"))
	return func(n int) {
		p.write(t, "lua/soak.wasm", module(n))
		p.command(t, "script/reload?path=soak.wasm")
		refused(t, client, fmt.Sprint("soak/wasm/", n))
		send(t, client, fmt.Sprint("soak/wasm/", n-1), "x")
	}
}

// bridges sends messages in both directions over a bridge that is often disconnected.
func bridges(t *testing.T, p *process) func(int) {
	local := p.subscriber(t, clean("bridge-local"), "soak/in/+")
	remote, _ := brokertest.Connect(t, p.servers.remote.Addr, clean("bridge-remote"))
	remote.Subscribe(mqtt.AtLeastOnce, "soak/out/+")
	return func(n int) {
		if n%10 == 0 {
			p.servers.remote.Admin("session disconnect client-id=bridge")
		}
		out, in := fmt.Sprint("soak/out/", n), fmt.Sprint("soak/in/", n)
		send(t, local, out, "x")
		receive(t, remote, out)
		send(t, remote, in, "x")
		receive(t, local, in)
	}
}

// sinks sends messages to an HTTP server and to Kafka, from where the source brings them back.
func sinks(t *testing.T, p *process) func(int) {
	return func(n int) {
		client, topic := p.subscriber(t, clean("sink-", n), "soak/source/+"), fmt.Sprint("soak/sink/", n)
		defer client.Close()
		send(t, client, topic, `{"celsius":21}`)
		p.servers.sink.expect(t, topic)
		receive(t, client, fmt.Sprint("soak/source/", n))
	}
}
