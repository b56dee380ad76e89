package engine

import (
	"log/slog"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/lunemq/lunemq/broker/hook"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/scripting/lua/authcache"
	"github.com/lunemq/lunemq/scripting/lua/luaconv"
	"github.com/lunemq/lunemq/scripting/lua/lualib"
	"github.com/lunemq/lunemq/telemetry/alarm"
)

// offlineBroker queues each message of a script for a disconnected client, and calls
// on_offline_message before Publish returns, as the router does.
type offlineBroker struct {
	lualib.Broker
	hooks *Hooks
}

func (b *offlineBroker) Publish(_ time.Time, m *mqtt.Message) error {
	b.hooks.OnOfflineMessage(mqtt.SessionKey{ClientID: "away"}, mqtt.Delivery{}, m)
	return nil
}

// TestObserve_Nested: a script is notified of events that its own messages cause, but not while the
// call that published them uses the only state.
func TestObserve_Nested(t *testing.T) {
	r := &rig{t: t, dir: t.TempDir(), metrics: new(Metrics), alarms: &alarm.List{}}
	if err := os.WriteFile(filepath.Join(r.dir, "a.lua"), []byte(`
		keep_state = true
		local function say(m) lunemq.publish({ topic = "seen/" .. m.client_id, payload = "x" }) end
		hooks = {
			on_client_offline = say,
			auth_on_publish = function(m) say(m) return true end,
			on_offline_message = function(m) log.info("kept " .. m.topic) end,
		}`), 0o644); err != nil {
		t.Fatal(err)
	}
	log := slog.New(slog.NewTextHandler(&r.log, nil))
	b := &offlineBroker{}
	cfg := defaults(r.dir)
	patient(cfg)
	var err error
	r.Engine, err = Start(cfg, Deps{Log: log, Metrics: r.metrics, Alarms: r.alarms,
		Host: &lualib.Host{Log: log, Cache: authcache.New(), Secrets: luaconv.NewObfuscation(""), Broker: b}})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(r.Close)
	b.hooks = (*Hooks)(r.Engine)
	b.hooks.OnClientOffline(mqtt.SessionKey{ClientID: "bob"}, hook.Disconnect{})
	r.logged("kept seen/bob")
	r.expect(&hook.Client{Key: mqtt.SessionKey{ClientID: "ann"}, Version: mqtt.V311}, "t", "ok")
	r.logged("kept seen/ann")
}
