package hooktest

import (
	"context"
	"crypto/x509"
	"encoding/json"
	"fmt"
	"maps"
	"net/netip"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/lunemq/lunemq/broker/hook"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
)

// Call is one hook with all its arguments set.
type Call struct {
	Name string // with _m5 for clients of MQTT 5.0
	// Do calls the hook of h. The result is nil for hooks that observe.
	Do func(h any) (v hook.Verdict, result any)
}

// Client returns a client with everything that hooks are told of it.
func Client(v mqtt.Version) *hook.Client {
	return &hook.Client{Key: mqtt.SessionKey{Mountpoint: "m", ClientID: "c"}, Username: "u", HasUser: true, Version: v,
		Peer: netip.MustParseAddrPort("192.0.2.1:1234"),
		Listener: &hook.ListenerInfo{Name: "ssl.default", Type: "mqtts", Addr: netip.MustParseAddrPort("[2001:db8::1]:8883"), Forward: true,
			Cert: &x509.Certificate{Raw: []byte("DER")}}}
}

// Message returns a message with all properties, which expires in an hour.
func Message() *mqtt.Message {
	p := packet.MessageProperties{PayloadFormat: 1, HasPayloadFormat: true, ContentType: "text/plain", HasContentType: true,
		ResponseTopic: "r", HasResponseTopic: true,
		CorrelationData: []byte("data"), HasCorrelationData: true, UserProperties: users()}
	return &mqtt.Message{Topic: "a/b", Payload: []byte("hi"), QoS: 1, Retain: true, Expires: time.Now().Add(time.Hour),
		Properties: p.Append(nil)}
}

func users() []mqtt.UserProperty {
	return []mqtt.UserProperty{{Key: "k1", Value: "v1"}, {Key: "k2", Value: "v2"}, {Key: "k1", Value: "v3"}}
}

// Properties returns all properties of CONNECT, SUBSCRIBE and UNSUBSCRIBE.
func Properties() hook.Properties {
	return hook.Properties{User: users(), AuthMethod: "SCRAM", AuthData: []byte{0xff, 1},
		SessionExpiry: new(uint32(1<<32 - 1)), ReceiveMaximum: 10, MaxPacketSize: 11,
		TopicAliasMax: new(uint16(0)), RequestResponse: new(false), RequestProblem: new(true), SubscriptionID: 7}
}

// Topics returns a topic with all options, a shared one and one that is refused.
func Topics() []hook.Topic {
	all := mqtt.Subscription{Filter: "a/#", QoS: 1, NoLocal: true, RetainAsPublished: true,
		RetainHandling: mqtt.DoNotSendRetained, ID: 7}
	return []hook.Topic{{Filter: "a/#", Subscription: all},
		{Filter: "$share/g/b", Subscription: mqtt.Subscription{Filter: "b", ShareName: "g", QoS: 2}},
		{Filter: "c", Subscription: mqtt.Subscription{Filter: "c", QoS: 1}, Code: mqtt.NotAuthorized}}
}

// Calls returns a call of each hook, in the order of hook.Points.
func Calls() (list []Call) {
	for _, p := range hook.Points {
		name := p.Name
		for _, c := range []*hook.Client{Client(mqtt.V311), Client(mqtt.V5)} {
			if c.Version == mqtt.V5 && !p.V5 || c.Version != mqtt.V5 && name == "on_auth" {
				continue
			}
			suffix := ""
			if c.Version == mqtt.V5 {
				suffix = "_m5"
			}
			list = append(list, Call{name + suffix, func(h any) (hook.Verdict, any) {
				if v, r, decides := ask(h, name, c); decides {
					return v, r
				}
				tell(h, name, c)
				return hook.Verdict{}, nil
			}})
		}
	}
	return list
}

