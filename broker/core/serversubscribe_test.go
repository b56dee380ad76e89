package core_test

import (
	"context"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lunemq/lunemq/broker"
	"github.com/lunemq/lunemq/broker/brokertest"
	"github.com/lunemq/lunemq/broker/hook"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
)

func takeTopic(t *testing.T, c *brokertest.Client, want string) {
	t.Helper()
	if p := c.Take(); p.Topic != want {
		t.Errorf("got %s, want %s", p.Topic, want)
	}
}

func TestAutoSubscribe(t *testing.T) {
	for _, clean := range []bool{true, false} {
		synctest.Test(t, func(t *testing.T) {
			b := brokertest.Start(t, brokertest.Options{Network: brokertest.Pipes(), ACL: "topic cmd/#\ntopic write #", Set: []string{
				"auto_subscribe.a=cmd/${clientid}/+", "auto_subscribe.a.qos=1", "auto_subscribe.b=secret",
				"auto_subscribe.c=cmd/all", "auto_subscribe.c.mountpoint=acme"}})
			pub, _ := b.Connect(packet.Connect{ClientID: "+", CleanStart: true})
			pub.Publish(packet.Publish{Topic: "cmd/d/old", Payload: []byte("x"), QoS: 1, Retain: true})
			login := packet.Connect{Version: mqtt.V311, ClientID: "d", CleanStart: clean}
			c, _ := b.Connect(login)
			takeTopic(t, c, "cmd/d/old")
			for _, name := range []string{"secret", "cmd/all", "cmd/e/new", "cmd/d/new"} {
				pub.Publish(packet.Publish{Topic: name, QoS: 1})
			}
			takeTopic(t, c, "cmd/d/new")
			pub.Quiet()
			c.Quiet()
			c.Close()
			c, _ = b.Connect(login)
			if clean {
				takeTopic(t, c, "cmd/d/old")
			}
			c.Silent(time.Second)
			b.Balanced()
		})
	}
}

// TestAutoSubscribe_KeepsTheClientsOwn: a client that resumes its session does not repeat its SUBSCRIBE.
func TestAutoSubscribe_KeepsTheClientsOwn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := brokertest.Start(t, brokertest.Options{Network: brokertest.Pipes(), Set: []string{"auto_subscribe.a=cmd"}})
		login := packet.Connect{Version: mqtt.V311, ClientID: "d"}
		c, _ := b.Connect(login)
		c.Subscribe(mqtt.AtLeastOnce, "cmd")
		c.Close()
		c, _ = b.Connect(login)
		c.Close()
		synctest.Wait()
		b.Inject(&mqtt.Message{Topic: "cmd", QoS: mqtt.AtLeastOnce})
		c, _ = b.Connect(login)
		if m := c.Take(); m.QoS != mqtt.AtLeastOnce {
			t.Errorf("got %+v", m)
		}
	})
}

// subscribingHook subscribes each client, and cannot authorize that for the client "unlucky".
type subscribingHook struct{}

func (subscribingHook) AuthOnRegister(context.Context, *hook.Register) (hook.Verdict, *hook.RegisterResult) {
	return hook.Accept, &hook.RegisterResult{Subscriptions: []hook.Topic{{Filter: "to/${clientid}"}}}
}

func (subscribingHook) AuthOnSubscribe(_ context.Context, q *hook.Subscribe) (hook.Verdict, *hook.SubscribeResult) {
	if q.Client.Key.ClientID == "unlucky" {
		return hook.Verdict{Decision: hook.Deny, Outage: hook.PluginOutage}, nil
	}
	return hook.Accept, nil
}

func TestAutoSubscribe_ByHook(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := brokertest.Start(t, brokertest.Options{Network: brokertest.Pipes(), ACL: "topic write #",
			Plugins: []broker.Plugin{brokertest.Hooks("h", subscribingHook{})}, Set: []string{"plugins.h=on", "plugins.h.priority=1", "allow_anonymous=off"}})
		c, _ := b.Connect(packet.Connect{ClientID: "d"})
		c.Publish(packet.Publish{Topic: "to/d"})
		takeTopic(t, c, "to/d")
		if _, ack := b.TryConnect(packet.Connect{ClientID: "unlucky"}); ack != nil {
			t.Errorf("connected without its subscription: %+v", ack)
		}
	})
}

// TestRefusedConnect_KeepsSession: a client that asks for a shorter expiry gets it only if it is accepted.
func TestRefusedConnect_KeepsSession(t *testing.T) {
	for name, refused := range map[string]packet.Connect{
		"no automatic subscription": {ClientID: "unlucky"},
		"CONNACK is too large":      {ClientID: "unlucky", MaximumPacketSize: 4},
		"clean start":               {ClientID: "unlucky", MaximumPacketSize: 4, CleanStart: true},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				b := brokertest.Start(t, brokertest.Options{Network: brokertest.Pipes(), Plugins: []broker.Plugin{brokertest.Hooks("h", subscribingHook{})}})
				persistent := packet.Connect{ClientID: "unlucky", HasSessionExpiry: true, SessionExpiry: 100}
				c, _ := b.Connect(persistent)
				c.Subscribe(mqtt.AtLeastOnce, "a")
				c.Close()
				synctest.Wait()
				pub, _ := b.Connect(packet.Connect{ClientID: "pub"})
				pub.Publish(packet.Publish{Topic: "a", QoS: 1})
				b.Set("plugins.h=on", "plugins.h.priority=1", "allow_anonymous=off")
				if _, ack := b.TryConnect(refused); ack != nil && !ack.Code.IsError() {
					t.Fatalf("got %+v", ack)
				}
				synctest.Wait()
				b.Set("plugins.h=off", "allow_anonymous=on", "auto_subscribe.a=b")
				c, _ = b.Connect(packet.Connect{ClientID: "unlucky"})
				takeTopic(t, c, "a")
				c.Close()
				synctest.Wait()
				if _, ack := b.Connect(persistent); ack.SessionPresent {
					t.Error("the session has outlived a connection without expiry")
				}
			})
		})
	}
}

func TestSessionSubscribe(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := brokertest.Start(t, brokertest.Options{Network: brokertest.Pipes(), ACL: "topic a/#", Set: []string{"max_subscriptions_per_client=2"}})
		run := func(args, want string) {
			t.Helper()
			if got := b.Admin("session subscribe " + args); !strings.Contains(got, want) {
				t.Errorf("%s: %s", args, got)
			}
		}
		login := packet.Connect{Version: mqtt.V311, ClientID: "d"}
		c, _ := b.Connect(login)
		c.Publish(packet.Publish{Topic: "a/1", Payload: []byte("x"), QoS: 1, Retain: true})
		run("client-id=d topic=a/1", "Done")
		takeTopic(t, c, "a/1")
		c.Quiet()
		c.Close()
		synctest.Wait()
		run("client-id=d topic=b", "refused")
		run("client-id=d topic=a/#/b", "refused")
		run("client-id=e topic=a/2", "not found")
		run("client-id=d topic=a/2", "Done")
		run("client-id=d topic=a/3", "max_subscriptions_per_client")
		b.Inject(&mqtt.Message{Topic: "a/2", QoS: 1})
		c, _ = b.Connect(login)
		takeTopic(t, c, "a/2")
	})
}
