package core_test

import (
	"context"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lunemq/lunemq/broker"
	"github.com/lunemq/lunemq/broker/brokertest"
	"github.com/lunemq/lunemq/broker/brokertest/timetest"
	"github.com/lunemq/lunemq/broker/hook"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
)

// slowAuthorizer is a plugin that decides about a subscription at once, and answers a second later.
type slowAuthorizer struct {
	broker.Plugin
	revoked atomic.Bool
}

func (p *slowAuthorizer) Hooks() hook.Plugin {
	return hook.Plugin{Hooks: p, Blocks: func(string) bool { return true }}
}

func (p *slowAuthorizer) AuthOnSubscribe(context.Context, *hook.Subscribe) (hook.Verdict, *hook.SubscribeResult) {
	defer timetest.Sleep(time.Second)
	if p.revoked.Load() {
		return hook.Verdict{Decision: hook.Deny}, nil
	}
	return hook.Accept, nil
}

// TestReauthorize_SubscribeInProgress: a grant that was decided before the command does not outlast it.
func TestReauthorize_SubscribeInProgress(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := &slowAuthorizer{Plugin: brokertest.Hooks("slow", nil)}
		b := brokertest.Start(t, brokertest.Options{Network: brokertest.Pipes(), Plugins: []broker.Plugin{p}, Set: []string{"plugins.slow=on", "plugins.slow.priority=1"}})
		c, _ := b.Connect(packet.Connect{ClientID: "c"})
		c.Send(&packet.Subscribe{PacketID: 1, Topics: []packet.TopicFilter{{Filter: "t"}}})
		synctest.Wait()
		p.revoked.Store(true)
		if got := b.Admin("session reauthorize username=u client-id=c"); !strings.Contains(got, "Done") {
			t.Errorf("got %q", got)
		}
		if codes := brokertest.Next[*packet.Suback](c).Codes; codes[0] != mqtt.Success || b.Router.Subscriptions() != 0 {
			t.Errorf("got %v, and %d subscriptions are left", codes, b.Router.Subscriptions())
		}
	})
}
