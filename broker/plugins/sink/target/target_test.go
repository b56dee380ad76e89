package target_test

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/mqtt/packet"
	"github.com/lunemq/lunemq/broker/plugins/sink/target"
	"github.com/lunemq/lunemq/broker/plugins/sink/targettest"
)

func TestSources(t *testing.T) {
	properties := packet.MessageProperties{ContentType: "text/x", HasContentType: true, CorrelationData: []byte{0xff}, HasCorrelationData: true,
		UserProperties: []mqtt.UserProperty{{Key: "a.b", Value: "1"}, {Key: "q", Value: `"`}, {Key: "a.b", Value: "2"}}}
	r := &target.Record{ID: "id1", Arrival: time.Unix(1700000000, 123456789), Message: &mqtt.Message{Topic: "plant//pump", QoS: 1, Mountpoint: "m",
		Publisher: mqtt.SessionKey{ClientID: "c"}, Properties: properties.Append(nil),
		Payload: []byte("{\"n\": 9007199254740993, \"s\": \"a\\nb\", \"z\": null, \"l\": [true,\n{}]}")}}
	for source, want := range map[string]string{
		"id": `"id1"`, "ts": `"2023-11-14T22:13:20.123456Z"`, "topic": `"plant//pump"`, "client_id": `"c"`, "mountpoint": `"m"`, "qos": "1", "retain": "false",
		"topic.1": `"plant"`, "topic.2": `""`, "topic.-1": `"pump"`, "topic.-3": `"plant"`, "topic.4": "null", "topic.-4": "null",
		"payload.n": "9007199254740993", "payload.s": `"a\u000ab"`, "payload.z": "null", "payload.none": "null", "payload.l": "[true, {}]", "payload.l[0]": "true",
		"property.content_type": `"text/x"`, "property.response_topic": "null", "user_property.a.b": `"1"`, "user_property.x": "null",
		"user_properties": `{"a.b":"1","q":"\""}`, "hook": "null", `"x-{topic.1}-{qos}"`: `"x-plant-1"`, `"berlin"`: `"berlin"`,
	} {
		c := targettest.Config(t, "field.f="+source)
		if got, err := target.AppendObject(nil, r, c.List("field", c.Fields)); err != nil || string(got) != `{"f":`+want+`}` {
			t.Errorf("%s: got %s, %v; want %s", source, got, err, want)
		}
	}
	c := targettest.Config(t, "field.a=property.correlation_data", "field.b=hook", "field.c=topic")
	r.Hook = map[string]any{"b": 21.5, "c": true}
	if got, _ := target.AppendObject(nil, r, c.List("field", c.Fields)); string(got) != `{"a_base64":"/w==","b":21.5,"c":true}` {
		t.Errorf("got %s", got)
	}
	for _, text := range []string{"temp", "topic.0", "topic.x", "payload.", "payload..a", "user_property.", `"{topic"`, `"{hook}"`, `"{x}"`} {
		if _, err := target.ParseSource(text); err == nil {
			t.Errorf("%s is accepted", text)
		}
	}
}

// FuzzAppendObject: whatever is published gives one line of valid JSON.
func FuzzAppendObject(f *testing.F) {
	for _, payload := range []string{"", "21.5", "{\r\n}", `"\ud800"`, "\"\xff\"", `"},{"`, "\x00\\", "1 2", " null "} {
		f.Add(payload)
	}
	fields := (&target.Config{}).WithDefaults(nil, "payload")
	f.Fuzz(func(t *testing.T, payload string) {
		got, err := target.AppendObject(nil, targettest.Record("t", payload), fields)
		var object map[string]json.RawMessage
		if err != nil || json.Unmarshal(got, &object) != nil || len(object) != 1 || strings.ContainsAny(string(got), "\r\n") {
			t.Errorf("%q: got %q, %v", payload, got, err)
		}
	})
}

func TestURL_HidesSecrets(t *testing.T) {
	for text, want := range map[string]string{
		"postgres://ann:s3cret%2F@a:1,b/db?sslmode=require&password=s3cret": "postgres://ann:********@a:1,b/db?sslmode=require&password=********",
		"http://[::1]:8086/write?db=x&u=ann&p=s3cret":                       "http://[::1]:8086/write?db=x&u=ann&p=********",
		"kafka://a:1,b:2/t": "kafka://a:1,b:2/t",
	} {
		c := targettest.Config(t, "url="+text)
		if got := fmt.Sprint(c.URL); got != want || strings.Contains(fmt.Sprintf("%+v %#v", c, c)+c.Redact("the server says s3cret to "+text), "s3cret") && strings.Contains(text, "s3cret") {
			t.Errorf("got %s, want %s", got, want)
		}
	}
	for _, text := range []string{"db/plant", "host=db password=s3cret", "postgres://ann:s3cret", "postgres://ann:s3cret/x@db/plant", "postgres://ann:s3cret#x@db", "postgres://ann:s3cret%zz@db", "http://a:0/", "http://a:70000/?p=s3cret"} {
		if err := new(target.URL).UnmarshalText([]byte(text)); err == nil || strings.Contains(err.Error(), "s3cret") {
			t.Errorf("%s: got %v", text, err)
		}
	}
	if got := targettest.Config(t, "url=kafka://a,[::1],b:2/t").URL.Hosts(9092); !slices.Equal(got, []string{"a:9092", "[::1]:9092", "b:2"}) {
		t.Errorf("got %v", got)
	}
}
