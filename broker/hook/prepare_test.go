package hook

import (
	"context"
	"testing"

	"github.com/lunemq/lunemq/broker/mqtt"
)

// suffixer appends to topics, and answers with a fixed verdict.
type suffixer struct {
	suffix  string
	verdict Verdict
}

func (s suffixer) AuthOnPublish(_ context.Context, p *Publish) (Verdict, *PublishResult) {
	return s.verdict, &PublishResult{Topic: new(p.Message.Topic + s.suffix)}
}

func (s suffixer) OnUnsubscribe(_ context.Context, u *Unsubscribe) (Verdict, []string) {
	return s.verdict, []string{u.AsSent().Filters[0] + s.suffix}
}

func TestPrepares_IsNeverSkipped(t *testing.T) {
	all := NewChain([]Plugin{{Name: "g", Hooks: suffixer{"/g", Accept}}, {Name: "p", Hooks: suffixer{suffix: "/p"}, Prepares: true}}, nil)
	for _, authz := range [][]string{nil, {"g"}, {"g", "p"}} {
		c, err := all.Restrict(Selection{Authz: authz})
		if err != nil {
			t.Fatal(err)
		}
		if _, res := c.AuthOnPublish(t.Context(), &Publish{Client: new(Client), Message: &mqtt.Message{Topic: "a"}}); *res.Topic != "a/p/g" {
			t.Errorf("%q: published to %s", authz, *res.Topic)
		}
		if got := c.OnUnsubscribe(t.Context(), &Unsubscribe{Filters: []string{"a"}}); got[0] != "a/p" {
			t.Errorf("%q: unsubscribed from %s", authz, got)
		}
	}
}

func (s suffixer) AuthOnSubscribe(context.Context, *Subscribe) (Verdict, *SubscribeResult) {
	return s.verdict, nil
}

func TestPrepares_ShieldsNothingFromTheACL(t *testing.T) {
	c := NewChain([]Plugin{{Name: "p", Hooks: suffixer{}, Prepares: true}, {Name: "acl", Hooks: suffixer{verdict: Verdict{Decision: Deny}}, Rules: true}}, nil)
	if c.GrantsByHook() {
		t.Error("the plugin counts as one that grants subscriptions")
	}
	if v := c.RulesOnPermit(new(Client), new(mqtt.Permit)); v.Decision != Deny {
		t.Error("a permit stands that the ACL refuses")
	}
}
