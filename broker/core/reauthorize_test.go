package core_test

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lunemq/lunemq/broker"
	"github.com/lunemq/lunemq/broker/brokertest"
	"github.com/lunemq/lunemq/broker/brokertest/timetest"
	"github.com/lunemq/lunemq/broker/hook"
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

func startSlowAuthorizer(t *testing.T) (*brokertest.Broker, *slowAuthorizer) {
	p := &slowAuthorizer{Plugin: brokertest.Hooks("slow", nil)}
	rules := filepath.Join(t.TempDir(), "acl")
	if err := os.WriteFile(rules, []byte("topic write #\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	return brokertest.Start(t, brokertest.Options{Network: brokertest.Pipes(), Plugins: []broker.Plugin{p},
		Set: []string{"plugins.slow=on", "plugins.slow.priority=1", "acl.acl_file=" + rules}}), p
}

func (p *slowAuthorizer) revoke(t *testing.T, b *brokertest.Broker, want string) {
	t.Helper()
	synctest.Wait()
	p.revoked.Store(true)
	if got := b.Admin("session reauthorize username= client-id=c"); !strings.Contains(got, want) {
		t.Errorf("got %q", got)
	}
}

// TestReauthorize_SubscriptionInProgress: a grant that was decided before the command does not outlast it.
func TestReauthorize_SubscriptionInProgress(t *testing.T) {
	for name, subscribe := range map[string]func(*brokertest.Broker, *brokertest.Client){
		"SUBSCRIBE": func(_ *brokertest.Broker, c *brokertest.Client) { c.Subscribe(1, "t") },
		"command":   func(b *brokertest.Broker, _ *brokertest.Client) { b.Admin("session subscribe client-id=c topic=t") },
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				b, p := startSlowAuthorizer(t)
				c, _ := b.Connect(packet.Connect{ClientID: "c"})
				var subscribing sync.WaitGroup
				subscribing.Go(func() { subscribe(b, c) })
				p.revoke(t, b, "Unchanged")
				timetest.Sleep(time.Second + time.Millisecond)
				subscribing.Wait()
				publisher, _ := b.Connect(packet.Connect{ClientID: "p"})
				publisher.Publish(packet.Publish{Topic: "t", QoS: 1})
				timetest.Sleep(2 * time.Second)
				if c.Quiet(); b.Router.Subscriptions() != 0 {
					t.Error("the subscription is left")
				}
			})
		})
	}
}

// TestReauthorize_ForgottenSubscription: the messages of an ended subscription are not sent, even if the session had no room to remember it.
func TestReauthorize_ForgottenSubscription(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, p := startSlowAuthorizer(t)
		c, _ := b.Connect(packet.Connect{ClientID: "c", ReceiveMaximum: 1})
		filters := []string{strings.Repeat("x", 4100)}
		c.Subscribe(1, filters...)
		publisher, _ := b.Connect(packet.Connect{ClientID: "p"})
		for _, topic := range append(filters, filters...) {
			publisher.Publish(packet.Publish{Topic: topic, QoS: 1})
		}
		first := brokertest.Next[*packet.Publish](c)
		c.Send(&packet.Unsubscribe{PacketID: 1, Filters: filters})
		brokertest.Next[*packet.Unsuback](c)
		p.revoke(t, b, "Unchanged")
		c.Send(&packet.Puback{PacketID: first.PacketID})
		c.Quiet()
	})
}

// slowLogin is a plugin that takes a second for a login, and keeps rules from it.
type slowLogin struct{ broker.Plugin }

func (p slowLogin) Hooks() hook.Plugin {
	return hook.Plugin{Hooks: p, Blocks: func(string) bool { return true }, Forget: func(*hook.Client) bool { return true }}
}

func (slowLogin) AuthOnRegister(context.Context, *hook.Register) (hook.Verdict, *hook.RegisterResult) {
	timetest.Sleep(time.Second)
	return hook.Accept, nil
}

// TestReauthorize_LoginInProgress: its rules may be from before the command, so the client must log in again.
func TestReauthorize_LoginInProgress(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := brokertest.Start(t, brokertest.Options{Network: brokertest.Pipes(), Plugins: []broker.Plugin{slowLogin{brokertest.Hooks("slow", nil)}},
			Set: []string{"plugins.slow=on", "plugins.slow.priority=1", "allow_anonymous=off"}})
		time.AfterFunc(time.Millisecond, func() { b.Admin("session reauthorize username= client-id=c") })
		for _, outdated := range []bool{true, false} {
			if _, ack := b.TryConnect(packet.Connect{ClientID: "c"}); (ack == nil) != outdated {
				t.Errorf("outdated %t: got %v", outdated, ack)
			}
		}
	})
}
