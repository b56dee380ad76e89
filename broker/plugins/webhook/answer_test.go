package webhook

import (
	"fmt"
	"testing"
	"time"

	"github.com/lunemq/lunemq/broker/hook"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
)

// TestAnswers lists the decision for each form of answer.
func TestAnswers(t *testing.T) {
	r := newRig(t, defaults())
	r.register("auth_on_register", nil)
	r.register("auth_on_register_m5", nil)
	for _, tt := range []struct {
		status int
		body   string
		want   string // decision, code, invalid credentials, outage
		reason string
	}{
		{200, `{"result":"ok"}`, "1 success false 0", ""},
		{200, `{"result":"ok","modifiers":[]}`, "1 success false 0", ""},
		{200, `{"result":"next"}`, "0 success false 0", ""},
		{200, `{"result":{"error":"not_allowed"}}`, "2 success false 0", "not_allowed"},
		{200, `{"result":{"error":"later","reason_code":"quota_exceeded","properties":{"p_reason_string":"why","p_server_ref":"there"}}}`, "2 quota_exceeded false 0", "later"},
		{200, `{"result":{"error":"x","reason_code":134}}`, "2 bad_username_or_password true 0", "x"},
		{200, `{"result":{"error":"x","reason_code":"fine"}}`, "2 success false 1", "unknown reason code"},
		{200, `{"result":{"error":"x","reason_code":0}}`, "2 success false 1", "want a failure code"},
		{200, `{"result":{"error":"x","reason_code":"keep_alive_timeout"}}`, "2 success false 1", "want a failure code that CONNACK can carry"},
		{200, `{"result":"yes"}`, "2 success false 1", `the response's result is "yes"; accepted: "ok", "next", {"error": "text"}`},
		{200, `{}`, "2 success false 1", "the response has no valid result"},
		{200, ``, "2 success false 1", "the response is empty"},
		{200, `<html>`, "2 success false 1", "the response is not a JSON object"},
		{200, `["ok"]`, "2 success false 1", "the response is not a JSON object: its type is array"},
		{201, `{"result":"ok"}`, "2 success false 1", "status 201 instead of 200"},
		{302, `{"result":"ok"}`, "2 success false 1", "status 302"},
		{500, `{"result":"ok"}`, "2 success false 1", "status 500"},
	} {
		r.answers(tt.status, tt.body)
		for _, v := range []mqtt.Version{mqtt.V311, mqtt.V5} {
			got, _ := r.hooks.AuthOnRegister(background, &hook.Register{Client: client(v)})
			if text := fmt.Sprint(uint8(got.Decision), " ", got.Code, " ", got.InvalidCredentials, " ", uint8(got.Outage)); text != tt.want {
				t.Errorf("%d %s: got %s, want %s", tt.status, tt.body, text, tt.want)
			}
			if has(t, tt.body, got.Reason, tt.reason); got.Decision != hook.Next && got.File != r.url {
				t.Errorf("%s: decided by %q", tt.body, got.File)
			}
		}
	}
}

