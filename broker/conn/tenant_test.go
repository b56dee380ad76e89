package conn_test

import (
	"context"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lunemq/lunemq/broker"
	"github.com/lunemq/lunemq/broker/brokertest"
	"github.com/lunemq/lunemq/broker/hook"
	"github.com/lunemq/lunemq/broker/limits/tenancy"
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
