package engine

import (
	"context"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	lua "github.com/yuin/gopher-lua"

	"github.com/lunemq/lunemq/broker/hook"
	"github.com/lunemq/lunemq/broker/limits/fair"
	"github.com/lunemq/lunemq/broker/limits/ledger"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/scripting/lua/authcache"
	"github.com/lunemq/lunemq/scripting/lua/luaconv"
	"github.com/lunemq/lunemq/scripting/lua/lualib"
	"github.com/lunemq/lunemq/scripting/lua/sandbox"
	"github.com/lunemq/lunemq/scripting/resources"
	"github.com/lunemq/lunemq/scripting/wasm/wasmtest"
)

// Clients of two tenants.
var (
	acme = &hook.Client{Key: mqtt.SessionKey{Mountpoint: "acme", ClientID: "acme"}, Version: mqtt.V311}
	beta = &hook.Client{Key: mqtt.SessionKey{Mountpoint: "beta", ClientID: "beta"}, Version: mqtt.V311}
)

// tenantPool returns a pool in which all mountpoints but the default one are tenants. A limit of 0 is none.
func tenantPool(limit int64) (*ledger.Pool, fair.Pool) {
	l := &ledger.Ledger{IsTenant: func(mountpoint string) bool { return mountpoint != "" }}
	pool := l.Pool(ledger.Budget{Limit: func() int64 { return limit }})
	return pool, func(mountpoint string) *ledger.Hold {
		if mountpoint == "" {
			return nil
		}
		return pool.Hold(ledger.Mountpoint(mountpoint))
	}
}

// startTenants returns an engine with one state, which all tenants therefore share.
func startTenants(t *testing.T, d Deps, name, script string) *clockRig {
	t.Helper()
	_, d.Calls = tenantPool(0)
	return startClockFor(t, d, name, script, func(c *Config) {
		c.MaxStates, c.MaxSteps, c.MaxMemory, c.Timeout = 1, 1_000_000, 8<<20, time.Minute
	})
}

// startInBackground returns an engine with workers and real timers, for which all mountpoints are tenants.
func startInBackground(t *testing.T, d Deps, script string) *rig {
	r := &rig{t: t, dir: t.TempDir(), metrics: new(Metrics)}
	r.write("a.lua", script)
	d.Log, d.Metrics = slog.New(slog.NewTextHandler(&r.log, nil)), r.metrics
	d.Host = &lualib.Host{Log: d.Log, Cache: authcache.New(), Secrets: luaconv.NewObfuscation("")}
	_, d.Notifications = tenantPool(0)
	_, d.Calls = tenantPool(0)
	cfg := defaults(r.dir)
	cfg.Timeout = time.Hour
	var err error
	if r.Engine, err = Start(cfg, d); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(r.Close)
	return r
}

// notifyMany calls on_publish for so many clients of a tenant that each worker gets one.
func (r *rig) notifyMany(tenant string) (clients []string) {
	for i := range 10 * queues {
		c := &hook.Client{Key: mqtt.SessionKey{Mountpoint: tenant, ClientID: fmt.Sprint(tenant, i, ".")}, Version: mqtt.V311}
		(*Hooks)(r.Engine).OnPublish(&hook.Publish{Client: c, Message: &mqtt.Message{Topic: "t"}})
		clients = append(clients, "notified "+c.Key.ClientID)
	}
	return clients
}

func TestBackground_BlockedTenantDelaysNoOther(t *testing.T) {
	asked := make(chan struct{}, 100)
	server := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {
		asked <- struct{}{}
		<-t.Context().Done()
	}))
	t.Cleanup(server.Close)
	r := startInBackground(t, Deps{}, say+fmt.Sprintf(`http.ensure_pool{pool_id = "h"}
		local function work(text, m) if m.mountpoint == "acme" then http.get("h", %q) end say(text .. m.client_id) end
		hooks = {on_publish = function(m) work("notified ", m) end,
			auth_on_publish = function(m) timer.after(0, function() work("timer ", m) end) end}`, server.URL))
	r.publish(acme, "t")
	<-asked
	r.publish(beta, "t")
	r.logged("timer beta")
	r.notifyMany("acme")
	r.logged(r.notifyMany("beta")...)
}

