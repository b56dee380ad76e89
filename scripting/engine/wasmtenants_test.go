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
	startTimer   = "t"
	trap         = strings.Repeat("t", 2)
	grow         = strings.Repeat("t", 3) // by 2 MB
	exhaust      = strings.Repeat("t", 4)
	startAndTrap = strings.Repeat("t", 5)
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
		on(startAndTrap, start, unreachable), wasmtest.Answer(0, 0))
	check := slices.Concat([]byte{0x20, 0, 0xa7}, n(0), load, []byte{0x4b, 0x04, 0x40, 0x00, 0x0b})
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
		r := startTenants(t, Deps{Instances: tenants}, "a.wasm", tenantModule(instances))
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
		if n := pool.Used(); n != 0 {
			t.Errorf("%d bytes are charged after the last timer", n)
		}
	}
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
