package rewrite

import (
	"context"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/lunemq/lunemq/broker"
	"github.com/lunemq/lunemq/broker/brokertest"
	"github.com/lunemq/lunemq/broker/hook"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
)

func TestRewrite(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := brokertest.Start(t, brokertest.Options{Network: brokertest.Pipes(), ACL: "topic old/a\ntopic read old/#", Plugins: []broker.Plugin{Plugin()},
			Set: []string{"plugins.rewrite=on", "rewrite.r.source_topic=old/+", "rewrite.r.re=^old/(.+)$", "rewrite.r.dest_topic=new/${clientid}/$1"}})
		c, _ := b.Connect(packet.Connect{ClientID: "d"})
		c.Subscribe(0, "$share/g/old/+", "old/#") // the rule does not cover the second
		if code := c.Publish(packet.Publish{Topic: "old/b", QoS: 1}); code != mqtt.NotAuthorized {
			t.Errorf("the rule has granted a message: %s", code)
		}
		c.Publish(packet.Publish{Topic: "old/a"})
		if p := c.Take(); p.Topic != "new/d/a" {
			t.Error(p.Topic)
		}
		c.Quiet()
		wide, _ := b.Connect(packet.Connect{ClientID: "+"})
		if codes := wide.Subscribe(0, "old/a"); !codes[0].IsError() {
			t.Error("a client identifier has become a wildcard")
		}
		b.Set("rewrite.r.dest_topic=newer/$1")
		c.Send(&packet.Unsubscribe{PacketID: 9, Filters: []string{"$share/g/old/+"}})
		if ack := brokertest.Next[*packet.Unsuback](c); ack.Codes[0] != mqtt.Success {
			t.Error(ack.Codes)
		}
		c.Subscribe(0, "old/a")
		c.Publish(packet.Publish{Topic: "old/a"})
		if p := c.Take(); p.Topic != "newer/a" {
			t.Error(p.Topic)
		}
	})
}

// granting grants all requests, as a script may.
type granting struct{}

func (granting) AuthOnPublish(context.Context, *hook.Publish) (hook.Verdict, *hook.PublishResult) {
	return hook.Accept, nil
}

func (granting) AuthOnSubscribe(context.Context, *hook.Subscribe) (hook.Verdict, *hook.SubscribeResult) {
	return hook.Accept, nil
}

func (granting) OnUnsubscribe(_ context.Context, u *hook.Unsubscribe) (hook.Verdict, []string) {
	return hook.Accept, []string{"prefix/" + u.Filters[0]}
}

func TestRewrite_NoGrantSkipsIt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := brokertest.Start(t, brokertest.Options{Network: brokertest.Pipes(), Plugins: []broker.Plugin{Plugin(), brokertest.Hooks("lua", granting{})},
			Set: []string{"plugins.lua=on", "plugins.lua.priority=1", "plugins.rewrite=on", "rewrite.r.source_topic=old", "rewrite.r.dest_topic=new"}})
		c, _ := b.Connect(packet.Connect{ClientID: "d"})
		c.Subscribe(0, "old")
		c.Publish(packet.Publish{Topic: "old"})
		if p := c.Take(); p.Topic != "new" {
			t.Error(p.Topic)
		}
		c.Send(&packet.Unsubscribe{PacketID: 9, Filters: []string{"old"}})
		if ack := brokertest.Next[*packet.Unsuback](c); ack.Codes[0] != mqtt.Success {
			t.Error(ack.Codes)
		}
	})
}

func TestCheck_NamesTheOption(t *testing.T) {
	for r, want := range map[Rule]string{
		{Source: "a/#/b", Dest: "b"}:           "source_topic",
		{Source: "a", Dest: "b", Pattern: "("}: "re",
		{Source: "a", Dest: "b/$1"}:            "dest_topic",
		{Source: "a", Dest: "b/+"}:             "dest_topic",
		{Source: "a", Dest: "$SYS/b"}:          "dest_topic",
		{Source: "a", Dest: "${user}"}:         "dest_topic",
	} {
		if option, err := r.check(); err == nil || option != want {
			t.Errorf("%+v: %s: %v", r, option, err)
		}
	}
}

func TestRewrite_GrowthIsBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := brokertest.Start(t, brokertest.Options{Network: brokertest.Pipes(), Plugins: []broker.Plugin{Plugin()}, Set: []string{"max_client_id_size=2000",
			"plugins.rewrite=on", "rewrite.r.source_topic=a", "rewrite.r.re=a", "rewrite.r.dest_topic=${clientid}"}})
		c, _ := b.Connect(packet.Connect{ClientID: strings.Repeat("c", 2000)})
		if codes := c.Subscribe(0, slices.Repeat([]string{"a"}, 50)...); codes[30].IsError() || codes[49] != mqtt.QuotaExceeded {
			t.Error(codes)
		}
	})
}
