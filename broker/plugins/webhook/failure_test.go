package webhook

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lunemq/lunemq/broker/brokertest"
	"github.com/lunemq/lunemq/broker/hook"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/conf/value"
)

// TestOrder: endpoints are asked in their order until one decides.
func TestOrder(t *testing.T) {
	var asked []string
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, q *http.Request) {
		asked = append(asked, q.URL.Path)
		fmt.Fprint(w, map[bool]string{true: `{"result":"next"}`, false: `{"result":"ok"}`}[q.URL.Path < "/c"])
	}))
	defer server.Close()
	cfg := defaults()
	for _, name := range []string{"c", "a", "d"} {
		cfg.Hooks[name] = HookConfig{Hook: "auth_on_register", Endpoint: urlOf(t, server.URL+"/"+name), Timeout: time.Minute}
	}
	r := newRig(t, cfg)
	r.register("auth_on_register", func(w *Webhook) { w.Endpoint = urlOf(t, server.URL+"/b") })
	v, _ := r.hooks.AuthOnRegister(background, &hook.Register{Client: client(mqtt.V311)})
	if got := fmt.Sprint(asked); got != "[/a /c]" || v.Decision != hook.OK {
		t.Errorf("asked %s: %+v", got, v)
	}
	if err := r.e.Register(Webhook{Hook: "auth_on_register", Endpoint: urlOf(t, server.URL+"/c")}); err == nil || !strings.Contains(err.Error(), "already_registered") {
		t.Errorf("got %v", err)
	}
	c := Webhook{Hook: "auth_on_register", Endpoint: urlOf(t, server.URL+"/c")}
	if err := r.e.Deregister(c); err != nil {
		t.Fatal(err)
	}
	if err := r.e.Deregister(c); err == nil || !strings.Contains(err.Error(), "not_found") {
		t.Errorf("got %v", err)
	}
	if err := r.e.Configure(cfg); err != nil { // a reload changes nothing of that
		t.Fatal(err)
	}
	asked = nil
	r.hooks.AuthOnRegister(background, &hook.Register{Client: client(mqtt.V311)})
	if got := fmt.Sprint(asked); got != "[/a /d]" {
		t.Errorf("asked %s", got)
	}
}

// TestRedirect: a redirect is not followed, since the request may have a password. The reason says
// so.
func TestRedirect(t *testing.T) {
	r := newRig(t, defaults())
	r.answers(http.StatusTemporaryRedirect, "")
	r.register("auth_on_register", nil)
	v, _ := r.hooks.AuthOnRegister(background, &hook.Register{Client: client(mqtt.V311)})
	has(t, "reason", v.Reason, "status 307 instead of 200; redirects are not followed")
}

// TestLongAnswer: an endless answer of an endpoint does not use up the memory.
func TestLongAnswer(t *testing.T) {
	r := newRig(t, defaults())
	r.answers(http.StatusOK, `{"result":"ok"}`+strings.Repeat(" ", maxBody))
	r.register("auth_on_register", nil)
	v, _ := r.hooks.AuthOnRegister(background, &hook.Register{Client: client(mqtt.V311)})
	has(t, "reason", v.Reason, "the response is longer than 16 MB")
	r.register("auth_on_publish", nil) // it may have a payload
	if v, _ = r.hooks.AuthOnPublish(background, &hook.Publish{Client: client(mqtt.V311), Message: message("")}); v.Decision != hook.OK {
		t.Errorf("got %+v", v)
	}
}

// outage refuses the engine's connections until end is called. The endpoint keeps its port, which another process
// could otherwise take.
func (r *rig) outage() (end func()) {
	var ended atomic.Bool
	transport := r.e.client.Load().Transport.(*http.Transport)
	dial := transport.DialContext
	transport.DialContext = func(ctx context.Context, network, address string) (net.Conn, error) {
		if !ended.Load() {
			address = "127.0.0.1:1"
		}
		return dial(ctx, network, address)
	}
	return func() { ended.Store(true) }
}

