package httppub_test

import (
	"context"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/lunemq/lunemq/broker"
	"github.com/lunemq/lunemq/broker/brokertest"
	"github.com/lunemq/lunemq/broker/hook"
	"github.com/lunemq/lunemq/broker/limits/pressure"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
)

// TestHTTPPublish: parameters come as query, headers or JSON; clients get the
// message, and what the ACL refuses is refused here too.
func TestHTTPPublish(t *testing.T) {
	b := brokertest.Start(t, brokertest.Options{ACL: "topic read #\ntopic write open/#\nuser ann\ntopic write hers\n", Set: []string{"max_message_size=100"}})
	sub, _ := b.Connect(packet.Connect{ClientID: "sub", CleanStart: true})
	sub.Subscribe(mqtt.AtLeastOnce, "#")
	const path = "/restmqtt/api/v1/publish"
	const object = "Content-Type"
	for _, x := range []struct {
		name   string
		answer *httptest.ResponseRecorder
		status int
		want   string // of the answer, or TOPIC=PAYLOAD that the subscriber gets
	}{
		{"query", b.Post(path+"?topic=open/1&qos=1&client_id=c", "from the body"), 200, "open/1=from the body"},
		{"query only", b.Post(path+"?topic=open/2&client_id=c&payload=x+y", ""), 200, "open/2=x y"},
		{"headers", b.Post(path, "\x00\x01", "Topic", "open/3", "Client-Id", "c", "Qos", "1", "User-Property", "a=b"), 200, "open/3=\x00\x01"},
		{"json", b.Post(path, `{"topic":"open/4","qos":1,"client_id":"c","payload":"aGk=","encoding":"base64","user_property":{"k":"v"}}`, object, "application/json"), 200, "open/4=hi"},
		{"json payload", b.Post(path, `{"topic":"open/5","client_id":"c","payload":{"t":20}}`, object, "application/json"), 200, `open/5={"t":20}`},
		{"claimed user", b.Post(path+"?topic=hers&client_id=c&user=ann", "x"), 403, "not authorized"},
		{"refused", b.Post(path+"?topic=hers&client_id=c", "x"), 403, "not authorized"},
		{"no client", b.Post(path+"?topic=open/1", "x"), 400, "client_id is missing"},
		{"no topic", b.Post(path+"?client_id=c", "x"), 400, "topic is missing"},
		{"wildcard", b.Post(path+"?topic=open/%2B&client_id=c", "x"), 400, "open/+"},
		{"system", b.Post(path+"?topic=$SYS/x&client_id=c", "x"), 403, "are reserved for the broker"},
		{"qos", b.Post(path+"?topic=open/1&client_id=c&qos=3", "x"), 400, `qos \"3\"`},
		{"unknown", b.Post(path, `{"topc":"x"}`, object, "application/json"), 400, `unknown parameter \"topc\"`},
		{"large", b.Post(path+"?topic=open/1&client_id=c", strings.Repeat("x", 101)), 413, "too large"},
		{"huge", b.Post(path+"?topic=open/1&client_id=c", strings.Repeat("x", 100000)), 413, "too large"},
	} {
		if x.answer.Code != x.status {
			t.Errorf("%s: got %d %s, want %d", x.name, x.answer.Code, x.answer.Body, x.status)
			continue
		}
		if x.status != http.StatusOK {
			if !strings.Contains(x.answer.Body.String(), x.want) {
				t.Errorf("%s: got %s, want %q", x.name, x.answer.Body, x.want)
			}
			continue
		}
		p := sub.Take()
		if got := p.Topic + "=" + string(p.Payload); got != x.want || x.answer.Body.String() != `{"copies":1,"result":"ok"}`+"\n" {
			t.Errorf("%s: got %q after %s, want %q", x.name, got, x.answer.Body, x.want)
		}
		if p.QoS > 0 {
			sub.Send(&packet.Puback{PacketID: p.PacketID})
		}
	}
	sub.Quiet()
	if got := b.Admin("explain last --details topic=hers"); !strings.Contains(got, "| publish | hers  | not_authorized |") {
		t.Errorf("explain last does not know whom the ACL refused over HTTP:\n%s", got)
	}
	if got := b.Admin("explain last --details topic=$SYS/x"); !strings.Contains(got, "| topic_name_invalid |") || !strings.Contains(got, "are reserved for the broker") {
		t.Errorf("explain last does not know of a topic that is the broker's own:\n%s", got)
	}
	b.Balanced()
}

