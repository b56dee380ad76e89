package lualib

import (
	"slices"
	"strings"
	"time"

	lua "github.com/yuin/gopher-lua"

	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/topic"
)

var apiClient = Param{"subscriber_id", "table", "mountpoint and client_id"}

var apiModule = Module{
	Name: "vmq_api", Doc: "Controls the broker. Also available as lunemq. In the hook of a client with a mountpoint, and in timers that it starts, that mountpoint is the default.",
	Functions: []Function{
		{Name: "disconnect_by_subscriber_id", Params: []Param{apiClient, {"options", "table?", "do_cleanup = true also deletes the session"}}, Returns: "string",
			Doc: `Disconnects a client of this machine; lunemq-admin session disconnect also reaches the others. Returns "ok" or "not_found".`},
		{Name: "reauthorize_subscriptions", Params: []Param{{"username", "string?", "arguments passed to auth_on_subscribe"}, apiClient, {"options", "table?", "not used"}}, Returns: "string",
			Doc: `Authorizes each subscription of a client of this machine again in the background, removes those that are refused, and returns "ok". If the client has rules in auth_cache, they decide: insert the new ones first. While a hook fails, the client's messages are held back.`},
		{Name: "publish", Params: []Param{{"message", "table", "topic and payload; qos, retain, mountpoint and properties as in modifiers"}}, Returns: "boolean",
			Doc: "Publishes a message without calling hooks. Returns false if it was not published: because it exceeds max_message_size, max_packet_size or topic_max_depth, because its tenant has too many commits in progress for a message of QoS 1 or 2, or because that could cause an endless loop: the hook on_offline_message, on_deliver or on_message_acked was called for a message that followed in the same way from another one."},
		{Name: "ban", Params: []Param{{"ban", "table", "one of client_id, username, network and certificate; optionally mountpoint, duration in seconds and reason"}}, Returns: "boolean",
			Doc: "Bans clients and disconnects them: on this node at once, and on all others as soon as the ban is stored. Returns true, or false and a message."},
		{Name: "unban", Params: []Param{{"ban", "table", "one of client_id, username, network and certificate; optionally mountpoint"}}, Returns: "boolean",
			Doc: "Lifts a ban on all nodes, without waiting for that. Returns true, or false and a message."},
		{Name: "subscriptions", Params: []Param{apiClient}, Returns: "table|boolean",
			Doc: "Returns what a client is subscribed to as an array of {topic, qos}, or false if there is no such client."},
	},
	open: func(b *binding) map[string]lua.LGFunction {
		guarded := func(f lua.LGFunction) lua.LGFunction {
			return func(L *lua.LState) int {
				if b.Broker == nil {
					L.RaiseError("vmq_api: not available without a running broker")
				}
				return f(L)
			}
		}
		return map[string]lua.LGFunction{
			"disconnect_by_subscriber_id": guarded(b.apiDisconnect), "reauthorize_subscriptions": guarded(b.apiReauthorize),
			"ban": guarded(b.apiBan), "unban": guarded(b.apiUnban),
			"publish": guarded(b.apiPublish), "subscriptions": guarded(b.apiSubscriptions),
		}
	},
}

// apiKey reads a subscriber_id from argument i.
func (b *binding) apiKey(L *lua.LState, i int, what string) mqtt.SessionKey {
	t := L.Get(i).(*lua.LTable)
	b.state.Complete(L, t)
	id, ok := t.RawGetString("client_id").(lua.LString)
	if !ok || id == "" {
		L.RaiseError("%s: client_id is missing or not a string", what)
	}
	mountpoint := t.RawGetString("mountpoint")
	if mountpoint == lua.LNil {
		mountpoint = lua.LString(b.mountpoint())
	} else if mountpoint.Type() != lua.LTString {
		L.RaiseError("%s: mountpoint is not a string", what)
	}
	b.state.Charge(L, len(lua.LVAsString(mountpoint))+len(id))
	return mqtt.SessionKey{Mountpoint: strings.Clone(lua.LVAsString(mountpoint)), ClientID: strings.Clone(string(id))}
}

