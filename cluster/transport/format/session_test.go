package format

import (
	"reflect"
	"testing"

	"github.com/lunemq/lunemq/broker/mqtt"
	"github.com/lunemq/lunemq/broker/store"
)

func TestSession_KeepsRequests(t *testing.T) {
	want := &store.Session{
		Will: &mqtt.Will{Message: &mqtt.Message{Topic: "acme/w", QoS: 1}, Requested: &mqtt.Request{Topic: "w", QoS: 2, Retain: true}},
		Subscriptions: []mqtt.Subscription{
			{Filter: "acme/#", ID: 7, Retained: &mqtt.RetainedPosition{After: "acme/a"}, Requested: &mqtt.Request{Topic: "#", QoS: 1}},
			{Filter: "added", Requested: &mqtt.Request{}},
			{Filter: "plain"},
		}}
	r := Read(AppendSession(nil, want))
	if got := r.Session(want.Key); !r.Complete() || !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, want %+v", got, want)
	}
}
