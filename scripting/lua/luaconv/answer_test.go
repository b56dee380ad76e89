package luaconv

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	lua "github.com/yuin/gopher-lua"

	"github.com/lunemq/lunemq/broker/hook"
	"github.com/lunemq/lunemq/broker/hook/schema"
	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/scripting/lua/sandbox"
)

// tableOf evaluates a Lua expression.
func tableOf(t *testing.T, expr string) *lua.LTable {
	t.Helper()
	p, err := sandbox.Compile("x.lua", "v = "+expr)
	if err != nil {
		t.Fatal(err)
	}
	s := sandbox.New(sandbox.Options{})
	if err := s.Load(context.Background(), sandbox.Limits{}, p); err != nil {
		t.Fatal(err)
	}
	return s.Global("v").(*lua.LTable)
}

// answered reads a table that a hook has returned for a message and a topic.
func answered(t *testing.T, hookName, table string) (schema.Answer, error) {
	t.Helper()
	v := &schema.Values{Auth: &hook.Auth{Method: "OWN"}, Message: &mqtt.Message{Topic: "t"}, Topics: []hook.Topic{{Filter: "a"}}}
	err := ReadModifiers(v, schema.Hooks[hookName], tableOf(t, table))
	return v.Answer, err
}

// TestModifiers_Refused: an unknown name or a wrong type makes the whole answer invalid. The error
// names the modifier.
func TestModifiers_Refused(t *testing.T) {
	for _, tt := range []struct{ hook, table, want string }{
		{"auth_on_register", `{}`, "the table is empty"},
		{"auth_on_register_m5", `{properties = {}}`, "modifier properties: the table is empty"},
		{"auth_on_register_m5", `{properties = {p_user_property = {a = "1"}}}`, "modifier properties.p_user_property: want an array, got a table with other keys"},
		{"auth_on_publish_m5", `{properties = {p_user_property = {{a = "1"}, b = "2"}}}`, "properties.p_user_property: want an array"},
		{"auth_on_publish_m5", `{properties = {p_user_property = {{a = "1"}, [4] = {b = "2"}}}}`, "properties.p_user_property: want an array"},
		{"auth_on_publish_m5", `{properties = {p_user_property = {{a = string.rep("x", 65536)}}}}`, "entry 1: want at most 65535 bytes"},
		{"auth_on_publish_m5", `{properties = {p_content_type = string.rep("x", 65536)}}`, "p_content_type: want at most 65535 bytes, got 65536"},
		{"auth_on_publish_m5", `{properties = {p_correlation_data = string.rep("x", 65536)}}`, "p_correlation_data: want at most 65535 bytes"},
		{"auth_on_publish_m5", `{properties = {p_user_property = (function() local t, e = {}, {a = string.rep("x", 65535)} for i = 1, 1e5 do t[i] = e end return t end)()}}`,
			"entry 17: want at most 65535 bytes in a name or a value, and 1048576 in all"},
		{"auth_on_publish", `{[string.rep("x", 100)] = 1}`, "modifier " + strings.Repeat("x", 60) + ": unknown name"},
		{"auth_on_register", `{1, 2}`, "unknown name"},
		{"auth_on_register", `{username = 5}`, "modifier username: want a string, got 5"},
		{"auth_on_register", `{max_message_size = "5"}`, `max_message_size: want a whole number`},
		{"auth_on_register", `{max_message_size = -1}`, `max_message_size: want a whole number from 0`},
		{"auth_on_register", `{max_message_size = 1.5}`, `max_message_size: want a whole number`},
		{"auth_on_register", `{max_inflight_messages = 1e300}`, `max_inflight_messages: want a whole number`},
		{"auth_on_register", `{clean_start = true}`, "clean_start"},
		{"auth_on_register", `{queue_type = "heap"}`, "want one of fifo, lifo"},
		{"auth_on_register", `{shared_subscription_policy = "nearest"}`, "want one of prefer_local"},
		{"auth_on_register", `{mountpoint = "x"}`, "mountpoint"},
		{"auth_on_register", `{subscriber_id = {client_id = "x"}}`, "want mountpoint and client_id"},
		{"auth_on_register", `{subscriber_id = {client_id = "", mountpoint = ""}}`, "want a client identifier"},
		{"auth_on_register", `{properties = {}}`, "properties"},
		{"auth_on_register_m5", `{clean_session = 1}`, "clean_session"},
		{"auth_on_register_m5", `{properties = {p_content_type = "x"}}`, "properties.p_content_type"},
		{"auth_on_register_m5", `{properties = {p_user_property = {a = "b"}, x = 1}}`, "properties."},
		{"auth_on_register_m5", `{properties = {p_user_property = {{a = "b", c = "d"}}}}`, "entry 1: want a table with one name"},
		{"auth_on_publish", `{topic = "a/#"}`, "topic"},
		{"auth_on_publish", `{topic = ""}`, "topic"},
		{"auth_on_publish", `{qos = 3}`, "qos: want a whole number from 0 to 2"},
		{"auth_on_publish", `{retain = 1}`, "retain: want true or false"},
		{"auth_on_publish", `{payload = {}}`, "payload: want a string, got a table"},
		{"auth_on_publish", `{properties = {p_content_type = "x"}}`, "properties"},
		{"auth_on_publish_m5", `{properties = {p_response_topic = "+"}}`, "properties.p_response_topic"},
		{"auth_on_publish_m5", `{properties = {p_payload_format_indicator = "latin1"}}`, "want one of unspecified, utf8"},
		{"auth_on_publish_m5", `{properties = {p_message_expiry_interval = -1}}`, "p_message_expiry_interval"},
		{"on_deliver", `{qos = 1}`, "qos"},
		{"on_deliver_m5", `{properties = {p_message_expiry_interval = 1}}`, "p_message_expiry_interval"},
		{"auth_on_subscribe", `{topics = {}}`, "array"},
		{"auth_on_subscribe", `{{"a"}}`, "want {topic, qos}, got 1"},
		{"auth_on_subscribe", `{{"a/#/b", 1}}`, "topics"},
		{"auth_on_subscribe", `{{"a", 3}}`, "want a QoS from 0 to 2, or a reason code from 128"},
		{"auth_on_subscribe", `{"a"}`, "entry 1: want {topic, qos}, got a string"},
		{"auth_on_subscribe_m5", `{{"a", 1}}`, "want {topics = {...}} from a hook for MQTT 5.0"},
		{"on_unsubscribe_m5", `{"a"}`, "want {topics = {...}} from a hook for MQTT 5.0"},
		{"auth_on_subscribe_m5", `{topics = {{"a", {1, {loud = true}}}}}`, "topics.loud: unknown name"},
		{"auth_on_subscribe_m5", `{topics = {{"a", {1, {retain_handling = "never"}}}}}`, "want one of send_retain, send_if_new_sub, dont_send"},
		{"auth_on_subscribe_m5", `{filters = {}}`, "filters"},
		{"auth_on_subscribe", `{{"a", 1}, x = 1}`, "want an array"},
		{"auth_on_subscribe", `{{"a", 1, rap = true}}`, "topics: entry 1: want an array"},
		{"auth_on_subscribe", `{{"a", 1, 2}}`, "want {topic, qos}, got 3 items"},
		{"auth_on_subscribe_m5", `{topics = {{"a", {1, "rap"}}}}`, "got an unexpected value next to the qos"},
		{"auth_on_subscribe_m5", `{topics = {{"a", {1, {}, {}}}}}`, "got an unexpected value next to the qos"},
		{"auth_on_subscribe_m5", `{topics = {{"a", {1, rap = true}}}}`, "topics: entry 1: want an array"},
		{"auth_on_subscribe_m5", `{topics = {{"a", 1}}, properties = {p_user_property = {a = "1"}}}`, "p_user_property: want an array"},
		{"on_unsubscribe", `{"a", x = "b"}`, "topics: want an array"},
		{"on_unsubscribe", `{"a", [3] = "b"}`, "topics: want an array"},
		{"on_unsubscribe", `{topics = {"a"}}`, "topics: want an array"},
		{"on_unsubscribe_m5", `{topics = {x = "a"}}`, "topics: want an array"},
		{"on_unsubscribe", `{1}`, "entry 1: want a string, got 1"},
		{"on_auth_m5", `{reason_code = "fine"}`, "unknown reason code: the string \"fine\""},
		{"on_auth_m5", `{reason_code = 16}`, "want success, continue_authentication or a failure"},
		{"on_auth_m5", `{reason_code = 0, properties = {p_authentication_method = "OTHER"}}`, "want the client's authentication method"},
	} {
		if _, err := answered(t, tt.hook, tt.table); err == nil || !strings.Contains(err.Error(), tt.want) {
			t.Errorf("%s %s: got %v, want %q", tt.hook, tt.table, err, tt.want)
		}
	}
}

