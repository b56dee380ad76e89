package webhook

import (
	"crypto/x509"
	"net/netip"
	"reflect"
	"strings"
	"testing"

	"github.com/lunemq/lunemq/broker/hook"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/broker/transport/listener/certtest"
)

// properties5 has one property of each kind that a message can have.
var properties5 = func() []byte {
	p := packet.MessageProperties{PayloadFormat: 1, HasPayloadFormat: true, ContentType: "text/plain", HasContentType: true, ResponseTopic: "r", HasResponseTopic: true,
		CorrelationData: []byte("data"), HasCorrelationData: true, UserProperties: []mqtt.UserProperty{{Key: "k1", Value: "v1"}, {Key: "k2", Value: "v2"}}}
	return p.Append(nil)
}()

const (
	who5     = `"mountpoint":"m","client_id":"c","username":"u"`
	peer5    = who5 + `,"peer_addr":"192.0.2.1","peer_port":1234`
	message5 = `"topic":"a/b","qos":1,"retain":false,"payload":"aGk="`
	shown5   = `"properties":{"p_payload_format_indicator":"utf8","p_content_type":"text/plain","p_response_topic":"r","p_correlation_data":"data",
		"p_user_property":[{"key":"azE=","val":"djE="},{"key":"azI=","val":"djI="}]}`
)

