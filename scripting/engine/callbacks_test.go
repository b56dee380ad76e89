package engine

import (
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/lunemq/lunemq/broker/brokertest"
	"github.com/lunemq/lunemq/broker/hook"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/scripting/lua/authcache"
	"github.com/lunemq/lunemq/scripting/lua/luaconv"
	"github.com/lunemq/lunemq/scripting/lua/lualib"
	"github.com/lunemq/lunemq/scripting/resources"
	"github.com/lunemq/lunemq/telemetry/alarm"
	"github.com/lunemq/lunemq/telemetry/metric"
)

// clockRig is an engine with one script and a virtual clock.
type clockRig struct {
	*rig
	name   string
	now    time.Time
	leader bool
}

func startClock(t *testing.T, script string, change ...func(*Config)) *clockRig {
	t.Helper()
	return startClockWith(t, "a.lua", script, change...)
}

func startClockWith(t *testing.T, name, script string, change ...func(*Config)) *clockRig {
	t.Helper()
	return startClockFor(t, Deps{}, name, script, change...)
}

// startClockFor is startClockWith for an engine with the pools of d.
func startClockFor(t *testing.T, d Deps, name, script string, change ...func(*Config)) *clockRig {
	t.Helper()
	r := &clockRig{rig: &rig{t: t, dir: t.TempDir(), metrics: new(Metrics), alarms: &alarm.List{}}, now: time.Unix(1_000_003, 0), leader: true}
	r.name = name
	r.write(name, script)
	cfg := defaults(r.dir)
	for _, f := range change {
		f(cfg)
	}
	log := slog.New(slog.NewTextHandler(&r.log, nil))
	host := resources.NewHost(func() time.Time { return r.now }, r.alarms)
	host.Leader = func() bool { return r.leader }
	var err error
	d.Log, d.Metrics, d.Alarms, d.Inline, d.Resources, d.Now = log, r.metrics, r.alarms, true, host, host.Now
	d.Host = &lualib.Host{Log: log, Cache: authcache.New(), Secrets: luaconv.NewObfuscation("")}
	r.Engine, err = Start(cfg, d)
	if err == nil {
		t.Cleanup(r.Close)
		err = r.Problem(name)
	}
	if err != nil {
		t.Fatal(err)
	}
	r.advance(0)
	return r
}

func (r *clockRig) advance(d time.Duration) {
	path, until := r.name, r.now.Add(d)
	for due, ok := r.NextTimer(path); ok && !due.After(until); due, ok = r.NextTimer(path) {
		if due.After(r.now) {
			r.now = due
		}
		r.RunTimer(path)
	}
	r.now = until
}

var said = regexp.MustCompile(`msg="say ([^"]*)"`)

// says returns the texts that scripts have logged after the word "say".
func (r *rig) says() (list []string) {
	for _, m := range said.FindAllStringSubmatch(r.log.String(), -1) {
		list = append(list, m[1])
	}
	return list
}

func (r *rig) expectSaid(want string) {
	r.t.Helper()
	if got := strings.Join(r.says(), ", "); got != want {
		r.t.Errorf("got %q, want %q\n%s", got, want, r.log.String())
	}
}

// series returns all series of the scripts.
func (r *rig) series() string {
	var list []string
	h := r.deps.Resources
	for _, m := range h.Metrics.Snapshot(h.Now()) {
		for _, s := range m.Series {
			list = append(list, fmt.Sprintf("%s{%s}=%s", m.Name, s.Key(), metric.FormatValue(s.Value)))
		}
	}
	return strings.Join(list, " ")
}

// raised returns the active alarms.
func (r *rig) raised() string {
	var list []string
	for _, a := range r.alarms.Active() {
		list = append(list, a.Name.String()+" "+a.Subject)
	}
	slices.Sort(list)
	return strings.Join(list, ", ")
}

func (r *rig) reload(script string) error {
	r.write("a.lua", script)
	return r.Reload("a.lua")
}

const say = "local function say(text) log.info('say ' .. text) end\n"

func TestTimers_Schedule(t *testing.T) {
	r := startClock(t, say+`
		local function at(name) return function() say(name .. " " .. os.time() % 100) end end
		local every = timer.every(10, at("every"))
		timer.after(25, function() say("cancel " .. tostring(timer.cancel(every)) .. " " .. tostring(timer.cancel(every))) end)
		timer.cancel(timer.after(1, at("never")))
		hooks = { on_start = function() timer.after(0.5, at("after")) end, on_stop = at("stop") }`)
	r.advance(time.Minute)
	r.Close()
	r.expectSaid("after 3, every 13, every 23, cancel true false, stop 63")
}

func TestTimers_LateTicksAreSkipped(t *testing.T) {
	r := startClock(t, say+`timer.every(10, function() say(os.time() % 100) end)`)
	r.now = r.now.Add(35 * time.Second)
	r.advance(10 * time.Second)
	r.expectSaid("38, 43")
	if n := r.deps.Resources.Stats.TicksSkipped.Count(); n != 2 {
		t.Errorf("%d ticks were skipped", n)
	}
}

