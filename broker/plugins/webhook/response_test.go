package webhook

import (
	"io"
	"net/http"
	"net/http/httptest"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lunemq/lunemq/broker/hook"
	"github.com/lunemq/lunemq/broker/limits/fair"
	"github.com/lunemq/lunemq/broker/limits/ledger"
	"github.com/lunemq/lunemq/broker/mqtt"
)

// TestResponse_OfATenant: a large response is charged before it is read, and limited, with and without Content-Length.
func TestResponse_OfATenant(t *testing.T) {
	for name, announced := range map[string]bool{"Content-Length": true, "chunked": false} {
		t.Run(name, func(t *testing.T) {
			r := unstartedRig(t, "")
			server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
				r.mu.Lock()
				body := r.says
				r.mu.Unlock()
				if announced {
					w.Header().Set("Content-Length", strconv.Itoa(len(body)))
				}
				_, _ = io.WriteString(w, body)
			}))
			t.Cleanup(server.Close)
			r.url = server.URL
			r.start(defaults())
			r.register("auth_on_publish", func(w *Webhook) { w.Timeout, w.Base64 = time.Hour, false })
			pool := new(ledger.Ledger).Pool(ledger.Budget{Limit: func() int64 { return 16 << 20 }})
			r.e.deps.Decisions, r.e.responses.Pool = fair.All(pool), fair.All(pool)
			r.e.deps.MemoryLimit = func() int64 { return 128 << 20 }
			publish := func(payload int) (hook.Verdict, *hook.PublishResult) {
				r.answers(http.StatusOK, `{"result":"ok","modifiers":{"payload":"`+strings.Repeat("x", payload)+`"}}`)
				return r.hooks.AuthOnPublish(background, &hook.Publish{Client: client(mqtt.V311), Message: message("")})
			}

			for _, size := range []int{1, largeMessage - 42, largeMessage, 2_000_000} {
				if v, mod := publish(size); v.Decision != hook.OK || len(*mod.Payload) != size {
					t.Fatalf("%d bytes: %+v", size, v)
				}
			}
			v, _ := publish(2 << 20)
			has(t, "reason", v.Reason, "longer than the 2097152 bytes that follow from memory_limit")
			if used := pool.UsedIn("m"); used != 0 {
				t.Errorf("%d bytes are still charged", used)
			}
		})
	}
}

// fullShare returns a rig, for a synctest bubble, in which the tenant has no memory for large responses until leave is called.
func fullShare(t *testing.T, cfg *Config, hook string) (r *rig, leave func()) {
	r = unstartedRig(t, "http://endpoint/")
	r.start(cfg)
	r.e.client.Store(&http.Client{Transport: inMemory{r}})
	r.register(hook, nil)
	r.e.responses.Pool = fair.All(new(ledger.Ledger).Pool(ledger.Budget{Limit: func() int64 { return 1 }}))
	leave, _ = r.e.responses.Enter(background, "m", func() int64 { return 1 << 20 })
	return r, leave
}

// TestResponse_FullShare: a small response passes, and an authorization with a large one fails after its timeout.
func TestResponse_FullShare(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, leave := fullShare(t, defaults(), "auth_on_publish")
		defer leave()
		for _, padding := range []int{0, largeMessage} {
			r.answers(http.StatusOK, `{"result":"ok"}`+strings.Repeat(" ", padding))
			v, _ := r.hooks.AuthOnPublish(background, &hook.Publish{Client: client(mqtt.V311), Message: message("")})
			if small := padding == 0; small != (v.Decision == hook.OK) || small != (v.Outage == 0) {
				t.Errorf("%d bytes of padding: %+v", padding, v)
			}
		}
	})
}

// TestResponse_WaitSkipsNoHook: with on_deliver_error = next, a response that finds no memory in time is not a failure of the endpoint.
func TestResponse_WaitSkipsNoHook(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cfg := defaults()
		cfg.OnDeliverError = "next"
		r, leave := fullShare(t, cfg, "on_deliver")
		r.answers(http.StatusOK, `{"result":"ok","modifiers":{"topic":"redacted"}}`+strings.Repeat(" ", largeMessage))
		go func() {
			<-r.got
			<-r.got
			leave()
		}()
		if _, mod := r.hooks.OnDeliver(background, &hook.Deliver{Client: client(mqtt.V311), Message: message("")}); mod == nil || *mod.Topic != "redacted" {
			t.Errorf("got %+v", mod)
		}
	})
}