// TestRequests has the fields of each of VerneMQ's webhooks, for MQTT 3.1.1 and 5.0.
func TestRequests(t *testing.T) {
	r := newRig(t, defaults())
	v4, v5, key := client(mqtt.V311), client(mqtt.V5), mqtt.SessionKey{Mountpoint: "m", ClientID: "c"}
	m, m5 := message("hi"), message("hi")
	m5.Properties = properties5
	expiry := uint32(5)
	props := hook.Properties{User: []mqtt.UserProperty{{Key: "k1", Value: "v1"}}, SessionExpiry: &expiry, ReceiveMaximum: 10}
	const shownProps = `"properties":{"p_user_property":[{"key":"azE=","val":"djE="}],"p_session_expiry_interval":5,"p_receive_max":10}`
	topics := []hook.Topic{{Filter: "a/#", Subscription: mqtt.Subscription{Filter: "a/#", QoS: 1, NoLocal: true}}, {Filter: "b", Code: mqtt.NotAuthorized}}
	h := r.hooks
	for _, tt := range []struct {
		hook, want string
		do         func()
	}{
		{"auth_on_register", `{` + peer5 + `,"password":"secret","clean_session":true}`, func() {
			h.AuthOnRegister(background, &hook.Register{Client: v4, Password: []byte("secret"), CleanStart: true})
		}},
		{"auth_on_register_m5", `{` + peer5 + `,"password":null,"clean_start":false,` + shownProps + `}`, func() { h.AuthOnRegister(background, &hook.Register{Client: v5, Properties: props}) }},
		{"auth_on_publish", `{` + who5 + `,` + message5 + `}`, func() { h.AuthOnPublish(background, &hook.Publish{Client: v4, Message: m}) }},
		{"auth_on_publish_m5", `{` + who5 + `,` + message5 + `,` + shown5 + `}`, func() { h.AuthOnPublish(background, &hook.Publish{Client: v5, Message: m5}) }},
		{"auth_on_subscribe", `{` + who5 + `,"topics":[{"topic":"a/#","qos":1},{"topic":"b","qos":135}]}`, func() { h.AuthOnSubscribe(background, &hook.Subscribe{Client: v4, Topics: topics}) }},
		{"auth_on_subscribe_m5", `{` + who5 + `,"topics":[{"topic":"a/#","qos":1,"no_local":true,"rap":false,"retain_handling":"send_retain"},{"topic":"b","qos":135}],"properties":{"p_subscription_id":[7]}}`,
			func() {
				h.AuthOnSubscribe(background, &hook.Subscribe{Client: v5, Topics: topics, Properties: hook.Properties{SubscriptionID: 7}})
			}},
		{"on_auth_m5", `{` + who5 + `,"properties":{"p_authentication_method":"SCRAM","p_authentication_data":"/w=="}}`, func() { h.OnAuth(background, &hook.Auth{Client: v5, Method: "SCRAM", Data: []byte{0xff}}) }},
		{"on_register", `{` + peer5 + `}`, func() { h.OnRegister(v4, &hook.Properties{}) }},
		{"on_register_m5", `{` + peer5 + `,` + shownProps + `}`, func() { h.OnRegister(v5, &props) }},
		{"on_publish", `{` + who5 + `,` + message5 + `}`, func() { h.OnPublish(&hook.Publish{Client: v4, Message: m}) }},
		{"on_publish_m5", `{` + who5 + `,` + message5 + `,` + shown5 + `}`, func() { h.OnPublish(&hook.Publish{Client: v5, Message: m5}) }},
		{"on_subscribe", `{` + who5 + `,"topics":[{"topic":"a/#","qos":1}]}`, func() { h.OnSubscribe(&hook.Subscribe{Client: v4, Topics: topics[:1]}) }},
		{"on_subscribe_m5", `{` + who5 + `,"topics":[{"topic":"a/#","qos":1,"no_local":true,"rap":false,"retain_handling":"send_retain"}],"properties":{}}`, func() { h.OnSubscribe(&hook.Subscribe{Client: v5, Topics: topics[:1]}) }},
		{"on_unsubscribe", `{` + who5 + `,"topics":["a/#"]}`, func() { h.OnUnsubscribe(background, &hook.Unsubscribe{Client: v4, Filters: []string{"a/#"}}) }},
		{"on_unsubscribe_m5", `{` + who5 + `,"topics":["a/#"],"properties":{}}`, func() { h.OnUnsubscribe(background, &hook.Unsubscribe{Client: v5, Filters: []string{"a/#"}}) }},
		{"on_deliver", `{` + who5 + `,` + message5 + `,"properties":{}}`, func() { h.OnDeliver(background, &hook.Deliver{Client: v4, Message: m, QoS: 1}) }},
		{"on_deliver_m5", `{` + who5 + `,` + message5 + `,` + shown5 + `}`, func() { h.OnDeliver(background, &hook.Deliver{Client: v5, Message: m5, QoS: 1}) }},
		{"on_offline_message", `{"mountpoint":"m","client_id":"c",` + message5 + `}`, func() { h.OnOfflineMessage(key, mqtt.Delivery{QoS: 1}, m) }},
		{"on_client_wakeup", `{"mountpoint":"m","client_id":"c"}`, func() { h.OnClientWakeup(key) }},
		{"on_client_offline", `{"mountpoint":"m","client_id":"c","reason":"normal","stale":false}`, func() { h.OnClientOffline(key, hook.Disconnect{Reason: "normal"}) }},
		{"on_client_gone", `{"mountpoint":"m","client_id":"c","reason":"normal","stale":false}`, func() { h.OnClientGone(key, hook.Disconnect{Reason: "normal"}) }},
		{"on_session_expired", `{"mountpoint":"m","client_id":"c"}`, func() { h.OnSessionExpired(key) }},
		{"on_topic_unsubscribed", `{"mountpoint":"m","client_id":"c","topics":"all_topics"}`, func() { h.OnTopicUnsubscribed(key, nil) }},
		{"on_message_acked", `{"username":"u","mountpoint":"m","client_id":"c","qos":1,"topic":"a/b","payload":"cA==","retain":false,"properties":{}}`, func() {
			h.OnMessageAcked(&hook.Ack{Client: client(mqtt.V5), Message: message("p"), QoS: 1})
		}},
		{"on_message_drop", `{"mountpoint":"m","client_id":"c",` + message5 + `,"reason":"queue_full","properties":{}}`, func() { h.OnMessageDrop(&hook.Drop{Key: key, Message: m, Reason: mqtt.DropQueueFull}) }},
		{"on_config_change", `{"changed":{"a":"b"}}`, func() { h.OnConfigChange(map[string]string{"a": "b"}) }},
	} {
		tt.do()
		r.register(tt.hook, nil)
		r.silent() // without a webhook there was nobody to ask
		tt.do()
		q := r.next()
		if q.hook != tt.hook {
			t.Errorf("got the hook %s, want %s", q.hook, tt.hook)
		}
		same(t, tt.hook, q.body, tt.want)
	}
	for _, h := range HookNames() {
		if len(hookOf(h).Arguments.Members) == 0 {
			t.Errorf("nobody can read what requests for %s have", h)
		}
	}
	if n := len(r.e.inUse()); n != len(HookNames()) {
		t.Errorf("%d hooks were tried of %d", n, len(HookNames()))
	}
}

