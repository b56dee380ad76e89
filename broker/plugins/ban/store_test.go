package ban

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lunemq/lunemq/broker"
	"github.com/lunemq/lunemq/broker/brokertest"
	"github.com/lunemq/lunemq/broker/hook"
	"github.com/lunemq/lunemq/broker/limits/ledger"
	"github.com/lunemq/lunemq/broker/limits/pressure"
	"github.com/lunemq/lunemq/broker/limits/tenancy"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/cluster/clustertest"
	"github.com/lunemq/lunemq/cluster/clustertest/scenario"
)

func openCluster(t *testing.T, latency time.Duration) (x *clustertest.Nodes, plugins []*plugin) {
	x = clustertest.Open(t, 3, clustertest.Options{Latency: latency, Plugins: func() []broker.Plugin {
		plugins = append(plugins, new(plugin))
		return []broker.Plugin{plugins[len(plugins)-1]}
	}})
	scenario.Converge(x)
	return x, plugins
}

// script makes the change "ban [ARGUMENTS]" or "unban" for the client x.
func script(t *testing.T, p *plugin, line string) {
	t.Helper()
	verb, rest, _ := strings.Cut(line, " ")
	change := p.Ban
	if verb == "unban" {
		change = p.Unban
	}
	if err := change(arguments("client-id=x " + rest)); err != nil {
		t.Fatal(err)
	}
}

// expectReasons checks the reasons of the active bans on each node.
func expectReasons(t *testing.T, plugins []*plugin, want ...string) {
	t.Helper()
	for i, p := range plugins {
		var got []string
		for _, b := range p.run.Load().bans.all() {
			if b.active(time.Now()) {
				got = append(got, b.Reason)
			}
		}
		if !slices.Equal(got, want) {
			t.Errorf("node %d has %q, want %q", i+1, got, want)
		}
	}
}

func TestScripts_QueuedChangeKeepsLaterOne(t *testing.T) {
	const add = "ban add client-id=x "
	for name, c := range map[string]struct {
		before, script, meanwhile string
		want                      []string
	}{
		"ban, then add":     {"", "ban duration=1h", add + "reason=later", []string{"later"}},
		"ban, then delete":  {add, "ban duration=1h", "ban delete client-id=x", nil},
		"ban, then shorter": {"", "ban reason=script", add + "duration=1h", []string{"script"}},
		"unban, then add":   {add, "unban", add + "reason=later", []string{"later"}},
		"expired ban":       {add + "reason=first", "ban duration=1min", "", []string{"first"}},
		"ban":               {add, "ban duration=1h reason=script", "", []string{"script"}},
		"ban, then purge":   {add + "duration=1min", "ban reason=script", "", []string{"script"}},
		"unban":             {add, "unban", "", nil},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				x, plugins := openCluster(t, 0)
				if c.before != "" {
					run(t, x.Node(1).Broker, c.before, "Banned")
				}
				scenario.Isolate(x, 3)
				script(t, plugins[2], c.script)
				scenario.Sleep(20 * time.Second)
				if c.meanwhile != "" {
					x.Node(1).Broker.Admin(c.meanwhile)
				}
				scenario.Sleep(time.Minute)
				plugins[0].run.Load().purge(t.Context(), time.Now())
				x.Heal()
				scenario.Sleep(time.Minute)
				expectReasons(t, plugins, c.want...)
			})
		})
	}
}

func TestScripts_ChangeDuringOwnCommitIsStored(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, plugins := openCluster(t, 5*time.Millisecond)
		for _, line := range []string{"ban duration=1h", "unban", "ban reason=last"} {
			script(t, plugins[2], line)
			synctest.Wait()
		}
		scenario.Sleep(time.Minute)
		expectReasons(t, plugins, "last")
	})
}

func TestScripts_TenantHasAShare(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := new(plugin)
		b := brokertest.Start(t, brokertest.Options{Network: brokertest.Pipes(), Plugins: []broker.Plugin{p}, Pressure: pressure.NewFixed(0, 1<<30)})
		b.Tenants.Update(map[string]*tenancy.Limits{"acme": new(tenancy.NoLimits()), "beta": new(tenancy.NoLimits())})
		host := p.run.Load().host
		stored := host.MemoryPool(collection, 32)
		queued := host.Ledger().Pool(ledger.Budget{Name: "bans_queued", Resource: ledger.Slots, Limit: func() int64 { return maxQueued }})
		for _, c := range []struct {
			pool    *ledger.Pool
			used    int64
			refused bool
		}{{stored, stored.Capacity() * 9 / 10, false}, {stored, stored.Capacity(), true}, {queued, maxQueued * 9 / 10, true}} {
			c.pool.Charge(ledger.Mountpoint("acme"), c.used)
			if err := p.Ban(arguments("client-id=x mountpoint=acme")); (err != nil) != c.refused {
				t.Errorf("with %d in %s: got %v", c.used, c.pool.Budget().Name, err)
			}
			script(t, p, "ban mountpoint=beta")
			c.pool.Release(ledger.Mountpoint("acme"), c.used)
		}
		scenario.Sleep(5 * time.Second)
		if n := queued.Used(); n != 0 {
			t.Errorf("%d places stay charged", n)
		}
	})
}

func TestFlapping_TenantHasAShare(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := new(plugin)
		b := brokertest.Start(t, brokertest.Options{Network: brokertest.Pipes(), Plugins: []broker.Plugin{p}, Pressure: pressure.NewFixed(0, 256<<20)})
		b.Tenants.Update(map[string]*tenancy.Limits{"acme": new(tenancy.NoLimits()), "beta": new(tenancy.NoLimits())})
		r, name := p.run.Load(), strings.Repeat("u", 60_000)
		r.config.Store(&Config{MaxConnects: 1, Window: time.Minute, Duration: 5 * time.Minute})
		flap := func(mountpoint string, id int) (banned bool) {
			c := &hook.Client{Key: mqtt.SessionKey{Mountpoint: mountpoint, ClientID: fmt.Sprint(id)}, Username: name}
			r.OnRegister(c, nil)
			r.OnRegister(c, nil)
			return r.bans.match(c) != nil
		}
		for id := 0; flap("acme", id); id++ {
			if id*len(name) > 8<<20 {
				t.Fatal("the bans of a tenant exceed their pool")
			}
		}
		if !flap("beta", 0) || !flap("", 0) {
			t.Error("the clients of others are not banned")
		}
		scenario.Sleep(6 * time.Minute)
		if n := r.automatic.Used(); n != 0 {
			t.Errorf("%d bytes stay charged", n)
		}
	})
}
