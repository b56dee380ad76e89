package engine

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lunemq/lunemq/broker/hook"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/telemetry/alarm"
)

// TestFailing: a hook that fails repeatedly raises an alarm. The alarm ends when the hook succeeds,
// or when its script is replaced or removed.
func TestFailing(t *testing.T) {
	const text = `if m.topic == "bad" then error("on purpose") end return true`
	r := start(t, map[string]string{"a.lua": hooked(text)})
	fail := func(times int) {
		for range times {
			r.publish(alice, "bad")
		}
	}
	active := func(want bool) {
		t.Helper()
		list := r.alarms.Active()
		if (len(list) == 1) != want {
			t.Fatalf("got %v, want one alarm: %v", list, want)
		}
		if want && (list[0].Name != AlarmFailing || list[0].Subject != "a.lua auth_on_publish" || !strings.Contains(list[0].Text, "a.lua:2: on purpose; fix the script, or the server named in the error")) {
			t.Errorf("got %+v", list[0])
		}
	}
	succeed := func(times int) {
		for range times {
			r.publish(alice, "good")
		}
	}
	for range 10 * alarmThreshold { // one in five
		fail(1)
		succeed(failureWeight)
	}
	active(false)
	for range 2 * alarmThreshold { // half of them
		fail(1)
		succeed(1)
	}
	active(true)
	succeed(2)
	active(true)
	succeed(alarmThreshold * failureWeight)
	active(false)
	fail(alarmThreshold)
	active(true)
	if err := r.Reload("a.lua"); err != nil {
		t.Fatal(err)
	}
	active(false)
	fail(alarmThreshold)
	active(true)
	(*r.scripts.Load())[0].raiseLimitsAlarm()
	if err := r.Unload("a.lua"); err != nil {
		t.Fatal(err)
	}
	active(false)
}

// TestFailing_Quiet: if calls are rare, the first success a while after the last failure ends the
// alarm.
func TestFailing_Quiet(t *testing.T) {
	list := &alarm.List{}
	v := &version{engine: &Engine{deps: Deps{Alarms: list}}, name: "a.lua"}
	now := time.Unix(1e9, 0)
	for range alarmThreshold {
		v.recordFailure(authOnRegister, now, errors.New("no connection"))
	}
	v.recordSuccess(authOnRegister, now.Add(recoveryTime))
	if len(list.Active()) != 1 {
		t.Error("no alarm though a call has failed just now")
	}
	v.recordSuccess(authOnRegister, now.Add(recoveryTime+1))
	if got := list.Active(); len(got) != 0 {
		t.Errorf("got %v", got)
	}
}

// TestFailing_Hope: an alarm ends when its cause ends, not when the next client connects.
func TestFailing_Hope(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		list := &alarm.List{}
		v := &version{engine: &Engine{deps: Deps{Alarms: list}}, name: "a.lua"}
		fail := func() { v.recordFailure(authOnRegister, time.Now(), errors.New("no connection")) }
		for range alarmThreshold {
			fail()
		}
		v.recordSuccess(authOnRegister, time.Now())
		<-time.After(recoveryTime / 2)
		fail()
		<-time.After(recoveryTime)
		if len(list.Active()) != 1 {
			t.Error("no alarm though a call has failed since one has succeeded")
		}
		fail()
		v.recordSuccess(authOnRegister, time.Now())
		<-time.After(recoveryTime + 1)
		if got := list.Active(); len(got) != 0 {
			t.Errorf("got %v", got)
		}
	})
}

// TestFailing_Register: if a script fails for a CONNECT, the client is not refused with a final
// reason, because many devices would never connect again.
func TestFailing_Register(t *testing.T) {
	for name, text := range map[string]string{
		"fails":   `hooks = { auth_on_register = function() error("no database") end }`,
		"barred":  `hooks = { auth_on_register = function() end end }`,
		"refuses": `hooks = { auth_on_register = function() return false end }`,
	} {
		r := start(t, map[string]string{"a.lua": text})
		want := hook.PluginOutage
		if name == "refuses" {
			want = 0
		}
		v, _ := (*Hooks)(r.Engine).AuthOnRegister(t.Context(), &hook.Register{Client: alice})
		if v.Decision != hook.Deny || v.Outage != want {
			t.Errorf("%s: got %+v, want the outage %v", name, v, want)
		}
	}
}

// TestFailing_Left: a call whose client has disconnected is not a failure of the script.
func TestFailing_Left(t *testing.T) {
	r := start(t, map[string]string{"a.lua": hooked(`while true do end`)})
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	for range 2 * alarmThreshold {
		v, _ := (*Hooks)(r.Engine).AuthOnPublish(ctx, &hook.Publish{Client: alice, Message: &mqtt.Message{Topic: "t"}})
		if v.Decision != hook.Deny {
			t.Fatalf("got %+v", v)
		}
	}
	if list := r.alarms.Active(); slices.ContainsFunc(list, func(a alarm.Alarm) bool { return a.Name == AlarmFailing }) {
		t.Errorf("got %v", list)
	}
}

// TestFailing_Deliver: with on_error = next a client gets the messages for which on_deliver fails.
func TestFailing_Deliver(t *testing.T) {
	for onError, want := range map[string]hook.Decision{"refuse": hook.Deny, "next": hook.Next} {
		r := start(t, map[string]string{"a.lua": `hooks = {on_deliver = function() error("on purpose") end}`}, func(c *Config) { c.OnError = onError })
		if v, _ := (*Hooks)(r.Engine).OnDeliver(t.Context(), &hook.Deliver{Client: alice, Message: &mqtt.Message{}}); v.Decision != want {
			t.Errorf("%s: got %+v", onError, v)
		}
	}
}

// TestDeliver_Unfiltered: with filter_deliveries = off on_deliver cannot drop a message, but its
// valid changes apply.
func TestDeliver_Unfiltered(t *testing.T) {
	r := start(t, map[string]string{"a.lua": `hooks = {on_deliver = function(m)
		if m.topic == "false" then return false elseif m.topic == "wrong" then return {properties = 5} elseif m.topic == "fails" then error("on purpose") end
		return {payload = "changed"}
	end}`}, func(c *Config) { c.Filters = false })
	for _, topic := range []string{"false", "wrong", "fails", "other"} {
		v, as := (*Hooks)(r.Engine).OnDeliver(t.Context(), &hook.Deliver{Client: alice, Message: &mqtt.Message{Topic: topic}})
		if v.Decision == hook.Deny || (as != nil && as.Payload != nil) != (topic == "other") {
			t.Errorf("%s: got %+v %+v", topic, v, as)
		}
	}
}

// TestLimitsAlarm: the alarm stays for five minutes after the last breach, and ends with its script.
func TestLimitsAlarm(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := &Script{name: "a.lua", alarms: new(alarm.List)}
		after := func(d time.Duration, want int) {
			t.Helper()
			<-time.After(d)
			synctest.Wait()
			if got := s.alarms.Active(); len(got) != want {
				t.Errorf("got %v, want %d alarms", got, want)
			}
		}
		s.raiseLimitsAlarm()
		after(4*time.Minute, 1)
		s.raiseLimitsAlarm()
		after(limitsAlarmTime-time.Second, 1)
		after(time.Second, 0)
		s.raiseLimitsAlarm()
		after(0, 1)
		s.clearLimitsAlarm()
		s.raiseLimitsAlarm() // by a call that was still running
		after(0, 0)
	})
}