func (b *binding) apiDisconnect(L *lua.LState) int {
	key := b.apiKey(L, 1, "vmq_api.disconnect_by_subscriber_id")
	cleanup := false
	if t, ok := L.Get(2).(*lua.LTable); ok {
		cleanup = lua.LVAsBool(t.RawGetString("do_cleanup"))
	}
	b.state.Spend(L, 100)
	answer := "not_found"
	if b.Broker.Disconnect(key, cleanup) {
		answer = "ok"
	}
	L.Push(lua.LString(answer))
	return 1
}

func (b *binding) apiReauthorize(L *lua.LState) int {
	key := b.apiKey(L, 2, "vmq_api.reauthorize_subscriptions")
	b.state.Spend(L, 100)
	b.state.Hold(L, len(text(L, 1)))
	if b.mayReauthorize() {
		b.Broker.Reauthorize(strings.Clone(text(L, 1)), key)
	}
	L.Push(lua.LString("ok"))
	return 1
}

// apiPublish publishes a message. Its table has the form of modifiers.
func (b *binding) apiPublish(L *lua.LState) int {
	t := L.Get(1).(*lua.LTable)
	b.state.Complete(L, t)
	b.chargeMessage(L, t, 0)
	checkMessage(L, t)
	a, err := modifiers(t, "auth_on_publish_m5")
	if err != nil {
		L.RaiseError("vmq_api.publish: %s", strings.TrimPrefix(err.Error(), "modifier "))
	}
	r := a.Publish
	now := time.Now()
	m := &mqtt.Message{Mountpoint: b.mountpoint(), Topic: *r.Topic, Payload: *r.Payload}
	if r.QoS != nil {
		m.QoS = *r.QoS
	}
	if r.Retain != nil {
		m.Retain = *r.Retain
	}
	if r.Mountpoint != nil {
		if *r.Mountpoint != m.Mountpoint { // so that a tenant pays for what its clients cause elsewhere
			m.Publisher.Mountpoint = m.Mountpoint
		}
		m.Mountpoint = *r.Mountpoint
	}
	if r.Properties != nil {
		m.Properties = slices.Clone(*r.Properties)
	}
	if r.Expiry != nil {
		m.Expires = now.Add(*r.Expiry)
	}
	b.state.Spend(L, 100)
	L.Push(lua.LBool(b.addHop(m) && b.Broker.Publish(now, m) == nil))
	return 1
}

// checkMessage raises an error if a message lacks a required field or has an unknown one.
func checkMessage(L *lua.LState, t *lua.LTable) {
	const want = `want {topic = "a/b", payload = "text"}, optionally with qos, retain, mountpoint and properties`
	t.ForEach(func(k, _ lua.LValue) {
		if !slices.Contains([]string{"topic", "payload", "qos", "retain", "mountpoint", "properties", "throttle"}, k.String()) {
			L.RaiseError("vmq_api.publish: a message has no field %.40q; %s", k.String(), want)
		}
	})
	for _, name := range []string{"topic", "payload"} {
		if t.RawGetString(name) == lua.LNil {
			L.RaiseError("vmq_api.publish: the message lacks its %s; %s", name, want)
		}
	}
}

// chargeMessage charges the memory for the strings of a message, which are read, encoded and copied.
func (b *binding) chargeMessage(L *lua.LState, v lua.LValue, depth int) {
	switch x := v.(type) {
	case lua.LString:
		b.state.Hold(L, 4*len(x)+costItem)
	case *lua.LTable:
		if depth > maxDepth {
			L.RaiseError("vmq_api.publish: tables are nested more than %d deep, or contain themselves", maxDepth)
		}
		x.ForEach(func(k, v lua.LValue) {
			b.state.Spend(L, 1)
			b.chargeMessage(L, k, depth+1)
			b.chargeMessage(L, v, depth+1)
		})
	}
}

func (b *binding) apiSubscriptions(L *lua.LState) int {
	list, found := b.Broker.Subscriptions(b.apiKey(L, 1, "vmq_api.subscriptions"))
	if !found {
		L.Push(lua.LFalse)
		return 1
	}
	topics := make([]any, len(list))
	for i, s := range list {
		filter := s.Filter
		if s.ShareName != "" {
			filter = topic.Join(s.ShareName, s.Filter)
		}
		topics[i] = []any{filter, int(s.QoS)}
	}
	L.Push(ToLua(L, b.state, topics))
	return 1
}