// TestFailures: when an endpoint does not answer, clients are refused with a suitable reason, the
// failures are counted, an alarm is raised, and the log has few lines.
func TestFailures(t *testing.T) {
	r := newRig(t, defaults())
	endOutage := r.outage()
	dead := urlOf(t, strings.Replace(r.url, "//", "//user:hunter2@", 1)+"/x")
	r.register("auth_on_register", func(w *Webhook) { w.Endpoint = dead })
	for range 7 {
		if v, _ := r.hooks.AuthOnRegister(background, &hook.Register{Client: client(mqtt.V311)}); v.Decision != hook.Deny || v.Outage != hook.PluginOutage {
			t.Fatalf("got %+v", v)
		}
	}
	active := r.alarms.Active()
	if len(active) != 1 || active[0].Name.String() != "webhook_failing" || active[0].Subject != value.HideURLSecrets(dead.String()) {
		t.Fatalf("alarms: %+v", active)
	}
	if n := strings.Count(r.log.String(), "a webhook request failed"); n != 1 {
		t.Errorf("%d lines: %s", n, r.log)
	}
	row := r.e.rows()[0]
	if row.Requests != 7 || row.Errors != 7 || row.State != "failing" || !strings.Contains(row.Error, "refused") {
		t.Errorf("got %+v", row)
	}
	if n := r.metrics.hook("auth_on_register").Errors.Count(); n != 7 {
		t.Errorf("%d errors of the hook", n)
	}
	if all := fmt.Sprint(r.log, active, row, r.e.show()); strings.Contains(all, "hunter2") {
		t.Errorf("the password shows: %s", all)
	}
	endOutage()
	if v, _ := r.hooks.AuthOnRegister(background, &hook.Register{Client: client(mqtt.V311)}); v.Decision != hook.OK || r.alarms.Len() != 0 || r.e.rows()[0].State != "up" {
		t.Errorf("the endpoint is back: %+v, %v", v, r.alarms.Active())
	}
}

// TestFailures_Deregistered: an endpoint that no webhook uses any more raises no alarm, even if
// notifications are still being sent to it.
func TestFailures_Deregistered(t *testing.T) {
	r := newRig(t, defaults())
	w := Webhook{Hook: "on_client_gone", Endpoint: urlOf(t, "http://127.0.0.1:1"), Timeout: time.Second}
	if err := r.e.Register(w); err != nil {
		t.Fatal(err)
	}
	for i := range 10 {
		r.hooks.OnClientGone(mqtt.SessionKey{ClientID: fmt.Sprint(i)}, hook.Disconnect{})
	}
	brokertest.Eventually(t, func() bool { return r.alarms.Len() == 1 })
	if err := r.e.Deregister(w); err != nil {
		t.Fatal(err)
	}
	brokertest.Eventually(t, func() bool { return r.e.rows()[0].Waiting == 0 })
	if r.alarms.Len() != 0 {
		t.Errorf("got %v", r.alarms.Active())
	}
}

// TestTimeout: an answer after the time limit counts as a failure. If the client has disconnected
// meanwhile, it does not.
func TestTimeout(t *testing.T) {
	r := newRig(t, defaults())
	release := make(chan struct{})
	slow := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { <-release }))
	defer slow.Close()
	defer close(release)
	r.register("auth_on_register", func(w *Webhook) { w.Endpoint, w.Timeout = urlOf(t, slow.URL), 20*time.Millisecond })
	r.register("auth_on_register_m5", func(w *Webhook) { w.Endpoint, w.Timeout = urlOf(t, slow.URL), time.Hour })
	v, _ := r.hooks.AuthOnRegister(background, &hook.Register{Client: client(mqtt.V311)})
	if has(t, "late", v.Reason, "no response in time: response_timeout is 20ms"); v.Outage != hook.PluginOutage {
		t.Errorf("got %+v", v)
	}
	var polls atomic.Int32
	gone := func() bool { return polls.Add(1) > 1 } // while the request waits
	v, _ = r.hooks.AuthOnRegister(background, &hook.Register{Client: client(mqtt.V5), Gone: gone})
	has(t, "gone", v.Reason, "the client disconnected")
	old, m5 := r.metrics.hook("auth_on_register"), r.metrics.hook("auth_on_register_m5")
	if got := fmt.Sprint(old.Timeouts.Count(), old.Cancelled.Count(), old.Errors.Count(), m5.Timeouts.Count(), m5.Cancelled.Count(), m5.Errors.Count()); got != "1 0 1 0 1 0" {
		t.Errorf("counted %s", got)
	}
}

