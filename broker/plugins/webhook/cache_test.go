package webhook

import (
	"fmt"
	"net/netip"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lunemq/lunemq/broker/hook"
	"github.com/lunemq/lunemq/broker/mqtt"
)

func TestMaxAge(t *testing.T) {
	for header, want := range map[string]time.Duration{
		"": 0, "max-age=5": 5 * time.Second, `private, Max-Age="7"`: 7 * time.Second, "no-store, max-age=9": 0, "max-age=9, no-cache": 0,
		"max-age=0": 0, "max-age=x": 0, "max-age=-1": 0, "max-age=99999999999999999999": 0, "s-maxage=3": 0,
	} {
		if got := maxAge([]string{header}); got != want {
			t.Errorf("%q: got %s, want %s", header, got, want)
		}
	}
}

// TestCache: an answer with max-age is used again for requests that differ only in payload and
// port.
func TestCache(t *testing.T) {
	r := newRig(t, defaults())
	r.header = "max-age=86400"
	r.register("auth_on_publish", nil)
	r.register("auth_on_register", nil)
	ask := func(topic, payload string) hook.Verdict {
		m := message(payload)
		m.Topic = topic
		v, _ := r.hooks.AuthOnPublish(background, &hook.Publish{Client: client(mqtt.V311), Message: m})
		return v
	}
	f := func(what string, asked bool, topic, payload string) {
		t.Helper()
		ask(topic, payload)
		if got := len(r.got) > 0; got != asked {
			t.Errorf("%s: asked %v", what, got)
		}
		for len(r.got) > 0 {
			<-r.got
		}
	}
	f("new", true, "a", "1")
	f("other payload", false, "a", "2")
	f("other topic", true, "b", "1")
	r.answers(200, `{"result":{"error":"no"}}`)
	f("a refusal", true, "c", "1")
	f("a refusal is not kept", true, "c", "1")
	r.answers(200, `{"result":"next"}`)
	f("no opinion", true, "c", "1")
	r.answers(200, `{"result":"ok","modifiers":{"payload":"eA=="}}`)
	f("another payload", true, "d", "1")
	f("another payload is not for others", true, "d", "2")
	r.answers(200, `{"result":"ok","modifiers":{"qos":7}}`)
	f("nonsense", true, "e", "1")
	f("nonsense is not kept", true, "e", "1")
	r.answers(200, `{"result":"ok","modifiers":{"topic":"x"}}`)
	f("another topic", true, "f", "1")
	_, p := r.hooks.AuthOnPublish(background, &hook.Publish{Client: client(mqtt.V311), Message: &mqtt.Message{Topic: "f", QoS: 1}})
	if len(r.got) > 0 || p == nil || *p.Topic != "x" {
		t.Errorf("modifiers were not kept: %+v", p)
	}
	r.answers(200, `{"result":"ok"}`)
	login := func(password string, port uint16) bool {
		c := client(mqtt.V311)
		c.Peer = netip.AddrPortFrom(netip.MustParseAddr("192.0.2.1"), port)
		r.hooks.AuthOnRegister(background, &hook.Register{Client: c, Password: []byte(password)})
		asked := len(r.got) > 0
		for len(r.got) > 0 {
			<-r.got
		}
		return asked
	}
	if got := fmt.Sprint(login("a", 1), login("a", 2), login("b", 1)); got != "true false true" {
		t.Errorf("logins: asked %s", got)
	}
	if got := fmt.Sprint(r.e.showCache(true).Rows[:3]); got != fmt.Sprintf("[[hits %s auth_on_publish 2] [misses %[1]s auth_on_publish 10] [entries %[1]s auth_on_publish 3]]", r.url) {
		t.Error(got)
	}
	if got := fmt.Sprint(r.e.showCache(false).Rows[0][3], r.e.showCache(false).Rows[2][3]); got != "0 3" {
		t.Errorf("after a reset: %s", got)
	}
	r.e.cache.clear()
	if f("cleared", true, "a", "1"); r.e.cache.capacity != maxCached {
		t.Errorf("the cache holds %d", r.e.cache.capacity)
	}
}

