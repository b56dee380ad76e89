package delayed

import (
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lunemq/lunemq/broker"
	"github.com/lunemq/lunemq/broker/brokertest"
	"github.com/lunemq/lunemq/broker/core"
	"github.com/lunemq/lunemq/broker/hook"
	"github.com/lunemq/lunemq/broker/limits/tenancy"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/broker/routing/router"
	"github.com/lunemq/lunemq/broker/spool"
	"github.com/lunemq/lunemq/broker/store"
	"github.com/lunemq/lunemq/telemetry/alarm"
)

// TestTenantDelaysNoOther: the due messages of a tenant wait for its commits, or for its share of the disk. Those of another
// tenant pass them, and all are published once and in order.
func TestTenantDelaysNoOther(t *testing.T) {
	for _, cause := range []string{"commits", "disk"} {
		synctest.Test(t, func(t *testing.T) {
			var sinks broker.Service
			for _, name := range []string{"acme", "acme2", "beta"} {
				sinks.Spools = append(sinks.Spools, spool.Config{Name: name, Mountpoint: name[:4], Filters: []string{"#"}})
			}
			var room atomic.Int64
			room.Store(-1)
			b := start(t, brokertest.Options{Plugins: []broker.Plugin{brokertest.Services(map[string]broker.Service{"sinks": sinks})},
				Prepare: func(b *core.Broker) { b.Ledger.DiskRoom = func(string) int64 { return room.Load() } }})
			b.Tenants.Update(map[string]*tenancy.Limits{"acme": new(tenancy.NoLimits()), "beta": new(tenancy.NoLimits())})
			sent := map[string]int{}
			for i := range 5000 {
				mountpoint := [...]string{"acme", "acme", "acme", "beta"}[i%4]
				b.Inject(&mqtt.Message{Mountpoint: mountpoint, Topic: prefix + "1/a", QoS: mqtt.AtLeastOnce, Payload: fmt.Append(nil, sent[mountpoint])})
				sent[mountpoint]++
			}
			check := func(sink string, want int) {
				t.Helper()
				<-time.After(1100 * time.Millisecond)
				list, _ := b.Node.Spool(sink).Read(0, 10_000, 1<<30)
				if len(list) != want {
					t.Fatalf("%s: %s has %d messages, want %d", cause, sink, len(list), want)
				}
				for i, e := range list {
					if string(e.Message.Payload) != fmt.Sprint(i) {
						t.Fatalf("%s: message %d of %s is %s", cause, i, sink, e.Message.Payload)
					}
				}
			}
			if synctest.Wait(); cause == "disk" {
				room.Store(1000)
			} else {
				b.Tenants.Of("acme").Uncommitted.Store(1 << 30)
			}
			check("beta", sent["beta"])
			check("acme", 0)
			b.Tenants.Of("acme").Uncommitted.Store(0)
			room.Store(-1)
			check("acme", sent["acme"])
		})
	}
}

// observer is a subscriber that calls a function for each delivery.
type observer struct {
	router.Subscriber
	delivered func()
}

func (*observer) Key() mqtt.SessionKey {
	return mqtt.SessionKey{Mountpoint: "acme", ClientID: "observer"}
}

func (o *observer) Deliver(_ time.Time, run *packet.Burst, _ mqtt.Delivery, _ mqtt.Readiness, _ *store.Batch) (int, bool) {
	o.delivered()
	return run.Count, false
}

// TestTenantRoutesInItsTurn: a due message may have very many receivers, like that of a client at the same moment.
func TestTenantRoutesInItsTurn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := start(t, brokertest.Options{})
		b.Tenants.Update(map[string]*tenancy.Limits{"acme": new(tenancy.NoLimits())})
		turn, held := b.Tenants.Of("acme").Publishing, make(chan bool, 1)
		b.Router.Subscribe("acme", mqtt.Subscription{Filter: "a"}, &observer{delivered: func() { held <- len(turn) == 1 }}, false)
		b.Inject(&mqtt.Message{Mountpoint: "acme", Topic: prefix + "1/a", QoS: mqtt.AtLeastOnce})
		if !<-held {
			t.Error("the message is routed outside the turn")
		}
		if synctest.Wait(); len(turn) != 0 {
			t.Error("the turn has not ended")
		}
	})
}

// limitReceivers sets max_receivers of the tenant acme.
func limitReceivers(b *brokertest.Broker, n int64) {
	l := tenancy.NoLimits()
	l.Receivers = n
	b.Tenants.Update(map[string]*tenancy.Limits{"acme": &l})
}

// banOfClient is a plugin that refuses a client identifier once it is active.
type banOfClient struct {
	broker.Plugin
	id     string
	active atomic.Bool
}