// TestNews: an endpoint that is restarted gets all notifications in order. One that does not accept
// any delays nothing else, and dropped notifications are counted.
func TestNews(t *testing.T) {
	cfg := defaults()
	cfg.MaxWaiting = 5
	r := newRig(t, cfg)
	endOutage := r.outage()
	r.register("on_publish", func(w *Webhook) { w.Base64 = false })
	for i := range 8 {
		r.hooks.OnPublish(&hook.Publish{Client: client(mqtt.V311), Message: message(fmt.Sprint(i))})
	}
	if row := r.e.rows()[0]; row.Dropped != 3 || row.Waiting != 5 {
		t.Errorf("got %+v", row)
	}
	has(t, "log", r.log.String(), "webhook endpoint is too slow: notifications dropped")
	endOutage()
	for i := range 5 {
		has(t, "in order", r.next().body, fmt.Sprintf(`"payload":"%d"`, i))
	}
}

// inMemory is a transport for synctest bubbles. It reaches only the endpoint of the rig.
type inMemory struct{ rig *rig }

func (m inMemory) RoundTrip(q *http.Request) (*http.Response, error) {
	if q.URL.String() != m.rig.url {
		return nil, &net.OpError{Op: "dial", Err: syscall.ECONNREFUSED}
	}
	w := httptest.NewRecorder()
	m.rig.serve(w, q)
	return w.Result(), nil
}

// TestClose: notifications that cannot be delivered do not delay Close, nor the delivery of others.
func TestClose(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := unstartedRig(t, "http://endpoint/")
		r.start(defaults())
		r.e.client.Store(&http.Client{Transport: inMemory{r}})
		r.register("on_client_offline", nil)
		defer func() {
			if len(r.got) != 20 {
				t.Errorf("%d of 20 were sent", len(r.got))
			}
		}()
		r.register("on_client_gone", func(w *Webhook) { w.Endpoint = urlOf(t, "http://127.0.0.1:1") })
		var held atomic.Int32
		d := hook.Disconnect{Holder: func() func() { held.Add(1); return func() { held.Add(-1) } }}
		defer func() {
			if held.Load() != 20 {
				t.Errorf("%d disconnects are left for the next start, want the 20 unsent ones", held.Load())
			}
		}()
		for i := range 20 {
			r.hooks.OnClientGone(mqtt.SessionKey{ClientID: fmt.Sprint(i)}, d)
			r.hooks.OnClientOffline(mqtt.SessionKey{ClientID: "one"}, d)
		}
		brokertest.Eventually(t, func() bool { return r.alarms.Len() == 1 })
		began := time.Now()
		finish := r.e.End()
		if took := time.Since(began); took > 0 {
			t.Errorf("the end took %s", took)
		}
		if r.alarms.Len() != 0 {
			t.Errorf("got %v", r.alarms.Active())
		}
		began = time.Now()
		if finish(); time.Since(began) > drainTimeout {
			t.Errorf("finishing took %s", time.Since(began))
		}
		has(t, "log", r.log.String(), "before all notifications were sent", "dropped=20")
		if r.alarms.Len() != 0 {
			t.Errorf("got %v", r.alarms.Active())
		}
	})
}

