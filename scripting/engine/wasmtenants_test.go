package engine

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/lunemq/lunemq/broker/hook"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/scripting/wasm/wasmtest"
)

// Topics that select an action of tenantModule by their length.
var (
	startTimer      = "t"
	trap            = strings.Repeat("t", 2)
	grow            = strings.Repeat("t", 3) // by 2 MB
	exhaust         = strings.Repeat("t", 4)
	startAndTrap    = strings.Repeat("t", 5)
	startAndGrow    = strings.Repeat("t", 6) // by one page
	trapUnlessFired = strings.Repeat("t", 7)
	markAsFired     = strings.Repeat("t", 8)
	collect         = strings.Repeat("t", 10) // executes two to three times script.max_instructions
)

// tenantModule returns a module whose timers have their data in its memory: a timer traps if its mark there is missing.
func tenantModule(instances int) string {
	const topicLength, i32, i64 = 4*8 + 4, wasmtest.I32, wasmtest.I64
	n := wasmtest.Const
	on := func(topic string, body ...[]byte) []byte {
		return slices.Concat(wasmtest.Load(topicLength), n(len(topic)), []byte{0x46, 0x04, 0x40}, slices.Concat(body...), []byte{0x0b})
	}
	load, store, unreachable := []byte{0x28, 2, 0}, []byte{0x36, 2, 0}, []byte{0x00}
	// The number of timers is at the address 0, and is the argument of the next one.
	start := slices.Concat(n(0), n(0), load, n(1), []byte{0x6a}, store,
		[]byte{0x42, 50}, n(0), n(0), load, []byte{0xad, 0x10, 0, 0x1a})
	more := slices.Concat(n(32), []byte{0x40, 0, 0x1a})
	body := slices.Concat(on(startTimer, start), on(trap, unreachable), on(grow, more), on(exhaust, slices.Repeat(more, 5)),
		on(startAndTrap, start, unreachable), on(startAndGrow, start, n(1), []byte{0x40, 0, 0x1a}),
		on(collect, n(8), n(250_000), store, []byte{0x03, 0x40}, n(8), n(8), load, n(1), []byte{0x6b}, store, n(8), load, []byte{0x0d, 0, 0x0b}),
		on(markAsFired, n(4), n(1), store), on(trapUnlessFired, n(4), load, []byte{0x45, 0x04, 0x40, 0x00, 0x0b}), wasmtest.Answer(0, 0))
	// A timer sets the address 4 to 1.
	check := slices.Concat([]byte{0x20, 0, 0xa7}, n(0), load, []byte{0x4b, 0x04, 0x40, 0x00, 0x0b}, n(4), n(1), store)
	return string(wasmtest.Module{
		Imports: []wasmtest.Function{{Name: "lunemq.timer_start", Params: []byte{i64, i32, i64}, Results: []byte{i64}}},
		Functions: []wasmtest.Function{wasmtest.Hook("auth_on_publish", body...), {Name: "lunemq_timer", Params: []byte{i64}, Body: check},
			{Name: "lunemq_instances", Results: []byte{i32}, Body: n(instances)}},
	}.Bytes())
}

// expectTimers lets the timers of tenantModule fire, and checks how many have found their data and how many were lost.
func (r *clockRig) expectTimers(fired, lost int64) {
	r.t.Helper()
	r.advance(time.Second)
	if got, gone := r.metrics.Hooks.Row(r.name, onTimer).Next.Count(), r.deps.Resources.Stats.TimersLost.Count(); got != fired || gone != lost {
		r.t.Errorf("%d timers have fired and %d were lost, want %d and %d", got, gone, fired, lost)
	}
}

func TestWasm_TimersSurviveTheFailedCallOfATenant(t *testing.T) {
	for instances := range 2 {
		pool, tenants := tenantPool(0)
		r := startTenants(t, Deps{Checkpoints: tenants}, "a.wasm", tenantModule(instances))
		for _, failure := range []string{trap, exhaust, startAndTrap} {
			r.expect(alice, startTimer, "next")
			r.expect(beta, startTimer, "next")
			r.expect(acme, failure, "deny error")
			r.expect(acme, failure, "deny error")
		}
		if n := pool.UsedIn("acme"); n != 128<<10 {
			t.Errorf("%d bytes are charged, want those of one checkpoint", n)
		}
		r.expectTimers(6, 2)
		if n := pool.Used(); n != 0 && instances == 0 {
			t.Errorf("%d bytes are charged after the last timer", n)
		}
	}
}

func TestWasm_KeptStateSurvivesTheFailedCallOfATenant(t *testing.T) {
	for _, other := range []*hook.Client{alice, beta} {
		_, tenants := tenantPool(0)
		r := startTenants(t, Deps{Instances: tenants}, "a.wasm", tenantModule(1))
		r.expect(alice, "ninebytes", "next")
		r.expect(acme, "ninebytes", "next") // its checkpoint lacks the mark
		r.expect(other, markAsFired, "next")
		for _, failure := range []string{trap, exhaust, trap} {
			r.expect(acme, failure, "deny error")
			r.expect(other, trapUnlessFired, "next")
		}
	}
}

func TestWasm_CallMayCollectTheGarbageOfOthers(t *testing.T) {
	for instances := range 2 {
		r := startTenants(t, Deps{}, "a.wasm", tenantModule(instances))
		r.expect(beta, collect, "deny error")
		other := []*hook.Client{acme, alice}[instances]
		r.expect(other, grow, "next")
		r.expect(other, startTimer, "next")
		r.expect(beta, collect, "next")
	}
}