// TestHTTPPublish_Limits: what no client may publish is not published over HTTP either.
func TestHTTPPublish_Limits(t *testing.T) {
	b := brokertest.Start(t, brokertest.Options{ACL: "topic #\n", Set: []string{"max_message_size=100", "max_qos=1", "retain_available=off"}})
	for query, want := range map[string]string{
		"topic=t&qos=2":                                      "max_qos is 1",
		"topic=t&retain=true":                                "retain_available is off",
		"topic=t&response_topic=%23":                         "response topic",
		"topic=t&content_type=" + strings.Repeat("x", 65536): "content_type has more than 65535 bytes",
		"topic=" + strings.Repeat("t", 100):                  "too large: 106 bytes as a PUBLISH, the limit is 100",
		"topic=" + strings.Repeat("t", 94):                   `"result":"ok"`,
	} {
		if got := b.Post("/restmqtt/api/v1/publish?client_id=c&"+query, "x").Body.String(); !strings.Contains(got, want) {
			t.Errorf("%.40s: got %s, want %q", query, got, want)
		}
	}
}

// TestHTTPPublish_Identity: with predefined, nobody speaks for others.
func TestHTTPPublish_Identity(t *testing.T) {
	b := brokertest.Start(t, brokertest.Options{ACL: "user gate\ntopic write g\nuser ann\ntopic write a\n",
		Set: []string{"http_pub.mqtt_auth.mode=predefined", "vmq_http_pub.mqtt_auth.user=gate", "http_pub.mqtt_auth.client_id=gate"}})
	if w := b.Post("/?topic=a&user=ann&client_id=ann", "x"); w.Code != 403 {
		t.Errorf("got %d %s", w.Code, w.Body)
	}
	if w := b.Post("/?topic=g", "x"); w.Code != 200 {
		t.Errorf("got %d %s", w.Code, w.Body)
	}
}

// tenant moves clients to the mountpoint t1, and lets them publish there only.
type tenant struct{}

func (tenant) AuthOnRegister(_ context.Context, r *hook.Register) (hook.Verdict, *hook.RegisterResult) {
	return hook.Accept, &hook.RegisterResult{Key: &mqtt.SessionKey{Mountpoint: "t1", ClientID: r.Client.Key.ClientID}}
}

func (tenant) AuthOnPublish(_ context.Context, p *hook.Publish) (hook.Verdict, *hook.PublishResult) {
	if p.Client.Key.Mountpoint != "t1" || p.Message.Mountpoint != "t1" {
		return hook.Verdict{Decision: hook.Deny}, nil
	}
	return hook.Accept, nil
}

// TestHTTPPublish_Mountpoint: the rules of the mountpoint that auth_on_register gives decide, and
// the message goes there.
func TestHTTPPublish_Mountpoint(t *testing.T) {
	b := brokertest.Start(t, brokertest.Options{Set: []string{"allow_anonymous=off", "plugins.acl=off", "plugins.passwd=off", "plugins.lua=on"}, Plugins: []broker.Plugin{brokertest.Hooks("lua", tenant{})}})
	if w := b.Post("/?topic=a&client_id=c&retain=true", "x"); w.Code != 200 || b.Router.Retained().Get("t1", "a") == nil {
		t.Errorf("got %d %s", w.Code, w.Body)
	}
}

// TestHTTPPublish_Anonymous: where anonymous clients are accepted, plugins decide unless
// http_pub.check_anonymous is off.
func TestHTTPPublish_Anonymous(t *testing.T) {
	for _, x := range []struct {
		anonymous, check string
		status           int
	}{{"on", "on", 400}, {"on", "off", 200}, {"off", "off", 400}} {
		b := brokertest.Start(t, brokertest.Options{ACL: "topic read #\n", Set: []string{"allow_anonymous=" + x.anonymous, "http_pub.check_anonymous=" + x.check}})
		if w := b.Post("/?topic=a", "x"); w.Code != x.status {
			t.Errorf("%+v: got %d %s", x, w.Code, w.Body)
		}
		if w := b.Post("/?topic=$SYS/a", "x"); w.Code == 200 {
			t.Errorf("%+v: a message of the broker's own was published", x)
		}
	}
}

// TestHTTPPublish_ClientIdentifier: a request gets only a client identifier that an MQTT client would
// get, and does not disconnect the client that has it.
func TestHTTPPublish_ClientIdentifier(t *testing.T) {
	b := brokertest.Start(t, aliceAndMallory(t, "pattern clients/%c/#\ntopic open\n"))
	b.Server.Reserve(mqtt.SessionKey{ClientID: "bridge:up"})
	door, _ := b.Connect(packet.Connect{ClientID: "door", HasUsername: true, Username: "alice", HasPassword: true, Password: []byte("pw")})
	door.Subscribe(0, "clients/door/#")
	for query, want := range map[string]int{
		"topic=clients/door/cmd&client_id=door":              401,
		"topic=open&client_id=bridge:up":                     401,
		"topic=open&client_id=" + strings.Repeat("x", 101):   400,
		"topic=open&client_id=" + strings.Repeat("x", 1<<16): 413,
		"topic=open&client_id=%00script":                     400,
		"topic=open&client_id=%ff":                           400,
		"topic=open&client_id=free":                          200,
	} {
		if w := b.Post("/?user=mallory&password=pw&"+query, "x"); w.Code != want {
			t.Errorf("%.60s: got %d %s, want %d", query, w.Code, w.Body, want)
		}
	}
	door.Quiet()
	if n := b.Metrics.ClientNotOwner.Count(); n != 1 {
		t.Errorf("client_not_owner is %d", n)
	}
	if w := b.Post("/?user=alice&password=pw&topic=clients/door/cmd&client_id=door", "x"); w.Code != 200 {
		t.Fatalf("the owner got %d %s", w.Code, w.Body)
	}
	door.Take()
}

