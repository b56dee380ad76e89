package lualib

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	lua "github.com/yuin/gopher-lua"

	"github.com/lunemq/lunemq/broker/hook"
	"github.com/lunemq/lunemq/broker/hook/schema"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/broker/mqtt/topic"
	"github.com/lunemq/lunemq/scripting/lua/authcache"
	"github.com/lunemq/lunemq/scripting/lua/luaconv"
)

var cacheClient = []Param{{"mountpoint", "string", "the client's mountpoint"}, {"client_id", "string", "its client identifier"}}

var authCacheModule = Module{
	Name: "auth_cache", Doc: "Caches a client's ACL rules, so that its publishes and subscriptions are authorized without calling Lua.",
	Functions: []Function{
		{Name: "insert", Params: append(slices.Clone(cacheClient), Param{"username", "string?", "its user name"},
			Param{"publish_acl", "table?", "array of rules; nil = nothing is allowed"}, Param{"subscribe_acl", "table?", "array of rules; nil = nothing is allowed"}),
			Returns: "boolean", Doc: "Sets the rules of a client that is about to connect; called by auth_on_register they are valid for that connection only. A rule has pattern, max_qos, max_payload_size, allowed_retain and modifiers."},
		{Name: "match_publish", Params: append(slices.Clone(cacheClient), Param{"topic", "string", ""}, Param{"qos", "integer", "0 to 2"}, Param{"payload", "string", ""}, Param{"retain", "boolean", ""}),
			Returns: "boolean|table", Doc: "Returns the decision of the rules about a message: true, false or modifiers."},
		{Name: "match_subscribe", Params: append(slices.Clone(cacheClient), Param{"topic", "string", "a topic filter"}, Param{"qos", "integer", "0 to 2"}),
			Returns: "boolean|table", Doc: "Returns the decision of the rules about a subscription: true, false or topics."},
	},
	open: func(b *binding) map[string]lua.LGFunction {
		return map[string]lua.LGFunction{"insert": b.cacheInsert, "match_publish": b.cachePublish, "match_subscribe": b.cacheSubscribe}
	},
}

// clientKey is the context key for the client of a call.
type clientKey struct{}

// WithClient adds the connection that a call may admit to the context. Rules that the call inserts
// into auth_cache are valid for this connection only.
func WithClient(ctx context.Context, c *hook.Client) context.Context {
	return context.WithValue(ctx, clientKey{}, c)
}

// client returns the connection that the current call may admit, or nil in calls of other hooks.
func (b *binding) client() *hook.Client {
	c, _ := b.state.Value(clientKey{}).(*hook.Client)
	return c
}

func cacheKey(L *lua.LState) mqtt.SessionKey {
	return mqtt.SessionKey{Mountpoint: strings.Clone(text(L, 1)), ClientID: strings.Clone(text(L, 2))}
}

func (b *binding) cacheInsert(L *lua.LState) int {
	rules := func(i int, what string, parse func(*rule, lua.LValue)) (list []authcache.Rule) {
		t, ok := L.Get(i).(*lua.LTable)
		if !ok {
			return nil
		}
		n := t.Len()
		b.state.Spend(L, n)
		b.state.Charge(L, n*costEntry)
		for k := 1; k <= n; k++ {
			list = append(list, b.rule(L, fmt.Sprintf("auth_cache.insert: %s: rule %d", what, k), t.RawGetInt(k), parse))
		}
		return list
	}
	publish := rules(4, "publish_acl", (*rule).publishModifiers)
	subscribe := rules(5, "subscribe_acl", (*rule).subscribeModifiers)
	// An error, because a script that ignored the result false would admit the client without its rules.
	if err := b.Cache.Insert(b.client(), cacheKey(L), strings.Clone(text(L, 3)), publish, subscribe); err != nil {
		L.RaiseError("auth_cache.insert: no memory for the rules: %s (see ledger show pool=script_auth_cache); use fewer rules, or raise memory_limit", err.Error())
	}
	L.Push(lua.LTrue)
	return 1
}

// rule is a rule that is being read. err is the first error.
type rule struct {
	authcache.Rule
	err error
}

// rule reads one rule. A rule with an invalid pattern is logged and matches nothing. An unknown key
// is logged and ignored.
func (b *binding) rule(L *lua.LState, what string, v lua.LValue, modifiers func(*rule, lua.LValue)) authcache.Rule {
	t, ok := v.(*lua.LTable)
	if !ok {
		L.RaiseError("%s: want a table, got a %s", what, v.Type().String())
	}
	r := rule{MaxQoS: 2, MaxPayload: authcache.MaxPayload}
	t.ForEach(func(k, v lua.LValue) {
		switch k {
		case lua.LString("pattern"):
			r.pattern(b, what, v)
		case lua.LString("max_qos"):
			r.MaxQoS = mqtt.QoS(r.integer("max_qos", v, 2))
		case lua.LString("max_payload_size"):
			r.MaxPayload = r.integer("max_payload_size", v, authcache.MaxPayload)
		case lua.LString("allowed_retain"):
			allowed, ok := v.(lua.LBool)
			if !ok {
				r.fail(fmt.Errorf("allowed_retain: want true or false, got a %s", v.Type().String()))
			}
			r.NoRetain = !bool(allowed)
		case lua.LString("modifiers"):
			modifiers(&r, v)
		default:
			b.log().Warn("an ACL rule has an unknown key, which is ignored", "key", clip(k.String()), "rule", what)
		}
	})
	if r.err != nil {
		L.RaiseError("%s: %s", what, r.err.Error())
	}
	b.state.Charge(L, len(r.Pattern)+costString)
	return r.Rule
}

