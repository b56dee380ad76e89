//go:build integration

package monitor

import (
	"bytes"
	"io"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/lunemq/lunemq/broker/brokertest"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/broker/plugins/sink/kafka/kafkatest"
)

// startTarget starts the target of an HTTP sink, and returns its URL. It rejects requests that contain the word "wrong".
func startTarget(t *testing.T) string {
	web := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if body, _ := io.ReadAll(r.Body); bytes.Contains(body, []byte("wrong")) {
			w.WriteHeader(http.StatusBadRequest)
		}
	}))
	t.Cleanup(web.Close)
	return web.URL
}

// sinks writes to a server that rejects one message, and fills the spools of two sinks whose server is down.
func (x *agreeing) sinks() {
	x.admin(x.t, "set", "sink.web.topic=open/sink/web", "sink.web.url="+startTarget(x.t), "sink.web.hook=on",
		"sink.away.topic=open/sink/away", "sink.away.url=http://127.0.0.1:1/", "sink.away.max_bytes=1kB",
		"sink.ring.topic=open/sink/ring", "sink.ring.url=http://127.0.0.1:1/", "sink.ring.max_bytes=1kB", "sink.ring.when_full=drop_oldest")
	from := x.client(packet.Connect{})
	for _, payload := range []string{"first", "skip", "wrong", "last"} {
		from.Publish(packet.Publish{Topic: "open/sink/web", QoS: 1, Payload: []byte(payload)})
	}
	for _, q := range []mqtt.QoS{1, 1, 1, 1, 1, 0} {
		from.Publish(packet.Publish{Topic: "open/sink/away", QoS: q, Payload: make([]byte, 300)})
		from.Publish(packet.Publish{Topic: "open/sink/ring", QoS: q, Payload: make([]byte, 300)})
	}
	x.expect("counter.spool_rejected{spool=sink.web}", "gauge.sink_up{sink=web}", "counter.spool_failed{spool=sink.away}",
		"gauge.spool_oldest_seconds{spool=sink.away}", "counter.spool_dropped_oldest{spool=sink.ring}")
}

// sources publishes one Kafka record.
func (x *agreeing) sources() {
	kafka := kafkatest.Start(x.t, 1, "t")
	kafka.Produce("t", "k", "v")
	x.admin(x.t, "set", "source.k.url="+kafka.URL("t"), "source.k.topic=open/source")
	x.expect("counter.source_published{source=k}", "gauge.source_up{source=k}")
}

// delayed publishes one delayed message and cancels another.
func (x *agreeing) delayed() {
	from := x.client(packet.Connect{})
	from.Publish(packet.Publish{Topic: "$delayed/1/open/soon", QoS: 1})
	from.Publish(packet.Publish{Topic: "$delayed/3600/open/never", QoS: 1})
	x.admin(x.t, "delayed", "delete", "topic=open/never")
	x.expect("counter.delayed_published")
}

// streams makes one stream delete messages by age, and another by size while its reader is offline.
func (x *agreeing) streams() {
	x.admin(x.t, "set", "stream.brief.topic=open/stream/brief", "stream.brief.max_age=1s", "stream.ring.topic=open/stream/ring", "stream.ring.max_bytes=1kB")
	session := packet.Connect{ClientID: "reader", HasSessionExpiry: true, SessionExpiry: 1000}
	reader, from := x.client(session), x.client(packet.Connect{})
	reader.Subscribe(1, "$stream/ring@earliest")
	from.Publish(packet.Publish{Topic: "open/stream/brief", QoS: 1})
	from.Publish(packet.Publish{Topic: "open/stream/ring", QoS: 1})
	reader.Take()
	reader.Send(&packet.Disconnect{})
	reader.Ended()
	for range 10 {
		from.Publish(packet.Publish{Topic: "open/stream/ring", QoS: 1, Payload: make([]byte, 300)})
	}
	x.await("counter.stream_evicted{stream=ring}", func(n int64) bool { return n > 1 })
	x.client(session).Take()
	x.client(packet.Connect{MaximumPacketSize: 100}).Subscribe(1, "$stream/ring@earliest") // it can receive none
	skipping := x.client(packet.Connect{})
	skipping.Subscribe(1, "$stream/ring@earliest")
	brokertest.Next[*packet.Publish](skipping)
	skipping.Take()
	skipping.Send(&packet.Disconnect{})
	for range 2 {
		from.Send(&packet.Publish{Topic: "open/twice", QoS: 2, PacketID: 999})
		brokertest.Next[*packet.Pubrec](from)
	}
	x.expect("counter.stream_stuck{stream=ring}", "counter.mqtt_publish_repeated")
	x.expect("counter.stream_expired{stream=brief}", "counter.stream_gaps{stream=ring}", "counter.stream_skipped{stream=ring}",
		"counter.stream_delivered{stream=ring}", "gauge.stream_readers{stream=ring}", "gauge.stream_oldest_seconds{stream=ring}")
}

// jobs fills a work queue for worker. The first job expires meanwhile.
func (x *agreeing) jobs() {
	x.admin(x.t, "set", "queue.jobs.topic=open/jobs", "queue.jobs.prefetch=1", "queue.jobs.max_attempts=1")
	from := x.client(packet.Connect{})
	from.Publish(packet.Publish{Topic: "open/jobs", QoS: 1, HasMessageExpiry: true, MessageExpiry: 1})
	for range 4 {
		from.Publish(packet.Publish{Topic: "open/jobs", QoS: 1})
	}
}

// worker completes one job, refuses one, keeps one in progress and leaves one waiting.
func (x *agreeing) worker() {
	x.await("gauge.spool_oldest_seconds{spool=queue.jobs}", func(n int64) bool { return n >= 2 })
	c := x.client(packet.Connect{})
	c.Subscribe(1, "$queue/jobs")
	c.Take()
	c.Send(&packet.Puback{PacketID: brokertest.Next[*packet.Publish](c).PacketID, Code: mqtt.QuotaExceeded})
	brokertest.Next[*packet.Publish](c)
	for _, name := range []string{"counter.workqueue_completed", "counter.workqueue_expired",
		"gauge.workqueue_subscribers", "gauge.workqueue_in_progress", "gauge.workqueue_waiting"} {
		x.expect(name + "{queue=jobs}")
	}
	x.expect("counter.spool_rejected{spool=queue.jobs}")
}

// sparkplug publishes a birth that defines the alias 1, data with the alias 2 for a sink, a death, and a malformed death.
func (x *agreeing) sparkplug() {
	x.admin(x.t, "set", "sparkplug.enabled=on", "sink.plant.topic=spBv1.0/+/NDATA/+", "sink.plant.url="+startTarget(x.t), "sink.plant.decode=sparkplug")
	edge := x.client(packet.Connect{})
	edge.Publish(packet.Publish{Topic: "spBv1.0/plant/NBIRTH/oven", QoS: 1, Payload: []byte("\x12\x0c\x0a\x04temp\x10\x01\x20\x01\x50\x05")})
	edge.Publish(packet.Publish{Topic: "spBv1.0/plant/NDATA/oven", QoS: 1, Payload: []byte("\x12\x04\x10\x02\x50\x05")})
	for _, payload := range []string{"\x08\x01", "\xff"} {
		x.client(packet.Connect{Will: &packet.Will{Topic: "spBv1.0/plant/NDEATH/oven", Payload: []byte(payload)}}).Close()
	}
	x.expect("counter.sparkplug_deaths", "counter.sparkplug_malformed", "counter.sparkplug_unknown_aliases")
}