func TestBackground_TimerCountsInTheShareOfItsTenant(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		v := &version{pool: newPool(2, 10, newPortOnly)}
		v.registerPool = v.pool
		v.cfg.Store(&Config{Timeout: time.Second})
		v.onWorkers.Store(true)
		leave, err := (&callbacks{version: v}).enter("acme")
		if err != nil {
			t.Fatal(err)
		}
		defer leave()
		for tenant, want := range map[string]error{"acme": errTimeout, "beta": nil} {
			if _, _, err := v.pool.takeShare(t.Context(), tenant, time.Second); err != want {
				t.Errorf("a hook of %s beside the timer: %v", tenant, err)
			}
		}
	})
}

func TestBackground_LeavesStatesForDecidingHooks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e, s, v := new(core), new(Script), &version{pool: newPool(64, 0, nil)}
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		running := 0
		for ctx.Err() == nil && running < 100 {
			if _, ok := e.awaitCall(ctx, s, v, fmt.Sprint("tenant", running)); ok {
				running++
			}
		}
		if running != 32 {
			t.Errorf("%d background calls use the 64 states", running)
		}
	})
}

func TestPool_TenantsKeepOutOfStatesWithTimersOfOthers(t *testing.T) {
	host := resources.NewHost(nil, nil)
	set := host.NewSet("s", func() int { return 100 }, func(int) {})
	p := newPool(3, 10, func() (*instance, error) {
		port := set.NewPort()
		port.Loaded()
		return &instance{runner: portOnly{port: port}}, nil
	})
	call := func(tenant string) *instance {
		in, release, err := p.takeShare(t.Context(), tenant, time.Minute)
		if err != nil {
			t.Fatal(err)
		}
		defer release()
		in.Port().Caller = resources.Caller{Mountpoint: tenant, Tenant: true}
		if id, err := in.Port().Start(resources.Schedule{Delay: time.Hour}, nil, 0); id == 0 {
			t.Fatal("no timer: ", err)
		}
		p.put(in)
		return in
	}
	if err := p.prefill(2); err != nil {
		t.Fatal(err)
	}
	a, b := call("acme"), call("beta")
	if a == b || call("beta") != b || call("acme") != a {
		t.Error("the timers of two tenants share a state")
	}
	if c := call("gamma"); c == a || c == b {
		t.Error("a third tenant gets no new state")
	}
	call("delta") // at the limit, any state will do
}

func TestPool_TenantsShareIdleStatesWithoutTimers(t *testing.T) {
	p := newPool(64, 10, newPortOnly)
	_, p.memory = tenantPool(0)
	p.hasTimers = func() bool { return false }
	for i := range 100 {
		in, release, err := p.takeShare(t.Context(), fmt.Sprint("tenant", i), time.Minute)
		if err != nil {
			t.Fatal(err)
		}
		p.put(in)
		release()
	}
	if n := p.created.Load(); n != 1 {
		t.Errorf("one call at a time has created %d states", n)
	}
}

// Another tenant starts timers in all states that it can get, with and without room for more.
func TestPool_TenantPaysForNoMoreStatesThanItHasCalls(t *testing.T) {
	for _, room := range []int64{0, 100} {
		set := resources.NewHost(nil, nil).NewSet("s", func() int { return 10_000 }, func(int) {})
		p := newPool(64, 10, func() (*instance, error) {
			port := set.NewPort()
			port.Loaded()
			return &instance{runner: portOnly{port: port}}, nil
		})
		memory := new(ledger.Ledger).Pool(ledger.Budget{TenantLimit: func(tenant string) int64 { return map[string]int64{"acme": room, "beta": 100}[tenant] }})
		p.memory, p.stateBytes, p.uncharged = fair.All(memory), 1, 3
		_ = p.prefill(3)
		calls := func(tenant string, n int) {
			for range min(n, p.sizeFor(tenant)*3/4) {
				in, release, err := p.takeShare(t.Context(), tenant, time.Minute)
				if err != nil {
					t.Fatal(err)
				}
				in.Port().Caller = resources.Caller{Mountpoint: tenant, Tenant: true}
				_, _ = in.Port().Start(resources.Schedule{Delay: time.Hour}, nil, 0)
				defer release()
				defer p.put(in)
			}
		}
		for n := range 48 {
			calls("acme", n)
			calls("beta", 1)
		}
		if n := memory.UsedIn("beta"); n > 1 {
			t.Errorf("the tenant pays for %d states", n)
		}
	}
}