// TestModifiers_Refused: an unknown name or a wrong type makes the whole answer invalid. The error
// names the modifier.
func TestModifiers_Refused(t *testing.T) {
	r := newRig(t, defaults())
	for _, h := range []string{"auth_on_register", "auth_on_register_m5", "auth_on_publish", "auth_on_publish_m5", "auth_on_subscribe", "on_auth_m5"} {
		r.register(h, nil)
	}
	for _, tt := range []struct{ hook, modifiers, want string }{
		{"register", `{"colour":1}`, "modifier colour: unknown name"},
		{"register", `{"username":5}`, "modifier username: want a string, got 5"},
		{"register", `{"max_message_size":-1}`, "max_message_size: want a whole number from 0"},
		{"register", `{"max_message_size":1.5}`, "want a whole number"},
		{"register", `{"clean_start":true}`, "clean_start"},
		{"register5", `{"clean_session":1}`, "clean_session"},
		{"register", `{"client_id":""}`, "want a client identifier"},
		{"register", `{"queue_type":"heap"}`, "want one of fifo, lifo"},
		{"register", `{"properties":{}}`, "properties"},
		{"register5", `{"properties":{"p_content_type":"x"}}`, "properties.p_content_type: unknown name"},
		{"register5", `{"properties":{"p_user_property":[{"key":"?","val":""}]}}`, "p_user_property.key: want base64"},
		{"publish", `{"topic":"a/#"}`, "topic"},
		{"publish", `{"qos":3}`, "qos: want a whole number from 0 to 2"},
		{"publish", `{"payload":"?"}`, "payload: want base64"},
		{"publish", `{"properties":{"p_content_type":"x"}}`, "properties"},
		{"publish5", `{"properties":{"p_payload_format_indicator":"latin1"}}`, "want one of unspecified, utf8"},
		{"subscribe", `{"topics":{}}`, "topics: want an array, got an object"},
		{"subscribe", `{"topics":[{"topic":"a"}]}`, `want {"topic": T, "qos": N}`},
		{"subscribe", `{"topics":[{"topic":"a/#/b","qos":0}]}`, "topic"},
		{"subscribe", `{"topics":[{"topic":"a","qos":3}]}`, "want a QoS from 0 to 2"},
		{"auth", `{"reason_code":16}`, "want success, continue_authentication or a failure"},
		{"auth", `{"reason_code":0,"properties":{"p_authentication_method":"OTHER"}}`, "want the client's authentication method"},
	} {
		r.answers(200, `{"result":"ok","modifiers":`+tt.modifiers+`}`)
		var v hook.Verdict
		switch tt.hook {
		case "register":
			v, _ = r.hooks.AuthOnRegister(background, &hook.Register{Client: client(mqtt.V311)})
		case "register5":
			v, _ = r.hooks.AuthOnRegister(background, &hook.Register{Client: client(mqtt.V5)})
		case "publish":
			v, _ = r.hooks.AuthOnPublish(background, &hook.Publish{Client: client(mqtt.V311), Message: message("x")})
		case "publish5":
			v, _ = r.hooks.AuthOnPublish(background, &hook.Publish{Client: client(mqtt.V5), Message: message("x")})
		case "subscribe":
			v, _ = r.hooks.AuthOnSubscribe(background, &hook.Subscribe{Client: client(mqtt.V311), Topics: []hook.Topic{{Filter: "a"}}})
		case "auth":
			v, _ = r.hooks.OnAuth(background, &hook.Auth{Client: client(mqtt.V5), Method: "OWN"})
		}
		if has(t, tt.hook+" "+tt.modifiers, v.Reason, tt.want); v.Decision != hook.Deny {
			t.Errorf("%s %s: not refused", tt.hook, tt.modifiers)
		}
	}
}

func TestModifiers_Register(t *testing.T) {
	r := newRig(t, defaults())
	r.register("auth_on_register", nil)
	r.register("auth_on_register_m5", nil)
	r.answers(200, `{"result":"ok","modifiers":{"mountpoint":"new","client_id":"d","username":"x","clean_session":false,"max_message_size":1,"max_message_rate":2,
		"max_inflight_messages":3,"max_connection_lifetime":4,"expire_at":2000000000,"retry_interval":5000,"upgrade_qos":true,"max_online_messages":-1,"max_offline_messages":6,"queue_type":"lifo",
		"max_delivery_rate":8,"subscriptions":[{"topic":"a/+","qos":1}],"shared_subscription_policy":"random","allow_register":true,"max_drain_time":7,"throttle":null}}`)
	_, m := r.hooks.AuthOnRegister(background, &hook.Register{Client: client(mqtt.V311)})
	if s := m.Subscriptions; *m.MaxDeliveryRate != 8 || len(s) != 1 || s[0].Filter != "a/+" || s[0].Subscription.QoS != 1 {
		t.Errorf("got the rate %d and %+v", *m.MaxDeliveryRate, s)
	}
	if m.Expires.Unix() != 2000000000 {
		t.Errorf("expire_at: got %s", m.Expires)
	}
	got := fmt.Sprintln(*m.Key, *m.Username, *m.CleanStart, *m.MaxMessageSize, *m.MaxMessageRate, *m.MaxInflight, *m.MaxConnectionLifetime,
		*m.RetryInterval, *m.UpgradeQoS, *m.MaxOnlineMessages, *m.MaxOfflineMessages, *m.QueueType, *m.SharedSubscriptionPolicy)
	if want := "{new d} x false 1 2 3 4s 5s true -1 6 lifo random\n"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
	r.answers(200, `{"result":"ok","modifiers":{"client_id":"d","clean_session":true,"properties":{"p_session_expiry_interval":4294967295,"p_user_property":[{"key":"azE=","val":"djE="}]}}}`)
	_, m = r.hooks.AuthOnRegister(background, &hook.Register{Client: client(mqtt.V5)})
	if *m.Key != (mqtt.SessionKey{Mountpoint: "m", ClientID: "d"}) || *m.SessionExpiry != 1<<63-1 || fmt.Sprint(m.UserProperties) != "[{k1 v1}]" || m.CleanStart != nil {
		t.Errorf("got %+v", m)
	}
}