func TestRegister(t *testing.T) {
	a, err := answered(t, "auth_on_register", `{subscriber_id = {mountpoint = "m", client_id = "d"}, username = "u", clean_session = false, max_message_size = 1,
		max_message_rate = 2, max_inflight_messages = 3, max_connection_lifetime = 4, retry_interval = 5000, upgrade_qos = true,
		max_online_messages = -1, max_offline_messages = 6, queue_type = "lifo", shared_subscription_policy = "random",
		allow_register = true, allow_publish = true, allow_subscribe = true, allow_unsubscribe = true, max_drain_time = 7, max_msgs_per_drain_step = 8}`)
	if err != nil {
		t.Fatal(err)
	}
	r := a.Register
	got := fmt.Sprintln(*r.Key, *r.Username, *r.CleanStart, *r.MaxMessageSize, *r.MaxMessageRate, *r.MaxInflight, *r.MaxConnectionLifetime,
		*r.RetryInterval, *r.UpgradeQoS, *r.MaxOnlineMessages, *r.MaxOfflineMessages, *r.QueueType, *r.SharedSubscriptionPolicy)
	if want := "{m d} u false 1 2 3 4s 5s true -1 6 lifo random\n"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
	if a, err = answered(t, "auth_on_register_m5", `{clean_session = true}`); err != nil || a.Register.CleanStart != nil {
		t.Errorf("clean_session of a 5.0 client: got %+v, %v", a.Register, err)
	}
	a, err = answered(t, "auth_on_register_m5", `{clean_start = true, properties = {p_session_expiry_interval = 4294967295, p_user_property = {{a = "1"}, {a = "2"}}}}`)
	if r = a.Register; err != nil || *r.SessionExpiry != 1<<63-1 || fmt.Sprint(r.UserProperties) != "[{a 1} {a 2}]" {
		t.Errorf("got %+v, %v", r, err)
	}
}