func (p *banOfClient) Hooks() hook.Plugin {
	return hook.Plugin{Admit: func(c *hook.Client) hook.Verdict {
		if p.active.Load() && c.Key.ClientID == p.id {
			return hook.Verdict{Decision: hook.Deny, Code: mqtt.Banned}
		}
		return hook.Accept
	}}
}

// TestTooManyReceivers: the publisher is refused, and a message that was acknowledged before waits with its QoS, like the later ones.
func TestTooManyReceivers(t *testing.T) {
	for _, remedy := range []string{"raise", "cancel", "ban"} {
		synctest.Test(t, func(t *testing.T) {
			ban := &banOfClient{Plugin: brokertest.Hooks("bans", nil), id: "wide"}
			b := start(t, brokertest.Options{Plugins: []broker.Plugin{ban}, Set: []string{"listener.tcp.default.mountpoint=acme", "plugins.bans=on"}})
			overdue := func() bool {
				<-time.After(10 * time.Second)
				return slices.ContainsFunc(b.Alarms.Active(), func(a alarm.Alarm) bool { return a.Name == AlarmOverdue && a.Subject == "acme" })
			}
			pub, subs := connect(b, "pub"), []*brokertest.Client{connect(b, "a"), connect(b, "b")}
			limitReceivers(b, 1)
			subs[0].Subscribe(mqtt.AtLeastOnce, "#")
			for _, topic := range []string{"wide", "narrow"} {
				if ack := send(connect(b, topic), prefix+"1/"+topic, ""); ack.Code.IsError() {
					t.Fatalf("%s: %v", topic, ack.Code)
				}
			}
			subs[1].Subscribe(mqtt.AtLeastOnce, "wide")
			if ack := send(pub, prefix+"1/wide", ""); ack.Code != mqtt.QuotaExceeded || !strings.Contains(ack.ReasonString, "max_receivers") {
				t.Errorf("with too many receivers: %+v", ack)
			}
			if !overdue() || b.Node.Schedule(name).Stats().Entries != 2 {
				t.Fatalf("%d messages wait, with the alarms %v", b.Node.Schedule(name).Stats().Entries, b.Alarms.Active())
			}
			switch remedy {
			case "ban":
				ban.active.Store(true)
			case "cancel":
				if _, err := b.Node.Schedule(name).Delete(t.Context(), "acme", func(e *spool.Entry) bool { return e.Message.Topic == "wide" }); err != nil {
					t.Fatal(err)
				}
			case "raise":
				limitReceivers(b, 2)
				for _, c := range subs {
					if m := c.Take(); m.Topic != "wide" || m.QoS != mqtt.AtLeastOnce {
						t.Errorf("got %s with QoS %d", m.Topic, m.QoS)
					}
				}
			}
			if m := subs[0].Take(); m.Topic != "narrow" || overdue() {
				t.Errorf("%s: got %s, with the alarms %v", remedy, m.Topic, b.Alarms.Active())
			}
		})
	}
}

// TestBlockedUserDelaysNoOther: messages that wait for their receivers keep their order, and those of other users of the tenant pass them.
func TestBlockedUserDelaysNoOther(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := start(t, brokertest.Options{Set: []string{"listener.tcp.default.mountpoint=acme", "check_usernames=off"}})
		user := func(name string) *brokertest.Client {
			c, _ := b.Connect(packet.Connect{Version: mqtt.V5, ClientID: name, HasUsername: true, Username: name})
			return c
		}
		kim, lou, sub := user("kim"), user("lou"), connect(b, "sub")
		limitReceivers(b, 1)
		sub.Subscribe(mqtt.AtLeastOnce, "#")
		const count = 600 // more than a page
		began := time.Now()
		send(kim, prefix+"1/wide", "")
		for i := range count {
			send(kim, prefix+"1/kim", fmt.Sprint(i))
			send(lou, prefix+"1/lou", fmt.Sprint(i))
		}
		kim.Subscribe(mqtt.AtLeastOnce, "wide")
		for i := range count {
			expect(t, sub, fmt.Sprint("lou=", i), began.Add(time.Second))
		}
		for range 10 {
			send(kim, prefix+"1/kim", "late")
			send(lou, prefix+"1/lou", "late")
			expect(t, sub, "lou=late", time.Now().Add(time.Second))
		}
		if !slices.ContainsFunc(b.Alarms.Active(), func(a alarm.Alarm) bool { return a.Name == AlarmOverdue }) {
			t.Error("the messages of others hide the alarm")
		}
		limitReceivers(b, 2)
		began = time.Now()
		expect(t, sub, "wide=", began)
		for i := range count {
			expect(t, sub, fmt.Sprint("kim=", i), began)
		}
	})
}
