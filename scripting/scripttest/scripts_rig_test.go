// Package scripttest_test also runs the bundled scripts, in the same engine as the broker.
package scripttest_test

import (
	"context"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/lunemq/lunemq/broker/brokertest"
	"github.com/lunemq/lunemq/broker/brokertest/timetest"
	"github.com/lunemq/lunemq/broker/hook"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/scripting/engine"
	"github.com/lunemq/lunemq/scripting/lua/authcache"
	"github.com/lunemq/lunemq/scripting/lua/luaconv"
	"github.com/lunemq/lunemq/scripting/lua/lualib"
)

// rig is the engine with one bundled script.
type rig struct {
	*engine.Hooks
	t      *testing.T
	host   *lualib.Host
	log    brokertest.Output
	broker fakeBroker
}

// start loads one script, such as auth/redis.lua. edits are texts in it to replace, each followed
// by its replacement.
func start(t *testing.T, script string, databases map[string]lualib.Database, edits ...string) *rig {
	t.Helper()
	r := &rig{t: t}
	log := slog.New(slog.NewTextHandler(&r.log, &slog.HandlerOptions{Level: slog.LevelDebug}))
	r.host = &lualib.Host{Log: log, Cache: authcache.New(), Secrets: luaconv.NewObfuscation(""), Broker: &r.broker, Databases: databases, Config: lualib.Config{BcryptRounds: 4}}
	t.Cleanup(r.host.Close)
	here, err := filepath.Abs("../../scripts")
	if err != nil {
		t.Fatal(err)
	}
	path := filepath.Join(here, script)
	if len(edits) > 0 {
		text, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		for i := 0; i < len(edits); i += 2 {
			if strings.Count(string(text), edits[i]) != 1 {
				t.Fatalf("%s does not contain %q once", script, edits[i])
			}
		}
		path = filepath.Join(t.TempDir(), filepath.Base(script))
		if err := os.WriteFile(path, []byte(strings.NewReplacer(edits...).Replace(string(text))), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	cfg := &engine.Config{Dir: t.TempDir(), BundledDir: here, States: 1, MaxStates: 8, Timeout: 5 * time.Second, MaxSteps: 10_000_000, MaxMemory: 16 << 20, TotalMemory: 256 << 20, OnError: "refuse",
		Files: map[string]engine.FileConfig{"it": {File: path}}}
	e, err := engine.Start(cfg, engine.Deps{Log: log, Metrics: new(engine.Metrics), Host: r.host, Inline: true})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(e.Close)
	r.Hooks = (*engine.Hooks)(e)
	if !strings.Contains(r.log.String(), "script loaded") {
		t.Fatalf("not loaded:\n%s", r.log.String())
	}
	return r
}

// fakeBroker records the calls of scripts.
type fakeBroker struct {
	mu        sync.Mutex
	published []*mqtt.Message
}

func (f *fakeBroker) Disconnect(mqtt.SessionKey, bool) bool                     { return true }
func (f *fakeBroker) Reauthorize(string, mqtt.SessionKey)                       {}
func (f *fakeBroker) Subscriptions(mqtt.SessionKey) ([]mqtt.Subscription, bool) { return nil, false }
func (f *fakeBroker) Publish(_ time.Time, m *mqtt.Message) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.published = append(f.published, m)
	return nil
}

// eventually waits until a condition holds.
func (r *rig) eventually(what string, f func() bool) {
	r.t.Helper()
	if !timetest.Until(20*time.Second, f) {
		r.t.Fatalf("%s does not come true\n%s", what, r.log.String())
	}
}

func client(id, username string, v mqtt.Version) *hook.Client {
	return &hook.Client{Key: mqtt.SessionKey{ClientID: id}, Username: username, HasUser: username != "", Version: v}
}

// register calls auth_on_register. An empty user name or password is left out.
func (r *rig) register(c *hook.Client, password string) string {
	q := &hook.Register{Client: c}
	if password != "" {
		q.Password = []byte(password)
	}
	v, mod := r.AuthOnRegister(context.Background(), q)
	out := engine.VerdictName(&v)
	if mod != nil && mod.Username != nil {
		out += " username=" + *mod.Username
	}
	return out
}

// publish calls auth_on_publish for a message and returns the result as text.
func (r *rig) publish(c *hook.Client, m *mqtt.Message) string {
	v, mod := r.AuthOnPublish(context.Background(), &hook.Publish{Client: c, Message: m})
	out := engine.VerdictName(&v)
	if strings.Contains(v.Reason, "failed") {
		return out + " error\n" + r.log.String()
	}
	if mod == nil {
		return out
	}
	if mod.Topic != nil {
		out += " topic=" + *mod.Topic
	}
	if mod.Payload != nil {
		out += " payload=" + string(*mod.Payload)
	}
	if mod.Retain != nil {
		out += fmt.Sprint(" retain=", *mod.Retain)
	}
	if mod.Properties != nil {
		p, err := packet.DecodeProperties(*mod.Properties)
		if err != nil {
			r.t.Error(err)
		}
		out += fmt.Sprint(" user=", p.UserProperties)
	}
	return out
}

func (r *rig) subscribe(c *hook.Client, filters ...string) string {
	q := &hook.Subscribe{Client: c}
	for _, f := range filters {
		q.Topics = append(q.Topics, hook.Topic{Filter: f, Subscription: mqtt.Subscription{Filter: f}})
	}
	v, mod := r.AuthOnSubscribe(context.Background(), q)
	out := engine.VerdictName(&v)
	if strings.Contains(v.Reason, "failed") {
		return out + " error\n" + r.log.String()
	}
	if mod != nil {
		for _, t := range mod.Topics {
			out += " " + t.Filter
			if t.Code.IsError() {
				out += "=refused"
			}
		}
	}
	return out
}
