package webhook

import (
	"encoding/json"
	"flag"
	"os"
	"strings"
	"testing"

	"github.com/lunemq/lunemq/broker/hook/hooktest"
)

var rewrite = flag.Bool("rewrite", false, "write testdata/*.want again")

// golden compares text with a file in testdata, or writes it with -rewrite.
func golden(t *testing.T, file, got string) {
	t.Helper()
	if *rewrite {
		if err := os.WriteFile(file, []byte(got), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	want, err := os.ReadFile(file)
	if err != nil || got != string(want) {
		t.Errorf("%s: got\n%s\nwant\n%s%v", file, got, want, err)
	}
}

// full has, by hook, answers with all modifiers.
var full = func() map[string]string {
	const (
		users    = `"p_user_property":[{"key":"azE=","val":"bmV3"},{"key":"azM=","val":"djM="},{"key":"azM=","val":"djQ="}]`
		register = `"mountpoint":"n","client_id":"d","username":"x","clean_session":true,"max_message_size":1,"max_message_rate":2,"max_inflight_messages":3,
			"max_connection_lifetime":4,"retry_interval":5000,"upgrade_qos":true,"max_online_messages":-1,"max_offline_messages":6,"queue_type":"lifo",
			"shared_subscription_policy":"random","allow_register":true,"allow_publish":true,"allow_subscribe":true,"allow_unsubscribe":true,
			"max_drain_time":7,"max_msgs_per_drain_step":8`
		message    = `"topic":"new","payload":"/w=="`
		publish    = message + `,"qos":2,"retain":false,"mountpoint":"n","throttle":1500`
		properties = users + `,"p_content_type":"new","p_response_topic":"new/r","p_correlation_data_base64":"/w==","p_payload_format_indicator":"undefined"`
		topics     = `"topics":[{"topic":"new/#","qos":2,"no_local":false,"rap":false,"retain_handling":"send_if_new_sub","sub_id":9},{"topic":"$share/h/x","qos":0},
			{"topic":"no","qos":128},{"topic":"more","qos":1}]`
	)
	return map[string]string{
		"on_auth_m5": `"reason_code":"continue_authentication","properties":{"p_authentication_method":"SCRAM","p_authentication_data":"bW9yZf8=",
			"p_reason_string":"why",` + users + `}`,
		"auth_on_register":     register,
		"auth_on_register_m5":  register + `,"clean_start":false,"properties":{"p_session_expiry_interval":60,` + users + `}`,
		"auth_on_publish":      publish,
		"auth_on_publish_m5":   publish + `,"properties":{"p_message_expiry_interval":9,"p_will_delay_interval":8,` + properties + `}`,
		"auth_on_subscribe":    topics,
		"auth_on_subscribe_m5": topics + `,"properties":{` + users + `}`,
		"on_unsubscribe":       `"topics":["x","$share/g/y"]`,
		"on_unsubscribe_m5":    `"topics":["x","$share/g/y"]`,
		"on_deliver":           message,
		"on_deliver_m5":        message + `,"properties":{` + properties + `}`,
	}
}()

// TestGolden has all arguments of all hooks as endpoints get them, and what the broker reads from
// answers with all modifiers and from refusals.
func TestGolden(t *testing.T) {
	r := newRig(t, defaults())
	for _, name := range HookNames() {
		r.register(name, nil)
	}
	var asked, changed, refused strings.Builder
	for _, c := range hooktest.Calls() {
		if c.Name == "on_sink" { // only for scripts
			continue
		}
		r.answers(200, `{"result":"ok","modifiers":{`+full[c.Name]+`}}`)
		v, result := c.Do(r.hooks)
		var fields map[string]any
		if err := json.Unmarshal([]byte(r.next().body), &fields); err != nil {
			t.Fatal(err)
		}
		asked.WriteString(hooktest.Show(c.Name, fields))
		if full[c.Name] == "" {
			continue
		}
		changed.WriteString(hooktest.ShowAnswer(c.Name, v, result))
		r.answers(200, `{"result":{"error":"no","reason_code":"quota_exceeded","properties":{"p_reason_string":"why","p_server_ref":"there"}}}`)
		v, result = c.Do(r.hooks)
		refused.WriteString(hooktest.ShowAnswer(c.Name, v, result))
		r.next()
	}
	golden(t, "testdata/arguments.want", asked.String())
	golden(t, "testdata/modifiers.want", changed.String())
	golden(t, "testdata/refusals.want", refused.String())
}
