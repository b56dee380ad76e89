package httppub_test

import (
	"context"
	"io"
	"net/http/httptest"
	"runtime"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lunemq/lunemq/broker"
	"github.com/lunemq/lunemq/broker/brokertest"
	"github.com/lunemq/lunemq/broker/brokertest/timetest"
	"github.com/lunemq/lunemq/broker/hook"
	"github.com/lunemq/lunemq/broker/mqtt"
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

// TestRequest_OtherMessagesAreNotCopied: the memory for a message on a response topic does not grow with the requests that wait there.
func TestRequest_OtherMessagesAreNotCopied(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const requests, size = 100, 256 << 10
		b := brokertest.Start(t, brokertest.Options{Network: brokertest.Pipes(), Set: []string{"http_pub.max_request_timeout=5"}})
		c, _ := b.Connect(packet.Connect{ClientID: "d"})
		c.Subscribe(0, "ask")
		var waiting sync.WaitGroup
		for range requests {
			waiting.Go(func() {
				if w := b.HTTPRequest("client_id=app&topic=ask&response_topic=answer", "x"); !strings.Contains(w.Body.String(), `"payload":"eWVz"`) {
					t.Errorf("%d %.100s", w.Code, w.Body)
				}
			})
			c.Take()
		}
		other := packet.MessageProperties{HasCorrelationData: true, CorrelationData: []byte("other"),
			UserProperties: slices.Repeat([]mqtt.UserProperty{{Key: "k", Value: strings.Repeat("v", size/8)}}, 8)}
		large := packet.Publish{Topic: "answer", QoS: 1, Payload: make([]byte, size), Properties: other.Append(nil)}
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		c.Publish(large)
		synctest.Wait()
		runtime.ReadMemStats(&after)
		if n := after.TotalAlloc - before.TotalAlloc; n > requests*size/2 {
			t.Errorf("%d bytes were allocated for a message of %d", n, 2*size)
		}
		for range 50 { // more than the in-flight window
			c.Publish(packet.Publish{Topic: "answer", QoS: 1, Properties: (&packet.MessageProperties{HasCorrelationData: true}).Append(nil)})
		}
		c.Publish(packet.Publish{Topic: "answer", QoS: 1, Payload: []byte("yes")})
		waiting.Wait()
	})
}

// TestRequest_CredentialExpires: like an MQTT client, a request gets no message after that.
func TestRequest_CredentialExpires(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := brokertest.Start(t, brokertest.Options{Network: brokertest.Pipes(), Plugins: []broker.Plugin{brokertest.Hooks("short", brokertest.ShortLogins{})},
			Set: []string{"plugins.short=on", "http_pub.max_request_timeout=5"}})
		c, _ := b.Connect(packet.Connect{ClientID: "d"})
		c.Subscribe(0, "ask")
		b.Set("allow_anonymous=off")
		go func() {
			c.Take()
			timetest.Sleep(2 * time.Second)
			c.Publish(packet.Publish{Topic: "answer", Payload: []byte("late")})
		}()
		if w := b.HTTPRequest("client_id=app&topic=ask&response_topic=answer", "x"); w.Code != 401 || !strings.Contains(w.Body.String(), "expired") {
			t.Errorf("%d %s", w.Code, w.Body)
		}
	})
}

// slowDelivery is ShortLogins with an on_deliver that takes two seconds for a response.
type slowDelivery struct{ brokertest.ShortLogins }

func (slowDelivery) OnDeliver(_ context.Context, d *hook.Deliver) (hook.Verdict, *hook.DeliverResult) {
	if d.Message.Topic == "answer" && d.Client.Key.ClientID == "app" {
		timetest.Sleep(2 * time.Second)
	}
	return hook.Accept, nil
}

func TestRequest_CredentialExpiresDuringOnDeliver(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := brokertest.Start(t, brokertest.Options{Network: brokertest.Pipes(), Plugins: []broker.Plugin{brokertest.Hooks("short", slowDelivery{})},
			Set: []string{"plugins.short=on", "http_pub.max_request_timeout=5"}})
		c, _ := b.Connect(packet.Connect{ClientID: "d"})
		c.Subscribe(0, "ask")
		b.Set("allow_anonymous=off")
		go func() {
			c.Take()
			c.Publish(packet.Publish{Topic: "answer", Payload: []byte("secret")})
		}()
		if w := b.HTTPRequest("client_id=app&topic=ask&response_topic=answer", "x"); w.Code != 401 {
			t.Errorf("%d %s", w.Code, w.Body)
		}
	})
}

// revocable is a plugin that admits all clients until something reads from it.
type revocable struct {
	broker.Plugin
	revoked atomic.Bool
}

func (p *revocable) Read([]byte) (int, error) {
	p.revoked.Store(true)
	return 0, io.EOF
}

func (p *revocable) Hooks() hook.Plugin {
	return hook.Plugin{Admit: func(*hook.Client) hook.Verdict {
		if p.revoked.Load() {
			return hook.Verdict{Decision: hook.Deny, Code: mqtt.Banned}
		}
		return hook.Accept
	}}
}

// TestPublish_RevokedDuringTheBody: a client cannot keep a request open to publish after its ban.
func TestPublish_RevokedDuringTheBody(t *testing.T) {
	bans := &revocable{Plugin: brokertest.Hooks("bans", nil)}
	b := brokertest.Start(t, brokertest.Options{Network: brokertest.Pipes(), Plugins: []broker.Plugin{bans}, Set: []string{"plugins.bans=on"}})
	w, body := httptest.NewRecorder(), io.MultiReader(strings.NewReader(strings.Repeat("x", 300_000)), bans)
	b.HTTPPublish().ServeHTTP(w, httptest.NewRequest("POST", "/?client_id=app&topic=t", body))
	if w.Code != 401 || !strings.Contains(w.Body.String(), "revoked") {
		t.Errorf("%d %s", w.Code, w.Body)
	}
}
