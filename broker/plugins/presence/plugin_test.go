package presence

import (
	"fmt"
	"log/slog"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lunemq/lunemq/broker"
	"github.com/lunemq/lunemq/broker/brokertest"
	"github.com/lunemq/lunemq/broker/brokertest/timetest"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/conf"
	"github.com/lunemq/lunemq/telemetry/alarm"
)

func start(t *testing.T, set ...string) *brokertest.Broker {
	return brokertest.Start(t, brokertest.Options{Network: brokertest.Pipes(), Plugins: []broker.Plugin{Plugin()}, Set: set, Log: slog.New(slog.DiscardHandler)})
}

func connect(b *brokertest.Broker, id string) *brokertest.Client {
	c, _ := b.Connect(packet.Connect{ClientID: id, CleanStart: true})
	return c
}

// settled returns a state after the time for a repair.
func settled(b *brokertest.Broker, level string) State {
	timetest.Sleep(5 * time.Second)
	return parse(b.Node.RetainedMessage("", topicPrefix+level))
}

func TestState_FollowsMatchingClients(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := start(t, "presence.p.clients=d*", "presence.p.expire=1min")
		const id, level = "d/+#%", "d%2F%2B%23%25"
		connect(b, "other")
		connect(b, id)
		c := connect(b, id)
		if s := settled(b, level); !s.Online || s.ClientID != id || settled(b, "other") != (State{}) {
			t.Errorf("after a takeover: %+v", s)
		}
		c.Close()
		if s := settled(b, level); s.Online || !strings.Contains(b.Admin("presence show --state=offline client-id="+id), "tcp_closed") {
			t.Errorf("after the end: %+v", s)
		}
		timetest.Sleep(time.Minute)
		if s := settled(b, level); s != (State{}) {
			t.Errorf("after the expiry: %+v", s)
		}
	})
}

func TestState_DoesNotStayOnlineWithoutItsRule(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := start(t, "presence.p.clients=d")
		c := connect(b, "d")
		if s := settled(b, "d"); !s.Online {
			t.Fatalf("got %+v", s)
		}
		b.Set("presence.p.clients=other")
		c.Close()
		if s := settled(b, "d"); s != (State{}) {
			t.Errorf("got %+v", s)
		}
	})
}

func TestAudit_RepairsStates(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := start(t)
		connect(b, "here")
		b.Set("presence.p.clients=*")
		for _, x := range []struct{ id, payload string }{
			{"here", ""},
			{"here", `{"clientid":"here","connection":9000000000000000}`},
			{"gone", `{"clientid":"gone","online":true,"connection":1,"node":"removed"}`},
			{"gone", `{"clientid":"gone","online":true,"connection":1,"node":"` + b.NodeName() + `"}`},
		} {
			timetest.Sleep(time.Second)
			b.Inject(&mqtt.Message{Topic: topicPrefix + x.id, Payload: []byte(x.payload), Retain: true})
			if s := settled(b, x.id); s.ClientID != x.id || s.Online != (x.id == "here") {
				t.Errorf("%s became %+v", x.payload, s)
			}
		}
	})
}

func TestAlarm_IsOneForManyClients(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := start(t, "presence.all.clients=*", "presence.p.clients=d*", "presence.p.alarm_after=30")
		var notifications atomic.Int32
		b.Alarms.Observe(func(e alarm.Event) {
			if e.Alarm.Name == AlarmMissing {
				notifications.Add(1)
			}
		})
		after := func(d time.Duration, want int32) {
			t.Helper()
			timetest.Sleep(d)
			if got := notifications.Load(); got != want {
				t.Fatalf("%d notifications, want %d", got, want)
			}
		}
		for i := range 1000 {
			connect(b, fmt.Sprint("d", i)).Close()
			after(10*time.Millisecond, 0)
		}
		after(15*time.Second, 0)
		after(20*time.Second, 1)
		if got := b.Alarms.Active()[0].Summary(); !strings.Contains(got, "1000 of 1000") {
			t.Error(got)
		}
		if rows := b.Metrics.WatchedClients.All(); len(rows) != 1000 || rows[0].State != missing {
			t.Errorf("%d rows", len(rows))
		}
		b.Admin("retain delete topic=$SYS/presence/+ --yes")
		after(5*time.Second, 2)
		connect(b, "d-retired").Close()
		after(time.Minute, 3)
		for i := range 100 {
			connect(b, fmt.Sprint("d", i)).Close()
			after(100*time.Millisecond, 3)
		}
		after(time.Minute, 4)
	})
}

func TestPatterns(t *testing.T) {
	for pattern, want := range map[string]bool{"*": true, "abc": true, "a*": true, "*b*": true, "a*b*c": true, "ab": false, "ab*bc": false, "*x*": false} {
		if matches(strings.Split(pattern, "*"), "abc") != want {
			t.Errorf("%s: want %v", pattern, want)
		}
	}
	for _, line := range []string{"presence.p.clients=#", "presence.p.clients=^pump", "presence.p.alarm_after=5"} {
		if _, err := conf.Fill[Config](line); err == nil {
			t.Errorf("%s is accepted", line)
		}
	}
}

// crowd adds offline clients to the mountpoint acme, so many that its audit takes several seconds.
func crowd(b *brokertest.Broker) {
	for i := range 40_000 {
		b.Inject(&mqtt.Message{Mountpoint: "acme", Topic: fmt.Sprint(topicPrefix, i), Retain: true,
			Payload: fmt.Appendf(nil, `{"clientid":"%d","connection":1}`, i)})
	}
}

func TestAudit_MountpointsTakeTurns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := start(t, "presence.a.clients=*", "presence.a.mountpoint=acme", "presence.b.clients=*", "presence.b.mountpoint=beta")
		crowd(b)
		for _, x := range []struct {
			mountpoint string
			within     time.Duration
		}{{"beta", 3 * time.Second}, {"beta", 3 * time.Second}, {"acme", 15 * time.Second}} {
			b.Inject(&mqtt.Message{Mountpoint: x.mountpoint, Topic: topicPrefix + "gone", Retain: true,
				Payload: []byte(`{"clientid":"gone","online":true,"connection":1,"node":"removed"}`)})
			timetest.Sleep(x.within)
			if s := parse(b.Node.RetainedMessage(x.mountpoint, topicPrefix+"gone")); s.Online || s.ClientID != "gone" {
				t.Errorf("%s, after %v: %+v", x.mountpoint, x.within, s)
			}
		}
	})
}

func TestAlarm_StaysUntilItsMountpointIsAudited(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := start(t, "presence.a.clients=*", "presence.a.mountpoint=acme", "presence.a.alarm_after=30")
		crowd(b)
		timetest.Sleep(6 * time.Second)
		b.Set("presence.b.clients=*") // the audits restart
		timetest.Sleep(2 * time.Second)
		if list := b.Alarms.Active(); len(list) != 1 || len(b.Metrics.WatchedClients.All()) != maxRows {
			t.Errorf("after another rule was added: %v", list)
		}
		b.Set("presence.a.mountpoint=beta")
		timetest.Sleep(2 * time.Second)
		if list := b.Alarms.Active(); len(list)+len(b.Metrics.WatchedClients.All()) != 0 {
			t.Errorf("after the mountpoint has lost its rule: %v", list)
		}
	})
}