func (r *rule) fail(err error) {
	if r.err == nil {
		r.err = err
	}
}

func (r *rule) pattern(b *binding, what string, v lua.LValue) {
	s, ok := v.(lua.LString)
	err := errors.New("it is not a string")
	if ok {
		err = topic.ValidateFilter(string(s), 1<<16)
	}
	if err != nil {
		b.log().Error("an ACL rule has an invalid pattern and allows nothing", "rule", what, "pattern", clip(v.String()), "err", err)
		return
	}
	r.Pattern = strings.Clone(string(s))
}

func (r *rule) integer(name string, v lua.LValue, limit int) int {
	n, ok := v.(lua.LNumber)
	if !ok || n != lua.LNumber(int(n)) || n < 0 || int(n) > limit {
		r.fail(fmt.Errorf("%s: want a whole number from 0 to %d, got %s", name, limit, clip(v.String())))
		return 0
	}
	return int(n)
}

// modifiers reads a table of modifiers without reference to a particular message or subscription.
func modifiers(t *lua.LTable, hookName string) (schema.Answer, error) {
	v := schema.Values{}
	v.OnPublish(&hook.Publish{Client: &hook.Client{}, Message: &mqtt.Message{}})
	err := luaconv.ReadModifiers(&v, schema.Hooks[hookName], t)
	return v.Answer, err
}

// publishModifiers reads the modifiers of a rule. Properties are merged with those of each message
// later.
func (r *rule) publishModifiers(v lua.LValue) {
	t, ok := v.(*lua.LTable)
	if !ok {
		r.fail(fmt.Errorf("modifiers: want a table, got a %s", v.Type().String()))
		return
	}
	a, err := modifiers(t, "auth_on_publish_m5")
	if err != nil {
		r.fail(err)
		return
	}
	out := a.Publish
	r.ModifyBytes = length(out.Topic) + length(out.Mountpoint) + length(out.Payload) + 2*length(out.Properties)
	if out.Properties == nil {
		r.Modify = func(*mqtt.Message) *hook.PublishResult { return out }
		return
	}
	given, err := packet.DecodeProperties(*out.Properties)
	if err != nil {
		r.fail(err)
		return
	}
	r.Modify = func(m *mqtt.Message) *hook.PublishResult {
		mine := *out
		mine.Properties = new(schema.MergeProperties(m.Properties, given))
		return &mine
	}
}

// length returns the length of a modifier, 0 if it is absent.
func length[T string | []byte](modifier *T) int {
	if modifier == nil {
		return 0
	}
	return len(*modifier)
}

func (r *rule) subscribeModifiers(v lua.LValue) {
	t, ok := v.(*lua.LTable)
	if !ok || t.Len() == 0 {
		r.fail(errors.New("modifiers: want an array of {topic, qos}"))
		return
	}
	a, err := modifiers(t, "auth_on_subscribe")
	if err != nil {
		r.fail(err)
		return
	}
	r.Topics = a.Subscribe.Topics
}

func (b *binding) cachePublish(L *lua.LState) int {
	b.state.Charge(L, len(text(L, 5)))
	m := &mqtt.Message{Topic: text(L, 3), QoS: mqtt.QoS(L.Get(4).(lua.LNumber)), Payload: []byte(text(L, 5)),
		Retain: lua.LVAsBool(L.Get(6))}
	r, _ := b.Cache.Publish(cacheKey(L), nil, m)
	switch {
	case r == nil || r.Modify == nil:
		L.Push(lua.LBool(r != nil))
	default:
		L.Push(luaconv.NewArgs(b.state, b.Secrets).PublishModifiers(r.Modify(m)))
	}
	return 1
}

func (b *binding) cacheSubscribe(L *lua.LState) int {
	r, _ := b.Cache.Subscribe(cacheKey(L), nil, text(L, 3), mqtt.QoS(L.Get(4).(lua.LNumber)))
	if r == nil || r.Topics == nil {
		L.Push(lua.LBool(r != nil))
		return 1
	}
	var topics []any
	for _, t := range r.Topics {
		qos := int(t.Subscription.QoS)
		if t.Code.IsError() {
			qos = int(t.Code)
		}
		topics = append(topics, []any{t.Filter, qos})
	}
	L.Push(ToLua(L, b.state, topics))
	return 1
}