// TestCache_Reauthorization: session reauthorize reaches the endpoint, and its refusal also holds for the next SUBSCRIBE.
func TestCache_Reauthorization(t *testing.T) {
	r := newRig(t, defaults())
	r.header = "max-age=86400"
	r.register("auth_on_subscribe", nil)
	ask := func(again bool, want hook.Decision) {
		t.Helper()
		q := &hook.Subscribe{Client: client(mqtt.V311), Again: again, Topics: []hook.Topic{{Filter: "a", Subscription: mqtt.Subscription{Filter: "a"}}}}
		if v, _ := r.hooks.AuthOnSubscribe(background, q); v.Decision != want {
			t.Errorf("again %t: got %+v", again, v)
		}
	}
	ask(false, hook.OK)
	r.answers(200, `{"result":{"error":"no"}}`)
	ask(false, hook.OK)
	ask(true, hook.Deny)
	ask(false, hook.Deny)
}

// TestCache_Forget: all answers about one client are removed, whichever of them have gone before. One that is on its way is not added.
func TestCache_Forget(t *testing.T) {
	for gone := range byte(3) {
		c, s, now := cache{capacity: 10}, new(stats), time.Now()
		for i := range byte(4) {
			c.put(now, cacheKey{i}, c.subject(mqtt.SessionKey{ClientID: fmt.Sprint(i / 3)}), s, &answer{}, time.Hour, nil)
		}
		c.remove(cacheKey{gone})
		inProgress := c.subject(mqtt.SessionKey{ClientID: "0"})
		c.forget(mqtt.SessionKey{ClientID: "0"})
		c.put(now, cacheKey{4}, inProgress, s, &answer{}, time.Hour, nil)
		if c.get(now, cacheKey{3}) == nil || len(c.entries) != 1 || len(c.byClient) != 1 {
			t.Errorf("without answer %d: %d answers of %d clients are left", gone, len(c.entries), len(c.byClient))
		}
		c.clear()
	}
}

// TestCache_Ends: entries are deleted when they expire, and when there are too many.
func TestCache_Ends(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := cache{capacity: 3}
		var s stats
		for i := range 5 { // the later, the shorter
			c.put(time.Now(), cacheKey{byte(i)}, subject{}, &s, &answer{}, time.Duration(50-10*i)*time.Second, nil)
		}
		have := func(want string) {
			t.Helper()
			got := ""
			for i := range 5 {
				if c.get(time.Now(), cacheKey{byte(i)}) != nil {
					got += fmt.Sprint(i)
				}
			}
			c.mu.Lock()
			defer c.mu.Unlock()
			if got != want || int(s.cached.Load()) != len(want) || len(c.entries) != len(want) || (c.timer == nil) != (want == "") {
				t.Errorf("there are %s (%d), want %s", got, s.cached.Load(), want)
			}
		}
		have("014")
		<-time.After(11 * time.Second)
		have("01")
		c.put(time.Now(), cacheKey{0}, subject{}, &s, &answer{}, time.Second, nil)
		<-time.After(2 * time.Second)
		have("1")
		<-time.After(time.Minute)
		have("")
		c.resize(0)
		c.put(time.Now(), cacheKey{1}, subject{}, &s, &answer{}, time.Second, nil)
		have("")
	})
}

// TestCache_ShownForWebhooksInUse: the statistics of the cache omit deregistered webhooks.
func TestCache_ShownForWebhooksInUse(t *testing.T) {
	r := newRig(t, defaults())
	r.register("auth_on_publish", nil)
	r.register("auth_on_subscribe", nil)
	if err := r.e.Deregister(Webhook{Hook: "auth_on_publish", Endpoint: urlOf(t, r.url)}); err != nil {
		t.Fatal(err)
	}
	if got := r.e.showCache(false).Rows; len(got) != 3 || got[0][2] != "auth_on_subscribe" {
		t.Errorf("got %v", got)
	}
}
