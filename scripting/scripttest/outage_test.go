package scripttest_test

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/lunemq/lunemq/broker"
	"github.com/lunemq/lunemq/broker/brokertest"
	"github.com/lunemq/lunemq/broker/hook"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/broker/store"
	"github.com/lunemq/lunemq/broker/store/memstore"
)

// resume connects alice with a persistent session.
func (g *guarded) resume(id string, will *packet.Will) *brokertest.Client {
	p := login(mqtt.V311, id, "alice", realPassword)
	p.CleanStart, p.Will = false, will
	c, _ := g.Connect(p)
	return c
}

// leave closes a connection, and waits until its session is offline.
func (g *guarded) leave(c *brokertest.Client, id string) {
	c.Close()
	brokertest.Eventually(g.t, func() bool { return !g.Registry.Get(mqtt.SessionKey{ClientID: id}).Online() })
}

// TestOutage_KeepsSubscriptions: with on_error = next, a script whose database is down has not revoked anything.
func TestOutage_KeepsSubscriptions(t *testing.T) {
	g := startGuarded(t, nil)
	g.load("grant.lua", `
		kv.ensure_table({name = "db"})
		hooks = {auth_on_subscribe = function()
			assert(not kv.lookup("db", "asked")[1], "the database is down")
			kv.insert("db", {asked = true})
			return true
		end}`)
	c := g.resume("c", nil)
	for i, want := range []bool{false, true} {
		c.Send(&packet.Subscribe{PacketID: 1, Topics: []packet.TopicFilter{{Filter: "a", QoS: 1}}})
		if ack := brokertest.Next[*packet.Suback](c); ack.Codes[0].IsError() != want {
			t.Fatalf("SUBSCRIBE %d: %+v\n%s", i, ack, &g.log)
		}
	}
	if got := g.Admin("session reauthorize username=alice client-id=c"); !strings.Contains(got, "has failed") {
		t.Errorf("got %s", got)
	}
	if info, _ := g.Registry.Get(mqtt.SessionKey{ClientID: "c"}).Info(true); len(info.Subscriptions) != 1 {
		t.Errorf("the subscriptions are %v", info.Subscriptions)
	}
}

// TestReview_RulesOfTheLogin: an ACL line is removed, and auth_cache permits the same. It has no rules for a client that is offline.
func TestReview_RulesOfTheLogin(t *testing.T) {
	acl := filepath.Join(t.TempDir(), "acl")
	if err := os.WriteFile(acl, []byte("topic #\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	g := startGuarded(t, []string{"acl.acl_file=" + acl})
	g.resume("revoked", nil).Subscribe(mqtt.AtLeastOnce, "other") // the log tells when the review is over
	g.load("cache.lua", `
		function auth_on_register(r)
			auth_cache.insert(r.mountpoint, r.client_id, r.username, {{pattern = "will"}}, {{pattern = "a"}})
			return true
		end
		local function pass() end
		hooks = {auth_on_register = auth_on_register, auth_on_subscribe = pass, auth_on_publish = pass}`)
	away := g.resume("away", nil)
	away.Subscribe(mqtt.AtLeastOnce, "a")
	g.leave(away, "away")
	g.resume("here", &packet.Will{Topic: "will"})
	g.Inject(&mqtt.Message{Topic: "a", QoS: mqtt.AtLeastOnce})
	g.save(acl, "topic permitted\n")
	g.Set()
	brokertest.Eventually(t, func() bool {
		return strings.Contains(g.log.String(), "removed subscriptions that it no longer permits")
	})
	if info, _ := g.Registry.Get(mqtt.SessionKey{ClientID: "here"}).Info(false); info.Will == nil {
		t.Error("the will was removed")
	}
	g.resume("away", nil).Take()
}

// TestReview_OfflineClientIsCheckedLater: what the review has left to the next login is not delivered if no hook permits it then.
func TestReview_OfflineClientIsCheckedLater(t *testing.T) {
	acl := filepath.Join(t.TempDir(), "acl")
	if err := os.WriteFile(acl, []byte("topic #\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	g := startGuarded(t, []string{"acl.acl_file=" + acl})
	g.load("pass.lua", "local _ = auth_cache; hooks = {auth_on_subscribe = function() end}")
	away := g.resume("away", nil)
	away.Subscribe(mqtt.AtLeastOnce, "lapsed", "permitted")
	g.resume("revoked", nil).Subscribe(mqtt.AtLeastOnce, "other") // the log tells when the review is over
	g.leave(away, "away")
	g.save(acl, "topic permitted\n")
	g.Set()
	brokertest.Eventually(t, func() bool { return strings.Contains(g.log.String(), "clients=1 subscriptions=1") })
	for _, name := range []string{"lapsed", "permitted"} {
		g.Inject(&mqtt.Message{Topic: name, QoS: mqtt.AtLeastOnce})
	}
	away = g.resume("away", nil)
	if got := away.Take().Topic; got != "permitted" {
		t.Errorf("got %s", got)
	}
	away.Quiet()
}

// TestReview_HookForVersion5: after a restart, the broker does not know which hook serves the client of a session.
func TestReview_HookForVersion5(t *testing.T) {
	st := memstore.New()
	var b store.Batch
	b.AddSession(&store.Session{Key: mqtt.SessionKey{ClientID: "c"}, Expiry: store.Forever, Offline: time.Now(),
		Subscriptions: []mqtt.Subscription{{Filter: "a"}, {Filter: "b"}, {Filter: "fails"}}})
	st.Commit(&b, func(error) {})
	x := brokertest.Start(t, brokertest.Options{Store: st, ACL: "topic other", Set: []string{"plugins.v5=on"},
		Plugins: []broker.Plugin{brokertest.Hooks("v5", onlyVersion5{})}})
	if got := x.Admin("session reauthorize username=u client-id=c"); x.Router.Subscriptions() != 2 || !strings.Contains(got, "has failed") {
		t.Errorf("%d subscriptions: %s", x.Router.Subscriptions(), got)
	}
}

// onlyVersion5 permits the filter "a" to clients of MQTT 5.0, and fails for their filter "fails".
type onlyVersion5 struct{}

func (onlyVersion5) AuthOnSubscribe(_ context.Context, q *hook.Subscribe) (hook.Verdict, *hook.SubscribeResult) {
	if q.Client.Version == mqtt.V5 && q.Topics[0].Filter == "a" {
		return hook.Accept, nil
	}
	if q.Client.Version == mqtt.V5 && q.Topics[0].Filter == "fails" {
		return hook.Verdict{Decision: hook.Deny, Outage: hook.PluginOutage}, nil
	}
	return hook.Verdict{}, nil
}
