package conn_test

import (
	"context"
	"net/netip"
	"slices"
	"strconv"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lunemq/lunemq/broker"
	"github.com/lunemq/lunemq/broker/brokertest"
	"github.com/lunemq/lunemq/broker/brokertest/timetest"
	"github.com/lunemq/lunemq/broker/conn"
	"github.com/lunemq/lunemq/broker/hook"
	"github.com/lunemq/lunemq/broker/limits/backoff"
	"github.com/lunemq/lunemq/broker/limits/pressure"
	"github.com/lunemq/lunemq/broker/limits/tenancy"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
)

// costlyRules stands for rules that take time.
type costlyRules struct{ decide func() }

func (r *costlyRules) AuthOnSubscribe(context.Context, *hook.Subscribe) (hook.Verdict, *hook.SubscribeResult) {
	r.decide()
	return hook.Verdict{}, nil
}

func TestTenant_CostlyRulesYield(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const cost = 2 * time.Millisecond
		rules := &costlyRules{func() { <-time.After(cost) }}
		b := brokertest.Start(t, brokertest.Options{Network: brokertest.Pipes(), Plugins: []broker.Plugin{brokertest.Hooks("costly", rules)},
			Set: []string{"plugins.costly=on", "plugins.costly.priority=1", "listener.tcp.default.mountpoint=acme"}})
		c, _ := b.Connect(packet.Connect{ClientID: "c", CleanStart: true})
		b.Tenants.Update(map[string]*tenancy.Limits{"acme": new(tenancy.NoLimits())})
		var series []packet.Packet
		for id := range uint16(10) {
			series = append(series, &packet.Subscribe{PacketID: 1 + id, Topics: []packet.TopicFilter{{Filter: "t"}}})
		}
		c.Send(series...)
		for i := range series {
			began := time.Now()
			if brokertest.Next[*packet.Suback](c); time.Since(began) != cost {
				t.Fatalf("packet %d: the batch took %v", i, time.Since(began))
			}
		}
		rules.decide = func() {
			if len(b.Tenants.Of("acme").Processors) == 0 {
				t.Error("many filters are authorized outside the tenant's turn")
			}
		}
		c.Subscribe(0, slices.Repeat([]string{"t"}, 100)...)
	})
}

// withTenant starts a broker whose clients belong to the tenant acme.
func withTenant(t *testing.T, o brokertest.Options) *brokertest.Broker {
	o.Network, o.Set = brokertest.Pipes(), append(o.Set, "listener.tcp.default.mountpoint=acme")
	b := brokertest.Start(t, o)
	b.Tenants.Update(map[string]*tenancy.Limits{"acme": new(tenancy.NoLimits())})
	return b
}

// occupy keeps a queue busy for a time.
func occupy(q *tenancy.Queue, d time.Duration) { q.Go(func() { timetest.Sleep(d) }) }

func TestTenant_OwnGoroutinesForResultsAndTimers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := withTenant(t, brokertest.Options{})
		acme := b.Tenants.Of("acme")
		c, _ := b.Connect(packet.Connect{ClientID: "c", HasSessionExpiry: true, SessionExpiry: 1})
		began := time.Now()
		occupy(&acme.Results, time.Second)
		if c.Subscribe(1, "t"); time.Since(began) < time.Second {
			t.Error("the goroutine of the store has sent the SUBACK")
		}
		occupy(&acme.Timers, 3*time.Second)
		c.Close()
		for _, want := range []int{1, 0} {
			if <-time.After(2 * time.Second); b.Registry.Len() != want {
				t.Errorf("%d sessions, want %d", b.Registry.Len(), want)
			}
		}
	})
}

func TestTenant_ManyProperties(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, _ := withTenant(t, brokertest.Options{}).Connect(packet.Connect{ClientID: "c", CleanStart: true})
		for _, n := range []int{1000, 1001} {
			props := packet.MessageProperties{UserProperties: make([]mqtt.UserProperty, n)}
			c.Send(&packet.Publish{Topic: "t", QoS: 1, PacketID: 1, Properties: props.Append(nil)})
			if code := brokertest.Next[*packet.Puback](c).Code; (code == mqtt.QuotaExceeded) != (n > 1000) {
				t.Errorf("%d properties: %v", n, code)
			}
		}
	})
}

func TestTenant_FailedLoginsDelayNoOther(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := withTenant(t, brokertest.Options{})
		login := func(mountpoint string) conn.LoginAttempt {
			return b.Server.BeginLogin(time.Now(), backoff.Login{From: netip.MustParseAddr("192.0.2.1"), Mountpoint: mountpoint, Username: "u"})
		}
		for range 50 {
			login("acme").End(&hook.Verdict{Decision: hook.Deny}, nil)
		}
		for _, mountpoint := range []string{"", "acme"} {
			began := time.Now()
			if login(mountpoint).Wait(func() bool { return false }); (time.Since(began) > 0) != (mountpoint == "acme") {
				t.Errorf("a login in %q waits for %v", mountpoint, time.Since(began))
			}
		}
	})
}

func TestTenant_ConnectionMemory(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := withTenant(t, brokertest.Options{Pressure: pressure.NewFixed(0, 1<<20)})
		accepted := 0
		for ; accepted < 500; accepted++ {
			if _, ack := b.TryConnect(packet.Connect{ClientID: strconv.Itoa(accepted), CleanStart: true}); ack == nil {
				break
			}
		}
		if accepted < 100 || accepted > 200 {
			t.Errorf("%d connections fit into 1 MB", accepted)
		}
		b.Connect(packet.Connect{ClientID: "0", CleanStart: true}) // a takeover needs no room
		b.Registry.DisconnectAll(time.Now(), mqtt.AdministrativeAction)
		if <-time.After(time.Minute); b.Registry.Ledger.TenantMemory().Used() != 0 {
			t.Errorf("still charged: %v", b.Registry.Ledger.TenantMemory().Charges())
		}
	})
}