func TestModifiers_Message(t *testing.T) {
	r := newRig(t, defaults())
	for _, h := range []string{"auth_on_publish", "auth_on_publish_m5", "on_deliver_m5"} {
		r.register(h, nil)
	}
	r.answers(200, `{"result":"ok","modifiers":{"topic":"n","payload":"/w==","qos":2,"retain":true,"mountpoint":"o","throttle":100}}`)
	_, p := r.hooks.AuthOnPublish(background, &hook.Publish{Client: client(mqtt.V311), Message: message("x")})
	if got := fmt.Sprintln(*p.Topic, *p.Payload, *p.QoS, *p.Retain, *p.Mountpoint, p.Throttle); got != "n [255] 2 true o 100ms\n" {
		t.Errorf("got %s", got)
	}
	const changed = `"properties":{"p_user_property":[{"key":"azE=","val":"eA=="},{"key":"azM=","val":"djM="}],"p_correlation_data":"other",
		"p_payload_format_indicator":"undefined","p_content_type":"c"}`
	want := "{0 true c true  false [111 116 104 101 114] true [{k1 x} {k3 v3}]}" // without the response topic and k2 of the message
	m := message("x")
	m.Properties = properties5
	r.answers(200, `{"result":"ok","modifiers":{`+changed[:len(changed)-1]+`,"p_message_expiry_interval":9,"p_will_delay_interval":8}}}`)
	_, p = r.hooks.AuthOnPublish(background, &hook.Publish{Client: client(mqtt.V5), Message: m})
	if all, err := packet.DecodeProperties(*p.Properties); err != nil || fmt.Sprint(all) != want || *p.Expiry != 9*time.Second || *p.WillDelay != 8*time.Second {
		t.Errorf("got %v %+v (%v)", all, p, err)
	}
	r.answers(200, `{"result":"ok","modifiers":{"topic":"t",`+changed+`}}`)
	v, d := r.hooks.OnDeliver(background, &hook.Deliver{Client: client(mqtt.V5), Message: m})
	if all, err := packet.DecodeProperties(*d.Properties); err != nil || fmt.Sprint(all) != want || *d.Topic != "t" || v.Decision != hook.OK {
		t.Errorf("got %v %+v (%v)", all, d, err)
	}
	for _, no := range []string{`{"result":{"error":"x"}}`, `{"result":"ok","modifiers":{"qos":1}}`, ``} {
		r.answers(200, no)
		if v, d = r.hooks.OnDeliver(background, &hook.Deliver{Client: client(mqtt.V5), Message: m}); v.Decision != hook.Next || d != nil {
			t.Errorf("%s keeps a message from its receiver: %+v", no, v)
		}
	}
}

