//go:build integration

package monitor

import (
	"bytes"
	"io"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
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
	x.expect("counter.sink_rejected{sink=web}", "gauge.sink_up{sink=web}", "counter.sink_errors{sink=away}",
		"gauge.spool_oldest_seconds{spool=sink.away}", "counter.spool_dropped_oldest{spool=sink.ring}")
}

// delayed publishes one delayed message and cancels another.
func (x *agreeing) delayed() {
	from := x.client(packet.Connect{})
	from.Publish(packet.Publish{Topic: "$delayed/1/open/soon", QoS: 1})
	from.Publish(packet.Publish{Topic: "$delayed/3600/open/never", QoS: 1})
	x.admin(x.t, "delayed", "delete", "topic=open/never")
	x.expect("counter.delayed_published")
}