// TestRehearsal: a dry run sends no requests, and uses only answers in the cache.
func TestRehearsal(t *testing.T) {
	r := newRig(t, defaults())
	r.header = "max-age=60"
	r.register("auth_on_register", nil)
	r.register("on_register", nil)
	h := r.e.Plugin().DryRun().(*Hooks)
	q := &hook.Register{Client: client(mqtt.V311)}
	if v, _ := h.AuthOnRegister(context.Background(), q); !v.Undecided || v.Reason != "calls "+r.url {
		t.Errorf("got %+v", v)
	}
	h.OnRegister(q.Client, &hook.Properties{})
	r.silent()
	r.hooks.AuthOnRegister(background, q)
	if v, _ := h.AuthOnRegister(context.Background(), q); v.Undecided || v.Decision != hook.OK {
		t.Errorf("what is known already: %+v", v)
	}
}

// TestSecrets: possible secrets in the URL of an endpoint are in no log, alarm, reason or metric.
// Endpoints that differ only in them have separate rows.
func TestSecrets(t *testing.T) {
	r := newRig(t, defaults())
	r.answers(500, "")
	for _, key := range []string{"hunter2", "hunter3"} {
		r.register("auth_on_publish", func(w *Webhook) { w.Endpoint = urlOf(t, strings.Replace(r.url, "//", "//"+key+"@", 1)+"/ask?key="+key) })
	}
	var v hook.Verdict
	for range alarmThreshold {
		v, _ = r.hooks.AuthOnPublish(background, &hook.Publish{Client: client(mqtt.V311), Message: message("")})
	}
	rows := r.e.rows()
	seen := fmt.Sprint(v, r.alarms.Active(), r.log, rows)
	if strings.Contains(seen, "hunter") || r.alarms.Len() != 1 {
		t.Error(seen)
	}
	if has(t, "row", rows[0].Endpoint, strings.TrimPrefix(r.url, "http://")+"/ask?"); rows[0].Endpoint == rows[1].Endpoint {
		t.Errorf("two rows of %s", rows[0].Endpoint)
	}
}

// TestOnDeliver_Retries: a client that overloads the endpoint must get no message without its changes, and lose none.
func TestOnDeliver_Retries(t *testing.T) {
	const redact = `{"result":"ok","modifiers":{"topic":"redacted"}}`
	var withdraw context.CancelFunc
	for name, row := range map[string]struct {
		then func(*rig, *hook.Client)
		want string
	}{
		"recovery":     {func(r *rig, _ *hook.Client) { r.answers(200, redact) }, "redacted"},
		"disconnected": {func(_ *rig, c *hook.Client) { c.End() }, "refused"},
		"plugin off":   {func(r *rig, _ *hook.Client) { r.e.End() }, "unchanged"},
		"withdrawn":    {func(*rig, *hook.Client) { withdraw() }, "refused"},
		"next":         {func(r *rig, _ *hook.Client) { _ = r.e.Configure(defaults()) }, "unchanged"},
	} {
		cfg, c, result := defaults(), client(mqtt.V5), make(chan string)
		cfg.OnDeliverError = "retry"
		r := newRig(t, cfg)
		r.register("on_deliver_m5", nil)
		r.answers(503, "")
		queued, cancel := context.WithCancel(t.Context())
		t.Cleanup(cancel)
		withdraw = cancel
		deliver := func(retry context.Context) string {
			switch v, d := r.hooks.OnDeliver(background, &hook.Deliver{Client: c, Message: &mqtt.Message{Topic: "a"}, Retry: retry}); {
			case v.Decision == hook.Deny:
				return "refused"
			case d != nil:
				return *d.Topic
			}
			return "unchanged"
		}
		if got := deliver(nil); got != "refused" {
			t.Errorf("a message that cannot wait is %s", got)
		}
		go func() { result <- deliver(queued) }()
		for range 3 {
			r.next()
		}
		row.then(r, c)
		if got := <-result; got != row.want {
			t.Errorf("%s: the message is %s", name, got)
		}
	}
}