// TestHTTPPublish_UsernameAsClientID: a request cannot choose an identifier if no MQTT client can.
func TestHTTPPublish_UsernameAsClientID(t *testing.T) {
	b := brokertest.Start(t, aliceAndMallory(t, "pattern clients/%c\n", "listener.tcp.default.use_username_as_clientid=on"))
	for name, want := range map[string]int{"alice": 403, "mallory": 200} {
		if w := b.Post("/?user=mallory&password=pw&client_id=alice&topic=clients/"+name, "x"); w.Code != want {
			t.Errorf("%s: got %d %s", name, w.Code, w.Body)
		}
	}
}

// counted is a body that counts what is read of it.
type counted struct {
	io.Reader
	n int
}

func (c *counted) Read(p []byte) (int, error) {
	n, err := c.Reader.Read(p)
	c.n += n
	return n, err
}

// TestHTTPPublish_LargeBody: a large body is read only after the login, and only if it can be accepted.
func TestHTTPPublish_LargeBody(t *testing.T) {
	const connectSize = 1000
	b := brokertest.Start(t, aliceAndMallory(t, "topic #\n", "max_connect_size=1000", "max_packet_size=100000", "max_message_size=10000000"))
	large := strings.Repeat("x", 50_000)
	const right, wrong = `"client_id":"c","user":"alice","password":"pw"`, `"client_id":"c","user":"alice","password":"no"`
	const query = "client_id=c&user=alice&password=pw"
	for _, x := range []struct {
		name, query, body string
		status, read      int // read is the most, -1 = any
		text              string
	}{
		{"payload", "topic=t&" + query, large, 200, -1, ""},
		{"payload, wrong password", "topic=t&client_id=c&user=alice&password=no", large, 401, 0, ""},
		{"payload above max_packet_size", "topic=t&" + query, large + large + large, 413, 100_001, "max_packet_size"},
		{"JSON", "", `{"topic":"t",` + right + `,"payload":"` + large + `"}`, 200, -1, ""},
		{"JSON, credentials in the query", query, `{"payload":"` + large + `","topic":"t"}`, 200, -1, ""},
		{"JSON, wrong password", "", `{"topic":"t",` + wrong + `,"payload":"` + large + `"}`, 401, connectSize + 1, ""},
		{"JSON, late credentials", "", `{"topic":"t","payload":"` + large + `",` + right + `}`, 400, connectSize + 1, "before the payload"},
		{"JSON, second identity", query, `{"topic":"t","payload":"` + large + `","client_id":"other"}`, 400, -1, "differs from the one that was authenticated"},
		{"small JSON, late credentials", "", `{"topic":"t","payload":"x",` + right + `}`, 200, -1, ""},
	} {
		for _, length := range []int64{int64(len(x.body)), -1} {
			body := &counted{Reader: strings.NewReader(x.body)}
			r, w := httptest.NewRequest(http.MethodPost, "/?"+x.query, body), httptest.NewRecorder()
			r.ContentLength = length
			r.Header.Set("Content-Type", "application/json")
			b.HTTPPublish().ServeHTTP(w, r)
			if w.Code != x.status || x.read >= 0 && body.n > x.read || !strings.Contains(w.Body.String(), x.text) {
				t.Errorf("%s, length %d: got %d %s after %d bytes", x.name, length, w.Code, w.Body, body.n)
			}
		}
	}
}

