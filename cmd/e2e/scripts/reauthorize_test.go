package scripts

import (
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"sync/atomic"
	"testing"

	"github.com/lunemq/lunemq/broker/brokertest"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
)

// Responses of an endpoint.
const (
	grants  = `{"result":"ok"}`
	refuses = `{"result":{"error":"revoked"}}`
	fails   = `not JSON`
)

// reauthorizeAlice is the command for the first client of a plant.
const reauthorizeAlice = "session reauthorize username=alice client-id=c1"

// startAuthorizer starts a plant whose subscriptions a webhook decides. Its responses may be cached.
func startAuthorizer(t *testing.T, respond func() string) *plant {
	endpoint := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Cache-Control", "max-age=600")
		_, _ = io.WriteString(w, respond())
	}))
	t.Cleanup(endpoint.Close)
	return startPlant(t, "plugins.webhooks = on\nplugins.webhooks.priority = 1\nwebhooks.a.hook = auth_on_subscribe_m5\nwebhooks.a.endpoint = "+endpoint.URL)
}

// publish publishes to some topics as ops.
func (p *plant) publish(topics ...string) {
	ops := p.as(mqtt.V5, "ops")
	for _, topic := range topics {
		ops.Publish(packet.Publish{Topic: topic, QoS: 1})
	}
}

func TestReauthorize_ForgetsCachedResponses(t *testing.T) {
	var response atomic.Value
	response.Store(grants)
	p := startAuthorizer(t, func() string { return response.Load().(string) })
	alice := p.as(mqtt.V5, "alice")
	alice.Subscribe(1, "doors/a", "doors/b")
	response.Store(refuses)
	p.Says(reauthorizeAlice, "Done")
	if codes := alice.Subscribe(1, "doors/a", "doors/b"); !slices.Min(codes).IsError() {
		t.Errorf("got %v", codes)
	}
}

// TestReauthorize_WhileTheHookFails: the command fails, and the client gets nothing until the hook has decided.
func TestReauthorize_WhileTheHookFails(t *testing.T) {
	for _, later := range []string{grants, refuses} {
		var response atomic.Value
		response.Store(grants)
		p := startAuthorizer(t, func() string { return response.Load().(string) })
		alice := p.as(mqtt.V5, "alice")
		alice.Subscribe(1, "doors/a")
		response.Store(fails)
		p.Says(reauthorizeAlice, "failed to decide")
		p.publish("doors/a")
		p.Logged("messages are held back")
		alice.Quiet()
		response.Store(later)
		if later == grants {
			alice.Take()
		} else {
			p.Logged("subscription removed")
			alice.Quiet()
		}
	}
}

// TestReauthorize_RulesOfTheLogin: only a new login replaces an entry of auth_cache. The subscriptions are checked against that, also those that
// the ACL file permits.
func TestReauthorize_RulesOfTheLogin(t *testing.T) {
	script := func(filter string) string {
		return on("auth_on_register", `if m.username == "alice" then
			auth_cache.insert(m.mountpoint, m.client_id, m.username, {}, {{pattern = "`+filter+`"}}) return true end`)
	}
	p := startPlant(t, "plugins.lua = on\nplugins.lua.priority = 1", script("#"))
	connect := func() *brokertest.Client {
		c, _ := brokertest.Connect(t, p.Ready["tcp.default"], packet.Connect{Version: mqtt.V311, ClientID: "alice", HasUsername: true, Username: "alice"})
		return c
	}
	alice := connect()
	alice.Subscribe(1, "boiler/a", "doors/a", "doors/b")
	p.Command("script", "deploy", "path=a.lua", "source="+script("doors/b"))
	p.Says("session reauthorize username=alice client-id=alice", "Disconnected")
	alice.Ended()
	p.publish("boiler/a", "doors/a", "doors/b")
	alice = connect()
	if m := alice.Take(); m.Topic != "doors/b" {
		t.Errorf("got %s", m.Topic)
	}
	alice.Quiet()
}
