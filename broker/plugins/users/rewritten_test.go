package users

import (
	"context"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/lunemq/lunemq/broker"
	"github.com/lunemq/lunemq/broker/brokertest"
	"github.com/lunemq/lunemq/broker/hook"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/acl"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/broker/session/registry"
	"github.com/lunemq/lunemq/broker/store/memstore"
)

var sensorRole = []string{"role add role=r", "role allow role=r topic=sensors/#", "role allow role=r topic=b", "role allow role=r topic=news",
	"user add username=ann password=pw-ann roles=r", "user add username=bob password=pw-bob roles=r"}

// rewriting returns the options of a broker that calls hooks first, and can be restarted.
func rewriting(hooks any, set ...string) brokertest.Options {
	return brokertest.Options{Store: keptOpen{memstore.New()}, Plugins: []broker.Plugin{brokertest.Hooks("rewrite", hooks)},
		Set: append(set, "plugins.rewrite=on", "plugins.rewrite.priority=1")}
}

func (r *rig) annsSession() registry.Info {
	info, _ := r.Registry.Get(mqtt.SessionKey{ClientID: "ann-1"}).Info(true)
	return info
}

// leaveSession leaves ann offline with three subscriptions, a queued message and a delayed will.
func (r *rig) leaveSession() {
	p := persistent(login("ann"))
	p.Will = &packet.Will{Topic: "sensors/gone", Delay: 600}
	c, _ := r.Connect(p)
	c.Subscribe(1, "sensors/#", "b", "$share/g/sensors/x")
	c.Close()
	brokertest.Eventually(r.t, func() bool { return !r.annsSession().Left.IsZero() })
	r.Inject(&mqtt.Message{Topic: "ann/sensors/1", QoS: 1})
}

// eachPermission runs test on the session of leaveSession, permitted by a role or by the ACL file, with and without a restart.
func eachPermission(t *testing.T, test func(r *rig, revoke func(filter string))) {
	for _, x := range []struct {
		name          string
		file, restart bool
	}{{"role", false, false}, {"role after a restart", false, true}, {"ACL", true, false}, {"ACL after a restart", true, true}} {
		t.Run(x.name, func(t *testing.T) {
			o, commands := rewriting(brokertest.Prefix{}), sensorRole
			if x.file {
				o.ACL, commands = "topic sensors/#\ntopic b\n", []string{"user add username=ann password=pw-ann"}
			}
			r := start(t, o, commands...)
			if r.leaveSession(); x.restart {
				r.Stop()
				r = start(t, o, commands...)
			}
			if s := r.annsSession(); s.Will == nil || s.Queued != 1 || len(s.Subscriptions) != 3 {
				t.Fatalf("the session is %+v", s)
			}
			test(r, func(filter string) {
				if x.file {
					r.Set("acl.acl_file=" + file(t, strings.Replace(o.ACL, "topic "+filter+"\n", "", 1)))
				} else {
					r.do("role remove role=r topic=" + filter)
				}
			})
		})
	}
}

func TestRewritten_RevocationRemovesSubscriptionAndWill(t *testing.T) {
	eachPermission(t, func(r *rig, revoke func(string)) {
		revoke("sensors/#")
		r.awaitSubscriptions("ann-1", "ann/b")
		brokertest.Eventually(r.t, func() bool { s := r.annsSession(); return s.Will == nil && s.Queued == 0 })
	})
}

func TestRewritten_RechecksKeepSubscriptionAndQueue(t *testing.T) {
	eachPermission(t, func(r *rig, revoke func(string)) {
		r.says("session reauthorize username=ann client-id=ann-1", "Unchanged")
		revoke("b")
		if r.awaitSubscriptions("ann-1", "ann/sensors/#", "ann/sensors/x"); r.annsSession().Will == nil {
			r.t.Error("the will was removed")
		}
		c, _ := r.Connect(persistent(login("ann")))
		if got := c.Take().Topic; got != "ann/sensors/1" {
			r.t.Errorf("got a message of %s", got)
		}
		r.awaitSubscriptions("ann-1", "ann/sensors/#", "ann/sensors/x")
	})
}

// listHook is a hook that replaces the list of entries.
type listHook struct {
	verdict hook.Verdict
	replace func([]hook.Topic) []hook.Topic
}

func (h listHook) AuthOnSubscribe(_ context.Context, q *hook.Subscribe) (hook.Verdict, *hook.SubscribeResult) {
	return h.verdict, &hook.SubscribeResult{Topics: h.replace(slices.Clone(q.Topics))}
}