// TestHTTPPublish_Memory: memory_limit and the limit for retained messages apply.
func TestHTTPPublish_Memory(t *testing.T) {
	const limit = 10 << 20
	w := pressure.NewFixed(limit/2, limit)
	b := brokertest.Start(t, brokertest.Options{Pressure: w})
	f := func(what, query string, size, want int) {
		t.Helper()
		if got := b.Post("/?client_id=c&qos=1&"+query, strings.Repeat("x", size)); got.Code != want {
			t.Errorf("%s: got %d %s, want %d", what, got.Code, got.Body, want)
		}
	}
	f("more than memory_limit permits", "topic=t", limit/20, 413)
	w.SetUsed(limit / 100 * 96)
	f("more than is free", "topic=t", limit/50, 503)
	w.SetUsed(limit / 2)
	f("after that", "topic=t", limit/50, 200)
	b.Router.Retained().Limit(func() int64 { return 1000 })
	f("retained without room", "topic=t&retain=true", 2000, 503)
	f("retained", "topic=t&retain=true", 10, 200)
	if m := b.Router.Retained().Get("", "t"); m == nil || m.Owner.IsZero() {
		t.Errorf("the retained message is not counted for its publisher: %+v", m)
	}
	w.SetUsed(limit)
	f("memory is full", "topic=t", 1, 503)
}

// TestHTTPPublish_LargeRequestsWait: large requests wait for memory like the packets of MQTT clients. Two of
// this size fill one user's share.
func TestHTTPPublish_LargeRequestsWait(t *testing.T) {
	const limit, size = 200 << 20, 1500 << 10
	b := brokertest.Start(t, brokertest.Options{Pressure: pressure.NewFixed(limit/100*81, limit)})
	send := func(ctx context.Context, body io.Reader) int {
		r, w := httptest.NewRequestWithContext(ctx, http.MethodPost, "/?client_id=c&topic=t", body), httptest.NewRecorder()
		r.ContentLength = size
		b.HTTPPublish().ServeHTTP(w, r)
		return w.Code
	}
	var slow []*io.PipeWriter
	codes := make(chan int)
	for range 2 {
		r, w := io.Pipe()
		go func() { codes <- send(t.Context(), r) }()
		_, _ = w.Write(make([]byte, size))
		slow = append(slow, w)
	}
	impatient, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
	defer cancel()
	third := strings.NewReader(strings.Repeat("x", size))
	if code := send(impatient, third); code == http.StatusOK || third.Len() < size/2 {
		t.Errorf("a third request got status %d, with %d bytes unread", code, third.Len())
	}
	for _, w := range slow {
		_ = w.Close()
		if code := <-codes; code != http.StatusOK {
			t.Errorf("status %d", code)
		}
	}
	if code := send(t.Context(), strings.NewReader(strings.Repeat("x", size))); code != http.StatusOK {
		t.Errorf("status %d after the others have ended", code)
	}
}

// TestHTTPPublish_Rate: max_message_rate counts the requests of a client together.
func TestHTTPPublish_Rate(t *testing.T) {
	b := brokertest.Start(t, brokertest.Options{Set: []string{"max_message_rate=1"}})
	for range 1000 { // two requests may fall into different seconds
		if w := b.Post("/?topic=t&client_id=c", "x"); w.Code == http.StatusTooManyRequests {
			if w.Header().Get("Retry-After") != "1" || b.Metrics.MessagesRefused.Count() != 1 {
				t.Errorf("got %v, %d refused", w.Header(), b.Metrics.MessagesRefused.Count())
			}
			if w := b.Post("/?topic=t&client_id=other", "x"); w.Code != 200 {
				t.Errorf("another client got %d %s", w.Code, w.Body)
			}
			return
		}
	}
	t.Error("no request was refused")
}

// stamper sets the properties of all messages.
type stamper struct{ tenant }

var stamp = (&packet.MessageProperties{UserProperties: []mqtt.UserProperty{{Key: "from", Value: "plugin"}}}).Append(nil)

func (stamper) AuthOnPublish(context.Context, *hook.Publish) (hook.Verdict, *hook.PublishResult) {
	return hook.Accept, &hook.PublishResult{Properties: &stamp, Throttle: time.Hour}
}

// TestHTTPPublish_Modifiers: all changes of a plugin apply, such as properties and a throttle.
func TestHTTPPublish_Modifiers(t *testing.T) {
	b := brokertest.Start(t, brokertest.Options{Set: []string{"plugins.acl=off", "plugins.lua=on"}, Plugins: []broker.Plugin{brokertest.Hooks("lua", stamper{})}})
	b.Post("/?topic=a&client_id=c&retain=true&user_property=from=client", "x")
	if m := b.Router.Retained().Get("", "a"); m == nil || string(m.Properties) != string(stamp) {
		t.Errorf("got %+v", m)
	}
	if w := b.Post("/?topic=a&client_id=c", "x"); w.Code != http.StatusTooManyRequests {
		t.Errorf("a throttled client got %d %s", w.Code, w.Body)
	}
}

// aliceAndMallory returns the options of a broker with these two users, whose password is pw.
func aliceAndMallory(t *testing.T, acl string, set ...string) brokertest.Options {
	return brokertest.Options{ACL: acl, Set: slices.Concat(brokertest.Passwords(t, "alice:pw", "mallory:pw"), []string{"allow_anonymous=off"}, set)}
}