func TestPool_ClaimsDoNotStarveCalls(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPool(1, 10, newPortOnly)
		first, _ := p.take("", time.Second)
		for range 2 {
			go func() {
				for range 20 {
					if in, _, err := claim(first.Port(), time.Hour, p); err == nil {
						<-time.After(time.Second)
						p.putClaimed(in)
					}
				}
			}()
		}
		synctest.Wait()
		p.put(first)
		if in, err := p.take("", 5*time.Second); err != nil {
			t.Error(err)
		} else {
			p.put(in)
		}
		<-time.After(time.Minute)
	})
}

// portOnly is a state that can only be claimed.
type portOnly struct {
	runner
	port *resources.Port
}

func newPortOnly() (*instance, error) {
	return &instance{runner: portOnly{port: new(resources.Port)}}, nil
}

func (s portOnly) Port() *resources.Port { return s.port }

// Hooks and timers that may publish wait for the commits of their own tenant, and only for those.
func TestBackground_WaitsForTheCommitsOfItsTenant(t *testing.T) {
	var backlogged atomic.Bool
	backlogged.Store(true)
	r := startInBackground(t, Deps{Backlogged: func(mountpoint string) bool { return mountpoint == "acme" && backlogged.Load() }}, say+`hooks = {
		on_publish = function(m) say("notified " .. m.client_id) if m.topic == "copy" then lunemq.publish{topic = "t", payload = ""} end end,
		auth_on_publish = function(m) timer.after(0, function() say("timer " .. m.client_id) end) end}`)
	r.publish(acme, "t")
	waiting := r.notifyMany("acme")
	r.logged(r.notifyMany("beta")...)
	r.publish(beta, "t")
	r.logged("timer beta")
	if strings.Contains(r.log.String(), "acme") {
		t.Errorf("a call has not waited: %q", r.says())
	}
	backlogged.Store(false)
	r.logged(append(waiting, "timer acme")...)
}

func TestPool_TenantDoesNotFillTheQueue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPool(1, 10, newPortOnly)
		use := func(tenant string) error {
			in, err := p.takeInTurn(t.Context(), tenant, 5*time.Second)
			if err == nil {
				<-time.After(time.Second)
				p.put(in)
			}
			return err
		}
		for range 100 {
			go func() { _ = use("acme") }()
		}
		synctest.Wait()
		if err := use("beta"); err != nil {
			t.Error(err)
		}
		<-time.After(time.Minute)
	})
}

func TestPool_TenantLeavesAState(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPool(4, 10, newPortOnly)
		for i, tenant := range []string{"acme", "acme", "acme", "acme", "beta"} {
			if _, _, err := p.takeShare(t.Context(), tenant, time.Second); (err != nil) != (i == 3) {
				t.Errorf("call %d: %v", i, err)
			}
		}
	})
}

func TestTimers_SurviveTheFailedCallOfATenant(t *testing.T) {
	for name, failure := range map[string]string{
		"instructions": `while true do end`,
		"memory":       `local s = "x" while true do s = s .. s end`,
		"coroutine":    `coroutine.wrap(function() pcall(function() while true do end end) end)()`,
		"handler":      `local function f() return 1 + f() end while true do xpcall(f, f) end`,
	} {
		for keep, want := range map[bool]string{false: "alice 1, beta 1, beta 1", true: "alice 4, beta 5, beta 6"} {
			t.Run(fmt.Sprint(name, " ", keep), func(t *testing.T) {
				r := startTenants(t, Deps{}, "a.lua", say+fmt.Sprintf("keep_state, calls = %t, 0\n", keep)+hooked(`
					if m.topic == "fail" then `+failure+` end
					calls = calls + 1
					timer.after(1, function()
						calls = calls + 1
						coroutine.wrap(say)(m.client_id .. " " .. calls)
					end)`))
				r.expect(alice, "a", "next")
				r.expect(beta, "a", "next")
				r.expect(acme, "fail", "deny error")
				r.expect(acme, "fail", "deny error")
				r.expect(beta, "a", "next")
				r.advance(time.Second)
				r.expectSaid(want)
			})
		}
	}
}

