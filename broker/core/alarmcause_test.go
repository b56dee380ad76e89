package core_test

import (
	"fmt"
	"io"
	"net"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"
	"unicode/utf8"

	"github.com/lunemq/lunemq/broker/admin"
	"github.com/lunemq/lunemq/broker/brokertest"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/telemetry/alarm"
)

// settleWatchdog lets the watchdog finish its checks. That takes simulated time, since it polls for the broker's lock.
func settleWatchdog() {
	time.Sleep(time.Second)
	synctest.Wait()
}

// wake has the broker look for alarms now: it does so when a listener stops.
func wake(t *testing.T, b *brokertest.Broker) (restart string) {
	t.Helper()
	settleWatchdog() // the broker counts a packet after it has sent it
	host, port, err := net.SplitHostPort(b.Addrs["tcp.default"])
	if err != nil {
		t.Fatal(err)
	}
	b.Admin("listener stop address=" + host + " port=" + port)
	return "listener restart address=" + host + " port=" + port
}

// activeAlarm returns an alarm once the watchdog has finished its checks. Polling would not do: an earlier check, such as
// the one after the start, may have raised the alarm with only a part of the events.
func activeAlarm(t *testing.T, b *brokertest.Broker, n alarm.Name) alarm.Alarm {
	t.Helper()
	settleWatchdog()
	list := b.Alarms.Active()
	i := slices.IndexFunc(list, func(a alarm.Alarm) bool { return a.Name == n })
	if i < 0 {
		t.Fatalf("no alarm %s among %v", n, list)
	}
	return list[i]
}

// TestAlarm_EarlyDrops: messages that are dropped while no client is connected count, such as those of other nodes for
// offline clients.
func TestAlarm_EarlyDrops(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := brokertest.Start(t, brokertest.Options{Network: brokertest.Pipes(), Set: []string{"alarm.queue_drops=1"}})
		settleWatchdog() // after its first check the watchdog of an idle broker pauses
		alarms(t, b.Alarms)
		b.Metrics.QueueMessageDrop.Inc(100)
		b.Connect(packet.Connect{})
		wake(t, b)
		activeAlarm(t, b, alarm.QueueDrops)
	})
}

// TestAlarm_QueueDrops: the alarm names the clients that lose messages, how many, the limit with its value, and a
// command that shows more.
func TestAlarm_QueueDrops(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := brokertest.Start(t, brokertest.Options{Network: brokertest.Pipes(), Set: []string{"alarm.queue_drops=5", "max_offline_messages=3"}})
		for id, filter := range map[string]string{"meter 1": "a/#", "few": "a/1"} {
			c, _ := b.Connect(packet.Connect{ClientID: id, HasSessionExpiry: true, SessionExpiry: 100})
			c.Subscribe(mqtt.AtLeastOnce, filter)
			c.Close()
			brokertest.Eventually(t, func() bool { return !b.Registry.Get(mqtt.SessionKey{ClientID: id}).Online() })
		}
		pub, _ := b.Connect(packet.Connect{ClientID: "pub", CleanStart: true})
		for i := range 20 {
			pub.Publish(packet.Publish{Topic: fmt.Sprint("a/", i), QoS: mqtt.AtLeastOnce})
		}
		for range 5 {
			pub.Publish(packet.Publish{Topic: "a/1", QoS: mqtt.AtLeastOnce})
		}
		restart := wake(t, b)
		a := activeAlarm(t, b, alarm.QueueDrops)
		if a.Limit != "max_offline_messages = 3" || !strings.HasPrefix(a.Cost, "messages dropped since 20") || !strings.HasSuffix(a.Cost, "Z: 25") || a.ClientList() != "meter 1 (22), few (3)" ||
			a.CommandLine("lunemq-admin") != "lunemq-admin explain last 'client-id=meter 1'" {
			t.Errorf("%+v", a)
		}
		if down := activeAlarm(t, b, alarm.ListenerDown); down.CommandLine("x") != "x "+restart {
			t.Errorf("%+v", down)
		}
		if got := b.Admin("alarm clients"); !strings.Contains(got, "| queue_drops |         | meter 1   |            | 22 ") {
			t.Errorf("alarm clients:\n%s", got)
		}
		if got := b.Admin("explain last"); strings.Count(got, "the client's queue was full: max_offline_messages = 3") != 2 || !strings.Contains(got, "| meter 1   | 22    | deliver a/1 and others: the client's queue") {
			t.Errorf("explain last:\n%s", got)
		}
	})
}

// TestExplainLast_Terminal: the rows fit a terminal with 80 columns.
func TestExplainLast_Terminal(t *testing.T) {
	b := brokertest.Start(t, brokertest.Options{ACL: "topic read #\n"})
	for _, id := range []string{"meter-1", strings.Repeat("long", 20)} {
		c, _ := b.Connect(packet.Connect{ClientID: id, CleanStart: true})
		for i := range 3 {
			c.Publish(packet.Publish{Topic: fmt.Sprint("a/long/topic/of/a/meter/", i), QoS: mqtt.AtLeastOnce})
		}
		got := answer(t, b, "explain last", func(w io.Writer, r admin.Result) error { return admin.WriteText(w, r, admin.Screen{Width: 80}) })
		for line := range strings.Lines(got) {
			if n := utf8.RuneCountInString(strings.TrimSuffix(line, "\n")); n > 80 {
				t.Errorf("a line has %d characters:\n%s", n, got)
				break
			}
		}
		if strings.Count(got, "not_authorized") != strings.Count(got, "publish") {
			t.Errorf("one row per client and reason:\n%s", got)
		}
	}
}

// TestAlarm_AuthFailures: the alarm names the clients that are refused most, and a command that shows why.
func TestAlarm_AuthFailures(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := brokertest.Start(t, brokertest.Options{Network: brokertest.Pipes(), Set: []string{"alarm.auth_failures=5", "allow_anonymous=off"}})
		for i := range 9 {
			version := mqtt.V311
			if i%2 > 0 {
				version = mqtt.V5
			}
			for id, times := range map[string]int{"old password": 9, "rare": 2} {
				if i < times {
					b.TryConnect(packet.Connect{Version: version, ClientID: id, CleanStart: true})
				}
			}
		}
		wake(t, b)
		a := activeAlarm(t, b, alarm.AuthFailures)
		if a.ClientList() != "old password (9), rare (2)" || a.CommandLine("x") != "x explain last 'client-id=old password'" {
			t.Errorf("%+v", a)
		}
	})
}

// TestAlarm_DiskLow: an alarm that another part of the broker has raised gets its limit and the refused clients as well.
func TestAlarm_DiskLow(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := squeezed(t, "memory_limit=100GB", "min_free_disk=100%")
		pub, _ := b.Connect(packet.Connect{ClientID: "pub", CleanStart: true})
		pub.Publish(packet.Publish{QoS: mqtt.AtLeastOnce, Topic: "t", Retain: true, Payload: []byte("x")})
		b.TryConnect(packet.Connect{ClientID: "durable", SessionExpiry: 100, HasSessionExpiry: true})
		wake(t, b)
		if a := activeAlarm(t, b, alarm.DiskLow); !strings.Contains(a.ClientList(), "durable (1)") || !strings.HasPrefix(a.Limit, "min_free_disk = ") {
			t.Errorf("%+v", a)
		}
		if a := activeAlarm(t, squeezed(t, "memory_limit=1MB"), alarm.MemoryHigh); a.Limit != "memory_limit = 1MB" {
			t.Errorf("%+v", a)
		}
	})
}
