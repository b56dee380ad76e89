package tenant_test

import (
	"context"
	"strconv"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lunemq/lunemq/broker"
	"github.com/lunemq/lunemq/broker/brokertest"
	"github.com/lunemq/lunemq/broker/brokertest/timetest"
	"github.com/lunemq/lunemq/broker/hook"
	"github.com/lunemq/lunemq/broker/limits/pressure"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/broker/plugins/tenant"
)

// slowHook is a plugin whose on_unsubscribe returns when the channel is closed.
type slowHook chan struct{}

func (slowHook) Name() string                              { return "slow" }
func (slowHook) Start(context.Context, *broker.Host) error { return nil }
func (slowHook) Stop(context.Context) error                { return nil }
func (h slowHook) Hooks() hook.Plugin {
	return hook.Plugin{Name: "slow", Hooks: h, Blocks: func(string) bool { return true }}
}

func (h slowHook) OnUnsubscribe(context.Context, *hook.Unsubscribe) (hook.Verdict, []string) {
	<-h
	return hook.Verdict{}, nil
}

// TestTakeovers_BehindSlowHook: each connection stays in memory until the first one's hook has returned, so it is charged until then.
func TestTakeovers_BehindSlowHook(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		slow := make(slowHook)
		b := brokertest.Start(t, brokertest.Options{Network: brokertest.Pipes(), Plugins: []broker.Plugin{tenant.Plugin(), slow},
			Pressure: pressure.NewFixed(0, 4<<20), Set: []string{"listener.tcp.default.mountpoint=acme", "plugins.slow=on"}})
		says(t, b, "tenant add mountpoint=acme", "Done")
		c, _ := b.Connect(clean("c"))
		c.Send(&packet.Unsubscribe{PacketID: 1, Filters: []string{"t"}})
		takeovers := func() (n int) {
			for ; n < 200; n++ {
				synctest.Wait()
				if _, ack := b.TryConnect(clean("c")); ack == nil || ack.Code.IsError() {
					break
				}
			}
			return n
		}
		if n := takeovers(); n < 10 || n > 100 {
			t.Errorf("%d takeovers during the hook", n)
		}
		close(slow)
		if n := takeovers(); n != 200 {
			t.Errorf("%d takeovers afterwards", n)
		}
	})
}

// TestTakeovers_OfConnectionsThatLinger: replaced connections whose clients do not read are not closed at once, and must not add up.
func TestTakeovers_OfConnectionsThatLinger(t *testing.T) {
	simulate(t, "max_connections=1", func(t *testing.T, b *brokertest.Broker) {
		for range 2 {
			n := 0
			for ; n < 200; n++ {
				if _, ack := b.TryConnect(clean("c")); ack == nil || ack.Code.IsError() {
					break
				}
				synctest.Wait()
			}
			if n < 10 || n > 50 {
				t.Errorf("%d takeovers", n)
			}
			timetest.Sleep(time.Minute)
			if n := b.Tenants.Of("acme").Lingering.Load(); n != 0 {
				t.Errorf("%d connections are still counted", n)
			}
		}
	})
}

func TestTakeovers_OfAllClientsAtOnce(t *testing.T) {
	simulate(t, "max_connections=100", func(t *testing.T, b *brokertest.Broker) {
		for i := range 200 { // none of the old connections reads
			if _, ack := b.TryConnect(clean(strconv.Itoa(i % 100))); ack == nil || ack.Code.IsError() {
				t.Fatalf("connection %d: %+v", i, ack)
			}
		}
	})
}