func TestWasm_TenantsWithTimersKeepApart(t *testing.T) {
	copies, d := tenantPool(0)
	deps := Deps{Checkpoints: d}
	_, deps.Calls = tenantPool(0)
	_, deps.Notifications = tenantPool(0)
	r := startClockFor(t, deps, "a.wasm", tenantModule(0), func(*Config) {})
	for range 3 {
		r.expect(acme, startTimer, "next")
		r.expect(beta, startTimer, "next")
	}
	if copies.Used() != 0 {
		t.Errorf("they share an instance: %v", copies.Charges())
	}
	r.expectTimers(6, 0)
}

func TestWasm_GrowthIsCharged(t *testing.T) {
	for instances := range 2 {
		pool, tenants := tenantPool(4 << 20)
		r := startTenants(t, Deps{Instances: tenants}, "a.wasm", tenantModule(instances))
		r.Plugin().DryRun().(*Hooks).AuthOnPublish(t.Context(), &hook.Publish{Client: beta, Message: &mqtt.Message{Topic: grow}})
		r.expect(acme, grow, "next")
		if n := pool.UsedIn("acme"); n < 2<<20 || n != pool.Used() {
			t.Errorf("%d of %d bytes are charged to the tenant", n, pool.Used())
		}
		r.expect(acme, grow, "next")
		if n, keeps := pool.Used(), instances > 0; keeps && n < 4<<20 || !keeps && n != 0 {
			t.Errorf("%d instances: %d bytes are charged beyond the share", instances, n)
		}
		r.Close()
		if n := pool.Used(); n != 0 {
			t.Errorf("%d bytes are charged after the end", n)
		}
	}
}

func TestWasm_GrowthBeyondTheShareIsFreed(t *testing.T) {
	pool, tenants := tenantPool(1 << 20)
	r := startTenants(t, Deps{Instances: tenants}, "a.wasm", tenantModule(0))
	r.expect(beta, startTimer, "next")
	for range 10 { // more than fits into an instance
		r.expect(acme, grow, "next")
	}
	if n := pool.Used(); n > 1<<20 {
		t.Errorf("%d bytes are charged", n)
	}
	r.expectTimers(1, 0)
}

func TestWasm_TenantLeavesRoomInAnInstance(t *testing.T) {
	for instances := range 2 {
		r := startTenants(t, Deps{}, "a.wasm", tenantModule(instances))
		r.expect(beta, startTimer, "next")
		for range 128 { // pages of the instance
			r.publish(acme, startAndGrow)
		}
		r.expect(acme, startAndGrow, "deny error")
		r.logged("its share of the instance")
		for range 64 {
			r.expect(beta, startAndGrow, "next")
		}
	}
}

func TestWasm_CheckpointIsChargedToTheTenantThatGrewIt(t *testing.T) {
	pool, tenants := tenantPool(0)
	memory, instances := tenantPool(0)
	r := startTenants(t, Deps{Instances: instances, Checkpoints: tenants}, "a.wasm", tenantModule(0))
	r.expect(acme, grow, "next")
	r.expect(acme, startTimer, "next")
	r.expect(beta, startTimer, "next")
	if grower, caller := pool.UsedIn("acme"), pool.UsedIn("beta"); grower != 2<<20 || caller != 128<<10 || memory.UsedIn("beta") != 0 {
		t.Errorf("%d bytes are charged to the tenant that grew the memory, and %d + %d to the caller", grower, caller, memory.UsedIn("beta"))
	}
}

// The pages that one tenant has added must not hold the data of another without a charge.
func TestWasm_TimersAreChargedWithTheirArguments(t *testing.T) {
	pool, tenants := tenantPool(0)
	r := startTenants(t, Deps{}, "a.wasm", tenantModule(0))
	r.deps.Resources.Timers, r.deps.Resources.TimerBytes = tenants, func() int64 { return 1 }
	publish := func(n int) int64 {
		for range n {
			(*Hooks)(r.Engine).AuthOnPublish(t.Context(), &hook.Publish{Client: acme, Message: &mqtt.Message{Topic: startTimer, Payload: make([]byte, 50_000)}})
		}
		return pool.UsedIn("acme")
	}
	if n := publish(10); n != 10 {
		t.Errorf("%d bytes are charged although the memory has not grown", n)
	}
	r.expect(beta, grow, "next")
	if n := publish(10); n < 500_000 || n > 550_000 {
		t.Errorf("%d bytes are charged, want those of the arguments", n)
	}
	if n := publish(100); n < 2<<20 || n > 2<<20+120 {
		t.Errorf("%d bytes are charged, want those by which the memory has grown", n)
	}
}

func TestWasm_FailedCallDoesNotUndoATimerOfAnotherTenant(t *testing.T) {
	r := startTenants(t, Deps{}, "a.wasm", tenantModule(1))
	r.expect(acme, startTimer, "next")
	r.advance(20 * time.Millisecond)
	r.expect(beta, startTimer, "next")
	r.expect(alice, startTimer, "next")
	r.advance(30 * time.Millisecond) // the first timer is due
	r.expect(beta, trap, "deny error")
	r.expect(acme, trapUnlessFired, "next")
}

func TestWasm_UsageReportsASharedHeap(t *testing.T) {
	for instances := range 2 {
		hooks, _ := startTenants(t, Deps{}, "a.wasm", tenantModule(instances)).Engine.Usage()
		if len(hooks) == 0 || hooks[0].SharedHeap != (instances > 0) {
			t.Errorf("lunemq_instances = %d: %+v", instances, hooks)
		}
	}
}
