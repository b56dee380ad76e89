package main

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"testing"

	"github.com/lunemq/lunemq/broker"
	"github.com/lunemq/lunemq/broker/brokertest"
	"github.com/lunemq/lunemq/broker/hook"
	"github.com/lunemq/lunemq/broker/limits/ledger"
	"github.com/lunemq/lunemq/broker/mqtt"
)

// hoards reports whether plugins keep memory without the ledger: for what clients have done, or over 3 kB while one is connected.
func hoards(t *testing.T, list []broker.Plugin, set ...string) bool {
	plain := startWith(t, nil).MemoryPerClient()
	b := startWith(t, list, set...)
	left := b.UnaccountedMemory("a/", "spBv1.0/g/NDATA/")
	each := b.MemoryPerClient() - plain
	t.Logf("%d kB are not in the ledger, and %d bytes for each connected client", left>>10, each)
	return left > brokertest.UnaccountedSlack || each > 3<<10
}

// startWith starts a broker in which the plugins are on.
func startWith(t *testing.T, list []broker.Plugin, set ...string) *brokertest.Broker {
	for _, p := range list {
		if _, hasHooks := p.(broker.HookProvider); hasHooks {
			set = append(set, "plugins."+p.Name()+"=on")
		}
	}
	set = append(set, "check_usernames=off") // otherwise the names are discarded
	return brokertest.Start(t, brokertest.Options{Plugins: list, Set: set, Log: slog.New(slog.DiscardHandler)})
}

// A plugin that does nothing without settings needs them here.
func TestPlugins_HoldMemoryOnlyThroughTheLedger(t *testing.T) {
	list := slices.DeleteFunc(plugins(), func(p broker.Plugin) bool { // brokertest adds these
		return slices.Contains([]string{"acl", "passwd", "explain", "pubsub", "http_pub"}, p.Name())
	})
	if hoards(t, list, "script.script_dir="+t.TempDir(), "sparkplug.enabled=on", "presence.all.clients=*", "ban.flapping.max_connects=10") {
		t.Error("a plugin keeps memory for clients without the ledger; reserve it in a Host.MemoryPool, see docs/concepts/ledger.md")
	}
}

// hoarder is a plugin that keeps something of each call of one hook.
type hoarder struct {
	hook     string
	reserves bool
	pool     *ledger.Pool

	mu   sync.Mutex
	kept []any
}

func (*hoarder) Name() string               { return "hoarder" }
func (*hoarder) Stop(context.Context) error { return nil }

func (h *hoarder) Start(_ context.Context, host *broker.Host) error {
	h.pool = host.MemoryPool("hoarder", 8)
	return nil
}

func (h *hoarder) Hooks() hook.Plugin {
	return hook.Plugin{Hooks: h, Has: func(name string) bool { return name == h.hook }}
}

func (h *hoarder) OnRegister(c *hook.Client, _ *hook.Properties) { h.keep(c, c.Username) }
func (h *hoarder) OnPublish(p *hook.Publish)                     { h.keep(p.Client, string(p.Message.Payload)) }

func (h *hoarder) keep(c *hook.Client, text string) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if !h.reserves || h.pool.Reserve(ledger.Payer(c.Key.Mountpoint, c.Principal), int64(64+len(text))) == nil {
		h.kept = append(h.kept, text)
	}
}

func TestPlugins_PlantedHoarderIsFound(t *testing.T) {
	for _, h := range []*hoarder{{hook: "on_register"}, {hook: "on_publish"}, {hook: "on_publish", reserves: true}} {
		t.Run(fmt.Sprint(h.hook, " reserves=", h.reserves), func(t *testing.T) {
			if found := hoards(t, []broker.Plugin{h}); found == h.reserves {
				t.Errorf("found: %v", found)
			}
		})
	}
}

// clientBuffers is a hook that has a buffer for each client until it is gone.
type clientBuffers struct{ buffers sync.Map }

func (x *clientBuffers) OnRegister(c *hook.Client, _ *hook.Properties) {
	x.buffers.Store(c.Key, make([]byte, 6<<10))
}
func (x *clientBuffers) OnClientGone(key mqtt.SessionKey, _ hook.Disconnect) { x.buffers.Delete(key) }

func TestPlugins_PlantedBuffersAreFound(t *testing.T) {
	if !hoards(t, []broker.Plugin{brokertest.Hooks("buffers", new(clientBuffers))}) {
		t.Error("they were not found")
	}
}