func TestTimers_Singleton(t *testing.T) {
	r := startClock(t, say+`timer.every(10, function() say(os.time() % 100) end, {singleton = true})`)
	for _, r.leader = range []bool{true, false, true} {
		r.advance(10 * time.Second)
	}
	r.expectSaid("10, 30")
}

func TestTimers_OneForAllStates(t *testing.T) {
	r := startClock(t, say+`
		keep_state, num_states = true, 4
		local n = 0
		timer.every(1, function() n = n + 1 say(n) end)
		hooks = { on_start = function() say("start") end }`)
	r.advance(3 * time.Second)
	r.expectSaid("start, 1, 2, 3")
}

// Without keep_state a timer cannot keep data, although no global leads to its variables.
func TestTimers_StateIsRestored(t *testing.T) {
	r := startClock(t, say+`local list = {} timer.every(1, function() list[#list + 1] = 1 say(#list) end)`)
	r.advance(2 * time.Second)
	r.expectSaid("1, 1")
	r.logged("discarded after each call", "at=a.lua:2")
}

func TestTimers_KeepTheArgumentsOfTheirHook(t *testing.T) {
	r := startClock(t, say+hooked(`local key = "top" .. "ic"
		return timer.after(1, function() say(m.client_id .. " " .. m[key]) end) ~= false`), func(c *Config) { c.MaxTimers = 2 })
	r.expect(alice, "a", "ok")
	r.expect(alice, "b", "ok")
	r.expect(alice, "c", "deny")
	r.advance(time.Second)
	r.expectSaid("alice a, alice b")
}

func TestTimers_RetainedMemoryIsBounded(t *testing.T) {
	r := startClock(t, hooked(`local big = string.rep(m.topic, 100000) timer.after(60, function() print(#big) end)`),
		func(c *Config) { c.MaxMemory = 1 << 20 })
	for range 100 {
		r.expect(alice, "a", "next")
	}
	if s := r.deps.Resources.Stats; s.Timers.Value() > 20 || s.Timers.Value()+s.TimersLost.Count() != 100 {
		t.Errorf("%d timers are pending, %d were lost", s.Timers.Value(), s.TimersLost.Count())
	}
	r.logged("timers of a script were dropped")
}

func TestTimers_SurviveTheirState(t *testing.T) {
	r := startClock(t, say+`
		keep_state = true
		timer.every(10, function() say("top") end)
		hooks = {
			on_start = function() say("start") timer.every(7, function() say("started") end) end,
			auth_on_publish = function() while true do end end,
		}`, func(c *Config) { c.MaxSteps = 10_000 })
	r.expect(alice, "a", "deny error")
	r.advance(10 * time.Second)
	r.expectSaid("start, start, started, top")
}

func TestTimers_HaveTheLimitsOfHooks(t *testing.T) {
	r := startClock(t, `timer.every(1, function() while os.time() % 100 < 7 do end end)`, func(c *Config) { c.MaxSteps = 10_000 })
	r.advance(3 * time.Second)
	r.logged("hook=timer", "script.max_instructions")
	if got := r.raised(); !strings.Contains(got, "script_timer_failing") {
		t.Errorf("the alarms are %q", got)
	}
	r.advance(time.Second)
	if got := r.raised(); strings.Contains(got, "script_timer_failing") {
		t.Errorf("the alarms are %q", got)
	}
}

func TestTimers_CancelClearsTheAlarm(t *testing.T) {
	r := start(t, map[string]string{"a.lua": `local id = timer.every(0.01, function() error("on purpose") end)` + "\n" + hooked(`return timer.cancel(id)`)})
	brokertest.Eventually(t, func() bool { return r.raised() == "script_timer_failing a.lua timer" })
	r.expect(alice, "t", "ok")
	brokertest.Eventually(t, func() bool { return r.raised() == "" })
}

// A timer gets its state although hooks compete for it, and versions tick strictly one after the other.
func TestTimers_ReloadUnderLoad(t *testing.T) {
	script := func(n int) string {
		return say + fmt.Sprintf(`keep_state = %t
			local function at(what) return function() say("%d " .. what) end end
			timer.every(0.01, at("tick"))
			hooks = { on_start = at("start"), on_stop = at("stop"), auth_on_publish = function() return true end }`, n%2 == 0, n)
	}
	r := start(t, map[string]string{"a.lua": script(0)})
	stop := make(chan struct{})
	var load sync.WaitGroup
	for range 2 {
		load.Go(func() {
			for {
				select {
				case <-stop:
					return
				case <-time.After(100 * time.Microsecond):
					r.expect(alice, "a", "ok")
				}
			}
		})
	}
	for n := 1; n <= 4; n++ {
		r.logged(fmt.Sprintf("say %d tick", n-1))
		if err := r.reload(script(n)); err != nil {
			t.Error(err)
		}
	}
	if r.reload(script(5)+"\nerror('broken')") == nil {
		t.Error("a broken version was loaded")
	}
	r.logged("say 4 tick")
	close(stop)
	load.Wait()
	r.Close()
	running := ""
	for _, line := range r.says() {
		version, what, _ := strings.Cut(line, " ")
		if what == "start" && running == "" {
			running = version
		} else if version != running || what == "start" {
			t.Fatalf("%q while version %q runs: %q", line, running, r.says())
		} else if what == "stop" {
			running = ""
		}
	}
	if running != "" {
		t.Errorf("version %s was not stopped", running)
	}
}

