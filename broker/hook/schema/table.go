package schema

import (
	"slices"

	"github.com/lunemq/lunemq/broker/hook"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
)

// Hook is one hook by the name that plugins call it. Immutable.
type Hook struct {
	Name      string // with _m5 for clients of MQTT 5.0
	Point     string // as in hook.Points
	Arguments *Field // an object, as are the others
	Modifiers *Field // nil = the hook observes
	Refusal   *Field // a reason code and properties; nil = the hook observes
	// AnyVersion is the hook for a function that serves all versions of MQTT: the one for 3.1.1, with the further arguments
	// and modifiers of 5.0. It is nil if the hook has one variant only.
	AnyVersion *Hook
}

// anyVersion selects the fields of Hook.AnyVersion.
const anyVersion mqtt.Version = 0

// of returns the fields that clients of a version have.
func of(version mqtt.Version, list []*Field) (out []*Field) {
	for _, f := range list {
		// Of two fields with one name, that of 3.1.1 comes first.
		first := !slices.ContainsFunc(out, func(g *Field) bool { return g.Name == f.Name })
		if f.only == 0 || f.only == version || version == anyVersion && first {
			out = append(out, f)
		}
	}
	return out
}

// Hooks are all hooks by their names.
var Hooks = func() map[string]*Hook {
	all := map[string]*Hook{}
	for _, p := range hook.Points {
		name5 := p.Name + "_m5"
		if p.Name != "on_auth" {
			all[p.Name] = newHook(p.Name, p.Name, mqtt.V311)
		}
		if p.V5 {
			all[name5] = newHook(name5, p.Name, mqtt.V5)
		}
		if old, five := all[p.Name], all[name5]; old != nil && five != nil {
			both := newHook(p.Name, p.Name, anyVersion)
			old.AnyVersion, five.AnyVersion, both.AnyVersion = both, both, both
		}
	}
	return all
}()

func newHook(name, point string, version mqtt.Version) *Hook {
	row := table[point]
	h := &Hook{Name: name, Point: point, Refusal: row.refusal,
		Arguments: &Field{Kind: Object, Members: of(version, row.arguments), at: itself}}
	if row.begin != nil {
		h.Modifiers = &Field{Kind: Object, Members: of(version, row.modifiers), done: row.end,
			at: func(v *Values) any {
				v.Answer.Verdict = hook.Accept
				if v.Pass {
					v.Answer.Verdict = hook.Verdict{}
				}
				row.begin(&v.Answer)
				return v
			}}
	}
	return h
}

// row is what a hook point has.
type row struct {
	arguments []*Field // in the order of Lua's documents
	modifiers []*Field
	begin     func(*Answer) // nil = the hook observes
	end       func(*Values) error
	refusal   *Field
}

// Arguments of several hooks.
var (
	session      = []*Field{mountpoint, clientID}
	disconnected = []*Field{mountpoint, clientID, disconnectReason, connection, stale}
	published    = []*Field{username, mountpoint, clientID, qos, topicName, payload, retain,
		only(mqtt.V5, messageProperties)}
	subscribed = []*Field{username, mountpoint, clientID, topics3, topics5, only(mqtt.V5, properties)}
)

var table = map[string]row{
	"auth_on_register": {
		arguments: []*Field{addr, port, mountpoint, clientID, username, password, cleanSession, cleanStart,
			clientCert, listenerAddr, listenerPort, listenerType, only(mqtt.V5, properties), certificateNames},
		modifiers: registerModifiers, begin: func(a *Answer) { a.Register = &hook.RegisterResult{} },
		refusal: refusal(packet.TypeConnack, serverReference),
	},
	"on_register": {arguments: []*Field{addr, port, mountpoint, clientID, username, only(mqtt.V5, properties)}},
	"auth_on_publish": {
		arguments: published,
		modifiers: publishModifiers, begin: func(a *Answer) { a.Publish = &hook.PublishResult{} },
		refusal: refusal(packet.TypePuback, webhookOnly(serverReference)),
	},
	"on_publish": {arguments: published},
	"auth_on_subscribe": {
		arguments: subscribed,
		modifiers: subscribeModifiers,
		begin:     func(a *Answer) { a.Subscribe = &hook.SubscribeResult{} }, end: (*Values).endSubscribe,
		refusal: refusal(packet.TypeSuback, webhookOnly(serverReference)),
	},
	"on_subscribe": {arguments: subscribed},
	"on_unsubscribe": {
		arguments: []*Field{username, mountpoint, clientID, filters, only(mqtt.V5, properties)},
		modifiers: unsubscribeModifiers, begin: func(*Answer) {}, refusal: refusal(0, serverReference),
	},
	"on_deliver": {
		arguments: []*Field{username, mountpoint, clientID, qos, topicName, payload, retain, messageProperties},
		modifiers: deliverModifiers,
		begin:     func(a *Answer) { a.Publish = &hook.PublishResult{} }, end: (*Values).endDeliver,
		refusal: refusal(0, serverReference),
	},
	"on_sink": {
		arguments: []*Field{sinkName, sinkID, sinkTime, mountpoint, clientID, qos, topicName, payload, retain, messageProperties},
		modifiers: sinkModifiers, begin: func(a *Answer) { a.Verdict, a.Sink = hook.Accept, &hook.SinkResult{} },
		refusal: refusal(0, serverReference),
	},
	"on_auth": {
		arguments: []*Field{username, mountpoint, clientID, properties},
		modifiers: authModifiers, begin: func(a *Answer) { a.Auth = &hook.AuthResult{} }, end: (*Values).endAuth,
		refusal: refusal(0, serverReference),
	},
	"on_message_acked": {arguments: []*Field{username, mountpoint, clientID, qos, topicName, payload, retain, messageProperties}},

	"on_offline_message": {arguments: []*Field{mountpoint, clientID, qos, topicName, payload, retain}},
	"on_client_wakeup":   {arguments: session},
	"on_client_offline":  {arguments: disconnected},
	"on_client_gone":     {arguments: disconnected},
	"on_session_expired": {arguments: session},

	"on_topic_unsubscribed": {arguments: []*Field{mountpoint, clientID, filters}},
	"on_message_drop": {arguments: []*Field{mountpoint, clientID, qos, topicName, payload, retain,
		reason, messageProperties}},
	"change_config": {arguments: []*Field{changes}},
}