// The data of a timer can grow after it was charged. The call that finds the state too large may be anybody's.
func TestTimers_TenantThatFillsTheStateLosesItsOwn(t *testing.T) {
	r := startTenants(t, Deps{}, "a.lua", say+hooked(`
		local list = {}
		if m.topic == "grow" then
			timer.every(1, function() list[#list + 1] = string.rep("x", 500000) end)
		else
			timer.after(60, function() say(m.client_id) end)
		end`))
	r.expect(alice, "a", "next")
	r.expect(beta, "a", "next")
	r.expect(acme, "grow", "next")
	r.advance(time.Minute)
	r.expectSaid("alice, beta")
	if s := r.deps.Resources.Stats; s.Timers.Value() != 0 || s.TimersLost.Count() != 1 {
		t.Errorf("%d timers are pending, %d were lost", s.Timers.Value(), s.TimersLost.Count())
	}
}

func TestTimers_WaitForABusyState(t *testing.T) {
	r := startClock(t, say+hooked(`timer.after(1, function() say("fired") end)`))
	r.expect(alice, "a", "next")
	v := r.script(r.name).current.Load()
	busy := v.pool.grab()
	synctest.Test(t, func(*testing.T) { r.RunTimer(r.name) })
	v.pool.put(busy)
	r.advance(time.Second)
	r.expectSaid("fired")
}

// stuckDatabase has a pool of four connections, and its commands never give theirs back.
type stuckDatabase struct {
	lualib.Database
	pools lualib.Pools[int, *stuckDatabase]
	busy  int
}

func (*stuckDatabase) Close() {}

func (d *stuckDatabase) Functions(s *sandbox.State) map[string]lua.LGFunction {
	const size = 4
	_ = d.pools.Ensure("p", size, 0, func(int) (*stuckDatabase, error) { return d, nil })
	return map[string]lua.LGFunction{"cmd": func(L *lua.LState) int {
		ctx, cancel := s.Context()
		defer cancel()
		if _, _, err := d.pools.Use(ctx, "p"); err != nil || d.busy == size {
			L.RaiseError("no connection: %v", err)
		}
		d.busy++
		return 0
	}}
}

func TestDatabases_TenantLeavesAConnection(t *testing.T) {
	r := startTenants(t, Deps{}, "a.lua", hooked(""))
	r.host.Databases = map[string]lualib.Database{"redis": new(stuckDatabase)}
	if err := r.reload(hooked(`return pcall(redis.cmd, "p", "ping") or false`)); err != nil {
		t.Fatal(err)
	}
	synctest.Test(t, func(*testing.T) {
		for _, want := range []string{"ok", "ok", "ok", "deny"} {
			r.expect(acme, "a", want)
		}
		r.expect(beta, "a", "ok")
	})
}

func TestAlarms_TenantLeavesRoom(t *testing.T) {
	r := startTenants(t, Deps{}, "a.lua", hooked(`
		if m.topic == "raise" then for i = 1, 500 do alarm.raise("n" .. i) end end
		if m.topic == "clear" then for i = 1, 500 do alarm.clear("n" .. i) end end
		return alarm.raise(m.client_id)`))
	r.expect(acme, "raise", "deny")
	r.expect(beta, "a", "ok")
	r.expect(alice, "clear", "ok")
	r.expect(acme, "a", "ok")
}