func ask(h any, name string, c *hook.Client) (v hook.Verdict, r any, decides bool) {
	ctx := context.Background()
	switch name {
	case "on_auth":
		v, r = h.(hook.OnAuth).OnAuth(ctx, &hook.Auth{Client: c, Method: "SCRAM", Data: []byte{0xff, 1}})
	case "auth_on_register":
		v, r = h.(hook.AuthOnRegister).AuthOnRegister(ctx,
			&hook.Register{Client: c, Password: []byte("secret"), CleanStart: true, Properties: Properties()})
	case "auth_on_publish":
		v, r = h.(hook.AuthOnPublish).AuthOnPublish(ctx, publish(c))
	case "auth_on_subscribe":
		v, r = h.(hook.AuthOnSubscribe).AuthOnSubscribe(ctx,
			&hook.Subscribe{Client: c, Topics: Topics(), Properties: Properties()})
	case "on_unsubscribe":
		v, r = h.(hook.OnUnsubscribe).OnUnsubscribe(ctx,
			&hook.Unsubscribe{Client: c, Filters: []string{"a/#", "$share/g/b"}, Properties: Properties()})
	case "on_deliver":
		v, r = h.(hook.OnDeliver).OnDeliver(ctx, &hook.Deliver{Client: c, Message: Message(), QoS: 2, Retain: false})
	case "on_sink":
		o, has := h.(hook.OnSink)
		if !has {
			return v, nil, false
		}
		m := Message()
		m.Mountpoint, m.Publisher = c.Key.Mountpoint, c.Key
		v, r = o.OnSink(ctx, &hook.Sink{Name: "db", ID: "00000000-0000-0001-0000-000000000002", Time: time.UnixMicro(1700000000123456), Message: m})
	default:
		return v, nil, false
	}
	return v, r, true
}

func publish(c *hook.Client) *hook.Publish {
	return &hook.Publish{Client: c, Message: Message(), Will: true, WillDelay: 5 * time.Second,
		WillExpiry: 6 * time.Second}
}

func tell(h any, name string, c *hook.Client) {
	switch name {
	case "on_register":
		h.(hook.OnRegister).OnRegister(c, new(Properties()))
	case "on_publish":
		p := publish(c)
		p.Will = false
		h.(hook.OnPublish).OnPublish(p)
	case "on_subscribe":
		h.(hook.OnSubscribe).OnSubscribe(&hook.Subscribe{Client: c, Topics: Topics(), Properties: Properties()})
	case "on_message_acked":
		h.(hook.OnMessageAcked).OnMessageAcked(&hook.Ack{Client: c, Message: Message(), QoS: 2})
	case "on_offline_message":
		h.(hook.OnOfflineMessage).OnOfflineMessage(c.Key, mqtt.Delivery{QoS: 2}, Message())
	case "on_client_wakeup":
		h.(hook.OnClientWakeup).OnClientWakeup(c.Key)
	case "on_client_offline":
		h.(hook.OnClientOffline).OnClientOffline(c.Key, hook.Disconnect{Reason: "normal", Connection: 1 << 52})
	case "on_client_gone":
		h.(hook.OnClientGone).OnClientGone(c.Key, hook.Disconnect{Reason: "normal", Connection: 1 << 52})
	case "on_session_expired":
		h.(hook.OnSessionExpired).OnSessionExpired(c.Key)
	case "on_topic_unsubscribed":
		if o, has := h.(hook.OnTopicUnsubscribed); has {
			o.OnTopicUnsubscribed(c.Key, []string{"a/#", "$share/g/b"})
		}
	case "on_message_drop":
		if o, has := h.(hook.OnMessageDrop); has {
			o.OnMessageDrop(&hook.Drop{Key: c.Key, Message: Message(), Reason: mqtt.DropQueueFull})
		}
	case "change_config":
		if o, has := h.(hook.OnConfigChange); has {
			o.OnConfigChange(map[string]string{"a": "b"})
		}
	}
}

// left matches the remaining lifetime of a message that Message has returned.
var left = regexp.MustCompile(`("p_message_expiry_interval":)3[56]\d\d\b`)

// Show formats the arguments of a call, one field per line, for a golden file.
func Show(name string, fields map[string]any) string {
	var b strings.Builder
	b.WriteString(name + "\n")
	for _, k := range slices.Sorted(maps.Keys(fields)) {
		text, err := json.Marshal(fields[k])
		if err != nil {
			text = []byte(err.Error())
		}
		fmt.Fprintf(&b, "  %s %s\n", k, left.ReplaceAll(text, []byte("${1}3600")))
	}
	return b.String()
}

// ShowAnswer writes a verdict and the modifiers that are given like Show.
func ShowAnswer(name string, v hook.Verdict, result any) string {
	v.File, v.Line = "", 0
	fields := given(result)
	if fields == nil {
		fields = map[string]any{"result": result}
	}
	fields["verdict"] = given(v)
	return Show(name, fields)
}

// given returns the fields of a structure that are not zero. A pointer to a zero value counts as set.
func given(v any) (fields map[string]any) {
	x := reflect.Indirect(reflect.ValueOf(v))
	if x.Kind() != reflect.Struct {
		return nil
	}
	fields = map[string]any{}
	for f, value := range x.Fields() {
		if f.IsExported() && !value.IsZero() {
			fields[f.Name] = value.Interface()
		}
	}
	return fields
}