// TestModifiers_Topics: topics may be at the top level or among the modifiers, for all versions of
// MQTT.
func TestModifiers_Topics(t *testing.T) {
	r := newRig(t, defaults())
	for _, h := range []string{"auth_on_subscribe", "auth_on_subscribe_m5", "on_unsubscribe", "on_unsubscribe_m5"} {
		r.register(h, nil)
	}
	asked := []hook.Topic{{Filter: "a", Subscription: mqtt.Subscription{Filter: "a", QoS: 1, NoLocal: true}}, {Filter: "b"}, {Filter: "c"}}
	for _, body := range []string{
		`{"result":"ok","topics":[{"topic":"$share/g/n","qos":2},{"topic":"forbidden","qos":128}]}`,
		`{"result":"ok","modifiers":{"topics":[{"topic":"$share/g/n","qos":2,"rap":true,"retain_handling":"dont_send"},{"topic":"forbidden","qos":128}]}}`,
	} {
		r.answers(200, body)
		for _, v := range []mqtt.Version{mqtt.V311, mqtt.V5} {
			_, s := r.hooks.AuthOnSubscribe(background, &hook.Subscribe{Client: client(v), Topics: asked})
			first := s.Topics[0].Subscription
			if len(s.Topics) != 3 || first.Filter != "n" || first.ShareName != "g" || first.QoS != 2 || !first.NoLocal || s.Topics[1].Code != 128 || s.Topics[2].Code != mqtt.NotAuthorized {
				t.Errorf("%s: got %+v", body, s.Topics)
			}
		}
	}
	asked[0].Filter, asked[0].Code = "a/#/b", mqtt.TopicFilterInvalid // what the broker refuses stays refused
	r.answers(200, `{"result":"ok","topics":[{"topic":"a/#/b","qos":1},{"topic":"b","qos":1},{"topic":"c","qos":1}]}`)
	if v, s := r.hooks.AuthOnSubscribe(background, &hook.Subscribe{Client: client(mqtt.V5), Topics: asked}); v.Decision != hook.OK || s.Topics[0].Code != mqtt.TopicFilterInvalid || s.Topics[1].Code != 0 {
		t.Errorf("got %+v, %+v", v, s)
	}
	for _, body := range []string{`{"result":"ok","topics":["x","y"]}`, `{"result":"ok","modifiers":{"topics":["x","y"]}}`} {
		r.answers(200, body)
		for _, v := range []mqtt.Version{mqtt.V311, mqtt.V5} {
			if d, list := r.hooks.OnUnsubscribe(background, &hook.Unsubscribe{Client: client(v), Filters: []string{"a"}}); d.Decision != hook.OK || fmt.Sprint(list) != "[x y]" {
				t.Errorf("%s: got %+v %v", body, d, list)
			}
		}
	}
	r.answers(200, `{"result":{"error":"no"}}`)
	if d, list := r.hooks.OnUnsubscribe(background, &hook.Unsubscribe{Client: client(mqtt.V5), Filters: []string{"a"}}); d.Decision != hook.Next || list != nil {
		t.Errorf("unsubscribing was refused: %+v", d)
	}
}

func TestAuth(t *testing.T) {
	r := newRig(t, defaults())
	r.register("on_auth_m5", nil)
	q := &hook.Auth{Client: client(mqtt.V5), Method: "SCRAM", Data: []byte("x")}
	for _, tt := range []struct{ modifiers, want string }{
		{`{"reason_code":0,"properties":{"p_authentication_method":"SCRAM","p_authentication_data":"eQ=="}}`, "1 success false y"},
		{`{"reason_code":"continue_authentication","properties":{"p_authentication_data":"eQ=="}}`, "1 success true y"},
	} {
		r.answers(200, `{"result":"ok","modifiers":`+tt.modifiers+`}`)
		v, a := r.hooks.OnAuth(background, q)
		if got := fmt.Sprint(uint8(v.Decision), " ", v.Code, " ", a.Continue, " ", string(a.Data)); got != tt.want {
			t.Errorf("%s: got %s, want %s", tt.modifiers, got, tt.want)
		}
	}
	r.answers(200, `{"result":"ok","modifiers":{"reason_code":"banned"}}`)
	if v, _ := r.hooks.OnAuth(background, q); v.Decision != hook.Deny || v.Code != mqtt.Banned {
		t.Errorf("got %+v", v)
	}
}
