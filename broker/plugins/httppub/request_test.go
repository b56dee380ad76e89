package httppub_test

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lunemq/lunemq/broker/brokertest"
	"github.com/lunemq/lunemq/broker/brokertest/timetest"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
)

func TestRequest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := brokertest.Start(t, brokertest.Options{Network: brokertest.Pipes(), ACL: "topic d/#\ntopic write secret"})
		ask := func(query string, status int, want string) {
			t.Helper()
			if w := b.HTTPRequest("client_id=app&topic=d/ask&"+query, "x"); w.Code != status || !strings.Contains(w.Body.String(), want) {
				t.Errorf("%s: %d %s", query, w.Code, w.Body)
			}
		}
		ask("response_topic=d/answer", 403, "disabled")
		b.Set("http_pub.max_request_timeout=5")
		ask("response_topic=d/answer", 404, "no subscriber")
		c, _ := b.Connect(packet.Connect{ClientID: "d"})
		c.Subscribe(0, "d/ask")
		ask("", 400, "response_topic")
		ask("response_topic=d/answer&timeout=6", 400, "at most 5s")
		ask("response_topic=secret", 403, "not authorized")
		c.Quiet()
		c.Publish(packet.Publish{Topic: "d/answer", Payload: []byte("stale"), QoS: 1, Retain: true})
		go func() {
			p := c.Take()
			other := packet.MessageProperties{HasCorrelationData: true, CorrelationData: []byte("other")}
			c.Publish(packet.Publish{Topic: "d/answer", Payload: []byte("no"), Properties: other.Append(nil)})
			c.Publish(packet.Publish{Topic: "d/answer", Payload: []byte("yes"), Properties: p.Properties})
		}()
		ask("response_topic=d/answer", 200, `"payload":"eWVz"`)
		ask("response_topic=d/answer&timeout=500ms", 504, "500ms")
		timetest.Sleep(time.Second)
		if n := b.Registry.Len(); n != 1 {
			t.Errorf("%d sessions remain", n)
		}
	})
}