func TestRewritten_ReorderingIsNoRewrite(t *testing.T) {
	r := start(t, rewriting(listHook{hook.Accept, func(l []hook.Topic) []hook.Topic { slices.Reverse(l); return l }}), sensorRole...)
	r.connect("ann").Subscribe(0, "a", "b")
	r.says("session reauthorize username=ann client-id=ann-1", "Unchanged")
}

func TestRewritten_AddedSubscription(t *testing.T) {
	o := rewriting(brokertest.Prefix{}, "plugins.add=on", "plugins.add.priority=2")
	o.Plugins = append(o.Plugins, brokertest.Hooks("add", listHook{replace: func(l []hook.Topic) []hook.Topic {
		return append(l, hook.Topic{Filter: "news", Subscription: mqtt.Subscription{Filter: "news"}})
	}}))
	r := start(t, o, sensorRole...)
	r.may(r.connect("ann"), "sub b")
	r.says("session reauthorize username=ann client-id=ann-1", "Unchanged")
	r.awaitSubscriptions("ann-1", "ann/b", "news")
	r.do("role remove role=r topic=news")
	r.awaitSubscriptions("ann-1", "ann/b")
}

// onSubscribe is a hook that changes or refuses each entry, and passes.
type onSubscribe func(*hook.Topic)

func (f onSubscribe) AuthOnSubscribe(_ context.Context, q *hook.Subscribe) (hook.Verdict, *hook.SubscribeResult) {
	topics := slices.Clone(q.Topics)
	for i := range topics {
		if f(&topics[i]); topics[i].Code.IsError() {
			return hook.Verdict{Decision: hook.Deny}, nil
		}
	}
	return hook.Verdict{}, &hook.SubscribeResult{Topics: topics}
}

func inAcme(t *hook.Topic) { t.Filter, t.Subscription.Filter = "acme/"+t.Filter, "acme/"+t.Filter }

func TestRewritten_RefusedSubscribeEndsSubscription(t *testing.T) {
	var refuse atomic.Bool
	r := start(t, rewriting(onSubscribe(func(t *hook.Topic) {
		if inAcme(t); refuse.Load() {
			t.Code = mqtt.NotAuthorized
		}
	})), sensorRole...)
	c := r.connect("ann")
	r.may(c, "sub sensors/#", "sub b")
	refuse.Store(true)
	r.may(c, "!sub sensors/#", "!sub acme/b")
	r.awaitSubscriptions("ann-1", "acme/b")
}

func TestRewritten_RulesSeeTheRequestedQoS(t *testing.T) {
	o, with := rewriting(onSubscribe(func(t *hook.Topic) { t.Subscription.QoS = 1 })), withTokens(brokertest.Options{})
	o.Plugins, o.Set = append(o.Plugins, with.Plugins...), append(o.Set, "plugins.tokens=on", "plugins.tokens.priority=2")
	r := start(t, o)
	c, _ := r.Connect(token("ann", acl.Grants{Rules: []acl.Rule{{Filter: "qos0", Read: true, QoS: 1 << 0}}}))
	r.may(c, "sub qos0")
	r.says("session reauthorize username=ann client-id=ann-1", "Unchanged")
}

func TestRewritten_AnotherUserResumesOnlyWithTheSameFilters(t *testing.T) {
	for same, hooks := range map[bool]any{true: onSubscribe(inAcme), false: brokertest.Prefix{}} {
		r := start(t, rewriting(hooks, "session_owner=any"), sensorRole...)
		c, _ := r.Connect(persistent(login("ann")))
		r.may(c, "sub sensors/#")
		bob := persistent(login("bob"))
		bob.ClientID = "ann-1"
		if _, ack := r.Connect(bob); ack.SessionPresent != same {
			t.Errorf("%T: session present is %t", hooks, ack.SessionPresent)
		}
	}
}

func TestRewritten_DenyRuleOfTokenWithholds(t *testing.T) {
	o, with := rewriting(onSubscribe(inAcme)), withTokens(brokertest.Options{})
	o.Plugins, o.Set = append(o.Plugins, with.Plugins...), append(o.Set, "plugins.tokens=on", "plugins.tokens.priority=2")
	r := start(t, o)
	c, _ := r.Connect(token("ann", acl.Grants{Rules: []acl.Rule{{Filter: "acme/a/secret", Read: true, Deny: true}, {Filter: "a/#", Read: true},
		{Filter: "#", Read: true, Deny: true}}}))
	r.may(c, "sub a/#")
	r.Inject(&mqtt.Message{Topic: "acme/a/secret"})
	r.Inject(&mqtt.Message{Topic: "acme/a/public"})
	if got := c.Take().Topic; got != "acme/a/public" {
		t.Errorf("got %s", got)
	}
}