func TestObfuscation(t *testing.T) {
	o, other := NewObfuscation(""), NewObfuscation("")
	hidden := o.Encrypt("secret")
	if strings.Contains(hidden, "secret") || o.Decrypt(hidden) != "secret" || other.Decrypt(hidden) != hidden || o.Decrypt("plain") != "plain" {
		t.Errorf("got %s, %s", hidden, o.Decrypt(hidden))
	}
	if a, b := NewObfuscation("shared"), NewObfuscation("shared"); b.Decrypt(a.Encrypt("x")) != "x" {
		t.Error("a shared secret does not make the same key")
	}
	if a, b := NewObfuscation("random"), NewObfuscation("random"); b.Decrypt(a.Encrypt("x")) == "x" {
		t.Error("VerneMQ's default, the word random, is taken for a shared secret")
	}
	if o.Decrypt(marker+"!!") != marker+"!!" {
		t.Error("a broken value does not come back unchanged")
	}
}

// TestArgs_Expiry: the remaining time counts down, rounded up.
func TestArgs_Expiry(t *testing.T) {
	s := sandbox.New(sandbox.Options{})
	p, err := sandbox.Compile("x.lua", "")
	if err == nil {
		err = s.Load(context.Background(), sandbox.Limits{}, p)
	}
	if err != nil {
		t.Fatal(err)
	}
	m := &mqtt.Message{Topic: "t", Expires: time.Now().Add(1500 * time.Millisecond)}
	a := NewArgs(s, nil)
	a.OnPublish(&hook.Publish{Client: &hook.Client{}, Message: m})
	table := a.Table(NewHook(schema.Hooks["on_publish_m5"]))
	s.Complete(s.L, table)
	v := table.RawGetString("properties").(*lua.LTable).RawGetString("p_message_expiry_interval")
	if v != lua.LNumber(2) {
		t.Errorf("got %v", v)
	}
}

// TestModifiers_SameProperties: a script may return the properties of a SUBSCRIBE unchanged, also
// if there are none.
func TestModifiers_SameProperties(t *testing.T) {
	if _, err := answered(t, "auth_on_subscribe_m5", `{topics = {{"a", {1, {}}}}, properties = {}}`); err != nil {
		t.Error(err)
	}
}