func TestAuthCache_RulesOfATenantAreCharged(t *testing.T) {
	r := startTenants(t, Deps{}, "a.lua", `hooks = { auth_on_register = function(c)
		local modifiers = { payload = string.rep("x", 100000) }
		return auth_cache.insert(c.mountpoint, c.client_id, nil, { { pattern = "a", modifiers = modifiers } })
	end }`)
	pool, tenants := tenantPool(1 << 20)
	r.host.Cache.Tenants = tenants
	admitted := func(mountpoint string) (n int) {
		for i := range 20 {
			c := &hook.Client{Key: mqtt.SessionKey{Mountpoint: mountpoint, ClientID: fmt.Sprint(i)}, Version: mqtt.V311}
			if v, _ := (*Hooks)(r.Engine).AuthOnRegister(t.Context(), &hook.Register{Client: c}); v.Decision == hook.OK {
				n++
			}
		}
		return n
	}
	if first, second, operator := admitted("acme"), admitted("beta"), admitted(""); first != 8 || second != 1 || operator != 20 {
		t.Errorf("%d, %d and %d clients were admitted; %d bytes are charged", first, second, operator, pool.Used())
	}
	r.logged("script_auth_cache")
}

func TestPool_NewStatesAreCharged(t *testing.T) {
	const size = 2 << 20 // at least
	for name, script := range map[string]string{
		"a.lua":  `big = string.rep("x", 2 * 1024 * 1024) ` + hooked(""),
		"a.wasm": string(wasmtest.Module{Pages: size >> 16, Functions: []wasmtest.Function{wasmtest.Hook("auth_on_publish", wasmtest.Answer(0, 0)...)}}.Bytes()),
	} {
		memory, tenants := tenantPool(4 * size)
		var aside int64
		r := startClockFor(t, Deps{States: tenants, SetAside: func(n int64) { aside += n }}, name, script, func(c *Config) { c.MaxStates = maxStates })
		p := r.script(name).current.Load().pool
		var taken []*instance
		take := func(tenant string) error {
			in, err := p.take(tenant, 0)
			if err == nil {
				taken = append(taken, in)
			}
			return err
		}
		for range p.uncharged + 10 {
			_ = take("acme")
		}
		charged := int64(len(taken)) - p.uncharged
		if aside < p.uncharged*size {
			t.Errorf("%s: %d bytes are set aside for %d states", name, aside, p.uncharged)
		}
		if charged < 1 || isWasm(name) && charged >= p.uncharged || charged > 3 || memory.UsedIn("acme") < charged*size {
			t.Errorf("%s: the tenant has created %d further states, and %d bytes are charged", name, charged, memory.UsedIn("acme"))
		}
		before := memory.Used()
		if err := take(""); err != nil {
			t.Errorf("%s: default mountpoint: %v", name, err)
		}
		for _, in := range taken {
			p.discard(in)
		}
		if n := memory.Used(); n != before {
			t.Errorf("%s: %d bytes are charged for the replacements, want %d", name, n, before)
		}
		r.Close()
		if n := memory.Used() + aside; n != 0 {
			t.Errorf("%s: %d bytes are charged after the end", name, n)
		}
	}
}

func TestPool_TenantWithoutRoomLeavesAState(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPool(64, 10, newPortOnly)
		_, p.memory = tenantPool(1)
		p.stateBytes, p.uncharged = 100, 4
		_ = p.prefill(4)
		for i, tenant := range []string{"acme", "acme", "acme", "acme", "beta"} {
			if _, _, err := p.takeShare(t.Context(), tenant, time.Second); (err != nil) != (i == 3) {
				t.Errorf("call %d: %v", i, err)
			}
		}
	})
}

func TestPool_LoginStopsWaitingWithItsConnection(t *testing.T) {
	_, tenants := tenantPool(0)
	r := startTenants(t, Deps{Notifications: tenants}, "a.lua", `hooks = { auth_on_register = function() return true end }`)
	v := (*r.scripts.Load())[0].current.Load()
	v.onWorkers.Store(true)
	synctest.Test(t, func(t *testing.T) {
		p := v.poolFor(authOnRegister)
		in, release, err := p.takeShare(t.Context(), "acme", time.Second)
		if err != nil {
			t.Fatal(err)
		}
		defer release()
		defer p.put(in)
		c, began := &hook.Client{Key: acme.Key, Version: mqtt.V311}, time.Now()
		go func() {
			<-time.After(time.Second)
			c.End()
		}()
		got, _ := (*Hooks)(r.Engine).AuthOnRegister(t.Context(), &hook.Register{Client: c})
		if waited := time.Since(began); got.Decision != hook.Deny || got.Outage == 0 || waited != time.Second {
			t.Errorf("got %+v after %v", got, waited)
		}
	})
}
