package webhook

import (
	"bytes"
	"context"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lunemq/lunemq/broker/hook"
	"github.com/lunemq/lunemq/broker/hook/schema"
	"github.com/lunemq/lunemq/broker/limits/fair"
	"github.com/lunemq/lunemq/broker/limits/ledger"
	"github.com/lunemq/lunemq/broker/mqtt"
)

func TestSenders_TenantLeavesRoomAndTurns(t *testing.T) {
	for _, size := range []int{0, 100} {
		synctest.Test(t, func(t *testing.T) {
			var s senders
			s.configure(1, 100, 5000)
			for i := range 200 {
				s.enqueue(mqtt.SessionKey{Mountpoint: "acme", ClientID: fmt.Sprint(i)}, "acme", size, func() { <-time.After(time.Second) })
			}
			began, waited := time.Now(), time.Hour
			s.enqueue(mqtt.SessionKey{Mountpoint: "beta"}, "beta", size, func() { waited = time.Since(began) })
			if <-s.close(); waited > 2*time.Second || len(s.tenants) > 0 {
				t.Errorf("size %d: the other tenant waited %v; still counted: %v", size, waited, s.tenants)
			}
		})
	}
}

func TestCache_TenantEvictsItsOwn(t *testing.T) {
	c, pool, now := cache{capacity: 10}, new(ledger.Ledger).Pool(ledger.Budget{}), time.Now()
	put := func(tenant string, key byte, age time.Duration) {
		memory := pool.Hold(ledger.Mountpoint(tenant))
		memory.Charge(1)
		c.put(now, cacheKey{key}, subject{}, new(stats), &answer{}, age, memory)
	}
	put("beta", 255, time.Hour)
	for i := range byte(100) {
		put("acme", i, 2*time.Hour)
	}
	if c.get(now, cacheKey{255}) == nil || pool.Used() != 10 {
		t.Errorf("the other tenant's answer is gone, or %d are charged", pool.Used())
	}
	if c.clear(); pool.Used() != 0 {
		t.Errorf("%d are still charged", pool.Used())
	}
}

func TestCache_AnswersWhileTheTenantsShareIsFull(t *testing.T) {
	r := newRig(t, defaults())
	r.header = "max-age=3600"
	r.register("auth_on_publish", func(w *Webhook) { w.Timeout = time.Hour })
	pool := new(ledger.Ledger).Pool(ledger.Budget{Limit: func() int64 { return 1 << 20 }})
	r.e.decisions.Pool = func(mountpoint string) *ledger.Hold { return pool.Hold(ledger.Mountpoint(mountpoint)) }
	publish := func(ctx context.Context, topic string) hook.Verdict {
		m := &mqtt.Message{Topic: topic, Payload: make([]byte, 100_000)}
		v, _ := r.hooks.AuthOnPublish(ctx, &hook.Publish{Client: client(mqtt.V311), Message: m})
		return v
	}
	long := strings.Repeat("x", 10_000)
	for _, topic := range []string{"cached", long} {
		publish(background, topic)
		r.next()
	}
	leave, err := r.e.decisions.Enter(background, "m", func() int64 { return 1 << 20 })
	if err != nil {
		t.Fatal(err)
	}
	impatient, cancel := context.WithCancel(background) // a call fails instead of waiting
	cancel()
	if v := publish(impatient, "cached"); v.Decision != hook.OK {
		t.Errorf("a cached answer has waited: %+v", v)
	}
	has(t, "a new request", publish(impatient, "other").Reason, "webhook_decisions")
	has(t, "large arguments", publish(impatient, long).Reason, "webhook_decisions")
	leave()
	if v := publish(background, long); v.Decision != hook.OK || pool.Used() != 0 {
		t.Errorf("got %+v, and %d bytes are still charged", v, pool.Used())
	}
	r.silent()
}

func TestReserve_EndsWithTheConnection(t *testing.T) {
	r := newRig(t, defaults())
	for _, name := range []string{"on_deliver_m5", "on_auth_m5"} {
		r.register(name, func(w *Webhook) { w.Timeout = time.Hour })
	}
	pool := new(ledger.Ledger).Pool(ledger.Budget{Limit: func() int64 { return 1 << 20 }})
	r.e.decisions.Pool = func(mountpoint string) *ledger.Hold { return pool.Hold(ledger.Mountpoint(mountpoint)) }
	synctest.Test(t, func(t *testing.T) {
		leave, _ := r.e.decisions.Enter(background, "m", func() int64 { return 1 << 20 })
		defer leave()
		c, returned := client(mqtt.V5), make(chan hook.Verdict, 2)
		go func() {
			v, _ := r.hooks.OnDeliver(background, &hook.Deliver{Client: c, Message: &mqtt.Message{Topic: "a"}})
			returned <- v
		}()
		go func() {
			v, _ := r.hooks.OnAuth(background, &hook.Auth{Client: c, Method: "x"})
			returned <- v
		}()
		synctest.Wait()
		before := len(returned)
		c.End()
		synctest.Wait()
		if before != 0 || len(returned) != 2 {
			t.Errorf("%d calls have returned before the end of the connection, and %d after it", before, len(returned))
		}
	})
}

func TestNotificationBytes_CoverTheRequest(t *testing.T) {
	m := &mqtt.Message{Topic: "a", Payload: bytes.Repeat([]byte{1}, 100_000)}
	fill := func(v *schema.Values) { v.OnPublish(&hook.Publish{Client: client(mqtt.V311), Message: m}) }
	for _, base64 := range []bool{false, true} {
		var v schema.Values
		fill(&v)
		to, f := &target{Hook: "on_publish", Base64: base64}, arguments("on_publish", &v)
		f.payload(&to.Webhook, &v)
		if charge, body := to.notificationBytes(fill, m), len(f.body()); charge < int64(len(m.Payload)+2*body) {
			t.Errorf("base64 %v: %d bytes are charged for a body of %d", base64, charge, body)
		}
	}
}

func TestConnections_TenantLeavesAQuarter(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e, to := new(Engine), &target{stats: &stats{endpoint: new(endpoint)}}
		to.stats.endpoint.configure(8, 0, 0)
		for _, tenant := range []string{"acme", "beta"} {
			for i := range 7 {
				ctx, cancel := context.WithTimeout(t.Context(), time.Second)
				if _, err := e.awaitConnection(ctx, to, tenant); (err == nil) != (i < 6) {
					t.Errorf("request %d of %s: %v", i+1, tenant, err)
				}
				cancel()
			}
		}
	})
}

// Otherwise logins that hang up would give the endpoint any number of requests.
func TestConnections_HangUpKeepsTheConnectionOfATenant(t *testing.T) {
	r := newRig(t, defaults())
	r.e.deps.Cache = fair.All(new(ledger.Ledger).Pool(ledger.Budget{}))
	ctx, hangUp := context.WithCancel(background)
	r.register("auth_on_register", func(w *Webhook) { w.Timeout = time.Hour })
	r.e.client.Store(&http.Client{Transport: &http.Transport{Proxy: func(q *http.Request) (*url.URL, error) {
		if hangUp(); q.Context().Err() != nil {
			t.Error("the request was abandoned")
		}
		return nil, nil
	}, DisableKeepAlives: true}})
	v, _ := r.hooks.AuthOnRegister(ctx, &hook.Register{Client: client(mqtt.V311)})
	has(t, "the login", v.Reason, "the client disconnected")
}
