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
)

// unaccounted returns the result of UnaccountedMemory for a broker in which the plugins are on.
func unaccounted(t *testing.T, list []broker.Plugin, set ...string) int64 {
	for _, p := range list {
		if _, hasHooks := p.(broker.HookProvider); hasHooks {
			set = append(set, "plugins."+p.Name()+"=on")
		}
	}
	set = append(set, "check_usernames=off") // otherwise the names are discarded
	b := brokertest.Start(t, brokertest.Options{Plugins: list, Set: set, Log: slog.New(slog.DiscardHandler)})
	n := b.UnaccountedMemory("a/", "spBv1.0/g/NDATA/")
	t.Logf("%d kB are not in the ledger", n>>10)
	return n
}

// A plugin that does nothing without settings needs them here.
func TestPlugins_HoldMemoryOnlyThroughTheLedger(t *testing.T) {
	list := slices.DeleteFunc(plugins(), func(p broker.Plugin) bool { // brokertest adds these
		return slices.Contains([]string{"acl", "passwd", "explain", "pubsub", "http_pub"}, p.Name())
	})
	if unaccounted(t, list, "script.script_dir="+t.TempDir(), "sparkplug.enabled=on", "presence.all.clients=*", "ban.flapping.max_connects=10") > brokertest.UnaccountedSlack {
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
			if found := unaccounted(t, []broker.Plugin{h}) > brokertest.UnaccountedSlack; found == h.reserves {
				t.Errorf("found: %v", found)
			}
		})
	}
}