// TestRequests_Bytes: values that are not UTF-8 are in base64, even with base64encode off. Payloads
// are left out if the configuration says so.
func TestRequests_Bytes(t *testing.T) {
	r := newRig(t, defaults())
	raw := func(w *Webhook) { w.Base64 = false }
	r.register("auth_on_publish_m5", raw)
	r.register("auth_on_publish", func(w *Webhook) { w.NoPayload = true })
	r.register("on_publish", func(w *Webhook) { w.NoPayload = true })
	r.register("auth_on_register", raw)
	binary := packet.MessageProperties{CorrelationData: []byte{0xff}, HasCorrelationData: true}
	f := func(what string, want string) {
		t.Helper()
		same(t, what, r.next().body, want)
	}
	m := message("hi \"<you>\"")
	r.hooks.AuthOnPublish(background, &hook.Publish{Client: client(mqtt.V5), Message: m})
	f("text", `{`+who5+`,"topic":"a/b","qos":1,"retain":false,"payload":"hi \"<you>\"","properties":{}}`)
	m = message("\xff")
	m.Properties = binary.Append(nil)
	r.hooks.AuthOnPublish(background, &hook.Publish{Client: client(mqtt.V5), Message: m})
	f("no text", `{`+who5+`,"topic":"a/b","qos":1,"retain":false,"payload_base64":"/w==","properties":{"p_correlation_data_base64":"/w=="}}`)
	r.hooks.AuthOnPublish(background, &hook.Publish{Client: client(mqtt.V311), Message: m})
	f("no payload", `{`+who5+`,"topic":"a/b","qos":1,"retain":false}`)
	r.hooks.OnPublish(&hook.Publish{Client: client(mqtt.V311), Message: message("hi")})
	f("no_payload is for questions only", `{`+who5+`,`+message5+`}`)
	c := client(mqtt.V311)
	c.HasUser, c.Peer = false, netip.AddrPort{}
	c.Listener = &hook.ListenerInfo{Forward: true, Type: "mqtts", Addr: netip.MustParseAddrPort("127.0.0.1:8883"), Cert: &x509.Certificate{Raw: []byte{0xff}}}
	r.hooks.AuthOnRegister(background, &hook.Register{Client: c, Password: []byte{0xff}})
	f("register", `{"mountpoint":"m","client_id":"c","username":null,"peer_addr":"local","peer_port":0,"password":null,"password_base64":"/w==","clean_session":false,
		"listener_addr":"127.0.0.1","listener_port":8883,"listener_type":"mqtts","client_cert":"/w=="}`)
	c.Listener.Cert = certtest.NewCA(t, "ca").Issue(t, "door", nil).Cert
	c.Listener.Cert.Raw = []byte{0xff}
	r.hooks.AuthOnRegister(background, &hook.Register{Client: c})
	f("certificate", `{"mountpoint":"m","client_id":"c","username":null,"peer_addr":"local","peer_port":0,"password":null,"clean_session":false,
		"listener_addr":"127.0.0.1","listener_port":8883,"listener_type":"mqtts","client_cert":"/w==",
		"certificate":{"cn":"door","subject":"CN=door","issuer":"CN=ca","san_dns":["localhost"],"san_email":[],"san_uri":[],"san_ip":["127.0.0.1"]}}`)
}

// TestConfig_Hooks: the configuration accepts exactly the existing hooks.
func TestConfig_Hooks(t *testing.T) {
	f, _ := reflect.TypeFor[HookConfig]().FieldByName("Hook")
	if got, want := f.Tag.Get("enum"), strings.Join(HookNames(), ","); got != want {
		t.Errorf("got %s\nwant %s", got, want)
	}
}

func TestStaleDisconnect_IsNotForVerneMQ(t *testing.T) {
	r := newRig(t, defaults())
	r.register("on_client_gone", nil)
	r.e.deps.VerneMQ = true
	r.hooks.OnClientGone(mqtt.SessionKey{ClientID: "c"}, hook.Disconnect{Reason: hook.NodeLost, Connection: 1, Stale: true})
	r.e.deps.VerneMQ = false
	r.hooks.OnClientGone(mqtt.SessionKey{ClientID: "c"}, hook.Disconnect{Reason: hook.NodeLost, Connection: 2, Stale: true})
	same(t, "on_client_gone", r.next().body, `{"mountpoint":"","client_id":"c","reason":"node_lost","connection":"2","stale":true}`)
}