func TestMetrics_LifeCycle(t *testing.T) {
	const counter = `local c = metrics.counter("calls", {labels = {"topic"}})` + "\n"
	first := counter + `local g = metrics.gauge("level")` + "\n" + hooked(`
		c:inc(m.topic) c:add(0.5, {topic = m.topic}) g:set(-c:get(m.topic))
		metrics.counter("late_" .. m.topic):inc()
		alarm.raise("x", "text", {severity = "critical"})`)
	r := start(t, map[string]string{"a.lua": first})
	expect := func(series, alarms string) {
		t.Helper()
		brokertest.Eventually(t, func() bool { return r.series() == series && r.raised() == alarms })
	}
	r.expect(alice, "t", "next")
	expect("calls{t}=1.5 late_t{}=1 level{}=-1.5", "script_critical a.lua x")

	if _, _, err := r.Try("a.lua", `metrics.gauge("calls") timer.after(0, function() error("ran") end)`); err != nil {
		t.Fatal(err)
	}
	r.Plugin().DryRun().(*Hooks).AuthOnPublish(t.Context(), &hook.Publish{Client: alice, Message: &mqtt.Message{Topic: "dry"}})
	expect("calls{t}=1.5 late_t{}=1 level{}=-1.5", "script_critical a.lua x")

	if err := r.reload(counter + hooked(`c:inc(alarm.active()[1]) alarm.raise("x")`)); err != nil {
		t.Fatal(err)
	}
	r.expect(alice, "t", "next")
	expect("calls{t}=1.5 calls{x}=1 late_t{}=1", "script_warning a.lua x")

	if _, _, err := r.Try("b.lua", `metrics.gauge("calls")`); err == nil || !strings.Contains(err.Error(), "script a.lua has already declared calls") {
		t.Errorf("a conflict: %v", err)
	}
	if err := os.Remove(filepath.Join(r.dir, "a.lua")); err != nil {
		t.Fatal(err)
	}
	expect("", "")
}

func TestAlarms_OfAVersionWithoutAlarmsAreCleared(t *testing.T) {
	r := start(t, map[string]string{"a.lua": hooked(`for i = 1, 600 do alarm.raise("n" .. i) end`)})
	r.expect(alice, "t", "next")
	if n, dropped := r.alarms.Len(), r.deps.Resources.Stats.AlarmsDropped.Count(); n != 500 || dropped != 100 {
		t.Errorf("%d alarms are active, %d were dropped", n, dropped)
	}
	if err := r.reload(hooked("")); err != nil || r.alarms.Len() > 0 {
		t.Errorf("%v; %d alarms are active", err, r.alarms.Len())
	}
}

func TestAlarms_TextChangesOnceAMinute(t *testing.T) {
	r := startClock(t, `timer.every(1, function() alarm.raise("a\nb", "at\n" .. os.time() % 100) end)`)
	var texts []string
	r.alarms.Observe(func(e alarm.Event) { texts = append(texts, e.Alarm.Text) })
	r.advance(90 * time.Second)
	if !slices.Equal(texts, []string{"at 4", "at 64"}) || strings.Contains(r.raised(), "\n") {
		t.Errorf("%q of %q", texts, r.raised())
	}
}

func TestResources_Mistakes(t *testing.T) {
	r := start(t, nil)
	for script, want := range map[string]string{
		`metrics.counter("a b")`:                         `a.lua:1: metrics.counter: invalid metric name "a b"`,
		`metrics.gauge("a", {label = {"x"}})`:            `unknown option "label"`,
		`metrics.gauge("a", {labels = "x"})`:             "the option labels must be an array of strings",
		`metrics.histogram("a", {})`:                     "needs buckets",
		`metrics.gauge("a") metrics.counter("a")`:        "has already declared a",
		`metrics.gauge("a"):set(1)`:                      "do it in on_start",
		`metrics.gauge("a").set(1)`:                      "with a colon",
		`metrics.gauge("a", {labels = {"x"}}):set(1)`:    "got 0 label values, want 1: [x]",
		`metrics.gauge("a", {labels = {"x"}}):set(1,{})`: "the label x is nil",
		`alarm.raise("a")`:                               "do it in on_start",
		`alarm.raise("a", "b", {severity = "high"})`:     `want "warning" or "critical"`,
		`timer.every(0, print)`:                          "at least 10ms",
		`timer.after(0/0, print)`:                        "want seconds",
		`timer.after(1, "f")`:                            "want function",
		`timer.after(1, print, {once = true})`:           `unknown option "once"`,
		`hooks = {on_start = 1}`:                         "want a function",
	} {
		if _, _, err := r.Try("a.lua", script); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", script, err, want)
		}
	}
}
